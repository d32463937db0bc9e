"""The nginx recipe of docs/security.md, with a group of schedulers and private reads."""
import contextlib
import http.client
import shutil
import ssl
import unittest

from browser import Browser
from certs import Authority
from cluster import Cluster, Process, free_port, wait_until
from secured import DEADLINE_S, aurora, job, login, manual_block, require_logins, run_job, write
from tiers import in_ci

TIER = "full"

ORIGIN = "https://dashboard.example"


class NginxTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        c = cls.c = Cluster(schedulers=3, simulate=True, start=False, session_ms=20000)
        cls.addClassCleanup(c.close)
        require_logins(c, "-private_reads=true", "-trusted_proxies=127.0.0.1", f"-enable_cors_for={ORIGIN}")
        cls.ca, cls.port = Authority(c.dir), free_port()
        cls.ca.issue("scheduler1", "IP:127.0.0.1,IP:127.0.0.2,IP:127.0.0.3")
        hosts = dict(zip(c.schedulers, ("127.0.0.1", "127.0.0.2", "127.0.0.3"), strict=True))
        servers = ""
        for s, host in hosts.items():
            s.argv[s.argv.index("-hostname=127.0.0.1")] = f"-hostname={host}"
            servers += (manual_block("nginx").replace(":8081", f":{s.http_port}").replace("/etc/aurora/tls", c.dir)
                        .replace("listen 443", f"listen {host}:{cls.port}"))
        c.start()
        cls.leader, cls.follower = hosts[c.leader()], hosts[c.followers()[0]]

        paths = "".join(f"{kind}_temp_path {kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        config = write(c.dir, "nginx.conf", "daemon off; master_process off; pid nginx.pid; events {} "
                       f"http {{ access_log off; {paths} {servers} }}")
        program = shutil.which("nginx") or "/usr/sbin/nginx"
        nginx = Process("nginx", [program, "-p", c.dir, "-e", "stderr", "-c", config], c.dir)
        nginx.spawn()
        cls.addClassCleanup(nginx.stop)
        nginx.wait_ready(lambda: cls.ask(cls.leader, "GET", "/health", {}).status == 200)

    @classmethod
    def ask(cls, host, method, path, headers, body=None):
        c = http.client.HTTPSConnection(host, cls.port, timeout=DEADLINE_S, source_address=("127.0.0.7", 0),
                                        context=ssl.create_default_context(cafile=cls.ca.cert))
        with contextlib.closing(c):
            c.request(method, path, body, headers)
            return c.getresponse()

    def test_redirects_keep_https(self):
        leader = f"https://{self.leader}:{self.port}"
        for host, path, location in ((self.follower, "/scheduler?a=%20", f"{leader}/scheduler?a=%20"),
                                     (self.leader, "/apibeta", f"{leader}/apihelp/index.html"),
                                     (self.leader, "/login", "/scheduler")):
            self.assertEqual(self.ask(host, "GET", path, login("root")).headers["Location"], location)
        headers = self.ask(self.follower, "GET", "/scheduler", {"Host": self.follower}).headers
        self.assertEqual(headers["Location"], f"https://{self.leader}:443/scheduler")

    def test_the_longest_url(self):
        self.assertEqual(self.ask(self.leader, "GET", "/health?".ljust(16384, "x"), {}).status, 200)

    def test_the_largest_request(self):
        body = b"{}".ljust(32 << 20)
        self.assertEqual(self.ask(self.leader, "POST", "/api/v1/getJobs", login("root"), body).status, 200)

    def test_followers_keep_reads_private(self):
        for path in ("/api/v1/getJobs?stale", "/api/v1/events", "/vars"):
            statuses = [self.ask(self.follower, "GET", path, login(user)).status for user in (None, "owner")]
            self.assertEqual(statuses, [401, 200])

    def test_followers_hide_commands(self):
        run_job(self.c, job("hidden", command="echo open-sesame"))
        follower = self.c.followers()[0]

        def read(user):
            return follower.request("GET", "/api/v1/getTasksStatus?stale", headers=login(user))[2]
        wait_until(lambda: b"open-sesame" in read("owner"), DEADLINE_S)
        self.assertEqual([word in read("stranger") for word in (b"hidden", b"open-sesame")], [True, False])

    @in_ci
    def test_client_through_a_follower(self):
        run_job(self.c, job("doomed"))
        done = aurora(self.c, "job killall www/prod/doomed", f"https://{self.follower}:{self.port}", "owner",
                      SSL_CERT_FILE=self.ca.cert, AURORA_CLIENT_SPEED="10")
        self.assertEqual(done.returncode, 0, done.stdout)

    def test_origins(self):
        preflight = self.ask(self.leader, "OPTIONS", "/api/v1/snapshot", {"Origin": ORIGIN})
        self.assertEqual((preflight.status, preflight.headers["Access-Control-Allow-Origin"]), (200, ORIGIN))
        self.assertLess({"Authorization", "Idempotency-Key"},
                        set(preflight.headers["Access-Control-Allow-Headers"].split(",")))
        for origin, status in ((ORIGIN, 200), (f"https://{self.leader}:{self.port}", 200), ("https://x.example", 403)):
            response = self.ask(self.leader, "POST", "/api/v1/snapshot", login("root") | {"Origin": origin}, "{}")
            self.assertEqual(response.status, status)
        wait_until(lambda: "user=root address=127.0.0.7 method=snapshot" in self.c.scheduler.log, DEADLINE_S)

    def test_a_browser_keeps_a_login_per_host(self):
        browser = Browser(flags=["--ignore-certificate-errors"])
        self.addCleanup(browser.close)

        def shows_metrics(host, credentials=""):
            browser.driver.get(f"https://{credentials}{host}:{self.port}/vars")
            return "framework_registered" in browser.driver.page_source
        self.assertEqual([shows_metrics(self.leader, "owner:pw-owner@"), shows_metrics(self.leader),
                          shows_metrics(self.follower), shows_metrics(self.follower, "owner:pw-owner@")],
                         [True, True, False, True])

    def test_web_interface_writes(self):
        run_job(self.c, job("toy", isService=True))
        browser = Browser(f"https://{self.follower}:{self.port}", ["--ignore-certificate-errors"])
        self.addCleanup(browser.close)
        browser.driver.get(f"https://owner:pw-owner@{self.leader}:{self.port}/login")
        browser.open("/scheduler/www/prod/toy", "Its instance runs")
        browser.press("Scale…")
        browser.type("dialog[open] input", "3")
        browser.press("Scale to 3 instances")
        browser.wait("All 3 instances run")
        self.c.rpc("addInstances", key={"jobKey": job("toy")["key"], "instanceId": 0}, count=1)
        browser.wait("All 4 instances run")  # through the event stream


if __name__ == "__main__":
    unittest.main()
