"""The example of docs/output.md, with a real syslog-ng as the shipper and as the store."""
import json
import operator
import pathlib
import re
import signal
import time
import unittest

from cluster import Process, free_port, wait_until
from task_client import DEADLINE_S, TaskClientTest, new_cluster
from tiers import extended, in_ci
from tree import ROOT
from trimming import LINE, append, numbered, trim

TIER = "full"

PACKAGE = pathlib.Path(ROOT, "build/syslog-ng")
RELOAD_EVERY_S = 3  # The guide's cron job, sped up.


class Syslog(Process):
    """Runs an example in which only the values of @define are changed."""
    daemon = True

    def __init__(self, example, directory, **values):
        assert (PACKAGE / "installed").exists(), "run `make build/syslog-ng/installed`"
        text = pathlib.Path(ROOT, f"docs/examples/{example}.conf").read_text()
        text = re.sub(r'(@define aurora_(\w+)) ".*"', lambda m: f'{m[1]} "{values[m[2]]}"', text)
        base, libraries = f"{directory}/{example}", PACKAGE / "usr/lib/syslog-ng"
        pathlib.Path(f"{base}.conf").write_text(f"@version: current\noptions {{ use_dns(no); }};\n{text}")
        modules = next(libraries.glob("*/libaffile.so")).parent
        argv = [f"{PACKAGE}/usr/sbin/syslog-ng", "--foreground", "--stderr", "--no-caps", f"--module-path={modules}",
                f"--cfgfile={base}.conf", f"--persist-file={base}.persist", f"--pidfile={base}.pid",
                f"--control={base}.ctl"]
        super().__init__(example, argv, directory, {"LD_LIBRARY_PATH": str(libraries)})


def defaults(example):
    text = pathlib.Path(ROOT, f"docs/examples/{example}.conf").read_text()
    return dict(re.findall(r'@define aurora_(\w+) "(.*)"', text))


@in_ci
class DefaultsTest(unittest.TestCase):
    """The values that the other tests replace."""

    def test_the_examples_fit_each_other_and_an_agent(self):
        self.assertEqual(defaults("ship-output")["store_port"], defaults("store-output")["listen_port"])
        self.assertEqual(defaults("ship-output")["links"], "/var/lib/aurora-mesos/output")


@extended
class ShippingTest(TaskClientTest):
    def setUp(self):
        self.c = self.enterContext(new_cluster())
        self.c.start()
        port = free_port()
        self.links, self.logs = pathlib.Path(self.c.dir, "mesos/output"), pathlib.Path(self.c.dir, "stored")
        self.store = Syslog("store-output", self.c.dir, listen_port=port, logs=self.logs)
        self.shipper = Syslog("ship-output", self.c.dir, store="127.0.0.1", store_port=port, links=self.links)
        for process in (self.store, self.shipper):
            process.spawn()
            self.addCleanup(process.stop)

    def records(self):
        text = "".join(path.read_text() for path in sorted(self.logs.glob("www/prod/web/*.json")))
        return [json.loads(line) for line in text.split("\n")[:-1]]

    def wait_with_reloads(self, condition):
        wait_until(lambda: "starting up" in self.shipper.log, DEADLINE_S, what="the shipper handles signals")
        due = time.monotonic() + RELOAD_EVERY_S

        def check():
            nonlocal due
            if time.monotonic() >= due:
                self.shipper.popen.send_signal(signal.SIGHUP)
                due = time.monotonic() + RELOAD_EVERY_S
            return condition()
        wait_until(check, DEADLINE_S, pause=0.2, what="the lines are stored")

    def wait_for_stdout(self, wanted):
        def stored():
            return "".join(r["line"] + "\n" for r in self.records() if r["stream"] == "stdout").encode()
        wait_until(lambda: stored().endswith(wanted[-LINE:]), DEADLINE_S, pause=0.2, what="the last line is stored")
        self.assertEqual(stored(), wanted)

    @in_ci
    def test_labels(self):
        self.deploy("web", """echo '<3>"out"'; echo; echo err >&2; exec sleep 999""", instances=2,
                    sidecars={"side": {"command": "echo aside; exec sleep 999"}})
        wanted = {("www/prod/web", str(task["instanceId"]), task["taskId"] + sidecar, stream, line)
                  for task in (t["assignedTask"] for t in self.c.tasks())
                  for sidecar, stream, line in (("", "stdout", '<3>"out"'), ("", "stderr", "err"),
                                                (".side", "stdout", "aside"))}
        labels = operator.itemgetter("job", "instance", "task", "stream", "line")
        self.wait_with_reloads(lambda: wanted <= set(map(labels, self.records())))

    def test_files_that_appear_while_the_shipper_lists_their_directory(self):
        self.shipper.stop()
        files = 1500
        for number in range(files):
            if number == files // 5:
                self.shipper.spawn()
            path = self.links / f"www/prod/web/{number % 3}/{number}.stdout"
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(f"{number}\n")
            time.sleep(0.0005)
        wait_until(self.records, DEADLINE_S, what="the shipper runs again")
        self.wait_with_reloads(lambda: len(self.records()) >= files)
        self.assertEqual(sorted(int(record["line"]) for record in self.records()), list(range(files)))

    def test_trimming_and_restarts(self):
        path = self.links / f"www/prod/web/0/{self.deploy('web')}.stdout"
        wait_until(path.exists, DEADLINE_S)
        append(path, numbered(0, 1000))
        self.wait_with_reloads(self.records)
        self.wait_for_stdout(numbered(0, 1000))

        # Trimming behind the shipper changes nothing.
        trim(path, 900 * LINE)
        append(path, numbered(1000, 1100))
        self.wait_for_stdout(numbered(0, 1100))

        # Lines wait for the store, also while the shipper restarts.
        self.store.stop()
        wait_until(lambda: "connection failed" in self.shipper.log.splitlines()[-1], DEADLINE_S)
        append(path, numbered(1100, 1500))
        self.shipper.stop()
        self.shipper.spawn()
        self.store.spawn()
        self.wait_for_stdout(numbered(0, 1500))

        # A shipper that was overtaken continues with the first line that is left.
        self.shipper.stop()
        append(path, numbered(1500, 100000))
        trim(path, 99990 * LINE)
        self.shipper.spawn()
        self.wait_for_stdout(numbered(0, 1500) + numbered(99990, 100000))


if __name__ == "__main__":
    unittest.main()
