"""`aurora-setup remove-agent` on a real Mesos. The tests run in the order of their names on one cluster."""
import json
import shlex
import unittest
from typing import Any

from setup_cluster import SERVERS, SetupCluster

TIER = "mesos"

REMOVE = "sudo aurora-setup remove-agent"
UPLOADS = "/var/lib/aurora-storage/aurora-storage/www-data/prod/uploads"
# Appends the path of each request to a file in a shared directory.
SITE = """
import http.server, os
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        with open("up/requests", "a") as f:
            print(self.path, file=f)
        self.send_response(200)
        self.end_headers()
http.server.ThreadingHTTPServer(("", int(os.environ["PORT_http"])), Handler).serve_forever()
"""
RELEASE = {"application": "www-data/prod/store",
           "jobs": [{"job": "www-data/prod/migrate", "service": False, "cpus": 0.1, "storage": {"uploads": "up"},
                     "command": "echo begun | tee -a up/migration; sleep 60; echo ended >>up/migration"},
                    {"job": "www-data/prod/worker", "cpus": 0.1, "command": "exec sleep 9999",
                     "update": {"watch": "1s"}}]}
VISITOR = """for ((i = 0; ; i++)); do
    curl -s -m 90 -o /dev/null -w "/$i %{http_code} %{time_total}\\n" -H Host:site.test http://127.0.0.1/$i; sleep 1
done >/run/visits"""
ODD_FILES = f"""set -e; cd {UPLOADS}; mkdir -m 2750 odd; cd odd; echo text >$'new\\nline\\xff'; ln new* hard
    ln -s /nowhere link; mkfifo pipe; truncate -s 1G holes; chown -hR 1234:5678 ."""
LISTING = f"cd {UPLOADS}; stat -c '%a %u' odd; ls -lnsb --full-time odd; cat odd/hard"


