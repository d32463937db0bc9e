"""The parts of the web UI without markup (admin/ui/lib), in Chromium, with values from both sides of each limit."""
import unittest

from browser import Browser, library

TIER = "ci"


class Library(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.browser = Browser()
        cls.browser.js(library("config", "event-stream", "expression", "format", "line-diff", "links", "messages", "route", "troubles", "uptime", "usage"))

    @classmethod
    def tearDownClass(cls):
        cls.browser.close()

    def call(self, function, *args):
        return self.browser.js(f"return lib.{function}(...arguments)", *args)

    def test_format(self):
        for function, args, text in [
                ("number", [4812], "4,812"), ("percent", [9999, 10000], "99%"), ("percent", [0, 0], "100%"),
                ("megabytes", [1023], "1,023 MB"), ("megabytes", [1024], "1 GB"), ("megabytes", [1024 * 1024], "1 TB"),
                ("duration", [400], "0.4 s"), ("duration", [59000], "59 s"), ("duration", [271000], "4 min 31 s"), ("duration", [3600000], "1 h"),
                ("duration", [90061000], "1 d 1 h"), ("duration", [271000, True], "4 min"),
                ("ranges", [[5, 0, 2, 1]], "0–2, 5"), ("ranges", [[]], ""), ("count", [1, "task"], "1 task"), ("count", [0, "task"], "0 tasks")]:
            self.assertEqual(text, self.call(f"format.{function}", *args), (function, args))
        self.assertEqual([17, 44, 80, 81], self.call("format.parseRanges", "17, 44,80-81"))
        for text in ("", "a", "5-4", "1,,x"):
            self.assertIsNone(self.call("format.parseRanges", text), text)

    def test_one_trouble_is_one_row(self):
        def key(name):
            return {"role": "www", "environment": "prod", "name": name}

        # The application has the name of one of its jobs. The problems began in this order.
        ids = ["update_failed/worker", "update_failed/web", "update_failed/other", "release_failed/web", "run_failed/nightly",
               "job_crashing/web", "job_failing_requests/web", "job_pending/web", "volume_backup_failing/web"]
        rows = [{"key": i, "kind": i.split("/")[0], "job": key(i.split("/")[1]), "since": at} for at, i in enumerate(ids)]
        merged = self.call("troubles.mergeTroubles", rows, [{"key": key("web"), "jobNames": ["web", "worker", "nightly"]}])
        self.assertEqual([(row["kind"], len(row["also"])) for row in merged],
                         [("release_failed", 2), ("update_failed", 0), ("run_failed", 0), ("job_pending", 2), ("volume_backup_failing", 0)])

    def test_events_that_arrive_byte_by_byte(self):
        events = self.browser.js("""const events = [], bytes = new TextEncoder().encode(arguments[0]);
            const body = new ReadableStream({start(c) { bytes.forEach(b => c.enqueue(Uint8Array.of(b))); c.close(); }});
            return lib.event_stream.readEvents(body, e => events.push(e)).then(() => events)""",
                                 "event: task\ndata: ü: \u2028\nid: 1-2\n\nevent: ping\ndata: {}\n\nevent: cut")
        self.assertEqual(events, [{"event": "task", "data": "ü: \u2028", "id": "1-2"}, {"event": "ping", "data": "{}"}])

    def evaluate(self, text):
        rows = [{"time": 0, "a": 1, "b": 10, "x-y/z": 7}, {"time": 1000, "a": 3, "b": 10, "x-y/z": 7}, {"time": 2000, "a": 9, "b": 10, "x-y/z": 7}]
        return self.browser.js("return lib.expression.parseExpression(arguments[0], new Set(['a', 'b', 'x-y/z'])).of(arguments[1], 2)", text, rows)

    def test_the_words_of_an_update(self):
        unavailable = "The instance was unavailable before the update."
        self.assertIn("or had recently failed", self.call("messages.instanceEventMessage", unavailable, True))
        for stored in ("Checking SLA before continuing.", "SLA check passed, continuing."):
            self.assertEqual(self.call("messages.instanceEventMessage", stored, True), stored)
            self.assertIn("vailability", self.call("messages.instanceEventMessage", stored, False))

    def test_expressions(self):
        for text, value in [("1 + 2 * 3", 9), ("1 + (2 * 3)", 7), ("b - a / 2", 0.5), ("rate(a)", 6), ("rate(2, a)", 4), ("rate(99, a)", 4), ("sqrt(a) * b", 30),
                            ("x-y/z + 1", 8), ("abs(1 - b)", 9), ("1e3", 1000), ("round(a / 2)", 5)]:
            self.assertEqual(value, self.evaluate(text), text)
        for text in ("a +", "(a", "a b", "nothing", "sqrt(a, b)", "rate(a, b)", "+"):
            with self.assertRaises(Exception, msg=text):
                self.evaluate(text)

    def test_any_accepted_config_can_be_shown(self):
        data = ['{"command": {"a": 1}}', '{"task": {"processes": 5}}', '{"task": {"processes": [null, {"cmdline": []}]}}']
        configs = [{"executorConfig": {"name": name, "data": d}} for d in data for name in ("CommandExecutor", "other")]
        for config in [*configs, {"constraints": [{"name": "rack"}], "metadata": [{"value": "v"}]}]:
            self.assertEqual({str}, {type(part) for row in self.call("config.fieldsOf", config) for part in row[:2]})

    def test_changes(self):
        split = lambda a, b: self.call("config.splitChange", a, b)
        self.assertEqual(["./bidder --cache=", "full", ""], split("./bidder --cache=full", "./bidder --cache=lru"))
        self.assertEqual(["bidder-", "4.2", ""], split("bidder-4.2", "bidder-4.2.1"))
        self.assertEqual(["", "x", ""], split("x", None))

    def test_changed_lines(self):
        def diff(a, b):
            lines = self.call("line_diff.diffLines", "\n".join(a), "\n".join(b))
            return "".join(str(l["skipped"]) if "skipped" in l else l["text"].upper() if l["isChanged"] else l["text"] for l in lines)
        for a, b, shown_a, shown_b in [("abcdefghij", "abcdxfghij", "2cdEfg3", "2cdXfg3"), ("abcdefgh", "abcdxefgh", "2cdef2", "2cdXef2"),
                                       ("abcdefghi", "xbcdefghy", "Abc3ghI", "Xbc3ghY"), ("ab", "ba", "Ab", "bA"), ("aa", "aaa", "aa", "aaA")]:
            self.assertEqual((shown_a, shown_b), (diff(a, b), diff(b, a)))

    def test_samples_of_usage(self):
        first = {"at": 10_000, "cpuSecs": 1}

        def add(at):
            return [(s["at"], s.get("cpus")) for s in self.call("usage.addSample", [first], {"at": at, "cpuSecs": 11})]
        self.assertEqual(add(15_000), [(10_000, None), (15_000, 2)])
        self.assertEqual(add(25_001), [(10_000, None), (15_000, None), (25_001, None)])  # a gap
        self.assertEqual(add(1_810_000), [(1_810_000, None)])
        self.assertEqual(add(9_000), [(9_000, None)])  # the agent's clock was set back

    def test_links(self):
        task = {"host": "h1", "ports": {"http": 31000}, "instance": 3}
        links = {"a": "http://%host%:%port:http%/", "b": "javascript:alert(1)", "c": "http://%host%:%port:none%/", "d": "https://x/%shard_id%"}
        self.assertEqual([["a", "http://h1:31000/"], ["d", "https://x/3"]], self.call("links.taskLinks", links, task))

    def test_uptime(self):
        """Instance 0 has run without a break for two hours; instance 1 began an hour ago, waited, failed, and ran for half of the time."""
        hour, now = 3600000, 100 * 3600000

        origins = []

        def task(instance, *events):
            """It is available while it runs."""
            times = [now + at * hour for _, at in events]
            periods = [{"startMs": times[i]} | ({"endMs": times[i + 1]} if times[i + 1:] else {})
                       for i, (status, _) in enumerate(events) if status == "RUNNING"]
            origins.append([len(origins), {"available": periods}])
            return {"id": origins[-1][0], "instance": instance, "at": times[-1],
                    "events": [{"status": status, "timestamp": at} for (status, _), at in zip(events, times, strict=True)]}

        def lately(instances, ended):
            return self.browser.js("const [i, e, o, now] = arguments; return lib.uptime.lately(i, e, new Map(o), now)",
                                   instances, ended, origins, now)

        active = [task(0, ("PENDING", -2), ("RUNNING", -2)), task(1, ("PENDING", -0.5), ("ASSIGNED", -0.25), ("RUNNING", -0.25))]
        ended = [task(1, ("PENDING", -1), ("RUNNING", -0.75), ("FAILED", -0.5)), task(5, ("PENDING", -9), ("KILLED", -8))]
        instances = [{"number": t["instance"], "task": t} for t in active]
        self.assertEqual({"part": 2.5 / 3, "since": now - 2 * hour, "wait": 0.25 * hour}, lately(instances, ended))
        self.assertIsNone(lately([], ended))
        old = [{"number": 0, "task": task(0, ("RUNNING", -99))}]
        self.assertEqual({"part": 1, "since": now - 24 * hour, "wait": None}, lately(old, []))
        # A hundred ended tasks: there may have been more.
        many = [task(0, ("RUNNING", -4), ("FAILED", -3))] * 100
        self.assertEqual({"part": 1, "since": now - 3 * hour, "wait": None}, lately(old, many))

        # Time in RUNNING counts only if the scheduler has called it available.
        origins[old[0]["task"]["id"]][1]["available"] = []
        self.assertEqual(0, lately(old, [])["part"])

    def test_addresses(self):
        def page(address):
            return self.browser.js("const {query, ...rest} = lib.route.parseAddress(arguments[0]); return rest", address)
        job = {"role": "r", "environment": "e", "name": "j/k"}
        self.assertEqual({"page": "job", "job": job}, page("/scheduler/r/e/j%2Fk"))
        self.assertEqual({"page": "instance", "job": job, "instance": 17}, page("/scheduler/r/e/j%2Fk/17"))
        self.assertEqual({"page": "instance", "job": job, "taskId": "t"}, page("/scheduler/r/e/j%2Fk/task/t"))
        self.assertEqual({"page": "update", "job": job, "id": "u"}, page("/scheduler/r/e/j%2Fk/update/u"))
        self.assertEqual({"page": "update", "job": job, "id": "old-id"}, page("/scheduler/r/e/j%2Fk/old-id"))
        self.assertEqual({"page": "nothing"}, page("/scheduler/%"))


if __name__ == "__main__":
    unittest.main()
