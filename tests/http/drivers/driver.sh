#!/bin/bash
# This script takes locks with curl. tests/http/client_drivers.py describes the commands.
set -u

call() { curl --silent --noproxy '*' "${credentials[@]}" "$@"; }
field() { [[ $line =~ \"$1\":\"?([^\",\}]*) ]] && echo "${BASH_REMATCH[1]}"; }
quoted() {
  local text=${1//\\/\\\\}
  echo "\"${text//\"/\\\"}\""
}
describe() { if [[ $(field event) == leader ]]; then echo "$(field token) $(field value)"; else echo none; fi; }

open_stream() {
  exec 3< <(exec curl --silent --noproxy '*' --no-buffer "${credentials[@]}" "$@")
  reader=$!
}

close_stream() {
  # The reader may have ended long ago, and its pid may belong to another process by now.
  grep -qs "^PPid:.$$\$" "/proc/$reader/status" && kill "$reader"
  exec 3<&-
}

# take PATH NAME FIELDS
take() {
  for url in "${urls[@]}"; do
    open_stream --json "{\"name\":$(quoted "$2"),\"lockspace\":\"$lockspace\"$3}" "$url/v1/$1"
    read -r line <&3 && [[ $(field error) != unavailable ]] && break
  done
  id=$(field id)
}

release() {
  line=$(call --max-time 2 --request DELETE "$url/v1/holds/$id")
  close_stream
  [[ $(field was_held) == true ]]
}

valid() {
  line=$(call --max-time 2 --request POST "$url/v1/holds/$id/renew")
  field valid_ms || echo 0
}

while read -ra w; do
  query="name=${w[1]:-}&lockspace=${lockspace:-}"
  for i in "${!w[@]}"; do printf -v "w[i]" %b "${w[i]//%/\\x}"; done
  case ${w[0]} in
    connect)
      IFS=, read -ra urls <<<"${w[1]}"
      lockspace=${w[3]}
      credentials=(--oauth2-bearer "${w[2]}")
      [[ ${w[2]} != certificate ]] || credentials=(--cacert "${w[4]}/ca.pem" --cert "${w[4]}/client.pem" --key "${w[4]}/client.key")
      echo ok;;
    take)
      wait=",\"wait_ms\":${w[3]/forever/null}"
      case ${w[1]} in
        semaphore) take semaphores "${w[2]}" "$wait,\"slots\":${w[4]}";;
        leader) take leader/campaign "${w[2]}" "$wait,\"value\":$(quoted "${w[4]}")";;
        *) take locks "${w[2]}" "$wait,\"mode\":\"${w[1]}\"";;
      esac
      field token || echo "error $(field error || echo unavailable)";;
    cancel) call --max-time 0.2 --json "{\"name\":$(quoted "${w[1]}")}" "${urls[0]}/v1/locks" || echo true;;
    valid) valid;;
    loss)
      while (( $(valid) > 0 )); do sleep 0.1; done
      echo ok;;
    release) if release; then echo ok; else echo error lost; fi;;
    once)
      if take once "${w[1]}" ""; then
        line=$(call --json "{\"at_least_ms\":${w[2]}}" "$url/v1/holds/$id/keep")
        error=$(field error)
        if release && [[ ! $error ]]; then echo true; else echo "error ${error:-lost}"; fi
      else
        [[ $(field error) == busy ]] && echo false
      fi;;
    leader)
      line=$(call "${urls[0]}/v1/leader?$query")
      describe;;
    watch)
      open_stream "${urls[0]}/v1/leader/watch?$query"
      while read -r line <&3; do
        [[ $(field event) == heartbeat ]] || describe
        [[ $(field value) != last ]] || break
      done
      close_stream
      echo ok;;
    increment)
      if (( $(valid) > 0 )); then
        next=$(( $(<"${w[1]}") + 1 ))
        printf %s "$next" >"${w[1]}"
        echo "$next"
      else
        echo error lost
      fi;;
  esac
done
