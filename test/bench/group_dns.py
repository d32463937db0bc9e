"""DNS beside dnsmasq, which has the same records in its configuration; and /health during a flood of queries."""
import contextlib
import http.client
import json
import re
import subprocess
import time
from pathlib import Path

import baseline
from cluster import Cluster, Process, free_port, wait_until
from dns_client import ask_quickly, dig
from table import median, percentile, row

JOBS, INSTANCES, AGENTS = 100, 3, 50
LARGE_INSTANCES = 4000
SECONDS = 2
PREFIXES = {"A": "", "SRV": "_http._tcp."}


def deploy(c, name, instances):
    job = {"job": f"www/prod/{name}", "command": "true", "instances": instances, "ports": ["http"], "cpus": 0.01,
           "ram": "1 MB", "disk": "1 MB"}
    status, _, body = c.scheduler.request("POST", "/api/v1/applyJob", json.dumps(job))
    assert status == 200, body


def dns_cluster(build, side, port):
    return baseline.cluster(build, side, agents=AGENTS, simulate=True, flags=[f"-dns_port={port}"],
                            master_flags=["--agent-hostname=10.0.0.%d"])


def deploy_jobs(c):
    for i in range(JOBS):
        deploy(c, f"job{i}", INSTANCES)
    c.wait_statuses(["RUNNING"] * JOBS * INSTANCES)


def names_of(kind):
    return [f"{PREFIXES[kind]}job{i}.prod.www.aurora" for i in range(JOBS)]


def start_dnsmasq(c, port):
    lines = ["no-resolv", "no-hosts", "bind-interfaces", "listen-address=127.0.0.1", f"port={port}", "local=/aurora/",
             "local-ttl=2", "keep-in-foreground", "pid-file="]
    addresses = set()
    for task in (t["assignedTask"] for t in c.tasks()):
        name, host = f"{task['task']['job']['name']}.prod.www.aurora", task["slaveHost"]
        target = f"{task['instanceId']}.{name}"
        addresses |= {f"{host} {name}", f"{host} {target}"}
        lines.append(f"srv-host=_http._tcp.{name},{target},{task['assignedPorts']['http']},0,1")
    lines += ["host-record={1},{0}".format(*pair.split()) for pair in sorted(addresses)]
    Path(c.dir, "dnsmasq.conf").write_text("\n".join(lines) + "\n")
    dnsmasq = Process("dnsmasq", ["dnsmasq", f"--conf-file={c.dir}/dnsmasq.conf"], c.dir)
    dnsmasq.spawn()
    return dnsmasq


def dnsperf(port, queries, *options):
    return ["dnsperf", "-s", "127.0.0.1", "-p", str(port), "-d", queries, "-e", *options]


def queries_per_second(port, queries):
    out = subprocess.run(dnsperf(port, queries, "-l", str(SECONDS), "-q", "64"), check=True, text=True,
                         stdout=subprocess.PIPE).stdout
    if not re.search(r"Response codes: +NOERROR \d+ \(100.00%\)\n", out):
        raise RuntimeError(out)
    return float(re.search(r"Queries per second: +([\d.]+)", out)[1])


def health_latencies_ms(c):
    connection, latencies = http.client.HTTPConnection("127.0.0.1", c.scheduler.http_port, timeout=60), []
    end = time.monotonic() + SECONDS
    while (start := time.monotonic()) < end:
        connection.request("GET", "/health")
        connection.getresponse().read()
        latencies.append((time.monotonic() - start) * 1000)
        time.sleep(0.001)
    connection.close()
    return latencies


def compare_throughput(c, ours, theirs, rounds):
    for kind in PREFIXES:
        names = names_of(kind)
        replies = [dig(port, names[0], kind) for port in (ours, theirs)]
        assert sorted(replies[0].answer + replies[0].additional) == sorted(replies[1].answer + replies[1].additional)
        queries = f"{c.dir}/{kind}.queries"
        Path(queries).write_text("".join(f"{name} {kind}\n" for name in names))
        rates = [(queries_per_second(ours, queries), queries_per_second(theirs, queries)) for _ in range(rounds)]
        row(f"DNS {kind} queries/s, {JOBS} jobs of {INSTANCES} instances", f"{median(r[0] for r in rates):.0f}",
            f"dnsmasq {median(r[1] for r in rates):.0f}", f"{median(r[0] / r[1] for r in rates):.2f}", ">= 1.0")


def measure_flood(c, port, rounds):
    """The costliest query: every task of a large job is examined, and few addresses come of it."""
    deploy(c, "large", LARGE_INSTANCES)
    wait_until(lambda: len(c.tasks(jobName="large", statuses=["RUNNING"])) == LARGE_INSTANCES, 300, pause=1)
    Path(c.dir, "large.queries").write_text("large.prod.www.aurora A\n")
    for what, queries in (("small jobs", "A.queries"), (f"a job of {LARGE_INSTANCES} instances", "large.queries")):
        idle, flooded = [], []
        for _ in range(rounds):
            idle += health_latencies_ms(c)
            with subprocess.Popen(dnsperf(port, f"{c.dir}/{queries}", "-l", "60", "-q", "200"),
                                  stdout=subprocess.DEVNULL) as flood:
                flooded += health_latencies_ms(c)
                flood.kill()
        row(f"p99 of /health in a DNS flood for {what}", f"{percentile(flooded, 0.99):.2f} ms",
            f"without {percentile(idle, 0.99):.2f} ms", aim="<= 10 ms")


def measure_group(build, rounds):
    """Heartbeats are sent and received by the loop, so none is later than its longest lag."""
    c, ports = Cluster(build=build, simulate=True, schedulers=3), [free_port() for _ in range(3)]
    for scheduler, port in zip(c.schedulers, ports, strict=True):
        scheduler.argv.append(f"-dns_port={port}")
    with c, contextlib.ExitStack() as floods:
        deploy(c, "job0", INSTANCES)
        c.wait_statuses(["RUNNING"] * INSTANCES)
        Path(c.dir, "queries").write_text("job0.prod.www.aurora A\n")
        leader, lags = c.leader(), []
        for port in ports:
            command = dnsperf(port, f"{c.dir}/queries", "-l", "600", "-q", "200")
            floods.callback(floods.enter_context(subprocess.Popen(command, stdout=subprocess.DEVNULL)).kill)
        for _ in range(2 * SECONDS * rounds):
            time.sleep(0.5)
            lags += [s.var("loop_lag_ms") for s in c.schedulers]
        row("longest delay of a heartbeat while all three schedulers are flooded", f"{max(lags)} ms",
            "the leader has stayed" if leader.leads() else "THE LEADER HAS CHANGED")


def run(build, rounds):
    ours, theirs = free_port(), free_port()
    with dns_cluster(build, build, ours) as c:
        deploy_jobs(c)
        dnsmasq = start_dnsmasq(c, theirs)
        try:
            dnsmasq.wait_ready(lambda: ask_quickly(theirs, "job0.prod.www.aurora")[1])
            compare_throughput(c, ours, theirs, rounds)
        finally:
            dnsmasq.stop()
        measure_flood(c, ours, rounds)
    measure_group(build, rounds)
