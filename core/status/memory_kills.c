/* Kills for lack of memory, by job, and the problem job_out_of_memory.
 *
 * A kill that ends a task is in the task's last event, and the problems of crashes and runs name it. One that hits only
 * a child process, such as a worker, changes no state: mesos-local reports it in an update with TASK_RUNNING. The
 * leader keeps both in memory, until an hour after the job's last one. */
#include "core/status/status.h"

#include "core/base/logline.h"
#include "core/base/map.h"
#include "core/launch/task_members.h"
#include "core/status/problems.h"
#include "core/tasks/status.h"
#include "core/tasks/status_message.h"
#include "core/tasks/stop_cause.h"
#include "core/usage/advice.h"

enum { KEPT_MS = 3600 * 1000 };

struct job_kills {
    struct map_link by_job; /* first member */
    struct sched_timer expiry;
    uint8_t last_uuid[16]; /* Mesos repeats an update until it is acknowledged */
    struct buf sidecar;    /* this and the next are those of the problem */
    int64_t limit_mb;
};

static struct job_kills *kills_of(const struct sched *s, struct str job_text)
{
    return (struct job_kills *)map_find(&s->memory_kills, job_text);
}

static void free_kills(struct sched *s, struct job_kills *k)
{
    sched_timer_cancel(s, &k->expiry);
    buf_release(&k->sidecar);
    map_delete(&s->memory_kills, k);
}

static void expire(struct sched *s, struct sched_timer *t)
{
    struct job_kills *k = container_of(t, struct job_kills, expiry);
    problem_end(s, PROBLEM_JOB_OUT_OF_MEMORY, k->by_job.key);
    free_kills(s, k);
}

static void report_lost_process(struct sched *s, struct job_kills *k, const struct task *t, struct str sidecar,
                                bool blames_machine)
{
    struct arena *a = &s->step.scratch;
    struct memory_limit limit = task_memory_limit(t, sidecar);
    k->limit_mb = limit.mb;
    buf_set(&k->sidecar, sidecar);

    const char *whose = sidecar.n ? arena_textf(a, "the sidecar %.*s of ", STR_ARG(sidecar)) : "";
    struct str cause = blames_machine
                           ? STR("was killed because the machine ran out of memory")
                           : arena_strf(a, "ran out of memory, and was killed; raise \"%s\", which is %lld MB",
                                        limit.field, (long long)limit.mb);
    problem_set(s, PROBLEM_JOB_OUT_OF_MEMORY, k->by_job.key, s->wall_ms,
                arena_strf(a, "A process of %sinstance %d %s.", whose, t->instance_id, cause.p));
}

static void note_kill(struct sched *s, const struct status_update *u)
{
    struct str sidecar;
    const struct task *t = store_task(s->store, member_id_split(u->task_id, &sidecar));
    if (!t || !u->has_uuid || status_repeats_memory_kill(u)) return;

    struct str job = store_job_of(t)->text;
    struct job_kills *k = kills_of(s, job);
    if (k && memcmp(k->last_uuid, u->uuid, sizeof(u->uuid)) == 0) return;
    if (!k) k = map_add_new(&s->memory_kills, job, sizeof(*k));
    memcpy(k->last_uuid, u->uuid, sizeof(u->uuid));
    sched_timer_set(s, &k->expiry, TIMER_NEEDS_NOTHING, KEPT_MS, expire);
    struct usage_row counts = { .memory_kills = 1,
                                .has_hit_limit = !status_blames_machine(u),
                                .ram_limit_mb = instance_limit_mb(config_plan(t->config)) };
    usage_count(s, job, t->slave_host, &counts);

    if (u->state != MESOS_RUNNING) return;
    logline(LOG_WARN, "process-out-of-memory", "task=%s", log_value(u->task_id).text);
    report_lost_process(s, k, t, sidecar, status_blames_machine(u));
}

static void on_event(struct sched *s, const struct sched_event *ev)
{
    for (uint32_t i = 0; ev->type == EV_STATUS && i < s->step.update->statuses_taken; i++)
        if (status_reports_memory_kill(&ev->status.v[i])) note_kill(s, &ev->status.v[i]);
}

/* The problem ends early when its advice has been followed, or a user has stopped the job. */
static void on_task_changed(struct sched *s, const struct task_changed *c)
{
    const struct task *t = c->task;
    if (c->deleted || !problems_count(s, PROBLEM_JOB_OUT_OF_MEMORY)) return;
    const struct job *j = store_job(s->store, task_job(t));
    struct job_kills *k = j ? kills_of(s, j->text) : NULL;
    if (!k) return;

    struct str sidecar = k->sidecar.len ? str_c(buf_cstr(&k->sidecar)) : (struct str){ 0 };
    bool has_more = t->status == API_SCHEDULE_STATUS_RUNNING && task_memory_limit(t, sidecar).mb > k->limit_mb;
    bool is_stopped = j->n_tasks == j->n_terminal && task_stop_cause(t) == STOP_USER;
    if (has_more || is_stopped) problem_end(s, PROBLEM_JOB_OUT_OF_MEMORY, j->text);
}

static void release(struct sched *s)
{
    while (s->memory_kills.first) free_kills(s, (struct job_kills *)s->memory_kills.first);
}

const struct sched_feature memory_kills_feature = {
    .release = release,
    .on_event = on_event,
    .on_task_changed = on_task_changed,
};
