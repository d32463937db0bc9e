# Completion of aurora and aurora_admin in bash. The programs find the candidates themselves; status 1 says that files fit, too.
_aurora()
{
    local words
    if ! words=$("$1" --complete "${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null); then
        compopt -o filenames
        words+=$'\n'$(compgen -f -- "${2#=}")
        words=${words#$'\n'}
    fi
    [ -n "$words" ] && mapfile -t COMPREPLY <<<"$words"
    case ${COMPREPLY[0]} in *[/=]) compopt -o nospace ;; esac
}
complete -F _aurora aurora aurora_admin
