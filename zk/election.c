#include "zk/election.h"

#include "core/base/buf.h"
#include "core/base/logline.h"
#include "zk/follower.h"

#include <assert.h>
#include <cjson/cJSON.h>
#include <stdlib.h>

enum { RETRY_MS = 1000, EVICTION_RESPONSE_MS = 250 };

enum role {
    WATCHING, /* only follows the advertised leader */
    CANDIDATE,
    ELECTED,
    ADVERTISING, /* elected, and advertised */
    DEFEATED,    /* still follows the advertised leader */
    FAILED,
};

/* Requests run one after the other: list the children, then read the one that matters. A change in between sets
 * `dirty`, and they run again. */
struct zk_election {
    struct zk_follower follower; /* first */
    struct zk_election_config cfg;
    char *endpoint_name, *uuid;
    char *candidate, *member; /* names of our nodes; NULL: there is none */
    char *reading;            /* the advertisement that is being read */
    bool doubtful;            /* nobody answered whether our advertisement was created */
    char *pin;                /* the name of the pin that we want; NULL: none */
    unsigned pins;            /* numbers the pins, so that one that is being deleted is not taken for the next */
    struct zk_line line;
    struct buf ahead; /* the names behind line.ahead, each with its zero; emptied when they are evicted */
    enum role role;
    bool busy, dirty, creating_candidate, creating_member;
    bool leader_known, ambiguous;
    struct zk_endpoint leader; /* host "": none */
};

static void look(void *election);

/* ---- the advertisement ---- */

static cJSON *endpoint_json(const char *host, uint16_t port)
{
    cJSON *o = cJSON_CreateObject();
    cJSON_AddStringToObject(o, "host", host);
    cJSON_AddNumberToObject(o, "port", port);
    return o;
}

void zk_service_write(struct buf *out, const struct zk_endpoint *e, const char *endpoint_name, enum zk_readers readers)
{
    uint16_t named = e->https_port && strcmp(endpoint_name, "https") == 0 ? e->https_port : e->port;
    cJSON *o = cJSON_CreateObject();
    cJSON_AddItemToObject(o, "serviceEndpoint", endpoint_json(e->host, e->port));
    cJSON *more = cJSON_AddObjectToObject(o, "additionalEndpoints");
    cJSON_AddItemToObject(more, endpoint_name, endpoint_json(e->host, named));

    /* gorealis rejects a second additional endpoint. Each of Aurora's readers ignores a field that it does not know. */
    if (readers == ZK_AURORAS_READERS && (e->https_port || e->thrift_port))
        more = cJSON_AddObjectToObject(o, "otherEndpoints");
    if (e->https_port) cJSON_AddItemToObject(more, "tls", endpoint_json(e->host, e->https_port));
    if (e->thrift_port) cJSON_AddItemToObject(more, "thrift", endpoint_json(e->host, e->thrift_port));
    cJSON_AddStringToObject(o, "status", "ALIVE");
    char *text = cJSON_PrintUnformatted(o);
    if (!text) abort();
    buf_adds(out, text);
    cJSON_free(text);
    cJSON_Delete(o);
}

/* The host becomes part of a Location header, so only harmless characters are allowed. */
static bool is_host(const char *s)
{
    return str_is_alnum_or(str_c(s), "-._:[]%") && strlen(s) < sizeof(((struct zk_endpoint *)0)->host);
}

/* 0: there is no valid one. */
static uint16_t port_of(const cJSON *endpoint)
{
    const cJSON *port = cJSON_GetObjectItemCaseSensitive(endpoint, "port");
    return cJSON_IsNumber(port) && port->valueint > 0 && port->valueint < 65536 ? (uint16_t)port->valueint : 0;
}

int zk_service_read(struct str json, struct zk_endpoint *ret)
{
    cJSON *o = json.n ? cJSON_ParseWithLength(json.p, json.n) : NULL;
    const cJSON *s = cJSON_GetObjectItemCaseSensitive(o, "serviceEndpoint");
    const cJSON *host = cJSON_GetObjectItemCaseSensitive(s, "host");
    const cJSON *more = cJSON_GetObjectItemCaseSensitive(o, "otherEndpoints");
    if (!more) more = cJSON_GetObjectItemCaseSensitive(o, "additionalEndpoints");
    int rc = ERR_MALFORMED;
    if (cJSON_IsString(host) && is_host(host->valuestring) && port_of(s)) {
        struct zk_endpoint e = { .port = port_of(s),
                                 .https_port = port_of(cJSON_GetObjectItemCaseSensitive(more, "tls")) };
        strcpy(e.host, host->valuestring);
        *ret = e;
        rc = 0;
    }
    cJSON_Delete(o);
    return rc;
}

/* ---- outcomes ---- */

