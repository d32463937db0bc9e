#include "test/sim/lib/cluster.h"

#include "core/base/logline.h"
#include "test/sim/lib/disk.h"
#include "test/sim/lib/network.h"
#include "test/sim/lib/isolation.h"
#include "test/sim/lib/majority.h"
#include "test/sim/lib/thread.h"
#include "test/sim/lib/zookeeper.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* How long an operator takes to replace a disk in a group with older releases: longer than any round waits for votes.
 * With less, their protocol is not safe, since a vote could count after it has been forgotten. */
#define LOST_DISK_US (12 * SECOND_US)
/* After so many rejected starts the corruption is undone, and the replica must have all its data. */
enum { REJECTIONS_UNTIL_REPAIR = 3, EARLY_OPERATIONS = 12, REPLACING_OPERATIONS = 48, FIRST_PORT = 8083 };

static bool tracing;

void node_trace(const struct sim_node *n, const char *fmt, ...)
{
    if (!tracing) return;
    va_list ap;
    va_start(ap, fmt);
    if (n) fprintf(stderr, "%10.4f %u ", (double)n->c->w.now_us / SECOND_US, n->id);
    vfprintf(stderr, fmt, ap);
    fputc('\n', stderr);
    va_end(ap);
}

/* The operator reads the process log, and follows its advice. */
static void on_log_line(enum log_level level, const char *line, void *arg)
{
    (void)arg;
    struct sim_node *n = this_node();
    node_trace(n, "%s", line);
    if (!n || n->guest || n->copied || n->c->dissolved || level != LOG_ERROR) return;
    if (strstr(line, "is the same replica")) checker_fail(&n->c->check, "node %u is taken for a copy", n->id);
    if (!strstr(line, " away") && !strstr(line, "replaced while it was down")) return;

    const struct membership *m = checker_membership(&n->c->check);
    if (m && membership_find(m, n->replica) && !n->outdated && !n->corrupt)
        checker_fail(&n->c->check, "node %u is a voter, and is told to discard its directory", n->id);
    if (strstr(line, "replaced while it was down")) n->replaced = true;
}

/* ---- the supervisor ---- */

struct restart {
    struct sim_event e;
    struct sim_node *node;
};

static void replace_disk(struct sim_node *n)
{
    struct cluster *c = n->c;
    disk_erase(n);
    checker_disk_lost(&c->check, n->id);
    n->replica = 0;
    n->corrupt = n->damaged = n->has_rotted = n->outdated = n->replaced = n->lost_file = false;
    n->rejections = 0;
    n->quorum_flag = c->check.quorum;
    if (c->check.by_machine) n->away_until_us = c->w.now_us + LOST_DISK_US;
}

/* An image that no high-water mark reveals is beyond what the log promises (docs/log.md). */
static bool image_is_behind_mark(const struct sim_node *n)
{
    char path[64];
    uint64_t promised = 0, end = 0;
    snprintf(path, sizeof(path), LOG_GROUP_PATH "-marks/%016" PRIx64, n->image.replica);
    if (!*zookeeper_data(LOG_GROUP_PATH) || !*zookeeper_data(path)) return false;

    char *rest = NULL;
    promised = strtoull(zookeeper_data(path) + strlen("promised="), &rest, 10);
    end = strtoull(rest + strlen(" end="), NULL, 10);
    return promised > n->image.mark.promised || end > n->image.mark.end;
}

