/* Applications, and their releases. README.md explains the records and the steps. */
#ifndef AURORA_CORE_PLATFORM_APPS_RELEASE_RELEASE_H
#define AURORA_CORE_PLATFORM_APPS_RELEASE_RELEASE_H

#include "core/sched/command.h"

extern const struct sched_feature release_feature;

/* admission.c */
void cmd_plan_release(struct command *c);
void cmd_start_release(struct command *c);
/* control.c */
void cmd_abort_release(struct command *c);
void cmd_revert_application(struct command *c);
/* application_views.c */
void cmd_list_applications(struct command *c);
void cmd_get_application(struct command *c);
void cmd_get_task_releases(struct command *c);
/* release_views.c */
void cmd_get_release(struct command *c);

/* Returns false, with a transient error in the response, while an application of the environment is being destroyed. */
bool environment_is_settled(struct command *c, struct str role, struct str environment);

/* Removes the operations of releases from a backup before it is restored. Those releases then fail instead of
 * continuing, because their migrations may have run after the backup. Runs on any thread. */
void releases_interrupt(struct store *backup);

#endif
