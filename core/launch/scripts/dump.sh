# shellcheck shell=sh
# What saving and loading a dump have in common. It runs inside a task, and needs only a POSIX shell and
# a few standard programs.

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

# Whether a TCP port of this network is open. With $1, one that is bound to the loopback does not count.
aurora_listens() {
    for aurora_table in /proc/net/tcp /proc/net/tcp6; do
        while read -r _ aurora_local _ aurora_state _; do
            case ${1:+$aurora_local} in *7F:* | 00000000000000000000000001000000:*) continue ;; esac
            [ "$aurora_state" != 0A ] || return 0
        done <$aurora_table
    done 2>/dev/null
    return 1
}

# Fails unless the server's directory $1 is on the job's volume. A mount may show any directory of that under any path.
# shellcheck disable=SC3013 # dash, ash and bash have -ef
aurora_require_volume() {
    aurora_rest=$(cd -P "$1" 2>/dev/null && pwd -P || printf %s "${1%/}")/
    while [ -n "$aurora_rest" ]; do
        aurora_rest=${aurora_rest#*/}
        for aurora_top in "$MESOS_SANDBOX/data" "$MESOS_SANDBOX"/data/* "$MESOS_SANDBOX/data/.aurora-rescued"; do
            [ ! "$1" -ef "$aurora_top/$aurora_rest" ] || return 0
        done
    done
    aurora_fail "the server's directory ${1%/} is not on the job's volume; see 'aurora status', or mount \"data\" there"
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
