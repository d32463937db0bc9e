# shellcheck shell=bash
# How a scheduler, a master or an agent uses its bundle of make-bundles. The caller defines `fail`.

BUNDLES=/etc/aurora-bundles

# The stages of `make-bundles --strict`. A new cluster begins with the last, and a running one goes through all.
# shellcheck disable=SC2034 # for the callers
{
  STRICT_OFF=0
  STRICT_ACCEPTED=1 # fetchers trust the CA, and ZooKeeper servers accept TLS from each other
  STRICT_USED=2     # schedulers require HTTPS; they and the masters log in to ZooKeeper, whose servers use TLS
  STRICT_ENFORCED=3 # ZooKeeper requires both
}

# Whether the unpacked bundle has reached the stage $1.
is_strict() {
  [[ -e $CREDENTIALS/strictness && $(<"$CREDENTIALS/strictness") -ge $1 ]]
}

# Whether the service with the state directory $1 must use a bundle. Losing the bundles does not open a machine.
is_locked() {
  [[ ! -e $BUNDLES && ! -L $BUNDLES ]] || return 0
  [[ ! -e $1/locked ]] || fail "$BUNDLES is missing, and this machine was locked; to open it, remove $1/locked"
  return 1
}

# Prints the hosts in HOST:PORT or zk://[LOGIN@]HOST:PORT,.../PATH, one on each line.
hosts_of() {
  local hosts=${1#zk://}
  hosts=${hosts##*@}
  tr , '\n' <<<"${hosts%%/*}" | sed 's/:[0-9]*$//'
}

# extract_bundle FILE KIND DIRECTORY [COPY]: also adds the files that the bundles of 0.5.0 lack.
extract_bundle() {
  [[ -r ${4:-$1} ]] || fail "cannot read the bundle $1"
  tar -xzf "${4:-$1}" --no-same-owner --touch -C "$3" || fail "the bundle $1 is corrupt"
  grep -sqx "$2" "$3/kind" || fail "the bundle $1 is not of the kind \"$2\""
  [[ -e $3/trusted.pem ]] || cp "$3/ca.pem" "$3/trusted.pem"
  [[ -e $3/strictness ]] || echo $STRICT_OFF >"$3/strictness"
}

# ask_masters CA_FILE MASTER: sets `masters` to "ours" or "foreign" if one shows its certificate. With zk://, they
# usually run on the ZooKeeper servers.
ask_masters() {
  local addresses=${2#master@} address response
  [[ $2 != zk://* ]] || addresses=$(hosts_of "$2" | sed 's/$/:5050/')
  for address in $addresses; do
    response=$(timeout 5 openssl s_client -connect "$address" -CAfile "$1" -no-CApath -no-CAstore </dev/null 2>&1) || true
    if [[ $response =~ verify\ error:num=(18|19|20): ]]; then
      masters=foreign
    elif [[ $response == *depth=0* && $response != *'verify error'* ]]; then
      masters=ours
      return
    fi
  done
}

# check_cluster BUNDLE CA_FILE STATE_DIRECTORY MASTER: fails if the bundle is known to be another cluster's.
check_cluster() {
  masters=unknown

  # Each round of a rotation trusts the CA that the one before has used.
  if [[ -s $3/locked && $(<"$2") == *"$(<"$3/locked")"* ]]; then return 0; fi

  # The record is wrong if it was made while the masters were down, or if this machine has missed a rotation.
  ask_masters "$2" "$4"
  [[ $masters != ours ]] || return 0
  [[ ! -s $3/locked ]] ||
    fail "the bundle $1 is not of this machine's cluster, or skips a round of a rotation; to use it, remove $3/locked"

  # A master that is down proves nothing.
  [[ $masters == foreign ]] || return 0

  # Clusters may share ZooKeeper servers, and a master that allows a downgrade may be about to change its bundle.
  local message="the bundle $1 is not of the cluster of the master ${4##*@}"
  [[ $4 == zk://* || ${LIBPROCESS_SSL_SUPPORT_DOWNGRADE-} == true ]] || fail "$message"
  echo "warning: $message" >&2
}

# unpack_bundle KIND STATE_DIRECTORY MASTER: fills the directory $CREDENTIALS, which a wrong bundle leaves as it is.
unpack_bundle() {
  local bundle=$BUNDLES/$1 source=$BUNDLES/$1 new=$CREDENTIALS/new
  [[ -f $bundle ]] || fail "the bundle $bundle is missing, or its directory cannot be entered"
  [[ $(stat -Lc %a "$bundle") == *00 ]] || fail "the bundle $bundle must have the mode 600"

  # A unit without privileges has been given a copy.
  [[ -r $source ]] || source=$CREDENTIALS/$1
  rm -rf "$new"
  install -d -m 700 "$CREDENTIALS" "$new" || fail "cannot create $CREDENTIALS for the bundle $bundle"
  extract_bundle "$bundle" "$1" "$new" "$source"
  check_cluster "$bundle" "$new/trusted.pem" "$2" "$3"
  rm -f "$CREDENTIALS/earlier.pem"
  find "$new" -maxdepth 1 -type f -exec mv -t "$CREDENTIALS" {} + || fail "cannot write to $CREDENTIALS"
  rm -rf "$new"
}

# make_certificate FILE NAME: Mesos's default ciphers need RSA. Neither a date nor a wrong clock may stop a cluster, and
# only `openssl ca` can backdate. It leaves other files in the working directory.
make_certificate() {
  printf '%s\n' '[own]' database=index serial=serial new_certs_dir=. default_md=sha256 policy=names \
    '[names]' commonName=supplied '[authority]' basicConstraints=critical,CA:true >config
  : >index
  local output
  output=$(openssl req -new -config /dev/null -newkey rsa:2048 -nodes -keyout "$1.key" -subj "/CN=$2" -out request 2>&1 &&
    openssl ca -batch -config config -name own -selfsign -keyfile "$1.key" -in request -rand_serial -notext \
      -extensions authority -startdate 19700101000000Z -enddate 99991231235959Z -out "$1.pem" 2>&1) || fail "$output"
}

# sign_authority FILE DIRECTORY: prints the CA in FILE, as signed by the CA of DIRECTORY.
sign_authority() {
  openssl x509 -in "$1" -CA "$2/ca.pem" -CAkey "$2/ca.key" -preserve_dates -set_serial "0x$(openssl rand -hex 16)"
}

# issue_certificate FILE NAME...: writes FILE in $CREDENTIALS, for host.key. Empty names are left out. The same names
# give the same certificate, so a browser's exception for it outlasts a restart.
issue_certificate() {
  local name names='' serial
  for name in "${@:2}"; do
    [[ ! $name =~ ^([0-9]+(\.[0-9]+){3}|[0-9a-fA-F]*:[0-9a-fA-F]*:[0-9a-fA-F:.]*)$ ]] || names+=,IP:$name
    [[ ! $name =~ ^[A-Za-z0-9._-]+$ ]] || names+=,DNS:$name
  done
  serial=$(sha256sum <<<"$names")
  openssl x509 -in "$CREDENTIALS/host.pem" -CA "$CREDENTIALS/ca.pem" -CAkey "$CREDENTIALS/ca.key" -preserve_dates \
    -set_serial "0x${serial:0:32}" -clrext -extfile <(echo "subjectAltName=${names#,}") -out "$CREDENTIALS/$1" ||
    fail "openssl cannot issue a certificate for ${names#,} from the bundle in $BUNDLES"
}

# use_certificate IP [HOST]: makes libprocess accept only machines with a bundle. Mesos cannot verify a certificate
# without a name or an address in it, so each machine issues its own.
use_certificate() {
  issue_certificate own.pem "$@" "${LIBPROCESS_ADVERTISE_IP-}" "$HOSTNAME"

  unset LIBPROCESS_SSL_CA_DIR
  export LIBPROCESS_SSL_ENABLED=true LIBPROCESS_SSL_CA_FILE=$CREDENTIALS/trusted.pem \
    LIBPROCESS_SSL_CERT_FILE=$CREDENTIALS/own.pem LIBPROCESS_SSL_KEY_FILE=$CREDENTIALS/host.key \
    LIBPROCESS_SSL_REQUIRE_CLIENT_CERT=true LIBPROCESS_SSL_VERIFY_SERVER_CERT=true \
    LIBPROCESS_SSL_HOSTNAME_VALIDATION_SCHEME=openssl LIBPROCESS_SSL_VERIFY_IPADD=true
  printf '%s = "%s"\n' cacert "$LIBPROCESS_SSL_CA_FILE" cert "$LIBPROCESS_SSL_CERT_FILE" \
    key "$LIBPROCESS_SSL_KEY_FILE" >"$CREDENTIALS/curlrc"
}

# join_cluster STATE_DIRECTORY: after unpack_bundle, records that the service is locked, and with which CA.
join_cluster() {
  local record=$CREDENTIALS/ca.pem

  # A doubtful bundle must not keep out the right one.
  [[ $masters != foreign ]] || record=/dev/null

  ! cmp -s "$record" "$1/locked" || return 0
  { install -D -m 644 "$record" "$1/locked.new" && mv "$1/locked.new" "$1/locked"; } || fail "cannot write $1/locked"
}
