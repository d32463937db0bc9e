"""`health.command` as a list, and `health.unavailable_after`, on each kind of launch.

The same tests run on mesos-local and on a real Mesos."""
import json
import re
import unittest

import test_containers
from command_line import client_env, run_aurora
from test_containers import NGINX, SECRET
from tiers import extended

TIER = "ci"

setUpModule = test_containers.setUpModule

PERL = "/usr/bin/perl"
IDLE = {"entrypoint": [PERL, "-e", "sleep 999"]}  # its image has no shell
SMALL = {"cpus": 0.1, "ram": "32 MB"}
WORDS = ["a b", "", "$HOME", "'\"`id`;*", "é\n"]
# Passes if its arguments and two variables are the ones that its first argument spells in hexadecimal.
COMPARE = 'exit(pack("H*", shift) ne join("|", @ARGV, $ENV{PLAIN}, $ENV{HIDDEN}))'
# Its nth run passes if the nth character of its argument is a plus.
IN_TURN = 'open(F, ">>", shift) or die; syswrite(F, "x"); exit(substr($ARGV[0], -1 + -s F, 1) ne "+")'


def check(*command: str, **fields: object) -> dict[str, object]:
    return {"command": list(command), "every": "0.2s", "delay": "0s", "timeout": "30s", "grace": "2m", **fields}


def launches(health: dict[str, object], **variables: object) -> dict[str, dict[str, object]]:
    checked = {"health": health, **variables}
    command = {"command": "exec sleep 999"}
    return {
        "command": command | checked,
        "docker": {"docker": {"image": NGINX}} | IDLE | checked,
        "image": {"image": NGINX} | IDLE | checked,
        "sidecar": command | {"sidecars": {"s": command | SMALL | checked}},
        "sidecar-image": command | {"sidecars": {"s": {"image": NGINX} | IDLE | SMALL | checked}},
    }


class Commands(test_containers.OnCluster):
    def expect_words(self, *names: str, has_secret: bool) -> None:
        expected = "|".join([*WORDS, "0", "plain", SECRET if has_secret else ""]).encode().hex()
        variables = {"env": {"PLAIN": "plain"}} | ({"secrets": {"HIDDEN": "db"}} if has_secret else {})
        for launch, fields in launches(check(PERL, "-e", COMPARE, expected, *WORDS, "%instance%"), **variables).items():
            if not names or launch in names:
                with self.subTest(launch):
                    name = f"words-{launch}-{has_secret:d}"
                    self.apply(name, stop="0s", **fields)
                    self.wait_task(name, "RUNNING")
                    self.kill_all()

    def test_no_shell_reads_the_words(self) -> None:
        self.expect_words("command", "docker", has_secret=False)

    @extended
    def test_each_launch_gives_it_the_variables_and_secrets(self) -> None:
        self.expect_words(has_secret=True)

    @extended
    def test_a_program_is_found_in_the_path_and_a_missing_one_fails(self) -> None:
        for launch in launches({}):
            with self.subTest(launch):
                self.apply(f"found-{launch}", stop="0s", **launches(check("perl", "-e", "1"))[launch])
                self.wait_task(f"found-{launch}", "RUNNING")
                self.apply(f"missing-{launch}", stop="0s", **launches(check("missing", grace="0s"))[launch])
                self.wait_task(f"missing-{launch}", "FAILED")
                self.kill_all()

    def expect_tolerance(self, launch: str) -> None:
        """Of four series of failures, the third makes the instance unavailable, and the last one kills it."""
        counter = "/tmp/n" if launch in ("docker", "image") else "n"
        health = check(PERL, "-e", IN_TURN, counter, "+--+--+---+", failures=4, unavailable_after=3)
        self.apply(f"slow-{launch}", stop="0s", **launches(health)[launch])
        task = self.wait_task(f"slow-{launch}", "FAILED")["assignedTask"]["taskId"]
        self.assertEqual(re.findall(rf"task-health.* task={task} healthy=(\w+)", self.c.scheduler.log),
                         ["false", "true", "false"])
        self.kill_all()

    def test_an_instance_outlasts_failed_checks(self) -> None:
        self.expect_tolerance("command")

    @extended
    def test_each_executor_reports_every_failure(self) -> None:
        for launch in "docker", "image", "sidecar":
            with self.subTest(launch):
                self.expect_tolerance(launch)

    def test_an_export_has_both(self) -> None:
        health = check("true", *WORDS, unavailable_after=3)
        self.apply("kept", command="true", health=health, where={"host": "none"})
        done = run_aurora("job", "export", "www-data/prod/kept", env=client_env(self.c.scheduler.http_port))
        exported = json.loads(done.stdout)
        self.assertEqual(exported["health"]["command"], ["true", *WORDS])
        self.assertEqual(exported["health"]["unavailable_after"], 3)
        self.assertEqual(self.c.rpc("planJob", **exported)["result"]["planJobResult"]["action"], "NONE")


if __name__ == "__main__":
    unittest.main()
