# bash completion for lockctl and for the options of lockd. "lockctl complete" supplies the candidates.
_lockctl() {
  # bash divides words for this at more characters than a command line: they are put together again.
  local line=${COMP_LINE:0:COMP_POINT} words=() places=() i
  for ((i = 0; i <= COMP_CWORD; i++)); do
    if [[ $i == 0 || $line == [[:blank:]]* ]]; then
      line=${line#"${line%%[![:blank:]]*}"}
      words+=("") places+=("$i")
    fi
    if ((i < COMP_CWORD)); then words[-1]+=${COMP_WORDS[i]}; else words[-1]+=$line; fi
    line=${line#"${COMP_WORDS[i]}"}
  done
  local answer=() word help
  mapfile -t answer < <(command lockctl complete --bash "$COMP_WORDBREAKS" -- "${words[@]:1}" 2>/dev/null)
  COMPREPLY=()
  case ${answer[0]} in
    files) compopt -o default ;;
    command\ *)
      i=${places[${answer[0]#command } + 1]}
      if declare -F _comp_command_offset >/dev/null; then _comp_command_offset "$i"
      elif declare -F _command_offset >/dev/null; then _command_offset "$i"
      else compopt -o bashdefault -o default; fi ;;
    words)
      for line in "${answer[@]:1}"; do
        word=${line%%$'\t'*} help=${line#*$'\t'}
        # Only where bash shows them and inserts nothing.
        if ((COMP_TYPE == 63 && ${#answer[@]} > 2)) && [[ $help ]]; then
          printf -v word '%-20s  %s' "$word" "$help"
          word=${word:0:COLUMNS - 1}
        fi
        COMPREPLY+=("$word")
      done ;;
  esac
}
complete -F _lockctl lockctl
if declare -F _longopt >/dev/null; then complete -F _longopt lockd; fi
