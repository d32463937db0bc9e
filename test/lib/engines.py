"""A private Docker or Podman for a test module, with images made of Debian's busybox-static. Needs root.

    def setUpModule():
        unittest.addModuleCleanup(Engine("podman").start().stop)

start() moves this process into new network and mount namespaces, with an empty /run. Processes that it starts
afterwards find this engine, and no other, as `docker` or `podman`. Ports that containers publish are on its own
loopback. There is no route to a registry, so a pull fails. Call it before any thread starts.

BUSYBOX  all of busybox in /bin; CMD is ["/bin/sh"]
NO_SHELL /bin/httpd, /bin/echo, /bin/env, /bin/sleep and /www/index.html; ENTRYPOINT is ["/bin/httpd", "-f"], and CMD is
         ["-p", "8080", "-h", "/www"]
"""

import ctypes
import io
import json
import os
import shutil
import subprocess
import tarfile
import tempfile
import unittest

from cluster import die_with_parent, wait_until

BUSYBOX, NO_SHELL = "localhost/busybox:test", "localhost/no-shell:test"
PROGRAM = "/bin/busybox"
CLONE_NEWNS, CLONE_NEWNET = 0x20000, 0x40000000
USERS = "root:x:0:0::/root:/bin/sh\nwww-data:x:33:33::/www:/bin/false\napp:x:1234:1234::/:/bin/false\n"
# Podman's default limits can be above the hard limits of a build machine.
PODMAN_SETTINGS = """[containers]
default_ulimits = ["nofile=1024:1024", "nproc=1024:1024"]
[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "none"
lock_type = "file"
[network]
network_backend = "cni"
network_config_dir = "/run/cni-networks"
"""
PODMAN_STORAGE = """[storage]
driver = "vfs"
runroot = "/run/containers/storage"
graphroot = "/run/containers/images"
"""
# Docker allows plain HTTP on loopback by itself.
PODMAN_REGISTRIES = """[[registry]]
location = "127.0.0.1"
insecure = true
"""
# Starts as official images of databases do: as root, which gives the data to another user and becomes that user.
DATABASE_ENTRYPOINT = """set -e
if [ "$(id -u)" = 0 ]; then
    find /srv/db ! -user app -exec chown app {} +
    chmod 700 /srv/db
    exec su -s /bin/sh app /etc/entrypoint
fi
cd /srv/db
[ "$(stat -c '%a %u' .)" = "700 1234" ]
[ -e starts ] || [ -z "$(ls -A)" ]
trap 'echo stopped >>starts; exit' INT
echo "started as $(id -u)" >>starts
cat starts
touch /tmp/ready
while :; do sleep 0.1; done
"""


def enter_namespaces() -> None:
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNS | CLONE_NEWNET):
        raise OSError(ctypes.get_errno(), "cannot create network and mount namespaces")
    subprocess.run(["mount", "--make-rprivate", "/"], check=True)
    for directory in ("/run", "/var/lib/cni", "/var/lib/containers", "/etc/docker"):
        os.makedirs(directory, exist_ok=True)
        subprocess.run(["mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", directory], check=True)
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)


def root_file_system(commands: list[str], files: dict[str, str]) -> bytes:
    """A tar archive in which each command is a link to busybox."""
    data = io.BytesIO()
    with tarfile.open(fileobj=data, mode="w") as tar:

        def add(name: str, content: bytes = b"", **fields: object) -> None:
            entry = tarfile.TarInfo(name)
            entry.size, entry.mode = len(content), 0o755
            for field, value in fields.items():
                setattr(entry, field, value)
            tar.addfile(entry, io.BytesIO(content))

        for directory in ("bin", "etc", "www"):
            add(directory, type=tarfile.DIRTYPE)
        add("tmp", type=tarfile.DIRTYPE, mode=0o1777)
        with open(PROGRAM, "rb") as f:
            add("bin/busybox", f.read())
        for command in set(commands) - {"busybox"}:
            add(f"bin/{command}", type=tarfile.SYMTYPE, linkname="busybox")
        for path, text in ({"etc/passwd": USERS, "www/index.html": "hello\n"} | files).items():
            add(path, text.encode(), mode=0o755 if path.startswith("bin/") else 0o644)
    return data.getvalue()


