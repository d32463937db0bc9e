#include "log/paxos/quorum.h"

#include "core/base/err.h"
#include "log/paxos/standing.h"
#include "log/paxos/tally.h"

#include <assert.h>
#include <inttypes.h>

/* The most replicas for which a size is safe: any two quorums of them overlap. */
static unsigned cluster(unsigned size)
{
    return 2 * size - 1;
}

static bool is_in(uint64_t replica, const uint64_t *v, unsigned n)
{
    for (unsigned i = 0; i < n; i++)
        if (v[i] == replica) return true;
    return false;
}

/* ---- restores ---- */

/* Applies log/paxos/standing.h. False: this replica must stop. Otherwise *ret is the view without the members and the
 * record of rivals, so that no other rule compares their counts of changes. It borrows `members`. */
static bool set_rivals_aside(const struct quorum_view *v, struct quorum_member members[TALLY_MEMBERS_MAX],
                             struct quorum_view *ret, struct buf *why)
{
    struct buf reason = { 0 };
    enum standing standing = standing_judge(v, &reason);
    bool stops = standing == STANDING_REJECTED || standing == STANDING_REPLACED;
    if (stops) buf_adds(why, buf_cstr(&reason));
    buf_release(&reason);
    if (stops) return false;

    assert(v->n <= TALLY_MEMBERS_MAX);
    *ret = *v;
    if (standing != STANDING_CLEAR) ret->znode = (struct quorum_record){ 0 };
    ret->members = members;
    ret->n = 0;
    for (unsigned i = 0; i < v->n; i++)
        if (!standing_is_outsider(v, &v->members[i])) members[ret->n++] = v->members[i];
    return true;
}

uint32_t quorum_changes_to_join(const struct quorum_view *v, uint32_t unrecorded)
{
    /* All imports of one restore read the same time, so they agree without a message. */
    if (v->is_import && !v->znode.size) return unrecorded;
    if (v->is_import && !quorum_has_seen(&v->znode, v->own.replica)) return v->own.changes;
    if (v->znode.size) return v->znode.changes;

    /* A new replica may fetch the log from imports before any of them has led. */
    uint32_t changes = 0;
    for (const struct quorum_member *m = v->members; m < v->members + v->n; m++)
        if (!m->log && !m->blank && is_generation(m->record.changes) && m->record.changes > changes)
            changes = m->record.changes;
    return changes;
}

/* ---- contradictions ---- */

static bool contradicts(const struct quorum_view *v, const struct quorum_record *r)
{
    return r->size != 0 && r->size != v->flag;
}

static void advise(struct buf *why, unsigned size)
{
    buf_addf(why, "; set -native_log_quorum_size=%u", size);
}

/* Both hold the log, but a's is from before a change of the size, whatever its size is now. */
static bool is_older(const struct quorum_record *a, const struct quorum_record *b)
{
    return a->n_seen && b->n_seen && a->changes < b->changes;
}

static void explain_change(const struct quorum_view *v, struct buf *why)
{
    const struct quorum_record *z = &v->znode;
    if (!quorum_is_related(&v->own, z))
        standing_explain_unordered(THE_RECORD, why);
    else if (z->size == 1 && v->own.size > 1 && !z->replica && z->n_seen && z->seen[0] == v->own.replica)
        buf_adds(why, "`aurora-scheduler log new-group` was interrupted on this directory; run it "
                      "again, unless this is a copy from before it, and set -native_log_quorum_size=1");
    else if (v->znode.changes - v->own.changes == 1 && v->znode.size > v->own.size)
        buf_addf(why,
                 "the quorum size was changed to %u, and this directory has %u; set -native_log_quorum_size=%u, and "
                 "finish the change with `aurora-scheduler log set-quorum` of release 0.10.0",
                 v->znode.size, v->own.size, v->znode.size);
    else
        buf_addf(why,
                 "this directory is from before the quorum size was changed, so its data is outdated; move it away, "
                 "and set -native_log_quorum_size=%u; after `log new-group` keep it, since `log dump` may find lost "
                 "writes in it",
                 v->znode.size);
}

