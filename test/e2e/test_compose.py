"""docs/compose.md: its example runs on a server, and with --key on the trial."""

import os
import re
import subprocess
import unittest
from pathlib import Path

import official_images
from cluster import wait_until
from debian_image import install_build
from engines import Engine
from machines import Machines
from one_server import SERVER, ServerTest
from production import Docker, enable_docker, feed
from task_client import DEADLINE_S, TaskClientTest
from test_containers import get
from test_docs import steps
from tiers import in_ci
from tree import ROOT
from trial import Trial

TIER = "full"

GUIDE = "docs/compose.md"
JOBS = ("db", "redis", "app", "web")


class Example(TaskClientTest):
    @classmethod
    def setUpClass(cls):
        cls.engine = Engine("docker").start()
        cls.addClassCleanup(cls.engine.stop)
        official_images.add_nginx(cls.engine, "nginx:1.27")
        official_images.add_postgres(cls.engine, "postgres:17")
        official_images.add_redis(cls.engine, "redis:7")
        cls.c = Trial("--job-addresses")
        cls.addClassCleanup(cls.c.close)
        cls.c.start()
        Path(cls.c.dir, "docs").symlink_to(Path(ROOT, "docs"))

    def type(self, command, **variables):
        env = self.client_env() | {"PATH": f"{self.c.build}:{os.environ['PATH']}"} | variables
        done = subprocess.run(
            ["bash", "-eo", "pipefail", "-c", command],
            env=env,
            cwd=self.c.dir,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=4 * DEADLINE_S,
            check=False,
        )
        self.assertEqual(done.returncode, 0, f"{command}\n{done.stdout}{done.stderr}")
        return done.stdout

    def running(self):
        return {t["assignedTask"]["taskId"] for t in self.c.tasks(role="shop", statuses=["RUNNING"])}

    def page(self, path):
        """Once all four services respond."""

        def response():
            addresses = self.aurora("job", "endpoints", "shop/prod/web").stdout.decode().split()
            status, body = get(addresses[0], path) if addresses else (0, "")
            return status == 200 and body

        return wait_until(response, DEADLINE_S, pause=0.3, what="the page")

    def restart(self):
        before = self.running()
        self.c.stop(DEADLINE_S)
        self.c.start()
        wait_until(lambda: len(self.running() - before) == len(JOBS), DEADLINE_S, what="new tasks")

    def test_its_jobs_run_and_keep_their_data(self):
        self.type("aurora job import --key shop/prod docs/examples/compose/compose.yaml >shop.yaml")
        self.type("aurora job run shop.yaml")
        visit = "curl -s http://$(aurora job endpoints shop/prod/web)/visit"
        self.assertEqual(self.page("/"), "PostgreSQL: 0, Redis: 0\n")
        self.assertEqual(self.type(visit), "PostgreSQL: 1, Redis: 1\n")
        self.assertEqual([], self.c.tasks(role="shop", statuses=["FAILED", "LOST"]))

        owners = {p.name: p.stat().st_uid for p in Path(self.c.dir).glob("**/volumes/**/roles/*/*/*")}
        self.assertEqual((owners["PG_VERSION"], owners["appendonlydir"]), (999, 998))

        self.restart()
        self.assertEqual(self.page("/"), "PostgreSQL: 1, Redis: 1\n")
        self.assertEqual(self.type(visit), "PostgreSQL: 2, Redis: 2\n")

    @in_ci
    def test_the_printed_command_sets_the_password(self):
        password = {"DB_PASSWORD": "open-sesame"}
        jobs = self.type(
            "aurora job import --key shop/test docs/examples/compose/compose.yaml | tee t.yaml", **password
        )
        self.assertNotIn("sesame", jobs)
        self.assertIn("Secret shop/test/compose-db-password is missing", self.type("aurora job plan t.yaml 2>&1"))

        (command,) = re.findall(r"^#   (aurora .*)", jobs, re.M)
        self.type(command, **password)
        self.assertNotIn("Secret shop", self.type("aurora job plan t.yaml 2>&1"))


class Guide(ServerTest):
    # The machine has no Compose. This runs a command in the container that stands for the old project's database.
    COMPOSE = """docker() {
        case $1/$2 in
        compose/stop) ;;
        compose/exec) command docker exec -i "shop-$4" "${@:5}" ;;
        *) command docker "$@" ;;
        esac
    }"""

    def setUp(self):
        self.server = self.enterContext(Machines()).add("server", SERVER)
        self.server.run("ln -s / /host && useradd -m -G docker ops")
        install_build(self.server)
        enable_docker(self.server)
        official_images.add_nginx(Docker(self.server), "nginx:1.27")
        official_images.add_postgres(Docker(self.server), "postgres:17")
        official_images.add_redis(Docker(self.server), "redis:7")
        example = subprocess.check_output(["tar", "-C", f"{ROOT}/docs/examples/compose", "-c", "."])
        feed(self.server, "tar -C ~ops -x --no-overwrite-dir", example)

        # The server's disk is in this machine's memory, which may be small.
        self.server.run("""echo 'LOCAL_FLAGS="--agent-resources=mem:1024;disk:20000;ports:[31000-32000]"' \\
            >>/etc/default/aurora-local && SUDO_USER=ops aurora-setup init""")

    def follow(self, block):
        for command in block:
            self.assertRegex(self.type(f"{self.COMPOSE}; {command.text}"), f"(?s){command.shape()}")

    def visit(self, host):
        return self.type(f"curl -sSk --retry 20 --retry-delay 1 --connect-to ::{SERVER}: https://{host}/visit")

    def start_old_project(self):
        self.server.run("docker run -d --network=none --name=shop-db -e POSTGRES_PASSWORD=old postgres:17")
        ready = "docker exec shop-db pg_isready -h 127.0.0.1"
        self.until("the old database", lambda: self.server.run(ready, check=False).returncode == 0)
        self.server.run("""set -e
            docker exec shop-db psql -U postgres -c 'create table visits as select now() at from generate_series(1, 6)'
            docker run --rm --network=none -v shop_uploads:/up postgres:17 touch /up/old""")

    def test_a_project_moves_in_and_another_shares_its_server(self):
        first, move, environments = (block for _, block in steps(GUIDE))
        self.save(".env", "DB_PASSWORD=sesame-of-shop")
        self.follow(first)
        self.assertEqual(self.visit("shop.example.com"), "PostgreSQL: 1, Redis: 1\n")

        self.start_old_project()
        self.follow(move)
        self.assertTrue(self.visit("shop.example.com").endswith("PostgreSQL: 7, Redis: 2\n"))
        self.assertEqual(self.type("aurora task exec shop/prod/app/0 -- ls /srv/uploads").split(), ["old", "visit-7"])

        self.save(".env", "DB_PASSWORD=sesame-of-blog")
        self.follow(environments)
        self.assertEqual(self.visit("test.example.com"), "PostgreSQL: 1, Redis: 1\n")


if __name__ == "__main__":
    unittest.main()
