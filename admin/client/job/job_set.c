#include "admin/client/job/job_set.h"

#include "admin/client/job/each_job.h"
#include "admin/client/jobfile/aurora/deploy.h"
#include "admin/client/jobfile/jobfile.h"
#include "core/base/limits.h"
#include "core/thrift/folded_name.h"
#include "core/thrift/job_key.h"
#include "core/thrift/task_routes.h"

#include <stdlib.h>

/* ---- reading ---- */

static enum status find_clusters(const char *path, struct job_set *set)
{
    for (uint32_t i = 0; i < set->n; i++) {
        struct set_job *j = &set->v[i];
        enum status st = cluster_find(j->key.cluster, &j->cluster);
        if (st) return st;
        if (set->release && j->cluster != set->v->cluster)
            return fail(STATUS_CONFIG, "%s: all jobs of an application must have the same cluster", path);
        for (uint32_t k = 0; k < i; k++)
            if (set->v[k].cluster == j->cluster && job_key_eq(&set->v[k].key.job, &j->key.job))
                return fail(STATUS_CONFIG, "%s: jobs %u and %u are both %s", path, k + 1, i + 1, j->key.text);
    }
    return STATUS_OK;
}

static enum status prepare_request(struct set_job *j, struct job *job, const char *message)
{
    enum status st = aurora_job_prepare(j->cluster, job);
    j->request = (struct api_deploy_request){ .description = job->description,
                                              .settings = job->settings,
                                              .has_metadata = true,
                                              .n_metadata = job->n_update_metadata,
                                              .metadata = job->update_metadata,
                                              .message = str_c(message) };
    THRIFT_SET(&j->request, follows_update, true);
    return st;
}

/* The scheduler compares a job's routes only with those of jobs that exist. */
static enum status check_shared_hosts(const char *path, const struct job_set *set)
{
    struct route_list *routes = ARENA_ARRAY(&client.arena, struct route_list, set->n);
    for (uint32_t i = 0; i < set->n; i++) {
        routes[i] = task_routes(set->v[i].request.description->task_config, &client.arena);
        for (uint32_t at = 0; at < routes[i].n; at++)
            for (uint32_t k = 0; k < i; k++) {
                const struct api_route *r = &routes[i].v[at];
                const char *error = set->v[k].cluster == set->v[i].cluster ? route_conflict(r, routes[k]) : NULL;
                if (error)
                    return fail(STATUS_REFUSED, "%s: route %s of %s and %s: %s", path, route_text(r, &client.arena),
                                set->v[k].key.text, set->v[i].key.text, error);
            }
    }
    return STATUS_OK;
}

enum status job_set_read(const char *path, const struct job_key *key, const char *message, struct job_set *ret)
{
    struct jobs jobs;
    struct job_key *keys;
    enum status st = jobfile_select(path, key, &jobs, &keys);
    if (st) return st;

    *ret = (struct job_set){ ARENA_ARRAY(&client.arena, struct set_job, jobs.n), jobs.n, jobs.release };
    if (key->cluster && jobs.v->has_application)
        warn("%s is deployed alone, outside a release of its application", key->text);
    for (uint32_t i = 0; i < jobs.n; i++) ret->v[i] = (struct set_job){ .key = keys[i] };
    st = find_clusters(path, ret);
    for (uint32_t i = 0; i < jobs.n && !st; i++) {
        if (i == 0 || ret->v[i].cluster != ret->v[i - 1].cluster) st = rpc_wait_ready(ret->v[i].cluster);
        if (!st) st = prepare_request(&ret->v[i], &jobs.v[i], message);
    }

    /* The scheduler sees all jobs of a release, and compares them itself. */
    if (st || ret->release) return st;
    return check_shared_hosts(path, ret);
}

/* ---- capacity ---- */

static int compare_hosts(const void *a, const void *b)
{
    return str_cmp(((const struct api_agent_claim *)a)->host, ((const struct api_agent_claim *)b)->host);
}

static void join_claim(struct api_agent_claim *sum, const struct api_agent_claim *more)
{
    for (uint32_t k = 0; k < sum->n_amounts && k < more->n_amounts; k++) sum->amounts[k] += more->amounts[k];
    if (!more->n_ports) return;
    struct api_port_claim *ports = ARENA_ARRAY(&client.arena, struct api_port_claim, sum->n_ports + more->n_ports);
    for (uint32_t k = 0; k < sum->n_ports; k++) ports[k] = sum->ports[k];
    for (uint32_t k = 0; k < more->n_ports; k++) ports[sum->n_ports++] = more->ports[k];
    sum->ports = ports;
}

/* sum->agents is malloc'ed. */
static void add_claims(struct api_agent_claims *sum, const struct api_agent_claims *more)
{
    if (!more->n_agents) return;
    struct api_agent_claim *v = xrealloc(sum->agents, (sum->n_agents + more->n_agents) * sizeof(*v));
    uint32_t n = sum->n_agents + more->n_agents;
    memcpy(v + sum->n_agents, more->agents, more->n_agents * sizeof(*v));
    qsort(v, n, sizeof(*v), compare_hosts);

    sum->agents = v;
    sum->n_agents = 0;
    for (uint32_t i = 0; i < n; i++)
        if (sum->n_agents && str_eq(v[sum->n_agents - 1].host, v[i].host))
            join_claim(&v[sum->n_agents - 1], &v[i]);
        else
            v[sum->n_agents++] = v[i];
}

static bool claims_fit_request(const struct api_agent_claims *claims)
{
    size_t entries = claims->n_agents;
    for (uint32_t i = 0; i < claims->n_agents; i++) {
        if (claims->agents[i].n_ports > LIMIT_AGENT_PORT_CLAIMS) return false;
        entries += claims->agents[i].n_ports;
    }
    return entries <= LIMIT_PLAN_CLAIMS;
}

