#include "core/base/err.h"
#include "core/base/logline.h"
#include "log/disk/membership_file.h"
#include "log/log_internal.h"
#include "log/membership_wire.h"

#include <assert.h>
#include <inttypes.h>

/* ---- what is known ---- */

const struct membership *log_membership(const struct log *l)
{
    return &l->group.membership;
}

unsigned log_quorum(const struct log *l)
{
    return membership_quorum(&l->group.membership);
}

struct stamp log_stamp(const struct log *l)
{
    return (struct stamp){ l->group.process, l->group.membership.log, l->group.membership.epoch };
}

bool log_is_removed_in(const struct log *l, const struct membership *m)
{
    return l->group.was_voter && !membership_counts(m, l->record.replica);
}

void log_set_group_hooks(struct log *l, struct log_group_hooks hooks)
{
    l->group.hooks = hooks;
}

static void take_new_id(struct log *l)
{
    struct rng rng = { l->c.seed + l->record.replica };
    l->record.replica = (uint32_t)(rng_next(&rng) >> 32) | 1;
    l->group.was_voter = l->group.spare = l->learner.recover.is_founder = false;
}

/* An old image may be from before this replica became a voter, so its membership cannot tell whether it is one. */
void log_group_distrust_id(struct log *l)
{
    if (!l->group.membership.open) take_new_id(l);
    log_group_update(l);
}

void log_group_update(struct log *l)
{
    struct log_group *g = &l->group;
    const struct membership *m = &g->membership;
    struct quorum_record *r = &l->record;

    /* A replica that recovers may have forgotten votes, and rounds may still count them. So that voter never
     * returns. */
    if (l->replica.status == REPLICA_RECOVERING && !m->open && membership_find(m, r->replica)) take_new_id(l);
    g->was_voter |= membership_find(m, r->replica) != NULL;
    g->spare &= !g->was_voter;
    r->size = membership_quorum(m);
    r->changes = m->changes;
    if (m->log) quorum_list_voters(r, m);
    if (l->replica.status == REPLICA_VOTING)
        (void)quorum_see(r, &r->replica, 1);
    else
        r->n_seen = 0;

    buf_reset(&g->stored);
    struct replica_role role = { g->was_voter ? (uint32_t)r->replica : 0, g->spare };
    if (m->log) membership_stored_encode(m, role, &g->stored);
}

/* A replica without a vote stores the membership with its next change, so that a corrupt directory stays. */
static void store_membership(struct log *l)
{
    if (l->replica.status == REPLICA_VOTING && !l->failure && !l->closing)
        local_store_metadata(l->local);
    else
        local_store_metadata_with_next_change(l->local);
}

bool log_is_spare(const struct log *l)
{
    return l->group.spare;
}

void log_become_spare(struct log *l)
{
    assert(!l->group.was_voter);
    l->group.spare = true;
    log_group_update(l);
    store_membership(l);
    log_run(l);
}

/* ---- adopting ---- */

/* entry: the record that holds the membership, or NULL. */
static void adopt(struct log *l, const struct membership *m, const struct action *entry)
{
    struct log_group *g = &l->group;
    bool new_epoch = m->epoch != g->membership.epoch || m->log != g->membership.log;
    g->membership = *m;
    log_group_update(l);
    if (!l->local) return; /* the log is being opened */

    logline(LOG_INFO, "log-membership", "log=%016" PRIx64 " epoch=%" PRIu64 " voters=%u places=%u open=%s voter=%s",
            m->log, m->epoch, m->n, m->size, m->open ? "true" : "false",
            membership_find(m, l->record.replica) ? "true" : "false");
    store_membership(l);
    if (new_epoch) log_writer_reconfigure(l, entry);
    if (new_epoch) log_learner_reconfigure(l);
    log_run_again(l);
    if (g->hooks.on_changed) g->hooks.on_changed(g->hooks.arg);
}

bool log_may_join(const struct log *l, const struct membership *m)
{
    const struct membership *own = &l->group.membership;
    if (!m->log || m->log == own->log) return false;

    /* A replica joins one log, once. But an empty one may have met a former member before the restored group. */
    if (own->log)
        return l->replica.status == REPLICA_EMPTY && l->replica.end == 0 &&
               (is_generation(m->changes) || is_generation(own->changes));

    if (m->changes < own->changes) return false;
    if (l->group.is_blank) return true;

    /* A directory with entries has no proof that they are of this log, unless the membership names it or nobody. */
    if (membership_find(m, l->record.replica)) return true;
    return m->open && m->changes == own->changes;
}

void log_adopt(struct log *l, const struct membership *m)
{
    assert(membership_supersedes(m, &l->group.membership) || log_may_join(l, m) ||
           membership_find(m, l->record.replica));
    adopt(l, m, NULL);
    log_run(l);
}

void log_group_learn(struct log *l, const struct action *a)
{
    struct membership m;
    const struct membership *own = &l->group.membership;
    if (!a->learned || a->type != ACTION_APPEND || membership_entry_decode(a->bytes, a->n, &m) != 0) return;

    /* After an offline change of the quorum size, the log still has entries of its former identity. */
    bool first = !own->log && m.changes == own->changes && membership_quorum(&m) == membership_quorum(own);
    /* A membership is stored before its entry. So an older release has stored this one, and may have had other voters
     * since. */
    if (first && !l->local) return;
    if (first || membership_supersedes(&m, own)) adopt(l, &m, a);
}

void log_group_found(struct log *l, const struct tally *founders)
{
    struct membership m = l->group.membership;
    if (m.log || founders->has_anonymous) return;
    membership_found(&m, founders->replicas, founders->n);
    m.open = l->group.heard_older;
    adopt(l, &m, NULL);
}

