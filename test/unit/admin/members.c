/* The list of the log group's members. */
#include "admin/server/cluster/members.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

static struct upid self;

static int setup(void **state)
{
    (void)state;
    return upid_parse(STR("log-replica(1)@10.0.0.1:8083"), &self);
}

static bool add(struct members *m, const char *pid, const struct members *known, uint64_t now_ms)
{
    return members_add(m, str_c(pid), &self, known, now_ms);
}

static void a_process_is_listed_once(void **state)
{
    (void)state;
    struct members m = { 0 }, none = { 0 };
    assert_true(add(&m, "log-replica(1)@10.0.0.2:8083", &none, 0));
    assert_true(add(&m, "log-replica(1)@10.0.0.2:8083\n", &none, 0));
    assert_true(add(&m, "log-replica(1)@10.0.0.1:8083", &none, 0)); /* this process */
    assert_int_equal(m.n, 1);
    assert_false(add(&m, "10.0.0.3:8083", &none, 0));
    assert_int_equal(m.n, 1);
    members_release(&m);
}

static void their_number_is_limited(void **state)
{
    (void)state;
    struct members m = { 0 }, none = { 0 };
    char pid[64];
    for (int i = 0; i < MEMBERS_MAX; i++) {
        snprintf(pid, sizeof(pid), "log-replica(1)@10.0.1.%d:8083", i + 1);
        assert_true(add(&m, pid, &none, 0));
    }
    assert_int_equal(m.n, MEMBERS_MAX);
    assert_false(add(&m, "log-replica(1)@10.0.2.1:8083", &none, 0));
    assert_int_equal(m.n, MEMBERS_MAX);
    members_release(&m);
}

/* Only new members are waited for, and only those that have not announced anything. */
static void silence_is_waited_for_once(void **state)
{
    (void)state;
    struct members before = { 0 }, after = { 0 }, none = { 0 };
    assert_int_equal(members_settled_ms(&before), 0);
    assert_true(add(&before, "log-replica(1)@10.0.0.2:8083", &none, 1000));
    assert_true(add(&before, "log-replica(1)@10.0.0.3:8083", &none, 1000));
    assert_int_equal(members_settled_ms(&before), 1000 + MEMBERS_SILENCE_MS);
    before.v[0].record = (struct quorum_record){ .size = 2, .replica = 7, .seen = { 7 }, .n_seen = 1 };
    assert_true(add(&after, "log-replica(1)@10.0.0.3:8083", &before, 9000));
    assert_true(add(&after, "log-replica(1)@10.0.0.2:8083", &before, 9000));
    assert_int_equal(members_settled_ms(&after), 1000 + MEMBERS_SILENCE_MS);
    assert_true(add(&after, "log-replica(1)@10.0.0.4:8083", &before, 9000));
    assert_int_equal(members_settled_ms(&after), 9000 + MEMBERS_SILENCE_MS);
    assert_true(member_has_announced(members_find(&after, &before.v[0].pid)));
    members_release(&before);
    members_release(&after);
}

static void only_voters_are_counted(void **state)
{
    (void)state;
    struct members m = { 0 }, none = { 0 };
    uint64_t v[QUORUM_SEEN_MAX];
    assert_true(add(&m, "log-replica(1)@10.0.0.2:8083", &none, 0));
    assert_true(add(&m, "log-replica(1)@10.0.0.3:8083", &none, 0));
    m.v[0].record = (struct quorum_record){ .size = 2, .replica = 7 }; /* has seen nobody, so it does not vote yet */
    m.v[1].record = (struct quorum_record){ .size = 2, .replica = 8, .seen = { 8 }, .n_seen = 1 };
    assert_int_equal(members_voters(&m, 1, v), 2);
    assert_int_equal(v[0], 1);
    assert_int_equal(v[1], 8);
    members_release(&m);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_process_is_listed_once),
        cmocka_unit_test(their_number_is_limited),
        cmocka_unit_test(silence_is_waited_for_once),
        cmocka_unit_test(only_voters_are_counted),
    };
    return cmocka_run_group_tests(tests, setup, NULL);
}
