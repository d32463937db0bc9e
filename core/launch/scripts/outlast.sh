# shellcheck shell=sh
# Runs a command whose processes all get the stop signal from Mesos, and outlasts them. Needs ending.sh.

# $1: the grace period in tenths of a second. $2: the command.
aurora_run() {
    exec 3>&1 4>&2 2>/dev/null

    # A trap, unlike an ignored signal, is not inherited. The command may send these to its whole process group.
    trap : HUP INT QUIT USR1 USR2 ALRM
    trap aurora_stopping=1 TERM
    report=$(
        trap : HUP INT QUIT USR1 USR2 ALRM TERM
        exec 2>&1
        # shellcheck disable=SC2086 # the shell gets our name, unless it has that anyway
        (exec /bin/sh -c "$2" ${0#/bin/sh} >&3 2>&4 3>&- 4>&-)
        echo $?
    )

    [ -z "$aurora_stopping" ] || aurora_linger "$1"
    aurora_exit "$report"
}
