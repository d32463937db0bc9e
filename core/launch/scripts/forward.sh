# shellcheck shell=sh disable=SC2006 # ending.sh gives the reason
# Runs a command where only the first process gets the stop signal, and passes signals on. Needs ending.sh.
#
# A shell runs no trap while it waits for a command in the foreground, and a command in the background ignores SIGINT
# and SIGQUIT for good. So the command runs in the foreground of a second process, the runner, which is an orphan and
# reports through a pipe: the id of the command's shell, the message if a signal kills it, an empty line, its status.

aurora_forward() {
    aurora_signal=$1
    [ -z "$aurora_shell" ] || kill -"$1" "$aurora_shell"
}

# An image may choose any signal as its STOPSIGNAL.
aurora_trap_all() {
    aurora_number=0
    while [ $((aurora_number += 1)) -le 64 ]; do
        # shellcheck disable=SC2064 # each trap has its own number
        command trap "aurora_forward $aurora_number" $aurora_number
    done
    trap - CHLD
}

# Opens a pipe, with 5 for reading and 6 for writing. Only a pipeline can create one, so it is borrowed from there.
aurora_open_pipe() {
    aurora_holder=`: | {
        {
            exec >&-
            while :; do :; done
        } &
        echo $!
    } 5<&0`
    # shellcheck disable=SC2094 # the two ends
    exec 5<"/proc/$aurora_holder/fd/5" 6>"/proc/$aurora_holder/fd/5"
    kill -KILL "$aurora_holder"
}

# Returns as soon as the runner exists, because that kills the subshell between it and us.
aurora_start_runner() {
    (
        read -r aurora_between _ </proc/self/stat
        (
            trap : HUP INT QUIT USR1 USR2 ALRM TERM
            kill -KILL "$aurora_between"
            exec >&6 2>&6 5<&- 6>&-
            (aurora_become "$1")
            printf '\n%s\n' $?
        )
        :
    )
}

# Sends the signal $1 to what the command's shell has left: its process group at once, and then any other group.
# shellcheck disable=SC2154 # ending.sh sets these variables
aurora_signal_rest() {
    main=$shell
    if [ -n "$aurora_setsid" ]; then
        kill -"$1" "-$shell"
    else
        kill -"$1" 0
        # BEGIN optional
        aurora_stat $$ && main=$group
        # END optional
    fi
    # BEGIN optional
    aurora_search
    for pid in $pids; do
        if aurora_has "$pid" && [ "$group" != "$main" ]; then kill -"$1" "$pid"; fi
    done
    # END optional
}

# $1: the grace period in tenths of a second. $2: the command.
aurora_run() {
    aurora_trap_all 2>/dev/null
    aurora_open_pipe
    exec 3>&1 4>&2 2>/dev/null
    aurora_start_runner "$2"
    exec 6>&-

    # Traps run between commands, so a signal is forwarded either by its trap or here.
    early=$aurora_signal aurora_shell=`read -r line <&5 && echo "$line"`
    [ -z "$early" ] || aurora_forward "$early"

    # Unlike `read`, `wait` reaps the orphans that the first process of a container inherits.
    {
        trap '' HUP USR1 USR2 ALRM TERM
        read -r line <&5
    } &
    while kill -0 $!; do wait $!; done
    shell=$aurora_shell aurora_shell=
    report=`while read -r line; do echo "$line"; done <&5`

    if [ -n "$aurora_signal" ]; then
        aurora_signal_rest "$aurora_signal"
        aurora_linger "$1"
    fi
    aurora_exit "$report"
}
