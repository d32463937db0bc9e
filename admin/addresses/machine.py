"""Makes this machine agree with a State, and keeps it so."""
import logging
import time
from collections.abc import Callable
from dataclasses import dataclass
from ipaddress import IPv4Network
from pathlib import Path

from edge.files import replace_file

from . import census, flows, network, probe, rules, wall
from .events import Events
from .state import State

NAMES_FILE = Path("names")
INSPECTION_S, REFUSALS_S = 30, wall.REFUSAL_S / 3
UNSETTLED_S = 3  # after a link has changed, for how long the legacy iptables are read, which announce nothing


def names_text(state: State) -> str:
    """As mesos/agent/names/job_addresses.h reads it."""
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


@dataclass(frozen=True)
class Ruleset:
    """What the kernel has, or should have."""
    range: IPv4Network
    table: rules.Table
    container_maps: str
    wall: wall.Chains  # empty: the environments are open

    def whole(self) -> str:
        text = rules.whole(self.range, self.table) + self.container_maps
        return text + (wall.FIXED_PART + wall.changes({}, self.wall) if self.wall else "")

    def changes_since(self, old: "Ruleset") -> str:
        return "".join([rules.changes(old.table, self.table) if self.table != old.table else "",
                        self.container_maps if self.container_maps != old.container_maps else "",
                        wall.changes(old.wall, self.wall)])


def has_lost_target(old: rules.Table, new: rules.Table) -> bool:
    return any(target not in new.get(port, []) for port, targets in old.items()
               if targets != new.get(port) for target in targets)


def has_chain(table: str, name: str, word: str) -> bool:
    try:
        return word in network.run("nft", "--terse", "list", "chain", *table.split(), name)
    except OSError:
        return False


