"""What `aurora-setup init` does to the settings of Docker."""
import json
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

from tree import ROOT

sys.path.insert(0, f"{ROOT}/admin")
from setup.base import machine  # noqa: E402
from setup.features import live_restore  # noqa: E402


class LiveRestoreTest(unittest.TestCase):
    def settings_after(self, text, flags=""):
        """flags: what Docker's unit passes to it. Docker is not running."""
        directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        path = directory / "daemon.json"
        path.write_text(text)
        is_ruled_out = f'systemctl() {{ echo "ExecStart=dockerd {flags}"; }}' + live_restore.IS_RULED_OUT
        is_ruled_out = is_ruled_out.replace(" /etc/", f" {directory}/").replace(" /var/", f" {directory}/")
        with (mock.patch.multiple(live_restore, SETTINGS=str(path), IS_RULED_OUT=is_ruled_out),
              mock.patch("setup.base.services.is_active", return_value=False)):
            for step in live_restore.steps(machine.Machine()):
                step.do()
            self.assertTrue(all(step.is_done() for step in live_restore.steps(machine.Machine())))
        return path.read_text()

    def test_other_settings_stay(self):
        self.assertEqual(json.loads(self.settings_after('{"mtu": 1400}')), {"mtu": 1400, "live-restore": True})
        self.assertEqual(json.loads(self.settings_after("\n")), {"live-restore": True})

    def test_a_choice_of_the_operator_stays(self):
        for text in '{"live-restore":false}', '{"live-restore":true}', "{broken", "[]":
            self.assertEqual(self.settings_after(text), text)
        for flags in "--live-restore=false", "--live-restore", "--config-file=/srv/docker.json":
            self.assertEqual(self.settings_after("{}", flags), "{}")


if __name__ == "__main__":
    unittest.main()
