# shellcheck shell=sh
# What saving and loading a dump have in common. It runs inside a task, and needs only a POSIX shell and
# a few standard programs. The user of an image may be unable to enter the sandbox.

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

# Prints the absolute path $1 without links, as far as this user may follow them, and with a slash at its end.
aurora_resolve() {
    if aurora_path=$(cd -P "$1/" 2>/dev/null && pwd -P); then
        printf '%s/' "${aurora_path%/}"
    else
        case $1 in */*) aurora_resolve "${1%/*}" ;; esac
        printf '%s/' "${1##*/}"
    fi
}

# Prints the device of the directory $1, and its path on that device. Any user may read the table of mounts.
aurora_locate() {
    aurora_path=$(aurora_resolve "${1%/}") aurora_mount='' aurora_place=''
    while read -r _ _ aurora_device aurora_root aurora_target _; do
        aurora_target=$(aurora_unescape "${aurora_target%/}/")
        case $aurora_path in "$aurora_target"*) ;; *) continue ;; esac

        # The innermost mount counts, and of two at one place the later.
        [ ${#aurora_target} -ge ${#aurora_mount} ] || continue
        aurora_mount=$aurora_target
        aurora_place=$aurora_device$(aurora_unescape "${aurora_root%/}/")${aurora_path#"$aurora_target"}
    done </proc/self/mountinfo
    [ -n "$aurora_place" ] && printf %s "$aurora_place"
}

# The table of mounts writes a space as \040.
aurora_unescape() {
    case $1 in
    *'\040'*) printf '%s ' "${1%%\\040*}" && aurora_unescape "${1#*\\040}" ;;
    *) printf %s "$1" ;;
    esac
}

# Prints where on the job's volume the directory $1 is, as ./PATH/. A mount may show any part of that under any path.
aurora_place_on_volume() {
    aurora_volume=$(aurora_locate "$MESOS_SANDBOX/data") || aurora_fail "cannot find the job's volume among its mounts"
    aurora_place=$(aurora_locate "$1")
    case $aurora_place in "$aurora_volume"*) printf './%s\n' "${aurora_place#"$aurora_volume"}" ;; esac
}

aurora_require_volume() {
    aurora_place=$(aurora_place_on_volume "$1") || exit
    [ "$aurora_place" ] || aurora_fail "the server's directory ${1%/} is not on the job's volume; mount \"data\" there"
}

# aurora_cover prints the directories that a dump covers (mesos/agent/transfer/cover.h). A preset calls this with those of its
# server. $1 is the main one, and a directory above that is not the server's own.
aurora_cover_exactly() {
    echo exact
    aurora_main=$(aurora_place_on_volume "$1") || exit
    printf '%s\n' "$aurora_main"
    for aurora_other; do
        aurora_other=$(aurora_place_on_volume "$aurora_other") || exit
        case $aurora_main in "$aurora_other"*) ;; *) printf '%s\n' "$aurora_other" ;; esac
    done
}

# For a job's own commands: its mounts $@, and the VOLUMEs of its image that lie beside them.
aurora_cover_mounts() {
    for aurora_other; do aurora_place_on_volume "$aurora_other"; done
    while read -r _ _ aurora_device aurora_root _; do
        aurora_place=$aurora_device$(aurora_unescape "$aurora_root")/
        case $aurora_place in "$aurora_volume".aurora-rescued/*) printf './%s\n' "${aurora_place#"$aurora_volume"}" ;; esac
    done </proc/self/mountinfo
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
