#include "admin/api/dns/hosts.h"

#include "core/base/limits.h"
#include "core/base/logline.h"
#include "core/base/map.h"

#include <assert.h>
#include <stdlib.h>
#include <utlist.h>

enum { REFRESH_MS = 60000, RETRY_MS = 5000 };

/* Like the store's hosts, it stays until the process exits. */
struct host {
    struct map_link by_name;
    struct host_addresses addresses;
    uint64_t due_ms; /* for the next lookup; 0: there has been none */
    bool is_queued, has_failed;
    bool was_asked_for;       /* since drop_forgotten() has last examined it */
    struct host *prev, *next; /* in the queue */
    char name[];
};

struct dns_hosts {
    uv_loop_t *loop;
    struct stat *failures;
    struct map hosts;
    struct host *queue;
    struct host *resolving; /* NULL: no lookup is in progress */
    uv_getaddrinfo_t request;
    struct str cursor;           /* the host with which the previous batch ended; unset: start with the first */
    struct map_link *to_examine; /* by drop_forgotten(); NULL: the first */
    bool is_closing;
};

static bool is_known(const struct host_addresses *a)
{
    return a->has[DNS_V4] || a->has[DNS_V6];
}

static void add_address(struct host_addresses *a, struct ip ip)
{
    enum dns_family family = ip_is_v4(ip) ? DNS_V4 : DNS_V6;
    if (a->has[family]) return;
    a->has[family] = true;
    a->ip[family] = ip;
}

/* Link-local addresses mean nothing without an interface, which DNS cannot name. */
static struct host_addresses choose_addresses(const struct addrinfo *list, bool loopback)
{
    struct host_addresses found = { 0 };
    for (; list; list = list->ai_next) {
        struct sockaddr_storage a = { 0 };
        memcpy(&a, list->ai_addr, list->ai_addrlen);
        struct ip ip = addr_ip(&a);
        if (ip_is_loopback(ip) == loopback && !ip_has_prefix(ip, (struct ip){ { 0xfe, 0x80 } }, 10))
            add_address(&found, ip);
    }
    return found;
}

static void free_hosts(struct dns_hosts *h)
{
    for (struct map_link *l = h->hosts.first, *next; l; l = next) {
        next = l->next;
        free(container_of(l, struct host, by_name));
    }
    table_release(&h->hosts.table);
    free(h);
}

static void record_lookup(struct dns_hosts *h, struct host *host, int status, const struct addrinfo *list)
{
    struct host_addresses found = choose_addresses(list, false);
    if (!is_known(&found)) {
        /* Debian's /etc/hosts gives the machine's own name the address 127.0.1.1. */
        found = choose_addresses(list, true);
        if (is_known(&found) && !is_known(&host->addresses) && strcmp(host->name, "localhost") != 0)
            logline(LOG_WARN, "dns-agent-loopback",
                    "host=%s reason=\"the name resolves to a loopback address, which other machines cannot reach\"",
                    log_value(host->by_name.key).text);
    }

    bool failed = !is_known(&found);
    if (failed && !host->has_failed)
        logline(LOG_WARN, "dns-agent-unresolved", "host=%s error=\"%s\"", log_value(host->by_name.key).text,
                status ? uv_strerror(status) : "no usable address");
    stat_add(h->failures, failed);
    if (!failed) host->addresses = found;
    host->has_failed = failed;
    host->due_ms = uv_now(h->loop) + (is_known(&host->addresses) ? REFRESH_MS : RETRY_MS);
}

static void start_next_lookup(struct dns_hosts *h);

static void on_resolved(uv_getaddrinfo_t *request, int status, struct addrinfo *list)
{
    struct dns_hosts *h = request->data;
    assert(h->resolving);
    if (!h->is_closing) record_lookup(h, h->resolving, status, list);
    uv_freeaddrinfo(list);
    h->resolving = NULL;
    if (h->is_closing)
        free_hosts(h);
    else
        start_next_lookup(h);
}

