"""~/.aurora/passwords: the client sends a password only to the addresses of its lines."""
import base64
import tempfile
import unittest
from pathlib import Path

from command_line import client_env, run_aurora
from secured import recording_server

LOGIN = "Basic " + base64.b64encode(b"operator:barley").decode()


def line(url, password="barley"):
    return f"machine 127.0.0.1 login operator password {password} port {url.rpartition(':')[2]}\n"


class PasswordsTest(unittest.TestCase):
    def call(self, url, passwords, netrc=""):
        home = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (home / ".aurora").mkdir()
        (home / ".aurora/passwords").write_text(passwords)
        (home / ".netrc").write_text(netrc)
        return run_aurora("job", "list", env=client_env(1, HOME=str(home)) | {"AURORA_URL": url}, status=None).stderr

    def test_only_the_port_of_a_line_gets_its_password(self):
        url, logins = recording_server(self, 401)
        other = "machine 127.0.0.1 login operator password oats\n"
        self.call(url, other + line("x:1"))
        self.call(url, other + line(url), netrc=other)
        self.call(url.replace("//", "//ann:own@"), line(url))
        self.call(url, other, netrc="machine 127.0.0.1 login operator password barley\n")
        self.assertEqual(logins, [None, LOGIN, "Basic " + base64.b64encode(b"ann:own").decode(), LOGIN])

    def test_a_password_arrives_whole(self) -> None:
        url, logins = recording_server(self, 401)
        for written, password in (("a#b", "a#b"), ("#a", "#a"), ("a#", "a#"), (r'"a #\"b\\"', 'a #"b\\'),
                                  ('"a', '"a'), ('"a"b', '"a"b')):
            self.call(url, line(url, written).replace("\n", " # a comment\n"))
            self.assertEqual(logins.pop(), "Basic " + base64.b64encode(f"operator:{password}".encode()).decode())

    def test_a_redirect_needs_a_line_too(self):
        leader, logins = recording_server(self, 401)
        standby, _ = recording_server(self, 307, leader)
        for more in "", line(leader, "oats"):
            self.assertIn("The password is not sent there", self.call(standby, line(standby) + more))
        self.assertEqual(logins, [])

        self.call(standby, line(standby) + line(leader))
        self.assertEqual(logins, [LOGIN])

    def test_a_bad_line_is_skipped_and_not_quoted(self):
        url, logins = recording_server(self, 401)
        bad = ["machine 127.0.0.1 password rye", "default login a password rye", line(url, "rye port 1").strip(),
               "machine a login b password rye port x", "machine a login b password"]
        errors = self.call(url, "\n".join([*bad, "# a comment", "", line(url).replace("\n", "\r\n")]))
        self.assertEqual(errors.count("is ignored"), len(bad), errors)
        self.assertNotIn("rye", errors)
        self.assertEqual(logins, [LOGIN])


if __name__ == "__main__":
    unittest.main()
