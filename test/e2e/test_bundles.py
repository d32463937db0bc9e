"""Strict bundles and their rotation, on one machine whose Mesos programs only print their flags.

test_docs follows docs/reference/access.md on three servers, and test_locked_cluster does so with a real Mesos.
"""
import json
import re
import shlex
import tempfile
import unittest

from cluster import wait_until
from machines import Machines, installed
from tiers import in_ci

TIER = "full"

BUNDLES = "/etc/aurora-bundles"
PROGRAM = '#!/bin/sh\necho --jwt_secret_key= http_executor_domain_sockets "$@"'
AGENT_ONLY = f"rm {BUNDLES}/master {BUNDLES}/scheduler"
# Leaves in each bundle what release 0.5.0 put there.
AS_RELEASED = """for b in scheduler master agent; do
    cd $(mktemp -d); tar -xf /srv/released/$b; rm -f strictness trusted.pem zookeeper-*
    test $b != scheduler || sed -i /monitor/d shiro.ini
    tar -czf /srv/released/$b *
done"""


class BundlesTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.m = cls.enterClassContext(Machines()).add("aurora1", "10.0.0.1")
        cls.m.run(installed(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="aurora-test-"))))
        cls.m.run("set -e; ln -s /usr/share/aurora-mesos/{make-bundles,start,zookeeper} /usr/local/bin\n"
                  "for p in master agent executor default-executor; do "
                  f"install /dev/stdin /usr/local/sbin/mesos-$p <<<{shlex.quote(PROGRAM)}; done\n"
                  f"make-bundles --strict /srv/strict >~/.netrc; make-bundles /srv/released\n{AS_RELEASED}")

    def setUp(self):
        self.sh("rm -rf /var/lib/aurora-mesos* /var/lib/aurora/locked /run/aurora-mesos-*\n"
                "echo MASTER=zk://10.0.0.1:2181,10.0.0.2:2181/mesos IP=10.0.0.1 >/etc/default/aurora-mesos")
        self.use("strict")

    def sh(self, command, status=0):
        done = self.m.run(f"set -e -o pipefail; {command}", check=False)
        self.assertEqual(done.returncode, status, done.stdout)
        return done.stdout

    def use(self, name):
        self.sh(f"rm -rf {BUNDLES}; cp -a /srv/{name} {BUNDLES}")

    def start_scheduler(self, settings):
        self.addCleanup(self.sh, "systemctl stop aurora-scheduler; sed -i '$d' /etc/default/aurora-scheduler")
        self.sh(f"echo {shlex.quote('LIBPROCESS_IP=10.0.0.1 ' + settings)} >>/etc/default/aurora-scheduler\n"
                "systemctl reset-failed; systemctl restart aurora-scheduler")

    def closed_addresses(self):
        rules = self.sh("iptables -t mangle -S AURORA-ZOOKEEPER")
        return re.findall(r"ZOOKEEPER (?:-d (\S+)/32 )?-p tcp -m tcp --dport 2181", rules)

    @in_ci
    def test_a_further_scheduler_gets_the_login_and_the_ca(self):
        self.sh(f"cd {BUNDLES}; rm agent ca.pem; make-bundles . | cmp - ~/.netrc; cmp ca.pem /srv/strict/ca.pem")
        self.assertEqual(self.sh(f"stat -c %a {BUNDLES}/*").split(), ["644", "600", "600"])
        self.assertIn("lacks agent", self.sh(f"make-bundles --rotate trust {BUNDLES}", 1))

    def test_mistakes_change_nothing(self):
        self.use("released")
        for words, message in (("--strict", "are not strict"), ("--monitor", "no user monitor"),
                               ("--rotate drop", 'the next round is "trust"'),
                               ("--strict --rotate switch", "when a rotation begins")):
            self.assertIn(message, self.sh(f"make-bundles {words} {BUNDLES}", 1))
        for words in ("--rotate", "--rotate all", "--monitor --rotate trust", "--monitor /srv/new", "--none"):
            self.sh(f"make-bundles {words} {BUNDLES}", 2)
        self.assertIn("not made with --strict", self.sh("zookeeper configure", 1))
        self.sh(f"diff -r /srv/released {BUNDLES}")

    def test_released_bundles_become_strict(self):
        self.use("released")
        self.sh("start agent; start master")
        # The number of logins, whether executors keep their tokens, whether the master logs in, and what is closed.
        for name, expected in (("trust", (2, True, False, [""])), ("switch", (2, True, True, [""])),
                               ("drop", (1, True, True, ["10.0.0.1", "10.0.0.2"]))):
            key = self.sh("cat /run/aurora-mesos-agent/tokens.key")
            # The first attempt is interrupted before its last step, and the third changes nothing.
            rotate = f"make-bundles --strict --rotate {name} ."
            self.sh(f"cd {BUNDLES}; cp scheduler /srv; {rotate}; mv /srv/scheduler .; {rotate}\n"
                    f"sha256sum * >/srv/sums; {rotate}; sha256sum -c /srv/sums; start agent")
            logins = json.loads(self.sh("cat /run/aurora-mesos-agent/logins.json"))["credentials"]
            found = (len({login["principal"] for login in logins}),
                     self.sh("cat /run/aurora-mesos-agent/tokens.key") == key,
                     "--zk=file:" in self.sh("start master"), self.closed_addresses())
            self.assertEqual(found, expected, name)
        self.assertRegex(self.sh(f"make-bundles --monitor {BUNDLES}"), "^[0-9a-f]{48}$")
        self.assertNotIn("login\n", self.sh(f"tar -tf {BUNDLES}/agent"))

    @in_ci
    def test_executors_outlast_a_rotation_and_trust_only_their_agent(self):
        own = "/run/aurora-mesos-agent/own"
        self.sh("start agent; cp -r /run/aurora-mesos-agent /srv/old")
        self.sh(f"sha256sum {own}/{{own.pem,../tokens.key}} >/srv/sums")
        self.sh(f"for name in trust switch drop; do make-bundles --rotate $name {BUNDLES}; start agent; done")
        self.sh("sha256sum -c /srv/sums")
        self.assertNotEqual(*self.sh(f"cat {own}/../tokens.key; tar -xOf {BUNDLES}/agent tokens.key").split())

        # The agent has a chain, and an executor has own.pem. /srv/old is a machine that has been retired.
        for trusted, shown, status in ((f"{own}/ca.pem", f"{own}/chain.pem", 0),
                                       (f"{BUNDLES}/ca.pem", f"{own}/chain.pem", 0),
                                       (f"{own}/trusted.pem", f"{own}/own.pem", 0),
                                       (f"{own}/trusted.pem", "/srv/old/own.pem", 2),
                                       (f"{own}/ca.pem", f"{own}/../own.pem", 2),
                                       (f"{BUNDLES}/ca.pem", "/srv/old/own/chain.pem", 2)):
            self.sh(f"openssl verify -CAfile {trusted} -untrusted {shown} {shown}", status)

    def test_a_wrong_bundle_leaves_the_unpacked_one(self):
        self.sh("start agent; sha256sum /run/aurora-mesos-agent/*.* >/srv/sums")
        for wrong in ("released/agent", "released/master"):
            self.sh(f"cp /srv/{wrong} {BUNDLES}/agent; start agent", 78)
            self.sh("sha256sum -c /srv/sums")

    def test_a_wrong_first_bundle_does_not_keep_out_the_right_one(self):
        wrong, right = (f"cp /srv/{name}/agent {BUNDLES}; start agent" for name in ("released", "strict"))
        self.sh(wrong)
        self.start_scheduler("LIBPROCESS_PORT=5050")  # it stands in for a master
        self.sh(right)
        self.sh(wrong, 78)

        self.assertIn("is not of the cluster of the master", self.sh(f"rm /var/lib/aurora-mesos/locked; {wrong}"))
        self.sh(f"systemctl stop aurora-scheduler; {right}")

    def test_the_names_of_the_certificate(self):
        self.sh(r"""printf -- '# -hostname=no\r\n-hostname "a.example" # ours\r\n' | iconv -t UTF-16 >/srv/flags""")
        self.start_scheduler("EXTRA_SCHEDULER_ARGS='@/srv/flags -allowed_hosts b.example,c.example -https_port=9443'")
        for name, status in (("a.example", 0), ("c.example", 0), ("aurora1", 0), ("10.0.0.1", 0), ("no", 60)):
            self.sh(f"curl -f --cacert {BUNDLES}/ca.pem --connect-to ::10.0.0.1: https://{name}:9443/health", status)
        self.sh("c=/run/aurora-scheduler/https.pem; cp $c /srv/c; systemctl restart aurora-scheduler; cmp $c /srv/c")

    def test_own_settings_replace_those_of_the_bundle(self):
        self.start_scheduler("EXTRA_SCHEDULER_ARGS='-require_https=false -zk_digest_credentials=a:b'")
        self.assertEqual(self.sh("curl -so /dev/null -w '%{http_code}' 10.0.0.1:8081/vars"), "401")
        self.assertIn("--zk=zk://a:b@", self.sh("sed -i s,//,//a:b@, /etc/default/aurora-mesos; start master"))

    def test_only_the_fetcher_trusts_the_ca(self):
        self.start_scheduler("")
        self.sh("install /dev/stdin /usr/local/sbin/mesos-fetcher <<<'#!/bin/sh\n"
                "/sbin/runuser -u nobody -- /bin/curl -sS https://aurora1:8443/health'; start agent")
        self.assertEqual(self.sh("env -i /var/lib/aurora-mesos/helpers/mesos-fetcher"), "OK\n")
        self.sh("mesos-fetcher", 60)

    def test_a_name_that_does_not_resolve_is_closed_later(self):
        self.sh("echo nameserver 127.0.0.1 >/etc/resolv.conf; echo ZOOKEEPER_HOSTS=zk9 >>/etc/default/aurora-mesos")
        self.assertIn("cannot resolve zk9", self.sh("start agent"))
        self.assertEqual(self.closed_addresses(), ["10.0.0.1", "10.0.0.2"])
        self.sh("echo 10.0.0.9 zk9 >>/etc/hosts; start rules")
        self.assertEqual(self.closed_addresses(), ["10.0.0.1", "10.0.0.2", "10.0.0.9"])
        self.sh("sed -i /zk9/d /etc/hosts; start rules")
        self.assertIn("10.0.0.9", self.closed_addresses())

    def test_an_agent_keeps_the_ports_of_its_first_start(self):
        register = "cd /var/lib/aurora-mesos/agent/meta; mkdir -p slaves; ln -s id slaves/latest"
        self.assertNotIn("2181-2181", self.sh(f"start agent; {register}; {AGENT_ONLY}; start agent"))
        self.assertIn("2181-2181", self.sh(f"rm -r /var/lib/aurora-mesos; start agent; {register}"))
        self.use("strict")
        self.assertIn("2181-2181", self.sh("start agent"))
        self.assertIn("ports:[1-9]", self.sh("echo PORTS=1-9 >>/etc/default/aurora-mesos; start agent"))

    def test_the_znodes_of_other_programs_are_not_taken(self):
        self.addCleanup(self.sh, "systemctl stop zookeeper")
        self.sh("start agent; zookeeper configure; zookeeper configure; systemctl start zookeeper")
        self.assertEqual(self.sh("grep -c superDigest /etc/zookeeper/conf/zoo.cfg"), "1\n")
        ask = "echo srvr | runuser -u zookeeper busybox nc 127.0.0.1 2181"
        wait_until(lambda: "Mode" in self.m.run(ask, False).stdout, 120, 0.5)
        self.sh("zookeeper run create /kafka x world:anyone:r")
        self.assertIn("/kafka may be another", self.sh("zookeeper protect", 1))
        self.assertIn("'digest,'aurora:", self.sh("zookeeper protect kafka; zookeeper run getAcl /kafka"))


if __name__ == "__main__":
    unittest.main()