/* Whether nobody has missed a change. */
static bool changes_agree(const struct quorum_view *v, struct buf *why)
{
    if (is_older(&v->own, &v->znode)) {
        explain_change(v, why);
        return false;
    }
    for (unsigned i = 0; i < v->n; i++) {
        const struct quorum_member *m = &v->members[i];
        if (!m->heard || (!is_older(&v->own, &m->record) && !is_older(&m->record, &v->own))) continue;

        /* It is from `log initialize`, and takes the count of the imports when they have registered. */
        if (m->blank && is_generation(v->own.changes)) continue;

        if (!quorum_is_related(&v->own, &m->record)) {
            standing_explain_unordered(m->name, why);
            return false;
        }
        buf_addf(why, "the quorum size was changed %u times here and %u times at %s; move the outdated directory away",
                 v->own.changes, m->record.changes, m->name);
        return false;
    }
    return true;
}

/* Whether all known sizes are the same. */
static bool sizes_agree(const struct quorum_view *v, struct buf *why)
{
    if (v->flag < 1 || v->flag > LIMIT_LOG_QUORUM) {
        buf_addf(why, "-native_log_quorum_size=%u is not between 1 and %d", v->flag, LIMIT_LOG_QUORUM);
        return false;
    }
    if (contradicts(v, &v->own)) {
        buf_addf(why, "this log was created with quorum size %u, not %u", v->own.size, v->flag);
        advise(why, v->own.size);
        return false;
    }
    if (contradicts(v, &v->znode)) {
        buf_addf(why, "the log's group in ZooKeeper has quorum size %u, not %u", v->znode.size, v->flag);
        advise(why, v->znode.size);
        return false;
    }
    for (unsigned i = 0; i < v->n; i++) {
        const struct quorum_member *m = &v->members[i];
        if (!m->heard || !contradicts(v, &m->record)) continue;
        buf_addf(why, "%s has quorum size %u, not %u", m->name, m->record.size, v->flag);
        advise(why, m->record.size);
        return false;
    }
    return true;
}

/* ---- the number of members ---- */

/* The replicas that have announced a record, including the own; one that is listed twice counts once. */
static unsigned count_heard(const struct quorum_view *v)
{
    unsigned n = 1;
    for (unsigned i = 0; i < v->n; i++) {
        bool again = false;
        for (unsigned k = 0; k < i && !again; k++)
            again = v->members[k].heard && v->members[k].record.replica == v->members[i].record.replica;
        n += v->members[i].heard && !again;
    }
    return n;
}

unsigned quorum_count_silent(const struct quorum_view *v)
{
    unsigned n = 0;
    for (unsigned i = 0; i < v->n; i++) n += !v->members[i].heard;
    return n;
}

static void explain_number(const struct quorum_view *v, unsigned heard, unsigned silent, struct buf *why)
{
    unsigned all = heard + silent;
    buf_addf(why, "there are %u replicas, but quorum size %u is safe for at most %u", all, v->flag, cluster(v->flag));
    if (silent)
        buf_addf(
            why,
            " (%u of them are registered but silent; if they have stopped, they disappear when their sessions expire)",
            silent);
    buf_addf(why, "; stop the surplus ones, or set -native_log_quorum_size=%u on all (see docs/log.md)", all / 2 + 1);
}

/* ---- which replica this is ---- */

static bool is_unique(const struct quorum_view *v, struct buf *why)
{
    for (unsigned i = 0; i < v->n; i++) {
        const struct quorum_member *m = &v->members[i];
        if (!m->heard || m->record.replica != v->own.replica) continue;
        buf_addf(why,
                 "%s is the same replica as this: one of the directories is a copy of the other; move this one away",
                 m->name);
        return false;
    }
    return true;
}