/* Changes the disk between two processes. A group never loses more than it is designed to survive: a minority. */
static void tamper_with_disk(struct sim_node *n)
{
    struct cluster *c = n->c;
    bool dispensable = majority_survives_without(n);
    bool alone = c->n == 1;

    n->lost_file &= n->corrupt;
    if (n->rejections >= REJECTIONS_UNTIL_REPAIR && n->lost_file) {
        replace_disk(n);
    } else if (n->rejections >= REJECTIONS_UNTIL_REPAIR && n->corrupt) {
        disk_repair(n);
        n->corrupt = false;
        n->rejections = 0;
    } else if (dispensable && (n->replaced || world_chance(&c->w, c->faults.lose_disk))) {
        if (n->replaced && c->resizes && world_chance(&c->w, 500)) c->installed &= ~(1U << n->id);
        c->counts->lost_disks += !n->replaced;
        replace_disk(n);
    } else if (dispensable && n->image.replica && world_chance(&c->w, c->faults.old_image) && image_is_behind_mark(n)) {
        disk_restore_image(n);
        checker_disk_lost(&c->check, n->id);
        n->corrupt = n->damaged = false;
        n->outdated = true;
        c->counts->old_images++;
    } else if (dispensable && !n->corrupt && !n->outdated && world_chance(&c->w, c->faults.lose_file)) {
        n->corrupt = n->lost_file = disk_lose_file(n);
        c->counts->lost_files += n->lost_file;
    } else if ((dispensable || alone) && !n->corrupt && !n->outdated && world_chance(&c->w, c->faults.corrupt)) {
        n->corrupt = disk_corrupt(n);
        c->counts->corruptions += n->corrupt;
    }
}

void node_install(struct sim_node *n)
{
    node_trace(n, "sim: installed");
    n->c->installed |= 1U << n->id;
    if (!n->life) {
        n->quorum_flag = n->c->check.quorum;
        node_start(n);
    }
}

bool node_may_found(const struct sim_node *n)
{
    return !n->c->resizes || !n->c->check.n_eras;
}

static void on_restart(struct sim_event *e)
{
    struct sim_node *n = ((struct restart *)e)->node;
    struct cluster *c = n->c;
    if (n->replaced && c->check.by_machine) c->alive = (1U << c->n) - 1; /* the others must recover it */

    /* The guest comes while the last process is still registered. */
    n->guest = !n->guest && world_chance(&c->w, c->faults.guest);
    if (n->guest) {
        c->counts->guests++;
        node_start(n);
        return;
    }
    if (!((c->alive & c->installed) >> n->id & 1)) {
        e->at_us += SECOND_US;
        return;
    }

    if (n->away_until_us < c->w.now_us) tamper_with_disk(n);
    if (!(c->installed >> n->id & 1)) n->away_until_us = c->w.now_us + SECOND_US;
    if (n->away_until_us > c->w.now_us) {
        e->at_us = n->away_until_us;
        return;
    }

    if (world_chance(&c->w, n->restart_quickly ? 800 : c->faults.new_port)) {
        n->port++;
        c->counts->new_ports++;
    }
    n->restart_quickly = false;
    node_risk_early_crash(n);
    node_start(n);
}

/* ---- processes ---- */

static void run_process(void *node)
{
    struct sim_node *n = node;
    n->main(n);
    node_exit(n);
}

void node_start(struct sim_node *n)
{
    assert(!n->up);
    node_trace(n, "sim: start, port %u", n->port);
    n->up = true;
    n->powered_off = false;
    n->life++;
    thread_start(n, run_process, n);
}

static void end_process(struct sim_node *n)
{
    struct cluster *c = n->c;
    assert(n->up);
    uint64_t delay_us = n->restart_quickly ? 1000 : world_between(&c->w, 1000, c->faults.restart_max_us);
    struct restart *restart = world_after(&c->w, delay_us, sizeof(*restart), on_restart);
    restart->node = n;

    n->up = n->sigterm = false;
    n->resume_us = n->ballot = n->crash_in = 0;
    n->log = NULL;
    network_close_all(n);
    disk_close_all(n);
    threads_kill(n);
}

void node_crash(struct sim_node *n)
{
    struct cluster *c = n->c;
    n->powered_off = world_chance(&c->w, c->faults.power);
    node_trace(n, "sim: %s", n->powered_off ? "power loss" : "kill -9");
    c->counts->crashes++;
    c->counts->power_losses += n->powered_off;

    if (n->powered_off) disk_lose_power(n);
    end_process(n);
}

