"""relocate.py PREFIX SETTINGS OUT: writes the start script and the systemd units of an installation into OUT."""

import shlex
import sys
from pathlib import Path

HERE = Path(__file__).parent


def systemd_quote(path: str) -> str:
    """A path as a word of ExecStart."""
    path = path.replace("%", "%%")
    return path if shlex.quote(path) == path else '"' + path.replace("\\", "\\\\").replace('"', '\\"') + '"'


def copy_replacing(name: str, out: Path, replacements: dict[str, str]) -> None:
    text = (HERE / name).read_text(encoding="utf-8")
    for old, new in replacements.items():
        if old not in text:
            sys.exit(f"{name} does not contain {old}")
        text = text.replace(old, new)
    (out / Path(name).name).write_text(text, encoding="utf-8", errors="surrogateescape")


def write_mesos_units(prefix: str, settings: str, out: Path) -> None:
    start = "/share/aurora-mesos/start"
    in_unit = {" /etc/default/aurora-mesos": " " + systemd_quote(settings),
               "/usr/local" + start: systemd_quote(prefix + start)}
    for unit in HERE.glob("mesos/*.service"):
        copy_replacing(f"mesos/{unit.name}", out, in_unit)


def write_server_units(prefix: str, settings: str, out: Path) -> None:
    def script(name: str) -> dict[str, str]:
        path = f"/share/aurora-scheduler/local/{name}"
        return {"/usr/local" + path: systemd_quote(prefix + path)}

    in_both = {"/etc/default/aurora-local": settings.replace("%", "%%")} | script("firewall")
    copy_replacing("local/aurora-firewall.service", out, in_both)
    copy_replacing("local/aurora-local.service", out, in_both | script("start"))
    copy_replacing("local/aurora-local-dns.service", out, script("resolver"))
    program = "/bin/aurora-addresses"
    in_unit = {"/usr/local" + program: systemd_quote(prefix + program)}
    copy_replacing("local/aurora-local-addresses.service", out, in_unit)


def main(prefix: str, settings: str, out: str) -> None:
    program, start = "/sbin/aurora-scheduler", "/share/aurora-scheduler/start"
    in_script = {
        "=/etc/default/aurora-scheduler": "=" + shlex.quote(settings),
        "/usr/local" + program: shlex.quote(prefix + program),
    }
    copy_replacing("start", Path(out), in_script)
    copy_replacing("aurora-scheduler.service", Path(out), {"/usr/local" + start: systemd_quote(prefix + start)})
    write_mesos_units(prefix, str(Path(settings).with_name("aurora-mesos")), Path(out))
    write_server_units(prefix, str(Path(settings).with_name("aurora-local")), Path(out))
    in_edge_unit = {"/etc/default/aurora-edge": str(Path(settings).with_name("aurora-edge")).replace("%", "%%"),
                    "/usr/local/bin/aurora-edge": systemd_quote(prefix + "/bin/aurora-edge")}
    copy_replacing("aurora-edge.service", Path(out), in_edge_unit)


if __name__ == "__main__":
    main(*sys.argv[1:])
