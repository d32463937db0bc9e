# shellcheck shell=bash disable=SC2034,SC2154 # the caller sets $engine, the words that call Docker or Podman
# Where the paths of a container lie on the task's `data` or `storage`, under mesos-local and on a Mesos agent. fill.sh,
# rescue.sh, waiting_room.sh and image_volumes.sh follow this file.
#
# They run as root in directories that a job writes. They change only their current directory, which enter() has checked.

# In a volume: the VOLUMEs that the job's file does not name, by their paths. The files of an anonymous volume also pass
# through it, in a volume or a shared directory.
rescued=.aurora-rescued
in_sandbox=/mnt/mesos/sandbox

# The container's mounts by their targets, and the directory of its persistent volume.
declare -A sources=() read_only=()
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

# Takes the mounts from the options of `docker run`.
read_mounts() {
  local word previous='' source target mode
  for word; do
    [[ $previous != -v ]] || word=--volume=$word
    previous=$word target=
    if [[ $word == --volume=*:* ]]; then
      IFS=: read -r source target mode <<<"${word#*=}"
    elif [[ $word == --volume=/* || $word =~ ^--mount=type=volume,target=[^,]*$ ]]; then
      source=scratch mode='' target=/${word#*=/}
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

# Like locate, but a path that neither `data` nor `storage` covers lies in $rescued of the volume, if there is one.
locate_volume() {
  ! locate "$1" || return 0
  [[ $volume && $mount != "$1" ]] || return
  base=$volume below=/$rescued$1 mount=
}

is_podman() {
  [[ $("${engine[@]}" --version) == [Pp]odman* ]]
}

# with_helper OPTION COMMAND...: runs the command with a container of `image` in `helper`, which is never started.
with_helper() {
  local helper status=0 settings=(--network=none --entrypoint=/none "$1")

  # Podman fills an anonymous volume only when its container starts, so it would hide the image's files.
  ! is_podman || settings+=(--image-volume=ignore)
  helper=$("${engine[@]}" create "${settings[@]}" "${helper_options[@]}" "$image") || return
  ("${@:2}") || status=$?
  "${engine[@]}" rm --force --volumes "$helper" >/dev/null
  return $status
}

# ---------------- moving files ----------------

# move_entries BASE FROM OTHER_BASE TO: merges one directory into another. An entry whose name is taken stays where it is.
move_entries() (
  shopt -s dotglob nullglob
  enter "$1" "$2" && exec {from}<. && enter "$3" "$4" || exit
  for entry in "/proc/self/fd/$from"/*; do
    name=${entry##*/}
    if [[ ! -e $name && ! -L $name ]]; then
      mv -nT "$entry" "./$name" || exit
    elif [[ -d $entry && ! -L $entry && -d $name && ! -L $name ]]; then
      move_entries "$1" "$2/$name" "$3" "$4/$name" || exit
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
    # A directory that only leads to a VOLUME has the owner and the mode that enter() has given it.
    [[ $(stat -Lc '%u %a' "/proc/self/fd/$files") == "$EUID 755" ]] ||
      { chown --reference="/proc/self/fd/$files" . && chmod --reference="/proc/self/fd/$files" .; }
    move_entries "$base" "$rescued$1" "$base" "$below" || exit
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
