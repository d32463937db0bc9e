"""What a server of a release has stored: settings, log, checkpoint, data, the states of the edge and of addresses, and
its off-site copy with a dump. That of 0.7.0 has neither addresses nor a dump.

To record a release in test/data/releases/COMMIT-server.tar.xz, as root, before the packaging changes again:

    BUILD=build/releases/COMMIT/build python3 test/lib/stored_server.py COMMIT

The archive has the machine's files in "machine.tar", the directory "repository", and "expected.json". Its keys and
passwords were made for it, and protect nothing else.
"""
import json
import subprocess
import sys
import tempfile
from pathlib import Path

import offsite
from plain_server import PlainServer
from restored_shop import eventually, put, serve_repository
from tree import ROOT

APPLICATION, HOST, PORT = "www-data/production/notes", "notes.example.com", 8000
STORED = "etc/aurora* etc/default/aurora* var/lib/aurora* root/.aurora"
SERVER = f"""import http.server, socketserver
socketserver.TCPServer.allow_reuse_address = True
socketserver.TCPServer(("", {PORT}), http.server.SimpleHTTPRequestHandler).serve_forever()
"""
JOB = {"job": "www-data/production/web", "command": "exec /usr/bin/python3 web.py", "cpus": 0.25,
       "ports": {"http": {"host": PORT}}, "routes": [HOST], "storage": {"uploads": "up"}, "update": {"watch": "1s"},
       "data": {"size": "10 MB", "backup": {"cron": "0 3 29 2 *", "while": "running"}},
       "files": {"web.py": {"text": SERVER}, "secret": {"template": True, "text": "%secret:word%"}}}
DUMP = {"save": "tr a-z A-Z <data/rows", "load": "tr A-Z a-z >data/rows"}
LEDGER = {"job": "www-data/production/ledger", "command": "exec sleep infinity", "cpus": 0.1, "update": {"watch": "1s"},
          "data": {"size": "10 MB", "backup": {"cron": "0 3 29 2 *", "dump": DUMP}}}
IN_LEDGER = "aurora task exec www-data/production/ledger/0 --"


def archive_of(commit: str) -> Path:
    return Path(ROOT, f"test/data/releases/{commit}-server.tar.xz")


def visit(server: PlainServer, path: str) -> str:
    """Asks through the edge. The certificate may have expired since the recording."""
    return eventually(server, f"curl -sSf --insecure --resolve {HOST}:443:127.0.0.1 https://{HOST}/{path}")


def served_certificate(server: PlainServer) -> str:
    return eventually(server, f"openssl s_client -connect 127.0.0.1:443 -servername {HOST} 2>/dev/null | openssl x509")


def contents(server: PlainServer, token: str) -> dict[str, str]:
    """What must survive. The token and the operator's login must still work for it."""
    with_token = f"HOME=/nonexistent AURORA_TOKEN={token} AURORA_URL=https://{server.name}:8443 aurora"
    jobs = eventually(server, f"{with_token} job list www-data 2>/dev/null | sed s,^[^/]*/www-data,,")
    return {**{path: visit(server, path) for path in ("data/note", "up/note", "secret")},
            **({"rows": eventually(server, f"{IN_LEDGER} cat data/rows")} if "ledger" in jobs else {}),
            "jobs": jobs,
            "release": eventually(server, f"aurora app status {APPLICATION} | grep -io 'release 1' | head -1"),
            "ca": eventually(server, "aurora route ca")}


def job_addresses(server: PlainServer) -> str:
    """Those that the kernel knows."""
    return eventually(server, r"nft list ruleset 2>/dev/null | grep -oE '198\.19\.[0-9]+\.[1-9][0-9]*' | sort -u")


def fill(server: PlainServer) -> dict[str, object]:
    """Returns what later releases must find."""
    serve_repository(server, "/mnt/repository")
    put(server, "/srv/notes.json", json.dumps({"application": APPLICATION, "jobs": [JOB, LEDGER]}))
    server.run(f"""set -e
        aurora-setup init --offsite /srv/restic.env
        aurora secret set www-data/word <<<'of a secret'
        aurora job run /srv/notes.json
        aurora task exec www-data/production/web/0 -- \\
            sh -c 'echo of a volume >data/note; echo of a directory >up/note'
        {IN_LEDGER} sh -c 'echo of a dump >data/rows'
        """)
    token = server.run("aurora token create --read '*' --expires never reader 2>/dev/null").stdout.strip()
    expected = {"token": token, "contents": contents(server, token), "certificate": served_certificate(server),
                "addresses": job_addresses(server)}
    server.run("aurora_admin offsite_backup_now")
    return expected


def record(commit: str) -> None:
    with tempfile.TemporaryDirectory() as directory:
        # An empty repository with a weak key, with which restic starts quickly.
        repository = Path(directory, "repository")
        repository.mkdir()
        subprocess.run(["tar", "-C", repository, "-xf", offsite.FORMAT_1, "config", "keys"], check=True)

        server = PlainServer("stored", Path(directory))
        try:
            Path(directory, "expected.json").write_text(json.dumps(fill(server)))
            # Freeze the writers, so that the files are those that a power failure leaves.
            server.run(f"kill -STOP $(cat /run/units/*.pid) && cd / && tar --sparse -cf /mnt/machine.tar {STORED}")
        finally:
            server.close()
        subprocess.run(["tar", "-cJf", archive_of(commit), "-C", directory, "."], check=True)


if __name__ == "__main__":
    record(sys.argv[1])
