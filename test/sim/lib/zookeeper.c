/* Each packet is a length and a record. Numbers are big-endian; a string is a length and its bytes. The records are
 * those of the client's header zookeeper.jute.h. */
#include "test/sim/lib/zookeeper.h"

#include "core/base/arena.h"
#include "test/sim/lib/network.h"
#include "test/sim/lib/thread.h"

#include <assert.h>
#include <utlist.h>
#include <zookeeper/zookeeper.h>

enum { PORT = 2181, TICK_US = 200000, NOTIFICATION_XID = -1 };

struct session {
    struct session *next;
    int64_t id, timeout_ms;
    const struct sim_node *client;
    uint64_t heard_us;
    bool ended;
};

struct watch {
    struct watch *next;
    struct str path;
    bool children;
};

struct connection {
    struct connection *next;
    struct socket *socket;
    struct session *session; /* NULL before the handshake */
    struct watch *watches;
};

struct znode {
    struct znode *next, *parent;
    struct str path, data;
    struct Stat stat;
};

static struct {
    struct sim_node *node;
    struct arena memory; /* of everything, until the run ends */
    struct znode *znodes, *backup;
    struct session *sessions;
    struct connection *connections;
    struct znode *empty; /* the first backup */
    int64_t zxid, clock_ahead_ms;
    uint64_t down_until_us;
} server;

/* ---- encoding ---- */

static int64_t take_number(struct str *in, uint32_t bytes)
{
    uint64_t value = 0;
    assert(in->n >= bytes);
    for (uint32_t i = 0; i < bytes; i++) value = value << 8 | (uint8_t)in->p[i];
    *in = (struct str){ in->p + bytes, in->n - bytes };
    return bytes == 4 ? (int32_t)value : (int64_t)value;
}

static struct str take_string(struct str *in)
{
    int64_t length = take_number(in, 4);
    struct str s = { in->p, length < 0 ? 0 : (uint32_t)length };
    assert(in->n >= s.n);
    *in = (struct str){ in->p + s.n, in->n - s.n };
    return arena_str(&server.memory, s);
}

static void put_number(struct buf *out, int64_t value, unsigned bytes)
{
    while (bytes--) buf_addc(out, (char)((uint64_t)value >> 8 * bytes));
}

static void put_string(struct buf *out, struct str s)
{
    put_number(out, s.n, 4);
    buf_add_str(out, s);
}

static void put_stat(struct buf *out, const struct znode *z)
{
    const struct Stat *s = &z->stat;
    const int64_t fields[][2] = { { s->czxid, 8 },       { s->mzxid, 8 },          { s->ctime, 8 },
                                  { s->mtime, 8 },       { s->version, 4 },        { s->cversion, 4 },
                                  { s->aversion, 4 },    { s->ephemeralOwner, 8 }, { z->data.n, 4 },
                                  { s->numChildren, 4 }, { s->pzxid, 8 } };
    for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++)
        put_number(out, fields[i][0], (unsigned)fields[i][1]);
}

/* Years ahead of the nodes' clocks, which nothing may compare it with. */
static int64_t clock_ms(void)
{
    return INT64_C(1800000000000) + server.clock_ahead_ms + (int64_t)(server.node->c->w.now_us / 1000);
}

/* Releases the record. */
static void send_packet(struct connection *c, struct buf *record)
{
    struct buf packet = { 0 };
    put_string(&packet, (struct str){ (char *)record->data, (uint32_t)record->len });
    if (!c->socket->closed) socket_write(c->socket, packet.data, packet.len);
    buf_release(&packet);
    buf_release(record);
}

/* Releases the body. */
static void send_reply(struct connection *c, int64_t xid, int error, struct buf *body)
{
    struct buf record = { 0 };
    put_number(&record, xid, 4);
    put_number(&record, xid == NOTIFICATION_XID ? -1 : server.zxid, 8);
    put_number(&record, error, 4);
    buf_add(&record, body->data, body->len);
    buf_release(body);
    send_packet(c, &record);
}

/* ---- znodes and watches ---- */

static struct znode *find_znode(struct str path)
{
    struct znode *z = server.znodes;
    while (z && !str_eq(z->path, path)) z = z->next;
    return z;
}

