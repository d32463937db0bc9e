#include "log/paxos/replica.h"

#include <assert.h>

void replica_init(struct replica *r)
{
    *r = (struct replica){ .status = REPLICA_EMPTY, .unread = UINT64_MAX };
    iset_add(&r->holes, 0, 1);
}

void replica_release(struct replica *r)
{
    iset_release(&r->holes);
    iset_release(&r->unlearned);
    iset_release(&r->damaged);
}

/* Removes all positions below `begin`. */
static bool raise_begin(struct replica *r, uint64_t begin)
{
    if (begin <= r->begin) return false;
    r->begin = begin;
    iset_remove(&r->holes, 0, begin);
    iset_remove(&r->unlearned, 0, begin);
    iset_remove(&r->damaged, 0, begin);
    return true;
}

/* Returns whether that moved `begin`. To the others, a replica that keeps the positions looks like one that has not
 * learned the truncation yet. */
static bool truncate_or_postpone(struct replica *r, const struct action *a)
{
    bool another_waits = r->postponed.type != ACTION_NONE && r->postponed.position != a->position;
    bool is_wanted = r->unread < a->to && replica_next_missing(r, r->unread, a->to - 1) == UINT64_MAX;
    if (another_waits || !is_wanted) return raise_begin(r, a->to);
    r->postponed = *a;
    r->postponed.bytes = NULL;
    return false;
}

bool replica_keep_from(struct replica *r, uint64_t unread, struct message *ret)
{
    r->unread = unread;
    if (r->postponed.type == ACTION_NONE || unread < r->postponed.to) return false;
    *ret = (struct message){ .kind = MESSAGE_LEARNED, .has_action = true, .action = r->postponed };
    r->postponed = (struct action){ 0 };
    return true;
}

/* Enters a record into the sets. Returns whether that moved `begin`. */
static bool note(struct replica *r, const struct action *a)
{
    uint64_t p = a->position;
    if (p > r->end) {
        iset_add(&r->holes, r->end + 1, p);
        r->end = p;
    }
    if (p >= r->begin) {
        iset_remove(&r->holes, p, p + 1);
        iset_remove(&r->damaged, p, p + 1);
        if (a->learned)
            iset_remove(&r->unlearned, p, p + 1);
        else
            iset_add(&r->unlearned, p, p + 1);
    }
    if (!a->learned) return false;
    if (a->type == ACTION_TRUNCATE) return truncate_or_postpone(r, a);
    return a->type == ACTION_NOP && a->tombstone && raise_begin(r, p + 1);
}

void replica_restore_metadata(struct replica *r, enum replica_status status, uint64_t promised)
{
    r->status = status;
    r->promised = promised;
}

void replica_restore_action(struct replica *r, const struct action *a)
{
    note(r, a);
}

bool replica_missing(const struct replica *r, uint64_t position)
{
    if (position < r->begin) return false;
    return position > r->end || iset_has(&r->holes, position) || iset_has(&r->unlearned, position);
}

uint64_t replica_next_missing(const struct replica *r, uint64_t from, uint64_t to)
{
    if (from < r->begin) from = r->begin;
    uint64_t hole = iset_next(&r->holes, from), unlearned = iset_next(&r->unlearned, from);
    uint64_t beyond = from > r->end ? from : r->end + 1;
    uint64_t next = hole < unlearned ? hole : unlearned;
    if (beyond < next) next = beyond;
    return next <= to ? next : UINT64_MAX;
}

bool replica_has_record(const struct replica *r, uint64_t position)
{
    return position >= r->begin && position <= r->end && !iset_has(&r->holes, position) &&
           !iset_has(&r->damaged, position);
}

bool replica_damage(struct replica *r, uint64_t position)
{
    if (!replica_has_record(r, position)) return false;
    iset_add(&r->unlearned, position, position + 1);
    iset_add(&r->damaged, position, position + 1);
    return true;
}

void replica_restore_damaged(struct replica *r, uint64_t position)
{
    note(r, &(struct action){ .position = position });
    (void)replica_damage(r, position);
}

/* To say that nothing was accepted at a corrupt position could undo a chosen value; silence is always safe. The same
 * holds for the holes below it: the corrupt record may be the truncation that removed them. An
 * IGNORED response would not do: it is quick, and can end the round before the one intact copy arrives. */
