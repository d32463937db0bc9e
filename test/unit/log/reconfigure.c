/* Which change of the membership the writer proposes. Replica 1 is the writer; replica i has the site i. */
#include "log/paxos/reconfigure.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { SETTLED = 100 };

static struct membership m, next;
static struct roll_call roll;
static struct buf why;

static struct attendee *attend(uint32_t id)
{
    struct attendee *a = &roll.attendees[roll.n++];
    *a = (struct attendee){ .present = true, .registered = true };
    a->report = (struct replica_report){ .stamp = { id, m.log, m.epoch },
                                         .self = { .id = id, .site = id },
                                         .known = SETTLED,
                                         .participates = true,
                                         .holds_log = true };
    snprintf(a->report.self.name, sizeof(a->report.self.name), "host%u:8081", id);
    return a;
}

static void begin(unsigned voters)
{
    m = (struct membership){ .log = 77, .epoch = 1, .size = voters, .quorums = 1U << (voters / 2 + 1) };
    roll = (struct roll_call){ .membership = &m, .settle_below = SETTLED, .identity = 77 };
    for (uint32_t id = 1; id <= voters; id++) membership_fill_place(&m, &attend(id)->report.self);
}

static void lose(uint32_t id)
{
    roll.attendees[id - 1].present = roll.attendees[id - 1].registered = false;
}

/* Commits whatever is proposed, and returns the last verdict. */
static enum reconfigure_verdict run(uint32_t add, uint32_t remove)
{
    struct reconfigure_goal goal = { .add = add, .remove = remove };
    for (;; goal.begun = true) {
        buf_reset(&why);
        enum reconfigure_verdict verdict =
            add || remove ? reconfigure_toward(&roll, &goal, &next, &why) : reconfigure_by_itself(&roll, &next, &why);
        if (verdict != RECONFIGURE_PROPOSE) return verdict;
        m = next;
        for (unsigned i = 0; i < roll.n; i++) roll.attendees[i].report.stamp = (struct stamp){ 1, m.log, m.epoch };
    }
}

static void assert_voters(const char *expected)
{
    char text[MEMBERSHIP_PLACES_MAX + 1] = "";
    memset(text, '_', m.size);
    for (unsigned i = 0; i < m.n; i++) text[i] = (char)('0' + m.voters[i].id);
    assert_string_equal(text, expected);
}

static void assert_says(const char *text)
{
    if (!strstr(buf_cstr(&why), text)) fail_msg("\"%s\" lacks \"%s\"", buf_cstr(&why), text);
}

static void a_newcomer_replaces_the_only_missing_voter_in_two_steps(void **state)
{
    (void)state;
    begin(3);
    struct attendee *newcomer = attend(9);
    roll.attendees[2].present = false;
    assert_int_equal(run(0, 0), RECONFIGURE_DONE); /* 3 is only silent */

    lose(3);
    newcomer->report.known = SETTLED - 1;
    assert_int_equal(run(0, 0), RECONFIGURE_DONE);
    assert_voters("123");
    newcomer->report.known = SETTLED;
    assert_int_equal(run(0, 0), RECONFIGURE_DONE);
    assert_voters("129");
    assert_int_equal(m.epoch, 3);
    assert_int_equal(m.changes, 0);
}

static void of_two_missing_voters_only_the_one_at_its_site_is_replaced(void **state)
{
    (void)state;
    begin(5);
    struct attendee *newcomer = attend(9);
    lose(4);
    lose(5);
    assert_int_equal(run(0, 0), RECONFIGURE_DONE);
    assert_voters("12345");

    struct roll_call own = roll;
    own.attendees[0] = *newcomer;
    own.attendees[5] = roll.attendees[0];
    reconfigure_explain_wait(&own, &why);
    assert_says("`aurora_admin replica replace VOTER host9:8081`; these voters are down: host4:8081, host5:8081");

    newcomer->report.self.site = 5;
    assert_int_equal(run(0, 0), RECONFIGURE_DONE);
    assert_voters("12349");
}

static void a_new_disk_waits_until_its_own_predecessor_is_missing(void **state)
{
    (void)state;
    begin(5);
    lose(4);
    attend(9)->report.self.site = 5;
    assert_int_equal(run(0, 0), RECONFIGURE_DONE);
    assert_voters("12345");

    lose(5);
    assert_int_equal(run(0, 0), RECONFIGURE_DONE);
    assert_voters("12349");
}

static void a_spare_does_not_oust_a_voter_that_reboots(void **state)
{
    (void)state;
    begin(3);
    attend(9)->report.spare = true;
    lose(3);
    assert_int_equal(run(0, 0), RECONFIGURE_DONE);
    assert_voters("123");
    assert_int_equal(run(9, 3), RECONFIGURE_DONE);
    assert_voters("129");
}

static void a_change_waits_until_a_quorum_has_learned_the_log(void **state)
{
    (void)state;
    begin(3);
    attend(9);
    roll.attendees[1].report.known = roll.attendees[2].report.known = SETTLED - 1;
    assert_int_equal(run(9, 0), RECONFIGURE_WAITS);
    assert_says("has not learned all earlier entries");
    roll.attendees[2].report.known = SETTLED;
    assert_int_equal(run(9, 0), RECONFIGURE_DONE);
    assert_voters("1239");
}

