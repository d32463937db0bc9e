"""Transfers where tasks have other users: on trials, on real agents, and on a locked cluster."""
import json
import os
import shlex
import subprocess
import unittest
from pathlib import Path

import test_docs
import test_first_cluster
import test_names
from container_agents import container_agents
from engines import BUSYBOX, PROGRAM, Engine, enter_namespaces, root_file_system
from task_client import processes_with
from tiers import extended, in_ci
from transfers import DEADLINE_S, FLAGS, TransferCase, install_on_agents, service, tree
from trial import Trial

TIER = "full"

GUIDE = "docs/data.md#copying-and-moving-data"
# Only the user 999 can enter its directory, as with a database.
PRIVATE = ("cd /srv/db; [ -e own ] || { mkdir -m 700 own; echo rows >own/table; chown -R 999:999 own; }; "
           "echo $(stat -c %u own) $(cat own/table) >>log; cat log; exec sleep 9999")
DATA = {"size": 50, "mount": "/srv/db"}


@in_ci
@unittest.skipIf(os.geteuid(), "it needs root")
class GuideTest(TransferCase):
    def starts_are_written(self):
        """The page's job ends with `exec sleep 3600`."""
        return len(processes_with("3600")) >= len(self.c.tasks(jobName="notes", statuses=["RUNNING"]))

    def test_the_page_on_the_trial(self):
        enter_namespaces()
        self.c = Trial()
        self.addCleanup(self.c.close)
        self.c.start()

        for where, block in test_docs.steps(GUIDE):
            if not where:
                Path(self.c.dir, "notes.yaml").write_text(block)
            for command in block if where else ():
                done = subprocess.run(["bash", "-c", command.text], env=self.env(), cwd=self.c.dir,
                                      text=True, capture_output=True, timeout=DEADLINE_S, check=False)
                self.assertEqual(done.returncode, 0, command.text + done.stderr)
                self.assertRegex(done.stdout, "(?s)" + command.shape())
                self.wait(self.starts_are_written, "each task has written its line")

        # The copy has the first start. Production has also started after the import and after the move.
        def starts():
            return [self.aurora(f"task download www-data/{env}/notes/0 data/starts -", status=None).splitlines()
                    for env in ("prod", "test")]
        self.wait(lambda: [len(lines) for lines in starts()] == [3, 2], "both have started on their files")
        self.assertEqual(*(lines[:1] for lines in starts()))


@extended
@unittest.skipIf(test_names.IS_REAL, "the trial has mesos-local")
class TrialsTest(TransferCase, test_names.OtherTrials or unittest.TestCase):
    """The trials of that class: as root, with Docker for another user, and with rootless Podman."""
    test_without_names_a_command_stays_in_the_namespaces_of_the_trial = None
    test_addresses_of_jobs_without_root = test_addresses_of_jobs_with_rootless_podman = None

    def check_each_launch(self):
        command = f'for p in mkdir chown stat cat; do alias $p="busybox $p"; done\n{PRIVATE}'
        image = test_names.IMAGE if "rootless" in self.id() else BUSYBOX
        jobs = {"boxed": service(command, docker={"image": image}, data=DATA, stop="1s"),
                "plain": service("cd data; mkdir -p -m 2750 own; echo rows >>log; cat log; exec sleep 9999")}
        for name, job in jobs.items():
            self.aurora(f"job run @{name}", job)
            self.wait(lambda name=name: "rows" in self.aurora(f"task logs @{name}/0"), "its first start")
            before = tree(self.files(name))
            self.aurora(f"volume export --live @{name}/0 db.tar")
            self.aurora(f"volume import --stop --yes @{name}/0 db.tar")
            self.wait(lambda name=name: self.aurora(f"task logs @{name}/0").count("rows") == 2, "its second start")
            self.aurora(f"volume move --yes @{name}/0")
            self.wait(lambda name=name: self.aurora(f"task logs @{name}/0").count("rows") == 3, "its third start")
            self.assertEqual(tree(self.files(name)) | {"log": None}, before | {"log": None})
        self.assertEqual((self.files("boxed") / "log").read_text(), "999 rows\n" * 3)


