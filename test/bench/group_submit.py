"""Durable job submissions to three servers, alternately with Nomad if $NOMAD names its program.

Both get the same service with one instance, which fits nowhere: it is stored and evaluated, and starts nothing.
"""
import contextlib
import json
import os
import subprocess
import tempfile

from cluster import Cluster, wait_until
from nomad import Nomad
from table import median, row

SERVERS, CLIENTS, JOBS = 3, 8, 1000
NOMAD_ATTEMPTS = 4
SESSION_MS = 15000  # the default
MEMORY_MB = 1000000
KEY = {"role": "www-data", "environment": "prod", "name": "j#"}
OUR_JOB = {"description": {"key": KEY, "owner": {"user": "www-data"}, "instanceCount": 1, "taskConfig": {
    "job": KEY, "owner": {"user": "www-data"}, "isService": True,
    "resources": [{"numCpus": 0.01}, {"ramMb": MEMORY_MB}, {"diskMb": 10}],
    "executorConfig": {"name": "CommandExecutor", "data": "true"}}}}
NOMAD_JOB = {"Job": {"ID": "j#", "Type": "service", "TaskGroups": [{
    "Name": "g", "Count": 1, "EphemeralDisk": {"SizeMB": 10},
    "Tasks": [{"Name": "t", "Driver": "raw_exec", "Config": {"command": "/bin/sh", "args": ["-c", "true"]},
               "Resources": {"CPU": 10, "MemoryMB": MEMORY_MB}, "LogConfig": {"MaxFiles": 1, "MaxFileSizeMB": 1}}]}]}}


def post(build, port, path, job, expected, turn):
    argv = [f"{build}/test/bench_post", port, path, json.dumps(job), expected, CLIENTS, turn * JOBS, JOBS]
    return json.loads(subprocess.check_output(list(map(str, argv)), timeout=120))


# Each turn ends by waiting for the work that it has left behind, which must not slow the other side's turn.

def our_turn(build, c, turn):
    figures = post(build, c.leader().http_port, "/api/v1/createJob", OUR_JOB, '"responseCode":"OK"', turn)
    assert c.scheduler.var("task_store_PENDING") == (turn + 1) * JOBS
    wait_until(lambda: all(s.replica()["lag"] == 0 for s in c.followers()), 60, what="the followers catch up")
    return figures


def nomad_attempt(build, nomad, number):
    """None if Nomad has had an election meanwhile, which fails or delays submissions."""
    leader, figures = nomad.leader(), None
    term, n_jobs = leader.term(), len(leader.get("/v1/jobs"))
    try:
        figures = post(build, leader.ports["http"], "/v1/jobs", NOMAD_JOB, '"EvalID":"', number)
    except (subprocess.CalledProcessError, subprocess.TimeoutExpired):
        if nomad.leader().term() == term:
            raise

    wait_until(lambda: leader.get("/v1/evaluations?status=pending&per_page=1") == [], 120, 0.5, "Nomad's evaluations")
    if nomad.leader().term() != term:
        return None
    assert len(leader.get("/v1/jobs")) == n_jobs + JOBS
    return figures


def nomad_turn(build, nomad, turn):
    """Each attempt submits jobs with new names."""
    for attempt in range(NOMAD_ATTEMPTS):
        if figures := nomad_attempt(build, nomad, turn * NOMAD_ATTEMPTS + attempt):
            return figures
        print("  Nomad has lost its leader, so its turn is repeated", flush=True)
    raise RuntimeError(f"Nomad has lost its leader in {NOMAD_ATTEMPTS} turns in a row")


def summary(turns):
    return f"{median([t['per_second'] for t in turns]):,.0f} ({median([t['p99_ms'] for t in turns]):.1f} ms)"


def run(build, rounds):
    program, ours, theirs = os.environ.get("NOMAD"), [], []
    with contextlib.ExitStack() as stack:
        c = stack.enter_context(Cluster(build, simulate=True, schedulers=SERVERS, session_ms=SESSION_MS))
        if program:
            nomad = stack.enter_context(Nomad(program, stack.enter_context(tempfile.TemporaryDirectory()), SERVERS))
            nomad.leader()
        for turn in range(rounds):
            ours.append(our_turn(build, c, turn))
            if program:
                theirs.append(nomad_turn(build, nomad, turn))

    what = f"durable job submissions per second (p99), {SERVERS} servers, {CLIENTS} clients"
    if program:
        version = subprocess.check_output([program, "version"], text=True).splitlines()[0]
        ratio = median([o["per_second"] / t["per_second"] for o, t in zip(ours, theirs, strict=True)])
        row(what, summary(ours), f"{version}: {summary(theirs)}", f"{ratio:.1f}", ">= 15")
    else:
        row(what, summary(ours), "not compared: NOMAD is not set")
    row("the load generator, in its busiest turn", f"{max(t['cpu'] for t in ours + theirs):.2f} cores")
