#include "core/base/logline.h"
#include "log/log_internal.h"

#include <inttypes.h>
#include <libdeflate.h>

/* ---- losing the vote ---- */

void log_integrity_init(struct log *l)
{
    struct log_integrity *i = &l->integrity;
    i->durable = (struct log_mark){ l->replica.promised, l->replica.end };
    i->known = log_known(l, log_begin(l));
    if (storage_is_torn(l->storage))
        logline(LOG_WARN, "log-journal-tail-dropped",
                "path=%s end=%" PRIu64
                " reason=\"the last write is incomplete: a crash interrupted it, or it is corrupt\"",
                l->c.path, l->replica.end);

    if (!l->c.stats) return;
    stat_set(stats_int(l->c.stats, "log_replica_faults_torn"), storage_is_torn(l->storage));
    stat_set(stats_int(l->c.stats, "log_replica_faults_corrupt"), i->corrupt);
    i->outdated = stats_int(l->c.stats, "log_replica_faults_outdated");
}

int log_integrity_replace(struct log *l, struct buf *why)
{
    storage_close(l->storage);
    l->storage = NULL;
    replica_release(&l->replica);
    replica_init(&l->replica);
    l->integrity.n_sums = 0;
    l->integrity.corrupt = true;

    /* The rest of the message advises the operator to do what happens here. */
    const char *found = buf_cstr(why);
    logline(
        LOG_ERROR, "log-replica-corrupt",
        "reason=\"%.*s\" action=\"once a quorum of other replicas responds, move the files to corrupt/ and recover\"",
        (int)strcspn(found, ";"), found);
    buf_reset(why);
    return storage_open_replacement(l->c.path, l->c.map_bytes, &l->storage, why);
}

void log_check_mark(struct log *l, struct log_mark reached, bool has_grown)
{
    struct log_mark own = l->integrity.durable;
    bool alone = log_is_alone(l) && !has_grown;
    if (own.promised >= reached.promised && own.end >= reached.end) return;
    if (l->integrity.outdated) stat_add(l->integrity.outdated, 1);
    logline(LOG_ERROR, "log-replica-outdated",
            "path=%s promised=%" PRIu64 " end=%" PRIu64 " reached_promised=%" PRIu64 " reached_end=%" PRIu64
            " action=\"%s\"",
            l->c.path, own.promised, own.end, reached.promised, reached.end,
            !alone ? "recover from a quorum of other replicas before voting" : "none: this is the only replica");
    if (alone) return;

    /* The records stay: each was accepted or learned under the protocol. Only later ones are missing. */
    catchup_stop(&l->learner.catchup);
    replica_restore_metadata(&l->replica, REPLICA_RECOVERING, l->replica.promised);
    l->learner.state = LOG_LEARNER_RECOVERING;
    log_group_distrust_id(l);
}

/* In an open membership the replica will count again, whatever its id. A proposer may hold a forgotten vote while its
 * request is still on the way to all replicas that recovery asks. The round could then succeed with fewer real votes
 * than a quorum, so recovery waits until every such round has timed out. In a group of three, recovery asks both other
 * replicas, and so always the proposer's own. */
uint64_t log_quarantine_ms(const struct log *l)
{
    if (!log_membership(l)->open || log_quorum(l) <= 2 || l->replica.status != REPLICA_RECOVERING) return 0;
    uint64_t round_ms = l->writer.coordinator.config.fill_timeout_ms;
    if (l->c.election_timeout_ms > round_ms) round_ms = l->c.election_timeout_ms;
    if (l->c.write_timeout_ms > round_ms) round_ms = l->c.write_timeout_ms;
    return round_ms + l->c.write_timeout_ms; /* a writer whose loop was blocked extends its deadline by this much */
}

void log_mark_diverged(struct log *l)
{
    storage_mark_diverged(l->storage);
}

void log_mark_superseded(struct log *l)
{
    storage_mark_superseded(l->storage);
}

