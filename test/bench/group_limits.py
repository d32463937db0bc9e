"""The worst event-loop iteration among the requests of test_costs.py, and the memory of reading a million tasks.

$LIMITS_SCALE multiplies the stored collections, and $READ_TASKS sets the number of tasks that are read.
"""
import http.client
import json
import os
import re
import socket
import struct
import time
from pathlib import Path

import collection_pairs
import cost_cases
import costs
from cluster import Cluster, free_port, wait_until
from table import row

SCALE = float(os.environ.get("LIMITS_SCALE", "1"))
READ_TASKS = int(os.environ.get("READ_TASKS", "1000000"))
COLLECTIONS = {"roles": 10000, "quotas": 10000, "jobs": 100000, "cron jobs": 100000, "updates": 10000, "agents": 100000,
               "pending tasks": 1000000, "running tasks": 100000, "instances": 50000, "large configs": 100}
PAIRED_VOLUMES = 5000
COLLECTION_MEMORY_MB = 2048
MB = 1 << 20
BINARY = "application/vnd.apache.thrift.binary"
BINARY_CALL = struct.pack(">Ii14sibhbhi3sbb", 0x80010001, 14, b"getTasksStatus", 0, 12, 1, 11, 14, 3, b"www", 0, 0)
JSON_CALL = json.dumps({"query": {"role": "www"}})
HTTP_READS = {
    "/api/v1": ("/api/v1/getTasksStatus", JSON_CALL, {}),
    "/api/v1 with gzip": ("/api/v1/getTasksStatus", JSON_CALL, {"Accept-Encoding": "gzip"}),
    "/apibeta": ("/apibeta/getTasksStatus", JSON_CALL, {}),
    "TJSON": ("/api", '[1,"getTasksStatus",1,0,{"1":{"rec":{"14":{"str":"www"}}}}]', {}),
    "TBinary": ("/api", BINARY_CALL, {"Content-Type": BINARY, "Accept": BINARY}),
}


def report_worst(what, measured):
    ranked = sorted(((cost.worst_cpu_ns / 1e6, name) for name, cost in measured.items()), reverse=True)
    row(f"worst iteration, {what} ({len(ranked)} cases)", f"{ranked[0][0]:.1f} ms CPU: {ranked[0][1]}",
        "next: " + "; ".join(f"{ms:.1f} ms, {name}" for ms, name in ranked[1:3]), "", "<= 20 ms")


def run(build, _rounds):
    measured = {}
    for method in costs.with_arguments():
        with costs.MeteredCluster(build, agents=500) as c:
            wait_until(lambda: c.scheduler.var("outstanding_offers") == 500, 60, 0.01)
            for dimension in cost_cases.dimensions(cost_cases.METHODS[method]):
                for n in costs.sizes(dimension):
                    c.measure_call(method, dimension, n)
            measured.update(c.costs)
    report_worst("fields of methods", measured)

    with costs.MeteredCluster(build) as c:
        list(c.measure_parameters())
        report_worst("parameters of pages", c.costs)
    run_env_files(build)


def run_env_files(build):
    """The most processes, entries of `env_file` and secret variables, from a secret with the most lines."""
    variables = "".join(f"V{i}=\n" for i in range(200))
    values = {"one variable": "A=\n" * 5461, "200 variables": variables + "V0=\n" * ((16384 - len(variables)) // 4)}
    process = {"command": "true", "cpus": 0.01, "ram": 32, "env_file": [{"secret": "file"}] * 16}
    job = {"job": "www/prod/files", "instances": 100, **process, "sidecars": {f"s{i}": process for i in range(8)}}
    measured = {}
    for name, value in values.items():
        with costs.MeteredCluster(build) as c:
            c.call_all([("setSecret", {"role": "www", "name": "file", "value": value})])
            with c.measure(name):
                c.call_all([("applyJob", job)])
                wait_until(lambda: c.scheduler.var("task_store_RUNNING") == job["instances"], 120, 0.2)
            measured.update(c.costs)
    report_worst("launches with env_file", measured)


def run_collections(build, _rounds):
    for kind, size in COLLECTIONS.items():
        n = int(size * SCALE)
        measured = costs.measure_collection(build, kind, n, COLLECTION_MEMORY_MB)
        report_worst(f"{n:,} {kind}", measured)
        if kind == "roles":
            many, few = (m["removing"].cpu_ns / 1e6 for m in (measured, costs.measure_collection(build, kind, n // 10)))
            row(f"removing {n:,} roles", f"{many:.0f} ms CPU", f"a tenth: {few:.0f} ms", f"{many / few:.1f}", "10")
    run_pairs(build)


def run_pairs(build):
    n = min(int(PAIRED_VOLUMES * SCALE), PAIRED_VOLUMES) // 500 * 500 or 500
    for other in (*collection_pairs.PAIRS, collection_pairs.ONE_JOB):
        large, small = (collection_pairs.measure(build, other, size, COLLECTION_MEMORY_MB) for size in (n, n // 10))
        report_worst(f"{n:,} volumes and {other}", large)
        for phase in large:
            many, few = large[phase].cpu_ns / 1e6, small[phase].cpu_ns / 1e6
            row(f"{n:,} volumes and {other}: {phase}", f"{many:.0f} ms CPU", f"a tenth: {few:.0f} ms",
                f"{many / few:.1f}", "<= 15")


def count_bytes(stream):
    return sum(map(len, iter(lambda: stream.read(MB), b"")))


def read_over_http(port, path, body, headers):
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=300)
    connection.request("POST", path, body, headers)
    return count_bytes(connection.getresponse())


def read_over_socket(port, message):
    with socket.create_connection(("127.0.0.1", port), 300) as sock, sock.makefile("rb") as stream:
        sock.sendall(message)
        sock.shutdown(socket.SHUT_WR)
        return count_bytes(stream)


def report_read(scheduler, name, read, *args):
    proc = Path(f"/proc/{scheduler.pid}")

    def peak_mb():
        return int(re.search(r"VmHWM:\s+(\d+)", (proc / "status").read_text())[1]) / 1024
    (proc / "clear_refs").write_text("5")  # resets the peak to the present size
    before, began = peak_mb(), time.monotonic()
    size = read(*args)
    assert size > 10 * READ_TASKS, f"{name}: only {size} bytes"
    row(f"extra memory of reading {READ_TASKS:,} tasks, {name}", f"{peak_mb() - before:.0f} MB",
        f"response: {size / MB:.0f} MB in {time.monotonic() - began:.1f} s", "", "< 64 MB")


def run_reads(build, _rounds):
    port = free_port()
    flags = [f"-thrift_port={port}", f"-max_tasks_per_job={READ_TASKS}", "-dlog_snapshot_min_size=1000GB"]
    with Cluster(build, simulate=True, flags=flags) as c:
        for i in range(20):
            description = cost_cases.job(costs.key(f"job{i}"), READ_TASKS // 20, resources=costs.UNPLACEABLE)
            assert c.rpc("createJob", description=description)["responseCode"] == "OK"
        s = c.scheduler
        for name, request in HTTP_READS.items():
            report_read(s, name, read_over_http, s.http_port, *request)
        report_read(s, "unframed Thrift", read_over_socket, port, BINARY_CALL)
        report_read(s, "framed Thrift", read_over_socket, port, struct.pack(">i", len(BINARY_CALL)) + BINARY_CALL)
