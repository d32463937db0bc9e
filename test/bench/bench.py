"""The figures of `make bench`, each beside the limit of the same machine in the same run: kinds are interleaved, so that all meet
the same background load, and ratios are what to compare. How to read them: docs/bench.md.
"""
import argparse
import os
import signal
import sys
import time
import traceback

sys.path[:0] = [os.path.join(os.path.dirname(__file__), "..", name) for name in ("lib", "e2e")]
import baseline  # noqa: E402
import failover_faults  # noqa: E402
import group_addresses  # noqa: E402
import group_aurora  # noqa: E402
import group_configs  # noqa: E402
import group_core  # noqa: E402
import group_deploy  # noqa: E402
import group_destroy  # noqa: E402
import group_dns  # noqa: E402
import group_edge  # noqa: E402
import group_everyday  # noqa: E402
import group_failover  # noqa: E402
import group_http  # noqa: E402
import group_job  # noqa: E402
import group_limits  # noqa: E402
import group_log  # noqa: E402
import group_offsite  # noqa: E402
import group_output  # noqa: E402
import group_placement  # noqa: E402
import group_release  # noqa: E402
import group_resize  # noqa: E402
import group_server  # noqa: E402
import group_sizes  # noqa: E402
import group_start  # noqa: E402
import group_submit  # noqa: E402
import group_transfer  # noqa: E402
import group_usage  # noqa: E402
import group_waits  # noqa: E402
import group_wide  # noqa: E402
import group_work  # noqa: E402
from table import print_table  # noqa: E402

GROUPS = {"core": group_core.run, "log": group_log.run, "http": group_http.run, "job": group_job.run, "idle": group_job.run_idle,
          "failover": group_failover.run, "aurora": group_aurora.run, "placement": group_placement.run,
          "policies": group_placement.run_policies, "jobs": group_placement.run_jobs, "start": group_start.run,
          "spread": group_placement.run_spread, "launch": group_placement.run_launch, "submit": group_submit.run,
          "configs": group_configs.run, "edge": group_edge.run, "destroy": group_destroy.run,
          "sizes": group_sizes.run, "resize": group_resize.run, "dns": group_dns.run, "addresses": group_addresses.run,
          "release": group_release.run,
          "next": group_everyday.run_next, "many": group_everyday.run_many, "update": group_everyday.run_update,
          "limits": group_limits.run, "collections": group_limits.run_collections, "reads": group_limits.run_reads,
          "offsite": group_offsite.run, "server": group_server.run, "usage": group_usage.run,
          "output": group_output.run, "transfer": group_transfer.run, "waits": group_waits.run, "work": group_work.run,
          "wide": group_wide.run, "deploy": group_deploy.run}
PARTS = {"lagging": failover_faults.lagging_rows}  # rows of a group that can also be measured alone
WITH_BASELINE = {"configs", "spread", "launch", "start", "release", "next", "many", "update", "waits"}
GROUP_S = 3600 if {"AURORA_JMH", "MESOS_BIN"} & set(os.environ) else 720  # no group takes longer, whatever hangs
# `work` may get little CPU time, and limits its virtual time instead. `wide` first makes 6,000 releases.
# `deploy` waits for default watches.
OWN_LIMIT_S = {"work": 0, "wide": 2400, "deploy": 1800}


def on_alarm(*_):
    raise TimeoutError("the group has not ended within its time limit")


def run_group(name, build, rounds):
    """Whether it came to its end. What it had started is stopped, and what it had measured stays in the table."""
    print(f"{name}:", flush=True)
    began = time.monotonic()
    signal.alarm(OWN_LIMIT_S.get(name, GROUP_S))
    try:
        (GROUPS | PARTS)[name](build, rounds)
        return True
    except Exception:  # pylint: disable=broad-except
        traceback.print_exc()
        return False
    finally:
        signal.alarm(0)
        print(f"  ({name}: {time.monotonic() - began:.0f} s)", flush=True)


def main():
    ap = argparse.ArgumentParser(description=__doc__.split("\n", maxsplit=1)[0])
    ap.add_argument("--build", required=True)
    ap.add_argument("--rounds", type=int, default=5)
    ap.add_argument("--only", default="", help="groups, with commas between: " + ", ".join(GROUPS | PARTS))
    a = ap.parse_args()
    names = a.only.split(",") if a.only else list(GROUPS)
    for n in names:
        if n not in GROUPS | PARTS:
            ap.error(f"no group {n}")
    if WITH_BASELINE.intersection(names) and baseline.name():
        baseline.build()  # outside the time limit of a group
    signal.signal(signal.SIGALRM, on_alarm)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    failed = [n for n in names if not run_group(n, os.path.abspath(a.build), a.rounds)]
    print_table()
    if failed:
        sys.exit("failed: " + ", ".join(failed))


if __name__ == "__main__":
    main()
