#include "admin/server/cluster/master.h"

#include "core/base/buf.h"
#include "core/base/err.h"
#include "core/base/logline.h"
#include "mesos/master_probe.h"
#include "net/handles.h"
#include "net/libprocess.h"
#include "zk/detector.h"
#include "zk/group.h"

#include <stdlib.h>
#include <string.h>

/* How long to wait before a lost or unresolved master's address is looked up again. */
#define RETRY_MS 1000
/* Of a session of our own: the same as in Mesos's scheduler library. */
#define SESSION_TIMEOUT_MS 10000
#define REGISTERED_MAX 16

struct master {
    struct master_config cfg;
    char *address;
    char host[256]; /* of host:port */
    char *pid;      /* NULL: unknown */
    struct master_probe probe;
    bool unconfirmed; /* the session in which `pid` was detected is lost */
    uv_timer_t *retry;
    uv_getaddrinfo_t resolve;
    bool resolving, closing;
    struct zk_session *session; /* our own, or NULL */
    struct zk_detector *detector;
    struct upid registered[REGISTERED_MAX];
    unsigned n_registered;
};

/* A lookup in the pool may outlast master_close(). */
static void free_unless_resolving(struct master *m)
{
    if (m->resolving) return;
    free(m->address);
    free(m->pid);
    free(m);
}

static void report_master(struct master *m, const char *pid)
{
    free(m->pid);
    m->pid = pid ? xstrdup(pid) : NULL;
    m->cfg.on_master(pid, m->cfg.arg);
}

static void on_retry(uv_timer_t *t);

static void on_resolved(uv_getaddrinfo_t *req, int status, struct addrinfo *list)
{
    struct master *m = req->data;
    m->resolving = false;
    if (m->closing) {
        free_unless_resolving(m);
    } else if (status == 0) {
        char ip[INET_ADDRSTRLEN];
        char pid[64];
        uv_ip4_name((struct sockaddr_in *)list->ai_addr, ip, sizeof(ip));
        (void)snprintf(pid, sizeof(pid), "master@%s:%s", ip, strrchr(m->address, ':') + 1);
        struct sockaddr_in address = *(struct sockaddr_in *)list->ai_addr;
        address.sin_port = htons((uint16_t)strtoul(strrchr(m->address, ':') + 1, NULL, 10));
        libprocess_name_peer(m->cfg.lp, &address, m->host);
        m->n_registered = upid_parse(str_c(pid), m->registered) == 0;
        if (!m->pid || strcmp(pid, m->pid) != 0) report_master(m, pid); /* the driver retries the same one itself */
    } else {
        logline(LOG_WARN, "master-unresolved", "address=%s reason=\"%s\"", m->address, uv_strerror(status));
        uv_timer_start(m->retry, on_retry, RETRY_MS, 0);
    }
    uv_freeaddrinfo(list);
}

static void on_retry(uv_timer_t *t)
{
    struct master *m = t->data;
    if (m->resolving) return;
    (void)snprintf(m->host, sizeof(m->host), "%.*s", (int)(strrchr(m->address, ':') - m->address), m->address);
    struct addrinfo hints = { .ai_family = AF_INET, .ai_socktype = SOCK_STREAM };
    m->resolve.data = m;
    m->resolving = uv_getaddrinfo(m->cfg.loop, &m->resolve, on_resolved, m->host, NULL, &hints) == 0;
    if (!m->resolving) uv_timer_start(m->retry, on_retry, RETRY_MS, 0);
}

static void on_detected(const char *pid, void *arg)
{
    struct master *m = arg;
    bool confirms = m->unconfirmed && pid && m->pid && strcmp(pid, m->pid) == 0;
    m->unconfirmed = !zk_connected(m->session ? m->session : m->cfg.session);
    if (confirms || m->unconfirmed) return;
    logline(pid ? LOG_INFO : LOG_WARN, "mesos-master", "detected=%s", pid ? pid : "none");
    report_master(m, pid);
}

/* A master that has restarted has two znodes until its old session expires. */
static void add_registered(struct master *m, const struct upid *pid)
{
    for (unsigned i = 0; i < m->n_registered; i++)
        if (upid_eq(&m->registered[i], pid)) return;
    if (m->n_registered < REGISTERED_MAX) m->registered[m->n_registered++] = *pid;
}

static void on_members(const struct zk_member *members, uint32_t n, void *arg)
{
    struct master *m = arg;
    m->n_registered = 0;
    for (uint32_t i = 0; i < n; i++) {
        struct buf text = { 0 };
        struct upid pid;
        if (!zk_master_pid(members[i].label, members[i].data, &text) && !upid_parse(str_c(buf_cstr(&text)), &pid))
            add_registered(m, &pid);
        buf_release(&text);
    }
}

const struct upid *master_registered(const struct master *m, unsigned index)
{
    return index < m->n_registered ? &m->registered[index] : NULL;
}

bool master_is_elected(const struct master *m)
{
    return m->detector != NULL;
}

static bool same_text(const char *a, const char *b)
{
    return strcmp(a ? a : "", b ? b : "") == 0;
}

static int detect(struct master *m)
{
    struct zk_url url;
    int rv = zk_url_parse(m->address, &url);
    if (rv != 0) return ERR_INVALID;
    struct zk_session *session = m->cfg.session;
    if (!session || !same_text(url.endpoints, m->cfg.session_endpoints) ||
        !same_text(url.credentials, m->cfg.session_credentials)) {
        struct zk_session_config c = { .loop = m->cfg.loop,
                                       .endpoints = url.endpoints,
                                       .session_timeout_ms = SESSION_TIMEOUT_MS,
                                       .digest = url.credentials[0] ? url.credentials : NULL };
        rv = zk_session_new(&c, &m->session);
        if (rv != 0) return rv;
        session = m->session;
    }
    struct zk_detector_config d = {
        .session = session, .path = url.path, .on_master = on_detected, .on_members = on_members, .arg = m
    };
    return zk_detector_new(&d, &m->detector);
}

int master_new(const struct master_config *c, struct master **ret)
{
    struct master *m = xcalloc(1, sizeof(*m));
    m->cfg = *c;
    m->address = xstrdup(c->address);
    m->retry = loop_timer_new(c->loop, m);
    m->probe = (struct master_probe){ .on_response = c->on_response, .arg = c->arg };
    int rv = master_probe_open(&m->probe, c->lp);
    if (rv == 0 && strncmp(c->address, "zk://", 5) == 0)
        rv = detect(m);
    else
        uv_timer_start(m->retry, on_retry, 0, 0);
    if (rv != 0)
        master_close(m);
    else
        *ret = m;
    return rv;
}

/* With ZooKeeper nothing has to be done: the driver reconnects by itself, and another master is detected. */
void master_lost(struct master *m)
{
    if (!m->detector) uv_timer_start(m->retry, on_retry, RETRY_MS, 0);
}

void master_found(struct master *m)
{
    uv_timer_stop(m->retry);
}

const char *master_pid(const struct master *m)
{
    return m->pid;
}

void master_probe(struct master *m)
{
    if (m->pid) master_probe_send(&m->probe, m->pid, uv_now(m->cfg.loop));
    /* The name may have been resolved long ago. */
    if (m->probe.unanswered > 1 && !uv_is_active((uv_handle_t *)m->retry)) master_lost(m);
}

void master_close(struct master *m)
{
    m->closing = true;
    master_probe_close(&m->probe);
    zk_detector_free(m->detector);
    if (m->session) zk_session_close(m->session, NULL, NULL);
    loop_handle_free(m->retry);
    free_unless_resolving(m);
}
