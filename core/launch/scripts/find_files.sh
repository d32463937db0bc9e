# shellcheck shell=sh
# Finds out whether anything but the filling from an image has written a file. It runs as root, and follows no link.
# mesos/agent/scripts/fill.sh makes the notes. Exit statuses: enum storage_outcome.

# $1: the directory of the notes. $2: a volume or a shared directory. $3: a path below that, or nothing.
aurora_find_files() {
    cd -P "$2" || exit
    note=$1/$(stat -c %i .) rest=$3
    while [ -n "$rest" ]; do
        name=${rest%%/*} rest=${rest#*/} expected=$(pwd -P)/$name
        [ -e "./$name" ] || [ -L "./$name" ] || exit 68
        cd -P "./$name" && [ "$(pwd -P)" = "$expected" ] || exit
        [ ! -s "$1/$(stat -c %i .)" ] || note=$1/$(stat -c %i .)
    done

    if [ -s "$note" ]; then set -- -cnewer "$note"; else set --; fi
    found=$(find . ! -type d "$@" -print -quit) || exit
    [ -n "$found" ] || exit 68
}

# $1: the id of a volume in the agent's work directory. $2: a path below it, with a slash at its end, or nothing.
aurora_find_in_volume() {
    work_dir=${PWD%/slaves/*}
    for volume in "$work_dir"/volumes/roles/*/"$1" "$work_dir"/volumes/*/roles/*/"$1"; do
        [ ! -d "$volume" ] || { aurora_find_files "${volume%/roles/*}/.aurora-filled" "$volume" "$2" && exit; }
    done
    exit 1
}
