#include "log/membership_wire.h"

#include "core/base/err.h"
#include "log/membership.pb-c.h"

#include <assert.h>
#include <endian.h>

/* In Thrift's binary protocol: LogEntry.transaction, then its binary field 30, whose length follows. */
static const uint8_t ENTRY_HEAD[] = { 12, 0, 2, 11, 0, 30 };
/* An empty Transaction.ops, schemaVersion 1, and the ends of both structs. */
static const uint8_t ENTRY_TAIL[] = { 15, 0, 1, 12, 0, 0, 0, 0, 8, 0, 2, 0, 0, 0, 1, 0, 0 };

/* A message with the memory that it points to. */
struct packed_membership {
    Aurora__Log__Membership message;
    Aurora__Log__Voter voters[MEMBERSHIP_PLACES_MAX];
    Aurora__Log__Voter *pointers[MEMBERSHIP_PLACES_MAX];
};

static Aurora__Log__Voter *voter_to_message(const struct voter *v, Aurora__Log__Voter *ret)
{
    aurora__log__voter__init(ret);
    ret->id = v->id;
    ret->features = v->features;
    ret->site = v->site;
    ret->name = (char *)v->name;
    return ret;
}

static Aurora__Log__Membership *membership_to_message(const struct membership *m, struct packed_membership *p)
{
    assert(membership_is_valid(m));
    aurora__log__membership__init(&p->message);
    p->message.log = m->log;
    p->message.epoch = m->epoch;
    p->message.open = m->open;
    p->message.size = m->size;
    p->message.changes = m->changes;
    p->message.quorums = m->quorums;
    p->message.has_founded = m->origin.founded != 0;
    p->message.founded = m->origin.founded;
    p->message.has_cluster = m->origin.cluster != 0;
    p->message.cluster = m->origin.cluster;
    p->message.has_parent = m->origin.parent != 0;
    p->message.parent = m->origin.parent;
    p->message.n_voters = m->n;
    p->message.voters = p->pointers;
    for (unsigned i = 0; i < m->n; i++) p->pointers[i] = voter_to_message(&m->voters[i], &p->voters[i]);
    return &p->message;
}

static void append_message(const void *message, struct buf *out)
{
    buf_commit(out, protobuf_c_message_pack(message, buf_reserve(out, protobuf_c_message_get_packed_size(message))));
}

/* Names appear in the process log and in commands for operators, so they are plain words. */
static int voter_from_message(const Aurora__Log__Voter *p, struct voter *ret)
{
    size_t n = strlen(p->name);
    if (!p->id || n >= sizeof(ret->name) || strspn(p->name, VOTER_NAME_CHARACTERS) != n) return ERR_MALFORMED;
    *ret = (struct voter){ .id = p->id, .features = p->features, .site = p->site };
    memcpy(ret->name, p->name, n);
    return 0;
}

static int membership_from_message(const Aurora__Log__Membership *p, struct membership *ret)
{
    struct membership m = {
        .log = p->log, .epoch = p->epoch, .open = p->open, .size = p->size, .changes = p->changes, .quorums = p->quorums
    };
    m.origin = (struct log_origin){ p->founded, p->cluster, p->parent };
    if (p->n_voters > MEMBERSHIP_PLACES_MAX) return ERR_MALFORMED;
    for (; m.n < p->n_voters; m.n++)
        if (voter_from_message(p->voters[m.n], &m.voters[m.n])) return ERR_MALFORMED;
    if (!membership_is_valid(&m)) return ERR_MALFORMED;
    *ret = m;
    return 0;
}

/* ---- in the log ---- */

void membership_entry_encode(const struct membership *m, struct buf *out)
{
    struct packed_membership p;
    const Aurora__Log__Membership *message = membership_to_message(m, &p);
    uint32_t length = htobe32((uint32_t)aurora__log__membership__get_packed_size(message));
    buf_add(out, ENTRY_HEAD, sizeof(ENTRY_HEAD));
    buf_add(out, &length, sizeof(length));
    append_message(message, out);
    buf_add(out, ENTRY_TAIL, sizeof(ENTRY_TAIL));
}

