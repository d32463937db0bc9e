"""The edge's token, and the CA by which it knows the schedulers."""
import hashlib
import re
import socket
import ssl
from pathlib import Path
from typing import Any

from .text import decode

TOKEN = re.compile(r"aurora_[0-9a-f]{64}_(?P<ca>[0-9a-f]{64})?_[!-~]+")


def read_token(path: Path) -> re.Match[str]:
    """No message quotes the file."""
    with open(path, "rb") as f:
        content = f.read(4096)
    try:
        token = TOKEN.fullmatch(decode(content).strip())
    except ValueError as e:
        raise OSError(f"cannot read {path}: {e}") from None
    if not token:
        raise OSError(f"{path} must contain only the value that 'aurora token create --edge' has printed")
    return token


def fetch_ca(host: str, port: int, fingerprint: str, timeout: float) -> str | None:
    """The certificate with this fingerprint among those that the server shows. Nothing is sent to it."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    with socket.create_connection((host, port), timeout) as tcp, context.wrap_socket(tcp, server_hostname=host) as s:
        connection: Any = s  # the chain has a public method only since Python 3.13
        chain = [str(certificate.public_bytes()) for certificate in connection._sslobj.get_unverified_chain()]
    return {hashlib.sha256(ssl.PEM_cert_to_DER_cert(pem)).hexdigest(): pem for pem in chain}.get(fingerprint)


class Login:
    """Reads the token for each call, so that a new one needs no restart."""

    def __init__(self, token_file: Path | None, ca_file: Path | None) -> None:
        self.token_file, self.ca_file = token_file, ca_file
        self.contexts: dict[str | None, ssl.SSLContext] = {}  # by the fingerprint of the CA

    def headers(self) -> dict[str, str]:
        return {"Authorization": f"Bearer {read_token(self.token_file)[0]}"} if self.token_file else {}

    def context(self, host: str, port: int, timeout: float) -> ssl.SSLContext:
        """Trusts --ca-file, or else the CA of the token, or else those of the system."""
        # The file is read for each connection, so it may follow a rotation of the CA.
        if self.ca_file:
            return trusting(cafile=self.ca_file)

        fingerprint = read_token(self.token_file)["ca"] if self.token_file else None
        if fingerprint and fingerprint not in self.contexts and (ca := fetch_ca(host, port, fingerprint, timeout)):
            self.contexts[fingerprint] = trusting(cadata=ca)
        if fingerprint in self.contexts:
            return self.contexts[fingerprint]

        if None not in self.contexts:
            self.contexts[None] = trusting()
        return self.contexts[None]


def trusting(cafile: Path | None = None, cadata: str | None = None) -> ssl.SSLContext:
    """Verifies as the command line does, whatever the defaults of this Python are."""
    context = ssl.create_default_context(cafile=cafile, cadata=cadata)
    context.verify_flags = ssl.VERIFY_X509_TRUSTED_FIRST | ssl.VERIFY_X509_PARTIAL_CHAIN
    return context