static void notify(struct connection *c, int event, struct str path)
{
    struct buf body = { 0 };
    put_number(&body, event, 4);
    put_number(&body, ZOO_CONNECTED_STATE, 4);
    put_string(&body, path);
    send_reply(c, NOTIFICATION_XID, ZOK, &body);
}

static void add_watch(struct connection *c, struct str path, bool children)
{
    struct watch *w = ARENA_NEW(&server.memory, struct watch);
    *w = (struct watch){ c->watches, path, children };
    c->watches = w;
}

static void trigger_watches(int event, struct str path)
{
    for (struct connection *c = server.connections; c; c = c->next) {
        bool triggered = false;
        for (struct watch **at = &c->watches; *at;) {
            bool concerned = event == ZOO_DELETED_EVENT || (*at)->children == (event == ZOO_CHILD_EVENT);
            if (concerned && str_eq((*at)->path, path)) {
                *at = (*at)->next;
                triggered = true;
            } else {
                at = &(*at)->next;
            }
        }
        if (triggered && !c->session->ended) notify(c, event, path);
    }
}

/* A client that reconnects names its watches, and is told what it has missed. */
static void restore_watches(struct connection *c, struct str *in)
{
    enum { DATA, EXISTENCE, CHILDREN, LISTS };
    int64_t seen = take_number(in, 8);
    for (int list = DATA; list < LISTS; list++) {
        for (int64_t n = take_number(in, 4); n > 0; n--) {
            struct str path = take_string(in);
            const struct znode *z = find_znode(path);
            assert(list != EXISTENCE);
            if (!z)
                notify(c, ZOO_DELETED_EVENT, path);
            else if ((list == DATA ? z->stat.mzxid : z->stat.pzxid) > seen)
                notify(c, list == DATA ? ZOO_CHANGED_EVENT : ZOO_CHILD_EVENT, path);
            else
                add_watch(c, path, list == CHILDREN);
        }
    }
}

static void change_children(struct znode *parent, int added)
{
    parent->stat.numChildren += added;
    parent->stat.cversion++;
    parent->stat.pzxid = ++server.zxid;
    trigger_watches(ZOO_CHILD_EVENT, parent->path);
}

static int create_znode(const struct session *s, struct str *in, struct buf *out)
{
    struct str path = take_string(in), data = take_string(in);
    for (int64_t acls = take_number(in, 4); acls > 0; acls--) {
        take_number(in, 4);
        take_string(in);
        take_string(in);
    }
    int64_t flags = take_number(in, 4);

    struct znode *parent = find_znode((struct str){ path.p, (uint32_t)(strrchr(path.p, '/') - path.p) });
    if (!parent) return ZNONODE;
    if (parent->stat.ephemeralOwner) return ZNOCHILDRENFOREPHEMERALS;
    if (flags & ZOO_SEQUENCE) path = arena_strf(&server.memory, "%s%010d", path.p, parent->stat.cversion);
    if (find_znode(path)) return ZNODEEXISTS;

    node_trace(server.node, "zookeeper: %u creates %s", s->client->id, path.p);
    change_children(parent, 1);
    struct znode *z = ARENA_NEW(&server.memory, struct znode);
    *z = (struct znode){ .next = server.znodes, .parent = parent, .path = path, .data = data };
    z->stat.czxid = z->stat.mzxid = z->stat.pzxid = server.zxid;
    z->stat.ctime = z->stat.mtime = clock_ms();
    z->stat.ephemeralOwner = flags & ZOO_EPHEMERAL ? s->id : 0;
    server.znodes = z;
    put_string(out, path);
    return ZOK;
}

static void delete_znode(struct znode *z)
{
    node_trace(server.node, "zookeeper: %s deleted", z->path.p);
    LL_DELETE(server.znodes, z);
    trigger_watches(ZOO_DELETED_EVENT, z->path);
    change_children(z->parent, -1);
}

