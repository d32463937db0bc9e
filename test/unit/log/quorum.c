/* Quorum sizes: every combination of 1 to 5 schedulers' flags, right and wrong, in every order of starting, whoever
 * hears whom. No two that may lead may ever have quorums without a replica in common. */
#include "log/paxos/quorum.h"

#include "core/base/err.h"
#include "core/base/rng.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { SCHEDULERS = 5, SIZES = 4 };

/* ---- a group of schedulers ---- */

struct group {
    unsigned n;
    unsigned flag[SCHEDULERS];
    unsigned stored[SCHEDULERS];        /* 0: a new log */
    bool hears[SCHEDULERS][SCHEDULERS]; /* who, whom */
    bool registered[SCHEDULERS], leads[SCHEDULERS];
    bool has_znode; /* ZooKeeper lets us write the group's data */
    struct quorum_record znode;
};

static const char *const names[] = { "log-replica(1)@10.0.0.1:8083", "log-replica(1)@10.0.0.2:8083",
                                     "log-replica(1)@10.0.0.3:8083", "log-replica(1)@10.0.0.4:8083",
                                     "log-replica(1)@10.0.0.5:8083" };

static struct quorum_record record_of(const struct group *g, unsigned i)
{
    return (struct quorum_record){ .replica = i + 1, .size = g->stored[i] ? g->stored[i] : g->flag[i] };
}

static enum quorum_verdict judge(const struct group *g, unsigned who, struct buf *why)
{
    struct quorum_member members[SCHEDULERS];
    struct quorum_view v = { .flag = g->flag[who], .own = { .replica = who + 1, .size = g->stored[who] } };
    struct buf ignored = { 0 };
    v.members = members;
    if (g->has_znode) v.znode = g->znode;
    for (unsigned i = 0; i < g->n; i++) {
        if (i == who || !g->registered[i]) continue;
        members[v.n++] =
            (struct quorum_member){ .name = names[i], .heard = g->hears[who][i], .record = record_of(g, i) };
    }
    enum quorum_verdict verdict = quorum_judge(&v, why ? why : &ignored);
    buf_release(&ignored);
    return verdict;
}

/* Registers if it may; then leads if it may, and writes the znode's record if it is the first. */
static void start(struct group *g, unsigned i)
{
    if (judge(g, i, NULL) == QUORUM_SAFE) g->registered[i] = true;
}

static void lead(struct group *g, unsigned i)
{
    if (!g->registered[i] || judge(g, i, NULL) != QUORUM_SAFE) return;
    g->leads[i] = true;
    if (g->has_znode && !g->znode.size) g->znode = record_of(g, i);
}

/* Two that have led, at any time, could not both have written without the other's replicas. */
static void assert_safe(const struct group *g)
{
    unsigned all = 0;
    for (unsigned i = 0; i < g->n; i++) all += g->registered[i];
    for (unsigned i = 0; i < g->n; i++)
        for (unsigned k = 0; k <= i; k++)
            if (g->leads[i] && g->leads[k]) assert_true(g->flag[i] + g->flag[k] > all);
}

static bool is_right(const struct group *g)
{
    for (unsigned i = 0; i < g->n; i++)
        if (g->flag[i] != g->flag[0] || (g->stored[i] && g->stored[i] != g->flag[0])) return false;
    return g->n <= 2 * g->flag[0] - 1;
}

static void hear_all(struct group *g, bool heard)
{
    for (unsigned i = 0; i < SCHEDULERS; i++)
        for (unsigned k = 0; k < SCHEDULERS; k++) g->hears[i][k] = heard;
}

static unsigned power(unsigned base, unsigned exponent)
{
    return exponent ? base * power(base, exponent - 1) : 1;
}

static void set_flags(struct group *g, unsigned code)
{
    for (unsigned i = 0; i < g->n; i++, code /= SIZES) g->flag[i] = 1 + code % SIZES;
}

/* The k-th order of n schedulers. */
static void order_of(unsigned k, unsigned n, unsigned *order)
{
    unsigned left[SCHEDULERS] = { 0, 1, 2, 3, 4 };
    for (unsigned i = 0; i < n; i++) {
        unsigned at = k % (n - i);
        k /= n - i;
        order[i] = left[at];
        for (unsigned m = at; m + 1 < n - i; m++) left[m] = left[m + 1];
    }
}

static unsigned factorial(unsigned n)
{
    return n < 2 ? 1 : n * factorial(n - 1);
}

/* ---- every combination ---- */

