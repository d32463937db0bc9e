#include "admin/server/cluster/datanode.h"

#include "core/base/buf.h"

#include <stdlib.h>

enum { RETRY_MS = 2000 };

struct datanode {
    struct datanode_config c;
    char *path;
    struct zk_listener *listener;
    uv_timer_t *retry; /* allocated by itself, since closing it takes longer than freeing the node */
    bool known, reading, dirty, writing, over;
    bool parent_missing; /* the last attempt to create the znode found no parent */
    int32_t version;     /* of the data that was reported last */
    int64_t modified_ms;
    void (*written)(int err, void *arg);
    void *written_arg;
};

static void read_node(struct datanode *n);

static void fail(struct datanode *n, const char *why)
{
    if (n->over) return;
    n->over = true;
    n->c.on_failed(why, n->c.arg);
}

static void on_retry(uv_timer_t *t)
{
    read_node(t->data);
}

static void retry_later(struct datanode *n)
{
    if (zk_connected(n->c.session)) uv_timer_start(n->retry, on_retry, RETRY_MS, 0);
}

static void tell(struct datanode *n, const struct zk_result *r)
{
    n->known = true;
    n->version = r->version;
    n->modified_ms = r->modified_ms;
    n->c.on_data(r->data, n->c.arg);
}

static void refuse(struct datanode *n, const char *what)
{
    struct buf why = { 0 };
    zk_refusal(n->c.session, what, n->path, &why);
    fail(n, buf_cstr(&why));
    buf_release(&why);
}

static void on_made(const struct zk_result *r, void *arg)
{
    struct datanode *n = arg;
    n->reading = false;
    /* A parent that is missing once may just have been deleted. If it is missing again, creating it is denied. */
    bool denied = r->err == ERR_REFUSED || (r->err == ERR_NOT_FOUND && n->parent_missing);
    n->parent_missing = r->err == ERR_NOT_FOUND;
    if (r->err == 0 || (n->parent_missing && !denied))
        read_node(n);
    else if (denied)
        refuse(n, "create the group's path");
    else
        retry_later(n);
}

static void on_changed(void *arg)
{
    struct datanode *n = arg;
    n->dirty = true;
    read_node(n);
}

static void on_read(const struct zk_result *r, void *arg)
{
    struct datanode *n = arg;
    n->reading = false;
    if (r->err == ERR_NOT_FOUND)
        n->reading = zk_ensure_path(n->c.session, n->path, on_made, n) == 0;
    else if (r->err == ERR_REFUSED)
        refuse(n, "read the group's znode");
    else if (r->err)
        retry_later(n);
    else if (n->dirty)
        read_node(n);
    else
        tell(n, r);
}

static void read_node(struct datanode *n)
{
    if (n->reading || n->over) return;
    n->dirty = false;
    n->reading = zk_get_watch(n->c.session, n->path, on_changed, on_read, n) == 0;
}

static void on_session(enum zk_event ev, void *arg)
{
    struct datanode *n = arg;
    if (ev == ZK_LOST)
        n->known = n->reading = false;
    else if (ev == ZK_CONNECTED || ev == ZK_RECONNECTED)
        read_node(n);
    else if (ev == ZK_AUTH_FAILED)
        fail(n, "ZooKeeper rejected the credentials");
}

int datanode_new(const struct datanode_config *c, struct datanode **ret)
{
    if (!c->path || c->path[0] != '/' || !c->path[1]) return ERR_INVALID;
    struct datanode *n = xcalloc(1, sizeof(*n));
    n->c = *c;
    n->path = xstrdup(c->path);
    n->retry = xmalloc(sizeof(*n->retry));
    uv_timer_init(zk_loop(c->session), n->retry);
    n->retry->data = n;
    n->listener = zk_listen(c->session, on_session, n);
    if (zk_connected(c->session)) read_node(n);
    *ret = n;
    return 0;
}

static void on_written(const struct zk_result *r, void *arg)
{
    struct datanode *n = arg;
    n->writing = false;
    if (r->err == 0) n->version = r->version;
    if (r->err == ERR_REJECTED) on_changed(n);
    n->written(r->err, n->written_arg);
}

int datanode_write(struct datanode *n, struct str data, void (*cb)(int err, void *arg), void *arg)
{
    if (!n->known || n->over) return ERR_CLOSED;
    if (n->writing) return ERR_BUSY;
    n->written = cb;
    n->written_arg = arg;
    int err = zk_set(n->c.session, n->path, data, n->version, on_written, n);
    n->writing = err == 0;
    return err;
}

int64_t datanode_modified_ms(const struct datanode *n)
{
    return n->modified_ms;
}

uint64_t datanode_number(struct str data, const char *key, int base)
{
    struct buf text = { 0 };
    if (data.n) buf_add_str(&text, data);
    const char *at = strstr(buf_cstr(&text), key);
    uint64_t number = at ? strtoull(at + strlen(key), NULL, base) : 0;
    buf_release(&text);
    return number;
}

static void on_closed(uv_handle_t *h)
{
    free(h);
}

void datanode_free(struct datanode *n)
{
    if (!n) return;
    zk_forget(n->c.session, n);
    zk_unlisten(n->listener);
    uv_close((uv_handle_t *)n->retry, on_closed);
    free(n->path);
    free(n);
}
