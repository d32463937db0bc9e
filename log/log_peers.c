#include "core/base/err.h"
#include "log/log_internal.h"
#include "log/wire.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

/* Memory that one decoded message may take. */
#define MESSAGE_BYTES ((size_t)512 << 20)
#define ROLE_SHIFT 60

/* ---- members ---- */

static bool is_listed(const char *pid, const char *const *pids, unsigned n)
{
    for (unsigned i = 0; i < n; i++)
        if (strcmp(pid, pids[i]) == 0) return true;
    return false;
}

/* 0: it is not listed. */
static unsigned member_of(const struct log_peers *p, const char *pid)
{
    for (unsigned i = 1; i < COORDINATOR_MEMBERS_MAX; i++)
        if (p->pids[i] && strcmp(p->pids[i], pid) == 0) return i;
    return 0;
}

static void add(struct log_peers *p, const char *pid)
{
    unsigned i = 1;
    if (member_of(p, pid)) return;
    while (p->pids[i]) i++;
    assert(i < COORDINATOR_MEMBERS_MAX);
    p->pids[i] = xstrdup(pid);
    p->acknowledged[i] = 0;
    p->n++;
}

static void remove_unlisted(struct log_peers *p, const char *const *pids, unsigned n)
{
    for (unsigned i = 1; i < COORDINATOR_MEMBERS_MAX; i++) {
        if (!p->pids[i] || is_listed(p->pids[i], pids, n)) continue;
        free(p->pids[i]);
        p->pids[i] = NULL;
        p->n--;
    }
}

int log_set_peers(struct log *l, const char *const *pids, unsigned n)
{
    if (n >= COORDINATOR_MEMBERS_MAX) return ERR_TOO_BIG;
    assert(!n || l->c.send);
    remove_unlisted(&l->peers, pids, n);
    for (unsigned i = 0; i < n; i++) add(&l->peers, pids[i]);
    unsigned members = l->peers.n + 1;
    l->peers.are_known = true;
    coordinator_members(&l->writer.coordinator, members);
    recover_members(&l->learner.recover, members);
    catchup_members(&l->learner.catchup, members);
    if (!l->failure) log_learner_start(l);
    log_run(l);
    return 0;
}

bool log_peer(const struct log *l, unsigned i, const char **ret_pid, uint64_t *ret_position)
{
    for (unsigned at = 1; at < COORDINATOR_MEMBERS_MAX; at++) {
        if (!l->peers.pids[at] || i-- > 0) continue;
        *ret_pid = l->peers.pids[at];
        *ret_position = l->peers.acknowledged[at];
        return true;
    }
    return false;
}

void log_peers_release(struct log *l)
{
    for (unsigned i = 0; i < COORDINATOR_MEMBERS_MAX; i++) free(l->peers.pids[i]);
}

/* ---- sending ---- */

void log_set_sender(struct log *l,
                    void (*send)(uint64_t request, const char *to, const char *name, const void *body, size_t n,
                                 void *arg),
                    void *arg)
{
    l->c.send = send;
    l->c.arg = arg;
}

/* To the peers among `members`, a bit each. */
static void send_to_peers(struct log *l, uint64_t members, uint64_t request, const struct message *m)
{
    if (!l->peers.n || !l->c.send) return;
    struct buf body = { 0 };
    struct message stamped = *m;
    stamped.stamp = log_stamp(l);
    for (unsigned i = 1; i < COORDINATOR_MEMBERS_MAX; i++) {
        if (!l->peers.pids[i] || !(members >> i & 1)) continue;
        if (!body.len) message_encode(&stamped, &body);
        l->c.send(request, l->peers.pids[i], message_name(m->kind), body.data, body.len, l->c.arg);
    }
    buf_release(&body);
}

/* If the storage has failed, this replica does not answer: to the roles it is one more peer that is lost. */
static void send_to_own(struct log *l, uint64_t request, const struct message *m)
{
    (void)local_deliver(l->local, m, (struct local_origin){ .request = request });
    log_run_again(l);
}

