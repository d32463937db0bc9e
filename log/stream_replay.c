/* The reading side of a stream: replays the log, follows another writer, and takes over from it. */
#include "core/base/err.h"
#include "core/base/logline.h"
#include "core/store/config_references.h"
#include "log/stream_internal.h"

#include <assert.h>
#include <inttypes.h>

/* The delay before a follower reads what its replica has learned. The replica writes it to disk within LOCAL_LAZY_MS
 * anyway; reading it at once would cost an additional sync. */
#define FOLLOW_DELAY_MS 50

static void count_lag(struct stream *s)
{
    if (s->st.lag) stat_set(s->st.lag, (int64_t)stream_lag(s));
}

static void replayed(struct stream *s)
{
    if (s->needs_snapshot) {
        buf_adds(&s->why, "an operation cannot be applied without the truncated entries, and no snapshot follows");
        stream_fail(s, ERR_INVALID, "replaying the log failed");
        return;
    }
    replay_end(s->replay);
    s->unsnapshotted = replay_tail(s->replay);
    s->ready = true;
    s->following = false;
    log_keep_from(s->c.log, UINT64_MAX);
    count_lag(s);
    stream_kick_later(s);
    s->c.on_ready(s->c.arg);
}

static void read_on(struct stream *s);
static void elect(struct stream *s);

static bool batch_full(const struct stream *s)
{
    return replay_gathered(s->replay) > REPLAY_BATCH_BYTES;
}

/* Ends the read when the batch is full. The next read continues after this entry. */
static int on_entry(uint64_t position, const void *bytes, size_t n, void *arg)
{
    struct stream *s = ((struct call *)arg)->stream;
    if (!s) return ERR_CLOSED;
    replay_add(s->replay, position, bytes, n);
    s->next = position + 1;
    return batch_full(s);
}

/* The log was truncated during the read. What is left begins with a snapshot, so nothing is missing. */
static bool truncated_during_read(const struct stream *s, int err)
{
    return (err == ERR_NOT_FOUND || err == ERR_INVALID) && s->next < log_begin(s->c.log);
}

static void on_read(struct log_req *r, int err)
{
    uint64_t to = r->position;
    struct stream *s = stream_call_end(r, NULL);
    if (!s) return;
    if (err && !truncated_during_read(s, err)) {
        stream_fail(s, err, "replaying the log failed");
        return;
    }
    if (!err && !batch_full(s) && s->next <= to) s->next = to + 1; /* the rest of the range has no entries */
    read_on(s);
}

static void on_applied(int err, const char *why, void *arg)
{
    struct stream *s = arg;
    if (err) {
        buf_adds(&s->why, why);
        stream_fail(s, err, "replaying the log failed");
        return;
    }
    s->applied = s->applying; /* even if the next read is still in progress */
    read_on(s);
}

static void read_up_to(struct stream *s, uint64_t last)
{
    struct call *c = stream_call_in(s, &s->read, on_read);
    c->req.position = last;
    log_read(s->c.log, &c->req, s->next, last, on_entry, c);
}

/* Continues the replay: starts to apply the batch that has been read, and to read the next one. */
static void read_on(struct stream *s)
{
    uint64_t begin = log_begin(s->c.log);
    if (s->read || s->failed || s->closing) return;
    if (!replay_busy(s->replay)) {
        s->applied = replay_gathered(s->replay) ? s->applying : s->next;
        s->applying = s->next;
        if (replay_gathered(s->replay)) replay_begin(s->replay);
    }
    if (s->next < begin) s->next = s->skipped_to = begin;
    log_keep_from(s->c.log, s->next);
    count_lag(s);
    uint64_t end = s->elected ? s->last + 1 : log_known(s->c.log, s->next);
    if (s->next < end && !replay_gathered(s->replay))
        read_up_to(s, end - 1);
    else if (s->next >= end && s->elected && !replay_busy(s->replay))
        replayed(s);
    else if (s->next >= end && s->elect_after_replay && !replay_busy(s->replay))
        elect(s);
}

/* ---- following ---- */

static void on_follow(uv_timer_t *t)
{
    read_on(t->data);
}

