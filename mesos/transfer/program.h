/* aurora-volume: the task that packs or fills a volume on its agent (core/transfer/README.md). One process talks to the
 * leader. Its child, whose root directory is the volume, reads or writes the files. */
#ifndef AURORA_MESOS_TRANSFER_PROGRAM_H
#define AURORA_MESOS_TRANSFER_PROGRAM_H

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
#define TRANSFER_VERIFY "AURORA_TRANSFER_VERIFY"
#define TRANSFER_DOCKER "AURORA_TRANSFER_DOCKER"
/* For an import into a job with `data.mounts`: their names, with spaces between. */
#define TRANSFER_MOUNTS "AURORA_TRANSFER_MOUNTS"
/* Only for a dump: the script, and the id and the kind of launch of the task in which it runs. mesos-local adds that
 * task's AURORA_TRANSFER_PID and _OWNER, or its AURORA_TRANSFER_CONTAINER and _ENGINE. */
#define TRANSFER_SCRIPT "AURORA_TRANSFER_SCRIPT"
#define TRANSFER_TASK "AURORA_TRANSFER_TASK"
#define TRANSFER_LAUNCH "AURORA_TRANSFER_LAUNCH"
/* Set if the script takes a line of input for a heartbeat (dump_save.sh). */
#define TRANSFER_HEARTBEAT "AURORA_TRANSFER_HEARTBEAT"

/* An argument is the volume's directory, which is otherwise where a Mesos agent keeps it. Returns the exit status:
 * EX_UNAVAILABLE if the leader could not be told of a failure. */
int transfer_program(int argc, char **argv);

#endif
