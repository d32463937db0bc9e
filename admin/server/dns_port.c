#include "admin/server/dns_port.h"

#include "admin/api/dns/server.h"
#include "admin/server/app.h"
#include "admin/server/cluster/freshness.h"
#include "admin/server/cluster/heartbeats.h"
#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/logline.h"
#include "net/handles.h"

#include <stdlib.h>

enum { TICK_MS = 100, FIRST_UNPRIVILEGED_PORT = 1024 };

struct dns_port {
    struct app *app;
    struct dns_hosts *hosts;
    struct dns_zone *zone;
    struct responder *responder;
    struct dns_server *server;
    uv_timer_t *timer;
    struct freshness freshness;
    struct stat *answering; /* 1 or 0 */
};

static bool was_fresh_recently(const struct dns_port *d, uint64_t now_ms)
{
    return d->freshness.fresh_ms && now_ms - d->freshness.fresh_ms <= LIMIT_DNS_STALE_MS;
}

static bool update_freshness(struct dns_port *d, uint64_t now_ms)
{
    const struct app *a = d->app;
    if (a->phase < PHASE_STANDBY || a->phase == PHASE_STOPPING) return false;
    struct freshness_facts facts = { .knows_leader = a->lead && lead_who(a->lead, NULL) != LEAD_NOBODY,
                                     .heard = log_heard(a->log),
                                     .applied = stream_applied(a->stream) };
    freshness_update(&d->freshness, standby_leadership(a->standby), facts, now_ms);

    bool answers = was_fresh_recently(d, now_ms);
    if (answers != stat_get(d->answering))
        logline(answers ? LOG_INFO : LOG_WARN, "dns", "answering=%s",
                answers ? "true" : "false reason=\"this scheduler is cut off or lags behind\"");
    stat_set(d->answering, answers);
    return answers;
}

/* Does not rely on the timer, which is late after a pause of the process. */
static bool is_current(void *arg)
{
    uint64_t now_ms = heartbeats_now_ms();
    return was_fresh_recently(arg, now_ms) || update_freshness(arg, now_ms);
}

static void on_tick(uv_timer_t *t)
{
    struct dns_port *d = t->data;
    (void)update_freshness(d, heartbeats_now_ms());
    (void)dns_hosts_find(d->hosts, d->app->settings->hostname); /* ahead of a query for the name server */
    dns_hosts_refresh(d->hosts, sched_store(d->app->sched));
}

/* At the same addresses as HTTP. */
static int listen_for_queries(struct dns_port *d, struct buf *err_text)
{
    const struct app *a = d->app;
    const char *ip = flag_text(a->flags, FLAG_ip);
    uint16_t port = (uint16_t)flag_int(a->flags, FLAG_dns_port);
    int err = dns_server_open(a->loop, d->responder, a->stats, ip ? ip : "::", port, &d->server);
    if (err && err != ERR_BUSY && !ip)
        err = dns_server_open(a->loop, d->responder, a->stats, "0.0.0.0", port, &d->server);
    if (!err) return 0;

    buf_addf(err_text, "cannot listen on %s:%u (flags -ip, -dns_port): %s", ip ? ip : "all addresses", port,
             err_str(err));
    if (err == ERR_IO && port < FIRST_UNPRIVILEGED_PORT) buf_adds(err_text, "; this port needs CAP_NET_BIND_SERVICE");
    return err;
}

int dns_port_open(struct app *a, struct buf *err_text)
{
    if (!flag_text(a->flags, FLAG_dns_port) && a->settings->sched.job_addresses.n)
        return flags_error(err_text, "flag -job_addresses: needs -dns_port, at which tasks look the addresses up");
    if (!flag_text(a->flags, FLAG_dns_port)) {
        if (a->flags->v[FLAG_dns_domain].given)
            logline(LOG_WARN, "no-effect", "flag=dns_domain reason=\"it needs -dns_port\"");
        return 0;
    }
    if (flag_bool(a->flags, FLAG_private_reads) && !flag_bool(a->flags, FLAG_public_dns))
        return flags_error(err_text,
                           "flag -dns_port: cannot be combined with -private_reads, because DNS has no authentication"
                           "; -public_dns allows it");

    struct dns_port *d = a->dns = xcalloc(1, sizeof(*d));
    d->app = a;
    d->answering = stats_int(a->stats, "dns_answering");
    d->hosts = dns_hosts_new(a->loop, a->stats);
    d->zone = dns_zone_new(a->sched, d->hosts, a->settings->hostname);
    d->timer = loop_timer_new(a->loop, d);
    (void)uv_timer_start(d->timer, on_tick, TICK_MS, TICK_MS);

    struct responder_config c = { .domain = flag_text(a->flags, FLAG_dns_domain),
                                  .zone = d->zone,
                                  .stats = a->stats,
                                  .is_current = is_current,
                                  .arg = d };
    if (responder_new(&c, &d->responder) == 0) return listen_for_queries(d, err_text);
    return flags_error(err_text, "flag -dns_domain: must be a domain name such as aurora.example.com (got '%s')",
                       c.domain);
}

uint16_t dns_port_number(const struct dns_port *d)
{
    return dns_server_port(d->server);
}

void dns_port_close(struct dns_port *d)
{
    if (!d) return;
    if (d->server) dns_server_close(d->server);
    responder_free(d->responder);
    dns_zone_free(d->zone);
    dns_hosts_close(d->hosts);
    loop_handle_free(d->timer);
    free(d);
}
