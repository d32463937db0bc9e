/* Simulates groups of 1, 3 and 5 log replicas (README.md). Each process opens the log, joins its group through
 * ZooKeeper, and then holds elections, writes and reads at random, so writers compete far more than schedulers do.
 *
 * In the first phase anything may fail, and the checker examines each step. Then a quorum is healed and must make
 * progress within a time limit. Finally one writer must go on undisturbed while the others catch up. Some runs
 * end with a fault whose outcome can be judged only in such a calm group.
 *
 * The writer also changes the membership: by itself, and on the commands of an operator who resizes the group.
 * Sometimes a guest, the only scheduler of another cluster, has the address of a node for a while.
 *
 * In some groups, a part of the nodes follows Mesos's own rule for writes: these replicas look at promises only,
 * and as writers they do not ask for more (log/paxos/replica.h). A delayed write of a slow writer can then replace a
 * write with a higher number that a replica has accepted without having promised that number, and an acknowledged
 * value is lost. No group with such nodes is safe from that, including one of Mesos's replicas only. The
 * simulation asserts what still holds: such a replacement is the only way to break the invariants, so all of them
 * hold until the first one, which ends the run; and it never happens when one of our writers meets one of our
 * replicas. */
#include "admin/server/cluster/replica_changes.h"
#include "admin/tools/group_session.h"
#include "core/base/logline.h"
#include "log/disk/journal.h"
#include "log/disk/local.h"
#include "test/sim/lib/disk.h"
#include "test/sim/lib/isolation.h"
#include "test/sim/lib/majority.h"
#include "test/sim/lib/thread.h"
#include "test/sim/lib/trouble.h"
#include "test/sim/lib/zookeeper.h"
#include "zk/session.h"

#include <assert.h>
#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#define CHAOS_US (40 * SECOND_US)
#define YOUNG_US (2 * SECOND_US) /* in some runs: then the log has hardly begun */
#define HEALED_MAX_US (120 * SECOND_US)
enum { ELECTION_TIMEOUT_MS = 1000, SESSION_TIMEOUT_MS = 4000, HEALED_APPENDS = 3, CALM_APPENDS = 20 };
enum { GUEST_TICK_MS = 100 };

/* One process. */
struct process {
    struct sim_node *node;
    uv_loop_t loop;
    uv_timer_t tick;
    uv_signal_t sigterm;
    struct libprocess *lp;
    struct zk_session *zk;
    struct log *log;
    struct peers *peers;
    struct replica_changes changes;
    struct reconfigure_goal goal; /* the operator's next command */
    char group_path[40];
    struct log_req write, read;
    struct buf value;
    uint64_t read_next, read_last;
    bool busy, reading, elected, recording, recorded, stopping;
};

static struct {
    struct cluster c;
    struct trouble trouble;
    struct process *members[SIM_NODES_MAX]; /* valid while the node has a log */
    uint64_t tick_ms, write_timeout_ms, values;
    unsigned elect_chance, truncate_chance, resign_chance, large_chance; /* per mille of ticks */
    unsigned champion, appends_wanted;                                   /* after healing: the only writer */
    unsigned largest_values; /* the next values that have the largest size */
    bool calm;
    bool only_restores; /* RESTORES=1: each run is short, and ends with them */

    /* After a restore. Nodes are bits. */
    unsigned restored, former; /* the members of the right log, and of an earlier one or a forgotten import */
    unsigned imports;          /* their next start begins with `log import` */
    bool former_may_write;     /* nothing can have told them of the restore */
    bool undecided;            /* nothing says which log is right, so its members may have to stop too */
    uint64_t restored_end;     /* the last position that the latest log has acknowledged */
} run;

/* ---- shutting down, in the scheduler's order ---- */

static void on_closed(void *arg)
{
    (void)arg;
}

static void on_group_left(void *arg)
{
    struct process *m = arg;
    libprocess_close(m->lp, on_closed, m);
    log_close(m->log, on_closed, m);
    zk_session_close(m->zk, on_closed, m);
}

static void on_stop_timer(uv_timer_t *t)
{
    struct process *m = t->data;
    uv_close((uv_handle_t *)&m->tick, NULL);
    uv_close((uv_handle_t *)&m->sigterm, NULL);
    peers_close(m->peers, on_group_left, m);
}

static void stop_member(const char *why, void *arg)
{
    struct process *m = arg;
    if (m->stopping) return;
    logline(LOG_ERROR, "stopping", "reason=\"%s\"", why);
    if (run.restored >> m->node->id & 1 && !run.undecided)
        checker_fail(&run.c.check, "restored node %u stops: %s", m->node->id, why);
    m->stopping = true;
    uv_timer_start(&m->tick, on_stop_timer, 0, 0);
}

static void on_sigterm(uv_signal_t *s, int number)
{
    (void)number;
    stop_member("SIGTERM", s->data);
}

/* ---- reading ---- */

