"""Certificates as docs/security.md makes them."""
import os
import subprocess


def openssl(*args):
    subprocess.run(["openssl", *args], check=True, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)


class Authority:
    """An authority with its files in a folder: `cert` is what clients trust."""

    def __init__(self, folder, name="ca", key="ec"):
        self.folder = folder
        self.new_key = {"ec": ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256"], "rsa": ["-newkey", "rsa:2048"]}[key]
        self.cert, self.key = self.path(name, "pem"), self.path(name, "key")
        openssl("req", "-x509", *self.new_key, "-nodes", "-days", "3650", "-subj", f"/CN={name}", "-keyout", self.key, "-out", self.cert)

    def path(self, name, ending):
        return os.path.join(self.folder, f"{name}.{ending}")

    def issue(self, name, names="DNS:localhost,IP:127.0.0.1", stem=None, days=365):
        """Writes name.pem and name.key, or those of the stem, in place of old ones, and returns their paths."""
        request, cert, key = (self.path(stem or name, e) for e in ("csr", "pem", "key"))
        openssl("req", *self.new_key, "-nodes", "-subj", f"/CN={name}", "-addext", f"subjectAltName={names}", "-keyout", key, "-out", request)
        openssl("x509", "-req", "-in", request, "-CA", self.cert, "-CAkey", self.key, "-CAcreateserial", "-days", str(days),
                "-copy_extensions", "copy", "-out", cert)
        return cert, key
