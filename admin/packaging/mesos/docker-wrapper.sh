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

[[ ${3-} == run ]] || exec "$docker" "$@"

# A job's own options come later, and win.
if needs_log_limit "$@" 2>/dev/null; then options+=(--log-opt=max-size=1m --log-opt=max-file=2); fi
exec "$docker" "${@:1:3}" "${options[@]}" "${@:4}"
