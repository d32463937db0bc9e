# shellcheck shell=sh disable=SC2154 # the caller sets the variables
# The cgroup above a container: process/cgroups.h. $root is the directory of --cgroup-parent.
units=/run/systemd/system

# create_cgroup PROGRAM DIRECTORY SLICE WEIGHT: creates one of the two, and prints the option that selects it.
create_cgroup() {
    driver=$("$1" info --format '{{.CgroupDriver}}') || return
    if [ "$driver" = cgroupfs ]; then
        mkdir "$root/$2" || return
        echo "--cgroup-parent=${root#/sys/fs/cgroup}/$2"
        echo "$4" >"$root/$2/cpu.weight"
        return 0
    fi

    # systemd would undo a weight that is not in a unit. With the default dependencies, a shutdown would stop the
    # container before mesos-local can.
    [ "$driver" = systemd ] || return
    printf '[Unit]\nDefaultDependencies=no\n[Slice]\nCPUWeight=%s\nMemoryAccounting=yes\n' "$4" >"$units/$3" &&
        systemctl start "$3" && echo "--cgroup-parent=$3" && return
    rm -f "$units/$3"
    return 1
}

# remove_cgroups NAME...: spares those with a process, which the stop of a slice would kill.
remove_cgroups() {
    for name; do
        grep -qx 'populated 0' "$root/$name/cgroup.events" || continue
        case $name in
        *.slice) systemctl stop "$name" && rm -f "$units/$name" ;;
        *) find "$root/$name" -depth -type d -delete ;;
        esac
    done
}