class RemoveAgent(SetupCluster):
    @classmethod
    def add_machine(cls, name: str, *args: Any, **options: Any) -> None:
        """One server is enough here. test_setup_machines removes an agent of three."""
        if name not in SERVERS[1:]:
            super().add_machine(name, *args, **options)

    def problems(self) -> list[str]:
        return [problem["reason"] for problem in json.loads(self.type("aurora status --json"))["problems"]]

    def test_1_add_agent_names_closed_ports(self) -> None:
        self.type("sudo aurora-setup init --mesos --ip 10.0.0.1")
        for verdict in "DROP", "REJECT":
            rule = f"INPUT -p tcp --dport 31000:32000 -j {verdict}"
            self.machines["node1"].run(f"iptables -I {rule}")
            self.assertIn("31000-32000", self.type("sudo aurora-setup add-agent --dry-run node1"))
            self.machines["node1"].run(f"iptables -D {rule}")
        self.assertNotIn("31000", self.type("sudo aurora-setup add-agent --no-probe node1"))

    def test_2_nothing_changes_while_something_cannot_move(self) -> None:
        self.run_job("db", command="echo row >>data/rows; exec sleep 9999", data={"size": "32 MB"})
        self.run_job("site", command="exec python3 site_.py", files={"site_.py": {"text": SITE}}, ports=["http"],
                     storage={"uploads": "up"}, health={"path": "/", "every": "1s"},
                     routes=[{"host": "site.test", "certificate": "none"}])
        self.run_job("pinned", command="exec sleep 9999", where={"host": "node1"})
        self.assertIn("no other agent", self.type(f"{REMOVE} node1", status=1))
        self.type("sudo aurora-setup add-agent --no-probe node2")
        self.type("aurora volume export --live www-data/prod/db/0 db.tar && "
                  "aurora volume import --stop --yes www-data/prod/db/0 db.tar")

        self.machines["node2"].run("sed -i 's/^www-data:x:33:/www-data:x:3333:/' /etc/passwd")
        self.assertIn("that account has the id 3333 on node2", self.type(f"{REMOVE} node1", status=1))
        self.machines["node2"].run("sed -i 's/^www-data:x:3333:/www-data:x:33:/' /etc/passwd")

        before = self.state()
        self.assertIn("Leave out --dead", self.type(f"{REMOVE} --dead node1", status=1))
        self.assertIn("--to must name another", self.type(f"{REMOVE} --to node1 node1", status=1))
        refusal = self.type(f"{REMOVE} node1", status=1)
        self.assertIn("pinned/0 cannot move", refusal)
        self.assertIn("only copy of a spare", refusal)
        self.type(refusal.split("`")[-2])
        self.type("aurora job stop www-data/prod/pinned")
        self.assertIn("would move the volume of www-data/prod/db/0", self.type(f"{REMOVE} --dry-run node1"))
        self.assertEqual(self.state(), before)

    def test_3_the_data_moves_and_no_request_fails(self) -> None:
        server, old, new = (self.machines[name] for name in ("aurora1", "node1", "node2"))
        old.run(ODD_FILES)
        server.run(f"echo '{VISITOR}' >/run/visitor; systemd-run --unit=visitor bash /run/visitor")

        # A release is in its migration, which mounts the directory too.
        self.type(f"aurora job run --detach - <<<{shlex.quote(json.dumps(RELEASE))}")
        self.wait_for("aurora task logs www-data/prod/migrate", "begun")
        self.type(f"{REMOVE} node1")
        self.assertEqual(new.run(f"cat {UPLOADS}/migration").stdout, "begun\nended\n")
        visits = [line.split() for line in server.run("systemctl stop visitor; cat /run/visits").stdout.splitlines()]

        print(f"{len(visits)} requests; the slowest took {max(float(visit[2]) for visit in visits):.0f} s")
        self.assertEqual({visit[1] for visit in visits}, {"200"}, visits)
        self.assertLessEqual({visit[0] for visit in visits}, set(new.run(f"cat {UPLOADS}/requests").stdout.split()))
        self.assertEqual(new.run(LISTING).stdout, old.run(LISTING).stdout)
        self.wait_for("aurora volume export --live www-data/prod/db/0 - | tar -xO", "row\n" * 3)
        self.wait_for("echo lines: $({ aurora volume list; aurora agent list; } | grep -c node1)", "lines: 0")
        self.assertRegex(self.type("aurora token list --json"), "REVOKED")
        old.run("! systemctl is-active 'aurora-*.service' && ! test -e /etc/aurora-bundles/agent")
        self.type(f"{REMOVE} node1")
        self.assertEqual(self.problems(), [])

    def test_4_it_returns_and_takes_over_in_spite_of_interruptions(self) -> None:
        self.run_job("both", command="echo row >>data/rows; exec sleep 9999", data={"size": "32 MB"},
                     storage={"uploads": "up"})
        self.type("sudo aurora-setup add-agent --no-probe node1")
        self.assertIn("exists already", self.type(f"{REMOVE} node2", status=1))
        self.machines["node1"].run("mv /var/lib/aurora-storage/{aurora-storage,old}")

        # Between the new setting and the last copy, an export must neither succeed nor give the directory up.
        self.type(f"{REMOVE} node2 2>&1 | sed '/start aurora-scheduler/q'")
        self.wait_for("aurora volume export --shared --live www-data/prod/uploads up.tar", "not mounted")
        self.assertNotIn("lost", self.type("aurora volume list --shared"))

        self.type_with_interruptions(f"{REMOVE} node2")
        self.wait_for("aurora volume export --live www-data/prod/both/0 - | tar -xO", "row\n" * 2)
        self.assertEqual(*(self.machines[name].run(LISTING).stdout for name in ("node1", "node2")))
        self.wait_for("curl -si -H Host:site.test http://127.0.0.1/", "200 OK")
        self.wait_for("aurora volume export --live www-data/prod/db/0 - | tar -xO", "row\n" * 4)

    def test_5_the_data_of_a_dead_agent_is_awaited(self) -> None:
        self.machines["node2"].run("rm -r /var/lib/aurora-storage*")
        self.type("sudo aurora-setup add-agent --no-probe node2")
        self.type("aurora volume export --live www-data/prod/db/0 db.tar")
        rows = self.type("aurora task exec www-data/prod/db/0 -- cat data/rows")
        self.machines["node1"].run("systemctl stop aurora-mesos-agent; ip link set eth0 down")
        self.wait_for("aurora agent list", "INACTIVE")
        self.assertIn("add --dead", self.type(f"{REMOVE} node1", status=1))
        self.assertIn("it has the shared directories", self.type(f"{REMOVE} --dead node1", status=1))

        # Its name now leads to a new machine.
        self.lose("node1")
        self.add_machine("node1", "10.0.0.4")
        self.assertIn("only has the name node1", self.type(f"{REMOVE} node1", status=1))
        output = self.type(f"{REMOVE} --dead --to node2 node1")
        for text in "revoke the token addresses-node1\n", "restore www-data/prod/db/0", "shared www-data/prod/uploads":
            self.assertIn(text, output)
        self.type(f"{REMOVE} --dead --to node2 node1")
        for job in "db", "site":
            self.wait_for(f"aurora job status www-data/prod/{job}", "Waiting for its data to be restored")

        self.type("aurora volume import --stop --yes www-data/prod/db/0 db.tar")
        self.wait_for("aurora task exec www-data/prod/db/0 -- cat data/rows", f"{rows}row")


if __name__ == "__main__":
    unittest.main()
