"""Each kind of launch with each job field that touches the agent, and the rules that keep a job in its sandbox.

The same tests run on mesos-local and on a real Mesos. The first one prints its table.
"""
import contextlib
import gzip
import hashlib
import http.server
import io
import json
import lzma
import re
import shutil
import subprocess
import tarfile
import threading
import unittest
import zipfile
from pathlib import Path

import test_containers
from cluster import wait_until
from command_line import run_aurora
from container_agents import HAS_CGROUPS_V2
from real_mesos import has_container_exec
from registry import Registry
from test_containers import DEADLINE_S, ENDED, ENGINE, IS_REAL, SECRET, SHELL, archive
from tiers import extended, in_ci

TIER = "full"

setUpModule = test_containers.setUpModule

IDLE = "exec sleep 999"
SHOW_VARIABLES = 'echo -n "$PLAIN $DB $PUBLIC $URL $FIRST $FILE"'
HELPER = {"helper": {"command": IDLE, "cpus": 0.1, "ram": "32 MB"}}
# The fields of each row, and the one that gets its script.
ROWS = {
    "command": ({}, "command"),
    "command+sidecar": ({"sidecars": HELPER}, "command"),
    "image+command": ({"image": SHELL}, "command"),
    "image+entrypoint": ({"image": SHELL}, "entrypoint"),
    "docker+command": ({"docker": {"image": SHELL}}, "command"),
    "docker+entrypoint": ({"docker": {"image": SHELL}}, "entrypoint"),
}
WORKS, FORK_BUG = "works", "fork bug"
UNSAFE_ARCHIVE, NO_SIDECARS = "root would follow", "cannot be combined with \"docker\""
# Cells in which the job is rejected with these words. All others work.
REJECTED = {
    ("image+entrypoint", "data+fetch"): UNSAFE_ARCHIVE,
    ("docker+entrypoint", "fetch"): UNSAFE_ARCHIVE,
    ("docker+entrypoint", "data+fetch"): UNSAFE_ARCHIVE,
    ("docker+command", "sidecars"): NO_SIDECARS,
    ("docker+entrypoint", "sidecars"): NO_SIDECARS,
    ("command", "mounts"): "requires \"docker\" or \"image\"",
    ("command+sidecar", "mounts"): "requires \"docker\" or \"image\"",
    ("command", "pull+registry"): "\"pull\" requires",
    ("command+sidecar", "pull+registry"): "\"pull\" requires",
    ("image+command", "pull+registry"): "would publish the login",
    ("image+entrypoint", "pull+registry"): "would publish the login",
}
# On cgroups v2, the fork clusterd starts no container for a session or for the command check of a task group.
BROKEN_ON_V2 = {(row, "exec") for row in ROWS if not row.startswith("docker")} | {
    ("command+sidecar", "checks"), ("image+command", "checks"), ("image+entrypoint", "checks")}


def links(**targets):
    """An archive of symbolic links. In their names, DOT stands for a dot and _ for a dash."""
    data = io.BytesIO()
    with tarfile.open(fileobj=data, mode="w") as tar:
        for name, target in targets.items():
            entry = tarfile.TarInfo(name.replace("DOT", ".").replace("_", "-"))
            entry.type, entry.linkname = tarfile.SYMTYPE, str(target)
            tar.addfile(entry)
    return data.getvalue()


class OnAgents(test_containers.OnCluster):
    """Tasks run as their role, also on mesos-local."""

    @classmethod
    def configure(cls):
        if not IS_REAL:
            cls.c.master.argv.remove("--no-switch-user")
        for agent in cls.c.master.agents if IS_REAL else ():
            agent.env["DOCKER_CONFIG"] = ""  # that of the Engine would replace the login of a job
        cls.c.scheduler.argv += ["-mesos_role=aurora", "-enable_task_exec=true"]

    def job(self, row, script, **fields):
        own, field = ROWS[row]
        script = f'cd "$MESOS_SANDBOX" && {script}'
        return {"stop": "0s", "disk": "16 MB", **own, **fields,
                field: script if field == "command" else ["sh", "-c", script]}

    def rejection(self, name, **fields):
        """The message with which `job plan` rejects the job, or None."""
        response = self.c.rpc("planJob", job=f"www-data/prod/{name}", **fields)
        return None if response["responseCode"] == "OK" else response["details"][0]["message"]

    def download(self, task, path, route="download"):
        status, _, body = self.c.scheduler.request("GET", f"/api/v1/{route}?task={task['assignedTask']['taskId']}"
                                                          f"&file={path}&offset=0")
        return status, body.decode()


