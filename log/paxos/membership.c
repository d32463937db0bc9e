#include "log/paxos/membership.h"

#include "core/base/group_features.h"
#include "core/base/rng.h"
#include "log/paxos/message.h"

#include <assert.h>
#include <string.h>

void membership_init(struct membership *m, unsigned quorum, uint32_t changes)
{
    assert(quorum >= 1);
    assert(quorum <= LIMIT_LOG_QUORUM);
    *m = (struct membership){ .open = true, .size = 2 * quorum - 1, .changes = changes, .quorums = 1U << quorum };
}

void membership_found(struct membership *m, const uint32_t *ids, unsigned n)
{
    assert(!m->log);
    membership_begin_epoch(m);
    for (unsigned i = 0; i < n; i++) {
        struct rng hash = { ids[i] };
        m->log += rng_next(&hash);
        membership_fill_place(m, &(struct voter){ .id = ids[i] });
    }
    m->log |= 1;
    assert(membership_is_valid(m));
}

bool membership_is_founded_by(uint64_t log, uint64_t replica)
{
    struct membership m;
    membership_init(&m, 1, 0);
    membership_found(&m, &(uint32_t){ (uint32_t)replica }, 1);
    return m.log == log;
}

bool membership_is_valid(const struct membership *m)
{
    if (m->size < 1 || m->size > MEMBERSHIP_PLACES_MAX || m->n > m->size) return false;
    if (!membership_had_quorum(m, membership_quorum(m))) return false;
    if (!m->log) return m->open && !m->epoch && !m->n;
    if (!m->epoch || m->epoch > LOG_NUMBER_MAX || m->n < membership_quorum(m)) return false;

    for (const struct voter *v = m->voters; v < m->voters + m->n; v++)
        if (!v->id || membership_find(m, v->id) != v || !memchr(v->name, 0, sizeof(v->name))) return false;
    return true;
}

unsigned membership_quorum(const struct membership *m)
{
    return m->size / 2 + 1;
}

bool membership_had_quorum(const struct membership *m, unsigned quorum)
{
    return quorum <= LIMIT_LOG_QUORUM && m->quorums >> quorum & 1;
}

bool membership_has_grown(const struct membership *m)
{
    return membership_had_quorum(m, 1) && membership_quorum(m) > 1;
}

const struct voter *membership_find(const struct membership *m, uint64_t id)
{
    for (const struct voter *v = m->voters; v < m->voters + m->n; v++)
        if (v->id == id) return v;
    return NULL;
}

bool membership_counts(const struct membership *m, uint64_t id)
{
    return m->open || membership_find(m, id);
}

unsigned membership_features(const struct membership *m)
{
    unsigned level = m->open ? GROUP_FEATURES_NONE : GROUP_FEATURES_OWN;
    for (const struct voter *v = m->voters; v < m->voters + m->n; v++)
        if (v->features < level) level = v->features;
    return level;
}

bool membership_supersedes(const struct membership *heard, const struct membership *own)
{
    if (!heard->log || heard->log != own->log) return false;
    if (heard->epoch != own->epoch) return heard->epoch > own->epoch;

    /* Within one epoch, the open membership is the later one. */
    return heard->open && !own->open;
}

bool membership_may_follow(const struct membership *m, const struct membership *next)
{
    if (!membership_is_valid(next) || !next->log || next->open || next->epoch != m->epoch + 1) return false;
    if (m->log && next->log != m->log) return false;

    /* An open membership does not say who votes, only that there are at most 2 quorum - 1 replicas. */
    if (m->open) return membership_quorum(next) == membership_quorum(m);

    unsigned all = m->n;
    for (unsigned i = 0; i < next->n; i++) all += !membership_find(m, next->voters[i].id);
    return membership_quorum(m) + membership_quorum(next) > all;
}

void membership_begin_epoch(struct membership *m)
{
    m->epoch++;
    m->open = false;
}

void membership_fill_place(struct membership *m, const struct voter *v)
{
    assert(m->n < m->size);
    assert(!membership_find(m, v->id));
    m->voters[m->n++] = *v;
}

void membership_vacate_place(struct membership *m, uint32_t id)
{
    const struct voter *v = membership_find(m, id);
    assert(v);
    size_t at = (size_t)(v - m->voters);
    m->n--;
    memmove(&m->voters[at], &m->voters[at + 1], (m->n - at) * sizeof(*v));
}

void membership_resize(struct membership *m, unsigned size)
{
    assert(size >= 1);
    assert(size >= m->n);
    assert(size <= MEMBERSHIP_PLACES_MAX);
    unsigned before = membership_quorum(m);
    m->size = size;
    m->changes += membership_quorum(m) != before;
    m->quorums |= 1U << membership_quorum(m);
}
