/* Each rule of "Two logs" in log/paxos/README.md, with every order of the two logs' counts of changes. */
#include "log/paxos/standing.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { DAY = 100000000, UNDATED = 1000000, OTHER_LOG = 77, CLUSTER = 5 };

/* Replica 1 of the voters 1, 2 and 3. The record is of a log with the voters 8 and 9, none of which is registered. */
struct scene {
    struct membership membership;
    struct quorum_member others[2];
    struct quorum_view v;
};

static void with_all_counts(void (*check)(struct scene *s))
{
    static const uint32_t counts[] = { 0, 3, UNDATED, DAY - 3600, DAY };
    const size_t n = sizeof(counts) / sizeof(*counts);
    for (size_t i = 0; i < n * n; i++) {
        uint32_t own = counts[i / n], other = counts[i % n];
        if (!is_generation(own) && !is_generation(other)) continue;

        struct scene s;
        membership_init(&s.membership, 2, own);
        membership_found(&s.membership, (const uint32_t[]){ 1, 2, 3 }, 3);
        s.v = (struct quorum_view){ .flag = 2,
                                    .own.replica = 1,
                                    .members = s.others,
                                    .membership = &s.membership,
                                    .group_path = "/log",
                                    .cluster = CLUSTER };
        quorum_list_voters(&s.v.own, &s.membership);
        s.v.znode = (struct quorum_record){ .replica = 8, .size = 2, .changes = other, .seen = { 8, 9 }, .n_seen = 2 };
        s.others[0] = s.others[1] = (struct quorum_member){
            .name = "other", .heard = true, .record = s.v.znode, .foreign = true, .log = OTHER_LOG
        };
        s.others[1].record.replica = 9;
        check(&s);
    }
}

/* The verdicts for a replica that starts and for one that takes part must agree with the standing. */
static void assert_standing(const struct scene *s, enum standing expected, const char *says)
{
    struct buf why = { 0 };
    bool stops = expected == STANDING_REJECTED || expected == STANDING_REPLACED;
    assert_int_equal(standing_judge(&s->v, &why), expected);
    if (!strstr(buf_cstr(&why), says)) fail_msg("\"%s\" lacks \"%s\"", buf_cstr(&why), says);
    assert_int_equal(quorum_judge(&s->v, &why), stops ? QUORUM_REFUSED : QUORUM_SAFE);
    assert_int_equal(quorum_is_superseded(&s->v, &why), stops);
    buf_release(&why);
}

static void check_decisions(struct scene *s)
{
    s->v.group_runs = true;
    (void)succession_enter(&s->v.succession, s->membership.log);
    (void)succession_enter(&s->v.succession, OTHER_LOG);
    assert_standing(s, STANDING_REPLACED, "holds a later log");

    s->v.znode = s->v.own;
    s->v.n = 2;
    assert_standing(s, STANDING_CLEAR, "");
    s->others[1].origin.parent = s->membership.log;
    assert_standing(s, STANDING_REPLACED, "other holds a later log");
    s->membership.origin.cluster = CLUSTER + 1;
    assert_standing(s, STANDING_CLEAR, "");
}

static void check_holder(struct scene *s)
{
    for (s->v.n = 0; s->v.n <= 2; s->v.n++) assert_standing(s, STANDING_REJECTED, "log new-group --force");

    s->v.n = 2;
    s->v.group_runs = true;
    assert_standing(s, STANDING_WAITS, "goes on when");
    s->v.n = 1;
    assert_standing(s, STANDING_RECLAIMS, "");
    s->v.holder_ran_lately = true;
    assert_standing(s, STANDING_WAITS, "goes on when");
    s->v.znode.replica = 0;
    assert_standing(s, STANDING_REJECTED, "keep the directories of both");
}

static void check_missing_record(struct scene *s)
{
    struct buf why = { 0 };
    s->v.znode = (struct quorum_record){ 0 };
    s->v.n = 1;
    assert_standing(s, STANDING_CLEAR, "");
    s->v.n = 2;
    assert_int_equal(quorum_judge(&s->v, &why), QUORUM_REFUSED);
    assert_false(quorum_is_superseded(&s->v, &why));
    s->membership.origin.parent = OTHER_LOG;
    assert_standing(s, STANDING_CLEAR, "");
    buf_release(&why);
}

