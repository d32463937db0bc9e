"""Releases whose image has a tag that moves, with a real Docker and a registry."""
import json
import os
import time
import unittest
from pathlib import Path

from cluster import wait_until
from container_agents import container_agents
from engines import Engine
from registry import Registry
from task_client import DEADLINE_S
from test_local_server import Case
from tiers import extended, in_ci
from transfers import FLAGS, TransferCase

TIER = "full"

ENGINE = Engine("docker")


def setUpModule():
    unittest.addModuleCleanup(ENGINE.start().stop)


class ImageCase(Case):
    def setUp(self):
        self.registry = self.enterContext(Registry(Path(self.c.dir), private=False))
        self.name = self.id().rpartition(".")[2][-20:].strip("_").replace("_", "-")
        self.application = f"{self.ROLE}/prod/{self.name}"

    def release(self, image, *options, status=0):
        """The edition "broken" exits at once."""
        job = {"job": self.application, "docker": {"image": image}, "cpus": 0.05, "ram": 32, "update": {"watch": "3s"},
               "command": "! grep broken /etc/edition && exec sleep 9999"}
        text = json.dumps({"application": self.application, "jobs": [job]})
        done = self.aurora("job", "run", *options, "-", stdin=text.encode(), status=status)
        return (done.stdout + done.stderr).decode()

    def revert(self, *options, status=0):
        done = self.aurora("app", "revert", *options, self.application, status=status)
        return (done.stdout + done.stderr).decode()

    def push(self, edition):
        return self.registry.push(self.name, edition)

    def edition(self):
        return self.inside(self.name, "cat /etc/edition")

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

    @extended
    def test_a_rollback_returns_to_the_image(self):
        image = self.push("good")
        self.release(image)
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
        ENGINE.run("rmi", self.image_of(1))
        before = self.running(self.name)
        self.assertIn("Its image is gone. No job was changed.", self.revert(status=4))

        self.registry.process.kill9()
        self.assertIn("could not be pulled. No job was changed.", self.release(image, "--force", status=4))
        self.assertEqual(self.running(self.name), before)

    @extended
    def test_force_says_that_a_name_has_no_registry(self):
        ENGINE.run("pull", self.push("local"))
        ENGINE.run("tag", self.push("local"), "localhost/built")
        self.release("localhost/built")
        self.assertIn("that name has no registry", self.release("localhost/built", "--force"))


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


@extended
class InCluster(TransferCase):
    def test_force_pulls_and_a_revert_stops_nothing(self):
        c = self.prepare(agents=1, flags=[*FLAGS, "-allowed_container_types=MESOS,DOCKER"])
        if "TEST_MESOS_BIN" in os.environ:
            self.enterContext(container_agents(c, ENGINE, []))
        c.start()
        registry = self.enterContext(Registry(Path(c.dir), private=False))
        job = {"job": "www-data/prod/web", "docker": {"image": registry.push("web", "first")}, "cpus": 0.1, "ram": 64,
               "command": "cat /etc/edition; echo; exec sleep 9999", "update": {"watch": "1s"}}
        file = {"application": "www-data/prod/shop", "jobs": [job]}
        self.aurora("job run", file)
        registry.push("web", "second")
        self.aurora("job run --force", file)
        self.wait(lambda: "second" in self.aurora("task logs www-data/prod/web/0"), "the new image runs")

        before = self.running("web")
        self.assertIn("only one server keeps old images. No job was changed.",
                      self.aurora("app revert www-data/prod/shop", status=4))
        self.assertEqual(self.running("web"), before)


if __name__ == "__main__":
    unittest.main()
