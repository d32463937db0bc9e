/* aurora-volume: the task that packs or fills a volume on its agent (core/platform/backup/transfer/README.md). One
 * process talks to the leader. Its child, whose root directory is the volume, reads or writes the files. */
#ifndef AURORA_MESOS_AGENT_TRANSFER_PROGRAM_H
#define AURORA_MESOS_AGENT_TRANSFER_PROGRAM_H

/* Its variables. */
#define TRANSFER_URL "AURORA_TRANSFER_URL"
#define TRANSFER_TICKET "AURORA_TRANSFER_TICKET"
#define TRANSFER_VOLUME "AURORA_TRANSFER_VOLUME"   /* the id */
#define TRANSFER_FILL_MB "AURORA_TRANSFER_FILL_MB" /* the size of a receiver's volume; unset for a sender */
#define TRANSFER_DISKS "AURORA_TRANSFER_DISKS"     /* the roots of the agent's PATH disks, each before a colon */
/* For a receiver: the size of the archive, if that is known. */
#define TRANSFER_BYTES "AURORA_TRANSFER_BYTES"
/* Only for a shared directory: its path. */
#define TRANSFER_DIRECTORY "AURORA_TRANSFER_DIRECTORY"
/* These are set or unset: struct copy_options. */
#define TRANSFER_LIVE "AURORA_TRANSFER_LIVE"
#define TRANSFER_BACKUP "AURORA_TRANSFER_BACKUP"
#define TRANSFER_VERIFY "AURORA_TRANSFER_VERIFY"
#define TRANSFER_DOCKER "AURORA_TRANSFER_DOCKER"
/* Which directory of the volume each path of its job shows: layout_text() of core/volumes/layout.h. */
#define TRANSFER_LAYOUT "AURORA_TRANSFER_LAYOUT"
/* For the sender of a backup: the paths that it leaves out, each before a newline. */
#define TRANSFER_EXCLUDE "AURORA_TRANSFER_EXCLUDE"
/* For the same: it reports the digest of its listing (listing.h), and sends nothing if that equals this number. */
#define TRANSFER_LISTING "AURORA_TRANSFER_LISTING"
/* Only for a dump: the script, and the id and the kind of launch of the task in which it runs. mesos-local adds that
 * task's AURORA_TRANSFER_PID and _OWNER, or its AURORA_TRANSFER_CONTAINER and _ENGINE. */
#define TRANSFER_SCRIPT "AURORA_TRANSFER_SCRIPT"
#define TRANSFER_TASK "AURORA_TRANSFER_TASK"
#define TRANSFER_LAUNCH "AURORA_TRANSFER_LAUNCH"
/* For the sender of a dump: the script that prints which directories the dump covers (cover.h). */
#define TRANSFER_COVER "AURORA_TRANSFER_COVER"
/* For the sender of an upgrade whose new image may make the dump: dump_script.h. */
#define TRANSFER_NEW_IMAGE "AURORA_TRANSFER_NEW_IMAGE"
#define TRANSFER_LOGIN_SCRIPT "AURORA_TRANSFER_LOGIN_SCRIPT"
#define TRANSFER_NEW_SCRIPT "AURORA_TRANSFER_NEW_SCRIPT"
/* Set if the script takes a line of input for a heartbeat (dump_save.sh). */
#define TRANSFER_HEARTBEAT "AURORA_TRANSFER_HEARTBEAT"

/* An argument is the volume's directory, which is otherwise where a Mesos agent keeps it. Returns the exit status:
 * EX_UNAVAILABLE if the leader could not be told of a failure. */
int transfer_program(int argc, char **argv);

#endif