/* All register at once, then all look: a wrong combination leads nowhere, a right one everywhere. */
static void all_at_once(void **state)
{
    (void)state;
    unsigned right = 0, wrong = 0;
    for (unsigned n = 1; n <= SCHEDULERS; n++) {
        for (unsigned code = 0; code < power(SIZES, n); code++) {
            struct group g = { .n = n };
            set_flags(&g, code);
            hear_all(&g, true);
            for (unsigned i = 0; i < n; i++) g.registered[i] = true;
            for (unsigned i = 0; i < n; i++) {
                struct buf why = { 0 };
                assert_int_equal(judge(&g, i, &why), is_right(&g) ? QUORUM_SAFE : QUORUM_REFUSED);
                if (!is_right(&g)) assert_non_null(strstr(buf_cstr(&why), "set -native_log_quorum_size="));
                buf_release(&why);
            }
            right += is_right(&g);
            wrong += !is_right(&g);
        }
    }
    print_message("%u right and %u wrong combinations\n", right, wrong);
    assert_true(right > 0);
}

static void in_every_order(bool has_znode, bool heard)
{
    for (unsigned n = 1; n <= SCHEDULERS; n++) {
        for (unsigned code = 0; code < power(SIZES, n) * factorial(n); code++) {
            struct group g = { .n = n, .has_znode = has_znode };
            unsigned order[SCHEDULERS];
            set_flags(&g, code / factorial(n));
            order_of(code % factorial(n), n, order);
            hear_all(&g, heard);
            for (unsigned i = 0; i < n; i++) {
                start(&g, order[i]);
                lead(&g, order[i]);
                assert_safe(&g);
            }
            for (unsigned i = 0; is_right(&g) && i < n; i++) assert_true(g.leads[i]);
        }
    }
}

static void one_after_the_other(void **state)
{
    (void)state;
    in_every_order(false, true);
    in_every_order(true, true);
    in_every_order(true, false); /* nobody hears anybody: the znode alone must do */
}

/* Three, and whoever hears whom: with the znode's record it makes no difference to safety. */
static void whoever_hears_whom(void **state)
{
    (void)state;
    for (unsigned code = 0; code < power(SIZES, 3) * factorial(3) * 64; code++) {
        struct group g = { .n = 3, .has_znode = true };
        unsigned order[SCHEDULERS], ears = code % 64;
        set_flags(&g, code / 64 / factorial(3));
        order_of(code / 64 % factorial(3), 3, order);
        for (unsigned i = 0; i < 3; i++)
            for (unsigned k = 0; k < 3; k++)
                if (i != k) g.hears[i][k] = ears >> (2 * i + (k > i ? k - 1 : k)) & 1;
        for (unsigned i = 0; i < 3; i++) {
            start(&g, order[i]);
            lead(&g, order[i]);
            assert_safe(&g);
        }
    }
}

/* Any of them is restarted with another flag than its log was made with. */
static void a_changed_flag_is_refused(void **state)
{
    (void)state;
    for (unsigned n = 1; n <= SCHEDULERS; n++) {
        for (unsigned code = 0; code < power(SIZES, n) * SIZES; code++) {
            unsigned stored = 1 + code % SIZES, present = 0;
            struct group g = { .n = n };
            set_flags(&g, code / SIZES);
            hear_all(&g, true);
            for (unsigned i = 0; i < n; i++) g.stored[i] = stored;
            for (unsigned i = 0; i < n; i++) {
                start(&g, i);
                assert_int_equal(g.registered[i], g.flag[i] == stored && present < 2 * stored - 1);
                present += g.registered[i];
            }
            for (unsigned i = 0; i < n; i++) lead(&g, i);
            assert_safe(&g);
        }
    }
}

/* ---- single rules ---- */

static struct quorum_view view(unsigned flag)
{
    return (struct quorum_view){ .flag = flag, .own = { .replica = 1 } };
}

static enum quorum_verdict verdict_of(const struct quorum_view *v, const char *expected)
{
    struct buf why = { 0 };
    enum quorum_verdict verdict = quorum_judge(v, &why);
    assert_string_equal(buf_cstr(&why), expected);
    buf_release(&why);
    return verdict;
}

static void sizes_at_their_limits(void **state)
{
    (void)state;
    struct quorum_view v = view(0);
    assert_int_equal(verdict_of(&v, "-native_log_quorum_size=0 is not between 1 and 16"), QUORUM_REFUSED);
    v = view(LIMIT_LOG_QUORUM + 1);
    assert_int_equal(verdict_of(&v, "-native_log_quorum_size=17 is not between 1 and 16"), QUORUM_REFUSED);
    v = view(LIMIT_LOG_QUORUM);
    assert_int_equal(verdict_of(&v, ""), QUORUM_SAFE);
}

