"""Reading commands make as few calls for many jobs as for one, and history costs little space.

`make bench ONLY=wide` measures the same commands on a large cluster.
"""
import contextlib
import json
import re
import subprocess
import unittest
from pathlib import Path
from typing import Any

import command_cases as cases
import past
from slow_line import SlowLine

TIER = "ci"

APPLICATIONS, RELEASES, JOBS = 3, 6, 15
WEB = {**past.application_key(0), "name": "web"}
# They poll the leader's survey of the agents, and then read one list for each subject.
MOST_ROUND_TRIPS = {"aurora_admin check": 9, "aurora_admin check --rollback-to 0.11.0": 9,
                    "aurora_admin check --rollback-to java =1": 12}


def without_ages(status: dict[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in status.items() if name != "steadyMs"}


class Wide(unittest.TestCase):
    c: past.HistoryCluster
    line: SlowLine

    @classmethod
    def setUpClass(cls) -> None:
        cls.c = cls.enterClassContext(past.HistoryCluster())
        cls.c.add_applications(range(APPLICATIONS), RELEASES)
        cls.line = cls.enterClassContext(contextlib.closing(SlowLine(cls.c.scheduler.http_port, 0)))
        cases.write_files(cls.c.dir, RELEASES)

    def run_line(self, text: str) -> cases.Cost:
        return cases.run_line(self.c, self.line, text)

    def test_every_subcommand_is_in_a_table(self) -> None:
        self.assertEqual(cases.unlisted(self.c.build), [])

    def test_a_read_makes_four_round_trips_at_most(self) -> None:
        for text in cases.lines(cases.READS):
            with self.subTest(text):
                self.assertLessEqual(self.run_line(text).round_trips, MOST_ROUND_TRIPS.get(text, 4))

    def test_every_plan_runs(self) -> None:
        trips = {text: self.run_line(text).round_trips for text in cases.lines(cases.PLANS)}
        self.assertEqual(trips["aurora job plan shop.json"], 3 + JOBS // APPLICATIONS)

    def test_a_report_has_what_the_calls_for_one_job_have(self) -> None:
        def by_id(tasks: list[dict[str, Any]]) -> dict[str, Any]:
            return {task["assignedTask"]["taskId"]: task for task in tasks}

        jobs = [{**WEB, "name": "unknown"}, WEB]
        unknown, web = self.c.call("getJobReports", jobs=jobs, tasks="ALL")["reports"]
        self.assertEqual(unknown, {})
        self.assertEqual(without_ages(web["status"]), without_ages(self.c.call("getJobStatus", job=WEB)))
        tasks = self.c.call("getTasksWithoutConfigs", query={"jobKeys": [WEB]})["tasks"]
        self.assertEqual(by_id(web["tasks"]), by_id(tasks))

        latest = self.c.call("getJobReports", jobs=jobs, tasks="LATEST")["reports"][1]
        newest = sorted(tasks, key=lambda task: task["taskEvents"][-1]["timestamp"])[-4:]
        self.assertEqual(by_id(latest["tasks"]).keys(), by_id(newest).keys())
        self.assertEqual(latest["omittedTasks"], len(tasks) - 4)
        self.assertEqual(list(self.c.call("getJobReports", jobs=jobs)["reports"][1]), ["status"])
        self.assertEqual(self.c.rpc("getJobReports", jobs=[{"role": "www"}])["responseCode"], "INVALID_REQUEST")

    def test_the_status_of_a_role_shows_each_job_as_its_own_does(self) -> None:
        def job_of(text: str) -> Any:
            job = next(job for job in json.loads(self.run_line(text).output) if job["job"].endswith("staging0/web"))
            return job | {"status": without_ages(job["status"])}

        self.assertEqual(job_of("aurora job status ROLE --json"), job_of("aurora job status WEB --json"))
        ended = [len(job["inactive"]) for job in json.loads(self.run_line("aurora job status ROLE --json").output)]
        text = self.run_line("aurora job status ROLE").output
        shown = re.findall(r"^Inactive tasks \((\d+)\): the newest", text, re.M)
        self.assertEqual(([int(n) for n in shown], len(ended)), (ended, APPLICATIONS * len(past.SERVICES)))
        self.assertEqual(len(json.loads(self.run_line("aurora job list --long --json").output)), JOBS)
        self.assertEqual(len(json.loads(self.run_line("aurora cron list --json").output)), APPLICATIONS)

    def test_one_job_can_be_read_without_its_role(self) -> None:
        summaries = self.c.call("getJobSummary", role=past.ROLE)["summaries"]
        self.assertEqual(self.c.call("getJobSummary", job=WEB)["summaries"],
                         [summary for summary in summaries if summary["job"]["key"] == WEB])
        self.assertEqual(self.c.call("getJobs", job={**WEB, "name": "unknown"})["configs"], [])
        applications = self.c.call("listApplications", job=WEB)["applications"]
        self.assertEqual([application["key"] for application in applications], [past.application_key(0)])
        self.assertEqual(self.c.call("listApplications", job={**WEB, "name": "unknown"})["applications"], [])
        configs = self.c.call("getJobs", withoutConfigs=True)["configs"]
        self.assertEqual(["taskConfig" in config for config in configs], [False] * JOBS)

    def test_an_application_has_the_changes_of_its_releases(self) -> None:
        key = past.application_key(0)
        releases = [self.c.call("getRelease", application=key, number=number, withChanges=True)["release"]
                    for number in range(RELEASES, 0, -1)]
        self.assertEqual(self.c.call("getApplication", application=key, withChanges=True)["releases"], releases)
        self.assertEqual([change["field"] for change in releases[0]["jobs"][0]["changes"]], ["env.BUILD"])

    def test_the_compressed_state_file_is_small_and_whole(self) -> None:
        name = self.c.call("performBackup")["backupId"]
        plain, compressed = (Path(self.c.dir, "backups", name + suffix) for suffix in ("", ".zst"))
        self.assertLess(compressed.stat().st_size * 20, plain.stat().st_size)
        self.assertEqual(subprocess.check_output(["zstd", "-dc", compressed]), plain.read_bytes())

        plain.unlink()
        self.assertEqual(self.c.call("listBackups")["backups"], [name])
        self.c.call("stageRecovery", backupId=name)
        self.assertEqual(len(self.c.call("queryRecovery", query={})["tasks"]), len(self.c.tasks(role=past.ROLE)))


if __name__ == "__main__":
    unittest.main()
