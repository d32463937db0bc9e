/* Shows the checker what the replicated log does. Each wrapper calls the real function. Only two things are changed on
 * the way: single messages are lost or repeated, and some nodes lack our extensions of Mesos's protocol. */
#include "admin/server/cluster/members.h"
#include "core/base/err.h"
#include "log/log_internal.h"
#include "log/membership_wire.h"
#include "log/wire.h"
#include "net/libprocess.h"
#include "test/sim/lib/disk.h"
#include "test/sim/lib/rot.h"
#include "test/sim/lib/thread.h"
#include "zk/group.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

enum { VOTE_LEAVES_US = 500 };

/* The node's election or write in progress. */
static struct observed {
    void (*cb)(struct log_req *r, int err);
    struct submission submission;
    struct action value; /* ACTION_NONE: an election */
    struct buf entry;    /* of a change of the membership */
} observed[SIM_NODES_MAX];

static bool is_older(const struct sim_node *n)
{
    return n->c->anonymous >> n->id & 1;
}

static bool is_checked(const struct sim_node *n)
{
    return !n->guest && !n->c->restored;
}

/* ---- storage ---- */

static bool note_restored(uint64_t position, const struct action *a, void *ledger)
{
    (void)position;
    if (a) ledger_put(ledger, a);
    return true;
}

static void check_rejected_start(struct sim_node *n, uint64_t changes_before, const char *why)
{
    n->c->counts->rejected_starts++;
    if (!n->corrupt) checker_fail(&n->c->check, "node %u rejects an intact directory: %s", n->id, why);
    if (disk_changes(n) != changes_before)
        checker_fail(&n->c->check, "a rejected start of node %u changes its files", n->id);
}

WRAP(log_open);
int __wrap_log_open(const struct log_config *c, struct log **ret, struct buf *why)
{
    struct sim_node *n = this_node();
    uint64_t changes = disk_changes(n);

    int err = __real_log_open(c, ret, why);
    if (!is_checked(n)) return err;
    if (err && n->corrupt) n->rejections++;
    if (err) node_trace(n, "sim: %s", buf_cstr(why));
    if (err && err != ERR_IO && err != ERR_NOSPACE) check_rejected_start(n, changes, buf_cstr(why));
    if (err == ERR_INVALID && n->lost_file) checker_fail(&n->c->check, "node %u rejects its flag", n->id);
    if (err) return err;

    struct log *l = n->log = *ret;
    n->replica = l->record.replica;
    struct ledger restored = { 0 };
    err = storage_scan(l->storage, 0, UINT64_MAX, note_restored, &restored);
    assert(!err);

    rot_opened(n);
    if (l->integrity.corrupt) check_rejected_start(n, changes, "it is replaced");

    /* A corrupt replica may forget anything, provided that it gives up its vote. */
    n->rejections = 0;
    if (log_votes(l) || n->damaged) n->corrupt = false;
    if (n->corrupt || n->outdated) checker_disk_lost(&n->c->check, n->id);

    /* An old image gives up its vote when it has read its mark, and must not vote before that. */
    struct replica found = l->replica;
    if (n->outdated) found.status = REPLICA_RECOVERING;
    checker_durable_identity(&n->c->check, n->id, (uint32_t)n->replica, log_membership(l)->epoch);
    checker_restarted(&n->c->check, n->id, &found, &restored);
    checker_adopted(&n->c->check, n->id, log_membership(l));
    if ((n->c->faults.old_image || n->c->faults.lose_file) && !n->corrupt && !n->has_rotted && !n->outdated &&
        (!n->image.replica || world_chance(&n->c->w, 300))) {
        disk_take_image(n);
        n->image.replica = n->replica;
        n->image.mark = log_durable_mark(l);
    }
    ledger_clear(&restored);
    return 0;
}

WRAP(storage_write);
int __wrap_storage_write(struct storage *s, const struct storage_batch *b)
{
    struct sim_node *n = this_node();
    struct checker *check = &n->c->check;
    int err = __real_storage_write(s, b);
    if (err || !n->log) return err; /* what log_open() writes is checked when it returns */

    struct membership m = { 0 };
    struct replica_role role;
    if (b->membership.n && membership_stored_decode(b->membership.p, b->membership.n, &m, &role)) abort();
    if (b->metadata) {
        n->replica = b->metadata->id;
        checker_durable_identity(check, n->id, b->metadata->id, m.epoch);
        checker_durable_metadata(check, n->id, b->metadata->status, b->metadata->promised);
    }
    for (size_t i = 0; i < b->n; i++) checker_durable_record(check, n->id, &b->actions[i]);
    for (size_t i = 0; i < b->n_learned; i++) ledger_mark_learned(&check->stored[n->id], b->learned[i]);
    rot_stored(n, b);
    checker_adopted(check, n->id, &m);
    n->corrupt = n->outdated = false;
    return 0;
}

