# shellcheck shell=bash
# How a scheduler, a master or an agent uses its bundle of make-bundles. The caller defines `fail`.

BUNDLES=/etc/aurora-bundles

# Whether the service with the state directory $1 must use a bundle. Losing the bundles does not open a machine.
is_locked() {
  [[ ! -e $BUNDLES && ! -L $BUNDLES ]] || return 0
  [[ ! -e $1/locked ]] || fail "$BUNDLES is missing, and this machine was locked; to open it, remove $1/locked"
  return 1
}

# unpack_bundle KIND STATE_DIRECTORY: fills the directory $CREDENTIALS.
unpack_bundle() {
  local bundle=$BUNDLES/$1 source=$BUNDLES/$1
  [[ -f $bundle ]] || fail "the bundle $bundle is missing, or its directory cannot be entered"
  [[ $(stat -Lc %a "$bundle") == *00 ]] || fail "the bundle $bundle must have the mode 600"

  # A unit without privileges has been given a copy.
  [[ -r $source ]] || source=$CREDENTIALS/$1
  [[ -r $source ]] || fail "cannot read the bundle $bundle"
  install -d -m 700 "$CREDENTIALS" || fail "cannot create $CREDENTIALS for the bundle $bundle"
  rm -f "$CREDENTIALS/kind"
  tar -xzf "$source" --no-same-owner --touch -C "$CREDENTIALS" || fail "the bundle $bundle is corrupt"
  grep -sqx "$1" "$CREDENTIALS/kind" || fail "the bundle $bundle is not of the kind \"$1\""

  [[ ! -s $2/locked ]] || cmp -s "$CREDENTIALS/ca.pem" "$2/locked" ||
    fail "the bundle $bundle is not of this machine's cluster; to replace the credentials, remove $2/locked"
}

# use_certificate IP [HOST]: makes libprocess accept only machines with a bundle. Mesos cannot verify a certificate
# without a name or an address in it, so each machine issues its own.
use_certificate() {
  local names=IP:$1${LIBPROCESS_ADVERTISE_IP:+,IP:$LIBPROCESS_ADVERTISE_IP},DNS:$1,DNS:$HOSTNAME${2:+,DNS:$2}
  openssl x509 -in "$CREDENTIALS/host.pem" -CA "$CREDENTIALS/ca.pem" -CAkey "$CREDENTIALS/ca.key" -preserve_dates \
    -clrext -extfile <(echo "subjectAltName=$names") -out "$CREDENTIALS/own.pem" ||
    fail "openssl cannot issue a certificate for $names from the bundle in $BUNDLES"

  unset LIBPROCESS_SSL_CA_DIR
  export LIBPROCESS_SSL_ENABLED=true LIBPROCESS_SSL_CA_FILE=$CREDENTIALS/ca.pem \
    LIBPROCESS_SSL_CERT_FILE=$CREDENTIALS/own.pem LIBPROCESS_SSL_KEY_FILE=$CREDENTIALS/host.key \
    LIBPROCESS_SSL_REQUIRE_CLIENT_CERT=true LIBPROCESS_SSL_VERIFY_SERVER_CERT=true \
    LIBPROCESS_SSL_HOSTNAME_VALIDATION_SCHEME=openssl LIBPROCESS_SSL_VERIFY_IPADD=true
  printf '%s = "%s"\n' cacert "$LIBPROCESS_SSL_CA_FILE" cert "$LIBPROCESS_SSL_CERT_FILE" \
    key "$LIBPROCESS_SSL_KEY_FILE" >"$CREDENTIALS/curlrc"
}

# join_cluster KIND STATE_DIRECTORY [MASTER]: at the first start, compares the bundle with the master's, and records it.
# A master that is down proves nothing, and while credentials are being replaced, it may have the others.
join_cluster() {
  [[ ! -s $2/locked ]] || return 0

  local master=${3-} response
  if [[ $master == zk://* ]]; then master=''; fi
  if [[ $master && ${LIBPROCESS_SSL_SUPPORT_DOWNGRADE-} != true ]]; then
    response=$(timeout 5 openssl s_client -connect "$master" -CAfile "$CREDENTIALS/ca.pem" </dev/null 2>&1) || true
    [[ ! $response =~ verify\ error:num=(18|19|20): ]] ||
      fail "the bundle $BUNDLES/$1 is not of the cluster of the master $master"
  fi
  install -D -m 644 "$CREDENTIALS/ca.pem" "$2/locked" || fail "cannot write $2/locked"
}
