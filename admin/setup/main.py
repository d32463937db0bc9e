"""The command line of aurora-setup."""
import argparse
import fcntl
import os
import signal
import sys
from types import ModuleType

from . import init, states, upgrade
from .base import checks
from .base.machine import Failure, Machine
from .base.paths import LOCK
from .base.steps import printable
from .cluster import add_agent, add_servers, remove_agent, replace_server, rotation
from .restore import subcommand as restore

# Each has add_options(parser) and run(options). The first line of its docstring is its help.
SUBCOMMANDS: dict[str, ModuleType] = {
    "init": init,
    "add-agent": add_agent,
    "remove-agent": remove_agent,
    "add-servers": add_servers,
    "restore": restore,
    "replace-server": replace_server,
    "rotate-credentials": rotation,
    "upgrade": upgrade,
}
INTERRUPTED = 130


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="aurora-setup", allow_abbrev=False,
                                     description="Sets up Aurora. Each subcommand can safely be run again.")
    subparsers = parser.add_subparsers(dest="subcommand", required=True, metavar="SUBCOMMAND")
    for name, module in SUBCOMMANDS.items():
        summary = str(module.__doc__).splitlines()[0]
        subparser = subparsers.add_parser(name, help=summary, description=summary, allow_abbrev=False)
        module.add_options(subparser)
        subparser.add_argument("--dry-run", action="store_true", help="check and print the steps, but change nothing")
    return parser.parse_args()


def lock() -> None:
    """Held until this process ends."""
    try:
        fcntl.flock(os.open(LOCK, os.O_CREAT | os.O_WRONLY, 0o600), fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        raise Failure("another aurora-setup is running on this machine") from None


def main() -> None:
    options = parse_options()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    os.umask(0o022)
    try:
        if os.geteuid() != 0:
            raise Failure("only root can set up a machine. Run it with sudo.")
        lock()
        here = Machine()
        checks.require({here: [states.problems(here, options.subcommand)]})
        SUBCOMMANDS[options.subcommand].run(options)
    except (Failure, OSError) as e:
        sys.exit(printable(f"aurora-setup: {e}"))
    except KeyboardInterrupt:
        print("\naurora-setup: interrupted. To continue, run the same command again.", file=sys.stderr)
        sys.exit(INTERRUPTED)
