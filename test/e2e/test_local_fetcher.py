"""mesos-local fetches and unpacks the URIs of a task."""

import functools
import gzip
import http.server
import os
import pwd
import shutil
import socket
import threading
import unittest
from pathlib import Path

from cluster import Cluster

ROLE = pwd.getpwuid(os.getuid()).pw_name if os.getuid() else "nobody"


class FetcherTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.c = cls.enterClassContext(Cluster(flags=["-enable_mesos_fetcher=true"], start=False))
        cls.c.master.argv.remove("--no-switch-user")
        cls.c.start()
        Path(cls.c.dir).chmod(0o755)
        cls.files = Path(cls.c.dir, "files")
        cls.files.mkdir()
        handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=cls.files)
        server = cls.enterClassContext(http.server.HTTPServer(("127.0.0.1", 0), handler))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        cls.addClassCleanup(server.shutdown)
        cls.url = f"http://127.0.0.1:{server.server_port}"

    def create(self, name, command, *uris):
        key = {"role": ROLE, "environment": "prod", "name": name}
        task = {
            "job": key,
            "maxTaskFailures": 1,
            "resources": [{"numCpus": 0.1}, {"ramMb": 32}, {"diskMb": 32}],
            "executorConfig": {"name": "CommandExecutor", "data": command},
            "mesosFetcherUris": [{"extract": True, **uri} for uri in uris],
        }
        response = self.c.rpc("createJob", description={"key": key, "instanceCount": 1, "taskConfig": task})
        self.assertEqual(response["responseCode"], "OK", response)
        return key

    def test_files_and_archives(self):
        for name, kind in ("a", "gztar"), ("b", "zip"), ("c", "tar"):
            (self.files / name).write_text(name)
            shutil.make_archive(str(self.files / name), kind, self.files, name)
        (self.files / "-d $x.gz").write_bytes(gzip.compress(b"d"))
        self.create(
            "good",
            "test $(cat a b './-d $x' sub/copy) = abda && test -O a && test -f c.tar && test ! -e c",
            {"value": f"{self.url}/a.tar.gz"},
            {"value": f"file://{self.files}/b.zip"},
            {"value": f"{self.files}/c.tar", "extract": False},
            {"value": f"{self.files}/-d $x.gz"},
            {"value": f"{self.url}/a?v=1", "outputFile": "sub/copy"},
        )
        self.c.wait_statuses(["FINISHED"], jobName="good")

    def test_failures(self):
        (self.files / "corrupt.tgz").write_text("not an archive")
        (self.files / "private").touch(mode=0)
        uris = {"missing": f"{self.url}/none", "corrupt": f"{self.url}/corrupt.tgz", "private": f"{self.files}/private"}
        for name, uri in uris.items():
            self.create(name, "true", {"value": uri})
        for name in uris:
            self.c.wait_statuses(["FAILED"], jobName=name)
            self.assertIn("Failed to fetch all URIs", self.c.tasks(jobName=name)[0]["taskEvents"][-1]["message"])

    def test_download_stops_when_the_task_is_killed(self):
        with socket.create_server(("127.0.0.1", 0)) as silent:
            silent.settimeout(30)
            key = self.create("slow", "true", {"value": f"http://127.0.0.1:{silent.getsockname()[1]}/a"})
            with silent.accept()[0] as connection:
                connection.settimeout(30)
                self.assertIn(b"GET /a", connection.recv(4096))
                self.c.rpc("killTasks", job=key)
                self.assertEqual(connection.recv(4096), b"")
        self.c.wait_statuses(["KILLED"], jobName="slow")


if __name__ == "__main__":
    unittest.main()