void log_peers_send(struct log *l, enum log_role role, const struct coordinator_output *out)
{
    if (out->has_learned) {
        send_to_own(l, 0, out->briefly & 1 ? &out->chosen : &out->learned);
        if (!out->for_own) {
            send_to_peers(l, out->briefly, 0, &out->chosen);
            send_to_peers(l, ~out->briefly, 0, &out->learned);
        }
    }
    if (out->has_request) {
        uint64_t request = (uint64_t)role << ROLE_SHIFT | out->request;
        struct message m = out->message;
        m.wants_replica = true;
        if (!(out->skipped & 1)) send_to_own(l, request, &m);
        send_to_peers(l, ~out->skipped, request, &m);
    }
}

void log_ping_peers(struct log *l)
{
    struct message m = { .kind = MESSAGE_RECOVER_REQUEST };
    send_to_peers(l, UINT64_MAX, (uint64_t)LOG_ROLE_PING << ROLE_SHIFT, &m);
}

/* ---- receiving ---- */

static void take_answer(struct log *l, uint64_t request, unsigned member, const struct message *m)
{
    enum log_role role = (enum log_role)(request >> ROLE_SHIFT);
    uint64_t number = request & (((uint64_t)1 << ROLE_SHIFT) - 1);
    if (l->closing || role == LOG_ROLE_PING) return;
    if (m->kind == MESSAGE_WRITE_RESPONSE && m->answer == ANSWER_ACCEPT && m->position > l->peers.acknowledged[member])
        l->peers.acknowledged[member] = m->position;
    if (!membership_counts(log_membership(l), m->replica)) return;
    if (role == LOG_ROLE_WRITER)
        log_writer_answer(l, number, member, m);
    else
        log_learner_answer(l, role, number, member, m);
}

void log_peers_own_answer(const struct local_origin *o, const struct message *answer, void *log)
{
    struct log *l = log;
    struct buf body = { 0 };
    struct message response = *answer;
    if (response.wants_replica) response.replica = (uint32_t)l->record.replica;
    if (!o->peer) {
        take_answer(l, o->request, 0, &response);
        return;
    }
    if (!l->c.send) return;
    response.stamp = log_stamp(l);
    message_encode(&response, &body);
    l->c.send(0, o->peer, message_name(answer->kind), body.data, body.len, l->c.arg);
    buf_release(&body);
}

static int decode(struct str name, const void *body, size_t n, struct arena *a, struct message *ret)
{
    enum message_kind kind;
    int err = message_kind_of(name, &kind);
    return err ? err : message_decode(kind, body, n, a, ret);
}

static bool is_request(enum message_kind k)
{
    return k == MESSAGE_PROMISE_REQUEST || k == MESSAGE_WRITE_REQUEST || k == MESSAGE_LEARNED || k == MESSAGE_CHOSEN ||
           k == MESSAGE_RECOVER_REQUEST;
}

int log_request(struct log *l, const char *from, struct str name, const void *body, size_t n)
{
    struct arena a = { .max_bytes = MESSAGE_BYTES };
    struct message m;
    if (!l->c.send) return ERR_UNSUPPORTED;
    int err = decode(name, body, n, &a, &m);
    if (!err && !is_request(m.kind)) err = ERR_NOT_FOUND;
    if (!err && !log_group_admits(l, from, &m)) err = ERR_FOREIGN;
    if (!err) err = local_deliver(l->local, &m, (struct local_origin){ .peer = xstrdup(from) });
    arena_release(&a);
    if (!err) log_run(l);
    return err;
}

int log_answer(struct log *l, uint64_t request, const char *from, struct str name, const void *body, size_t n)
{
    struct arena a = { .max_bytes = MESSAGE_BYTES };
    struct message m;
    unsigned member = member_of(&l->peers, from);
    int err = member ? decode(name, body, n, &a, &m) : ERR_NOT_FOUND;
    if (!err && is_request(m.kind)) err = ERR_NOT_FOUND;
    if (!err && !log_group_admits(l, from, &m)) err = ERR_FOREIGN;
    if (!err) {
        if (!l->failure) take_answer(l, request, member, &m);
        log_run(l);
    }
    arena_release(&a);
    return err;
}
