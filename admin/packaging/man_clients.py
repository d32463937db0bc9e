"""The man pages of aurora and aurora_admin, from what their --help says."""
import collections
import os
import re
import subprocess

from roff import roff

AURORA = """.TH AURORA 1 "{date}" "{version}" "User commands"
.ad l
.SH NAME
aurora \\- create, watch and change jobs
.SH SYNOPSIS
.B aurora
.I command subcommand
.RI [ option ]...
.RI [ argument ]...
.SH DESCRIPTION
Talks to an Aurora scheduler, which runs jobs on an Apache Mesos cluster. A job has a key like
.BR west/www/prod/web :
cluster, role, environment and name. Instances follow it as in
.BR west/www/prod/web/0\\-3,7 .
A URL such as
.B http://host:8081
may take the place of the cluster.
.PP
Without clusters.json, keys begin with the role, and the scheduler is that of
.BR AURORA_URL .
.SH EXAMPLES
.EX
{examples}.EE
{commands}.SH EXIT STATUS
.TP
.B 0
Success, including when there was nothing to do.
.TP
.B 1
clusters.json or the settings of an update are invalid, or job plan \\-\\-exit\\-code has found a change.
.TP
.B 2
The command line is invalid.
.TP
.B 3
The job file is invalid, or the cluster is unknown.
.TP
.B 4
The command failed, or
.B job create
was rejected.
.TP
.B 6
There is no such job, update or instance, or job kill names no instances. Some commands treat a missing job as
nothing to do, and exit with 0: job kill, killall, restart, list, endpoints and status \\-\\-json, cron deschedule, and sla.
cron start, and job restart with a missing instance, exit with 10.
.TP
.B 7
The scheduler is unreachable. The command was not retried, because it may have been executed.
.TP
.B 9
The scheduler was unreachable for 10 minutes, tasks did not change in time, or \\-\\-timeout has passed.
.TP
.B 10
The scheduler rejected the request.
.TP
.B 11
A newer release has replaced this one while it was waiting.
.TP
.B 20
An update did not succeed, or a response with HTTP status 200 was not a scheduler's.
.TP
.B 30
Authentication failed.
.TP
.B 130
Interrupted. Operations that the scheduler has started continue.
{surroundings}.SH SEE ALSO
.BR aurora_admin (1),
.BR aurora\\-scheduler (8)
"""

ADMIN = """.TH AURORA_ADMIN 1 "{date}" "{version}" "User commands"
.ad l
.SH NAME
aurora_admin \\- administer an Aurora scheduler
.SH SYNOPSIS
.B aurora_admin
.I command
.RI [ option ]...
.RI [ cluster ]
.RI [ argument ]...
.SH DESCRIPTION
Quotas, maintenance of hosts, replicas of the log, backups and recovery. The cluster may be omitted if there is no clusters.json; the scheduler is then that of
.BR AURORA_URL .
.SH EXAMPLES
.EX
{examples}.EE
{commands}.SH EXIT STATUS
.TP
.B 0
Success.
.B host_drain
also exits with 0 if some hosts were not drained, and prints them.
.TP
.B 2
An option is unknown or has an invalid value.
.TP
.B 130
Interrupted.
.TP
.B 1
Any other failure.
{surroundings}.SH SEE ALSO
.BR aurora (1),
.BR aurora\\-scheduler (8)
"""

SURROUNDINGS = """.SH ENVIRONMENT
.TP
.B AURORA_URL
The scheduler of the cluster
.BR local ,
which is the default cluster. Default: that of the last login, or http://127.0.0.1:8081.
.TP
.B AURORA_TOKEN
A token, which takes precedence over other logins.
.TP
.B AURORA_CONFIG_ROOT
The directory of clusters.json. Default: /etc/aurora.
.TP
.B NO_COLOR
If set, output has no colours.
.SH FILES
.TP
.IR /etc/aurora/clusters.json ", " ~/.aurora/clusters.json
The clusters, as in [{"name": "west", "scheduler_uri": "https://aurora.example.com"}]. In place of scheduler_uri, zk and
scheduler_zk_path locate the leader through ZooKeeper.
.TP
.I ~/.aurora/logins
The tokens that aurora login has stored.
.TP
.I ~/.aurora/passwords
Passwords for schedulers, in the form of ~/.netrc, which is used where this file has none.
"""

