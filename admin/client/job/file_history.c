#include "admin/client/job/file_history.h"

#include "admin/client/lib/diagnosis.h"
#include "core/base/hash.h"
#include "core/base/limits.h"
#include "core/thrift/job_key.h"
#include "core/thrift/task_messages.h"
#include "net/url.h"

/* ---- jobs that have left the file ---- */

/* The newest that the job has, since a revert leaves none. NULL unless it has this name. */
static const struct api_job_source *find_source(struct cluster *c, struct api_job_key job, struct str name)
{
    struct api_get_job_history_args args = { &job };
    const struct api_job_history_result *h =
        diagnosis_try(c, API_METHOD_GET_JOB_HISTORY, &args, &client.arena).job_history_result;
    for (uint32_t i = 0; h && i < h->n_versions; i++) {
        const struct api_job_version *v = &h->versions[i];
        if (!v->source || v->number > h->current) continue;
        return str_eq(v->source->file, name) ? v->source : NULL;
    }
    return NULL;
}

static bool source_has(const struct api_job_source *source, const struct api_job_key *job)
{
    for (uint32_t i = 0; i < source->n_jobs; i++)
        if (job_key_eq(&source->jobs[i], job)) return true;
    return false;
}

static bool is_left_behind(struct cluster *c, struct api_job_key job, struct str name)
{
    const struct api_job_status_result *status = diagnosis_fetch(c, &(struct job_key){ .job = job }, &client.arena);
    if (!status || (!status->active && !status->cron_schedule.p)) return false;

    /* It may have moved to another file. */
    return find_source(c, job, name) != NULL;
}

void file_track_jobs(const char *path, struct job_set *set)
{
    if (set->n > LIMIT_SOURCE_JOBS) return;
    struct cluster *c = set->v[0].cluster;
    const char *slash = strrchr(path, '/');
    struct api_job_source *now = ARENA_NEW(&client.arena, struct api_job_source);
    struct buf name = { 0 };
    url_encode(str_c(slash ? slash + 1 : path), &name); /* it need not be UTF-8 */
    now->file = strf("%.*s", LIMIT_SOURCE_NAME_BYTES, buf_cstr(&name));
    buf_release(&name);
    THRIFT_SET(now, jobs, ARENA_ARRAY(&client.arena, struct api_job_key, LIMIT_SOURCE_JOBS));

    const struct api_job_source *before = NULL;
    for (struct set_job *j = set->v; j < set->v + set->n; j++) {
        if (j->cluster != c) continue;
        j->request.source = now;
        now->jobs[now->n_jobs++] = j->key.job;
        if (!before) before = find_source(c, j->key.job, now->file);
    }

    for (uint32_t i = 0; before && i < before->n_jobs; i++) {
        if (source_has(now, &before->jobs[i]) || !is_left_behind(c, before->jobs[i], now->file)) continue;
        const char *job = job_text(c->name, &before->jobs[i]);
        warn("%s is no longer in this file, but keeps running; 'aurora job stop %s' stops it", job, job);

        /* The next run warns again. */
        if (now->n_jobs < LIMIT_SOURCE_JOBS) now->jobs[now->n_jobs++] = before->jobs[i];
    }
}

/* ---- the last change ---- */

/* It is no random number, so that a run that is cut off and its retry count as one change. */
void file_set_digest(struct job_set *set)
{
    struct buf all = { 0 };
    for (uint32_t i = 0; i < set->n; i++) {
        struct api_deploy_request request = set->v[i].request;
        request.message = (struct str){ 0 };
        json_write(&all, &api_deploy_request_desc, &request, JSON_PLAIN);
    }
    int32_t digest = (int32_t)(hash_key(buf_cstr(&all), all.len) % INT32_MAX) + 1; /* 0 means none */
    buf_release(&all);
    for (uint32_t i = 0; i < set->n; i++) THRIFT_SET(&set->v[i].request, file_digest, digest);
}

/* A job that does not exist has an empty history. */
static enum status fetch_history(struct job_key *key, struct api_job_history_result *ret)
{
    struct cluster *c;
    struct api_response *r;
    struct api_get_job_history_args args = { &key->job };
    *ret = (struct api_job_history_result){ 0 };
    enum status st = cluster_find(key->cluster, &c);
    if (!st) st = rpc_call(c, API_METHOD_GET_JOB_HISTORY, &args, RPC_REPEAT, &client.arena, &r);
    if (st || r->response_code == API_RESPONSE_CODE_INVALID_REQUEST) return st;
    if (r->result->job_history_result) *ret = *r->result->job_history_result;
    return rpc_check(r);
}

/* When another edition of the file was last deployed. The present one may have been deployed before that too. */
static int64_t last_other_change_ms(const struct api_job_history_result *histories, uint32_t n, int32_t digest)
{
    int64_t last_ms = 0;
    for (const struct api_job_history_result *h = histories; h < histories + n; h++)
        for (uint32_t i = 0; i < h->n_versions; i++) {
            const struct api_job_version *v = &h->versions[i];
            if (v->file_digest && v->file_digest != digest && v->timestamp_ms > last_ms) last_ms = v->timestamp_ms;
        }
    return last_ms;
}

static bool is_revert(const struct api_job_version *v)
{
    return !v->file_digest && str_has_prefix(v->message, REVERT_MESSAGE);
}

/* NULL if the job will be reverted. */
static const char *reason_to_leave(const struct api_job_history_result *h, int32_t digest, int64_t since_ms)
{
    if (!h->n_versions) return "has no versions";
    const struct api_job_version *v = h->versions;
    if (is_revert(v)) return "has been reverted already";
    if (v->file_digest != digest || v->timestamp_ms < since_ms) return "was not a part of the last change";
    if (v->failure == API_JOB_UPDATE_STATUS_ROLLED_BACK) return "has been rolled back already";

    /* Its revert would go back further, to another program. */
    if (v->n_changes == 1 && str_eq(v->changes->field, STR("update"))) return "has only got other update settings";
    if (!h->has_previous) return "has no earlier version that became available";
    return NULL;
}

enum status file_keep_last_changed(struct key_list *keys)
{
    struct api_job_history_result *histories = ARENA_ARRAY(&client.arena, struct api_job_history_result, keys->n);
    const struct api_job_version *newest = NULL;
    rpc_skip_warnings(); /* they are about the diffs */
    for (uint32_t i = 0; i < keys->n; i++) {
        enum status st = fetch_history(&keys->v[i], &histories[i]);
        if (st) return st;

        /* An earlier attempt may have reverted some of the jobs. */
        const struct api_job_version *v = histories[i].versions;
        if (histories[i].n_versions > 1 && is_revert(v)) v++;
        if (histories[i].n_versions && (!newest || v->timestamp_ms > newest->timestamp_ms)) newest = v;
    }
    if (!newest) return fail(STATUS_PARAMETER, "No service or cron job of the file has been deployed.");
    if (!newest->file_digest)
        return fail(STATUS_REFUSED, "The last change of these jobs is not on record as an 'aurora job run'. See "
                                    "'aurora job history', and revert each job by its key.");

    int64_t since_ms = last_other_change_ms(histories, keys->n, newest->file_digest);
    uint32_t n = 0;
    for (uint32_t i = 0; i < keys->n; i++) {
        const char *reason = reason_to_leave(&histories[i], newest->file_digest, since_ms);
        if (reason)
            say("%s %s, and stays as it is.", keys->v[i].text, reason);
        else
            keys->v[n++] = keys->v[i];
    }
    keys->n = n;
    return n ? STATUS_OK : fail(STATUS_REFUSED, "There is nothing to revert.");
}
