# shellcheck shell=sh
# Follows open_storage.sh. The arguments are a job's directories, each as find:NAME or create:NAME.
missing=70
for argument; do
    name=${argument#*:}
    undo_switch "$name" || exit
    case $argument in
    find:*) [ -d "./$name" ] || exit $missing ;;
    create:*) mkdir -p "./$name" || exit ;;
    esac
    missing=$((missing + 1))
done
