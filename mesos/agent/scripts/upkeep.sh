# shellcheck shell=bash disable=SC2154 # the variables are those of `start`
# The unit aurora-mesos-upkeep: it watches an agent's firewall, and the disk of Docker's images.

FIREWALL_PERIOD_S=2
RECHECK_ROUNDS=10
IMAGES_PERIOD_S=600
FULL_DISK_PERCENT=80
NAMED_TASKS=3
# While this file exists, its one line tells the operator what to restart. aurora-output passes it to the scheduler.
NOTICE_FILE=/run/aurora-mesos/needs-restart

# ---------------- the firewall ----------------

list_rules() {
  { iptables-save && ip6tables-save; } 2>/dev/null | grep '^-A' || true
}

# Prints the task of the container $1. Its executor has the task's id, perhaps with a prefix.
task_of_container() {
  local run
  run=$(compgen -G "$WORK_DIR/agent/meta/slaves/latest/frameworks/*/executors/*/runs/$1") || return 0
  run=${run%/runs/*}
  echo "${run##*/}"
}

# Prints the tasks that have an address in SUBNET, but none of the rules $1. Only a launch creates their rules.
tasks_without_rules() {
  local lease container
  for lease in $(compgen -G "$LEASES/aurora/[0-9]*"); do
    container=''
    IFS=$'\r' read -r container _ 2>/dev/null <"$lease" || true # the task may have just ended
    [[ $1 == *"$container"* ]] || task_of_container "$container"
  done
}

# Whether Docker's rules are missing in $1. It creates them only when it starts.
docker_lacks_rules() {
  [[ -e /sys/class/net/docker0 && $1 != *'-j DOCKER'* ]] || return 1

  # Docker can be set up to do without iptables.
  [[ -e /run/aurora-mesos/docker-had-rules ]]
}

# Prints what needs a restart while the firewall has the rules $1, or nothing.
needed_restarts() {
  local steps=() tasks
  if docker_lacks_rules "$1"; then steps+=("Run 'systemctl restart docker', which restarts its tasks."); fi

  mapfile -t tasks < <(tasks_without_rules "$1")
  if ((${#tasks[@]} > NAMED_TASKS)); then tasks=("${tasks[@]:0:NAMED_TASKS}" "and $((${#tasks[@]} - NAMED_TASKS)) more"); fi
  if ((${#tasks[@]})); then steps+=("Restart these tasks, or drain the agent: ${tasks[*]}"); fi

  if ((${#steps[@]})); then echo "The firewall has lost the rules of mapped ports. ${steps[*]}"; fi
}

publish_notice() {
  if [[ $1 ]]; then
    echo "aurora-mesos: $1" >&2
    echo "$1" >$NOTICE_FILE.new
    mv $NOTICE_FILE.new $NOTICE_FILE
  elif [[ -e $NOTICE_FILE ]]; then
    echo "aurora-mesos: all mapped ports have their rules again" >&2
    rm $NOTICE_FILE
  fi
}

watch_firewall() {
  local rules checked=unknown round=0 notice previous=unknown published=unknown
  install -d /run/aurora-mesos
  while sleep $FIREWALL_PERIOD_S; do
    rules=$(list_rules)
    if [[ $rules == *'-j DOCKER'* ]]; then : >/run/aurora-mesos/docker-had-rules; fi

    # Two reloads in a row look like no change, so unchanged rules are checked too, less often. A new process reads the
    # settings again: the agent may have been restarted with others.
    if [[ $rules != "$checked" ]] || ((++round % RECHECK_ROUNDS == 0)); then
      "$here/start" rules "$settings" || true
      checked=$rules
    fi

    # A task that is starting or ending lacks its rules for a moment, so a finding must be seen twice.
    notice=$(needed_restarts "$rules")
    if [[ $notice == "$previous" && $notice != "$published" ]]; then
      publish_notice "$notice"
      published=$notice
    fi
    previous=$notice
  done
}

# ---------------- Docker's images ----------------

is_nearly_full() {
  local percent
  percent=$(df --output=pcent "$1" | tr -dc 0-9)
  ((${percent:-0} >= FULL_DISK_PERCENT))
}

ask_docker() {
  timeout 60 docker "$@"
}

# Whether the container with the name $1 and the state $2 is one that the agent has finished with.
is_finished() {
  local run
  [[ $1 == mesos-* && $2 == exited ]] || return
  run=$(compgen -G "$WORK_DIR/agent/meta/slaves/latest/frameworks/*/executors/*/runs/${1#mesos-}") || return 0
  [[ -e $run/executor.sentinel ]]
}

# Mesos keeps a stopped container for six hours. If no other container has the image $1, this removes them as the agent
# would, with the wrapper that saves their files.
release_image() {
  local users name state
  users=$(ask_docker ps --all --filter "ancestor=$1" --format '{{.Names}} {{.State}}') || return
  [[ $users ]] || return 0
  while read -r name state; do is_finished "$name" "$state" || return; done <<<"$users"
  while read -r name state; do
    timeout 600 "$WORK_DIR/helpers/docker" -H "${DOCKER_HOST:-unix:///run/docker.sock}" rm -v "$name" >/dev/null || return
  done <<<"$users"
}

# Removes the image $1 if no task uses it, and each of its names leads to a registry that has had it.
remove_if_pulled() {
  local digests names name
  digests=$(registry_digests "$1") && [[ $digests ]] || return 0
  names=$(ask_docker image inspect --format '{{range .RepoTags}}{{.}} {{end}}' -- "$1") || return 0
  for name in $names; do
    if [[ $name == *@* ]]; then name=${name%@*}; else name=${name%:*}; fi
    [[ " $digests" == *" $name@"* ]] || return 0
  done
  # shellcheck disable=SC2086 # a list of names
  { release_image "$1" && ask_docker rmi -- ${names:-$1} >/dev/null; } || true
}

# The oldest go first, so that the images of recent releases stay for a revert if there is room.
remove_pulled_images() {
  local id
  for id in $(ask_docker images --quiet --no-trunc | grep '^sha256:' | uniq | tac); do
    is_nearly_full "$1" || return 0
    remove_if_pulled "$id"
  done
}

# Mesos removes no image of Docker. Docker keeps those that any container uses.
prune_images() {
  local directory options=()
  directory=$(timeout 60 docker info --format '{{.DockerRootDir}}' 2>/dev/null) || return 0
  [[ $directory ]] && is_nearly_full "$directory" || return 0

  # An image with a name may have been built here, and exist nowhere else.
  if [[ $PRUNE_DOCKER_IMAGES == all ]]; then options=(--all); fi
  echo "aurora-mesos: the disk of $directory is nearly full; removing $PRUNE_DOCKER_IMAGES unused images" >&2
  timeout $IMAGES_PERIOD_S docker image prune --force "${options[@]}" | tail -1 >&2
  if [[ $PRUNE_DOCKER_IMAGES != untagged ]]; then remove_pulled_images "$directory"; fi
}

watch_images() {
  while true; do
    # A request would start a Docker that the operator has stopped.
    if [[ -e /run/docker.pid ]]; then prune_images; fi
    sleep $IMAGES_PERIOD_S
  done
}

# Removing images can take minutes, which the firewall must not wait for.
run_upkeep() {
  if [[ $PRUNE_DOCKER_IMAGES != no ]]; then watch_images & fi
  watch_firewall
}
