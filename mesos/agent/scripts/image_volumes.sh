# shellcheck shell=bash disable=SC2034,SC2154 # kept_directories.sh, fill.sh and waiting_room.sh precede this
# Prepares the `data` and `storage` of a new container.
#
# Docker mounts an anonymous volume at each VOLUME that has no mount of its own, and deletes it with the container. So a
# VOLUME below such a mount gets the matching subdirectory. The scheduler lets a job with `data` keep any other one only
# if it has run with it before (core/jobs/image_volumes.h). That one gets a directory below $rescued.

pins=/run/aurora-pins

stop_volume_users() {
  local users second
  for ((second = 0; second < 40; second++)); do
    mapfile -t users < <(volume_users)
    ((${#users[@]})) || return 0
    ((second != 0)) || kill -TERM "${users[@]}"
    ((second < 30)) || kill -KILL "${users[@]}"
    sleep 1
  done 2>/dev/null
  complain "the process ${users[0]} of an earlier container still has the volume"
}

# Prints a path to `below` that no job can replace with a link before the engine mounts it.
fixed_source() (
  enter "$base" "${below%/*}" || exit
  [[ -d ${below##*/} && ! -L ${below##*/} ]] || complain "$base$below must be a directory" || exit
  if [[ $2 == all || ($2 == volume && $base == "$volume") ]]; then
    echo "$base$below"
    exit
  fi

  enter "$base" "$below" && install -d -m 700 "$pins" "$pins/$1" && pin=$(mktemp -dp "$pins/$1") || exit
  mount --no-canonicalize --bind . "$pin" && echo "$pin"
)

release_pins() {
  local pin
  [[ -d $pins/$1 ]] || return 0
  for pin in "$pins/$1"/*; do
    umount --lazy "$pin"
    rmdir "$pin"
  done 2>/dev/null
  rmdir "$pins/$1"
}

# Older versions can be given the same layout with PGDATA.
has_newer_postgresql() {
  compgen -G "$1/1[89]/docker/PG_VERSION" >/dev/null || compgen -G "$1/[2-9][0-9]/docker/PG_VERSION" >/dev/null
}

# Like locate, but only for a path at which the job has a directory of `data` or `storage`.
locate_mount() {
  [[ $1 != "$in_sandbox"/* ]] && is_plain_path "$1" && locate "$1"
}

# A mount shows what the job has written at its path while no mount covered that. Files that were set aside stay.
settle_mount() {
  [[ $base == "$volume" && -d $volume/$rescued$1 ]] || return 0
  [[ ! $(find "$volume/$rescued$1" -regextype egrep -regex '.*\.[0-9]{19}' -prune -o ! -type d -print -quit) ]] || settle "$1"
}

# place_volume NAME TRUSTED PATH, after locate_volume. Prints the option for the VOLUME at PATH.
place_volume() {
  local source mode=${read_only[${mount:-/}]-}
  [[ $mount || ! $may_wait ]] || begin_waiting "$1" || return

  # Since version 18, PostgreSQL keeps its files beside the VOLUME of older versions, which would start without rows.
  if [[ $3 == */postgresql/data && ! $(ls -A "$base$below" 2>/dev/null) ]] && has_newer_postgresql "$base${below%/*}"; then
    complain "the volume has the files of a newer PostgreSQL, which this image cannot read"
    return
  fi

  if [[ $mode ]]; then (enter "$base" "$below"); else fill "$3"; fi || return
  source=$(fixed_source "$1" "$2") && echo "--volume=$source:$3$mode"
}

# A path shows only its own files. Prints options that cover the directories of other paths below the mount $1.
hide_other_paths() {
  local directory settings
  for directory in "$base/$rescued" "$base"/.aurora-mount-*; do
    [[ ! $below && -d $directory && ! -L $directory ]] || continue
    is_plain_path "$1/${directory##*/}" || continue

    # It is writable, since an entrypoint may change the owners of all that it finds.
    settings=size=4k
    ! is_podman || settings+=,notmpcopyup
    echo "--tmpfs=$1/${directory##*/}:$settings"
  done
}

# for_mounts COMMAND: runs it with each target of `data` and `storage`.
for_mounts() {
  local target
  for target in "${!sources[@]}"; do
    ! locate_mount "$target" || "$1" "$target" || complain "cannot prepare the mount $target" || return
  done
}

fill_mount() {
  [[ ${read_only[$1]-} ]] || fill "$1"
}

# Prints further options for the container $1 of the image $2, one in each line, after read_mounts.
# $3: the directories in which nobody replaces anything during a launch: "all", "volume" or "none".
# $4: who owns the files from the image: their owners in the "image", or the "user" of the sandbox.
prepare_mounts() {
  local found paths=() path image mount base below may_wait='' files_owner=$4

  # With .Id, Docker would use the raw JSON, in which newer versions omit an empty Volumes.
  # shellcheck disable=SC2016 # the variables are those of the template
  found=$("${engine[@]}" image inspect --format '{{println .ID}}{{range $path, $_ := .Config.Volumes}}{{println $path}}{{end}}' "$2") ||
    return
  read -r image <<<"$found"
  while IFS= read -r path; do
    ! is_plain_path "${path%/}" || paths+=("${path%/}")
  done <<<"$found"

  [[ ! $volume ]] || end_waiting || return
  for path in "${paths[@]}"; do ! locate "$path" || settle "$path" || return; done
  for_mounts settle_mount && for_mounts fill_mount || return
  ! must_wait || may_wait=yes

  for path in "${paths[@]}"; do
    # A VOLUME at a mount, or within `data.scratch`, needs nothing.
    locate "$path"
    [[ ! $mount || ($mount != "$path" && ${sources[$mount]} != scratch) ]] || continue
    locate_volume "$path" || continue
    place_volume "$1" "$3" "$path" || complain "cannot mount the image's VOLUME $path" || return
  done
  for_mounts hide_other_paths
}
