"""`aurora app destroy`, `secret copy` and deleting shared directories. test/unit/platform/release.c has the races."""
import base64
import json
import os
import pty
import subprocess
import unittest
from pathlib import Path

from clock import restart_later
from schedules import NOT_DUE
from secured import require_logins
from test_shared_transfers import IDLE, DirectoryCase, sharing
from tiers import in_ci
from transfers import archive, service

TIER = "full"


def store(env):
    jobs = {"db": service(f"printf x >>data/rows; {IDLE}", stop="0s"),
            "web": sharing(command=f'printf "$DB" >>up/seen; {IDLE}', secrets={"DB": "db"}, ports=["http"],
                           routes=[f"{env}.example.test"]),
            "nightly": {"command": "true", "cron": NOT_DUE}}
    return {"application": f"www-data/{env}/store",
            "jobs": [job | {"job": f"www-data/{env}/{key}"} for key, job in jobs.items()]}


class DestroyTest(DirectoryCase):
    token = ""

    def prepare(self, **options):
        c = super().prepare(**options)
        key = Path(c.dir, "secrets.key")
        key.write_bytes(base64.b64encode(os.urandom(32)))
        c.scheduler.argv += [f"-secrets_key_file={key}", "-allowed_job_environments=.*"]
        require_logins(c, "-private_reads=true")
        Path(c.dir, ".netrc").write_text("machine 127.0.0.1 login root password pw-root\n")
        return c

    def env(self):
        return super().env() | {"AURORA_TOKEN": self.token}

    def setUp(self):
        self.start()

    def set_secret(self, env, name, value="value"):
        self.aurora(f"secret set --environment {env} www-data/{name}", input=value)

    def secrets(self):
        return [f"{s['name']}@{s.get('environment')}"
                for s in self.c.rpc("listSecrets")["result"]["secretsResult"]["secrets"]]

    @in_ci
    def test_a_preview_comes_and_goes_with_its_own_token(self):
        self.set_secret("prod", "db")
        self.set_secret("pr-base", "db", "sesame")
        self.set_secret("pr-base", "unused")
        weak = self.aurora("token create --deploy www-data/pr-* weak").split()[0]
        self.token = strong = self.aurora("token create --deploy www-data/pr-* --destroy www-data/pr-* ci").split()[0]
        for line in ("--from prod --to pr-1", "--from pr-base --to prod"):
            self.assertIn("--deploy www-data/prod", self.aurora(f"secret copy {line} www-data", status=10))
        self.aurora("app destroy --yes --if-exists @store", status=10)

        self.assertNotIn("sesame", self.aurora("secret copy --from pr-base --to pr-1 www-data"))
        self.aurora("job run", store("pr-1"))
        self.wait(lambda: (self.scope.parent / "pr-1/up/seen").read_text() == "sesame", "the task has the copy")
        rows = self.files("db") / "rows"
        self.assertTrue(rows.exists())

        self.token = weak
        destroy = "app destroy --with-data www-data/pr-1/store"
        self.assertIn("lacks the grant --destroy www-data/pr-1", self.aurora(f"{destroy} --yes", status=10))
        self.token = strong
        self.assertRegex(self.aurora(destroy, status=2),
                         "(?s)db, web, nightly.*pr-1.example.test.*db.*kept.*unused.*--yes")
        self.assertNotIn("not removed", self.aurora(f"{destroy} --yes"))

        self.wait(lambda: not rows.exists(), "the agent has removed the volume")
        self.assertEqual(os.listdir(self.site / "aurora-storage"), [])
        self.assertEqual(self.secrets(), ["db@pr-base", "db@prod", "unused@pr-1", "unused@pr-base"])
        for line in ("job list", "app list", "route list", "volume list", "status"):
            self.assertNotIn("pr-1", self.aurora(f"{line} --json"), line)
        self.aurora(f"{destroy} --yes", status=6)

        # A name that does not exist deletes nothing.
        self.aurora("secret copy --from pr-base --to pr-1 www-data")
        self.aurora(f"{destroy} --yes --if-exists")
        self.assertEqual(len(self.secrets()), 5)

    def test_data_stays_without_the_option_and_for_a_neighbor(self):
        def certificates():
            return self.c.scheduler.log.count("name=prod.example.test")

        self.set_secret("prod", "db", "a")
        self.set_secret("prod", "later")
        self.aurora("job run", store("prod"))
        self.wait(certificates, "a certificate")
        keyboard, terminal = pty.openpty()
        self.addCleanup(os.close, keyboard)
        self.addCleanup(os.close, terminal)
        for answer, status in ((b"n\n", 4), (b"y\n", 0)):
            os.write(keyboard, answer)
            self.assertEqual(self.spawn("app destroy @store", stdin=terminal, stderr=terminal).wait(120), status)
            self.assertEqual(bool(self.c.tasks()), bool(status))

        self.assertIn("Release 1 ", self.aurora("job run", store("prod")))
        self.wait_text("up/seen", "aa")
        self.assertEqual((self.files("db") / "rows").read_text(), "xx")
        self.wait(lambda: certificates() == 2, "a new certificate")

        self.aurora("job run @other", sharing())
        self.aurora("job stop @other")
        self.aurora("app destroy --yes --with-data --if-exists @mistyped")
        plan = json.loads(self.aurora("app destroy --yes --with-data --json @store"))
        self.assertEqual(plan["kept"], {"volumes": [], "directories": ["up"], "secrets": ["later"]})
        self.assertEqual((self.secrets(), self.listed("volumes")), (["later@prod"], []))
        self.wait_text("up/seen", "aa")

    def test_what_only_an_old_version_or_a_password_of_a_neighbor_names_stays(self):
        for name in ("db", "old", "inside", "gate", "unshared"):
            self.set_secret("prod", name, "user:password")
        application = store("prod")
        application["jobs"][2]["secrets"] = {name.upper(): name for name in ("old", "inside", "gate", "unshared")}
        self.aurora("job run", application)

        nightly = {"command": "true", "cron": NOT_DUE}
        self.aurora("job run @other", nightly | {"secrets": {"A": "old"}})
        self.aurora("job run @other", nightly | {"env": {"A": {"template": "%secret:inside%"}}})
        self.aurora("job run @other", nightly | {"storage": {"up": "up"}})
        self.aurora("job run @other", nightly)
        self.aurora("job run @site", {"command": IDLE, "ports": ["http"], "update": {"watch": "0s"},
                                      "routes": [{"host": "site.example.test", "password": {"secret": "gate"}}]})

        plan = json.loads(self.aurora("app destroy --dry-run --with-data --json @store"))
        self.assertEqual((plan["deleted"]["secrets"], plan["deleted"]["directories"]), (["db", "unshared"], []))

    def test_what_another_application_has_left_stays(self):
        self.set_secret("prod", "db", "a")
        self.aurora("job run", store("prod") | {"jobs": store("prod")["jobs"][1:]})
        self.wait_text("up/seen", "a")
        self.aurora("app destroy --yes @store")

        self.aurora("job run", {"application": "www-data/prod/tool", "jobs": store("prod")["jobs"][2:]})
        plan = json.loads(self.aurora("app destroy --yes --with-data --json @tool"))
        self.assertEqual(plan["kept"], {"volumes": [], "directories": ["up"], "secrets": ["db"]})
        self.assertEqual(((self.scope / "up/seen").read_text(), self.secrets()), ("a", ["db@prod"]))

    def planned_deletions(self):
        return json.loads(self.aurora("app destroy --dry-run --with-data --json @store"))["deleted"]["volumes"]

    def test_the_data_of_a_job_that_has_left_the_file_stays(self):
        self.set_secret("prod", "db")
        application = store("prod")
        self.aurora("job run", application)
        rows = self.files("db") / "rows"
        self.wait(rows.exists, "the task has written")

        # No other job changes, so these files make no release.
        without_db = application | {"jobs": application["jobs"][1:]}
        self.aurora("job run", without_db)
        self.aurora("job run", application)
        self.assertEqual(self.planned_deletions(), ["db"])
        self.aurora("job run", without_db)
        self.assertEqual(self.planned_deletions(), [])

        # The same with releases.
        for file, volumes in ((application, ["db"]), (without_db, [])):
            self.aurora("job run --force", file)
            self.assertEqual(self.planned_deletions(), volumes)

        # The same with a release that fails, after which the present one still has the job.
        self.aurora("job run", application)
        failing = {"job": "www-data/prod/migrate", "service": False, "command": "false", "cpus": 0.1, "ram": 32}
        self.aurora("job run", without_db | {"jobs": [failing, *without_db["jobs"]]}, status=4)

        plan = json.loads(self.aurora("app destroy --yes --with-data --json @store"))
        self.assertEqual((plan["kept"]["volumes"], plan["deleted"]["volumes"]), (["db"], []))
        self.assertEqual((len(self.listed("volumes")), rows.exists()), (1, True))

    def test_a_spare_lasts_a_week_and_a_deleted_secret_30_days(self):
        self.set_secret("prod", "db")
        self.aurora("job run", store("prod"))
        self.aurora("app destroy --yes --with-data @store")
        self.load("--shared @up", archive(("file", b"")))
        self.aurora("volume delete --shared @up")
        self.wait(lambda: len(self.copies()) == 1, "only the spare is left")

        restart_later(self.c.scheduler, days=6)
        self.aurora("job run @neighbor", service())
        self.assertEqual(len(list(self.scope.rglob("file"))), 1)
        restart_later(self.c.scheduler, days=8)
        self.wait(lambda: not self.copies() and not list(self.scope.rglob("file")), "the spare is deleted")

        restart_later(self.c.scheduler, days=29)
        self.assertIn("/prod/db is deleted", self.aurora("secret list"))
        restart_later(self.c.scheduler, days=31)
        self.assertIn("in the last 30 days", self.aurora("secret restore www-data/prod/db", status=10))

    def test_it_outlasts_its_leader_and_ends_transfers(self):
        self.set_secret("prod", "db", "a")
        for _ in range(2):
            self.load("--shared @up", archive(("old", b"")))
        self.aurora("job run", store("prod"))
        self.aurora("app destroy --yes --with-data --detach @store")
        self.c.scheduler.kill9()
        self.c.scheduler.start()
        self.wait(lambda: not self.secrets(), "the new leader continues")

        self.set_secret("prod", "db", "b")
        self.assertIn("Release 1 ", self.aurora("job run", store("prod")))
        self.wait_text("up/seen", "b")
        self.wait_tidy()
        self.assertEqual((os.listdir(self.scope / "up"), (self.files("db") / "rows").read_text()), (["seen"], "x"))

        def active():
            return [t for t in self.listed("transfers") if t["phase"] not in ("SUCCEEDED", "FAILED")]

        for target in ("--shared @up", "@db/0"):
            client = self.spawn(f"volume import --stop --yes {target} -")
            client.stdin.write(archive(("large", bytes(50000)))[:40000])
            client.stdin.flush()
        self.wait(lambda: len(active()) == 2 and (self.copies() or len(self.listed("volumes")) == 2),
                  "one import has begun, and the other waits for it")
        self.aurora("app destroy --yes --with-data @store")
        self.wait(lambda: not self.listed("volumes") and not self.scope.exists(), "the files are gone")

    def test_an_unused_directory_is_deleted(self):
        outside = Path(self.c.dir, "outside")
        outside.mkdir()
        (outside / "file").touch()
        self.aurora("job run @web", sharing(command=f"ln -s {outside} up/link; mkdir -p up/a/b; chmod 0 up/a; {IDLE}"))
        self.wait((self.scope / "up/a/b").exists, "the task has made its files")
        self.aurora("job stop @web")
        self.assertIn("www-data/prod/web uses", self.aurora("volume delete --shared @up", status=10))
        self.aurora("job forget @web")
        self.aurora("volume delete --shared --id= @up", status=2)
        self.aurora("app destroy --yes --with-data --if-exists @mistyped")

        # A mount point cannot be deleted, and stays on record.
        subprocess.run(["mount", "--bind", outside, self.scope / "up"], check=True)
        try:
            self.aurora("volume delete --shared @up")
            self.wait(lambda: "current" in self.aurora("volume list --shared"), "the deletion is given up")
        finally:
            subprocess.run(["umount", self.scope / "up"], check=True)

        self.assertEqual(sorted(os.listdir(self.scope / "up")), ["a", "link"])
        self.aurora("volume delete --shared @up")
        self.wait(lambda: len(self.copies()) == 1, "only the spare is left")
        self.aurora(f"volume use --shared --id {self.copies()[0]} @up")
        self.assertEqual(sorted(os.listdir(self.scope / "up")), ["a", "link"])
        self.aurora("volume delete --shared --with-data @up")
        self.aurora("job run @web", sharing(command=f"ls up >list; cp list up/seen; {IDLE}"))
        self.wait_text("up/seen", "")
        self.wait_tidy()
        self.assertEqual(os.listdir(outside), ["file"])

    def test_copies_of_many_secrets(self):
        for i in range(120):
            self.c.rpc("setSecret", role="www-data", environment="test", name=f"s{i}", value=f"test{i}")
        self.set_secret("prod", "s99", "own")
        copy = "secret copy --json --from test --to prod www-data"
        for option, kept, seen in (("", ["s99"], "own test98"), ("--replace", [], "test99 test98")):
            result = json.loads(self.aurora(f"{copy} {option}"))
            self.assertEqual((len(set(result["copied"])), result["kept"]), (120 - len(kept), kept))
            self.assertIn(seen, self.aurora("run --secret A=s99 --secret B=s98 www-data/prod -- printenv A B")
                          .replace("\n", " "))

        for line, status, why in (("--from tset --to prod www-data", 10, "No secret"),
                                  ("--from test --to test www-data", 10, "must differ"),
                                  ("--from test --to= www-data", 10, "letters"),
                                  ("--from= --to prod www-data", 10, "letters"),
                                  ("--from test www-data", 2, "required"), ("--from test --to prod *", 2, "one role")):
            self.assertIn(why, self.aurora(f"secret copy {line}", status=status))
        for i in range(7):
            self.aurora(f"secret copy --from test --to pr-{i} www-data", status=10 if i == 6 else 0)
        self.assertEqual(len(self.secrets()), 8 * 120)


if __name__ == "__main__":
    unittest.main()
