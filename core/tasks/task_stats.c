/* Statistics of the stored state, and of tasks: how many are in each state, and what ended them. */
#include "core/thrift/job_key.h"
#include "core/sched/sched_impl.h"
#include "core/base/stats.h"

#include <assert.h>
#include <stdio.h>

static int64_t status_count(void *arg)
{
    const struct status_gauge *g = arg;
    return store_status_count(*g->store, g->status);
}

static int64_t table_size(void *arg)
{
    const struct table_gauge *g = arg;
    return store_table_size(*g->store, g->table);
}

static int64_t timer_count(void *arg)
{
    const struct sched *s = arg;
    int64_t n = 0;
    for (int i = 0; i < TIMER_NEEDS; i++) n += s->timers[i].n;
    return n;
}

static void count_tables(struct sched *s)
{
    static const char *const names[STORE_TABLES] = { "attribute", "cron", "maintenance", "quota", "update" };
    for (int i = 0; i < STORE_TABLES; i++) {
        char name[64];
        snprintf(name, sizeof name, "mem_storage_%s_size", names[i]);
        s->table_gauges[i] = (struct table_gauge){ &s->store, (enum store_table)i };
        stats_gauge(s->stats, name, table_size, &s->table_gauges[i]);
    }
}

static void init(struct sched *s)
{
    count_tables(s);
    stats_gauge(s->stats, "timeout_queue_size", timer_count, s);
    const struct tenum *e = &api_schedule_status_enum;
    for (uint32_t i = 0; i < e->n; i++) {
        enum api_schedule_status status = (enum api_schedule_status)e->values[i];
        assert((unsigned)status < TASK_STATES);
        s->gauges[status] = (struct status_gauge){ &s->store, status };
        char name[64];
        snprintf(name, sizeof name, "task_store_%s", e->names[i]);
        stats_gauge(s->stats, name, status_count, &s->gauges[status]);
    }
}

/* Adds to the counters of one attribute's values. An amount of 0 only creates them. */
static void count_attribute(struct sched *s, const struct api_host_attributes *h, const char *attribute, int64_t amount)
{
    for (uint32_t i = 0; h && i < h->n_attributes; i++) {
        if (!str_eq(h->attributes[i].name, str_c(attribute))) continue;
        for (uint32_t j = 0; j < h->attributes[i].n_values; j++) {
            struct buf name = { 0 };
            buf_adds(&name, "tasks_lost_");
            buf_adds(&name, attribute);
            buf_addc(&name, '_');
            buf_add_str(&name, h->attributes[i].values[j]);
            stat_add(stats_int(s->stats, buf_cstr(&name)), amount);
            buf_release(&name);
        }
    }
}

static const char *end_stat_name(struct sched *s, const struct task *t, enum api_schedule_status status)
{
    struct str job = job_key_text(task_job(t), &s->step.scratch);
    return arena_textf(&s->step.scratch, "tasks_%s_%.*s", status_name(status), STR_ARG(job));
}

static void count_end(struct sched *s, const struct task *t)
{
    if (t->status != API_SCHEDULE_STATUS_LOST && t->status != API_SCHEDULE_STATUS_FAILED) return;
    stat_add(s->count.lost_tasks, t->status == API_SCHEDULE_STATUS_LOST);
    stat_add(stats_int_untracked(s->stats, end_stat_name(s, t, t->status)), 1);
}

/* The stats of a job go with its last task. Otherwise they would pile up where every run is a job with a new name. */
static void remove_job_stats(struct sched *s, const struct task *t)
{
    if (store_job_has_tasks(s->store, task_job(t))) return;
    stats_remove(s->stats, end_stat_name(s, t, API_SCHEDULE_STATUS_LOST));
    stats_remove(s->stats, end_stat_name(s, t, API_SCHEDULE_STATUS_FAILED));
}

/* Measures the time since the task was PENDING. One that was only out of reach or unhealthy is not new. */
static void time_start(struct sched *s, const struct task *t, int from)
{
    if (t->status != API_SCHEDULE_STATUS_RUNNING ||
        status_in((enum api_schedule_status)from, ST(PARTITIONED) | ST(RUNNING)))
        return;
    for (uint32_t i = t->n_events; i > 0; i--) {
        if (t->events[i - 1].status != API_SCHEDULE_STATUS_PENDING) continue;
        stat_histogram_add(s->count.start_time, (task_last_event_ms(t) - t->events[i - 1].timestamp_ms) * 1000000);
        return;
    }
}

static void on_task_changed(struct sched *s, const struct task_changed *c)
{
    if (c->deleted) remove_job_stats(s, c->task);
    if (c->deleted || c->from < 0) return;
    count_end(s, c->task);
    time_start(s, c->task, c->from);
    if (!c->task->slave_host.p || !status_in(c->task->status, ST(ASSIGNED) | ST(LOST))) return;
    const struct api_host_attributes *h = store_host(s->store, c->task->slave_host);
    int64_t lost = c->task->status == API_SCHEDULE_STATUS_LOST;
    count_attribute(s, h, "rack", lost);
    count_attribute(s, h, "dedicated", lost);
}

const struct sched_feature task_stats_feature = { .init = init, .on_task_changed = on_task_changed };
