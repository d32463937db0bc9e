"""The scheduler logs in at the HTTP endpoints of the master and of agents, each with its own credentials."""
import http.server
import json
import re
import threading
import unittest

from cluster import Cluster
from secured import job, login, manual_block, run_job, write


class MesosLoginsTest(unittest.TestCase):
    def test_output_of_a_task(self):
        c = self.enterContext(Cluster(simulate=True, start=False))
        for kind, secret in (("master", "letmein"), ("agent", "other")):
            path = write(c.dir, kind, re.sub("secret=.*", f"secret={secret}", manual_block("properties")))
            c.scheduler.argv.append(f"-mesos_{kind}_http_authentication_file={path}")
        c.start()
        task, logins = run_job(c, job("a")), set()
        agent = {"id": c.tasks()[0]["assignedTask"]["slaveId"], "pid": f"slave(1)@127.0.0.1:{c.master.port}"}

        class Mesos(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                logins.add((self.path.split("/")[1], self.headers["Authorization"]))
                piece = {"data": "", "offset": 5} if "offset=-1" in self.path else {"data": "hello", "offset": 0}
                body = json.dumps({"slaves": [agent]} if self.path == "/master/slaves" else piece).encode()
                self.send_response_only(200)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

        c.master.kill9()  # mesos-local has no HTTP authentication
        server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", c.master.port), Mesos))
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        self.addCleanup(server.shutdown)
        self.assertIn(b"hello", c.scheduler.request("GET", f"/api/v1/output?task={task}&file=stdout&offset=0")[2])
        self.assertEqual({pair for pair in logins if pair[0] in ("master", "files") and pair[1]},
                         {("master", login("aurora", "letmein")["Authorization"]),
                          ("files", login("aurora", "other")["Authorization"])})


if __name__ == "__main__":
    unittest.main()
