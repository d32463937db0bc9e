/* The scripts that save and load a dump, and the config of the task in which one is loaded: core/transfer/README.md. */
#ifndef AURORA_CORE_LAUNCH_DUMP_SCRIPT_H
#define AURORA_CORE_LAUNCH_DUMP_SCRIPT_H

#include "core/launch/plan.h"

/* The last output of a script that has succeeded. Docker's client may exit with 0 when it loses its daemon. */
#define DUMP_SUCCESS "aurora-dump-has-succeeded"
/* On standard error, this precedes what a dump lacks. */
#define DUMP_WARNING "aurora-dump-warning: "
/* A part of the error of a load that was ended for lack of disk, which says nothing about its dump. */
#define DUMP_NO_SPACE "the agent's disk has too little free space"

/* Writes the dump to standard output. It gives up when its input ends. */
struct str dump_save_script(const struct launch_plan *plan, const struct api_dump_method *dump, struct arena *a);
/* Reads the dump from standard input. `plan` is that of the job, not of its loader. */
struct str dump_load_script(const struct launch_plan *plan, const struct api_dump_method *dump, struct arena *a);
/* For a task on a volume. It exits with DUMP_NO_SPACE_STATUS if the volume's disk has less free. */
struct str dump_space_script(int64_t needed_bytes, struct arena *a);
#define DUMP_NO_SPACE_STATUS "75"
/* The job without all that could reach others, or be reached by them. In a rehearsal it has a low weight. */
const struct api_task_config *dump_loader_config(const struct launch_plan *plan, bool is_rehearsal, struct arena *a);

#endif
