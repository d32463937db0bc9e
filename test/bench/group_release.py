"""Submissions, the log, failover and DNS, in turns with the last release. The work is that of their own groups."""
import contextlib
import itertools
import signal
import tempfile
from functools import partial
from pathlib import Path

import baseline
import group_dns
import group_failover
import group_log
import group_submit
from cluster import free_port

NO_LESS, NO_MORE = "at least 1", "at most 1"


def compare_submissions(build: str, rounds: int) -> None:
    with contextlib.ExitStack() as stack:
        options = {"simulate": True, "schedulers": group_submit.SERVERS, "session_ms": group_submit.SESSION_MS}
        clusters = [stack.enter_context(baseline.cluster(build, side, **options)) for side in baseline.sides(build)]
        turns = {c: itertools.count() for c in clusters}
        results = baseline.in_turns(clusters, 2 * rounds, lambda c: group_submit.our_turn(build, c, next(turns[c])))
    baseline.compare("durable job submissions per second", results, lambda t: t["per_second"], "{:,.0f}", NO_LESS)
    baseline.compare("their p99", results, lambda t: t["p99_ms"], "{:.1f} ms", NO_MORE)


def compare_appends(build: str, rounds: int) -> None:
    with contextlib.ExitStack() as stack:
        logs = []
        for side in baseline.sides(build):
            directory = stack.enter_context(tempfile.TemporaryDirectory(dir=build))
            logs.append(stack.enter_context(contextlib.closing(group_log.Log(side, directory, 3))))
        one = baseline.in_turns(logs, 2 * rounds, lambda log: log.turn(1))
        many = baseline.in_turns(logs, 2 * rounds, lambda log: log.turn(64))
    for callers, results in (("1 caller", one), ("64 callers", many)):
        baseline.compare(f"appends/s of 1 KiB, 3 members, {callers}", results, lambda t: t["per_second"], "{:,.0f}",
                         NO_LESS)


def end_leader(group: group_failover.Ours, how: signal.Signals) -> float:
    """Milliseconds until another scheduler has acknowledged a write."""
    old, ms = group.end_leader(how)
    group.restart(old)
    return float(ms)


def compare_failovers(build: str, rounds: int) -> None:
    with contextlib.ExitStack() as stack:
        groups = [group_failover.Ours(build, group_failover.TASKS, side) for side in baseline.sides(build)]
        for group in groups:
            stack.enter_context(group.c)
            group.fill()
        killed = baseline.in_turns(groups, rounds, lambda group: end_leader(group, signal.SIGKILL))
        stopped = baseline.in_turns(groups, rounds, lambda group: end_leader(group, signal.SIGTERM))
    for how, results in (("killed", killed), ("stopped", stopped)):
        baseline.compare(f"leader {how} with {group_failover.TASKS:,} tasks, until a write", results, float,
                         "{:.0f} ms", NO_MORE)


def compare_dns(build: str, rounds: int) -> None:
    with contextlib.ExitStack() as stack:
        ports = []
        for side in baseline.sides(build):
            ports.append(free_port())
            c = stack.enter_context(group_dns.dns_cluster(build, side, ports[-1]))
            group_dns.deploy_jobs(c)
        for kind in group_dns.PREFIXES:
            queries = Path(c.dir, kind)
            queries.write_text("".join(f"{name} {kind}\n" for name in group_dns.names_of(kind)))
            results = baseline.in_turns(ports, rounds, partial(group_dns.queries_per_second, queries=queries))
            baseline.compare(f"DNS {kind} queries/s", results, float, "{:,.0f}", NO_LESS)


def run(build: str, rounds: int) -> None:
    for compare in (compare_submissions, compare_appends, compare_failovers, compare_dns):
        compare(build, rounds)
