#include "admin/server/cluster/census.h"

#include "core/base/alloc.h"
#include "core/base/text.h"
#include "core/json/tree.h"
#include "net/channel.h"
#include "net/handles.h"
#include "net/http_client.h"
#include "net/libprocess.h"
#include "zk/session.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    PAUSE_TICKS = 10, /* between rounds; ZooKeeper logs each question */
    TROUBLED_PAUSE_TICKS = 3,
    RESPONSE_MS = 3000,
    ZOOKEEPER_RESPONSE_BYTES = 4096,
    MASTER_RESPONSE_BYTES = 256 * 1024,
};

struct census {
    struct census_config c;
    struct census_results results;
    uint64_t started; /* the number of the latest round */
    unsigned idle_ticks;
    bool is_requested, is_closing;

    /* What the groups have last said of themselves; 0: nothing. */
    unsigned zookeeper_voters, master_voters;

    /* The round in progress. */
    struct census_group zookeepers, masters;
    unsigned n_asked;
    struct census_member *member; /* that is being asked */

    uv_getaddrinfo_t lookup;
    struct addrinfo *addresses, *untried;
    struct channel channel;
    bool has_channel, is_looking_up;
    uv_timer_t *timeout;
    struct buf response;

    struct http_client *client;
    struct http_call call;
    struct http_header login;
};

static void ask_next_member(struct census *c);

/* Returns whether the census is closed. It is then freed, unless a channel or a lookup will still call back. */
static bool free_if_closed(struct census *c)
{
    if (!c->is_closing) return false;
    if (c->has_channel || c->is_looking_up) return true;
    uv_freeaddrinfo(c->addresses);
    buf_release(&c->response);
    free(c);
    return true;
}

/* ---------------- ZooKeeper ---------------- */

/* Takes the host from "host:rest" or "[IPv6 address]:rest". */
static struct str cut_host(struct str *rest)
{
    if (!str_has_prefix(*rest, "[")) return str_cut(rest, ':');
    (void)str_cut(rest, '[');
    struct str host = str_cut(rest, ']');
    (void)str_cut(rest, ':');
    return host;
}

static void list_zookeepers(const char *endpoints, struct census_group *g)
{
    for (struct str rest = str_c(endpoints); rest.n && g->n < CENSUS_MEMBERS_MAX;) {
        struct str endpoint = str_trim(str_cut(&rest, ',')), host = cut_host(&endpoint);
        struct census_member *m = &g->members[g->n++];
        (void)snprintf(m->host, sizeof(m->host), "%.*s", STR_ARG(host));
        m->port = (uint16_t)strtoul(endpoint.p, NULL, 10);
    }
}

/* The znode has lines such as "server.1=aurora1:2888:3888:participant". It is empty on a single server. */
static void on_ensemble_config(const struct zk_result *r, void *census)
{
    struct census *c = census;
    if (r->err) return;
    c->zookeeper_voters = 0;
    c->results.has_named_zookeepers = false;
    for (struct str rest = r->data; rest.n;) {
        struct str line = str_cut(&rest, '\n');
        if (!str_has_prefix(str_cut(&line, '='), "server.")) continue;

        struct ip ip;
        if (ip_parse(cut_host(&line), &ip) != 0) c->results.has_named_zookeepers = true;
        if (!memmem(line.p, line.n, "observer", strlen("observer"))) c->zookeeper_voters++;
    }
}

static enum census_state judge_zookeeper(const struct census *c, const char *response)
{
    if (!*response) return CENSUS_DOWN;
    if (strstr(response, "not currently serving") || strstr(response, "Mode: read-only")) return CENSUS_OUTSIDE;

    /* A server that was installed anew serves alone, with an empty tree. */
    if (strstr(response, "Mode: standalone") && c->zookeeper_voters > 1) return CENSUS_OUTSIDE;
    return CENSUS_UP;
}

static void on_connected(struct channel *ch, int err)
{
    struct buf word = { 0 };
    buf_adds(&word, "srvr"); /* the only four-letter word that ZooKeeper allows by default */
    if (err || channel_write(ch, &word, NULL) != 0)
        channel_close(ch);
    else
        channel_read(ch, true);
    buf_release(&word);
}

static void on_written(struct channel *ch, int err)
{
    if (err) channel_close(ch);
}

