"""Turns the agents of a RealMesos into those of docs/containers.md: they switch users, isolate tasks and run images.

Call it in the namespaces of a Docker Engine (engines.py), before the cluster starts.
"""
import contextlib
import os
import re
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path

from cluster import Cluster, wait_until
from engines import Engine
from real_mesos import launcher_directory
from tree import ROOT

GUIDE = Path(ROOT, "docs/containers.md").read_text(encoding="utf-8")
CGROUPS = Path("/sys/fs/cgroup")
HAS_CGROUPS_V2 = (CGROUPS / "cgroup.controllers").exists()
AGENT_IP = "10.76.0.1"  # tasks in a network of their own cannot reach the loopback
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


@contextlib.contextmanager
def container_agents(c: Cluster, engine: Engine, images: list[str], without: tuple[str, ...] = ()) -> Iterator[None]:
    """Leave it before the cluster closes. without: the names of flags of the guide that the agents lack."""
    registry, networks = Path(c.dir, "images"), Path(c.dir, "cni")
    registry.mkdir()
    networks.mkdir()
    for image in images:
        engine.run("save", "--output", str(registry / f"{image}.tar"), image)
    (networks / "aurora.conf").write_text(guide_blocks("json")[1])
    subprocess.run(["ip", "address", "replace", f"{AGENT_IP}/32", "dev", "lo"], check=True)
    subprocess.run(["sh", "-ec", guide_blocks("sh")[0]], check=True)

    helpers = launcher_directory(Path(os.environ["TEST_MESOS_BIN"]).resolve())
    flags = guide_blocks("text")[0].replace("/etc/mesos/cni", str(networks)).replace("/usr/libexec/mesos", str(helpers))
    if not HAS_CGROUPS_V2:
        flags = flags.replace("cpu,memory,container_exec", "container_exec")
        subprocess.run(["umount", CGROUPS / "unified"], capture_output=True, check=False)  # the fork aborts beside it
    roots = [f"{Path(c.dir).name}-{agent.name}" for agent in c.master.agents]
    for agent, root in zip(c.master.agents, roots, strict=True):
        agent.env = {}
        agent.argv = [word for word in agent.argv if not word.startswith(PLAIN_AGENT)]
        agent.argv += [flag for flag in flags.split() if flag.partition("=")[0] not in without]
        agent.argv += ["--launcher=posix"] * ("--isolation" in without)
        agent.argv += [f"--ip={AGENT_IP}", f"--hostname={AGENT_IP}", f"--cgroups_root={root}",
                       f"--docker_registry={registry}", f"--docker_store_dir={c.dir}/{agent.name}-store"]
    try:
        yield
    finally:
        for agent, root in zip(c.master.agents, roots, strict=True):
            if agent.popen:
                agent.kill9()
            remove_cgroups(root)
        unmount_below(c.dir)
