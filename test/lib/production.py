"""Types docs/production.md. The machine outside is the reader's, and also has the registry, the CA and the backups."""
import json
import re
import shlex
import subprocess
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

import offsite
import registry
from certs import Authority
from debian_image import install_build
from machines import Machine
from official_images import add_postgres, add_python
from one_server import OUTSIDE, RESTIC_ENV, RESTIC_PASSWORD, SERVER, ServerTest
from test_docs import Command, blocks, commands, read
from tree import ROOT

ACME = f"https://{OUTSIDE}:14000/dir"
SITE = "https://shop.example.com"
TRUSTED = "/etc/ssl/certs/ca-certificates.crt"
# Submits the form as a browser does.
ORDER = rf"""token=$(curl -sSf -c /tmp/cookies {SITE} | sed -n 's/.*value="\([^"]*\)".*/\1/p')
    curl -sSf -b /tmp/cookies -e {SITE}/ -H 'Origin: {SITE}' -d csrfmiddlewaretoken=$token {SITE}"""


def feed(machine: Machine, command: str, data: bytes) -> None:
    with tempfile.TemporaryFile() as f:
        f.write(data)
        f.seek(0)
        machine.run(f"{command} <&{f.fileno()}", pass_fds=[f.fileno()])


def put(machine: Machine, path: str, text: str) -> None:
    feed(machine, f"cat >{path}", text.encode())


def enable_docker(machine: Machine) -> None:
    """For a machine without an image, whose root cannot hold overlays. Docker starts on its first use."""
    machine.run("""set -e
        for d in /var/lib/{docker,containerd,aurora-local} /etc/docker; do
            mount --mkdir -t tmpfs -o mode=755 tmpfs $d; done
        mount --make-rshared /
        systemctl start dbus docker.socket""")


class Docker:
    """That of a machine, as the Engine of official_images.py."""

    def __init__(self, machine: Machine) -> None:
        self.machine = machine

    def run(self, *args: str, data: bytes) -> None:
        feed(self.machine, f"docker {shlex.join(args)}", data)


