#include "admin/api/agents/sampler.h"

#include "admin/api/agents/sandbox.h"
#include "admin/api/agents/task_place.h"
#include "core/base/limits.h"
#include "core/usage/advice.h"
#include "net/http_client.h"

#include <math.h>
#include <stdlib.h>

enum {
    MOST_ROUNDS = 5,         /* in an interval. There are fewer in a large cluster, or if an agent has many tasks: */
    PAUSE_MS_PER_AGENT = 25, /* the least time between rounds */
    PAUSE_MS_PER_TASK = 250,
    FIRST_PAUSE_MS = 5000, /* CPU use is the difference of two rounds, so the second one follows sooner */
    RETRY_MS = 1000,
    LONGEST_PREFIX = 64, /* of an executor's id, before that of its task */
};

/* With this parameter, mesos-local on one server lists the whole machine as one more executor, and the true peak
 * of each task since the last such request. Mesos ignores it. */
#define TARGET "/monitor/statistics?machine=1"
#define WHOLE_MACHINE "(machine)"

struct cpu_use {
    double cpu_secs, secs; /* `secs` is 0 if it is unknown */
};

struct cpu_reading {
    struct map_link by_executor; /* first member */
    double at_ms, cpu_secs;
    struct cpu_use use; /* until then */
};

struct cpu_readings {
    struct map by_executor;
    struct arena arena;
};

struct request {
    struct http_call call; /* first member */
    bool is_busy;
};

struct sampler {
    struct sampler_config c;
    uint64_t rounds;
    struct round_start {
        uint64_t loop_ms;
        int64_t wall_ms;
    } start, previous_start;
    struct cpu_readings before;
    bool is_closing;

    /* The round in progress. */
    struct agent_list *list; /* NULL: there is none */
    uint32_t next_agent;
    uint32_t n_executors, most_executors; /* in the present response, and in any */
    struct cpu_readings now;
    struct usage_rows sums;
    struct usage_row machine; /* WHOLE_MACHINE */
    struct request requests[LIMIT_USAGE_AGENTS];
};

static void release_readings(struct cpu_readings *r)
{
    table_release(&r->by_executor.table);
    arena_release(&r->arena);
    *r = (struct cpu_readings){ 0 };
}

/* ---------------- one executor ---------------- */

static const struct task *task_of_executor(struct sampler *s, struct str executor)
{
    for (uint32_t skip = 0; skip <= LONGEST_PREFIX && skip < executor.n; skip++) {
        struct str id = { executor.p + skip, executor.n - skip };
        const struct task *t = store_task(sched_store(s->c.sched), id);
        if (t) return str_eq(task_executor_id(t, s->c.executors, &s->sums.arena), executor) ? t : NULL;
    }
    return NULL;
}

/* How long a task has run that has started since the last round; 0 for any other. */
static double age_secs_if_new(const struct sampler *s, const struct task *t)
{
    int64_t started_ms = 0;
    for (uint32_t i = 0; s->rounds > 1 && i < t->n_events; i++) {
        enum api_schedule_status status = t->events[i].status;
        if (status == API_SCHEDULE_STATUS_ASSIGNED || status == API_SCHEDULE_STATUS_RUNNING)
            started_ms = t->events[i].timestamp_ms;
        if (status == API_SCHEDULE_STATUS_RUNNING) break;
    }
    if (!started_ms || started_ms < s->previous_start.wall_ms) return 0;
    return fmax((double)(s->start.wall_ms - started_ms) / 1000, USAGE_SHORTEST_SECS);
}

/* Since the last round. `t` is NULL for the whole machine. */
static struct cpu_use cpu_use_of(struct sampler *s, const struct executor_use *use, const struct task *t)
{
    const struct cpu_reading *before = (const struct cpu_reading *)map_find(&s->before.by_executor, use->executor);
    struct cpu_reading *now = ARENA_NEW(&s->now.arena, struct cpu_reading);
    *now = (struct cpu_reading){ .at_ms = use->at_ms, .cpu_secs = use->cpu_secs };
    double secs = before ? (now->at_ms - before->at_ms) / 1000 : 0;

