"""Reads a time as admin/client/lib/times.h does. test/data/times.txt has the examples for both."""
import argparse
import re
import time
from datetime import datetime, timedelta

SECOND = timedelta(seconds=1)
# Each format, with the length of the time that it names.
FORMATS = {"%Y-%m-%d": timedelta(days=1), "%Y-%m-%d %H:%M": timedelta(minutes=1), "%Y-%m-%d %H:%M:%S": SECOND,
           "%Y-%m-%d %H:%M:%S.%f": timedelta(milliseconds=1), "%d %b %Y, %H:%M:%S": SECOND}
# The names that stand for only one offset worldwide, in hours.
ZONES = {"UTC": 0, "GMT": 0, "WET": 0, "WEST": 1, "CET": 1, "CEST": 2, "EET": 2, "EEST": 3, "JST": 9, "EST": -5,
         "EDT": -4, "MST": -7, "MDT": -6, "PDT": -7}
UNITS_MS = {"ns|nsecs?|nanoseconds?": 1e-6, "us|usecs?|microseconds?": 1e-3, "ms|msecs?|millis|milliseconds?": 1,
            "s|secs?|seconds?": 1e3, "m|mins?|minutes?": 60e3, "h|hrs?|hours?": 3600e3, "d|days?": 86400e3,
            "w|weeks?": 7 * 86400e3, "y|years?": 365 * 86400e3}


def duration_ms(text: str) -> float | None:
    total, unused = 0.0, dict(UNITS_MS)
    while term := re.match(r" *(\d+\.?\d*|\.\d+) *([a-z]+) *", text.lower()):
        unit = next((names for names in unused if re.fullmatch(names, term[2])), None)
        if not unit:
            return None
        total += float(term[1]) * unused.pop(unit)
        text = text[term.end():]
        if not text:
            return total
    return None


def read_date(text: str, form: str) -> datetime:
    """Raises ValueError unless the text has this format, and perhaps a zone."""
    parts = re.fullmatch(r"(.{8,}?) *([A-Z]+|[+-]\d\d[:\d]*|)", text)
    if not parts:
        raise ValueError(text)
    written, zone = parts.groups()
    if zone in ZONES:
        zone = f"{ZONES[zone]:+03}"
    if zone == "Z" or zone.startswith(("+", "-")):
        minutes = "00" if len(zone) == len("+01") else ""
        return datetime.strptime(f"{written} {zone}{minutes}", f"{form} %z")

    local = datetime.strptime(written, form)
    if not zone:
        return local
    # A local name tells standard and summer time apart in the hour that occurs twice.
    for fold in 0, 1:
        if (zoned := local.replace(fold=fold).astimezone()).tzname() == zone:
            return zoned
    raise ValueError(text)


def time_ms(text: str) -> int:
    """The end of the day, minute or second that is named, so that a time as it is shown selects its copy."""
    if re.fullmatch(r"[0-9]{13}", text):
        return int(text)
    ago_ms, now_ms = duration_ms(text.removesuffix(" ago")), time.time() * 1000
    if ago_ms is not None and ago_ms < now_ms:
        return int(now_ms - ago_ms)

    # Replace the T of ISO 8601, and cut a fraction to milliseconds.
    plain = re.sub(r"(\.\d{3})\d+", r"\1", re.sub(r"(?<=\d)T(?=\d)", " ", text))
    for form, span in FORMATS.items():
        try:
            return round((read_date(plain, form) + span).timestamp() * 1000) - 1
        except (ValueError, OverflowError):
            continue
    raise argparse.ArgumentTypeError("must be a duration such as 10m or 90d, or a time such as 2027-01-05, "
                                     f"'2027-01-05 14:30' or 2027-01-05T14:30:00+01:00 (got {text!r})")
