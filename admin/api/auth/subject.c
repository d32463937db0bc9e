#include "admin/api/auth/subject.h"

static bool has_action(const struct subject *who, struct permission wanted, struct str action)
{
    wanted.parts[PART_ACTION] = action;
    if (!who->token) return accounts_allow(who->accounts, who->name, wanted.parts, PERMISSION_PARTS);

    for (uint32_t i = 0; i < who->token->n_grants; i++) {
        const struct api_grant *g = &who->token->grants[i];
        if (who->ignores_read_grants && g->kind == API_GRANT_KIND_READ) continue;
        if (grant_allows(g, &wanted)) return true;
    }
    return false;
}

static bool deploys(const struct subject *who, struct permission wanted)
{
    static const char *const deploying[] = { "applyJob",        "createJob",           "startJobUpdate",
                                             "scheduleCronJob", "replaceCronTemplate", "startRelease" };
    for (size_t i = 0; i < sizeof(deploying) / sizeof(*deploying); i++)
        if (has_action(who, wanted, str_c(deploying[i]))) return true;
    return false;
}

bool subject_has(const struct subject *who, struct permission wanted)
{
    struct str action = wanted.parts[PART_ACTION];
    if (has_action(who, wanted, action)) return true;

    /* A user who may deploy a job may read it. That user can already run commands in its name, and hiding its data
     * would let a client write back an incomplete config. */
    if (str_eq(action, STR("readJob"))) return deploys(who, wanted);

    const struct method *m = method_find(action);
    return m && m->also_for && has_action(who, wanted, str_c(m->also_for));
}

bool subject_reads_job(const struct subject *who, const struct api_job_key *job)
{
    return subject_has(who, permission_for(PERMISSION_JOBS, "readJob", job ? *job : (struct api_job_key){ 0 }));
}

bool subject_runs_commands(const struct subject *who, const struct api_job_key *job)
{
    if (deploys(who, permission_for(PERMISSION_JOBS, "applyJob", *job))) return true;
    return subject_has(who, permission_for("task", "exec", *job));
}

bool subject_reads_data(const struct subject *who, const struct api_job_key *job, bool is_private)
{
    /* A user who can run commands in the job's name reaches its files anyway. */
    if (subject_runs_commands(who, job)) return true;

    struct subject without_read_grants = *who;
    without_read_grants.ignores_read_grants = true;
    return !is_private && subject_reads_job(&without_read_grants, job);
}

bool subject_reads_cluster(const struct subject *who)
{
    if (!who->token || !who->token->n_grants) return true;
    for (uint32_t i = 0; i < who->token->n_grants; i++)
        if (who->token->grants[i].kind != API_GRANT_KIND_EDGE) return true;
    return false;
}
