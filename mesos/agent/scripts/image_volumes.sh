# shellcheck shell=bash disable=SC2154 # the caller sets $engine, the words that call Docker or Podman
# Puts each VOLUME of an image on the task's `data` or `storage`, under mesos-local and on a Mesos agent.
#
# Docker mounts an anonymous volume at each VOLUME that has no mount of its own, and deletes it with the container. So a
# VOLUME below such a mount gets the matching subdirectory, and any other one a directory of the task's volume.
#
# This runs as root in directories that a job writes. It changes only its current directory, which enter() has checked.

# A container without this label was started by version 0.9.0 or older, whose anonymous volumes also hide `storage`.
placed_label=aurora.image-volumes
# One without this label was started by version 0.10.0 or older, and may have the files of `data` in anonymous volumes.
kept_label=aurora.image-volumes-kept
# In a volume: the VOLUMEs that no mount covers, by their paths. Version 0.10.0 mounts them from there too. The files of
# an anonymous volume also pass through it, in a volume or a shared directory.
rescued=.aurora-rescued
# In a volume: for each VOLUME, the list of the files that it has got from an image.
lists=$rescued/.image-files
# A volume has this link from the beginning of a rescue to its success. aurora-volume copies no such volume.
rescuing=.aurora-rescuing
pins=/run/aurora-pins
in_sandbox=/mnt/mesos/sandbox

# The container's mounts by their targets, and the directory of its persistent volume.
declare -A sources=() read_only=() anonymous=()
volume=

complain() {
  echo "$*" >&2
  return 1
}

# enter BASE PATH: changes to BASE/PATH, and creates what is missing. It fails if a part of PATH is a link.
enter() {
  local expected name names
  cd -P -- "$1" && expected=$(env pwd -P) || return
  IFS=/ read -ra names <<<"$2"
  for name in "${names[@]}"; do
    [[ $name && $name != . ]] || continue
    [[ -e $name || -L $name ]] || mkdir -m 755 -- "$name" 2>/dev/null
    expected+=/$name
    cd -P "./$name" && [[ $(env pwd -P) == "$expected" ]] || complain "$expected must be a directory" || return
  done
}

# An image chooses its paths, which become parts of options.
is_plain_path() {
  [[ $1 == /?* && $1/ != */../* && $1 != *[[:cntrl:]:,]* ]]
}

# Sets `mount` to the innermost target at or above the path $1. If that is `data` or `storage`, succeeds, and sets
# `base` and `below` to where the path lies on the host.
locate() {
  mount=$1
  while [[ $mount && ! ${sources[$mount]-} ]]; do mount=${mount%/*}; done
  [[ $mount ]] || return
  base=${sources[$mount]} below=${1#"$mount"}
  if [[ $volume && $base/ == "$volume"/* ]]; then
    below=${base#"$volume"}$below base=$volume
  else
    [[ $base == */aurora-storage/?*/?*/?* ]]
  fi
}

is_podman() {
  [[ $("${engine[@]}" --version) == [Pp]odman* ]]
}

# with_helper IMAGE COMMAND...: runs the command with a container of the image in `helper`. That has `base` at /.base,
# and is never started.
with_helper() {
  local helper status=0 settings=(--network=none --entrypoint=/none "--volume=$base:/.base")

  # Podman fills an anonymous volume only when its container starts, so it would hide the image's files.
  ! is_podman || settings+=(--image-volume=ignore)
  helper=$("${engine[@]}" create "${settings[@]}" "${helper_options[@]}" "$1") || return
  ("${@:2}") || status=$?
  "${engine[@]}" rm --force --volumes "$helper" >/dev/null
  return $status
}

# has_files CONTAINER PATH: whether the directory has more than directories.
has_files() {
  "${engine[@]}" cp "$1:$2" - 2>/dev/null | tar -tv 2>/dev/null | grep -qv '^d'
}

