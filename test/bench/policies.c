/* Compares the placement policies on a generated workload of the shape that large clusters have published: most jobs
 * have one task and a few have hundreds, most tasks end within minutes and a few run for hours, some jobs are urgent
 * and some limit their tasks per rack. The agents are of three sizes and nearly full. All of it runs on virtual time
 * and depends on the seed only, so that each policy meets the same jobs.
 *
 * Usage: bench_policies POLICY [HOURS [SEED]], with 0 to 3 for FIRST_FIT, PACK, SPREAD_HOSTS and SPREAD_RACKS. Prints
 * one JSON object. */
#include "core/base/buf.h"
#include "core/base/hash.h"
#include "core/base/rng.h"
#include "core/base/timers.h"
#include "core/store/store.h"
#include "test/bench/lib/direct.h"
#include "test/bench/lib/measure.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

enum { AGENTS = 400, AGENTS_PER_RACK = 20, MAX_JOBS = 100000, SECOND = 1000, HOUR = 3600 * SECOND, LARGE_CPUS = 8000 };

/* Numbers of mesos.TaskState. */
enum { RUNNING = 1, FINISHED = 2, KILLED = 4 };

/* Between two jobs. */
#define INTERVAL_S 0.27

struct agent {
    char name[16], rack[16];
    milli cpus, free_cpus;
    int64_t free_ram_mb;
    bool offered;
};

struct running {
    struct timer end;
    struct agent *agent;
    milli cpus;
    int64_t ram_mb;
    bool is_reported, is_killed;
    UT_hash_handle hh; /* by id */
    uint32_t id_n;
    char id[];
};

struct plan {
    milli cpus;
    int64_t created_ms, mean_ms;
};

struct cluster {
    struct direct d;
    struct rng rng, durations; /* of the jobs, and of their tasks */
    struct agent agents[AGENTS];
    struct plan jobs[MAX_JOBS];
    int n_jobs;
    struct timers ends;
    struct running *tasks;
    struct latencies waits; /* from the creation of the job to the first launch of each task */
    milli total;
    double used, stranded, samples; /* sums of shares */
};

static double exponential(struct rng *r, double mean)
{
    return -log(1 - rng_unit(r)) * mean;
}

/* ---- agents ---- */

static void add_agents(struct cluster *c)
{
    static const int cpus[] = { 16, 16, 32, 64 };
    for (int i = 0; i < AGENTS; i++) {
        struct agent *a = &c->agents[i];
        (void)snprintf(a->name, sizeof(a->name), "a%d", i);
        (void)snprintf(a->rack, sizeof(a->rack), "r%d", i / AGENTS_PER_RACK);
        a->cpus = a->free_cpus = cpus[i % 4] * 1000;
        a->free_ram_mb = cpus[i % 4] * 4096;
        c->total += a->cpus;
    }
}

/* Once a second, as Mesos does. */
static void allocate(struct cluster *c)
{
    for (int i = 0; i < AGENTS; i++) {
        struct agent *a = &c->agents[i];
        if (a->offered || a->free_cpus <= 0 || a->free_ram_mb <= 0) continue;
        a->offered = true;
        direct_offer(&c->d, &(struct direct_agent){ .id = a->name,
                                                    .host = a->name,
                                                    .rack = a->rack,
                                                    .cpus = a->free_cpus,
                                                    .ram_mb = a->free_ram_mb,
                                                    .disk_mb = 1 << 30 });
    }
}

static struct agent *agent_of(struct cluster *c, struct str id)
{
    return &c->agents[atoi(id.p + 1)];
}

/* ---- tasks ---- */

static void report(struct cluster *c, struct running *t, int state)
{
    struct status_update u = { .task_id = { t->id, t->id_n },
                               .agent_id = str_c(t->agent->name),
                               .state = state,
                               .source = -1,
                               .reason = -1,
                               .timestamp_ms = -1 };
    direct_step(&c->d, &(struct sched_event){ .type = EV_STATUS, .status = { &u, 1 } });
}

