/* The scripts that save and load a dump, and the config of the task in which one is loaded: core/transfer/README.md. */
#ifndef AURORA_CORE_LAUNCH_DUMP_SCRIPT_H
#define AURORA_CORE_LAUNCH_DUMP_SCRIPT_H

#include "core/launch/plan.h"

/* The last output of a script that has succeeded. Docker's client may exit with 0 when it loses its daemon. */
#define DUMP_SUCCESS "aurora-dump-has-succeeded"
/* On standard error, this precedes what a dump lacks. */
#define DUMP_WARNING "aurora-dump-warning: "

/* Writes the dump to standard output. It gives up when its input ends. */
struct str dump_save_script(const struct launch_plan *plan, const struct api_dump_method *dump, struct arena *a);
/* Reads the dump from standard input. `plan` is that of the job, not of its loader. */
struct str dump_load_script(const struct launch_plan *plan, const struct api_dump_method *dump, struct arena *a);
/* The job without all that could reach others, or be reached by them. */
const struct api_task_config *dump_loader_config(const struct launch_plan *plan, struct arena *a);

#endif
