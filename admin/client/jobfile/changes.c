#include "admin/client/jobfile/changes.h"

#include "admin/client/jobfile/aurora/deploy.h"
#include "admin/client/lib/browser.h"
#include "admin/client/lib/output.h"
#include "admin/client/lib/terminal.h"
#include "core/thrift/job_options.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* ---- the job as it is ---- */

static uint64_t count(const struct api_config_group *g)
{
    uint64_t n = 0;
    for (uint32_t i = 0; i < g->n_instances; i++) n += (uint64_t)(g->instances[i].last - g->instances[i].first) + 1;
    return n;
}

static bool has_instance(const struct api_config_group *g, int32_t id)
{
    for (uint32_t i = 0; i < g->n_instances; i++)
        if (g->instances[i].first <= id && id <= g->instances[i].last) return true;
    return false;
}

/* A cron job's template. NULL: there is none. */
static enum status find_template(struct cluster *c, const struct api_job_key *key, struct api_job_configuration **ret)
{
    struct api_get_jobs_args args = { .owner_role = key->role, .job = (struct api_job_key *)key };
    struct api_response *r;
    enum status st = rpc_ask(c, API_METHOD_GET_JOBS, &args, RPC_REPEAT, &client.arena, &r);
    const struct api_get_jobs_result *all = st ? NULL : r->result->get_jobs_result;
    for (uint32_t i = 0; all && i < all->n_configs; i++)
        if (all->configs[i].cron_schedule.n && thrift_compare(&api_job_key_desc, all->configs[i].key, key) == 0)
            *ret = &all->configs[i];
    return st;
}

static enum status no_such_job(const struct job_key *key)
{
    return fail(STATUS_PARAMETER, "No active task of %s was found.", key->text);
}

/* For one instance, and for Java Aurora, which lacks exportJob. */
static enum status describe_from_tasks(struct cluster *c, const struct job_key *key, struct api_job_configuration **ret)
{
    struct api_job_key job = key->job;
    struct api_get_config_summary_args args = { &job };
    struct api_response *r;
    *ret = NULL;
    enum status st = find_template(c, &job, ret);
    if (!st && !*ret) st = rpc_ask(c, API_METHOD_GET_CONFIG_SUMMARY, &args, RPC_REPEAT, &client.arena, &r);
    if (st || *ret) return st;
    const struct api_config_summary *all =
        r->result->config_summary_result ? r->result->config_summary_result->summary : NULL;
    const struct api_config_group *best = NULL;
    uint64_t total = 0, span = 0;
    for (uint32_t i = 0; all && i < all->n_groups; i++) {
        const struct api_config_group *g = &all->groups[i];
        total += count(g);
        for (uint32_t k = 0; k < g->n_instances; k++)
            if ((uint64_t)g->instances[k].last >= span) span = (uint64_t)g->instances[k].last + 1;
        if (key->n_instances ? has_instance(g, key->instances[0]) : !best || count(g) > count(best)) best = g;
    }
    if (!best || !best->config) return no_such_job(key);
    if (all->n_groups > 1 && !key->n_instances) warn("The instances of %s have different configs.", key->text);
    if (task_is_per_agent(best->config)) span = total = 1;
    if (span > total) warn("The instance numbers of %s have gaps, which a job file cannot express.", key->text);
    *ret = ARENA_NEW(&client.arena, struct api_job_configuration);
    **ret = (struct api_job_configuration){ .key = best->config->job,
                                            .owner = best->config->owner,
                                            .has_instance_count = true,
                                            .instance_count = (int32_t)total,
                                            .task_config = best->config };
    return STATUS_OK;
}

enum status job_description(struct cluster *c, const struct job_key *key, struct api_job_configuration **ret)
{
    if (key->n_instances) return describe_from_tasks(c, key, ret);

    struct api_job_key job = key->job;
    struct api_response *r;
    enum status st =
        rpc_call(c, API_METHOD_EXPORT_JOB, &(struct api_export_job_args){ &job }, RPC_IF_KNOWN, &client.arena, &r);
    if (!st && r->response_code == API_RESPONSE_CODE_INVALID_REQUEST) return no_such_job(key);
    if (!st) st = rpc_check(r);
    if (st) return st;
    *ret = r->result->export_job_result ? r->result->export_job_result->description : NULL;
    return *ret ? STATUS_OK : describe_from_tasks(c, key, ret);
}

enum status job_load(const char *path, struct job_key *key, struct job *ret, struct cluster **ret_cluster)
{
    enum status st = jobfile_find(path, key, ret);
    if (!st) st = cluster_find(key->cluster, ret_cluster);
    /* Aurora's client asks the scheduler while it reads the file. */
    if (!st && rpc_wait_ready(*ret_cluster)) st = STATUS_CONFIG;
    return st ? st : aurora_job_prepare(*ret_cluster, ret);
}

enum status job_populate(struct cluster *c, struct api_job_configuration *job)
{
    struct api_populate_job_config_args args = { job };
    struct api_response *r;
    enum status st = rpc_ask(c, API_METHOD_POPULATE_JOB_CONFIG, &args, RPC_REPEAT, &client.arena, &r);
    if (!st && r->result->populate_job_result) job->task_config = r->result->populate_job_result->task_config;
    return st;
}

