# shellcheck shell=bash disable=SC2153,SC2154 # the variables are those of `start`
# What keeps the tasks of an agent with a bundle from each other, from root and from ZooKeeper.

# Changes `command`. The operator's own flags can neither replace these settings nor leave them out.
lock_agent_command() {
  local i flag
  for i in "${!command[@]}"; do
    flag_name "${command[i]}"
    ! grep -qE -- "^--$REPLY(=|$)" "$here/locked-agent.flags" ||
      fail "AGENT_FLAGS in $settings cannot have --$REPLY on a locked agent"
    case ${command[i]} in
    # A task sees only its own processes, and gains nothing from a setuid program, which an image could bring.
    --isolation=*)
      for flag in namespaces/pid linux/nnp; do [[ ${command[i]} == *$flag* ]] || command[i]+=,$flag; done
      ;;
    # The scheduler then keeps a job's variables from its executor (mesos/task_info.c).
    --attributes=*) command[i]+=';aurora_locked:yes' ;;
    --launcher_dir=*)
      HELPERS=${command[i]#*=}
      command[i]=--launcher_dir=$WORK_DIR/helpers
      ;;
    esac
  done

  for flag in --isolation= --attributes= --launcher_dir= '--http_command_executor ' "--work_dir=$WORK_DIR/agent "; do
    [[ "${command[*]} " == *" $flag"* ]] || fail "AGENT_FLAGS in $settings must keep ${flag%[= ]} on a locked agent"
  done
  add_flags locked-agent.flags NO_FLAGS
}

