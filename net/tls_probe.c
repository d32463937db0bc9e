#include "net/tls_probe.h"

#include "net/addr.h"
#include "net/channel_impl.h"

#include <stdio.h>
#include <stdlib.h>

enum { TIMEOUT_MS = 5000 };

struct tls_probe {
    uv_loop_t *loop;
    struct tls *tls;
    uint64_t deadline_ms;
    uv_getaddrinfo_t lookup;
    struct addrinfo *addresses, *untried;
    struct channel channel;
    struct tls_validity validity;
    bool is_looking_up, has_channel, is_freed;
    char host[];
};

static void advance(struct tls_probe *p);

static void on_connected(struct channel *ch, int err)
{
    (void)err;
    struct tls_probe *p = ch->data;
    if (ch->secure) p->validity = tls_validity_of_server(ch->secure->session->ssl);
    channel_close(ch);
}

static void on_closed(struct channel *ch)
{
    struct tls_probe *p = ch->data;
    p->has_channel = false;
    advance(p);
}

static void connect_to(struct tls_probe *p, const struct sockaddr_storage *address)
{
    static const struct channel_handlers handlers = { .on_connected = on_connected, .on_closed = on_closed };
    p->channel = (struct channel){ .data = p, .tls = p->tls };
    if (p->addresses) p->channel.host = p->host; /* a server may have a certificate for each name */
    p->has_channel = true;
    if (channel_connect(&p->channel, p->loop, address, &handlers) != 0) channel_close(&p->channel);
}

/* Frees the probe, or tries the host's next address. */
static void advance(struct tls_probe *p)
{
    if (p->is_looking_up || p->has_channel) return;
    if (p->is_freed) {
        uv_freeaddrinfo(p->addresses);
        free(p);
        return;
    }
    if (p->validity.is_known || !p->untried) return;

    struct sockaddr_storage address = { 0 };
    memcpy(&address, p->untried->ai_addr, p->untried->ai_addrlen);
    p->untried = p->untried->ai_next;
    connect_to(p, &address);
}

static void on_lookup(uv_getaddrinfo_t *lookup, int status, struct addrinfo *list)
{
    (void)status; /* after an error the list is NULL */
    struct tls_probe *p = lookup->data;
    p->is_looking_up = false;
    p->addresses = p->untried = list;
    advance(p);
}

struct tls_probe *tls_probe_start(uv_loop_t *loop, struct tls *tls, const char *host, uint16_t port)
{
    struct tls_probe *p = xcalloc(1, sizeof(*p) + strlen(host) + 1);
    memcpy(p->host, host, strlen(host) + 1);
    p->loop = loop;
    p->tls = tls;
    p->deadline_ms = uv_now(loop) + TIMEOUT_MS;

    struct sockaddr_storage address;
    if (addr_parse(host, port, &address) == 0) {
        connect_to(p, &address);
        return p;
    }

    const struct addrinfo hints = { .ai_socktype = SOCK_STREAM };
    char service[sizeof("65535")];
    (void)snprintf(service, sizeof(service), "%u", port);
    p->lookup.data = p;
    p->is_looking_up = uv_getaddrinfo(loop, &p->lookup, on_lookup, host, service, &hints) == 0;
    return p;
}

const struct tls_validity *tls_probe_result(const struct tls_probe *p)
{
    /* A lookup cannot be abandoned: further ones would occupy the whole thread pool. */
    if (p->is_looking_up) return NULL;

    if (p->has_channel && uv_now(p->loop) < p->deadline_ms) return NULL;
    return &p->validity;
}

void tls_probe_free(struct tls_probe *p)
{
    if (!p) return;
    p->is_freed = true;
    if (p->is_looking_up) (void)uv_cancel((uv_req_t *)&p->lookup);
    if (p->has_channel) channel_close(&p->channel);
    advance(p);
}
