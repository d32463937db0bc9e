"""Two edges on the locked cluster of docs/first-cluster.md, with a real Mesos and Pebble (`make test-mesos`)."""
import collections
import json
import shlex
import time
import unittest

import test_docs
import test_first_cluster
import test_rotation
from cluster import wait_until
from edges import web_job
from test_first_cluster import AGENT, DEADLINE_S, without_limits

TIER = "mesos"

WEB, HOST = "www-data/prod/shop", "shop.example.com"
RELEASES, OUTAGE_S = 20, 600
PEBBLE = {"listenAddress": ":14000", "managementListenAddress": ":15000", "httpPort": 80,
          "certificate": "/etc/pebble.pem", "privateKey": "/etc/pebble.key"}
START_PEBBLE = f"""echo 10.0.0.2 {HOST} >>/etc/hosts
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=pebble -addext subjectAltName=DNS:aurora3 \
    -keyout /etc/pebble.key -out /etc/pebble.pem 2>&1
echo '{json.dumps({"pebble": PEBBLE})}' >/etc/pebble.json
systemd-run -q -E PEBBLE_VA_NOSLEEP=1 pebble -config /etc/pebble.json
until curl -sf --cacert /etc/pebble.pem https://aurora3:15000/roots/0 >/srv/root.pem; do sleep 0.2; done"""
USE_PEBBLE = """ssh aurora3 sudo cat /etc/pebble.pem | install -m 644 /dev/stdin /etc/pebble-api.pem
cat >>/etc/default/aurora-scheduler <<'END'
export LEGO_CA_CERTIFICATES=/etc/pebble-api.pem
EXTRA_SCHEDULER_ARGS="$EXTRA_SCHEDULER_ARGS -acme_email=ops@example.com -acme_directory=https://aurora3:14000/dir"
END
systemctl restart aurora-scheduler"""


def curl(edge):
    return f"curl -q -sS -m 60 --cacert /srv/root.pem --resolve {HOST}:443:{edge.address}"


class EdgeClusterTest(test_first_cluster.OnRealMesos):
    not_run = (*test_docs.NOT_RUN, "aurora_admin check")
    add_agent = vars(test_rotation.RotationTest)["add_agent"]  # it is no guest

    @classmethod
    def carry_out(cls, page, machine, command, data):
        if command.matches(".*enable --now aurora-mesos-agent"):
            machine.run(f"echo '{without_limits()}' >>/etc/default/aurora-mesos")
        super().carry_out(page, machine, command, data)

    def setUp(self):
        self.follow(test_docs.FIRST, test_first_cluster.blocks_of_the_page()[1])
        self.servers = [self.machines[name] for name in test_docs.NAMES]
        *self.edges, self.client = self.servers
        self.client.run(START_PEBBLE)
        for server in self.servers:
            server.run(USE_PEBBLE)
        self.wait_for_output(self.first, "aurora agent list", AGENT)
        page = test_docs.EDGES
        self.follow(page, [("`aurora1` and `aurora2`", block) for where, block in test_docs.steps(page) if where])

    def release(self, version, options=""):
        job = shlex.quote(json.dumps(web_job(WEB, [HOST], str(version))))
        return self.aurora(f"job run {options} - <<<{job}")

    def begin_requests(self, edge):
        """One is always in progress: GETs over HTTP/2, and POSTs over HTTP/1.1."""
        send = f"{curl(edge)} -w ' %{{http_code}}\\n' 'https://{HOST}/sleep/0.05/[1-20]'"
        script = f"while test -e /srv/{edge.name}.go; do {send}; {send} --http1.1 -X POST; done"
        script += f" >>/srv/{edge.name}.responses 2>&1"
        self.client.run(f"echo {shlex.quote(script)} >/srv/{edge.name}.go; "
                        f"systemd-run -q --collect --unit=to-{edge.name} sh /srv/{edge.name}.go")

    def end_requests(self, edge):
        self.client.run(f"rm /srv/{edge.name}.go; while systemctl -q is-active to-{edge.name}; do sleep 0.2; done")

    def serial(self, edge):
        return self.client.run(f"openssl s_client -connect {edge.address}:443 -servername {HOST} </dev/null 2>&1 | "
                               "openssl x509 -noout -serial").stdout

    def test_no_request_fails(self):
        began = time.monotonic()
        self.assertIn(f"Address: https://{HOST}\n", self.release(0))
        for edge in self.edges:
            self.wait_for_output(self.client, f"{curl(edge)} -w ' %{{http_code}}' https://{HOST}/", "0 200")
            self.begin_requests(edge)
        print(f"both edges serve a valid certificate {time.monotonic() - began:.0f} s after job run", flush=True)

        for version in range(1, RELEASES - 1):
            self.release(version)
        old = self.serial(self.first)
        self.aurora(f"route renew {WEB} {HOST}")
        wait_until(lambda: old not in map(self.serial, self.edges), DEADLINE_S, pause=1, what="the renewal")

        self.release(RELEASES - 1, "--detach")
        self.wait_for_output(self.first, f"aurora job status {WEB}", "KILLING")
        self.leader().run("systemctl kill --signal=KILL aurora-scheduler")
        self.release(RELEASES - 1)

        for server in self.servers:
            server.run("systemctl stop aurora-scheduler")
        time.sleep(OUTAGE_S / 2)
        self.first.run("systemctl restart aurora-edge")
        time.sleep(OUTAGE_S / 2)

        for server in self.servers:
            server.run("systemctl start aurora-scheduler")
        self.wait_for_output(self.first, "aurora route list", HOST)
        self.release(RELEASES)
        for edge in self.edges:
            self.end_requests(edge)
        responses = collections.Counter(self.client.run("cat /srv/*.responses").stdout.splitlines())
        print(responses.total(), "requests", flush=True)
        self.assertEqual({f"{version} 200" for version in range(RELEASES + 1)}, set(responses), responses)


if __name__ == "__main__":
    unittest.main()