class Table(OnAgents):
    @classmethod
    def configure(cls):
        super().configure()
        registry = cls.enterClassContext(Registry(cls.dir, private=True))
        cls.private_image = registry.push("table", "private")
        (cls.secrets / "login").write_text(registry.login())

    def columns(self, row):
        """For each column: the fields, a script, and what it prints."""
        has_image = not row.startswith("command")
        url = self.serve(archive({"tool": b"tool ", "data/db": b"seed ", "conf/app": b"default "}))[0] + "/app.tar"
        data = {"size": "10 MB"} | ({"mount": "/srv/db"} if has_image else {})
        volume = "/srv/db" if has_image else "data"
        files = {"conf/app": {"text": "own "},
                 "db": {"text": "%secret:db%", "template": True} | ({"mount": "/etc/db"} if has_image else {})}
        writer = {"writer": {"command": f"echo -n hello >shared/new; mv shared/new shared/note; {IDLE}", "cpus": 0.1,
                             "ram": "32 MB"}}
        check = {"command": 'test "$PLAIN" = x', "every": "1s", "timeout": "30s", "grace": "1m"}
        pull = {"pull": "always", "registry": {"secret": "login"}}
        if row.startswith("docker"):
            pull["docker"] = {"image": self.private_image}
        (self.secrets / "variables").write_bytes(b"\xef\xbb\xbfexport FILE='a $b' # c\r\nPLAIN=lost\r\nPUBLIC=lost")
        env = {"PLAIN": "x", "PUBLIC": {"template": "#%instance%"}, "URL": {"template": "u:%secret:db%@"}}
        variables = {"env": env,
                     "env_file": [{"values": {"FILE": "lost", "FIRST": 1}}, {"secret": "variables"}],
                     "secrets": {"DB": "db"}}
        shown = f"x {SECRET} #0 u:{SECRET}@ 1 a $b"
        return {
            "variables": (variables, SHOW_VARIABLES, shown),
            "files": ({"files": files}, "cat conf/app db" + " /etc/db" * has_image, "own " + SECRET * (1 + has_image)),
            "fetch": ({"fetch": [url], "files": {"conf/app": {"text": "own"}}}, "cat tool data/db conf/app",
                      "tool seed own"),
            "data": ({"data": data}, f"echo -n kept >{volume}/db && cat data/db", "kept"),
            "data+fetch": ({"data": data, "fetch": [url]}, f"cat tool; ls {volume}/; echo -n empty", "tool empty"),
            "mounts": ({"data": {"size": "10 MB", "mounts": {"a": "/srv/a", "b": "/var/b"}}},
                       "echo -n a >/srv/a/f && echo -n b >/var/b/f && cat data/a/f data/b/f", "ab"),
            "pull+registry": (pull, "cat /etc/edition", "private"),
            "limits": ({"limits": {"cpus": 1, "ram": "300 MB"}}, "dd if=/dev/zero of=/dev/null bs=150M count=1 && "
                                                                 "echo -n fits", "fits"),
            "sidecars": ({"sidecars": writer}, "until cat shared/note 2>/dev/null; do sleep 0.1; done", "hello"),
            "checks": ({"health": check, "env": {"PLAIN": "x"}}, f"echo -n healthy; {IDLE}", "healthy"),
            "exec": (variables, IDLE, shown),
        }

    def execute(self, name):
        words = ["task", "exec", f"www-data/prod/{name}/0", "--", "sh", "-c", SHOW_VARIABLES]
        env = {"AURORA_URL": f"http://127.0.0.1:{self.c.scheduler.http_port}", "AURORA_CONFIG_ROOT": self.c.dir}
        done = run_aurora(*words, env=env, status=None, build=self.c.build, timeout=DEADLINE_S)
        return done.stdout + done.stderr

    def check_cell(self, row, column, name, expected):
        if IS_REAL and row.startswith("docker") and column == "exec" and not has_container_exec():
            self.wait_task(name, "RUNNING")
            self.assertIn("Nested containers are not supported", self.execute(name))
            return "not in this Mesos"

        if IS_REAL and HAS_CGROUPS_V2 and (row, column) in BROKEN_ON_V2:
            if column == "exec":
                self.wait_task(name, "RUNNING")
                self.assertIn("Failed to prepare controllers", self.execute(name))
            else:
                refusal = re.compile(r"\.check-[\w-]+: .*Failed to prepare controllers")
                wait_until(lambda: refusal.search(self.c.master.agents[0].log), DEADLINE_S, pause=1, what="a check")
                self.wait_task(name, "STARTING")
            return FORK_BUG

        task = self.wait_task(name, "RUNNING" if column in ("checks", "exec") else "FINISHED")
        if column == "checks":
            self.wait_output(task, expected)  # the check may pass before the command has begun
        self.assertEqual(self.execute(name) if column == "exec" else self.output(task), expected)
        return WORKS

    def check_row(self, row):
        """One cell at a time: a real agent in a guest is too slow to start them all within its timeouts."""
        results = {}
        for column, (fields, script, expected) in self.columns(row).items():
            name, job = f"{row}-{column}".replace("+", "-"), self.job(row, script, service=False, **fields)
            if words := REJECTED.get((row, column)):
                self.assertIn(words, self.rejection(name, **job) or "accepted")
                results[column] = "rejected"
                continue

            results[column] = "FAILS"
            self.apply(name, **job)
            with self.subTest(column):
                results[column] = self.check_cell(row, column, name, expected)
            self.c.rpc("killTasks", job={"role": "www-data", "environment": "prod", "name": name})
        print(f"\ntotal {row}:", ", ".join(f"{column} {result}" for column, result in results.items()), flush=True)

    @in_ci
    def test_command(self):
        self.check_row("command")

    def test_command_with_a_sidecar(self):
        self.check_row("command+sidecar")

    def test_image_with_a_command(self):
        self.check_row("image+command")

    @extended
    def test_image_with_an_entrypoint(self):
        self.check_row("image+entrypoint")

    def test_docker_with_a_command(self):
        self.check_row("docker+command")

    @extended
    def test_docker_with_an_entrypoint(self):
        self.check_row("docker+entrypoint")


