"""Which files the result of a test depends on, so that `make release-check` can keep it through other commits.

The sources stand for the programs, because every program has the commit's id compiled into it.
"""
import functools
import hashlib
import os
import re
import subprocess
import sys
from collections.abc import Iterable
from pathlib import Path

# The clients are built with the options that the releases have recorded.
NOT_PRODUCT = re.compile(r"test/(?!data/releases/.*\.txt)|docs/images/|\.ci/|\.github/|\.clang-|VERSION$|.*\.md$")
# What any test may use without an import. The entries of previous.toml count for their modules.
TEST_SUPPORT = re.compile(r"test/(lib/(?!.*\.py$)|data/(?!previous\.toml)|requirements\.txt)")
IMPORT_PATH = [Path("test"), Path("test/e2e"), Path("test/lib")]


def all_files() -> list[str]:
    """Includes the new files that git does not ignore."""
    listed = subprocess.check_output(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], text=True)
    return [path for path in listed.split("\0") if Path(path).is_file()]


@functools.cache
def imported_names(code: str) -> list[str]:
    return re.findall(r"^ *(?:from|import) (\w+)", code, re.M)


def with_imports(paths: Iterable[Path], directories: list[Path]) -> list[Path]:
    """The Python files, and all that they import from the directories."""
    found = [path for path in paths if path.exists()]
    for path in found:  # it grows meanwhile
        for name in set(imported_names(path.read_text(encoding="utf-8"))) - sys.stdlib_module_names:
            imported = [directory / f"{name}.py" for directory in directories]
            found += [each for each in imported if each.exists() and each not in found]
    return found


def pages_named_in(code: str, pages: Iterable[str]) -> list[str]:
    """The pages that the code may read: by a pattern, by their file name, or as in f"docs/{page}.md"."""
    has_pattern = re.search(r"""docs/[\w/]*\*|["']docs/?["']\)""", code)
    has_variable = re.search(r"docs/[\w/]*\{\w+\}\.md", code)

    def is_named(page: str) -> bool:
        if not page.startswith("docs/"):
            return page in code
        stem = os.path.basename(page).removesuffix(".md")
        return bool(has_pattern or f"{stem}.md" in code or (has_variable and re.search(f"[\"']{stem}[\"']", code)))

    return list(filter(is_named, pages))


class Inputs:
    """The files of the working directory, by what depends on them."""

    def __init__(self) -> None:
        self.everything = all_files()
        self.pages = [path for path in self.everything if path.endswith(".md")]
        self.product = [path for path in self.everything if not NOT_PRODUCT.match(path)]
        self.support = list(filter(TEST_SUPPORT.match, self.everything))
        self.hashes: dict[tuple[str, int, int], bytes] = {}  # by path, time of change, and size

    def of_runner(self, program: str) -> list[str]:
        """For a program that brings its own tests: the product, and the program with its imports."""
        return [*self.product, *map(str, with_imports([Path(program)], IMPORT_PATH))]

    def of_tests(self, *programs: str) -> list[str]:
        """The product, the tests' data, the programs with their imports, and the scripts and pages that those name."""
        code = with_imports(map(Path, programs), IMPORT_PATH)
        text = "".join(path.read_text(encoding="utf-8") for path in code)
        scripts = with_imports((path for path in Path("test/lib").glob("*.py") if path.name in text), IMPORT_PATH)
        return [*self.product, *self.support, *map(str, code + scripts), *pages_named_in(text, self.pages)]

    def hash_of(self, path: str) -> bytes:
        try:
            status = os.stat(path)
        except FileNotFoundError:
            return b"gone"
        version = path, status.st_ctime_ns, status.st_size
        if version not in self.hashes:
            self.hashes[version] = hashlib.sha256(b"%o " % (status.st_mode & 0o100) + Path(path).read_bytes()).digest()
        return self.hashes[version]

    def key(self, files: Iterable[str], *facts: str) -> str:
        """A hash of the facts, and of the files as they are now."""
        hashed = hashlib.sha256(repr(facts).encode())
        for path in sorted(set(files)):
            hashed.update(path.encode() + b"\0" + self.hash_of(path))
        return hashed.hexdigest()[:24]
