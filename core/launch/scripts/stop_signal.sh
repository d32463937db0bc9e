# shellcheck shell=sh disable=SC2034,SC2154 # it shares its variables with forward.sh and script.c
# Follows forward.sh, and turns SIGTERM into the signal with the number $aurora_stop. $aurora_reach says who gets it:
#
#     first    the command's shell, and the others once that is gone
#     shell    the same if a program has replaced that shell. A shell would go on waiting, so otherwise as with `all`.
#     all      all processes of the command at once

aurora_forward() {
    aurora_signal=$1
    [ "$1" != 15 ] || aurora_signal=$aurora_stop
    [ -n "$aurora_shell" ] || return 0

    read -r aurora_program <"/proc/$aurora_shell/comm"
    case $aurora_signal:$aurora_reach:$aurora_program in
    "$aurora_stop":all:* | "$aurora_stop":shell:sh)
        # The signal may come back to us. In dash, a trap within a trap overwrites the status of the last command.
        command trap '' TERM "$aurora_stop"
        aurora_reach=sent shell=$aurora_shell
        aurora_signal_rest "$aurora_stop"
        # A second signal makes many servers exit without draining.
        # shellcheck disable=SC2317 # aurora_run calls it
        aurora_signal_rest() { aurora_search; }
        ;;
    "$aurora_stop":sent:*) ;;
    *) kill -"$aurora_signal" "$aurora_shell" ;;
    esac
}
