"""Job updates with real schedulers and tasks: they survive the schedulers, and what failed does not pass."""
import os
import signal
import time
import unittest

from cluster import Cluster, wait_until
from crashing import CrashingTask
from tiers import extended

KEY = {"role": "www", "environment": "prod", "name": "hello"}


def request(instances, command, **settings):
    config = {"job": KEY, "owner": {"user": "www"}, "isService": True,
              "resources": [{"numCpus": 0.1}, {"ramMb": 16}, {"diskMb": 16}],
              "executorConfig": {"name": "CommandExecutor", "data": command}}
    return {"taskConfig": config, "instanceCount": instances,
            "settings": {"updateGroupSize": 2, "maxPerInstanceFailures": 0, "maxFailedInstances": 0,
                         "minWaitInInstanceRunningMs": 500, "rollbackOnFailure": True, **settings}}


def start(c, *args, **settings):
    answer = c.rpc("startJobUpdate", request=request(*args, **settings))
    assert answer["responseCode"] == "OK", answer


def details(c):
    """Of the update that was changed last."""
    answer = c.rpc("getJobUpdateDetails", query={"jobKey": KEY})
    return answer["result"]["getJobUpdateDetailsResult"]["detailsList"][0]


def status(c):
    return details(c)["update"]["summary"]["state"]["status"]


def commands(c):
    """What runs, by instance."""
    running = [t["assignedTask"] for t in c.tasks() if t["status"] == "RUNNING"]
    return [t["task"]["executorConfig"]["data"] for t in sorted(running, key=lambda t: t["instanceId"])]


class UpdateTest(unittest.TestCase):
    @extended
    def test_an_update_survives_its_schedulers(self):
        with Cluster() as c:
            start(c, 2, "sleep 1000")
            wait_until(lambda: status(c) == "ROLLED_FORWARD", 60, what="the first version")
            start(c, 6, "sleep 2000")
            for changed in (1, 3, 5):
                wait_until(lambda: len(details(c)["instanceEvents"]) >= 2 * changed, 60, what="some progress")
                c.scheduler.kill9()
                c.scheduler.start()
            wait_until(lambda: status(c) == "ROLLED_FORWARD", 60, what="the second version")
            self.assertEqual(commands(c), ["sleep 2000"] * 6)
            self.assertEqual(len(details(c)["instanceEvents"]), 12)

            start(c, 6, "sleep 0.1; exit 1", minWaitInInstanceRunningMs=5000)  # a busy machine tells late of a failure
            wait_until(lambda: status(c) == "ROLLED_BACK", 90, what="the rollback")
            self.assertEqual(commands(c), ["sleep 2000"] * 6)

    def test_a_task_that_fails_unseen_has_failed(self):
        """The scheduler stands still while a new task fails, and for longer than the task would have to run."""
        with Cluster() as c:
            task = CrashingTask(c.dir)
            start(c, 1, task.command, minWaitInInstanceRunningMs=2000, rollbackOnFailure=False)
            wait_until(lambda: commands(c), 30, pause=0.01, what="a running task")
            os.kill(c.scheduler.pid, signal.SIGSTOP)
            os.kill(c.master.pid, signal.SIGSTOP)
            task.crash()
            time.sleep(3)
            os.kill(c.scheduler.pid, signal.SIGCONT)
            c.scheduler.wait_idle()  # the failure arrives only now, as after an acknowledgment that the pause has held
            os.kill(c.master.pid, signal.SIGCONT)
            wait_until(lambda: status(c) != "ROLLING_FORWARD", 30, what="the end")
            self.assertEqual(status(c), "FAILED")


if __name__ == "__main__":
    unittest.main()
