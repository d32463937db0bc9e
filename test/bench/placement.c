/* The counterparts of Aurora's SchedulingBenchmarks. The scheduler is called directly, on virtual time. Each host has
 * either an offer or a task, which is a sibling (of the pending tasks' job) or a victim (preemptible, of another role).
 *
 * An operation of FillCluster adds 10 instances to the job and launches them. One of PreemptorSlotSearch searches all
 * agents for tasks that the pending ones could preempt, and finds none. In all others it is one attempt to place a task
 * that fits nowhere.
 *
 * MODE is `repeated`, where each operation profits from what the earlier ones have cached, or `cold`, where each is the
 * first of a new scheduler. `failover` is cold too, and the tasks on the hosts are RUNNING instead of ASSIGNED: a new
 * leader does not announce those to its features, so the first search must also list their agents.
 *
 * Usage: bench_placement BENCHMARK MODE [HOSTS [SECONDS [PENDING]]] (0 hosts: as Aurora). Prints one JSON object. */
#include "core/store/store.h"
#include "test/bench/lib/jmh.h"
#include "test/bench/lib/measure.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { FILL_TASKS = 10, FIRST_SEARCH_MS = 100, MIN_COLD_OPERATIONS = 10 };

struct benchmark {
    const char *name;
    enum { FILL, ATTEMPT, SEARCH } kind;
    uint32_t hosts;
    uint32_t siblings, victims; /* percent of the hosts */
    struct jmh_job pending;
};

static const struct benchmark benchmarks[] = {
    { "FillCluster", FILL, 200000, 1, 1, { 0 } },
    { "InsufficientResources", ATTEMPT, 1000, 25, 25, { .is_production = true, .cpus = 32 } },
    { "ValueConstraintMismatch", ATTEMPT, 1000, 25, 25, { .is_production = true, .constraint = JMH_HOST_DENIED } },
    { "LimitConstraintMismatch", ATTEMPT, 1000, 25, 25, { .is_production = true, .constraint = JMH_HOST_LIMIT_0 } },
    { "ClusterFullUtilization", ATTEMPT, 10000, 10, 90, { .is_production = true, .constraint = JMH_HOST_LIMIT_0 } },
    { "PreemptorSlotSearch", SEARCH, 10000, 10, 90, { .is_production = true, .constraint = JMH_HOST_DENIED } },
};

struct bench {
    struct direct d; /* first: see count_launches() */
    const struct benchmark *m;
    uint32_t hosts, pending;
    enum api_schedule_status placed; /* of siblings and victims */
    uint32_t siblings, offers, launched;
    struct stat *operations;
};

/* ---- the cluster ---- */

static void count_launches(struct direct *d, const struct effect *e)
{
    if (e->type == EFFECT_LAUNCH) ((struct bench *)d)->launched += e->launch.n_tasks;
}

static void store_tasks(struct bench *b, struct jmh_job job, struct jmh_tasks tasks)
{
    struct arena a = { 0 };
    tasks.config = jmh_config(&a, &job);
    jmh_store_tasks(&b->d, &a, &tasks);
    arena_release(&a);
}

/* No timer has run afterwards, so the pending tasks have not been tried. */
static void begin(struct bench *b)
{
    const struct benchmark *m = b->m;
    struct sched_config c;
    jmh_settings(&c);
    c.initial_schedule_penalty = c.max_schedule_penalty = 1;
    if (m->kind == SEARCH) c.preemption_slot_search_initial_delay = FIRST_SEARCH_MS;
    direct_new(&b->d, &c);
    b->d.on_effect = count_launches;

    uint32_t victims = b->hosts * m->victims / 100;
    b->siblings = b->hosts * m->siblings / 100;
    b->offers = b->hosts - b->siblings - victims;
    for (uint32_t i = 0; i < b->hosts; i++) jmh_store_host(&b->d, i);
    store_tasks(b, (struct jmh_job){ .is_production = true },
                (struct jmh_tasks){ .status = b->placed, .n = b->siblings, .has_hosts = true });
    store_tasks(b, (struct jmh_job){ .role = "victim" },
                (struct jmh_tasks){ .status = b->placed, .n = victims, .has_hosts = true, .first_host = b->siblings });
    store_tasks(
        b, m->pending,
        (struct jmh_tasks){ .status = API_SCHEDULE_STATUS_PENDING, .n = b->pending, .first_instance = b->siblings });

    direct_lead(&b->d);
    for (uint32_t i = b->hosts - b->offers; i < b->hosts; i++) jmh_offer(&b->d, i);
    b->operations = stats_int(b->d.stats, m->kind == SEARCH ? "preemptor_unmatched_tasks" : "schedule_attempts_fired");
}

