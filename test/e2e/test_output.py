"""Files of tasks through the scheduler, with real tasks."""
import json
import unittest
import urllib.parse

from cluster import Cluster, wait_until

DEADLINE_S = 60
SCRIPT = r"""printf '<script>\n\303\244\377'; mkdir -p .logs/web/0; echo thermos > .logs/web/0/stdout
while [ ! -e go ]; do sleep 0.1; done; head -c 150000 /dev/zero | tr '\0' 'x'; exec sleep 1000"""


class OutputTest(unittest.TestCase):
    def setUp(self):
        self.c = self.enterContext(Cluster())
        key = {"role": "www", "environment": "prod", "name": "web"}
        config = {"job": key, "owner": {"user": "www"}, "resources": [{"numCpus": 0.1}, {"ramMb": 16}, {"diskMb": 16}],
                  "executorConfig": {"name": "CommandExecutor", "data": SCRIPT}}
        self.c.rpc("createJob", description={"key": key, "owner": {"user": "www"}, "instanceCount": 1, "taskConfig": config})
        self.c.wait_statuses(["RUNNING"])
        self.task = self.c.tasks()[0]["assignedTask"]["taskId"]
        wait_until(lambda: self.get("output", file=".logs/web/0/stdout")["data"] == "thermos\n", DEADLINE_S, what="output")

    def ask(self, page, **parameters):
        query = urllib.parse.urlencode(dict({"task": self.task}, **parameters))
        return self.c.scheduler.request("GET", f"/api/v1/{page}?{query}")

    def get(self, page, **parameters):
        status, headers, body = self.ask(page, **parameters)
        if status != 200:
            raise ValueError(status, body)
        self.assertEqual(headers["Content-Type"], "application/json")
        return json.loads(body)

    def test_following(self):
        first = self.get("output", file="stdout")
        self.assertEqual(first, {"offset": 0, "next": 12, "size": 12, "data": "<script>\n\u00e4\ufffd"})
        self.assertEqual(self.get("output", file="stdout", offset=12)["data"], "")
        sandbox = json.loads(self.c.master.get("/state"))["tasks"][0]["sandbox"]
        open(f"{sandbox}/go", "w", encoding="utf-8").close()
        text, at = "", 12
        while len(text) < 150000:
            piece = self.get("output", file="stdout", offset=at)
            text, at = text + piece["data"], piece["next"]
        self.assertEqual(text, "x" * 150000)
        self.assertEqual(len(self.ask("download", file="stdout")[2]), 150012)

        # Whoever leads next finds the agents, too.
        self.c.scheduler.kill9()
        self.c.scheduler.start()
        self.assertEqual(self.get("output", file="stdout", length=5)["data"], "xxxxx")

    def test_usage(self):
        first = self.get("usage")
        self.assertEqual((first["cpuLimit"], first["ramLimitMb"]), (0.2, 48))
        self.assertGreater(first["ramMb"], 0.1)
        wait_until(lambda: self.get("usage")["cpuSecs"] > first["cpuSecs"], DEADLINE_S, what="it uses processors")
        self.assertEqual(self.ask("usage", task="x")[0], 404)
        self.c.rpc("killTasks", job={"role": "www", "environment": "prod", "name": "web"})
        self.c.wait_statuses(["KILLED"])
        self.assertEqual(self.ask("usage")[0], 404)

    def test_folders_and_mistakes(self):
        self.assertEqual([(e["name"], e["folder"]) for e in self.get("files")], [(".logs", True), ("stderr", False), ("stdout", False)])
        self.assertEqual([e["name"] for e in self.get("files", path=".logs/web/0")], ["stdout"])
        for page, parameters, want in [("output", {"file": "none"}, 404), ("output", {}, 400), ("output", {"file": ".logs"}, 400),
                                       ("output", {"file": "../../latest/stdout"}, 400), ("output", {"file": "/etc/passwd"}, 400),
                                       ("output", {"file": "a\0b"}, 400), ("output", {"file": "stdout", "task": "x"}, 404),
                                       ("output", {"file": "x" * 5000}, 400), ("files", {"path": "none"}, 404)]:
            with self.subTest(page=page, **parameters):
                status, _, body = self.ask(page, **parameters)
                self.assertEqual(status, want)
                self.assertIn("error", json.loads(body))
        self.c.master.post("/control/agents/lose", {"agent": "S0", "how": "unreachable"})
        self.c.scheduler.kill9()
        self.c.scheduler.start()
        status, _, body = self.ask("output", file="stdout")
        self.assertEqual(status, 502)
        self.assertIn("no longer knows the task's agent", json.loads(body)["error"])


if __name__ == "__main__":
    unittest.main()
