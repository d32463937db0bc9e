"""Loads the last state, follows the scheduler, and keeps the machine in step. The rules stay when it stops."""
import argparse
import logging
import os
import signal
import threading
import time
from pathlib import Path

from edge.files import enter_directory
from edge.login import Login
from edge.options import absolute, edge_name, list_of
from edge.scheduler import Scheduler, origin_of
from edge.state import STATE_FILE, read_state_file

from . import rules
from .follower import AddressFollower, Report
from .machine import Machine
from .state import State, ipv4, read_state, save_state

RENEWAL_S = rules.LEASE_S / 3
PAUSE_S = 0.02  # lets a burst of changes end
APPLICATION_S = 10


def parse_options() -> argparse.Namespace:
    ap = argparse.ArgumentParser(prog="aurora-addresses", allow_abbrev=False,
                                 description="Makes the addresses of jobs lead to their instances, with nftables.")
    add = ap.add_argument
    action = ap.add_mutually_exclusive_group(required=True)
    action.add_argument("--scheduler", type=list_of(origin_of), metavar="URL,...", help="all schedulers")
    action.add_argument("--remove", action="store_true", help="remove the rules and the last state, and exit")
    add("--settings-file", type=absolute, metavar="FILE",
        help="while no scheduler responds, also try those in this file's line SCHEDULERS=")
    add("--token-file", type=absolute, metavar="FILE", help="has a token that allows getAddressState")
    add("--ca-file", type=absolute, metavar="FILE", help="the CA of the schedulers, if the token does not name it")
    add("--directory", type=Path, default="/var/lib/aurora-addresses", metavar="DIR",
        help="for the last state and the names of jobs (default: %(default)s)")
    add("--name", type=edge_name, default="127.0.0.1",
        help="the host name of this machine's agent (default: %(default)s, as on one server)")
    add("--ip", type=ipv4, default="127.0.0.1", metavar="ADDRESS", help="that agent's address (default: %(default)s)")
    return ap.parse_args()


class Applier:
    def __init__(self, machine: Machine, stored: State | None) -> None:
        self.machine, self.stored = machine, stored
        self.state: State | None = None
        self.table: rules.Table = {}
        self.error = ""
        self.attempted: State | None = None
        self.progress = threading.Condition()
        machine.range = stored.range if stored else None

    def apply(self, state: State) -> None:
        """The state is stored last, because the rules matter more, and a full disk must not keep them back."""
        is_new = state is not self.state
        if state.range:
            if is_new:
                self.state, self.table = state, rules.table_of(state)
            self.machine.apply(state, self.table)
        elif is_new:
            self.machine.remove()
            self.state = state

        if state is not self.stored:
            save_state(state)
            self.stored = state

    def attempt(self, state: State) -> None:
        error = ""
        try:
            self.apply(state)
        except OSError as e:
            error = str(e)
        if error and error != self.error:
            logging.error("cannot apply the addresses: %s", error)
        elif self.error and not error:
            logging.info("the addresses are applied again")
        with self.progress:
            self.error, self.attempted = error, state
            self.progress.notify_all()

    def report(self, state: State | None) -> Report:
        """Waits for the attempt, because the scheduler takes a call without an error to confirm the state."""
        with self.progress:
            is_attempted = self.progress.wait_for(lambda: self.attempted is state, APPLICATION_S)
            error = self.error if is_attempted else "the rules are still being loaded"
        refusals, self.machine.refusals = self.machine.refusals, []
        return Report(error, self.machine.warnings, refusals, self.machine.census.unconfined_tasks)


def serve(options: argparse.Namespace) -> None:
    stored = read_state_file(read_state)
    has_work = threading.Event()
    applier = Applier(Machine(options.ip, has_work.set), stored)
    if options.remove:
        applier.machine.remove()
        STATE_FILE.unlink(missing_ok=True)
        return

    scheduler = Scheduler(options.scheduler, Login(options.token_file, options.ca_file), options.settings_file)
    identity = {"name": options.name, "address": options.ip}
    follower = AddressFollower(scheduler, identity, stored, applier.report, has_work.set)
    thread = threading.Thread(target=follower.run, daemon=True)
    thread.start()
    while thread.is_alive():
        has_work.clear()
        if follower.state:
            applier.attempt(follower.state)
        has_work.wait(RENEWAL_S)
        time.sleep(PAUSE_S)
    raise OSError("the thread that follows the scheduler has failed")


def main() -> None:
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(levelname)s %(message)s")
    options = parse_options()
    os.environ["PATH"] = os.environ.get("PATH", os.defpath) + ":/usr/sbin:/sbin"
    for number in signal.SIGTERM, signal.SIGINT:
        signal.signal(number, lambda *_: os._exit(0))  # files are replaced in one step, and lookups are not awaited
    try:
        enter_directory(options.directory, "aurora-addresses", is_private=False)  # resolvers read it as other users
        serve(options)
    except OSError as e:
        raise SystemExit(f"aurora-addresses: {e}") from None
