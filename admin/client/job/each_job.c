#include "admin/client/job/each_job.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

static const char *file;

/* ---- the argument ---- */

static bool accept_file(const char *text, bool is_key)
{
    if (jobfile_is_meant(text, is_key)) file = text;
    return is_key || file;
}

bool parse_key_or_file(const char *text, void *to, struct buf *why)
{
    return accept_file(text, parse_job_key(text, to, why));
}

bool parse_instances_or_file(const char *text, void *to, struct buf *why)
{
    return accept_file(text, parse_instances_key(text, to, why));
}

bool parse_pattern_or_file(const char *text, void *to, struct buf *why)
{
    return accept_file(text, parse_job_pattern(text, to, why));
}

const char *file_argument(void)
{
    return file;
}

/* ---- its jobs ---- */

bool job_is_lasting(const struct api_job_configuration *job)
{
    return job->task_config->is_service || job->cron_schedule.p;
}

enum status keys_of_file(job_filter wants, struct key_list *ret)
{
    assert(file);
    struct jobs jobs;
    *ret = (struct key_list){ 0 };
    jobfile_skip_warnings();
    enum status st = jobfile_select(file, &(struct job_key){ 0 }, &jobs, &ret->v);
    if (!st && jobs.release) ret->application = jobs.release->application;
    for (uint32_t i = 0; !st && i < jobs.n; i++)
        if (!wants || wants(jobs.v[i].description)) ret->v[ret->n++] = ret->v[i];
    return st;
}

enum status jobs_of_pattern_or_file(const struct verb *v, struct job_pattern *p, struct job_list *ret)
{
    if (!file) {
        enum status st = pattern_complete(v, p);
        return st ? st : jobs_that_fit(p, ret);
    }

    struct key_list keys;
    enum status st = keys_of_file(NULL, &keys);
    *p = (struct job_pattern){ 0 };
    *ret = (struct job_list){ ARENA_ARRAY(&client.arena, struct found_job, keys.n), keys.n };
    for (uint32_t i = 0; !st && i < keys.n; i++) {
        ret->v[i] = (struct found_job){ .key = keys.v[i].job, .text = keys.v[i].text, .may_be_cron = true };
        st = cluster_find(keys.v[i].cluster, &ret->v[i].cluster);
    }
    return st;
}

enum status services_of_pattern(struct job_pattern *p, struct key_list *ret)
{
    struct job_list found;
    enum status st = jobs_that_fit(p, &found);
    if (st) return st;
    *ret = (struct key_list){ .v = ARENA_ARRAY(&client.arena, struct job_key, found.n) };
    for (uint32_t i = 0; i < found.n; i++) {
        const struct found_job *j = &found.v[i];
        struct job_key key = { .cluster = j->cluster->name, .job = j->key, .text = j->text };
        struct tasks active;
        st = tasks_of_job(j->cluster, &key, true, false, &client.arena, &active);
        if (st) return st;
        if (active.n && active.v->assigned_task->task->is_service) ret->v[ret->n++] = key;
    }
    return ret->n ? STATUS_OK : fail(STATUS_PARAMETER, "No active service matches the pattern.");
}

/* ---- acting ---- */

static enum status act_on(const struct job_key *key, struct each_job how)
{
    struct cluster *c;
    enum status st = cluster_find(key->cluster, &c);
    return st ? st : how.act(c);
}

/* What `act` prints becomes an element of the list. After an error that may be nothing. */
static enum status collect_result(const struct job_key *key, struct each_job how, struct buf *list)
{
    char *text = NULL;
    size_t n = 0;
    FILE *real = stdout;
    stdout = open_memstream(&text, &n);
    if (!stdout) abort();
    enum status st = act_on(key, how);
    (void)fclose(stdout);
    stdout = real;

    struct str element = str_trim((struct str){ text, (uint32_t)n });
    if (element.n && list->len) buf_adds(list, client.json ? "," : ",\n");
    buf_add_str(list, element);
    free(text);
    return st;
}

/* `jobs` is NULL, or has the job of each key. */
static enum status act_on_all(struct key_list keys, struct job_key *key, const struct job *jobs, struct job *job,
                              struct each_job how)
{
    bool is_list = client.json || how.prints_json, lacks_job = false;
    struct buf list = { 0 };
    enum status st = STATUS_OK;
    for (uint32_t i = 0; i < keys.n && !st; i++) {
        uint32_t at = how.backwards ? keys.n - 1 - i : i;
        *key = keys.v[at];
        if (jobs) *job = jobs[at];
        rpc_resume_warnings(key->text);
        if (how.heading && !is_list) printf("%s %s.\n", how.heading, key->text);
        (void)fflush(stdout);
        st = is_list ? collect_result(key, how, &list) : act_on(key, how);

        /* `job run` may have ended before it came to this job. */
        lacks_job |= st == STATUS_PARAMETER;
        if (st == STATUS_PARAMETER) st = STATUS_OK;
    }

    if (is_list) printf("[%s]\n", buf_cstr(&list));
    buf_release(&list);
    if (!st && lacks_job) return STATUS_PARAMETER;
    return st;
}

enum status for_each_key(struct key_list keys, struct job_key *key, struct each_job how)
{
    return act_on_all(keys, key, NULL, NULL, how);
}

enum status for_each_job_in(const char *path, struct job_key *key, struct job *job, struct each_job how)
{
    struct jobs jobs;
    struct job_key *keys;
    enum status st = jobfile_select(path, key, &jobs, &keys);
    if (st) return st;
    if (jobs.n > 1) return act_on_all((struct key_list){ .v = keys, .n = jobs.n }, key, jobs.v, job, how);

    *key = keys[0];
    *job = jobs.v[0];
    return act_on(key, how);
}

enum status for_key_or_file(struct job_key *key, struct each_job how)
{
    if (!file) return act_on(key, how);
    struct key_list keys;
    enum status st = keys_of_file(how.wants, &keys);
    if (st) return st;
    if (!keys.n) warn("%s has no job that this applies to", file);
    return for_each_key(keys, key, how);
}

enum status for_only_job(struct job_key *key, struct each_job how)
{
    if (!file) return act_on(key, how);
    struct key_list keys;
    enum status st = keys_of_file(how.wants, &keys);
    if (st) return st;
    if (keys.n == 1) {
        *key = keys.v[0];
        return act_on(key, how);
    }

    say("This takes one job, but %s has %u that it applies to. Give a key instead.", file, keys.n);
    for (uint32_t i = 0; i < keys.n; i++) say("  %s", keys.v[i].text);
    return STATUS_USAGE;
}