def command_lines():
    for path in Path("/proc").glob("[0-9]*/cmdline"):
        with contextlib.suppress(OSError):
            yield path.read_bytes().decode(errors="replace").split("\0")


class Processes(OnAgents):
    """What runs for each kind of launch, while the task runs and when it stops."""

    def check_launch(self, row, n_shells, start="exec sh -c"):
        """n_shells: those of the scheduler's script, beside the command's own processes."""
        name = f"processes-{row.replace('+', '-')}-{n_shells}"
        server = 'trap \\"sleep 1; echo drained; exit\\" TERM; (echo ready; exec sleep 999) & wait'
        script = f'echo "$DB"; kill -0 -$$ && echo leads; sh -c "{server}"; : {name}'
        self.apply(name, **self.job(row, f"{start} '{script}'", secrets={"DB": "db"}, stop="2m"))
        task = self.wait_task(name, "RUNNING")
        self.wait_output(task, "ready")

        def shells():
            return [w for w in command_lines() if w[1:2] == ["-c"] and "aurora_run" in w[2] and name in w[2]]
        wait_until(lambda: len(shells()) == n_shells, DEADLINE_S, what=f"{n_shells} shells")
        self.assertEqual([words[0] for words in command_lines() if SECRET[:11] in "".join(words)], [])
        for path in self.dir.glob(f"*/**/executors/*{name}*/runs/*/.aurora-[vs]*"):
            self.assertNotIn(SECRET[:11], path.read_text())

        self.c.rpc("killTasks", job=task["assignedTask"]["task"]["job"])
        self.assertEqual(self.output(self.wait_task(name, "KILLED")), f"{SECRET}\nleads\nready\ndrained\n")

    def test_command(self):
        self.check_launch("command", 1)

    def test_command_with_a_sidecar(self):
        self.check_launch("command+sidecar", 3)

    def test_image(self):
        self.check_launch("image+command", 1)

    def test_docker(self):
        self.check_launch("docker+command", 3, start="eval")

    def test_docker_has_only_the_program_of_a_final_exec(self):
        self.assertEqual(self.run_batch("init", **self.job("docker+command", "exec sh -c 'echo $$ /proc/[0-9]*'")),
                         "1 /proc/1\n")

    def test_a_stop_reads_no_other_process_and_kills_what_ignores_it(self):
        for row in ("command", "command+sidecar") + ("image+command",) * IS_REAL:
            name = "deaf-" + row.replace("+", "-")
            self.apply(name, **self.job(row, f"sh -c 'trap \"\" TERM; echo ready; sleep 999; : {name}'; :", stop="2s"))
            task = self.wait_task(name, "RUNNING")
            self.wait_output(task, "ready")
            first = subprocess.check_output(["pgrep", "-of", f"^(/bin/)?sh -c .*aurora_run .*{name}"], text=True)
            with subprocess.Popen(["strace", "-f", "-e", "trace=open,openat", "-p", first.strip()], text=True,
                                  stderr=subprocess.PIPE) as tracer:
                self.assertIn("attached", tracer.stderr.readline())
                self.c.rpc("killTasks", job=task["assignedTask"]["task"]["job"])
                opened = tracer.stderr.read()
            self.assertRegex(opened, r'\.procs", O_RDONLY.*= \d', row)
            self.assertNotRegex(opened, r'["/]1/stat"', row)
            wait_until(lambda n=name: not any(f": {n}" in "".join(w) for w in command_lines()), DEADLINE_S)