static void says_what_contradicts(void **state)
{
    (void)state;
    struct quorum_view v = view(1);
    v.own.size = 2;
    assert_int_equal(verdict_of(&v, "this log was created with quorum size 2, not 1; set -native_log_quorum_size=2"),
                     QUORUM_REFUSED);
    v.own.size = 1;
    v.znode = (struct quorum_record){ .size = 3 };
    assert_int_equal(verdict_of(&v, "the log's group in ZooKeeper has quorum size 3, not 1; set "
                                    "-native_log_quorum_size=3"),
                     QUORUM_REFUSED);
    v.znode.size = 0;
    struct quorum_member peer = { .name = names[1], .heard = true, .record = { .replica = 2, .size = 2 } };
    v.members = &peer;
    v.n = 1;
    assert_int_equal(
        verdict_of(&v, "log-replica(1)@10.0.0.2:8083 has quorum size 2, not 1; set -native_log_quorum_size=2"),
        QUORUM_REFUSED);
}

static void a_missed_change_is_refused(void **state)
{
    (void)state;
    struct quorum_view v = view(1);
    v.own = (struct quorum_record){ .replica = 1, .size = 1, .seen = { 1 }, .n_seen = 1 };
    v.znode = (struct quorum_record){ .size = 3, .changes = 1, .seen = { 1 }, .n_seen = 1 };
    assert_int_equal(verdict_of(&v, "the quorum size was changed to 3, and this directory has 1; set "
                                    "-native_log_quorum_size=3, and finish the change with `aurora-scheduler log "
                                    "set-quorum` of release 0.10.0"),
                     QUORUM_REFUSED);
    v.znode.size = 1; /* and back */
    v.znode.changes = 2;
    assert_int_equal(verdict_of(&v, "this directory is from before the quorum size was changed, so its data is "
                                    "outdated; move it away, and set -native_log_quorum_size=1; after `log new-group` "
                                    "keep it, since `log dump` may find lost writes in it"),
                     QUORUM_REFUSED);
    v.own.n_seen = 0; /* a new one */
    assert_int_equal(verdict_of(&v, ""), QUORUM_SAFE);
    v.own.n_seen = 1;
    v.flag = v.own.size = 2;
    v.znode = (struct quorum_record){ 0 };
    struct quorum_member peer = { .name = names[1],
                                  .heard = true,
                                  .record = { .replica = 2, .size = 2, .changes = 2, .seen = { 2, 1 }, .n_seen = 2 } };
    v.members = &peer;
    v.n = 1;
    assert_int_equal(verdict_of(&v, "the quorum size was changed 0 times here and 2 times at "
                                    "log-replica(1)@10.0.0.2:8083; move the outdated directory away"),
                     QUORUM_REFUSED);
}

/* A member that says nothing may be Mesos's, which counts, or a registration left behind, which goes. */
static void silent_members_make_it_wait(void **state)
{
    (void)state;
    struct quorum_member peers[3] = { { .name = names[1], .heard = true, .record = { .replica = 2, .size = 2 } },
                                      { .name = names[2] },
                                      { .name = names[3] } };
    struct quorum_view v = view(2);
    v.members = peers;
    v.n = 2;
    assert_int_equal(verdict_of(&v, ""), QUORUM_SAFE);
    v.n = 3;
    assert_int_equal(
        verdict_of(&v,
                   "there are 4 replicas, but quorum size 2 is safe for at most 3 (2 of them are registered but "
                   "silent; if they have stopped, they disappear when their sessions expire); stop the surplus ones, "
                   "or set -native_log_quorum_size=3 on all (see docs/log.md)"),
        QUORUM_WAITS);
}

/* A replica that restarted on another port is listed twice until its old session ends. */
static void one_replica_counts_once(void **state)
{
    (void)state;
    struct quorum_member peers[3] = { { .name = names[1], .heard = true, .record = { .replica = 3, .size = 2 } },
                                      { .name = names[2], .heard = true, .record = { .replica = 2, .size = 2 } },
                                      { .name = names[3], .heard = true, .record = { .replica = 2, .size = 2 } } };
    struct quorum_view v = view(2);
    v.members = peers;
    v.n = 3;
    assert_int_equal(verdict_of(&v, ""), QUORUM_SAFE);
}

