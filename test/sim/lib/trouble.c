#include "test/sim/lib/trouble.h"

#include "test/sim/lib/rot.h"
#include "test/sim/lib/majority.h"
#include "test/sim/lib/system.h"
#include "test/sim/lib/zookeeper.h"

#include <string.h>

/* No monotonic clock runs 25% faster than another, which is what the leader's lease assumes. */
enum { RATE_MIN = 900, RATE_MAX = 1120 };
enum { WALL_BACK_MS = 60000, WALL_AHEAD_MS = 7200000 };
#define MINORITY_US (6 * SECOND_US)

struct tick {
    struct sim_event e;
    struct trouble *t;
};

unsigned trouble_some(struct world *w, unsigned max)
{
    return rng_below(&w->rng, 2) ? 0 : (unsigned)world_between(w, 1, max);
}

/* Up to max, with short times as likely as long ones on a logarithmic scale. */
static uint64_t some_time(struct world *w, uint64_t max_us)
{
    return world_between(w, 1000, max_us >> rng_below(&w->rng, 5));
}

/* ---- the network ---- */

struct reconnection {
    struct sim_event e;
    struct cluster *c;
    unsigned from, to;
};

static void on_reconnection(struct sim_event *e)
{
    const struct reconnection *r = (struct reconnection *)e;
    r->c->cut[r->from][r->to] = false;
}

static void cut_link(struct cluster *c, unsigned from, unsigned to, uint64_t us)
{
    if (from == to || c->cut[from][to]) return;
    node_trace(&c->nodes[from], "sim: cannot send to %u for %.3f s", to, (double)us / SECOND_US);
    c->cut[from][to] = true;

    struct reconnection *r = world_after(&c->w, us, sizeof(*r), on_reconnection);
    r->c = c;
    r->from = from;
    r->to = to;
}

/* Separates two sets of nodes in both directions or in one, or cuts random links between them. */
static void partition(struct cluster *c, unsigned side, unsigned other_side)
{
    enum { BOTH, OUTWARD, INWARD, RANDOM, KINDS };
    uint64_t kind = rng_below(&c->w.rng, KINDS), us = some_time(&c->w, 30 * SECOND_US);
    for (unsigned i = 0; i < NODES; i++) {
        for (unsigned k = 0; k < NODES; k++) {
            if (!(side >> i & 1) || !(other_side >> k & 1)) continue;
            if (kind == RANDOM ? world_chance(&c->w, 500) : kind != INWARD) cut_link(c, i, k, us);
            if (kind == RANDOM ? world_chance(&c->w, 500) : kind != OUTWARD) cut_link(c, k, i, us);
        }
    }
}

/* Leaves the writer one vote short of a quorum, while the membership changes and its remaining peers restart. */
static void strand_writer_in_minority(struct cluster *c)
{
    unsigned peers = 0, first = (unsigned)rng_below(&c->w.rng, c->n);
    for (unsigned i = 0; i < c->n; i++) {
        struct sim_node *n = &c->nodes[(first + i) % c->n];
        if (n->id == c->writer || !n->up) continue;

        if (++peers < c->check.quorum - 1) {
            n->restart_after_vote = true;
        } else if (world_chance(&c->w, 600)) {
            n->away_until_us = c->w.now_us + MINORITY_US;
            node_terminate(n);
        } else {
            cut_link(c, c->writer, n->id, MINORITY_US);
        }
    }
}

/* ---- ticks ---- */

static void disturb_network(const struct trouble *t, const struct sim_node *n)
{
    struct cluster *c = t->c;
    struct world *w = &c->w;
    unsigned replicas = (1U << c->n) - 1, side = 1U << n->id;
    if (world_chance(w, 300)) side |= (unsigned)rng_below(&w->rng, replicas + 1);

    if (world_chance(w, t->partition)) partition(c, side, replicas & ~side);
    if (world_chance(w, t->zookeeper_cut)) partition(c, side, 1U << NODE_ZOOKEEPER);
    if (world_chance(w, t->mesos_cut)) partition(c, side, 1U << NODE_MESOS);
    if (world_chance(w, t->expire)) zookeeper_expire(n);
    if (world_chance(w, t->zookeeper_restart)) zookeeper_restart(some_time(w, 20 * SECOND_US));
}

static void disturb_machine(const struct trouble *t, struct sim_node *n)
{
    struct world *w = &t->c->w;
    n->full = world_chance(w, t->full);
    if (world_chance(w, t->drift)) clock_set_rate(n, world_chance(w, 500) ? RATE_MIN : RATE_MAX);
    if (world_chance(w, t->wall_clock))
        n->wall_ahead_ms = world_chance(w, 300) ? 0 : (int64_t)world_between(w, 0, WALL_AHEAD_MS) - WALL_BACK_MS;

    if (!n->up) return;
    if (world_chance(w, t->pause) && !node_is_paused(n)) node_pause(n, some_time(w, PAUSE_MAX_US));
    if (world_chance(w, t->terminate)) node_terminate(n);
    if (world_chance(w, t->crash)) node_crash(n);
}

/* Marks that are lost together with a disk's writes reveal nothing, so this waits until old images have been
 * noticed. */
static void disturb_zookeeper_data(const struct trouble *t)
{
    struct cluster *c = t->c;
    for (unsigned i = 0; i < c->n; i++)
        if (c->nodes[i].outdated) return;

    if (world_chance(&c->w, t->zookeeper_restore)) zookeeper_back_up();
    if (!world_chance(&c->w, t->zookeeper_restore)) return;
    zookeeper_restore();
    c->counts->zookeeper_restores++;
}

