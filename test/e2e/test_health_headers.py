"""`health.headers` on each kind of launch. The same tests run on mesos-local and on a real Mesos."""
import json
import unittest

import test_containers
from cluster import wait_until
from command_line import client_env, run_aurora
from container_agents import give_helpers
from test_containers import DEADLINE_S, IS_REAL, NGINX, SHELL
from tiers import extended

TIER = "ci"

setUpModule = test_containers.setUpModule

# Prints each request, and responds with the status in its path. A redirect leads to a path that fails.
SERVER = r"""$| = 1; socket(S, 2, 1, 0); setsockopt(S, 1, 2, 1); bind(S, pack("Snx12", 2, $ENV{PORT_http})) or die $!;
listen(S, 9); print "$ENV{PATH}\n";
while (accept(C, S)) { sysread(C, $_, 9999); print; ($status) = /(\d+)/;
    syswrite(C, "HTTP/1.0 $status X\r\nLocation: /500\r\n\r\n"); close C }"""
COMMAND = {"command": f"exec /usr/bin/perl -e '{SERVER}'"}
ENTRYPOINT = {"entrypoint": ["/usr/bin/perl", "-e", SERVER]}  # its image has neither curl nor a shell
SMALL = {"cpus": 0.1, "ram": "32 MB"}
MAPPED = {"ports": {"http": {"container": 8000}}}
LAUNCHES = {
    "command": COMMAND,
    "command-mapped": {**COMMAND, **MAPPED} if IS_REAL else COMMAND,
    "group": {**COMMAND, "sidecars": {"idle": {"command": "exec sleep 999", **SMALL}}},
    "image": {"image": NGINX, **ENTRYPOINT},
    "image-mapped": {"image": NGINX, **ENTRYPOINT, **MAPPED},
    "docker": {"docker": {"image": NGINX}, **ENTRYPOINT},
    "docker-mapped": {"docker": {"image": NGINX}, **ENTRYPOINT, **MAPPED},
}
HEADERS = {"Host": "shop.example.com", "User-Agent": "@probe", "X-Text": "a 'b' \"c\" $(d) `e` \\n %s #1 é"}


def check(path="/200", **fields):
    return {"path": path, "every": "0.5s", "delay": "0s", "timeout": "30s", "grace": "2m", **fields}


