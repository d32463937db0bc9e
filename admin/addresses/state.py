"""What the scheduler says about the addresses of jobs, as checked values."""
import re
from dataclasses import dataclass, field
from ipaddress import IPv4Address, IPv4Network
from typing import Any, NamedTuple

from edge.state import checked, number, write_state_file

NAME = re.compile(r"[A-Za-z0-9_.-]{1,253}")
PROTOCOL = re.compile("tcp|udp")
PATTERN = re.compile(r"[A-Za-z0-9_.*-]+/[A-Za-z0-9_.*-]+")


class Forward(NamedTuple):
    protocol: str
    port: int
    agent: str  # its host name
    host_port: int
    is_unbound: bool  # its container has not started, so a program of the agent may have the port


@dataclass(frozen=True)
class Job:
    """Or one instance of a job, whose key ends with its number."""
    address: str
    name: str  # in DNS; may be empty
    forwards: list[Forward]
    loopback_forwards: list[Forward]
    allow: list[str]  # patterns of ROLE/ENVIRONMENT
    runs_as_role: bool
    source: Any  # the AddressedJob of the RPC


@dataclass(frozen=True)
class State:
    range: IPv4Network | None = None  # None: the scheduler has no -job_addresses
    jobs: dict[str, Job] = field(default_factory=dict)
    agents: dict[str, str] = field(default_factory=dict)  # their addresses, by name
    framework_id: str = ""  # of the scheduler that has sent the jobs
    machines: frozenset[str] = frozenset()  # the addresses of all agents that follow the scheduler
    is_closed: bool = False
    allowed_host_ports: tuple[int, ...] = ()


def job_of(key: str) -> str:
    """The key of an instance's job, or the job's own."""
    return "/".join(key.split("/")[:3])


def ipv4(text: Any) -> str:
    return str(IPv4Address(str(text)))


def read_range(text: Any) -> IPv4Network | None:
    return IPv4Network(str(text)) if text else None


def read_ports(text: Any) -> tuple[int, ...]:
    return tuple(number(int(word), 1, 65535) for word in str(text).split(",") if word)


def read_forwards(endpoints: Any) -> list[Forward]:
    return [Forward(checked(PROTOCOL, p["protocol"]), number(p["port"], 1, 65535), str(endpoint["host"]),
                    number(p["hostPort"], 1, 65535), endpoint.get("isUnbound") is True)
            for endpoint in endpoints for p in endpoint["ports"]]


def read_job(job: Any, addresses: IPv4Network | None) -> Job:
    """Raises one of MALFORMED."""
    if not addresses or IPv4Address(str(job["address"])) not in addresses:
        raise ValueError(f"the address of {job['job']!r:.80} is outside the range")
    return Job(ipv4(job["address"]), checked(NAME, job["name"]) if "name" in job else "",
               read_forwards(job.get("endpoints", [])), read_forwards(job.get("loopbackEndpoints", [])),
               [checked(PATTERN, pattern) for pattern in job.get("allow", [])], job.get("runsAsRole") is True, job)


def read_state(stored: Any) -> State:
    addresses = read_range(stored["range"])
    return State(addresses, {job["job"]: read_job(job, addresses) for job in stored["jobs"]},
                 {name: ipv4(address) for name, address in stored["agents"].items()}, stored["frameworkId"],
                 frozenset(map(ipv4, stored.get("machines", []))), stored.get("isClosed") is True,
                 read_ports(stored.get("allowedHostPorts", "")))


def save_state(state: State) -> None:
    write_state_file({"frameworkId": state.framework_id, "range": str(state.range or ""), "agents": state.agents,
                      "machines": sorted(state.machines), "isClosed": state.is_closed,
                      "allowedHostPorts": ",".join(map(str, state.allowed_host_ports)),
                      "jobs": [job.source for job in state.jobs.values()]})
