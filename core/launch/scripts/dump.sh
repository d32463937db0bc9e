# shellcheck shell=sh
# What saving and loading a dump have in common. It runs inside a task, and needs only a POSIX shell and sleep(1).

aurora_fail() {
    echo "$*" >&2
    exit 1
}

# Prints the first of these variables that is set. As in the official images, NAME_FILE may name a file with the value.
aurora_setting() {
    for aurora_name; do
        eval "aurora_value=\${$aurora_name-} aurora_file=\${${aurora_name}_FILE-}"
        [ -z "$aurora_value" ] || { printf %s "$aurora_value" && return; }
        [ -z "$aurora_file" ] || { cat "$aurora_file" && return; }
    done
}

# Whether a TCP port of this network is open. The temporary server with which an image fills a new volume opens none.
aurora_listens() {
    for aurora_table in /proc/net/tcp /proc/net/tcp6; do
        while read -r _ _ _ aurora_state _; do
            [ "$aurora_state" != 0A ] || return 0
        done <$aurora_table
    done 2>/dev/null
    return 1
}

# Tries a command once a second, up to $1 times. Only the last attempt shows its errors.
aurora_retry() {
    aurora_attempts=$1
    shift
    while [ $((aurora_attempts -= 1)) -gt 0 ]; do
        "$@" </dev/null >/dev/null 2>&1 && return
        [ -z "${aurora_server-}" ] || aurora_check_server
        sleep 1
    done
    "$@" </dev/null >/dev/null
}

# Runs a command of the job. If there is a shell with pipefail, a failure in any stage of a pipeline counts.
aurora_command() {
    for aurora_shell in /bin/sh /bin/bash; do
        if $aurora_shell -o pipefail -c : 2>/dev/null; then exec $aurora_shell -o pipefail -c -- "$1"; fi
    done
    exec /bin/sh -c -- "$1"
}
