"""`aurora job inspect` names the line of a value that the scheduler would reject, and still exits with status 0."""
import json
import tempfile
import unittest

from command_line import client_env, run_aurora


def inspect(text, status=0):
    with tempfile.NamedTemporaryFile("w", suffix="job.json") as file:
        file.write(text)
        file.flush()
        return run_aurora("job", "inspect", "--raw", "www/prod/web", file.name, env=client_env(1), status=status)


class InspectTest(unittest.TestCase):
    def test_mistakes_in_both_formats(self):
        for fields, long_name, message in (({"cron": "x"}, "cronSchedule", "five fields"),
                                           ({"cron": "@daily", "service": True}, "cronSchedule", "A service"),
                                           ({"ram": "100k"}, "ramMb", '"ram" must be at least 1 MB'),
                                           ({"disk": "1k"}, "diskMb", '"disk" must be at least 1 MB'),
                                           ({"health": {"path": "/"}}, "healthCheck", 'port "http"'),
                                           ({"health": {"port": "b"}, "ports": ["a"]}, "healthCheck", 'port "b"')):
            with self.subTest(fields):
                done = inspect('{"command": "true",\n\n' + json.dumps(fields)[1:])
                self.assertRegex(done.stderr, rf"warning: .*job.json:3:\d+: .*{message}")
                long = json.dumps(json.loads(done.stdout)).replace(", ", ",\n")
                line = long[:long.index(long_name)].count("\n") + 1
                self.assertRegex(inspect(long).stderr, rf"job.json:{line}:\d+: .*{message}")

    def test_quoted_numbers_in_the_long_format(self):
        def job(count, cpus, service):
            task = {"resources": [{"numCpus": cpus}, {"ramMb": count}, {"diskMb": 8}], "isService": service,
                    "executorConfig": {"name": "CommandExecutor", "data": "true"}}
            return json.dumps({"description": {"instanceCount": count, "taskConfig": task},
                               "settings": {"updateGroupSize": count}})
        self.assertEqual(inspect(job(" 20", "0.5", "true")).stdout, inspect(job(20, 0.5, True)).stdout)
        for wrong, message in ((("2.5", 1, True), "not an integer"), (("", 1, True), "not an integer"),
                               ((2, "NaN", True), "not a number"), (("9" * 12, 1, True), "out of range"),
                               ((2, 1, "yes"), "not true or false")):
            self.assertIn(message, inspect(job(*wrong), status=3).stderr)

    def test_valid_jobs_get_no_warning(self):
        for fields in ({"cron": "@daily"}, {"ram": "1024k"}, {"health": {"port": 80}},
                       {"health": {"path": "/"}, "ports": ["http"]}):
            self.assertEqual(inspect(json.dumps({"command": "true", **fields})).stderr, "")


if __name__ == "__main__":
    unittest.main()
