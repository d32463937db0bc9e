# shellcheck shell=bash disable=SC2034,SC2154 # image_volumes.sh precedes this, and the caller sets $program and $label
# What mesos-local does with image_volumes.sh. It runs in the work directory.

# It has a link to the volume for each container whose rescue has begun and not ended, which outlasts the container.
unrescued=unrescued

# The job would start without its files.
refuse_unrescued_volume() {
  local link
  for link in "$unrescued"/*; do
    [[ $(readlink "$link") == "$volume" ]] || continue
    if [[ $("$program" ps --all --quiet --filter "name=^/?${link##*/}\$" || echo unknown) ]]; then
      complain "the files of the container ${link##*/} could not be moved to the volume yet. Free disk space for them"
    else
      complain_of_removed_container "$PWD/$link"
    fi
    return
  done
}

# Arguments: those of prepare_mounts, and the container's options.
prepare_container() {
  engine=("$program") helper_options=("--label=$label" "--label=$placed_label=yes" "--name=$1-helper")
  read_mounts "${@:5}"
  volume=${sources[$in_sandbox/data]-}
  [[ ! $volume ]] || { refuse_unrescued_volume && stop_volume_users; } || return
  prepare_mounts "${@:1:4}"
}

# Fails, and keeps the container, if its files cannot be rescued.
remove_container() (
  engine=("$program") helper_options=("--label=$label" "--label=$placed_label=yes")
  exec {lock}>removal.lock && flock "$lock" || exit
  if [[ $("$program" ps --all --quiet --filter "name=^/?$1\$" || echo unknown) ]]; then
    inspect_container "$1" || exit
    volume=${sources[$in_sandbox/data]-}
    if [[ $volume && ${#anonymous[@]} != 0 ]]; then mkdir -p "$unrescued" && ln -sfn "$volume" "$unrescued/$1"; fi
    rescue_files "$1" && rm -f "$unrescued/$1" || exit

    options=(--force)
    ! has_disposable_volumes "$1" || options+=(--volumes)
    "$program" rm "${options[@]}" "$1" >/dev/null || exit
  fi
  release_pins "$1"
)
