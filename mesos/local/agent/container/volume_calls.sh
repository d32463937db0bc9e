# shellcheck shell=bash disable=SC2034,SC2154 # image_volumes.sh precedes this, and the caller sets $program and $label
# What mesos-local does with image_volumes.sh. It runs in the work directory.

# Arguments: those of prepare_mounts, and the container's options.
prepare_container() {
  engine=("$program") helper_options=("--label=$label" "--label=$placed_label" "--name=$1-helper")
  read_mounts "${@:4}"
  volume=${sources[$in_sandbox/data]-}
  [[ ! $volume ]] || stop_volume_users || return
  prepare_mounts "$1" "$2" "$3"
}

# Fails, and keeps the container, if its files cannot be rescued.
remove_container() (
  engine=("$program") helper_options=("--label=$label" "--label=$placed_label")
  exec {lock}>removal.lock && flock "$lock" || exit
  if [[ $("$program" ps --all --quiet --filter "name=^/?$1\$" || echo unknown) ]]; then
    inspect_container "$1" || exit
    volume=${sources[$in_sandbox/data]-}
    rescue_files "$1" && "$program" rm --force --volumes "$1" >/dev/null || exit
  fi
  release_pins "$1"
)