int membership_entry_decode(const void *data, size_t n, struct membership *ret)
{
    const size_t at = sizeof(ENTRY_HEAD) + sizeof(uint32_t);
    if (n < at + sizeof(ENTRY_TAIL) || memcmp(data, ENTRY_HEAD, sizeof(ENTRY_HEAD)) != 0) return ERR_NOT_FOUND;

    Aurora__Log__Membership *p =
        aurora__log__membership__unpack(NULL, n - at - sizeof(ENTRY_TAIL), (const uint8_t *)data + at);
    if (!p) return ERR_MALFORMED;
    int err = p->log && !p->open ? membership_from_message(p, ret) : ERR_MALFORMED;
    aurora__log__membership__free_unpacked(p, NULL);
    return err;
}

/* ---- in a directory ---- */

void membership_stored_encode(const struct membership *m, struct replica_role role, struct buf *out)
{
    struct packed_membership p;
    Aurora__Log__Stored stored = AURORA__LOG__STORED__INIT;
    stored.membership = membership_to_message(m, &p);
    stored.has_voter = role.voter != 0;
    stored.voter = role.voter;
    stored.has_spare = stored.spare = role.spare;
    append_message(&stored, out);
}

int membership_stored_decode(const void *data, size_t n, struct membership *ret, struct replica_role *ret_role)
{
    Aurora__Log__Stored *p = aurora__log__stored__unpack(NULL, n, data);
    if (!p) return ERR_MALFORMED;
    int err = membership_from_message(p->membership, ret);
    if (!err) *ret_role = (struct replica_role){ p->voter, p->spare };
    aurora__log__stored__free_unpacked(p, NULL);
    return err;
}

/* ---- in a report ---- */

void report_encode(const struct replica_report *r, const struct membership *m, struct buf *out)
{
    struct packed_membership p;
    Aurora__Log__Voter self;
    Aurora__Log__Report report = AURORA__LOG__REPORT__INIT;
    report.membership = membership_to_message(m, &p);
    report.process = r->stamp.process;
    report.self = voter_to_message(&r->self, &self);
    report.known = r->known;
    report.participates = r->participates;
    report.holds_log = r->holds_log;
    report.spare = r->spare;
    report.asks = r->asks;
    report.has_rank = report.has_outranked = report.has_probes_disk = true;
    report.has_disk_age_ms = report.has_quorum_flag = report.has_registered_ms = true;
    report.rank = r->rank;
    report.registered_ms = r->registered_ms;
    report.outranked = r->outranked;
    report.probes_disk = r->probes_disk;
    report.disk_age_ms = r->disk_age_ms;
    report.quorum_flag = r->quorum_flag;
    append_message(&report, out);
}

int report_decode(const void *data, size_t n, struct replica_report *ret, struct membership *ret_membership)
{
    Aurora__Log__Report *p = aurora__log__report__unpack(NULL, n, data);
    if (!p) return ERR_MALFORMED;
    struct replica_report r = { .stamp = { p->process, p->membership->log, p->membership->epoch },
                                .known = p->known,
                                .participates = p->participates,
                                .holds_log = p->holds_log,
                                .spare = p->spare,
                                .asks = p->asks,
                                .rank = p->rank,
                                .registered_ms = p->registered_ms,
                                .outranked = p->outranked,
                                .probes_disk = p->probes_disk,
                                .disk_age_ms = p->disk_age_ms,
                                .quorum_flag = p->quorum_flag };
    int err = p->process ? voter_from_message(p->self, &r.self) : ERR_MALFORMED;
    if (!err) err = membership_from_message(p->membership, ret_membership);
    if (!err) *ret = r;
    aurora__log__report__free_unpacked(p, NULL);
    return err;
}
