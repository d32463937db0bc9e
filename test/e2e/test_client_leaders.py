"""The client refuses a leader of ours that is older than the previous release, and works with Java Aurora."""
import http.server
import json
import threading
import unittest
from typing import Any

from cluster import Cluster
from command_line import client_env, run_aurora

JOB = {"job": "www/prod/web", "command": "exec sleep 999", "cpus": 0.01, "ram": 32, "disk": 8}
REFUSED = 10


class Leaders(unittest.TestCase):
    def setUp(self) -> None:
        self.c = self.enterContext(Cluster())
        self.paths: list[str] = []

    def front(self, release: str | None, headers: tuple[str, ...] = ()) -> int:
        """Returns the port of a proxy that makes the scheduler look like that release. None is Java Aurora."""
        scheduler, paths = self.c.scheduler, self.paths

        class Front(http.server.BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                paths.append(self.path)
                body = self.rfile.read(int(self.headers["Content-Length"] or 0))
                del self.headers["Accept-Encoding"]
                status, given, body = scheduler.request(self.command, self.path, body, dict(self.headers))
                if release is None and self.path != "/api":
                    status, body = 404, b""
                elif self.path.endswith("openapi.json"):
                    body = json.dumps(json.loads(body) | {"info": {"version": release}}).encode()
                self.send_response_only(status)
                for name in headers:
                    self.send_header(name, given[name])
                self.end_headers()
                self.wfile.write(body)

            do_POST = do_GET

        server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Front))
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        self.addCleanup(server.shutdown)
        return server.server_port

    def run_client(self, port: int, line: str, **options: Any) -> str:
        program, *words = line.split()
        done = run_aurora(*words, program=program, env=client_env(port), **options)
        return str(done.stdout + done.stderr)

    def test_an_older_leader_is_refused_before_any_change(self) -> None:
        self.c.rpc("applyJob", **JOB)
        quota = self.c.rpc("getQuota", ownerRole="www")["result"]
        port = self.front("0.10.0")
        for line, status in (("aurora job list", REFUSED), ("aurora status", REFUSED),
                             ("aurora job stop www/prod/web", REFUSED), ("aurora job run -", REFUSED),
                             ("aurora_admin set_quota local www 9 9GB 9GB", 1)):
            said = self.run_client(port, line, job=JOB | {"instances": 2}, status=status)
            self.assertRegex(said, r"has release 0\.10\.0, .*Upgrade the schedulers to 0\.11\.0 first", line)
        self.assertEqual(self.c.rpc("getQuota", ownerRole="www")["result"], quota)
        self.assertEqual(len(self.c.tasks(statuses=["PENDING", "ASSIGNED", "STARTING", "RUNNING"])), 1)

    def test_the_previous_release_and_java_aurora_are_served(self) -> None:
        for cpus, release in enumerate(("0.11.0", "0.11.0-dev-9-g1fefb5a8", None), start=6):
            port = self.front(release)
            self.run_client(port, f"aurora_admin set_quota local www {cpus} 9GB 9GB")
            self.assertRegex(self.run_client(port, "aurora quota get local/www"), f"quota +{cpus} ")

    def test_a_drain_always_needs_consent_under_java_aurora(self) -> None:
        port = self.front(None)
        (agent,) = json.loads(self.run_client(self.c.scheduler.http_port, "aurora agent list --json"))[:1]
        said = self.run_client(port, f"aurora agent drain {agent['host']}", status=4)
        self.assertRegex(said, r"(?s)makes no plans.*--yes agrees")

    def test_this_release_is_known_without_a_further_request(self) -> None:
        self.run_client(self.front("0.10.0", ("Aurora-Release",)), "aurora quota get local/www")
        self.assertEqual(self.paths, ["/api"])


if __name__ == "__main__":
    unittest.main()
