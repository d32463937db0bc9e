"""Set up this machine as a server."""
import argparse
from collections.abc import Iterator

from . import server
from .base import checks, versions
from .base.machine import Machine
from .base.steps import Step, perform
from .cluster import first_server
from .features import addresses, closed, common, receivers


def add_options(parser: argparse.ArgumentParser) -> None:
    common.add_options(parser)
    addresses.add_options(parser)
    closed.add_options(parser)
    first_server.add_options(parser)


def server_steps(machine: Machine, options: argparse.Namespace) -> Iterator[Step]:
    yield from addresses.flag_steps(machine, options)
    yield from closed.flag_steps(machine, options)
    yield from server.configure_steps(machine)
    yield from common.steps(machine, options)
    yield from server.start_steps(machine)
    yield from addresses.server_steps(machine, options.job_range)
    yield from closed.steps(machine, [machine], options)
    yield from common.backup_steps(machine, options)
    yield from receivers.test_steps(machine, options)
    yield server.probe_step(machine)


def run(options: argparse.Namespace) -> None:
    machine = Machine()
    versions.print_notes(machine)
    if options.mesos or options.ip:
        first_server.run(options)
        return

    checks.require({machine: [server.problems(machine), common.problems(machine, options)]})
    addresses.settle_for_server(machine, options)
    if not server.is_server(machine):
        closed.close_new(machine, options)
    closed.check(machine, [machine], options)
    perform(server_steps(machine, options), options.dry_run)
    closed.warn(machine, [machine], options)
    if not options.dry_run:
        common.print_summary(machine, server.address(machine))
