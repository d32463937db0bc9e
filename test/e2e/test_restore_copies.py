"""`aurora-setup restore` chooses the right copies, also after a second loss, and says what they lack."""
import re
import subprocess
import tempfile
import unittest
from pathlib import Path

import offsite
from numbered_rows import LostTwice
from plain_server import PlainServer
from restored_shop import eventually, put, serve_repository
from test_setup_restore import RESTIC, RESTORE, statuses

TIER = "full"

# Its volume takes more than half of the disk.
STORE = """
- job: shop/prod/db
  command: exec sleep 9999
  cpus: 0.1
  update: {watch: 1s}
  data: {size: 12 GB, backup: {cron: "0 3 29 2 *", while: running}}
"""
IN_STORE = "aurora task exec shop/prod/db/0 -- sh -c"
OTHERS = """
- {job: idle/prod/web, command: test ! -e /var/tmp/broken && exec sleep 9999, cpus: 0.1, update: {watch: 1s}}
- {job: shop/prod/mail, command: exec sleep 9999, cpus: 0.1, cron: "0 3 29 2 *"}
"""
MIGRATE = "- {job: shop/prod/migrate, service: false, cpus: 0.1, command: echo %d >>/var/tmp/migrations}\n"
# Stalls in the middle of a volume, until it is removed.
STALLING_RESTIC = """#!/bin/bash
[[ $* == *volume+shop+prod* ]] || exec /usr/bin/restic "$@"
/usr/bin/restic "$@" | { head -c 10M; touch /srv/stalled; while [ -e /usr/local/bin/restic ]; do sleep 0.2; done; }
"""


class DumpsTest(unittest.TestCase):
    def test_the_second_restore_has_every_row_from_before_the_last_dump(self) -> None:
        story = LostTwice(self)
        third = story.new_server("third")
        self.assertRegex(third.run(RESTORE).stdout, "(?s)passed over.*Everything is restored")
        story.compare(third)


