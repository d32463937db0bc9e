"""Turns the agents of a RealMesos into those of the ready settings: they switch users, isolate tasks and run images.

Call it in the namespaces of a Docker Engine (engines.py), before the cluster starts.
"""
import contextlib
import os
import re
import shlex
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path

from cluster import Cluster, wait_until
from engines import Engine
from real_mesos import AGENT_IP, START, flag_name
from session_copies import discarded_session_copies
from tree import ROOT

GUIDE = Path(ROOT, "docs/containers.md").read_text(encoding="utf-8")
CGROUPS = Path("/sys/fs/cgroup")
HAS_CGROUPS_V2 = (CGROUPS / "cgroup.controllers").exists()
PLAIN_AGENT = ("--launcher=", "--no-switch_user", "--executor_environment_variables=", "--ip=", "--hostname=",
               "--agent_subsystems=")


def guide_blocks(language: str) -> list[str]:
    return re.findall(f"```{language}\n(.*?)```", GUIDE, re.S)


def remove_cgroups(root: str) -> None:
    """Everything that the agent has started is in its cgroups."""
    root = root if HAS_CGROUPS_V2 else f"*/{root}"

    def is_empty() -> bool:
        pids = [pid for path in CGROUPS.glob(f"{root}/**/cgroup.procs") for pid in path.read_text().split()]
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(int(pid), signal.SIGKILL)
        return not pids

    wait_until(is_empty, 60, what="the agent's processes end")
    for directory in sorted(CGROUPS.glob(f"{root}/**"), reverse=True):
        with contextlib.suppress(OSError):
            directory.rmdir()


def unmount_below(directory: str) -> None:
    for line in reversed(Path("/proc/self/mounts").read_text().splitlines()):
        if (target := line.split()[1]).startswith(directory + "/"):
            subprocess.run(["umount", "--lazy", target], check=False, capture_output=True)


def give_helpers(c: Cluster) -> None:
    """From now on the unit's script starts the agents, with their present flags. It adds its helpers."""
    for agent in c.master.agents:
        settings, own = Path(agent.settings), agent.argv[1:]
        others = settings.read_text(encoding="utf-8") + "TRIM_OUTPUT=no\nunset AGENT_FLAGS\n"
        settings.write_text(others, encoding="utf-8")

        # A flag without a value removes the ready one.
        ready = subprocess.check_output([START, "--print", "agent", settings], text=True).splitlines()[1:]
        removed = [flag_name(flag).replace("--no-", "--", 1) + "=" for flag in ready]
        settings.write_text(f"{others}AGENT_FLAGS=({shlex.join(removed + own)})\n", encoding="utf-8")
        agent.argv = [START, "agent", agent.settings]


@contextlib.contextmanager
def container_agents(c: Cluster, engine: Engine, images: list[str], without: tuple[str, ...] = ()) -> Iterator[None]:
    """Leave it before the cluster closes. without: the names of the ready flags that the agents lack."""
    registry = Path(c.dir, "images")
    registry.mkdir()
    for image in images:
        engine.run("save", "--output", str(registry / f"{image}.tar"), image)
    subprocess.run(["ip", "address", "replace", f"{AGENT_IP}/32", "dev", "lo"], check=True)

    if not HAS_CGROUPS_V2:
        subprocess.run(["umount", CGROUPS / "unified"], capture_output=True, check=False)  # the fork aborts beside it
    roots = [f"{Path(c.dir).name}-{agent.name}" for agent in c.master.agents]
    for agent, root in zip(c.master.agents, roots, strict=True):
        subprocess.run([START, "network", agent.settings], check=True)
        subprocess.run(["bash", "-ec", f'. "$0"; enable_controllers {root} cpu,memory',
                        Path(START).with_name("cgroups.sh")], check=True)
        agent.env = {}
        agent.argv = [word for word in agent.argv if not word.startswith(PLAIN_AGENT)]
        agent.argv += [flag for flag in agent.root_flags if flag_name(flag) not in without]
        agent.argv += ["--launcher=posix"] * ("--isolation" in without)
        agent.argv += [f"--ip={AGENT_IP}", f"--hostname={AGENT_IP}", f"--cgroups_root={root}",
                       f"--docker_registry={registry}"]
    try:
        with discarded_session_copies():
            yield
    finally:
        for agent, root in zip(c.master.agents, roots, strict=True):
            if agent.popen:
                agent.kill9()
            remove_cgroups(root)
        unmount_below(c.dir)
