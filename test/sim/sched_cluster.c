/* Simulates whole scheduler clusters of 1, 3 and 5 processes on virtual time. Each run follows from one seed
 * (test/sim/lib/seeds.h). In the first phase anything may fail while clients create, read, restart, update and kill
 * jobs, and drain hosts; some versions of a job fail by themselves. Then a quorum is healed, and must make progress
 * within a time limit, in which every update ends. Finally a connection to ZooKeeper is lost for less than the session
 * timeout, which must cost nothing.
 *
 * Each process is the whole daemon; README.md shows what is modelled below it.
 *
 * In addition to the invariants of the log (lib/checker.h), the simulation asserts:
 *   - The answers to clients are linearizable, with the log as the history (lib/truth.h, lib/clients.h): nothing that
 *     was acknowledged is lost, no killed job comes back to life, no job is created twice, and no read shows an older
 *     state than the last.
 *   - Launches, kills and acknowledgements are in the log before they leave to Mesos.
 *   - A deposed leader releases nothing once its successor has. Some runs have -fast_failover=false, and so no leases.
 *     There, a deposed leader may respond from its memory and kill tasks of its successor, which are then replaced.
 *   - At most one task of an instance is active.
 *   - Job updates keep to their settings (lib/updates.h).
 *   - Partition and SLA policies and the quota are respected (lib/promises.h).
 *   - No offer is used twice, and no agent gets more than fits (lib/mesos.h).
 *   - A cron job runs at most once a minute (lib/crons.h).
 *   - The memory of leaders and followers equals the log at every position at which it is examined, and a snapshot
 *     equals the log before it. */
#include "test/sim/lib/clients.h"
#include "test/sim/lib/crons.h"
#include "test/sim/lib/majority.h"
#include "test/sim/lib/master.h"
#include "test/sim/lib/isolation.h"
#include "test/sim/lib/trouble.h"
#include "test/sim/lib/zookeeper.h"

#include "core/sched/task_fsm.h"

#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define CHAOS_US (45 * SECOND_US)
#define YOUNG_US (3 * SECOND_US) /* in some runs: then the cluster has hardly begun */
#define HEALED_MAX_US (600 * SECOND_US)
/* Shorter than a session whose last ping was one interval ago. */
#define SHORT_CUT_US SECOND_US
#define CALM_US (5 * SECOND_US)

struct run {
    struct sched_cluster s; /* first: hooks find the run by it */
    struct clients clients;
    struct trouble trouble;
    unsigned champion_job;
};

static void on_reply(struct host *h, uint64_t cookie, const struct api_response *response)
{
    if (cookie >> 32 != CRONS_COOKIE) clients_on_reply(&((struct run *)h->s)->clients, h, cookie, response);
}

/* ---- a run ---- */

static void choose_faults(struct run *r)
{
    struct world *w = &r->s.c.w;
    trouble_start(&r->trouble, &r->s.c);
    r->trouble.least_size = 2; /* a group of one has no leases */
    r->s.c.faults.lose /= 5;   /* a leader exits when a write times out, and should get something done before */
    r->s.c.faults.crash /= 2;
    r->s.c.faults.fail /= 2;
    struct mesos_faults m = { .lose = trouble_some(w, 100),
                              .task_ends = trouble_some(w, 500),
                              .unhealthy = trouble_some(w, 400),
                              .slow_kill = trouble_some(w, 500),
                              .late = trouble_some(w, 50),
                              .agent_lost = trouble_some(w, 20),
                              .agent_cut_off = trouble_some(w, 50),
                              .delay_max_us = world_between(w, 1000, 500000) };
    mesos_set_faults(r->s.mesos, &m);
    r->s.standalone = r->s.c.n == 1 && world_chance(w, 700);
    r->s.leases = world_chance(w, 850);
    r->s.snapshot_secs = trouble_some(w, 30);
    r->s.mass_failure_max_tasks = trouble_some(w, 5);
    r->s.cron_catch_up_ms = trouble_some(w, 5) * 60000;
    r->clients.lose = trouble_some(w, 100);
    r->clients.delay_max_us = world_between(w, 1000, 500000);
    r->clients.tick_ms = (unsigned)world_between(w, 20, 500);
    r->s.truth.clocks_agree = !r->trouble.wall_clock && !r->trouble.drift;
}

