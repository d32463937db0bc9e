#include "zk/session_internal.h"

#include <stdlib.h>
#include <utlist.h>

enum { REQUESTS_MAX = 10000 }; /* under way at once */

/* The client's callbacks carry one of these. It stays allocated until the client has let go of it. */
struct zk_request {
    struct zk_request *prev, *next;
    struct zk_session *z; /* NULL: abandoned, the session is being closed */
    zk_cb cb;             /* NULL: none, or forgotten */
    void *arg;
    struct zk_watch *watch;
    uint64_t sent_ms; /* or earlier */
    struct buf path;  /* with the chroot */
    bool may_exist;   /* for zk_ensure_path() */
};

struct zk_watch {
    struct zk_watch *prev, *next;
    void (*changed)(void *arg); /* NULL: forgotten */
    void *arg;
};

static int err_of(int rc)
{
    switch (rc) {
    case ZOK:
        return 0;
    case ZNONODE:
        return ERR_NOT_FOUND;
    case ZNODEEXISTS:
        return ERR_EXISTS;
    case ZBADVERSION:
        return ERR_REJECTED;
    case ZNOAUTH:
    case ZAUTHFAILED:
    case ZINVALIDACL:
        return ERR_REFUSED;
    case ZCONNECTIONLOSS:
    case ZOPERATIONTIMEOUT:
    case ZSESSIONEXPIRED:
    case ZSESSIONMOVED:
    case ZINVALIDSTATE:
    case ZCLOSING:
        return ERR_CLOSED;
    default:
        return ERR_IO;
    }
}

/* ---- requests ---- */

static void add_full_path(struct buf *out, const struct zk_session *z, const char *path)
{
    buf_addf(out, "%s%s", z->chroot, z->chroot[0] && strcmp(path, "/") == 0 ? "" : path);
}

/* Unless it returns NULL, it enters the client, and request_sent() must follow. */
static struct zk_request *request_begin(struct zk_session *z, const char *path, zk_cb cb, void *arg)
{
    if (!zk_connected(z) || z->requests.n >= REQUESTS_MAX) return NULL;
    struct zk_request *r = xcalloc(1, sizeof(*r));
    *r = (struct zk_request){ .z = z, .cb = cb, .arg = arg, .sent_ms = uv_now(z->loop) };
    add_full_path(&r->path, z, path);
    DL_PREPEND(z->requests.first, r);
    z->requests.n++;
    zk_enter_client(z);
    return r;
}

static void request_free(struct zk_request *r)
{
    if (r->z) {
        DL_DELETE(r->z->requests.first, r);
        r->z->requests.n--;
    }
    buf_release(&r->path);
    free(r);
}

static void watch_free(struct zk_session *z, struct zk_watch *w)
{
    DL_DELETE(z->requests.watches, w);
    free(w);
}

static struct zk_watch *watch_new(struct zk_session *z, void (*changed)(void *arg), void *arg)
{
    struct zk_watch *w = xcalloc(1, sizeof(*w));
    *w = (struct zk_watch){ .changed = changed, .arg = arg };
    DL_PREPEND(z->requests.watches, w);
    return w;
}

/* Whether a server has sent this result for a session that lives. The client makes up others by itself. */
static bool proves_session(int rc)
{
    return rc == ZOK || rc == ZNONODE || rc == ZNODEEXISTS || rc == ZBADVERSION || rc == ZNOAUTH;
}

static void finish(struct zk_request *r, struct zk_result *res, int rc)
{
    res->err = rc == ZNODEEXISTS && r->may_exist ? 0 : err_of(rc);
    struct zk_session *z = r->z;
    zk_cb cb = r->cb;
    void *arg = r->arg;
    if (z && proves_session(rc)) zk_note_response(z, r->sent_ms);
    /* A read that failed has left no watch behind. */
    if (r->watch && rc != ZOK && z) watch_free(z, r->watch);
    request_free(r);
    if (cb) cb(res, arg);
}

static void on_exists(int rc, const struct Stat *stat, const void *data)
{
    struct zk_result res = { 0 };
    (void)stat;
    finish((struct zk_request *)(uintptr_t)data, &res, rc == ZNONODE ? ZNOAUTH : rc);
}

