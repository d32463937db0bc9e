"""Which image the jobs of a release run, and when it is pulled, with a real Docker and a registry.

With TEST_CONTAINERD_STORE=1, Docker uses its containerd image store, which needs version 24.
PULL_SECONDS lengthens the slow pull.
"""
import json
import os
import shutil
import signal
import subprocess
import tempfile
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from browser import Browser
from cluster import wait_until
from container_agents import container_agents, give_helpers
from edges import Edge
from engines import Engine
from real_mesos import START
from registry import AUTH, Registry, Valve
from task_client import DEADLINE_S
from test_local_server import Case
from tiers import extended, in_ci
from transfers import FLAGS, TransferCase, install_on_agents, service
from tree import ROOT

TIER = "full"

ENGINE = Engine("docker")
HAS_CONTAINERD_STORE = "TEST_CONTAINERD_STORE" in os.environ
IS_REAL = "TEST_MESOS_BIN" in os.environ


def setUpModule():
    options = []
    if HAS_CONTAINERD_STORE:
        settings = unittest.enterModuleContext(tempfile.NamedTemporaryFile("w"))
        print('{"features": {"containerd-snapshotter": true}}', file=settings, flush=True)
        options = [f"--config-file={settings.name}", "--storage-driver=native"]
    unittest.addModuleCleanup(ENGINE.start(*options).stop)


def release_slowly(test, registry, scheduler_port, run):
    """A site with data fails no request while its next image is pulled. run(file) releases, and returns the output."""
    def file(edition):
        image = valve.push(f"wiki-{edition}", f"{edition} {test.id()}")  # Docker must lack the layer
        job = {"job": "www-data/prod/wiki", "docker": {"image": image}, "ram": 64,
               "ports": {"http": {"container": 8000}}, "routes": [{"host": "wiki.test", "certificate": "none"}],
               "command": "trap exit TERM; httpd -f -p 8000 -h /etc & wait", "data": {"size": 10, "mount": "/srv"},
               "health": {"path": "/edition", "every": "1s", "timeout": "30s"}, "update": {"watch": "1s"}}
        return {"application": "www-data/prod/wiki", "jobs": [job]}

    def visit():
        while not has_ended.wait(0.2):
            replies.append(edge.get("wiki.test", "/edition"))

    valve, replies, has_ended = test.enterContext(Valve(registry)), [], threading.Event()
    edge = test.enterContext(Edge(test.c.dir, [f"http://127.0.0.1:{scheduler_port}"]))
    run(file("old"))
    edge.wait_for("wiki.test", f"old {test.id()}".encode(), "/edition")

    valve.is_open.clear()
    with ThreadPoolExecutor() as pool:
        try:
            visitor, release = pool.submit(visit), pool.submit(run, file("new"))
            test.assertTrue(valve.is_awaited.wait(DEADLINE_S))
            n_wanted = len(replies) + 5 * int(os.environ.get("PULL_SECONDS", "3"))
            wait_until(lambda: len(replies) > n_wanted, DEADLINE_S, what="the site responds during the pull")
            valve.is_open.set()
            test.assertIn("Its image is being pulled", release.result())
            edge.wait_for("wiki.test", f"new {test.id()}".encode(), "/edition")
        finally:
            valve.is_open.set()
            has_ended.set()
    visitor.result()
    print(f"{len(replies)} requests", flush=True)
    test.assertEqual({reply.status for reply in replies}, {200})