static void on_read(struct channel *ch, const char *data, size_t n)
{
    struct census *c = ch->data;
    buf_add(&c->response, data, n);
    if (c->response.len >= ZOOKEEPER_RESPONSE_BYTES) channel_close(ch);
}

static void on_end(struct channel *ch, int err)
{
    (void)err;
    channel_close(ch);
}

static void on_timeout(uv_timer_t *t)
{
    struct census *c = t->data;
    channel_close(&c->channel);
}

static void try_next_address(struct census *c);

static void on_closed(struct channel *ch)
{
    struct census *c = ch->data;
    c->has_channel = false;
    if (free_if_closed(c)) return;

    uv_timer_stop(c->timeout);
    c->member->state = judge_zookeeper(c, buf_cstr(&c->response));
    c->member->is_observer = strstr(buf_cstr(&c->response), "Mode: observer") != NULL;
    try_next_address(c);
}

static void try_next_address(struct census *c)
{
    static const struct channel_handlers handlers = { on_connected, on_read, on_end, on_written, on_closed };
    if (!c->untried || c->member->state != CENSUS_DOWN) {
        ask_next_member(c);
        return;
    }

    struct sockaddr_storage address = { 0 };
    memcpy(&address, c->untried->ai_addr, c->untried->ai_addrlen);
    c->untried = c->untried->ai_next;
    (void)ip_text(addr_ip(&address), c->member->ip);

    buf_reset(&c->response);
    c->channel = (struct channel){ .data = c };
    c->has_channel = true;
    uv_timer_start(c->timeout, on_timeout, RESPONSE_MS, 0);
    if (channel_connect(&c->channel, c->c.loop, &address, &handlers) != 0) channel_close(&c->channel);
}

static void on_lookup(uv_getaddrinfo_t *lookup, int status, struct addrinfo *list)
{
    (void)status; /* after an error the list is NULL */
    struct census *c = lookup->data;
    uv_freeaddrinfo(c->addresses);
    c->addresses = c->untried = list;
    c->is_looking_up = false;
    if (!free_if_closed(c)) try_next_address(c);
}

/* Returns whether a callback will continue the round. */
static bool ask_zookeeper(struct census *c, struct census_member *m)
{
    const struct addrinfo hints = { .ai_socktype = SOCK_STREAM };
    char service[sizeof("65535")];
    (void)snprintf(service, sizeof(service), "%u", m->port);
    c->member = m;
    c->is_looking_up = uv_getaddrinfo(c->c.loop, &c->lookup, on_lookup, m->host, service, &hints) == 0;
    return c->is_looking_up;
}

/* ---------------- masters ---------------- */

static void list_masters(const struct master *master, struct census_group *g)
{
    for (const struct upid *pid; g->n < CENSUS_MEMBERS_MAX && (pid = master_registered(master, g->n));) {
        struct census_member *m = &g->members[g->n++];
        (void)uv_inet_ntop(AF_INET, &pid->ip, m->ip, sizeof(m->ip));
        memcpy(m->host, m->ip, sizeof(m->ip));
        m->port = pid->port;
    }
}

static bool call_master(struct census *c, const char *target, void (*cb)(struct http_call *call, int err))
{
    c->call = (struct http_call){ .data = c,
                                  .cb = cb,
                                  .ip = c->member->ip,
                                  .port = c->member->port,
                                  .tls = c->c.tls,
                                  .method = "GET",
                                  .target = target,
                                  .headers = &c->login,
                                  .n_headers = c->login.value.p != NULL,
                                  .timeout_ms = RESPONSE_MS,
                                  .max_body_bytes = MASTER_RESPONSE_BYTES };
    return http_client_call(c->client, &c->call) == 0;
}

/* NULL unless the call has returned JSON. */
static const struct node *parse_response(const struct http_call *call, int err, struct arena *a)
{
    if (err || call->status != 200 || !call->ret_body.n) return NULL;
    return node_read(arena_str(a, call->ret_body), a);
}

/* Only --quorum tells how many masters there should be. */
static void on_master_flags(struct http_call *call, int err)
{
    struct census *c = call->data;
    if (c->is_closing) return;

    struct arena a = { 0 };
    const struct node *flag = node_member(node_member(parse_response(call, err, &a), "flags"), "quorum");
    int64_t quorum;
    if (flag && text_parse_i64(flag->string, &quorum) && quorum > 0 && quorum <= CENSUS_MEMBERS_MAX / 2)
        c->master_voters = 2 * (unsigned)quorum - 1;
    arena_release(&a);
    ask_next_member(c);
}

