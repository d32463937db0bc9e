#!/usr/bin/python3
"""Replays recordings of an Aurora scheduler against ours and prints the differences.

    python3 test/replay.py --build build 05-quota            one scenario; without a name, all of them
    python3 test/replay.py --build build 05-quota --only 11  only exchange 11 (or 11-20); the others are sent, too
    python3 test/replay.py --build build 05-quota --show     also requests and whole answers, and accepted differences
"""
import argparse
import os
import sys

DEBIAN_PYTHON = "/usr/bin/python3"  # the one that has Debian's python3-thrift
if sys.executable != DEBIAN_PYTHON and __name__ == "__main__":
    os.execv(DEBIAN_PYTHON, [DEBIAN_PYTHON, *sys.argv])

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "lib"))
sys.dont_write_bytecode = True
import recordings  # noqa: E402
import replayer  # noqa: E402


SHOWN = 20  # differences of an exchange


def wanted(result, only):
    return not only or any(a <= result.exchange["n"] <= b for a, b in recordings.numbers(only))


def print_result(result, show):
    e = result.exchange
    differences = result.all if show else result.differences
    if not differences and not show:
        return
    print(f"{e['n']:4} {e['method'] or e['http']}: {e['name']}")
    if show:
        print(f"      request: {recordings.body(e, 'request').decode(errors='replace')[:2000]}")
        print(f"      answer:  {result.answer}")
    for d in differences[:None if show else SHOWN]:
        print(f"   {d}{'' if d in result.differences else ' (accepted)'}")
    if len(differences) > SHOWN and not show:
        print(f"   and {len(differences) - SHOWN} more")


def main():
    ap = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    ap.add_argument("--build", default="build")
    ap.add_argument("--only", default="", help="numbers of exchanges")
    ap.add_argument("--show", action="store_true")
    ap.add_argument("scenario", nargs="*")
    a = ap.parse_args()
    accepted = recordings.read_accepted()
    for scenario in a.scenario or recordings.scenarios():
        results = replayer.replay(a.build, scenario, accepted)
        for r in results:
            if wanted(r, a.only):
                print_result(r, a.show)
        print(f"{scenario:16} {replayer.summary(results)}", flush=True)


if __name__ == "__main__":
    main()