static bool is_current(const struct quorum_view *v, struct buf *why)
{
    const struct quorum_record *z = &v->znode;
    bool holds_log = v->own.n_seen > 0;
    if (!z->size || !holds_log || is_in(v->own.replica, z->seen, z->n_seen)) return true;

    /* The record alone does not prove that a better copy still exists. */
    for (const struct quorum_member *m = v->members; m < v->members + v->n; m++) {
        if (!m->heard || !m->record.n_seen || !quorum_has_seen(z, m->record.replica)) continue;
        buf_adds(why,
                 "this replica was replaced while it was down, or was initialised separately, so its log is unusable; "
                 "move its directory away and start it again");
        return false;
    }
    buf_addf(why,
             "this replica was replaced while it was down, or was initialised separately: the znode %s has the record "
             "of another log; keep this directory until a scheduler of that log runs",
             v->group_path);
    standing_advise_deleting_record(v, why);
    return false;
}

/* ---- verdicts ---- */

void quorum_explain_directory(const char *path, unsigned stored, unsigned flag, struct buf *why)
{
    buf_addf(why,
             "log directory %s belongs to a log with quorum size %u, but -native_log_quorum_size is %u: all schedulers "
             "must use the same size, or acknowledged changes can be lost; set it to %u, or change the size on purpose "
             "with `aurora_admin replica add` or `remove` (docs/log.md)",
             path, stored, flag, stored);
}

void quorum_explain_removal(const struct membership *m, struct buf *why)
{
    buf_addf(why,
             "this replica was removed from the group, or replaced while it was down (epoch %" PRIu64
             "); to join again, move its directory away and start it again",
             m->epoch);
}

static bool lists_voters(const struct quorum_record *znode, const struct membership *m)
{
    if (m->open || znode->changes != m->changes || znode->n_seen != m->n) return false;
    for (unsigned i = 0; i < m->n; i++)
        if (!quorum_has_seen(znode, m->voters[i].id)) return false;
    return true;
}

bool quorum_prefers(const struct quorum_record *znode, const struct membership *other, const struct membership *own,
                    uint64_t replica)
{
    if (!own->log || other->log == own->log || other->changes != own->changes) return false;
    return membership_find(other, replica) && lists_voters(znode, other) && !lists_voters(znode, own);
}

/* A log of one voter beside one that has been resized more often: an empty replica has begun it under a flag from
 * before the group grew. */
static bool is_second_log(uint64_t log, const struct quorum_record *r, const struct quorum_record *other)
{
    if (r->size != 1 || other->size == 1 || !is_older(r, other)) return false;

    /* A restored log has a single voter on purpose. */
    return !is_generation(r->changes) && membership_is_founded_by(log, r->replica);
}

/* Whether this replica may start beside a member of another log. If not, the log that was there first stays. */
static bool prevails_over(const struct quorum_view *v, const struct quorum_member *m)
{
    if (is_second_log(m->log, &m->record, &v->own)) return true;
    if (!quorum_has_seen(&v->znode, v->own.replica)) return false;
    if (!quorum_has_seen(&v->znode, m->record.replica)) return true;

    /* It is one of our voters, and changes to this log (quorum_prefers()). */
    return v->membership && lists_voters(&v->znode, v->membership);
}

static bool is_only_log(const struct quorum_view *v, struct buf *why)
{
    for (const struct quorum_member *m = v->members; m < v->members + v->n; m++) {
        if (!m->foreign || !v->own.n_seen || prevails_over(v, m)) continue;
        standing_explain_unordered(m->name, why);
        return false;
    }
    return true;
}

void quorum_explain_lag(const struct quorum_record *znode, struct buf *why)
{
    buf_addf(why,
             "the group's record says that the quorum size was changed to %u, or that a backup was restored, and no "
             "replica that knows of that is "
             "running; start one, or see docs/reference/replicas.md#two-logs",
             znode->size);
}