class Engine:
    def __init__(self, name: str) -> None:
        assert name in ("docker", "podman")
        self.name = name
        self.daemon: subprocess.Popen[bytes] | None = None

    def start(self, *daemon_options: str) -> "Engine":
        if os.geteuid() != 0:
            raise unittest.SkipTest("a private container engine needs root")
        for program in (PROGRAM, "runc", "dockerd" if self.name == "docker" else "podman"):
            assert shutil.which(program), f"{program} is not installed; run `make deps-test`"
        enter_namespaces()
        for name in [n for n in os.environ if n.startswith(("DOCKER_", "CONTAINER"))]:
            del os.environ[name]  # they could name another engine
        os.environ["DOCKER_CONFIG"] = "/run/docker-client"
        os.mkdir("/run/docker-client")
        with open("/run/docker-client/config.json", "w", encoding="utf-8") as f:
            f.write("{}")  # Podman reads it too, and cannot pull without it
        if self.name == "docker":
            self.start_docker(*daemon_options)
        else:
            self.configure_podman()
        self.add_image(BUSYBOX, cmd=["/bin/sh"])
        self.add_image(
            NO_SHELL,
            entrypoint=["/bin/httpd", "-f"],
            cmd=["-p", "8080", "-h", "/www"],
            commands=["httpd", "echo", "env", "sleep"],
        )
        return self

    def start_docker(self, *options: str) -> None:
        with tempfile.TemporaryFile() as log:
            self.daemon = subprocess.Popen(
                ["dockerd", "--data-root=/run/docker-data", "--storage-driver=vfs", *options],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                preexec_fn=die_with_parent,
            )

            def ready() -> bool:
                if self.daemon and self.daemon.poll() is not None:
                    log.seek(0)
                    raise RuntimeError(f"dockerd has exited:\n{log.read().decode()[-3000:]}")
                return subprocess.run(["docker", "version"], capture_output=True, check=False).returncode == 0

            wait_until(ready, 180, pause=0.3, what="dockerd answers")

    @staticmethod
    def configure_podman() -> None:
        for variable, text in (
            ("CONTAINERS_CONF", PODMAN_SETTINGS),
            ("CONTAINERS_STORAGE_CONF", PODMAN_STORAGE),
            ("CONTAINERS_REGISTRIES_CONF", PODMAN_REGISTRIES),
        ):
            os.environ[variable] = f"/run/{variable.lower()}"
            with open(os.environ[variable], "w", encoding="utf-8") as f:
                f.write(text)

    def run(self, *words: str, data: bytes | None = None) -> str:
        """The output of the engine's command line."""
        done = subprocess.run([self.name, *words], input=data, capture_output=True, timeout=180, check=False)
        assert done.returncode == 0, f"{self.name} {' '.join(words)}: {done.stderr.decode()}"
        return done.stdout.decode()

    def add_image(
        self,
        name: str,
        *,
        entrypoint: list[str] | None = None,
        cmd: list[str] | None = None,
        settings: tuple[str, ...] = (),
        files: dict[str, str] | None = None,
        commands: list[str] | None = None,
    ) -> str:
        """settings: lines of a Dockerfile, such as "USER 33". files: by a path such as "etc/motd"."""
        lines = ["ENV PATH=/bin", *settings]
        lines += [f"{key} {json.dumps(words)}" for key, words in (("ENTRYPOINT", entrypoint), ("CMD", cmd)) if words]
        commands = commands or subprocess.check_output([PROGRAM, "--list"], text=True).split()
        self.run(
            "import", *(f"--change={line}" for line in lines), "-", name, data=root_file_system(commands, files or {})
        )
        return name

    def add_database_image(self) -> str:
        """It keeps its starts and stops in /srv/db, prints them, and then creates /tmp/ready."""
        name, entrypoint = "localhost/database:test", ["/bin/sh", "/etc/entrypoint"]
        files = {"etc/entrypoint": DATABASE_ENTRYPOINT}
        if self.name == "podman":
            return self.add_image(name, entrypoint=entrypoint, files=files, settings=("STOPSIGNAL SIGINT",))

        # Docker takes a stop signal only from a container.
        self.add_image(name, entrypoint=entrypoint, files=files)
        container = self.run("create", "--stop-signal=SIGINT", name).strip()
        self.run("commit", container, name)
        self.run("rm", container)
        return name

    def containers(self) -> list[str]:
        """The ids of all containers, running or not."""
        return self.run("ps", "--all", "--quiet").split()

    def stop(self) -> None:
        try:
            if left := self.containers():
                self.run("rm", "--force", *left)
        finally:
            if self.daemon:
                self.daemon.terminate()
                self.daemon.wait(60)
