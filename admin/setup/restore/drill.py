"""Keeps the tasks of a drill from calling other machines. They have production's secrets."""
from collections.abc import Iterable, Iterator, Sequence
from functools import partial

from ..base import paths, services
from ..base.machine import Failure, Machine
from ..base.steps import Step, file_step
from . import unix_accounts

UNIT = "aurora-drill"
UNIT_FILE = f"/etc/systemd/system/{UNIT}.service"
# While it exists, the agent's wrapper of Docker puts each container into aurora.slice.
RULES = f"{paths.OWN_SETTINGS}/drill.nft"

SERVICE = f"""[Unit]
Description=Keeps the tasks of a drill from calling other machines
After=nftables.service
PartOf=nftables.service
ReloadPropagatedFrom=nftables.service
Before=docker.service aurora-local.service aurora-mesos-agent.service

[Service]
Type=oneshot
RemainAfterExit=true
# The rules can be loaded only while this slice exists.
Slice=aurora.slice
ExecStart=nft -f {RULES}
ExecReload=nft -f {RULES}

[Install]
WantedBy=multi-user.target nftables.service
"""


def rules(machine: Machine, roles: Iterable[str], cluster: Sequence[str]) -> bytes:
    """A container is recognized by its bridge or its slice, and a command on an agent by its role's account."""
    users = sorted({ids.user for role in roles if (ids := unix_accounts.find(machine, role))} - {0})
    return f"""table inet aurora_drill
delete table inet aurora_drill
table inet aurora_drill {{
  chain output {{
    type filter hook output priority filter
    socket cgroupv2 level 1 "aurora.slice" goto of_task
    {"".join(f"meta skuid {user} goto of_task; " for user in users)}
  }}

  chain forward {{
    type filter hook forward priority filter
    goto of_task
  }}

  chain of_task {{
    ct direction reply accept
    ct status dnat accept
    oifname {{ "lo", "docker0", "mesos-cni0" }} accept
    oifname "br-*" accept
    {"".join(f"ip daddr {address} accept; " for address in cluster)}
    meta l4proto tcp reject with tcp reset
    reject
  }}
}}
""".encode()


def start(machine: Machine) -> None:
    machine.run("systemctl", "daemon-reload")
    try:
        services.start_step(machine, UNIT, [RULES]).do()
    except Failure as e:
        raise Failure(f"{e} A drill needs nftables and cgroups v2, or else --with-network.") from e


def closing_steps(agents: Sequence[Machine], roles: Iterable[str], cluster: Sequence[str]) -> Iterator[Step]:
    for machine in agents:
        yield file_step(machine, RULES, partial(rules, machine, roles, cluster), 0o644)
        yield file_step(machine, UNIT_FILE, SERVICE.encode(), 0o644)
        yield Step(machine, "keep the tasks from calling other machines", partial(start, machine),
                   partial(services.is_current, machine, UNIT, [RULES]), reads=[RULES])


def opening_steps(agents: Sequence[Machine]) -> Iterator[Step]:
    script = 'systemctl disable --now "$1"; nft delete table inet aurora_drill; rm -f "$2" "$3"'
    for machine in agents:
        if machine.exists(RULES):
            yield Step(machine, "let the tasks call other machines",
                       partial(machine.sh, script, UNIT, UNIT_FILE, RULES))
