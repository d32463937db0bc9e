"""A restic repository on loopback, for the tests of off-site backups."""
import json
import os
import shutil
import socket
import subprocess
from pathlib import Path

from cluster import Process, free_port

# It has a volume and a directory as 0.7.0 writes them, and a dummy of the state. A weak key lets restic start quickly.
FORMAT_1 = Path(__file__).parents[1] / "data/offsite/format-1.tar.gz"
PASSWORD, LOGIN = "pa$$ word#1", "hidden-login"


class Repository(Process):
    def __init__(self, directory):
        self.port, self.files, self.file = free_port(), Path(directory, "repository"), Path(directory, "restic.env")
        self.files.mkdir()
        super().__init__("rclone", ["rclone", "serve", "restic", "--config=", "--cache-objects=false", "--user=aurora",
                                    f"--pass={LOGIN}", f"--addr=127.0.0.1:{self.port}", str(self.files)], directory)
        self.variables = {"RESTIC_REPOSITORY": f"rest:http://aurora:{LOGIN}@127.0.0.1:{self.port}/",
                          "RESTIC_PASSWORD": PASSWORD}
        self.write_file()

    def write_file(self, **changes):
        draft = self.file.with_suffix(".new")
        draft.write_text("".join(f"{name}='{value}'\n" for name, value in (self.variables | changes).items()))
        draft.replace(self.file)

    def fill(self):
        shutil.unpack_archive(FORMAT_1, self.files)

    def start(self):
        def listens():
            with socket.socket() as s:
                return s.connect_ex(("127.0.0.1", self.port)) == 0

        self.spawn()
        self.wait_ready(listens)

    def restic(self, *words, **options):
        return subprocess.run(["restic", "--no-cache", *words], env=os.environ | self.variables, check=True,
                              stdout=subprocess.PIPE, **options).stdout

    def copies(self, item):
        return json.loads(self.restic("snapshots", "--no-lock", "--json", "--tag", f"aurora=1,item={item}"))
