# shellcheck shell=bash disable=SC2154 # helpers.sh puts the variables before this text
# The program that an agent calls in place of Docker, as: docker -H SOCKET SUBCOMMAND ARGUMENT...

# Docker keeps its own copy of a container's output, by default without a limit.
needs_log_limit() {
  [[ $TRIM_OUTPUT == yes ]] || return 1

  # The job has chosen a driver.
  local word
  for word; do
    [[ $word != --log-driver=* || $word == --log-driver=json-file ]] || return 1
  done

  # The operator has set a limit.
  ! grep -sq '"max-size"' /etc/docker/daemon.json || return 1

  # Other drivers reject the options. `docker info` starts plugins, so it gets neither a job's variables nor its home.
  [[ $(env -i PATH="$PATH" HOME=/nonexistent "$docker" "${@:1:2}" info --format '{{.LoggingDriver}}') == json-file ]]
}

# At each launch the agent gives a volume to the owner of the sandbox, although the image may have given it to its own
# user. The agent inspects the image before that, and runs it afterwards, so the first call notes the owner and the second
# restores it. In $owners, the empty file ID.kept has that owner, and ID.given the sandbox's at the last launch.
note_owners() {
  local id owner
  local -A noted=()
  while read -r owner id; do noted[$id]=$owner; done < <(find "$owners" -type f -printf '%U:%G %f\n')
  while read -r owner id; do
    # Ignore the owner that the agent gives: another task may be between its two calls.
    [[ $owner != 0:0 && $owner != "${noted[$id.given]-}" && $owner != "${noted[$id.kept]-}" ]] || continue
    write_owner "$id.kept" "$owner"
  done < <(find "$volumes" -mindepth 2 -maxdepth 2 -type d -printf '%U:%G %f\n')
}

write_owner() {
  install -d -m 700 "$owners" && : >>"$owners/$1" && chown "$2" "$owners/$1"
}

# The current directory is the sandbox.
restore_owner() {
  [[ -d data && ! -L data ]] || return 0

  # With `data.mounts`, root mounts subdirectories, which no other user may be able to replace.
  [[ $* != *"/${PWD##*/}/data/"* ]] || return 0

  local volume id given
  for volume in "$volumes"/*/*; do
    [[ $volume -ef data ]] || continue
    id=${volume##*/} given=$(stat -c %u:%g .)
    write_owner "$id.given" "$given"
    [[ ! -e $owners/$id.kept ]] || chown --reference="$owners/$id.kept" "$volume"
  done
}