static int on_entry(uint64_t position, const void *bytes, size_t n, void *arg)
{
    struct process *m = arg;
    for (; m->read_next < position; m->read_next++) checker_read(&run.c.check, m->node->id, m->read_next, NULL);
    checker_read(&run.c.check, m->node->id, m->read_next++,
                 &(struct action){ .type = ACTION_APPEND, .bytes = bytes, .n = n });
    return 0;
}

static void on_read(struct log_req *r, int err)
{
    struct process *m = r->data;
    m->reading = false;
    for (; !err && m->read_next <= m->read_last; m->read_next++)
        checker_read(&run.c.check, m->node->id, m->read_next, NULL);
}

static void read_something(struct process *m)
{
    uint64_t begin = log_begin(m->log), known = log_known(m->log, begin);
    if (m->reading || run.c.restored || known <= begin) return;

    m->reading = true;
    m->read_next = world_between(&run.c.w, begin, known - 1);
    m->read_last = known - 1;
    m->read = (struct log_req){ .data = m, .cb = on_read };
    log_read(m->log, &m->read, m->read_next, m->read_last, on_entry, m);
}

/* ---- writing ---- */

static void resign(struct process *m)
{
    m->elected = false;
    replica_changes_stop(&m->changes);
    log_follow(m->log, NULL, NULL);
}

static void on_recorded(void *arg)
{
    ((struct process *)arg)->recorded = true;
}

static void check_write_after_restore(unsigned node, uint64_t position)
{
    if (run.former >> node & 1) {
        if (!run.former_may_write) checker_fail(&run.c.check, "node %u writes to a log that was replaced", node);
        return;
    }
    if (position <= run.restored_end) checker_fail(&run.c.check, "the restored log has lost a write");
    run.restored_end = position;
}

static void on_elected_or_written(struct log_req *r, int err)
{
    struct process *m = r->data;
    m->busy = false;
    if (m->changes.proposing && !err) replica_changes_committed(&m->changes);
    if (run.calm && err) checker_fail(&run.c.check, "a writer without a rival is disturbed: %s", err_str(err));
    if (m->stopping) return;
    if (err) {
        resign(m);
        return;
    }

    if (m->elected && run.c.restored) check_write_after_restore(m->node->id, r->position);
    if (m->elected && m->node->id == run.champion && run.appends_wanted) run.appends_wanted--;
    m->elected = true;
    if (!m->recording) peers_lead(m->peers);
    m->recording = true;
}

/* Every value is unique. Most fit into a sector; some span pages, and a few bypass the journal. */
static void write_something(struct process *m)
{
    struct world *w = &run.c.w;
    uint64_t begin = log_begin(m->log), last = m->node->next - 1;
    m->busy = true;
    if (last > begin && world_chance(w, run.truncate_chance)) {
        log_truncate(m->log, &m->write, world_between(w, begin, last));
        return;
    }

    size_t n = 1;
    if (world_chance(w, run.large_chance)) n = world_chance(w, 10) ? JOURNAL_RECORD_MAX : rng_below(&w->rng, 10000);
    if (run.largest_values) n = JOURNAL_RECORD_MAX;
    run.largest_values -= run.largest_values > 0;
    run.values++;
    buf_reset(&m->value);
    buf_add(&m->value, &run.values, sizeof(run.values));
    memset(buf_reserve(&m->value, n), (int)run.values, n);
    buf_commit(&m->value, n);
    log_append(m->log, &m->write, m->value.data, m->value.len);
}

static void on_command_ended(int err, const char *why, void *node)
{
    node_trace(node, "sim: command: %s", err ? why : "done");
}

static void give_command(struct sim_node *n, struct reconfigure_goal goal)
{
    if (n->log) run.members[n->id]->goal = goal;
}

/* No lease is needed for the safety of writes, so rivals change the membership too. */
static bool change_membership(struct process *m)
{
    struct membership next;
    if (run.c.anonymous >> m->node->id & 1) return false;
    if (m->goal.add || m->goal.remove)
        (void)replica_changes_command(&m->changes, m->goal, uv_now(&m->loop), on_command_ended, m->node);
    m->goal = (struct reconfigure_goal){ 0 };

    m->busy = replica_changes_next(&m->changes, uv_now(&m->loop), &next);
    if (m->busy) log_reconfigure(m->log, &m->write, &next);
    return m->busy;
}

/* ---- a guest ---- */

static void on_znode_created(const struct zk_result *r, void *arg)
{
    (void)r, (void)arg;
}

/* The guest's cluster has a standby that has just died, and one of our nodes has its address now. */
static void register_dead_standby(struct process *m)
{
    const struct sim_node *heir = &run.c.nodes[rng_below(&run.c.w.rng, run.c.n)];
    char path[100], pid[64];
    snprintf(path, sizeof(path), "%s/%s0000000999", m->group_path,
             world_chance(&run.c.w, 500) ? "replica-0000000000000001_" : "");
    snprintf(pid, sizeof(pid), "log-replica(1)@%s:%u", heir->ip, heir->port);
    (void)zk_create(m->zk, path, str_c(pid), ZK_EPHEMERAL_NODE, on_znode_created, m);
}

