#include "core/base/err.h"
#include "core/base/logline.h"
#include "log/log_internal.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---- turns ---- */

static void on_deadline(uv_timer_t *t)
{
    log_run(t->data);
}

static void set_timer(struct log *l)
{
    uint64_t writer = log_writer_deadline(l), learner = log_learner_deadline(l), now = uv_now(l->c.loop);
    uint64_t at = writer < learner ? writer : learner;
    if (l->scrub.due_ms < at) at = l->scrub.due_ms;
    /* After a failure no role advances, so a deadline that has passed would fire again without end. */
    if (l->closing || l->failure || at == UINT64_MAX)
        uv_timer_stop(&l->timer);
    else
        uv_timer_start(&l->timer, on_deadline, at > now ? at - now : 0, 0);
}

void log_run_again(struct log *l)
{
    if (l->turn != LOG_TURN_NONE) l->turn = LOG_TURN_AGAIN;
}

void log_run(struct log *l)
{
    log_run_again(l);
    if (l->turn != LOG_TURN_NONE) return;
    do {
        l->turn = LOG_TURN_RUNNING;
        local_pump(l->local);
        if (l->closing || l->failure) continue;
        log_learner_advance(l);
        log_writer_advance(l);
        log_scrub_advance(l);
        log_reader_advance(l);
    } while (l->turn == LOG_TURN_AGAIN);
    l->turn = LOG_TURN_NONE;
    set_timer(l);
    log_learner_tell(l);
}

/* ---- the replica's events ---- */

static void on_changed(void *arg)
{
    struct log *l = arg;
    l->learner.news = true;
    log_run_again(l);
}

static void on_record(const struct action *a, void *arg)
{
    log_integrity_record(a, arg);
    log_group_learn(arg, a);
}

static void on_stored(void *arg)
{
    log_learner_stored(arg);
}

static void on_ready(void *arg)
{
    log_run(arg);
}

/* Nothing can be stored any more, so nothing that is under way can succeed. */
static void on_failed(int err, const char *why, void *arg)
{
    struct log *l = arg;
    l->failure = err;
    l->learner.news = true;
    log_set_error(l, why);
    logline(LOG_ERROR, "log-storage-failed", "path=%s error=\"%s\"", l->c.path, why);
    log_learner_stop(l);
    log_writer_fail(l, err);
}

void log_set_error(struct log *l, const char *text)
{
    buf_reset(&l->error);
    buf_adds(&l->error, text);
    (void)buf_cstr(&l->error);
}

const char *log_error(const struct log *l)
{
    return l->error.len ? (const char *)l->error.data : "";
}

int log_failure(const struct log *l)
{
    return l->failure;
}

/* ---- what is known ---- */

uint64_t log_begin(const struct log *l)
{
    return l->replica.begin;
}

uint64_t log_known(const struct log *l, uint64_t from)
{
    if (from > l->replica.end) return from;
    uint64_t missing = replica_next_missing(&l->replica, from, l->replica.end);
    return missing == UINT64_MAX ? l->replica.end + 1 : missing;
}

uint64_t log_heard(const struct log *l)
{
    uint64_t last = l->replica.end;
    if (l->learner.catchup.end > last) last = l->learner.catchup.end;
    if (l->learner.recover.end > last) last = l->learner.recover.end;
    return last == 0 && replica_missing(&l->replica, 0) ? 0 : last + 1;
}

const struct quorum_record *log_quorum_record(const struct log *l)
{
    return &l->record;
}

/* ---- statistics ---- */

void log_timing_init(struct log_timing *t, struct stats *s, const char *what)
{
    char name[64];
    if (!s) return;
    int n = snprintf(name, sizeof(name), "scheduler_log_native_%s", what);
    assert(n > 0);
    t->time = stats_timer(s, name, "nanos");
    t->timeouts = stats_intf(s, "%s_timeouts", name);
    t->failures = stats_intf(s, "%s_failures", name);
}

void log_timing_add(struct log_timing *t, uint64_t started_ns, int err)
{
    if (!t->time) return;
    stat_timer_add(t->time, (int64_t)(uv_hrtime() - started_ns));
    if (err == ERR_TIMEOUT)
        stat_add(t->timeouts, 1);
    else if (err)
        stat_add(t->failures, 1);
}

/* ---- opening ---- */

static void restore_action(const struct action *a, void *arg)
{
    struct log *l = arg;
    replica_restore_action(&l->replica, a);
    on_record(a, l);
}

static int check_quorum(const struct log *l, const struct storage_metadata *m, struct buf *err_text)
{
    const struct log_config *c = &l->c;
    /* The size may have changed while this replica was down, so a member of a group asks its peers first. */
    if (l->group.membership.log && !c->initialize) return 0;
    /* So does one that has lost its membership along with its files. */
    if (m->status == REPLICA_RECOVERING && m->quorum == log_quorum(l) && !c->initialize) return 0;
    /* An EMPTY replica holds nothing yet: a scheduler that was refused may have left it, and got another size since. */
    if (!m->quorum || m->quorum == c->quorum || m->status == REPLICA_EMPTY) return 0;
    if (err_text) quorum_explain_directory(c->path, m->quorum, c->quorum, err_text);
    return ERR_INVALID;
}

