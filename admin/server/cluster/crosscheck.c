#include "admin/server/cluster/crosscheck.h"

#include "core/base/logline.h"
#include "log/group.h"
#include "log/integrity.h"
#include "net/handles.h"

#include <assert.h>
#include <endian.h>
#include <inttypes.h>
#include <stdlib.h>

#define PROCESS_ID "log-crosscheck(1)"
#define REQUEST "aurora.internal.log.ChecksumRequest"
#define RESPONSE "aurora.internal.log.ChecksumResponse"

/* The body of both messages, big-endian on the wire. */
struct checksum {
    uint64_t replica, from, to, sum;
};

struct crosscheck {
    struct crosscheck_config c;
    struct lp_process *process;
    uv_timer_t *timer;
    uint64_t settled; /* all positions below it are settled */
    uint64_t learned; /* all positions below it were learned an interval ago, so peers should have them */
    bool asking;      /* responses about `own` are expected */
    struct checksum own;
    struct checksum responses[MEMBERS_MAX];
    unsigned n_responses;
    uint64_t reported; /* mismatches of ranges that begin below it have been reported */
    struct stat *mismatches;
};

/* Converts in both directions. */
static struct checksum wire_order(struct checksum c)
{
    return (struct checksum){ htobe64(c.replica), htobe64(c.from), htobe64(c.to), htobe64(c.sum) };
}

static bool compute_checksum(const struct crosscheck *x, struct checksum *c)
{
    c->replica = log_quorum_record(x->c.log)->replica;
    return log_votes(x->c.log) && log_checksum(x->c.log, c->from, c->to, &c->sum);
}

/* Asks the peers about the next range that is not settled. */
static void on_interval(uv_timer_t *t)
{
    struct crosscheck *x = t->data;
    if (x->settled < log_begin(x->c.log)) x->settled = log_begin(x->c.log);
    uint64_t end = x->learned < x->settled + LOG_CHECKSUM_POSITIONS ? x->learned : x->settled + LOG_CHECKSUM_POSITIONS;
    x->learned = log_known(x->c.log, x->settled);
    x->own = (struct checksum){ .from = x->settled, .to = end - 1 };
    x->n_responses = 0;
    x->asking = end > x->settled && compute_checksum(x, &x->own);

    struct checksum body = wire_order(x->own);
    for (unsigned i = 0; x->asking && i < x->c.members->n; i++) {
        const struct member *m = &x->c.members->v[i];
        struct upid to = { .id = PROCESS_ID, .ip = m->pid.ip, .port = m->pid.port };
        if (member_has_announced(m) && m->listed) (void)lp_send(x->process, &to, REQUEST, &body, sizeof(body));
    }
}

static void count_response(struct crosscheck *x, const struct checksum *r)
{
    unsigned agreeing = 1, quorum = log_quorum_record(x->c.log)->size;
    if (!x->asking || r->from != x->own.from || r->to != x->own.to || x->n_responses == MEMBERS_MAX) return;
    for (unsigned i = 0; i < x->n_responses; i++) {
        if (x->responses[i].replica == r->replica) return;
        agreeing += x->responses[i].sum == r->sum;
    }
    x->responses[x->n_responses++] = *r;
    if (r->sum == x->own.sum) {
        if (agreeing + 1 >= quorum) x->settled = r->to + 1;
        return;
    }

    if (r->from >= x->reported) {
        x->reported = r->to + 1;
        if (x->mismatches) stat_add(x->mismatches, 1);
        logline(LOG_ERROR, "log-replica-mismatch", "peer=%016" PRIx64 " from=%" PRIu64 " to=%" PRIu64, r->replica,
                r->from, r->to);
    }
    if (agreeing < quorum) return;
    x->asking = false;
    log_mark_diverged(x->c.log);
    x->c.on_diverged("this replica's entries differ from a quorum's; the next start moves them aside and recovers",
                     x->c.arg);
}

static bool is_from_member(const struct crosscheck *x, const struct upid *from, uint64_t replica)
{
    for (unsigned i = 0; i < x->c.members->n; i++) {
        const struct member *m = &x->c.members->v[i];
        if (m->pid.ip == from->ip && m->pid.port == from->port)
            return m->record.replica == replica && !m->foreign && membership_counts(log_membership(x->c.log), replica);
    }
    return false;
}

static void on_message(struct lp_process *process, const struct upid *from, struct str name, const void *body, size_t n,
                       void *arg)
{
    struct crosscheck *x = arg;
    struct checksum c;
    if (n != sizeof(c)) return;
    memcpy(&c, body, n);
    c = wire_order(c);
    if (!is_from_member(x, from, c.replica)) return;

    if (str_eq(name, STR(RESPONSE))) {
        count_response(x, &c);
    } else if (str_eq(name, STR(REQUEST)) && compute_checksum(x, &c)) {
        c = wire_order(c);
        (void)lp_send(process, from, RESPONSE, &c, sizeof(c));
    }
}

struct crosscheck *crosscheck_new(const struct crosscheck_config *c)
{
    struct crosscheck *x = xcalloc(1, sizeof(*x));
    x->c = *c;
    x->learned = log_known(c->log, log_begin(c->log));
    if (c->stats) x->mismatches = stats_int(c->stats, "log_replica_faults_mismatch");

    struct lp_handlers handlers = { .on_message = on_message, .arg = x, .no_answers = true };
    int err = lp_spawn(c->lp, PROCESS_ID, &handlers, &x->process);
    assert(!err);
    x->timer = loop_timer_new(c->loop, x);
    uv_timer_start(x->timer, on_interval, CROSSCHECK_INTERVAL_MS, CROSSCHECK_INTERVAL_MS);
    return x;
}

void crosscheck_free(struct crosscheck *x)
{
    if (!x) return;
    lp_terminate(x->process);
    loop_handle_free(x->timer);
    free(x);
}
