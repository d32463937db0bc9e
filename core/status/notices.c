/* What needs attention in the cluster as a whole: state that an older leader has dropped, or would harm. */
#include "core/status/status.h"

#include "core/base/logline.h"
#include "core/base/stats.h"
#include "core/placement/queue/secrets.h"
#include "core/sched/group_support.h"
#include "core/store/secret_records.h"
#include "core/volumes/volumes.h"

enum { NOTICES_MAX = 3, JOBS_PER_STEP = 20, STEP_PAUSE_MS = 10 };

/* A leader that begins without stored secrets walks through the jobs. Only a read shows whether -secrets_dir has
 * the secrets of a job instead. The walk stays at a job for as long as that read fails. */
struct notices {
    struct sched_timer timer;
    struct secret_request request;
    struct arena arena;                  /* of `job` and request.task */
    const struct api_job_key *job;       /* where the walk is */
    bool is_at_stopped_jobs;             /* only a second walk has them: their secrets may be gone on purpose */
    struct buf lost_secrets;             /* the notice; empty: none */
    const struct api_job_key *named_job; /* whose secret the notice names; the walk may have left it */
    struct arena named_job_arena;
};

/* ---------------- secrets that are gone ---------------- */

/* NULL: the job will start no task. */
static const struct api_task_config *config_to_start(const struct job *j)
{
    if (j->cron) return j->cron->task_config;
    if (j->n_tasks > j->n_terminal) return store_job_latest_task(j)->config->api;
    if (job_is_stopped(j) && j->record->stopped) return j->record->stopped->task_config;
    return NULL;
}

static void continue_walk(struct sched *s, struct sched_timer *t);

/* j is NULL after the last job. */
static void move_to_job(struct notices *n, const struct job *j)
{
    arena_release(&n->arena);
    n->job = NULL;
    if (j)
        n->job = thrift_clone(&api_job_key_desc, &j->key, &n->arena);
    else
        buf_reset(&n->lost_secrets);
}

static void walk_from(struct sched *s, const struct job *j)
{
    if (!j && !s->notices->is_at_stopped_jobs) {
        s->notices->is_at_stopped_jobs = true;
        j = store_next_job(s->store, NULL);
    }
    move_to_job(s->notices, j);
    if (j) sched_timer_set(s, &s->notices->timer, TIMER_NEEDS_FRAMEWORK, STEP_PAUSE_MS, continue_walk);
}

static void on_secrets_read(struct sched *s, struct secret_request *r, const struct secret_read *result)
{
    struct notices *n = container_of(r, struct notices, request);
    if (!result->error.p) {
        walk_from(s, store_next_job(s->store, n->job));
        return;
    }

    arena_release(&n->named_job_arena);
    n->named_job = thrift_clone(&api_job_key_desc, n->job, &n->named_job_arena);

    bool is_new = !n->lost_secrets.len;
    buf_reset(&n->lost_secrets);
    buf_addf(&n->lost_secrets,
             "Jobs name secrets, but this leader found none stored. If Java Aurora or a release before 0.4.0 has "
             "dropped them, a backup from before that has them. %.*s.",
             STR_ARG(result->error));
    const char *text = buf_cstr(&n->lost_secrets);
    if (is_new) logline(LOG_WARN, "secrets-missing", "reason=%s", log_value(str_c(text)).text);
    sched_timer_set(s, &n->timer, TIMER_NEEDS_FRAMEWORK, SECRETS_RETRY_MS, continue_walk);
}

static void continue_walk(struct sched *s, struct sched_timer *t)
{
    struct notices *n = container_of(t, struct notices, timer);
    const struct job *j = store_job(s->store, n->job);
    if (!j) j = store_next_job(s->store, NULL); /* the place is lost with its job */

    for (int i = 0; j && i < JOBS_PER_STEP; i++, j = store_next_job(s->store, &j->key)) {
        if (job_is_stopped(j) && !n->is_at_stopped_jobs) continue;
        const struct api_task_config *task = config_to_start(j);
        if (!task || !launch_plan_make(task, &s->step.scratch)->secrets.n) continue;
        move_to_job(n, j);
        n->request = (struct secret_request){ .task = thrift_clone(&api_task_config_desc, task, &n->arena),
                                              .done = on_secrets_read };
        secrets_request(s, &n->request);
        return;
    }
    walk_from(s, j);
}

/* ---------------- all notices ---------------- */

static bool has_stored_secrets(const struct sched *s)
{
    return store_secrets(s->store, (struct str){ 0 }).n > 0;
}

static bool has_volume_in_own_role(const struct sched *s)
{
    const struct api_persistent_volume *v = store_first_volume(s->store, VOLUMES_OF_CLUSTER, STR(""));
    for (; v; v = store_next_volume(s->store, VOLUMES_OF_CLUSTER, v))
        if (v->state != API_VOLUME_STATE_DELETED && !volume_has_other_role(s, v)) return true;
    return false;
}

static uint32_t find_notices(const struct sched *s, const char *ret[NOTICES_MAX])
{
    uint32_t n = 0;
    if (s->notices->lost_secrets.len) ret[n++] = (const char *)s->notices->lost_secrets.data;
    if (sched_group_is_mixed(s) && has_stored_secrets(s))
        ret[n++] = "A scheduler may run Java Aurora. If it leads, its first snapshot drops all stored secrets. Stop "
                   "it, or keep a backup.";
    if (sched_group_is_mixed(s) && has_volume_in_own_role(s))
        ret[n++] = "A scheduler may run Java Aurora. If it leads, it gives idle volumes to any job. Stop it, and "
                   "change -mesos_role first (docs/migrating.md).";
    return n;
}

static bool is_warning(const struct sched *s, const char *text)
{
    if (text != (const char *)s->notices->lost_secrets.data) return true;
    const struct job *j = store_job(s->store, s->notices->named_job);
    return j && !job_is_stopped(j);
}

void notices_describe(const struct sched *s, struct api_cluster_status_result *result, struct arena *a)
{
    const char *texts[NOTICES_MAX];
    uint32_t n = find_notices(s, texts);
    if (!n) return;
    if (!result->notices) THRIFT_SET(result, notices, ARENA_ARRAY(a, struct api_cluster_notice, n));

    /* In a full list they replace notices about single jobs. */
    if (result->n_notices > LIMIT_STATUS_ROWS - n) result->n_notices = LIMIT_STATUS_ROWS - n;
    for (uint32_t i = 0; i < n; i++) {
        struct api_cluster_notice *notice = &result->notices[result->n_notices++];
        *notice = (struct api_cluster_notice){ .message = arena_str(a, str_c(texts[i])) };
        THRIFT_SET(notice, is_warning, is_warning(s, texts[i]));
    }
}

static int64_t count_notices(void *sched)
{
    const char *texts[NOTICES_MAX];
    return find_notices(sched, texts);
}

/* ---------------- the feature ---------------- */

static void on_leading(struct sched *s)
{
    if (has_stored_secrets(s)) return;
    s->notices->is_at_stopped_jobs = false;
    walk_from(s, store_next_job(s->store, NULL));
}

static void init(struct sched *s)
{
    stats_gauge(s->stats, "cluster_notices", count_notices, s);
}

static void release(struct sched *s)
{
    struct notices *n = s->notices;
    secrets_cancel(s, &n->request);
    arena_release(&n->arena);
    arena_release(&n->named_job_arena);
    buf_release(&n->lost_secrets);
}

const struct sched_feature notices_feature = {
    .state = FEATURE_STATE(notices),
    .init = init,
    .release = release,
    .on_leading = on_leading,
};
