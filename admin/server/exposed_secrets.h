/* Finds secrets of a whole role that production uses, and that a token of another environment could read by deploying a
 * job that prints them. An environment counts as production if its name begins with "prod". */
#ifndef AURORA_ADMIN_SERVER_EXPOSED_SECRETS_H
#define AURORA_ADMIN_SERVER_EXPOSED_SECRETS_H

#include "admin/server/app.h"
#include "core/launch/plan.h"

/* Appends a line if the task uses such secrets. */
void exposed_secrets_warn(const struct app *a, const struct launch_plan *plan, struct buf *lines);
/* Sets exposedJob in the response of listSecrets. Other responses stay as they are. */
void exposed_secrets_mark(const struct app *a, const struct api_response *response);

#endif
