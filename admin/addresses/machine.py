"""Makes this machine agree with a State, and keeps it so."""
import logging
import time
from ipaddress import IPv4Network
from pathlib import Path

from edge.files import replace_file

from . import flows, network, rules
from .state import State

NAMES_FILE = Path("names")
INSPECTION_S = 10


def names_text(state: State) -> str:
    """As mesos/names/job_addresses.h reads it."""
    assert state.range
    named = sorted((job.name, job.address) for job in state.jobs.values() if job.name)
    return "".join([f"{state.range[0]}\n", *(f"{address} {name}\n" for name, address in named)])


def leave_to_relays(state: State, table: rules.Table) -> None:
    """For the trial, whose range is on the loopback. mesos-local then carries the calls."""
    lines = (f"{port.address} {port.protocol} {port.number} {to.address} {to.number}\n"
             for port, targets in table.items() for to in targets)
    replace_file(NAMES_FILE, names_text(state) + "".join(lines), durable=False)


def load(script: str) -> None:
    network.run("nft", "-f", "-", text=script)


class Machine:
    """Its methods raise OSError."""

    def __init__(self, address: str) -> None:
        self.address = address
        self.range: IPv4Network | None = None  # that it has prepared the machine for
        self.table: rules.Table | None = None  # that the kernel has; None: unknown
        self.containers: rules.Shortcuts = {}
        self.has_stale_flows = False
        self.next_inspection = 0.0

    def remove(self) -> None:
        NAMES_FILE.unlink(missing_ok=True)
        if self.range:
            network.allow_loopback(False)
            network.set_input_rules(self.range, are_wanted=False)
        load(rules.REMOVAL)
        network.remove_link()
        self.range = self.table = None

    def replace_table(self, addresses: IPv4Network, table: rules.Table, renewal: str) -> None:
        self.table = None
        network.check_range(addresses)
        if self.range and self.range != addresses:
            network.set_input_rules(self.range, are_wanted=False)
        self.range = addresses
        load(rules.whole(addresses, table) + renewal)
        self.has_stale_flows, self.next_inspection = True, 0

    def change_table(self, table: rules.Table, renewal: str) -> bool:
        """Returns false if the kernel does not have the last table."""
        if self.table is None:
            return False
        try:
            load((rules.changes(self.table, table) if table != self.table else "") + renewal)
        except OSError as e:
            logging.warning("the rules have been removed or changed, and are loaded again. %s", e)
            return False
        self.has_stale_flows |= any(target not in table.get(port, []) for port, targets in self.table.items()
                                    if targets != table.get(port) for target in targets)
        return True

    def inspect(self, addresses: IPv4Network) -> None:
        """Repairs what other programs may have removed without the table."""
        network.ensure_link(addresses)
        network.allow_hairpins()
        network.set_input_rules(addresses, are_wanted=True)
        if "vmap" not in network.run("nft", "--terse", "list", "chain", *rules.TABLE.split(), "choose_own"):
            self.table = None
        self.next_inspection = time.monotonic() + INSPECTION_S

    def apply(self, state: State, table: rules.Table) -> None:
        """To be repeated well within rules.SHORTCUT_S."""
        assert state.range
        if state.range.is_loopback:
            leave_to_relays(state, table)
            return

        containers, shortcuts = network.find_containers(self.address)
        self.has_stale_flows |= not self.containers.items() <= containers.items()
        if containers != self.containers:
            network.allow_hairpins()
        self.containers = containers

        renewal = rules.renewal(shortcuts)
        if self.range != state.range or not self.change_table(table, renewal):
            self.replace_table(state.range, table, renewal)
        self.table = table

        if self.address.startswith("127."):
            network.allow_loopback(True)
        if time.monotonic() >= self.next_inspection:
            self.inspect(state.range)

        # Resolvers give the addresses of jobs only once this file exists, so it follows the first rules.
        replace_file(NAMES_FILE, names_text(state))
        if self.has_stale_flows:
            flows.remove_stale(state.range, table, containers)
            self.has_stale_flows = False
