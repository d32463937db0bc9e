#include "admin/client/lib/leader.h"

#include "admin/client/lib/client.h"
#include "admin/client/lib/known_schedulers.h"
#include "core/base/origin.h"
#include "zk/session.h"

#include <cjson/cJSON.h>

#define FALLBACK_MS 1000
#define PATIENCE_MS 10000
/* The servers share this time, so all are tried before the patience ends. */
#define SESSION_TIMEOUT_MS 9000
#define RESPONSE_MS 3000

struct search {
    uv_loop_t loop;
    uv_timer_t patience;
    struct zk_session *session;
    const char *endpoints, *path, *ca_file;
    struct buf *url, *why;
    struct buf urls;    /* of all schedulers, a line each */
    const char *scheme; /* of the leader; NULL: it has not been read */
    unsigned unread;    /* znodes */
    bool ended, fell_back;
};

static bool fall_back(struct search *s)
{
    if (s->fell_back) return false;
    s->fell_back = true;
    return known_schedulers_find_leader(s->endpoints, s->path, s->ca_file, s->url);
}

static void end(struct search *s, const char *why)
{
    if (s->ended) return;
    s->ended = true;
    if (why && !fall_back(s)) buf_adds(s->why, why);
    uv_close((uv_handle_t *)&s->patience, NULL);
    zk_session_close(s->session, NULL, NULL);
}

static void on_patience(uv_timer_t *t)
{
    struct search *s = t->data;
    bool last = s->fell_back;
    if (s->scheme || fall_back(s))
        end(s, NULL);
    else if (last)
        end(s, "Failed to connect to ZooKeeper within 10 seconds.");
}

static bool add_endpoint(struct buf *url, const char *scheme, const cJSON *endpoint)
{
    const cJSON *host = cJSON_GetObjectItemCaseSensitive(endpoint, "host"),
                *port = cJSON_GetObjectItemCaseSensitive(endpoint, "port");
    if (!cJSON_IsString(host) || !cJSON_IsNumber(port)) return false;
    origin_write(url, scheme, host->valuestring, (unsigned)port->valueint);
    return true;
}

/* If the connection was lost before the leader was read, on_session() starts over with the next server. */
static bool is_interrupted(struct search *s, const struct zk_result *r)
{
    if (r->err != ERR_CLOSED) return false;
    zk_forget(s->session, s);
    s->unread = 0;
    return true;
}

static void finish_read(struct search *s)
{
    if (--s->unread) return;
    known_schedulers_save(s->endpoints, s->path, buf_cstr(&s->urls));
    end(s, NULL);
}

/* Every scheduler has a znode like the advertisement. If the leader is reached with TLS, so are the others. */
static void on_scheduler(const struct zk_result *r, void *arg)
{
    struct search *s = arg;
    cJSON *o = !r->err && r->data.n ? cJSON_ParseWithLength(r->data.p, r->data.n) : NULL;
    const cJSON *more = cJSON_GetObjectItemCaseSensitive(o, "additionalEndpoints");
    const char *name = strcmp(s->scheme, "https") == 0 ? "tls" : "http";
    struct buf line = { 0 };
    if (add_endpoint(&line, s->scheme, cJSON_GetObjectItemCaseSensitive(more, name))) buf_addc(&line, '\n');
    if (!strstr(buf_cstr(&s->urls), buf_cstr(&line))) buf_add(&s->urls, line.data, line.len);
    buf_release(&line);
    cJSON_Delete(o);
    finish_read(s);
}

/* The advertisement: {"serviceEndpoint": {"host", "port"}, "additionalEndpoints": {"https": {..}}, ..}. */
static void on_member(const struct zk_result *r, void *arg)
{
    struct search *s = arg;
    if (is_interrupted(s, r)) return;
    cJSON *o = !r->err && r->data.n ? cJSON_ParseWithLength(r->data.p, r->data.n) : NULL;
    const cJSON *more = cJSON_GetObjectItemCaseSensitive(o, "additionalEndpoints");
    bool https = add_endpoint(s->url, "https", cJSON_GetObjectItemCaseSensitive(more, "https"));
    bool found = https || add_endpoint(s->url, "http", cJSON_GetObjectItemCaseSensitive(more, "http")) ||
                 add_endpoint(s->url, "http", cJSON_GetObjectItemCaseSensitive(o, "serviceEndpoint"));
    cJSON_Delete(o);
    if (!found) {
        end(s, "The leader's entry in ZooKeeper has no address.");
        return;
    }
    s->scheme = https ? "https" : "http";
    buf_addf(&s->urls, "%s\n", buf_cstr(s->url));
    finish_read(s);
}

static void read_child(struct search *s, struct str name, const char *prefix, zk_cb cb)
{
    if (strncmp(name.p, prefix, strlen(prefix)) != 0) return;
    s->unread += zk_get(s->session, textf("%s/%s", s->path, name.p), cb, s) == 0;
}

/* ZooKeeper responds in order, so the leader is read first. */
static void on_children(const struct zk_result *r, void *arg)
{
    struct search *s = arg;
    if (is_interrupted(s, r)) return;
    for (uint32_t i = 0; !r->err && i < r->n_names && !s->unread; i++) read_child(s, r->names[i], "member_", on_member);
    for (uint32_t i = 0; s->unread && i < r->n_names; i++) read_child(s, r->names[i], "http_", on_scheduler);
    if (s->unread)
        zk_expect_response(s->session, RESPONSE_MS);
    else
        end(s, "There is no leading scheduler at the moment.");
}

static void on_session(enum zk_event ev, void *arg)
{
    struct search *s = arg;
    if ((ev != ZK_CONNECTED && ev != ZK_RECONNECTED) || s->ended) return;
    if (zk_children(s->session, s->path, on_children, s) < 0)
        end(s, "The connection to ZooKeeper was lost.");
    else
        zk_expect_response(s->session, RESPONSE_MS);
}

bool leader_find(const char *endpoints, const char *path, const char *ca_file, struct buf *ret_url, struct buf *why)
{
    struct search s = { .endpoints = endpoints, .path = path, .ca_file = ca_file, .url = ret_url, .why = why };
    size_t before = ret_url->len;
    uv_loop_init(&s.loop);
    struct zk_session_config c = { .loop = &s.loop, .endpoints = endpoints, .session_timeout_ms = SESSION_TIMEOUT_MS };
    if (zk_session_new(&c, &s.session) < 0) {
        buf_addf(why, "'%s' is not a list of ZooKeeper addresses.", endpoints);
        uv_loop_close(&s.loop);
        return false;
    }
    zk_listen(s.session, on_session, &s);
    uv_timer_init(&s.loop, &s.patience);
    s.patience.data = &s;
    uv_timer_start(&s.patience, on_patience, FALLBACK_MS, PATIENCE_MS - FALLBACK_MS);
    uv_run(&s.loop, UV_RUN_DEFAULT);
    uv_loop_close(&s.loop);
    buf_release(&s.urls);
    return ret_url->len > before;
}
