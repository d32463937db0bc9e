/* The variables that a job gives one of its processes. Of several with one name, the later source wins:
 *
 *     the entries of `env_file`, in their order  <  `secrets`  <  `env`, with its templates
 *
 * Public variables may appear wherever the config does. Secret ones travel as launch_plan.variables says. Which names
 * are public depends on the config alone, so the two lists fit together even if a secret changes between them. */
#ifndef AURORA_CORE_LAUNCH_VARIABLES_H
#define AURORA_CORE_LAUNCH_VARIABLES_H

#include "core/base/env_file.h"
#include "core/launch/placeholders.h"
#include "core/launch/plan.h"

struct variable_list {
    struct env_variable *v;
    uint32_t n;
};

/* Whether `env` or `env_file` of the process name a secret. */
bool command_names_secrets(const struct api_command_task *c);

/* `env`, without the templates that name a secret. */
struct variable_list variables_public(const struct launch_process *process, const struct placeholder_values *values,
                                      struct arena *a);
/* All others, with values->secrets. A secret that this list lacks sets nothing. */
struct variable_list variables_secret(const struct launch_process *process, const struct placeholder_values *values,
                                      struct arena *a);
/* Parses each secret of `env_file` once, and fills values->merged. The other functions then parse nothing, for any
 * number of tasks. */
void variables_merge_files(const struct launch_plan *plan, struct secret_list *values, struct arena *a);
/* If `earlier`, a read for the same plan, has the same values, its merged files serve for these too. They are not
 * copied. */
void variables_reuse_files(struct secret_list earlier, struct secret_list *values);
/* What the merged files add to the work of one launch, in launches of a plain task. */
uint32_t variables_extra_work(struct secret_list values);
/* The part of launch_secrets_problem() that concerns the variables of all processes. */
struct str variables_problem(const struct launch_plan *plan, struct secret_list values, struct arena *a);

#endif
