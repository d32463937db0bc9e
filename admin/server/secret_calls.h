/* The part of the calls about stored secrets that needs the keys. The core does the rest (core/secrets/commands.h). */
#ifndef AURORA_ADMIN_SERVER_SECRET_CALLS_H
#define AURORA_ADMIN_SERVER_SECRET_CALLS_H

#include "admin/server/app.h"

/* Adds its secret_input to a command, and takes a value out of its arguments. The command must be stepped before the
 * store changes, and before `scratch` is released. Other commands stay as they are. */
void secret_calls_prepare(const struct app *a, struct sched_event *ev, struct arena *scratch);
/* Logs which key encrypts, and whether stored secrets need a key that this scheduler lacks. */
void secret_calls_report_keys(const struct app *a);
/* For the metric secrets_unreadable. */
int64_t secret_calls_count_unreadable(void *app);

#endif
