#include "admin/server/cluster/crosscheck.h"
#include "admin/server/cluster/datanode.h"
#include "admin/server/cluster/highwater.h"
#include "admin/server/cluster/peers_internal.h"
#include "core/base/err.h"
#include "core/base/group_features.h"
#include "core/base/logline.h"
#include "log/integrity.h"

#include <assert.h>
#include <stdlib.h>

void peers_fail(struct peers *p, const char *why)
{
    if (p->registration == ENDED) return;
    p->registration = ENDED;
    logline(LOG_ERROR, "log-group-failed", "path=%s why=\"%s\"", p->c.group_path, why);
    if (p->c.on_failed) p->c.on_failed(why, p->c.arg);
}

/* ---- the verdict ---- */

bool peers_may_join_as_new(const struct peers *p, const struct membership *m)
{
    return log_may_join(p->c.log, m) && standing_may_join(&p->group, log_membership(p->c.log), m);
}

/* Whether this replica would change to `m`, if that has another identity than its own membership. */
static bool may_join(const struct peers *p, const struct membership *m)
{
    /* An empty replica does not join a log that an offline change of the quorum size has left behind. */
    if (m->changes < p->group.changes) return false;
    if (peers_may_join_as_new(p, m)) return true;
    return quorum_prefers(&p->group, m, log_membership(p->c.log), log_quorum_record(p->c.log)->replica);
}

const struct membership *peers_latest_membership(const struct peers *p)
{
    const struct membership *own = log_membership(p->c.log), *offered = &p->offered;
    return may_join(p, offered) || membership_supersedes(offered, own) ? offered : own;
}

struct quorum_view peers_view(const struct peers *p, struct quorum_member members[MEMBERS_MAX])
{
    const struct membership *m = peers_latest_membership(p);
    return (struct quorum_view){ .flag = p->c.quorum,
                                 .own = *log_quorum_record(p->c.log),
                                 .znode = p->group,
                                 .members = members,
                                 .n = members_view(&p->members, members),
                                 .membership = m->log ? m : NULL,
                                 .removed = log_is_removed_in(p->c.log, m),
                                 .directory = log_membership(p->c.log)->log ? p->c.directory : NULL,
                                 .group_path = p->c.group_path,
                                 .cluster = p->cluster,
                                 .is_import = log_is_import(p->c.log),
                                 .succession = p->succession,
                                 .was_replaced = log_is_superseded(p->c.log),
                                 .was_rejected = log_is_rejected(p->c.log),
                                 .group_runs = peers_group_runs(p),
                                 .holder_ran_lately = uv_now(p->c.loop) < p->holder_grace_ms };
}

/* Whether a registered scheduler runs one of our releases before the previous one. If so, why gets a sentence. */
static bool has_outdated_member(const struct peers *p, struct buf *why)
{
    for (const struct member *m = p->members.v; m < p->members.v + p->members.n; m++) {
        if (!m->registered || !member_has_reported(m)) continue;
        if (m->report.self.features >= GROUP_FEATURES_PREVIOUS) continue;
        buf_addf(why,
                 "%s runs a release before " PREVIOUS_RELEASE "; upgrade all schedulers to " PREVIOUS_RELEASE
                 " first, or stop them all before you start this version",
                 m->report.self.name[0] ? m->report.self.name : m->text);
        return true;
    }
    return false;
}

static enum quorum_verdict judge(const struct peers *p, struct buf *why)
{
    /* Only a scheduler that is starting stays out, so that an outdated one cannot stop a healthy group. */
    if (p->role == OBSERVER && has_outdated_member(p, why)) return QUORUM_REFUSED;

    struct quorum_member members[MEMBERS_MAX];
    struct quorum_view view = peers_view(p, members);
    return quorum_judge(&view, why);
}

void peers_stop_waiting(struct peers *p, const struct upid *pid)
{
    struct member *m = members_find(&p->members, pid);
    bool is_voter = membership_find(log_membership(p->c.log), log_quorum_record(p->c.log)->replica);
    if (!m || m->silent_ms <= uv_now(p->c.loop) || !(is_voter || (p->group.size && peers_has_place(p)))) return;
    m->silent_ms = uv_now(p->c.loop);
    peers_reconsider(p);
}

