# shellcheck shell=sh
# Checks as root that the agent has the shared storage, and creates a job's directories, which are the last arguments.
missing_status=$1 root=$2 kind=$3 directory=${4%/} scope=$5
shift 5
umask 022

# Whether a local storage is yet to be created, as opposed to being on a disk that is not mounted.
is_new() {
    [ "$kind" = local ] && [ ! -e "$directory.used" ] || return

    # The directory, or an empty one above it, may be a mount point.
    [ ! -e "$directory" ] && [ -n "$(ls -A "${directory%/*}/")" ]
}

if is_new; then (umask 077 && mkdir -p "$directory/$root") || exit; fi
[ -e "$directory/$root" ] || exit "$missing_status"
if [ "$kind" = local ]; then touch "$directory.used"; fi

# Relative paths stay on this file system, even if it is unmounted now.
cd "$directory/$root" && chmod 700 . && mkdir -p "./$scope" || exit
umask 0
for name; do
    mkdir -p "./$scope/$name" || exit
done