class Root(OnAgents):
    """Root on the agent obeys neither a job's settings for Docker nor the links of an unknown image."""

    @classmethod
    def configure(cls):
        super().configure()
        cls.c.scheduler.argv += ["-allow_fetched_docker_config=false", "-trust_fetched_archives=true",
                                 "-trusted_images=busybox,registry.test/own/"]

    def test_a_config_in_files_keeps_only_its_logins(self):
        registry = self.enterContext(Registry(self.dir, private=True))
        login = json.loads(registry.login())
        config = login | {"credsStore": "absent"}
        files = {".docker/config.json": {"text": json.dumps(config), "mount": "/whole"}}
        job = self.job("docker+command", "echo [; cat .docker/config.json; echo ,; cat /whole; echo ]", files=files,
                       docker={"image": registry.push("root", "private")}, pull="always")
        self.assertEqual(json.loads(self.run_batch("login", **job)), [{"auths": login["auths"]}, config])

    def test_what_cannot_be_inspected_is_rejected(self):
        for name in (".docker/config.json", "./.docker//config.json", "a/../.docker/config.json", ".dockercfg",
                     "a/.dockercfg.gz", ".docker/cli-plugins/docker-x", "a.tar"):
            message = self.rejection("root", docker={"image": SHELL}, fetch=[{"url": "http://h/a", "file": name}])
            self.assertIn("fetch", message or "accepted", name)
        message = self.rejection("root", docker={"image": SHELL}, files={".docker/cli-plugins/x": {"text": ""}})
        self.assertIn("root could start", message or "accepted")
        self.assertIsNone(self.rejection("root", command="true", fetch=["http://h/.dockercfg"]))

    def test_only_trusted_images_run_without_docker(self):
        for image in (SHELL, "registry.test/own/app:1"):
            self.assertIsNone(self.rejection("root", image=image))
        for image in ("busybox2:1", "busybox:5000/app:1", "registry.test/owner/app:1"):
            for fields in ({"image": image}, {"sidecars": {"helper": HELPER["helper"] | {"image": image}}}):
                self.assertIn("-trusted_images", self.rejection("root", command="true", **fields) or "accepted")
            self.assertIsNone(self.rejection("root", docker={"image": image}))


