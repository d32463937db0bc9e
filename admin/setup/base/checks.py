"""Checks that come before any change. Each yields what is wrong with a machine, and what to do about it."""
import re
import time
from collections.abc import Iterable, Iterator, Mapping

from .machine import Failure, Machine

MAX_CLOCK_ERROR_S = 30


def require(checks: Mapping[Machine, Iterable[Iterable[str]]]) -> None:
    """Reports all problems of all machines at once."""
    problems = []
    for machine, its_checks in checks.items():
        try:
            for check in its_checks:
                for problem in check:
                    problems.append(f"  {machine.name}: {problem}")
        except Failure as e:
            problems.append(f"  {machine.name}: {e}")
    if problems:
        raise Failure("\n".join(["nothing was changed, because:", *dict.fromkeys(problems)]))


def systemd(machine: Machine) -> Iterator[str]:
    if not machine.exists("/run/systemd/system"):
        yield "systemd is not running. Use a machine that boots with it; in a container, use aurora-trial."


def programs(machine: Machine, packages: Mapping[str, str]) -> Iterator[str]:
    """packages: by the name or path of a program."""
    for program in machine.sh('for p; do command -v "$p" >/dev/null || echo "$p"; done', *packages).split():
        yield f"{program} is missing. Install the package {packages[program]}."


def free_ports(machine: Machine, units: Mapping[int, str]) -> Iterator[str]:
    """units: by TCP port, the service that may have it already."""
    for line in machine.run("ss", "-Hltnp").splitlines():
        port = int(line.split()[3].rpartition(":")[2])
        if port not in units:
            continue
        holder = re.search(r'\("(.*?)",pid=(\d+)', line)
        if holder and f"/{units[port]}.service".encode() in (machine.read(f"/proc/{holder[2]}/cgroup") or b""):
            continue
        name = f"{holder[1]} (process {holder[2]})" if holder else "another program"
        yield f"{units[port]} needs port {port}, which {name} is using. Stop that, or give it another port."


def clock(machine: Machine) -> Iterator[str]:
    """Compares it with this machine's."""
    before = time.time()
    theirs = float(machine.run("date", "+%s.%N"))
    error = max(before - theirs, theirs - time.time())
    if error > MAX_CLOCK_ERROR_S:
        yield f"its clock differs from this machine's by {error:.0f} seconds. Run `timedatectl set-ntp true` on both."


def own_name(machine: Machine) -> Iterator[str]:
    """Tasks download their files from the scheduler by that name."""
    name = machine.run("uname", "-n")
    if not machine.succeeds("getent", "ahosts", name):
        yield f"its host name {name} has no address. Add it to /etc/hosts."