static void on_learned(void *arg)
{
    struct stream *s = arg;
    if (s->failed || s->closing) return;
    int err = log_failure(s->c.log);
    if (err && !s->call) { /* a pending request reports the error itself */
        stream_fail(s, err, "storing the log failed");
        return;
    }
    if (!s->following || s->elected) return;
    count_lag(s);
    if (!uv_is_active((uv_handle_t *)&s->follow)) uv_timer_start(&s->follow, on_follow, FOLLOW_DELAY_MS, 0);
}

void stream_follow(struct stream *s)
{
    assert(!s->following);
    assert(!s->call);
    assert(!s->ready);
    s->following = s->listens = true;
    log_follow(s->c.log, on_learned, s);
}

uint64_t stream_lag(const struct stream *s)
{
    uint64_t begin = log_begin(s->c.log), heard = log_heard(s->c.log);
    uint64_t first = s->applied > begin ? s->applied : begin;
    if (s->ready) return 0;
    return heard > first ? heard - first : s->cut_off;
}

uint64_t stream_applied(const struct stream *s)
{
    return s->applied;
}

void stream_set_cut_off(struct stream *s, bool cut_off)
{
    s->cut_off = cut_off;
    count_lag(s);
}

/* ---- taking over ---- */

static void on_elected(struct log_req *r, int err)
{
    uint64_t last;
    struct stream *s = stream_call_end(r, &last);
    if (!s) return;
    if (err) {
        stream_fail(s, err, "this process could not become the log's writer");
        return;
    }
    s->elected = true;
    s->last = s->written = last;
    s->ballot = log_ballot(s->c.log);
    uv_timer_stop(&s->follow);
    read_on(s);
}

static void elect(struct stream *s)
{
    s->elect_after_replay = false;
    log_elect(s->c.log, &stream_call_in(s, &s->call, on_elected)->req);
}

/* An election stores a promise. A process that has not followed the log replays it first, so that a log that cannot be
 * replayed is rejected unchanged. */
void stream_start(struct stream *s)
{
    s->elect_after_replay = !s->following;
    if (s->following)
        elect(s);
    else
        read_on(s);
}

/* ---- raising the ballot ---- */

/* The state in memory is still the log's only if the quorum has nothing after this process's last write. */
static void on_elected_again(struct log_req *r, int err)
{
    uint64_t last;
    struct stream *s = stream_call_end(r, &last);
    if (!s) return;
    if (err || last != s->written) {
        stream_fail(s, err ? err : ERR_REJECTED, "this process could not remain the log's writer");
        return;
    }
    assert(log_ballot(s->c.log) > s->ballot);
    s->ballot = log_ballot(s->c.log);
    logline(LOG_INFO, "log-ballot-raised", "ballot=%" PRIu64, s->ballot);
    stream_kick_later(s);
}

void stream_elect_again(struct stream *s)
{
    assert(s->ready);
    log_outbid(s->c.log, s->outbid);
    s->outbid = 0;
    log_elect(s->c.log, &stream_call_in(s, &s->call, on_elected_again)->req);
}

void stream_raise_ballot(struct stream *s, uint64_t above)
{
    if (above > s->outbid) s->outbid = above;
    stream_kick_later(s);
}

uint64_t stream_ballot(const struct stream *s)
{
    return s->ballot;
}

/* ---- setting up ---- */

static struct store *on_snapshot(struct store *state, void *arg)
{
    struct stream *s = arg;
    struct store *unused = s->c.on_snapshot(state, s->c.arg);
    if (replay_position(s->replay) >= s->skipped_to) s->skipped_to = 0;
    s->needs_snapshot = false;
    return unused;
}

bool stream_has_skipped(const struct stream *s)
{
    return s->skipped_to != 0;
}

static int on_op(const struct api_op *op, void *arg)
{
    struct stream *s = arg;
    if (op_has_references(op)) s->references_end = replay_position(s->replay) + 1;
    int err = s->c.on_op(op, s->c.arg);
    if (!err || !stream_has_skipped(s)) return err;

    /* Go on to the snapshot, which replaces the state. A replica that finds one missing position truncated still has
     * the entries after it, and those may refer to a task or an update that it has never seen. */
    s->needs_snapshot = true;
    return 0;
}

void stream_replay_init(struct stream *s)
{
    const struct stream_config *c = &s->c;
    struct replay_config rc = { .loop = c->loop,
                                .stats = c->stats,
                                .on_snapshot = on_snapshot,
                                .on_op = on_op,
                                .on_applied = on_applied,
                                .arg = s };
    s->replay = replay_new(&rc);
}
