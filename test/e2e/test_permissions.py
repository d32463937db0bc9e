"""Each permission allows what docs/security.md says and nothing else, and the page's own files work."""
import json
import os
import pty
import signal
import subprocess
import termios
import unittest

from cluster import Cluster, wait_until
from secured import (
    DEADLINE_S,
    job,
    login,
    manual_block,
    require_logins,
    succeed,
    update_request,
    usual_arguments,
    write,
)
from tiers import in_ci

TIER = "full"

SECRET = "open-sesame"
PAGES = ["quitquitquit", "abortabortabort", "logconfig", "massfailure"]
DEPLOYS = ["applyJob", "createJob", "startJobUpdate", "scheduleCronJob", "replaceCronTemplate"]
RESTARTS = {"restartShards", "restartJob", "rebalanceJob", "abortJobRestart"}  # the first allows all
RELEASES = {"startRelease", "abortRelease", "revertApplication", "destroyApplication"}  # for a whole environment
OF_ROLES = {"setSecret", "deleteSecret", "listSecrets", "copySecrets", "restoreSecret"}  # one job is not enough
JOBS = "thrift.AuroraSchedulerManager"


def users_file(permissions):
    """Root, a user without roles, and for each name a user with that permission."""
    users = "".join(f"{name} = pw-{name}, {name}\n" for name in permissions)
    roles = "".join(f"{name} = {permission}\n" for name, permission in permissions.items())
    return f"[users]\nroot = pw-root, admin\nmonitor = pw-monitor\n{users}[roles]\nadmin = *\n{roles}"


class PermissionsTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.c = Cluster(simulate=True, start=False)
        cls.addClassCleanup(cls.c.close)
        require_logins(cls.c, "-private_reads=true")
        cls.c.start()
        cls.s = cls.c.scheduler
        cls.web = job("web", command=SECRET, cpus=999, isService=True, metadata=[{"key": "team", "value": "blue"}],
                      constraints=[{"name": "rack", "constraint": {"value": {"values": ["upstairs"]}}}],
                      slaPolicy={"countSlaPolicy": {"count": 1, "durationSecs": 4321}}, tier="preferred", instances=30)
        succeed(cls.c, "setQuota", ownerRole="www",
                quota={"resources": [{"numCpus": 99999}, {"ramMb": 99999}, {"diskMb": 99999}]})
        succeed(cls.c, "applyJob", request={"description": cls.web})
        cls.methods = json.loads(cls.s.get("/api/v1"))

    def use(self, text):
        seen = self.s.log.count("users-read")
        write(self.c.dir, "shiro.ini", text)
        os.kill(self.s.pid, signal.SIGHUP)
        wait_until(lambda: self.s.log.count("users-read") > seen, DEADLINE_S)

    def ask(self, user, path, args=None, password=None):
        body = None if args is None else json.dumps(args)
        status, _, text = self.s.request("POST" if body else "GET", path, body, login(user, password))
        return status, text.decode()

    def allowed_methods(self, user, description, password=None):
        """Of the methods that need a permission. They are called as dry runs."""
        statuses = {m["name"]: self.ask(user, f"/api/v1/{m['name']}?dryRun", usual_arguments(m, description), password)
                    for m in self.methods if m.get("permission")}
        self.assertNotIn(401, [status for status, _ in statuses.values()])
        return {name for name, (status, _) in statuses.items() if status != 403}

    def allowed_pages(self, user, password=None):
        return {page for page in PAGES if self.ask(user, f"/{page}?dryRun", {}, password)[0] == 400}

    @in_ci
    def test_the_listed_permission_allows_only_its_method(self):
        listed = {m["name"]: m["permission"] for m in self.methods if m["service"] != "ReadOnlyScheduler"}
        for m in self.methods:
            if m["name"] in listed:
                self.assertEqual(m["permission"], f"thrift.{m['service']}:{m['name']}")
        self.use(users_file(listed))
        wider = {"restartShards": RESTARTS, "queryRecovery": {"queryRecovery", "compareRecovery"}}
        wider["applyJob"] = {"applyJob", *RELEASES}
        wider["setSecret"] = {"setSecret", "copySecrets", "restoreSecret"}
        wider["getEdgeState"] = {"getEdgeState", "getEdgeCertificates", "reportTraffic"}
        for name in listed:
            self.assertEqual(self.allowed_methods(name, job("other")), wider.get(name, {name}))

    def test_each_part_of_a_job_key_counts(self):
        self.use(users_file({"ann": f"{JOBS}:*:www:prod:web"}))
        for part in ("role", "environment", "name"):
            other = job("web")
            other["key"][part] = "test"
            self.assertEqual(self.allowed_methods("ann", other), set())
        self.assertEqual(self.allowed_methods("ann", job("web")),
                         {m["name"] for m in self.methods if m["service"] == "AuroraSchedulerManager"}
                         - OF_ROLES - RELEASES)

    def test_each_page_has_its_own_permission(self):
        self.use(users_file({page: f"http:{page}" for page in PAGES}))
        for page in PAGES:
            self.assertEqual(self.allowed_pages(page), {page})

    def test_users_of_the_manual(self):
        oncall = manual_block("ini", 1).removeprefix("[roles]\n")
        self.use(manual_block("ini").replace("[users]\n", "[users]\nann = pw-ann, oncall\n") + oncall)
        everything = {m["name"] for m in self.methods if m.get("permission")}
        of_jobs = {m["name"] for m in self.methods if m["service"] == "AuroraSchedulerManager"}
        for user, password, role, methods, reads in (
                ("operator", "example-1", "www", everything, True), ("deployer", "example-2", "shop", of_jobs, True),
                ("deployer", "example-2", "www", set(), False), ("viewer", "example-3", "shop", set(), False),
                ("ann", None, "www", {"killTasks", "drainHosts", *RESTARTS}, False)):
            other = job("other", role)
            self.assertEqual(self.allowed_methods(user, other, password), methods)
            self.assertEqual(self.allowed_pages(user, password), set(PAGES) if user == "operator" else set())
            self.assertEqual(self.ask(user, "/api/v1/getJobs", password=password)[0], 200)
            self.assertEqual(self.ask(user, "/api/v1/exportJob", {"job": other["key"]}, password)[0] != 403, reads)

    def test_only_deploying_includes_reading(self):
        names = ["readJob", *(m["name"] for m in self.methods if m["service"] == "AuroraSchedulerManager")]
        self.use(users_file({name: f"{JOBS}:{name}:www" for name in names}))
        readers = {name for name in names if SECRET in self.ask(name, "/api/v1/getTasksStatus?role=www")[1]}
        self.assertEqual(readers, {"readJob", "startRelease", *DEPLOYS})
        for m in self.methods:
            if m["name"] in set(names) - readers:
                args = usual_arguments(m, self.web) | ({"instances": 31} if m["name"] == "scaleJob" else {})
                self.assertNotIn(SECRET, self.ask(m["name"], f"/api/v1/{m['name']}?dryRun", args)[1])

    def test_reads_that_are_denied(self):
        self.use(users_file({"ann": f"{JOBS}:readJob:www:prod:web", "bob": f"{JOBS}:readJob"}))
        for m in self.methods:
            if m["service"] != "ReadOnlyScheduler":
                continue
            args = usual_arguments(m, self.web)
            private = {"exportJob", "exportJobVersion", "planJob", "getJobUpdateDiff", "getJobHistory",
                       "getJobSettings"}
            denied = [self.ask(user, f"/api/v1/{m['name']}", args)[0] == 403 for user in ("monitor", "ann")]
            wider = OF_ROLES | {"planRelease", "getApplication", "getRelease"}
            self.assertEqual(denied, [m["name"] in private | wider, m["name"] in wider], m["name"])
        self.assertEqual([self.ask(user, "/state")[0] for user in ("ann", "bob")], [403, 200])

    def test_an_own_job_key_does_not_open_another_job(self):
        self.use(users_file({"ann": f"{JOBS}:*:ads"}))
        own, other = job("web", "ads", isService=True), job("web", isService=True)
        for mixed in (own | {"taskConfig": other["taskConfig"]}, other | {"taskConfig": own["taskConfig"]}):
            for method, args in (("planJob", {"request": {"description": mixed}}), ("explain", {"description": mixed}),
                                 ("getJobUpdateDiff", {"request": update_request(mixed)}),
                                 ("populateJobConfig", {"description": mixed})):
                self.assertNotIn(SECRET, self.ask("ann", f"/api/v1/{method}", args)[1])
            for method, args in (("applyJob", {"request": {"description": mixed}}),
                                 ("createJob", {"description": mixed})):
                self.assertIn(self.ask("ann", f"/api/v1/{method}?dryRun", args)[0], (400, 403))

    def test_a_user_without_roles(self):
        self.use(users_file({}))
        self.assertEqual([self.ask("monitor", path)[0] for path in ("/metrics", "/vars", "/api/v1/targets")], [200] * 3)
        text = self.ask("monitor", "/api/v1/getTasksStatus?role=www")[1]
        self.assertEqual([word in text for word in ("blue", "upstairs", "4321", SECRET)], [True, True, True, False])

    def test_options_need_no_login(self):
        for path in ("/api", "/api/v1/getJobs", "/api/v1/output", "/state", "/logconfig"):
            self.assertEqual(self.s.request("OPTIONS", path)[0], 200, path)


class HashTest(unittest.TestCase):
    def test_hash_of_the_manual_and_from_a_prompt(self):
        c = self.enterContext(Cluster(simulate=True, start=False))
        ours, theirs = pty.openpty()
        self.addCleanup(os.close, ours)
        self.addCleanup(os.close, theirs)
        with subprocess.Popen([c.scheduler.argv[0], "hash-password"], stdin=theirs, stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE, text=True) as p:
            wait_until(lambda: not termios.tcgetattr(theirs)[3] & termios.ECHO, DEADLINE_S, what="no echo")
            os.write(ours, b"pw-root\n")
            hashed, prompt = p.communicate(timeout=DEADLINE_S)
        self.assertEqual(prompt, "Password: \n")

        users = manual_block("ini", 2) + f"root = {hashed}"
        require_logins(c, "-shiro_credentials_matcher=PasswordMatcher", users=users)
        c.scheduler.start(active=False)
        statuses = [c.scheduler.request("GET", "/api/v1/getTierConfigs", headers=login(*pair))[0] == 401
                    for pair in (("operator", "example-1"), ("root",), ("operator", "pw-root"))]
        self.assertEqual(statuses, [False, False, True])


if __name__ == "__main__":
    unittest.main()
