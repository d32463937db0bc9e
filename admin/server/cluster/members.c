#include "admin/server/cluster/members.h"

#include "core/base/buf.h"
#include "core/base/logline.h"

#include <stdlib.h>

void members_release(struct members *m)
{
    free(m->v);
    *m = (struct members){ 0 };
}

struct member *members_find(const struct members *m, const struct upid *pid)
{
    for (unsigned i = 0; i < m->n; i++)
        if (upid_eq(&m->v[i].pid, pid)) return &m->v[i];
    return NULL;
}

bool members_add(struct members *m, struct str data, const struct upid *self, const struct members *known,
                 uint64_t now_ms)
{
    struct upid pid;
    data = str_trim(data);
    if (upid_parse(data, &pid) || !upid_valid(&pid)) {
        logline(LOG_WARN, "log-member-malformed", "data=%s", log_value(data).text);
        return false;
    }
    if (upid_eq(&pid, self) || members_find(m, &pid)) return true;
    if (m->n == MEMBERS_MAX) {
        logline(LOG_WARN, "log-members-too-many", "max=%d", MEMBERS_MAX);
        return false;
    }
    if (!m->v) m->v = xcalloc(MEMBERS_MAX, sizeof(*m->v));
    struct member *added = &m->v[m->n++];
    const struct member *before = members_find(known, &pid);
    if (before) *added = *before;
    added->registered = true;
    if (before) return true;
    added->pid = pid;
    added->silent_ms = now_ms + MEMBERS_SILENCE_MS;
    upid_text(&pid, added->text);
    return true;
}

void members_add_reached(struct members *m, const struct reached_replica *v, unsigned n,
                         const struct quorum_record *group, const struct members *known)
{
    for (const struct reached_replica *r = v; r < v + n && m->n + 2 < 2 * group->size; r++) {
        bool admitted = false;
        for (unsigned i = 0; i < group->n_seen; i++) admitted |= group->seen[i] == r->replica;
        for (unsigned i = 0; i < m->n; i++) admitted &= m->v[i].record.replica != r->replica;
        if (!admitted || members_find(m, &r->pid)) continue;

        if (!m->v) m->v = xcalloc(MEMBERS_MAX, sizeof(*m->v));
        struct member *added = &m->v[m->n++];
        const struct member *before = members_find(known, &r->pid);
        *added = before ? *before : (struct member){ .pid = r->pid };
        added->registered = false;
        upid_text(&r->pid, added->text);
    }
}

bool member_has_announced(const struct member *m)
{
    return m->record.size != 0;
}

uint64_t members_settled_ms(const struct members *m)
{
    uint64_t at = 0;
    for (unsigned i = 0; i < m->n; i++)
        if (!member_has_announced(&m->v[i]) && m->v[i].silent_ms > at) at = m->v[i].silent_ms;
    return at;
}

unsigned members_voters(const struct members *m, uint64_t own, uint64_t v[QUORUM_SEEN_MAX])
{
    unsigned n = 0;
    v[n++] = own;
    for (unsigned i = 0; i < m->n && n < QUORUM_SEEN_MAX; i++)
        if (m->v[i].record.n_seen) v[n++] = m->v[i].record.replica; /* a replica has seen itself once it votes */
    return n;
}

struct quorum_member *members_view(const struct members *m)
{
    struct quorum_member *v = xcalloc(m->n + 1, sizeof(*v));
    for (unsigned i = 0; i < m->n; i++)
        v[i] = (struct quorum_member){ m->v[i].text, member_has_announced(&m->v[i]), m->v[i].record };
    return v;
}
