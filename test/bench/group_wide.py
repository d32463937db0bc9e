"""Every reading subcommand, plan and page, with 30 and with 300 applications of 20 releases, over a slow line."""
import base64
import contextlib
import os
import re
import time
from pathlib import Path

import command_cases as cases
import past
from browser import Browser
from cluster import wait_until
from group_job import settled_rss_kib
from slow_line import SlowLine
from table import median, row
from tree import ROOT

SIZES = [int(n) for n in os.environ.get("WIDE_APPLICATIONS", "30,300").split(",")]
RELEASES, ROUND_TRIP_S, KEPT_BACKUPS, MB = 20, 0.05, 48, 1 << 20
QUIET_S = 1.5  # without a request, after which a page has loaded

JOB = f"/scheduler/{cases.WORDS['WEB']}"
PAGES = {"cluster": "/scheduler", "application": f"/applications/{cases.WORDS['APP']}",
         "agents": "/scheduler?view=agents", "jobs": "/scheduler?view=jobs", "find": "/scheduler?view=find&q=web",
         "submit": "/scheduler?view=submit", "role": f"/scheduler/{past.ROLE}", "secrets": "/scheduler?view=secrets",
         "job": JOB, "instance": f"{JOB}/0", "update": JOB + "/update/{update}", "updates": "/updates",
         "statistics": "/graphview"}


def page_names() -> list[str]:
    """From the table of the web interface. One that PAGES lacks fails the group."""
    table = Path(ROOT, "admin/ui/app.jsx").read_text(encoding="utf-8").partition("const PAGES = {")[2]
    return re.findall(r"^    (\w+):", table.partition("};")[0], re.M)


def measure_state(c: past.HistoryCluster, size: int) -> None:
    memory = settled_rss_kib(c) / 1024
    name = c.call("performBackup")["backupId"]
    plain, compressed = (Path(c.dir, "backups", name + suffix).stat().st_size / MB for suffix in ("", ".zst"))
    row(f"{size} applications: memory; the newest state file; {KEPT_BACKUPS} state files",
        f"{memory:.0f} MB; {plain:.1f} MB; {plain + KEPT_BACKUPS * compressed:.0f} MB",
        aim="30 applications: <= 45 MB; <= 100 MB")


def measure_unchanged_file(build: str) -> None:
    file, text = past.job_file(0), base64.encodebytes(os.urandom(74000)).decode()
    for job in file["jobs"]:
        job["files"] = {"ca.pem": {"text": text}}
    with past.HistoryCluster(build) as c:
        c.add_applications(range(1), 0)
        used = []
        for release in range(RELEASES):
            c.release([file], release)
            if release in (RELEASES // 2 - 1, RELEASES - 1):
                used.append(settled_rss_kib(c) / 1024)
    row(f"five jobs with an unchanged file of 100 KB: memory after {RELEASES // 2} and {RELEASES} releases",
        f"{used[0]:.0f} and {used[1]:.0f} MB")


def measure_command(c: past.HistoryCluster, line: SlowLine, text: str, rounds: int, what: str, aim: str) -> None:
    costs = [cases.run_line(c, line, text) for _ in range(rounds)]
    row(f"{what}: `{text.partition(' =')[0]}`",
        f"{costs[0].round_trips} round trips; {costs[0].bytes / 1024:,.0f} KB; "
        f"CPU of the leader {median([cost.leader_ms for cost in costs]):.0f} ms, "
        f"of the client {median([cost.client_ms for cost in costs]):.0f} ms", aim=aim)


def measure_commands(c: past.HistoryCluster, line: SlowLine, size: int, rounds: int) -> None:
    cases.write_files(c.dir, RELEASES + size)
    what = f"{size} applications"
    for text in cases.lines(cases.READS):
        limit_ms = 250 if text.startswith("aurora_admin check") else 100
        measure_command(c, line, text, rounds, what, f"<= 4 round trips; <= {limit_ms} ms")
    for text in cases.lines(cases.PLANS):
        measure_command(c, line, text, rounds, what, "")
    for text in cases.lines(cases.CHANGES):
        measure_command(c, line, text, 1, what, "")


def load_page(browser: Browser, line: SlowLine, path: str) -> None:
    def is_quiet() -> bool:
        before = line.round_trips
        time.sleep(QUIET_S)
        return bool(line.round_trips - before <= 2)  # some pages poll

    browser.open(path)
    wait_until(is_quiet, what=f"{path} has loaded")
    assert "There is no such page" not in browser.text(), path


def measure_pages(c: past.HistoryCluster, line: SlowLine, size: int) -> None:
    job = {**past.application_key(0), "name": "web"}
    update = c.call("getJobUpdateSummaries", jobUpdateQuery={"jobKey": job})["updateSummaries"][0]["key"]["id"]
    with contextlib.closing(Browser(f"http://127.0.0.1:{line.port}")) as browser:
        load_page(browser, line, PAGES["submit"])  # the browser then has the scripts
        for name in page_names():
            browser.driver.get("about:blank")
            line.round_trips = line.bytes = 0
            before = cases.cpu_ms(c.scheduler.pid)
            load_page(browser, line, PAGES[name].format(update=update))
            row(f"{size} applications: the page `{name}`", f"{line.round_trips} requests; {line.bytes / 1024:,.0f} KB; "
                f"CPU of the leader {cases.cpu_ms(c.scheduler.pid) - before:.0f} ms")


def release_cpu_ms(build: str, jobs: int, rounds: int) -> float:
    """The leader's, for `job run` of a file whose services all change, after 20 such releases."""
    file = past.job_file(0) | {"jobs": [past.service(0, f"job{n}") for n in range(jobs)]}
    with past.HistoryCluster(build) as c, contextlib.closing(SlowLine(c.scheduler.http_port, ROUND_TRIP_S)) as line:
        c.add_applications(range(1), 0)
        for release in range(RELEASES):
            c.release([file], release)
        costs = []
        for release in range(RELEASES, RELEASES + rounds):
            cases.write_file(c.dir, "shop", file, release)
            costs.append(cases.run_line(c, line, "aurora job run shop.json").leader_ms)
    return float(median(costs))


def measure_release(build: str, rounds: int) -> None:
    small, large = release_cpu_ms(build, 5, rounds), release_cpu_ms(build, 50, rounds)
    row("CPU of the leader for a release of 50 jobs", f"{large:.0f} ms", f"5 jobs: {small:.0f} ms",
        f"{large / small:.1f}", "<= 11")


def run(build: str, rounds: int) -> None:
    assert not (missing := cases.unlisted(build)), f"command_cases.py lacks {missing}"
    with past.HistoryCluster(build) as c, contextlib.closing(SlowLine(c.scheduler.http_port, ROUND_TRIP_S)) as line:
        for before, size in zip([0, *SIZES], SIZES, strict=False):
            c.add_applications(range(before, size), RELEASES)
            measure_state(c, size)
            measure_commands(c, line, size, rounds)
            measure_pages(c, line, size)
    measure_release(build, rounds)
    measure_unchanged_file(build)