static void on_guest_wrote(struct log_req *r, int err)
{
    struct process *m = r->data;
    m->busy = false;
    if (!m->elected && !err) register_dead_standby(m);
    m->elected = !err;
}

static void on_guest_tick(uv_timer_t *t)
{
    struct process *m = t->data;
    uv_timer_start(t, on_guest_tick, GUEST_TICK_MS, 0);
    if (world_chance(&run.c.w, 30)) stop_member("the guest leaves", m);
    if (m->busy || m->stopping || !peers_votes(m->peers)) return;

    m->busy = true;
    m->write.cb = on_guest_wrote;
    if (m->elected)
        log_append(m->log, &m->write, "guest", 5);
    else
        log_elect(m->log, &m->write);
}

/* ---- a member ---- */

static void on_tick(uv_timer_t *t)
{
    struct process *m = t->data;
    struct world *w = &run.c.w;
    struct buf why = { 0 };
    uv_timer_start(t, on_tick, world_between(w, 1, m->elected ? run.tick_ms : 300), 0);

    enum quorum_verdict verdict = m->elected ? QUORUM_SAFE : peers_judge(m->peers, &why);
    if (verdict == QUORUM_REFUSED) stop_member(buf_cstr(&why), m);
    if (log_failure(m->log)) stop_member(log_error(m->log), m);
    buf_release(&why);
    if (m->stopping) return;

    if (world_chance(w, 30)) read_something(m);
    bool healed = run.trouble.healed, champion = m->node->id == run.champion || run.former >> m->node->id & 1;
    if (m->busy) return;
    if (healed && champion && !run.appends_wanted) {
        if (m->elected && (m->goal.remove || m->changes.cb)) (void)change_membership(m);
        return;
    }

    /* A scheduler learns of a rival through its lease. Without one, a writer that cannot write yet must look. */
    bool is_deposed = m->elected && !m->recorded && !log_is_writer(m->log);
    if (is_deposed) {
        resign(m);
    } else if (m->elected && (healed ? !champion : world_chance(w, run.resign_chance))) {
        resign(m);
    } else if (m->elected) {
        if (m->recorded && !change_membership(m)) write_something(m);
    } else if (verdict == QUORUM_SAFE && (healed ? champion : world_chance(w, run.elect_chance))) {
        m->busy = true;
        log_elect(m->log, &m->write);
    }
}

/* ---- a process ---- */

static unsigned quorum_flag(const struct sim_node *n)
{
    return n->guest ? 1 : n->quorum_flag;
}

static void join_group(struct process *m)
{
    struct libprocess_config lp = { .loop = &m->loop, .ip = m->node->ip, .port = m->node->port };
    struct zk_session_config zk = { .loop = &m->loop,
                                    .endpoints = ZOOKEEPER_ADDRESS,
                                    .session_timeout_ms = SESSION_TIMEOUT_MS };
    int err = libprocess_new(&lp, &m->lp);
    if (!err) err = zk_session_new(&zk, &m->zk);

    struct peers_config peers = { .loop = &m->loop,
                                  .lp = m->lp,
                                  .log = m->log,
                                  .zk = m->zk,
                                  .group_path = m->group_path,
                                  .quorum = quorum_flag(m->node),
                                  .host = m->node->ip,
                                  .directory = m->node->directory,
                                  .on_recorded = on_recorded,
                                  .on_failed = stop_member,
                                  .arg = m };
    if (!err) err = peers_new(&peers, &m->peers);
    assert(!err);
    m->changes.peers = m->peers;
}

/* What `log import` writes, without Aurora's entries. */
static void import_backup(const struct sim_node *n)
{
    struct storage *s = NULL;
    struct action nop = { .promised = LOG_IMPORT_PROPOSAL,
                          .performed = LOG_IMPORT_PROPOSAL,
                          .has_performed = true,
                          .has_learned = true,
                          .learned = true,
                          .type = ACTION_NOP };
    struct storage_metadata m = { .status = REPLICA_VOTING,
                                  .promised = LOG_IMPORT_PROPOSAL,
                                  .quorum = n->quorum_flag,
                                  .id = (uint32_t)rng_next(&run.c.w.rng) | 1 };
    int err = storage_open(n->directory, 0, &s, NULL);
    if (!err) err = storage_write(s, &(struct storage_batch){ .metadata = &m, .actions = &nop, .n = 1 });
    assert(!err);
    storage_close(s);
    run.imports &= ~(1U << n->id);
}

