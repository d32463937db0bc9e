"""data.backup.dump: databases are copied while they serve, and loaded where no client can reach them."""
import contextlib
import json
import os
import signal
import socket
import subprocess
import unittest
from pathlib import Path
from typing import Any

from container_agents import container_agents
from engines import BUSYBOX, Engine
from numbered_rows import PASSWORD
from offsite import FORMAT_1, Repository
from schedules import NOT_DUE
from secured import USERS, login, require_logins
from test_offsite import ITEM, OffsiteCase
from tiers import in_ci
from transfers import DEADLINE_S, FLAGS, install_on_agents, service

TIER = "full"

RESTORE = "volume restore --stop --yes @db/0"
# It listens on a port that the scheduler does not know of, too.
SERVER = "busybox httpd -f -p 7001 -h data & exec busybox httpd -f -p $PORT_http -h data"
Job = dict[str, Any]


def backup(dump: object, **data: object) -> Job:
    return {"size": 200, "backup": {"cron": NOT_DUE, "dump": dump}, **data}


def store(save: str = "cat data/rows", load: str = "cat >data/rows", **fields: Any) -> Job:
    job: Job = service(SERVER, ports=["http"], data=backup({"save": save, "load": load}))
    return job | fields


class DumpCase(OffsiteCase):
    needs_docker = False

    def setUp(self) -> None:
        # The engine comes first, because it enters a new network.
        on_mesos = "TEST_MESOS_BIN" in os.environ
        if self.needs_docker or on_mesos:
            self.engine = Engine("docker").start()
            self.addCleanup(self.engine.stop)
        c = self.prepare(agents=1, flags=FLAGS, master_flags=["--shared-ports=[1024-9999]"])
        self.repository = Repository(c.dir)
        self.repository.fill()
        self.repository.start()
        self.addCleanup(self.repository.kill9)

        self.secret = Path(c.dir, "secrets/www-data/db")
        self.secret.parent.mkdir(parents=True)
        self.secret.write_text(PASSWORD)
        c.scheduler.argv += [f"-offsite_file={self.repository.file}", f"-secrets_dir={c.dir}/secrets",
                             "-allowed_container_types=MESOS,DOCKER"]
        Path(c.dir).chmod(0o777)
        if on_mesos:
            self.enterContext(container_agents(c, self.engine, []))
            install_on_agents(c)
            for agent in c.master.agents:  # as on a locked one
                agent.argv = [word.replace("--isolation=", "--isolation=namespaces/pid,linux/nnp,")
                              for word in agent.argv]
        else:
            c.master.argv.remove("--no-switch-user")


