"""An edge with 1,000 hosts beside HAProxy with one hand-written backend, and beside Traefik if $TRAEFIK names its
program; how soon it applies a change; uploads."""
import contextlib
import json
import os
import socket
import subprocess
import threading
import time
import urllib.request
from pathlib import Path
from typing import NamedTuple

from cluster import Cluster, Process, free_port, wait_until
from edges import Edge, web_job
from group_http import wrk
from group_output import cpu_seconds
from slow_line import SlowLine
from table import get, median, row, spread

HOSTS, BUSY_HOSTS = 1000, 100
SECONDS, CHANGES = 2, 10
UPLOAD_MB, ROUND_TRIP_MS = 20, 50
PORTS = "31000-32099"

DEFAULTS = """
global
  maxconn 1000
defaults
  mode http
  timeout connect 2s
  timeout client 1m
  timeout server 1m
"""
SERVICE = "  http-request return status 200 content-type text/plain string hello\n"
SAME_WORK = """\
  retry-on conn-failure empty-response
  option redispatch 1
  http-request disable-l7-retry unless METH_GET
  http-request del-header x-forwarded- -m beg
  http-request del-header x_forwarded_ -m beg
  http-request del-header forwarded
  http-request del-header x-real-ip
  http-request del-header proxy
  http-request add-header X-Forwarded-Proto http
  option forwardfor
  http-request set-var(txn.host) req.fhdr(host)
  log ring@access format raw local0
  log-format "%ci [%tr] %{+Q,+E}[var(txn.host)] %HM %HPO %ST %B %Ta %si:%sp %ts"
ring access
  format raw
  size 4194304
  timeout connect 5s
  timeout server 1h
  server log unix@"""
REQUESTS = f"""
local all, at = {{}}, 0
function init() for i = 1, {BUSY_HOSTS} do all[i] = wrk.format("GET", "/", {{Host = "host" .. i .. ".test"}}) end end
function request() at = at % #all + 1; return all[at] end
"""


class Proxy(NamedTuple):
    port: int
    pid: int


def deploy(c, name, numbers):
    routes = [{"host": f"host{n}.test", "certificate": "none"} for n in numbers]
    response = c.rpc("applyJob", job=f"www/prod/{name}", command="true", ports=["http"], routes=routes, cpus=0.01,
                     ram="1 MB", disk="1 MB")
    assert response["responseCode"] == "OK", response


def ports_of(c, **query):
    return [task["assignedTask"]["assignedPorts"]["http"] for task in c.tasks(**query)]


def start_haproxy(stack, c, name, ports, rules):
    config = Path(c.dir, f"{name}.cfg")
    config.write_text(f"{DEFAULTS}listen web\n" + "".join(f"  bind 127.0.0.1:{port}\n" for port in ports) + rules)
    haproxy = Process(name, ["/usr/sbin/haproxy", "-f", str(config)], c.dir)
    haproxy.spawn()
    stack.callback(haproxy.kill9)
    haproxy.wait_ready(lambda: get(ports[0], "/") == b"hello")
    return Proxy(ports[0], haproxy.popen.pid)


def start_traefik(stack: contextlib.ExitStack, c: Cluster, program: str) -> Proxy:
    """With the edge's hosts and backends, a buffered access log, and retries. It contacts nobody else."""
    def service(job: str) -> dict[str, object]:
        return {"loadBalancer": {"servers": [{"url": f"http://127.0.0.1:{ports[job]}"}]}}

    ports = {t["assignedTask"]["task"]["job"]["name"]: t["assignedTask"]["assignedPorts"]["http"] for t in c.tasks()}
    routers = {f"host{n}": {"rule": f"Host(`host{n}.test`)", "service": "busy" if n <= BUSY_HOSTS else f"job{n}",
                            "middlewares": ["retry"]} for n in range(1, HOSTS + 1)}
    routes, port = Path(c.dir, "routes.yaml"), free_port()
    routes.write_text(json.dumps({"http": {"routers": routers, "services": {job: service(job) for job in ports},
                                           "middlewares": {"retry": {"retry": {"attempts": 3}}}}}))
    traefik = Process("traefik", [program, "--global.checkNewVersion=false", "--global.sendAnonymousUsage=false",
                                  f"--entryPoints.web.address=127.0.0.1:{port}", f"--providers.file.filename={routes}",
                                  f"--accessLog.filePath={c.dir}/traefik.access", "--accessLog.bufferingSize=100"],
                      c.dir)
    traefik.spawn()
    stack.callback(traefik.kill9)
    request = urllib.request.Request(f"http://127.0.0.1:{port}/", headers={"Host": f"host{HOSTS}.test"})
    traefik.wait_ready(lambda: urllib.request.urlopen(request, timeout=60).read() == b"hello")
    return Proxy(port, traefik.popen.pid)


def processes_of(pid: int) -> list[int]:
    """With all descendants."""
    children = [int(n) for path in Path(f"/proc/{pid}/task").glob("*/children") for n in path.read_text().split()]
    return [pid, *(n for child in children for n in processes_of(child))]


def load(proxy: Proxy, script: str) -> tuple[float, float]:
    """Requests per second, and the proxy's CPU time for each, in microseconds."""
    processes = processes_of(proxy.pid)
    before = sum(map(cpu_seconds, processes))
    rate = wrk(f"http://127.0.0.1:{proxy.port}/", SECONDS, f"--script={script}")[0]
    return rate, (sum(map(cpu_seconds, processes)) - before) * 1e6 / (rate * SECONDS)


def store_log(listener, path):
    """In batches, as the edge does."""
    with listener, listener.accept()[0] as lines, open(path, "wb") as f:
        while batch := lines.recv(1 << 18):
            f.write(batch)
            time.sleep(0.02)


