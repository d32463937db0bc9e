"""Keeps cron jobs from starting by themselves during a test, whatever the date and the time of day."""
import time

NOW = time.gmtime()

# Half a year from now.
DISTANT_MONTH = (NOW.tm_mon + 5) % 12 + 1
NOT_DUE = f"0 3 1 {DISTANT_MONTH} *"

# A day of the month that is about two weeks away, for a test that needs a certain season.
DISTANT_DAY = (NOW.tm_mday + 13) % 28 + 1

# For the nightly schedules of examples and recordings, which a test cannot change. Etc/GMT+N is N hours behind GMT.
MIDDAY_FLAG = f"-cron_timezone=Etc/GMT{NOW.tm_hour - 12:+}"
