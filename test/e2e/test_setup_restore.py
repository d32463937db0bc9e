"""docs/recovery.md: after the loss of every machine, `aurora-setup restore` brings everything back."""
import io
import json
import re
import sys
import tarfile
import unittest
from pathlib import Path

from cluster import Cluster
from plain_server import PlainServer
from restored_shop import DB, DB_PASSWORD, RESTIC_PASSWORD, UPLOADS, WEB, Shop, eventually, put
from secured import job
from tiers import extended
from tree import ROOT

sys.path.append(f"{ROOT}/admin")
from setup.base.machine import Failure
from setup.restore import export_owners, offsite_copies, old_settings
from setup.restore.unix_accounts import Ids

TIER = "ci"

RESTORE = "aurora-setup restore --yes /srv/restic.env"
RESTIC = "aurora-scheduler restic /srv/restic.env"
NOTES = "www-data/production/notes"
SETTINGS = "find /etc/aurora* /etc/default /var/lib/aurora/{*.*,restored} ~/.aurora -type f -exec md5sum {} + | sort"
# Runs a command, and kills it with its children in the first step that /srv/seen lacks. The steps that take long are
# killed several times, each time later.
INTERRUPT = """
import os, signal, subprocess, sys, threading
seen = open("/srv/seen").readlines()
p = subprocess.Popen(sys.argv[1:], stdout=subprocess.PIPE, text=True, start_new_session=True)
this_run = []
for line in p.stdout:
    print(line, end="", flush=True)
    this_run.append(line.replace(" (already done)", ""))
    step = f"{this_run.count(line)} {line}"
    delays = [0, 0.3, 1.2] if line.startswith(("new: restore the s", "new: restore the v")) else [0.02]
    if line.startswith("new: ") and "already done" not in line and seen.count(step) < len(delays):
        # A step that ends sooner must not let the next ones pass unseen.
        next_line = threading.Thread(target=any, args=((x.startswith("new: ") for x in p.stdout),), daemon=True)
        next_line.start()
        next_line.join(delays[seen.count(step)])
        os.killpg(p.pid, signal.SIGKILL)
        with open("/srv/seen", "a") as record:
            record.write(step)
        os._exit(99)
sys.exit(p.wait())
"""


def shown(option: str) -> str:
    """The page's command with that option."""
    page = Path(ROOT, "docs/recovery.md").read_text(encoding="utf-8")
    return "cd /srv; " + str(re.findall(rf"sudo (aurora-setup restore {option} ?restic.env)", page)[0])


def statuses(server: PlainServer, key: str) -> list[str]:
    url = f"127.0.0.1:8081/api/v1/getTasksWithoutConfigs?jobKeys={key}"
    result = json.loads(eventually(server, f"curl -sf --netrc-file ~/.aurora/passwords '{url}'"))["result"]
    return [task["status"] for task in result["scheduleStatusResult"]["tasks"]]


