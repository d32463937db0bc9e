#include "admin/server/cluster/peers_internal.h"
#include "core/base/err.h"
#include "core/base/group_features.h"
#include "core/base/logline.h"
#include "log/integrity.h"

#include <assert.h>
#include <libdeflate.h>
#include <stdio.h>

/* ---- what this replica says ---- */

static struct replica_report own_report(const struct peers *p)
{
    struct replica_report r = { .stamp = log_stamp(p->c.log),
                                .self = p->self,
                                .known = log_durable_known(p->c.log),
                                .participates =
                                    p->role != OBSERVER && !log_is_removed_in(p->c.log, log_membership(p->c.log)),
                                .holds_log = log_votes(p->c.log),
                                .spare = log_is_spare(p->c.log),
                                .disk_age_ms = log_disk_age_ms(p->c.log),
                                .rank = p->rank,
                                .registered_ms = p->registered_ms,
                                .quorum_flag = p->c.quorum };
    r.self.id = (uint32_t)log_quorum_record(p->c.log)->replica;
    return r;
}

enum request { REQUEST_NONE, REQUEST_REPORT, REQUEST_DISK_PROBE };

static void send_report(struct peers *p, const struct upid *to, enum request request)
{
    struct replica_report r = own_report(p);
    r.asks = request != REQUEST_NONE;
    r.probes_disk = request == REQUEST_DISK_PROBE;

    /* Two processes with one id may not reach each other. */
    const struct member *m = members_find(&p->members, to);
    if (m && member_is_outranked(&p->members, m, uv_now(p->c.loop))) r.outranked = m->report.stamp.process;
    messenger_report(p->messenger, to, &r);
}

/* A member may list us before we list it. What it said until then has been ignored, so we ask for it. */
static void greet(struct peers *p, const struct member *m)
{
    if (member_is_older(m)) return;
    send_report(p, &m->pid, member_has_reported(m) ? REQUEST_NONE : REQUEST_REPORT);
}

void peers_announce(struct peers *p)
{
    for (unsigned i = 0; i < p->members.n; i++) greet(p, &p->members.v[i]);
}

void peers_ask_for_reports(struct peers *p, bool probes_disks)
{
    enum request request = probes_disks ? REQUEST_DISK_PROBE : REQUEST_REPORT;
    if (probes_disks) log_probe_disk(p->c.log);
    for (const struct member *m = p->members.v; m < p->members.v + p->members.n; m++)
        if (m->listed && !member_is_older(m)) send_report(p, &m->pid, request);
}

/* ---- the list ---- */

void peers_resend(struct peers *p)
{
    const char *pids[MEMBERS_MAX];
    unsigned n = 0;
    if (p->role == OBSERVER) return;
    for (unsigned i = 0; i < p->members.n; i++)
        if (p->members.v[i].listed) pids[n++] = p->members.v[i].text;
    int err = log_set_peers(p->c.log, pids, n);
    assert(!err);
}

unsigned peers_members(const struct peers *p)
{
    unsigned n = 1;
    for (unsigned i = 0; i < p->members.n; i++) n += p->members.v[i].listed;
    return n;
}

const struct upid *peers_member(const struct peers *p, unsigned i)
{
    const struct member *m = p->members.v;
    assert(i + 1 < peers_members(p));
    while (!m->listed || i-- > 0) m++;
    return &m->pid;
}

/* Returns whether the listed members have changed. */
static bool update_list(struct peers *p)
{
    if (!members_update(&p->members, log_membership(p->c.log), uv_now(p->c.loop))) return false;
    if (p->member_count) stat_set(p->member_count, peers_members(p));
    logline(LOG_INFO, "log-members", "n=%u quorum=%u", peers_members(p), log_quorum_record(p->c.log)->size);
    return true;
}

static void register_member(struct peers *p, struct str data, uint64_t process)
{
    bool added = members_register(&p->members, data, process, messenger_self(p->messenger), uv_now(p->c.loop));
    if (!added && p->malformed) stat_add(p->malformed, 1);
}

static void finish_listing(struct peers *p)
{
    /* Mesos opens new connections to all members at each change. That would lose messages on their way, and a single
     * lost response can cost a write, so only new members get a new connection. */
    for (const struct member *m = p->members.v; m < p->members.v + p->members.n; m++)
        if (m->registered) messenger_connect(p->messenger, &m->pid, !m->listed);
    (void)update_list(p);
    if (p->member_count) stat_set(p->member_count, peers_members(p));
    peers_announce(p);
    peers_resend(p);
    peers_reconsider(p);
}

static void note_own_znode(struct peers *p, const struct zk_member *own)
{
    if (own->joined_ms != p->joined_ms) p->clock_offset_ms = own->joined_ms - (int64_t)uv_now(p->c.loop);
    p->joined_ms = own->joined_ms;
    if (p->rank) return;
    p->rank = (uint32_t)own->number + 1;
    p->registered_ms = own->joined_ms;
}

