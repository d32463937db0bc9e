"""Closed environments, which new machines have by default. The schedulers get the flag, and containers restart so that
their machines recognize them."""
import argparse
import json
import re
from collections.abc import Iterator, Sequence
from functools import cache, partial
from ipaddress import IPv4Network
from typing import Any

from addresses.policy import MAC_PREFIX, PUBLIC_PORTS, environment_of, matching, patterns_of

from ..base import checks, client, settings
from ..base.client import call
from ..base.machine import Failure, Machine, bash
from ..base.steps import Step, say, wait_until
from ..cluster import fitness
from . import addresses

FLAG, PORTS_FLAG, ON, OFF = "closed_environments", "allowed_host_ports", "on", "off"
OWN_NETWORK = {"net", "network", "mac-address"}  # as in core/launch/wall.h
ALLOW = "aurora.allow"  # as in core/thrift/job_options.h
RESTART_TIMEOUT_S = 86400
KERNEL_CHECK = b"""
table bridge aurora-check { chain c { type filter hook prerouting priority 0; meta pkttype set host; }; }
table ip aurora-check { chain c { type filter hook prerouting priority 0; fib daddr type local reject; }; }
table ip6 aurora-check { chain c { type filter hook prerouting priority 0; reject; }; }
"""
# A line for each running container, with its MAC address and its directories, of which one is named after its task.
LIST_CONTAINERS = """command -v docker >/dev/null || exit 0
running=$(docker ps --quiet)
[[ -z $running ]] || docker inspect --format \
  '{{range .NetworkSettings.Networks}}{{.MacAddress}}{{end}} {{range .Mounts}}{{.Source}} {{end}}' $running || true
"""


def port_list(text: str) -> str:
    if text in ("", OFF):
        return ""
    words = text.split(",")
    if len(words) > 100 or not all(re.fullmatch(r"[1-9][0-9]{0,4}", word) and int(word) < 65536 for word in words):
        raise argparse.ArgumentTypeError(f"must be off, or at most 100 ports such as 25,5432 (got {text!r})")
    return text


def add_choice(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--closed-environments", nargs="?", const=ON, choices=(ON, OFF),
                        help="let a task reach only its own environment, and the jobs that allow it, as on new "
                             "machines; restarts containers; or: off")


def add_options(parser: argparse.ArgumentParser) -> None:
    add_choice(parser)
    parser.add_argument("--allow-host-ports", type=port_list, metavar="PORT,...",
                        help="with closed environments: the ports of their machines that containers may call; or: off")


def is_closed(machine: Machine) -> bool:
    return settings.flags(machine).get(FLAG, "false") != "false"


def is_chosen(machine: Machine) -> bool:
    return bool({FLAG, f"no_{FLAG}"} & settings.flags(machine).keys())


def close_new(machine: Machine, options: argparse.Namespace) -> None:
    """For a machine that becomes a server."""
    if not options.closed_environments and not is_chosen(machine):
        options.closed_environments = ON


def flags_of(options: argparse.Namespace) -> dict[str, str]:
    flags = {FLAG: str(options.closed_environments == ON).lower()} if options.closed_environments else {}
    return flags | ({} if options.allow_host_ports is None else {PORTS_FLAG: options.allow_host_ports})


def flag_steps(machine: Machine, options: argparse.Namespace) -> Iterator[Step]:
    """The choice of open environments is stored too, so that `upgrade` does not ask for it."""
    present = settings.flags(machine)
    flags = {name: value for name, value in flags_of(options).items() if value or name in present}

    # List the step in each run, also in one that continues a first `init`, which had closed them without the option.
    if is_closed(machine):
        flags.setdefault(FLAG, present[FLAG])
    if flags:
        yield settings.flags_step(machine, flags)


def will_be_closed(here: Machine, options: argparse.Namespace) -> bool:
    return options.closed_environments == ON if options.closed_environments else is_closed(here)