static void on_failed(const char *why, void *election)
{
    struct zk_election *e = election;
    e->role = FAILED;
    e->cfg.on_failed(why, e->cfg.arg);
}

static bool is_elected(const struct zk_election *e)
{
    return e->role == ELECTED || e->role == ADVERTISING;
}

static void defeat(struct zk_election *e, const char *why)
{
    assert(is_elected(e));
    e->role = DEFEATED;
    e->cfg.on_defeated(why, e->cfg.arg);
}

static void tell_leader(struct zk_election *e, const struct zk_endpoint *now)
{
    bool same = e->leader_known && e->leader.port == now->port && e->leader.https_port == now->https_port &&
                strcmp(e->leader.host, now->host) == 0;
    e->leader = *now;
    e->leader_known = true;
    if (!same) e->cfg.on_leader(now->host[0] ? &e->leader : NULL, e->cfg.arg);
}

static void child_path(const struct zk_election *e, const char *name, struct buf *out)
{
    buf_addf(out, "%s/%s", e->follower.path, name);
}

/* ---- own nodes ---- */

static char *last_part(struct str path)
{
    const char *slash = strrchr(path.p, '/');
    assert(slash);
    return xstrdup(slash + 1);
}

static void on_candidate(const struct zk_result *r, void *arg)
{
    struct zk_election *e = arg;
    e->creating_candidate = false;
    if (zk_follower_troubled(&e->follower, r->err, "become a candidate"))
        return; /* if the node was created all the same, look() finds it by its uuid */
    e->candidate = last_part(r->path);
    look(e);
}

static void on_advertised(const struct zk_result *r, void *arg)
{
    struct zk_election *e = arg;
    e->creating_member = false;
    e->doubtful = r->err == ERR_CLOSED;
    if (zk_follower_troubled(&e->follower, r->err, "announce the leader")) return;
    e->member = last_part(r->path);
    look(e);
}

static void make_candidate(struct zk_election *e)
{
    if (e->creating_candidate) return;
    struct buf p = { 0 };
    buf_addf(&p, "%s/_c_%s-lock-", e->follower.path, e->uuid);
    e->creating_candidate = zk_create(e->cfg.session, buf_cstr(&p), str_c(e->cfg.self.host),
                                      ZK_EPHEMERAL_NODE | ZK_SEQUENTIAL, on_candidate, e) == 0;
    buf_release(&p);
}

static void make_member(struct zk_election *e)
{
    if (e->creating_member) return;
    struct buf p = { 0 }, json = { 0 };
    buf_addf(&p, "%s/member_", e->follower.path);
    zk_service_write(&json, &e->cfg.self, e->endpoint_name, ZK_AURORAS_READERS);
    e->creating_member = zk_create(e->cfg.session, buf_cstr(&p), buf_str(&json), ZK_EPHEMERAL_NODE | ZK_SEQUENTIAL,
                                   on_advertised, e) == 0;
    buf_release(&p);
    buf_release(&json);
}

static void delete_node(struct zk_election *e, const char *name)
{
    if (!name) return;
    struct buf p = { 0 };
    child_path(e, name, &p);
    zk_delete(e->cfg.session, buf_cstr(&p), NULL, NULL);
    buf_release(&p);
}

static void make_pin(struct zk_election *e)
{
    struct buf p = { 0 };
    child_path(e, e->pin, &p);
    zk_create(e->cfg.session, buf_cstr(&p), str_c(e->cfg.self.host), ZK_EPHEMERAL_NODE, NULL, NULL);
    buf_release(&p);
}

/* ---- looking at the children ---- */

static void done_looking(struct zk_election *e)
{
    e->busy = false;
    if (e->dirty) look(e);
}

/* A second advertisement of ours would hide the leader from everybody, so the one that has been read is adopted if it
 * is ours. */
static void settle_doubt(struct zk_election *e, int64_t owner)
{
    e->doubtful = false;
    if (owner != zk_session_id(e->cfg.session)) {
        if (e->role == ADVERTISING && !e->member) make_member(e);
        return;
    }
    free(e->member);
    e->member = e->reading;
    e->reading = NULL;
}

static void on_member_data(const struct zk_result *r, void *arg)
{
    struct zk_election *e = arg;
    struct zk_endpoint leader = { 0 };
    if (r->err == ERR_CLOSED) {
        e->busy = false;
        return;
    }
    e->ambiguous = r->err == 0 && zk_service_read(r->data, &leader);
    if (e->ambiguous)
        logline(LOG_WARN, "leader-unreadable", "path=%s data=%s", e->follower.path, log_value(r->data).text);
    if (r->err == 0 && e->doubtful) settle_doubt(e, r->owner);
    tell_leader(e, &leader);
    done_looking(e);
}

