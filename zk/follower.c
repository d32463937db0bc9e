#include "zk/follower.h"

#include "core/base/alloc.h"
#include "core/base/buf.h"
#include "core/base/err.h"

#include <stdlib.h>

static void fail(struct zk_follower *f, const char *why)
{
    if (f->has_failed) return;
    f->has_failed = true;
    if (f->on_failed) f->on_failed(why, f->arg);
}

static void on_retry(uv_timer_t *t)
{
    struct zk_follower *f = t->data;
    f->resume(f);
}

bool zk_follower_troubled(struct zk_follower *f, int err, const char *what)
{
    if (err == ERR_REFUSED) {
        struct buf why = { 0 };
        zk_refusal(f->session, what, f->path, &why);
        fail(f, buf_cstr(&why));
        buf_release(&why);
    } else if (err && zk_connected(f->session)) {
        uv_timer_start(f->retry, on_retry, f->retry_ms, 0);
    }
    return err != 0;
}

static void on_session(enum zk_event ev, void *follower)
{
    struct zk_follower *f = follower;
    f->on_event(ev, f);
    if (ev == ZK_CONNECTED || ev == ZK_RECONNECTED) f->resume(f);
    if (ev == ZK_AUTH_FAILED) fail(f, "ZooKeeper rejected the credentials");
}

bool zk_path_is_valid(const char *path)
{
    return path && path[0] == '/' && path[1];
}

void zk_follower_open(struct zk_follower *f, const char *path)
{
    f->path = xstrdup(path);
    f->retry = xmalloc(sizeof(*f->retry));
    uv_timer_init(zk_loop(f->session), f->retry);
    f->retry->data = f;
    f->listener = zk_listen(f->session, on_session, f);
    if (zk_connected(f->session)) f->resume(f);
}

static void on_timer_closed(uv_handle_t *h)
{
    free(h);
}

void zk_follower_close(struct zk_follower *f)
{
    zk_forget(f->session, f);
    zk_unlisten(f->listener);
    uv_close((uv_handle_t *)f->retry, on_timer_closed);
    free(f->path);
}