static void one_grows_to_five_and_back(void **state)
{
    (void)state;
    begin(1);
    for (uint32_t id = 2; id <= 5; id++) {
        assert_int_equal(run(id, 0), RECONFIGURE_REJECTED);
        assert_says("is not running");
        attend(id);
        assert_int_equal(run(id, 0), RECONFIGURE_DONE);
    }
    assert_voters("12345");
    for (uint32_t id = 5; id >= 2; id--) assert_int_equal(run(0, id), RECONFIGURE_DONE);
    assert_voters("1");
    assert_int_equal(m.changes, 4);
    assert_true(membership_had_quorum(&m, 3) && !membership_had_quorum(&m, 4));
    assert_int_equal(run(0, 1), RECONFIGURE_REJECTED);
}

static void a_change_that_costs_the_quorum_is_rejected(void **state)
{
    (void)state;
    begin(3);
    attend(9)->report.spare = true;
    lose(3);
    assert_int_equal(run(0, 2), RECONFIGURE_REJECTED);
    assert_says("it would need 2 voters, and only 1 would be running");
    assert_int_equal(run(9, 8), RECONFIGURE_REJECTED);
    assert_int_equal(run(2, 3), RECONFIGURE_REJECTED);
    assert_voters("123");
    assert_int_equal(run(0, 3), RECONFIGURE_DONE);
    assert_voters("12");
}

static void an_existing_group_keeps_the_place_of_a_replica_that_is_down(void **state)
{
    (void)state;
    begin(1);
    membership_init(&m, 2, 0);
    roll.n = 0;
    attend(1);
    attend(2);
    roll.listed = (const uint64_t[]){ 2, 3, 1 };
    roll.n_listed = 3;
    roll.older = 1;
    assert_int_equal(run(0, 0), RECONFIGURE_DONE);
    assert_int_equal(run(0, 2), RECONFIGURE_REJECTED);
    assert_says("replace them first");
    assert_true(m.open);

    roll.older = 0;
    assert_int_equal(run(0, 0), RECONFIGURE_DONE);
    assert_true(m.log && !m.open);
    assert_voters("123");
}

static void a_running_voter_is_replaced_by_adding_first(void **state)
{
    (void)state;
    struct reconfigure_goal goal = { .add = 9, .remove = 3 };
    begin(3);
    attend(9);
    assert_int_equal(reconfigure_toward(&roll, &goal, &next, &why), RECONFIGURE_PROPOSE);
    assert_int_equal(next.n, 4);

    lose(3);
    assert_int_equal(reconfigure_toward(&roll, &goal, &next, &why), RECONFIGURE_PROPOSE);
    assert_int_equal(next.n, 2);

    assert_int_equal(run(9, 1), RECONFIGURE_DONE);
    assert_voters("239");
}

static void a_change_needs_no_unconfirmed_disk(void **state)
{
    (void)state;
    begin(3);
    struct attendee *newcomer = attend(9);
    roll.attendees[1].unconfirmed = newcomer->unconfirmed = true;
    assert_int_equal(run(0, 3), RECONFIGURE_REJECTED);
    assert_says("host2:8081 has not confirmed that its disk works");
    assert_int_equal(run(9, 3), RECONFIGURE_WAITS);
    assert_says("host9:8081 has not confirmed that its disk works");

    newcomer->unconfirmed = false;
    assert_int_equal(run(9, 3), RECONFIGURE_DONE);
    assert_voters("129");
}

static void vacant_places_can_be_removed(void **state)
{
    (void)state;
    struct reconfigure_goal goal = { .drops_vacancies = true };
    begin(5);
    membership_vacate_place(&m, 4);
    membership_vacate_place(&m, 5);
    assert_int_equal(reconfigure_toward(&roll, &goal, &next, &why), RECONFIGURE_PROPOSE);
    m = next;
    assert_voters("123");
    assert_int_equal(reconfigure_toward(&roll, &goal, &next, &why), RECONFIGURE_DONE);

    begin(3);
    membership_vacate_place(&m, 3);
    assert_int_equal(run(0, 2), RECONFIGURE_DONE);
    assert_voters("1");
}

static int teardown(void **state)
{
    (void)state;
    buf_release(&why);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_newcomer_replaces_the_only_missing_voter_in_two_steps),
        cmocka_unit_test(of_two_missing_voters_only_the_one_at_its_site_is_replaced),
        cmocka_unit_test(a_new_disk_waits_until_its_own_predecessor_is_missing),
        cmocka_unit_test(a_spare_does_not_oust_a_voter_that_reboots),
        cmocka_unit_test(a_change_waits_until_a_quorum_has_learned_the_log),
        cmocka_unit_test(one_grows_to_five_and_back),
        cmocka_unit_test(a_change_that_costs_the_quorum_is_rejected),
        cmocka_unit_test(a_running_voter_is_replaced_by_adding_first),
        cmocka_unit_test(a_change_needs_no_unconfirmed_disk),
        cmocka_unit_test(vacant_places_can_be_removed),
        cmocka_unit_test(an_existing_group_keeps_the_place_of_a_replica_that_is_down),
    };
    return cmocka_run_group_tests(tests, NULL, teardown);
}