class Sandbox(OnAgents):
    def test_archives_unpack_with_few_tools(self):
        zipped = io.BytesIO()
        with zipfile.ZipFile(zipped, "w", zipfile.ZIP_DEFLATED) as z:
            z.writestr("lib/zip", "zip ")
            z.writestr("data/db", "")
        files = {"a.zip": zipped.getvalue(), "b.tar.gz": gzip.compress(archive({"gz": b"gz "})),
                 "c.txz": lzma.compress(archive({"xz": b"xz "}))}
        fetch = [f"{self.serve(content)[0]}/{name}" for name, content in files.items()]

        # The mounts are in this module's namespace. Only a real agent has a fetcher that stands in for xz.
        for tool in [shutil.which(name) for name in ["unzip"] + ["xz"] * IS_REAL]:
            subprocess.run(["mount", "--bind", "/dev/null", tool], check=True)
            self.addCleanup(subprocess.run, ["umount", tool], check=True)
        for row in ("command", "command+sidecar", "docker+command"):
            job = self.job(row, "cat lib/zip gz xz; echo data/*", fetch=fetch, data={"size": "10 MB"})
            self.assertEqual(self.run_batch("tools-" + row.replace("+", "-"), **job), "zip gz xz data/*\n")

    def test_the_links_of_an_archive_do_not_lead_root_anywhere(self):
        private = self.dir / "private"
        private.mkdir(mode=0o700)
        (private / "file").write_text("private")
        hostile = links(DOTaurora_mount_0=private, DOTaurora_filesDOTtar="/dev/null", DOTaurora_env=private / "file",
                        data=private, stdout=private / "file", stderr=private / "file", DOTrootfs=private)
        for row in ("docker+command", "image+command"):
            with self.subTest(row):
                job = self.job(row, "cat /conf; echo -n job >/srv/db/file", fetch=[self.serve(hostile)[0] + "/a.tar"],
                               files={"conf": {"text": "own", "mount": "/conf"}}, secrets={"DB": "db"},
                               data={"size": "10 MB", "mount": "/srv/db"})
                self.assertEqual(self.run_batch(row.replace("+", "-"), **job), "own")
                self.assertEqual({f.name: f.read_text() for f in private.iterdir()}, {"file": "private"})

    def test_no_format_of_archive_writes_into_the_volume(self):
        zipped = io.BytesIO()
        with zipfile.ZipFile(zipped, "w") as z:
            z.writestr("data/db", "zip ")
            z.writestr("lib/zip", "zip ")
        tar = archive({"./data/db": b"tar ", "./lib/tar": b"tar ", "./.hidden": b"dot "})
        fetch = [self.serve(zipped.getvalue())[0] + "/a.zip", self.serve(gzip.compress(b"gz "))[0] + "/b.gz",
                 {"url": self.serve(tar)[0] + "/c.tar", "sha256": hashlib.sha256(tar).hexdigest()}]
        self.apply("formats", command=f"echo start >>data/db; cat lib/zip b lib/tar .hidden data/db; {IDLE}", stop="0s",
                   data={"size": "10 MB"}, fetch=fetch)
        first = self.wait_task("formats", "RUNNING")
        self.wait_output(first, "zip gz tar dot start\n")
        self.assertIn("Not unpacked, because the task has its own: data", self.output(first, "stderr"))

        self.c.rpc("restartShards", job=first["assignedTask"]["task"]["job"], shardIds=[0])
        (second,) = wait_until(
            lambda: [t for t in self.c.tasks(jobName="formats", statuses=["RUNNING"]) if "ancestorId" in t], DEADLINE_S)
        self.wait_output(second, "dot start\nstart\n")

    def test_zips_with_odd_names_are_unpacked_and_a_damaged_one_is_not(self):
        zipped, entry = io.BytesIO(), zipfile.ZipInfo("lib\\file")
        entry.create_system = 0
        with zipfile.ZipFile(zipped, "w") as z:
            z.writestr(entry, "intact")
        rooted = io.BytesIO()
        with zipfile.ZipFile(rooted, "w") as z:
            z.writestr(zipfile.ZipInfo("/"), "")
            z.writestr(zipfile.ZipInfo("/top"), " too")
        fetch = [self.serve(zipped.getvalue())[0] + "/a.zip", self.serve(rooted.getvalue())[0] + "/b.zip"]
        for unpacker, fields in (("mesos", {}), ("script", {"data": {"size": "10 MB"}})):
            job = self.job("command", "cat lib/file top", fetch=fetch, **fields)
            self.assertEqual(self.run_batch(f"odd-{unpacker}", **job), "intact too")

        damaged = self.serve(zipped.getvalue().replace(b"intact", b"broken"))[0] + "/a.zip"
        self.apply("damaged", service=False, **self.job("command", "true", fetch=[damaged], data={"size": "10 MB"}))
        self.c.wait_statuses(["FAILED"], jobName="damaged")

    def test_an_archive_keeps_its_links_and_modes(self):
        data = io.BytesIO(links(libDOTso="./lib.so.1"))
        with tarfile.open(fileobj=data, mode="a") as tar:
            program, entry = b"#!/bin/sh\necho runs", tarfile.TarInfo("./lib.so.1")
            entry.size, entry.mode = len(program), 0o555
            tar.addfile(entry, io.BytesIO(program))
        for row in ("command", "docker+command"):
            job = self.job(row, "readlink lib.so; ./lib.so", data={"size": "10 MB"},
                           fetch=[self.serve(data.getvalue())[0] + "/a.tar"])
            self.assertEqual(self.run_batch("kept-" + row.replace("+", "-"), **job), "./lib.so.1\nruns\n")

    def test_a_cached_archive_under_another_name_does_not_write_into_the_volume(self):
        # Only a real agent has a cache. It must know the size of a file, which our server does not tell.
        packed = self.dir / "cached.tar.gz"
        packed.write_bytes(gzip.compress(archive({"data/db": b"archive"})))
        fetch = [{"url": f"file://{packed}", "file": "b.gz", "cache": True}]
        self.assertEqual(self.run_batch("cached", command="echo data/* b*", data={"size": "10 MB"}, fetch=fetch),
                         "data/* b b.gz\n")

    def test_an_archive_with_read_only_directories(self):
        data = io.BytesIO()
        with tarfile.open(fileobj=data, mode="w") as tar:
            for name in (".", "./lib", "./data"):
                directory = tarfile.TarInfo(name)
                directory.type, directory.mode = tarfile.DIRTYPE, 0o555
                tar.addfile(directory)
                tar.addfile(tarfile.TarInfo(f"{name}/file"))
        fetch = [self.serve(data.getvalue())[0] + "/a.tar", self.serve(archive({"next": b""}))[0] + "/b.tar"]
        self.assertEqual(self.run_batch("read-only", command="stat -c %a lib; echo file* lib/* data/* nex?",
                                        data={"size": "10 MB"}, fetch=fetch), "555\nfile lib/file data/* next\n")

    def test_an_archive_is_unpacked_whatever_the_path_of_the_job(self):
        tar = archive({"file": b""})
        fetch = [{"url": self.serve(tar)[0] + "/a.tar", "sha256": hashlib.sha256(tar).hexdigest()}]
        path = self.dir / "bin"
        path.mkdir()
        (path / "sh").symlink_to("/bin/sh")  # Mesos looks for it there
        job = self.job("command", "echo $PATH fil?", env={"PATH": str(path)}, data={"size": "10 MB"}, fetch=fetch)
        self.assertEqual(self.run_batch("path", **job), f"{path} file\n")

    def test_a_fetched_file_cannot_be_named_like_the_volume(self):
        for entry in ({"file": "data/db"}, {"file": ".//data"}, {"file": "data.gz"}, {"file": "x/../data/db"},
                      {"url": "http://h/data"}):
            message = self.rejection("named", command="true", data={"size": 10}, fetch=[{"url": "http://h/a"} | entry])
            self.assertRegex(message or "accepted", "fetch: .*(outside the volume|\\.\\.)", entry)
        self.assertIsNone(self.rejection("named", command="true", data={"size": 10}, fetch=["http://h/database"]))

    def test_all_mount_points_have_the_same_rules(self):
        for path in ("/proc", "/sys/x", "/mnt/mesos/sandbox/x", "/mnt", "/a/../b", "/a:b", "/a,b", "/a/", "a", "/"):
            for fields in ({"data": {"size": 10, "mount": path}}, {"files": {"a": {"text": "", "mount": path}}},
                           {"data": {"size": 10, "mounts": {"a": path}}}):
                self.assertRegex(self.rejection("mounts", image=SHELL, **fields) or "accepted", "mount.* must", fields)

    def test_docker_can_mount_the_volume_above_the_sandbox(self):
        fields = {"docker": {"image": SHELL}, "stop": "0s", "disk": "16 MB", "data": {"size": "10 MB", "mount": "/mnt"}}
        command = 'echo -n kept >/mnt/above && cat "$MESOS_SANDBOX/data/above"'
        self.assertEqual(self.run_batch("above", command=command, **fields), "kept")

        (data,) = [path.parent for path in self.dir.glob("**/volumes/**/roles/aurora/*/above")]
        target = self.dir / "of-the-agent"
        target.mkdir()
        (data / "mesos").rename(data / "moved")
        (data / "mesos").symlink_to(target)
        self.apply("above", service=False, command="true", **fields)
        wait_until(lambda: [t["status"] in ENDED for t in self.c.tasks(jobName="above")] == [True] * 2, DEADLINE_S)
        self.assertEqual(list(target.iterdir()), [])

        for path in ("/mnt/mesos/sandbox", "/mnt/mesos/sandbox/x"):
            fields["data"]["mount"] = path
            self.assertIn("must be outside the sandbox", self.rejection("inside", **fields) or "accepted")

    def test_the_user_of_an_image_writes_its_volume_and_others_do_not(self):
        image = ENGINE.add_image("localhost/user:test", cmd=["/bin/sh"], settings=("USER 1234",))
        for count in (1, 2):
            self.apply("user", docker={"image": image}, service=False, data={"size": "10 MB", "mount": "/srv"},
                       command=f"cd /srv && mkdir -p db && chmod 700 db && id -u >>starts; cat starts # {count}")
            wait_until(lambda n=count: [t["status"] in ENDED for t in self.c.tasks(jobName="user")] == [True] * n,
                       DEADLINE_S)
        self.assertEqual(sorted(self.output(t) for t in self.c.tasks(jobName="user")), ["1234\n", "1234\n1234\n"])
        (starts,) = self.dir.glob("**/volumes/**/roles/aurora/*/starts")
        self.assertFalse(starts.parent.stat().st_mode & 0o002)

    def test_no_other_name_of_a_secret_file_is_served(self):
        make_names = ("ln -s v1 current; ln -s v1/app link; ln v1/app hard; cp v1/app copy; sed -i s/=/:/ v1/app; "
                      "mv moved elsewhere; ln -sf hard stdout; "
                      "for f in .aurora-*; do ln -s $f our$f; done; ls -A >new; mv new list; ")
        template = {"text": "password=%secret:db%", "template": True}
        for row in ("command", "command+sidecar", "image+command", "docker+command"):
            with self.subTest(row):
                name = "names-" + row.replace("+", "-")
                mount = {} if row.startswith("command") else {"mount": "/etc/app"}
                files = {"v1/app": template | mount, "moved": template | {"mode": "755"}, "public": {"text": "hello"}}
                self.apply(name, **self.job(row, make_names + IDLE, files=files, secrets={"DB": "db"}))
                task = self.wait_task(name, "RUNNING")
                wait_until(lambda t=task: self.download(t, "list")[0] == 200, DEADLINE_S)
                self.assertEqual(self.download(task, "public"), (200, "hello"))
                for path in ("v1/app", "current/app", "./current//app", "link", "hard", "copy", "elsewhere"):
                    self.assertEqual(self.download(task, path)[0], 403, path)
                for path in self.download(task, "list")[1].split():
                    for route in ("download", "output"):
                        self.assertNotIn("open-barley", self.download(task, path, route)[1], path)

    def test_no_copy_of_a_secret_that_docker_mounts_is_served(self):
        files = {"app": {"text": "password=%secret:db%", "template": True, "mount": "/etc/app"}}
        command = "cd $MESOS_SANDBOX; mkdir d; cp /etc/app copy; cat /etc/app >d/copy; echo hello >d/public"
        self.run_batch("copies", docker={"image": SHELL}, command=command, files=files)
        task = self.wait_task("copies", "FINISHED")
        self.assertEqual([self.download(task, path)[0] for path in ("copy", "d/copy", "d/public")], [403, 403, 200])

    def test_the_longest_path_arrives_whole(self):
        paths = [("directory/" * 25)[:245] + name for name in ("/a-secret1", "/a-public2")] + ["n" * 255]
        files = {paths[0]: {"text": "%secret:db%", "template": True}, paths[1]: {"text": "2"}, paths[2]: {"text": "3"}}
        self.assertEqual({len(path) for path in paths}, {255})
        self.assertEqual(self.run_batch("long", command="cat " + " ".join(paths), files=files), SECRET + "23")
        self.assertEqual(self.download(self.wait_task("long", "FINISHED"), paths[0])[0], 403)
        self.assertIn("at most 255", self.rejection("long", command="true", files={"n" * 256: {"text": ""}}))