def compare_rates(stack, c, edge, rounds):
    listener = socket.create_server(f"{c.dir}/log.sock", family=socket.AF_UNIX)
    threading.Thread(target=store_log, args=(listener, f"{c.dir}/same.access"), daemon=True).start()
    server = f"  server web 127.0.0.1:{ports_of(c, jobName='busy')[0]}\n"
    same = start_haproxy(stack, c, "same", [free_port()], f"{server}{SAME_WORK}{c.dir}/log.sock\n")
    bare = start_haproxy(stack, c, "bare", [free_port()], server)

    others = [(same, "HAProxy with one backend", ">= 0.9"), (bare, "HAProxy without log, headers and retries", "")]
    if os.environ.get("TRAEFIK"):
        others.append((start_traefik(stack, c, os.environ["TRAEFIK"]), "Traefik with the same hosts", ""))

    Path(c.dir, "requests.lua").write_text(REQUESTS)
    ours = Proxy(edge.http_port, edge.popen.pid)
    results = {proxy: [] for proxy in (ours, *(other for other, _, _ in others))}
    for i in range(rounds):
        for proxy in reversed(results) if i % 2 else results:
            results[proxy].append(load(proxy, f"{c.dir}/requests.lua"))
    assert os.path.getsize(f"{c.dir}/same.access") and os.path.getsize(edge.state / "access.log")

    for proxy, name, aim in others:
        rates, costs = ([(a[i], b[i]) for a, b in zip(results[ours], results[proxy], strict=True)] for i in (0, 1))
        for what, pairs, goal in ((f"requests/s through an edge with {HOSTS} hosts", rates, aim),
                                  ("its CPU time for each, in µs", costs, "")):
            row(what, f"{median(a for a, _ in pairs):.0f}", f"{name} {median(b for _, b in pairs):.0f}",
                f"{median(a / b for a, b in pairs):.2f}", goal)


def ms_until(edge, number, status, began):
    wait_until(lambda: edge.get(f"host{number}.test").status == status, pause=0.005, what=f"the status {status}")
    return (time.monotonic() - began) * 1000


def measure_changes(c, edge, numbers):
    added, left = [], []
    for n in numbers:
        began = time.monotonic()
        deploy(c, f"job{n}", [n, HOSTS + n])
        added.append(ms_until(edge, HOSTS + n, 200, began))

        began = time.monotonic()
        c.rpc("stopJob", job={"role": "www", "environment": "prod", "name": f"job{n}"})
        left.append(ms_until(edge, n, 503, began))
    for what, times in (("serves a new host", added), ("drops a stopped instance", left)):
        row(f"until that edge {what}: median / p90 / worst", spread(times), aim="<= 1000 ms")


def compare_uploads(build, rounds):
    """Over a line that only delays, so HTTP/1.1 is as fast as the relay."""
    with contextlib.ExitStack() as stack:
        c = stack.enter_context(Cluster(build=build, master_flags=["--agent-hostname=127.0.0.1"]))
        edge = stack.enter_context(Edge(c.dir, [f"http://127.0.0.1:{c.scheduler.http_port}"], build=build))
        c.rpc("applyJob", request={"file": json.dumps(web_job("www/prod/web", ["upload.test"]))})
        edge.wait_for("upload.test", 301)
        wait_until(lambda: c.tasks(statuses=["RUNNING"]), what="the service runs")
        line = stack.enter_context(contextlib.closing(SlowLine(edge.https_port, ROUND_TRIP_MS / 1000)))
        Path(c.dir, "upload").write_bytes(bytes(UPLOAD_MB * 1000 * 1000))

        def mb_per_second(version):
            seconds = subprocess.check_output(
                ["curl", "-fsSk", f"--http{version}", "--noproxy", "*", "--connect-to", f"::127.0.0.1:{line.port}",
                 "-H", "Expect:", "--data-binary", f"@{c.dir}/upload", "-o", os.devnull, "-w", "%{time_total}",
                 "https://upload.test/"])
            return UPLOAD_MB / float(seconds)

        pairs = [(mb_per_second("2"), mb_per_second("1.1")) for _ in range(rounds)]
    row(f"MB/s of an upload by HTTP/2, with a round trip of {ROUND_TRIP_MS} ms", f"{median(a for a, _ in pairs):.1f}",
        f"HTTP/1.1 {median(b for _, b in pairs):.1f}", f"{median(a / b for a, b in pairs):.2f}", ">= 0.5, or 10 MB/s")


def run(build, rounds):
    with contextlib.ExitStack() as stack:
        c = stack.enter_context(Cluster(build=build, simulate=True, master_flags=["--agent-hostname=127.0.0.1"],
                                        agent_resources=f"cpus:1000;mem:1000000;disk:1000000;ports:[{PORTS}]"))
        others = range(BUSY_HOSTS + 1, HOSTS + 1)
        deploy(c, "busy", range(1, BUSY_HOSTS + 1))
        for n in others:
            deploy(c, f"job{n}", [n])
        wait_until(lambda: c.scheduler.var("task_store_RUNNING") == len(others) + 1, pause=0.2, what="all tasks run")

        # The tasks are simulated, so one more HAProxy responds on their ports. The edge keeps probing closed ones.
        start_haproxy(stack, c, "service", ports_of(c), SERVICE)
        edge = stack.enter_context(Edge(c.dir, [f"http://127.0.0.1:{c.scheduler.http_port}"], build=build))
        assert edge.ask("show map http.map").count(".test/") == HOSTS
        compare_rates(stack, c, edge, rounds)
        measure_changes(c, edge, others[:CHANGES])
    compare_uploads(build, rounds)