class ImageCase(Case):
    def setUp(self):
        self.registry = self.enterContext(Registry(Path(self.c.dir), private=False))
        self.name = self.id().rpartition(".")[2][-20:].strip("_").replace("_", "-")
        self.application = f"{self.ROLE}/prod/{self.name}"

    def release(self, image, *options, status=0, before=(), verb="run", **fields):
        """The edition "broken" exits at once."""
        job = {"job": self.application, "docker": {"image": image}, "cpus": 0.05, "ram": 32, "update": {"watch": "3s"},
               "command": "! grep broken /etc/edition && exec sleep 9999", **fields}
        text = json.dumps({"application": self.application, "jobs": [*before, job]})
        done = self.aurora("job", verb, *options, "-", stdin=text.encode(), status=status)
        return (done.stdout + done.stderr).decode()

    def revert(self, *options, status=0):
        done = self.aurora("app", "revert", "--yes", *options, self.application, status=status)
        return (done.stdout + done.stderr).decode()

    def push(self, edition):
        return self.registry.push(self.name, edition)

    def edition(self):
        return self.inside(self.name, "cat /etc/edition")

    def build(self, edition):
        return ENGINE.add_image(f"{self.registry.address}/{self.name}:latest", files={"etc/edition": edition})

    def image_of(self, number):
        history = json.loads(self.aurora("app", "history", "--json", self.application).stdout)
        (release,) = (r for r in history["releases"] if r["number"] == number)
        return release["jobs"][0]["imageId"]


