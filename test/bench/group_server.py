"""What our programs cost on an idle server of `aurora-setup init` with ten small jobs, and with sixty containers.
Needs root."""
import contextlib
import json
import os
import re
import shlex
import time
from pathlib import Path

from cluster import wait_until
from debian_image import install_build
from engines import root_file_system
from machines import Machine, Machines
from one_server import ALL_UNITS, SERVER
from production import Docker, enable_docker
from table import row

JOBS, WEB_JOBS = 10, 5
CONTAINERS, SERVE = 60, ["/bin/httpd", "-f", "-p", "8000", "-h", "/www"]
ENGINE_UNITS = ("docker", "containerd")
SETTLE_S, SECONDS_PER_ROUND = 10, 20


def job(number: int) -> dict[str, object]:
    """Web services have a route, and a health check with its defaults. The others are workers."""
    fields = {"job": f"www-data/production/j{number}", "cpus": 0.05, "ram": "32 MB", "disk": "16 MB"}
    if number >= WEB_JOBS:
        return fields | {"command": "exec sleep infinity"}
    return fields | {"command": "echo ok >up; exec /usr/bin/python3 -m http.server $PORT0", "ports": ["http"],
                     "health": {"path": "/up"}, "routes": [{"host": f"j{number}.test", "certificate": "none"}]}


def set_up(server: Machine) -> None:
    server.run("ln -s / /host && useradd -m ops && ln -s /dev/null /etc/systemd/system/docker.service")
    install_build(server)
    server.run("echo LOCAL_FLAGS=--container-engine=none >>/etc/default/aurora-local; SUDO_USER=ops aurora-setup init")
    for number in range(JOBS):
        server.run(f"runuser -u ops -- aurora job run --detach - <<<{shlex.quote(json.dumps(job(number)))}")
    requests = " && ".join(f"curl -sf -H 'Host: j{number}.test' http://127.0.0.1/up" for number in range(WEB_JOBS))
    wait_until(lambda: server.run(requests, check=False).returncode == 0, 120, pause=1, what="the routes work")


def cgroup(root: Path, unit: str) -> Path:
    """Without the tasks, which are beside the agent of mesos-local."""
    (path,) = root.glob(f"sys/fs/cgroup/*.slice/{unit}.service")
    return path / "agent" if unit == "aurora-local" else path


def cpu_s(root: Path, unit: str) -> float:
    """With that of processes that have exited."""
    return int(re.findall(r"usage_usec (\d+)", (cgroup(root, unit) / "cpu.stat").read_text())[0]) / 1e6


def resident_mb(root: Path, unit: str) -> float:
    """Without tasks. Shared libraries count again for each process."""
    pids = (cgroup(root, unit) / "cgroup.procs").read_text().split()
    assert pids, f"{unit} does not run"
    pages = 0
    for pid in pids:
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            if b"AURORA_JOB_KEY=" not in Path(f"/proc/{pid}/environ").read_bytes():
                pages += int(Path(f"/proc/{pid}/statm").read_text().split()[1])
    return pages * os.sysconf("SC_PAGE_SIZE") / 1e6


def measure(server: Machine, units: tuple[str, ...], rounds: int) -> tuple[dict[str, float], dict[str, float]]:
    """Each unit's share of a core, and its memory."""
    time.sleep(SETTLE_S)
    root, seconds = Path(f"/proc/{server.pid}/root"), SECONDS_PER_ROUND * rounds
    before = {unit: cpu_s(root, unit) for unit in units}
    time.sleep(seconds)
    return ({unit: (cpu_s(root, unit) - before[unit]) / seconds for unit in units},
            {unit: resident_mb(root, unit) for unit in units})


def measure_containers(rounds: int) -> None:
    """The same containers as tasks with the default HTTP check, and then under plain Docker without a check."""
    web = {"job": "www-data/production/web", "instances": CONTAINERS, "docker": {"image": "web"}, "entrypoint": SERVE,
           "cpus": 0.01, "ram": "16 MB", "disk": "16 MB", "ports": {"http": {"container": 8000}},
           "health": {"path": "/"}, "stop": "0s"}
    with Machines() as machines:
        server = machines.add("server", SERVER)
        server.run("ln -s / /host && useradd -m ops")
        install_build(server)
        enable_docker(server)
        server.run("SUDO_USER=ops aurora-setup init")
        Docker(server).run("import", "-", "web", data=root_file_system(["httpd"], {}))
        server.run(f"runuser -u ops -- aurora job run --timeout 20m - <<<{shlex.quote(json.dumps(web))}")
        shares, sizes = measure(server, ALL_UNITS + ENGINE_UNITS, rounds)

        server.run("systemctl stop aurora-local && systemctl restart docker")
        server.run(f"for n in $(seq {CONTAINERS}); do docker run -d -p 127.0.0.1::8000 web {shlex.join(SERVE)}; done")
        plain_shares, plain_sizes = measure(server, ENGINE_UNITS, rounds)

    def total(values: dict[str, float], units: tuple[str, ...]) -> float:
        return sum(values[unit] for unit in units)

    row(f"{CONTAINERS} idle containers with HTTP checks: CPU of our services",
        f"{total(shares, ALL_UNITS):.2%} of a core",
        "; ".join(f"{unit}: {shares[unit]:.2%}" for unit in ALL_UNITS), aim="< 2%")
    row("the same, resident memory", f"{total(sizes, ALL_UNITS):.0f} MB",
        "; ".join(f"{unit}: {sizes[unit]:.0f}" for unit in ALL_UNITS), aim="< 100 MB")
    row("the same, Docker itself", f"{total(shares, ENGINE_UNITS):.2%}; {total(sizes, ENGINE_UNITS):.0f} MB",
        f"plain Docker: {total(plain_shares, ENGINE_UNITS):.2%}; {total(plain_sizes, ENGINE_UNITS):.0f} MB")


def measure_commands(rounds: int) -> None:
    with Machines() as machines:
        server = machines.add("server", SERVER)
        set_up(server)
        shares, sizes = measure(server, ALL_UNITS, rounds)
        root = Path(f"/proc/{server.pid}/root")
        has_task_cgroups = any(cgroup(root, "aurora-local").parents[1].glob("task-*"))

    row(f"an idle server with {JOBS} jobs: resident memory", f"{sum(sizes.values()):.0f} MB",
        "; ".join(f"{unit}: {mb:.0f}" for unit, mb in sizes.items()), aim="< 150 MB")
    caveat = "" if has_task_cgroups else " (no controllers of cgroups v2: with the tasks, whose memory is polled)"
    row(f"the same, CPU{caveat}", f"{sum(shares.values()):.2%} of a core",
        "; ".join(f"{unit}: {share:.2%}" for unit, share in shares.items()), aim="< 1%")


def run(_build: str, rounds: int) -> None:
    measure_commands(rounds)
    measure_containers(rounds)