class RightCopiesTest(unittest.TestCase):
    """With small jobs in place of the shop."""

    def setUp(self) -> None:
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        subprocess.run(["tar", "-C", self.directory, "-xf", offsite.FORMAT_1, "config", "keys"], check=True)
        self.old = self.new_server("old")
        self.old.run("""set -e
            useradd -r -s /usr/sbin/nologin -u 871 shop
            useradd -r -s /usr/sbin/nologin -u 872 idle
            aurora-setup init --offsite /srv/restic.env""")

    def new_server(self, name: str) -> PlainServer:
        server = PlainServer(name, self.directory)
        self.addCleanup(server.close)
        serve_repository(server)
        server.run("install /bin/false /usr/local/sbin/docker")  # the probe's container only takes time
        return server

    def deploy(self, server: PlainServer, text: str) -> str:
        put(server, "/srv/job.yaml", text)
        return server.run("aurora job run /srv/job.yaml").stdout

    def rows(self, server: PlainServer) -> list[str]:
        return eventually(server, f"{IN_STORE} 'cat data/rows'").split()

    def test_the_last_dump_that_has_loaded_is_named(self) -> None:
        dump = "{save: cat data/rows, load: 'cat >data/rows && ! grep -q broken data/rows'}"
        self.deploy(self.old, "{job: shop/prod/db, command: exec sleep 9999, cpus: 0.1, update: {watch: 0s}, "
                              f"data: {{size: 50, backup: {{cron: 0 3 29 2 *, rehearse: true, dump: {dump}}}}}}}")
        for rows in "good", "broken":
            eventually(self.old, f"{IN_STORE} 'echo {rows} >data/rows'")
            self.old.run("aurora volume backup shop/prod/db/0")
            self.old.run("aurora volume restore --rehearse shop/prod/db/0", check=rows == "good")
        self.old.run("aurora_admin offsite_backup_now")
        self.old.close()

        new = self.new_server("new")
        plan, _, outcome = new.run(RESTORE, check=False).stdout.partition("new: ")
        self.assertIn("has failed its last rehearsal", plan)
        command = outcome.rpartition("The last dump that has loaded")[2].split("`")[1]
        self.assertRegex(new.run("aurora volume backups shop/prod/db").stdout, f"{command.split()[4]} .* loaded")
        new.run(f"{command} --yes")
        self.assertEqual(self.rows(new), ["good"])

    def test_accounts_owners_runs_and_a_server_that_comes_back(self) -> None:
        self.deploy(self.old, STORE.replace("12 GB", "10 MB") + OTHERS)
        self.old.run(f"""set -e
            {IN_STORE} 'echo 1 >data/rows; truncate -s 5M data/holes; ln data/holes data/link'
            aurora cron start shop/prod/mail
            aurora_admin offsite_backup_now""")

        new = self.new_server("new")
        output = new.run(f"useradd -r -u 871 monitoring && {RESTORE}").stdout
        self.assertIn("not repeated: shop/prod/mail.", output)
        self.assertEqual(statuses(new, "shop/prod/mail"), [])
        self.assertEqual(new.run("id -u idle").stdout, "872\n")
        self.assertEqual(new.run(f"{IN_STORE} 'stat -c %U:%G:%h:%s data/link'").stdout, "shop:shop:2:5242880\n")
        new.run(f"{IN_STORE} 'echo 2 >>data/rows' && aurora_admin offsite_backup_now")

        self.old.run(f"{IN_STORE} 'echo stale >>data/rows' && aurora_admin offsite_backup_now")
        eventually(self.old, "aurora status | grep 'restored elsewhere'")
        self.assertIn("is passed over", new.run("aurora volume restore --stop --yes shop/prod/db/0").stdout)
        self.assertEqual(self.rows(new), ["1", "2"])
        new.run("aurora_admin offsite_backup_now")
        eventually(new, "aurora status | grep 'has replaced is making'")
        new.close()
        self.old.run("aurora_admin offsite_backup_now")
        self.old.close()

        third = self.new_server("third")
        self.assertNotIn("passed over", third.run(f"{RESTORE} --dry-run --generation 0").stdout)
        p = third.run(f"touch /var/tmp/broken && {RESTORE} --wait 5", check=False)
        self.assertEqual(p.returncode, 1, p.stdout)
        self.assertRegex(p.stdout, r"(?s)passed over:.*db/0: \w+ of generation 0.*not available:\n  idle/prod/web: ")
        self.assertNotIn("Everything is restored", p.stdout)
        self.assertEqual(self.rows(third), ["1", "2"])

    def test_a_migration_that_the_data_lacks_and_a_restart_during_the_import(self) -> None:
        application = f"application: shop/prod/store\njobs:{STORE}{MIGRATE}"
        self.deploy(self.old, application % 1)
        self.old.run(f"{IN_STORE} 'head -c 20M /dev/urandom >data/rows' && aurora_admin offsite_backup_now")
        second = self.old.run("date +%s").stdout.strip()
        eventually(self.old, f"(( $(date +%s) > {second} ))")
        self.deploy(self.old, application % 2)

        # The first copy of another volume is followed by one of the state.
        self.deploy(self.old, STORE.replace("prod", "test").replace("12 GB", "10 MB"))
        states = f"{RESTIC} snapshots --no-lock --json --tag item=state | grep -o short_id | wc -l"
        before = self.old.run(f"aurora secret set shop/key <<<new >/dev/null 2>&1 && {states}").stdout.strip()
        self.old.run("aurora volume backup shop/test/db/0")
        eventually(self.old, f"(( $({states}) > {before} ))")
        self.old.close()

        new = self.new_server("new")
        preview = new.run(f"{RESTORE} --dry-run").stdout
        self.assertRegex(preview, r"ahead of the volume shop/prod/db/0.*\n.* release 2 of shop/prod/store has run "
                                  r"migrate\n.* the secret shop/key was set\n`aurora job run`")
        offer = re.findall(r"give (--state-at .*)", preview)[0]
        self.assertNotIn("ahead of", new.run(f"{RESTORE} --dry-run {offer}").stdout)

        put(new, "/usr/local/bin/restic", STALLING_RESTIC)
        new.run(f"chmod 755 /usr/local/bin/restic; setsid -f sh -c '{RESTORE}; touch /srv/ended' &>/dev/null")
        eventually(new, "test -e /srv/stalled")
        new.run("systemctl restart aurora-scheduler; rm /usr/local/bin/restic")
        eventually(new, "test -e /srv/ended")
        self.assertIn("incomplete", eventually(new, "aurora volume list"))
        new.run(RESTORE)

        for _ in range(2):
            self.deploy(new, application % 2)
            self.assertEqual(new.run("cat /var/tmp/migrations").stdout, "2\n")


if __name__ == "__main__":
    unittest.main()