void log_mark_rejected(struct log *l)
{
    storage_mark_rejected(l->storage);
}

bool log_is_rejected(const struct log *l)
{
    return storage_is_rejected(l->storage);
}

void log_unmark_rejected(struct log *l)
{
    if (storage_unmark_rejected(l->storage) != 0)
        logline(LOG_WARN, "log-mark-stays", "action=\"remove the file REJECTED from the log directory\"");
}

bool log_is_superseded(const struct log *l)
{
    return storage_is_superseded(l->storage);
}

/* ---- the disk ---- */

void log_integrity_committed(uint64_t promised, uint64_t end, uint64_t known, void *log)
{
    struct log *l = log;
    struct log_integrity *i = &l->integrity;
    i->committed_ms = uv_now(l->c.loop);
    i->known = known;
    i->durable = (struct log_mark){ promised, end };
    if (i->on_commit) i->on_commit(i->arg);
}

struct log_mark log_durable_mark(const struct log *l)
{
    return l->integrity.durable;
}

uint64_t log_durable_known(const struct log *l)
{
    return l->integrity.known;
}

void log_probe_disk(struct log *l)
{
    /* A replica that recovers stores nothing by itself, so that a corrupt directory stays. */
    if (!log_votes(l) || l->failure || l->closing) return;
    local_store_metadata(l->local);
    log_run(l);
}

uint64_t log_disk_age_ms(const struct log *l)
{
    return uv_now(l->c.loop) - l->integrity.committed_ms;
}

void log_watch_commits(struct log *l, void (*cb)(void *arg), void *arg)
{
    l->integrity.on_commit = cb;
    l->integrity.arg = arg;
}

uint64_t log_capacity(const struct log *l)
{
    return storage_capacity(l->storage);
}

int64_t log_created_ms(const struct log *l)
{
    return storage_created_ms(l->storage);
}

/* ---- checksums of values ---- */

/* The index of the first checksum that is not below the position. */
static size_t sum_index(const struct log_integrity *i, uint64_t position)
{
    size_t low = 0;
    for (size_t span = i->n_sums; span;) {
        size_t half = span / 2;
        bool below = i->sums[low + half].position < position;
        if (below) low += half + 1;
        span = below ? span - half - 1 : half;
    }
    return low;
}

/* Covers only the value: proposal numbers differ between healthy replicas. */
static uint32_t value_crc(const struct action *a)
{
    uint64_t head[] = { a->position, a->type, a->type == ACTION_TRUNCATE ? a->to : 0 };
    uint32_t crc = libdeflate_crc32(0, head, sizeof(head));
    return a->n ? libdeflate_crc32(crc, a->bytes, a->n) : crc;
}

void log_integrity_record(const struct action *a, void *log)
{
    struct log *l = log;
    struct log_integrity *i = &l->integrity;
    if (l->c.initialize && l->c.quorum == 1) return; /* it never has peers */

    size_t truncated = sum_index(i, l->replica.begin);
    i->n_sums -= truncated;
    if (truncated) memmove(i->sums, i->sums + truncated, i->n_sums * sizeof(*i->sums));

    size_t at = sum_index(i, a->position);
    if (at == i->n_sums || i->sums[at].position != a->position) {
        ARRAY_GROW(i->sums, i->n_sums + 1, i->cap_sums);
        memmove(i->sums + at + 1, i->sums + at, (i->n_sums++ - at) * sizeof(*i->sums));
    }
    i->sums[at] = (struct log_sum){ a->position, value_crc(a) };
}

bool log_checksum(const struct log *l, uint64_t from, uint64_t to, uint64_t *ret)
{
    const struct log_integrity *i = &l->integrity;
    if (from > to || to - from >= LOG_CHECKSUM_POSITIONS || from < log_begin(l) || log_known(l, from) <= to)
        return false;
    *ret = 0;
    for (size_t at = sum_index(i, from); at < i->n_sums && i->sums[at].position <= to; at++) *ret += i->sums[at].crc;
    return true;
}