    /* A window that is too short repeats the last one, and becomes part of the next. */
    if (before && fabs(secs) < USAGE_SHORTEST_SECS)
        *now = *before;
    else if (before)
        now->use = (struct cpu_use){ fdim(now->cpu_secs, before->cpu_secs), secs };
    else if (t)
        now->use = (struct cpu_use){ now->cpu_secs, age_secs_if_new(s, t) };
    map_add(&s->now.by_executor, &now->by_executor, arena_str(&s->now.arena, use->executor));
    return now->use;
}

/* `sum` is one sample, of several instances together. It may be NULL. */
static void add_to_sample(struct usage_row *sum, struct cpu_use cpu, double ram_mb)
{
    if (!sum) return;
    sum->instances++;
    if (cpu.secs > 0 && !isnan(cpu.cpu_secs)) {
        sum->cpu_secs += cpu.cpu_secs;
        sum->measured_secs = fmax(sum->measured_secs, cpu.secs);
        sum->peak_cpus = sum->cpu_secs / sum->measured_secs;
    }
    if (!isnan(ram_mb)) {
        sum->has_ram = true;
        sum->ram_mb += ram_mb;
    }
}

static void on_executor(const struct executor_use *use, void *sampler)
{
    struct sampler *s = sampler;
    s->n_executors++;
    if (map_find(&s->now.by_executor, use->executor)) return;
    if (str_eq(use->executor, STR(WHOLE_MACHINE))) {
        add_to_sample(&s->machine, cpu_use_of(s, use, NULL), use->ram_mb);
        return;
    }

    const struct task *t = task_of_executor(s, use->executor);
    if (!t) return;
    struct cpu_use cpu = cpu_use_of(s, use, t);
    add_to_sample(usage_rows_get(&s->sums, USAGE_OF_CLUSTER, STR("")), cpu, use->ram_mb);
    add_to_sample(usage_rows_get(&s->sums, USAGE_OF_MACHINE, t->slave_host), cpu, use->ram_mb);

    struct usage_row *job = usage_rows_get(&s->sums, USAGE_OF_JOB, store_job_of(t)->text);
    add_to_sample(job, cpu, use->ram_mb);
    if (!job || isnan(use->ram_mb)) return;
    usage_row_merge(job, &(struct usage_row){ .peak_ram_mb = fmax(use->ram_mb, use->peak_ram_mb),
                                              .is_sampled = isnan(use->peak_ram_mb),
                                              .ram_limit_mb = instance_limit_mb(config_plan(t->config)) });
}

/* ---------------- a round ---------------- */

static void finish_round(struct sampler *s)
{
    /* One server also runs Docker, the scheduler and its backups, which can slow a site down as tasks do. */
    struct usage_row *cluster = usage_rows_get(&s->sums, USAGE_OF_CLUSTER, STR(""));
    if (cluster && s->machine.has_ram) {
        s->machine.instances = cluster->instances;
        *cluster = s->machine;
    }
    for (const struct map_link *l = s->sums.by_key.first; l; l = l->next) {
        struct usage_row *row = usage_rows_get(usage_present(s->c.sched), "", l->key);
        if (row) usage_row_merge(row, &((const struct keyed_row *)l)->row);
    }
    usage_rows_release(&s->sums);
    s->machine = (struct usage_row){ 0 };

    release_readings(&s->before);
    s->before = s->now;
    s->now = (struct cpu_readings){ 0 };
    agents_return(s->list);
    s->list = NULL;
}

static void ask_agents(struct sampler *s);

static void on_statistics(struct http_call *c, int err)
{
    struct sampler *s = c->data;
    ((struct request *)c)->is_busy = false;
    if (s->is_closing) return;

    /* An agent that does not respond adds nothing, and so leaves a gap. */
    s->n_executors = 0;
    if (!err && c->status == 200) (void)usage_each_executor(c->ret_body, on_executor, s);
    if (s->n_executors > s->most_executors) s->most_executors = s->n_executors;
    ask_agents(s);
}