class UrlOfTheSecrets(OnAgents):
    """A relay at -task_files_url sees each URL, as the fetcher's log shows it, and can delay the download."""

    @classmethod
    def configure(cls):
        super().configure()
        cls.seen, cls.gate = [], threading.Event()

        class Relay(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                cls.seen.append(self.path)
                cls.gate.wait(DEADLINE_S)
                status, _, body = cls.c.scheduler.request("GET", self.path)
                self.send_response_only(status)
                self.end_headers()
                self.wfile.write(body)

        relay = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Relay)
        threading.Thread(target=relay.serve_forever, args=(0.02,), daemon=True).start()
        cls.addClassCleanup(relay.server_close)
        cls.addClassCleanup(relay.shutdown)
        cls.c.scheduler.argv.append(f"-task_files_url=http://127.0.0.1:{relay.server_port}")

    def start_held(self, name, **fields):
        self.seen.clear()
        self.gate.clear()
        self.addCleanup(self.gate.set)
        self.apply(name, files={"db": {"text": "%secret:db%", "template": True}}, stop="0s", **fields)
        wait_until(lambda: self.seen, DEADLINE_S)
        return self.c.tasks(jobName=name)[0]

    def restart(self):
        self.c.scheduler.kill9()
        self.c.scheduler.start()

    def assert_no_url_gives_the_secret(self, task):
        logged = re.findall(r"/taskfiles/[\w.-]+/[0-9a-f]{64}", self.output(task, "stderr").replace("\\/", "/"))
        self.assertEqual(bool(logged), IS_REAL)
        for path in self.seen + logged:
            self.assertNotIn(b"open-barley", self.c.scheduler.request("GET", path)[2])

    def test_it_is_secret_until_it_has_been_used(self):
        download = threading.Event()
        url, asked = self.serve(b"", download)
        task = self.start_held("used", command=f"cat db; {IDLE}", fetch=[f"{url}/slow"],
                               health={"command": "false", "grace": "1h"})
        self.assertEqual(self.download(task, "stderr")[0], 404)

        self.gate.set()
        self.assertTrue(asked.wait(DEADLINE_S))
        self.assertEqual(self.download(task, "stderr")[0], 200)
        self.assert_no_url_gives_the_secret(task)
        self.restart()
        self.assert_no_url_gives_the_secret(task)

        download.set()
        self.wait_output(task, SECRET)
        self.assertEqual(len(self.seen), 2)
        self.assert_no_url_gives_the_secret(task)

    def test_a_secret_that_gains_a_line_during_the_launch_does_not_reach_docker(self):
        (self.secrets / "lines").write_text("one")
        self.start_held("lines", docker={"image": SHELL}, secrets={"KEY": "lines"})
        (self.secrets / "lines").write_text("one\nLD_PRELOAD=two")
        self.gate.set()
        wait_until(lambda: re.search("task-files-failed.*must be one line", self.c.scheduler.log), DEADLINE_S)

    def test_a_new_leader_replaces_a_task_that_has_not_used_it(self):
        self.start_held("unused", command="cat db", service=False)
        self.restart()
        self.gate.set()
        self.c.wait_statuses(["LOST", "FINISHED"], DEADLINE_S, jobName="unused")
        self.assertEqual(self.output(self.c.tasks(jobName="unused", statuses=["FINISHED"])[0]), SECRET)


if __name__ == "__main__":
    unittest.main()