/* The group's record can be old or missing, but it is ahead of the membership only if the size has changed since. */
static enum quorum_verdict judge_missed_change(const struct quorum_view *v, struct buf *why)
{
    /* An offline change names no leader, or raises the size without adding a voter. */
    bool offline = v->znode.size > v->own.size;
    for (unsigned i = 0; i < v->znode.n_seen; i++) offline &= membership_find(v->membership, v->znode.seen[i]) != NULL;
    offline |= v->znode.replica == 0;
    for (unsigned i = 0; i < v->n; i++) offline |= v->members[i].foreign && is_older(&v->own, &v->members[i].record);
    if (offline) {
        explain_change(v, why);
        return QUORUM_REFUSED;
    }
    quorum_explain_lag(&v->znode, why);
    return QUORUM_WAITS;
}

static void explain_later_log(const struct quorum_member *m, struct buf *why)
{
    buf_addf(why,
             "%s holds a later log than this directory, so its data is outdated; move it away, and set "
             "-native_log_quorum_size=%u; keep it, since `log dump` may find lost writes in it",
             m->name, m->record.size);
}

static bool holds_second_log(const struct quorum_view *v, struct buf *why)
{
    for (const struct quorum_member *m = v->members; m < v->members + v->n; m++) {
        if (!m->foreign || !v->membership || !is_second_log(v->membership->log, &v->own, &m->record)) continue;
        if (!standing_outweighs_single(v, m)) continue;
        explain_later_log(m, why);
        return true;
    }
    return false;
}

static bool has_missed_offline_change(const struct quorum_view *v, struct buf *why)
{
    if (v->znode.changes <= v->own.changes) return false;

    /* Only an offline command writes a record without a leader. */
    if (v->znode.replica == 0) {
        explain_change(v, why);
        return true;
    }

    /* A follower is behind the record for a moment after each resize, so that alone proves nothing. */
    for (const struct quorum_member *m = v->members; m < v->members + v->n; m++) {
        if (!m->foreign || !is_older(&v->own, &m->record)) continue;
        if (quorum_is_related(&v->own, &m->record))
            explain_later_log(m, why);
        else
            standing_explain_unordered(m->name, why);
        return true;
    }
    return false;
}

bool quorum_is_superseded(const struct quorum_view *v, struct buf *why)
{
    struct quorum_member members[TALLY_MEMBERS_MAX];
    struct quorum_view own_log;
    if (!set_rivals_aside(v, members, &own_log, why)) return true;
    return holds_second_log(v, why) || has_missed_offline_change(&own_log, why);
}

static enum quorum_verdict judge_closed(const struct quorum_view *v, struct buf *why)
{
    unsigned quorum = membership_quorum(v->membership), flag = v->flag;
    if (v->znode.changes > v->membership->changes) return judge_missed_change(v, why);
    if (v->removed) {
        quorum_explain_removal(v->membership, why);
        return QUORUM_REFUSED;
    }

    if (flag != quorum && v->directory) {
        quorum_explain_directory(v->directory, quorum, flag, why);
        return QUORUM_REFUSED;
    }
    if (flag != quorum) {
        buf_addf(why, "the log's group in ZooKeeper has quorum size %u, not %u", quorum, flag);
        advise(why, quorum);
        if (flag > quorum) buf_adds(why, ", and grow the group with `aurora_admin replica add`");
        return QUORUM_REFUSED;
    }
    return is_unique(v, why) && is_only_log(v, why) ? QUORUM_SAFE : QUORUM_REFUSED;
}

static enum quorum_verdict judge_open(const struct quorum_view *v, struct buf *why)
{
    if (!changes_agree(v, why) || !sizes_agree(v, why)) return QUORUM_REFUSED;
    if (!is_unique(v, why) || !is_current(v, why) || !is_only_log(v, why)) return QUORUM_REFUSED;
    unsigned heard = count_heard(v), silent = quorum_count_silent(v);
    if (heard + silent <= cluster(v->flag)) return QUORUM_SAFE;
    explain_number(v, heard, silent, why);
    return heard > cluster(v->flag) ? QUORUM_REFUSED : QUORUM_WAITS;
}

