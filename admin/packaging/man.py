"""Makes the man pages of the programs in a build from what these print about themselves: man.py BUILD OUT_FOLDER DATE."""
import os
import re
import subprocess
import sys

import man_clients
from roff import roff

SCHEDULER = """.TH AURORA-SCHEDULER 8 "{date}" "{version}" "System administration"
.SH NAME
aurora-scheduler \\- job scheduler for Apache Mesos clusters
.SH SYNOPSIS
.B aurora-scheduler
.RI [ -flag=value | @file ]...
.br
.B aurora-scheduler log
.IR command " [" option ]...
.br
.B aurora-scheduler hash-password
.br
.B aurora-scheduler restic
.IR "file argument" ...
.SH DESCRIPTION
Places the instances of jobs on Mesos agents, restarts those that fail, and keeps its state in a replicated log. One
scheduler is the leader; a standby takes over when it exits.
.PP
The service reads its settings from
.IR /etc/default/aurora-scheduler .
.B aurora-scheduler log help
explains the commands for the log of a stopped scheduler.
.SH ENVIRONMENT
.TP
.BR LIBPROCESS_IP ", " LIBPROCESS_PORT
Where Mesos reaches the scheduler. Default: all addresses, any free port.
.TP
.BR LIBPROCESS_ADVERTISE_IP ", " LIBPROCESS_ADVERTISE_PORT
The address to advertise to Mesos, if it differs.
.TP
.BR LIBPROCESS_SSL_ENABLED ", " LIBPROCESS_SSL_CERT_FILE ", " LIBPROCESS_SSL_KEY_FILE ", " LIBPROCESS_SSL_CA_FILE
TLS with Mesos and between schedulers, as in Mesos.
.TP
.B SSL_CERT_FILE
The trusted CAs for https:// URLs of the webhook, of notifications and of SLA coordinators. Default: those of the system.
.TP
.B GLOG_v
1: log each request.
.SH SIGNALS
.TP
.BR SIGTERM ", " SIGINT
Shut down gracefully. Tasks continue to run.
.TP
.B SIGHUP
Reload the tiers, webhook and notification settings, keys of secrets, certificates, users and permissions, and reopen the audit log.
{flags}.SH SEE ALSO
.BR mesos-local (1),
.BR recovery-tool (8)
"""

LOCAL = """.TH MESOS-LOCAL 1 "{date}" "{version}" "User commands"
.SH NAME
mesos-local \\- a Mesos master with agents in one process
.SH SYNOPSIS
.B mesos-local
.RI [ --option=value ]...
.SH DESCRIPTION
Enough of Apache Mesos to try
.BR aurora-scheduler (8)
on one machine. Commands really run; tasks with an executor are only simulated.
.SH OPTIONS
{flags}.SH SEE ALSO
.BR aurora-scheduler (8)
"""

RECOVERY = """.TH RECOVERY-TOOL 8 "{date}" "{version}" "System administration"
.SH NAME
recovery-tool \\- create a replicated log from a backup
.SH SYNOPSIS
.B recovery-tool -from=BACKUP -to=LOG
.BI -backup= file
.BI -native_log_file_path= directory
.RB [ -native_log_quorum_size=\\fIsize\\fB ]
.SH DESCRIPTION
Fills the log directory of a stopped
.BR aurora-scheduler (8)
from a backup. The directory must be empty or initialised. Run it on a quorum of machines, each time with the same
backup, before any scheduler starts.
.SH SEE ALSO
.BR aurora-scheduler (8)
"""


def output(*command):
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout


def scheduler_flags(text):
    """The groups of flags, each a section: `-flag=default` and below it, indented, what it does."""
    page = ""
    for line in text.split("\n\n", 2)[2].splitlines():
        if line.startswith("      "):
            page += f"{roff(line.strip())}\n"
        elif line.startswith("  "):
            page += f".TP\n.B {roff(line.strip())}\n"
        elif line:
            page += f".SH {roff(line.upper())}\n"
    return page


def local_flags(text):
    flags = re.findall(r"^  (--\S+)\s+(.*)$", text, re.M)
    return "".join(f".TP\n.B {roff(name)}\n{roff(what)}\n" for name, what in flags)


def main(build, out, date):
    scheduler, local = os.path.join(build, "aurora-scheduler"), os.path.join(build, "mesos-local")
    version = output(scheduler, "--version").strip()
    pages = {"aurora-scheduler.8": (SCHEDULER, scheduler_flags(output(scheduler, "-help"))),
             "mesos-local.1": (LOCAL, local_flags(output(local, "--help"))),
             "recovery-tool.8": (RECOVERY, "")}
    pages = {name: page.format(version=version, date=date, flags=flags) for name, (page, flags) in pages.items()}
    pages |= man_clients.pages(build, version=version, date=date)
    os.makedirs(out, exist_ok=True)
    for name, page in pages.items():
        with open(os.path.join(out, name), "w", encoding="utf-8") as f:
            f.write(page)


if __name__ == "__main__":
    main(*sys.argv[1:])