static void start_next_lookup(struct dns_hosts *h)
{
    while (h->queue && !h->resolving) {
        struct host *host = h->queue;
        DL_DELETE(h->queue, host);
        host->is_queued = false;
        h->request.data = h;
        const struct addrinfo hints = { .ai_socktype = SOCK_STREAM };
        int rv = uv_getaddrinfo(h->loop, &h->request, on_resolved, host->name, NULL, &hints);
        if (rv == 0)
            h->resolving = host;
        else
            record_lookup(h, host, rv, NULL);
    }
}

static struct host *get_host(struct dns_hosts *h, struct str name)
{
    struct map_link *l = map_find(&h->hosts, name);
    if (l) return container_of(l, struct host, by_name);

    struct host *host = xcalloc(1, sizeof(*host) + name.n + 1);
    memcpy(host->name, name.p, name.n);
    map_add(&h->hosts, &host->by_name, (struct str){ host->name, name.n });
    struct ip ip;
    if (ip_parse(name, &ip) == 0) {
        add_address(&host->addresses, ip);
        host->due_ms = UINT64_MAX;
    }
    return host;
}

static void look_up_if_due(struct dns_hosts *h, struct host *host, bool has_tasks)
{
    bool is_first = host->due_ms == 0;
    if (host == h->resolving || uv_now(h->loop) < host->due_ms) return;

    /* The address of a host without tasks is not refreshed. */
    if (!has_tasks && !is_first) return;

    /* The first lookup of a host with tasks goes before those of retired hosts, which may each take until a timeout. */
    if (is_first && has_tasks) {
        if (host->is_queued) DL_DELETE(h->queue, host);
        DL_PREPEND(h->queue, host);
    } else if (!host->is_queued) {
        DL_APPEND(h->queue, host);
    }
    host->is_queued = true;
    start_next_lookup(h);
}

const struct host_addresses *dns_hosts_find(struct dns_hosts *h, struct str name)
{
    if (!name.n) return NULL;
    struct host *host = get_host(h, name);
    host->was_asked_for = true;
    look_up_if_due(h, host, true);
    return is_known(&host->addresses) ? &host->addresses : NULL;
}

/* Examines the next cached host, and drops it if the store has forgotten it. */
static void drop_forgotten(struct dns_hosts *h, const struct store *store)
{
    struct map_link *l = h->to_examine ? h->to_examine : h->hosts.first;
    if (!l) return;
    h->to_examine = l->next;

    /* A name that is still asked for stays. The scheduler's own is never in the store. */
    struct host *host = container_of(l, struct host, by_name);
    if (host->was_asked_for) {
        host->was_asked_for = false;
        return;
    }

    if (store_host(store, l->key) || store_host_active(store, l->key)) return;
    if (host->is_queued || host == h->resolving || h->cursor.p == host->name) return;
    map_remove(&h->hosts, l);
    free(host);
}

void dns_hosts_refresh(struct dns_hosts *h, const struct store *store)
{
    const struct api_host_attributes *batch[LIMIT_DNS_HOST_BATCH];
    uint32_t n = store_next_hosts(store, h->cursor, batch, LIMIT_DNS_HOST_BATCH);
    for (uint32_t i = 0; i < n; i++) {
        struct host *host = get_host(h, batch[i]->host);
        look_up_if_due(h, host, store_host_active(store, batch[i]->host) > 0);
        h->cursor = host->by_name.key;
    }
    if (n < LIMIT_DNS_HOST_BATCH) h->cursor = (struct str){ 0 };
    drop_forgotten(h, store);
}

struct dns_hosts *dns_hosts_new(uv_loop_t *loop, struct stats *stats)
{
    struct dns_hosts *h = xcalloc(1, sizeof(*h));
    h->loop = loop;
    h->failures = stats_int(stats, "dns_agent_lookup_failures");
    return h;
}

void dns_hosts_close(struct dns_hosts *h)
{
    h->is_closing = true;
    if (h->resolving)
        (void)uv_cancel((uv_req_t *)&h->request);
    else
        free_hosts(h);
}
