#include "test/sim/lib/crons.h"

#include <stdio.h>

#define KEY "{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"%s\"}"
#define AGAIN_US 2000000
#define MINUTE_MS 60000

/* 12:27 becomes 13:27, and five minutes later 13:32 becomes 12:32. */
#define FORWARD_MS (EPOCH_MS + 20000)
#define BACK_MS (FORWARD_MS + 5 * MINUTE_MS)
static const struct zone_period periods[] = { { INT64_MIN, 0 }, { FORWARD_MS / 1000, 3600 }, { BACK_MS / 1000, 0 } };
const struct zone crons_zone = { periods, 3 };

struct attempt {
    struct sim_event e;
    struct sched_cluster *s;
    /* The leader that had both jobs before the clock went forward, and the number of takeovers until then. */
    const struct host *responsible;
    unsigned takeovers;
    bool has_stepped; /* that leader has handled a call since */
};

static const struct job *find_job(const struct store *s, const char *name)
{
    const struct job *j = store_job(s, &(struct api_job_key){ STR("role"), STR("prod"), str_c(name) });
    return j && j->cron ? j : NULL;
}

static void ensure_schedule(struct host *h, const char *name, const char *schedule)
{
    if (!process_is_active(h)) return;
    const struct job *j = find_job(process_store(h), name);
    if (j && str_eq(j->cron->cron_schedule, str_c(schedule))) return;

    struct buf args = { 0 };
    buf_addf(&args,
             "{\"description\":{\"key\":" KEY ",\"owner\":{\"user\":\"user\"},\"instanceCount\":1,"
             "\"cronSchedule\":\"%s\",\"cronCollisionPolicy\":\"CANCEL_NEW\",\"taskConfig\":{\"job\":" KEY
             ",\"owner\":{\"user\":\"user\"},\"executorConfig\":{\"name\":\"CommandExecutor\",\"data\":\"true\"},"
             "\"metadata\":[{\"key\":\"behaviour\",\"value\":\"fail\"}],"
             "\"resources\":[{\"numCpus\":1.0},{\"ramMb\":128},{\"diskMb\":64}]}}}",
             name, schedule, name);
    process_call(h, (uint64_t)CRONS_COOKIE << 32, "scheduleCronJob", buf_cstr(&args));
    buf_release(&args);
}

/* A leader that led through the change of the clock has started both jobs. It may have been paused; the job "edited",
 * which is first scheduled after the change, proves that it has run since. */
static void check_clock_change(struct attempt *a, const struct host *h, int64_t now_ms)
{
    const struct job *tick = find_job(process_store(h), "tick"), *skipped = find_job(process_store(h), "skipped");
    if (!tick || !skipped) return;
    if (now_ms < FORWARD_MS) {
        a->responsible = h;
        a->takeovers = a->s->n_takeovers;
    }
    if (a->responsible != h || a->takeovers != a->s->n_takeovers || !find_job(process_store(h), "edited")) return;

    if (a->has_stepped) {
        if (!tick->n_tasks) checker_fail(&a->s->c.check, "a frequent cron job pauses in the repeated hour");
        if (!skipped->n_tasks) checker_fail(&a->s->c.check, "a daily cron job in the skipped hour has not run");
        a->responsible = NULL;
    }
    a->has_stepped = true;
}

static void on_attempt(struct sim_event *e)
{
    struct attempt *a = (struct attempt *)e;
    struct sched_cluster *s = a->s;

    int64_t now_ms = EPOCH_MS + (int64_t)world_ms(&s->c.w);
    char this_minute[32];
    (void)snprintf(this_minute, sizeof(this_minute), "%d 13 * * *", (int)(now_ms / MINUTE_MS % 60));
    for (struct host *h = s->hosts; h < s->hosts + s->c.n; h++) {
        ensure_schedule(h, "tick", "* * * * *");
        if (!s->truth.clocks_agree || !process_is_active(h)) continue;
        check_clock_change(a, h, now_ms);
        ensure_schedule(h, "skipped", "45 12 * * *");
        if (now_ms > FORWARD_MS && now_ms < BACK_MS) ensure_schedule(h, "edited", this_minute);
    }
    e->at_us += AGAIN_US;
}

void crons_init(struct sched_cluster *s)
{
    struct attempt *a = world_after(&s->c.w, AGAIN_US, sizeof(*a), on_attempt);
    a->s = s;
}

unsigned crons_check(struct checker *c, const struct store *s, const struct api_op *op, int64_t *last_run_ms)
{
    unsigned runs = 0;
    for (uint32_t i = 0; op->save_tasks && i < op->save_tasks->n_tasks; i++) {
        const struct api_scheduled_task *t = &op->save_tasks->tasks[i];
        const struct api_assigned_task *a = t->assigned_task;
        if (t->ancestor_id.p || store_task(s, a->task_id)) continue;
        int64_t ms = t->task_events[0].timestamp;
        struct str name = a->task->job->name;
        if (str_eq(name, STR("edited"))) checker_fail(c, "a cron job runs for a time before its schedule was saved");
        if (str_eq(name, STR("skipped")) && (ms < FORWARD_MS || store_job(s, a->task->job)->n_tasks))
            checker_fail(c, "a daily cron job runs early or twice, at %lld", (long long)ms);
        if (!str_eq(name, STR("tick"))) continue;

        if (ms / MINUTE_MS <= *last_run_ms / MINUTE_MS && ms > *last_run_ms - 5 * MINUTE_MS)
            checker_fail(c, "the cron job runs at %lld after it ran at %lld", (long long)ms, (long long)*last_run_ms);
        *last_run_ms = ms;
        runs++;
    }
    return runs;
}
