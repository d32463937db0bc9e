"""Off-site copies that are downloaded or deleted, backups that run side by side, and secrets in old sandboxes."""
import base64
import os
import subprocess
import tarfile
import time
import unittest
from pathlib import Path
from typing import Any
from unittest import mock

from numbered_rows import PASSWORD
from official_images import add_image
from test_dumps import RESTORE, DumpCase, store
from test_offsite import ITEM
from tiers import in_ci
from transfers import DEADLINE_S, TaskProxy, service

TIER = "full"

DIRECTORY = "directory/www-data/prod/up"
DELETE = "volume backups --delete --yes"


class CopiesTest(DumpCase):
    def setUp(self) -> None:
        super().setUp()
        key, self.storage = Path(self.c.dir, "secrets.key"), Path(self.c.dir, "shared/aurora-storage")
        key.write_bytes(base64.b64encode(os.urandom(32)))
        self.storage.mkdir(parents=True)
        self.c.scheduler.argv += [f"-secrets_key_file={key}", f"-shared_storage={self.storage.parent}"]

    def forget(self, name: str) -> None:
        self.aurora(f"job stop @{name}")
        self.aurora(f"job forget @{name}")

    @in_ci
    def test_the_copies_of_a_job_that_is_gone_are_downloaded_and_deleted(self) -> None:
        self.c.start()
        self.aurora("job run @db", store(save="echo teapot"))
        self.aurora("volume backup @db/0")
        self.assertIn("exists", self.aurora(f"{DELETE} @db", status=10))
        self.aurora("job stop @db")
        self.assertIn("exists", self.aurora(f"{DELETE} @db", status=10))
        self.aurora("job forget @db")

        self.assertEqual(self.shell("aurora volume export --offsite www-data/prod/db/0 -").stdout,
                         "-- aurora dump 1\nteapot\n\n-- end of aurora dump without checksum\n")
        self.assertIn("give --yes", self.aurora("volume backups --delete @db", status=2))
        self.assertIn("Removed 1 copy", self.aurora(f"{DELETE} @db"))
        self.assertEqual(self.repository.copies(ITEM), [])
        self.assertIn("db/0 has no backup", self.aurora("volume list"))

    @in_ci
    def test_the_small_copy_of_a_job_that_began_anew_is_not_restored_unasked(self) -> None:
        self.c.start()
        job, rows = store(save="cat data/rows || echo empty"), os.urandom(10000)
        self.aurora("job run @db", job)
        (self.files("db") / "rows").write_bytes(rows)
        self.aurora("volume backup @db/0")
        full_copy = self.item("VOLUME")["copyId"][:8]
        self.forget("db")
        self.aurora("volume delete --yes @db/0")

        self.aurora("job run @db", job)
        self.aurora("volume backup @db/0")
        self.assertIn(f"{full_copy}. Choose with --id", self.aurora(RESTORE, status=4))
        self.aurora(f"{RESTORE} --id {full_copy}")
        self.assertEqual((self.files("db") / "rows").read_bytes(), rows)

    def test_only_the_copies_of_that_job_and_cluster_are_deleted(self) -> None:
        self.c.start()
        for name in "db", "db2":
            self.aurora(f"job run @{name}", store(save="echo rows"))
            self.aurora(f"volume backup @{name}/0")
        tags = [tag for tag in self.repository.copies(ITEM)[0]["tags"] if not tag.startswith("cluster=")]
        self.repository.restic("backup", "--stdin", "--tag", ",".join([*tags, "cluster=other"]), input=b"x")
        self.forget("db")

        # Some versions of restic exit with 0 although the repository has kept the copy.
        self.repository.kill9()
        self.repository.argv.append("--append-only")
        self.repository.start()
        self.assertIn("Cannot remove", self.aurora(f"{DELETE} @db", status=10))
        self.repository.kill9()
        self.repository.argv.pop()
        self.repository.start()

        self.assertRegex(self.aurora(f"{DELETE} @db"), "(?s)Removed 1 copy.*another cluster")
        self.assertIn("cluster=other", *(copy["tags"] for copy in self.repository.copies(ITEM)))
        self.assertEqual(len(self.repository.copies(ITEM.replace("db", "db2"))), 1)
        self.assertIn("no off-site copy", self.aurora(f"{DELETE} @db"))

    def test_an_earlier_dump_goes_into_another_job_and_a_corrupt_one_nowhere(self) -> None:
        self.c.start()
        self.aurora("job run @db", store())

        # The dump's last line begins in one piece of the transfer, and ends in the next.
        rows = os.urandom((1 << 20) - 30)
        (self.files("db") / "rows").write_bytes(rows)
        self.aurora("volume backup @db/0")
        between = int(time.time())
        self.wait(lambda: time.time() > between + 1, "the next second")
        (self.files("db") / "rows").write_text("later")
        self.aurora("volume backup @db/0")

        self.aurora(f"volume export --at {time.strftime('%Y-%m-%dT%H:%M:%SZ', time.gmtime(between))} @db/0 db.dump")
        self.aurora("job run @other", store())
        self.aurora("volume import --stop --yes @other/0 db.dump")
        self.assertEqual((self.files("other") / "rows").read_bytes(), rows)

        newest, name = self.repository.copies(ITEM)[-1], f"{ITEM.replace('/', '+')}.tar"
        corrupt = self.repository.restic("dump", newest["id"], f"/{name}").replace(b"later", b"laser")
        self.repository.restic("backup", "--stdin", "--stdin-filename", name, "--tag", ",".join(newest["tags"]),
                               input=corrupt)
        before = Path(self.c.dir, "db.dump").read_bytes()
        self.assertIn("checksum differs", self.aurora("volume export --offsite @db/0 db.dump", status=4))
        self.assertEqual(Path(self.c.dir, "db.dump").read_bytes(), before)
        self.aurora(f"volume export --offsite --id {newest['short_id']} @db/0 db.dump")
        self.assertIn("later", Path(self.c.dir, "db.dump").read_text())
        self.aurora("volume export --offsite --stop @db/0 db.dump", status=2)

    def test_the_copies_of_a_directory(self) -> None:
        self.c.start()
        web = {"job": "www-data/prod/web", **service(storage={"up": "up"})}
        self.aurora("job run", {"application": "www-data/prod/store", "jobs": [web]})
        (self.storage / "www-data/prod/up/photo").write_text("cat")
        self.aurora("volume backup --shared @up")
        self.assertIn("exists", self.aurora(f"{DELETE} --shared @up", status=10))
        self.aurora("app destroy --yes --with-data @store")

        self.aurora("volume export --offsite --shared @up up.tar")
        self.aurora("volume verify up.tar")
        with tarfile.open(Path(self.c.dir, "up.tar")) as tar:
            self.assertIn("photo", map(os.path.basename, tar.getnames()))
        self.assertIn("Removed 2 copies", self.aurora(f"{DELETE} --shared @up"))
        self.assertEqual(self.repository.copies(DIRECTORY), [])

    def test_any_environment_gets_a_last_copy(self) -> None:
        self.c.start()
        db = service(job="www-data/devel/db", data={"size": 10, "backup": {"while": "running"}})
        self.aurora("job run", {"application": "www-data/devel/store", "jobs": [db]})
        self.aurora("app destroy --yes --with-data www-data/devel/store")
        self.assertEqual(len(self.repository.copies("volume/www-data/devel/db/0")), 1)

    def test_a_long_upload_of_a_directory_delays_no_dump(self) -> None:
        held: set[str] = set()
        proxy = TaskProxy(self, self.c.scheduler)

        def hold(request: dict[str, Any]) -> None:
            if request["action"] == "put" and held == {"the first"}:
                held.add(request["id"])
            if request["action"] == "put" and request["id"] in held:
                request["action"], request["body"] = "ping", b""

        self.c.start()
        self.aurora("job run @db", store(save="echo rows", storage={"up": "up"}))
        self.enterContext(mock.patch.object(proxy, "edit", hold))
        held.add("the first")
        upload = self.spawn("volume backup --shared @up")
        self.wait(lambda: len(held) == 2, "the upload")

        self.aurora("volume backup @db/0")
        self.assertEqual((len(self.repository.copies(ITEM)), upload.poll()), (1, None))
        held.clear()
        self.assertEqual(upload.wait(DEADLINE_S), 0)


