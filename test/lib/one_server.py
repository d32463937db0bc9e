"""What the tests of `aurora-setup init` share: a server with the user `ops`, and a second machine beside it."""
import json
import shlex
import unittest

from cluster import wait_until
from machines import Machine

SERVER, SERVER_V6, OUTSIDE = "10.0.0.1", "fd00::1", "10.0.0.2"
PATIENCE_S = 300
RESTIC_PASSWORD = "restic-barley"
RESTIC_ENV = f"RESTIC_REPOSITORY=rest:http://{OUTSIDE}:8000/\nRESTIC_PASSWORD={RESTIC_PASSWORD}\n"
UNITS = ("aurora-firewall", "aurora-local", "aurora-scheduler", "aurora-edge")
ALL_UNITS = (*UNITS, "aurora-local-addresses", "aurora-local-dns")


class ServerTest(unittest.TestCase):
    server: Machine
    outside: Machine

    def type(self, command: str, status: int | None = 0) -> str:
        """As ops. status: None for any."""
        p = self.server.run(f"runuser -u ops -- bash -c {shlex.quote(f'cd; {command}')}", check=False, timeout=900)
        if status not in (None, p.returncode):
            self.fail(f"{self.journal()}\n{command}: exit status {p.returncode}\n{p.stdout}")
        return p.stdout

    def journal(self) -> str:
        return self.server.run("journalctl -u 'aurora-*' -n 60", check=False).stdout

    def save(self, name: str, text: str) -> None:
        self.type(f"printf %s {shlex.quote(text)} >{name}")

    def until(self, what: str, condition) -> None:
        try:
            wait_until(condition, PATIENCE_S, pause=0.5, what=what)
        except AssertionError as e:
            raise AssertionError(f"{self.journal()}{self.type('aurora status', None)}{e}") from None

    def serve_restic(self) -> None:
        self.outside.run(f"systemd-run -q rclone serve restic --addr {OUTSIDE}:8000 /srv/restic")
        self.until("rclone listens", lambda: self.outside.run("ss -Hltn sport 8000").stdout)
        self.save("restic.env", RESTIC_ENV)

    def add_ipv6(self) -> None:
        for machine, address in (self.server, SERVER_V6), (self.outside, "fd00::2"):
            machine.run(f"ip address replace {address}/64 nodad dev $(ls /sys/class/net | grep -x 'eth0\\|vec0')")

    def listening_ports(self) -> set[int]:
        return {int(line.split()[3].rpartition(":")[2]) for line in self.server.run("ss -Hltn").stdout.splitlines()}

    def reachable(self, address: str, ports: set[int] | None = None) -> set[int]:
        """Those of the server's TCP ports to which the other machine can connect."""
        loop = f"for p in {' '.join(map(str, ports or self.listening_ports()))}"
        connect = f'timeout 10 bash -c ": </dev/tcp/{address}/$p" 2>/dev/null'
        return set(map(int, self.outside.run(f"{loop}; do ! {connect} || echo $p; done").stdout.split()))

    def pids(self, *units: str) -> list[str]:
        return self.server.run(f"systemctl show --value -p MainPID {' '.join(units or UNITS)}").stdout.split()

    def running(self, jobs: str) -> set[str]:
        found = json.loads(self.type(f"aurora job status --json {jobs} 2>/dev/null", None))
        return {t["assignedTask"]["taskId"] for job in found for t in job["active"] if t["status"] == "RUNNING"}
