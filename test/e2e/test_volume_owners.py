"""An image that gives its volume to its own user only once, on mesos-local and on real agents."""
import os
import unittest

from container_agents import container_agents, give_helpers
from engines import BUSYBOX, Engine
from tiers import extended
from transfers import FLAGS, TransferCase, install_on_agents, service

TIER = "ci"

INSTALLS_ONCE = ("cd /srv; [ -e log ] || { busybox chown 1234:4321 .; busybox chmod 755 .; }; "
                 "busybox stat -c %u:%g . >>log; exec sleep 9999")


class OwnersTest(TransferCase):
    def setUp(self):
        engine = Engine("docker").start()
        self.addCleanup(engine.stop)
        self.prepare(flags=[*FLAGS, "-allowed_container_types=MESOS,DOCKER"])
        os.chmod(self.c.dir, 0o755)
        if os.environ.get("TEST_MESOS_BIN"):
            self.enterContext(container_agents(self.c, engine, []))
            install_on_agents(self.c)
            give_helpers(self.c)
        else:
            self.c.master.argv.remove("--no-switch-user")
        self.c.start()

    def check_after(self, *lines, **docker):
        job = service(INSTALLS_ONCE, docker={"image": BUSYBOX, **docker}, data={"size": 50, "mount": "/srv"}, stop="0s")
        for starts, line in enumerate(("job run @db", *lines), 1):
            self.aurora(line, job if starts == 1 else None)
            log = self.files("db") / "log"
            self.wait(lambda log=log, n=starts: log.read_text().count("\n") == n, f"the start after {line}")
            self.assertEqual(log.read_text(), "1234:4321\n" * starts)
        return job

    def test_a_restart(self):
        self.check_after("job restart @db", owner="role")

    @extended
    def test_transfers_and_mounted_subdirectories(self):
        job = self.check_after("volume export --stop @db/0 db.tar", "volume move --yes @db/0")
        self.aurora("volume import --stop --yes @db/0 db.tar")
        self.wait(lambda: (self.files("db") / "log").read_text() == "1234:4321\n" * 2, "the start after the import")

        # No other user may own a directory in which root follows names.
        self.aurora("job run --start-empty @db", job | {"data": {"size": 50, "mounts": {"inner": "/srv/inner"}}})
        self.assertEqual(self.files("db").stat().st_uid, 0)


if __name__ == "__main__":
    unittest.main()
