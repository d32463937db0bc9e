#include "admin/server/cluster/lead.h"

#include "admin/server/cluster/schedulers.h"
#include "core/base/buf.h"
#include "core/base/logline.h"
#include "core/base/uuid.h"

#include <assert.h>
#include <stdlib.h>

/* What ZooKeeper said last may have waited so long for this process to read it. ZooKeeper counts from before that. */
#define SESSION_MARGIN_MS 100

struct lead {
    struct lead_config cfg;
    char *host;
    struct zk_session *session;
    struct zk_session *plain; /* without a chroot; may be the same */
    struct zk_listener *listener;
    struct zk_election *election;
    struct schedulers *schedulers;
    uv_timer_t unreachable;    /* -zk_connection_timeout */
    struct zk_endpoint leader; /* host "": none */
    bool stands, elected, deleted;
    unsigned parts; /* still closing */
    void (*close_cb)(void *arg);
    void *close_arg;
};

static void on_unreachable(uv_timer_t *t)
{
    struct lead *l = t->data;
    logline(LOG_WARN, "zookeeper-unreachable", "endpoints=%s for_ms=%lld", flag_text(l->cfg.flags, FLAG_zk_endpoints),
            (long long)flag_ms(l->cfg.flags, FLAG_zk_connection_timeout));
}

static void watch_connection(struct lead *l)
{
    uint64_t ms = (uint64_t)flag_ms(l->cfg.flags, FLAG_zk_connection_timeout);
    uv_timer_start(&l->unreachable, on_unreachable, ms, ms);
}

static void on_session(enum zk_event ev, void *arg)
{
    struct lead *l = arg;
    if (ev == ZK_CONNECTED || ev == ZK_RECONNECTED)
        uv_timer_stop(&l->unreachable);
    else
        watch_connection(l);
    l->cfg.on_changed(l->cfg.arg);
}

static void on_line(void *arg)
{
    struct lead *l = arg;
    l->cfg.on_changed(l->cfg.arg);
}

static void on_elected(void *arg)
{
    struct lead *l = arg;
    l->elected = true;
    l->cfg.on_changed(l->cfg.arg);
}

static void on_defeated(const char *why, void *arg)
{
    struct lead *l = arg;
    (void)why;
    l->elected = false;
    l->deleted = zk_connected(l->session);
    l->cfg.on_changed(l->cfg.arg);
}

static void on_failed(const char *why, void *arg)
{
    struct lead *l = arg;
    l->cfg.on_failed(why, l->cfg.arg);
}

static void on_leader(const struct zk_endpoint *leader, void *arg)
{
    struct lead *l = arg;
    l->leader = leader ? *leader : (struct zk_endpoint){ 0 };
    if (leader)
        logline(LOG_INFO, "leader", "address=%s:%u", leader->host, leader->port);
    else
        logline(LOG_INFO, "leader", "address=none");
}

/* By this UUID a candidate finds its own znode. */
static void make_uuid(char out[UUID_SIZE])
{
    uint64_t random[2];
    int rv = uv_random(NULL, NULL, random, sizeof(random), 0, NULL);
    assert(rv == 0);
    uuid_format(out, random[0], random[1]);
}

/* NULL: there is none. */
static const char *chroot_of(const struct lead *l)
{
    const char *chroot = flag_text(l->cfg.flags, FLAG_zk_chroot_path);
    return chroot && *chroot && strcmp(chroot, "/") != 0 ? chroot : NULL;
}

static int open_session(struct lead *l, const char *chroot, struct stats *stats, struct zk_session **ret,
                        struct buf *err)
{
    const struct flags *f = l->cfg.flags;
    struct zk_session_config c = { .loop = l->cfg.loop,
                                   .endpoints = flag_text(f, FLAG_zk_endpoints),
                                   .chroot = chroot,
                                   .session_timeout_ms = (uint32_t)flag_ms(f, FLAG_zk_session_timeout),
                                   .digest = flag_text(f, FLAG_zk_digest_credentials),
                                   .stats = stats };
    int rv = zk_session_new(&c, ret);
    if (rv != 0) buf_addf(err, "flag -zk_endpoints: '%s' cannot be used", c.endpoints);
    return rv;
}

/* The chroot does not apply to the log's path, which therefore needs a session without it. */
static int open_sessions(struct lead *l, struct buf *err)
{
    const char *chroot = chroot_of(l);
    int rv = open_session(l, chroot, l->cfg.stats, &l->session, err);
    l->plain = l->session;
    if (rv == 0 && chroot) {
        l->plain = NULL;
        rv = open_session(l, NULL, NULL, &l->plain, err);
    }
    return rv;
}

static int open_election(struct lead *l, struct buf *err)
{
    const struct flags *f = l->cfg.flags;
    char uuid[UUID_SIZE];
    if (l->cfg.leadership->c.heartbeats)
        zk_mark_uuid(uuid, l->cfg.leadership->c.process);
    else
        make_uuid(uuid);
    struct zk_election_config c = { .session = l->session,
                                    .path = flag_text(f, FLAG_serverset_path),
                                    .host = l->host,
                                    .port = l->cfg.port,
                                    .https_port = l->cfg.https_port,
                                    .thrift_port = l->cfg.thrift_port,
                                    .endpoint_name = flag_text(f, FLAG_serverset_endpoint_name),
                                    .uuid = uuid,
                                    .on_elected = on_elected,
                                    .on_defeated = on_defeated,
                                    .on_leader = on_leader,
                                    .on_line = on_line,
                                    .on_failed = on_failed,
                                    .arg = l };
    int rv = zk_election_new(&c, &l->election);
    if (rv != 0) buf_addf(err, "flag -serverset_path: '%s' cannot be used", c.path);
    return rv;
}

