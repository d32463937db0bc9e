#include "admin/tools/group_session.h"

#include "admin/server/cluster/datanode.h"
#include "admin/server/config/settings.h"
#include "core/base/err.h"
#include "zk/group.h"
#include "zk/session.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <uv.h>

struct group_session {
    const struct flags *flags;
    const char *path;
    struct buf *why;
    uv_loop_t loop;
    uv_timer_t timer;
    struct zk_session *zk;
    struct zk_listener *listener;
    bool connected;         /* it has been, at least once */
    int failure;            /* ERR_TIMEOUT or ERR_REFUSED: no further request is made */
    int32_t record_version; /* as read */

    /* The response to the latest request. */
    bool responded;
    int err;
    struct buf data;
    int32_t version;
    int64_t modified_ms;
    unsigned members;
};

/* ---- one request ---- */

static void on_timeout(uv_timer_t *timer)
{
    struct group_session *s = timer->data;
    s->failure = ERR_TIMEOUT;
    uv_stop(&s->loop);
}

static void on_session(enum zk_event ev, void *arg)
{
    struct group_session *s = arg;
    if (ev == ZK_AUTH_FAILED) s->failure = ERR_REFUSED;
    s->connected |= ev == ZK_CONNECTED;
    uv_stop(&s->loop);
}

static void on_response(const struct zk_result *r, void *arg)
{
    struct group_session *s = arg;
    s->responded = true;
    s->err = r->err;
    uv_stop(&s->loop);
    if (r->err) return;

    s->version = r->version;
    s->modified_ms = r->modified_ms;
    buf_set(&s->data, r->data);
    s->members = 0;
    for (uint32_t i = 0; i < r->n_names; i++) {
        int32_t number;
        struct str label;
        s->members += zk_member_name(r->names[i], &number, &label);
    }
}

/* Runs the loop until *done. Returns the session's failure. */
static int run_until(struct group_session *s, const bool *done)
{
    uv_update_time(&s->loop);
    uv_timer_start(&s->timer, on_timeout, (uint64_t)flag_ms(s->flags, FLAG_zk_connection_timeout), 0);
    while (!*done && !s->failure) uv_run(&s->loop, UV_RUN_DEFAULT);
    uv_timer_stop(&s->timer);
    return s->failure;
}

/* err: what the call that sent the request has returned. */
static int await_response(struct group_session *s, int err)
{
    s->responded = false;
    if (!err) err = run_until(s, &s->responded);
    return err ? err : s->err;
}

static int explain_failure(const struct group_session *s, int err, const char *what)
{
    if (s->failure) what = s->failure == ERR_TIMEOUT ? "-zk_endpoints: no response" : "-zk_digest_credentials";
    if (err) buf_addf(s->why, "%s: %s", what, err_str(err));
    return err;
}

/* ---- the group ---- */

int group_session_read(struct group_session *s, unsigned *ret_members, struct quorum_record *ret)
{
    int err = await_response(s, zk_children(s->zk, s->path, on_response, s));
    if (err) return explain_failure(s, err, "the group could not be listed");
    *ret_members = s->members;

    err = await_response(s, zk_get(s->zk, s->path, on_response, s));
    if (err) return explain_failure(s, err, "the group's record could not be read");
    s->record_version = s->version;
    *ret = (struct quorum_record){ 0 };
    if (!s->data.len || quorum_decode(s->data.data, s->data.len, ret) == 0) return 0;
    buf_addf(s->why, "the data of the znode %s is not a quorum record of this version", s->path);
    return ERR_MALFORMED;
}

int group_session_write(struct group_session *s, const struct quorum_record *r)
{
    struct buf data = { 0 };
    if (r->size) quorum_encode(r, &data);
    int err = await_response(s, zk_set(s->zk, s->path, str_c(buf_cstr(&data)), s->record_version, on_response, s));
    buf_release(&data);
    return explain_failure(s, err,
                           err == ERR_REJECTED ? "the group's record was changed concurrently; try again"
                                               : "the group's record could not be written");
}

int group_session_time(struct group_session *s, const struct quorum_record *r, int64_t *ret_ms)
{
    int err = group_session_write(s, r);
    if (err) return err;
    s->record_version = s->version;
    *ret_ms = s->modified_ms;
    return 0;
}

bool group_session_mark(struct group_session *s, uint64_t replica, uint64_t *ret_end)
{
    struct buf path = { 0 };
    buf_addf(&path, "%s-marks/%016" PRIx64, s->path, replica);
    int err = await_response(s, zk_get(s->zk, buf_cstr(&path), on_response, s));
    buf_release(&path);
    if (err || !s->data.len) return false;
    *ret_end = datanode_number(str_c(buf_cstr(&s->data)), "end=", 10);
    return true;
}

/* ---- beginning and end ---- */

bool group_session_is_configured(const struct flags *f)
{
    return settings_zookeeper(f) && flag_text(f, FLAG_native_log_zk_group_path);
}

int group_session_open(const struct flags *f, struct buf *why, struct group_session **ret)
{
    assert(group_session_is_configured(f));
    struct group_session *s = *ret = xcalloc(1, sizeof(*s));
    *s = (struct group_session){ .flags = f, .path = flag_text(f, FLAG_native_log_zk_group_path), .why = why };
    int rv = uv_loop_init(&s->loop);
    assert(rv == 0);
    uv_timer_init(&s->loop, &s->timer);
    s->timer.data = s;

    struct zk_session_config c = { .loop = &s->loop,
                                   .endpoints = flag_text(f, FLAG_zk_endpoints),
                                   .session_timeout_ms = (uint32_t)flag_ms(f, FLAG_zk_session_timeout),
                                   .digest = flag_text(f, FLAG_zk_digest_credentials) };
    int err = zk_session_new(&c, &s->zk);
    if (err) {
        buf_addf(why, "flag -zk_endpoints: '%s' cannot be used", c.endpoints);
        return err;
    }
    s->listener = zk_listen(s->zk, on_session, s);

    err = run_until(s, &s->connected);
    if (!err) err = await_response(s, zk_ensure_path(s->zk, s->path, on_response, s));
    return explain_failure(s, err, "the group could not be listed");
}

void group_session_close(struct group_session *s)
{
    if (!s) return;
    if (s->zk) {
        zk_unlisten(s->listener);
        zk_forget(s->zk, s);
        zk_session_close(s->zk, NULL, NULL);
    }
    uv_close((uv_handle_t *)&s->timer, NULL);
    while (uv_run(&s->loop, UV_RUN_DEFAULT)) continue; /* a uv_stop() may be pending */
    int rv = uv_loop_close(&s->loop);
    assert(rv == 0);
    buf_release(&s->data);
    free(s);
}
