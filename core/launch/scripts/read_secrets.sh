# shellcheck shell=sh
# Gives a check or a session the secret variables that secrets.sh has taken from the file $1.

# BEGIN optional
# Prints the descriptor in which the first process holds that file. In another image, the same path is another task's.
# shellcheck disable=SC3013 # dash, ash and bash have -ef
aurora_find_secrets() {
    cd -P "${1%/*}" || return
    for held in /proc/[0-9]*/fd/7; do
        [ -f "$held" ] && [ "${held%/fd/7}/root" -ef / ] && [ "${held%/fd/7}/root$PWD" -ef . ] &&
            [ "$(command -p readlink "$held")" = "$PWD/${1##*/} (deleted)" ] && echo "$held" && return
    done
}
# END optional

# shellcheck disable=SC1090 # the scheduler writes it
aurora_read_secrets() {
    [ -s "$1" ] && command . "$1" && return

    # BEGIN optional
    # The command has cleaned its sandbox, or Mesos has passed the variables.
    set -- "$(aurora_find_secrets "$1" 2>/dev/null)"
    [ -z "$1" ] || . "$1"
    # END optional
}
