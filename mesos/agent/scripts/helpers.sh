# shellcheck shell=bash disable=SC2154 # the variables are those of `start`
# The programs that an agent starts: links to those of Mesos, and wrappers around them, in $WORK_DIR/helpers.

# Replaces the helper $1 with the standard input, in one step: tasks may be using it. $2 is its mode.
write_helper() {
  cat >"$WORK_DIR/helpers/new"
  chmod "$2" "$WORK_DIR/helpers/new"
  mv "$WORK_DIR/helpers/new" "$WORK_DIR/helpers/$1"
}

link_helper() {
  ln -sf "$HELPERS/$1" "$WORK_DIR/helpers/$1"
}

# Mesos stores a copy of the output of `task exec` and of command checks in the task's sandbox, where a dump of a
# database would count toward `disk`. Only such sessions wait for a connection.
wrap_switchboard() {
  write_helper mesos-io-switchboard 755 <<END
#!/bin/bash -p
[[ " \$* " != *' --wait_for_connection=true '* ]] || exec &>/dev/null
exec ${HELPERS@Q}/mesos-io-switchboard "\$@"
END
}

# An older version may have started the tasks that have not terminated yet. Each gets a link to its records, which is
# named after its container. Only those have the present files of their volumes: Docker keeps terminated ones for hours.
note_earlier_containers() {
  local run -
  set +f
  install -d -m 700 "$WORK_DIR/earlier-containers"
  find "$WORK_DIR/earlier-containers" -xtype l -delete
  for run in "$1"/meta/slaves/latest/frameworks/*/executors/*/runs/*-*; do
    [[ ! -d $run || -e $run/executor.sentinel ]] || ln -sfn "$(realpath "$run")" "$WORK_DIR/earlier-containers/mesos-${run##*/}"
  done
}

# wrap_docker PROGRAM [OPTION...]: each `docker run` gets the options, its image's digests, and a limit on its log.
wrap_docker() {
  local options=("${@:2}") agent_dir
  agent_dir=$(flag_value work_dir "$WORK_DIR/agent")
  note_earlier_containers "$agent_dir"
  write_helper docker 755 <<END
#!/bin/bash -p
export PATH=${PATH@Q}
docker=${1@Q} options=(${options[*]@Q}) TRIM_OUTPUT=$TRIM_OUTPUT
volumes=${agent_dir@Q}/volumes/roles owners=${WORK_DIR@Q}/volume-owners earlier=${WORK_DIR@Q}/earlier-containers
$(cd "$here" && cat kept_directories.sh fill.sh rescue.sh waiting_room.sh image_volumes.sh)
socket_option=("\${@:1:2}")
ask_docker() { env -i PATH="\$PATH" HOME=/nonexistent "\$docker" "\${socket_option[@]}" "\$@"; }
$(<"$here/images.sh")
$(<"$here/guarded_pull.sh")
if [[ \${3-} == run ]] && label=\$(digests_option "\$@" 2>/dev/null); then options+=("\$label"); fi
$(<"$here/docker-wrapper.sh")
END
}

# Mesos's HTTP checks have no headers, so the executors of Docker tasks and of task groups get a curl that adds them.
# $1: more commands for the start of the Docker executor.
wrap_checks() {
  install -d "$WORK_DIR/helpers/checks"
  write_helper checks/curl 755 <<END
#!/bin/sh
export PATH=${PATH@Q}
$(<"$here/check-curl.sh")
aurora_curl "\$@"
END

  write_helper mesos-docker-executor 755 <<END
#!/bin/bash
$1
export PATH=${WORK_DIR@Q}/helpers/checks:\$PATH
exec ${HELPERS@Q}/mesos-docker-executor "\$@"
END
}

# Changes `command`, so that an agent without a bundle uses the wrappers.
wrap_open_agent() {
  install -d "$WORK_DIR/helpers"
  wrap_docker "$(flag_value docker docker)"

  # The agent itself works on a file system with noexec.
  if [[ ! -x $WORK_DIR/helpers/docker ]]; then
    echo "aurora-mesos: programs in $WORK_DIR cannot be executed, so Docker's logs have no limit" >&2
    return
  fi
  set_flag docker "$WORK_DIR/helpers/docker"

  # Without this program there are no sessions.
  HELPERS=$(flag_value launcher_dir "$HELPERS")
  [[ -x $HELPERS/mesos-io-switchboard ]] || return 0

  local name
  find "$HELPERS/" -maxdepth 1 -name 'mesos-*' ! -type d -printf '%f\n' | while read -r name; do link_helper "$name"; done
  wrap_switchboard
  wrap_checks ''
  set_flag launcher_dir "$WORK_DIR/helpers"
}

# clusterd appends the output of each `task exec` in a Docker container to /stdout and /stderr, which it creates
# readable for all users and never removes. That output may contain secrets.
discard_session_output() {
  [[ "${command[*]}" == *container_exec* && "${command[*]}" =~ --containerizers=[a-z,]*docker ]] || return 0

  local file
  for file in /stdout /stderr; do
    if [[ -L $file ]]; then
      continue
    elif [[ -f $file ]]; then
      echo "aurora-mesos: $file may have secrets from 'aurora task exec'; discard it with: ln -sf /dev/null $file" >&2
      chmod go= $file || true
    else
      ln -sT /dev/null $file || true # with a read-only root, such sessions fail, and other tasks run
    fi
  done
}
