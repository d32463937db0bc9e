# shellcheck shell=sh
# Sets USER, LOGNAME and HOME unless the job does. Mesos sets none of them.

# BEGIN optional
# Sets aurora_user from the first lines of /etc/passwd. That is cheaper than starting id(1).
aurora_find_user() {
    while read -r aurora_key _ aurora_uid _ && [ "$aurora_key" != Uid: ]; do :; done </proc/self/status
    aurora_n=50
    while IFS=: read -r aurora_user _ aurora_key _ && [ $((aurora_n -= 1)) != 0 ]; do
        [ "$aurora_key" != "${aurora_uid:-?}" ] || return 0
    done </etc/passwd
    false
}
# END optional

# $1: the role, for an image that does not know the account.
aurora_account() {
    # BEGIN optional
    aurora_find_user 2>/dev/null ||
        # END optional
        aurora_user=$(command -p id -un 2>/dev/null) || aurora_user=$1
    export USER="${USER:-$aurora_user}" LOGNAME="${LOGNAME:-$aurora_user}"
    [ -z "$HOME" ] || return 0

    # Without HOME, most programs use the account's directory, so that remains their home.
    # System accounts have none that they can write to, and get the sandbox.
    eval "HOME=~${aurora_user%% *}"
    [ -w "$HOME" ] || HOME=$MESOS_SANDBOX
    export HOME
}
