# shellcheck shell=bash disable=SC2034,SC2154 # kept_directories.sh precedes this
# Saves the files that a container of an earlier release has in Docker's anonymous volumes, before it is removed.

# A container without this label was started by version 0.9.0 or older, whose anonymous volumes hide `data` and `storage`.
placed_label=aurora.image-volumes
# One without this label was started by version 0.10.0 or older, and may have the files of `data` in anonymous volumes.
# Up to 0.11.0, any container may have files of `storage` there.
kept_label=aurora.image-volumes-kept
# A volume has this link from the beginning of a rescue to its success. aurora-volume copies no such volume.
rescuing=.aurora-rescuing
declare -A sources anonymous=()

# lacks_files CONTAINER PATH: whether the engine has listed the whole directory, and found only directories.
lacks_files() (
  set -o pipefail
  "${engine[@]}" cp "$1:$2" - 2>/dev/null | tar -tv 2>/dev/null | awk '!/^d/ { exit 1 }'
)

# set_aside PATH: two versions of a database must not mix, so what an anonymous volume has hidden gets another name.
set_aside() (
  enter "$base" "${1%/*}" || exit
  [[ ! -e ${1##*/} ]] || rmdir -- "${1##*/}" 2>/dev/null || mv -T -- "${1##*/}" "${1##*/}.hidden.$(date +%s%N)"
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

# rescue_volume CONTAINER PATH SOURCE, with a helper that has `base` at /.base.
rescue_volume() {
  if [[ ! -r ${3%/*} || -d $3 ]] && ! lacks_files "$1" "$2"; then
    [[ $base != "$volume" ]] || set_aside "$below" || return
    take_files "$@" || return
  fi
  [[ $below == "/$rescued$2" ]] || settle "$2" || return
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
  local lines type source target is_kept mount base below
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
  [[ $is_kept == yes ]] || { [[ $is_placed == yes ]] && ! may_have_volume; } || return 0

  for target in "${!anonymous[@]}"; do
    if ! locate "$target" || [[ $base != */aurora-storage/* ]]; then unset 'anonymous[$target]'; fi
  done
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
    with_helper "--volume=$base:/.base" rescue_volume "$1" "$path" "${anonymous[$path]}" ||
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