/* There is a leader only if there is exactly one advertisement. */
static void look_at_members(struct zk_election *e, const struct zk_result *r)
{
    const char *only = NULL;
    unsigned n = 0;
    bool own = false;
    for (uint32_t i = 0; i < r->n_names; i++) {
        if (!str_has_prefix(r->names[i], "member_")) continue;
        only = r->names[i].p;
        n++;
        own = own || (e->member && strcmp(only, e->member) == 0);
    }
    if (e->member && !own) {
        free(e->member);
        e->member = NULL;
    }
    if (n == 0) e->doubtful = false;
    if (e->role == ADVERTISING && !e->member && !e->doubtful) make_member(e);
    if (n != 1) {
        e->ambiguous = n > 1;
        tell_leader(e, &(struct zk_endpoint){ 0 });
        done_looking(e);
        return;
    }
    struct buf p = { 0 };
    free(e->reading);
    e->reading = xstrdup(only);
    child_path(e, only, &p);
    if (zk_get(e->cfg.session, buf_cstr(&p), on_member_data, e)) e->busy = false;
    buf_release(&p);
}

static void look_at_candidates(struct zk_election *e, const struct zk_result *r)
{
    if (e->role != CANDIDATE && !is_elected(e)) return;
    const char *mine = NULL, *first = NULL;
    struct buf prefix = { 0 };
    buf_addf(&prefix, "_c_%s-lock-", e->uuid);
    for (uint32_t i = 0; i < r->n_names; i++) {
        const char *name = r->names[i].p;
        if (str_has_prefix(r->names[i], buf_cstr(&prefix)) &&
            (!mine || strcmp(zk_lock_key(name), zk_lock_key(mine)) < 0))
            mine = name;
        if (!first || strcmp(zk_lock_key(name), zk_lock_key(first)) < 0) first = name;
    }
    buf_release(&prefix);
    free(e->candidate);
    e->candidate = mine ? xstrdup(mine) : NULL;
    if (!mine) {
        if (is_elected(e))
            defeat(e, "our candidate node was deleted");
        else
            make_candidate(e);
        return;
    }
    if (e->role == CANDIDATE && strcmp(first, mine) == 0) {
        e->role = ELECTED;
        e->cfg.on_elected(e->cfg.arg);
    }
}

/* Whether the znode would otherwise be in the way until a session expires: an earlier candidate or pin of this process,
 * or the advertisement of an evicted leader. */
static bool is_leftover(const struct zk_election *e, struct str name)
{
    uint64_t process = zk_marked_process(e->uuid);
    if (!process) return false;
    if (str_has_prefix(name, "member_")) return e->role == ADVERTISING && !e->member && !e->creating_member;
    if (zk_marked_process(name.p) != process) return false;
    return str_has_prefix(name, ZK_PIN_PREFIX) ? !str_eq(name, str_c(e->pin)) : !strstr(name.p, e->uuid);
}

static void look_at_line(struct zk_election *e, const struct zk_result *r)
{
    e->line = zk_line_read(r->names, r->n_names, e->candidate, e->pin);
    buf_reset(&e->ahead);
    for (uint32_t i = 0, n = 0; i < r->n_names; i++) {
        struct str name = r->names[i];
        if (is_leftover(e, name)) delete_node(e, name.p);
        if (zk_is_ahead(name.p, e->candidate) && n++ < ZK_LINE_MAX) buf_add(&e->ahead, name.p, name.n + 1);
    }

    if (e->pin && !e->line.pinned) make_pin(e);
    if (e->cfg.on_line) e->cfg.on_line(e->cfg.arg);
}

static void on_path(const struct zk_result *r, void *arg)
{
    struct zk_election *e = arg;
    e->busy = false;
    if (!zk_follower_troubled(&e->follower, r->err, "create the path")) look(e);
}

/* The path is made only if it is missing: even the refusal to create an existing node waits for ZooKeeper's disk. */
static void on_children(const struct zk_result *r, void *arg)
{
    struct zk_election *e = arg;
    if (r->err == ERR_NOT_FOUND) {
        e->busy = zk_ensure_path(e->cfg.session, e->follower.path, on_path, e) == 0;
    } else if (r->err) {
        e->busy = false;
        zk_follower_troubled(&e->follower, r->err, "list the candidates");
    } else {
        look_at_candidates(e, r);
        look_at_line(e, r);
        look_at_members(e, r);
    }
}

static void look(void *election)
{
    struct zk_election *e = election;
    if (e->role == FAILED || e->busy) {
        e->dirty = true;
        return;
    }
    e->dirty = false;
    e->busy = zk_children_watch(e->cfg.session, e->follower.path, look, on_children, e) == 0;
}

