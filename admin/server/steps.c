/* The data path: events from Mesos, timers and clients are stepped; their ops go to the log, their effects to the
 * driver and to the clients once the ops are durable. */
#include "admin/server/app.h"

#include "admin/server/certificates/issuer.h"
#include "admin/server/offsite_runner.h"
#include "admin/server/process/logsink.h"
#include "core/base/limits.h"

/* A timer that is due for longer than this was held up. */
#define LATE_MS 50
/* How often the backlog of launches is checked while it holds timers back. */
#define BACKLOG_POLL_MS 5

static int64_t mono_ms(void)
{
    return (int64_t)(uv_hrtime() / 1000000);
}

static void stamp(struct sched_event *ev, void *arg)
{
    ev->mono_ms = mono_ms();
    ev->wall_ms = app_now_ms(arg);
}

/* ---------------- may this process act? ---------------- */

static bool leads(const struct app *a)
{
    return a->phase == PHASE_LEADING || a->phase == PHASE_ACTIVE;
}

bool steps_run(const struct app *a)
{
    return leads(a) && !recovery_is_restoring(a->recovery);
}

bool steps_lead(struct app *a)
{
    return leads(a) && standby_accepts(a->standby);
}

/* A leader that was paused may have been replaced without knowing it. The log rejects its writes, but responses from
 * its memory would be out of date, and tasks that it kills as unknown may belong to the new leader. So it may step
 * whatever arrives, but effects leave only under its lease. */
bool steps_may_release(void *app)
{
    struct app *a = app;
    return standby_may_release(a->standby);
}

static bool has_room(const struct app *a, bool urgent)
{
    size_t bytes = LIMIT_PENDING_LOG_BYTES + (urgent ? LIMIT_URGENT_LOG_BYTES : 0);
    return pipeline_has_room(a->pipeline, urgent) && stream_queued_bytes(a->stream) <= bytes;
}

bool steps_accept(struct app *a, bool urgent, const char **why)
{
    if (!steps_lead(a))
        *why = "Storage is not READY";
    else if (!steps_run(a))
        *why = "A backup is being restored";
    else if (!has_room(a, urgent))
        *why = "Too many requests are waiting for the replicated log";
    else
        return true;
    return false;
}

/* ---------------- from the scheduler ---------------- */

/* Whatever can wait does so until the log has caught up. Clients are refused only much later. */
static bool log_lags(const struct app *a)
{
    return stream_queued_bytes(a->stream) > LIMIT_LOG_BACKLOG_BYTES;
}

/* Timers, which place tasks, also wait for the master. A log that refers to configs takes large launches faster than
 * the master reads them, and a full buffer would close the connection. */
static bool launches_lag(const struct app *a)
{
    size_t unsent = a->driver ? driver_unsent_bytes(a->driver) : 0;
    return pipeline_launch_bytes(a->pipeline) + unsent > LIMIT_LAUNCH_BACKLOG_BYTES;
}

static void step_statuses(struct app *a);
static void on_sched_timer(uv_timer_t *t);

/* An agent holds a task's next status update back until the last one is acknowledged. After a long pause of this
 * process, timers therefore wait for that round trip, or a watch could pass for a task that has failed meanwhile. */
static void note_long_pause(struct app *a, int64_t now_ms)
{
    enum { LONG_PAUSE_MS = 900, ROUND_TRIP_MS = 1000 };
    if (a->timer_due_ms && now_ms - a->timer_due_ms > LONG_PAUSE_MS) a->timers_resume_ms = now_ms + ROUND_TRIP_MS;
    a->timer_due_ms = 0;
}

static void arm_sched_timer(void *arg)
{
    struct app *a = arg;
    int64_t now_ms = mono_ms(), due_ms = sched_timeout(a->sched);
    note_long_pause(a, now_ms);
    if (due_ms < a->timers_resume_ms) due_ms = a->timers_resume_ms;

    /* libuv runs a timer of 0 ms that a timer's callback starts in the same pass: endless work would starve all
     * else. */
    if (due_ms <= now_ms) due_ms = now_ms + 1;
    a->timer_due_ms = due_ms;
    app_start_timer(a, TIMER_SCHED, on_sched_timer, due_ms - now_ms, 0);
}

/* What happened before a deadline counts before what is due. Status updates that have arrived are therefore stepped
 * first. After this process stood still, the loop must first read what has come meanwhile. */
static bool must_read_first(struct app *a)
{
    step_statuses(a);
    bool late = mono_ms() - sched_timeout(a->sched) > LATE_MS;
    a->reads_first = late && !a->reads_first;
    if (a->reads_first) app_start_timer(a, TIMER_SCHED, on_sched_timer, 1, 0);
    return a->reads_first;
}

