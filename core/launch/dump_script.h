/* The scripts that save and load a dump, and the config of the task in which one is loaded:
 * core/platform/backup/transfer/README.md. */
#ifndef AURORA_CORE_LAUNCH_DUMP_SCRIPT_H
#define AURORA_CORE_LAUNCH_DUMP_SCRIPT_H

#include "core/launch/plan.h"

/* The last output of a script that has succeeded. Docker's client may exit with 0 when it loses its daemon. */
#define DUMP_SUCCESS "aurora-dump-has-succeeded"
/* On standard error, this precedes what a dump lacks. */
#define DUMP_WARNING "aurora-dump-warning: "
enum { DUMP_WARNING_BYTES = 2048 }; /* with those words */
/* A part of the error of a load that was ended for lack of disk, which says nothing about its dump. */
#define DUMP_NO_SPACE "the agent's disk has too little free space"
/* Likewise, of a loader with less memory than its job, if the kernel has killed one of its processes. */
#define DUMP_NO_MEMORY "a process was killed for memory"
/* A foreign dump is one that another program has written. In the frame of a dump (net/dump_frame.h), it follows one of
 * these lines. They are no valid SQL, so a loader that does not know them fails. */
#define DUMP_FOREIGN_SQL "aurora foreign dump: sql\n"
#define DUMP_FOREIGN_ARCHIVE "aurora foreign dump: pg_restore\n"
/* On the volume, from a load until its check. */
#define DUMP_NOTES_FILE ".aurora-loaded"
/* This line of a cover asks the sender for a census (mesos/agent/transfer/census.h). */
#define DUMP_WANTS_CENSUS "census"
/* In a last report, this precedes the sender's census, or the directories that the receiver has filled with the
 * copy's files, one in each line. */
#define DUMP_DIRECTORIES_MARK "\naurora-dump-directories: "
enum { DUMP_DIRECTORIES_BYTES = 4096 };

enum dumped_task {
    DUMPS_INSTANCE,
    DUMPS_LOADER, /* a container that has just been started on the instance's volume */
};

/* Prints the directories of the volume that a dump covers. It precedes the dump, and waits for a loader's server. */
struct str dump_cover_script(const struct launch_plan *plan, const struct api_dump_method *dump, enum dumped_task task,
                             struct arena *a);
/* Writes the dump to standard output. It gives up when its input ends. */
struct str dump_save_script(const struct launch_plan *plan, const struct api_dump_method *dump, struct arena *a);

/* For an upgrade with the preset `postgres`: scripts/dump_upgrade_postgres.sh. The first runs in the old version's
 * loader. The second runs in the new image, with the argument "compare" or "save". */
struct str dump_login_script(const struct launch_plan *plan, const struct api_dump_method *dump, struct arena *a);
struct str dump_new_image_script(void);

/* How a loader differs from its job, besides its isolation. */
struct loader_options {
    bool is_rehearsal;
    struct str census;      /* of a rehearsal: the files that the volume had */
    struct str copied;      /* for a check: the directories that have got the copy's files, and so are not compared */
    bool is_restarted;      /* the dump has been loaded, and is now checked */
    int64_t ram_mb;         /* less than the job's; 0: the job's */
    int64_t original_bytes; /* of a rehearsal: what the volume took when the dump was made; 0: unknown */
};

/* Reads the dump from standard input, and prints its cover. Without Docker, it also restarts the job's command, and
 * checks the data. `plan` is that of the job, not of its loader. */
struct str dump_load_script(const struct launch_plan *plan, const struct api_dump_method *dump,
                            struct loader_options options, struct arena *a);
/* Checks the data in a container that has been restarted. It is run like a script that saves. */
struct str dump_check_script(const struct launch_plan *plan, const struct api_dump_method *dump,
                             struct loader_options options, struct arena *a);
/* For a task on a volume. It exits with DUMP_NO_SPACE_STATUS if the volume's disk has less free. */
struct str dump_space_script(int64_t needed_bytes, struct arena *a);
#define DUMP_NO_SPACE_STATUS "75"
/* The job without all that could reach others, or be reached by them. In a rehearsal it has a low weight. */
const struct api_task_config *dump_loader_config(const struct launch_plan *plan, struct loader_options options,
                                                 struct arena *a);

#endif