static void begin(struct run *r, uint64_t seed, struct fault_counts *counts)
{
    static const unsigned sizes[] = { 1, 1, 1, 3, 3, 3, 3, 3, 5, 5 };
    struct rng g = { seed };
    unsigned n = sizes[rng_below(&g, 10)];
    sched_cluster_init(&r->s, rng_next(&g), n, counts);
    if (n > 1 && rng_below(&g, 3) == 0) cluster_allow_resizing(&r->s.c, process_command);

    /* No process refers to configs, or all do, or that differs between the processes and their restarts. */
    const uint64_t references[] = { 0, UINT64_MAX, rng_next(&g) };
    r->s.config_references = references[rng_below(&g, 3)];
    clients_init(&r->clients, &r->s);
    crons_init(&r->s);
    r->s.on_reply = on_reply;
    choose_faults(r);
}

/* A single scheduler is cheap to simulate, so it runs longer. */
static bool chaos(struct run *r)
{
    struct cluster *c = &r->s.c;
    if (world_chance(&c->w, 100)) return cluster_run(c, world_between(&c->w, 1, YOUNG_US));
    return cluster_run(c, c->n == 1 ? 3 * CHAOS_US : CHAOS_US);
}

static void heal(struct run *r)
{
    trouble_heal(&r->trouble);
    mesos_set_faults(r->s.mesos, &(struct mesos_faults){ .delay_max_us = 2000 });
    master_disconnect(); /* registration sends again what was lost */
    r->clients.stopped = true;
    r->clients.lose = 0;
    r->clients.delay_max_us = 2000;
    r->champion_job = TRUTH_JOBS_MAX;
}

static struct host *leader(struct run *r)
{
    struct host *l = NULL;
    for (unsigned i = 0; i < r->s.c.n; i++) {
        if (!process_is_active(&r->s.hosts[i])) continue;
        if (l) return NULL;
        l = &r->s.hosts[i];
    }
    return l;
}

struct census {
    const struct store *store;
    unsigned wrong, running;
};

static void count_task(struct str id, int state, void *arg)
{
    struct census *n = arg;
    const struct task *t = store_task(n->store, id);
    bool right = t && t->status == API_SCHEDULE_STATUS_RUNNING && state == MESOS_RUNNING;
    n->running += right;
    n->wrong += !right;
}

/* Every job that was created and not killed runs, with each instance once, and nothing else runs. */
static bool all_run(struct run *r, const struct host *l)
{
    struct census n = { .store = process_store(l) };
    unsigned wanted = 0;
    mesos_each_task(r->s.mesos, count_task, &n);
    for (unsigned i = 0; i < r->clients.n_jobs; i++)
        if (r->clients.jobs[i].state == JOB_LIVE) wanted += r->clients.jobs[i].instances;
    return !n.wrong && n.running == wanted && store_status_count(n.store, API_SCHEDULE_STATUS_RUNNING) == wanted;
}

static bool all_equal(struct run *r, const struct host *l)
{
    uint64_t hash = store_hash(process_store(l));
    truth_advance(&r->s.truth);
    if (store_hash(r->s.truth.store) != hash) return false;
    for (unsigned i = 0; i < r->s.c.n; i++) {
        const struct host *h = &r->s.hosts[i];
        if (!((r->s.c.alive & r->s.c.installed) >> i & 1)) continue;
        if (!process_is_up(h) || node_is_paused(&r->s.c.nodes[i])) return false;
        if (process_lag(h) || store_hash(process_store(h)) != hash) return false;
    }
    return true;
}

/* Returns NULL if everything is as it must be. */
static const char *what_lacks(struct run *r)
{
    const struct host *l = leader(r);
    if (!l) return "no leader, or several";
    if (!r->s.standalone && zookeeper_count("/aurora/scheduler/member_") != 1)
        return "no leader is advertised, or several";
    if (!clients_are_idle(&r->clients)) return "a client has no answer";
    if (!clients_settle(&r->clients, process_store(l))) return "a job update or a drain has not ended";
    if (r->champion_job == TRUTH_JOBS_MAX) {
        r->champion_job = clients_create(&r->clients);
        return "no new job";
    }
    if (!all_run(r, l)) return "not all that is to run runs, or more does";
    return all_equal(r, l) ? NULL : "the stores differ";
}

