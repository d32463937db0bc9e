"""docs/recovery.md: after the loss of every machine, `aurora-setup restore` brings everything back."""
import json
import re
import unittest
from pathlib import Path

from plain_server import PlainServer
from restored_shop import DB, DB_PASSWORD, RESTIC_PASSWORD, UPLOADS, WEB, Shop, eventually, put
from tiers import extended
from tree import ROOT

RESTORE = "aurora-setup restore --yes /srv/restic.env"
RESTIC = "aurora-scheduler restic /srv/restic.env"
NOTES = "www-data/production/notes"
SETTINGS = "find /etc/aurora* /etc/default /var/lib/aurora/{*.*,restored} /root/.netrc -type f -exec md5sum {} + | sort"
# Runs a command, and kills it with its children in the first step that /srv/seen lacks. The steps that take long are
# killed several times, each time later.
INTERRUPT = """
import os, signal, subprocess, sys, time
seen = open("/srv/seen").readlines()
p = subprocess.Popen(sys.argv[1:], stdout=subprocess.PIPE, text=True, start_new_session=True)
this_run = []
for line in p.stdout:
    print(line, end="")
    this_run.append(line.replace(" (already done)", ""))
    step = f"{this_run.count(line)} {line}"
    delays = [0, 0.3, 1.2] if line.startswith(("new: restore the s", "new: restore the v")) else [0.02]
    if line.startswith("new: ") and "already done" not in line and seen.count(step) < len(delays):
        time.sleep(delays[seen.count(step)])
        os.killpg(p.pid, signal.SIGKILL)
        open("/srv/seen", "a").write(step)
        sys.exit(99)
sys.exit(p.wait())
"""


def shown(option: str) -> str:
    """The page's command with that option."""
    page = Path(ROOT, "docs/recovery.md").read_text(encoding="utf-8")
    return "cd /srv; " + str(re.findall(rf"sudo (aurora-setup restore {option} ?restic.env)", page)[0])


def statuses(server: PlainServer, job: str) -> list[str]:
    url = f"127.0.0.1:8081/api/v1/getTasksWithoutConfigs?jobKeys={job}"
    result = json.loads(eventually(server, f"curl -sfn '{url}'"))["result"]
    return [task["status"] for task in result["scheduleStatusResult"]["tasks"]]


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
        self.shop.compare(new)

    @extended
    def test_each_step_is_interrupted_and_the_result_is_restored_again(self) -> None:
        self.shop.back_up_and_lose()
        new = self.shop.new_server("new")
        put(new, "/srv/interrupt.py", INTERRUPT)
        put(new, "/srv/seen", "")
        while (p := new.run(f"python3 /srv/interrupt.py {RESTORE}", check=False)).returncode:
            self.assertEqual(p.returncode, 99, new.run("cat /srv/seen").stdout + p.stdout)
        seen = new.run("cat /srv/seen").stdout
        print(seen)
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
        self.assertRegex(new.run(shown("--dry-run")).stdout, rf"(?s){NOTES}/0 +NO COPY.*would restore the volume {DB}/0")
        self.assertEqual(new.run(SETTINGS).stdout, untouched)
        self.is_rejected(new, shown(""), "confirm with --yes")
        self.is_rejected(new, f"{RESTORE} --at 2001-01-01", "no copy of a state")
        self.is_rejected(new, "aurora-setup restore --yes <(sed s/word#/x/ /srv/restic.env)", "wrong password")

        self.fails(new, f"{shown('--rehearse')} --yes", f"volume {NOTES}/0: it has no copy")
        self.shop.compare(new)
        self.is_rejected(new, RESTORE, "this is a rehearsal")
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


if __name__ == "__main__":
    unittest.main()