# On a socket of its own the agent would expect TLS, which executors do not speak there. So it inherits one, as from a
# socket unit. A real unit would let any task start an agent that the operator has stopped.
pass_socket() {
  # shellcheck disable=SC2016 # Perl
  command=(perl -MIO::Socket::UNIX -MPOSIX -e '
    my $path = shift;
    unlink $path;
    $^F = 3; # the highest descriptor that survives exec
    my $socket = IO::Socket::UNIX->new(Local => $path, Listen => SOMAXCONN) or die "$path: $!\n";
    $socket->blocking(0);
    chmod(0666, $path) and dup2(fileno $socket, 3) or die "$path: $!\n";
    @ENV{qw(LISTEN_PID LISTEN_FDS LISTEN_FDNAMES)} = ($$, 1, "executors");
    exec @ARGV or die "$ARGV[0]: $!\n"' /run/aurora-mesos/agent.sock "${command[@]}")
}

check_executor() {
  # Such a build runs a copy of the executor that any user may read.
  ! grep -qa 'Failed to clone a sealed file' "$HELPERS/mesos-executor" ||
    fail "a locked agent needs a Mesos that was built without launcher sealing"

  # CMake leaves an empty entry in the library path of a program until it is installed.
  if [[ $(LD_DEBUG=libs ldd "$HELPERS/mesos-executor" 2>&1) == *'trying file=lib'* ]]; then
    echo "aurora-mesos: $HELPERS/mesos-executor loads libraries from a job's sandbox; install Mesos" >&2
  fi
}

# Prints the commands that let the fetcher trust the schedulers' HTTPS. It has no setting for that, so its own mounts get
# a longer list of CAs. The rest of the machine must not trust a CA whose key every agent has.
trust_schedulers() {
  local system own=$CREDENTIALS/fetcher
  for system in /etc/ssl/certs/ca-certificates.crt /etc/pki/tls/certs/ca-bundle.crt /etc/ssl/ca-bundle.pem ''; do
    [[ ! -f $system ]] || break
  done
  [[ $system ]] || fail "the bundle $BUNDLES/agent needs the system's list of CAs; install ca-certificates"
  install -d "$own"
  cat <<END
mount -t tmpfs tmpfs $own
cat $CREDENTIALS/trusted.pem $system >$own/cas
chmod 644 $own/cas
mount --bind $own/cas $system
END
}

# A job could fetch /proc/PID/environ of an executor that is still starting.
wrap_fetcher() {
  local setup=''
  if is_strict "$STRICT_ACCEPTED"; then setup=$(trust_schedulers); fi
  write_helper mesos-fetcher 755 <<END
#!/bin/sh
exec unshare --pid --fork --kill-child --mount-proc sh -ec '$setup
exec "\$0"' ${HELPERS@Q}/mesos-fetcher
END
}

# Executors outlive their agent, and cannot load other credentials. So theirs are this machine's own, last until it
# reboots, and need not change with the bundles. The agent has a certificate of that CA, which the cluster's CA has
# signed.
use_own_authority() {
  local own=$CREDENTIALS/own
  if [[ ! -d $own ]]; then
    install -d -m 700 "$own.new"
    (cd "$own.new" && make_certificate ca "Aurora agent $(openssl rand -hex 8)" && make_certificate host "Aurora machine")
    mv "$own.new" "$own"
  fi
  CREDENTIALS=$own issue_certificate own.pem "$IP" "$NAME" "${LIBPROCESS_ADVERTISE_IP-}" "$HOSTNAME"
  { cat "$own/own.pem" && sign_authority "$own/ca.pem" "$CREDENTIALS"; } >"$own/chain.pem" || fail "cannot write to $own"
  cat "$CREDENTIALS/trusted.pem" "$own/ca.pem" >"$own/trusted.pem"
  export LIBPROCESS_SSL_CA_FILE=$own/trusted.pem LIBPROCESS_SSL_CERT_FILE=$own/chain.pem
  export LIBPROCESS_SSL_KEY_FILE=$own/host.key
}

use_own_token_key() {
  local key=$CREDENTIALS/own/tokens.key
  [[ -s $key ]] || openssl rand -hex 32 >"$key"
  cp "$key" "$CREDENTIALS/tokens.key"
}

prepare_helpers() {
  local name
  check_executor
  install -d "$WORK_DIR/helpers"
  for name in mesos-containerizer mesos-tcp-connect; do link_helper $name; done
  wrap_switchboard

  # An executor's token can start a container as root. Linux lets no user inspect a process whose program that user
  # cannot read.
  for name in mesos-executor mesos-default-executor; do write_helper $name 711 <"$HELPERS/$name"; done

  wrap_fetcher

  # The Docker executor is root, and obeys every message that reaches its port.
  wrap_checks "$(declare -p "${!LIBPROCESS_SSL_@}")
LIBPROCESS_SSL_CA_FILE=$CREDENTIALS/own/ca.pem LIBPROCESS_SSL_CERT_FILE=$CREDENTIALS/own/own.pem
unset LIBPROCESS_SSL_SUPPORT_DOWNGRADE MESOS_EXECUTOR_AUTHENTICATION_TOKEN"

  # Root in a container could read the host's traffic, or leave a device in its sandbox.
  wrap_docker docker --cap-drop=NET_RAW --cap-drop=MKNOD
}

# Mesos would let every user read volumes and images. A task reaches its own through mounts.
close_directories() {
  install -d "$WORK_DIR/agent" /run/aurora-mesos
  install -d -m 700 "$WORK_DIR"/agent/{meta,volumes,provisioner} "$WORK_DIR/images" /run/mesos
}

is_server() {
  [[ -e $BUNDLES/master || -e $BUNDLES/scheduler ]]
}

# Prints the rules that decide which processes of this machine may connect to ZooKeeper.
zookeeper_clients() {
  # Root in a Docker container differs from the agent only in its cgroup.
  if [[ -e /sys/fs/cgroup/cgroup.controllers ]]; then
    mkdir -p /sys/fs/cgroup/mesos/agent
    echo '-m cgroup --path mesos/agent'
  else
    echo '-m owner --uid-owner 0'
  fi

  # The machine may be a server too. The range is that of systemd's dynamic users, such as the master's.
  is_server || return 0
  local user
  for user in 61184-65519 $(id -u aurora zookeeper 2>/dev/null); do echo "-m owner --uid-owner $user"; done
}

# Prints the addresses at which tasks must not reach the ports of ZooKeeper.
zookeeper_addresses() {
  # Without logins these rules are the only protection, and a server may have addresses that its name does not show.
  if ! is_strict "$STRICT_ENFORCED"; then
    echo 0.0.0.0/0 ::/0
    return
  fi

  # A failure of DNS must not cut jobs off from a ZooKeeper of their own. aurora-mesos-upkeep tries again.
  local host addresses
  for host in $(hosts_of "$MASTER") $(hosts_of "$SCHEDULERS") $(hosts_of "$ZOOKEEPER_HOSTS"); do
    # Nor must it open an address that was closed, so the last result is kept.
    if addresses=$(timeout 5 getent ahosts "$host" | grep -o '^[^% ]*'); then
      tee "$CREDENTIALS/addresses-of-$host" <<<"$addresses"
    elif ! cat "$CREDENTIALS/addresses-of-$host" 2>/dev/null; then
      echo "aurora-mesos: cannot resolve $host, so tasks can read a ZooKeeper there" >&2
    fi
  done
}

# Prints a match for each of the addresses $1 that $IPTABLES handles.
destinations() {
  local address program
  for address in $1; do
    if [[ $address == *:* ]]; then program=ip6tables; else program=iptables; fi
    [[ $program != "$IPTABLES" ]] || echo "-d $address"
  done
  if is_server && is_strict "$STRICT_ENFORCED"; then echo '-m addrtype --dst-type LOCAL'; fi
}

# Even with logins, a task could read ZooKeeper, disturb its sessions, or use up the connections that this machine may
# have. The rules are in the table mangle, where Docker puts none before them.
close_zookeeper() {
  local ports=$ZOOKEEPER_PORTS programs=iptables hosts=${MASTER#zk://} port hook addresses
  addresses=$(zookeeper_addresses | sort -u)
  hosts=${hosts##*@}
  if is_strict "$STRICT_ENFORCED"; then ports+=,12181; fi # that of aurora-zookeeper, also before MASTER names it
  [[ $MASTER != zk://* ]] || ports+=$(grep -oE ':[0-9]+' <<<"${hosts%%/*}" | tr ':' ',' | tr -d '\n')
  [[ ! -e /proc/net/if_inet6 ]] || programs+=' ip6tables'

  for IPTABLES in $programs; do
    {
      printf '%s\n' '*mangle' ':AURORA-ZOOKEEPER -' ':AURORA-LOCAL -'
      for port in $(tr , '\n' <<<"$ports" | sort -u); do
        destinations "$addresses" | sed "s|.*|-A AURORA-ZOOKEEPER & -p tcp --dport $port -j DROP|"
      done
      zookeeper_clients | sed 's/.*/-A AURORA-LOCAL & -j RETURN/'
      printf '%s\n' '-A AURORA-LOCAL -j AURORA-ZOOKEEPER' COMMIT
    } | "$IPTABLES-restore" --wait --noflush || fail "$IPTABLES cannot close the ports $ports of ZooKeeper to tasks"

    ensure_rule mangle OUTPUT -p tcp --syn -j AURORA-LOCAL
    for hook in "$BRIDGE" docker0; do ensure_rule mangle PREROUTING -i "$hook" -p tcp --syn -j AURORA-ZOOKEEPER; done
  done
}

# The default PORTS leave out those of ZooKeeper, which only servers need. An agent does not start with fewer ports than
# before, so it keeps the choice of its first start.
offer_zookeeper_ports() {
  local record=$WORK_DIR/offers-zookeeper-ports resources
  if [[ ! -L $WORK_DIR/agent/meta/slaves/latest ]]; then
    if is_strict "$STRICT_ENFORCED" && ! is_server; then touch "$record"; else rm -f "$record"; fi
    sync "$WORK_DIR"
  fi

  resources=$(flag_value resources '')
  [[ -e $record && $resources == *"[$DEFAULT_PORTS]"* ]] || return 0
  set_flag resources "${resources/"$DEFAULT_PORTS"/$DEFAULT_PORTS,2181-2181,2888-2888,3888-3888}"
}

lock_agent() {
  unpack_bundle agent "$WORK_DIR" "$MASTER"
  require_tls
  use_certificate "$IP" "$NAME"
  use_own_authority
  use_own_token_key
  join_cluster "$WORK_DIR"
  prepare_helpers
  close_directories
  close_zookeeper
  offer_zookeeper_ports
  pass_socket
}