/* When everything that can be known of the others is known; UINT64_MAX: ZooKeeper has not responded yet. */
static uint64_t settled_ms(const struct peers *p)
{
    if (p->unread || peers_must_note_record(p)) return UINT64_MAX;
    uint64_t at = members_settled_ms(&p->members);

    /* If ZooKeeper has lost its data, only the reports of peers that are not registered again yet show their log. */
    bool would_found = p->c.zk && p->c.quorum == 1 && !p->group.size && !log_votes(p->c.log);
    if (would_found && at < p->listens_until_ms) return p->listens_until_ms;
    return at;
}

static bool is_settled(const struct peers *p)
{
    return uv_now(p->c.loop) >= settled_ms(p);
}

bool peers_votes(const struct peers *p)
{
    return p->role != OBSERVER && log_votes(p->c.log) && !peers_is_behind_record(p) && p->standing != STANDING_WAITS &&
           membership_counts(log_membership(p->c.log), log_quorum_record(p->c.log)->replica);
}

static void explain_standing(const struct peers *p, struct buf *why)
{
    struct quorum_member members[MEMBERS_MAX];
    struct quorum_view view = peers_view(p, members);
    (void)standing_judge(&view, why);
}

/* The flags and the directory were judged before this replica took part. What others bring later keeps them out. */
static enum quorum_verdict judge_in_closed_group(const struct peers *p, struct buf *why)
{
    struct roll_call roll;
    if (p->standing == STANDING_WAITS) {
        explain_standing(p, why);
        return QUORUM_WAITS;
    }
    if (peers_is_behind_record(p)) {
        quorum_explain_lag(&p->group, why);
        return QUORUM_WAITS;
    }
    if (membership_find(log_membership(p->c.log), log_quorum_record(p->c.log)->replica)) return QUORUM_SAFE;
    if (p->removed_ms) return QUORUM_WAITS;
    peers_call_roll(p, &roll);
    reconfigure_explain_wait(&roll, why);
    return QUORUM_WAITS;
}

static enum quorum_verdict judge_in_open_group(const struct peers *p, struct buf *why)
{
    struct quorum_member members[MEMBERS_MAX];
    struct quorum_view view = peers_view(p, members);

    /* Only founders may stand for election before they hold the log. This one will fetch it, and then has no vote. */
    if (p->was_voter_elsewhere && !log_votes(p->c.log)) return QUORUM_WAITS;

    if (peers_has_place(p)) return quorum_judge(&view, why);
    (void)quorum_can_fetch(&view, why); /* it claims a place when it has the log */
    return QUORUM_WAITS;
}

enum quorum_verdict peers_judge(const struct peers *p, struct buf *why)
{
    struct buf unread = { 0 };
    enum quorum_verdict verdict = QUORUM_WAITS;
    if (!why) why = &unread;
    if (p->role != OBSERVER)
        verdict = log_membership(p->c.log)->open ? judge_in_open_group(p, why) : judge_in_closed_group(p, why);
    else if (is_settled(p) && judge(p, why) == QUORUM_REFUSED)
        verdict = QUORUM_REFUSED;
    buf_release(&unread);
    return verdict;
}

/* ---- registering and taking part ---- */

static void join_group(struct peers *p)
{
    char own[UPID_TEXT_MAX];
    p->registration = JOINING;
    zk_group_join(p->zk_group, str_c(upid_text(messenger_self(p->messenger), own)));
}

static void on_disk_checked(void *arg)
{
    peers_reconsider(arg);
}

/* The mark is read after the registration, a write, so even a lagging ZooKeeper server returns the latest one. */
static bool disk_is_checked(struct peers *p)
{
    struct highwater_config c = { .zk = p->c.zk,
                                  .log = p->c.log,
                                  .group_path = p->c.group_path,
                                  .ignore_stored = !p->group.size,
                                  .has_grown = membership_quorum(peers_latest_membership(p)) > 1,
                                  .on_ready = on_disk_checked,
                                  .arg = p };
    if (!p->highwater) p->highwater = highwater_new(&c);
    return highwater_is_ready(p->highwater);
}

