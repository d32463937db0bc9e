"""Which fields `aurora run --like` takes."""
import json
import unittest

from transfers import TransferCase

TIER = "ci"


class LikeTest(TransferCase):
    def test_storage_gpus_and_placement(self):
        self.prepare(agents=1, agent_resources="cpus:4;mem:4096;disk:1000;gpus:2")
        self.c.scheduler.argv += [f"-shared_storage={self.c.dir}/shared@host1", "-allow_gpu_resource=true"]
        self.c.start()
        taken = {"storage": {"uploads": "up"}, "gpus": 1, "prefer": {"rack": "a"}, "placement": "pack"}
        left = {"priority": 3, "stop": "1s", "contact": "ann@example.com"}
        self.aurora("job run @web", {"command": "echo picture >up/one", "service": False, **taken, **left})

        self.assertIn("picture", self.aurora("run www-data/prod --keep --like @web cat up/one"))
        self.assertIn("its own environment", self.aurora("run www-data/test --keep --gpus 0 --like @web true"))
        for environment, gpus in (("prod", 1), ("test", None)):
            name, = {t["assignedTask"]["task"]["job"]["name"] for t in self.c.tasks(environment=environment)} - {"web"}
            job, _ = json.JSONDecoder().raw_decode(self.aurora(f"job export www-data/{environment}/{name}"))
            self.assertEqual({field: job.get(field) for field in taken | left},
                             taken | dict.fromkeys(left) | {"gpus": gpus})


if __name__ == "__main__":
    unittest.main()