/* ---- plans ---- */

/* The scheduler compares a job only with those that exist. */
static void warn_of_namesakes(const struct job_set *set)
{
    struct str *names = ARENA_ARRAY(&client.arena, struct str, set->n);
    for (uint32_t i = 0; i < set->n; i++) {
        uint32_t k = 0;
        names[i] = job_key_folded(&set->v[i].key.job, &client.arena);
        while (set->v[k].cluster != set->v[i].cluster || !str_eq(names[k], names[i])) k++;
        if (k < i) warn("%s: it has the same DNS name as %s", set->v[i].key.text, set->v[k].key.text);
    }
}

static bool ends_before_the_next(const struct set_job *j, bool waits)
{
    return waits && !job_is_lasting(j->request.description);
}

/* What the scheduler has returned for the last lasting job of the same role. */
static struct api_quota_claim quota_taken_before(const struct set_job *first, const struct set_job *j, bool waits)
{
    struct api_quota_claim taken = { .has_is_sequential = true, .is_sequential = waits };
    for (const struct set_job *k = first; k < j; k++)
        if (k->cluster == j->cluster && str_eq(k->key.job.role, j->key.job.role) && k->quota_taken)
            taken = *k->quota_taken;
    return taken;
}

/* A release needs more than the grant for one job, so the denial of the release replaces that of its job. */
static enum status explain_denial(const struct job_set *set, const struct api_response *of_job)
{
    struct api_response *r;
    struct api_plan_release_args args = { set->release };
    enum status st = rpc_call(set->v->cluster, API_METHOD_PLAN_RELEASE, &args, RPC_REPEAT, &client.arena, &r);
    (void)rpc_check(!st && r->response_code == API_RESPONSE_CODE_AUTH_FAILED ? r : of_job);
    return STATUS_REFUSED;
}

/* Both claims are NULL unless the job is one of several. */
static enum status ask_for_plan(const struct job_set *set, struct set_job *j, struct api_agent_claims *taken,
                                struct api_quota_claim *quota_taken)
{
    struct api_response *r;
    struct api_plan_job_args args = { &j->request, taken, quota_taken };
    enum status st = rpc_call(j->cluster, API_METHOD_PLAN_JOB, &args, RPC_REPEAT, &client.arena, &r);
    if (st) return st;
    if (set->release && r->response_code == API_RESPONSE_CODE_AUTH_FAILED) return explain_denial(set, r);

    /* The other jobs are still checked, so that one attempt shows all mistakes. */
    if (taken && r->response_code == API_RESPONSE_CODE_INVALID_REQUEST) {
        j->plan = ARENA_NEW(&client.arena, struct api_plan_job_result);
        j->plan->rejection = rpc_messages(r, &client.arena);
        return STATUS_OK;
    }
    st = rpc_check(r);
    if (st) return st;
    j->plan = ARENA_NEW(&client.arena, struct api_plan_job_result);
    j->harms = r->plan;
    j->warnings = rpc_messages(r, &client.arena);
    return rpc_result(r, &api_plan_job_result_desc, j->plan);
}

/* Plans the jobs that have the cluster of the first. A cron job takes nothing until it runs. */
static enum status plan_cluster(const struct job_set *set, struct set_job *first, bool waits)
{
    struct api_agent_claims taken = { .has_agents = true };
    enum status st = STATUS_OK;
    for (struct set_job *j = first; j < set->v + set->n; j++) {
        if (j->cluster != first->cluster) continue;
        if (!claims_fit_request(&taken)) {
            warn("the placement from %s on ignores the jobs before it, which use too many agents or ports",
                 j->key.text);
            taken.n_agents = 0;
        }
        rpc_resume_warnings(j->key.text);
        struct api_quota_claim quota_taken = quota_taken_before(first, j, waits);
        st = ask_for_plan(set, j, &taken, &quota_taken);
        if (st) {
            say("%s could not be checked.", j->key.text);
            break;
        }

        if (!ends_before_the_next(j, waits)) j->quota_taken = j->plan->quota_taken;
        j->plan->quota_taken = NULL;
        struct api_placement_plan *place = j->plan->placement;
        if (!place || !place->claims) continue;
        if (!j->request.description->cron_schedule.p && !ends_before_the_next(j, waits))
            add_claims(&taken, place->claims);
        place->claims = NULL;
    }
    free(taken.agents);
    return st;
}

enum status job_set_plan(struct job_set *set, bool waits)
{
    if (set->n == 1) return ask_for_plan(set, set->v, NULL, NULL);

    /* The scheduler sees one job at a time, and may take it for a renamed one. No job of the same file is replaced. */
    for (const struct set_job *j = set->v; j < set->v + set->n; j++)
        rpc_skip_warnings_with(textf("If it replaces %s,", job_key_text(&j->key.job, &client.arena).p));

    for (struct set_job *j = set->v; j < set->v + set->n; j++) {
        enum status st = j->plan ? STATUS_OK : plan_cluster(set, j, waits);
        if (st) return st;
    }
    rpc_skip_warnings(); /* applyJob would repeat them */
    warn_of_namesakes(set);
    return STATUS_OK;
}

enum status job_set_report_rejections(const struct job_set *set)
{
    enum status st = STATUS_OK;
    for (const struct set_job *j = set->v; j < set->v + set->n; j++)
        if (j->plan->rejection.p)
            st = fail(STATUS_REFUSED, "The scheduler would reject %s: %s", set->n > 1 ? j->key.text : "it",
                      j->plan->rejection.p);
    return st;
}
