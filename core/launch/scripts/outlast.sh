# shellcheck shell=sh
# Runs a command whose processes all get the stop signal from Mesos, and outlasts them. Needs ending.sh.

# $1: the grace period in tenths of a second. $2: the command.
# shellcheck disable=SC2034 # ending.sh uses the variables
aurora_run() {
    exec 3>&1 4>&2 2>/dev/null

    # A here-document is a pipe, or a removed file, that costs no process. It collects the id of the command's shell, and
    # our message if a signal kills that.
    command exec 5<<E
.
E
    command exec 2>>/proc/self/fd/5 || aurora_setsid=

    # A trap, unlike an ignored signal, is not inherited.
    trap : HUP INT QUIT USR1 USR2 ALRM
    trap aurora_stopping=1 TERM
    (aurora_become "$2" >&2)
    status=$?
    exec 2>/dev/null
    # BEGIN optional
    shell='' message=''
    # END optional
    { read -r _; read -r shell; read -r message; } <&5

    if [ -n "$aurora_stopping" ]; then
        # BEGIN optional
        aurora_search
        # END optional
        aurora_linger "$1"
    fi
    aurora_exit "${message:+$message }$status"
}
