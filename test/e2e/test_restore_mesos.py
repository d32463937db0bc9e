"""A cluster on a real Mesos is restored onto another one, whose agents lack the roles' accounts."""
import unittest

import offsite
from restored_shop import serve_repository
from setup_cluster import SetupCluster, lend

TIER = "mesos"

JOBS = """
- job: shop/prod/db
  command: mkdir -p -m 700 data/private && echo start >>data/private/rows && cat data/private/rows && exec sleep 9999
  cpus: 0.1
  update: {watch: 1s}
  data: {size: 10 MB, backup: {cron: "0 3 29 2 *", while: running}}
- {job: mailer/prod/mail, command: "true", cpus: 0.1, cron: "0 3 29 2 *"}
"""


class AccountsTest(SetupCluster):
    def test_the_agents_get_the_accounts_and_the_role_gets_its_files(self):
        old, new, agents = self.machines["aurora1"], self.machines["aurora2"], ("aurora3", "node2")
        self.admit_machines("aurora3")
        old.run("nft add rule ip manual input tcp dport 18000 accept")
        lend(old, "/usr/bin/rclone")
        old.run(f"tar -C /mnt -xf /host{offsite.FORMAT_1} config keys")
        serve_repository(old, "/mnt", old.address)
        self.machines["node1"].run("useradd -r -u 871 shop; useradd -r mailer")
        self.type(f"sudo aurora-setup init --mesos --ip {old.address} --offsite /srv/restic.env")
        self.type("sudo aurora-setup add-agent --no-probe node1")
        self.type(f"aurora job run - <<'END'{JOBS}END")
        self.type("aurora_admin offsite_backup_now")
        old.run("systemctl stop aurora-scheduler aurora-mesos-master")

        new.run(f"cat >/srv/restic.env <<'END'\n{old.run('cat /srv/restic.env').stdout}\nEND")
        self.machines["node2"].run("useradd -r -u 871 monitoring; useradd -r metrics")
        self.type(f"sudo aurora-setup init --mesos --ip {new.address}", "aurora2")
        self.type(f"sudo aurora-setup add-agent --no-probe {' '.join(agents)}", "aurora2")
        output = self.type("sudo aurora-setup restore --yes /srv/restic.env", "aurora2")

        self.assertRegex(output, r"(?s)the files of 871:.*Everything is restored")
        self.assertEqual(*(self.machines[name].run("id shop && id mailer").stdout for name in agents))
        self.wait_for("aurora task logs shop/prod/db/0", "start\nstart\n", "aurora2")
        self.assertRegex(self.type("aurora token list", "aurora2"), r"addresses-node1 +revoked")


if __name__ == "__main__":
    unittest.main()