static void on_master_metrics(struct http_call *call, int err)
{
    struct census *c = call->data;
    if (c->is_closing) return;

    /* A master whose metrics cannot be read, as without a login, counts as up. */
    struct arena a = { 0 };
    const struct node *recovered = node_member(parse_response(call, err, &a), "registrar/log/recovered");
    if (!err || err == ERR_TOO_BIG) c->member->state = CENSUS_UP;
    if (recovered && recovered->number <= 0) c->member->state = CENSUS_OUTSIDE;
    arena_release(&a);

    bool is_first_up = c->member->state == CENSUS_UP && census_count_up(&c->masters) == 1;
    if (!is_first_up || !call_master(c, "/master/flags", on_master_flags)) ask_next_member(c);
}

/* Returns whether a callback will continue the round. */
static bool ask_master(struct census *c, struct census_member *m)
{
    /* A master at a fixed address is the only one, and its absence is the problem no_master. */
    if (!master_is_elected(c->c.master)) {
        m->state = CENSUS_UP;
        return false;
    }
    c->member = m;
    return call_master(c, "/metrics/snapshot?timeout=1secs", on_master_metrics);
}

/* ---------------- rounds ---------------- */

unsigned census_count_up(const struct census_group *g)
{
    unsigned n = 0;
    for (unsigned i = 0; i < g->n; i++) n += g->members[i].state == CENSUS_UP;
    return n;
}

static void complete_round(struct census *c)
{
    struct census_group *zookeepers = &c->zookeepers, *masters = &c->masters;
    zookeepers->size = c->zookeeper_voters ? c->zookeeper_voters : zookeepers->n;
    masters->size = c->master_voters ? c->master_voters : masters->n;

    /* The flag may name only a part of the ensemble, and the other servers cannot be asked. */
    if (census_count_up(zookeepers) < zookeepers->n) zookeepers->bad_rounds = c->results.zookeepers.bad_rounds + 1;
    if (census_count_up(masters) < masters->size) masters->bad_rounds = c->results.masters.bad_rounds + 1;

    c->results.zookeepers = *zookeepers;
    c->results.masters = *masters;
    c->results.round = c->started;
}

static void ask_next_member(struct census *c)
{
    while (c->n_asked < c->zookeepers.n)
        if (ask_zookeeper(c, &c->zookeepers.members[c->n_asked++])) return;
    while (c->n_asked < c->zookeepers.n + c->masters.n)
        if (ask_master(c, &c->masters.members[c->n_asked++ - c->zookeepers.n])) return;
    complete_round(c);
}

void census_tick(struct census *c)
{
    if (c->results.round < c->started) return;
    bool is_troubled = c->results.zookeepers.bad_rounds || c->results.masters.bad_rounds;
    if (!c->is_requested && ++c->idle_ticks < (is_troubled ? TROUBLED_PAUSE_TICKS : PAUSE_TICKS)) return;

    c->started++;
    c->is_requested = false;
    c->idle_ticks = c->n_asked = 0;
    c->zookeepers = c->masters = (struct census_group){ 0 };
    list_zookeepers(c->c.zookeepers, &c->zookeepers);
    list_masters(c->c.master, &c->masters);
    if (c->c.session) (void)zk_get(c->c.session, "/zookeeper/config", on_ensemble_config, c);
    ask_next_member(c);
}

uint64_t census_request(struct census *c, uint64_t round)
{
    if (round && round <= c->started) return round;
    c->is_requested = true;
    return c->started + 1;
}

const struct census_results *census_results(const struct census *c)
{
    return &c->results;
}

struct census *census_new(const struct census_config *config)
{
    struct census *c = xcalloc(1, sizeof(*c));
    c->c = *config;
    c->is_requested = true;
    c->login = (struct http_header){ STR("Authorization"), config->master_login };
    c->timeout = loop_timer_new(config->loop, c);
    c->lookup.data = c;
    c->client = http_client_new(config->loop);
    return c;
}

void census_close(struct census *c)
{
    if (!c) return;
    c->is_closing = true;
    if (c->c.session) zk_forget(c->c.session, c);
    if (c->has_channel) channel_close(&c->channel);
    http_client_close(c->client, NULL, NULL);
    loop_handle_free(c->timeout);
    (void)free_if_closed(c);
}
