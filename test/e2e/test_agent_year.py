"""What happens to an agent over months, on the locked cluster of docs/first-cluster.md (`make test-mesos`).

The tests run in the order of their names on one cluster. Its agent has cgroups v2.
"""
import unittest

import test_first_cluster
from cluster import wait_until
from test_first_cluster import DEADLINE_S, SERVERS

TIER = "mesos"

MB = 1 << 20
DEFAULT_DISK = 128 * MB
LINKS = "/var/lib/aurora-mesos/output/www-data/prod"
# When the test ends its sleep, it prints ten times the default disk, at up to 20 MB/s.
LOUD = """cd "$MESOS_SANDBOX"; printf '%01023d\\n' 0 >block
for i in $(seq 10); do cat block block >next; mv next block; done
sleep 7777
for i in $(seq 256); do cat block block block block block; sleep 0.25; done
echo the last line; exec sleep 9999"""
SMALL = {"cpus": 0.05}  # the guest has one CPU
LAUNCHES = {
    "command": {},
    "group": {"sidecars": {"second": {"command": LOUD} | SMALL}},
    "image": {"image": "shell"},
    "image-group": {"image": "shell", "ports": {"http": {"container": 8000}}},
    "docker": {"docker": {"image": "shell"}},
}
STREAMS = len(LAUNCHES) + 1
PRINTING_S = 1800  # in the guest, Docker copies only a few MB each second
# Mesos measures one sandbox in each interval, by default of 15 s. With fewer measurements a peak could go unseen.
MEASURE_OFTEN = """echo 'AGENT_FLAGS+=" --container_disk_watch_interval=1secs"' >>/etc/default/aurora-mesos"""


class AgentYearTest(test_first_cluster.OnRealMesos):
    not_run = (*test_first_cluster.OnRealMesos.not_run, "aurora_admin check")

    def check(self):
        return self.type(self.first, "aurora_admin check")[1]

    def test_1_services_print_ten_times_their_disk_across_a_restart(self):
        self.add_image()
        for name, fields in LAUNCHES.items():
            self.run_job(name, command=LOUD, **SMALL, **fields)
            self.addCleanup(self.aurora, f"job killall www-data/prod/{name}")
        before = self.running()
        self.assertLessEqual(LAUNCHES.keys(), before.keys())

        self.wait_for_output(self.node, "pgrep -cfx 'sleep 7777'", f"{STREAMS}\n")
        self.node.run(f"{MEASURE_OFTEN}; pkill -fx 'sleep 7777'; systemctl restart aurora-mesos-agent")
        finished = "pgrep -cfx 'sleep 9999' || true"
        wait_until(lambda: int(self.node.run(finished).stdout) == STREAMS, PRINTING_S, 5, "all have printed")

        for words in (*(f"{name}/0" for name in LAUNCHES), "group/0 --sidecar second"):
            self.wait_for_output(self.first, f"aurora task logs --tail 1 www-data/prod/{words}", "the last line")
        self.assertEqual(self.running(), before)

        kept = self.node.run(f"find {LINKS} -size +{10 * DEFAULT_DISK}c -printf '%k\\n'").stdout.split()
        self.assertEqual(len(kept), STREAMS)
        self.assertLess(max(map(int, kept)) * 1024, DEFAULT_DISK)
        self.assertLess(int(self.node.run("du -sm /var/lib/docker/containers").stdout.split()[0]), 5)

    def test_2_a_kill_for_disk_names_the_file(self):
        self.run_job("hoarder", command="sleep 5; head -c 20M /dev/zero >cache.bin; sleep 9999", disk="16 MB")
        self.wait_for_output(self.first, "aurora task logs --previous www-data/prod/hoarder/0", "cache.bin")
        self.aurora("job killall www-data/prod/hoarder")

    def test_3_after_a_reload_of_the_firewall_the_advice_works(self):
        for name in ("cni", "bridged"):
            self.run_job(name, **SERVERS[name])
        rules = "iptables-save | grep ^-A | grep -e mesos-cni0 -e 'ctstate DNAT' -e AURORA | sort"
        expected, tasks = self.node.run(rules).stdout, self.running()
        self.assertNotIn("firewall", self.check())

        self.node.run(r"printf '*%s\nCOMMIT\n' filter nat mangle | iptables-restore")
        wait_until(lambda: self.node.run(rules).stdout == expected, DEADLINE_S, 1, "the rules return")
        for advice in ("systemctl restart docker", tasks["cni"]["taskId"]):
            self.wait_for_output(self.first, "aurora_admin check", advice)

        self.node.run("systemctl restart docker")
        self.aurora("job restart --watch-secs 1 www-data/prod/cni")
        wait_until(lambda: self.running().get("bridged") not in (None, tasks["bridged"]), DEADLINE_S, 2)
        self.assert_servers_answer(self.running())
        wait_until(lambda: "firewall" not in self.check(), DEADLINE_S, 2, "the advice ends")

    def test_4_check_names_an_agent_that_does_not_trim(self):
        self.assertNotIn("unbounded", self.check())
        self.node.run("echo TRIM_OUTPUT=no >>/etc/default/aurora-mesos; systemctl restart aurora-mesos-output")
        self.wait_for_output(self.first, "aurora_admin check", "unbounded")


if __name__ == "__main__":
    unittest.main()
