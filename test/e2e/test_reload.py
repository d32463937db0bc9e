"""SIGHUP: files are read again, and one with an error leaves the old content in force."""
import http.server
import json
import os
import signal
import tempfile
import threading
import unittest

from cluster import Cluster, wait_until

JOB = {"role": "www-data", "environment": "devel", "name": "hook"}
CONFIG = {"job": JOB, "owner": {"user": "www-data"}, "resources": [{"numCpus": 0.5}, {"ramMb": 16}, {"diskMb": 16}],
          "executorConfig": {"name": "CommandExecutor", "data": "true"}}


def tiers(revocable):
    return {"default": "usual", "tiers": {"usual": {"preemptible": True, "revocable": revocable}}}


class ReloadTest(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = folder.name
        self.write("tiers", json.dumps(tiers(False)))
        self.write("webhook", self.webhook(1))
        c = Cluster(simulate=True, flags=[f"-tier_config={self.folder}/tiers", f"-webhook_config={self.folder}/webhook"])
        self.addCleanup(c.close)
        self.c = c.__enter__()

    @staticmethod
    def webhook(port):
        return json.dumps({"targetURL": f"http://127.0.0.1:{port}/", "timeoutMsec": 20000, "headers": {}})

    def write(self, name, text):
        with open(f"{self.folder}/{name}", "w") as f:
            f.write(text)

    def reload(self, said):
        scheduler = self.c.scheduler
        seen = scheduler.log.count(said)
        os.kill(scheduler.pid, signal.SIGHUP)
        wait_until(lambda: scheduler.log.count(said) > seen, what=said)

    def usual(self):
        return json.loads(self.c.scheduler.get("/tiers"))["tiers"]["usual"]

    def test_tiers(self):
        self.assertFalse(self.usual()["revocable"])
        self.write("tiers", json.dumps(tiers(True)))
        self.reload(f"reloaded file={self.folder}/tiers")
        self.assertTrue(self.usual()["revocable"])
        self.write("tiers", '{"default": "none", "tiers": {}}')
        self.reload(f"reload-failed file={self.folder}/tiers")
        os.remove(f"{self.folder}/tiers")
        self.reload(f'reload-failed file={self.folder}/tiers reason="cannot read it')
        self.assertTrue(self.usual()["revocable"])

    def test_webhook(self):
        got = threading.Event()

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                got.set()
                self.send_response(200)
                self.end_headers()

            def log_message(self, *_):
                pass

        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.write("webhook", self.webhook(server.server_port))
        self.reload(f"reloaded file={self.folder}/webhook")
        answer = self.c.rpc("createJob", description={"key": JOB, "owner": {"user": "www-data"}, "instanceCount": 1,
                                                      "taskConfig": CONFIG})
        self.assertEqual(answer["responseCode"], "OK", answer)
        self.assertTrue(got.wait(30))


if __name__ == "__main__":
    unittest.main()