static bool abstains(const struct replica *r, uint64_t position)
{
    if (iset_next(&r->damaged, position) == UINT64_MAX) return false;
    return iset_has(&r->damaged, position) || iset_has(&r->holes, position);
}

bool replica_reads(const struct replica *r, const struct message *request, uint64_t *ret_position)
{
    bool explicit_promise = request->kind == MESSAGE_PROMISE_REQUEST && request->has_position;
    if (!explicit_promise && request->kind != MESSAGE_WRITE_REQUEST) return false;
    if (r->status != REPLICA_VOTING || !replica_has_record(r, request->position)) return false;
    *ret_position = request->position;
    return true;
}

static void store(struct replica *r, const struct action *a, struct replica_output *out)
{
    assert(!a->learned || a->type != ACTION_NONE);
    assert(a->type != ACTION_TRUNCATE || a->to <= a->position);
    out->store_action = true;
    out->action = *a;
    out->purge = note(r, a);
}

/* ---- promises ---- */

static void answer(struct replica_output *out, enum answer a, uint64_t proposal)
{
    out->has_reply = true;
    out->reply.answer = a;
    out->reply.proposal = proposal;
}

static void implicit_promise(struct replica *r, uint64_t proposal, bool renews, struct replica_output *out)
{
    /* A number is promised once, so that one candidate at most wins it. Only that winner renews it. */
    if (proposal < r->promised || (proposal == r->promised && !renews)) {
        answer(out, ANSWER_REJECT, r->promised);
        return;
    }
    r->promised = proposal;
    out->store_metadata = true;
    answer(out, ANSWER_ACCEPT, proposal);
    out->reply.has_position = true;
    out->reply.position = r->end;
}

/* The answer for a truncated position. */
static void promise_truncated(const struct replica *r, const struct message *q, struct replica_output *out)
{
    answer(out, ANSWER_ACCEPT, q->proposal);
    out->reply.has_action = true;
    out->reply.action = (struct action){ .position = q->position,
                                         .promised = r->promised,
                                         .has_performed = true,
                                         .performed = r->promised,
                                         .has_learned = true,
                                         .learned = true,
                                         .type = ACTION_NOP,
                                         .tombstone = true };
}

static void promise_unwritten(struct replica *r, const struct message *q, struct replica_output *out)
{
    if (q->proposal <= r->promised) {
        answer(out, ANSWER_REJECT, r->promised);
        return;
    }
    store(r, &(struct action){ .position = q->position, .promised = q->proposal }, out);
    answer(out, ANSWER_ACCEPT, q->proposal);
    out->reply.has_position = true;
    out->reply.position = q->position;
}

static void promise_written(struct replica *r, const struct message *q, const struct action *record,
                            struct replica_output *out)
{
    /* A learned value ends the round and never changes, so it needs no promise, and catching up costs this replica no
     * sync. Mesos's proposers get what Mesos's replicas would do. */
    if (!record->learned || !q->wants_replica) {
        if (q->proposal <= record->promised) {
            answer(out, ANSWER_REJECT, record->promised);
            return;
        }
        struct action a = *record;
        a.promised = q->proposal;
        store(r, &a, out);
    }
    answer(out, ANSWER_ACCEPT, q->proposal);
    out->reply.has_action = true;
    out->reply.action = *record;
}

static void on_promise(struct replica *r, const struct message *q, const struct action *record,
                       struct replica_output *out)
{
    out->reply.kind = MESSAGE_PROMISE_RESPONSE;
    if (q->has_position && abstains(r, q->position)) return;
    if (r->status != REPLICA_VOTING)
        answer(out, ANSWER_IGNORED, q->proposal);
    else if (!q->has_position)
        implicit_promise(r, q->proposal, q->renews, out);
    else if (q->position < r->begin)
        promise_truncated(r, q, out);
    else if (!record)
        promise_unwritten(r, q, out);
    else
        promise_written(r, q, record, out);
}

/* ---- writes ---- */

/* A writer sends a write again while it waits for a slow disk. The copy must not cost another sync. */
static bool is_stored_already(const struct message *q, const struct action *record)
{
    if (!q->binding || !record || !record->has_performed || q->action.learned) return false;
    return record->performed == q->proposal && record->promised == q->proposal && action_same_value(record, &q->action);
}