/* The operator installs schedulers, and gives commands at random, whether they make sense or not. */
static void resize_group(const struct trouble *t, struct sim_node *n)
{
    struct cluster *c = t->c;
    const struct membership *m = checker_membership(&c->check);
    if (!m || !world_chance(&c->w, t->resize)) return;
    if (!(c->installed >> n->id & 1)) {
        node_install(n);
        return;
    }

    struct reconfigure_goal goal = { 0 };
    uint32_t voter = m->voters[rng_below(&c->w.rng, m->n)].id;
    for (unsigned i = 0; i < c->n; i++)
        if (c->nodes[i].up && !membership_find(m, c->check.replica[i])) goal.add = c->check.replica[i];
    if (!goal.add || world_chance(&c->w, 300)) goal.remove = voter;
    if (goal.remove && !goal.add && m->size <= t->least_size) return;

    c->counts->commands++;
    node_trace(&c->nodes[c->writer], "sim: add %x, remove %x", goal.add, goal.remove);
    c->command(&c->nodes[c->writer], goal);
}

static void on_tick(struct sim_event *e)
{
    struct trouble *t = ((struct tick *)e)->t;
    struct cluster *c = t->c;
    if (t->healed) return;

    if (c->check.n_acknowledged > t->acknowledged && world_chance(&c->w, t->minority)) strand_writer_in_minority(c);
    t->acknowledged = c->check.n_acknowledged;

    struct sim_node *victim = &c->nodes[world_chance(&c->w, 300) ? c->writer : rng_below(&c->w.rng, c->n)];
    disturb_network(t, victim);
    disturb_machine(t, victim);
    disturb_zookeeper_data(t);
    resize_group(t, victim);
    if (world_chance(&c->w, t->blackout))
        for (unsigned i = 0; i < c->n; i++)
            if (c->nodes[i].up) node_crash(&c->nodes[i]);
    e->at_us += world_between(&c->w, 1000, t->tick_max_us);
}

static void choose_faults(struct faults *f, struct world *w)
{
    f->lose = trouble_some(w, 100);
    f->repeat = trouble_some(w, 200);
    f->late = trouble_some(w, 10);
    f->reset = trouble_some(w, 5);
    f->delay_max_us = world_between(w, 100, 20000);
    f->late_max_us = some_time(w, 5 * SECOND_US);

    f->crash = trouble_some(w, 5);
    f->fail = trouble_some(w, 3);
    f->stall = trouble_some(w, 30);
    f->lose_disk = trouble_some(w, 400);
    f->old_image = trouble_some(w, 600);
    f->lose_file = trouble_some(w, 500);
    f->corrupt = trouble_some(w, 500);
    f->disk_max_us = world_between(w, 100, 10000);
    f->stall_max_us = some_time(w, 3 * SECOND_US);

    f->crash_early = trouble_some(w, 400);
    f->restart_voter = trouble_some(w, 10);
    f->power = (unsigned)world_between(w, 0, 1000);
    f->new_port = 500 * (unsigned)rng_below(&w->rng, 3);
    f->work_max_us = world_between(w, 100, 50000);
    f->restart_max_us = some_time(w, 3 * SECOND_US) + 50000;
}

void trouble_start(struct trouble *t, struct cluster *c)
{
    struct world *w = &c->w;
    choose_faults(&c->faults, w);
    *t = (struct trouble){ .c = c, .tick_max_us = world_between(w, 200000, 2 * SECOND_US) };
    t->crash = trouble_some(w, 100);
    t->terminate = trouble_some(w, 60);
    t->blackout = trouble_some(w, 20);
    t->pause = trouble_some(w, 100);
    t->full = trouble_some(w, 10);
    t->partition = trouble_some(w, 200);
    t->minority = trouble_some(w, c->n == 5 ? 600 : 40);
    t->zookeeper_cut = trouble_some(w, 60);
    t->mesos_cut = trouble_some(w, 30);
    t->expire = trouble_some(w, 40);
    t->zookeeper_restart = trouble_some(w, 20);
    t->wall_clock = trouble_some(w, 100);
    t->drift = t->wall_clock ? 500 : 0;
    t->resize = c->resizes ? (unsigned)world_between(w, 200, 900) : 0;
    t->least_size = 1;
    t->zookeeper_restore = c->check.by_machine ? 0 : trouble_some(w, 60); /* older releases rely on its record */

    for (unsigned i = 0; i < c->n; i++)
        if (c->installed >> i & 1) node_start(&c->nodes[i]);
    struct tick *tick = world_after(w, world_between(w, 1000, 2 * SECOND_US), sizeof(*tick), on_tick);
    tick->t = t;
    rot_start(t);
}

/* ---- healing ---- */

void trouble_heal(struct trouble *t)
{
    struct cluster *c = t->c;
    t->healed = true;
    c->alive = majority_choose_survivors(c);
    for (size_t i = 1; i < c->check.n_eras && !c->check.by_machine; i++) {
        c->counts->epochs++;
        c->counts->resizes += c->check.eras[i].membership.size != c->check.eras[i - 1].membership.size;
    }
    node_trace(&c->nodes[NODE_ZOOKEEPER], "sim: healed, survivors 0x%x", c->alive);
    c->faults = (struct faults){
        .delay_max_us = 2000, .disk_max_us = 5000, .work_max_us = 2000, .restart_max_us = 2 * SECOND_US
    };
    memset(c->cut, 0, sizeof(c->cut));

    for (unsigned i = 0; i < c->n; i++) {
        struct sim_node *n = &c->nodes[i];
        n->full = n->restart_after_vote = false;
        n->crash_in = 0;
        if (n->up && (n->guest || !(c->alive >> i & 1))) node_crash(n);
    }
}