static void on_sched_timer(uv_timer_t *t)
{
    struct app *a = t->data;
    note_long_pause(a, mono_ms());
    if (!steps_run(a) || log_lags(a)) return;
    if (launches_lag(a)) {
        app_start_timer(a, TIMER_SCHED, on_sched_timer, BACKLOG_POLL_MS, 0);
        return;
    }
    if (must_read_first(a)) return;
    if (mono_ms() < a->timers_resume_ms) {
        arm_sched_timer(a);
        return;
    }

    a->timer_due_ms = mono_ms(); /* the pause may also fall into this step */
    struct sched_event ev = { .type = EV_TIMER };
    pipeline_step(a->pipeline, &ev);
}

static uint64_t append(const struct api_op *ops, uint32_t n, void *arg)
{
    struct app *a = arg;
    uint64_t index = stream_append(a->stream, ops, n);
    events_append(a->events, ops, n, index, app_now_ms(NULL));
    stat_set(a->queue_stat, (int64_t)stream_queued_bytes(a->stream));
    return index;
}

static void prepare(const struct api_op *op, bool last, void *arg)
{
    struct app *a = arg;
    stream_prepare(a->stream, op, 1, last);
    events_prepare(a->events, op, app_now_ms(NULL));
}

static void commit(void *arg)
{
    struct app *a = arg;
    events_commit(a->events, stream_commit(a->stream));
}

void steps_on_prepared(int err, void *app)
{
    struct app *a = app;
    if (err) events_drop_prepared(a->events);
    if (!steps_run(a)) return;
    struct sched_event ev = { .type = EV_PREPARED, .prepared = { err } };
    pipeline_step(a->pipeline, &ev);
}

static uint64_t durable(void *arg)
{
    struct app *a = arg;
    return stream_durable(a->stream);
}

static void to_driver(const struct effect *e, void *arg)
{
    struct app *a = arg;
    if (a->phase != PHASE_STOPPING) driver_effect(a->driver, e);
}

static void on_coordinator(const struct http_post *post, int err, int status, struct str answer)
{
    struct app *a = post->arg;
    if (!steps_run(a)) return;
    struct sched_event ev = { .type = EV_COORDINATOR, .coordinator = { post->id, status, err, answer } };
    pipeline_step(a->pipeline, &ev);
}

static void to_coordinator(const struct effect *e, void *arg)
{
    struct app *a = arg;
    struct http_post post = { .url = e->coordinator.url,
                              .body = e->coordinator.body,
                              .timeout_ms = (uint64_t)flag_ms(a->flags, FLAG_sla_coordinator_timeout),
                              .max_answer_bytes = LIMIT_COORDINATOR_ANSWER_BYTES,
                              .cb = on_coordinator,
                              .arg = a,
                              .id = e->coordinator.question };
    if (a->phase != PHASE_STOPPING) http_post(a->poster, &post);
}

static void on_secrets(const struct secret_read *result, void *arg)
{
    struct app *a = arg;
    struct sched_event ev = { .type = EV_SECRETS, .secrets = result };
    if (steps_run(a)) pipeline_step(a->pipeline, &ev);
}

static void to_secret_files(const struct effect *e, void *arg)
{
    struct app *a = arg;
    if (a->phase != PHASE_STOPPING) secret_files_read(&a->secrets, e->secrets);
}

static void to_issuer(const struct effect *e, void *arg)
{
    struct app *a = arg;
    if (a->phase != PHASE_STOPPING) issuer_start(a->issuer, e->certificate);
}

/* Nobody is told that this process is active before the framework's id is durable. */
static void check_registered(struct app *a)
{
    standby_set_registered(a->standby, stream_durable(a->stream) >= a->registered_after);
}

static void on_commit_delay(uv_timer_t *t)
{
    struct app *a = t->data;
    commit_delay_expire(&a->commit_delay, pipeline_held_commands(a->pipeline));
    stream_delay(a->stream, false);
}

static void after_step(void *arg)
{
    struct app *a = arg;
    arm_sched_timer(a);
    if (!commit_delay_ends(&a->commit_delay, pipeline_held_commands(a->pipeline))) return;
    uv_timer_stop(&a->timers[TIMER_COMMIT]);
    stream_delay(a->stream, false);
}

void steps_on_durable(uint64_t index, void *app)
{
    struct app *a = app;
    stat_set(a->queue_stat, (int64_t)stream_queued_bytes(a->stream));
    if (a->phase == PHASE_STOPPING) return;
    events_written(a->events, index, stream_position(a->stream));
    size_t commands = pipeline_held_commands(a->pipeline);
    pipeline_durable(a->pipeline, index);
    if (steps_run(a) && commit_delay_begins(&a->commit_delay, commands, pipeline_held_commands(a->pipeline))) {
        stream_delay(a->stream, true);
        app_start_timer(a, TIMER_COMMIT, on_commit_delay, COMMIT_DELAY_MS, 0);
    }
    if (steps_run(a) && !uv_is_active((uv_handle_t *)&a->timers[TIMER_SCHED])) arm_sched_timer(a); /* the log lagged */
    check_registered(a);
}

