#include "core/secrets/plans.h"

#include "core/launch/task_secrets.h"
#include "core/thrift/job_key.h"

#include <assert.h>

const char *secret_users_text(struct command *c, const struct api_secret_summary *secret)
{
    assert(secret->n_jobs > 0);
    const char *first = job_key_text(&secret->jobs[0], c->a).p;
    if (secret->n_jobs == 1) return first;
    return arena_strf(c->a, "%s and %s%s", first, secret->more_jobs ? "more than " : "",
                      command_count(c, secret->n_jobs - 1, "other job"))
        .p;
}

void plan_new_value(struct command *c, struct call_plan *plan, const struct secret_search *found)
{
    if (!found->n_secrets || !found->secrets->n_jobs) return;

    plan_add(plan, API_PLAN_STEP_KIND_CHANGE, "It is used by %s.", secret_users_text(c, found->secrets));
    if (found->uses & USE_AS_PASSWORD)
        plan_add(plan, API_PLAN_STEP_KIND_CHANGE, "Routes stop accepting the old passwords within seconds.");
    if (found->uses & USE_AS_CERTIFICATE)
        plan_add(plan, API_PLAN_STEP_KIND_CHANGE, "Routes get the new certificate without a restart.");
    if (found->uses & USE_IN_TASK)
        plan_add(plan, API_PLAN_STEP_KIND_KEEP, "Running tasks keep the old value until they restart.");
}

static void plan_consequence(struct command *c, struct call_plan *plan, struct str text)
{
    command_warn(c, text);
    plan_add(plan, API_PLAN_STEP_KIND_STOP, "Then %s.", text.p);
}

void plan_deletion(struct command *c, struct call_plan *plan, const struct secret_search *found)
{
    assert(found->n_secrets == 1);
    const struct api_secret_summary *secret = found->secrets;
    const char *name = secret_path(secret->role, secret->environment, secret->name, c->a);
    plan_add(plan, API_PLAN_STEP_KIND_STOP, "This deletes the secret %s.", name);
    if (!secret->n_jobs) {
        plan_add(plan, API_PLAN_STEP_KIND_KEEP, "No job uses it.");
        return;
    }

    const char *users = secret_users_text(c, secret);
    if (found->uses & USE_IN_TASK) plan_add(plan, API_PLAN_STEP_KIND_KEEP, "Running tasks keep their value.");

    /* The secret of the whole role takes the place of that of an environment. */
    if (secret->environment.p && store_secret(c->s->store, secret->role, (struct str){ 0 }, secret->name)) {
        const char *shared = secret_path(secret->role, (struct str){ 0 }, secret->name, c->a);
        if (found->uses & USE_IN_TASK)
            plan_consequence(c, plan, arena_strf(c->a, "new tasks of %s get the role's secret %s", users, shared));
        if (found->uses & (USE_AS_PASSWORD | USE_AS_CERTIFICATE))
            plan_consequence(c, plan, arena_strf(c->a, "routes of %s use the role's secret %s at once", users, shared));
        return;
    }

    if (found->uses & USE_IN_TASK)
        plan_consequence(
            c, plan,
            arena_strf(c->a, "new tasks of %s stay pending without %s, unless -secrets_dir has it", users, name));
    if (found->uses & USE_AS_PASSWORD)
        plan_consequence(c, plan, arena_strf(c->a, "routes of %s that have it as their password let nobody in", users));
    if (found->uses & USE_AS_CERTIFICATE)
        plan_consequence(c, plan, arena_strf(c->a, "routes of %s lack the secret of their certificate", users));
}