static void look_for_existing_log(struct peers *p)
{
    struct quorum_member members[MEMBERS_MAX];
    struct quorum_view view = peers_view(p, members);
    bool exists = p->was_voter_elsewhere || !quorum_may_initialize(&view);
    log_exists_elsewhere(p->c.log, exists);
    if (p->logged_uninitialized || !log_is_uninitialized(p->c.log)) return;
    p->logged_uninitialized = true;
    logline(LOG_WARN, "log-uninitialized", "reason=\"all replicas are empty%s\"",
            exists ? ", but the log exists: start the replicas that hold it, or create a new log (see docs/log.md)"
                   : "; run `aurora-scheduler log initialize` on each");
}

/* Only a participant stores anything, so that a rejected start leaves the directory as it was. */
static void adopt_offered_membership(struct peers *p)
{
    if (p->role != OBSERVER && peers_latest_membership(p) == &p->offered) log_adopt(p->c.log, &p->offered);
}

static void join_generation(struct peers *p)
{
    if (!p->c.zk || p->unread & UNREAD_RECORD) return;
    struct quorum_member members[MEMBERS_MAX];
    struct quorum_view view = peers_view(p, members);
    log_join_group(p->c.log, quorum_changes_to_join(&view, generation_at(datanode_modified_ms(p->node))));
}

static void participate(struct peers *p)
{
    if (!disk_is_checked(p)) return;
    log_unmark_rejected(p->c.log);
    p->has_held_record = p->group.size != 0;
    p->role = PARTICIPANT;
    p->participates_ms = uv_now(p->c.loop);
    adopt_offered_membership(p);
    messenger_accept_requests(p->messenger);
    peers_announce(p); /* peers send their requests again */
    peers_resend(p);
}

/* Takes the next step of the registration or into the log, if what is known allows it. */
static void advance(struct peers *p)
{
    struct buf why = { 0 };
    bool must_join = p->registration == OBSERVING, must_participate = p->role == OBSERVER;
    if ((!must_join && !must_participate) || !is_settled(p)) return;

    bool admitted = !must_participate && !log_membership(p->c.log)->open;
    if (admitted && peers_is_behind_record(p)) return; /* until a peer's report shows of which log the record is */
    enum quorum_verdict verdict = admitted ? QUORUM_SAFE : judge(p, &why);
    if (verdict == QUORUM_REFUSED && !must_participate)
        peers_fail(p, buf_cstr(&why)); /* the others changed while our session was lost */
    else if (verdict == QUORUM_SAFE && must_join && p->c.zk)
        join_group(p);
    else if (verdict == QUORUM_SAFE && must_participate && p->registration == REGISTERED)
        participate(p);
    buf_release(&why);
}

/* ---- following the membership ---- */

static void note_being_spare(struct peers *p)
{
    struct roll_call roll;
    const struct membership *m = log_membership(p->c.log);
    if (log_is_spare(p->c.log) || log_is_removed_in(p->c.log, m)) return;
    if (membership_counts(m, log_quorum_record(p->c.log)->replica)) return;
    peers_call_roll(p, &roll);
    if (roll_call_count(&roll, m) < m->size) return;
    log_become_spare(p->c.log);
    peers_announce(p);
}

/* Java Aurora does not report whether it holds the log, so only time shows that too few of its replicas do. */
static void warn_of_slow_fetch(struct peers *p)
{
    struct roll_call roll;
    if (p->logged_fetch || log_votes(p->c.log) || !log_membership(p->c.log)->open) return;
    if (uv_now(p->c.loop) < p->participates_ms + MEMBERS_PRESENT_MS) return;
    peers_call_roll(p, &roll);
    if (!roll.older) return;

    p->logged_fetch = true;
    logline(LOG_WARN, "quorum-waits",
            "reason=\"this replica has not fetched the log yet, which takes %u others that hold it and respond; check "
            "that all schedulers run, and show log/recovered\" registered=%u",
            log_quorum_record(p->c.log)->size, peers_members(p) - 1);
}

