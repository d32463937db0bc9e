"""Lints every file added after BASELINE, and type-checks those that are not tests. Run it with `make lint`.

Older files, moved or not, have only the checks of `make tidy`.

PASSED records a commit on which the whole lint has passed. With --changed, clang-tidy skips the files that are
as they were in that commit. The other tools are quick, and always get every file.
"""
import argparse
import concurrent.futures
import functools
import glob
import hashlib
import os
import re
import shlex
import subprocess
import sys
from collections.abc import Iterable
from pathlib import Path

BASELINE = "d9c16ad"
CONFIG = "test/lint"
TOOLS = "build/lint/tools"
NODE_BIN = f"{TOOLS}/node_modules/.bin"
DATA = ("test/data/", "test/fuzz/corpus/")
CLANG_TIDY_CONFIG = (".clang-tidy", f"{CONFIG}/cmocka.h")
PASSED = f"{CONFIG}/passed.txt"
MARKS = "build/lint/passed"
# Added to the checks of .clang-tidy. The excluded one demands the functions of C11's Annex K, which glibc lacks.
ANALYZER = "clang-analyzer-*,-clang-analyzer-security.insecureAPI.DeprecatedOrUnsafeBufferHandling"
# A function with too many paths takes the analyzer's whole budget, by default 225,000 nodes.
SMALL_BUDGET = ["-Xclang", "-analyzer-config", "-Xclang", "max-nodes=40000"]
LANGUAGES = {".c": "c", ".h": "c", ".py": "python", ".sh": "shell", ".bash": "shell", ".ts": "typescript",
             ".tsx": "typescript", ".js": "javascript", ".jsx": "javascript", ".cjs": "javascript",
             ".mjs": "javascript"}


def git(*words: str) -> list[str]:
    return subprocess.check_output(["git", "-c", "core.quotePath=false", *words], text=True).splitlines()


def has_commit(commit: str) -> bool:
    return subprocess.run(["git", "cat-file", "-e", f"{commit}^{{commit}}"], stderr=subprocess.DEVNULL).returncode == 0


def digest(paths: Iterable[str], *words: str) -> str:
    hashed = hashlib.sha256(repr(words).encode())
    for path in paths:
        hashed.update(hashlib.sha256(Path(path).read_bytes()).digest())
    return hashed.hexdigest()[:16]


def new_files(baseline: str) -> list[str]:
    """Follows renames commit by commit, so that a file stays old however much it changes after a move."""
    if not has_commit(baseline):
        sys.exit(f"lint needs the git history back to {baseline} to find the new files: run `git fetch --unshallow`")

    old = set(git("ls-tree", "-r", "--name-only", baseline))
    removals = ["-M", "--name-status", "--diff-filter=RD"]
    for line in git("log", "--reverse", "--format=", *removals, f"{baseline}..") + git("diff", *removals, "HEAD"):
        paths = line.split("\t")[1:]
        if paths and paths[0] in old:
            old.remove(paths[0])
            old.update(paths[1:])
    present = git("ls-files", "--cached", "--others", "--exclude-standard")
    return sorted(p for p in present if p not in old and os.path.isfile(p) and not p.startswith(DATA))


@functools.cache
def header_filter() -> str:
    """The option that makes clang-tidy report on the new headers that a file includes. It names them ./PATH."""
    headers = "|".join(re.escape(p) for p in new_files(BASELINE) if p.endswith(".h"))
    return f"--header-filter=(^|/)({headers})$"


def language(path: str) -> str | None:
    if extension := os.path.splitext(path)[1]:
        return LANGUAGES.get(extension)
    with open(path, "rb") as f:
        interpreter = re.match(rb"#!.*(python|sh\b)", f.readline())
    if not interpreter:
        return None
    return "python" if interpreter[1] == b"python" else "shell"


def unchanged_files(commit: str) -> set[str]:
    """The C files that have the same path and content as in the commit. None, if the history lacks it."""
    if not has_commit(commit):
        return set()
    return set(git("ls-files", "*.[ch]")) - set(git("diff", "--no-renames", "--name-only", commit))


def checks_digest() -> str:
    """Changes with what clang-tidy looks for, and with the files that count as new."""
    return digest(CLANG_TIDY_CONFIG, BASELINE, *DATA, ANALYZER, *SMALL_BUDGET)


def passed_by_clang_tidy() -> set[str]:
    """The C files that are as in the recorded commit. None, if the checks have changed since."""
    commit, checks = Path(PASSED).read_text(encoding="ascii").split()
    passed = unchanged_files(commit) if checks == checks_digest() else set()
    if not passed:
        print(f"clang-tidy gets every file: {PASSED} is of other checks or of an unknown commit. "
              "Run `make lint-record`.", flush=True)
    return passed