/* Two votes of one folder would be one too many. */
static void a_copy_is_refused(void **state)
{
    (void)state;
    struct quorum_member peer = { .name = names[1], .heard = true, .record = { .replica = 1, .size = 2 } };
    struct quorum_view v = view(2);
    v.members = &peer;
    v.n = 1;
    assert_int_equal(
        verdict_of(&v,
                   "log-replica(1)@10.0.0.2:8083 is the same replica as this: one of the directories is a copy of the "
                   "other; move this one away"),
        QUORUM_REFUSED);
    peer.heard = false;
    assert_int_equal(verdict_of(&v, ""), QUORUM_SAFE);
}

static void a_replaced_replica_is_refused(void **state)
{
    (void)state;
    struct quorum_view v = view(2);
    v.own = (struct quorum_record){ .replica = 1, .size = 2, .seen = { 1, 2, 3 }, .n_seen = 3 };
    v.znode = (struct quorum_record){ .replica = 2, .size = 2, .seen = { 2, 3, 4 }, .n_seen = 3 };
    v.group_path = "/log";
    assert_int_equal(verdict_of(&v, "this replica was replaced while it was down, or was initialised separately: the "
                                    "znode /log has the record of another log; keep this directory until a scheduler "
                                    "of that log runs; to abandon that log, stop all schedulers and run `zkCli.sh "
                                    "delete /log`"),
                     QUORUM_REFUSED);
    v.members = &(struct quorum_member){ .name = names[1], .heard = true, .record = v.znode };
    v.n = 1;
    assert_int_equal(verdict_of(&v, "this replica was replaced while it was down, or was initialised separately, so "
                                    "its log is unusable; move its directory away and start it again"),
                     QUORUM_REFUSED);
    v.own.n_seen = 0; /* empty: it fetches the log */
    assert_int_equal(verdict_of(&v, ""), QUORUM_SAFE);
    v.own.n_seen = 3;
    v.znode = (struct quorum_record){ .replica = 2, .size = 2, .seen = { 2, 3, 1 }, .n_seen = 3 };
    assert_int_equal(verdict_of(&v, ""), QUORUM_SAFE);
}

static void an_existing_log_is_not_initialised_again(void **state)
{
    (void)state;
    struct quorum_view v = view(2);
    assert_true(quorum_may_initialize(&v));
    v.znode = (struct quorum_record){ .size = 2, .seen = { 7 }, .n_seen = 1 };
    assert_false(quorum_may_initialize(&v));
    v.znode = (struct quorum_record){ 0 };
    struct quorum_member peer = { .name = names[1],
                                  .heard = true,
                                  .record = { .replica = 2, .size = 2, .seen = { 2 }, .n_seen = 1 } };
    v.members = &peer;
    v.n = 1;
    assert_false(quorum_may_initialize(&v));
    peer.heard = false;
    assert_true(quorum_may_initialize(&v));
}

/* After a change the first place tells who has everything. */
static void the_first_place_is_kept_after_a_change(void **state)
{
    (void)state;
    struct quorum_record z = { .replica = 0, .size = 2, .seen = { 1, 2, 3 }, .n_seen = 3 };
    assert_true(quorum_claim(&z, (const uint64_t[]){ 9, 2 }, 2));
    assert_int_equal(z.n_seen, 3);
    assert_memory_equal(z.seen, ((uint64_t[]){ 1, 9, 2 }), sizeof(uint64_t[3]));
    z.replica = 1;
    assert_true(quorum_claim(&z, (const uint64_t[]){ 7, 2, 9 }, 3));
    assert_memory_equal(z.seen, ((uint64_t[]){ 7, 2, 9 }), sizeof(uint64_t[3]));
}

static void remembers_the_latest_replicas(void **state)
{
    (void)state;
    struct quorum_record r = { .replica = 1, .size = 2 };
    assert_true(quorum_see(&r, (const uint64_t[]){ 1, 2, 3 }, 3));
    assert_int_equal(r.n_seen, 3);
    assert_false(quorum_see(&r, (const uint64_t[]){ 3, 1, 1 }, 3));
    assert_true(quorum_see(&r, (const uint64_t[]){ 1, 3, 4 }, 3)); /* 4 replaces 2 */
    assert_int_equal(r.n_seen, 3);
    for (unsigned i = 0; i < 3; i++) assert_int_not_equal(r.seen[i], 2);
    assert_true(quorum_see(&r, (const uint64_t[]){ 5 }, 1));
    assert_int_equal(r.seen[0], 5);
    assert_int_equal(r.n_seen, 3);
}

