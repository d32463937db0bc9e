"""The checks of `make tidy`, apart from clang-format: each header compiles alone, clang-tidy finds nothing, no file contains a banned
word, and comments and documents avoid phrases that are hard to read."""
import concurrent.futures
import glob
import json
import os
import re
import subprocess
import sys
from pathlib import Path

from lint.lint import BASELINE, findings_of, header_filter, new_files, passed_by_clang_tidy

MODULES = ["core", "net", "log", "zk", "mesos", "admin"]
FLAGS = [*sys.argv[1:], "-std=gnu11"]
# The one home directory that may be named is a mount of the image timescaledb-ha.
BANNED = re.compile(r"TO" r"DO|FIX" r"ME|(?<!X)XX" r"X\b|/home/(?!postgres/pgdata)|/ro" r"ot/|-Wno-|NO" r"LINT")
# Phrases that readers stumble over, and what to write instead. Only those that are wrong wherever they appear.
PHRASES = [(re.compile(pattern, re.I), better) for pattern, better in [
    (r"\brooms\b", "modules"),
    (r"\bbut for\b", "except"),
    (r"\b(?:is|are|was|were) to be\b", "must be, will be"),
    (r"\bgives back\b", "returns"),
    (r"\bhow often it is\b", "a sentence with a subject"),
    (r"\bat the latest behind\b|\bcomes behind\b|\bbehind the end\b", "after"),
]]
PROSE = (".c", ".h", ".py", ".md", ".def", "Makefile")

bad = []
HEADERS = sorted(p for m in MODULES for p in glob.glob(f"{m}/**/*.h", recursive=True))


def compile_alone(h):
    """It makes an object and its dependencies, because ccache remembers nothing else."""
    source = Path("build/lint/headers", h).with_suffix(".c")
    source.parent.mkdir(parents=True, exist_ok=True)
    source.write_text(f'#include "{h}"\n', encoding="utf-8")
    p = subprocess.run(["cc", *FLAGS, "-Wall", "-Wextra", "-Werror", "-MMD", "-c", source, "-o", source.with_suffix(".o")],
                       capture_output=True, text=True)
    return f"{h} does not compile alone:\n{p.stderr}" if p.returncode else ""


with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
    bad += filter(None, pool.map(compile_alone, HEADERS))

tracked = subprocess.run(["git", "ls-files", "-co", "--exclude-standard"], capture_output=True, text=True).stdout.split("\n")
for f in filter(None, tracked):
    if f in ("test/tidy.py", "LICENSE") or not os.path.isfile(f):
        continue
    try:
        text = open(f, encoding="utf-8").read()
    except UnicodeDecodeError:
        continue
    for n, line in enumerate(text.split("\n"), 1):
        if BANNED.search(line):
            bad.append(f"{f}:{n}: banned word: {line.strip()}")
        if len(line) > 120 and f.endswith((".c", ".h")):
            bad.append(f"{f}:{n}: longer than 120 columns")
    for phrase, better in PHRASES if f.endswith(PROSE) else []:
        for m in phrase.finditer(re.sub(r"\n[ \t]*(?:\*|#)?[ \t]*", " ", text)):
            bad.append(f"{f}: \"{m[0]}\" is hard to read; better: {better}")


def tidy(source):
    return findings_of(["clang-tidy", "--quiet", header_filter(), "-p", ".", source])


sources = [e["file"] for e in json.load(open("compile_commands.json")) if not e["file"].startswith("test/")]
# `make lint` runs the same checks, and more, on the new files.
if os.environ.get("WITH_LINT"):
    sources = sorted(set(sources) - set(new_files(BASELINE)))
if os.environ.get("SKIP_UNCHANGED"):
    sources = sorted(set(sources) - passed_by_clang_tidy())
with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
    bad += [out for out in pool.map(tidy, sources) if out]
print("\n".join(bad), file=sys.stderr)
sys.exit(1 if bad else 0)
