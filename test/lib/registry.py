"""Debian's docker-registry on loopback, with images of busybox. Start it in the namespaces of an Engine."""

import base64
import gzip
import hashlib
import http.client
import http.server
import json
import subprocess
import threading
import urllib.request
from pathlib import Path

from cluster import Process, free_port, wait_until
from engines import PROGRAM, root_file_system

USER, PASSWORD = "puller", "registry-barley"
HTPASSWD = "puller:$2b$04$oisHVfXNta0Kc7QnL3.JyeFFldgbhWq4GX3TysNq5E8KFNy6Wy55m"
AUTH = base64.b64encode(f"{USER}:{PASSWORD}".encode()).decode()
GZIP_MAGIC = b"\x1f\x8b"
# The media types of a manifest, a config, a layer, and a list of manifests.
FORMATS = {
    "docker": (
        "application/vnd.docker.distribution.manifest.v2+json",
        "application/vnd.docker.container.image.v1+json",
        "application/vnd.docker.image.rootfs.diff.tar.gzip",
        "application/vnd.docker.distribution.manifest.list.v2+json",
    ),
    "oci": (
        "application/vnd.oci.image.manifest.v1+json",
        "application/vnd.oci.image.config.v1+json",
        "application/vnd.oci.image.layer.v1.tar+gzip",
        "application/vnd.oci.image.index.v1+json",
    ),
}


def digest(content: bytes) -> str:
    return "sha256:" + hashlib.sha256(content).hexdigest()


class Registry:
    def __init__(self, directory: Path, *, private: bool) -> None:
        self.address = f"127.0.0.1:{free_port()}"
        self.directory = directory / f"registry-{self.address.partition(':')[2]}"
        self.directory.mkdir()
        settings: dict[str, object] = {
            "version": "0.1",
            "storage": {"filesystem": {"rootdirectory": str(self.directory / "content")}},
            "http": {"addr": self.address},
        }
        if private:
            (self.directory / "htpasswd").write_text(HTPASSWD + "\n")
            settings["auth"] = {"htpasswd": {"realm": "test", "path": str(self.directory / "htpasswd")}}
        (self.directory / "config.yml").write_text(json.dumps(settings))
        argv = ["docker-registry", "serve", str(self.directory / "config.yml")]
        self.process = Process("registry", argv, str(self.directory))

    def __enter__(self) -> "Registry":
        self.process.spawn()
        wait_until(lambda: self.request("GET", "/v2/") is not None, 60, what="the registry responds")
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill9()

    def login(self, auth: str = AUTH) -> str:
        """A Docker config.json."""
        return json.dumps({"auths": {self.address: {"auth": auth}}}, indent=2)

    def request(self, method: str, url: str, body: bytes | None = None, kind: str = "application/octet-stream") -> str:
        """Returns the header Location."""
        url = url if "://" in url else f"http://{self.address}{url}"
        headers = {"Authorization": f"Basic {AUTH}", "Content-Type": kind}
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with direct.open(urllib.request.Request(url, body, headers, method=method), timeout=60) as response:
            return str(response.headers.get("Location", ""))

    def add_blob(self, name: str, content: bytes, kind: str) -> dict[str, object]:
        upload = self.request("POST", f"/v2/{name}/blobs/uploads/", b"")
        self.request("PUT", f"{upload}&digest={digest(content)}", content)
        return {"mediaType": kind, "size": len(content), "digest": digest(content)}

    def push(self, name: str, text: str, form: str = "docker", *, as_list: bool = False, zstd: bool = False) -> str:
        """Makes NAME:latest an image whose /etc/edition has the text, and returns its whole name."""
        manifest_type, config_type, layer_type, list_type = FORMATS[form]
        commands = subprocess.check_output([PROGRAM, "--list"], text=True).split()
        layer = root_file_system(commands, {"etc/edition": text})
        platform = {"os": "linux", "architecture": subprocess.getoutput("dpkg --print-architecture")}
        config = {
            **platform,
            "config": {"Env": ["PATH=/bin"], "Cmd": ["cat", "/etc/edition"]},
            "rootfs": {"type": "layers", "diff_ids": [digest(layer)]},
            "history": [{"created_by": "test"}],
        }
        packed = gzip.compress(layer, 1)
        if zstd:
            packed = subprocess.check_output(["zstd", "-1"], input=layer)
            layer_type = layer_type.replace("gzip", "zstd")
        manifest = {
            "schemaVersion": 2,
            "mediaType": manifest_type,
            "config": self.add_blob(name, json.dumps(config).encode(), config_type),
            "layers": [self.add_blob(name, packed, layer_type)],
        }
        body = json.dumps(manifest).encode()
        self.request("PUT", f"/v2/{name}/manifests/{digest(body) if as_list else 'latest'}", body, manifest_type)
        if as_list:
            entry = {"mediaType": manifest_type, "size": len(body), "digest": digest(body), "platform": platform}
            index = {"schemaVersion": 2, "mediaType": list_type, "manifests": [entry]}
            self.request("PUT", f"/v2/{name}/manifests/latest", json.dumps(index).encode(), list_type)
        return f"{self.address}/{name}:latest"


class Valve(http.server.ThreadingHTTPServer):
    """Stands before a public registry. While it is shut, no layer passes."""

    daemon_threads = True

    def __init__(self, registry: Registry) -> None:
        self.registry, self.is_open, self.is_awaited = registry, threading.Event(), threading.Event()
        self.is_open.set()
        valve = self

        class Handler(http.server.BaseHTTPRequestHandler):
            default_request_version = "HTTP/1.0"  # Docker tries TLS first, and must get a status line

            def do_GET(self) -> None:
                inner = http.client.HTTPConnection(registry.address)
                accepted = ", ".join(self.headers.get_all("Accept", []))
                inner.request(self.command, self.path, headers={"Accept": accepted})
                response = inner.getresponse()
                body = response.read()
                inner.close()
                self.send_response_only(response.status)
                for name, value in response.getheaders():
                    self.send_header(name, value)
                self.end_headers()
                if body.startswith(GZIP_MAGIC) and not valve.is_open.is_set():
                    valve.is_awaited.set()
                    valve.is_open.wait()
                self.wfile.write(body)

            def do_HEAD(self) -> None:
                self.do_GET()

            def log_message(self, *_: object) -> None:
                pass

        super().__init__(("127.0.0.1", 0), Handler)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def __exit__(self, *_: object) -> None:
        self.is_open.set()
        self.shutdown()
        self.server_close()

    def push(self, name: str, text: str) -> str:
        return self.registry.push(name, text).replace(self.registry.address, f"127.0.0.1:{self.server_port}")