static void run_member(struct sim_node *n)
{
    struct process m = { .node = n, .write = { .data = &m, .cb = on_elected_or_written } };
    struct buf why = { 0 };
    char guest_directory[300];
    snprintf(guest_directory, sizeof(guest_directory), "%s.guest%" PRIu64, n->directory, n->life);
    snprintf(m.group_path, sizeof(m.group_path), LOG_GROUP_PATH);
    if (n->guest) snprintf(m.group_path, sizeof(m.group_path), "/guest%u-%" PRIu64, n->id, n->life);

    struct log_config config = { .loop = &m.loop,
                                 .path = n->guest ? guest_directory : n->directory,
                                 .quorum = quorum_flag(n),
                                 .seed = rng_next(&run.c.w.rng),
                                 .auto_initialize = n->guest || node_may_found(n),
                                 .election_timeout_ms = ELECTION_TIMEOUT_MS,
                                 .election_retries = 3,
                                 .read_timeout_ms = 5000,
                                 .write_timeout_ms = run.write_timeout_ms };
    if (run.imports >> n->id & 1) import_backup(n);
    run.members[n->id] = &m;
    uv_loop_init(&m.loop);

    if (log_open(&config, &m.log, &why) == 0) {
        uv_update_time(&m.loop);
        join_group(&m);
        log_follow(m.log, NULL, NULL);

        m.tick.data = m.sigterm.data = &m;
        uv_timer_init(&m.loop, &m.tick);
        uv_timer_start(&m.tick, n->guest ? on_guest_tick : on_tick, 1, 0);
        uv_signal_init(&m.loop, &m.sigterm);
        uv_signal_start(&m.sigterm, on_sigterm, SIGTERM);
        uv_run(&m.loop, UV_RUN_DEFAULT);
    }

    if (uv_loop_close(&m.loop)) checker_fail(&run.c.check, "node %u exits with open handles", n->id);
    run.members[n->id] = NULL;
    buf_release(&m.value);
    buf_release(&why);
}

/* ---- a run ---- */

struct totals {
    uint64_t events, virtual_us, healing_us_max;
    unsigned elections, acknowledged, submitted, truncations, recoveries, mixed, forgotten;
    struct fault_counts faults;
};

static void begin_run(uint64_t seed, struct totals *t)
{
    static const unsigned sizes[] = { 1, 3, 3, 3, 3, 3, 5, 5, 5, 5 };
    struct rng g = { seed };
    struct world *w = &run.c.w;
    unsigned n = sizes[rng_below(&g, 10)];
    cluster_init(&run.c, rng_next(&g), n, run_member, &t->faults);
    if (world_chance(w, 300)) run.c.anonymous = (unsigned)rng_below(&w->rng, 1U << n);
    if (world_chance(w, 500)) run.c.foreign = run.c.anonymous;
    run.c.check.by_machine = run.c.anonymous != 0;
    if (!run.c.anonymous && world_chance(w, 500)) cluster_allow_resizing(&run.c, give_command);
    trouble_start(&run.trouble, &run.c);
    if (!run.c.anonymous) run.c.faults.guest = trouble_some(w, 200);

    run.tick_ms = world_between(w, 10, 300);
    run.write_timeout_ms = world_chance(w, 300) ? 700 : 3000;
    run.elect_chance = (unsigned)world_between(w, 10, 30) + trouble_some(w, 300);
    run.resign_chance = trouble_some(w, 50);
    run.truncate_chance = trouble_some(w, 300);
    run.large_chance = trouble_some(w, 500);
}

/* All survivors vote, and know everything that was acknowledged. */
static bool all_caught_up(void)
{
    for (unsigned i = 0; i < run.c.n; i++) {
        const struct log *l = run.c.nodes[i].log;
        if (!((run.c.alive & run.c.installed) >> i & 1)) continue;
        if (!l || run.members[i]->stopping || !log_votes(l) || log_known(l, log_begin(l)) < run.c.check.floor)
            return false;
    }
    return true;
}

/* A change that was under way may still remove the champion. */
static void choose_champion(void)
{
    unsigned voters = majority_voters(&run.c) & run.c.alive;
    if (!voters) voters = run.c.alive & run.c.installed;
    while (!(voters >> run.champion & 1)) run.champion = (unsigned)rng_below(&run.c.w.rng, run.c.n);
}

static bool expect_progress(unsigned appends)
{
    uint64_t until_us = run.c.w.now_us + HEALED_MAX_US;
    run.appends_wanted = appends;
    while (cluster_run(&run.c, SECOND_US / 10)) {
        if (!run.appends_wanted && all_caught_up()) return true;
        choose_champion();
        if (run.c.w.now_us > until_us && majority_is_lost(&run.c)) return false;
        if (run.c.w.now_us > until_us)
            checker_fail(&run.c.check, "no progress after healing: %u of %u writes, %s", appends - run.appends_wanted,
                         appends, all_caught_up() ? "all caught up" : "not all caught up");
    }
    return false;
}

/* Once pauses, late messages and rival elections are over, there is one writer. The others miss half of the learned
 * messages; their catching up must not disturb it. */
