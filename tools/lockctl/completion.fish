# fish completion for lockctl. "lockctl complete" supplies the candidates.
function __lockctl_complete
    set -l words (commandline -opc)
    set -l current (string unescape -- (commandline -ct))
    set -q current[1]; or set current ''
    set -l answer (command lockctl complete -- $words[2..] $current 2>/dev/null)
    switch "$answer[1]"
        case files
            set -l option (string match -r -- '^--[^=]*=' $current)
            string replace -r -- '^' "$option" (__fish_complete_path (string replace -- "$option" '' $current))
        case 'command *'
            set -l first (math 2 + (string replace 'command ' '' -- $answer[1]))
            complete -C (string join ' ' -- (string escape -- $words[$first..]) (commandline -ct))
        case words
            printf '%s\n' $answer[2..]
    end
end
complete -c lockctl -f -a '(__lockctl_complete)'
