# shellcheck shell=sh
# Follows open_storage.sh. Creates a job's directories, which are the arguments.
for name; do
    undo_switch "$name" && mkdir -p "./$name" || exit
done