/* ---- tasks that fit ---- */

static void add_and_launch(struct bench *b, uint32_t operations)
{
    struct api_job_key job = { .role = STR("jmh"), .environment = STR("dev"), .name = STR("benchmark") };
    struct api_instance_key model = { .job_key = &job, .has_instance_id = true, .instance_id = (int32_t)b->siblings };
    struct api_add_instances_args args = { .key = &model, .has_count = true, .count = FILL_TASKS };
    for (uint32_t i = 0; i < operations; i++) {
        uint32_t all = b->launched + FILL_TASKS;
        direct_call(&b->d, "addInstances", &args);
        while (b->launched < all) direct_next_timer(&b->d);
    }
}

/* Fills 45% of the hosts as a warm-up, and measures the next 45%. The one pending task is the model for the others. */
static void fill(struct bench *b, struct stopwatch *w)
{
    uint32_t operations = b->hosts * 45 / 100 / FILL_TASKS;
    begin(b);
    while (b->launched < b->pending) direct_next_timer(&b->d);
    add_and_launch(b, operations);
    stopwatch_start(w);
    add_and_launch(b, operations);
    stopwatch_stop(w, operations);
    direct_end(&b->d);
}

/* ---- tasks that fit nowhere ---- */

static void attempt_or_search(void *arg)
{
    struct bench *b = arg;
    int64_t before = stat_get(b->operations);
    while (stat_get(b->operations) == before) direct_next_timer(&b->d);
}

static void end_unplaced(struct bench *b)
{
    uint32_t pending = store_status_count(sched_store(b->d.s), API_SCHEDULE_STATUS_PENDING);
    jmh_require(!b->launched && pending == b->pending, "the tasks are still pending");
    int64_t searched = stat_get(stats_int(b->d.stats, "preemptor_slot_search_failed_for_prod"));
    jmh_require(b->m->kind != SEARCH || searched >= b->hosts, "all agents have been searched");
    direct_end(&b->d);
}

static void repeated(struct bench *b, struct stopwatch *w, double seconds)
{
    begin(b);
    attempt_or_search(b);
    stopwatch_repeat(w, seconds, attempt_or_search, b);
    end_unplaced(b);
}

/* `seconds` includes building the clusters. */
static void cold(struct bench *b, struct stopwatch *w, double seconds)
{
    uint64_t end = measure_now_ns() + (uint64_t)(seconds * 1e9);
    while (w->operations < MIN_COLD_OPERATIONS || measure_now_ns() < end) {
        begin(b);
        int64_t search_ms = b->d.now_ms + FIRST_SEARCH_MS;
        while (b->m->kind == SEARCH && sched_timeout(b->d.s) < search_ms) direct_next_timer(&b->d);
        stopwatch_start(w);
        attempt_or_search(b);
        stopwatch_stop(w, 1);
        end_unplaced(b);
    }
}

static int usage(void)
{
    fprintf(stderr, "usage: bench_placement BENCHMARK repeated|cold|failover [HOSTS [SECONDS [PENDING]]]\n");
    return 2;
}

int main(int argc, char **argv)
{
    struct bench b = { 0 };
    for (size_t i = 0; argc > 2 && i < sizeof(benchmarks) / sizeof(*benchmarks); i++)
        if (!strcmp(benchmarks[i].name, argv[1])) b.m = &benchmarks[i];
    if (!b.m) return usage();
    bool is_repeated = !strcmp(argv[2], "repeated"), is_failover = !strcmp(argv[2], "failover");
    if (!is_repeated && !is_failover && strcmp(argv[2], "cold") != 0) return usage();
    b.placed = is_failover ? API_SCHEDULE_STATUS_RUNNING : API_SCHEDULE_STATUS_ASSIGNED;
    b.hosts = argc > 3 && atoi(argv[3]) ? (uint32_t)atoi(argv[3]) : b.m->hosts;
    double seconds = argc > 4 ? atof(argv[4]) : 1;
    b.pending = argc > 5 ? (uint32_t)atoi(argv[5]) : 1;

    struct stopwatch w = { 0 };
    if (b.m->kind == FILL)
        fill(&b, &w);
    else if (is_repeated)
        repeated(&b, &w, seconds);
    else
        cold(&b, &w, seconds);
    stopwatch_print(&w);
    return 0;
}
