# shellcheck shell=bash
# What an agent needs of cgroups v2.

# enable_controllers CGROUP SUBSYSTEMS: the arguments are the agent's --cgroups_root and --agent_subsystems.
# clusterd 0.9.0 enables controllers above its cgroup and below it, but not in it, and so starts no task.
enable_controllers() {
  local cgroup=/sys/fs/cgroup name controllers=''
  [[ -w $cgroup/cgroup.subtree_control ]] || return 0

  # Not every subsystem is a controller. Mesos itself reports one that is missing.
  for name in ${2//,/ }; do
    [[ " $(<$cgroup/cgroup.controllers) " != *" $name "* ]] || controllers+="+$name "
  done
  [[ $controllers ]] || return 0

  for name in . ${1//\// }; do
    cgroup+=/$name
    mkdir -p "$cgroup"
    echo "$controllers" >"$cgroup/cgroup.subtree_control"
  done
}
