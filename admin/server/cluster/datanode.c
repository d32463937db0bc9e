#include "admin/server/cluster/datanode.h"

#include "core/base/buf.h"
#include "zk/follower.h"

#include <stdlib.h>

enum { RETRY_MS = 2000 };

struct datanode {
    struct zk_follower follower; /* first */
    struct datanode_config c;
    bool known, reading, dirty, writing;
    bool parent_missing; /* the last attempt to create the znode found no parent */
    int32_t version;     /* of the data that was reported last */
    int64_t modified_ms;
    void (*written)(int err, void *arg);
    void *written_arg;
};

static void read_node(void *datanode);

static void on_made(const struct zk_result *r, void *arg)
{
    struct datanode *n = arg;
    n->reading = false;
    /* A parent that is missing once may just have been deleted. If it is missing again, creating it is denied. */
    bool denied = r->err == ERR_REFUSED || (r->err == ERR_NOT_FOUND && n->parent_missing);
    n->parent_missing = r->err == ERR_NOT_FOUND;
    if (r->err == 0 || (n->parent_missing && !denied))
        read_node(n);
    else
        zk_follower_troubled(&n->follower, denied ? ERR_REFUSED : r->err, "create the group's path");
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
    if (r->err == ERR_NOT_FOUND) {
        n->reading = zk_ensure_path(n->c.session, n->follower.path, on_made, n) == 0;
    } else if (r->err) {
        zk_follower_troubled(&n->follower, r->err, "read the group's znode");
    } else if (n->dirty) {
        read_node(n);
    } else {
        n->known = true;
        n->version = r->version;
        n->modified_ms = r->modified_ms;
        n->c.on_data(r->data, n->c.arg);
    }
}

static void read_node(void *datanode)
{
    struct datanode *n = datanode;
    if (n->reading || n->follower.has_failed) return;
    n->dirty = false;
    n->reading = zk_get_watch(n->c.session, n->follower.path, on_changed, on_read, n) == 0;
}

static void on_session(enum zk_event ev, void *arg)
{
    struct datanode *n = arg;
    if (ev == ZK_LOST) n->known = n->reading = false;
}

int datanode_new(const struct datanode_config *c, struct datanode **ret)
{
    if (!zk_path_is_valid(c->path)) return ERR_INVALID;
    struct datanode *n = xcalloc(1, sizeof(*n));
    n->c = *c;
    n->follower = (struct zk_follower){ .session = c->session,
                                        .retry_ms = RETRY_MS,
                                        .on_event = on_session,
                                        .resume = read_node,
                                        .on_failed = c->on_failed,
                                        .arg = c->arg };
    zk_follower_open(&n->follower, c->path);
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
    if (!n->known || n->follower.has_failed) return ERR_CLOSED;
    if (n->writing) return ERR_BUSY;
    n->written = cb;
    n->written_arg = arg;
    int err = zk_set(n->c.session, n->follower.path, data, n->version, on_written, n);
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

void datanode_free(struct datanode *n)
{
    if (!n) return;
    zk_follower_close(&n->follower);
    free(n);
}