/* A directory that has no vote in its group must not become a log of its own by a change of flags. */
static int check_voter(const struct log *l, struct buf *err_text)
{
    if (!l->c.initialize || membership_counts(&l->group.membership, l->record.replica)) return 0;
    if (err_text)
        buf_addf(err_text,
                 "log directory %s is a replica without a vote; start it with the flags of its group, or begin a new "
                 "group with `aurora-scheduler log new-group` (docs/log.md)",
                 l->c.path);
    return ERR_INVALID;
}

/* A new replica's id is durable before any peer learns it. */
static int store_first_metadata(struct log *l, struct buf *err_text)
{
    struct storage_metadata m = { .status = l->replica.status,
                                  .promised = l->replica.promised,
                                  .quorum = l->record.size,
                                  .id = (uint32_t)l->record.replica,
                                  .n_seen = l->record.n_seen,
                                  .changes = l->record.changes };
    memcpy(m.seen, l->record.seen, m.n_seen * sizeof(*m.seen));
    int err = storage_write(l->storage, &(struct storage_batch){ .metadata = &m });
    if (err && err_text) buf_addf(err_text, "log directory %s: %s", l->c.path, storage_error(l->storage));
    return err;
}

static int restore(struct log *l, struct buf *err_text)
{
    struct storage_metadata m = { .status = REPLICA_EMPTY };
    bool stored = storage_metadata(l->storage, &m);
    int err = log_group_restore(l, &m, err_text);
    if (!err) err = check_quorum(l, &m, err_text);
    if (err) return err;
    replica_restore_metadata(&l->replica, m.status, m.promised);
    err = storage_restore(l->storage, restore_action, l, err_text);
    if (err == ERR_CORRUPT && (err = log_scrub_restore_rest(l)) == 0) buf_reset(err_text);
    if (!err) err = check_voter(l, err_text);
    if (err) return err;

    bool initialize = l->c.initialize && m.status == REPLICA_EMPTY && l->replica.end == 0;
    if (initialize) l->replica.status = REPLICA_VOTING;
    l->group.is_blank = !log_has_voted(l);
    log_group_update(l);
    if (l->integrity.corrupt) return 0; /* the files stay until a quorum responds */
    return initialize || !stored || !m.id ? store_first_metadata(l, err_text) : 0;
}

static int open_replica(struct log *l, struct buf *err_text)
{
    struct buf why = { 0 };
    int err = storage_open(l->c.path, l->c.map_bytes, &l->storage, &why);
    if (!err) err = restore(l, &why);
    if (err == ERR_CORRUPT && log_has_other_voters(l)) {
        err = log_integrity_replace(l, &why);
        if (!err) err = restore(l, &why);
    }
    if (err && err_text) buf_adds(err_text, buf_cstr(&why));
    buf_release(&why);
    return err;
}

static void start_parts(struct log *l)
{
    struct local_config local = { .loop = l->c.loop,
                                  .storage = l->storage,
                                  .replica = &l->replica,
                                  .record = &l->record,
                                  .membership = &l->group.stored,
                                  .stats = l->c.stats,
                                  .on_answer = log_peers_own_answer,
                                  .on_changed = on_changed,
                                  .on_stored = on_stored,
                                  .on_record = on_record,
                                  .on_committed = log_integrity_committed,
                                  .on_damaged = log_scrub_on_damaged,
                                  .on_failed = on_failed,
                                  .on_ready = on_ready,
                                  .arg = l };
    l->local = local_new(&local);
    uv_timer_init(l->c.loop, &l->timer);
    l->timer.data = l;
    log_writer_init(l);
    log_learner_init(l, ~l->c.seed);
    log_reader_init(l);
    log_integrity_init(l);
    log_scrub_init(l);
}

static void log_free(struct log *l)
{
    storage_close(l->storage);
    replica_release(&l->replica);
    coordinator_release(&l->writer.coordinator);
    recover_release(&l->learner.recover);
    catchup_release(&l->learner.catchup);
    log_peers_release(l);
    free(l->integrity.sums);
    iset_release(&l->scrub.reported);
    buf_release(&l->group.stored);
    buf_release(&l->writer.change);
    buf_release(&l->error);
    free((void *)l->c.path);
    free(l);
}

int log_open(const struct log_config *c, struct log **ret, struct buf *err_text)
{
    assert(c->quorum >= 1);
    struct log *l = xcalloc(1, sizeof(*l));
    l->c = *c;
    l->c.path = xstrdup(c->path);
    replica_init(&l->replica);
    int err = open_replica(l, err_text);
    if (err) {
        log_free(l);
        return err;
    }
    start_parts(l);
    *ret = l;
    return 0;
}

/* ---- closing ---- */

static void on_part_closed(void *arg)
{
    struct log *l = arg;
    if (--l->open_handles) return;
    void (*cb)(void *arg) = l->close_cb;
    void *cb_arg = l->close_arg;
    log_free(l);
    if (cb) cb(cb_arg);
}

static void on_timer_closed(uv_handle_t *h)
{
    on_part_closed(h->data);
}

void log_close(struct log *l, void (*cb)(void *arg), void *arg)
{
    uv_timer_t *timers[] = { &l->timer, &l->writer.timer, &l->reader.timer };
    assert(!l->closing);
    l->closing = true;
    l->close_cb = cb;
    l->close_arg = arg;
    log_learner_stop(l);
    bool complete = log_writer_stop(l);
    log_reader_stop(l);
    l->open_handles = 4;
    for (int i = 0; i < 3; i++) uv_close((uv_handle_t *)timers[i], on_timer_closed);
    local_close(l->local, complete, on_part_closed, l);
    log_run(l);
}
