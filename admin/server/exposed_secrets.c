#include "admin/server/exposed_secrets.h"

#include "admin/api/auth/grants.h"
#include "core/store/secret_records.h"
#include "core/thrift/job_key.h"
#include "core/tokens/tokens.h"

/* One response examines at most this many grants, so that it delays the event loop by a few milliseconds at most. */
enum { MAX_GRANTS = 20000 };

/* Secrets are sorted by role, so the last result usually applies to the next one too. */
struct token_search {
    const struct store *store;
    struct str role, environment;
    bool has_outsider;
    uint32_t n_grants;
};

static bool may_deploy(struct token_search *x, const struct api_token *t, struct str environment)
{
    struct api_job_key scope = { x->role, environment, str_c(permission_some) };
    struct permission wanted = permission_for(PERMISSION_JOBS, "applyJob", scope);
    x->n_grants += t->n_grants;
    for (uint32_t i = 0; i < t->n_grants; i++)
        if (grant_allows(&t->grants[i], &wanted)) return true;
    return false;
}

/* Whether the job is in production, and a valid token may deploy to its role, but not to its environment. */
static bool is_exposed(struct token_search *x, const struct api_job_key *job)
{
    if (!job_is_production(job)) return false;
    if (str_eq(x->role, job->role) && str_eq(x->environment, job->environment)) return x->has_outsider;

    x->role = job->role;
    x->environment = job->environment;
    x->has_outsider = false;
    int64_t now_ms = app_now_ms(NULL);
    for (const struct api_stored_token *e = token_next(x->store, NULL); e; e = token_next(x->store, e)) {
        if (x->has_outsider || ++x->n_grants > MAX_GRANTS) break;
        if (token_state(e->token, now_ms) != API_TOKEN_STATE_VALID) continue;
        x->has_outsider = may_deploy(x, e->token, str_c(permission_some)) && !may_deploy(x, e->token, job->environment);
    }
    return x->has_outsider;
}

void exposed_secrets_warn(const struct app *a, const struct launch_plan *plan, struct buf *lines)
{
    struct token_search search = { .store = sched_store(a->sched) };
    const struct api_job_key *job = plan->task->job;
    if (!job_key_valid(job)) return;

    struct buf names = { 0 };
    for (const struct secret *s = plan->secrets.v; s < plan->secrets.v + plan->secrets.n; s++) {
        const struct api_stored_secret *stored = store_job_secret(search.store, job, s->name);
        if (stored && !stored->environment.p)
            buf_addf(&names, "%s%.*s/%.*s", names.len ? ", " : "", STR_ARG(job->role), STR_ARG(s->name));
    }
    if (names.len && is_exposed(&search, job))
        buf_addf(lines,
                 "a token of another environment could read the whole role's secrets, of which this job uses %s. Set "
                 "new values with 'aurora secret set %.*s/%.*s/NAME'\n",
                 buf_cstr(&names), STR_ARG(job->role), STR_ARG(job->environment));
    buf_release(&names);
}

void exposed_secrets_mark(const struct app *a, const struct api_response *response)
{
    const struct api_secrets_result *all = response->result ? response->result->secrets_result : NULL;
    if (!all) return;

    struct token_search search = { .store = sched_store(a->sched) };
    for (uint32_t i = 0; i < all->n_secrets; i++) {
        struct api_secret_summary *s = &all->secrets[i];
        for (uint32_t k = 0; k < s->n_jobs && !s->environment.p && !s->exposed_job; k++)
            if (is_exposed(&search, &s->jobs[k])) s->exposed_job = &s->jobs[k];
    }
}