class SandboxCase(DumpCase):
    def destroy(self, *jobs: dict[str, Any]) -> None:
        key = Path(self.c.dir, "secrets.key")
        key.write_bytes(base64.b64encode(os.urandom(32)))
        self.c.scheduler.argv.append(f"-secrets_key_file={key}")
        self.c.start()
        for agent in Path(self.c.dir).glob("agent*/work"):
            trimmer = self.enterContext(subprocess.Popen([f"{self.c.build}/aurora-output", f"--work_dir={agent}"]))
            self.addCleanup(trimmer.kill)

        for environment in "devel", "prod":
            self.aurora(f"secret set www-data/{environment}/key", input=f"sesame-of-{environment}")
        named = [{"job": f"www-data/devel/job{n}", **job} for n, job in enumerate(jobs)]
        self.aurora("job run", {"application": "www-data/devel/store", "jobs": named})
        self.aurora("job run @db", jobs[0])
        self.assertTrue(self.files_with("sesame-of-devel"))
        kept = self.files_with("sesame-of-prod")

        self.aurora("app destroy --yes --with-data www-data/devel/store")
        self.wait(lambda: not self.files_with("sesame-of-devel"), "no file has the secret")
        self.assertLessEqual(kept, self.files_with("sesame-of-prod"))

    def files_with(self, text: str) -> set[str]:
        places = [*Path(self.c.dir).glob("mesos"), *Path(self.c.dir).glob("agent*/work")]
        return set(subprocess.run(["grep", "-rlsF", "-Dskip", text, *places], capture_output=True, text=True,
                                  check=False).stdout.split())


class OldSandboxesTest(SandboxCase):
    @in_ci
    def test_commands_and_groups(self) -> None:
        fields = {"secrets": {"KEY": "key"}, "files": {"etc/key": {"text": "%secret:key%", "template": True}}}
        self.destroy(service("cp -p etc/key copy; exec sleep 9999", **fields),
                     service(sidecars={"side": {"command": "exec sleep 9999", "secrets": {"KEY": "key"}}}, **fields))

    def test_a_secret_file_that_was_moved_into_a_volume_stays_there(self) -> None:
        self.c.start()
        files = {"key": {"text": "%secret:db%", "template": True}}
        self.aurora("job run @db", service("mv key data/; exec sleep 9999", files=files))
        moved = self.files("db") / "key"
        self.wait(moved.exists, "the command")
        self.aurora("job stop @db")
        self.wait(lambda: all("/volumes/" in path for path in self.files_with(PASSWORD)), "the sandbox is clean")
        self.assertEqual(moved.read_text(), PASSWORD)


class OldContainersTest(SandboxCase):
    needs_docker = True

    def test_variables_and_mounts(self) -> None:
        add_image(self.engine, "localhost/tools:1", [], {"etc/entrypoint": "exec sleep 9999"}, [])
        files = {"key": {"text": "%secret:key%", "template": True, "mount": "/run/key"}}
        self.destroy({"docker": {"image": "localhost/tools:1"}, "secrets": {"KEY": "key"}, "files": files,
                      "stop": "1s", "update": {"watch": "0s"}})


if __name__ == "__main__":
    unittest.main()
