#include "core/tasks/kills.h"

#include "core/base/limits.h"
#include "core/base/logline.h"
#include "core/json/jsonin.h"
#include "core/launch/plan.h"
#include "core/tasks/availability.h"
#include "core/thrift/availability_options.h"
#include "core/thrift/command_task.h"

enum { DAY_SECS = 86400, ADDRESS_DELAY_MS = 2000 };

/* ---------------- the time that a task is given ---------------- */

/* The time that machines get to send the calls to a job's address to its other instances, if it has any. */
static int64_t address_delay_ms(const struct sched *s, const struct task *t)
{
    if (!s->config.job_addresses.n || !t->config->ports) return 0;
    const struct job *j = store_job(s->store, task_job(t));
    return j && job_running_healthy(j) ? ADDRESS_DELAY_MS : 0;
}

int64_t kill_delay_left_ms(const struct sched *s, const struct task *t)
{
    const struct api_task_config *c = t->config->api;
    int64_t delay = option_positive(metadata_value(c->metadata, c->n_metadata, STR(OPTION_SHUTDOWN_DELAY)));
    if (delay < ADDRESS_DELAY_MS && address_delay_ms(s, t)) delay = ADDRESS_DELAY_MS;
    if (!delay || !status_in(t->status, TASKS_STOPPING)) return 0;

    for (uint32_t i = 1; i < t->n_events; i++) {
        if (t->events[i - 1].status != API_SCHEDULE_STATUS_RUNNING || !status_in(t->events[i].status, TASKS_STOPPING))
            continue;
        int64_t age = s->wall_ms - t->events[i].timestamp_ms;
        if (age < 0) age = s->mono_ms - s->leading_ms; /* the previous leader's clock was ahead */
        return age < delay ? delay - age : 0;
    }
    return 0;
}

/* Moves from the start of an object to the value of one of its fields. */
static bool enter_field(struct jsonin *in, const char *field)
{
    for (bool more = jsonin_accept(in, '{'); more; more = !jsonin_skip(in) && jsonin_accept(in, ',')) {
        struct str name;
        if (jsonin_borrow_string(in, &name) || jsonin_expect(in, ':')) return false;
        if (str_eq(name, str_c(field))) return true;
    }
    return false;
}

/* Thermos waits after each of its two HTTP requests, and then for the finalizing processes. */
static int64_t thermos_grace_secs(struct str data, struct arena *a)
{
    static const char *const paths[][4] = {
        { "lifecycle", "http", "graceful_shutdown_wait_secs" },
        { "lifecycle", "http", "shutdown_wait_secs" },
        { "task", "finalization_wait" },
    };
    int64_t secs = 0;
    for (size_t i = 0; i < sizeof(paths) / sizeof(*paths); i++) {
        struct jsonin in = { .p = (const uint8_t *)data.p, .end = (const uint8_t *)data.p + data.n, .a = a };
        const char *const *field = paths[i];
        while (*field && enter_field(&in, *field)) field++;
        struct str number;
        if (!*field && !jsonin_number(&in, &number)) secs += option_positive(number);
    }
    return secs < DAY_SECS ? secs : DAY_SECS;
}

int64_t kill_stop_ms(const struct launch_plan *plan)
{
    if (!launch_runs_command(plan)) return -1;
    const struct api_command_task *c = launch_command(plan);
    return (int64_t)((c->has_kill_grace_secs ? c->kill_grace_secs : COMMAND_TASK_DEFAULT_GRACE_SECS) * 1000);
}

/* The result does not depend on the update's state: after an abort, a retry without it would cut the time short. */
int64_t kill_raised_stop_ms(struct sched *s, const struct task *t)
{
    const struct api_task_config *own = t->config->api;
    if (!executor_runs_command(own->executor_config)) return 0;
    struct api_job_update_key key = { .job = own->job, .id = task_killing_update(t) };
    const struct api_job_update_details *d = key.id.p ? store_update(s->store, &key) : NULL;

    /* Aurora's own updates keep the time of the running task. */
    if (!d || !d->n_update_events || !d->update_events[0].has_when_blocked) return 0;
    if (!d->update->instructions->desired_state) return 0;

    struct config *desired = store_intern_config(s->store, d->update->instructions->desired_state->task);
    int64_t own_ms = kill_stop_ms(config_plan(t->config)), ms = kill_stop_ms(config_plan(desired));
    config_unref(desired);
    return own_ms >= 0 && ms > own_ms ? ms : 0;
}