# lacks_files CONTAINER PATH: the opposite, but only if the engine has listed the whole directory.
lacks_files() (
  set -o pipefail
  "${engine[@]}" cp "$1:$2" - 2>/dev/null | tar -tv 2>/dev/null | awk '!/^d/ { exit 1 }'
)

# ---------------- moving files ----------------

# move_entries BASE FROM TO: merges one directory into another. An entry whose name is taken stays where it is.
move_entries() (
  shopt -s dotglob nullglob
  enter "$1" "$2" && exec {from}<. && enter "$1" "$3" || exit
  for entry in "/proc/self/fd/$from"/*; do
    name=${entry##*/}
    if [[ ! -e $name && ! -L $name ]]; then
      mv -nT "$entry" "./$name" || exit
    elif [[ -d $entry && ! -L $entry && -d $name && ! -L $name ]]; then
      move_entries "$1" "$2/$name" "$3/$name" || exit
      rmdir "$entry" 2>/dev/null || :
    fi
  done
)

# collide FROM TO: whether two directories of the volume have a file of the same name. They may be two versions of a
# database, which must not mix.
collide() {
  [[ $(find "$volume/$1" "$volume/$2" ! -type d -printf '%P\0' 2>/dev/null | LC_ALL=C sort -z | uniq -zd | head -c 1) ]]
}

# Moves the files of the path $1 from $rescued to their place below `base`. It may be interrupted and repeated.
settle() (
  [[ -d $base/$rescued$1 ]] || exit 0
  enter "$base" "$rescued$1" && exec {files}<. && enter "$base" "$below" || exit
  if [[ $base != "$volume" ]] || ! collide "$rescued$1" "$below"; then
    chown --reference="/proc/self/fd/$files" . && chmod --reference="/proc/self/fd/$files" .
    move_entries "$base" "$rescued$1" "$below" || exit
  fi
  enter "$base" "$rescued${1%/*}" || exit

  # What is left must not be merged again later.
  rmdir -- "${1##*/}" 2>/dev/null || mv -T -- "${1##*/}" "${1##*/}.$(date +%s%N)" || exit
  parent=$rescued${1%/*}
  while [[ $parent == */* ]] && enter "$base" "${parent%/*}" && rmdir -- "${parent##*/}" 2>/dev/null; do
    parent=${parent%/*}
  done
  rmdir "$base/$rescued" 2>/dev/null || :
)

# ---------------- the files that an image has in a VOLUME ----------------

# The name in $lists for the VOLUME $1.
list_name() {
  sha256sum <<<"$1" | head -c 32
}

has_list() {
  [[ $base == "$volume" && -f $volume/$lists/$(list_name "$1") ]]
}

# Prints DIRECTORY//NAME//STATE for all below the current directory. A file that is written gets another state.
describe_files() {
  find . -mindepth 1 -depth -type d -printf '%h//%f//d\0' -o -type l -printf '%h//%f//l %l\0' -o -printf '%h//%f//%y %s %Ts\0'
}

# remove_names DIRECTORY NAME...: the directory's path has no link. Directories with files stay.
remove_names() {
  (($# > 1)) && cd -P -- "$1" && [[ $(env pwd -P) == "$1" ]] || return 0
  printf '%s\0' "${@:2}" | xargs -0 rm -df -- 2>/dev/null || :
}

# Removes from `below` what the VOLUME $1 has got from an image, unless the job has changed it.
remove_unchanged() (
  has_list "$1" || exit 0
  declare -A listed=()
  mapfile -td '' entries <"$volume/$lists/$(list_name "$1")" && enter "$volume" "$below" || exit
  for entry in "${entries[@]}"; do listed[$entry]=yes; done

  top=$(env pwd -P) directory=. names=()
  mapfile -td '' entries < <(describe_files)
  for entry in "${entries[@]}"; do
    [[ ${listed[$entry]-} ]] || continue
    if [[ ${entry%%//*} != "$directory" ]]; then
      remove_names "$top${directory#.}" "${names[@]}"
      directory=${entry%%//*} names=()
    fi
    entry=${entry#*//}
    names+=("${entry%%//*}")
  done
  remove_names "$top${directory#.}" "${names[@]}"
)

