"""What Mesos would run as root needs -allow_root_jobs."""
import itertools
import json
import unittest

from cluster import Cluster
from schedules import NOT_DUE

IMAGES = [{"mesos": {"image": {"docker": {"name": "box", "tag": "1"}}}},
          {"mesos": {"image": {"appc": {"name": "box", "imageId": "sha512-1"}}}},
          {"docker": {"image": "box"}}]
METHODS = ["createJob", "scheduleCronJob", "startJobUpdate"]
DOCKER = "-allowed_container_types=MESOS,DOCKER"
numbers = itertools.count()


def submit(c, method, container, check):
    key = {"role": "www", "environment": "prod", "name": f"job{next(numbers)}"}
    data = json.dumps({"command": "sleep 99", "healthCheck": check})
    task = {"job": key, "isService": method != "scheduleCronJob", "container": container,
            "resources": [{"numCpus": 0.1}, {"ramMb": 16}, {"diskMb": 16}, {"namedPort": "health"}],
            "executorConfig": {"name": "CommandExecutor", "data": data}}
    if method == "startJobUpdate":
        return c.rpc(method, request={"taskConfig": task, "instanceCount": 1, "settings": {"updateGroupSize": 1}})
    cron = {"cronSchedule": NOT_DUE} if method == "scheduleCronJob" else {}
    return c.rpc(method, description={"key": key, "instanceCount": 1, "taskConfig": task, **cron})


class RootJobsTest(unittest.TestCase):
    def assert_ok(self, response):
        self.assertEqual(response["responseCode"], "OK", response)

    def test_a_command_check_with_an_image_is_rejected(self):
        with Cluster(simulate=True, flags=[DOCKER]) as c:
            for method in METHODS:
                self.assert_ok(submit(c, method, IMAGES[2], {"command": "id"}))  # Docker runs it in the container
            for method, image in itertools.product(METHODS, IMAGES[:2]):
                response = submit(c, method, image, {"command": "id"})
                self.assertEqual(response["responseCode"], "INVALID_REQUEST", (method, image))
                self.assertIn("HTTP or TCP", response["details"][0]["message"])
                self.assert_ok(submit(c, method, image, {"tcp": {}}))
                self.assert_ok(submit(c, method, image, {"http": {}}))
            self.assert_ok(submit(c, "createJob", {"mesos": {}}, {"command": "id"}))

    def test_the_flag_allows_it(self):
        with Cluster(simulate=True, flags=[DOCKER, "-allow_root_jobs"]) as c:
            for method, image in itertools.product(METHODS, IMAGES):
                self.assert_ok(submit(c, method, image, {"command": "id"}))


if __name__ == "__main__":
    unittest.main()
