/* Every tally counts a replica once. The group has five replicas and quorum 3. One peer responds, restarts on another
 * port, and responds again under a second member number. */
#include "log/paxos/catchup.h"
#include "log/paxos/quorum.h"
#include "log/paxos/recover.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { QUORUM = 3, MEMBERS = 5, NO_ID = 0, OWN_ID = 11, PEER_ID = 13, OTHER_ID = 15, THIRD_ID = 17 };

/* The peer's id before and after its restart: this release, Mesos, an upgrade, a rollback. */
static const uint32_t restarts[][2] = {
    { PEER_ID, PEER_ID }, { NO_ID, NO_ID }, { NO_ID, PEER_ID }, { PEER_ID, NO_ID }
};
enum { RESTARTS = sizeof(restarts) / sizeof(restarts[0]) };

struct proposer {
    struct replica local;
    struct coordinator coordinator;
    struct coordinator_output sent; /* the request of the current round */
};

static void advance(struct proposer *p)
{
    struct coordinator_output out;
    coordinator_advance(&p->coordinator, 0, &out);
    if (out.has_request && out.request == p->coordinator.round.number) p->sent = out;
}

static void accept_request(struct proposer *p, const struct coordinator_output *sent, unsigned member, uint32_t id)
{
    bool write = sent->message.kind == MESSAGE_WRITE_REQUEST;
    struct message response = { .kind = write ? MESSAGE_WRITE_RESPONSE : MESSAGE_PROMISE_RESPONSE,
                                .answer = ANSWER_ACCEPT,
                                .proposal = sent->message.proposal,
                                .has_position = true,
                                .position = sent->message.position,
                                .replica = id };
    struct coordinator_output out;
    struct replica_output stored;

    coordinator_answer(&p->coordinator, sent->request, member, &response, 0, &out);
    if (out.has_request) p->sent = out;
    if (out.has_learned) replica_step(&p->local, &out.learned, NULL, &stored);
    advance(p);
}

static void vote(struct proposer *p, unsigned member, uint32_t id)
{
    accept_request(p, &p->sent, member, id);
}

static void change_members(struct proposer *p)
{
    coordinator_members(&p->coordinator, MEMBERS);
    advance(p);
}

/* Runs an election and a write, or a catch-up, until a round in the given state has just been sent. */
static void start_proposer(struct proposer *p, bool elect, enum coordinator_state state)
{
    const struct coordinator_config config = { .quorum = QUORUM, .election_timeout_ms = 100, .write_timeout_ms = 100 };
    replica_init(&p->local);
    coordinator_init(&p->coordinator, &config, &p->local);
    coordinator_members(&p->coordinator, MEMBERS);

    if (elect)
        coordinator_elect(&p->coordinator, 0, &p->sent);
    else
        coordinator_catch_up(&p->coordinator, 0, 0, 0, &p->sent);
    for (int round = 0; round < 3 && p->coordinator.state != state; round++)
        for (unsigned member = 0; member < QUORUM; member++) vote(p, member, NO_ID);
    if (state == COORDINATOR_WRITE)
        coordinator_write(&p->coordinator, &(struct action){ .type = ACTION_NOP }, 0, &p->sent);
    assert_int_equal(p->coordinator.state, state);
}

static void release_proposer(struct proposer *p)
{
    coordinator_release(&p->coordinator);
    replica_release(&p->local);
}

/* late: the response of the peer's first process arrives after the membership change. */
static void check_round(bool elect, enum coordinator_state state, const uint32_t ids[2], bool late)
{
    struct proposer p;
    start_proposer(&p, elect, state);
    struct coordinator_output first = p.sent;

    vote(&p, 0, OWN_ID);
    if (!late) accept_request(&p, &first, 1, ids[0]);
    change_members(&p);
    if (late) accept_request(&p, &first, 1, ids[0]);

    for (int retry = 0; retry < 2; retry++) {
        vote(&p, 0, OWN_ID);
        vote(&p, 2, ids[1]);
    }
    assert_int_equal(p.coordinator.state, state);

    vote(&p, 3, OTHER_ID);
    assert_int_not_equal(p.coordinator.state, state);
    release_proposer(&p);
}

static void promises_writes_and_fills_count_a_restarted_replica_once(void **state)
{
    (void)state;
    for (unsigned i = 0; i < RESTARTS; i++) {
        for (int late = 0; late < 2; late++) {
            check_round(true, COORDINATOR_WRITE, restarts[i], late);
            check_round(true, COORDINATOR_PROMISE, restarts[i], late);
            check_round(true, COORDINATOR_FILL_PROMISE, restarts[i], late);
            check_round(true, COORDINATOR_FILL_WRITE, restarts[i], late);
            check_round(false, COORDINATOR_FILL_PROMISE, restarts[i], late);
            check_round(false, COORDINATOR_FILL_WRITE, restarts[i], late);
        }
    }
}