class CommandsTest(DumpCase):
    def deploy_store(self, **fields: Any) -> None:
        self.c.start()
        self.aurora("job run @db", store(**fields))
        self.rows = os.urandom(3 << 20)
        (self.files("db") / "rows").write_bytes(self.rows)

    def assert_serves_from(self, volume: Job) -> None:
        self.running("db")
        self.assertEqual(self.current("db")["id"], volume["id"])

    @in_ci
    def test_a_dump_stops_nothing_and_is_loaded_in_private(self) -> None:
        loading, go = Path(self.c.dir, "loading"), Path(self.c.dir, "go")
        load = f"""cat >data/rows; busybox wget -qO- 127.0.0.1:7001/rows | wc -c >data/served
            echo "$SECRET $(cat note)" >data/seen; touch {loading}; until [ -e {go} ]; do sleep 0.1; done"""
        self.deploy_store(load=load, secrets={"SECRET": "db"}, files={"note": {"text": "hello"}})
        task, old = self.running("db"), self.current("db")
        self.assertIn("Copied 3.0 MB", self.aurora("volume backup @db/0"))
        self.assertEqual(self.running("db"), task)

        (self.files("db") / "rows").write_bytes(b"later")
        client = self.spawn(RESTORE)
        self.wait(lambda: loading.exists() or client.poll() is not None, "the load")
        with socket.socket() as s:
            refusal = s.connect_ex(("127.0.0.1", 7001))
        go.touch()
        self.assertEqual(client.wait(DEADLINE_S), 0, client.stderr.read())
        self.assertNotEqual(refusal, 0)

        self.assertEqual({path.name: path.read_bytes() for path in self.files("db").iterdir()},
                         {"rows": self.rows, "served": b"%d\n" % len(self.rows),
                          "seen": f"{PASSWORD} hello\n".encode()})
        self.assertEqual((self.directory(old) / "rows").read_bytes(), b"later")

    def test_a_failed_dump_does_not_count(self) -> None:
        self.deploy_store(save=". data/save")
        task, pid = self.running("db"), self.files("db") / "pid"
        for save, reason in (("cat data/rows; echo no space >&2; exit 3", "status 3: no space"),
                             ("cat data/rows; kill -9 $$", "status 137"), ("true", "has written nothing"),
                             ("(cat data/rows; exit 5) | gzip", "status 5")):
            (self.files("db") / "save").write_text(save)
            self.assertIn(reason, self.aurora("volume backup @db/0", status=4))

        (self.files("db") / "save").write_text("cat data/rows; sleep 9999 & echo $! >data/pid; wait")
        client = self.spawn("volume backup @db/0")
        sleeper = self.wait(lambda: pid.exists() and pid.read_text().strip(), "the dump hangs")
        self.aurora("volume abort @db/0")
        self.assertEqual(client.wait(DEADLINE_S), 4)
        self.wait(lambda: not Path(f"/proc/{sleeper}/exe").exists(), "the command is killed")
        self.assertEqual((self.repository.copies(ITEM), self.running("db")), ([], task))

    def test_a_failed_or_interrupted_load_never_serves(self) -> None:
        script, loading = Path(self.c.dir, "load"), Path(self.c.dir, "loading")
        self.deploy_store(load=f". {script}")
        self.aurora("volume backup @db/0")
        old = self.current("db")
        for load, reason in (("cat >data/rows; echo bad row >&2; exit 3", "status 3: bad row"),
                             ("head -c 5 >data/rows", "has not read the whole dump"),
                             ("cat >rows; : >data/rows", "now prints 0")):
            script.write_text(load)
            self.assertIn(reason, self.aurora(RESTORE, status=4))
            self.assert_serves_from(old)

        script.write_text("cat >data/rows")
        whole = self.repository.restic("dump", self.repository.copies(ITEM)[0]["id"], f"/{ITEM.replace('/', '+')}.tar")
        for damaged, reason in (whole[:-50], "truncated"), (whole[:99] + whole[100:], "checksum differs"):
            self.assertIn(reason, self.load("@db/0", damaged, status=4))
            self.assert_serves_from(old)
        self.aurora("job run @other", service())
        self.assertIn("the copy is a dump", self.load("@other/0", whole, status=4))
        self.wait(lambda: len(self.listed("volumes", "db")) == 1, "the new volumes are deleted")

        script.write_text(f"cat >data/rows; touch {loading}; sleep 9999")
        client = self.spawn(RESTORE)
        self.wait(loading.exists, "the load")
        self.c.scheduler.kill9()
        self.c.scheduler.start()
        self.assertEqual(client.wait(DEADLINE_S), 4)
        self.assert_serves_from(old)

        script.write_text("cat >data/rows")
        self.load("@db/0", whole)
        self.assertNotEqual(self.current("db")["id"], old["id"])
        self.assertEqual((self.files("db") / "rows").read_bytes(), self.rows)

    def test_a_dump_is_restored_although_most_of_it_has_expired(self) -> None:
        self.deploy_store(load="cat >all; head -c 1000 all >data/rows")
        self.aurora("volume backup @db/0")
        self.aurora(RESTORE)
        self.assertEqual((self.files("db") / "rows").read_bytes(), self.rows[:1000])

    def test_the_first_format_is_still_loaded(self) -> None:
        self.deploy_store()
        self.load("@db/0", FORMAT_1.with_name("dump-1.txt").read_bytes())
        self.assertEqual((self.files("db") / "rows").read_text(), "teapot\n")

    def test_a_task_group(self) -> None:
        self.deploy_store(limits={"ram": 256}, sidecars={"side": {"command": "exec sleep 9999"}})
        self.aurora("volume backup @db/0")
        (self.files("db") / "rows").unlink()
        self.aurora(RESTORE)
        self.assertEqual((self.files("db") / "rows").read_bytes(), self.rows)

    def test_a_dump_runs_as_the_role(self) -> None:
        self.deploy_store(save="id -un >&2; false")
        self.assertIn("status 1: www-data", self.aurora("volume backup @db/0", status=4))

    def test_each_version_runs_only_on_its_own_files_on_a_full_agent(self) -> None:
        def version(number: int, then: str = SERVER) -> Job:
            return {"command": f"echo {number} >>data/versions; {then}", "cpus": 4, "ram": 4096 - 32}

        self.deploy_store(**version(1))
        self.aurora("volume backup @db/0")
        old = self.current("db")
        broken = store(**version(2, "echo no such option; exit 1"))
        self.assertIn("no such option", self.aurora(f"{RESTORE} --job-file", broken, status=4))
        self.assert_serves_from(old)
        self.assertIn("one instance", self.aurora(f"{RESTORE} --job-file", store(instances=2), status=10))

        self.aurora(f"{RESTORE} --job-file", store(**version(2)))
        self.wait(lambda: (self.files("db") / "versions").read_text() == "2\n2\n2\n", "the new version starts")
        self.assertEqual((self.directory(old) / "versions").read_text(), "1\n1\n")
        self.assertEqual(self.c.rpc("getJobStatus", job=old["job"])["result"]["jobStatusResult"]["watchMs"], 0)
        self.assertEqual((self.files("db") / "rows").read_bytes(), self.rows)

        # A copy of the files still restores, but only for its own version.
        self.aurora("volume backup --live @db/0")
        self.assertIn("the copy has files", self.aurora(f"{RESTORE} --job-file", store(**version(3)), status=4))
        self.aurora(RESTORE)
        self.wait(lambda: (self.files("db") / "versions").read_text() == "2\n2\n2\n2\n", "it starts on the files")

    def test_a_job_file_needs_the_permission_to_deploy(self) -> None:
        require_logins(self.c, users=USERS.replace("startJobUpdate", "restoreVolume"))
        self.c.start()
        text = json.dumps({"job": "www/prod/db", **store()})
        job = self.c.rpc("planJob", request={"file": text})["result"]["planJobResult"]["description"]
        args = json.dumps({"job": job["key"], "copyId": "0" * 8, "description": job})
        for user, expected in ("deployer", b"rpc=applyJob"), ("owner", b'"OK"'):
            self.assertIn(expected, self.c.scheduler.request("POST", "/api/v1/restoreVolume", args, login(user))[2])


