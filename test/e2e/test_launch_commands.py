"""A command behaves in a task as it does in a plain shell, under each kind of launch. Also runs on a real Mesos."""
import json
import re
import signal
import unittest

import test_containers
from cluster import wait_until
from engines import PROGRAM
from shell_commands import ENDING, STOPPED, Result, run_directly
from test_containers import DEADLINE_S, ENDED, SHELL
from tiers import extended, in_ci

TIER = "full"

setUpModule = test_containers.setUpModule
COMMANDS = ENDING + STOPPED
SIGNALS = {signal.strsignal(s): s for s in signal.Signals}


def comparable(result, command, in_engine):
    """An engine reports a signal as a status. At a stop, it is chance whether a shell lives to report a killed child.
    A shell's messages begin with the name under which it was started, which differs between executors."""
    status = 128 - result.status if in_engine and result.status < 0 else result.status
    stderr = re.sub(r"(?m)^(/bin/)?sh: (line \d+: )?", "sh: ", result.stderr)
    stderr = re.sub(r"^WARNING: Your kernel does not support swap limit .*\n", "", stderr)  # Docker's own
    return Result(status, result.stdout, "" if command in STOPPED else stderr)


def image_with_stop_signal(name):
    """Podman takes the signal only from an import, and Docker only from a container."""
    engine, image = test_containers.ENGINE, f"localhost/stop:{name}"
    if not test_containers.IS_REAL:
        return engine.add_image(image, cmd=["/bin/sh"], settings=(f"STOPSIGNAL {name}",))
    engine.run("commit", engine.run("create", f"--stop-signal={name}", SHELL, "sh").strip(), image)
    return image


class Commands(test_containers.OnCluster):
    def status(self, task):
        message = task["taskEvents"][-1]["message"]
        if found := re.search(r"exited with status (\d+)", message):
            return int(found[1])
        return -SIGNALS[re.search(r"terminated with signal (.*?)(?: \(core dumped\))?$", message)[1]]

    def own_stderr(self, task):
        path = f"/api/v1/output?task={task['assignedTask']['taskId']}&file=stderr&own=1"
        return json.loads(self.c.scheduler.get(path))["data"]

    def run_as_tasks(self, kind, fields):
        """Returns the terminal task of each command. The agent runs a few at a time."""
        for i, command in enumerate(COMMANDS):
            response = self.c.rpc("applyJob", job=f"www-data/prod/{kind}-{i}", command=command, cpus=0.5, ram="64 MB",
                                  disk="16 MB", service=False, stop="2m", **fields)
            self.assertEqual(response["responseCode"], "OK", response)

        ended = {}
        while len(ended) < len(COMMANDS):
            def make_progress():
                before = len(ended)
                jobs = [{"role": "www-data", "environment": "prod", "name": f"{kind}-{i}"}
                        for i, command in enumerate(COMMANDS) if command not in ended]
                for task in self.c.tasks(jobKeys=jobs, statuses=["RUNNING", *ENDED]):
                    job = task["assignedTask"]["task"]["job"]
                    command = COMMANDS[int(job["name"].rpartition("-")[2])]
                    if task["status"] in ENDED:
                        ended[command] = task
                    elif command in STOPPED and "ready" in self.output(task):
                        self.c.rpc("killTasks", job=job)
                return len(ended) > before
            wait_until(make_progress, DEADLINE_S - 20, pause=0.2, what=f"{[c for c in COMMANDS if c not in ended][:8]}")
        return ended

    def compare(self, kind, shell, signals_all, **fields):
        self.assertGreaterEqual(len(set(COMMANDS)), 60)
        in_engine = "docker" in fields or ("image" in fields and not test_containers.IS_REAL)
        for command, task in self.run_as_tasks(kind, fields).items():
            with self.subTest(command):
                as_task = Result(self.status(task), self.output(task), self.own_stderr(task))
                directly = run_directly(shell, command, signals_all)
                self.assertEqual(*(comparable(r, command, in_engine) for r in (as_task, directly)))

    def test_on_the_host(self):
        self.compare("host", "/bin/sh", signals_all=True)

    @extended
    def test_in_a_task_group(self):
        self.compare("group", "/bin/sh", signals_all=False, secrets={"DB": "db"}, files={"a": {"text": ""}})

    @extended
    def test_in_an_image(self):
        self.compare("image", PROGRAM, signals_all=True, image=SHELL)

    @extended
    def test_in_an_image_in_a_task_group(self):
        self.compare("image-group", PROGRAM, signals_all=False, image=SHELL, files={"a": {"text": ""}})

    @extended
    def test_under_docker(self):
        self.compare("docker", PROGRAM, signals_all=False, docker={"image": SHELL})

    @in_ci
    def test_docker_sends_the_stop_signal_of_the_image(self):
        names = ("INT", "QUIT", "USR1", "WINCH", "37")
        for name in names:
            image = image_with_stop_signal(name)
            self.apply(f"stop-{name}", docker={"image": image}, stop="2m",
                       command=f"trap 'echo got {name}; kill $!; exit' {name}; (echo ready; exec sleep 600) & wait")
        tasks = {name: self.wait_task(f"stop-{name}", "RUNNING") for name in names}
        for task in tasks.values():
            self.wait_output(task, "ready")
        for name, task in tasks.items():
            self.c.rpc("killTasks", job=task["assignedTask"]["task"]["job"])
            self.wait_output(task, f"got {name}")


if __name__ == "__main__":
    unittest.main()