/* ---- a closed membership ---- */

/* Replica 1 is a voter of a group that has grown from three to five. */
static struct quorum_view closed_view(struct membership *m, unsigned flag)
{
    membership_init(m, 2, 0);
    membership_found(m, (const uint32_t[]){ 1, 2, 3 }, 3);
    membership_resize(m, 5);
    return (struct quorum_view){ .flag = flag,
                                 .own = { .replica = 1, .size = 3, .changes = 1, .seen = { 1 }, .n_seen = 1 },
                                 .membership = m };
}

static void assert_verdict(const struct quorum_view *v, enum quorum_verdict expected, const char *says)
{
    struct buf why = { 0 };
    assert_int_equal(quorum_judge(v, &why), expected);
    if (!strstr(buf_cstr(&why), says)) fail_msg("\"%s\" lacks \"%s\"", buf_cstr(&why), says);
    buf_release(&why);
}

static void a_closed_membership_decides_alone(void **state)
{
    (void)state;
    struct membership m;
    struct quorum_view v = closed_view(&m, 3);
    struct quorum_member crowd[9] = { 0 };
    assert_verdict(&v, QUORUM_SAFE, "");
    assert_false(quorum_may_initialize(&v));

    v.znode = (struct quorum_record){ .replica = 7, .size = 2, .seen = { 7, 8, 9 }, .n_seen = 3 }; /* restored */
    v.members = crowd;
    v.n = 9;
    assert_verdict(&v, QUORUM_SAFE, "");

    v.removed = true;
    assert_verdict(&v, QUORUM_REFUSED, "removed from the group");
}

static void a_flag_may_predate_a_change(void **state)
{
    (void)state;
    struct membership m;
    struct quorum_view v = closed_view(&m, 2);
    assert_verdict(&v, QUORUM_SAFE, "");
    v.flag = 1;
    assert_verdict(&v, QUORUM_REFUSED, "has quorum size 3, not 1; set -native_log_quorum_size=3");
    v.flag = 4;
    assert_verdict(&v, QUORUM_REFUSED, "grow the group with `aurora_admin replica add`");
    v.directory = "/db";
    assert_verdict(&v, QUORUM_REFUSED, "/db belongs to a log with quorum size 3, but -native_log_quorum_size is 4");
}

static void a_record_that_is_ahead_keeps_a_replica_out(void **state)
{
    (void)state;
    struct membership m;
    struct quorum_view v = closed_view(&m, 3);
    v.znode = (struct quorum_record){ .replica = 2, .size = 2, .changes = 2, .seen = { 1, 2, 3 }, .n_seen = 3 };
    assert_verdict(&v, QUORUM_WAITS, "no replica that knows of that is running");
    v.znode.replica = 0; /* changed offline */
    assert_verdict(&v, QUORUM_REFUSED, "from before the quorum size was changed");
}

static void a_second_log_stays_out(void **state)
{
    (void)state;
    struct membership m;
    struct quorum_view v = closed_view(&m, 3);
    v.members = &(struct quorum_member){
        .name = names[1], .heard = true, .record = { .replica = 9, .size = 3, .changes = 1 }, .foreign = true
    };
    v.n = 1;
    assert_verdict(&v, QUORUM_REFUSED, "holds another log than this directory");
    v.znode = (struct quorum_record){ .replica = 1, .size = 3, .changes = 1, .seen = { 1 }, .n_seen = 1 };
    assert_verdict(&v, QUORUM_SAFE, "");
}

/* ---- restores ---- */

#define SOME_DAY_MS INT64_C(1800000000000)

static void a_generation_grows_whatever_the_clock_says(void **state)
{
    (void)state;
    const int64_t clocks[] = { -1, 0, SOME_DAY_MS, SOME_DAY_MS, SOME_DAY_MS - 3600000, 2 * SOME_DAY_MS, INT64_MAX };
    uint32_t known = 0;
    for (size_t i = 0; i < sizeof(clocks) / sizeof(*clocks); i++) {
        uint32_t next = generation_after(known, generation_at(clocks[i]));
        assert_true(is_generation(next));
        assert_in_range(next, known + 1, 999999999); /* what every release reads from the record */
        known = next;
    }
}

/* ---- bytes ---- */