void node_exit(struct sim_node *n)
{
    node_trace(n, "sim: exit");
    logline_set_sink(on_log_line, NULL); /* a process whose stop times out removes the sink, which all nodes share */
    n->c->counts->exits++;
    end_process(n);
}

void node_terminate(struct sim_node *n)
{
    node_trace(n, "sim: SIGTERM");
    n->sigterm = n->up;
    threads_wake(n, n);
}

void node_pause(struct sim_node *n, uint64_t us)
{
    assert(n->up);
    node_trace(n, "sim: pause for %.3f s", (double)us / SECOND_US);
    n->resume_us = n->c->w.now_us + us;
}

bool node_is_paused(const struct sim_node *n)
{
    return n->resume_us > n->c->w.now_us;
}

void node_risk_early_crash(struct sim_node *n)
{
    struct world *w = &n->c->w;
    unsigned operations = n->corrupt ? REPLACING_OPERATIONS : EARLY_OPERATIONS;
    if (world_chance(w, n->c->faults.crash_early)) n->crash_in = (unsigned)world_between(w, 1, operations);
}

/* ---- the whole ---- */

void cluster_init(struct cluster *c, uint64_t seed, unsigned n, void (*program)(struct sim_node *n),
                  struct fault_counts *counts)
{
    *c = (struct cluster){ .n = n, .installed = (1U << n) - 1, .alive = (1U << n) - 1, .counts = counts };
    world_init(&c->w, seed);
    checker_init(&c->check, n, n / 2 + 1);

    tracing = getenv("TRACE") != NULL;
    logline_set_sink(on_log_line, NULL);
    logline_set_level(tracing ? LOG_INFO : LOG_ERROR);
    clearenv(); /* a run depends on its seed alone */

    for (unsigned i = 0; i < NODES; i++) {
        struct sim_node *node = &c->nodes[i];
        *node = (struct sim_node){ .c = c, .id = i, .port = FIRST_PORT, .main = program, .rate = 1000 };
        node->quorum_flag = n / 2 + 1;
        node->mono_us = world_between(&c->w, 10 * SECOND_US, 100000 * SECOND_US);
        snprintf(node->ip, sizeof(node->ip), "192.0.2.%u", i + 1);
        snprintf(node->directory, sizeof(node->directory), "%s/%u", isolation_directory(), i);
    }
    zookeeper_start(c);
}

void cluster_allow_resizing(struct cluster *c, void (*command)(struct sim_node *n, struct reconfigure_goal goal))
{
    c->n = c->check.nodes = SIM_NODES_MAX;
    c->alive = (1U << c->n) - 1;
    c->resizes = true;
    c->command = command;
}

bool cluster_run(struct cluster *c, uint64_t us)
{
    uint64_t until_us = c->w.now_us + us;
    while (!checker_failed(&c->check) && !c->check.n_forgotten)
        if (!world_step(&c->w, until_us)) return true;
    return false;
}

void fault_counts_print(const struct fault_counts *t)
{
    printf("%u crashes (%u power losses, %u during recovery), %u exits, %u new ports, %u restarts after a vote; "
           "%u torn writes, %u corruptions, %u rejected starts, %u lost disks\n",
           t->crashes, t->power_losses, t->early_crashes, t->exits, t->new_ports, t->voter_restarts, t->torn_writes,
           t->corruptions, t->rejected_starts, t->lost_disks);
    printf("%u records corrupted in running replicas, %u repaired\n", t->rotten_records, t->repaired_records);
    printf(
        "%u lost files, %u copies, %u hung disks, %u full queues, %u new groups, %u restores, %u forgotten imports\n",
        t->lost_files, t->copies, t->hung_disks, t->full_queues, t->new_groups, t->restores, t->forgotten_imports);
    printf("%u old images, %u guests, %u restores of ZooKeeper; %u commands, %u epochs, %u resizes; "
           "%u runs lost their majority\n",
           t->old_images, t->guests, t->zookeeper_restores, t->commands, t->epochs, t->resizes, t->majorities_lost);
}