/* ---------------- from Mesos ---------------- */

static bool statuses_due(const struct app *a)
{
    uint32_t waiting = statuses_waiting(&a->statuses);
    return waiting && steps_run(a) && (!log_lags(a) || waiting > LIMIT_STATUSES_WAITING);
}

/* Steps one batch at most. */
static void step_statuses(struct app *a)
{
    if (!statuses_due(a)) return;
    struct sched_event ev = statuses_event(&a->statuses);
    uint32_t n = ev.status.n;
    pipeline_step(a->pipeline, &ev);
    statuses_remove(&a->statuses, n - ev.status.n);
}

void steps_on_driver_event(const struct sched_event *ev, void *app)
{
    struct app *a = app;
    if (!steps_run(a)) return;
    if (ev->type == EV_STATUS) {
        statuses_add(&a->statuses, ev);
        if (statuses_waiting(&a->statuses) >= a->statuses.max) step_statuses(a);
        return;
    }
    step_statuses(a); /* events of the driver keep their order, unless the log lags */
    struct sched_event copy = *ev;
    uint64_t after = pipeline_step(a->pipeline, &copy);
    if (ev->type == EV_REGISTERED) {
        master_found(a->master);
        a->registered_after = after;
        check_registered(a);
    } else if (ev->type == EV_DISCONNECTED) {
        master_lost(a->master);
        a->registered_after = UINT64_MAX;
        check_registered(a);
    }
}

/* ---------------- passes of the loop ---------------- */

/* Does nothing. While it is active the loop does not wait for events. */
static void on_more_to_release(uv_idle_t *i)
{
    (void)i;
}

/* What one pass has gathered leaves before the loop waits again. */
static void on_end_of_pass(uv_prepare_t *p)
{
    struct app *a = p->data;
    step_statuses(a);
    if (a->phase != PHASE_STOPPING && pipeline_releasable(a->pipeline))
        pipeline_durable(a->pipeline, stream_durable(a->stream));
    bool calls_wait = a->calls && calls_continue(a->calls);
    bool pages_wait = a->site && site_continue(a->site);
    bool sampling = app_continue_sampling(a);
    if (calls_wait || pages_wait || sampling ||
        (a->phase != PHASE_STOPPING && (pipeline_releasable(a->pipeline) || statuses_due(a))))
        uv_idle_start(&a->more_to_release, on_more_to_release);
    else
        uv_idle_stop(&a->more_to_release);
    logsink_flush();
}

static int64_t count_statuses(void *arg)
{
    return statuses_waiting(arg);
}

void steps_open(struct app *a)
{
    struct pipeline_config c = {
        .sched = a->sched,
        .stats = a->stats,
        .stamp = stamp,
        .append = append,
        .prepare = prepare,
        .commit = commit,
        .durable = durable,
        .may_release = steps_may_release,
        .carry_out = { [EFFECT_KILL] = to_driver,
                       [EFFECT_LAUNCH] = to_driver,
                       [EFFECT_DECLINE] = to_driver,
                       [EFFECT_RECONCILE] = to_driver,
                       [EFFECT_ACK] = to_driver,
                       [EFFECT_REVIVE] = to_driver,
                       [EFFECT_CHECK] = to_driver,
                       [EFFECT_COORDINATOR] = to_coordinator,
                       [EFFECT_CERTIFICATE] = to_issuer,
                       [EFFECT_OFFSITE] = offsite_runner_carry_out,
                       [EFFECT_SECRETS] = to_secret_files },
        .reply = ports_on_reply,
        .charge = ports_on_charge,
        .stepped = after_step,
        .arg = a,
    };
    a->pipeline = pipeline_new(&c);
    a->secrets = (struct secret_files){ .loop = a->loop,
                                        .directory = flag_text(a->flags, FLAG_secrets_dir),
                                        .keys = &a->settings->secret_keys,
                                        .sched = a->sched,
                                        .on_read = on_secrets,
                                        .arg = a };
    a->poster = http_poster_new(a->loop, a->trusted);
    a->registered_after = UINT64_MAX;
    a->queue_stat = stats_int(a->stats, "log_queued_bytes");
    statuses_init(&a->statuses, flag_int(a->flags, FLAG_max_status_update_batch_size));
    stats_gauge(a->stats, "status_updates_queue_size", count_statuses, &a->statuses);
    uv_idle_init(a->loop, &a->more_to_release);
    uv_prepare_init(a->loop, &a->end_of_pass);
    a->end_of_pass.data = a;
    uv_prepare_start(&a->end_of_pass, on_end_of_pass);
    uv_unref((uv_handle_t *)&a->end_of_pass);
}

void steps_close(struct app *a)
{
    uv_close((uv_handle_t *)&a->end_of_pass, NULL);
    uv_close((uv_handle_t *)&a->more_to_release, NULL);
}