void peers_on_members(const struct zk_member *m, uint32_t n, void *peers)
{
    struct peers *p = peers;
    bool listed = false;
    members_unregister_all(&p->members);
    for (uint32_t i = 0; i < n; i++) {
        register_member(p, m[i].data, member_process(m[i].label));
        if (m[i].owner != zk_session_id(p->c.zk)) continue;
        listed = true;
        note_own_znode(p, &m[i]);
    }
    p->unread &= ~(unsigned)UNREAD_MEMBERS;
    if (p->registration == JOINING || p->registration == REGISTERED) p->registration = listed ? REGISTERED : JOINING;
    finish_listing(p);
}

int peers_set(struct peers *p, const char *const *pids, unsigned n)
{
    if (n > MEMBERS_MAX) return ERR_TOO_BIG;
    members_unregister_all(&p->members);
    for (unsigned i = 0; i < n; i++) register_member(p, str_c(pids[i]), MEMBER_ANY_PROCESS);
    finish_listing(p);
    return 0;
}

void peers_report_if_due(struct peers *p)
{
    if (uv_now(p->c.loop) < p->report_ms) return;
    p->report_ms = uv_now(p->c.loop) + MEMBERS_REPORT_MS;
    if (update_list(p)) peers_resend(p);
    peers_announce(p);
}

/* ---- what the others say ---- */

bool peers_hears(const struct peers *p, const struct upid *from, struct stamp stamp)
{
    uint64_t own = log_membership(p->c.log)->log;
    if (own && stamp.log) return stamp.log == own;
    return member_is_registered_as(members_find(&p->members, from), stamp.process);
}

static bool is_registered(const char *pid, uint64_t process, void *arg)
{
    struct peers *p = arg;
    struct upid from;
    return upid_parse(str_c(pid), &from) == 0 && member_is_registered_as(members_find(&p->members, &from), process);
}

/* Without ZooKeeper there is no label, so only a report shows it. */
static bool reads_stamps(const struct upid *to, void *arg)
{
    const struct member *m = members_find(&((struct peers *)arg)->members, to);
    return m && !member_is_older(m) && (m->process != MEMBER_ANY_PROCESS || m->report.stamp.process);
}

/* Keeps the membership if it is the best so far. Of two logs, the one whose quorum size changed last is current. */
static bool consider_membership(struct peers *p, const struct membership *m)
{
    const struct membership *best = peers_latest_membership(p);
    bool is_better = best == log_membership(p->c.log) || m->changes > best->changes;

    /* Whether a voter changes to another log depends on the group's record, which may be read later. */
    bool may_join = peers_may_join_as_new(p, m) || membership_find(m, log_quorum_record(p->c.log)->replica);
    bool other_log = m->log != best->log && may_join && is_better && !membership_supersedes(&p->offered, m);
    if (!other_log && !membership_supersedes(m, best)) return false;
    p->offered = *m;
    return true;
}

void peers_mark_foreign(struct peers *p)
{
    uint64_t log = peers_latest_membership(p)->log;
    for (struct member *m = p->members.v; m < p->members.v + p->members.n; m++)
        m->foreign = m->report.stamp.log && m->report.stamp.log != log;
}

/* A stranger is not trusted with more than this: it can keep an empty replica from beginning a log. */
static void hear_stranger(struct peers *p, const struct upid *from, const struct membership *m)
{
    char name[UPID_TEXT_MAX];
    if (p->was_voter_elsewhere || log_votes(p->c.log) || log_membership(p->c.log)->log) return;

    for (const struct voter *v = m->voters; v < m->voters + m->n; v++)
        p->was_voter_elsewhere |= v->site && v->site == p->self.site;
    if (!p->was_voter_elsewhere) return;

    logline(LOG_WARN, "log-exists-elsewhere",
            "peer=%s reason=\"its log has a voter with this host and directory, so this scheduler begins no new log\"",
            upid_text(from, name));
    peers_reconsider(p);
}

static void leave_to_duplicate(struct peers *p, const char *name)
{
    struct buf why = { 0 };
    buf_addf(&why,
             "%s is the same replica as this: one of the directories is a copy of the other; keep that scheduler, "
             "and empty this directory before it is used again",
             name);
    peers_fail(p, buf_cstr(&why));
    buf_release(&why);
}

/* Two processes with one id could each complete a quorum. A scheduler that is still starting is judged by
 * quorum_judge(). */
static void leave_if_outranked(struct peers *p, const struct upid *from, const struct replica_report *r)
{
    char name[UPID_TEXT_MAX];
    struct replica_report own = own_report(p);
    if (member_outranks(r, &own))
        leave_to_duplicate(p, upid_text(from, name));
    else if (r->outranked == own.stamp.process)
        leave_to_duplicate(p, "a scheduler that has started later");
}

