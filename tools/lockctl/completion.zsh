#compdef lockctl lockd
# zsh completion for lockctl and for the options of lockd. "lockctl complete" supplies the candidates.
if [[ $service == lockd ]]; then
  _gnu_generic
  return
fi
local -a answer candidates shown expl
local line
answer=("${(@f)$(command lockctl complete -- "${(@Q)words[2,CURRENT-1]}" "${(Q)PREFIX}" 2>/dev/null)}")
case $answer[1] in
  files)
    compset -P '--*='
    _files ;;
  command\ *)
    shift $((${answer[1]#command } + 1)) words
    ((CURRENT -= ${answer[1]#command } + 1))
    _normal ;;
  words)
    for line in "${(@)answer[2,-1]}"; do
      candidates+=("${line%%$'\t'*}")
      shown+=("${${line%%$'\t'*}//(#m)[\\:]/\\$MATCH}:${line#*$'\t'}")
    done
    zformat -a shown ' -- ' "${(@)shown}"
    _wanted words expl 'lockctl' compadd -l -d shown -a candidates ;;
esac