def problems(here: Machine, options: argparse.Namespace) -> Iterator[str]:
    """options.job_range must be settled."""
    if not will_be_closed(here, options):
        if options.allow_host_ports:
            yield "--allow-host-ports has no effect without --closed-environments. Give both."
    elif not options.job_range:
        yield ("closed environments need the addresses of jobs. Give --job-addresses, or let every task reach every "
               "job with --closed-environments=off.")
    elif IPv4Network(options.job_range).prefixlen > 24:
        yield f"closed environments need --job-addresses of /24 or larger (got {options.job_range})."
    elif is_closed(here) and options.job_range != addresses.present_range(here):
        yield ("running containers are known by the addresses of their jobs. To change the range, give "
               "--closed-environments=off, restart the jobs, and close the environments again.")


def kernel_problems(machine: Machine) -> Iterator[str]:
    if machine.attempt("nft", "--check", "-f", "-", input=KERNEL_CHECK).returncode:
        yield ("closed environments need nftables for bridges, and its `fib`. After an upgrade of the kernel, reboot. "
               "To do without them, run `init` with --closed-environments=off.")


def check(here: Machine, agents: Sequence[Machine], options: argparse.Namespace) -> None:
    checks.require({here: [problems(here, options)]})
    if options.closed_environments == ON:
        checks.require({machine: [kernel_problems(machine)] for machine in agents})
    if options.allow_host_ports is not None:
        present = set(filter(None, settings.flags(here).get(PORTS_FLAG, "").split(",")))
        for port in sorted(present - set(options.allow_host_ports.split(","))):
            say(f"Warning: containers lose the port {port}, because --allow-host-ports replaces the earlier list.")


# ---------------- the jobs ----------------

def live_tasks(here: Machine) -> list[Any]:
    query = {"statuses": ["PENDING", "THROTTLED", "ASSIGNED", "STARTING", "RUNNING"]}
    return [t["assignedTask"] for t in call(here, "getTasksStatus", query=query)["scheduleStatusResult"]["tasks"]]


def key_of(config: Any) -> str:
    return "/".join(config["job"][part] for part in ("role", "environment", "name"))


def job_configs(here: Machine) -> dict[str, Any]:
    configs = {key_of(task["task"]): task["task"] for task in live_tasks(here)}
    return configs | {key_of(job["taskConfig"]): job["taskConfig"]
                      for job in call(here, "getJobs")["getJobsResult"]["configs"]}


def choice_problems(here: Machine, options: argparse.Namespace) -> Iterator[str]:
    """For `upgrade`. Closing may cut calls that jobs need, and staying open lets a preview reach production."""
    if options.closed_environments or is_chosen(here):
        return
    environments = sorted(set(map(environment_of, job_configs(here))))
    if len(environments) > 1:
        yield (f"its {len(environments)} environments, such as {environments[0]} and {environments[1]}, can call each "
               "other's jobs. Choose: `aurora-setup upgrade --closed-environments` closes them and restarts the "
               "containers, after which such calls need `allow`; with --dry-run, it lists the calls that it can see. "
               "`aurora-setup upgrade --closed-environments=off` leaves them open.")


def open_configs(here: Machine, agents: Sequence[Machine]) -> dict[str, Any]:
    """The jobs with a container that is not behind the wall, but would be after a restart."""
    tasks = [task for task in live_tasks(here) if task["task"].get("container", {}).get("docker")]
    if not tasks:
        return {}  # Docker need not run on a machine that has only commands

    lines = [line for machine in agents for line in machine.run(*bash(LIST_CONTAINERS)).splitlines()]
    directories = {name for line in lines if not line.startswith(MAC_PREFIX) for name in re.split("[ /]", line)}
    found = {}
    for task in tasks:
        parameters = {parameter["name"] for parameter in task["task"]["container"]["docker"].get("parameters", [])}
        if task["taskId"] in directories and not OWN_NETWORK & parameters:
            found[key_of(task["task"])] = task["task"]
    return found


def calls_of_machines(text: str, own_addresses: set[str], open_ports: set[str]) -> list[str]:
    found = re.finditer(r"(?<![\w.])(\d+\.\d+\.\d+\.\d+|host\.docker\.internal)(?::(\d+))?(?![\w.])", text)
    return sorted({m[0] for m in found if m[1] in {*own_addresses, "host.docker.internal"} and m[2] not in open_ports})


def dns_labels(key: str) -> tuple[str, ...]:
    return tuple(re.sub("[_.]", "-", key.lower()).split("/"))


