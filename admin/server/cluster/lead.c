#include "admin/server/cluster/lead.h"

#include "core/base/buf.h"
#include "core/base/logline.h"
#include "core/base/uuid.h"
#include "net/handles.h"
#include "zk/group.h"

#include <assert.h>
#include <stdlib.h>

/* What ZooKeeper said last may have waited so long for this process to read it. ZooKeeper counts from before that. */
#define SESSION_MARGIN_MS 100
/* Each scheduler registers its address beside the candidates, in a znode `http_<10 digits>`, which others ignore. */
#define SCHEDULER_LABEL "http"

struct lead {
    struct lead_config cfg;
    struct zk_session *session;
    struct zk_session *plain; /* without a chroot; may be the same */
    struct zk_listener *listener;
    struct zk_election *election;
    struct zk_group *schedulers;
    struct schedulers_list others;
    uv_timer_t *unreachable;   /* -zk_connection_timeout */
    struct zk_endpoint leader; /* host "": none */
    bool stands, elected, deleted;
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
    uv_timer_start(l->unreachable, on_unreachable, ms, ms);
}

static void on_session(enum zk_event ev, void *arg)
{
    struct lead *l = arg;
    if (ev == ZK_CONNECTED || ev == ZK_RECONNECTED)
        uv_timer_stop(l->unreachable);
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
    const char *chroot = flag_text(l->cfg.flags, FLAG_zk_chroot_path);
    int rv = open_session(l, chroot, l->cfg.stats, &l->session, err);
    l->plain = l->session;
    if (rv == 0 && chroot && *chroot && strcmp(chroot, "/") != 0) {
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
                                    .self = l->cfg.own,
                                    .endpoint_name = flag_text(f, FLAG_serverset_endpoint_name),
                                    .uuid = uuid,
                                    .on_elected = on_elected,
                                    .on_defeated = on_defeated,
                                    .on_leader = on_leader,
                                    .on_line = on_line,
                                    .on_failed = on_failed,
                                    .arg = l };
    c.self.thrift_port = l->cfg.thrift_port;
    int rv = zk_election_new(&c, &l->election);
    if (rv != 0) buf_addf(err, "flag -serverset_path: '%s' cannot be used", c.path);
    return rv;
}

static bool is_same(const struct zk_endpoint *a, const struct zk_endpoint *b)
{
    return a->port == b->port && a->https_port == b->https_port && strcmp(a->host, b->host) == 0;
}

static void add_scheduler(struct lead *l, const struct zk_endpoint *e)
{
    bool known = is_same(&l->cfg.own, e);
    for (uint32_t i = 0; i < l->others.n && !known; i++) known = is_same(&l->others.v[i], e);
    if (!known && l->others.n < LIMIT_SCHEDULERS) l->others.v[l->others.n++] = *e;
}

static void on_schedulers(const struct zk_member *m, uint32_t n, void *arg)
{
    struct lead *l = arg;
    struct schedulers_list before = l->others;
    struct zk_endpoint e;
    l->others.n = 0;
    for (uint32_t i = 0; i < n; i++)
        if (str_eq(m[i].label, STR(SCHEDULER_LABEL)) && zk_service_read(m[i].data, &e) == 0) add_scheduler(l, &e);
    l->others.n_present = l->others.n;
    for (uint32_t i = 0; i < before.n; i++) add_scheduler(l, &before.v[i]);
}

static void on_schedulers_failed(const char *why, void *arg)
{
    (void)arg;
    logline(LOG_WARN, "schedulers-unknown", "reason=%s", log_value(str_c(why)).text);
}

static int open_schedulers(struct lead *l)
{
    struct buf data = { 0 };
    zk_service_write(&data, &l->cfg.own, SCHEDULER_LABEL, ZK_OUR_READERS);
    struct zk_group_config c = { .session = l->session,
                                 .path = flag_text(l->cfg.flags, FLAG_serverset_path),
                                 .join_data = str_c(buf_cstr(&data)),
                                 .join_label = SCHEDULER_LABEL,
                                 .on_members = on_schedulers,
                                 .on_failed = on_schedulers_failed,
                                 .arg = l };
    int rv = zk_group_new(&c, &l->schedulers);
    buf_release(&data);
    return rv;
}

int lead_new(const struct lead_config *c, struct lead **ret, struct buf *err_text)
{
    struct lead *l = xcalloc(1, sizeof(*l));
    l->cfg = *c;
    l->unreachable = loop_timer_new(c->loop, l);
    int rv = open_sessions(l, err_text);
    if (rv == 0) {
        l->listener = zk_listen(l->session, on_session, l);
        watch_connection(l);
        rv = open_election(l, err_text);
    }
    if (rv == 0) rv = open_schedulers(l);
    if (rv != 0)
        lead_close(l);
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
        *ret = l->cfg.own;
        return LEAD_US;
    }
    if (m->state >= LEADERSHIP_FENCING) return LEAD_NOBODY;

    const struct contact *other = leadership_other_leader(m);
    if (other) return zk_service_read(str_c(other->last.service), ret) == 0 ? LEAD_OTHER : LEAD_NOBODY;

    /* An earlier process with the same address may still be advertised. */
    *ret = l->leader;
    bool ours = l->leader.port == l->cfg.own.port && strcmp(l->leader.host, l->cfg.own.host) == 0;
    return ours || !l->leader.host[0] ? LEAD_NOBODY : LEAD_OTHER;
}

const struct schedulers_list *lead_others(const struct lead *l)
{
    return &l->others;
}

struct zk_session *lead_session(const struct lead *l)
{
    return l->plain;
}

void lead_close(struct lead *l)
{
    zk_election_free(l->election);
    zk_group_free(l->schedulers);
    zk_unlisten(l->listener);
    if (l->plain && l->plain != l->session) zk_session_close(l->plain, NULL, NULL);
    if (l->session) zk_session_close(l->session, NULL, NULL);
    loop_handle_free(l->unreachable);
    free(l);
}
