"""Runs the steps of .github/workflows/downloads.yml for a tag on HEAD, each job in a new Debian. Needs root.

Only this machine's architecture is built. Git and directories stand in for GitHub's actions, and a script for `gh`.

    test/downloads.py [12 13]        what `make test-downloads` runs
"""
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

import yaml
from package import run

ROOT = Path(__file__).resolve().parents[1]
SUITES = {12: "bookworm", 13: "trixie"}
ARCHITECTURE = run("dpkg", "--print-architecture").strip()
WORKSPACE = "/work/aurora"
GH = '#!/bin/sh\necho "$*" >>/gh.log\ntest "$2" != view\n'
# $1: the root, $2: a step. Like a privileged container, it has the machine's devices, and its root is a mount.
IN_ROOT = f"""mount --rbind "$1" "$1"
    for directory in dev sys; do mount --rbind /$directory "$1/$directory"; done
    mount -t proc proc "$1/proc"
    exec chroot "$1" sh -ec 'cd {WORKSPACE}; eval "$1"' sh "$2" """


class Job:
    def __init__(self, directory: Path, tag: str, debian: int, packages: str = "") -> None:
        self.origin, self.artifacts = directory / "origin", directory / "artifacts"
        self.root = Path(tempfile.mkdtemp(dir=directory))
        self.root.chmod(0o755)
        self.workspace = Path(f"{self.root}{WORKSPACE}")
        self.context = {"github.ref_type": "tag", "github.token": "unused", "matrix.debian": str(debian),
                        "runner.arch": ARCHITECTURE}
        self.env = {"PATH": "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/root", "GITHUB_REF_NAME": tag}
        run("mmdebstrap", "--variant=minbase", "--dpkgopt=force-unsafe-io", f"--include=apt,{packages}", SUITES[debian],
            str(self.root))
        shutil.copy("/etc/resolv.conf", self.root / "etc")
        self.workspace.mkdir(parents=True)

    def expand(self, text: str) -> str:
        return re.sub(r"\$\{\{ (\S+) }}", lambda m: self.context[m[1]], text)

    def is_wanted(self, step: Any) -> bool:
        if "if" not in step:
            return True
        name, value = step["if"].split(" == ")
        return bool(self.context[name] == value.strip("'"))

    def shell(self, text: str, env: dict[str, str]) -> None:
        subprocess.run(["unshare", "--mount", "--pid", "--fork", "--kill-child", "sh", "-ec", IN_ROOT, "sh", self.root,
                        text], env=self.env | env, stdin=subprocess.DEVNULL, check=True)

    def use(self, action: str, inputs: Any) -> None:
        if action == "actions/checkout":
            assert inputs == {"fetch-depth": 0}
            run("git", "clone", "-q", "--branch", self.env["GITHUB_REF_NAME"], str(self.origin), str(self.workspace))

            # pystachio is pure Python, and pip's settings are not in the new system.
            (self.workspace / "build").mkdir()
            run("cp", "-r", f"{ROOT}/build/python", f"{self.workspace}/build")
        elif action == "actions/upload-artifact":
            shutil.copytree(self.workspace / inputs["path"], self.artifacts / self.expand(inputs["name"]))
        else:
            assert action == "actions/download-artifact" and inputs["merge-multiple"]
            for artifact in self.artifacts.iterdir():
                shutil.copytree(artifact, self.workspace / inputs["path"], dirs_exist_ok=True)

    def follow(self, job: Any) -> None:
        assert self.is_wanted(job)
        for step in filter(self.is_wanted, job["steps"]):
            print(f"==== Debian {self.context['matrix.debian']}: {step.get('run') or step['uses']}", flush=True)
            if "run" in step:
                self.shell(step["run"], {name: self.expand(value) for name, value in step.get("env", {}).items()})
            else:
                self.use(step["uses"].partition("@")[0], step["with"])


def tag_head(origin: Path) -> str:
    """Makes a clone in which HEAD is a release, and returns its tag."""
    run("git", "clone", "-q", str(ROOT), str(origin))
    version = (origin / "VERSION").read_text().strip().removesuffix("-dev")
    (origin / "VERSION").write_text(f"{version}\n")
    git = ["git", "-C", str(origin), "-c", "user.name=Test", "-c", "user.email=test@example.com"]
    run(*git, "commit", "-qa", "--allow-empty", "-m", f"release: {version}")
    run(*git, "tag", "-fa", "-m", version, f"v{version}")
    return f"v{version}"


def check_upload(publisher: Job, tag: str, debians: list[int]) -> None:
    expected = {"SHA256SUMS", *(f"aurora-debian{debian}-{ARCHITECTURE}.tar" for debian in debians)}
    if 12 in debians:
        client = f"aurora-linux-{ARCHITECTURE}"
        expected |= {client, f"{client}.licenses.txt", f"aurora-image-{ARCHITECTURE}.tar"}

    calls = [line.split() for line in (publisher.root / "gh.log").read_text().splitlines()]
    assert [call[1] for call in calls] == ["view", "create", "upload", "edit"], calls
    assert all(tag in call for call in calls), calls
    assert {Path(word).name for word in calls[2] if "/" in word} == expected, calls[2]
    run("sha256sum", "--check", "SHA256SUMS", cwd=publisher.workspace / "build/downloads")
    print(f"{tag} would get {', '.join(sorted(expected))}")


def main() -> None:
    jobs = yaml.safe_load((ROOT / ".github/workflows/downloads.yml").read_text())["jobs"]
    debians = [int(word) for word in sys.argv[1:]] or jobs["build"]["strategy"]["matrix"]["debian"]
    with tempfile.TemporaryDirectory(prefix="aurora-downloads-") as name:
        directory = Path(name)
        tag = tag_head(directory / "origin")
        for debian in debians:
            Job(directory, tag, debian).follow(jobs["build"])

        # GitHub's runner has these programs, but none of our libraries.
        publisher = Job(directory, tag, debians[0], "git,make")
        (publisher.root / "usr/local/bin/gh").write_text(GH)
        (publisher.root / "usr/local/bin/gh").chmod(0o755)
        publisher.follow(jobs["publish"])
        check_upload(publisher, tag, debians)


if __name__ == "__main__":
    main()