# Unpacks the helper's VOLUME $1 into the current directory, without what other mounts cover. Like an import, it drops
# devices and set-id bits.
unpack_image_files() (
  set -o pipefail
  covered=()
  for target in "${!sources[@]}"; do [[ $target != "$1"/* ]] || covered+=("--exclude=${1##*/}${target#"$1"}"); done
  "${engine[@]}" cp "$helper:$1/" - | tar -xp --numeric-owner --anchored --no-wildcards "${covered[@]}" || exit
  find . -type b,c -delete -o -type f -perm /6000 -exec chmod ug-s {} + || exit
  ((EUID == 0)) || chmod -R a+rwX ./"${1##*/}"
)

# follow_image PATH, with a helper of `image`: gives `below` the files that the image has at PATH, in place of those of
# an earlier image. What the job has written stays. It may be interrupted and repeated.
follow_image() (
  list=$(list_name "$1") heading="${image#sha256:} $below"
  enter "$volume" "$lists" || exit
  [[ ! -f $list || ! -d $volume$below ]] || ! IFS= read -rd '' first <"$list" || [[ $first != "$heading" ]] || exit 0

  # No other user can enter this directory, and put a link in the way.
  rm -rf new && mkdir -m 700 new && enter . new && [[ -O . ]] && exec {new}<. && unpack_image_files "$1" || exit
  files=$lists/new/${1##*/}
  enter "$volume" "$files" && { printf '%s\0' "$heading" && describe_files; } >"/proc/self/fd/$new/.$list" || exit

  exec {top}<. && enter "$volume" "$below" || exit
  if [[ $(find . -maxdepth 0 -empty -user $EUID) ]]; then
    chown --reference="/proc/self/fd/$top" . && chmod --reference="/proc/self/fd/$top" . || exit
  fi
  remove_unchanged "$1" && move_entries "$volume" "$files" "$below" || exit
  enter "$volume" "$lists" && sync -f . && mv -T "/proc/self/fd/$new/.$list" "$list" && rm -rf new
)

# ---------------- the files of a container that an older version has started ----------------

# set_aside PATH [SUFFIX]: two versions of a database must not mix, so what an anonymous volume has hidden gets another name.
set_aside() (
  enter "$base" "${1%/*}" || exit
  [[ ! -e ${1##*/} ]] || rmdir -- "${1##*/}" 2>/dev/null || mv -T -- "${1##*/}" "${1##*/}${2:-.hidden.$(date +%s%N)}"
)

# take_files CONTAINER PATH SOURCE: the anonymous volume at PATH becomes a directory below $rescued, whole or not at all.
take_files() (
  set -o pipefail
  set_aside "$rescued$2" && enter "$base" "$rescued${2%/*}" || exit
  if [[ -w ${3%/*} && $(stat -c %m "$3") == "$(stat -c %m .)" ]]; then
    mv -T "$3" "./${2##*/}"
    exit
  fi

  # A copy that fills the disk would make other jobs fail.
  rm -rf .partial || exit
  if [[ -r $3 ]]; then
    read -r needed_kb _ < <(du -sk "$3")
    ((needed_kb += needed_kb < 524288 ? needed_kb / 2 : 262144))
    ((needed_kb < $(df -k --output=avail . | tail -n 1))) || complain "$base needs $needed_kb KB of free disk" || exit
  fi

  # The engine copies inside the container, where no link leads to the host.
  keeps_owners=()
  ! is_podman || keeps_owners=(--archive=false)
  mkdir .partial || exit

  # The engine's archive would also have what is mounted below the VOLUME.
  pack=("${engine[@]}" cp "$1:$2" -) top=${2##*/}
  ((EUID != 0)) || [[ ! -d $3 ]] || pack=(tar -c --numeric-owner -C "${3%/*}" _data) top=_data
  if "${pack[@]}" | "${engine[@]}" cp "${keeps_owners[@]}" - "$helper:/.base/$rescued${2%/*}/.partial"; then
    enter . .partial && exec {partial}<. && sync -f . && enter "$base" "$rescued${2%/*}" || exit
    mv -T "/proc/self/fd/$partial/$top" "./${2##*/}" && rmdir .partial
  else
    rm -rf .partial
    exit 1
  fi
)

# rescue_volume CONTAINER PATH SOURCE, with a helper.
rescue_volume() {
  local has_image_files='' hidden
  ! has_files "$helper" "$2" || has_image_files=yes

  # Below `storage`, such a VOLUME is reset at each start.
  [[ $base == "$volume" || ! $has_image_files ]] || return 0

  hidden=.hidden.$(date +%s%N)
  if [[ ! -r ${3%/*} || -d $3 ]] && ! lacks_files "$1" "$2"; then
    [[ $base != "$volume" ]] || { remove_unchanged "$2" && set_aside "$below" "$hidden"; } || return
    take_files "$@" || return
  fi
  [[ $below == "/$rescued$2" ]] || settle "$2" || return

  # After a way back, version 0.10.0 has hidden the files that the job had written beside those of its image.
  if has_list "$2" && [[ -d $base$below$hidden ]] && ! collide "$below$hidden" "$below"; then
    move_entries "$base" "$below$hidden" "$below" || return
    (enter "$base" "${below%/*}" && rmdir -- "${below##*/}$hidden")
  fi
  [[ ! $has_image_files ]] || follow_image "$2" || return
  sync -f "$base"
}

# Whether the inspected container has had a volume. Mesos leaves its mount point in the sandbox, until it removes that.
may_have_volume() {
  local sandbox=${sources[$in_sandbox]-}
  [[ ${sources[$in_sandbox/data]-} || ($sandbox && (-d $sandbox/data || ! -d $sandbox)) ]]
}

# Sets `sources`, `image`, `is_placed`, and `anonymous`, which has the sources of the anonymous volumes that may need a
# rescue.
inspect_container() {
  local lines type source target is_kept
  lines=$("${engine[@]}" container inspect --format "{{.Image}},{{index .Config.Labels \"$placed_label\"}},\
{{index .Config.Labels \"$kept_label\"}}
{{range .Mounts}}{{printf \"%s\\t%s\\t%s\\n\" .Type .Source .Destination}}{{end}}" "$1") || return
  IFS=, read -r image is_placed is_kept <<<"$lines"
  while IFS=$'\t' read -r type source target; do
    if [[ $type == volume && $source =~ /[0-9a-f]{64}/_data$ ]]; then
      if is_plain_path "$target"; then anonymous[$target]=$source; fi
    elif [[ $target ]]; then
      sources[$target]=$source
    fi
  done <<<"$lines"
  if [[ $is_kept == yes ]] || { [[ $is_placed == yes ]] && ! may_have_volume; }; then anonymous=(); fi
}

# Like locate, but a path that neither `data` nor `storage` covers lies in $rescued of the volume, if there is one.
locate_volume() {
  ! locate "$1" || return 0
  [[ $volume && $mount != "$1" ]] || return
  base=$volume below=/$rescued$1 mount=
}

# Precedes the removal of the container $1, after inspect_container. It saves the anonymous volumes.
rescue_files() {
  local paths path mount base below
  ((${#anonymous[@]})) || return 0
  "${engine[@]}" stop "$1" >/dev/null || return

  # An outer directory comes before those in it.
  mapfile -t paths < <(printf '%s\n' "${!anonymous[@]}" | LC_ALL=C sort)
  for path in "${paths[@]}"; do
    locate_volume "$path" || continue
    [[ -d $base ]] || continue
    [[ ! -d $volume ]] || ln -sfT pending "$volume/$rescuing"
    with_helper "$image" rescue_volume "$1" "$path" "${anonymous[$path]}" ||
      complain "the files in $path of the container $1 cannot be moved to $base, so it is not removed" || return
  done
  [[ ! -d $volume ]] || rm -f "$volume/$rescuing"
}

# Whether the anonymous volumes of the container $1 may be removed with it. Those of an older version may have the only
# copy of files that no rescue has taken.
has_disposable_volumes() (
  inspect_container "$1" 2>/dev/null && [[ $is_placed == yes && ${#anonymous[@]} == 0 ]]
)

# The job would start without its files. $1: what else the operator must delete, if anything.
complain_of_removed_container() {
  complain "an earlier container was removed before its files were moved. Find them with 'docker volume ls --filter" \
    "dangling=true', move them to $volume, and delete $rescuing there${1:+, and $1}"
}

# ---------------- a new volume that is mounted whole ----------------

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

await_first_file() {
  local room attempt
  room=$(waiting_room)
  for ((attempt = 0; attempt < 1200; attempt++)); do
    [[ $(readlink "$room/container") == "$1" ]] || return
    if [[ $(ls -A "$volume") ]] || ! has_only_directories "$room/$rescued"; then break; fi
    sleep 0.1
  done
  end_waiting
}

# Whether the job sees the top of its volume, and has not written to the volume yet. Only root could rename later.
must_wait() {
  local target
  ((EUID == 0)) && [[ $volume == */roles/* && ! $(ls -A -I "$rescued" "$volume") ]] || return
  has_only_directories "$volume/$rescued" || return
  for target in "${!sources[@]}"; do
    [[ $target == "$in_sandbox/data" || ${sources[$target]} != "$volume" ]] || return 0
  done
  return 1
}

# $1 has the image's VOLUMEs in its lines.
has_uncovered() {
  local path mount base below
  while IFS= read -r path; do
    is_plain_path "${path%/}" && locate_volume "${path%/}" && [[ ! $mount ]] && return
  done <<<"$1"
  return 1
}

# The same, with a helper. One with files needs $rescued, or a mount, from the start.
ships_no_files() {
  local path
  while IFS= read -r path; do
    [[ $path != /?* || ${sources[${path%/}]-} ]] || ! has_files "$helper" "$path" || return
  done <<<"$1"
}

# begin_waiting NAME: sets `base` to the room.
begin_waiting() {
  base=$(waiting_room)
  [[ $(readlink "$base/container") != "$1" ]] || return 0
  [[ ! -e $volume/$rescued ]] || find "$volume/$rescued" -depth -type d -delete || return
  install -d -m 700 "${base%/*}" && mkdir -p "$base" && ln -sfT "$1" "$base/container" || return
  setsid --fork bash -c "$(declare -p volume rescued && declare -f complain waiting_room has_only_directories \
    end_waiting await_first_file); await_first_file ${1@Q}" &>/dev/null </dev/null
}

# ---------------- a new container ----------------

# The processes of containers that have the volume. Docker may have lost them, for example with its data-root.
volume_users() {
  local process
  for process in /proc/[0-9]*; do
    [[ ! $process/root$in_sandbox/data -ef $volume ]] || echo "${process##*/}"
  done
}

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

# Takes the mounts from the options of `docker run`.
read_mounts() {
  local word previous='' source target mode
  for word; do
    [[ $previous != -v ]] || word=--volume=$word
    previous=$word target=
    if [[ $word == --volume=*:* ]]; then
      IFS=: read -r source target mode <<<"${word#*=}"
    elif [[ $word == --tmpfs=* ]]; then
      source=tmpfs mode='' target=${word#*=} target=${target%%:*}
    elif [[ $word == --mount=* && ,${word#*=} =~ ,(target|dst|destination)=([^,]+) ]]; then
      source=other mode='' target=${BASH_REMATCH[2]}
      [[ ! $word =~ ^--mount=type=bind,source=([^,]+) ]] || source=${BASH_REMATCH[1]}
      [[ $word != *,readonly ]] || mode=ro
    fi
    target=${target%/}
    [[ $target ]] || continue
    sources[$target]=$source
    [[ $mode != ro ]] || read_only[$target]=:ro
  done
}

# Gives a new directory the owner, mode and subdirectories that the VOLUME $1 has in the image, as Docker would.
copy_directories() (
  skeleton=$(mktemp -d) || exit
  trap 'rm -rf "$skeleton"' EXIT

  # Podman's helper lacks a VOLUME that the image does not have as a directory.
  if is_podman && ! "${engine[@]}" cp "$helper:$1" - &>/dev/null; then
    mkdir -m 755 "$skeleton/empty" || exit
  else
    "${engine[@]}" cp "$helper:$1" - | tar -xp --numeric-owner -C "$skeleton" || exit
  fi
  while IFS=' ' read -rd '' owner mode name; do
    enter "$base" "$below/$name" || exit
    if ((EUID == 0)); then chown "$owner" . && chmod "$mode" .; else chmod 777 .; fi || exit
  done < <(find "$skeleton"/* -type d -printf '%U:%G %m %P\0')
)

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

# place_volume NAME TRUSTED PATH, with a helper. Prints the option for the VOLUME at PATH.
place_volume() {
  local source
  if has_list "$3" || has_files "$helper" "$3"; then
    # Tasks with different images may share a directory of `storage`, so there each keeps a copy of its own.
    [[ $base == "$volume" ]] || return 0
    follow_image "$3" || return
  elif [[ ! $mount && $may_wait ]]; then
    begin_waiting "$1" && copy_directories "$3" || return
  elif [[ ! ${read_only[${mount:-/}]-} && (! -e $base$below || $(find "$base$below" -maxdepth 0 -empty -user $EUID)) ]]; then
    # Since version 18, PostgreSQL keeps its files beside the VOLUME of older versions, which would start without rows.
    [[ $3 != */postgresql/data ]] || ! has_newer_postgresql "$base${below%/*}" ||
      complain "the volume has the files of a newer PostgreSQL, which this image cannot read" || return
    copy_directories "$3" || return
  fi
  source=$(fixed_source "$1" "$2") && echo "--volume=$source:$3${read_only[${mount:-/}]-}"
}

# A mount within the VOLUME $1 would hide what the job has written there before it had that mount.
settle_inner_mounts() {
  local target mount base below
  for target in "${!sources[@]}"; do
    [[ $target == "$1"/* && -d $volume/$rescued$target ]] || continue
    locate "$target" || continue
    [[ $base != "$volume" || ! $(find "$volume/$rescued$target" ! -type d -print -quit) ]] || settle "$target" || return
  done
}

# Prints further options for the container $1 of the image $2, one in each line, after read_mounts.
# $3: the directories in which nobody replaces anything during a launch: "all", "volume" or "none".
prepare_mounts() {
  local paths path image mount base below may_wait=
  # shellcheck disable=SC2016 # the variables are those of the template
  paths=$("${engine[@]}" image inspect --format '{{.Id}}{{println}}{{range $path, $_ := .Config.Volumes}}{{println $path}}{{end}}' "$2") ||
    return
  read -r image <<<"$paths"
  [[ ! $volume ]] || end_waiting || return
  if has_uncovered "$paths" && must_wait && base=$volume with_helper "$2" ships_no_files "$paths"; then may_wait=yes; fi

  while IFS= read -r path; do
    path=${path%/}
    is_plain_path "$path" || continue
    locate_volume "$path" || continue
    if [[ $mount ]]; then settle "$path"; else settle_inner_mounts "$path"; fi || return
    [[ $mount != "$path" ]] || continue
    with_helper "$2" place_volume "$1" "$3" "$path" || complain "cannot mount the image's VOLUME $path" || return
  done <<<"$paths"
}