static bool expect_calm(void)
{
    if (!cluster_run(&run.c, PAUSE_MAX_US + 5 * SECOND_US) || !expect_progress(1)) return false;
    run.c.faults.lose_learned = 500;
    run.c.faults.delay_max_us = 60000;
    run.c.faults.disk_max_us = 20000;
    run.calm = true;
    return expect_progress(CALM_APPENDS);
}

/* ---- faults of a calm group ---- */

/* The voters that run, other than the champion, a bit each. */
static unsigned standbys(void)
{
    return majority_voters(&run.c) & run.c.alive & ~(1U << run.champion);
}

static struct sim_node *pick_node(unsigned nodes)
{
    assert(nodes);
    for (;;) {
        unsigned i = (unsigned)rng_below(&run.c.w.rng, run.c.n);
        if (nodes >> i & 1) return &run.c.nodes[i];
    }
}

static void cut_both_ways(unsigned a, unsigned b)
{
    run.c.cut[a][b] = run.c.cut[b][a] = true;
}

static bool takes_part(const struct sim_node *n)
{
    return n->log && !run.members[n->id]->stopping && peers_votes(run.members[n->id]->peers);
}

/* A copy of a running or paused replica starts. In some runs the two cannot reach each other. */
static void copy_a_replica(struct sim_node *original)
{
    struct cluster *c = &run.c;
    if (c->n == SIM_NODES_MAX) return;
    struct sim_node *copy = &c->nodes[c->n];
    c->counts->copies++;
    c->alive &= ~(1U << original->id);
    copy->copied = original->copied = true;
    copy->quorum_flag = original->quorum_flag;

    if (world_chance(&c->w, 700)) node_pause(original, world_between(&c->w, 1, 10 * SECOND_US));
    if (world_chance(&c->w, 500)) cut_both_ways(original->id, copy->id);
    disk_copy(original, copy);
    if (world_chance(&c->w, 500)) zookeeper_erase();
    node_start(copy);

    bool copy_has_voted = false;
    for (unsigned i = 0; i < 150 && cluster_run(c, SECOND_US / 10); i++) copy_has_voted |= takes_part(copy);
    if (copy_has_voted && !takes_part(copy)) checker_fail(&c->check, "the later of two copies stops");
    if (takes_part(original) == takes_part(copy))
        checker_fail(&c->check, "of node %u and its copy, %s vote", original->id, takes_part(copy) ? "both" : "none");
}

/* In an idle group one disk hangs, and the operator removes or replaces another voter. */
static void change_beside_a_hung_disk(struct sim_node *hung)
{
    struct cluster *c = &run.c;
    unsigned others = standbys() & ~(1U << hung->id);
    struct reconfigure_goal goal = { .remove = (uint32_t)pick_node(others)->replica };
    for (unsigned i = 0; i < c->n; i++)
        if (c->nodes[i].log && !membership_find(checker_membership(&c->check), c->nodes[i].replica))
            goal.add = (uint32_t)c->nodes[i].replica;
    c->counts->hung_disks++;
    hung->hung = true;
    if (!cluster_run(c, 2 * SECOND_US)) return;

    give_command(&c->nodes[run.champion], goal);
    run.calm = false; /* the check below says more than a failed write does */
    if (!cluster_run(c, 10 * SECOND_US)) return;

    unsigned working = 0;
    for (const struct sim_node *n = c->nodes; n < c->nodes + c->n; n++)
        working += n->log && !n->hung && membership_find(checker_membership(&c->check), n->replica);
    if (working < c->check.quorum) checker_fail(&c->check, "a change depends on the hung disk of node %u", hung->id);
}

/* A standby's disk hangs until its queue drops requests. Then a write needs its vote, and must not time out. */
static void fill_a_queue(struct sim_node *stalled)
{
    struct cluster *c = &run.c;
    c->counts->full_queues++;
    c->faults = (struct faults){ .delay_max_us = 100, .disk_max_us = 100, .work_max_us = 100 };
    stalled->hung = true;
    run.tick_ms = 1;
    run.truncate_chance = run.large_chance = 0;
    run.largest_values = LOCAL_READ_BYTES / JOURNAL_RECORD_MAX + 2;
    run.appends_wanted = LOCAL_QUEUE_MAX;
    while (run.appends_wanted > LOCAL_QUEUE_MAX / 3)
        if (!cluster_run(c, SECOND_US / 100)) return;

    unsigned reachable = 2; /* the champion and the stalled one */
    for (unsigned i = 0; i < c->n; i++)
        if (i != stalled->id && standbys() >> i & 1 && ++reachable > c->check.quorum) cut_both_ways(run.champion, i);
    if (!cluster_run(c, SECOND_US / 10)) return;

    run.appends_wanted = 2;
    stalled->hung = false;
    threads_wake(stalled, &stalled->hung);
    if (cluster_run(c, 4 * SECOND_US) && run.appends_wanted)
        checker_fail(&c->check, "a dropped write is not sent again");
}