static void check_rejection(struct scene *s)
{
    s->v.was_rejected = s->v.group_runs = s->v.succession.had_record = true;
    s->v.znode = (struct quorum_record){ 0 };
    assert_standing(s, STANDING_REJECTED, "the file REJECTED");
    s->v.znode = s->v.own;
    assert_standing(s, STANDING_CLEAR, "");
    s->v.group_runs = false;
    assert_standing(s, STANDING_REJECTED, "the file REJECTED");
}

static void check_import(struct scene *s)
{
    s->v.membership = NULL;
    s->v.is_import = true;
    s->v.own.changes = 0;
    assert_standing(s, STANDING_REJECTED, "zkCli.sh delete /log");
    s->v.znode = (struct quorum_record){ 0 };
    assert_standing(s, STANDING_CLEAR, "");
    s->v.own.changes = DAY;
    s->v.n = 1;
    assert_standing(s, STANDING_CLEAR, "");
    s->v.was_rejected = true;
    assert_standing(s, STANDING_REJECTED, "remove the file REJECTED");
    s->v.succession.had_record = true;
    assert_standing(s, STANDING_CLEAR, "");
}

static void check_empty_replica(struct scene *s)
{
    struct membership none, holder;
    membership_init(&none, 2, s->v.znode.changes);
    holder = none;
    membership_found(&holder, (const uint32_t[]){ 8, 9 }, 2);
    assert_true(standing_may_join(&s->v.znode, &none, &holder));
    assert_true(standing_may_join(&s->v.znode, &s->membership, &holder));
    assert_false(standing_may_join(&s->v.znode, &none, &s->membership));
    assert_false(standing_may_join(&s->v.znode, &holder, &s->membership));
}

static void no_count_changes_a_verdict(void **state)
{
    (void)state;
    with_all_counts(check_decisions);
    with_all_counts(check_holder);
    with_all_counts(check_missing_record);
    with_all_counts(check_rejection);
    with_all_counts(check_import);
    with_all_counts(check_empty_replica);
}

static void check_single_founder(struct scene *s)
{
    if (s->v.znode.changes) return;
    struct buf why = { 0 };
    s->v.znode.size = s->v.znode.n_seen = 1;
    assert_standing(s, STANDING_REJECTED, "keep the directories of both");
    s->v.group_runs = true;
    assert_standing(s, STANDING_CLEAR, "");

    /* The same, as the single scheduler sees it. */
    s->others[0].record = s->others[1].record = s->v.own;
    s->others[1].record.replica = 2;
    s->v.own = s->v.znode;
    membership_init(&s->membership, 1, 0);
    membership_found(&s->membership, (const uint32_t[]){ 8 }, 1);
    for (s->v.n = 1; s->v.n <= 2; s->v.n++) assert_int_equal(quorum_is_superseded(&s->v, &why), s->v.n == 2);
    buf_release(&why);
}

static void an_empty_single_scheduler_stops_no_running_group(void **state)
{
    (void)state;
    with_all_counts(check_single_founder);
}

static void a_succession_keeps_the_latest_logs(void **state)
{
    (void)state;
    struct succession s = { 0 };
    struct buf text = { 0 };
    for (uint64_t log = 1; log <= SUCCESSION_MAX + 1; log++) assert_true(succession_enter(&s, log));
    assert_true(succession_enter(&s, 5));
    assert_false(succession_enter(&s, 5));

    succession_encode(&s, &text);
    s = succession_decode(str_c(buf_cstr(&text)));
    for (uint64_t log = 1; log <= SUCCESSION_MAX + 1; log++)
        assert_int_equal(succession_has_passed(&s, log), log != 1 && log != 5);
    buf_release(&text);
}

static void a_malformed_succession_says_nothing(void **state)
{
    (void)state;
    static const char *const bad[] = { "",
                                       "logs",
                                       "logs: 1",
                                       "logs: 0000000000000000",
                                       "logs: -000000000000001",
                                       "logs:,0000000000000001",
                                       "logs: 0000000000000001 " };
    for (size_t i = 0; i < sizeof(bad) / sizeof(*bad); i++) assert_false(succession_decode(str_c(bad[i])).had_record);
    assert_true(succession_decode(STR("logs:")).had_record);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_count_changes_a_verdict),
        cmocka_unit_test(an_empty_single_scheduler_stops_no_running_group),
        cmocka_unit_test(a_succession_keeps_the_latest_logs),
        cmocka_unit_test(a_malformed_succession_says_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