class MovingTags(ImageCase):
    @in_ci
    def test_force_pulls_and_a_revert_runs_the_very_image(self):
        image = self.push("first")
        self.release(image)
        self.push("second")
        self.release(image, "--force")
        self.assertEqual(self.edition(), "second")

        self.revert()
        self.assertEqual(self.edition(), "first")
        command = self.aurora("run", f"{self.ROLE}/prod", "--like", self.application, "cat", "/etc/edition")
        self.assertEqual(command.stdout, b"first")

    @extended
    def test_a_database_and_its_migration_keep_their_image(self):
        image, data = self.push("one"), {"size": 10, "mount": "/srv"}
        migration = {"job": f"{self.application}-up", "docker": {"image": image}, "cpus": 0.05, "ram": 32,
                     "service": False, "command": "grep one /etc/edition"}
        self.release(image, before=[migration], data=data, pull="once")
        ENGINE.run("pull", self.push("two"))
        self.release(image, "--force", before=[migration], data=data, pull="once")
        self.release(image, "--force", before=[migration], data=data, pull="once", env={"V": "2"})
        self.aurora("job", "restart", self.application)
        self.assertEqual(self.edition(), "one")

    @in_ci
    def test_a_job_with_data_must_be_told_about_a_moved_tag(self):
        image, data = self.push("old build"), {"size": 10, "mount": "/srv"}
        self.release(image, data=data)
        before = self.running(self.name)
        plan = self.release(image, data=data, env={"V": "2"}, verb="plan", status=None)
        self.assertIn(f"looks at the tag {image}. If that has moved, it is refused", plan)
        self.release(image, data=data, pull="release")
        self.release(image, data=data)
        self.assertEqual(self.running(self.name), before)

        self.push("new build")
        for options in [], ["--force"]:
            refusal = self.release(image, *options, data=data, env={"V": "2"}, status=4)
            self.assertRegex(refusal, '(?s)No job was changed.*"pull: release".*"pull: once"')
        self.assertEqual(self.running(self.name), before)

        self.assertIn("with the new image of its tag", self.release(image, data=data, env={"V": "2"}, pull="release"))
        self.assertEqual(self.edition(), "new build")

    @extended
    def test_a_site_with_data_takes_the_tag_only_by_force(self):
        site = {"data": {"size": 10, "mount": "/srv"}, "ports": {"http": {"container": 8000}},
                "routes": [{"host": "notes.test", "certificate": "none"}]}
        image = self.push("of the wiki")
        self.release(image, **site)
        self.push("of the new wiki")
        self.assertIn("--force takes it this time", self.release(image, env={"V": "2"}, status=4, **site))
        self.assertEqual(self.edition(), "of the wiki")
        self.release(image, "--force", env={"V": "2"}, **site)
        self.assertEqual(self.edition(), "of the new wiki")

    @extended
    def test_a_change_takes_the_image_of_the_registry(self):
        image = self.push("released")
        self.release(image)
        self.push("pushed again")
        self.assertIn("No changes", self.release(image))
        self.release(image, ram=48)
        self.assertEqual(self.edition(), "pushed again")

    @extended
    def test_a_job_whose_image_is_gone_waits_for_consent(self):
        image = self.push("good at first")
        self.release(image)
        self.aurora("job", "stop", self.application)
        ENGINE.run("rmi", "--force", self.image_of(1))
        shutil.rmtree(self.registry.directory / "content")
        self.push("rebuilt")
        self.aurora("job", "start", "--detach", self.application)
        wait_until(lambda: b"image_gone" in self.aurora("status", status=None).stdout, DEADLINE_S, pause=1)
        self.release(image, "--even-if-blocked")
        self.assertEqual(self.edition(), "rebuilt")

    @extended
    def test_the_pull_has_the_login_in_the_files_of_the_job(self):
        registry = self.enterContext(Registry(Path(self.enterContext(tempfile.TemporaryDirectory())), private=True))
        login = {".docker/config.json": {"text": json.dumps({"auths": {registry.address: {"auth": AUTH}}})}}
        for edition in "private", "more private":
            self.release(registry.push(self.name, edition), "--force", files=login)
            self.assertEqual(self.edition(), edition)

    @extended
    def test_a_rollback_returns_to_the_image(self):
        image = self.push("good")
        self.release(image)
        self.assertIn("Rolled back", self.release(self.registry.push(f"{self.name}-other", "broken"), status=4))

        self.push("broken")
        self.assertIn("Rolled back", self.release(image, "--force", status=4))
        self.assertEqual(self.edition(), "good")

    @extended
    def test_a_revert_keeps_the_image_for_later_tasks_too(self):
        image = self.push("good")
        self.release(image)
        ENGINE.run("pull", self.push("bad"))
        self.revert("--to", "1")
        self.aurora("job", "restart", self.application)
        self.assertEqual(self.edition(), "good")

    @extended
    def test_nothing_stops_for_an_image_that_is_gone(self):
        image = self.push("old")
        self.release(image)
        self.push("new")
        self.release(image, "--force")
        ENGINE.run("rmi", "--force", self.image_of(1))
        shutil.rmtree(self.registry.directory / "content")
        before = self.running(self.name)
        self.assertIn("Its stored image is gone, or cannot be pulled. No job was changed.", self.revert(status=4))

        self.registry.process.kill9()
        output = self.release(image, "--force", status=4)
        self.assertIn("could not be pulled. No job was changed.", output)
        self.assertIn("--even-if-blocked", output)
        self.assertEqual(self.running(self.name), before)
        self.assertIn("because the pull has failed", self.release(image, "--force", "--even-if-blocked"))
        self.assertEqual(self.edition(), "new")

    @extended
    def test_a_job_that_a_failed_release_has_not_reached_keeps_its_image(self):
        image = self.push("good")
        migration = {"job": f"{self.application}-up", "docker": {"image": image}, "cpus": 0.05, "ram": 32,
                     "service": False, "command": "grep good /etc/edition"}
        self.release(image, before=[migration])
        self.push("unmigrated")
        self.release(image, "--force", before=[migration], status=4)
        self.aurora("job", "restart", self.application)
        self.assertEqual(self.edition(), "good")
        self.assertIn(image, self.aurora("job", "export", self.application).stdout.decode())

    @extended
    def test_a_reverted_job_starts_on_a_docker_without_images(self):
        image = self.push("good one")
        self.release(image)
        self.push("bad one")
        self.release(image, "--force")
        self.revert()
        self.aurora("job", "stop", self.application)
        ENGINE.run("rmi", "--force", self.image_of(1), self.image_of(2))
        self.aurora("job", "start", self.application)
        self.assertEqual(self.edition(), "good one")

    @extended
    def test_pull_always_returns_to_its_image_too(self):
        image = self.push("sound")
        self.release(image, pull="always")
        self.push("broken again")
        self.assertIn("Rolled back", self.release(image, pull="always", env={"COMMIT": "2"}, status=4))
        self.assertEqual(self.edition(), "sound")

        self.release(self.push("third"), pull="always", env={"COMMIT": "3"})
        self.push("fourth")
        self.aurora("job", "restart", self.application)
        self.assertEqual(self.edition(), "fourth")

    @extended
    def test_images_that_were_built_are_kept_and_not_pulled(self):
        self.push("of the registry")
        image = self.build("built first")
        self.release(image)
        self.build("built second")
        self.release(image, "--force")
        self.assertEqual(self.edition(), "built second")

        ENGINE.run("image", "prune", "--force")
        self.revert()
        self.aurora("job", "restart", self.application)
        self.assertEqual(self.edition(), "built first")

        self.build("built third")
        self.aurora("job", "restart", self.application)
        self.assertEqual(self.edition(), "built first")

    @extended
    def test_a_slow_pull_fails_no_request(self):
        def run(file):
            done = self.aurora("job", "run", "--verbose", "-", stdin=json.dumps(file).encode())
            return (done.stdout + done.stderr).decode()

        release_slowly(self, self.registry, self.c.http_port, run)

    @extended
    def test_zstd_works_or_is_named(self):
        output = self.release(self.registry.push(self.name, "zstd", "oci", zstd=True), status=None)
        is_old = int(ENGINE.run("version", "--format={{.Server.Version}}").partition(".")[0]) < 23
        self.assertIn("use Debian 13" if is_old else "is running", output)