/* What `log new-group` writes to ZooKeeper. The command itself needs a log with Aurora's entries. */
static void run_new_group(struct sim_node *n)
{
    const char *argv[] = { "",
                           "-zk_endpoints=" ZOOKEEPER_ADDRESS,
                           "-native_log_zk_group_path=" LOG_GROUP_PATH,
                           "-serverset_path=/aurora/scheduler",
                           "-cluster_name=sim",
                           "-native_log_file_path=/nonexistent",
                           "-backup_dir=/nonexistent",
                           "-mesos_master_address=" MESOS_ADDRESS };
    struct flags flags = { 0 };
    struct buf why = { 0 };
    struct group_session *session = NULL;
    struct quorum_record r = { 0 };
    unsigned members = 0;
    int err = flags_parse(&flags, sizeof(argv) / sizeof(*argv), argv, NULL, NULL, &why);
    if (!err) err = group_session_open(&flags, &why, &session);
    if (!err) err = group_session_read(session, &members, &r);

    r = (struct quorum_record){ .size = 1, .changes = r.changes + 2, .seen = { n->replica }, .n_seen = 1 };
    if (!err) err = group_session_write(session, &r);
    if (err || members) checker_fail(&run.c.check, "new-group fails beside %u members: %s", members, buf_cstr(&why));
    group_session_close(session);
    flags_release(&flags);
    buf_release(&why);
}

/* One replica begins a new group while the others cannot reach ZooKeeper. They keep running, and return. */
static void outlive_new_group(struct sim_node *survivor)
{
    struct cluster *c = &run.c;
    char record[600];
    c->counts->new_groups++;
    c->dissolved = true;
    c->alive = 0;
    run.calm = false;
    for (unsigned i = 0; i < c->n; i++)
        if (i != survivor->id) cut_both_ways(i, NODE_ZOOKEEPER);
    node_terminate(survivor);
    if (!cluster_run(c, 3 * SESSION_TIMEOUT_MS * SECOND_US / 1000)) return;

    survivor->main = run_new_group;
    node_start(survivor);
    if (!cluster_run(c, 2 * SECOND_US)) return;
    snprintf(record, sizeof(record), "%s", zookeeper_data(LOG_GROUP_PATH));

    memset(c->cut, 0, sizeof(c->cut));
    run.appends_wanted = CALM_APPENDS;
    if (!cluster_run(c, 15 * SECOND_US)) return;
    if (strcmp(record, zookeeper_data(LOG_GROUP_PATH)) != 0)
        checker_fail(&c->check, "the new group's record is overwritten");
    for (unsigned i = 0; i < c->n; i++)
        if (c->nodes[i].up) checker_fail(&c->check, "node %u outlives its group", i);
}

/* ZooKeeper loses its data, and later a standby restarts. It must not be taken for a copy (lib/cluster.c). */
static void restart_after_zookeeper_loss(struct sim_node *n)
{
    run.calm = false;
    zookeeper_erase();
    if (!cluster_run(&run.c, 10 * SECOND_US)) return;
    n->restart_quickly = true;
    node_terminate(n);
    if (cluster_run(&run.c, 5 * SECOND_US)) (void)expect_progress(1);
}

/* ---- restores ---- */

static unsigned pick_nodes(unsigned nodes, unsigned n)
{
    while ((unsigned)__builtin_popcount(nodes) > n) nodes &= ~(1U << pick_node(nodes)->id);
    return nodes;
}

static const char *file_of(const struct sim_node *n, const char *name)
{
    static char path[300];
    snprintf(path, sizeof(path), "%s/%s", n->directory, name);
    return path;
}

static void expect_not_superseded(unsigned nodes)
{
    for (const struct sim_node *n = run.c.nodes; n < run.c.nodes + run.c.n; n++)
        if (nodes >> n->id & 1 && access(file_of(n, "SUPERSEDED"), F_OK) == 0)
            checker_fail(&run.c.check, "node %u is superseded, but no operator has replaced its log", n->id);
}

static void cut_from_zookeeper(unsigned nodes)
{
    memset(run.c.cut, 0, sizeof(run.c.cut));
    for (unsigned i = 0; i < run.c.n; i++)
        if (nodes >> i & 1) cut_both_ways(i, NODE_ZOOKEEPER);
}

/* The clock is right, an hour or a year off, or outside the range of generations. */
static void set_some_clock(void)
{
    static const int64_t hours[] = { 0, -1, 1, -8760, 8760, -400000, 400000 };
    zookeeper_set_clock(hours[rng_below(&run.c.w.rng, sizeof(hours) / sizeof(*hours))] * 3600000);
}

static void lose_zookeeper(void)
{
    set_some_clock();
    zookeeper_erase();
}