static void on_report(const struct upid *from, const struct replica_report *r, const struct membership *m, void *arg)
{
    struct peers *p = arg;
    const struct membership *own = log_membership(p->c.log);
    if (r->stamp.process == log_stamp(p->c.log).process) return;
    if (r->asks || membership_supersedes(own, m)) send_report(p, from, REQUEST_NONE);

    struct member *member = members_find(&p->members, from);
    bool same_log = own->log && m->log == own->log, registered = member_is_registered_as(member, r->stamp.process);
    if (p->registration == ENDED) return;
    if (!same_log && !registered) {
        hear_stranger(p, from, m);
        return;
    }

    leave_if_outranked(p, from, r);
    if (p->registration == ENDED) return;
    if (r->probes_disk && same_log && p->role != OBSERVER) log_probe_disk(p->c.log);
    bool news = consider_membership(p, m);

    /* A scheduler that is still starting may be about to be rejected, so it does not count as a member yet. */
    if (!registered) member = r->participates ? members_add(&p->members, from, uv_now(p->c.loop)) : NULL;
    if (member && member_take_report(member, r, m, uv_now(p->c.loop))) {
        peers_mark_foreign(p);
        (void)update_list(p);
        peers_resend(p); /* it may have dropped the request that the writer waits for */
        news = true;
    }
    if (news) peers_reconsider(p);
}

static void on_response(const struct upid *from, void *arg)
{
    struct peers *p = arg;
    if (p->c.on_response) p->c.on_response(from, p->c.arg);
}

/* The reports leave first, so that peers have the new epoch when its first request arrives. */
static void on_log_changed(void *arg)
{
    struct peers *p = arg;
    peers_announce(p);
    peers_reconsider_soon(p);
}

/* ---- the whole group ---- */

void peers_call_roll(const struct peers *p, struct roll_call *ret)
{
    ret->membership = log_membership(p->c.log);
    ret->attendees[0] =
        (struct attendee){ .report = own_report(p), .present = true, .registered = p->registration == REGISTERED };
    ret->n = 1;
    ret->older = 0;
    ret->unknown = p->unread != 0;
    ret->settle_below = log_settle_below(p->c.log);
    ret->listed = p->group.seen;
    ret->n_listed = p->group.n_seen;
    ret->identity = log_stamp(p->c.log).process;
    ret->now = generation_at((int64_t)uv_now(p->c.loop) + p->clock_offset_ms);
    ret->cluster = p->cluster;
    members_call_roll(&p->members, uv_now(p->c.loop), ret);
}

const struct upid *peers_address_of(const struct peers *p, uint64_t replica)
{
    if (replica == own_report(p).self.id) return messenger_self(p->messenger);

    /* A replica that has moved is known at two addresses for a while. */
    const struct member *latest = NULL;
    for (const struct member *m = p->members.v; m < p->members.v + p->members.n; m++)
        if (m->report.self.id == replica && (!latest || m->present_ms > latest->present_ms)) latest = m;
    return latest ? &latest->pid : NULL;
}

const char *peers_name_of(const struct peers *p, const char *pid)
{
    struct upid parsed;
    const struct member *m = upid_parse(str_c(pid), &parsed) == 0 ? members_find(&p->members, &parsed) : NULL;
    return m ? m->report.self.name : "";
}

unsigned peers_features(const struct peers *p)
{
    const struct membership *membership = log_membership(p->c.log);
    unsigned level = membership_features(membership);

    /* A voter's rollback shows here before an entry can record it. */
    for (const struct member *m = p->members.v; m < p->members.v + p->members.n; m++) {
        bool is_voter = membership_find(membership, m->report.self.id);
        if (member_is_older(m)) return GROUP_FEATURES_NONE;
        if (is_voter && m->report.self.features < level) level = m->report.self.features;
    }
    return level;
}

/* ---- beginning ---- */

static void describe_self(struct peers *p)
{
    struct voter *self = &p->self;
    self->features = GROUP_FEATURES_OWN;
    if (p->c.cluster) {
        uint32_t of_name = libdeflate_crc32(0, p->c.cluster, strlen(p->c.cluster));
        p->cluster = libdeflate_crc32(of_name, p->c.group_path, strlen(p->c.group_path));
    }
    if (!p->c.host) return;

    self->site = (uint64_t)libdeflate_crc32(0, p->c.host, strlen(p->c.host)) << 32 |
                 libdeflate_crc32(0, p->c.directory, strlen(p->c.directory));
    int n =
        snprintf(self->name, sizeof(self->name), strchr(p->c.host, ':') ? "[%s]:%u" : "%s:%u", p->c.host, p->c.port);
    if (strspn(self->name, VOTER_NAME_CHARACTERS) != (size_t)n) self->name[0] = 0; /* it goes by its id */
}

int peers_open_reports(struct peers *p)
{
    struct messenger_config c = { .loop = p->c.loop,
                                  .lp = p->c.lp,
                                  .log = p->c.log,
                                  .stats = p->c.stats,
                                  .on_report = on_report,
                                  .reads_stamps = reads_stamps,
                                  .on_response = on_response,
                                  .arg = p };
    int err = messenger_new(&c, &p->messenger);
    if (err) return err;
    describe_self(p);
    log_set_group_hooks(p->c.log, (struct log_group_hooks){ is_registered, on_log_changed, p });
    return 0;
}