static void accept_write(struct replica *r, const struct message *q, const struct action *record, uint64_t promised,
                         struct replica_output *out)
{
    struct action a = q->action;
    a.position = q->position;
    a.promised = q->binding ? q->proposal : promised;
    a.has_performed = true;
    a.performed = q->proposal;
    a.tombstone = false; /* only learned actions have it */
    if (!is_stored_already(q, record)) store(r, &a, out);
    r->accepted.position = a.position;
    r->accepted.proposal = a.performed;
    r->accepted.type = a.type;
    r->accepted.to = a.to;
    answer(out, ANSWER_ACCEPT, q->proposal);
    out->reply.knows_chosen = q->binding; /* Mesos gets the answers that it knows */
}

/* The lowest proposal that may be written.
 *
 * Mesos's replicas only check promises. One that accepts proposal 3 without having promised it replaces that value when
 * a slow writer's proposal 2 arrives later, although a quorum may have accepted 3, and its writer may have acknowledged
 * it. Binding writes are protected from that; for all others this replica does exactly what Mesos does. */
static uint64_t write_floor(const struct replica *r, const struct message *q, const struct action *record)
{
    if (!record) return r->promised;
    bool forgets = q->binding && record->has_performed && record->performed > record->promised;
    return forgets ? record->performed : record->promised;
}

static void on_write(struct replica *r, const struct message *q, const struct action *record,
                     struct replica_output *out)
{
    out->reply.kind = MESSAGE_WRITE_RESPONSE;
    out->reply.has_position = true;
    out->reply.position = q->position;
    if (r->status != REPLICA_VOTING) {
        answer(out, ANSWER_IGNORED, q->proposal);
        return;
    }
    if (q->position < r->begin || abstains(r, q->position)) return;
    uint64_t promised = write_floor(r, q, record);
    if (q->proposal < promised)
        answer(out, ANSWER_REJECT, promised);
    else if (!record || !record->learned)
        accept_write(r, q, record, promised, out);
}

/* ---- the rest ---- */

static void on_learned(struct replica *r, const struct action *a, struct replica_output *out)
{
    assert(a->learned);
    if (a->position >= r->begin) store(r, a, out);
}

/* If another write came last, the position is learned by catching up. */
static void on_chosen(struct replica *r, const struct message *m, struct replica_output *out)
{
    bool accepted = r->accepted.proposal == m->proposal && r->accepted.position == m->position;
    if (!m->proposal || !accepted || m->position < r->begin || abstains(r, m->position)) return;
    out->store_learned = true;
    out->action = (struct action){ .position = m->position,
                                   .promised = m->proposal,
                                   .has_performed = true,
                                   .performed = m->proposal,
                                   .has_learned = true,
                                   .learned = true,
                                   .type = r->accepted.type,
                                   .to = r->accepted.to };
    out->purge = note(r, &out->action);
}

static void on_recover(const struct replica *r, struct replica_output *out)
{
    out->has_reply = true;
    out->reply.kind = MESSAGE_RECOVER_RESPONSE;
    out->reply.status = r->status;
    out->reply.has_range = r->status == REPLICA_VOTING;
    if (!out->reply.has_range) return;
    /* After a tombstone at the end, `begin` is greater than `end`. A C++ peer would abort on such a range. */
    out->reply.begin = r->begin < r->end ? r->begin : r->end;
    out->reply.end = r->end;
}

void replica_step(struct replica *r, const struct message *request, const struct action *record,
                  struct replica_output *out)
{
    uint64_t position;
    assert(!replica_reads(r, request, &position) || record);
    assert(!record || record->position == request->position);
    *out = (struct replica_output){ .reply.wants_replica = request->wants_replica };
    switch (request->kind) {
    case MESSAGE_PROMISE_REQUEST:
        on_promise(r, request, record, out);
        break;
    case MESSAGE_WRITE_REQUEST:
        on_write(r, request, record, out);
        break;
    case MESSAGE_LEARNED:
        on_learned(r, &request->action, out);
        break;
    case MESSAGE_CHOSEN:
        on_chosen(r, request, out);
        break;
    case MESSAGE_RECOVER_REQUEST:
        on_recover(r, out);
        break;
    default:
        assert(!"a response is not for the replica");
    }
    assert(r->begin <= r->end + 1);
}

void replica_set_metadata(struct replica *r, enum replica_status status, uint64_t promised, struct replica_output *out)
{
    assert(promised >= r->promised);
    *out = (struct replica_output){ .store_metadata = true };
    r->status = status;
    r->promised = promised;
}