/* The agents of mesos-local are one process, and each of them reports the tasks of all. */
static bool repeats_previous(const struct agent_list *list, uint32_t i)
{
    const struct agent *agent = &list->v[i];
    return i && agent[-1].active && agent[-1].port == agent->port && str_eq(agent[-1].ip, agent->ip);
}

static bool ask_agent(struct sampler *s, struct request *r, uint32_t i)
{
    const struct agent *agent = &s->list->v[i];
    if (!agent->active || !agent->ip.p || repeats_previous(s->list, i)) return false;

    r->call = (struct http_call){ .data = s,
                                  .cb = on_statistics,
                                  .ip = agent->ip.p,
                                  .port = agent->port,
                                  .has_own_connection = true,
                                  .target = TARGET,
                                  .timeout_ms = LIMIT_SANDBOX_MS,
                                  .max_body_bytes = LIMIT_SANDBOX_ANSWER_BYTES };
    return agents_call(s->c.agents, &r->call) == 0;
}

/* Gives each idle request its next agent, and ends the round once all are idle. */
static void ask_agents(struct sampler *s)
{
    bool is_waiting = false;
    for (struct request *r = s->requests; r < s->requests + LIMIT_USAGE_AGENTS; r++) {
        while (!r->is_busy && s->next_agent < s->list->n) r->is_busy = ask_agent(s, r, s->next_agent++);
        is_waiting |= r->is_busy;
    }
    if (!is_waiting) finish_round(s);
}

/* It divides an interval, so that each row gets the same number of samples. */
static int64_t period_ms(const struct sampler *s, const struct agent_list *list)
{
    double least_ms = fmax((double)list->n * PAUSE_MS_PER_AGENT, (double)s->most_executors * PAUSE_MS_PER_TASK);
    return USAGE_INTERVAL_MS / (int64_t)fmax(1, fmin(MOST_ROUNDS, USAGE_INTERVAL_MS / least_ms));
}

/* On the wall clock. Each period has another second, or work that begins at a full minute might never be seen. */
static int64_t round_due_ms(int64_t number, int64_t period)
{
    enum { EARLIEST_S = 5, STRIDE_S = 7, CHOICES = 47 };
    return number * period + (EARLIEST_S + number * STRIDE_S % CHOICES) * 1000;
}

static int64_t last_due_round(int64_t wall_ms, int64_t period)
{
    int64_t number = wall_ms / period;
    return wall_ms < round_due_ms(number, period) ? number - 1 : number;
}

/* At most 0 if a round is due. */
static int64_t time_until_round(const struct sampler *s, const struct agent_list *list, int64_t wall_ms)
{
    if (!s->rounds) return 0;
    int64_t period = period_ms(s, list), number = last_due_round(wall_ms, period);
    if (number != last_due_round(s->start.wall_ms, period)) return 0;

    int64_t regular_ms = round_due_ms(number + 1, period) - wall_ms;
    int64_t second_ms = (int64_t)(s->start.loop_ms + FIRST_PAUSE_MS) - (int64_t)uv_now(s->c.loop);
    return s->rounds == 1 && second_ms < regular_ms ? second_ms : regular_ms;
}

int64_t sampler_tick(struct sampler *s, struct agent_list *list, int64_t wall_ms)
{
    if (s->list || !list || !list->n) return RETRY_MS;
    int64_t wait_ms = time_until_round(s, list, wall_ms);
    if (wait_ms > 0) return wait_ms;

    s->rounds++;
    s->previous_start = s->start;
    s->start = (struct round_start){ uv_now(s->c.loop), wall_ms };
    s->most_executors = 0;
    s->next_agent = 0;
    s->list = list;
    list->refs++;
    ask_agents(s);
    return RETRY_MS;
}

/* ---------------- life ---------------- */

struct sampler *sampler_new(const struct sampler_config *c)
{
    struct sampler *s = xcalloc(1, sizeof(*s));
    s->c = *c;
    return s;
}

void sampler_stop(struct sampler *s)
{
    s->is_closing = true;
}

void sampler_free(struct sampler *s)
{
    agents_return(s->list);
    usage_rows_release(&s->sums);
    release_readings(&s->before);
    release_readings(&s->now);
    free(s);
}