static int set_or_delete_znode(int64_t operation, struct str *in, struct buf *out)
{
    struct znode *z = find_znode(take_string(in));
    struct str data = operation == ZOO_SETDATA_OP ? take_string(in) : STR("");
    int64_t version = take_number(in, 4);
    if (!z) return ZNONODE;
    if (version != -1 && version != z->stat.version) return ZBADVERSION;

    if (operation == ZOO_DELETE_OP) {
        if (z->stat.numChildren) return ZNOTEMPTY;
        delete_znode(z);
        return ZOK;
    }
    z->data = data;
    z->stat.version++;
    z->stat.mzxid = ++server.zxid;
    z->stat.mtime = clock_ms();
    trigger_watches(ZOO_CHANGED_EVENT, z->path);
    put_stat(out, z);
    return ZOK;
}

static int read_znode(struct connection *c, bool children, struct str *in, struct buf *out)
{
    const struct znode *z = find_znode(take_string(in));
    if (!z) return ZNONODE;
    if (take_number(in, 1)) add_watch(c, z->path, children);

    if (!children) {
        put_string(out, z->data);
        put_stat(out, z);
        return ZOK;
    }
    put_number(out, z->stat.numChildren, 4);
    for (const struct znode *child = server.znodes; child; child = child->next)
        if (child->parent == z) put_string(out, str_c(child->path.p + z->path.n + 1));
    return ZOK;
}

/* ---- sessions ---- */

static void end_session(struct session *s)
{
    s->ended = true;
    LL_DELETE(server.sessions, s);
    for (struct znode *z = server.znodes; z; z = z->next)
        if (z->stat.ephemeralOwner == s->id) delete_znode(z);
}

static void disconnect(const struct session *s)
{
    for (struct connection *c = server.connections; c; c = c->next)
        if (c->session == s) socket_close(c->socket);
}

/* Starts or resumes a session. A response without an id says that it has expired. */
static void serve_handshake(struct connection *c, struct str in)
{
    take_number(&in, 4);
    take_number(&in, 8);
    int64_t timeout_ms = take_number(&in, 4), id = take_number(&in, 8);

    struct session *s;
    LL_SEARCH_SCALAR(server.sessions, s, id, id);
    if (s) disconnect(s);
    if (!id) {
        s = ARENA_NEW(&server.memory, struct session);
        *s = (struct session){ .id = ++server.zxid, .timeout_ms = timeout_ms, .client = c->socket->remote };
        LL_PREPEND(server.sessions, s);
    }
    c->session = s;

    struct buf record = { 0 };
    put_number(&record, 0, 4);
    put_number(&record, s ? s->timeout_ms : 0, 4);
    put_number(&record, s ? s->id : 0, 8);
    put_string(&record, STR("sixteen bytes..."));
    put_number(&record, false, 1); /* read-only */
    send_packet(c, &record);
    if (!s) socket_close(c->socket);
}

static void serve_request(struct connection *c, struct str in)
{
    int64_t xid = take_number(&in, 4), operation = take_number(&in, 4);
    struct buf body = { 0 };
    int error = ZOK;

    if (operation == ZOO_CREATE_OP)
        error = create_znode(c->session, &in, &body);
    else if (operation == ZOO_SETDATA_OP || operation == ZOO_DELETE_OP)
        error = set_or_delete_znode(operation, &in, &body);
    else if (operation == ZOO_GETDATA_OP || operation == ZOO_GETCHILDREN_OP)
        error = read_znode(c, operation == ZOO_GETCHILDREN_OP, &in, &body);
    else if (operation == ZOO_SETWATCHES_OP)
        restore_watches(c, &in);
    else if (operation == ZOO_CLOSE_OP)
        end_session(c->session);
    else if (operation != ZOO_PING_OP)
        checker_fail(&server.node->c->check, "ZooKeeper operation %d is not modelled", (int)operation);

    send_reply(c, xid, error, &body);
    if (operation == ZOO_CLOSE_OP) socket_close(c->socket);
}

static void serve_connection(struct connection *c)
{
    struct buf *received = &c->socket->received;
    while (received->len >= 4) {
        struct str in = { (char *)received->data, (uint32_t)received->len }, length = in;
        if (take_number(&length, 4) > in.n - 4) break;
        struct str packet = take_string(&in);
        buf_consume(received, 4 + packet.n);

        if (!c->session)
            serve_handshake(c, packet);
        else if (!c->session->ended)
            serve_request(c, packet);
        if (c->session) c->session->heard_us = server.node->c->w.now_us;
    }
    if (c->socket->eof || c->socket->error) socket_close(c->socket);
}

