# shellcheck shell=bash disable=SC2154 # the variables are those of `start`
# What a master with a bundle needs.

# A Mesos without TLS would ignore its variables, and start open. Only the agent's flags tell how it was built.
require_tls() {
  local help
  help=$("${command[0]%/*}/mesos-agent" --help 2>&1) || true
  [[ $help == *--jwt_secret_key=* && $help == *http_executor_domain_sockets* ]] ||
    fail "the bundle $BUNDLES/$part needs Mesos 1.10 or later with SSL support; ${command[0]%/*}/mesos-agent lacks it"
}

# Mesos shows only the name of such a file in its log and in /flags. A login of the operator's own stays.
log_in_to_zookeeper() {
  local url
  url=$(flag_value zk '')
  [[ $url == zk://* && $url != *@* ]] || return 0
  printf %s "zk://$(<"$CREDENTIALS/zookeeper-login")@${url#zk://}" >"$CREDENTIALS/zookeeper-url"
  set_flag zk "file://$CREDENTIALS/zookeeper-url"
}

lock_master() {
  unpack_bundle master "$MASTER_WORK_DIR" "$ZK"
  require_tls
  if [[ $ZK ]]; then use_certificate "$IP" "$NAME"; else use_certificate "$IP" "${MASTER%:*}"; fi
  join_cluster "$MASTER_WORK_DIR"
  if is_strict "$STRICT_USED"; then log_in_to_zookeeper; fi
}
