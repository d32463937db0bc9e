"""The cluster's first keys, and the caller's login. Only cluster/rotation.py replaces a key that exists."""
import base64
import hashlib
import os
import re
from collections.abc import Iterator, Sequence

from . import settings
from .machine import Failure, Home, Machine, caller
from .paths import (BUNDLES, CA, HTTPS_CERTIFICATE, MAKE_BUNDLES, OWN_SETTINGS, SCHEDULER_BUNDLE, SCHEDULER_SETTINGS,
                    SECRETS_KEY)
from .steps import Step

LOCKED = "/var/lib/aurora/locked"
# Prints the operator's password, and during a rotation the other one. Running make-bundles could change files.
PASSWORDS = rf"tar -xzOf {SCHEDULER_BUNDLE} --wildcards '*shiro.ini' | sed -n 's/^operator = \([^, ]*\).*/\1/p'"


def configured_key(machine: Machine) -> str | None:
    named = settings.read(machine, SCHEDULER_SETTINGS).get("SECRETS_KEY_FILE")
    return named or settings.flags(machine).get("secrets_key_file")


def has_lost_settings(machine: Machine) -> bool:
    """A scheduler that has run with a bundle must have had this setting."""
    return machine.exists(LOCKED) and not settings.read(machine, SCHEDULER_SETTINGS).get("LIBPROCESS_IP")


def problems(machine: Machine) -> Iterator[str]:
    """New keys must not hide that the old ones are lost."""
    if has_lost_settings(machine):
        yield (f"it has the data of a server, but not its settings. Put your copies of {SCHEDULER_SETTINGS} and "
               f"{OWN_SETTINGS} back.")

    key = configured_key(machine)
    if key and not machine.exists(key):
        yield (f"{key} is missing, and a new key could not decrypt the stored secrets. Put your copy back. If you have "
               f"removed all data to start again, remove {OWN_SETTINGS} too.")
    if machine.exists(LOCKED) and not machine.exists(SCHEDULER_BUNDLE):
        yield f"{SCHEDULER_BUNDLE} is missing. Put your copy back, or remove {LOCKED} to get new logins."
    if not Home().succeeds("test", "-w", caller().pw_dir):
        yield f"{caller().pw_name} needs a home directory for the login. Create {caller().pw_dir}."


def new_secrets_key() -> bytes:
    return base64.b64encode(os.urandom(32)) + b"\n"


def key_steps(machine: Machine) -> Iterator[Step]:
    yield Step(machine, f"create the certificates and passwords in {BUNDLES}",
               lambda: machine.run(MAKE_BUNDLES, "--strict", BUNDLES),
               lambda: machine.exists(SCHEDULER_BUNDLE) and machine.exists(CA), writes=[SCHEDULER_BUNDLE])

    configured = configured_key(machine)
    key = configured or SECRETS_KEY
    yield Step(machine, f"create {key}",
               lambda: machine.write(key, new_secrets_key(), owner="aurora"),
               lambda: machine.exists(key))
    if "secrets_key_file" not in settings.flags(machine):
        yield settings.step(machine, SCHEDULER_SETTINGS, {"SECRETS_KEY_FILE": key})


def operator_password(machine: Machine) -> str:
    password = machine.sh(PASSWORDS).partition("\n")[0]
    if not password:
        raise Failure(f"{SCHEDULER_BUNDLE} on {machine.name} has no user operator")
    return password


def names_replaced_ca(server: Machine, token: bytes) -> bool:
    """Its holder looks for that CA among the certificates that schedulers show. Only the last outlasts a rotation."""
    named = re.search(rb"aurora_[0-9a-f]{64}_([0-9a-f]{64})_", token)
    shown = re.findall(rb"(?s)BEGIN CERTIFICATE-+(.*?)-", server.read(HTTPS_CERTIFICATE) or b"")
    return bool(named and shown and named[1] != hashlib.sha256(base64.b64decode(shown[-1])).hexdigest().encode())


def with_logins(netrc: bytes, hosts: Sequence[str], password: str) -> bytes:
    """Ours come first, since only the first entry for a host counts. They replace only earlier ones of operator."""
    prefixes = [f"machine {host} login operator password ".encode() for host in dict.fromkeys(hosts)]
    for prefix in prefixes:
        netrc = re.sub(rb"(?m)^" + re.escape(prefix) + rb"\S+\r?(\n|\Z)", b"", netrc)
    return b"".join(prefix + password.encode() + b"\n" for prefix in prefixes) + netrc


def login_file(account: Machine) -> str:
    return account.sh("realpath -m ~/.aurora/passwords")


def account_login_step(account: Machine, user: str, hosts: Sequence[str]) -> Step:
    """The user becomes `operator` at 127.0.0.1 and the hosts. Unlike a token, that login can create tokens.

    account: runs commands as the user."""
    path = login_file(account)

    def wanted() -> bytes:
        return with_logins(account.read(path) or b"", ["127.0.0.1", *hosts], operator_password(Machine()))

    def log_in() -> None:
        account.sh('umask 077; mkdir -p "$(dirname "$1")"', path)
        account.write(path, wanted(), owner=user)

    return Step(account, f"log {user} in, with {path}", log_in, lambda: account.read(path) == wanted())


def login_step(hosts: Sequence[str]) -> Step:
    return account_login_step(Home(), caller().pw_name, hosts)
