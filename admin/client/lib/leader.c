#include "admin/client/lib/leader.h"

#include "admin/client/lib/client.h"
#include "zk/session.h"

#include <cjson/cJSON.h>

#define PATIENCE_MS 10000
#define SESSION_TIMEOUT_MS 15000

struct search {
    uv_loop_t loop;
    uv_timer_t patience;
    struct zk_session *session;
    const char *path;
    struct buf *url, *why;
    bool ended;
};

static void on_closed(void *arg)
{
    (void)arg;
}

static void end(struct search *s, const char *why)
{
    if (s->ended) return;
    s->ended = true;
    if (why) buf_adds(s->why, why);
    uv_close((uv_handle_t *)&s->patience, NULL);
    zk_session_close(s->session, on_closed, s);
}

static void on_patience(uv_timer_t *t)
{
    end(t->data, "Failed to connect to ZooKeeper within 10 seconds.");
}

static bool add_endpoint(struct buf *url, const char *scheme, const cJSON *endpoint)
{
    const cJSON *host = cJSON_GetObjectItemCaseSensitive(endpoint, "host"),
                *port = cJSON_GetObjectItemCaseSensitive(endpoint, "port");
    if (!cJSON_IsString(host) || !cJSON_IsNumber(port)) return false;
    buf_addf(url, "%s://%s:%d", scheme, host->valuestring, port->valueint);
    return true;
}

/* The advertisement: {"serviceEndpoint": {"host", "port"}, "additionalEndpoints": {"https": {..}}, ..}. */
static void on_member(const struct zk_result *r, void *arg)
{
    struct search *s = arg;
    cJSON *o = !r->err && r->data.n ? cJSON_ParseWithLength(r->data.p, r->data.n) : NULL;
    const cJSON *more = cJSON_GetObjectItemCaseSensitive(o, "additionalEndpoints");
    bool found = add_endpoint(s->url, "https", cJSON_GetObjectItemCaseSensitive(more, "https")) ||
                 add_endpoint(s->url, "http", cJSON_GetObjectItemCaseSensitive(more, "http")) ||
                 add_endpoint(s->url, "http", cJSON_GetObjectItemCaseSensitive(o, "serviceEndpoint"));
    cJSON_Delete(o);
    end(s, found ? NULL : "The scheduler that ZooKeeper names has no address.");
}

static void on_children(const struct zk_result *r, void *arg)
{
    struct search *s = arg;
    for (uint32_t i = 0; !r->err && i < r->n_names; i++) {
        if (strncmp(r->names[i].p, "member_", 7) != 0) continue;
        struct buf path = { 0 };
        buf_addf(&path, "%s/%.*s", s->path, STR_ARG(r->names[i]));
        int err = zk_get(s->session, buf_cstr(&path), on_member, s);
        buf_release(&path);
        if (!err) return;
    }
    end(s, "No scheduler leads at the moment.");
}

static void on_session(enum zk_event ev, void *arg)
{
    struct search *s = arg;
    if (ev == ZK_CONNECTED && !s->ended && zk_children(s->session, s->path, on_children, s) < 0)
        end(s, "The connection to ZooKeeper was lost.");
}

bool leader_find(const char *endpoints, const char *path, struct buf *ret_url, struct buf *why)
{
    struct search s = { .path = path, .url = ret_url, .why = why };
    size_t before = ret_url->len;
    uv_loop_init(&s.loop);
    struct zk_session_config c = { .loop = &s.loop, .endpoints = endpoints, .session_timeout_ms = SESSION_TIMEOUT_MS };
    if (zk_session_new(&c, &s.session) < 0) {
        buf_addf(why, "'%s' are not addresses of ZooKeeper.", endpoints);
        uv_loop_close(&s.loop);
        return false;
    }
    zk_listen(s.session, on_session, &s);
    uv_timer_init(&s.loop, &s.patience);
    s.patience.data = &s;
    uv_timer_start(&s.patience, on_patience, PATIENCE_MS, 0);
    uv_run(&s.loop, UV_RUN_DEFAULT);
    uv_loop_close(&s.loop);
    return ret_url->len > before;
}
