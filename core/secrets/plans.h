/* What it does to its users when a secret is replaced or deleted. Each function takes a finished search for it. */
#ifndef AURORA_CORE_SECRETS_PLANS_H
#define AURORA_CORE_SECRETS_PLANS_H

#include "core/sched/plan.h"
#include "core/secrets/users.h"

/* "shop/prod/web and 2 other jobs", for a secret that has users. */
const char *secret_users_text(struct command *c, const struct api_secret_summary *secret);
void plan_new_value(struct command *c, struct call_plan *plan, const struct secret_search *found);
/* What happens to the users is also a warning of the response. */
void plan_deletion(struct command *c, struct call_plan *plan, const struct secret_search *found);

#endif
