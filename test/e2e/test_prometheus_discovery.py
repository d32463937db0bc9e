"""A real Prometheus finds and scrapes tasks with the configuration of docs/monitoring.md, under -private_reads."""
import json
import re
import unittest
import urllib.request

from certs import Authority
from cluster import Cluster, Process, free_port, wait_until
from secured import USERS, login, require_logins, write
from tree import ROOT

TIER = "ci"

DEADLINE_S = 120
EXPORTER = {"job": "www/prod/app", "instances": 2, "ports": ["metrics", "http"],
            "command": "echo answer 42 >metrics; exec python3 -m http.server --bind 127.0.0.1 $PORT_metrics"}


class Discovery(unittest.TestCase):
    def test_tasks_are_scraped(self):
        c = self.enterContext(Cluster(start=False, master_flags=["--agent-hostname=127.0.0.1"]))
        https_port, (cert, key) = free_port(), Authority(c.dir, "aurora-ca").issue("scheduler")
        require_logins(c, "-private_reads=true", f"-https_port={https_port}", f"-tls_cert={cert}", f"-tls_key={key}",
                       users=USERS.replace("[roles]", "monitor = pw-monitor\n[roles]"))
        write(c.dir, "aurora-password", "pw-monitor\n")
        c.start()
        self.assertEqual(200, c.scheduler.request("POST", "/api/v1/applyJob", json.dumps(EXPORTER), login("root"))[0])
        self.assertEqual(401, c.scheduler.request("GET", "/api/v1/targets")[0])
        wait_until(lambda: len(c.tasks(statuses=["RUNNING"])) == 2, DEADLINE_S)

        with open(f"{ROOT}/docs/monitoring.md", encoding="utf-8") as f:
            manual = "".join(re.findall(r"```yaml\n(.*?)```", f.read(), re.S))
        jobs = re.sub(r"10\.0\.0\.\d:8443", f"127.0.0.1:{https_port}", manual).replace("/etc/prometheus", c.dir)
        jobs = jobs.replace("/api/v1/targets", "/api/v1/targets\n        refresh_interval: 1s")
        config = write(c.dir, "prometheus.yml", f"global: {{scrape_interval: 1s}}\n{jobs}")
        address = f"127.0.0.1:{free_port()}"
        prometheus = Process("prometheus", ["prometheus", f"--config.file={config}", f"--web.listen-address={address}",
                                            f"--storage.tsdb.path={c.dir}/tsdb"], c.dir)
        prometheus.spawn()
        self.addCleanup(prometheus.kill9)

        def samples(query):
            with urllib.request.urlopen(f"http://{address}/api/v1/query?query={query}", timeout=DEADLINE_S) as r:
                return sorted((s["metric"]["job"], s["metric"].get("task_instance"), s["value"][1])
                              for s in json.load(r)["data"]["result"])

        expected = [("www/prod/app", "0", "42"), ("www/prod/app", "1", "42")]
        wait_until(lambda: samples("answer") == expected, DEADLINE_S, pause=0.2, what="both instances are scraped")
        wait_until(lambda: samples("aurora_problems"), DEADLINE_S, pause=0.2, what="the scheduler is scraped")
        self.assertEqual(3, len(samples("up")), "of the tasks, only the port named metrics is a target")

    def test_an_ipv6_address_has_brackets(self):
        with Cluster(simulate=True, master_flags=["--agent-hostname=2001:db8::1"]) as c:
            c.scheduler.request("POST", "/api/v1/applyJob", json.dumps(EXPORTER))
            groups = wait_until(lambda: json.loads(c.scheduler.get("/api/v1/targets")), DEADLINE_S)
        self.assertRegex(groups[0]["targets"][0], r"^\[2001:db8::1\]:\d+$")


if __name__ == "__main__":
    unittest.main()
