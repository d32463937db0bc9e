"""Evaluates a .aurora file for the command-line client (../evaluate.c), which validates and converts the jobs.

The argument is a file descriptor. It holds the request as JSON, and the response is appended to it.
"""

import base64
import importlib.util
import json
import os
import sys
import traceback
import warnings
from pathlib import Path
from typing import Any

import aurora_python2

STATUS_CONFIG = 3
KEY_FIELDS = ("cluster", "role", "environment", "name")
ALIASES = {"mesos.role": "{{role}}", "mesos.cluster": "{{cluster}}", "thermos.user": "{{role}}"}


class Program:
    """A job file and the files that it includes. They share one namespace."""

    def __init__(self, names: dict[str, Any]) -> None:
        self.names = {**aurora_python2.BUILTINS, **names, "include": self.include}
        self.stack: list[str] = []
        self.paths: set[str] = set()

    def run(self, path: str, source: bytes) -> None:
        self.paths.add(path)
        self.stack.append(path)
        try:
            exec(aurora_python2.compile_file(source, path), self.names)
        finally:
            self.stack.pop()

    def include(self, name: str) -> None:
        """Runs another file, whose path is relative to the including one."""
        path = os.path.join(os.path.dirname(self.stack[-1]), name)
        if os.path.realpath(path) in map(os.path.realpath, self.stack):
            raise ValueError(f"{path} includes itself")

        # These two encodings come from a byte order mark. Python itself decodes any other source.
        source = Path(path).read_bytes()
        encoding = json.detect_encoding(source)
        self.run(path, source.decode(encoding).encode() if encoding in ("utf-16", "utf-32") else source)

    def describe(self, error: BaseException, path: str) -> str:
        """The error with the innermost line of the user's files, instead of a traceback through pystachio."""
        if isinstance(error, SyntaxError) and error.filename in self.paths:
            return f"{error.filename}:{error.lineno}: {error.msg} (a job file that is not JSON is read as Python)"

        frames = [f for f in traceback.extract_tb(error.__traceback__) if f.filename in self.paths]
        where = f"{frames[-1].filename}:{frames[-1].lineno}" if frames else path
        return f"{where}: {type(error).__name__}: {error}"


def export_job(job: Any, wanted_name: object) -> dict[str, Any]:
    """The key of the job and, unless another one is wanted, its fields or its error."""
    entry: dict[str, Any] = {f: str(getattr(job, f)()) for f in KEY_FIELDS if getattr(job, f"has_{f}")()}
    if wanted_name not in (None, entry.get("name")):
        return entry

    try:
        entry["job"] = job.interpolate()[0].get()
    except ValueError as error:
        # The type check names the field, which the exception does not.
        entry["error"] = job.check().message() or str(error)
    except Exception as error:  # pystachio's errors have no common base class
        entry["error"] = f"invalid template: {error}"
    return entry


def evaluate(request: dict[str, Any]) -> str:
    path = request["path"]
    if not importlib.util.find_spec("pystachio"):
        command = f"{sys.executable} -m pip install --target {os.path.dirname(__file__)} pystachio"
        print(f"{path}: .aurora files need the Python package pystachio. Install it: {command}", file=sys.stderr)
        sys.exit(STATUS_CONFIG)

    names = importlib.import_module("aurora_names").predefined_names(request["schema"])
    program = Program(names)
    try:
        program.run(path, base64.b64decode(request["source"]))
        jobs = program.names.get("jobs", [])
        if not isinstance(jobs, (list, tuple)) or not all(isinstance(job, names["Job"]) for job in jobs):
            raise TypeError("'jobs' must be a list of Job or Service objects")
        if program.names.get("hooks"):
            print(f"warning: {path}: this client does not run hooks", file=sys.stderr)

        binds = [dict([bind.split("=", 1)]) for bind in request["binds"]]
        return json.dumps([export_job(job.bind(*binds, ALIASES), request.get("name")) for job in jobs], allow_nan=False)
    except (Exception, SystemExit) as error:
        print(program.describe(error, path), file=sys.stderr)
        sys.exit(STATUS_CONFIG)


def main() -> None:
    # Shell commands in job files, and pystachio itself, have backslashes that Python 3.12 warns about.
    warnings.filterwarnings("ignore", message=".*invalid escape sequence")
    with open(int(sys.argv[1]), "r+b") as exchange:
        exchange.write(evaluate(json.load(exchange)).encode())


if __name__ == "__main__":
    main()