@unittest.skipUnless(test_names.IS_REAL, "needs a real Mesos")
class RealAgentsTest(TransferCase):
    def test_a_docker_user_keeps_more_data_than_the_tasks_have_memory(self):
        engine = Engine("docker").start()
        self.addCleanup(engine.stop)
        image = engine.add_image("localhost/user:test", settings=("USER 999:999",))
        self.prepare(flags=[*FLAGS, "-allowed_container_types=MESOS,DOCKER", "-allow_docker_parameters=true"])
        self.enterContext(container_agents(self.c, engine, []))
        install_on_agents(self.c)
        self.c.start()

        def wait_for_start(n):
            self.wait(lambda: (self.files("db") / "log").read_text() == "999 rows\n" * n, f"start {n}")
        self.aurora("job run @db", service(PRIVATE, docker={"image": image}, data=DATA | {"size": 500}, stop="1s"))
        wait_for_start(1)
        self.aurora("volume export --stop @db/0 db.tar")
        self.aurora("volume import --stop --yes @db/0 db.tar")
        wait_for_start(2)

        source = self.files("db")
        (source / "own/large").write_bytes(os.urandom(1 << 20) * 400)
        self.aurora("volume move --yes @db/0")
        wait_for_start(3)
        self.assertEqual(tree(self.files("db") / "own"), tree(source / "own"))
        self.assertEqual(*(os.getxattr(top, "system.posix_acl_access") for top in (source, self.files("db"))))


class LockedTest(test_first_cluster.OnRealMesos):
    """The two machines of the first cluster, and aurora2 as a second agent without Docker."""
    not_run = (*test_docs.NOT_RUN, "aurora_admin check", ".*prod/hello")

    def test_commands_and_docker(self):
        second, image = self.machines["aurora2"], Path(self.node.dir, "image.tar")
        image.write_bytes(root_file_system(subprocess.check_output([PROGRAM, "--list"], text=True).split(), {}))
        self.node.run(f"docker import --change='ENV PATH=/bin' --change='USER 999:999' {image} shell")
        jobs = [service(PRIVATE, docker={"image": "shell"}, data=DATA, stop="1s", job="www-data/prod/boxed"),
                service("id -u >>data/log; cat data/log; exec sleep 9999", job="www-data/prod/plain")]
        self.aurora(f"job run - <<<{shlex.quote(json.dumps(jobs))}")
        second.run("mkdir -p /sys/fs/cgroup/mesos; ssh aurora1 sudo cat /etc/aurora-bundles/agent | "
                   "install -Dm600 /dev/stdin /etc/aurora-bundles/agent; "
                   f"echo 'MASTER=10.0.0.1:5050 IP={second.address} {test_first_cluster.without_limits()}' "
                   ">>/etc/default/aurora-mesos; systemctl start aurora-mesos-agent")

        client = "HOME=/srv/reader AURORA_URL=https://aurora1:8443 SSL_CERT_FILE=/etc/aurora-bundles/ca.pem aurora"
        for line, name, log in (("export --live KEY /srv/db.tar", "boxed", "999 rows\n"),
                                ("import --stop --yes KEY /srv/db.tar", "boxed", "999 rows\n" * 2),
                                (f"move --yes --to {second.address} KEY", "plain", "33\n" * 2)):
            key = f"www-data/prod/{name}/0"
            if "move" in line:
                self.wait_for_output(self.first, "curl -n 127.0.0.1:8081/offers", second.address)
            self.first.run(f"{client} volume {line.replace('KEY', key)}", timeout=self.patience_s)
            self.wait_for_output(self.first, f"aurora task logs {key}", log)

        self.aurora(f"volume move --yes --to {test_first_cluster.AGENT} www-data/prod/plain/0")
        self.wait_for_output(self.first, "aurora task logs www-data/prod/plain/0", "33\n" * 3)

        grown = [job | {"data": job["data"] | {"size": 70}} for job in jobs]
        self.aurora(f"job run - <<<{shlex.quote(json.dumps(grown))}")
        for name, log in ("boxed", "999 rows\n" * 3), ("plain", "33\n" * 4):
            self.wait_for_output(self.first, f"aurora task logs www-data/prod/{name}/0", log)
            self.wait_for_output(self.first, f"aurora volume list www-data/prod/{name} | grep 'in use *70 MB'", "0%")


if __name__ == "__main__":
    unittest.main()
