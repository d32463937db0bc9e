# shellcheck shell=bash disable=SC2154 # the variables are those of `start`
# The network of an agent's tasks: its bridge, its rules in the firewall, and its search domains.

BRIDGE=mesos-cni0
IPTABLES=iptables
inserted_rules=0

# Inserts the rule unless the table $1 has it, and counts it in `inserted_rules`. It comes first, since a firewall may
# end its chain with a rejection.
ensure_rule() {
  # Two units may do this at the same time. No task can open the lock.
  [[ -e $WORK_DIR/rules.lock ]] || (umask 077 && : >>"$WORK_DIR/rules.lock")
  {
    flock 9
    ! $IPTABLES --wait --table "$1" --check "${@:2}" 2>/dev/null || return 0
    $IPTABLES --wait --table "$1" --insert "${@:2}"
  } 9<"$WORK_DIR/rules.lock"
  inserted_rules=$((inserted_rules + 1))
}

# The host's search domains become an attribute. An agent whose attributes have changed does not start, so it keeps those
# of its first start, whatever DHCP says later.
record_search_domains() {
  [[ ! -L $WORK_DIR/agent/meta/slaves/latest ]] || return 0

  local keyword words word domains=()
  while read -r keyword words; do
    [[ $keyword == search || $keyword == domain ]] || continue
    domains=() # the last such line counts
    for word in ${words%%[#;]*}; do
      [[ ! $word =~ ^[A-Za-z0-9][A-Za-z0-9._-]*$ ]] || domains+=("${word%.}")
    done
  done < <(grep -s '' /etc/resolv.conf)
  (IFS=, && echo "${domains[*]}") >"$WORK_DIR/search-domains"
  sync "$WORK_DIR/search-domains"
}

prepare_network() {
  for program in ip iptables; do
    command -v $program >/dev/null || fail "$program is not installed"
  done
  install -d "$WORK_DIR/cni"
  record_search_domains
  # A running agent reads this file at each launch, so it is replaced in one step.
  expand "$here/cni.json" >"$WORK_DIR/cni.new"
  mv "$WORK_DIR/cni.new" "$WORK_DIR/cni/aurora.conf"

  # The resolver needs its address before the first task. Without a MAC address of its own, a bridge borrows that of a
  # task, and changes it when that task ends.
  ip link show $BRIDGE &>/dev/null || ip link add $BRIDGE address 02:00:0a:4d:00:01 type bridge
  local address=$RESOLVER/${SUBNET#*/}
  if [[ $(ip -4 -brief address show dev $BRIDGE) != *" $address "* ]]; then
    ip -4 address flush dev $BRIDGE # the plugin rejects a bridge with the address of an earlier SUBNET
    ip address add "$address" dev $BRIDGE
  fi
  ip link set $BRIDGE up
  allow_forwarding
}

allow_forwarding() {
  # Docker makes the host drop forwarded packets. Tasks may connect anywhere, and are reached on their mapped ports.
  ensure_rule filter FORWARD -i $BRIDGE -j ACCEPT
  ensure_rule filter FORWARD -o $BRIDGE -m conntrack --ctstate RELATED,ESTABLISHED,DNAT -j ACCEPT
  # Lets a task reach the mapped ports of its own agent.
  ensure_rule nat POSTROUTING -s "$SUBNET" -d "$SUBNET" -m conntrack --ctstate DNAT -j MASQUERADE
  # While the resolver restarts, a lookup gets no refusal, and so is retried instead of failing.
  ensure_rule filter OUTPUT -s "$RESOLVER" -p icmp --icmp-type port-unreachable -j DROP
}

restore_rules() {
  if [[ -s $WORK_DIR/locked ]]; then
    # shellcheck disable=SC2034 # for locked-agent.sh
    CREDENTIALS=/run/aurora-mesos-agent
    close_zookeeper
  fi
  IPTABLES=iptables allow_forwarding
  ((inserted_rules == 0)) || echo "aurora-mesos: rules were missing in the firewall; restored: $inserted_rules" >&2
}