static void run_server(struct sim_node *n)
{
    const struct world *w = &n->c->w;
    struct socket *listener = socket_new(n);
    listener->port = PORT;
    listener->listening = true;

    for (;; thread_wait(n, w->now_us + TICK_US)) {
        bool down = w->now_us < server.down_until_us;
        for (struct socket *s; (s = socket_accept(listener));) {
            struct connection *c = ARENA_NEW(&server.memory, struct connection);
            c->socket = s;
            LL_APPEND(server.connections, c);
        }

        for (struct connection *c = server.connections; c; c = c->next) {
            if (down) socket_close(c->socket);
            serve_connection(c);
            if (c->socket->closed) LL_DELETE(server.connections, c);
        }

        for (struct session *s = server.sessions; s; s = s->next) {
            if (down) s->heard_us = server.down_until_us;
            if (w->now_us < s->heard_us + (uint64_t)s->timeout_ms * 1000) continue;
            disconnect(s);
            end_session(s);
        }
    }
}

void zookeeper_start(struct cluster *c)
{
    server.znodes = ARENA_NEW(&server.memory, struct znode);
    server.znodes->path = STR("");
    zookeeper_back_up();
    server.node = &c->nodes[NODE_ZOOKEEPER];
    server.node->main = run_server;
    node_start(server.node);
}

void zookeeper_restart(uint64_t down_us)
{
    node_trace(server.node, "sim: ZooKeeper is down for %.3f s", (double)down_us / SECOND_US);
    server.down_until_us = server.node->c->w.now_us + down_us;
    threads_wake(server.node, server.node);
}

void zookeeper_expire(const struct sim_node *n)
{
    node_trace(n, "sim: session expired");
    for (struct session *s = server.sessions; s; s = s->next)
        if (s->client == n) end_session(s);
}

static struct znode *copy_persistent_znodes(const struct znode *from)
{
    struct znode *copies = NULL;
    for (const struct znode *z = from; z; z = z->next) {
        if (z->stat.ephemeralOwner) continue;
        struct znode *copy = ARENA_NEW(&server.memory, struct znode);
        *copy = *z;
        copy->stat.numChildren = 0;
        LL_APPEND(copies, copy);
    }
    for (struct znode *z = copies; z; z = z->next) {
        struct znode *parent = copies;
        while (z->parent && !str_eq(parent->path, z->parent->path)) parent = parent->next;
        if (z->parent) (z->parent = parent)->stat.numChildren++;
    }
    return copies;
}

void zookeeper_back_up(void)
{
    server.backup = copy_persistent_znodes(server.znodes);
    if (!server.empty) server.empty = server.backup;
}

void zookeeper_restore(void)
{
    node_trace(server.node, "sim: ZooKeeper is restored");
    for (struct session *s = server.sessions; s; s = s->next) disconnect(s);
    for (struct session *s = server.sessions; s; s = s->next) end_session(s);
    server.znodes = copy_persistent_znodes(server.backup);
}

void zookeeper_erase(void)
{
    server.backup = server.empty;
    zookeeper_restore();
}

void zookeeper_clear(const char *path)
{
    node_trace(server.node, "sim: %s is deleted", path);
    struct znode *z = find_znode(str_c(path));
    assert(z);
    z->data = STR("");
    z->stat.mtime = clock_ms();
}

void zookeeper_set_clock(int64_t ahead_ms)
{
    node_trace(server.node, "sim: ZooKeeper's clock is %lld ms ahead", (long long)ahead_ms);
    server.clock_ahead_ms = ahead_ms;
}

unsigned zookeeper_count(const char *prefix)
{
    unsigned n = 0;
    for (const struct znode *z = server.znodes; z; z = z->next) n += strncmp(z->path.p, prefix, strlen(prefix)) == 0;
    return n;
}

const char *zookeeper_data(const char *path)
{
    const struct znode *z = find_znode(str_c(path));
    return z ? z->data.p : "";
}
