"""A cluster on a real Mesos is restored onto another one, whose agents lack the roles' accounts."""
import unittest

import offsite
from official_images import add_image
from production import Docker
from restored_shop import serve_repository
from setup_cluster import AGENTS, SetupCluster, lend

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
        self.lose("node1")

        new.run(f"cat >/srv/restic.env <<'END'\n{old.run('cat /srv/restic.env').stdout}\nEND")
        self.machines["node2"].run("useradd -r -u 871 monitoring; useradd -r metrics")
        self.type(f"sudo aurora-setup init --mesos --ip {new.address}", "aurora2")
        self.type(f"sudo aurora-setup add-agent --no-probe {' '.join(agents)}", "aurora2")
        output = self.type("sudo aurora-setup restore --yes /srv/restic.env", "aurora2")

        self.assertRegex(output, r"(?s)the files of 871:.*Everything is restored")
        self.assertEqual(*(self.machines[name].run("id shop && id mailer").stdout for name in agents))
        self.wait_for("aurora task logs shop/prod/db/0", "start\nstart\n", "aurora2")
        self.assertRegex(self.type("aurora token list", "aurora2"), r"addresses-node1 +revoked")


class DrillTest(SetupCluster):
    has_docker = True

    def test_no_task_calls_another_machine_and_none_fills_the_disk(self):
        old, drill = self.machines["aurora1"], self.machines["aurora2"]
        old.run("nft add rule ip manual input tcp dport 18000 accept")
        lend(old, "/usr/bin/rclone")
        old.run(f"tar -C /mnt -xf /host{offsite.FORMAT_1} config keys")
        serve_repository(old, "/mnt", old.address)
        self.machines["node2"].run("systemctl stop docker docker.socket; mount -t tmpfs -o size=300m x /var/lib/docker")
        for name in AGENTS:
            self.machines[name].run("systemctl start docker")
            add_image(Docker(self.machines[name]), "localhost/box:1", [], {"etc/entrypoint": 'exec "$@"'}, [])

        calls = "while sleep 1; do if {}; then echo reached; else echo refused; fi; done"
        in_image = {"docker": {"image": "localhost/box:1"},
                    "command": calls.format(f"wget -qO /dev/null http://{old.address}:18000/config")}
        callers = {"plain": {"command": calls.format(f"bash -c ': </dev/tcp/{old.address}/18000'")},
                   "hosted": in_image, "bridged": in_image | {"ports": {"http": {"container": 80}}}}

        def await_all(outcome, on):
            for name in callers:
                self.wait_for(f"aurora task logs www-data/prod/{name}/0 2>/dev/null | grep ^re | tail -1", outcome, on)

        self.type(f"sudo aurora-setup init --mesos --ip {old.address} --offsite /srv/restic.env")
        self.type("sudo aurora-setup add-agent --no-probe node1")
        for name, job in callers.items():
            self.run_job(name, **job)
        await_all("reached", "aurora1")
        self.type("aurora_admin offsite_backup_now")

        drill.run(f"cat >/srv/restic.env <<'END'\n{old.run('cat /srv/restic.env').stdout}\nEND")
        self.type(f"sudo aurora-setup init --mesos --ip {drill.address}", "aurora2")
        self.type("sudo aurora-setup add-agent --no-probe node2", "aurora2")
        self.type("sudo aurora-setup restore --rehearse --yes /srv/restic.env", "aurora2")
        await_all("refused", "aurora2")
        for name in callers:
            self.assertNotIn("reached", self.type(f"aurora task logs www-data/prod/{name}/0", "aurora2"))
        self.type("sudo aurora-setup restore --rehearse --with-network --yes /srv/restic.env", "aurora2")
        await_all("reached", "aurora2")

        # Docker has a disk of its own, which a survey finds within half a minute.
        running = self.running("aurora2")
        fills = "sleep 35; n=0; while head -c 8000000 /dev/zero >/$((n += 1)); do sleep 0.2; done; sleep 9999"
        self.run_job("export", "aurora2", **in_image | {"command": fills})
        self.wait_for("aurora status", "a task of www-data/prod/export was killed", "aurora2")
        free_mb = self.machines["node2"].run("df -m --output=avail /var/lib/docker").stdout.split()[1]
        self.assertGreater(int(free_mb), 200)
        self.assertLessEqual(running, self.running("aurora2"))


if __name__ == "__main__":
    unittest.main()