class RulesTest(unittest.TestCase):
    def test_the_newest_state_with_jobs_of_one_cluster(self) -> None:
        rows = [("newer", "09:30:00.123456789Z", "a", 1), ("older", "10:00:00+02:00", "a", 1),
                ("empty", "11:00:00Z", "b", 0), ("other", "12:00:00Z", "c", 5)]
        listing = [{"id": name, "time": f"2027-01-05T{time}",
                    "tags": ["aurora=1", "item=state", f"cluster={cluster}", f"jobs={jobs}"]}
                   for name, time, cluster, jobs in rows]
        copies = offsite_copies.parse_copies(json.dumps([*listing, {"id": "foreign"}]).encode())
        self.assertEqual(offsite_copies.choose_state(copies[:3], "").id, "newer")
        self.assertEqual(offsite_copies.choose_state(copies, "c").id, "other")
        with self.assertRaisesRegex(Failure, "several clusters"):
            offsite_copies.choose_state(copies, "")

    def test_copies_come_from_the_newest_generation_and_from_where_it_began(self) -> None:
        second = ["generation=5000", "ancestors=0:2000"]  # restored with --at
        rows = [("began", 1, "volume/a/b/c/0", []), ("avoided", 3, "volume/a/b/c/0", []), ("own", 6, "state", second),
                ("own data", 7, "volume/a/b/c/1", second), ("stale", 8, "state", []),
                ("stale data", 9, "volume/a/b/c/1", [])]
        listing = [{"id": name, "time": f"1970-01-01T00:00:0{secs}Z",
                    "tags": ["aurora=1", f"item={item}", "cluster=a", *tags]} for name, secs, item, tags in rows]
        copies = offsite_copies.parse_copies(json.dumps(listing).encode())
        state = offsite_copies.choose_state(copies, "")
        data = offsite_copies.newest_data(copies, state)
        self.assertEqual([copy.id for copy in (state, *data.values())], ["own", "began", "own data"])
        self.assertEqual([copy.id for copy in offsite_copies.passed_over(copies, state, data)],
                         ["stale", "avoided", "stale data"])

    def test_a_note_marks_its_copy_as_incomplete(self) -> None:
        rows = [["aurora=1"], ["aurora=1", "transfer=a"], ["aurora=note", "transfer=b", "lacks=./x%2C%20y"],
                ["aurora=1", "transfer=b"]]
        listing = [{"id": str(n), "time": f"1970-01-01T00:00:0{n}Z",
                    "tags": ["item=directory/a/b/c", "cluster=a", *tags]} for n, tags in enumerate(rows)]
        self.assertEqual([(copy.id, copy.lacks) for copy in offsite_copies.parse_copies(json.dumps(listing).encode())],
                         [("0", ""), ("1", ""), ("3", "./x, y")])

    def test_only_the_roles_files_change_their_owner_and_damage_gets_no_end(self) -> None:
        archive, large = io.BytesIO(), 3_000_000  # only a pax record can have that id
        with tarfile.open(fileobj=archive, mode="w", format=tarfile.PAX_FORMAT) as tar:
            for name, user in ("long" * 50, large), ("other", 7):
                member = tarfile.TarInfo(name)
                member.uid, member.gid, member.size = user, 5, 700
                tar.addfile(member, io.BytesIO(b"x" * 700))

        def rewrite(data: bytes, verifier: str, out: io.BytesIO) -> None:
            export_owners.copy(io.BytesIO(data), out, Ids(large, 5), Ids(9, large), ["sh", "-c", verifier])

        rewrite(archive.getvalue(), "cat", out := io.BytesIO())
        with tarfile.open(fileobj=io.BytesIO(out.getvalue())) as tar:
            self.assertEqual([(m.name, m.uid, m.gid, m.size) for m in tar],
                             [("long" * 50, 9, large, 700), ("other", 7, large, 700)])
        for data, verifier in (archive.getvalue()[:2000], "cat"), (archive.getvalue(), "cat; exit 4"):
            with self.assertRaisesRegex(Failure, "corrupt"):
                rewrite(data, verifier, out := io.BytesIO())
            self.assertFalse(out.getvalue().endswith(bytes(1024)))

    def test_an_archive_from_mesos_tells_the_roles_old_ids(self) -> None:
        def owner(*users: int) -> Ids | None:
            with tarfile.open(fileobj=(archive := io.BytesIO()), mode="w") as tar:
                for user in users:
                    member = tarfile.TarInfo("file")
                    member.uid, member.gid = user, 5
                    tar.addfile(member)
            return export_owners.find_owner(io.BytesIO(archive.getvalue()), Ids(9, 5))

        self.assertEqual([owner(0, 0, 0, 7, 8, 8), owner(8, 8, 9), owner(0)], [Ids(8, 5), Ids(9, 5), None])

    def test_the_flags_that_come_back(self) -> None:
        own = {"acme_email": "a@b", "reconciliation_initial_delay": "5secs"}
        flags = own | {"notify_config": "/etc/n", "hostname": "old", "zk_endpoints": "old:2181",
                       "mass_failure_max_tasks": "0", "shiro_ini_path": "/run/aurora-scheduler/shiro.ini"}
        settings = b"MESOS_LOCAL=true\r\nEXTRA_SCHEDULER_ARGS=-reconciliation_initial_delay=5secs\r\n"
        files = {"files/etc/default/aurora-scheduler": settings, "flags/notify_config": b""}
        state = offsite_copies.State(b"", flags, files)
        self.assertEqual(old_settings.restored_flags(state, is_rehearsal=False),
                         own | {"notify_config": "/var/lib/aurora/restored/flags/notify_config"})
        self.assertEqual(old_settings.restored_flags(state, is_rehearsal=True),
                         {"reconciliation_initial_delay": "5secs"})

    def test_a_new_machine_keeps_its_firewall(self) -> None:
        old = b"FIREWALL=true\nOPEN_PORTS=5432\nLOCAL_FLAGS=--x\nFIREWALL=false\n"
        state = offsite_copies.State(b"", {}, {"files/etc/default/aurora-local": old})
        for is_rehearsal, kept in (False, [b"OPEN_PORTS=5432", b"LOCAL_FLAGS=--x"]), (True, [b"LOCAL_FLAGS=--x"]):
            lines = old_settings.local_settings(state, {}, is_rehearsal).splitlines()
            self.assertEqual([line for line in lines if not line.startswith(b"#")], kept)
        own = {"FIREWALL": "false", "OPEN_PORTS": ""}
        self.assertEqual(old_settings.local_settings(state, own, False).splitlines()[-1], b'FIREWALL="false"')

    def test_the_flags_of_a_new_machine_follow_the_old_ones(self) -> None:
        state = offsite_copies.State(b"", {}, {"files/etc/default/aurora-local": b"LOCAL_FLAGS=--old\n"})
        for present in "--own", "--old --own":
            lines = old_settings.local_settings(state, {"LOCAL_FLAGS": present}, False).splitlines()
            self.assertEqual(lines[-1], b'LOCAL_FLAGS="--old --own"')

    def test_a_job_that_is_created_at_the_last_moment_is_not_overwritten(self) -> None:
        with Cluster(simulate=True) as c:
            c.rpc("stageRecovery", backupId=c.rpc("performBackup")["result"]["writtenBackup"]["backupId"])
            restore = {"copyId": "a", "cluster": "b"}
            self.assertIn("awaited must have", str(c.rpc("relocateRecovery", restore=restore | {"awaited": ["x"]})))
            self.assertEqual(c.rpc("relocateRecovery", restore=restore)["responseCode"], "OK")
            c.rpc("createJob", description=job("late"))
            self.assertIn("This cluster has jobs", str(c.rpc("commitRecovery")))


