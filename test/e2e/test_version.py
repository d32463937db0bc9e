"""What a build calls itself, at a release and between two."""
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

from releases import RELEASES
from tiers import extended
from tree import ROOT, make

AUTHOR = {"user.name": "test", "user.email": "test@localhost"}


def git(*words, cwd):
    return subprocess.check_output(["git", *words], cwd=cwd, text=True).strip()


def version(tree, variable="VERSION"):
    return make(f"--eval=show: ; @echo '$({variable})'", "show", cwd=tree).strip()


class ThisTreeTest(unittest.TestCase):
    def test_only_the_last_commit_of_a_release_has_no_suffix(self):
        self.assertRegex(version(ROOT), r"^\d+\.\d+\.\d+(-dev(-\d+-g[0-9a-f]+)?)?$",
                         "the first commit after a release must give VERSION the next number, with -dev")

    def test_the_changelog_begins_with_this_version(self):
        number = Path(ROOT, "VERSION").read_text().strip()
        heading = re.search(r"^## (\S+)", Path(ROOT, "CHANGELOG.md").read_text(), re.M)[1]
        self.assertEqual(heading, "Unreleased" if number.endswith("-dev") else number)


@extended
class CloneTest(unittest.TestCase):
    def setUp(self):
        self.dir = self.enterContext(tempfile.TemporaryDirectory())
        self.clone = f"{self.dir}/clone"
        git("clone", "-q", "--no-tags", *(f"-c{k}={v}" for k, v in AUTHOR.items()), ROOT, self.clone, cwd=self.dir)
        self.commit("VERSION", "7.8.9-dev\n")
        self.commit("README.md", "a fix\n")

    def commit(self, path, text):
        Path(self.clone, path).write_text(text)
        git("commit", "-q", "-m", "test: change", path, cwd=self.clone)

    def test_a_build_between_releases_says_so(self):
        self.assertRegex(version(self.clone), r"^7\.8\.9-dev-1-g[0-9a-f]{7,}$")
        self.assertEqual(version(self.clone, "BUILD_TAG"), "")
        package = version(self.clone, "DEB_VERSION")
        for older, newer in (("7.8.8+16+g0123abc", package), (package, "7.8.9")):
            subprocess.run(["dpkg", "--compare-versions", older, "lt", newer], check=True)

        make("tag", cwd=self.clone)
        number = git("show", f"{RELEASES[-1]}:VERSION", cwd=self.clone).removesuffix("-dev")
        self.assertEqual(git("tag", "--points-at", RELEASES[-1], cwd=self.clone), f"v{number}")

        shutil.rmtree(f"{self.clone}/.git")
        self.assertEqual(version(self.clone), "7.8.9-dev")

    def test_an_archive_ignores_the_repository_around_it(self):
        subprocess.run("git archive --prefix=copy/ HEAD | tar -x", shell=True, cwd=self.clone, check=True)
        self.assertEqual(version(f"{self.clone}/copy", "BUILD_INFO"), "unknown - -")
        with self.assertRaises(subprocess.CalledProcessError):
            make("tag", cwd=f"{self.clone}/copy")
        self.assertEqual(git("tag", cwd=self.clone), "")

    def test_a_release_has_the_plain_version_with_any_history(self):
        self.commit("VERSION", "7.8.9\n")
        self.assertEqual([version(self.clone, v) for v in ("VERSION", "DEB_VERSION", "BUILD_TAG")],
                         ["7.8.9", "7.8.9", "v7.8.9"])

        git("clone", "-q", "--depth=1", f"file://{self.clone}", "shallow", cwd=self.dir)
        self.assertEqual(version(f"{self.dir}/shallow"), "7.8.9")
        shutil.rmtree(f"{self.dir}/shallow/.git")
        self.assertEqual(version(f"{self.dir}/shallow"), "7.8.9")

        make("tag", cwd=self.clone)
        self.assertEqual(git("tag", "--points-at", "HEAD", cwd=self.clone), "v7.8.9")

        self.commit("README.md", "a later fix\n")
        self.assertRegex(version(self.clone), r"^7\.8\.9-1-g[0-9a-f]{7,}$")


if __name__ == "__main__":
    unittest.main()
