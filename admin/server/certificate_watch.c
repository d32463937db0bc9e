#include "admin/server/certificate_watch.h"

#include "admin/api/agents/survey.h"
#include "admin/server/app.h"
#include "core/tasks/downloads.h"
#include "net/handles.h"
#include "net/tls_probe.h"
#include "net/url.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    TICK_MS = 1000,
    PROBING_TICK_MS = 20,
    FIRST_PAUSE_MS = 1000,          /* between rounds. It doubles, since servers often start with the scheduler, */
    FINE_PAUSE_MS = 10 * 60 * 1000, /* up to this, */
    WARNED_PAUSE_MS = 60 * 1000,    /* or to this while a renewal is awaited */
    HOST_BYTES = 256,
};

struct server {
    char host[HOST_BYTES]; /* empty: it is skipped */
    uint16_t port;
    struct tls_validity validity;
};

/* Visits some servers, one at a time, to find the certificate that expires first. */
struct round {
    enum certificate_use use;
    struct tls *tls;                                                            /* NULL: there is nothing to visit */
    bool (*server_at)(const struct app *a, uint32_t index, struct server *ret); /* false: past the last one */
    uint32_t next;                                                              /* 0: it pauses */
    struct tls_probe *probe;
    struct server probed, earliest;
    struct server result; /* of the last round that saw a certificate */
    uint64_t ended_ms, pause_ms;
};

struct certificate_watch {
    struct app *app;
    uv_timer_t *timer;
    struct round task_files, peers;
};

/* ---------------- the servers ---------------- */

static bool task_files_server_at(const struct app *a, uint32_t index, struct server *ret)
{
    struct url_server url;
    if (index > 0 || !url_read_server(flag_str(a->flags, FLAG_task_files_url), &url) || !url.is_https) return false;
    (void)snprintf(ret->host, sizeof(ret->host), "%.*s", STR_ARG(url.host));
    ret->port = url.port;
    return true;
}

/* The master, then the agents. Other schedulers report their certificates themselves. */
static bool peer_at(const struct app *a, uint32_t index, struct server *ret)
{
    if (index == 0) {
        const char *master = master_pid(a->master);
        struct upid pid;
        if (!master || upid_parse(str_c(master), &pid) != 0) return true;
        (void)uv_inet_ntop(AF_INET, &pid.ip, ret->host, sizeof(ret->host));
        ret->port = pid.port;
        return true;
    }

    const struct agent_list *agents = survey_results(a->survey)->list;
    if (!agents || index > agents->n) return false;
    const struct agent *agent = &agents->v[index - 1];
    if (agent->ip.p) (void)snprintf(ret->host, sizeof(ret->host), "%s", agent->ip.p);
    ret->port = agent->port;
    return true;
}

/* ---------------- rounds ---------------- */

/* Returns false while the probe runs. */
static bool finish_probe(struct round *r)
{
    const struct tls_validity *found = tls_probe_result(r->probe), *earliest = &r->earliest.validity;
    if (!found) return false;

    r->probed.validity = *found;
    if (found->is_known && (!earliest->is_known || found->until_ms < earliest->until_ms)) r->earliest = r->probed;
    tls_probe_free(r->probe);
    r->probe = NULL;
    return true;
}

static void end_round(const struct app *a, struct round *r)
{
    if (r->earliest.validity.is_known) r->result = r->earliest;
    r->earliest = (struct server){ 0 };
    r->next = 0;
    r->ended_ms = uv_now(a->loop);
    r->pause_ms = r->pause_ms ? 2 * r->pause_ms : FIRST_PAUSE_MS;
    if (r->pause_ms > FINE_PAUSE_MS) r->pause_ms = FINE_PAUSE_MS;
}

static void continue_round(const struct app *a, struct round *r)
{
    if (!r->tls || (r->probe && !finish_probe(r))) return;

    bool is_warned = a->certificates.of[r->use].state != CERTIFICATE_FINE;
    if (is_warned && r->pause_ms > WARNED_PAUSE_MS) r->pause_ms = WARNED_PAUSE_MS;
    if (r->next == 0 && uv_now(a->loop) - r->ended_ms < r->pause_ms) return;

    r->probed = (struct server){ 0 };
    if (!r->server_at(a, r->next++, &r->probed))
        end_round(a, r);
    else if (*r->probed.host)
        r->probe = tls_probe_start(a->loop, r->tls, r->probed.host, r->probed.port);
}

/* ---------------- results ---------------- */

static void report_own(struct app *a, enum certificate_use use, const struct tls *tls)
{
    if (tls) certificates_update(&a->certificates, use, tls_cert_file(tls), tls_own_validity(tls), app_now_ms(NULL));
}

static void report_round(struct app *a, const struct round *r)
{
    if (!r->result.validity.is_known) return;
    char address[HOST_BYTES + sizeof(":65535")];
    (void)snprintf(address, sizeof(address), "%s:%u", r->result.host, r->result.port);
    certificates_update(&a->certificates, r->use, address, &r->result.validity, app_now_ms(NULL));
}

static void report(const struct certificate_watch *w)
{
    struct app *a = w->app;
    report_own(a, CERTIFICATE_HTTPS, a->tls);
    report_own(a, CERTIFICATE_LIBPROCESS, a->mesos_tls);
    report_round(a, &w->task_files);
    report_round(a, &w->peers);

    enum certificate_use use = flag_text(a->flags, FLAG_task_files_url) ? CERTIFICATE_TASK_FILES : CERTIFICATE_HTTPS;
    const struct certificate_status *c = &a->certificates.of[use];
    if (c->validity.is_known) download_set_certificate(a->sched, c->validity.from_ms, c->validity.until_ms, c->text);
}

static void on_tick(uv_timer_t *t)
{
    struct certificate_watch *w = t->data;
    if (w->app->phase == PHASE_STOPPING) return;

    continue_round(w->app, &w->task_files);
    if (w->app->phase >= PHASE_LEADING) continue_round(w->app, &w->peers);
    report(w);
    uv_timer_start(t, on_tick, w->task_files.next || w->peers.next ? PROBING_TICK_MS : TICK_MS, 0);
}

/* ---------------- start and end ---------------- */

void certificate_watch_refresh(struct certificate_watch *w)
{
    if (!w) return;
    report(w);
    w->task_files.pause_ms = w->peers.pause_ms = 0;
    uv_timer_start(w->timer, on_tick, 0, 0);
}

struct certificate_watch *certificate_watch_new(struct app *a)
{
    bool has_files_server = task_files_server_at(a, 0, &(struct server){ 0 });
    if (!a->tls && !a->mesos_tls && !has_files_server) return NULL;

    struct certificate_watch *w = xcalloc(1, sizeof(*w));
    w->app = a;
    w->peers = (struct round){ .use = CERTIFICATE_PEER, .tls = a->mesos_tls, .server_at = peer_at };
    w->task_files = (struct round){ .use = CERTIFICATE_TASK_FILES, .server_at = task_files_server_at };
    if (has_files_server) {
        /* The agents trust its CA, but this machine need not. */
        int err = tls_new(&(struct tls_config){ .only_probes = true }, &w->task_files.tls, &(struct buf){ 0 });
        assert(err == 0);
    }

    a->certificates.stats = a->stats;
    w->timer = loop_timer_new(a->loop, w);
    certificate_watch_refresh(w);
    return w;
}

void certificate_watch_close(struct certificate_watch *w)
{
    if (!w) return;
    tls_probe_free(w->task_files.probe);
    tls_probe_free(w->peers.probe);
    tls_free(w->task_files.tls);
    loop_handle_free(w->timer);
    free(w);
}
