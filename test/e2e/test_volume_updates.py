"""Stops, reverts and updates of jobs with `data`, with real processes and volumes."""
import unittest
from pathlib import Path

from cluster import wait_until
from test_volumes import VolumeCase, database
from tiers import quick

TIER = "full"

JOB = {"role": "www-data", "environment": "prod", "name": "db.v1"}


class VolumeUpdatesTest(VolumeCase):
    def status(self):
        return self.c.rpc("getJobStatus", job=JOB)["result"]["jobStatusResult"]

    @quick
    def test_a_retired_volume_stays_unused(self):
        self.start()
        self.run_client("job run KEY", database(1, instances=3))
        ids = [v["id"] for v in self.volumes()]
        self.wait_on_disk({i: ["v1"] for i in ids})
        self.run_client("job kill KEY/1")
        self.run_client("job stop KEY")
        self.c.scheduler.kill9()
        self.c.scheduler.start()
        self.run_client("job start KEY")
        self.wait_on_disk({ids[0]: ["v1", "v1"], ids[1]: ["v1"], ids[2]: ["v1", "v1"]})

    def test_an_instance_stays_if_its_successor_cannot_run_at_its_volume(self):
        self.start()
        self.run_client("job run KEY", database(1))
        (volume,), (instance,) = self.volumes(), self.status()["instances"]
        for change, veto in (({"cpus": 1000}, "Insufficient: CPU"),
                             ({"where": {"not host": volume["host"]}}, "Constraint not satisfied: host")):
            job = database(2, update={"watch": "0s", "progress_deadline": "1s"}, **change)
            self.assertIn(f"does not fit on {volume['host']} ({veto})", self.run_client("job run KEY", job, status=4))
            self.assertEqual([(instance["taskId"], "RUNNING")],
                             [(i["taskId"], i["status"]) for i in self.status()["instances"]])

        self.run_client("job run KEY", database(3, cpus=0.5))
        self.wait_on_disk({volume["id"]: ["v1", "v3"]})

    def test_a_revert_in_an_outage_returns_all_instances_to_their_volumes(self):
        self.start()
        overload = Path(self.c.dir) / "overload"
        check = {"command": f"test ! -e {overload}", "every": "0.2s", "timeout": "1s", "grace": "0s",
                 "failures": "unlimited"}
        for version in (1, 2):
            self.run_client("job run KEY", database(version, instances=2, health=check))
        ids = [v["id"] for v in self.volumes()]
        overload.touch()
        wait_until(lambda: not self.status()["available"], 60)
        self.assertIn("not rolled back", self.run_client("job revert KEY", status=4))
        self.wait_on_disk({i: ["v1", "v2", "v1"] for i in ids})

    def test_a_rollback_to_data_starts_no_extra_instance(self):
        self.start()
        self.run_client("job run KEY", database(1, instances=2))
        ids = [v["id"] for v in self.volumes()]
        job = {"command": "exec sleep 999", "instances": 2, "update": {"watch": "0s", "surge": 1, "canary": 1}}
        self.run_client("job run --detach --start-empty KEY", job)
        wait_until(lambda: self.status()["awaitsPromotion"], 60)
        self.run_client("update rollback KEY")
        wait_until(lambda: "updateId" not in self.status(), 60)
        self.wait_on_disk({ids[0]: ["v1", "v1"], ids[1]: ["v1"]})


if __name__ == "__main__":
    unittest.main()