AURORA_EXAMPLES = """
# Run three instances of a program, and wait until they are available.
echo '{"command": "exec ./server --port=$PORT_http", "ports": ["http"],
       "instances": 3, "cpus": 0.5, "ram": "512 MB"}' > web.json
aurora job run west/www/prod/web web.json

# Show their status and their output.
aurora job status west/www/prod/web
aurora task logs west/www/prod/web

# After a change of the file, update them, with a rollback if that fails.
aurora job plan west/www/prod/web web.json
aurora job run west/www/prod/web web.json

# List the jobs of a role as JSON.
aurora job list --json 'west/www/*'
"""

ADMIN_EXAMPLES = """
# Let production jobs of a role use up to 100 CPUs.
aurora_admin set_quota west www 100 400GB 2TB

# Drain two hosts, and reactivate them after the maintenance.
aurora_admin host_drain --hosts=a1.example.com,a2.example.com west
aurora_admin host_activate --hosts=a1.example.com,a2.example.com west

# Restore a backup.
aurora_admin scheduler_list_backups west
aurora_admin scheduler_stage_recovery west scheduler-backup-2026-12-17-08-14
aurora_admin scheduler_print_recovery_tasks west
aurora_admin scheduler_commit_recovery west
"""


def ask(build, *words):
    """The text of --help, with each option on a line of its own."""
    p = subprocess.run([os.path.join(build, words[0]), *words[1:], "--help"], check=True, capture_output=True, text=True,
                       env=dict(os.environ, COLUMNS="10000"))
    return re.sub(r" *\n {24}", "  ", p.stdout)


def rows(text):
    """The two columns of a list."""
    return re.findall(r"^  (\S+(?: \S+)*)  +(\S.*)$", text, re.M)


class Command:
    def __init__(self, build, *words):
        self.name, text = " ".join(words), ask(build, *words)
        usage, _, rest = text.partition("\n\n")
        self.arguments = re.sub(r"\[-(?:[^\[\]]|\[[^\]]*\])*\] ?", "", usage.partition(self.name)[2]).strip()
        self.text = re.split(r"\n\n(?:arguments|options):\n", rest)[0].strip()
        self.rows = rows(rest)

    def page(self, common):
        page = f".SS {roff(f'{self.name} {self.arguments}'.strip())}\n"
        page += "\n.PP\n".join(roff(line) for line in self.text.split("\n\n")) + "\n"
        return page + "".join(f".TP\n.B {roff(left)}\n{roff(right)}\n" for left, right in self.rows if (left, right) not in common)


def section(title, commands, common):
    return f".SH {roff(title.upper())}\n" + "".join(c.page(common) for c in commands)


def page(template, groups, examples, **values):
    """groups: lists of commands by title. What all commands have in common is explained once."""
    commands = [c for group in groups.values() for c in group]
    counts = collections.Counter(row for c in commands for row in set(c.rows))
    common = [row for row in commands[0].rows if counts[row] == len(commands)]
    text = "".join(section(title, group, common) for title, group in groups.items())
    text += ".SH COMMON OPTIONS\n" + "".join(f".TP\n.B {roff(left)}\n{roff(right)}\n" for left, right in common)
    return template.format(commands=text, examples="".join(f"{roff(line)}\n" for line in examples.strip().splitlines()),
                           surroundings=SURROUNDINGS, **values)


def commands_of(build, program, name):
    """A noun without a list of verbs is a command itself."""
    text = ask(build, program, name)
    verbs = [[verb] for verb, _ in rows(text)] if " SUBCOMMAND " in text else [[]]
    return [Command(build, program, name, *verb) for verb in verbs]


def nouns(build):
    """The commands of `aurora`, by title."""
    return {summary.partition(": ")[0]: commands_of(build, "aurora", noun) for noun, summary in rows(ask(build, "aurora"))}


def admin_commands(build):
    return [c for name, _ in rows(ask(build, "aurora_admin")) for c in commands_of(build, "aurora_admin", name)]


def pages(build, **values):
    return {"aurora.1": page(AURORA, nouns(build), AURORA_EXAMPLES, **values),
            "aurora_admin.1": page(ADMIN, {"Commands": admin_commands(build)}, ADMIN_EXAMPLES, **values)}
