"""`data` in images, under Docker and beside sidecars, on mesos-local with a real Docker."""
import os
import unittest

import test_volumes
from cluster import Cluster
from engines import BUSYBOX, Engine

TIER = "ci"


class VolumeContainersTest(test_volumes.VolumeCase):
    def test_each_kind_of_launch_returns_to_the_same_volume(self):
        self.addCleanup(Engine("docker").start().stop)
        flags = [*test_volumes.FLAGS, "-allowed_container_types=MESOS,DOCKER"]
        self.c = self.enterContext(Cluster(start=False, flags=flags))
        self.c.master.argv.remove("--no-switch-user")
        os.chmod(self.c.dir, 0o755)
        self.c.start()

        mounted = {"size": "100 MB", "mount": "/srv/db"}
        kinds = {"image": ("/srv/db", {"image": BUSYBOX, "data": mounted}),
                 "group": ("data", {"sidecars": {"side": {"command": "exec sleep 999"}}}),
                 "docker": ("/srv/db", {"docker": {"image": BUSYBOX}, "data": mounted})}
        starts = []
        for kind, (directory, fields) in kinds.items():
            command = f"echo {kind} >> {directory}/starts && exec sleep 999"
            drops_mount = "" if "data" in fields else " --start-empty"
            self.run_client(f"job run KEY{drops_mount}", test_volumes.database(1, command=command, stop="1s", **fields))
            starts.append(kind)
            self.wait_on_disk({self.volumes()[0]["id"]: starts})
            self.assertEqual(self.run_client("task download KEY data/starts -").split(), starts)
            self.assertRegex(self.run_client("task files KEY data"), r"(?m)^starts ")


if __name__ == "__main__":
    unittest.main()