forget_deleted_volumes() {
  local note id found
  for note in "$owners"/*.*; do
    id=${note##*/}
    found=("$volumes"/*/"${id%.*}")
    [[ ! -e $note || -e ${found[0]} ]] || rm -f "$note"
  done
}

# ---------------- the VOLUMEs of images: image_volumes.sh ----------------

# shellcheck disable=SC2034 # image_volumes.sh uses them
engine=("$docker" "${@:1:2}") helper_options=()

# A job's variables must not reach the programs that root runs here.
forget_variables() {
  local name
  for name in $(compgen -e); do [[ $name == PATH ]] || export -n "${name?}"; done
  export HOME=/nonexistent
}

# $1: the directory with the agent's records of a task.
find_volume() {
  for volume in "$volumes"/*/*; do
    ! grep -qsF "${volume##*/}" "$1"/tasks/*/task.info || return 0
  done
  volume=
}

# The agent mounts the volume into the sandbox only while the task runs.
# shellcheck disable=SC2004 # its keys are strings
lead_mounts_to_volume() {
  local target data=${sources[$in_sandbox]-}/data
  for target in "${!sources[@]}"; do
    [[ ! $volume || ${sources[$target]}/ != "$data"/* ]] || sources[$target]=$volume${sources[$target]#"$data"}
  done
}

# Rescues the files of the container $1 if it is an earlier one, and has exited.
rescue_earlier() (
  [[ -L $earlier/$1 ]] || exit 0
  forget_variables
  exec {lock}<"$earlier" && flock "$lock" || exit
  [[ -L $earlier/$1 ]] || exit 0

  state=$("${engine[@]}" ps --all --filter "name=^/?$1\$" --format '{{.State}}') || exit
  if [[ $state ]]; then
    inspect_container "$1" || exit
    [[ $state == exited || ${#anonymous[@]} == 0 ]] || exit 0
    find_volume "$earlier/$1"
    lead_mounts_to_volume
    rescue_files "$1" || exit
  fi
  rm "$earlier/$1"
)

# Prints further options for `docker run`. $1: the container's name. $2: its image. The rest: its options.
prepare_launch() (
  [[ -d data || $* == */aurora-storage/* ]] || exit 0
  forget_variables
  for volume in "$volumes"/*/* ''; do [[ ! $volume -ef data ]] || break; done
  [[ ! $volume ]] || stop_volume_users || exit

  # The launch depends on the earlier container of its own volume. Any one without a volume may have its `storage`.
  for link in "$earlier"/mesos-*; do
    if [[ $volume ]] && grep -qsF "${volume##*/}" "$link"/tasks/*/task.info; then
      rescue_earlier "${link##*/}" || exit
    elif [[ $* == */aurora-storage/* ]]; then
      rescue_earlier "${link##*/}"
    fi
  done
  [[ ! $volume || ! -L $volume/$rescuing ]] || complain_of_removed_container '' || exit

  read_mounts "${@:3}"
  lead_mounts_to_volume
  prepare_mounts "$1" "$2" none image
)

# The agent names the container just before the job's own options, and the image follows those.
add_mount_options() {
  local words=("$@") at=3 name found
  while ((at < $#)) && [[ ${words[at]} != --name ]]; do ((++at)); done
  ((at < $#)) || return 0
  name=${words[at + 1]}
  for ((at += 2; at < $#; at++)); do [[ ${words[at]} == --* ]] || break; done

  found=$(prepare_launch "$name" "${words[at]}" "${@:4:at-3}") || return
  options+=("--label=$placed_label=yes" "--label=$kept_label=yes")
  [[ ! $found ]] || mapfile -t -O ${#options[@]} options <<<"$found"
}

# The agent names the container last. It removes a container hours after its end.
if [[ ${3-} == stop ]]; then
  "$docker" "$@" || exit
  rescue_earlier "${!#}"
  release_pins "${!#}"
  exit 0
elif [[ ${3-} == rm ]]; then
  name=$("${engine[@]}" container inspect --format '{{.Name}}' "${!#}" 2>/dev/null) || name=${!#}
  rescue_earlier "${name#/}" || exit
  release_pins "${name#/}"

  if ! has_disposable_volumes "${!#}"; then
    words=()
    for word; do [[ $word == -v || $word == --volumes ]] || words+=("$word"); done
    set -- "${words[@]}"
  fi
fi

# ---------------- the call ----------------

[[ ${3-} != inspect || ! -d $volumes ]] || note_owners 2>/dev/null
if [[ ${3-} == pull ]]; then
  guarded_pull "$(image_directory ask_docker)" "$docker" "$@"
  exit
fi
[[ ${3-} == run ]] || exec "$docker" "$@"

restore_owner "$@"
forget_deleted_volumes
add_mount_options "$@" || exit 125 # as Docker does if it cannot run a container

# The rules of a drill know a container on the host's network by this slice (admin/setup/restore/drill.py).
[[ ! -e /etc/aurora-setup/drill.nft ]] || options+=(--cgroup-parent=aurora.slice)

# A job's own options come later, and win.
if needs_log_limit "$@" 2>/dev/null; then options+=(--log-opt=max-size=1m --log-opt=max-file=2); fi
exec "$docker" "${@:1:3}" "${options[@]}" "${@:4}"