def open_to(labels: tuple[str, ...], configs: dict[str, Any]) -> list[str]:
    """The patterns that may call the job with these labels. A job that does not exist yet has no `allow`."""
    found = []
    for key, config in configs.items():
        own = dns_labels(key)
        if own[:2] == labels[:2]:
            allow = [entry["value"] for entry in config.get("metadata", []) if entry["key"] == ALLOW and own == labels]
            found += patterns_of(environment_of(key), allow[0].split(",") if allow else [])
    return found


def refused_calls(here: Machine, agents: Sequence[Machine], options: argparse.Namespace) -> Iterator[str]:
    """Secrets, and what images contain, cannot be searched."""
    own_addresses = {str(address.ip) for machine in agents for _, address in fitness.interfaces(machine)
                     if not address.is_loopback}
    allowed = flags_of(options).get(PORTS_FLAG, settings.flags(here).get(PORTS_FLAG, ""))
    open_ports = {*map(str, PUBLIC_PORTS), *allowed.split(",")}
    configs = job_configs(here)
    domain = settings.flags(here).get("dns_domain", "aurora")
    patterns = cache(partial(open_to, configs=configs))
    name = re.compile(rf"([a-z0-9-]+)\.([a-z0-9-]+)\.([a-z0-9-]+)\.{re.escape(domain)}\b")
    for key, config in sorted(configs.items()):
        text = re.sub(r"\\+[nrt]", " ", json.dumps(config).lower())
        refused = {m[0] for m in name.finditer(text) if not matching(environment_of(key), patterns(m.groups()[::-1]))}
        if names := sorted(refused):
            yield f"{key} names {', '.join(names)}. That call needs `allow` in the called job."
        if "docker" in config.get("container", {}) and (calls := calls_of_machines(text, own_addresses, open_ports)):
            yield f"{key} names {', '.join(calls)}. A call to a program of the machine needs --allow-host-ports."


def restart_step(here: Machine, agents: Sequence[Machine]) -> Step:
    def services() -> list[str]:
        return sorted(key for key, config in open_configs(here, agents).items() if config["isService"])

    def restart() -> None:
        # A job that fails must not leave the later ones outside the wall.
        failures = []
        for key in services():
            say(f"    {key}")
            try:
                client.aurora(here, "job", "restart", "--fail-on-give-up", key, timeout=RESTART_TIMEOUT_S)
            except Failure as failure:
                failures.append(str(failure))
        if remaining := services():
            failures.append(f"{', '.join(remaining)} can still reach other environments. See `aurora job status`, and "
                            "run this command again.")
        if failures:
            raise Failure("\n".join(failures))

    return Step(here, "restart the containers that have started before the environments were closed", restart,
                lambda: not services(), changes=lambda: services() if client.is_ready(here) else [])


def warn(here: Machine, agents: Sequence[Machine], options: argparse.Namespace) -> None:
    if options.closed_environments != ON or not client.is_ready(here):
        return
    for line in refused_calls(here, agents, options):
        say(f"Warning: {line}")
    for key, config in sorted(open_configs(here, agents).items()):
        if not config["isService"]:
            say(f"Warning: the present run of {key} is not restarted, and reaches other environments until it ends.")


def wait_step(machine: Machine, wants_wall: bool) -> Step:
    def is_done() -> bool:
        return (machine.attempt("nft", "list", "table", "bridge", "aurora-addresses").returncode == 0) == wants_wall

    state = "closed" if wants_wall else "open"
    return Step(machine, f"wait until the environments are {state}", lambda: wait_until(
        f"the environments are {state}", is_done, advice="See `aurora status`. After an upgrade of the packages, run "
        "`aurora-setup upgrade` first."), is_done)


def steps(here: Machine, agents: Sequence[Machine], options: argparse.Namespace) -> Iterator[Step]:
    """The schedulers must be running with the flag. Any run completes a closing that was interrupted."""
    wants_wall = will_be_closed(here, options)
    if not agents or not (wants_wall or options.closed_environments):
        return
    for machine in agents:
        yield wait_step(machine, wants_wall)
    if wants_wall:
        yield restart_step(here, agents)