class Headers(test_containers.OnCluster):
    @classmethod
    def configure(cls):
        if IS_REAL:
            give_helpers(cls.c)

    def start(self, name, **fields):
        self.apply(name, **{"ports": ["http"], "stop": "0s", "shutdown_delay": "0s", **fields})

    def expect_request(self, name, headers, sidecar=None):
        task = self.wait_task(name, "RUNNING")
        self.wait_output(task, "\r\n\r\n", sidecar)
        path, request, *lines = self.output(task, sidecar=sidecar).split("\r\n\r\n")[0].splitlines()
        self.assertNotIn("checks", path)
        self.assertRegex(request, r"^GET /\d+ HTTP/1.1$")
        self.assertCountEqual([line for line in lines if line.split(":")[0] in headers],
                              [f"{name}: {value}" for name, value in headers.items()])

    def test_a_command_gets_them_and_no_redirect_is_followed(self):
        self.start("moved", **COMMAND, health=check("/302", headers=HEADERS))
        self.expect_request("moved", HEADERS)

    @extended
    def test_each_launch_gets_them(self):
        for name, fields in LAUNCHES.items():
            with self.subTest(name):
                self.start(name, **fields, health=check("/302", headers=HEADERS))
                self.expect_request(name, HEADERS)
                self.kill_all()

    @extended
    def test_routes_give_the_default_host(self):
        def routes(name):
            return [{"host": f"www.{name}.test", "redirect": f"{name}.test"},
                    {"host": f"*.{name}.test", "certificate": "none"}, f"{name}.test", f"other.{name}.test"]

        for launch in ("command", "group", "image", "docker-mapped"):
            name = f"routed-{launch}"
            self.start(name, **LAUNCHES[launch], health=check(), routes=routes(name))
            self.expect_request(name, {"Host": f"{name}.test"})
        self.start("own", **COMMAND, health=check(headers={"host": "chosen"}), routes=routes("own"))
        self.expect_request("own", {"Host": "chosen"})

    @extended
    def test_an_image_with_a_command_becomes_a_group_unless_it_runs(self):
        script = 'while :; do printf "HTTP/1.0 200 OK\\r\\n\\r\\n" | nc -l -p $PORT_http; done'
        fields = {"image": SHELL, "command": f"echo $PATH; {script}", "health": check()}
        self.start("new", **fields, routes=["new.test"])
        self.expect_request("new", {"Host": "new.test"})
        exported = json.loads(self.aurora("job", "export", "www-data/prod/new"))
        self.assertEqual(exported["routes"], ["new.test"])
        self.assertEqual(self.c.rpc("planJob", **exported)["result"]["planJobResult"]["action"], "NONE")

        self.start("old", **fields)
        self.wait_task("old", "RUNNING")
        exported = json.loads(self.aurora("job", "export", "www-data/prod/old"))
        plan = self.c.rpc("planJob", **exported, routes=["old.test"])
        self.assertTrue(plan["result"]["planJobResult"]["inPlace"])
        self.assertIn("cannot send the host", str(plan))

    @extended
    def test_a_sidecar_has_its_own(self):
        sidecar = {**COMMAND, **SMALL, "health": check(headers=HEADERS)}
        self.start("beside", command="exec sleep 999", sidecars={"web": sidecar})
        self.expect_request("beside", HEADERS, "web")

    @extended
    def test_a_failure_names_the_status(self):
        for launch in ("command", "docker"):
            name = f"failing-{launch}"
            health = check("/503", headers=HEADERS, grace="0s", failures="unlimited")
            self.start(name, **LAUNCHES[launch], health=health)
            wait_until(lambda job=name: "had the status 503" in self.aurora("job", "status", f"www-data/prod/{job}"),
                       DEADLINE_S, pause=0.5, what="the cause is shown")

    def aurora(self, *words):
        return run_aurora(*words, env=client_env(self.c.scheduler.http_port), status=None).stdout

    def test_an_export_has_them_and_older_leaders_launch_nothing(self):
        self.start("kept", **COMMAND, health=check(headers=HEADERS), where={"host": "none"})
        exported = json.loads(self.aurora("job", "export", "www-data/prod/kept"))
        self.assertEqual(exported["health"]["headers"], HEADERS)
        executor = self.c.tasks(jobName="kept")[0]["assignedTask"]["task"]["executorConfig"]
        self.assertEqual(executor["name"], "CommandExecutorV2")

    def test_bad_headers_are_rejected(self):
        for health, words in (
                (check(headers={"A": "b\r\nC: d"}), "without control characters"),
                (check(headers={"A": " "}), "must have a value for A"),
                (check(headers={"A B": "c"}), "names of letters"),
                (check(headers={"Host": "a", "host": "b"}), "only once"),
                (check(headers={"content-length": "5"}), "has no body"),
                (check(headers={f"H{i}": "x" for i in range(17)}), "at most 16"),
                (check(headers={"A": "x" * 4096}), "4096 bytes"),
                (check(headers=["Host: a"]), "must be an object"),
                (check("/#aurora-headers=A"), "must not contain"),
                ({"headers": HEADERS}, 'requires "health.path"'),
                (check(headers=HEADERS, command="true"), 'excludes "health.command"')):
            response = self.c.rpc("planJob", job="www-data/prod/bad", command="true", ports=["http"], health=health)
            self.assertEqual(response["responseCode"], "INVALID_REQUEST", health)
            self.assertIn(words, response["details"][0]["message"])


if __name__ == "__main__":
    unittest.main()
