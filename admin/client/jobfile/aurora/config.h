/* A job in Aurora's JSON, loaded as Aurora's client loads it: checked against the schema, completed with defaults, with
 * its {{templates}} expanded and its values converted to their types. Errors go to the source. */
#ifndef AURORA_ADMIN_CLIENT_JOBFILE_AURORA_CONFIG_H
#define AURORA_ADMIN_CLIENT_JOBFILE_AURORA_CONFIG_H

#include "admin/client/jobfile/jobfile_impl.h"

#define THERMOS_EXECUTOR "AuroraExecutor"

/* Every node of a loaded tree is the first field of one of these. */
struct config_value {
    struct node node;
    const struct node *written; /* before expansion and conversion */
    const char *type;           /* as in the schema, with a choice decided */
    const char *path;           /* for messages: "task.processes[0].name" */
    bool is_default;            /* not in the file; its location is that of the enclosing object */
};

static inline const struct config_value *config_value_of(const struct node *n)
{
    return (const struct config_value *)n;
}

/* config.c */
/* Checks the names and shapes of all fields, and adds the defaults. */
struct node *config_load(struct source *s, const struct node *job);
/* Expands and converts n, which may be NULL, and everything below it. Checks for required fields. */
void config_resolve(struct source *s, struct node *n);

/* template.c */
/* Expands the templates in `text` in the scope of n. Those that are bound after loading remain. */
struct str template_expand(struct source *s, const struct node *n, struct str text);
/* A scalar as Python prints it: True, 1.0. */
struct str template_scalar(const struct node *n);

/* processes.c */
/* Checks that Thermos can run the processes of the task in the order that its constraints give. */
void config_check_processes(struct source *s, const struct node *task);

/* thermos_data.c */
/* The executor's data: the job as it was written, without the fields that only the scheduler needs. */
struct str thermos_data(const struct node *job);
/* Whether Thermos does the same with both, although different clients may have written them. */
bool thermos_data_equivalent(struct str a, struct str b);

#endif
