"""Every attempted change has one audit line, with the fields and limits that docs/security.md lists."""
import json
import pathlib
import re
import unittest

from cluster import Cluster, wait_until
from secured import DEADLINE_S, job, login, require_logins, usual_arguments

KEY = job("a")["key"]


class AuditTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.c = Cluster(simulate=True, start=False)
        cls.addClassCleanup(cls.c.close)
        cls.file = pathlib.Path(cls.c.dir, "audit.log")
        require_logins(cls.c, f"-audit_log={cls.file}", "-trusted_proxies=10.0.0.5")
        cls.c.start()
        cls.methods = json.loads(cls.c.scheduler.get("/api/v1"))

    def lines_of(self, *requests, headers=None):
        """The lines that these pairs of path and arguments add."""
        s, start = self.c.scheduler, self.file.stat().st_size
        for path, args in requests:
            body = None if args is None else json.dumps(args)
            s.request("POST" if body else "GET", path, body, headers or login("root"))
        s.request("POST", "/logconfig", "the-end")
        wait_until(lambda: self.file.read_text()[start:].endswith("detail=the-end\n"), DEADLINE_S, pause=0.005)
        return self.file.read_text()[start:].splitlines()[:-1]

    def line_of(self, method, **args):
        line, = self.lines_of((f"/api/v1/{method}", args))
        return line

    def test_format_and_a_forwarded_address_from_a_stranger(self):
        lines = self.lines_of(("/api/v1/killTasks", {"job": KEY, "instances": [0, 2]}),
                              headers=login("root") | {"X-Forwarded-For": "192.0.2.1"})
        self.assertRegex("\n".join(lines), r"^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z user=root address=127\.0\.0\.1 "
                                           r'method=killTasks job=www/prod/a outcome=OK detail=".*" instances=0,2$')

    def test_every_change_is_recorded_however_it_ends(self):
        reads = {"listBackups", "listReplicas", "queryRecovery", "compareRecovery", "maintenanceStatus", "listTokens",
                 "reportTraffic", "getEdgeState", "getEdgeCertificates", "getRestore", "listVolumeBackups",
                 "getAddressState"}
        changes = [m["name"] for m in self.methods if m.get("permission") and m["name"] not in reads]
        for user, path in (("stranger", "/api/v1/{}?dryRun"), ("root", "/api/v1/{}?dryRun"),
                           ("root", "/api/v1/{}?dryrun"), ("root", "/apibeta/{}?dryrun"), ("root", "/api/v1/{}?a=1")):
            requests = [(path.format(m["name"]), usual_arguments(m, job("a"))) for m in self.methods]
            lines = self.lines_of(*requests, headers=login(user))
            self.assertEqual([re.search(r"method=(\S+)", line)[1] for line in lines], changes, path)

    def test_a_rejection_with_status_200_is_no_success(self):
        lines = self.lines_of(("/apibeta/snapshot?dryrun", {}),
                              ("/apibeta/killTasks", {"job": KEY, "instances": [0] * 100001}))
        self.assertEqual([re.search(r"outcome=(\S+)", line)[1] for line in lines], ["INVALID_REQUEST"] * 2)

    def test_a_rejection_has_the_message_of_the_response(self):
        for path, args, message in (("/apibeta/snapshot?dryrun", {}, "Did you mean dryRun?"),
                                    ("/api/v1/snapshot?dryrun", {}, "Parameter dryrun is unknown"),
                                    ("/api/v1/killTasks", {"job": KEY, "instances": [0] * 100001}, "(got 100001)")):
            self.assertIn(message, self.lines_of((path, args))[0])

    def test_a_read_with_wrong_credentials(self):
        line, = self.lines_of(("/api/v1/getJobs", None), headers=login("owner", "wrong"))
        self.assertIn(" user=owner address=127.0.0.1 method=/api/v1/getJobs outcome=401 ", line)

    def test_fields(self):
        query = {"role": "r", "environment": "e", "jobName": "n", "taskIds": ["t", "u"], "statuses": ["FAILED"],
                 "instanceIds": [7], "slaveHosts": ["h"], "jobKeys": [KEY]}
        fields = "role=r environment=e name=n tasks=t,u statuses=FAILED instances=7 hosts=h jobs=www/prod/a"
        for method, args, expected in (
                ("pruneTasks", {"query": query}, fields), ("deleteRecoveryTasks", {"query": query}, fields),
                ("abortJobUpdate", {"key": {"job": KEY, "id": "u1"}}, "job=www/prod/a update=u1"),
                ("restartShards", {"job": KEY, "shardIds": [3]}, "job=www/prod/a instances=3"),
                ("restartJob", {"job": KEY, "instances": [3]}, "job=www/prod/a instances=3"),
                ("scaleJob", {"job": KEY, "instances": 2}, "count=2"),
                ("addInstances", {"key": {"jobKey": KEY, "instanceId": 0}, "count": 3}, "count=3"),
                ("stageRecovery", {"backupId": "b1"}, "backup=b1"),
                *((method, {"hosts": {"hostNames": ["h"]}}, "hosts=h")
                  for method in ("startMaintenance", "slaDrainHosts", "endMaintenance"))):
            self.assertLessEqual(set(expected.split()), set(self.line_of(method, **args).split()))

    def test_lists_are_cut(self):
        for method, limit in (("pruneTasks", 256 << 10), ("deleteRecoveryTasks", 256)):  # the second one fails
            fitting = limit // 128
            ids = [f"{i:0127}" for i in range(fitting + 1)]
            whole = " tasks=" + ",".join(ids[:-1])
            self.assertTrue(self.line_of(method, query={"taskIds": ids[:-1]}).endswith(whole))
            self.assertTrue(self.line_of(method, query={"taskIds": ids}).endswith(whole + " tasks_omitted=1"))


class FullDiskTest(unittest.TestCase):
    def test_changes_continue(self):
        c = self.enterContext(Cluster(simulate=True, flags=["-audit_log=/dev/full"]))
        ids = [f"{i:01000}" for i in range(250)]  # 16 such lines fit into 4 MB
        for sent in range(1, 19):
            self.assertEqual(c.rpc("pruneTasks", query={"taskIds": ids})["responseCode"], "OK")
            self.assertEqual(c.scheduler.var("audit_lines_dropped"), max(sent - 16, 0))
        c.scheduler.stop()
        self.assertIn("ERROR audit-failed file=/dev/full", c.scheduler.log)
        self.assertEqual(c.scheduler.log.count(ids[-1]), 18)

    def test_vlog_silences_only_the_process_log(self):
        c = self.enterContext(Cluster(simulate=True, start=False, flags=["-vlog=WARNING"]))
        file = pathlib.Path(c.dir, "audit.log")
        c.scheduler.argv.append(f"-audit_log={file}")
        c.start()
        c.rpc("snapshot")
        c.scheduler.stop()
        self.assertEqual(["method=snapshot" in text for text in (file.read_text(), c.scheduler.log)], [True, False])


if __name__ == "__main__":
    unittest.main()