int64_t kill_grace_ms(struct sched *s, const struct task *t)
{
    int64_t raised_ms = kill_raised_stop_ms(s, t);
    if (raised_ms) return raised_ms;

    const struct api_executor_config *x = t->config->api->executor_config;
    if (!executor_data_bytes(x)) return 0;

    const struct launch_plan *plan = config_plan(t->config);
    if (plan->kind != LAUNCH_EXECUTOR) return (int64_t)(launch_command(plan)->kill_grace_secs * 1000);

    /* The data of another executor may have the form of a command, or that of Thermos. */
    struct str data = executor_data(x, &s->step.scratch);
    s->step.bytes += data.n; /* bounds what one step parses */
    struct api_command_task command;
    if (!command_task_read(data, &s->step.scratch, &command, NULL) && command.has_kill_grace_secs)
        return (int64_t)(command.kill_grace_secs * 1000);
    return thermos_grace_secs(data, &s->step.scratch) * 1000;
}

/* ---------------- sending ---------------- */

/* `t` may be NULL. */
static void add_kill(struct sched *s, const struct task *t, struct str task_id, struct str agent_id)
{
    struct arena *a = &s->step.update->arena;
    struct effect *e = step_effect(&s->step, EFFECT_KILL);
    e->kill.task_id = arena_str(a, task_id);
    e->kill.agent_id = arena_str(a, agent_id);
    e->kill.grace_ms = t ? kill_raised_stop_ms(s, t) : 0;
}

void kill_send(struct sched *s, struct str task_id, struct str agent_id)
{
    const struct task *t = store_task(s->store, task_id);
    if (!t || !kill_delay_left_ms(s, t)) add_kill(s, t, task_id, agent_id);
}

void kill_send_early(struct sched *s, const struct task *t)
{
    add_kill(s, t, t->id, t->slave_id);
}

void kill_retry(struct sched *s, struct str task_id, struct str agent_id)
{
    kill_send(s, task_id, agent_id);
    stat_add(s->count.kill_retries, 1);
    logline(LOG_INFO, "kill-retry", "task=%s", log_value(task_id).text);
}

int64_t kill_backoff(struct sched *s, int64_t last_ms)
{
    return truncated_backoff(s, last_ms, s->config.initial_task_kill_retry_interval,
                             s->config.transient_task_state_timeout);
}

/* ---------------- strays ---------------- */

struct stray {
    struct map_link by_id; /* first member */
    struct sched_timer timer;
    int64_t backoff_ms;
    uint32_t retries;
    char *agent_id; /* may be NULL */
};

static void stray_free(struct sched *s, struct stray *k)
{
    sched_timer_cancel(s, &k->timer);
    free(k->agent_id);
    map_delete(&s->strays, k);
}

static void on_stray_retry(struct sched *s, struct sched_timer *t)
{
    struct stray *k = container_of(t, struct stray, timer);
    kill_retry(s, k->by_id.key, str_c(k->agent_id));
    k->backoff_ms = kill_backoff(s, k->backoff_ms);
    if (++k->retries < LIMIT_STRAY_RETRIES)
        sched_timer_set(s, t, TIMER_NEEDS_FRAMEWORK, k->backoff_ms, on_stray_retry);
    else
        stray_free(s, k);
}

void kill_pursue_stray(struct sched *s, struct str task_id, struct str agent_id)
{
    if (!task_id.p || map_find(&s->strays, task_id) || map_count(&s->strays) >= LIMIT_STRAYS) return;

    struct stray *k = map_add_new(&s->strays, task_id, sizeof(*k));
    k->agent_id = agent_id.p ? xstrndup(agent_id.p, agent_id.n) : NULL;
    k->backoff_ms = kill_backoff(s, 0);
    sched_timer_set(s, &k->timer, TIMER_NEEDS_FRAMEWORK, k->backoff_ms, on_stray_retry);
}

void kill_forget_stray(struct sched *s, struct str task_id)
{
    struct stray *k = (struct stray *)map_find(&s->strays, task_id);
    if (k) stray_free(s, k);
}

static void release(struct sched *s)
{
    while (s->strays.first) stray_free(s, (struct stray *)s->strays.first);
}

const struct sched_feature kills_feature = { .release = release };