static int open_schedulers(struct lead *l)
{
    struct zk_endpoint own = { .port = l->cfg.port, .https_port = l->cfg.https_port };
    if (strlen(l->host) >= sizeof(own.host)) return ERR_INVALID;
    strcpy(own.host, l->host);
    return schedulers_new(l->session, flag_text(l->cfg.flags, FLAG_serverset_path), &own, &l->schedulers);
}

int lead_new(const struct lead_config *c, struct lead **ret, struct buf *err_text)
{
    struct lead *l = xcalloc(1, sizeof(*l));
    l->cfg = *c;
    l->host = xstrdup(c->host);
    uv_timer_init(c->loop, &l->unreachable);
    l->unreachable.data = l;
    int rv = open_sessions(l, err_text);
    if (rv == 0) {
        l->listener = zk_listen(l->session, on_session, l);
        watch_connection(l);
        rv = open_election(l, err_text);
    }
    if (rv == 0) rv = open_schedulers(l);
    if (rv != 0)
        lead_close(l, NULL, NULL);
    else
        *ret = l;
    return rv;
}

void lead_read_facts(struct lead *l, struct leadership_facts *f)
{
    const struct zk_line *line = zk_election_line(l->election);
    f->connected = zk_connected(l->session);
    f->listed = line->listed;
    f->foreign = line->foreign;
    f->pinned = line->pinned;
    f->pinned_by_other = line->pinned_by_other;
    f->ahead = line->ahead;
    f->n_ahead = line->n_ahead;
    f->elected = l->elected;
    f->deleted = l->deleted;
    l->deleted = false;

    uint64_t left_ms = zk_session_left_ms(l->session);
    f->session_until_ms = uv_now(l->cfg.loop) + (left_ms > SESSION_MARGIN_MS ? left_ms - SESSION_MARGIN_MS : 0);
}

void lead_apply(struct lead *l)
{
    const struct leadership *m = l->cfg.leadership;
    if (m->out.stand != l->stands)
        logline(m->out.stand ? LOG_INFO : LOG_WARN, m->out.stand ? "candidate" : "candidate-withdrawn", "path=%s",
                flag_text(l->cfg.flags, FLAG_serverset_path));
    l->stands = m->out.stand;
    if (!l->stands) {
        zk_election_withdraw(l->election);
        l->elected = false;
        return;
    }

    zk_election_join(l->election);
    zk_election_pin(l->election, m->out.pin);
    if (m->out.evict) zk_election_evict(l->election);
    if (m->state == LEADERSHIP_ACTIVE && l->elected) zk_election_advertise(l->election);
}

enum lead_who lead_who(const struct lead *l, struct zk_endpoint *ret)
{
    const struct leadership *m = l->cfg.leadership;
    struct zk_endpoint unused;
    if (!ret) ret = &unused;
    if (zk_election_ambiguous(l->election)) return LEAD_NOBODY;
    if (m->state == LEADERSHIP_ACTIVE) {
        *ret = (struct zk_endpoint){ .port = l->cfg.port, .https_port = l->cfg.https_port };
        strcpy(ret->host, l->host);
        return LEAD_US;
    }
    if (m->state >= LEADERSHIP_FENCING) return LEAD_NOBODY;

    const struct contact *other = leadership_other_leader(m);
    if (other) return zk_service_read(str_c(other->last.service), ret) == 0 ? LEAD_OTHER : LEAD_NOBODY;

    /* An earlier process with the same address may still be advertised. */
    *ret = l->leader;
    bool ours = l->leader.port == l->cfg.port && strcmp(l->leader.host, l->host) == 0;
    return ours || !l->leader.host[0] ? LEAD_NOBODY : LEAD_OTHER;
}

const struct schedulers_list *lead_others(const struct lead *l)
{
    return schedulers_others(l->schedulers);
}

struct zk_session *lead_session(const struct lead *l)
{
    return l->plain;
}

static void part_closed(void *arg)
{
    struct lead *l = arg;
    assert(l->parts > 0);
    if (--l->parts) return;
    void (*cb)(void *) = l->close_cb;
    void *cb_arg = l->close_arg;
    free(l->host);
    free(l);
    if (cb) cb(cb_arg);
}

static void on_timer_closed(uv_handle_t *h)
{
    part_closed(h->data);
}

void lead_close(struct lead *l, void (*cb)(void *arg), void *arg)
{
    l->close_cb = cb;
    l->close_arg = arg;
    bool two = l->plain && l->plain != l->session;
    l->parts = 1U + (l->session != NULL) + two;
    zk_election_free(l->election);
    schedulers_free(l->schedulers);
    if (l->listener) zk_unlisten(l->listener);
    if (two) zk_session_close(l->plain, part_closed, l);
    if (l->session) zk_session_close(l->session, part_closed, l);
    uv_close((uv_handle_t *)&l->unreachable, on_timer_closed);
}