static void open_membership(struct log *l)
{
    struct membership m = l->group.membership;
    l->group.heard_older = true;
    if (m.open) return;
    m.open = true;
    adopt(l, &m, NULL);
}

bool log_is_import(const struct log *l)
{
    return l->group.was_import && !l->group.membership.log && l->replica.promised == LOG_IMPORT_PROPOSAL;
}

bool log_has_voted(const struct log *l)
{
    return l->replica.status == REPLICA_VOTING && (l->replica.end != 0 || l->replica.promised != 0);
}

void log_join_group(struct log *l, uint32_t changes)
{
    if (l->group.membership.log || (log_has_voted(l) && !log_is_import(l))) return;
    l->group.membership.changes = changes;
    log_group_update(l);
}

/* ---- messages ---- */

bool log_group_admits(struct log *l, const char *from, const struct message *m)
{
    const struct log_group *g = &l->group;
    if (m->stamp.process && m->stamp.log != g->membership.log) return false;

    /* Without an identity, only ZooKeeper tells a member from a stranger at a member's former address. */
    if (!m->stamp.log && g->hooks.is_registered && !g->hooks.is_registered(from, m->stamp.process, g->hooks.arg))
        return false;
    if (!m->stamp.process) {
        open_membership(l);
        return true;
    }

    /* A voter acts only on the epoch that it has adopted. Reports bring the side that is behind up to date. */
    bool asks_for_vote = m->kind == MESSAGE_PROMISE_REQUEST || m->kind == MESSAGE_WRITE_REQUEST;
    return !asks_for_vote || m->stamp.epoch == g->membership.epoch;
}

/* ---- opening ---- */

#define SINGLE_ADVICE "a single scheduler starts without that file and the file witness"

/* What the file `membership` says. Zero-initialized: nothing. */
struct stored_membership {
    struct membership membership;
    struct replica_role role;
    enum membership_fit fit;
};

static int read_membership(const char *path, const struct storage_metadata *m, struct stored_membership *ret)
{
    struct buf bytes = { 0 };
    int err = membership_file_read(path, m, &bytes, &ret->fit);
    if (!err && bytes.len && membership_stored_decode(bytes.data, bytes.len, &ret->membership, &ret->role) != 0)
        err = ERR_CORRUPT;
    buf_release(&bytes);
    return err;
}

bool log_has_other_voters(const struct log *l)
{
    struct storage_metadata m = { 0 };
    struct stored_membership stored = { 0 };
    if (l->c.initialize) return l->c.quorum > 1;

    /* The file may be missing or old, and the flag outdated. */
    if (l->storage && storage_metadata(l->storage, &m) && m.quorum > 1) return true;

    (void)read_membership(l->c.path, &m, &stored);
    if (!stored.membership.log) return l->c.quorum > 1;
    return membership_quorum(&stored.membership) > 1 || !membership_find(&stored.membership, stored.role.voter);
}

/* Whether the stored membership still governs this directory. If not, the directory has no identity, like one that an
 * older release has created. It takes the identity of peers that name it, and never opens their membership. */
static bool still_applies(const struct log *l, const struct stored_membership *s, const struct storage_metadata *m)
{
    if (s->fit == MEMBERSHIP_FITS || l->integrity.corrupt) return true;

    /* An offline command has changed the quorum size, or an older release has seen other replicas. */
    if (m->status == REPLICA_VOTING || m->changes > s->membership.changes || l->c.initialize) return false;

    /* A crash has interrupted the replacement of corrupt files. The replica must not take its old id for a new one, nor
     * begin a new log. */
    return m->status == REPLICA_RECOVERING || membership_quorum(&s->membership) > 1;
}

int log_group_restore(struct log *l, struct storage_metadata *m, struct buf *err_text)
{
    struct log_group *g = &l->group;
    struct stored_membership file = { 0 };
    bool corrupt = l->integrity.corrupt;
    int err = read_membership(l->c.path, m, &file);
    if (err && !(corrupt && err == ERR_CORRUPT)) {
        buf_addf(err_text, "log directory %s: its file membership %s; " SINGLE_ADVICE, l->c.path,
                 err == ERR_CORRUPT ? "is corrupt" : "cannot be read");
        return err;
    }
    if (file.fit == MEMBERSHIP_CONTRADICTS && !corrupt) {
        buf_addf(err_text, "log directory %s: " MEMBERSHIP_CONTRADICTION "; " SINGLE_ADVICE, l->c.path);
        return ERR_CORRUPT;
    }

    if (!still_applies(l, &file, m)) file = (struct stored_membership){ 0 };
    if (file.membership.log) {
        g->membership = file.membership;
        m->quorum = membership_quorum(&file.membership);
    } else if (m->status == REPLICA_RECOVERING && m->quorum >= 1 && m->quorum <= LIMIT_LOG_QUORUM) {
        membership_init(&g->membership, m->quorum, m->changes); /* the flag may be outdated */
    } else {
        membership_init(&g->membership, l->c.quorum, m->status == REPLICA_EMPTY ? 0 : m->changes);
    }

    struct rng rng = { ~l->c.seed + 1 };
    g->process = rng_next(&rng) | 1;
    g->was_voter = file.role.voter && file.role.voter == m->id;
    g->spare = file.role.spare;

    /* A scheduler that stores the metadata of a voter lists that replica as seen. */
    g->was_import =
        m->status == REPLICA_VOTING && m->promised == LOG_IMPORT_PROPOSAL && (!m->n_seen || is_generation(m->changes));
    l->record = (struct quorum_record){ .replica = m->id, .n_seen = m->n_seen };
    memcpy(l->record.seen, m->seen, m->n_seen * sizeof(*m->seen));
    if (!m->id) take_new_id(l);
    return 0;
}