enum quorum_verdict quorum_judge(const struct quorum_view *v, struct buf *why)
{
    const struct membership *m = v->membership;
    struct quorum_view current = *v;
    if (m) {
        /* The flag may still have the size from before a change. */
        if (membership_had_quorum(m, v->flag)) current.flag = membership_quorum(m);
        current.own.size = membership_quorum(m);
        current.own.changes = m->changes;
    }

    struct quorum_member members[TALLY_MEMBERS_MAX];
    struct quorum_view own_log;
    if (!set_rivals_aside(&current, members, &own_log, why)) return QUORUM_REFUSED;
    if (holds_second_log(&current, why) || standing_rival_is_first(&current, why)) return QUORUM_REFUSED;

    if (!m || m->open) return judge_open(&own_log, why);
    return judge_closed(&own_log, why);
}

bool quorum_may_initialize(const struct quorum_view *v)
{
    bool exists = v->znode.n_seen > 0 || v->membership;
    for (unsigned i = 0; i < v->n; i++) exists = exists || (v->members[i].heard && v->members[i].record.n_seen > 0);
    return !exists;
}

/* ---- replicas seen ---- */

bool quorum_has_seen(const struct quorum_record *r, uint64_t replica)
{
    return is_in(replica, r->seen, r->n_seen);
}

bool quorum_is_related(const struct quorum_record *own, const struct quorum_record *other)
{
    for (unsigned i = 0; i < own->n_seen; i++)
        if (quorum_has_seen(other, own->seen[i])) return true;
    return quorum_has_seen(other, own->replica);
}

bool quorum_record_eq(const struct quorum_record *a, const struct quorum_record *b)
{
    if (a->replica != b->replica || a->size != b->size || a->changes != b->changes) return false;
    if (a->n_seen != b->n_seen) return false;
    for (unsigned i = 0; i < a->n_seen; i++)
        if (a->seen[i] != b->seen[i]) return false;
    return true;
}

bool quorum_see(struct quorum_record *r, const uint64_t *replicas, unsigned n)
{
    uint64_t next[QUORUM_SEEN_MAX];
    unsigned max = cluster(r->size), count = 0;
    assert(r->size >= 1);
    assert(r->size <= LIMIT_LOG_QUORUM);
    for (unsigned i = 0; i < n && count < max; i++)
        if (!is_in(replicas[i], next, count)) next[count++] = replicas[i];
    unsigned present = count, known = 0;
    for (unsigned i = 0; i < present; i++) known += is_in(next[i], r->seen, r->n_seen);
    for (unsigned i = 0; i < r->n_seen && count < max; i++)
        if (!is_in(r->seen[i], next, count)) next[count++] = r->seen[i];
    /* If only the order differs, the record is not worth storing. */
    if (known == present && count == r->n_seen) return false;
    memcpy(r->seen, next, count * sizeof(*next));
    r->n_seen = count;
    return true;
}

void quorum_list_voters(struct quorum_record *r, const struct membership *m)
{
    r->size = membership_quorum(m);
    r->changes = m->changes;
    r->n_seen = m->n;
    for (unsigned i = 0; i < m->n; i++) r->seen[i] = m->voters[i].id;
}

/* Whether member i has announced that it holds the log, and is the first to do so for its replica. A replica that has
 * restarted on another port is listed twice until its old session expires. */
static bool is_distinct_holder(const struct quorum_view *v, unsigned i)
{
    const struct quorum_member *m = &v->members[i];
    if (!m->heard || !m->record.n_seen || m->record.replica == v->own.replica) return false;

    for (unsigned k = 0; k < i; k++) {
        const struct quorum_member *earlier = &v->members[k];
        if (earlier->heard && earlier->record.n_seen && earlier->record.replica == m->record.replica) return false;
    }
    return true;
}