@extended
class Pruning(ImageCase):
    OPTIONS = ("--image-gc-delay=6secs",)

    def test_the_last_five_images_stay(self):
        for edition in range(1, 7):
            self.release(self.push(f"edition {edition}"), "--force")
        first = self.image_of(1)
        wait_until(lambda: first not in ENGINE.run("images", "--all", "--quiet", "--no-trunc"), DEADLINE_S, pause=1)
        time.sleep(12)
        self.revert("--to", "2")
        self.assertEqual(self.edition(), "edition 2")

    def test_a_job_keeps_its_images_while_an_older_one_runs(self):
        running, earlier, failed = (ENGINE.run("inspect", "--format={{.Id}}", ENGINE.add_image(
            f"localhost/kept:{n}", files={"etc/edition": str(n)})).strip() for n in range(3))
        self.addCleanup(ENGINE.run, "rm", ENGINE.run("create", running, "true").strip())
        kept = Path(self.enterContext(tempfile.TemporaryDirectory()), ".kept")
        kept.mkdir()
        for age, image in enumerate((failed, running, earlier), 100):
            (kept / f"{image}@job").touch()
            os.utime(kept / f"{image}@job", (time.time() - age,) * 2)

        script = 'program=docker; . "$0/mesos/local/agent/container/pulled_images.sh"; review_kept_images 60'
        subprocess.run(["sh", "-c", script, ROOT], cwd=kept.parent, check=True)
        self.assertEqual(len(list(kept.iterdir())), 3)

    def test_an_image_that_starts_during_a_review_stays_the_newest(self):
        kept = Path(self.enterContext(tempfile.TemporaryDirectory()), ".kept")
        kept.mkdir()
        (kept / "old@job").touch()
        # The clock of files is coarse, so the engine responds only when that clock has passed the new image's start.
        script = """engine() {
                touch -d "@$(date +%s.%N)" .kept/new@job
                until touch now && [ now -nt .kept/new@job ]; do :; done
                echo container
            }
            program=engine; . "$0/mesos/local/agent/container/pulled_images.sh"; review_kept_images 600"""
        subprocess.run(["sh", "-c", script, ROOT], cwd=kept.parent, check=True, timeout=DEADLINE_S)
        self.assertLess((kept / "old@job").stat().st_mtime_ns, (kept / "new@job").stat().st_mtime_ns)


