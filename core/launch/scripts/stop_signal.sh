# shellcheck shell=sh disable=SC2034,SC2154 # it shares its variables with forward.sh and script.c
# Follows forward.sh, and turns SIGTERM into the signal with the number $aurora_stop. $aurora_reach says who gets it:
#
#     first    the command's shell, and the others once that is gone
#     shell    the same if a program has replaced that shell. A shell would go on waiting, so otherwise as with `all`.
#     all      all processes of the command at once

aurora_forward() {
    [ "$1" != 15 ] || set -- "$aurora_stop"
    aurora_signal=$1
    [ -n "$aurora_shell" ] || return 0

    read -r program <"/proc/$aurora_shell/comm"
    case $1:$aurora_reach:$program in
    "$aurora_stop":all:* | "$aurora_stop":shell:sh)
        # The signal may come back to us. In dash, a trap within a trap overwrites the status of the last command.
        command trap '' TERM "$1"
        # Without job control, bash 5.2 catches even an ignored SIGINT as it begins to wait, and then loops forever.
        # shellcheck disable=SC3028 # it tells bash from other shells
        [ "$1" != 2 ] || [ -z "$BASH" ] || set -m
        aurora_reach=sent shell=$aurora_shell
        aurora_signal_rest "$1"
        # A second signal makes many servers exit without draining.
        # shellcheck disable=SC2317 # aurora_run calls it
        aurora_signal_rest() { aurora_search; }
        ;;
    "$aurora_stop":sent:*) ;;
    *) kill -"$1" "$aurora_shell" ;;
    esac
}
