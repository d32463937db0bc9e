"""The versions of other programs with which this release is tested. docs/upgrading.md lists the same."""
import re
from collections.abc import Iterator
from typing import NamedTuple

from .machine import Machine, text_of
from .steps import say


class Tested(NamedTuple):
    name: str
    command: str  # prints the version
    oldest: str
    newest: str  # stands for each version that begins with it


TESTED = (Tested("Docker", "dockerd --version", "20.10", "26"),
          Tested("HAProxy", "haproxy -v", "2.6", "3.0"),
          Tested("lego", "lego --version", "4.9", "4.9"),
          Tested("restic", "restic version", "0.14", "0.18"),
          Tested("Mesos", "mesos-agent --version", "1.11", "1.11"))


def numbers(version: str) -> list[int]:
    return [int(part) for part in version.split(".")]


def untested(machine: Machine) -> Iterator[str]:
    """A program that is missing, or that prints no number, as Debian's lego does, gets no note."""
    for program in TESTED:
        printed = re.search(r"\d+(\.\d+)+", text_of(machine.attempt("sh", "-c", program.command).stdout))
        if not printed:
            continue
        found, newest = numbers(printed[0]), numbers(program.newest)
        if found < numbers(program.oldest) or found[:len(newest)] > newest:
            yield f"{program.name} {printed[0]}"


def print_notes(machine: Machine) -> None:
    if names := ", ".join(untested(machine)):
        say(f"Note: this version is not tested with {names}, which {machine.name} has. See docs/upgrading.md.")