@extended
class AgentUpkeep(unittest.TestCase):
    def test_a_full_disk_loses_only_unused_images_of_registries(self):
        with tempfile.TemporaryDirectory() as directory, Registry(Path(directory), private=False) as registry:
            pulled = [registry.push(name, name) for name in ("unused", "used", "renamed", "finished", "ending")]
            for image in pulled:
                ENGINE.run("pull", image)
        unused, used, renamed, finished, ending = pulled
        ENGINE.run("create", used)
        ENGINE.run("tag", renamed, "localhost/mine")
        loaded = ENGINE.add_image(f"{registry.address}/loaded:latest", files={"etc/edition": "loaded"})

        # The disk is always full, and the script sleeps for 600 seconds after each round.
        stubs = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name, script in ("df", "echo 100%"), ("sleep", f'touch {stubs}/slept-$1; exec /bin/sleep "$@"'):
            (stubs / name).write_text(f"#!/bin/sh\n{script}\n")
            (stubs / name).chmod(0o755)

        # Mesos keeps both containers, and has not finished with the second.
        for name, image in ("finished", finished), ("ending", ending):
            ENGINE.run("run", "--network=none", f"--name=mesos-{name}", image, "true")
            (stubs / f"agent/meta/slaves/latest/frameworks/f/executors/{name}/runs/{name}").mkdir(parents=True)
        next(stubs.rglob("runs/finished")).joinpath("executor.sentinel").touch()
        (stubs / "helpers").mkdir()
        (stubs / "helpers/docker").symlink_to(shutil.which("docker"))

        def left_by(setting):
            (stubs / "slept-600").unlink(missing_ok=True)
            (stubs / "settings").write_text(f"MASTER=10.0.0.1:5050 IP=10.0.0.4 WORK_DIR={stubs} PATH={stubs}:$PATH\n"
                                            f"PRUNE_DOCKER_IMAGES={setting}\n")
            with subprocess.Popen([START, "upkeep", stubs / "settings"], start_new_session=True) as upkeep:
                try:
                    wait_until((stubs / "slept-600").exists, DEADLINE_S)
                finally:
                    os.killpg(upkeep.pid, signal.SIGKILL)
            return set(ENGINE.run("images", "--format={{.Repository}}:{{.Tag}}").split())

        self.assertIn(unused, left_by("untagged"))
        self.assertEqual(left_by("pulled") & {*pulled, loaded}, {used, renamed, ending, loaded})


@extended
class Move(TransferCase):
    def test_a_move_stops_nothing_if_its_pull_fails(self):
        c = self.prepare(flags=[*FLAGS, "-allowed_container_types=MESOS,DOCKER"])
        c.start()
        with Registry(Path(c.dir), private=False) as registry:
            job = service(docker={"image": registry.push("db", "first")}, pull="always",
                          data={"size": 10, "mount": "/srv"})
            self.aurora("job run @db", job)
        before = self.running("db")
        self.assertIn("could not be pulled", self.aurora("volume move --yes @db/0", status=None))
        self.assertEqual(self.running("db"), before)

    def test_consent_to_the_stop_of_a_database_stops_no_service_that_cannot_start_elsewhere(self):
        c = self.prepare(flags=[*FLAGS, "-allowed_container_types=MESOS,DOCKER"],
                         master_flags=["--agent-hostname=host%d"])
        c.start()
        self.aurora("agent drain --yes host2")
        self.aurora("job run @db", service())
        with Registry(Path(c.dir), private=False) as registry:
            self.aurora("job run @web", {"docker": {"image": registry.push("web", "only")}, "pull": "always",
                                         "command": "exec sleep 9999", "update": {"watch": "0s"}})
        before = self.running("web")
        self.aurora("agent activate host2")
        self.assertIn("will be down", self.aurora("agent drain --yes --detach host1"))
        self.wait(lambda: "could not be pulled" in self.aurora("host_status --hosts=host1", program="aurora_admin"),
                  "the drain waits")
        self.assertEqual(self.running("web"), before)