/* ---- differences of configs ---- */

static bool write_temporary(char *path, const struct api_job_configuration *job, enum jobspec_format format)
{
    struct buf text = { 0 };
    strcpy(path, "/tmp/aurora-XXXXXX");
    int fd = mkstemp(path);
    jobspec_write(&text, job, format);
    terminal_escape(&text);
    bool ok = fd >= 0 && write(fd, text.data, text.len) == (ssize_t)text.len;
    if (fd >= 0) close(fd);
    buf_release(&text);
    return ok;
}

enum status print_diff(const struct api_job_configuration *old, const struct api_job_configuration *new)
{
    char before[32] = "", after[32] = "";
    const char *viewer = getenv("DIFF_VIEWER");
    enum jobspec_format format = jobspec_best_format(old) == JOBSPEC_SHORT ? jobspec_best_format(new) : JOBSPEC_LONG;
    bool ok = write_temporary(before, old, format) && write_temporary(after, new, format);
    const char *const own[] = { viewer, before, after, NULL };
    const char *const usual[] = {
        "diff", "-U2", "--label", "now", "--label", "new", output_has_colours() ? "--color=always" : "--color=never",
        before, after, NULL
    };
    int status = ok ? run_program(viewer ? own : usual) : 127;
    unlink(before);
    unlink(after);
    if (status == 127) return fail(STATUS_CRASH, "'%s' cannot be run.", viewer ? viewer : "diff");
    return status > 1 ? fail(STATUS_FAILED, "'%s' failed.", viewer ? viewer : "diff") : STATUS_OK;
}

/* ---- an update ---- */

static void print_group(const char *what, const struct api_config_group *v, uint32_t n)
{
    struct buf out = { 0 };
    for (uint32_t i = 0; i < n; i++)
        for (uint32_t k = 0; k < v[i].n_instances; k++) {
            const struct api_range *r = &v[i].instances[k];
            buf_addf(&out, r->first == r->last ? "%s[%d]" : "%s[%d-%d]", out.len ? ", " : "", r->first, r->last);
        }
    if (n) printf("%s instances: %s\n", what, buf_cstr(&out));
    buf_release(&out);
}

static enum status print_updates(const struct api_get_job_update_diff_result *d,
                                 const struct api_job_configuration *new)
{
    enum status st = STATUS_OK;
    for (uint32_t i = 0; i < d->n_update && !st; i++) {
        struct api_job_configuration old = *new;
        old.task_config = d->update[i].config;
        old.owner = old.task_config->owner;
        print_group("update", &d->update[i], 1);
        printf("with diff:\n");
        st = print_diff(&old, new);
    }
    return st;
}

struct api_job_update_request update_request_for(const struct job *job, const struct job_key *key)
{
    struct api_job_update_settings *s = ARENA_NEW(&client.arena, struct api_job_update_settings);
    *s = *job->settings;
    if (key->has_instances) {
        THRIFT_SET(s, update_only_these_instances, ARENA_ARRAY(&client.arena, struct api_range, key->n_instances));
        s->n_update_only_these_instances = key->n_instances;
        for (uint32_t i = 0; i < key->n_instances; i++)
            s->update_only_these_instances[i] = (struct api_range){ true, key->instances[i], true, key->instances[i] };
    }
    return (struct api_job_update_request){ .task_config = job->description->task_config,
                                            .has_instance_count = true,
                                            .instance_count = job->description->instance_count,
                                            .settings = s };
}

/* Aurora's diff takes the completed instances of a batch job for missing ones. The scheduler's plan knows better. */
static bool plan_has_no_changes(struct cluster *c, const struct job *job)
{
    struct api_deploy_request request = { .description = job->description, .settings = job->settings };
    struct api_plan_job_args args = { .request = &request };
    const struct api_plan_job_result *plan =
        rpc_peek(c, API_METHOD_PLAN_JOB, &args, RPC_IF_KNOWN, &client.arena).plan_job_result;
    return plan && plan->action == API_DEPLOY_ACTION_NONE;
}

enum status print_changes(struct cluster *c, const struct job *job, const struct job_key *key)
{
    struct api_job_update_request q = update_request_for(job, key);
    struct api_get_job_update_diff_args args = { &q };
    struct api_response *r;
    enum status st = rpc_ask(c, API_METHOD_GET_JOB_UPDATE_DIFF, &args, RPC_REPEAT, &client.arena, &r);
    if (st) return st == STATUS_REFUSED ? STATUS_FAILED : st;
    struct api_get_job_update_diff_result *d = r->result->get_job_update_diff_result;
    if (!d) return fail(STATUS_FAILED, "The scheduler did not return a diff.");
    if (d->n_add && !q.task_config->is_service && plan_has_no_changes(c, job)) d->n_add = 0;
    if (client.json) return print_json(&api_get_job_update_diff_result_desc, d);
    printf("This job update will:\n");
    print_group("add", d->add, d->n_add);
    print_group("remove", d->remove, d->n_remove);
    st = print_updates(d, job->description);
    print_group("not change", d->unchanged, d->n_unchanged);
    return st;
}