static bool progress(struct run *r)
{
    struct cluster *c = &r->s.c;
    uint64_t until = c->w.now_us + HEALED_MAX_US;
    const char *lacks = "";
    while (lacks && c->w.now_us < until && cluster_run(c, SECOND_US)) lacks = what_lacks(r);
    if (lacks && majority_is_lost(c)) return false;
    if (lacks) checker_fail(&c->check, "%" PRIu64 " s after healing: %s", HEALED_MAX_US / SECOND_US, lacks);
    return !checker_failed(&c->check);
}

/* Losing the connection for less than the session timeout costs nothing. Before that, something is written: if too
 * many of the survivors have made a promise to a candidate that then failed, that write ends the leader. */
static void calm_down(struct run *r)
{
    struct cluster *c = &r->s.c;
    r->clients.has_large_quota = false;
    if (!cluster_run(c, CALM_US) || !progress(r)) return;
    const struct host *l = leader(r);
    uint64_t life = c->nodes[l->id].life;

    zookeeper_restart(SHORT_CUT_US);
    if (!cluster_run(c, SHORT_CUT_US + CALM_US)) return;
    if (c->nodes[l->id].life != life || leader(r) != l)
        checker_fail(&c->check, "a short loss of ZooKeeper cost node %u the leadership", l->id);
    else
        progress(r);
}

/* ---- many ---- */

struct totals {
    uint64_t events, virtual_us, healing_us_max, ops;
    unsigned elections, takeovers, comparisons, snapshots, deposed, launched, answers[ASKS], doubtful, cron_runs,
        partitions, referring_ops;
    struct fault_counts faults;
};

static void add_up(struct totals *t, const struct run *r, uint64_t healed_at_us)
{
    uint64_t healing = r->s.c.w.now_us - healed_at_us;
    t->events += r->s.c.w.ran;
    t->virtual_us += r->s.c.w.now_us;
    t->ops += r->s.truth.ops;
    t->referring_ops += r->s.truth.referring_ops;
    t->cron_runs += r->s.truth.cron_runs;
    if (healing > t->healing_us_max) t->healing_us_max = healing;
    t->elections += r->s.c.check.n_elections;
    t->takeovers += r->s.n_takeovers;
    t->comparisons += r->s.n_comparisons;
    t->snapshots += r->s.truth.snapshots;
    t->deposed += r->s.n_deposed;
    t->launched += mesos_launched(r->s.mesos);
    t->doubtful += r->clients.doubtful;
    t->partitions += mesos_partitions(r->s.mesos);
    for (int i = 0; i < ASKS; i++) t->answers[i] += r->clients.answers[i];
}

static void run_seed(uint64_t seed, char why[256], void *totals)
{
    static struct run r;
    begin(&r, seed, &((struct totals *)totals)->faults);
    bool ok = chaos(&r);
    uint64_t healed_at_us = r.s.c.w.now_us;
    if (ok) {
        heal(&r);
        ok = progress(&r);
    }
    add_up(totals, &r, healed_at_us);
    if (ok) calm_down(&r);
    snprintf(why, 256, "%s", r.s.c.check.text);
}

static void any_fault_then_progress(void **state)
{
    (void)state;
    struct totals t = { 0 };
    uint64_t seeds = isolation_run(run_seed, &t, sizeof(t));
    print_message("%" PRIu64 " seeds: %" PRIu64 " events in %" PRIu64 " virtual s; slowest healing %" PRIu64 " s\n",
                  seeds, t.events, t.virtual_us / SECOND_US, t.healing_us_max / SECOND_US);
    print_message("%u elections, %u takeovers (%u from an active leader), %u snapshots, %" PRIu64
                  " ops (%u with references), %u comparisons of stores; %u launches, %u agents cut off, %u cron runs\n",
                  t.elections, t.takeovers, t.deposed, t.snapshots, t.ops, t.referring_ops, t.comparisons, t.launched,
                  t.partitions, t.cron_runs);
    print_message("%u jobs created, %u killed, %u read, %u restarted, %u updated, steered %u times, enlarged %u times; "
                  "%u times maintenance, %u times quota; %u doubtful answers\n",
                  t.answers[ASK_CREATE], t.answers[ASK_KILL], t.answers[ASK_READ], t.answers[ASK_RESTART],
                  t.answers[ASK_UPDATE], t.answers[ASK_STEER], t.answers[ASK_ADD], t.answers[ASK_MAINTAIN],
                  t.answers[ASK_QUOTA], t.doubtful);
    fault_counts_print(&t.faults);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(any_fault_then_progress),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
