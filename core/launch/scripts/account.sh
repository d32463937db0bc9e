# shellcheck shell=sh
# Sets USER, LOGNAME and HOME unless the job does. Mesos sets none of them.

# $1: the role, for an image that does not know the account.
aurora_account() {
    aurora_user=$(command -p id -un 2>/dev/null) || aurora_user=$1
    export USER="${USER:-$aurora_user}" LOGNAME="${LOGNAME:-$aurora_user}"
    [ -z "$HOME" ] || return 0

    # Without HOME, most programs use the account's directory, so that remains their home.
    # System accounts have none that they can write to, and get the sandbox.
    eval "HOME=~${aurora_user%% *}"
    [ -w "$HOME" ] || HOME=$MESOS_SANDBOX
    export HOME
}