/* ---- the acceptor ---- */

WRAP(replica_step);
void __wrap_replica_step(struct replica *r, const struct message *request, const struct action *record,
                         struct replica_output *out)
{
    struct sim_node *n = this_node();
    if (!is_checked(n)) {
        if (n->guest && request->stamp.process)
            checker_fail(&n->c->check, "the guest at node %u acts on our message", n->id);
        __real_replica_step(r, request, record, out);
        return;
    }

    struct replica before = { .status = r->status, .promised = r->promised, .begin = r->begin, .end = r->end };
    struct message m = *request;
    if (n->c->foreign >> n->id & 1) m.binding = false;
    if (n->c->foreign >> n->id & 1 && m.kind == MESSAGE_CHOSEN)
        checker_fail(&n->c->check, "node %u gets a message that it does not know", n->id);

    __real_replica_step(r, &m, record, out);
    if (m.kind != MESSAGE_RECOVER_REQUEST)
        node_trace(n, "paxos: %s proposal=%" PRIu64 " position=%" PRIu64 " answer=%d", message_name(m.kind), m.proposal,
                   m.has_action ? m.action.position : m.position, out->reply.answer);
    checker_stepped(&n->c->check, n->id, &before, r, &m, record, out);

    /* A promise response does not say what was requested, so a field that it does not use carries that. */
    if (m.kind == MESSAGE_PROMISE_REQUEST) out->reply.end = m.has_position ? m.position : UINT64_MAX;
    out->reply.renews = m.renews;
    out->reply.stamp = m.stamp;
}

WRAP(membership_found);
void __wrap_membership_found(struct membership *m, const uint32_t *ids, unsigned n)
{
    __real_membership_found(m, ids, n);
    if (!this_node()->guest) checker_founded(&this_node()->c->check, m);
}

WRAP(replica_set_metadata);
void __wrap_replica_set_metadata(struct replica *r, enum replica_status status, uint64_t promised,
                                 struct replica_output *out)
{
    struct sim_node *n = this_node();
    const struct recover *recover = is_checked(n) ? &n->log->learner.recover : NULL;
    if (recover) checker_status(&n->c->check, n->id, r, status, promised, recover->begin, recover->end);
    if (status == REPLICA_RECOVERING) node_risk_early_crash(n);
    __real_replica_set_metadata(r, status, promised, out);
}

/* Runs in a thread of the voter, while the round may still wait for other votes. */
static void restart_voter(void *node)
{
    struct sim_node *n = node;
    thread_sleep(VOTE_LEAVES_US);
    n->c->counts->voter_restarts++;
    n->restart_quickly = true;
    if (world_chance(&n->c->w, 500))
        node_terminate(n);
    else
        node_crash(n);
}

WRAP(log_peers_own_answer);
void __wrap_log_peers_own_answer(const struct local_origin *origin, const struct message *response, void *log)
{
    struct sim_node *n = this_node();
    if (is_checked(n))
        checker_answered(&n->c->check, n->id, response, response->end == UINT64_MAX ? NULL : &response->end);

    bool votes = origin->peer && response->answer == ANSWER_ACCEPT;
    if (votes && (n->restart_after_vote || world_chance(&n->c->w, n->c->faults.restart_voter))) {
        n->restart_after_vote = false;
        thread_start(n, restart_voter, n);
    }
    __real_log_peers_own_answer(origin, response, log);
}

/* ---- the proposer ---- */

static void on_request_done(struct log_req *r, int err)
{
    struct sim_node *n = this_node();
    struct observed *o = &observed[n->id];
    struct checker *check = &n->c->check;
    node_trace(n, "paxos: %s position=%" PRIu64 ": %s", o->value.type ? "write" : "election", r->position,
               err ? err_str(err) : "ok");

    if (!err && o->value.type == ACTION_NONE) {
        n->ballot = n->log->writer.coordinator.proposal;
        n->c->writer = n->id;
        checker_elected(check, n->id, &o->submission, n->ballot, r->position, &n->log->replica);
    } else if (!err) {
        if (r->position != n->next) checker_fail(check, "node %u skips a position", n->id);
        checker_acknowledged(check, n->id, &o->submission, r->position, &o->value, &n->log->replica);
    }
    if (!err) n->next = r->position + 1;

    r->cb = o->cb;
    r->cb(r, err);
}

static void observe_request(struct log_req *r, struct action value)
{
    struct sim_node *n = this_node();
    struct observed *o = &observed[n->id];
    if (!is_checked(n)) return;
    o->submission = checker_submitted(&n->c->check, value.type == ACTION_NONE ? UINT64_MAX : n->ballot);
    o->value = value;
    o->cb = r->cb;
    r->cb = on_request_done;
}