class RestoreTest(unittest.TestCase):
    def setUp(self) -> None:
        self.shop = Shop(self)

    def fails(self, server: PlainServer, command: str, message: str) -> str:
        p = server.run(command, check=False)
        self.assertEqual(p.returncode, 1, p.stdout)
        self.assertIn(message, p.stdout)
        return p.stdout

    def is_rejected(self, server: PlainServer, command: str, message: str) -> None:
        before = server.run(SETTINGS).stdout
        self.fails(server, command, message)
        self.assertEqual(server.run(SETTINGS).stdout, before)

    def test_every_row_and_file_is_back(self) -> None:
        self.is_rejected(self.shop.old, RESTORE, "This cluster has jobs")
        self.shop.back_up_and_lose()

        new = self.shop.new_server("new")
        output = new.run(f"{shown('')} --yes").stdout
        for part in "state and settings", f"volume {DB}/0", f"shared directory {UPLOADS}":
            self.assertRegex(output.partition("new: ")[0], rf"{part} +\d{{4}}-.* \d+ min\n")
        for secret in DB_PASSWORD, RESTIC_PASSWORD, self.shop.password:
            self.assertNotIn(secret, output)
        self.assertRegex(new.run("aurora token list").stdout, r"edge-new +valid .*\nedge-old +revoked ")
        self.shop.compare(new)
        self.assertIn("192.0.2.0/24", new.run("grep from_proxy /var/lib/aurora-edge/haproxy.cfg").stdout)

    @extended
    def test_each_step_is_interrupted_and_the_result_is_restored_again(self) -> None:
        self.shop.back_up_and_lose()
        new = self.shop.new_server("new")
        put(new, "/srv/interrupt.py", INTERRUPT)
        put(new, "/srv/seen", "")
        while (p := new.run(f"python3 /srv/interrupt.py {RESTORE}", check=False)).returncode:
            self.assertEqual(p.returncode, 99, new.run("cat /srv/seen").stdout + p.stdout)
        seen = new.run("cat /srv/seen").stdout
        for step in "old passwords", "the state", "the volume", "the shared directory", "-offsite_file":
            self.assertIn(step, seen)
        self.shop.compare(new)

        # Another run leaves newer data alone.
        self.shop.sql(new, "insert into orders values (9999, 'later')")
        self.shop.expected["rows"] += "9999|later\n"
        self.assertNotIn("restore the volume", new.run(RESTORE).stdout)
        self.is_rejected(new, f"{RESTORE} --rehearse", "restored without --rehearse")
        new.run("aurora_admin offsite_backup_now")
        new.close()

        # This one has copied its own empty state, which is the newest.
        third = self.shop.new_server("third")
        third.run(f"aurora-setup init --offsite /srv/restic.env && aurora_admin offsite_backup_now && {RESTORE}")
        self.shop.compare(third)

    @extended
    def test_a_rehearsal_writes_nothing_and_data_without_a_copy_waits(self) -> None:
        notes = {"command": "sleep 9999", "data": {"size": "10 MB"}, "update": {"watch": "1s"}}
        self.shop.old.run(f"aurora job run {NOTES} - <<<'{json.dumps(notes)}'")
        self.shop.back_up_and_lose()

        def repository() -> dict[Path, int]:
            return {path: path.stat().st_mtime_ns for path in self.shop.directory.rglob("*")}

        before, new = repository(), self.shop.new_server("new")
        untouched = new.run(SETTINGS).stdout
        preview = new.run(shown("--dry-run")).stdout
        self.assertRegex(preview, rf"(?s){NOTES}/0 +NO COPY.*would restore the volume {DB}/0")
        self.assertEqual(new.run(SETTINGS).stdout, untouched)
        self.is_rejected(new, shown(""), "confirm with --yes")
        self.is_rejected(new, f"{RESTORE} --at 2001-01-01", "no copy of a state")
        self.is_rejected(new, "aurora-setup restore --yes <(sed s/word#/x/ /srv/restic.env)", "wrong password")

        self.fails(new, f"{shown('--rehearse')} --with-network --yes", f"volume {NOTES}/0: it has no copy")
        self.shop.compare(new)
        self.is_rejected(new, RESTORE, "this is a rehearsal")
        self.is_rejected(new, "aurora-setup init --offsite /srv/restic.env", "this is a rehearsal")
        self.assertIn("www-data:", new.run("cat /var/lib/aurora/restored/files/etc/passwd").stdout)
        self.assertEqual(new.run("grep -rl RESTIC_PASSWORD /etc/default /var/lib/aurora /run", check=False).stdout, "")

        # Not even with the keys does it write.
        new.run("""install -o aurora -m600 /srv/restic.env /srv/own.env
            echo 'EXTRA_SCHEDULER_ARGS+=" -offsite_file=/srv/own.env"' >>/etc/default/aurora-scheduler
            systemctl restart aurora-scheduler""")
        eventually(new, f"(aurora status || true) | grep 'data of {NOTES}/0 is not restored'")
        self.assertNotEqual(new.run("aurora_admin offsite_backup_now", check=False).returncode, 0)
        self.assertEqual(statuses(new, NOTES), ["PENDING"])
        new.run(f"aurora volume delete --yes {NOTES}/0")
        eventually(new, f"aurora job status {NOTES} | grep RUNNING")
        self.assertEqual(repository(), before)

    @extended
    def test_a_kept_volume_without_a_job_is_passed_over(self) -> None:
        notes = {"command": "sleep 9999", "data": {"size": "10 MB"}, "update": {"watch": "1s"}}
        self.shop.old.run(f"""set -e
            aurora job run {NOTES} - <<<'{json.dumps(notes)}'
            aurora volume backup --live {NOTES}/0
            aurora job killall {NOTES}
            aurora job forget {NOTES}""")
        self.shop.back_up_and_lose()
        new = self.shop.new_server("new")
        self.assertIn(f"volume {NOTES}/0 has no job, and is not restored", new.run(RESTORE).stdout)
        self.shop.compare(new)

    @extended
    def test_a_corrupt_copy_holds_only_its_own_tasks(self) -> None:
        self.shop.back_up_and_lose()
        new = self.shop.new_server("new")
        copies = json.loads(new.run(f"{RESTIC} snapshots --json").stdout)
        good = [copy for copy in copies if f"item=volume/{DB}/0" in copy["tags"]][-1]
        new.run(f"{RESTIC} dump --no-lock {good['id']} {good['paths'][0]} | head -c 1024000 | {RESTIC} backup --stdin "
                f"--stdin-filename {good['paths'][0]} --tag {','.join(good['tags'])} --time '2099-01-01 00:00:00'")

        self.fails(new, RESTORE, f"volume {DB}/0: its import has failed")
        self.shop.address(new, WEB)
        self.assertEqual(statuses(new, DB), ["PENDING"])
        new.run(f"{RESTORE} --at 2098-12-31")
        self.shop.compare(new)

    @extended
    def test_a_move_with_stopped_jobs_an_old_host_and_own_users(self) -> None:
        pinned = {"command": "echo >>data/starts; wc -l data/starts; sleep 9999", "data": {"size": "10 MB"},
                  "update": {"watch": "1s"}, "where": {"host": "127.0.0.1"}}
        self.shop.old.run(f"""set -e
            aurora job run {NOTES} - <<<'{json.dumps(pinned)}'
            aurora job stop {DB}
            aurora volume backup --live {NOTES}/0
            sed '1a ann = own-password' /run/aurora-scheduler/shiro.ini >/srv/users.ini
            echo 'EXTRA_SCHEDULER_ARGS+=" -shiro_ini_path=file:/srv/users.ini"' >>/etc/default/aurora-scheduler
            sed -i '$s/"$/ --attributes=host:other"/' /etc/default/aurora-local  # only the next server reads it
            systemctl restart aurora-scheduler""")
        as_ann = "curl -sSf -u ann:own-password 127.0.0.1:8081/leaderhealth 127.0.0.1:8081/api/v1/getRoleSummary"
        eventually(self.shop.old, as_ann)
        self.shop.back_up_and_lose()

        new = self.shop.new_server("new")
        self.fails(new, RESTORE, "no agent has room")
        self.assertEqual(statuses(new, DB), [])
        new.run(f"aurora job run --detach {NOTES} - <<<'{json.dumps(pinned | {'where': {'host': 'other'}})}'")
        new.run(RESTORE)
        eventually(new, as_ann)
        eventually(new, f"aurora task logs {NOTES}/0 | grep '2 data/starts'")
        new.run(f"aurora job start {DB}")
        self.shop.compare(new)


if __name__ == "__main__":
    unittest.main()