void quorum_explain_fetch(unsigned quorum, unsigned holders, struct buf *why)
{
    buf_addf(why,
             "the log exists, but fetching it takes %u replicas that hold it, and %u are here; start the others, or "
             "create a new log (see docs/log.md)",
             quorum, holders);
}

bool quorum_can_fetch(const struct quorum_view *v, struct buf *why)
{
    unsigned holders = v->own.n_seen > 0;
    for (unsigned i = 0; i < v->n; i++) holders += !v->members[i].heard || is_distinct_holder(v, i);
    if (holders >= v->own.size) return true;
    quorum_explain_fetch(v->own.size, holders, why);
    return false;
}

bool quorum_claim(struct quorum_record *z, const uint64_t *voters, unsigned n)
{
    uint64_t v[QUORUM_SEEN_MAX];
    unsigned count = 0;
    assert(n >= 1);
    if (z->replica == 0 && z->n_seen) v[count++] = z->seen[0];
    for (unsigned i = 0; i < n && count < QUORUM_SEEN_MAX; i++) v[count++] = voters[i];
    return quorum_see(z, v, count);
}

/* ---- bytes ---- */

/* A line of text, since people look at znodes. */
void quorum_encode(const struct quorum_record *r, struct buf *out)
{
    assert(r->size >= 1);
    assert(r->size <= LIMIT_LOG_QUORUM);
    buf_addf(out, "quorum=%u changes=%" PRIu32 " replica=%016" PRIx64 " seen=", r->size, r->changes, r->replica);
    for (unsigned i = 0; i < r->n_seen; i++) buf_addf(out, "%s%016" PRIx64, i ? "," : "", r->seen[i]);
}

/* Skips the word at *at. False: it is not there. */
static bool skip(const char **at, const char *word)
{
    size_t n = strlen(word);
    if (strncmp(*at, word, n) != 0) return false;
    *at += n;
    return true;
}

/* Reads a number of 1 to `digits` digits, without sign or space. */
static bool take_number(const char **at, unsigned base, int digits, uint64_t *ret)
{
    static const char set[] = "0123456789abcdef";
    int n = 0;
    for (*ret = 0; n < digits && **at; n++, (*at)++) {
        const char *digit = memchr(set, **at, base);
        if (!digit) break;
        *ret = *ret * base + (uint64_t)(digit - set);
    }
    return n > 0;
}

static bool take_id(const char **at, uint64_t *ret)
{
    const char *start = *at;
    return take_number(at, 16, 16, ret) && *at - start == 16;
}

static bool take_seen(const char **at, struct quorum_record *r)
{
    if (!**at) return true;
    do {
        if (r->n_seen == cluster(r->size) || !take_id(at, &r->seen[r->n_seen])) return false;
        if (is_in(r->seen[r->n_seen], r->seen, r->n_seen)) return false;
        r->n_seen++;
    } while (skip(at, ","));
    return true;
}

int quorum_decode(const void *data, size_t n, struct quorum_record *ret)
{
    char text[64 + 17 * (QUORUM_SEEN_MAX + 1)];
    struct quorum_record r = { 0 };
    const char *at = text;
    uint64_t size, changes;
    if (n >= sizeof(text) || memchr(data, 0, n)) return ERR_MALFORMED;
    memcpy(text, data, n);
    text[n] = 0;
    if (!skip(&at, "quorum=") || !take_number(&at, 10, 2, &size)) return ERR_MALFORMED;
    if (size < 1 || size > LIMIT_LOG_QUORUM) return ERR_MALFORMED;
    r.size = (unsigned)size;
    if (!skip(&at, " changes=") || !take_number(&at, 10, 9, &changes)) return ERR_MALFORMED;
    r.changes = (uint32_t)changes;
    if (!skip(&at, " replica=") || !take_id(&at, &r.replica) || !skip(&at, " seen=")) return ERR_MALFORMED;
    if (!take_seen(&at, &r) || *at) return ERR_MALFORMED;
    *ret = r;
    return 0;
}
