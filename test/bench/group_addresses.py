"""The addresses of jobs: a query between two containers, and the time until a large table has changed. Needs root."""
import os
import socket
import subprocess
import sys
import time
from typing import Any

from address_machine import AddressMachine, in_network_of, job
from engines import BUSYBOX, Engine
from table import median, row

JOBS, QUERIES, PORT, HOST_PORT, ADDRESS = 1000, 20000, 6379, 31000, "198.19.200.1"
ENVIRONMENTS = 200


def query_us(client_pid: int, addresses: list[str]) -> list[float]:
    """The median of Redis's round trips at each address. They take turns, so that all meet the same load and cores."""
    connections = in_network_of(client_pid, lambda: [socket.create_connection((a, PORT), 10) for a in addresses])
    times: list[list[float]] = [[] for _ in addresses]
    for _ in range(QUERIES):
        for s, own in zip(connections, times, strict=True):
            began = time.perf_counter()
            s.sendall(b"PING\r\n")
            assert s.recv(100) == b"+PONG\r\n"
            own.append(time.perf_counter() - began)
    for s in connections:
        s.close()
    return [median(own) * 1e6 for own in times]


def numbered_job(i: int, shifts: list[int]) -> dict[str, Any]:
    """It has an instance for each shift, whose host port depends on it."""
    return job(f"job{i}", f"198.19.{1 + i // 250}.{1 + i % 250}",
               *((f"10.0.{k}.{1 + i % 50}", "tcp", 80, 31001 + (i + shift) % 999) for k, shift in enumerate(shifts)))


def change_s(machine: AddressMachine, jobs: list[dict[str, Any]], **fields: Any) -> float:
    """From the scheduler's response until the state is applied and stored."""
    path = machine.state / "state.json"
    old, began = path.stat().st_ino, time.perf_counter()
    machine.feed.set(jobs, **fields)
    while path.stat().st_ino == old:
        assert time.perf_counter() - began < 60, machine.process.log
        time.sleep(0.005)
    return time.perf_counter() - began


def change_of_all_s(machine: AddressMachine, shift: int) -> float:
    jobs = [numbered_job(i, [shift] * 3) for i in range(JOBS)]
    return change_s(machine, [*jobs, job("redis", ADDRESS, ("127.0.0.1", "tcp", PORT, HOST_PORT))])


def moves_s(machine: AddressMachine, rounds: int) -> list[float]:
    """All jobs allow their one role, which has many closed environments. Each time, one task gets another port."""
    jobs = [numbered_job(i, [0] * 3) | {"job": f"shop/env{i % ENVIRONMENTS}/job{i}", "allow": ["shop/*"]}
            for i in range(JOBS)]
    change_s(machine, jobs, isClosed=True)
    times = []
    for i in range(rounds):
        jobs[i]["endpoints"] = numbered_job(i, [1, 0, 0])["endpoints"]
        times.append(change_s(machine, jobs, isClosed=True))

    rules = subprocess.check_output(["nft", "--terse", "list", "table", "ip", "aurora-addresses"], text=True)
    assert rules.count("chain from-") == ENVIRONMENTS
    return times


def measure(build: str, rounds: int, engine: Engine) -> list[float]:
    for name, options in ("server", [f"-p127.0.0.1:{HOST_PORT}:{PORT}"]), ("client", []):
        engine.run("run", "-d", f"--name={name}", *options, BUSYBOX, "sleep", "9999")
    server, client = (int(engine.run("inspect", "-f", "{{.State.Pid}}", name)) for name in ("server", "client"))
    direct = engine.run("inspect", "-f", "{{.NetworkSettings.IPAddress}}", "server").strip()

    machine = AddressMachine(build)
    redis = subprocess.Popen(["nsenter", f"--net=/proc/{server}/ns/net", "redis-server", "--protected-mode", "no",
                              "--save", ""], stdout=subprocess.DEVNULL)
    try:
        machine.apply()
        changes = [change_of_all_s(machine, shift) for shift in range(rounds + 1)]
        pairs = [query_us(client, [ADDRESS, direct]) for _ in range(rounds)]
        moves = moves_s(machine, rounds)
    finally:
        redis.kill()
        redis.wait()
        machine.close()
    return [median([ours for ours, _ in pairs]), median([theirs for _, theirs in pairs]), max(changes), max(moves)]


def run(build: str, rounds: int) -> None:
    """In another process, because an engine moves its process into new namespaces."""
    if os.geteuid() != 0:
        row("a query by name between containers", "needs root")
        return
    output = subprocess.check_output([sys.executable, __file__, build, str(rounds)], text=True,
                                     env=os.environ | {"PYTHONPATH": os.pathsep.join(sys.path)})
    ours, direct, change, move = map(float, output.split())
    row("a query by name between containers", f"{ours:.1f} µs", f"straight over the bridge {direct:.1f} µs",
        f"{ours / direct:.2f}", "<= 1.25")
    row(f"slowest change of all instances of {JOBS} jobs with addresses", f"{change:.2f} s", aim="<= 1 s")
    row(f"slowest move of one task among {JOBS} jobs in {ENVIRONMENTS} closed environments", f"{move:.2f} s",
        aim="< 0.5 s")


if __name__ == "__main__":
    docker = Engine("docker").start()
    try:
        print(*measure(os.path.abspath(sys.argv[1]), int(sys.argv[2]), docker))
    finally:
        docker.stop()
