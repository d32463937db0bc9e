# shellcheck shell=sh
# A pull keeps the reserve of its disk, under mesos-local and on a Mesos agent.

# The one definition of the reserve of a disk with so many `bytes`: 2%, and at most 256 MB. The Makefile turns this line
# into a macro for mesos/agent/output/paths.c, so it must be an expression of C too.
DISK_RESERVE='bytes / 50 < 268435456 ? bytes / 50 : 268435456'

# Prints the directory in which the engine $@ keeps its images.
image_directory() {
    root=$("$@" info --format '{{.DockerRootDir}}' 2>/dev/null || "$@" info --format '{{.Store.GraphRoot}}')
    case $("$@" info --format '{{.DriverStatus}}' 2>/dev/null) in
    *io.containerd.snapshotter*) [ -d "$root/containerd" ] || root=/var/lib/containerd ;;
    esac
    echo "$root"
}

# Prints by how many KB the free space of the directory $1 exceeds the reserve.
spare_kb() {
    sizes=$(stat --file-system --format '%b * %S, %a * %S' -- "$1" 2>/dev/null) || sizes='0, 0'
    # shellcheck disable=SC2034 # the reserve's formula reads it
    bytes=$((${sizes%,*}))
    # shellcheck disable=SC2004 # dash evaluates only numbers in variables
    echo $(((${sizes#*,} - ($DISK_RESERVE)) / 1024))
}

# guarded_pull DIRECTORY COMMAND...: a pull that takes nothing passes on a full disk.
guarded_pull() {
    directory=$1 least_kb=$(($(spare_kb "$1") - 1024))
    [ $least_kb -lt 0 ] || least_kb=0
    shift
    "$@" &
    puller=$!
    (
        while [ "$(spare_kb "$directory")" -ge $least_kb ]; do
            kill -0 $puller 2>/dev/null || exit
            sleep 0.1
        done
        echo "the agent's disk has too little free space for the image" >&2
        kill $puller 2>/dev/null
    ) >/dev/null &
    wait $puller
}
