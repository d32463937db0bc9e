"""What a command waits for on one server. Each check has an interval that no test could wait out."""
import json
import unittest

from cluster import wait_until
from task_client import DEADLINE_S
from test_local_server import Case

TIER = "ci"

SMALL = {"cpus": 0.05, "ram": 32, "stop": "0s"}
SLOW_START = {"command": "sleep 2; touch ready; exec sleep 9999",
              "health": {"command": "test -e ready", "every": "1h", "timeout": "1h", "grace": "2h"}}


class WatchTest(Case):
    def say(self, *words, status=0, file=None):
        done = self.aurora(*words, stdin=json.dumps(file).encode() if file else b"", status=status)
        return (done.stdout + done.stderr).decode()

    def release(self, application, jobs, *options):
        environment = f"{self.ROLE}/{application.partition('/')[0]}"
        jobs = [{"job": f"{environment}/{name}", **SMALL, **fields} for name, fields in jobs.items()]
        return self.say("job", "run", *options, "-", file={"application": f"{self.ROLE}/{application}", "jobs": jobs})

    def test_a_pass_is_evidence_at_once(self):
        for edition in "12":
            site = {**SLOW_START, "env": {"EDITION": edition}, "update": {"watch": "9s"}}
            output = self.release("prod/shop", {"site": site})
            self.assertRegex(output, r"The new version of www-data/prod/site runs. It is watched for \ds more")
            self.assertNotIn("app abort", output)

        before = self.running("site")
        self.say("app", "restart", f"{self.ROLE}/prod/shop")
        self.assertFalse(before & self.running("site"))

    def test_a_new_job_lasts_the_watch_that_its_file_states(self):
        job = {"job": f"{self.ROLE}/prod/late", **SMALL, "command": "sleep 8; exit 1", "update": {"watch": "40s"}}
        self.assertIn("status 1", self.say("job", "run", "-", file=job, status=4))
        self.say("job", "killall", job["job"])

    def test_a_revert_ends_the_work_of_another_application_only_with_consent(self):
        def service(edition, **fields):
            return {"command": "exec sleep 9999", "env": {"EDITION": edition}, "update": {"watch": "0s"}, **fields}

        def wiki(edition, work):
            return {"migrate": {"service": False, "command": work}, "wiki": service(edition, data={"size": 10})}

        self.release("test/wiki", wiki("1", "true"))
        for edition in "12":
            self.release("test/blog", {"pages": service(edition)})
        self.release("test/wiki", wiki("2", "exec sleep 9999"), "--detach")
        migration = wait_until(lambda: self.running("migrate"), DEADLINE_S)

        refusal = self.say("app", "revert", f"{self.ROLE}/test/blog", status=4)
        self.assertIn("This ends release 2 of www-data/test/wiki", refusal)
        self.assertIn("www-data/test/migrate is killed", refusal)
        self.assertEqual(self.running("migrate"), migration)

        self.say("app", "revert", "--yes", f"{self.ROLE}/test/blog")
        wait_until(lambda: "failed" in self.say("app", "status", f"{self.ROLE}/test/wiki", status=None), DEADLINE_S)
        self.assertFalse(self.running("migrate"))


if __name__ == "__main__":
    unittest.main()
