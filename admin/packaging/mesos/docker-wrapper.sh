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

[[ ${3-} != inspect || ! -d $volumes ]] || note_owners 2>/dev/null
[[ ${3-} == run ]] || exec "$docker" "$@"

restore_owner "$@"
forget_deleted_volumes

# A job's own options come later, and win.
if needs_log_limit "$@" 2>/dev/null; then options+=(--log-opt=max-size=1m --log-opt=max-file=2); fi
exec "$docker" "${@:1:3}" "${options[@]}" "${@:4}"
