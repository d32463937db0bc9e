"""Fetches the certificates that have changed, and the ACME account's thumbprint."""
import contextlib
from collections.abc import Iterator
from typing import Any

from .edge import Edge
from .scheduler import SchedulerError

HOSTS_PER_CALL, ARRIVALS_PER_CALL = 20, 100
# The leader orders only while an edge has called within the last 30 seconds.
CALL_EVERY_S, RETRY_S, PAUSE_S = 10, 2, 0.5


class Follower:
    def __init__(self, edge: Edge) -> None:
        self.edge = edge
        self.fingerprints: dict[str, str] = {}  # of what HAProxy has accepted, by host
        self.thumbprint = ""  # with which it answers challenges

    def call(self, **arguments: Any) -> Any:
        arguments["thumbprint"] = self.thumbprint
        return self.edge.scheduler.call("getEdgeCertificates", arguments)["edgeCertificates"]

    def list_hosts(self) -> tuple[dict[str, str], str]:
        """Returns the fingerprint of each host, which is "" if the leader has none for it, and the thumbprint."""
        pages = [self.call()]
        while "after" in pages[-1]:
            pages.append(self.call(after=pages[-1]["after"]))
        hosts = {c["host"]: c.get("fingerprint", "") for page in pages for c in page["certificates"]}
        thumbprint = pages[-1].get("thumbprint", "")
        failing = {c["host"] for page in pages for c in page["certificates"] if c.get("needsProbe")}
        self.edge.probes.follow(failing, thumbprint)
        return hosts, thumbprint

    def fetch(self, hosts: list[str]) -> Iterator[list[Any]]:
        """Yields the certificates of each call."""
        for at in range(0, len(hosts), HOSTS_PER_CALL):
            yield [c for c in self.call(hosts=hosts[at:at + HOSTS_PER_CALL])["certificates"] if "pem" in c]

    def report_arrivals(self) -> None:
        if arrived := self.edge.probes.news()[:ARRIVALS_PER_CALL]:
            with contextlib.suppress(SchedulerError):
                self.call(arrived=arrived)
                self.edge.probes.note_reported(arrived)

    def update(self, hosts: dict[str, str], thumbprint: str) -> str | None:
        """Returns why HAProxy has rejected a certificate. A host without a new one keeps what it has."""
        unchanged = dict.fromkeys(hosts, "")
        self.fingerprints = {host: known for host, known in self.fingerprints.items() if host in hosts}
        self.edge.set_certificates(unchanged, thumbprint)
        if thumbprint != self.thumbprint:
            self.thumbprint = thumbprint
            self.call()

        wanted = [host for host, fingerprint in hosts.items() if fingerprint not in ("", self.fingerprints.get(host))]
        errors: dict[str, str] = {}
        for sent in self.fetch(wanted):
            errors |= self.edge.set_certificates(unchanged | {c["host"]: c["pem"] for c in sent}, thumbprint)
            self.fingerprints |= {c["host"]: c["fingerprint"] for c in sent if c["host"] not in errors}
        return next((f"the certificate of {host} cannot be used: {why}" for host, why in errors.items()), None)

    def follow(self, has_changed: bool) -> bool:
        """Returns whether the edge is up to date."""
        try:
            if not has_changed:
                self.call()
                return True
            hosts, thumbprint = self.list_hosts()
        except SchedulerError:
            return False  # the watcher reports a scheduler that is down

        try:
            error = self.update(hosts, thumbprint)
        except OSError as e:
            error = f"it cannot get its certificates: {e}"
        self.edge.report("certificates", error)
        return not error


def fetch_before_start(edge: Edge) -> None:
    follower = Follower(edge)
    hosts, _ = follower.list_hosts()
    for sent in follower.fetch([host for host, fingerprint in hosts.items() if fingerprint]):
        for certificate in sent:
            with contextlib.suppress(ValueError):  # run() reports it
                edge.tls.put_before_start(certificate["host"], certificate["pem"])


def run(edge: Edge) -> None:
    follower = Follower(edge)
    seen, is_current = "", True
    while not edge.stopping.wait(PAUSE_S):
        mark = edge.wait_for_certificates(seen, CALL_EVERY_S if is_current else RETRY_S)
        is_current = follower.follow(has_changed=mark != seen or not is_current)
        follower.report_arrivals()
        seen = mark