/* Empties the machines, and plans imports on a quorum of them. */
static void prepare_imports(unsigned nodes, unsigned quorum)
{
    run.imports = pick_nodes(nodes, quorum);
    for (struct sim_node *n = run.c.nodes; n < run.c.nodes + run.c.n; n++) {
        if (!(nodes >> n->id & 1)) continue;
        disk_erase(n);
        n->quorum_flag = quorum;
        n->replaced = n->corrupt = false;
    }
}

/* Lets exactly these machines run for a while. Each log tries to write. */
static void run_machines(unsigned nodes)
{
    struct cluster *c = &run.c;
    c->alive = c->installed = nodes;
    for (struct sim_node *n = c->nodes; n < c->nodes + c->n; n++) {
        bool runs = nodes >> n->id & 1;
        if (n->up && !runs) node_crash(n);
        if (!n->life && runs) node_start(n);
    }
    run.appends_wanted = CALM_APPENDS;
    (void)cluster_run(c, 12 * SECOND_US);
    expect_not_superseded(run.restored);
}

static void expect_restored_log_alone(unsigned former)
{
    run_machines(run.restored | former);
    if (run.appends_wanted) checker_fail(&run.c.check, "the restored log makes no progress");
    for (unsigned i = 0; i < run.c.n; i++) {
        const struct process *m = run.members[i];
        if (!(run.restored >> i & 1) || checker_failed(&run.c.check)) continue;
        if (!m || !peers_votes(m->peers)) checker_fail(&run.c.check, "restored node %u has no vote", i);
    }
}

/* The operator chooses the right log, with all its voters (docs/reference/replicas.md#two-logs). */
static void choose_restored_log(void)
{
    run_machines(0);
    zookeeper_clear(LOG_GROUP_PATH);
    for (unsigned i = 0; i < run.c.n; i++)
        if (run.restored >> i & 1) (void)unlink(file_of(&run.c.nodes[i], "REJECTED"));
}

/* ZooKeeper loses its data while the right log runs or is down, and the other log often reaches it first. If that one
 * was rejected before, it must stay out. Otherwise it may lead until it is switched off. */
static void race_to_empty_zookeeper(bool was_rejected)
{
    struct world *w = &run.c.w;
    unsigned running = world_chance(w, 600) ? run.restored : 0;
    run_machines(running);
    run.undecided = run.former_may_write = !was_rejected;
    lose_zookeeper();
    if (world_chance(w, 700)) {
        cut_from_zookeeper(run.restored);
        run_machines(running | run.former);
        cut_from_zookeeper(0);
    }
    run_machines(run.restored | run.former);

    /* A group needs no operator if it has kept its quorum, even without its writer. */
    bool goes_on = __builtin_popcount(running) == 3;
    if (run.undecided) {
        expect_not_superseded(run.former);
        if (!goes_on) choose_restored_log();
        run_machines(run.restored);
        run_machines(run.restored);
    }
    run.undecided = run.former_may_write = false;
    expect_restored_log_alone(run.former);
    if (goes_on && !was_rejected) expect_not_superseded(run.former);
}

/* The members of the other log start, while the right one runs or is down, and with or without ZooKeeper's data. */
static void meet_other_log(bool was_rejected)
{
    for (unsigned round = 0; round < 2; round++, was_rejected = true) {
        if (world_chance(&run.c.w, 600)) {
            race_to_empty_zookeeper(was_rejected);
            continue;
        }
        if (world_chance(&run.c.w, 500)) run_machines(run.former);
        expect_restored_log_alone(run.former);
    }
}

/* A backup is tried on spare machines, with the flags of the cluster. */
static void forget_an_import(void)
{
    struct cluster *c = &run.c;
    unsigned quorum = (unsigned)world_between(&c->w, 1, 2);
    c->counts->forgotten_imports++;
    run_machines(run.restored);
    run.former = pick_nodes(((1U << c->n) - 1) & ~run.restored, quorum);
    prepare_imports(run.former, quorum);
    meet_other_log(false);
}

/* A group is lost, and a backup is restored on other machines. A quorum of the former voters returns. Returns the new
 * quorum size. */
static unsigned restore_backup(unsigned voters, unsigned former_quorum)
{
    struct cluster *c = &run.c;
    unsigned quorum = former_quorum <= 2 && world_chance(&c->w, 700) ? 2 : 1;
    c->counts->restores++;
    run.former = pick_nodes(voters, former_quorum);
    run.restored = 0;

    /* If ZooKeeper survives, they may only be cut off from it, and keep their quorum. */
    bool zookeeper_survives = world_chance(&c->w, 400);
    unsigned cut_off = zookeeper_survives && world_chance(&c->w, 500) ? run.former : 0;
    run.former_may_write = cut_off != 0;
    cut_from_zookeeper(cut_off);
    run_machines(cut_off);
    set_some_clock();
    if (zookeeper_survives)
        zookeeper_clear(LOG_GROUP_PATH);
    else
        zookeeper_erase();

    run.restored = pick_nodes(((1U << c->n) - 1) & ~run.former, 2 * quorum - 1);
    prepare_imports(run.restored, quorum);
    run.champion = pick_node(run.imports)->id;
    run.restored_end = 0;

    /* One of them, which cannot lead alone, may be there first. */
    unsigned early = former_quorum > 1 && world_chance(&c->w, 300) ? pick_nodes(run.former, 1) : 0;
    run_machines(early | cut_off);
    expect_restored_log_alone(early | cut_off);

    if (cut_off) {
        cut_from_zookeeper(0);
        expect_restored_log_alone(cut_off);
        run.former_may_write = false;
    }
    meet_other_log(early || cut_off);
    return quorum;
}