static void run_task(struct cluster *c, const struct task *t, struct agent *a)
{
    struct running *r = xcalloc(1, sizeof(*r) + t->id.n + 1);
    const struct plan *j = &c->jobs[atoi(t->config->api->job->name.p + 1)];
    memcpy(r->id, t->id.p, t->id.n);
    r->id_n = t->id.n;
    r->agent = a;
    r->cpus = t->config->usage.cpus;
    r->ram_mb = t->config->usage.ram_mb;
    a->free_cpus -= r->cpus;
    a->free_ram_mb -= r->ram_mb;
    if (!t->ancestor_id.p) latencies_add(&c->waits, (uint64_t)(c->d.now_ms - j->created_ms) * 1000000);
    timers_set(&c->ends, &r->end, c->d.now_ms + SECOND); /* then it is reported as running */
    HASH_ADD_KEYPTR(hh, c->tasks, r->id, r->id_n, r);
}

static void go_on(struct cluster *c, struct running *t)
{
    if (!t->is_reported && !t->is_killed) {
        const struct str id = { t->id, t->id_n };
        const struct task *stored = store_task(sched_store(c->d.s), id);
        double mean = stored ? (double)c->jobs[atoi(stored->config->api->job->name.p + 1)].mean_ms : SECOND;
        t->is_reported = true;
        timers_set(&c->ends, &t->end, c->d.now_ms + 1 + (int64_t)exponential(&c->durations, mean));
        report(c, t, RUNNING);
        return;
    }
    t->agent->free_cpus += t->cpus;
    t->agent->free_ram_mb += t->ram_mb;
    HASH_DEL(c->tasks, t);
    report(c, t, t->is_killed ? KILLED : FINISHED);
    free(t);
}

static void kill_task(struct cluster *c, struct str id)
{
    struct running *t;
    HASH_FIND(hh, c->tasks, id.p, id.n, t);
    if (!t || t->is_killed) return;
    t->is_killed = true;
    timers_set(&c->ends, &t->end, c->d.now_ms + SECOND);
}

static void on_effect(struct direct *d, const struct effect *e)
{
    struct cluster *c = container_of(d, struct cluster, d);
    if (e->type == EFFECT_KILL) kill_task(c, e->kill.task_id);
    if (e->type == EFFECT_LAUNCH) agent_of(c, e->launch.agent_id)->offered = false;
    for (uint32_t i = 0; e->type == EFFECT_LAUNCH && i < e->launch.n_tasks; i++)
        run_task(c, e->launch.tasks[i].task, agent_of(c, e->launch.agent_id));
    for (uint32_t i = 0; e->type == EFFECT_DECLINE && i < e->decline.n; i++)
        agent_of(c, e->decline.offer_ids[i])->offered = false;
}

/* ---- jobs ---- */

/* Half of the jobs have one task, one in a thousand has a hundred or more. */
static int job_size(struct rng *r)
{
    double n = pow(1 - rng_unit(r), -1 / 1.3);
    return n > 200 ? 200 : (int)n;
}

static void create_job(struct cluster *c)
{
    static const double cpus[] = { 0.5, 0.5, 1, 1, 2, 4, 8 };
    static const char *const roles[] = { "web", "batch", "search", "ads", "infra" };
    struct api_task_constraint limit = { .limit = &(struct api_limit_constraint){ .has_limit = true, .limit = 3 } };
    struct api_constraint rack = { .name = STR("rack"), .constraint = &limit };
    char name[16];
    (void)snprintf(name, sizeof(name), "j%d", c->n_jobs);
    double size = cpus[rng_below(&c->rng, 7)];
    int instances = job_size(&c->rng);
    bool is_long = rng_below(&c->rng, 20) == 0, is_urgent = rng_below(&c->rng, 10) == 0;
    struct plan *j = &c->jobs[c->n_jobs++];
    *j = (struct plan){ .created_ms = c->d.now_ms, .mean_ms = is_long ? 2 * HOUR : 5 * 60 * SECOND };
    direct_create(&c->d, &(struct direct_job){ .role = roles[rng_below(&c->rng, 5)],
                                               .name = name,
                                               .instances = instances,
                                               .cpus = size,
                                               .ram_mb = (int64_t)(size * 1024 * (double)(1 + rng_below(&c->rng, 6))),
                                               .disk_mb = 64,
                                               .priority = is_urgent ? 100 : 0,
                                               .constraint = rng_below(&c->rng, 5) ? NULL : &rack });
}

