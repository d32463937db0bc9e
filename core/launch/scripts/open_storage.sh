# shellcheck shell=sh
# Checks as root that the agent has the shared storage, and enters the directory of a role and an environment.
# The kind is network, local, or used: a local storage that must not be created. Exit statuses: enum storage_outcome.
root=$1 kind=$2 directory=${3%/} scope=$4
shift 4
umask 022

# Whether a local storage is yet to be created, as opposed to being on a disk that is not mounted.
is_new() {
    [ "$kind" != network ] && [ ! -e "$directory.used" ] || return

    # The directory, or an empty one above it, may be a mount point.
    [ ! -e "$directory" ] && [ -n "$(ls -A "${directory%/*}/")" ]
}

# Puts the directory $1 back if a switch has ended between its two renames.
undo_switch() {
    [ -e "./$1" ] || [ ! -e ".$1@replaced" ] || mv -T "$(readlink ".$1@replaced")" "./$1"
}

if is_new; then
    [ "$kind" = local ] || exit 67
    (umask 077 && mkdir -p "$directory/$root") || exit
fi
[ -e "$directory/$root" ] || exit 66
if [ "$kind" != network ]; then touch "$directory.used"; fi

# Relative paths stay on this file system, even if it is unmounted now.
cd "$directory/$root" && chmod 700 . && mkdir -p "./$scope" && cd -P "./$scope" || exit
umask 0
