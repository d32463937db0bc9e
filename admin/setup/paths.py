"""Where the packages keep their files, and the ports of their services."""
BUNDLES = "/etc/aurora-bundles"
SCHEDULER_BUNDLE = f"{BUNDLES}/scheduler"
CA = f"{BUNDLES}/ca.pem"
MAKE_BUNDLES = "/usr/share/aurora-mesos/make-bundles"

SCHEDULER_SETTINGS = "/etc/default/aurora-scheduler"
MESOS_SETTINGS = "/etc/default/aurora-mesos"
LOCAL_SETTINGS = "/etc/default/aurora-local"
EDGE_SETTINGS = "/etc/default/aurora-edge"
EDGE_TOKEN = "/etc/aurora-edge.token"

SECRETS_KEY = "/var/lib/aurora/secrets.key"
OFFSITE_FILE = "/var/lib/aurora/offsite.env"
LOCAL_STATE = "/var/lib/aurora-local"

MASTER_PORT, HTTP_PORT, LIBPROCESS_PORT, HTTPS_PORT, DNS_PORT = 5050, 8081, 8083, 8443, 8600
