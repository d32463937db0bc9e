"""Types the README's job and docs/tutorial.md on the cluster of `make run`, and compares the output with the page."""
import os
import re
import signal
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

import test_docs
from cluster import die_with_parent, wait_until
from examples import one_at_a_time
from tree import ROOT

TIER = "ci"

READS = r"aurora (job status|cron show|status)"


class TutorialTest(unittest.TestCase):
    def start_cluster(self, build):
        build.mkdir()
        for program in ("aurora", "aurora_admin", "aurora-scheduler", "mesos-local"):
            (build / program).symlink_to(Path(os.environ["BUILD"], program).absolute())
        log = build / "run.out"
        with log.open("wb") as out:
            run = subprocess.Popen(["/usr/bin/python3", f"{ROOT}/docs/examples/run.py", "--build", build],
                                   stdout=out, stderr=out, start_new_session=True, preexec_fn=die_with_parent)
        self.addCleanup(lambda: self.assertEqual(run.wait(60), 0, log.read_text()))
        self.addCleanup(run.send_signal, signal.SIGINT)
        wait_until(lambda: "Ctrl-C stops everything" in log.read_text() or run.poll() is not None, 120, what="make run")
        self.assertIsNone(run.poll(), log.read_text())
        return re.search(r"(http://\S+)/scheduler\n", log.read_text())[1]

    def test_tutorial(self):
        one_at_a_time(self)
        home = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="aurora-test-")))
        home.chmod(0o755)
        env = {"AURORA_URL": self.start_cluster(home / "build"), "PATH": f"{home}/build:/usr/bin:/bin",
               "HOME": str(home), "AURORA_CONFIG_ROOT": "/nowhere", "AURORA_CLIENT_SPEED": "4"}

        commands = [c for where, block in test_docs.steps("README.md") if where for c in block if "greeter" in c.text]
        self.assertGreater(len(commands), 3)
        commands += [c for where, block in test_docs.steps(test_docs.TUTORIAL) if where for c in block]
        self.assertGreater(len(commands), 20)
        for command in commands:
            shape = re.compile(command.shape(), re.S)
            deadline = time.monotonic() + (30 if command.matches(READS) else 0)
            while True:
                done = subprocess.run(["bash", "-c", command.text], cwd=home, env=env, text=True, timeout=120,
                                      stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
                if shape.search(done.stdout) or time.monotonic() > deadline:
                    break
            print(f"$ {command.text}\n{done.stdout}", end="")
            self.assertEqual(done.returncode, 0, command.text)
            self.assertRegex(done.stdout, shape)


if __name__ == "__main__":
    unittest.main()
