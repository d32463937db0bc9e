# shellcheck shell=sh
# Lists what takes up disk besides running tasks and volumes: inventory.h. It runs in the work directory.
# Arguments: the engine, or "auto" or "none", and du's options that exclude the sandboxes of running tasks.
program=$1
shift

# Prints lines of the kind $1. du reports the files that vanish meanwhile, and still has the size of the rest.
measure() {
    kind=$1
    shift
    nice du --summarize --one-file-system --block-size=1 "$@" 2>/dev/null | sed "s/^/$kind\t/"
}

measure sandboxes "$@" -- slaves
(cd storage/aurora-storage 2>/dev/null && measure directory -- */*/*)
case $program in auto | none) exit 0 ;; esac
command -v "$program" >/dev/null || exit 0

ask_engine() {
    timeout 120 "$program" "$@"
}

# Only the engine knows the size of all images together, since they share layers.
tab=$(printf '\t')
ask_engine system df --format "engine$tab{{.Size}}$tab{{.Type}}" || exit
ask_engine images --format "image$tab{{.Size}}$tab{{.Repository}}:{{.Tag}}" || exit
root=$(ask_engine info --format '{{.DockerRootDir}}' 2>/dev/null || ask_engine info --format '{{.Store.GraphRoot}}')
printf 'root\t0\t%s\n' "$root"