/* ZooKeeper checks permissions first: below a parent in which we may not create nodes, a create is refused even if the
 * node exists. True: the request goes on by asking whether it does. */
static bool asks_if_exists(struct zk_request *r, int rc)
{
    return rc == ZNOAUTH && r->may_exist && r->z && zoo_aexists(r->z->zh, buf_cstr(&r->path), 0, on_exists, r) == ZOK;
}

static void on_string(int rc, const char *value, const void *data)
{
    struct zk_request *r = (struct zk_request *)(uintptr_t)data;
    struct zk_result res = { 0 };
    if (asks_if_exists(r, rc)) return;
    if (rc == ZOK && value && r->z) res.path = str_c(value + strlen(r->z->chroot));
    finish(r, &res, rc);
}

static void on_void(int rc, const void *data)
{
    struct zk_result res = { 0 };
    finish((struct zk_request *)(uintptr_t)data, &res, rc);
}

static void on_data(int rc, const char *value, int n, const struct Stat *stat, const void *data)
{
    struct zk_result res = { 0 };
    if (rc == ZOK) {
        res.data = n > 0 ? (struct str){ value, (uint32_t)n } : STR("");
        res.owner = stat->ephemeralOwner;
        res.version = stat->version;
        res.modified_ms = stat->mtime;
    }
    finish((struct zk_request *)(uintptr_t)data, &res, rc);
}

static void on_stat(int rc, const struct Stat *stat, const void *data)
{
    struct zk_result res = { 0 };
    if (rc == ZOK) {
        res.version = stat->version;
        res.modified_ms = stat->mtime;
    }
    finish((struct zk_request *)(uintptr_t)data, &res, rc);
}

static void on_strings(int rc, const struct String_vector *v, const void *data)
{
    struct zk_result res = { 0 };
    struct str *names = NULL;
    if (rc == ZOK && v->count > 0) {
        names = xcalloc((size_t)v->count, sizeof(*names));
        for (int i = 0; i < v->count; i++) names[i] = str_c(v->data[i]);
        res.names = names;
        res.n_names = (uint32_t)v->count;
    }
    finish((struct zk_request *)(uintptr_t)data, &res, rc);
    free(names);
}

/* Session events, which reach watches too, are the listeners' business. The client does not use a watch that fired. */
static void on_watch(zhandle_t *zh, int type, int state, const char *path, void *ctx)
{
    (void)state;
    (void)path;
    if (type == ZOO_SESSION_EVENT) return;
    struct zk_session *z = (struct zk_session *)(uintptr_t)zoo_get_context(zh);
    struct zk_watch *w = ctx;
    if (z->state == ZK_STATE_CLOSING) return;
    void (*changed)(void *) = w->changed;
    void *arg = w->arg;
    watch_free(z, w);
    if (changed) changed(arg);
}

void zk_free_watches(struct zk_session *z)
{
    while (z->requests.watches) watch_free(z, z->requests.watches);
}

void zk_abandon_requests(struct zk_session *z)
{
    for (struct zk_request *r = z->requests.first; r; r = r->next) {
        r->z = NULL;
        r->cb = NULL;
    }
    z->requests.first = NULL;
    for (struct zk_watch *w = z->requests.watches; w; w = w->next) w->changed = NULL;
}

void zk_forget(struct zk_session *z, void *arg)
{
    for (struct zk_request *r = z->requests.first; r; r = r->next)
        if (r->arg == arg) r->cb = NULL;
    for (struct zk_watch *w = z->requests.watches; w; w = w->next)
        if (w->arg == arg) w->changed = NULL;
}

/* ---- calls ---- */

/* `rc` is what the client has returned. */
static int request_sent(struct zk_session *z, struct zk_request *r, int rc)
{
    zk_leave_client(z);
    if (rc == ZOK) return 0;
    if (r->watch) watch_free(z, r->watch);
    request_free(r);
    return err_of(rc);
}

