"""Bundles the web UI: admin/ui/ becomes a flat folder of files whose names contain their hash.

Usage: bundle.py FOLDER. Needs esbuild, React and jsdiff from Debian's packages, and no network.
"""
import os
import re
import shutil
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
MODULES = os.environ.get("NODE_MODULES", "/usr/share/nodejs")  # the default is where Debian keeps React


def build(out, entry, defines=()):
    """Bundles one entry point. Returns {"app.js": "/assets/app-HASH.js"} for the files that it became."""
    before = set(os.listdir(out))
    subprocess.run(["esbuild", os.path.join(HERE, entry), "--bundle", "--minify", "--format=iife", "--target=es2020",
                    "--jsx=automatic", "--charset=utf8", "--legal-comments=eof", "--log-level=warning",
                    "--entry-names=[name]-[hash]", f"--outdir={out}", '--define:process.env.NODE_ENV="production"',
                    *[f'--define:{name}="{value}"' for name, value in defines]],
                   check=True, env=dict(os.environ, NODE_PATH=MODULES))
    return {re.sub(r"-\w+\.", ".", name): f"/assets/{name}" for name in set(os.listdir(out)) - before}


def main(out):
    shutil.rmtree(out, ignore_errors=True)
    os.makedirs(out)
    worker = build(out, "worker.js")
    files = build(out, "app.jsx", [("WORKER_URL", worker["worker.js"])])
    with open(os.path.join(HERE, "index.html"), encoding="utf-8") as f:
        page = re.sub(r"@([\w.]+)@", lambda m: files[m[1]], f.read())
    with open(os.path.join(out, "index.html"), "w", encoding="utf-8") as f:
        f.write(page)


if __name__ == "__main__":
    main(sys.argv[1])
