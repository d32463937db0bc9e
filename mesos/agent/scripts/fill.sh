# shellcheck shell=bash disable=SC2154 # kept_directories.sh precedes this
# Fills a directory that has never had files from the image, as Docker fills a named volume.
#
# Each directory has a note outside the job's reach, which is named after its inode. Its lines are a state, the time of
# the directory's birth, and its path. A file that has changed after the note is the job's own
# (core/launch/scripts/find_files.sh). The states are:
#
#   empty IMAGE PATH   that image has no file for it
#   filling            the image's files are being moved in; the next launch continues
#   used               it has had files

# Prints the directory of the notes for `base`, which is on the same file system.
notes_directory() {
  case $base in
  */aurora-storage/*/*/*) echo "${base%/*/*/*}/.aurora-filled" ;;
  *) if [[ ${volume%/*} == */sealed ]]; then echo "${volume%/*/*}/.aurora-filled"; else echo "${volume%/*/*/*}/.aurora-filled"; fi ;;
  esac
}

forget_deleted_directories() {
  local other lines
  for other in "$notes"/[0-9]*; do
    mapfile -t lines 2>/dev/null <"$other" || continue
    [[ ! ${lines[2]-} || -e ${lines[2]} ]] || rm -rf "$other" "$notes/new-${other##*/}"
  done
}

write_note() {
  printf '%s\n' "$1" "$born" "$base$below" >"$note"
}

# Neither a trial that is not root's can, nor root on NFS with root_squash.
can_give_files_away() {
  ((EUID == 0)) && [[ -O $notes ]]
}

# Whether the current directory has a file. The directories of other paths do not count.
has_files() {
  [[ $(find . -path './.aurora-*' -prune -o ! -type d -print -quit 2>&1) ]]
}

# Unpacks the helper's directory $1 into the current one, without what other mounts cover. Like an import, it drops
# devices and set-id bits.
unpack_image_files() (
  set -o pipefail
  options=(--numeric-owner --anchored --no-wildcards)
  can_give_files_away || options+=(--no-same-owner)
  for target in "${!sources[@]}"; do [[ $target != "$1"/* ]] || options+=("--exclude=${1##*/}${target#"$1"}"); done

  # Docker has created the path as the helper's working directory if the image lacks it. Podman has not.
  if is_podman && ! "${engine[@]}" cp "$helper:$1/" - &>/dev/null; then
    mkdir -m 755 "./${1##*/}" || exit
  else
    "${engine[@]}" cp "$helper:$1/" - | tar -xp "${options[@]}" || exit
  fi
  [[ -d ./${1##*/} && ! -L ./${1##*/} ]] || complain "the image's $1 must be a directory" || exit
  find . -type b,c -delete -o -type f -perm /6000 -exec chmod ug-s {} + || exit

  can_give_files_away || exec chmod -R a+rwX "./${1##*/}"
  [[ $files_owner == image ]] || chown -hR --reference="${sources[$in_sandbox]}" "./${1##*/}"
)

# take_owner MODEL: the current directory, which is empty, becomes like that of the image.
take_owner() {
  # A directory below a mount is ours until now.
  if [[ ! $is_mount ]]; then
    [[ $(stat -c %u .) != "$(stat -c %u "$notes")" ]] || { chown --reference="$1" . && chmod --reference="$1" .; }
    return
  fi

  # That of a mount keeps the group and the mode through which others write it. Root needs neither.
  can_give_files_away && [[ $files_owner == image && $(stat -Lc %u "$1") != 0 ]] || return 0
  case $(stat -c %A .) in
  ????????w?) chown --reference="$1" . ;;
  ?????w????) chown "$(stat -Lc %u "$1")" . ;;
  esac
}

# copy_image_files PATH, with a helper, in the directory to fill.
copy_image_files() (
  new=new-${note##*/}
  (cd "$notes" && rm -rf "$new" && mkdir "$new" && cd "$new" && unpack_image_files "$1") || exit
  model=$notes/$new/${1##*/}

  # Another task may have written a shared directory meanwhile. The next launch notes that.
  [[ $state == filling ]] || ! has_files || exit 0
  [[ $(ls -A -I '.aurora-*') ]] || take_owner "$model" || exit
  if [[ $(find "$model" ! -type d -print -quit) ]]; then state=filling; fi

  [[ $state != filling ]] || { write_note filling && sync "$note" "$notes"; } || exit
  move_entries "$notes" "$new/${1##*/}" "$base" "$below" || exit
  if [[ $state == filling ]]; then sync -f . && write_note used; else write_note "empty $image $1"; fi
)

# fill PATH, after locate. It may be interrupted and repeated.
fill() (
  notes=$(notes_directory) is_mount=${sources[$1]-}
  enter "$base" "$below" && read -r inode born < <(stat -c '%i %w' .) && note=$notes/$inode || exit
  [[ -e $note ]] || forget_deleted_directories

  # A full disk must not keep a job from its files.
  if ! { install -d -m 700 "$notes" && : >>"$note"; }; then
    has_files
    exit
  fi
  exec {lock}>>"$note" && flock "$lock" && mapfile -t lines <"$note" || exit
  state=${lines[0]-}
  [[ ${lines[1]-} == "$born" ]] || state=
  [[ $state != used ]] || exit 0

  # Any of these files may be the job's own.
  if [[ $state != filling ]] && has_files; then
    write_note used && touch --date=@0 "$note"
    exit 0
  fi

  [[ $state != "empty $image $1" ]] || exit 0
  with_helper "--workdir=$1" copy_image_files "$1"
  status=$?
  rm -rf "$notes/new-$inode"
  exit $status
)
