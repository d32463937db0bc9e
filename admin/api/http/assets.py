#!/usr/bin/env python3
"""Writes the files of a folder as the table of admin/api/http/assets.h: assets.py FOLDER > assets.c. Without the folder,
the table is empty."""
import gzip
import hashlib
import os
import sys

TYPES = {
    ".css": "text/css;charset=utf-8",
    ".html": "text/html",
    ".ico": "image/x-icon",
    ".js": "text/javascript;charset=utf-8",
    ".json": "application/json",
    ".png": "image/png",
    ".svg": "image/svg+xml",
    ".webmanifest": "application/manifest+json",
    ".woff2": "font/woff2",
}
BYTES_PER_LINE = 60


def literal(data):
    for at in range(0, len(data), BYTES_PER_LINE):
        yield '    "%s"' % "".join("\\%03o" % byte for byte in data[at : at + BYTES_PER_LINE])


def row(name, data):
    packed = gzip.compress(data, 9, mtime=0)
    etag = hashlib.sha256(data).hexdigest()[:16]
    yield '  { "%s", "%s", "\\"%s\\"",' % (name, TYPES[os.path.splitext(name)[1]], etag)
    yield from literal(packed)
    yield "    , %d, %d }," % (len(packed), len(data))


def main():
    folder = sys.argv[1]
    names = sorted(os.listdir(folder)) if os.path.isdir(folder) else []
    print('#include "admin/api/http/assets.h"')
    print("const struct asset assets[] = {")
    for name in names:
        with open(os.path.join(folder, name), "rb") as f:
            print("\n".join(row(name, f.read())))
    print("  { 0 }\n};\nconst uint32_t n_assets = %d;" % len(names))


main()
