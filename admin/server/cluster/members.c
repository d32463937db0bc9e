#include "admin/server/cluster/members.h"

#include "core/base/logline.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define LABEL_PREFIX "replica-"

const char *member_label(uint64_t process, char out[MEMBER_LABEL_BYTES + 1])
{
    (void)snprintf(out, MEMBER_LABEL_BYTES + 1, LABEL_PREFIX "%016" PRIx64, process);
    return out;
}

uint64_t member_process(struct str label)
{
    char text[MEMBER_LABEL_BYTES + 1] = "";
    if (label.n != MEMBER_LABEL_BYTES || memcmp(label.p, LABEL_PREFIX, strlen(LABEL_PREFIX)) != 0) return 0;
    memcpy(text, label.p, label.n);
    return strtoull(text + strlen(LABEL_PREFIX), NULL, 16);
}

void members_release(struct members *m)
{
    free(m->v);
    *m = (struct members){ 0 };
}

struct member *members_find(const struct members *m, const struct upid *pid)
{
    for (unsigned i = 0; i < m->n; i++)
        if (m->v[i].pid.ip == pid->ip && m->v[i].pid.port == pid->port) return &m->v[i];
    return NULL;
}

/* ---- changes ---- */

struct member *members_add(struct members *m, const struct upid *pid, uint64_t now_ms)
{
    struct member *found = members_find(m, pid);
    if (found) return found;
    if (m->n == MEMBERS_MAX) {
        logline(LOG_WARN, "log-members-too-many", "max=%d", MEMBERS_MAX);
        return NULL;
    }

    if (!m->v) m->v = xcalloc(MEMBERS_MAX, sizeof(*m->v));
    struct member *added = &m->v[m->n++];
    *added = (struct member){ .pid = *pid, .silent_ms = now_ms + MEMBERS_SILENCE_MS };
    upid_text(pid, added->text);
    return added;
}

void members_unregister_all(struct members *m)
{
    for (unsigned i = 0; i < m->n; i++) m->v[i].registered = false;
}

bool members_register(struct members *m, struct str data, uint64_t process, const struct upid *self, uint64_t now_ms)
{
    struct upid pid;
    data = str_trim(data);
    if (upid_parse(data, &pid) || !upid_valid(&pid)) {
        logline(LOG_WARN, "log-member-malformed", "data=%s", log_value(data).text);
        return false;
    }
    if (upid_eq(&pid, self)) return true;
    struct member *member = members_add(m, &pid, now_ms);
    if (!member) return false;

    /* A process that restarts at its address has two znodes for a while. The later one counts. */
    member->registered = true;
    member->process = process;
    return true;
}

/* A replica that has restarted on another port is a member twice. */
static bool is_latest_address(const struct members *m, const struct member *of)
{
    for (const struct member *other = m->v; other < m->v + m->n; other++)
        if (other->record.replica == of->record.replica && other->present_ms > of->present_ms) return false;
    return of->report.stamp.process != 0;
}

/* A voter that has neither a znode nor a connection must find its peers again when a partition ends. */
static bool is_last_address_of_voter(const struct members *m, const struct member *of, const struct membership *voters)
{
    return is_latest_address(m, of) && membership_find(voters, of->record.replica);
}

bool members_update(struct members *m, const struct membership *membership, uint64_t now_ms)
{
    bool changed = false;
    for (unsigned i = m->n; i-- > 0;) {
        struct member *member = &m->v[i];
        if (member_is_older(member) && member->report.stamp.process && now_ms >= member->present_ms) {
            member->report = (struct replica_report){ 0 }; /* its scheduler has been rolled back */
            member->foreign = false;
        }

        bool listed = member->registered || (now_ms < member->present_ms && !member->foreign);
        changed |= listed != member->listed;
        member->listed = listed;
        if (!listed && !is_last_address_of_voter(m, member, membership)) *member = m->v[--m->n];
    }
    return changed;
}

