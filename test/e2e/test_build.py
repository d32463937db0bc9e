"""The build on other systems and with a packager's flags."""
import os
import pathlib
import re
import subprocess
import tempfile
import unittest

from tree import ROOT, make


def compile_command(*variables):
    lines = make("-n", "-W", "core/base/text.c", "build/obj/core/base/text.o", *variables, WERROR="").splitlines()
    return set(next(line for line in lines if " -c core/base/text.c" in line).split())


class BuildTest(unittest.TestCase):
    def setUp(self):
        self.dir = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def test_given_flags_add_to_the_required_ones(self):
        self.assertLessEqual({"-Os", "-DX", "-std=gnu11", "-fno-strict-aliasing", "-D_GNU_SOURCE", "-I."},
                             compile_command("CFLAGS=-Os", "CPPFLAGS=-DX"))

    def test_the_programs_are_hardened(self):
        for program in ("aurora-scheduler", "aurora", "aurora-names", "aurora-output", "aurora-volume", "mesos-local"):
            elf = subprocess.check_output(["readelf", "-Wld", "--dyn-syms", f"{ROOT}/build/{program}"], text=True)
            marks = (" PIE", "GNU_RELRO", "BIND_NOW", "__stack_chk_fail")
            self.assertEqual([mark for mark in marks if mark not in elf], [], program)

    def test_only_optimized_release_builds_are_fortified(self):
        self.assertLessEqual({"-D_FORTIFY_SOURCE=2", "-fstack-clash-protection"}, compile_command("CFLAGS=-O2"))
        for variables in (["CFLAGS=-O2 -O0"], ["CPPFLAGS=-D_FORTIFY_SOURCE=3"], ["MODE=asan", "B=build"]):
            self.assertNotIn("-D_FORTIFY_SOURCE=2", compile_command(*variables))

    def test_no_fortified_call_escapes_the_simulations(self):
        symbols = subprocess.check_output(["nm", f"{ROOT}/build/test/sim_sched_cluster"], text=True)
        wrapped = set(re.findall(r" T __wrap_(\w+)", symbols))
        self.assertIn("open", wrapped)
        self.assertEqual(wrapped & set(re.findall(r" U __(\w+)_(?:chk|2)\b", symbols)), set())

    def test_warnings_are_errors_only_on_request(self):
        self.assertNotIn("-Werror", compile_command())
        self.assertIn("-Werror", compile_command("WERROR=1"))

    def test_missing_libraries_are_named(self):
        with self.assertRaises(subprocess.CalledProcessError) as failure:
            make("all", f"GEN={self.dir}/gen", f"B={self.dir}", PKG_CONFIG_LIBDIR=str(self.dir), PKG_CONFIG_PATH="")
        self.assertRegex(failure.exception.stderr, "Missing.* libuv .*lmdb")

    def test_apt_installs_what_is_missing_and_may_remove_nothing(self):
        for name, script in [("apt-get", 'echo "$@" >&2'), ("id", "echo 0")]:
            (self.dir / name).write_text(f"#!/bin/sh\n{script}\n")
            (self.dir / name).chmod(0o755)
        p = subprocess.run(["sh", f"{ROOT}/admin/packaging/install-packages", "absent-a", "make", "absent-b"],
                           env={"PATH": f"{self.dir}:{os.defpath}"}, capture_output=True, text=True, check=True)
        self.assertRegex(p.stderr, "install .*--no-remove .*DPkg::Path=/.*/no-services:.* absent-a absent-b$")
        self.assertRegex(p.stdout, "installing.*: absent-a absent-b")

    def test_of_alternatives_the_first_that_apt_offers_is_installed(self):
        policy = 'case $2 in offered-*) echo "  Candidate: 1.0";; virtual-*) echo "  Candidate: (none)";; esac'
        for name, script in [("apt-get", 'echo "$@" >&2'), ("id", "echo 0"), ("apt-cache", policy)]:
            (self.dir / name).write_text(f"#!/bin/sh\n{script}\n")
            (self.dir / name).chmod(0o755)
        wanted = "offered-a,offered-b", "virtual-c,absent-c,offered-d", "absent-e,make", "offered-f,make"
        p = subprocess.run(["sh", f"{ROOT}/admin/packaging/install-packages", *wanted],
                           env={"PATH": f"{self.dir}:{os.defpath}"}, capture_output=True, text=True, check=True)
        self.assertRegex(p.stderr, "/bin offered-a offered-d offered-f$")

    def test_installed_services_are_neither_enabled_nor_started(self):
        """Runs what debhelper puts into the script of a package, on a root directory of its own."""
        units, wanted = self.dir / "lib/systemd/system", self.dir / "etc/systemd/system/multi-user.target.wants"
        units.mkdir(parents=True)
        for name in ("old", "new"):
            (units / f"{name}.service").write_text(
                "[Service]\nExecStart=/bin/true\n[Install]\nWantedBy=multi-user.target\n")

        def configure(unit, path, more=""):
            script = (f"if deb-systemd-helper --quiet was-enabled {unit}; then deb-systemd-helper enable {unit}; "
                      f"else deb-systemd-helper update-state {unit}; fi; {more}")
            env = {"PATH": path, "DPKG_ROOT": str(self.dir), "DPKG_MAINTSCRIPT_PACKAGE": "example"}
            subprocess.run(["sh", "-ec", script], env=env, check=True)
            return sorted(link.name for link in wanted.iterdir())

        system = "/usr/sbin:/usr/bin:/sbin:/bin"
        ours = f"{ROOT}/admin/packaging/no-services:{system}"
        self.assertEqual(configure("old.service", system), ["old.service"])
        start = "deb-systemd-invoke start new.service; invoke-rc.d new start"  # the real ones would fail
        self.assertEqual(configure("new.service", ours, start), ["old.service"])
        self.assertEqual(configure("old.service", ours), ["old.service"])
        self.assertEqual(configure("new.service", system), ["old.service"])  # a later upgrade


if __name__ == "__main__":
    unittest.main()
