# shellcheck shell=bash disable=SC2034,SC2154 # kept_directories.sh precedes this
# A new volume of a job that mounts it whole, and has a VOLUME that its file does not name. A restore makes such a volume.
#
# Programs such as initdb insist on an empty directory. So $rescued waits beside the volume until the job has written a
# file, and is then renamed, which its mounts follow. aurora-volume also renames it before a copy.
waiting_room() {
  echo "${volume%/roles/*}/.aurora-waiting/${volume##*/}"
}

has_only_directories() {
  [[ ! -e $1 || ! $(find "$1" ! -type d -print -quit 2>&1) ]]
}

end_waiting() (
  room=$(waiting_room)
  [[ -d $room/$rescued ]] || exit 0
  mv -T -- "$room/$rescued" "$volume/$rescued" 2>/dev/null || has_only_directories "$room" || [[ ! -d $volume ]] ||
    complain "move $room/$rescued into $volume" || exit
  rm -rf -- "$room"
)

# The processes of containers that have the volume. Docker may have lost them, for example with its data-root.
volume_users() {
  local process
  for process in /proc/[0-9]*; do
    [[ ! $process/root$in_sandbox/data -ef $volume ]] || echo "${process##*/}"
  done
}

# await_first_file NAME TARGET...: the container NAME has the whole volume at those paths.
await_first_file() {
  local room attempt process target
  room=$(waiting_room)
  for ((attempt = 0; attempt < 1200; attempt++)); do
    [[ $(readlink "$room/container") == "$1" ]] || return
    if [[ $(ls -A "$volume") || $(find "$room/$rescued" ! -type d -newer "$room/container" -print -quit) ]]; then break; fi
    sleep 0.1
  done

  # As hide_other_paths does for a new container.
  read -r process < <(volume_users)
  end_waiting && [[ $process ]] || return
  for target in "${@:2}"; do
    mount --namespace "$process" --internal-only --no-mtab --no-canonicalize -t tmpfs -o size=4k tmpfs "$target/$rescued"
  done
}

# Prints the paths at which the job has its whole volume.
whole_mounts() {
  local target
  for target in "${!sources[@]}"; do
    [[ $target == "$in_sandbox/data" || ${sources[$target]} != "$volume" ]] || echo "$target"
  done
}

# Whether the job sees the top of its volume, and has not written to the volume yet. Only root could rename later.
must_wait() {
  ((EUID == 0)) && [[ $volume == */roles/* && ! $(ls -A -I "$rescued" "$volume") ]] || return
  has_only_directories "$volume/$rescued" && [[ $(whole_mounts) ]]
}

# begin_waiting NAME: sets `base` to the room.
begin_waiting() {
  local targets
  base=$(waiting_room)
  [[ $(readlink "$base/container") != "$1" ]] || return 0
  [[ ! -e $volume/$rescued ]] || find "$volume/$rescued" -depth -type d -delete || return
  install -d -m 700 "${base%/*}" && mkdir -p "$base" && ln -sfT "$1" "$base/container" || return

  mapfile -t targets < <(whole_mounts)
  setsid --fork bash -c "$(declare -p volume rescued in_sandbox && declare -f complain waiting_room has_only_directories \
    end_waiting volume_users await_first_file); await_first_file ${1@Q} ${targets[*]@Q}" &>/dev/null </dev/null
}