static int create(struct zk_session *z, struct zk_request *r, struct str data, int flags)
{
    enum { PERM_READ = 1, PERM_ALL = 31 }; /* ZooKeeper's bits; the client's names of them are no constants */
    static struct ACL open_acl[] = { { PERM_ALL, { (char *)"world", (char *)"anyone" } } };
    static struct ACL own_acl[] = { { PERM_READ, { (char *)"world", (char *)"anyone" } },
                                    { PERM_ALL, { (char *)"auth", (char *)"" } } };
    struct ACL_vector acl = z->digest ? (struct ACL_vector){ 2, own_acl } : (struct ACL_vector){ 1, open_acl };
    int f = (flags & ZK_EPHEMERAL_NODE ? ZOO_EPHEMERAL : 0) | (flags & ZK_SEQUENTIAL ? ZOO_SEQUENCE : 0);
    int rc = zoo_acreate(z->zh, buf_cstr(&r->path), data.p ? data.p : "", (int)data.n, &acl, f, on_string, r);
    return request_sent(z, r, rc);
}

int zk_create(struct zk_session *z, const char *path, struct str data, int flags, zk_cb cb, void *arg)
{
    struct zk_request *r = request_begin(z, path, cb, arg);
    return r ? create(z, r, data, flags) : ERR_CLOSED;
}

int zk_delete(struct zk_session *z, const char *path, zk_cb cb, void *arg)
{
    struct zk_request *r = request_begin(z, path, cb, arg);
    if (!r) return ERR_CLOSED;
    int rc = zoo_adelete(z->zh, buf_cstr(&r->path), -1, on_void, r);
    return request_sent(z, r, rc);
}

int zk_set(struct zk_session *z, const char *path, struct str data, int32_t version, zk_cb cb, void *arg)
{
    struct zk_request *r = request_begin(z, path, cb, arg);
    if (!r) return ERR_CLOSED;
    int rc = zoo_aset(z->zh, buf_cstr(&r->path), data.p ? data.p : "", (int)data.n, version, on_stat, r);
    return request_sent(z, r, rc);
}

int zk_get_watch(struct zk_session *z, const char *path, void (*changed)(void *arg), zk_cb cb, void *arg)
{
    struct zk_request *r = request_begin(z, path, cb, arg);
    if (!r) return ERR_CLOSED;
    if (changed) r->watch = watch_new(z, changed, arg);
    int rc = zoo_awget(z->zh, buf_cstr(&r->path), changed ? on_watch : NULL, r->watch, on_data, r);
    return request_sent(z, r, rc);
}

int zk_get(struct zk_session *z, const char *path, zk_cb cb, void *arg)
{
    return zk_get_watch(z, path, NULL, cb, arg);
}

int zk_children_watch(struct zk_session *z, const char *path, void (*changed)(void *arg), zk_cb cb, void *arg)
{
    struct zk_request *r = request_begin(z, path, cb, arg);
    if (!r) return ERR_CLOSED;
    if (changed) r->watch = watch_new(z, changed, arg);
    int rc = zoo_awget_children(z->zh, buf_cstr(&r->path), changed ? on_watch : NULL, r->watch, on_strings, r);
    return request_sent(z, r, rc);
}

int zk_children(struct zk_session *z, const char *path, zk_cb cb, void *arg)
{
    return zk_children_watch(z, path, NULL, cb, arg);
}

/* ---- making a path ---- */

/* Only the answer for the last node counts. Parents may exist, or refuse the create, and ZooKeeper handles a session's
 * requests in order. */
int zk_ensure_path(struct zk_session *z, const char *path, zk_cb cb, void *arg)
{
    struct buf full = { 0 };
    add_full_path(&full, z, path);
    const char *text = buf_cstr(&full);
    int rc = 0;
    for (const char *p = strchr(text + 1, '/'); p && !rc; p = strchr(p + 1, '/')) {
        struct zk_request *parent = request_begin(z, path, NULL, NULL);
        if (parent) parent->path.len = (size_t)(p - text);
        rc = parent ? create(z, parent, STR(""), ZK_PERSISTENT) : ERR_CLOSED;
    }
    buf_release(&full);
    if (rc) return rc;

    struct zk_request *r = request_begin(z, path, cb, arg);
    if (!r) return ERR_CLOSED;
    r->may_exist = true;
    return create(z, r, STR(""), ZK_PERSISTENT);
}

void zk_refusal(const struct zk_session *z, const char *what, const char *path, struct buf *out)
{
    buf_addf(out, "no permission to %s: the ACL of %s%s is for other credentials (-zk_digest_credentials)", what,
             z->chroot, path);
}
