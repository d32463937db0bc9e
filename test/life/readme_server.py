"""The README's server: a new Debian with the packages, closed environments and off-site backups."""
import re
import shlex
import subprocess
import tempfile
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

import offsite
from debian_image import debian
from machines import Machines
from official_images import add_postgres
from one_server import OUTSIDE, RESTIC_ENV, RESTIC_PASSWORD, SERVER, ServerTest
from outside import REGISTRY_PORT, Queue, Repository, SlowRegistry, join_network
from production import Docker, feed, put
from registry import Registry
from shop import DATABASE_DOCKERFILE, DATABASE_IMAGE, IMAGE_WITH_USER, SERVER_MB, SLOW_DUMP, USER_DOCKERFILE

COMMAND_S = 900
# The registry is at localhost for Docker, which then needs no certificate.
REGISTRY_UNITS = {
    "registry.socket": f"[Socket]\nListenStream=127.0.0.1:{REGISTRY_PORT}\n[Install]\nWantedBy=sockets.target\n",
    "registry.service": f"[Service]\nExecStart=/lib/systemd/systemd-socket-proxyd {OUTSIDE}:{REGISTRY_PORT}\n"}


class Server(ServerTest):
    def set_up(self, packages: Path) -> None:
        machines = self.enterContext(Machines())
        self.outside = machines.add("outside", OUTSIDE)
        self.server = machines.add("server", SERVER, debian())
        self.mark = self.server.group
        # A machine ends with the thread that has started it, so this one outlasts each reboot.
        self.power_switch = ThreadPoolExecutor(1)

        join_network(self.outside)
        directory = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="aurora-life-")))
        self.registry = SlowRegistry(self.enterContext(Registry(directory, private=False)))
        self.queue, self.repository = Queue(), Repository()

        # The empty repository has a weak key, with which restic starts quickly.
        feed(self.outside, "mkdir /srv/restic && tar -C /srv/restic -xz config keys", offsite.FORMAT_1.read_bytes())
        self.serve_restic()
        self.save("restic.env", RESTIC_ENV.replace(RESTIC_PASSWORD, shlex.quote(offsite.PASSWORD)))
        for name, text in REGISTRY_UNITS.items():
            put(self.server, f"/etc/systemd/system/{name}", text)
        self.server.run("systemctl enable --now registry.socket")

        self.server.run(f"cp /host{packages}/aurora-*.deb ~ops; rm -f ~ops/*-dbgsym_*")
        self.type("sudo apt install -y ./aurora-*.deb")
        flags = f'LOCAL_FLAGS="--agent-resources=cpus:8;mem:{SERVER_MB};disk:20000;ports:[31000-32000]"'
        self.server.run(f"echo '{flags}' >>/etc/default/aurora-local")
        self.type("sudo aurora-setup init --offsite restic.env")

        add_postgres(Docker(self.server), "localhost/postgres:plain")
        self.server.run("mkdir /srv/postgres")
        put(self.server, "/srv/postgres/dump", SLOW_DUMP)
        for image, dockerfile in (DATABASE_IMAGE, DATABASE_DOCKERFILE), (IMAGE_WITH_USER, USER_DOCKERFILE):
            put(self.server, "/srv/postgres/Dockerfile", dockerfile)
            self.server.run(f"docker build -q -t {image} /srv/postgres")

    def command(self, line: str) -> subprocess.CompletedProcess[str]:
        """As ops. Its status is 124 if it has not ended in time."""
        script = shlex.quote(f"cd; {line}")
        return self.server.run(f"runuser -u ops -- timeout {COMMAND_S} bash -c {script}", check=False)

    def cut_the_power(self) -> None:
        self.power_switch.submit(self.server.reboot).result()

    def containers(self, environment: str) -> dict[str, list[int]]:
        """By job, the code of each container that has a process, according to the kernel. The database's is 0."""
        variable = re.compile(rf"\0WALK={self.mark}/{environment}/(\w+)\0")
        found: dict[str, dict[Path, int]] = defaultdict(dict)
        for process in Path("/proc").glob("[0-9]*"):
            with suppress(OSError):  # it has exited
                if job := variable.search("\0" + (process / "environ").read_text(errors="replace")):
                    edition = "CODE=0" if job[1] == "db" else (process / "root/edition").read_text()
                    found[job[1]][(process / "ns/pid").readlink()] = int(edition.split()[0].removeprefix("CODE="))
        return {job: sorted(codes.values()) for job, codes in found.items()}
