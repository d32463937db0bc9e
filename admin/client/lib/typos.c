#include "admin/client/lib/typos.h"

#include "admin/client/lib/diagnosis.h"
#include "core/jobspec/field.h"
#include "core/thrift/job_key.h"

enum { SHORTEST_NAME = 3, LONG_NAME = 8, MAX_COMPARED_BYTES = 32 };

bool names_are_near(struct str a, struct str b)
{
    uint32_t longer = a.n > b.n ? a.n : b.n;
    a = lower_case(a);
    b = lower_case(b);
    if (str_eq(a, b)) return true;

    /* Very short names are all near each other. */
    if (longer < SHORTEST_NAME) return false;

    /* Only the parts that differ are compared. */
    while (a.n && b.n && a.p[a.n - 1] == b.p[b.n - 1]) a.n--, b.n--;
    while (a.n && b.n && *a.p == *b.p) a.p++, b.p++, a.n--, b.n--;
    if (a.n > MAX_COMPARED_BYTES || b.n > MAX_COMPARED_BYTES) return false;
    if (a.n == 2 && b.n == 2 && a.p[0] == b.p[1] && a.p[1] == b.p[0]) return true;
    return edit_distance(a, arena_str(&client.arena, b).p) <= (longer >= LONG_NAME ? 2U : 1U);
}

void warn_if_job_is_unknown(struct cluster *c, const struct api_job_key *job)
{
    /* The list of jobs lacks those that have ended, but they have a history. */
    struct arena *a = &client.arena;
    struct api_job_key key = *job;
    if (diagnosis_try(c, API_METHOD_GET_JOB_HISTORY, &(struct api_get_job_history_args){ &key }, a).job_history_result)
        return;
    const struct api_get_jobs_result *all =
        diagnosis_try(c, API_METHOD_GET_JOBS, &(struct api_get_jobs_args){ .owner_role = job->role }, a)
            .get_jobs_result;
    if (!all) return;

    const struct api_job_key *meant = NULL;
    for (uint32_t i = 0; i < all->n_configs; i++) {
        const struct api_job_key *other = all->configs[i].key;
        if (!other) continue;
        if (job_key_eq(other, job)) return;
        if (names_are_near(other->environment, job->environment) && names_are_near(other->name, job->name))
            meant = other;
    }
    if (meant)
        warn("no such job: %s; did you mean %s?", job_text(c->name, job), job_text(c->name, meant));
    else
        warn("no such job: %s", job_text(c->name, job));
}
