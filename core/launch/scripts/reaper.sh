# shellcheck shell=sh
# Signals the processes of `aurora task exec`, which have a mark in their environment. Each line of the input is an
# order. Docker lets the processes of `docker exec` run on when its client is killed, but it closes their input. So the
# end of the input kills the marked processes.

# $1: the mark. $2: the signal. Puts the processes at the front of $signalled.
aurora_signal_marked() {
    for path in /proc/[0-9]*; do
        # `read` drops the NUL bytes between variables.
        while read -r line || [ -n "$line" ]; do
            case $line in *AURORA_SESSION=*"[$1]"*)
                kill -s "$2" "${path##*/}"
                signalled="${path##*/} $signalled"
                ;;
            esac
            line=
        done <"$path/environ"
    done 2>/dev/null
}

# $1: the mark. A later round finds what was forked during an earlier one.
aurora_reap() {
    echo ready
    signalled=
    while read -r order; do
        if [ "$order" = suspend ]; then
            for _ in 1 2; do aurora_signal_marked "$1" STOP; done
        else
            # Children continue before their parents, so that a shell sees no stopped job.
            for process in $signalled; do kill -s CONT "$process"; done 2>/dev/null
            signalled=
        fi
    done
    for _ in 1 2 3; do aurora_signal_marked "$1" KILL; done
}