/* `log new-group` cannot stop the members that are cut off. */
static void leave_if_superseded(struct peers *p)
{
    struct quorum_member members[MEMBERS_MAX];
    struct quorum_view view = peers_view(p, members);
    struct buf why = { 0 };
    if (quorum_is_superseded(&view, &why))
        peers_fail(p, buf_cstr(&why));
    else if (log_is_writer(p->c.log) && peers_is_behind_record(p))
        peers_fail(p, "the group's record is of a later membership or log, so this scheduler has been replaced");
    else if (log_is_writer(p->c.log) && standing_judge(&view, &why) == STANDING_WAITS)
        peers_fail(p, buf_cstr(&why)); /* a leader steps down by exiting */
    buf_release(&why);
}

static void leave_if_removed(struct peers *p)
{
    struct buf why = { 0 };
    const struct membership *m = log_membership(p->c.log);
    if (!log_is_removed_in(p->c.log, m)) return;
    if (!p->removed_ms) p->removed_ms = uv_now(p->c.loop);
    if (uv_now(p->c.loop) < p->removed_ms + PEERS_REMOVED_MS) return;
    quorum_explain_removal(m, &why);
    peers_fail(p, buf_cstr(&why));
    buf_release(&why);
}

static void publish_membership(struct peers *p)
{
    const struct membership *m = log_membership(p->c.log);
    unsigned quorum = membership_quorum(m);
    if (quorum != p->c.quorum && quorum != p->warned_quorum)
        logline(LOG_WARN, "quorum-flag-outdated", "flag=%u quorum=%u action=\"set -native_log_quorum_size=%u\"",
                p->c.quorum, quorum, quorum);
    p->warned_quorum = quorum;

    if (!p->c.stats) return;
    stat_set(p->epoch, (int64_t)m->epoch);
    stat_set(p->voters, m->n);
    stat_set(p->flag_outdated, quorum != p->c.quorum);
    stat_set(p->vacancies, m->open ? 0 : m->size - m->n);
}

static void on_timer(uv_timer_t *t)
{
    struct peers *p = t->data;
    if (p->registration != ENDED) peers_report_if_due(p);
    peers_reconsider(p);
}

static void set_timer(struct peers *p)
{
    uint64_t now = uv_now(p->c.loop), at = p->report_ms;
    uint64_t others[] = { settled_ms(p), p->removed_ms ? p->removed_ms + PEERS_REMOVED_MS : 0 };
    for (unsigned i = 0; i < 2; i++)
        if (others[i] > now && others[i] < at) at = others[i];
    uv_timer_start(&p->timer, on_timer, at > now ? at - now : 0, 0);
}

void peers_reconsider_soon(struct peers *p)
{
    uv_timer_start(&p->timer, on_timer, 0, 0);
}

void peers_reconsider(struct peers *p)
{
    if (p->registration == ENDED) return;
    join_generation(p);
    peers_mark_foreign(p);
    peers_update_standing(p);
    look_for_existing_log(p);
    advance(p);
    adopt_offered_membership(p);
    if (p->role != OBSERVER) leave_if_superseded(p);
    if (p->registration == ENDED) return;

    if (p->role != OBSERVER) {
        publish_membership(p);
        note_being_spare(p);
        warn_of_slow_fetch(p);
        peers_update_record(p);
        leave_if_removed(p);
    }
    if (p->registration == ENDED) return;
    set_timer(p);
    if (p->c.on_changed) p->c.on_changed(p->c.arg);
}

/* ---- beginning and end ---- */

static void on_part_failed(const char *why, void *arg)
{
    peers_fail(arg, why);
}

/* Follows the members; join_group() registers. */
static int watch_group(struct peers *p)
{
    char label[MEMBER_LABEL_BYTES + 1];
    struct zk_group_config c = { .session = p->c.zk,
                                 .path = p->c.group_path,
                                 .join_label = member_label(log_stamp(p->c.log).process, label),
                                 .on_members = peers_on_members,
                                 .on_failed = on_part_failed,
                                 .arg = p };
    p->registration = OBSERVING;
    p->unread = UNREAD_RECORD | UNREAD_MEMBERS;
    if (!p->succession_denied) p->unread |= UNREAD_SUCCESSION;
    return zk_group_new(&c, &p->zk_group);
}