static void restore_backups(void)
{
    struct cluster *c = &run.c;
    unsigned voters = majority_voters(c) & c->alive;
    c->n = SIM_NODES_MAX;
    c->faults = (struct faults){ .power = 500,
                                 .new_port = 500,
                                 .delay_max_us = 10000,
                                 .disk_max_us = 1000,
                                 .work_max_us = 100,
                                 .restart_max_us = 4 * SECOND_US };
    run.calm = false;
    run.tick_ms = 200;
    run.truncate_chance = run.large_chance = 0;
    c->restored = c->dissolved = true;
    unsigned quorum = c->check.quorum;

    /* The first import may also meet a log that was never restored. */
    if (quorum == 2 && __builtin_popcount(voters) == 3 && world_chance(&c->w, 500)) {
        run.restored = voters;
        forget_an_import();
    }
    if (!checker_failed(&c->check)) quorum = restore_backup(voters, quorum);
    if (!checker_failed(&c->check) && world_chance(&c->w, 500)) (void)restore_backup(run.restored, quorum);
    if (!checker_failed(&c->check) && world_chance(&c->w, 400)) forget_an_import();
}

static void disturb_calm_group(void)
{
    struct cluster *c = &run.c;
    if (!checker_membership(&c->check) || !cluster_run(c, 2 * SECOND_US) || !standbys()) return;
    struct sim_node *victim = pick_node(standbys());
    bool is_dispensable = c->check.quorum > 1 && (unsigned)__builtin_popcount(standbys()) >= c->check.quorum;

    uint64_t draw = rng_below(&c->w.rng, 130);
    if (draw >= 115 || run.only_restores)
        restore_backups();
    else if (draw >= 100)
        restart_after_zookeeper_loss(victim);
    else if (draw < 30)
        copy_a_replica(victim);
    else if (draw < 45)
        outlive_new_group(victim);
    else if (draw < 90 && is_dispensable)
        change_beside_a_hung_disk(victim);
    else if (is_dispensable)
        fill_a_queue(victim);
}

static void run_seed(uint64_t seed, char why[256], void *totals)
{
    struct totals *t = totals;
    struct cluster *c = &run.c;
    run.only_restores = getenv("RESTORES") != NULL;
    begin_run(seed, t);

    bool is_young = world_chance(&c->w, 100) || run.only_restores;
    if (cluster_run(c, is_young ? world_between(&c->w, 1, YOUNG_US) : CHAOS_US)) {
        uint64_t healed_us = c->w.now_us;
        trouble_heal(&run.trouble);
        run.champion = (unsigned)rng_below(&c->w.rng, c->n);
        choose_champion();

        bool progressed = expect_progress(HEALED_APPENDS);
        if (c->w.now_us - healed_us > t->healing_us_max) t->healing_us_max = c->w.now_us - healed_us;
        if (progressed && expect_calm()) disturb_calm_group();
    }

    t->events += c->w.ran;
    t->virtual_us += c->w.now_us;
    t->elections += c->check.n_elections;
    t->acknowledged += c->check.n_acknowledged;
    t->submitted += c->check.n_submitted;
    t->truncations += c->check.n_truncations;
    t->recoveries += c->check.n_recoveries;
    t->mixed += c->foreign != 0;
    t->forgotten += c->check.n_forgotten != 0;
    snprintf(why, 256, "%s", c->check.text);
}

static void any_fault_then_progress(void **state)
{
    (void)state;
    struct totals t = { 0 };
    uint64_t seeds = isolation_run(run_seed, &t, sizeof(t));
    print_message("%" PRIu64 " seeds: %" PRIu64 " events in %" PRIu64 " virtual s; slowest healing %" PRIu64 " s\n",
                  seeds, t.events, t.virtual_us / SECOND_US, t.healing_us_max / SECOND_US);
    print_message("%u elections, %u of %u writes acknowledged, %u truncations, %u recoveries; "
                  "%u mixed groups, in %u of them a write was forgotten\n",
                  t.elections, t.acknowledged, t.submitted, t.truncations, t.recoveries, t.mixed, t.forgotten);
    fault_counts_print(&t.faults);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(any_fault_then_progress),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