@functools.cache
def includes_digest() -> str:
    """Changes with any header or table. build_info.h is left out, because it names the commit."""
    generated = [p for p in glob.glob("build/gen/**/*.h", recursive=True) if not p.endswith("/build_info.h")]
    own = git("ls-files", "--cached", "--others", "--exclude-standard", "*.h", "*.def")
    return digest(filter(os.path.isfile, [*CLANG_TIDY_CONFIG, *own, *sorted(generated)]))


def commands(paths: list[str], cflags: list[str], analyzed: set[str]) -> list[list[str]]:
    def written_in(*names: str) -> list[str]:
        return [p for p in paths if language(p) in names]

    found = [["clang-tidy", "--quiet", f"--checks={ANALYZER}", header_filter(), p, "--", "-xc",
              f"-isystem{CONFIG}", *cflags, *(SMALL_BUDGET if p in analyzed else [])] for p in written_in("c")]
    # One run for each file, because scripts in different directories may have the same module name.
    found += [[f"{TOOLS}/bin/mypy", f"--config-file={CONFIG}/mypy.ini", p]
              for p in written_in("python") if not p.startswith("test/")]
    if files := written_in("python"):
        found.append([f"{TOOLS}/bin/ruff", "check", "--output-format=concise", f"--config={CONFIG}/ruff.toml", *files])
    if files := written_in("shell"):
        found.append(["shellcheck", *files])
    if files := written_in("javascript", "typescript"):
        found.append([f"{NODE_BIN}/eslint", "--max-warnings=0", f"--config={CONFIG}/eslint.config.cjs", *files])
    if written_in("typescript"):
        found.append([f"{NODE_BIN}/tsc", "--project", CONFIG])
    return found


def run_tool(command: list[str]) -> str:
    env = dict(os.environ, NODE_PATH=os.path.abspath(f"{TOOLS}/node_modules"))
    p = subprocess.run(command, env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    return f"{os.path.basename(command[0])} exited with status {p.returncode}:\n{p.stdout}" if p.returncode else ""


def findings_of(command: list[str]) -> str:
    """clang-tidy is slow, so MARKS remembers its passes until the file, a header or the command changes."""
    if command[0] != "clang-tidy":
        return run_tool(command)

    source = next(word for word in command[1:] if word.endswith((".c", ".h")) and not word.startswith("-"))
    included = re.findall(r'^#include "(.*\.c)"', Path(source).read_text(encoding="utf-8"), re.M)
    mark = Path(MARKS, digest([source, *filter(os.path.isfile, included)], includes_digest(), *command))
    if mark.exists():
        return ""

    findings = run_tool(command)
    if not findings:
        mark.parent.mkdir(parents=True, exist_ok=True)
        mark.touch()
    return findings


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--cflags", required=True)
    parser.add_argument("--analyzed", metavar="COMMIT",
                        help="give the analyzer a smaller budget for files that have not changed since this commit")
    parser.add_argument("--quick", action="store_true", help="give the analyzer the smaller budget for all files")
    parser.add_argument("--changed", action="store_true", help=f"skip the C files that are as in {PASSED}'s commit")
    parser.add_argument("--record", action="store_true", help=f"if all files pass, write this commit into {PASSED}")
    parser.add_argument("files", nargs="*", help="default: all new files")
    args = parser.parse_args()

    if args.record and (args.changed or args.files or git("status", "--short")):
        parser.error("--record needs all files, and no uncommitted change")

    passed = passed_by_clang_tidy() if args.changed else set()
    paths = [p for p in args.files or new_files(BASELINE) if language(p) and p not in passed]
    findings = [f"{p}: new files of the web interface must be TypeScript"
                for p in paths if p.startswith("admin/ui/") and language(p) == "javascript"]
    analyzed = unchanged_files(args.analyzed) if args.analyzed else set()
    if args.quick:
        analyzed = set(paths)
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        findings += filter(None, pool.map(findings_of, commands(paths, shlex.split(args.cflags), analyzed)))
    print(*findings, f"lint: {len(paths)} files, {len(findings)} failed checks", sep="\n")
    if findings:
        sys.exit(1)
    if args.record:
        Path(PASSED).write_text(f"{git('rev-parse', 'HEAD')[0]} {checks_digest()}\n", encoding="ascii")


if __name__ == "__main__":
    main()
