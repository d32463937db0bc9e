# shellcheck shell=sh
# Follows open_storage.sh. Carries out a struct directory_change.
action=$1 name=$2 copy=./$3 spare=./$4

# NFS cannot exchange two names atomically, so a link says meanwhile where the files are.
switch() {
    [ -d "$copy" ] && mkdir -p "./$name" && ln -sfT "$spare" ".$name@replaced" || exit 69

    # Every user may write a shared directory, unless the archive has given it to one of them.
    if [ "$(stat -c %u "$copy")" = "$(id -u)" ]; then chmod a+rwx "$copy"; fi

    if ! { mv -T "./$name" "$spare" && mv -T "$copy" "./$name"; }; then
        undo_switch "$name" && [ ! -e "$spare" ] && exit 69
        exit 1
    fi
    rm ".$name@replaced" && sync . || exit
    if rmdir "$spare" 2>/dev/null; then exit 68; fi
}

# A copy with files is renamed first, so that a late switch cannot take a part of it.
discard() {
    rm -df "$copy" 2>/dev/null
    [ ! -e "$copy" ] || mv -T "$copy" "$copy.deleted" || exit

    # Only root can empty a read-only directory.
    rm -rf "$copy.deleted" || { chmod -R u+rwX "$copy.deleted" && rm -rf "$copy.deleted"; } || exit

    # Remove the directories of the environment and the role if they are empty now.
    cd "${directory?}/${root?}" && rmdir -p "./${scope?}" 2>/dev/null
    exit 0
}

# Without the copy, the deletion has already happened, and the directory is a new one that must stay.
remove() {
    if [ -e "$copy" ] && [ -e "./$name" ] && ! mv -T "./$name" "$copy.deleted"; then
        rm -d "$copy" && exit 69
        exit 1
    fi
    rm -f ".$name@replaced"
    discard
}

# As remove, but the files stay in the spare.
retire() {
    if [ -e "$copy" ] && [ -e "./$name" ] && ! mv -T "./$name" "$spare"; then
        rm -d "$copy" && exit 69
        exit 1
    fi
    rm -f ".$name@replaced" && sync . || exit
    discard
}

undo_switch "$name" || exit
case $action in
find) [ -d "$copy" ] || exit 68 ;;
create) mkdir -p "$copy" ;;
mark) touch "$copy" ;;
switch) switch ;;
discard) discard ;;
remove) remove ;;
retire) retire ;;
esac