/* The registration ended with the session, and others may have taken our place: all is judged again. */
static void on_session(enum zk_event ev, void *arg)
{
    struct peers *p = arg;
    if (ev != ZK_LOST || p->registration == ENDED) return;
    zk_group_free(p->zk_group);
    int err = watch_group(p);
    assert(!err);
}

static int open_group(struct peers *p)
{
    struct datanode_config c = {
        .session = p->c.zk, .path = p->c.group_path, .on_data = peers_on_record, .on_failed = on_part_failed, .arg = p
    };
    struct crosscheck_config check = { .loop = p->c.loop,
                                       .lp = p->c.lp,
                                       .log = p->c.log,
                                       .members = &p->members,
                                       .stats = p->c.stats,
                                       .on_diverged = on_part_failed,
                                       .arg = p };
    p->crosscheck = crosscheck_new(&check);
    p->listener = zk_listen(p->c.zk, on_session, p);
    int err = watch_group(p);
    if (!err) err = datanode_new(&c, &p->node);
    if (!err) err = peers_open_succession(p);
    return err;
}

static void stats_init(struct peers *p)
{
    if (!p->c.stats) return;
    p->member_count = stats_int(p->c.stats, "log_members");
    p->malformed = stats_int(p->c.stats, "log_members_malformed");
    p->epoch = stats_int(p->c.stats, "log_membership_epoch");
    p->voters = stats_int(p->c.stats, "log_membership_voters");
    p->vacancies = stats_int(p->c.stats, "log_membership_vacancies");
    p->flag_outdated = stats_int(p->c.stats, "log_quorum_flag_outdated");
}

static void on_timer_closed(uv_handle_t *h)
{
    struct peers *p = h->data;
    void (*cb)(void *arg) = p->close_cb;
    void *cb_arg = p->close_arg;
    members_release(&p->members);
    free((void *)p->c.group_path);
    free((void *)p->c.directory);
    free(p);
    if (cb) cb(cb_arg);
}

void peers_close(struct peers *p, void (*cb)(void *arg), void *arg)
{
    if (p->role != OBSERVER || is_settled(p)) peers_mark_directory(p);
    p->registration = ENDED;
    p->close_cb = cb;
    p->close_arg = arg;
    log_set_group_hooks(p->c.log, (struct log_group_hooks){ 0 });
    crosscheck_free(p->crosscheck);
    highwater_free(p->highwater);
    datanode_free(p->node);
    datanode_free(p->succession_node);
    zk_group_free(p->zk_group);
    zk_unlisten(p->listener);
    messenger_close(p->messenger);
    uv_close((uv_handle_t *)&p->timer, on_timer_closed);
}

int peers_new(const struct peers_config *c, struct peers **ret)
{
    assert(!c->zk || c->group_path);
    if (c->quorum < 1 || c->quorum > LIMIT_LOG_QUORUM) return ERR_INVALID;
    struct peers *p = xcalloc(1, sizeof(*p));
    p->c = *c;
    int err = peers_open_reports(p);
    if (err) {
        free(p);
        return err;
    }
    p->c.group_path = xstrdup(c->group_path ? c->group_path : "");
    p->c.directory = c->directory ? xstrdup(c->directory) : NULL;
    p->c.host = p->c.cluster = NULL;
    p->listens_until_ms = uv_now(c->loop) + MEMBERS_REPORT_MS * 3 / 2;
    stats_init(p);
    uv_timer_init(c->loop, &p->timer);
    p->timer.data = p;
    if (c->zk) {
        err = open_group(p);
    } else {
        p->role = PARTICIPANT;
        messenger_accept_requests(p->messenger);
    }
    if (err)
        peers_close(p, NULL, NULL);
    else
        *ret = p;
    return err;
}