class DockerTest(DumpCase):
    needs_docker = True

    def deploy_container(self, command: str, load: str, **fields: Any) -> None:
        self.c.start()
        dump = {"save": "echo header; cat /srv/rows || true", "load": f"read -r _; {load}"}
        self.aurora("job run @db", service(command, docker={"image": BUSYBOX},
                                           data=backup(dump, mount="/srv"), **fields))
        (self.files("db") / "rows").write_text("a row of the table\n" * 3)
        self.aurora("volume backup @db/0")

    def await_rehearsal(self) -> Job:
        self.wait(lambda: self.item("VOLUME").keys() & {"loadedMs", "loadError", "loadSkipped"}, "the rehearsal")
        item: Job = self.item("VOLUME")
        return item

    def test_a_load_that_the_server_overwrites_at_its_stop_fails(self) -> None:
        like_redis = "rows=$(cat /srv/rows); trap 'printf %s \"$rows\" >/srv/rows; exit' TERM; sleep 9999 & wait"
        self.deploy_container(like_redis, "cat >/srv/rows")
        task = self.running("db")
        self.assertRegex(self.await_rehearsal()["loadError"], "after a restart.*now prints 7,")
        self.assertRegex(self.aurora(RESTORE, status=4), "the server has overwritten its files")
        self.assertEqual(self.running("db"), task)

    def test_an_image_with_a_user_is_restored(self) -> None:
        image = self.engine.add_image("localhost/user:1", cmd=["/bin/sh"], settings=("USER 1234",))
        dump = {"save": "cat /srv/rows", "load": "cat >/srv/rows"}
        self.c.start()
        for name, data, rows in (("db", backup(dump, mount="/srv"), "rows"),
                                 ("parts", backup(dump, mounts={"main": "/srv"}), "main/rows")):
            job = service("trap exit TERM; sleep 9999 & wait", docker={"image": image}, data=data)
            self.aurora(f"job run @{name}", job)
            (self.files(name) / rows).write_text("a row of the table\n")
            self.aurora(f"volume backup @{name}/0")
            (self.files(name) / rows).unlink()
            self.aurora(f"volume restore --stop --yes @{name}/0")
            self.assertEqual((self.files(name) / rows).read_text(), "a row of the table\n")

    @in_ci
    def test_the_other_mounts_are_copied_with_the_dump(self) -> None:
        dump = {"save": "cat /db/rows", "load": "cat >/db/rows"}
        job = service("touch /up/.made-at-start; trap exit TERM; sleep 9999 & wait", docker={"image": BUSYBOX},
                      data=backup(dump, mounts={"attachments": "/up", "db": "/db"}))
        self.c.start()
        self.aurora("job run @db", job)
        rows, photo = b"a row\n-- files " + b"0" * 32 + b"\n", os.urandom(300_000)
        (self.files("db") / "db/rows").write_bytes(rows)
        (self.files("db") / "db/lock").write_text("of the running server")
        (self.files("db") / "attachments/photo").write_bytes(photo)
        self.aurora("volume backup @db/0")
        self.assertIn("loadedMs", self.await_rehearsal())

        # The copy is text, and the manual's command takes its files out.
        self.aurora(f"volume export --offsite @db/0 {self.c.dir}/copy")
        self.shell(f"cd {self.c.dir} && mkdir out && grep -Ex -- '-- [A-Za-z0-9+/=]{{684}}' copy |"
                   "cut -c4- | base64 -d | tar -xC out")
        self.assertEqual(Path(self.c.dir, "out/attachments/photo").read_bytes(), photo)

        (self.files("db") / "attachments/photo").unlink()
        self.aurora(RESTORE)
        self.assertEqual((self.files("db") / "attachments/photo").read_bytes(), photo)
        self.assertEqual({path.name: path.read_bytes() for path in (self.files("db") / "db").iterdir()}, {"rows": rows})

        copy = Path(self.c.dir, "copy").read_bytes()
        self.assertIn("changed", self.load("@db/0", copy[:-1000] + copy[-999:], status=4))

    def test_a_rehearsal_misses_the_files_that_a_dump_omits(self) -> None:
        def rehearse(*names: str) -> str:
            """Returns the error for a volume with these further files."""
            paths = [self.files("db") / name for name in names]
            for path in paths:
                path.parent.mkdir(parents=True, exist_ok=True)
                path.write_bytes(bytes(100_000 if "large" in path.name else 10))
            self.aurora("volume backup @db/0")
            for path in paths:
                path.unlink()
            self.wait(lambda: self.item("VOLUME").get("loadedCopyId") == self.item("VOLUME")["copyId"] or
                      self.item("VOLUME").get("loadError") not in (None, *errors), "the rehearsal")
            errors.append(self.item("VOLUME").get("loadError"))
            return errors[-1] or ""

        errors: list[str | None] = []
        dump = {"save": "cat /srv/rows", "load": "cat >/srv/rows; mkdir -p /srv/base/7; touch /srv/base/7/x /srv/log.1"}
        start = "mkdir -p /srv/uploads/tmp /srv/uploads/2027; touch /srv/uploads/.keep"
        data = backup(dump, mount="/srv")
        data["backup"]["exclude"] = ["cache"]
        self.c.start()
        self.aurora("job run @db", service(f"{start}; trap exit TERM; sleep 9999 & wait", docker={"image": BUSYBOX},
                                           data=data))
        self.wait((self.files("db") / "uploads/.keep").exists, "the start")
        (self.files("db") / "rows").write_text("a row of the table\n")

        self.assertIn("lacks: uploads/photo.", rehearse("uploads/photo"))
        self.assertIn("lacks: uploads/*[0-9]*/*.", rehearse("uploads/2027/photo"))
        self.assertIn("lacks: upload[0-9]*.jpg.", rehearse("upload1.jpg", "upload2.jpg", "upload3.jpg"))
        self.assertIn("lacks: a*large*one.", rehearse("a large [one"))
        self.assertEqual(rehearse("lock", "pid", "rows-large", "log.8", "log.9-large", "base/16384/large",
                                  "cache/large"), "")

    def test_a_rehearsal_compares_only_the_mount_that_the_load_writes(self) -> None:
        dump = {"save": "cat /db/rows", "load": "cat >/db/rows"}
        self.c.start()
        self.aurora("job run @db", service("rm -rf /cache/*; touch /db/ready; trap exit TERM; sleep 9999 & wait",
                                           docker={"image": BUSYBOX},
                                           data=backup(dump, mounts={"cache": "/cache", "db": "/db"})))
        self.wait((self.files("db") / "db/ready").exists, "the start")
        for name in "db/rows", "db/uploads/photo", "cache/pages/home":
            (self.files("db") / name).parent.mkdir(exist_ok=True)
            (self.files("db") / name).write_text("a row of the table\n")
        self.aurora("volume backup @db/0")
        self.assertIn("lacks: uploads/photo.", self.await_rehearsal()["loadError"])

    @in_ci
    def test_another_image_gets_each_row_that_a_client_has_written(self) -> None:
        def job(image: str, load: str = "cat >/srv/rows") -> Job:
            server = "trap exit TERM; while :; do nc -lp 5000 -e sh -c 'head -n1 >>/srv/rows; echo ok' & wait; done"
            return service(server, docker={"image": image}, ports={"sql": {"container": 5000, "host": 7002}},
                           data=backup({"save": "echo; cat /srv/rows; sleep 1", "load": f"read -r _; {load}"},
                                       mount="/srv"))

        def write_row() -> None:
            with contextlib.suppress(OSError), socket.create_connection((address, 7002), 1) as s:
                s.sendall(b"%d\n" % len(rows))
                if s.recv(2) == b"ok":
                    rows.append(str(len(rows)))

        rows: list[str] = []
        new = self.engine.add_image("localhost/db:2", cmd=["/bin/sh"])
        self.c.start()
        self.aurora("job run @db", job(BUSYBOX))
        address = self.c.tasks(jobName="db")[0]["assignedTask"]["slaveHost"]
        self.wait(lambda: write_row() or rows, "the first row")
        self.aurora("volume backup @db/0")
        self.wait(lambda: write_row() or len(rows) > 3, "further rows")

        old = self.current("db")
        self.assertIn("status 3", self.aurora(f"{RESTORE} --job-file", job(new, "exit 3"), status=4))
        self.running("db")
        self.assertEqual(self.current("db")["id"], old["id"])

        Path(self.c.dir, "new.json").write_text(json.dumps(job(new)))
        client = self.spawn(f"{RESTORE} --job-file new.json")
        self.wait(lambda: write_row() or client.poll() is not None, "the upgrade")
        self.assertEqual(client.returncode, 0, client.stderr.read())
        self.assertNotEqual(self.current("db")["id"], old["id"])
        self.assertLessEqual(set(rows), set((self.files("db") / "rows").read_text().split()))

    def test_a_new_image_that_is_missing_stops_nothing(self) -> None:
        command, ram = "trap exit TERM; sleep 9999 & wait", 4096 - 32
        self.deploy_container(command, "cat >/srv/rows", ram=ram)
        task = self.running("db")
        data = backup({"save": "cat /srv/rows", "load": "cat >/srv/rows"}, mount="/srv")
        mistyped = service(command, docker={"image": "localhost/mistyped:1"}, data=data, ram=ram)
        self.assertIn("localhost/mistyped", self.aurora(f"{RESTORE} --job-file", mistyped, status=4))
        self.assertEqual(self.running("db"), task)

    def test_the_image_that_a_job_file_deploys_loads_the_dump(self) -> None:
        def job(version: int) -> Job:
            self.engine.add_image("localhost/db:latest", cmd=["/bin/sh"], settings=(f"ENV MAJOR={version}",))
            dump = {"save": "echo rows", "load": "cat >/dev/null; echo $MAJOR >/srv/loaded-by"}
            return service("echo $MAJOR >/srv/run-by; trap exit TERM; sleep 9999 & wait", job="www-data/prod/db",
                           docker={"image": "localhost/db:latest"}, data=backup(dump, mount="/srv"), ram=32 + version)

        self.c.start()
        self.aurora("job run", {"application": "www-data/prod/shop", "jobs": [job(17)]})
        self.aurora("volume backup @db/0")
        self.aurora(f"{RESTORE} --job-file", job(18))
        self.assertEqual([(self.files("db") / name).read_text() for name in ("loaded-by", "run-by")], ["18\n"] * 2)

    def test_a_dump_is_loaded_by_an_image_that_had_to_be_built_again(self) -> None:
        name = self.engine.add_image("localhost/db:1", cmd=["/bin/sh"], settings=("ENV BUILD=first",))
        job = service("trap exit TERM; sleep 9999 & wait", job="www-data/prod/db", docker={"image": name},
                      data=backup({"save": "echo rows", "load": "cat >/dev/null; echo $BUILD >/srv/by"}, mount="/srv"))
        self.c.start()
        self.aurora("job run", {"application": "www-data/prod/shop", "jobs": [job]})
        self.aurora("volume backup @db/0")
        self.aurora("job stop @db")
        self.engine.run("rmi", "--force", self.engine.run("inspect", "--format={{.Id}}", name).strip())
        self.engine.add_image(name, cmd=["/bin/sh"], settings=("ENV BUILD=second",))
        self.aurora(RESTORE)
        self.assertEqual((self.files("db") / "by").read_text(), "second\n")

    def test_no_dump_goes_into_a_temporary_server(self) -> None:
        like_mongo = """trap exit TERM
            if mkdir /srv/journal; then httpd -f -p 127.0.0.1:27017 & sleep 4; kill $!; wait; fi
            touch /tmp/real; httpd -f -p 27017 & wait"""
        self.deploy_container(like_mongo, "ls /tmp/real && cat >/srv/rows", ports={"db": {"container": 27017}})
        (self.files("db") / "rows").write_text("teapot\n")
        self.aurora("volume backup @db/0")
        self.aurora(RESTORE)
        self.assertEqual({path.name for path in self.files("db").iterdir()}, {"journal", "rows"})
        self.assertEqual((self.files("db") / "rows").read_text(), "teapot\n")

    def test_the_sandboxes_of_a_rehearsal_keep_no_secret(self) -> None:
        self.deploy_container("trap exit TERM; sleep 9999 & wait", "cat >/srv/rows", secrets={"KEY": "db"})
        self.assertIn("loadedMs", self.await_rehearsal())

        def with_secret(executors: str) -> list[str]:
            found = self.shell(f"grep -rlsF {PASSWORD} --exclude-dir=meta . || true").stdout
            return [path for path in found.splitlines() if f"/executors/{executors}" in path]

        self.wait(lambda: not with_secret("aurora-volume.load."), "the secret is gone")
        self.assertTrue(with_secret("www-data-prod-db-"))

    def test_a_large_job_is_rehearsed_in_what_is_free(self) -> None:
        # dd allocates its block.
        load = "cat >/srv/rows; ! grep -q hungry /srv/rows || dd if=/dev/zero of=/dev/null bs=300M count=1"
        self.deploy_container("trap exit TERM; sleep 9999 & wait", load, ram=4096 - 200)
        self.assertIn("loadedMs", self.await_rehearsal())

        (self.files("db") / "rows").write_text("hungry")
        self.aurora("volume backup @db/0")
        self.assertIn("no room", self.aurora("volume restore --rehearse @db/0", status=4))
        self.wait(lambda: "loadSkipped" in self.item("VOLUME"), "the outcome")
        self.assertNotIn("loadError", self.item("VOLUME"))

    def test_a_dump_outlasts_a_long_silence_but_not_the_loss_of_docker(self) -> None:
        self.c.start()
        self.aurora("job run @db", service("exec sleep 9999", docker={"image": BUSYBOX},
                                           data=backup({"save": ". /srv/save", "load": "cat"}, mount="/srv")))
        save = self.files("db") / "save"
        save.write_text("sleep 25; echo rows")
        self.aurora("volume backup @db/0")

        def is_dumping() -> bool:
            return subprocess.run(["pgrep", "-xf", "sleep 8765"], capture_output=True, check=False).returncode == 0

        # As during its restart, the command's streams stay open.
        save.write_text("sleep 8765; echo rows")
        client = self.spawn("volume backup @db/0")
        self.wait(is_dumping, "the dump")
        self.engine.daemon.send_signal(signal.SIGSTOP)
        try:
            self.wait(lambda: not is_dumping(), "the command is killed")
        finally:
            self.engine.daemon.send_signal(signal.SIGCONT)
        self.assertEqual(client.wait(DEADLINE_S), 4)
        self.assertEqual(len(self.repository.copies(ITEM)), 1)


if __name__ == "__main__":
    unittest.main()
