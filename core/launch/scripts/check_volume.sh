# shellcheck shell=sh
# Checks the subdirectories of a volume that root is about to mount. It runs as root itself, and follows no link.

# Creates the directory $2, which the group $1 may write. It gets its name last, so that a crash leaves none of root's.
aurora_create() {
    mkdir ".aurora-new-$$" || return

    # Only root can give a directory to any group.
    chgrp -h "$1" ".aurora-new-$$" || setfacl -P -m "group:$1:rwx" ".aurora-new-$$"
    mv -T ".aurora-new-$$" "./$2"
}

# $1: the exit status for a file or a link. $2: the group of new directories; empty: create none. The rest: their names.
aurora_check_volume() {
    status=$1 group=$2
    shift 2
    cd data || exit

    # The last task may have let other users of the host write here, who could replace a directory after this check.
    if [ -n "$group" ] && setfacl --set "u::rwx,g::rx,o::-,g:$group:rwx" .; then
        # They cannot enter now, so all may write a new directory. A server that changes its user loses the group.
        umask 0
    else
        chmod go-w . || exit
        umask 002
    fi

    for name; do
        if [ -L "./$name" ] || { [ -e "./$name" ] && [ ! -d "./$name" ]; }; then exit "$status"; fi
        [ -d "./$name" ] || [ -z "$group" ] || aurora_create "$group" "$name" || exit
    done
}
