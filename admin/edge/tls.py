"""The certificates that HAProxy serves. Only those that it has accepted are kept on disk for its next start."""
import hashlib
import logging
import re
import ssl
from pathlib import Path

from .config import ACME_MAP, CERTIFICATE_LIST
from .files import replace_file
from .haproxy import HAProxy, HAProxyError
from .state import HOST, checked

DIRECTORY = Path("certificates")
MAX_PEM_BYTES = 15000  # a command must fit into HAProxy's buffer
PEM_BLOCK = re.compile(r"-----BEGIN ([A-Z ]+)-----([A-Za-z0-9+/=\s]+)-----END \1-----", re.ASCII)
THUMBPRINT = re.compile(r"[A-Za-z0-9_-]{1,100}")


def path_of(host: str) -> Path:
    """A host may be too long for the name of a file, so the file's first line has it."""
    return DIRECTORY / f"{host.lstrip('*.')[:100]}-{hashlib.sha256(host.encode()).hexdigest()[:32]}.pem"


def only_blocks(pem: str) -> str:
    """An empty line would end the command that carries the text, and what follows would be another command."""
    return "".join("\n".join([f"-----BEGIN {kind}-----", *body.split(), f"-----END {kind}-----\n"])
                   for kind, body in PEM_BLOCK.findall(pem))


def checked_pem(text: str) -> str:
    pem = only_blocks(text)
    if "PRIVATE KEY-----" not in pem or "CERTIFICATE-----" not in pem or len(pem) > MAX_PEM_BYTES:
        raise ValueError(f"it must be a certificate and its key, of at most {MAX_PEM_BYTES} bytes")
    return pem


class Tls:
    def __init__(self, haproxy: HAProxy) -> None:
        self.haproxy = haproxy
        self.served: dict[str, str] = {}
        self.unsaved: set[str] = set()
        self.untried: list[Path] = []  # written before HAProxy's first start
        DIRECTORY.mkdir(exist_ok=True)
        Path(ACME_MAP).touch()

    def write_list(self) -> dict[str, str]:
        """Returns what a new worker will serve. Each certificate is bound to its host, whatever else it names."""
        stored = {}
        for path in sorted(DIRECTORY.glob("*.pem")):
            host, _, pem = path.read_text(encoding="ascii", errors="replace").partition("\n")
            if HOST.fullmatch(host) and path == path_of(host):
                stored[host] = pem
        replace_file(Path(CERTIFICATE_LIST), "".join(f"{path_of(host)} {host}\n" for host in stored), durable=False)
        return stored

    def put_before_start(self, host: str, text: str) -> None:
        """Raises OSError or ValueError. A certificate that HAProxy has accepted earlier stays."""
        path = path_of(checked(HOST, host))
        if not path.exists():
            replace_file(path, f"{host}\n{checked_pem(text)}")
            self.untried.append(path)

    def drop_damaged(self) -> bool:
        """One file that OpenSSL cannot load would keep HAProxy from starting. Returns whether there may have been one.
        The untried ones all go, since HAProxy may be stricter than this check."""
        has_dropped = bool(self.untried)
        while self.untried:
            self.untried.pop().unlink(missing_ok=True)
        for path in DIRECTORY.glob("*.pem"):
            try:
                ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(path, password="")
            except ssl.SSLError as e:
                logging.error("setting %s aside: %s", path, e)
                path.replace(path.with_suffix(".damaged"))
                has_dropped = True
        return has_dropped

    def expect(self, command: str, success: str) -> None:
        response = self.haproxy.ask(command)
        if not re.search(success, response):
            raise HAProxyError(" ".join(response.split()))

    def load(self, host: str, pem: str) -> None:
        path, is_new = path_of(host), host not in self.served
        try:
            if is_new:
                self.haproxy.ask(f"new ssl cert {path}")
            self.expect(f"set ssl cert {path} <<\n{pem}", "^Transaction (created|updated)")
            self.expect(f"commit ssl cert {path}", "Success!")
            if is_new:
                self.expect(f"add ssl crt-list {CERTIFICATE_LIST} <<\n{path} {host}\n", "Success!")
        except HAProxyError:
            # An open transaction would block every other host.
            self.haproxy.ask(f"abort ssl cert {path}")
            if is_new:
                self.haproxy.ask(f"del ssl cert {path}")
            raise

    def put(self, host: str, text: str) -> None:
        """Raises OSError or ValueError. A host whose certificate is rejected keeps its last one."""
        pem = checked_pem(text)
        if self.served.get(checked(HOST, host)) != pem:
            self.load(host, pem)
            self.served[host] = pem
            self.unsaved.add(host)
        if host in self.unsaved:
            replace_file(path_of(host), f"{host}\n{pem}")
            self.unsaved.remove(host)

    def remove(self, host: str) -> None:
        path = path_of(host)
        self.haproxy.ask(f"del ssl crt-list {CERTIFICATE_LIST} {path};del ssl cert {path}")
        path.unlink(missing_ok=True)
        self.served.pop(host, None)
        self.unsaved.discard(host)

    def set_thumbprint(self, thumbprint: str) -> None:
        """Without one, challenges are requests like any other."""
        entry = f"thumbprint {checked(THUMBPRINT, thumbprint)}" if thumbprint else ""
        if Path(ACME_MAP).read_bytes().strip() == entry.encode():
            return
        self.haproxy.change([f"clear map {ACME_MAP}", *([f"add map {ACME_MAP} {entry}"] if entry else [])])
        replace_file(Path(ACME_MAP), entry + "\n")