/* The server may still have the lost session's candidate. With another uuid the next one cannot be mistaken for it. */
static void renew_uuid(struct zk_election *e)
{
    static const char digits[] = "0123456789abcdef";
    for (char *p = e->uuid + strlen(e->uuid) - 1; p >= e->uuid; p--) {
        const char *at = strchr(digits, *p);
        if (!at) continue;
        *p = digits[(at - digits + 1) % 16];
        if (*p != '0') return;
    }
}

/* Leadership survives disconnections and ends with the session. */
static void on_session(enum zk_event ev, void *arg)
{
    struct zk_election *e = arg;
    if (ev == ZK_CONNECTED || ev == ZK_RECONNECTED) e->busy = false;
    if (ev != ZK_LOST) return;

    e->busy = e->creating_candidate = e->creating_member = e->doubtful = e->ambiguous = false;
    free(e->candidate);
    free(e->member);
    e->candidate = e->member = NULL;
    e->line = (struct zk_line){ .foreign = e->line.foreign };
    buf_reset(&e->ahead);
    tell_leader(e, &(struct zk_endpoint){ 0 });
    renew_uuid(e);
    if (is_elected(e)) defeat(e, "the ZooKeeper session was lost");
}

/* ---- life ---- */

int zk_election_new(const struct zk_election_config *c, struct zk_election **ret)
{
    if (!zk_path_is_valid(c->path)) return ERR_INVALID;
    struct zk_election *e = xcalloc(1, sizeof(*e));
    e->cfg = *c;
    e->endpoint_name = xstrdup(c->endpoint_name);
    e->uuid = xstrdup(c->uuid);
    e->follower = (struct zk_follower){ .session = c->session,
                                        .retry_ms = RETRY_MS,
                                        .on_event = on_session,
                                        .resume = look,
                                        .on_failed = on_failed,
                                        .arg = e };
    zk_follower_open(&e->follower, c->path);
    *ret = e;
    return 0;
}

void zk_election_join(struct zk_election *e)
{
    if (e->role != WATCHING && e->role != DEFEATED) return;
    e->role = CANDIDATE;
    if (zk_connected(e->cfg.session)) look(e);
}

/* With a new UUID the candidate is a leftover, even one whose creation is still under way. */
void zk_election_withdraw(struct zk_election *e)
{
    if (e->role != CANDIDATE && e->role != ELECTED) return;
    e->role = WATCHING;
    e->line.n_ahead = 0;
    renew_uuid(e);
    if (zk_connected(e->cfg.session)) look(e);
}

const struct zk_line *zk_election_line(const struct zk_election *e)
{
    return &e->line;
}

void zk_election_evict(struct zk_election *e)
{
    if (!zk_connected(e->cfg.session) || !e->ahead.len) return;

    /* Our server may have shared a machine with the leader. A live one responds to a read without waiting for a
     * disk. */
    zk_get(e->cfg.session, e->follower.path, NULL, NULL);
    zk_expect_response(e->cfg.session, EVICTION_RESPONSE_MS);

    for (size_t at = 0; at < e->ahead.len;) {
        const char *name = (const char *)e->ahead.data + at;
        logline(LOG_INFO, "evicting", "znode=%s", log_value(str_c(name)).text);
        delete_node(e, name);
        at += strlen(name) + 1;
    }
    buf_reset(&e->ahead);
}

bool zk_election_ambiguous(const struct zk_election *e)
{
    return e->ambiguous;
}

void zk_election_pin(struct zk_election *e, bool pin)
{
    if (pin == (e->pin != NULL)) return;
    struct buf name = { 0 };
    buf_addf(&name, ZK_PIN_PREFIX "%s-%u", e->uuid, e->pins++);
    free(e->pin);
    e->pin = pin ? xstrdup(buf_cstr(&name)) : NULL;
    buf_release(&name);

    e->line.pinned = false;
    if (zk_connected(e->cfg.session)) look(e);
}

void zk_election_advertise(struct zk_election *e)
{
    assert(e->role != WATCHING);
    assert(e->role != CANDIDATE);
    if (e->role != ELECTED) return;
    e->role = ADVERTISING;
    if (!zk_connected(e->cfg.session)) return;
    if (!e->member && !e->doubtful && !zk_marked_process(e->uuid)) make_member(e);
    look(e);
}

void zk_election_free(struct zk_election *e)
{
    if (!e) return;
    delete_node(e, e->candidate); /* first, since the next leader waits for it */
    delete_node(e, e->pin);
    delete_node(e, e->member);
    zk_follower_close(&e->follower);
    free(e->candidate);
    free(e->member);
    free(e->reading);
    free(e->pin);
    buf_release(&e->ahead);
    free(e->endpoint_name);
    free(e->uuid);
    free(e);
}