class Machine:
    """Its methods raise OSError."""

    def __init__(self, address: str, wake: Callable[[], None]) -> None:
        """wake: is called by other threads when apply() has work."""
        self.address, self.wake = address, wake
        self.range: IPv4Network | None = None  # that it has prepared the machine for
        self.state: State | None = None  # that it has applied; None: the last attempt has failed
        self.loaded: Ruleset | None = None  # None: unknown
        self.events: Events | None = None
        self.probe, self.census = probe.Probe(), census.Census()
        self.published: rules.Shortcuts = {}
        self.containers: rules.Shortcuts = {}
        self.shortcuts: rules.Shortcuts = {}
        self.has_stale_flows = self.has_legacy_iptables = False
        self.next_inspection = self.next_refusals = self.unsettled_until = 0.0
        self.overlap = ""
        self.refusals: list[dict[str, str]] = []

    @property
    def warnings(self) -> list[str]:
        return [text for text in (self.probe.problem, self.overlap) if text]

    def remove(self) -> None:
        NAMES_FILE.unlink(missing_ok=True)
        self.probe.stop()
        self.census.note(is_closed=False, links_have_changed=False)
        if self.range:
            network.allow_loopback(False)
            network.set_input_rules({}, network.read_iptables())
        load(rules.REMOVAL)
        network.succeeds("nft", wall.REMOVAL)
        network.remove_link(network.LINK)
        self.range = self.state = self.loaded = None
        self.overlap = ""

    def site(self, addresses: IPv4Network) -> wall.Site:
        """One server has its resolver in the range, and a Mesos agent on the bridge of CNI."""
        cni = None if self.address.startswith("127.") else network.address_of(rules.CNI_BRIDGE)
        resolver = cni.ip if cni else rules.own_address(addresses)
        return wall.Site(self.address, str(resolver), network.mac_of(rules.DOCKER_BRIDGE).hex(":"), self.published)

    # ---- the rules ----

    def replace_rules(self, wanted: Ruleset) -> None:
        self.loaded = None
        if self.range != wanted.range:
            network.check_new_range(wanted.range)
        load(wanted.whole())
        if not wanted.wall:
            network.succeeds("nft", wall.REMOVAL)  # a kernel that cannot have these tables has none
        self.range, self.has_stale_flows = wanted.range, True

    def change_rules(self, wanted: Ruleset) -> bool:
        """Returns false if they must be replaced."""
        old = self.loaded
        if not old or old.range != wanted.range or bool(old.wall) != bool(wanted.wall):
            return False
        try:
            if script := wanted.changes_since(old):
                load(script)
        except OSError as e:
            logging.warning("the rules have been removed or changed, and are loaded again. %s", e)
            return False
        self.has_stale_flows |= has_lost_target(old.table, wanted.table)
        return True

    def rules_are_intact(self) -> bool:
        if not self.loaded or not has_chain(rules.TABLE, "choose_own", "vmap"):
            return False
        return not self.loaded.wall or (has_chain(wall.BRIDGE_TABLE, "wall", "goto") and
                                        has_chain(wall.IPV6_TABLE, "wall", "reject"))

    def read_containers(self, saved: str) -> None:
        self.published, on_bridge = network.find_containers(saved)
        containers, self.shortcuts = (network.at_address(found, self.address) for found in (self.published, on_bridge))
        self.has_stale_flows |= not self.containers.items() <= containers.items()
        self.containers = containers

    def reconcile(self, state: State, table: rules.Table, rules_have_changed: bool) -> None:
        """Other programs may have changed their own rules, or ours."""
        assert state.range
        if rules_have_changed:
            saved = network.read_iptables()
            self.has_legacy_iptables = "(nf_tables)" not in saved
            self.read_containers(saved)
            if not self.rules_are_intact():
                self.loaded = None

        site = self.site(state.range)
        maps = rules.container_maps(self.shortcuts, rules.mirrors_of(state, table, self.containers))
        wanted = Ruleset(state.range, table, maps, wall.chains_of(state, site) if state.is_closed else {})
        if not self.change_rules(wanted):
            self.replace_rules(wanted)
        self.loaded = wanted

        if rules_have_changed:
            network.set_input_rules(network.input_rules(state.range, site.resolver), saved)
        self.probe.resolver, self.probe.is_closed = site.resolver, state.is_closed

    # ---- the rest ----

    def prepare_links(self, state: State) -> None:
        assert state.range
        network.ensure_link(state.range)
        network.allow_hairpins()
        if self.address.startswith("127."):
            network.allow_loopback(True)

    def read_refusals(self, state: State) -> None:
        listing = network.run("nft", "--json", "list", "set", *rules.TABLE.split(), "refused")
        self.refusals = wall.read_refusals(state, listing)
        self.next_refusals = time.monotonic() + REFUSALS_S

    def apply(self, state: State, table: rules.Table) -> None:
        """To be repeated well within rules.LEASE_S. While nothing changes, it seldom runs a program."""
        assert state.range
        if state.range.is_loopback:
            leave_to_relays(state, table)
            return

        # Everything is examined now and then, and after a failure.
        self.events = self.events or Events(self.wake)
        now, last, self.state = time.monotonic(), self.state, None
        inspects = not last or last.range != state.range or now >= self.next_inspection
        links_have_changed = self.events.links.take_news()
        if links_have_changed and self.has_legacy_iptables:
            self.unsettled_until = now + UNSETTLED_S
        rules_have_changed = self.events.rules.take_news() or inspects or now < self.unsettled_until

        if state is not last or rules_have_changed or links_have_changed:
            self.reconcile(state, table, rules_have_changed)
        if not network.renew_lease():
            self.next_inspection = 0
        elif inspects:
            self.next_inspection = now + INSPECTION_S

        # MAC addresses also change with the first restart after the environments were opened.
        if links_have_changed:
            network.forget_neighbors()
        self.census.note(state.is_closed, links_have_changed)
        if links_have_changed or inspects:
            self.prepare_links(state)
        if inspects:
            self.overlap = network.find_overlap(state.range)

        # Resolvers give the addresses of jobs only once this file exists, so it follows the first rules.
        if state is not last or inspects:
            replace_file(NAMES_FILE, names_text(state))
        if self.has_stale_flows:
            flows.remove_stale(state.range, table, self.containers)
            self.has_stale_flows = False
        if state.is_closed and now >= self.next_refusals:
            self.read_refusals(state)
        self.state = state
