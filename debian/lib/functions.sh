# Bash functions that lockd-restart and check-downgrade share.

# ask ARRAY ARGUMENT... runs "lockctl --json ARGUMENT...", and fills the associative array with the values of the answer. The
# keys are paths such as "members.0.state". If lockctl fails, so does this function, and the key "error" has the message.
ask() {
  local -n answer=$1
  local output path value code=0
  shift
  answer=()
  output=$(lockctl --json "$@" 2>&1) || { code=$?; answer[error]=${output#lockctl: }; }
  while IFS=$'\t' read -r path value; do
    answer[$path]=$value
  done < <(grep '^{' <<<"$output" | flatten_json)
  return $code
}

# Prints the path and the text of each value, separated by a tab. Only the escapes \" and \\ are decoded, so that each value
# stays on one line. This spares the packages a dependency on jq.
flatten_json() {
  LC_ALL=C grep -aoE '"([^"\\]|\\.)*"|[][{},]|[^][{},:"[:space:]]+' | awk '
    function unquoted(token) { return token ~ /^"/ ? substr(token, 2, length(token) - 2) : token }
    $0 == "{" || $0 == "[" { in_object[++depth] = key_follows = $0 == "{"; step[depth] = 0; next }
    $0 == "}" || $0 == "]" { --depth; next }
    $0 == "," { key_follows = in_object[depth]; if (!key_follows) ++step[depth]; next }
    key_follows { step[depth] = unquoted($0); key_follows = 0; next }
    {
      path = step[1]
      for (level = 2; level <= depth; ++level) path = path "." step[level]
      print path "\t" unquoted($0)
    }' | sed 's/\\\(["\\]\)/\1/g'
}

# read_unit UNIT PROGRAM finds out how systemd would start the program. It fills the associative array "variables" and the
# array "arguments". Arguments are split at white space, because systemctl does not show their quotes.
read_unit() {
  local entry file word found=false
  local -a words expansion
  declare -gA variables=()
  arguments=()
  [[ -d /run/systemd/system ]] || return 0
  while IFS= read -r -d '' entry; do
    entry=${entry//[\"\'\\]/}
    variables[${entry%%=*}]=${entry#*=}
  done < <(
    systemctl show --value --property Environment "$1" | xargs --no-run-if-empty printf '%s\0'
    systemctl show --value --property EnvironmentFiles "$1" | while read -r file; do
      grep -szoP '(?m)^[ \t]*\K\w+=("[^"]*"|\x27[^\x27]*\x27|(\\\n|.)*)' "${file% (*}"
    done)
  read -ra words < <(systemctl show --value --property ExecStart "$1" | grep -oP 'argv\[\]=\K.*?(?= ; )')
  for word in "${words[@]}"; do
    if $found; then
      [[ ! $word =~ ^([^$]*)\$\{?([A-Za-z0-9_]+)\}?(.*)$ ]] ||
        word=${BASH_REMATCH[1]}${variables[${BASH_REMATCH[2]}]:-}${BASH_REMATCH[3]}
      read -r -d '' -a expansion <<<"$word"
      arguments+=("${expansion[@]}")
    elif [[ ${word##*/} == "$2" ]]; then
      found=true
    fi
  done
}

# configuration_file DEFAULT prints the file that the arguments from read_unit name.
configuration_file() {
  if [[ " ${arguments[*]}" =~ \ --config[=\ ]([^ ]+) ]]; then echo "${BASH_REMATCH[1]}"; else echo "$1"; fi
}

# run_like_unit PROGRAM OPTION FILE runs a check of a daemon with the variables and the other arguments from read_unit.
run_like_unit() {
  local name
  local -a assignments=() others
  for name in "${!variables[@]}"; do
    [[ $name != LOCKD_* ]] || assignments+=("$name=${variables[$name]}")
  done
  read -ra others < <(sed -E 's/ --config[= ][^ ]+//' <<<" ${arguments[*]}")
  env "${assignments[@]}" "/usr/sbin/$1" "${others[@]}" "$2" "$3"
}
