"""Runs aurora-volume on a directory, with a stand-in for the leader's relay."""
import http.server
import io
import os
import resource
import subprocess
import tempfile
import threading
import urllib.parse
from dataclasses import dataclass
from pathlib import Path
from typing import IO

BUILD = os.path.abspath(os.environ["BUILD"])
DEADLINE_S = 900


@dataclass
class Outcome:
    error: str = "it reported nothing"
    warning: str = ""
    files_sum: str = ""


@dataclass
class VolumeProgram:
    build: str = BUILD
    switches: tuple[str, ...] = ("VERIFY",)
    user: int | None = None
    heap_mb: int = 256

    def pack(self, directory: Path) -> tuple[bytes, Outcome]:
        archive = io.BytesIO()
        outcome = self.run(directory, archive)
        assert not outcome.error, outcome.error
        return archive.getvalue(), outcome

    def fill(self, directory: Path, archive: bytes, size_mb: int = 100) -> Outcome:
        directory.mkdir(exist_ok=True)
        return self.run(directory, io.BytesIO(archive), FILL_MB=str(size_mb))

    def run(self, directory: Path, archive: IO[bytes], **settings: str) -> Outcome:
        outcome = Outcome()

        class Relay(http.server.BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                query = dict(urllib.parse.parse_qsl(self.path))
                body, piece, status = self.rfile.read(int(self.headers["Content-Length"])), b"", 200
                if query["action"] == "put":
                    archive.write(body)
                elif query["action"] == "get":
                    piece = archive.read(999_999)
                    status = 200 if piece else 204
                elif query["action"] == "done":
                    outcome.error, outcome.warning, outcome.files_sum = "", body.decode(), query["files"]
                elif query["action"] == "fail":
                    outcome.error = body.decode()
                self.send_response_only(status)
                self.end_headers()
                self.wfile.write(piece)

        program = Path(self.build, "aurora-volume")
        # AddressSanitizer reserves terabytes.
        heap = resource.RLIM_INFINITY if b"__asan_init" in program.read_bytes() else self.heap_mb << 20
        with http.server.HTTPServer(("127.0.0.1", 0), Relay) as relay, tempfile.TemporaryDirectory() as sandbox:
            threading.Thread(target=relay.serve_forever, args=(0.01,), daemon=True).start()
            settings |= dict.fromkeys((*self.switches, "TICKET"), "1")
            settings["URL"] = f"http://127.0.0.1:{relay.server_port}/?id=1"
            env = os.environ | {f"AURORA_TRANSFER_{name}": value for name, value in settings.items()}
            subprocess.run(["prlimit", f"--data={heap}", program, directory], env=env, cwd=sandbox, user=self.user,
                           group=self.user, timeout=DEADLINE_S, check=False)
            relay.shutdown()
        return outcome