/* ---- the run ---- */

/* Free CPUs are stranded where no task of 8 CPUs fits. */
static void sample(struct cluster *c)
{
    milli free_cpus = 0, stranded = 0;
    for (int i = 0; i < AGENTS; i++) {
        free_cpus += c->agents[i].free_cpus;
        if (c->agents[i].free_cpus < LARGE_CPUS) stranded += c->agents[i].free_cpus;
    }
    c->used += 1 - (double)free_cpus / (double)c->total;
    c->stranded += free_cpus ? (double)stranded / (double)free_cpus : 0;
    c->samples++;
}

static void pass_second(struct cluster *c)
{
    int64_t end = c->d.now_ms + SECOND;
    allocate(c);
    for (;;) {
        int64_t ours = timers_next(&c->ends), due = sched_timeout(c->d.s);
        if (ours > end && due > end) break;
        if (due <= ours) {
            direct_next_timer(&c->d);
            continue;
        }
        if (ours > c->d.now_ms) c->d.now_ms = ours;
        go_on(c, container_of(timers_pop(&c->ends, ours), struct running, end));
    }
    c->d.now_ms = end;
}

static void run(struct cluster *c, int64_t hours)
{
    double next = 0;
    for (int64_t second = 0; second < hours * 3600; second++) {
        for (; next <= (double)second && c->n_jobs < MAX_JOBS; next += exponential(&c->rng, INTERVAL_S)) create_job(c);
        pass_second(c);
        if (second >= 3600 && second % 10 == 0) sample(c); /* the first hour fills the cluster */
    }
}

static void print(struct cluster *c, int policy)
{
    int64_t preempted = stat_get(stats_int(c->d.stats, "preemptor_tasks_preempted_prod")) +
                        stat_get(stats_int(c->d.stats, "preemptor_tasks_preempted_non_prod"));
    printf(
        "{\"policy\": %d, \"used\": %.4f, \"stranded\": %.4f, \"launched\": %zu, \"pending\": %u, \"preempted\": %lld, "
        "\"wait_p50_s\": %.1f, \"wait_p90_s\": %.1f, \"wait_p99_s\": %.1f, \"cpu_s\": %.1f}\n",
        policy, c->used / c->samples, c->stranded / c->samples, c->waits.n,
        store_status_count(sched_store(c->d.s), API_SCHEDULE_STATUS_PENDING), (long long)preempted,
        latencies_ms(&c->waits, 0.5) / 1000, latencies_ms(&c->waits, 0.9) / 1000, latencies_ms(&c->waits, 0.99) / 1000,
        (double)measure_cpu_ns() / 1e9);
}

int main(int argc, char **argv)
{
    if (argc < 2) {
        fprintf(stderr, "usage: bench_policies POLICY [HOURS [SEED]]\n");
        return 2;
    }
    struct cluster *c = xcalloc(1, sizeof(*c));
    struct sched_config config;
    direct_config(&config);
    config.placement_policy = (enum placement_policy)atoi(argv[1]);
    c->rng.state = c->durations.state = argc > 3 ? strtoull(argv[3], NULL, 10) : 1;
    c->d.on_effect = on_effect;
    add_agents(c);
    direct_new(&c->d, &config);
    direct_lead(&c->d);
    run(c, argc > 2 ? atoi(argv[2]) : 4);
    print(c, atoi(argv[1]));
    return 0; /* the process ends with its memory */
}