class ProductionTest(ServerTest):
    dir: str
    edits: dict[str, str] = {}  # of the files that the reader saves

    def prepare(self) -> None:
        """Provides what the page takes for granted, except for the server's set-up."""
        for machine in self.server, self.outside:
            machine.run(f"printf '%s\\n' '{SERVER} shop.example.com' '{OUTSIDE} registry.example.com' >>/etc/hosts")
        ca = Authority(self.dir)
        cert, key = ca.issue("outside", f"IP:{OUTSIDE},DNS:registry.example.com")
        put(self.outside, "/srv/tls.pem", Path(cert).read_text() + Path(key).read_text())
        self.trust(Path(ca.cert).read_text())

        # The empty repository has a weak key, with which restic starts quickly.
        feed(self.outside, "mkdir /srv/restic && tar -C /srv/restic -xz config keys", offsite.FORMAT_1.read_bytes())
        self.serve_restic()
        self.save("restic.env", RESTIC_ENV.replace(RESTIC_PASSWORD, shlex.quote(offsite.PASSWORD)))
        self.serve_registry()
        self.serve_acme()

        self.outside.run("ln -s / /host")
        install_build(self.outside)
        enable_docker(self.outside)
        add_python(Docker(self.outside), "python:3.13-slim")
        add_postgres(Docker(self.server), "postgres:17")
        self.outside.run("git config --global user.name Reader && git config --global user.email reader@example.com")

        # What the reader's two shells remember from one command to the next.
        self.shells = {
            self.server: f"PULL_USER={registry.USER} PULL_PASSWORD={registry.PASSWORD}\n",
            self.outside: f"cd /srv; export PUSH_USER={registry.USER} PUSH_PASSWORD={registry.PASSWORD}\n"}
        example = subprocess.check_output(["tar", "-C", ROOT, "-c", "docs/examples/django"])
        feed(self.outside, "tar -C /srv -x", example)

    def trust(self, certificate: str) -> None:
        for machine in self.server, self.outside:
            feed(machine, f"cat >>{TRUSTED}", certificate.encode())

    def serve_registry(self) -> None:
        put(self.outside, "/srv/htpasswd", registry.HTPASSWD)
        put(self.outside, "/srv/registry.json", json.dumps({
            "version": "0.1", "storage": {"filesystem": {"rootdirectory": "/srv/registry"}},
            "http": {"addr": f"{OUTSIDE}:443", "tls": {"certificate": "/srv/tls.pem", "key": "/srv/tls.pem"}},
            "auth": {"htpasswd": {"realm": "test", "path": "/srv/htpasswd"}}}))
        self.outside.run("systemd-run -q --unit=registry docker-registry serve /srv/registry.json")
        self.until("the registry listens", lambda: self.outside.run("ss -Hltn sport 443").stdout)

    def serve_acme(self) -> None:
        put(self.outside, "/srv/pebble.json", json.dumps({"pebble": {
            "listenAddress": f"{OUTSIDE}:14000", "managementListenAddress": f"{OUTSIDE}:15000", "httpPort": 80,
            "certificate": "/srv/tls.pem", "privateKey": "/srv/tls.pem", "certificateValidityPeriod": 90 * 86400}}))
        self.outside.run("systemd-run -q -E PEBBLE_VA_NOSLEEP=1 pebble -config /srv/pebble.json")
        fetch_root = f"curl -sf https://{OUTSIDE}:15000/roots/0"
        self.until("Pebble responds", lambda: self.outside.run(fetch_root, check=False).returncode == 0)
        self.trust(self.outside.run(fetch_root).stdout)

    def shell(self, machine: Machine, text: str) -> str:
        text = self.shells[machine] + text
        return self.type(text) if machine is self.server else machine.run(text, timeout=900).stdout

    def enter(self, machine: Machine, command: Command) -> None:
        if command.matches(r"cd |\w+="):
            self.shells[machine] += f"{command.text}\n"
            return

        began = time.monotonic()
        output = self.shell(machine, command.text)
        print(f"{machine.name}$ {command.text}\n{output}({time.monotonic() - began:.0f} s)", flush=True)
        self.assertRegex(output, f"(?s){command.shape()}")
        if command.matches("aurora token create"):
            (token,) = re.findall(r"(?m)^\S+$", output)
            self.shells[self.outside] += f"export AURORA_URL=https://{SERVER}:8443 AURORA_TOKEN={token}\n"

    def follow_until(self, page: Iterator[tuple[str, str, list[str]]], end: str | None) -> None:
        """Continues with the page, up to and including the block whose paragraph has the words."""
        for language, before, lines in page:
            machine = self.server if "on the server" in before.lower() else self.outside
            text = "\n".join(lines) + "\n"
            if name := re.search(r"ave this as `(.*)`:$", before):
                for old, new in self.edits.items():
                    text = text.replace(old, new)
                self.shell(machine, f"printf %s {shlex.quote(text)} >{name[1]}")
            elif language == "python":
                self.assertIn(text, read("docs/examples/django/shop/settings.py"))
            else:
                for command in commands(lines):
                    if command.matches("curl") and "can take another minute" in before:
                        self.await_orders(0)
                    self.enter(machine, command)
            if end and end in before:
                return
        self.assertIsNone(end, "the page lacks these words")

    def await_orders(self, number: int) -> None:
        self.until(f"the site has {number} orders",
                   lambda: f"sold: {number}<" in self.outside.run(f"curl -s -m 30 {SITE}", check=False).stdout)

    def check_the_token(self) -> None:
        for command in ("run shop/staging true", "task exec shop/prod/db/0 -- true", "token create --admin more",
                        "volume export --live shop/prod/db/0 /tmp/db.tar", "secret set shop/db <<<other"):
            self.assertRegex(self.shell(self.outside, f"! aurora {command}"), "lacks the|cannot create tokens")

    def follow_the_guide(self) -> None:
        """Leaves the shop running, with one order."""
        page = blocks(read("docs/production.md"))
        self.follow_until(page, "Try it by hand")
        self.outside.run(f"curl -sSf {SITE}/static/shop.css && {ORDER}")
        self.check_the_token()

        # A release and a revert fail no request, and leave the database alone.
        database = self.running("shop/prod/db")
        self.outside.run("systemd-run -q --unit=visitor -p StandardError=file:/srv/statuses "
                         f"curl -s --rate 1/s -w '%{{stderr}}%{{http_code}}\\n' '{SITE}/?[1-9999]'")
        self.follow_until(page, "revert it yourself")
        statuses = self.outside.run("systemctl stop visitor && cat /srv/statuses").stdout.split()
        self.assertEqual(set(statuses), {"200"}, statuses)
        self.assertEqual(self.running("shop/prod/db"), database)
        print(f"{len(statuses)} requests have succeeded", flush=True)

        # The restore removes an order that is newer than the copy.
        self.follow_until(page, "To see it now")
        self.await_orders(1)
        self.outside.run(ORDER)
        self.await_orders(2)
        self.follow_until(page, None)
        self.await_orders(1)
