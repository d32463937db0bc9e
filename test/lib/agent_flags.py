"""What the tests of `aurora_admin check` share: the flags that agents need, and recordings of real agents.

test/data/agents/ has one recording for each kind of cgroups. To make them again, as root:

    RECORD_TO=$PWD/test/data/agents make test-mesos MESOS_BIN=DIR ONLY=test_check_probes

With CGROUPS=v2 the guest cannot write there, so the recording is in the test's output.
"""
import json
from pathlib import Path

from task_client import TaskClientTest
from tree import ROOT

RECORDINGS = Path(ROOT, "test/data/agents")

# What to remove from the ready flags, as FLAG or FLAG=ITEM; the feature that then fails; and what the check must name.
# Flags without which the agent would not start at all are removed together with those that depend on them.
ON_V1 = [
    ("--isolation=cgroups/cpu", "isolation", "cgroups/cpu in --isolation"),
    ("--isolation=cgroups/mem", "limits", "cgroups/mem in --isolation"),
    ("--isolation=disk/du", "disk_quota", "disk/du in --isolation"),
    ("--isolation=docker/runtime --image_providers", "image", "docker/runtime in --isolation"),
    ("--isolation=filesystem/linux --isolation=docker/runtime --isolation=volume/secret --image_providers", "volumes",
     "filesystem/linux in --isolation"),
    ("--isolation=volume/secret", "short_names", "volume/secret in --isolation"),
    ("--enforce_container_disk_quota", "disk_quota", "--enforce_container_disk_quota"),
    ("--image_providers", "image", "docker in --image_providers"),
    ("--containerizers", "docker", "docker in --containerizers"),
    ("--containerizers=mesos", "tasks", "mesos in --containerizers"),
    ("--agent_subsystems=container_exec", "exec", "container_exec in --agent_subsystems"),
    ("--http_command_executor", "recovery", "--http_command_executor"),
    ("--network_cni_config_dir --network_cni_plugins_dir", "docker",
     "--network_cni_config_dir, --network_cni_plugins_dir"),
]
# Only this flag depends on the kind of cgroups.
ON_V2 = [
    ("--agent_subsystems=container_exec", "exec", "container_exec in --agent_subsystems"),
    ("--agent_subsystems=cpu", "tasks", "cpu in --agent_subsystems"),
    ("--agent_subsystems=memory", "tasks", "memory in --agent_subsystems"),
    ("--agent_subsystems", "tasks", "cpu in --agent_subsystems, memory in --agent_subsystems"),
]
REQUIRED = {"v1": ON_V1, "v2": ON_V2}


def without(argv, removal):
    """The command line after a removal of REQUIRED, each part of which must be there."""
    flags = dict(word.partition("=")[::2] for word in argv)
    for part in removal.split():
        name, _, item = part.partition("=")
        items = flags.pop(name).split(",")
        if item:
            items.remove(item)
        if item and items:
            flags[name] = ",".join(items)
    return [f"{name}={value}" if value else name for name, value in flags.items()]


def recording(cgroups):
    """`master` and `agent` have responses by path. `without` has the flags that differ after each removal."""
    return json.loads((RECORDINGS / f"cgroups-{cgroups}.json").read_text())


class CheckTest(TaskClientTest):
    def check(self, *words, status=0, **options):
        """The result as JSON. With status=None, any status that agrees with it."""
        done = self.aurora("check", "--json", *words, status=status, program="aurora_admin", **options)
        report = json.loads(done.stdout)
        self.assertEqual(report["status"], ["OK", "WARNING", "CRITICAL", "UNKNOWN"][done.returncode])
        return report

    def assert_finding(self, report, level, text, hosts=None):
        found = [f for f in report["findings"] if text in f["message"] and f["level"] == level]
        self.assertTrue(found, f"no {level} with {text!r} in {report['findings']}")
        if hosts is not None:
            self.assertEqual(sorted(host for f in found for host in f["hosts"]), sorted(hosts))

    def assert_names(self, report, host, feature, fix):
        agent, = (a for a in report["agents"] if a["host"] == host)
        self.assertEqual(agent["features"][feature], "missing")
        message, = (f["message"] for f in report["findings"]
                    if host in f["hosts"] and f["message"].startswith(f"{feature}: needs "))
        self.assertIn(fix, message)

    def leftovers(self):
        return (self.c.tasks() + self.c.rpc("listVolumes")["result"]["volumesResult"]["volumes"]
                + self.c.rpc("getJobSummary")["result"]["jobSummaryResult"]["summaries"])
