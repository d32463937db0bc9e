"""What the scheduler says about jobs, as checked values. No other text of a job reaches HAProxy."""
import json
import logging
import re
from collections.abc import Callable
from dataclasses import dataclass, field
from ipaddress import ip_address
from pathlib import Path
from typing import Any, TypeVar

from .containers import Containers, read_containers
from .files import replace_file
from .guards import Guard, Logins

HOST = re.compile(r"(\*\.)?[a-z0-9][a-z0-9.-]{0,252}")
PATH = re.compile(r"/[A-Za-z0-9/._~@-]{0,199}")
HEX = re.compile(r"[0-9a-f]{16,64}")
MALFORMED = (ValueError, KeyError, TypeError, AttributeError)
STATE_FILE, FILE_VERSION = Path("state.json"), 1  # new fields need no new version
DEFAULT_HOLD_MS = 30000

Stored = TypeVar("Stored")


@dataclass(frozen=True)
class Route:
    host: str
    path: str
    has_tls: bool
    port: str  # its name; empty for a redirect
    redirect: str
    timeout_ms: int  # 0: none
    hold_ms: int
    guard: Guard


@dataclass(frozen=True)
class Endpoint:
    task_id: str
    instance: int
    agent: str
    ports: dict[str, int]


@dataclass(frozen=True)
class Job:
    routes: list[Route]
    endpoints: list[Endpoint]
    is_starting: bool  # it has no endpoint, but is getting one
    stopping_tasks: list[str]  # whose kill waits until they have no request
    source: Any  # the EdgeJob of the RPC


@dataclass
class State:
    jobs: dict[str, Job] = field(default_factory=dict)
    addresses: dict[str, str] = field(default_factory=dict)  # of agents, by name
    framework_id: str = ""  # of the scheduler that has sent the jobs
    logins: dict[tuple[str, str], Logins] = field(default_factory=dict)  # by the job and the secret's name
    containers: Containers = field(default_factory=dict)  # of this machine; they are not stored


def checked(pattern: re.Pattern[str], value: Any) -> str:
    if not isinstance(value, str) or not pattern.fullmatch(value):
        raise ValueError(f"invalid value {value!r:.80}")
    return value


def number(value: Any, low: int, high: int) -> int:
    if type(value) is not int or not low <= value <= high:
        raise ValueError(f"{value!r:.80} is not a number from {low} to {high}")
    return value


def plain_address(text: str) -> str:
    """Rejects the zone of an IPv6 address, which may be any text."""
    if "%" in text:
        raise ValueError(f"invalid address {text!r:.80}")
    return str(ip_address(text))


def read_guard(route: Any) -> Guard:
    secret = str(route["passwordSecret"]) if "protectedPort" in route else ""
    return Guard(secret, number(route.get("rateRequests", 0), 0, 2**31 - 1),
                 number(route.get("ratePeriodSecs", 0), 0, 3600))


def read_logins(sent: Any) -> dict[tuple[str, str], Logins]:
    """From a list of RouteLogins. Leaves out the secrets that are missing."""
    return {(str(one["job"]), str(one["secret"])):
            Logins(checked(HEX, one["salt"]), tuple(checked(HEX, text) for text in one["hashes"]))
            for one in sent if "salt" in one}


def read_route(route: Any) -> Route:
    return Route(host=checked(HOST, route["host"]), path=checked(PATH, route["path"]),
                 has_tls=route["certificate"] != "NONE", port=str(route.get("protectedPort", route.get("port", ""))),
                 redirect=checked(HOST, route["redirect"]) if "redirect" in route else "",
                 timeout_ms=number(route.get("timeoutMs", 0), 0, 2**31 - 1),
                 hold_ms=number(route.get("holdMs", DEFAULT_HOLD_MS), 0, 2**31 - 1),
                 guard=read_guard(route))


def read_endpoint(endpoint: Any) -> Endpoint:
    ports = {name: number(port, 1, 65535) for name, port in endpoint["ports"].items()}
    return Endpoint(str(endpoint["taskId"]), int(endpoint["instanceId"]), str(endpoint["host"]), ports)


def read_job(job: Any) -> Job:
    """Raises one of MALFORMED."""
    return Job([read_route(r) for r in job["routes"]], [read_endpoint(e) for e in job["endpoints"]],
               job.get("isStarting") is True, [str(task_id) for task_id in job.get("stoppingTasks", [])], job)


def read_state_file(read: Callable[[Any], Stored]) -> Stored | None:
    """Also for aurora-addresses. `read` gets the file's fields, and may raise one of MALFORMED."""
    try:
        stored = json.loads(STATE_FILE.read_bytes())
        if stored["version"] != FILE_VERSION:
            raise ValueError("a later release has written it")
        return read(stored)
    except FileNotFoundError:
        return None
    except (OSError, *MALFORMED) as e:
        logging.error("cannot read %s, so nothing changes until a scheduler responds: %s", STATE_FILE, e)
        return None


def write_state_file(fields: dict[str, Any]) -> None:
    replace_file(STATE_FILE, json.dumps({"version": FILE_VERSION} | fields))


def read_state(stored: Any) -> State:
    return State({job["job"]: read_job(job) for job in stored["jobs"]},
                 {name: plain_address(address) for name, address in stored["addresses"].items()}, stored["frameworkId"],
                 read_logins(stored.get("logins", [])), read_containers())


def save_state(state: State) -> None:
    logins = [{"job": job, "secret": secret, **one._asdict()} for (job, secret), one in state.logins.items()]
    write_state_file({"frameworkId": state.framework_id, "logins": logins,
                      "jobs": [job.source for job in state.jobs.values()], "addresses": state.addresses})