@extended
class InCluster(TransferCase):
    def setUp(self):
        c = self.prepare(agents=1, master_flags=["--agent-hostname=127.0.0.%d"],
                         flags=[*FLAGS, "-allowed_container_types=MESOS,DOCKER"])
        if IS_REAL:
            self.enterContext(container_agents(c, ENGINE, []))
            install_on_agents(c)
            give_helpers(c)
        c.start()
        self.registry = self.enterContext(Registry(Path(c.dir), private=False))

    def await_edition(self, edition):
        self.wait(lambda: edition in self.aurora("task logs www-data/prod/web/0"), f"the {edition} image runs")

    def test_force_pulls_and_a_revert_runs_the_very_image(self):
        job = {"job": "www-data/prod/web", "docker": {"image": self.registry.push("web", "first")}, "ram": 64,
               "command": "cat /etc/edition; echo; exec sleep 9999", "update": {"watch": "1s"}}
        file = {"application": "www-data/prod/shop", "jobs": [job]}
        self.aurora("job run", file)
        first = ENGINE.run("images", "--quiet", job["docker"]["image"]).strip()
        self.registry.push("web", "second")
        self.aurora("job run --force", file)
        self.await_edition("second")

        ENGINE.run("container", "prune", "--force")
        ENGINE.run("rmi", "--force", first)
        self.aurora("app revert --yes www-data/prod/shop")
        self.await_edition("first")

    def test_a_failed_pull_stops_nothing(self):
        job = {"job": "www-data/prod/web", "docker": {"image": self.registry.push("plain", "first")}, "ram": 64,
               "command": "exec sleep 9999", "update": {"watch": "1s"}}
        self.aurora("job run", job)
        before = self.running("web")
        job["docker"]["image"] += "-mistyped"
        self.assertIn("Its image could not be pulled", self.aurora("job run", job, status=4))
        self.assertEqual(self.running("web"), before)

    def test_a_slow_pull_fails_no_request(self):
        release_slowly(self, self.registry, self.c.scheduler.http_port,
                       lambda file: self.aurora("job run --verbose", file))


@extended
class Pages(TransferCase):
    """With SCREENSHOTS=1, build/screenshots gets what a user sees."""

    def look(self, picture, *texts):
        self.b.wait_all(*texts)
        self.assertNotRegex(self.b.text(), r"undefined|NaN|\[object|failed to render")
        if os.environ.get("SCREENSHOTS"):
            self.b.screenshot(f"{self.c.build}/screenshots/images-{picture}.png")

    def start_release(self, image):
        job = {"job": "www-data/prod/web", "docker": {"image": image}, "ram": 64, "update": {"watch": "1s"},
               "command": "cat /etc/edition; echo; exec sleep 9999"}
        file = json.dumps({"application": "www-data/prod/shop", "jobs": [job]})
        self.assertEqual(self.c.leader().rpc("startRelease", request={"file": file})["responseCode"], "OK")

    def test_a_release_with_a_slow_pull_and_a_failover(self):
        c = self.prepare(agents=1, schedulers=3, master_flags=["--agent-hostname=127.0.0.%d"],
                         flags=[*FLAGS, "-allowed_container_types=MESOS,DOCKER"])
        c.start()
        valve = self.enterContext(Valve(self.enterContext(Registry(Path(c.dir), private=False))))
        old, page = c.leader(), "/applications/www-data/prod/shop"
        self.b = Browser(f"http://127.0.0.1:{old.http_port}")
        self.addCleanup(self.b.close)
        self.start_release(valve.push("pages-1", "first of the pages"))
        self.b.open(page, "Release 1 is running")

        valve.is_open.clear()
        self.start_release(valve.push("pages-2", "second of the pages"))
        self.assertTrue(valve.is_awaited.wait(DEADLINE_S))
        self.look("pull", "Release 2: in progress", "pulled")
        self.b.open("/scheduler/www-data/prod/web")
        self.look("pull-job", "Its instance runs")
        self.b.open("/scheduler")
        self.look("pull-cluster", "shop")

        self.b.open(page)
        self.b.press("Abort…")
        self.look("abort", "This ends release 2, and rolls it back.")
        old.kill9()
        self.look("no-leader", "Reconnecting")

        self.b.base = f"http://127.0.0.1:{c.leader().http_port}"
        self.wait(lambda: self.b.driver.current_url.startswith(self.b.base), "the page has moved to the new leader")
        self.look("new-leader", "Live", "Release 2: in progress")
        valve.is_open.set()
        self.look("released", "Release 2 is running", "pages-2")

        self.b.press("Revert to 1")
        self.look("revert", "www-data/prod/web would change.")
        self.b.confirm()
        self.b.wait("Release 3 is running")
        self.b.press("New release")
        self.look("form", "Release 3 already matches this file")

        self.start_release(valve.push("pages-4", "fourth") + "-mistyped")
        self.b.open(page)
        self.look("failed-pull", "Release 4: failed", "could not be pulled")


if __name__ == "__main__":
    unittest.main()