WRAP(log_elect);
void __wrap_log_elect(struct log *l, struct log_req *r)
{
    observe_request(r, (struct action){ .type = ACTION_NONE });
    __real_log_elect(l, r);
}

WRAP(log_append);
void __wrap_log_append(struct log *l, struct log_req *r, const void *bytes, size_t n)
{
    observe_request(r, (struct action){ .type = ACTION_APPEND, .bytes = bytes, .n = n });
    __real_log_append(l, r, bytes, n);
}

WRAP(log_reconfigure);
void __wrap_log_reconfigure(struct log *l, struct log_req *r, const struct membership *next)
{
    struct buf *entry = &observed[this_node()->id].entry;
    buf_reset(entry);
    membership_entry_encode(next, entry);
    observe_request(r, (struct action){ .type = ACTION_APPEND, .bytes = entry->data, .n = entry->len });
    __real_log_reconfigure(l, r, next);
}

WRAP(log_truncate);
void __wrap_log_truncate(struct log *l, struct log_req *r, uint64_t to)
{
    observe_request(r, (struct action){ .type = ACTION_TRUNCATE, .to = to });
    __real_log_truncate(l, r, to);
}

/* ---- messages ---- */

WRAP(message_encode);
void __wrap_message_encode(const struct message *m, struct buf *out)
{
    const struct sim_node *n = this_node();
    struct message sent = *m;
    if (n->c->foreign >> n->id & 1) sent.binding = false;
    if (is_older(n)) {
        sent.stamp = (struct stamp){ 0 };
        sent.wants_replica = false;
        sent.replica = 0;
    }
    __real_message_encode(&sent, out);
}

WRAP(message_decode);
int __wrap_message_decode(enum message_kind kind, const void *data, size_t n, struct arena *a, struct message *ret)
{
    int err = __real_message_decode(kind, data, n, a, ret);
    if (err) checker_fail(&this_node()->c->check, "a %s breaks the protocol", message_name(kind));
    if (is_older(this_node())) ret->stamp = (struct stamp){ 0 };
    return err;
}

/* An older release has no label on its znode, reads none, and knows neither reports nor membership entries. */
WRAP(zk_group_new);
int __wrap_zk_group_new(const struct zk_group_config *c, struct zk_group **ret)
{
    struct zk_group_config config = *c;
    if (is_older(this_node())) config.join_label = NULL;
    return __real_zk_group_new(&config, ret);
}

WRAP(member_process);
uint64_t __wrap_member_process(struct str label)
{
    return is_older(this_node()) ? 0 : __real_member_process(label);
}

WRAP(report_decode);
int __wrap_report_decode(const void *data, size_t n, struct replica_report *ret, struct membership *ret_membership)
{
    return is_older(this_node()) ? ERR_NOT_FOUND : __real_report_decode(data, n, ret, ret_membership);
}

WRAP(membership_entry_decode);
int __wrap_membership_entry_decode(const void *data, size_t n, struct membership *ret)
{
    return is_older(this_node()) ? ERR_NOT_FOUND : __real_membership_entry_decode(data, n, ret);
}

/* A response to a request of an earlier process on the same port must not pass for a response to this one's. That shows
 * when it comes from another replica than the one that was asked. */
WRAP(log_answer);
int __wrap_log_answer(struct log *l, uint64_t request, const char *from, struct str name, const void *body, size_t n)
{
    struct cluster *c = this_node()->c;
    struct arena a = { 0 };
    struct message m;
    enum message_kind kind;
    if (!message_kind_of(name, &kind) && !__real_message_decode(kind, body, n, &a, &m) && m.replica) {
        for (const struct sim_node *sender = c->nodes; sender < c->nodes + c->n; sender++)
            if (sender->replica == m.replica && !sender->copied && !strstr(from, sender->ip))
                checker_fail(&c->check, "a response of node %u is taken for one of %s", sender->id, from);
    }
    arena_release(&a);
    return __real_log_answer(l, request, from, name, body, n);
}

/* TCP loses messages only with their connection, but Paxos must survive any loss and any duplicate. */
WRAP(lp_send);
int __wrap_lp_send(struct lp_process *from, const struct upid *to, const char *name, const void *body, size_t n)
{
    enum message_kind kind = MESSAGE_KINDS;
    if (message_kind_of(str_c(name), &kind) == 0 || strcmp(name, REPORT_MESSAGE) == 0) {
        struct cluster *c = this_node()->c;
        bool learned = kind == MESSAGE_LEARNED || kind == MESSAGE_CHOSEN;
        if (world_chance(&c->w, c->faults.lose + (learned ? c->faults.lose_learned : 0))) return 0;
        if (world_chance(&c->w, c->faults.repeat)) (void)__real_lp_send(from, to, name, body, n);
    }
    return __real_lp_send(from, to, name, body, n);
}