static void a_replica_under_two_addresses_counts_once(void **state)
{
    (void)state;
    struct proposer p;
    start_proposer(&p, true, COORDINATOR_WRITE);

    vote(&p, 0, OWN_ID);
    vote(&p, 1, OWN_ID);
    vote(&p, 2, PEER_ID);
    vote(&p, 3, PEER_ID);
    assert_int_equal(p.coordinator.state, COORDINATOR_WRITE);
    release_proposer(&p);
}

static void a_replica_that_inherits_a_member_number_counts(void **state)
{
    (void)state;
    struct proposer p;
    start_proposer(&p, true, COORDINATOR_WRITE);

    vote(&p, 0, OWN_ID);
    vote(&p, 1, PEER_ID);
    change_members(&p);
    vote(&p, 1, OTHER_ID);
    assert_int_equal(p.coordinator.state, COORDINATOR_ELECTED);
    release_proposer(&p);
}

/* Recovery and catch-up, which get the same responses to their surveys. */
struct learners {
    struct recover recover;
    struct catchup catchup;
};

static void report_voting(struct learners *l, unsigned member, uint32_t id)
{
    struct message response = {
        .kind = MESSAGE_RECOVER_RESPONSE, .status = REPLICA_VOTING, .has_range = true, .end = 5, .replica = id
    };
    struct recover_output out;

    recover_answer(&l->recover, l->recover.survey.number, member, &response, 0, &out);
    recover_advance(&l->recover, 0, &out);
    catchup_answer(&l->catchup, l->catchup.survey.number, member, &response, 0, &out.to);
    catchup_advance(&l->catchup, 0, &out.to);
}

static void list_members(struct learners *l)
{
    recover_members(&l->recover, MEMBERS);
    catchup_members(&l->catchup, MEMBERS);
}

static void surveys_count_a_restarted_replica_once(void **state)
{
    (void)state;
    static struct learners l;
    struct replica empty, voting;
    struct recover_output out;
    replica_init(&empty);
    replica_init(&voting);
    voting.status = REPLICA_VOTING;

    for (unsigned i = 0; i < RESTARTS; i++) {
        recover_init(&l.recover, &(struct recover_config){ .quorum = QUORUM }, &empty);
        catchup_init(&l.catchup, QUORUM, 100, 1, &voting);
        list_members(&l);
        recover_start(&l.recover, 0, &out);
        catchup_start(&l.catchup, 0, &out.to);

        report_voting(&l, 1, restarts[i][0]);
        list_members(&l);
        for (int retry = 0; retry < 2; retry++) {
            report_voting(&l, 2, restarts[i][1]);
            report_voting(&l, 3, OTHER_ID);
        }
        assert_int_equal(l.recover.state, RECOVER_SURVEY);
        assert_int_equal(l.catchup.state, CATCHUP_SURVEY);

        report_voting(&l, 4, THIRD_ID);
        assert_int_equal(l.recover.state, RECOVER_STORE);
        assert_int_equal(l.catchup.state, CATCHUP_FILL);
        recover_release(&l.recover);
        catchup_release(&l.catchup);
    }
    replica_release(&empty);
    replica_release(&voting);
}

static struct quorum_record holder(uint64_t id)
{
    return (struct quorum_record){ .replica = id, .size = QUORUM, .seen = { id }, .n_seen = 1 };
}

static void the_holders_of_the_log_include_a_restarted_replica_once(void **state)
{
    (void)state;
    const struct quorum_member members[] = { { .name = "old port", .heard = true, .record = holder(PEER_ID) },
                                             { .name = "new port", .heard = true, .record = holder(PEER_ID) },
                                             { .name = "other", .heard = true, .record = holder(OTHER_ID) } };
    struct quorum_view view = { .flag = QUORUM, .own = holder(OWN_ID), .members = members, .n = 2 };
    struct buf why = { 0 };

    assert_false(quorum_can_fetch(&view, &why));

    view.n = 3;
    assert_true(quorum_can_fetch(&view, &why));
    buf_release(&why);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(promises_writes_and_fills_count_a_restarted_replica_once),
        cmocka_unit_test(a_replica_under_two_addresses_counts_once),
        cmocka_unit_test(a_replica_that_inherits_a_member_number_counts),
        cmocka_unit_test(surveys_count_a_restarted_replica_once),
        cmocka_unit_test(the_holders_of_the_log_include_a_restarted_replica_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