bool member_take_report(struct member *m, const struct replica_report *r, const struct membership *reported,
                        uint64_t now_ms)
{
    const struct replica_report *last = &m->report;
    bool news = now_ms >= m->present_ms || memcmp(&r->stamp, &last->stamp, sizeof(r->stamp)) != 0 ||
                r->self.id != last->self.id || r->participates != last->participates || r->holds_log != last->holds_log;
    if (r->stamp.process != last->stamp.process || !last->participates) m->first_heard_ms = now_ms;
    m->report = *r;
    m->origin = reported->origin;
    m->has_grown = membership_has_grown(reported);
    m->present_ms = now_ms + MEMBERS_PRESENT_MS;
    m->record = (struct quorum_record){ .replica = r->self.id,
                                        .size = membership_quorum(reported),
                                        .changes = reported->changes,
                                        .seen = { r->self.id },
                                        .n_seen = r->holds_log };
    if (r->holds_log && reported->log) quorum_list_voters(&m->record, reported);
    return news;
}

/* ---- questions ---- */

bool member_is_older(const struct member *m)
{
    return m->registered && !m->process;
}

bool member_is_registered_as(const struct member *m, uint64_t process)
{
    return m && m->registered && (m->process == process || m->process == MEMBER_ANY_PROCESS);
}

bool member_has_announced(const struct member *m)
{
    return m->record.size != 0;
}

bool member_has_reported(const struct member *m)
{
    return member_has_announced(m) && (!m->registered || member_is_registered_as(m, m->report.stamp.process));
}

bool member_outranks(const struct replica_report *a, const struct replica_report *b)
{
    if (a->self.id != b->self.id || !a->participates || !b->participates) return false;
    if (a->stamp.log && b->stamp.log && a->stamp.log != b->stamp.log) return false;

    /* Ranks start again when ZooKeeper loses its data. They only break ties. */
    if (a->registered_ms != b->registered_ms) return a->registered_ms > b->registered_ms;
    if (a->rank != b->rank) return a->rank > b->rank;
    return a->stamp.process > b->stamp.process;
}

bool member_is_outranked(const struct members *m, const struct member *of, uint64_t now_ms)
{
    for (const struct member *other = m->v; other < m->v + m->n; other++) {
        if (now_ms >= other->present_ms || !member_outranks(&other->report, &of->report)) continue;

        /* After a restart on another port, the process that has exited is still present for a while. */
        uint64_t heard_ms = other->present_ms - MEMBERS_PRESENT_MS;
        if (heard_ms > of->first_heard_ms + MEMBERS_REPORT_MS) return true;
    }
    return false;
}

uint64_t members_settled_ms(const struct members *m)
{
    uint64_t at = 0;
    for (const struct member *member = m->v; member < m->v + m->n; member++)
        if (member->registered && !member_has_announced(member) && member->silent_ms > at) at = member->silent_ms;
    return at;
}

unsigned members_holders(const struct members *m, uint64_t own, uint64_t v[QUORUM_SEEN_MAX])
{
    unsigned n = 0;
    v[n++] = own;
    for (const struct member *member = m->v; member < m->v + m->n && n < QUORUM_SEEN_MAX; member++)
        if (member->listed && !member->foreign && member->record.n_seen) v[n++] = member->record.replica;
    return n;
}

unsigned members_view(const struct members *m, struct quorum_member v[MEMBERS_MAX])
{
    unsigned n = 0;
    for (const struct member *member = m->v; member < m->v + m->n; member++)
        if (member->registered)
            v[n++] = (struct quorum_member){ .name = member->text,
                                             .heard = member_has_announced(member),
                                             .record = member->record,
                                             .foreign = member->foreign,
                                             .blank = member->report.stamp.process && !member->report.known,
                                             .log = member->report.stamp.log,
                                             .origin = member->origin,
                                             .has_grown = member->has_grown };
    return n;
}

void members_call_roll(const struct members *m, uint64_t now_ms, struct roll_call *r)
{
    assert(r->n == 1);
    for (const struct member *member = m->v; member < m->v + m->n; member++) {
        uint64_t process = member->report.stamp.process;
        r->older += member_is_older(member);
        r->unknown += member->registered && !member_is_older(member) && !process;
        if (member->foreign || !is_latest_address(m, member) || roll_call_find(r, member->report.self.id)) continue;
        r->attendees[r->n++] = (struct attendee){ .report = member->report,
                                                  .present = now_ms < member->present_ms,
                                                  .registered = member_is_registered_as(member, process),
                                                  .age_ms = now_ms + MEMBERS_PRESENT_MS - member->present_ms };
    }
}
