"""Where the packages keep their files, and the ports of their services."""
import os
import sys

# The program is PREFIX/sbin/aurora-setup. In a build, it uses the packages' files.
DIRECTORY = os.path.dirname(os.path.realpath(sys.argv[0]))
PREFIX = DIRECTORY.removesuffix("/sbin") if DIRECTORY.endswith("/sbin") else "/usr"
FIREWALL = f"{PREFIX}/share/aurora-scheduler/local/firewall"

BUNDLES = "/etc/aurora-bundles"
SCHEDULER_BUNDLE = f"{BUNDLES}/scheduler"
CA = f"{BUNDLES}/ca.pem"
HTTPS_CERTIFICATE = "/run/aurora-scheduler/https.pem"
MAKE_BUNDLES = f"{PREFIX}/share/aurora-mesos/make-bundles"

SCHEDULER_SETTINGS = "/etc/default/aurora-scheduler"
MESOS_SETTINGS = "/etc/default/aurora-mesos"
LOCAL_SETTINGS = "/etc/default/aurora-local"
EDGE_SETTINGS = "/etc/default/aurora-edge"
OWN_SETTINGS = "/etc/aurora-setup"
OWN_FLAGS = f"{OWN_SETTINGS}/scheduler.flags"
EDGE_TOKEN = "/etc/aurora-edge.token"

SECRETS_KEY = "/var/lib/aurora/secrets.key"
OFFSITE_FILE = "/var/lib/aurora/offsite.env"
NOTIFY_FILE = "/var/lib/aurora/notify.json"
LOCK = "/run/aurora-setup.lock"
LOCAL_STATE = "/var/lib/aurora-local"

MASTER_PORT, HTTP_PORT, LIBPROCESS_PORT, HTTPS_PORT, DNS_PORT = 5050, 8081, 8083, 8443, 8600
