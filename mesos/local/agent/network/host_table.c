#include "mesos/local/agent/network/host_table.h"

#include "mesos/agent/names/dns_message.h"

#include <assert.h>
#include <stdlib.h>
#include <unistd.h>

enum { MAX_ADDRESSES = 16, TIMEOUT_MS = 1000, RESPONSE_BYTES = 512 };

struct host {
    char *name;
    struct in_addr addresses[MAX_ADDRESSES]; /* sorted, since the server varies their order */
    uint32_t n_addresses;
};

struct host_table {
    struct host *hosts;
    size_t n_hosts;
    size_t next; /* the host that is being looked up; n_hosts: none */
    uint16_t query_id;
    int fd;
    uv_poll_t poll;
    uv_timer_t timer;
    void (*on_done)(void *arg);
    void *arg;
};

static void free_hosts(struct host_table *t)
{
    for (size_t i = 0; i < t->n_hosts; i++) free(t->hosts[i].name);
    free(t->hosts);
}

static struct host *find_host(struct host *hosts, size_t n, const char *name)
{
    for (size_t i = 0; i < n; i++)
        if (strcmp(hosts[i].name, name) == 0) return &hosts[i];
    return NULL;
}

/* ---------------- lookups ---------------- */

static void end_lookups(uv_timer_t *timer)
{
    struct host_table *t = timer->data;
    t->next = t->n_hosts;
    (void)uv_poll_stop(&t->poll);
    t->on_done(t->arg);
}

static void on_readable(uv_poll_t *poll, int status, int events);

static void send_next_query(struct host_table *t)
{
    struct buf query = { 0 };
    t->query_id++;
    for (; t->next < t->n_hosts; t->next++) {
        buf_reset(&query);
        if (dns_write_query(&query, t->query_id, str_c(t->hosts[t->next].name))) break;
    }

    bool is_sent = t->next < t->n_hosts && send(t->fd, query.data, query.len, 0) > 0;
    buf_release(&query);
    (void)uv_poll_start(&t->poll, is_sent ? UV_READABLE : 0, on_readable);
    (void)uv_timer_start(&t->timer, end_lookups, is_sent ? TIMEOUT_MS : 0, 0);
}

static void add_address(struct in_addr *address, void *arg)
{
    struct host *host = arg;
    if (host->n_addresses == MAX_ADDRESSES) return;
    uint32_t at = host->n_addresses++;
    for (; at > 0 && ntohl(host->addresses[at - 1].s_addr) > ntohl(address->s_addr); at--)
        host->addresses[at] = host->addresses[at - 1];
    host->addresses[at] = *address;
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
    struct host_table *t = poll->data;
    uint8_t response[RESPONSE_BYTES];
    ssize_t n = recv(t->fd, response, sizeof(response), 0);
    (void)events;

    /* The server is down. */
    if (status < 0) {
        (void)uv_timer_start(&t->timer, end_lookups, 0, 0);
        return;
    }

    /* A response to an earlier query may come after its timeout. */
    if (n < 0) return;
    struct str message = { (char *)response, (uint32_t)n };
    if (!dns_has_id(message, t->query_id)) return;

    assert(t->next < t->n_hosts);
    struct host *host = &t->hosts[t->next++];
    if (dns_is_conclusive(message)) {
        host->n_addresses = 0;
        dns_visit_addresses(response, (size_t)n, add_address, host);
    }
    send_next_query(t);
}

void host_table_refresh(struct host_table *t, const struct words *names)
{
    assert(t->next == t->n_hosts);
    struct host *hosts = xcalloc(names->n + 1, sizeof(*hosts));
    size_t n = 0;
    for (size_t i = 0; i < names->n; i++) {
        if (find_host(hosts, n, names->v[i])) continue;
        const struct host *known = find_host(t->hosts, t->n_hosts, names->v[i]);
        if (known) hosts[n] = *known;
        hosts[n++].name = xstrdup(names->v[i]);
    }

    free_hosts(t);
    t->hosts = hosts;
    t->n_hosts = n;
    t->next = 0;
    send_next_query(t);
}

/* ---------------- the table ---------------- */

/* The length of what precedes the domain in the name; 0 if the name is not below it. */
static int short_length(const char *name, const char *domain)
{
    int n = (int)strlen(name) - (int)strlen(domain) - 1;
    if (n <= 0 || name[n] != '.' || strcmp(name + n + 1, domain) != 0) return 0;
    return n;
}

void host_table_write(const struct host_table *t, const char *search_domain, const struct job_relays *relays,
                      struct buf *out)
{
    for (const struct host *host = t->hosts; host < t->hosts + t->n_hosts; host++) {
        int n = short_length(host->name, search_domain);
        for (uint32_t i = 0; i < host->n_addresses; i++) {
            struct in_addr address = job_relays_address_on_host(relays, host->addresses[i]);
            buf_addf(out, "%s %s %s.", inet_ntoa(address), host->name, host->name);
            if (n) buf_addf(out, " %.*s", n, host->name);
            buf_addc(out, '\n');
        }
    }
}

struct host_table *host_table_new(uv_loop_t *loop, const struct sockaddr_storage *server, void (*on_done)(void *arg),
                                  void *arg)
{
    int fd = socket(server->ss_family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) return NULL;
    if (connect(fd, (const struct sockaddr *)server, sizeof(*server))) {
        close(fd);
        return NULL;
    }

    struct host_table *t = xmalloc(sizeof(*t));
    *t = (struct host_table){ .fd = fd, .on_done = on_done, .arg = arg, .hosts = xcalloc(1, sizeof(*t->hosts)) };
    (void)uv_poll_init(loop, &t->poll, fd);
    (void)uv_timer_init(loop, &t->timer);
    t->poll.data = t->timer.data = t;
    return t;
}

static void on_timer_closed(uv_handle_t *timer)
{
    free_hosts(timer->data);
    free(timer->data);
}

static void on_poll_closed(uv_handle_t *poll)
{
    struct host_table *t = poll->data;
    close(t->fd);
    uv_close((uv_handle_t *)&t->timer, on_timer_closed);
}

void host_table_close(struct host_table *t)
{
    (void)uv_timer_stop(&t->timer);
    uv_close((uv_handle_t *)&t->poll, on_poll_closed);
}