static void records_as_text(void **state)
{
    (void)state;
    struct quorum_record r = { .replica = 0x1234, .size = 2, .seen = { 0x1234, UINT64_MAX }, .n_seen = 2 }, back;
    struct buf b = { 0 };
    quorum_encode(&r, &b);
    assert_string_equal(buf_cstr(&b),
                        "quorum=2 changes=0 replica=0000000000001234 seen=0000000000001234,ffffffffffffffff");
    assert_int_equal(quorum_decode(b.data, b.len, &back), 0);
    assert_memory_equal(&r, &back, sizeof(r));
    buf_release(&b);
    r = (struct quorum_record){ .replica = 1, .size = LIMIT_LOG_QUORUM, .n_seen = QUORUM_SEEN_MAX };
    for (unsigned i = 0; i < QUORUM_SEEN_MAX; i++) r.seen[i] = i;
    quorum_encode(&r, &b);
    assert_int_equal(quorum_decode(b.data, b.len, &back), 0);
    assert_memory_equal(&r, &back, sizeof(r));
    buf_adds(&b, ",00000000000000ff");
    assert_int_equal(quorum_decode(b.data, b.len, &back), ERR_MALFORMED);
    buf_release(&b);
}

static void damaged_records(void **state)
{
    (void)state;
    static const char *const bad[] = {
        "",
        "quorum=",
        "quorum=0 changes=0 replica=0000000000000001 seen=",
        "quorum=17 changes=0 replica=0000000000000001 seen=",
        "quorum=-1 changes=0 replica=0000000000000001 seen=",
        "quorum= 1 changes=0 replica=0000000000000001 seen=",
        "quorum=1 changes=0 replica=1 seen=",
        "quorum=1 replica=0000000000000001 seen=",
        "quorum=1 changes= replica=0000000000000001 seen=",
        "quorum=1 changes=-1 replica=0000000000000001 seen=",
        "quorum=1 changes=1234567890 replica=0000000000000001 seen=",
        "quorum=1 changes=0 replica=0x00000000000001 seen=",
        "quorum=1 changes=0 replica=0000000000000001",
        "quorum=1 changes=0 replica=0000000000000001 seen=,",
        "quorum=1 changes=0 replica=0000000000000001 seen=0000000000000001,",
        "quorum=1 changes=0 replica=0000000000000001 seen=0000000000000001,0000000000000002",
        "quorum=2 changes=0 replica=0000000000000001 seen=0000000000000001,0000000000000001",
        "quorum=1 changes=0 replica=0000000000000001 seen=0000000000000001 ",
        "log-replica(1)@127.0.0.1:8083",
    };
    struct quorum_record r;
    for (size_t i = 0; i < sizeof(bad) / sizeof(*bad); i++)
        assert_int_equal(quorum_decode(bad[i], strlen(bad[i]), &r), ERR_MALFORMED);
    /* Every damaged byte is seen, or gives a record that is well-formed. */
    struct rng g = { 3 };
    char text[] = "quorum=2 changes=0 replica=00000000000000aa seen=00000000000000aa,00000000000000bb";
    for (int i = 0; i < 20000; i++) {
        size_t at = rng_below(&g, sizeof(text) - 1);
        char was = text[at];
        text[at] = (char)rng_below(&g, 256);
        if (quorum_decode(text, sizeof(text) - 1, &r) == 0) assert_in_range(r.size, 1, LIMIT_LOG_QUORUM);
        text[at] = was;
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_at_once),
        cmocka_unit_test(one_after_the_other),
        cmocka_unit_test(whoever_hears_whom),
        cmocka_unit_test(a_changed_flag_is_refused),
        cmocka_unit_test(sizes_at_their_limits),
        cmocka_unit_test(says_what_contradicts),
        cmocka_unit_test(silent_members_make_it_wait),
        cmocka_unit_test(one_replica_counts_once),
        cmocka_unit_test(a_copy_is_refused),
        cmocka_unit_test(a_missed_change_is_refused),
        cmocka_unit_test(a_replaced_replica_is_refused),
        cmocka_unit_test(an_existing_log_is_not_initialised_again),
        cmocka_unit_test(the_first_place_is_kept_after_a_change),
        cmocka_unit_test(remembers_the_latest_replicas),
        cmocka_unit_test(a_closed_membership_decides_alone),
        cmocka_unit_test(a_flag_may_predate_a_change),
        cmocka_unit_test(a_record_that_is_ahead_keeps_a_replica_out),
        cmocka_unit_test(a_second_log_stays_out),
        cmocka_unit_test(a_generation_grows_whatever_the_clock_says),
        cmocka_unit_test(records_as_text),
        cmocka_unit_test(damaged_records),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
