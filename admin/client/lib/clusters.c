#include "admin/client/lib/clusters.h"

#include "admin/client/lib/leader.h"
#include "core/base/alloc.h"
#include "core/base/mask.h"
#include "core/base/str.h"

#include <cjson/cJSON.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define DEFAULT_URL "http://127.0.0.1:8081"
#define ZK_PORT 2181

static struct {
    struct cluster **v;
    uint32_t n, cap;
} clusters; /* all */

/* ---- reading clusters.json ---- */

static const char *text_of(const cJSON *o, const char *name)
{
    const cJSON *v = cJSON_GetObjectItemCaseSensitive(o, name);
    return cJSON_IsString(v) ? arena_str(&client.arena, str_c(v->valuestring)).p : NULL;
}

static struct cluster *lookup(const char *name)
{
    for (uint32_t i = 0; i < clusters.n; i++)
        if (strcmp(clusters.v[i]->name, name) == 0) return clusters.v[i];
    return NULL;
}

/* The cluster of this name, a new one if need be. */
static struct cluster *cluster_named(const char *name)
{
    struct cluster *c = lookup(name);
    if (c) return c;
    ARRAY_GROW(clusters.v, clusters.n + 1, clusters.cap);
    c = ARENA_NEW(&client.arena, struct cluster);
    c->name = arena_str(&client.arena, str_c(name)).p;
    clusters.v[clusters.n++] = c;
    return c;
}

static void add_cluster(const cJSON *o)
{
    const char *name = text_of(o, "name");
    if (!name) return;
    struct cluster *c = cluster_named(name);
    const cJSON *port = cJSON_GetObjectItemCaseSensitive(o, "zk_port");
    *c = (struct cluster){
        .name = name,
        .scheduler_uri = text_of(o, "scheduler_uri"),
        .proxy_url = text_of(o, "proxy_url"),
        .zk = text_of(o, "zk"),
        .zk_port = cJSON_IsNumber(port) ? port->valueint : ZK_PORT,
        .scheduler_zk_path = text_of(o, "scheduler_zk_path"),
        .auth_mechanism = text_of(o, "auth_mechanism"),
        .slave_root = text_of(o, "slave_root"),
        .slave_run_directory = text_of(o, "slave_run_directory"),
        .docker_registry = text_of(o, "docker_registry"),
    };
}

static bool read_file(const char *path, struct buf *out)
{
    FILE *f = fopen(path, "r");
    if (!f) return false;
    size_t n;
    do {
        n = fread(buf_reserve(out, 4096), 1, 4096, f);
        buf_commit(out, n);
    } while (n);
    fclose(f);
    return true;
}

static unsigned line_of(const char *text, const char *at)
{
    unsigned n = 1;
    for (; text < at && *text; text++) n += *text == '\n';
    return n;
}

/* A list of clusters, or an object that has them as members. */
static enum status load_file(const char *path)
{
    struct buf text = { 0 };
    if (!read_file(path, &text)) return STATUS_OK;
    const char *end = NULL;
    cJSON *all = cJSON_ParseWithOpts(buf_cstr(&text), &end, true);
    enum status st = STATUS_OK;
    const cJSON *o;
    if (!all) st = fail(STATUS_CRASH, "%s, line %u: this is not JSON", path, line_of(buf_cstr(&text), end));
    cJSON_ArrayForEach(o, all)
    {
        if (!cJSON_IsObject(o)) st = fail(STATUS_CRASH, "%s: a cluster is an object, such as {\"name\": ..}", path);
        if (st) break;
        add_cluster(o);
    }
    cJSON_Delete(all);
    buf_release(&text);
    return st;
}

enum status clusters_load(void)
{
    const char *root = getenv("AURORA_CONFIG_ROOT"), *home = getenv("HOME"), *url = getenv("AURORA_URL");
    enum status st = load_file(arena_strf(&client.arena, "%s/clusters.json", root ? root : "/etc/aurora").p);
    if (!st && home) st = load_file(arena_strf(&client.arena, "%s/.aurora/clusters.json", home).p);
    if (!clusters.n || url) {
        struct cluster *c = cluster_named(DEFAULT_CLUSTER);
        *c = (struct cluster){ .name = c->name, .scheduler_uri = url ? url : DEFAULT_URL };
    }
    return st;
}

/* ---- using them ---- */

bool cluster_exists(const char *name)
{
    return strstr(name, "://") || lookup(name);
}

const char *cluster_name(uint32_t i)
{
    return i < clusters.n ? clusters.v[i]->name : NULL;
}

const char *cluster_names(void)
{
    const char *names = "";
    for (uint32_t i = 0; i < clusters.n; i++)
        names = arena_strf(&client.arena, "%s%s%s", names, i ? ", " : "", clusters.v[i]->name).p;
    return names;
}

bool cluster_has_default(void)
{
    return lookup(DEFAULT_CLUSTER) != NULL;
}

enum status cluster_find(const char *name, struct cluster **ret)
{
    struct cluster *c = lookup(name);
    if (!c && strstr(name, "://")) {
        c = cluster_named(name);
        c->scheduler_uri = c->name;
    }
    if (c) {
        *ret = c;
        return STATUS_OK;
    }
    return fail(STATUS_CONFIG, "Unknown cluster: %s. clusters.json has %s.", name, cluster_names());
}

enum status clusters_find(const char *name, struct clusters *ret)
{
    *ret = (struct clusters){ clusters.v, clusters.n };
    if (strcmp(name, "*") == 0) return STATUS_OK;
    *ret = (struct clusters){ ARENA_NEW(&client.arena, struct cluster *), 1 };
    return cluster_find(name, ret->v);
}

/* "host1,host2" with the port where none is given. */
static const char *zk_endpoints(const struct cluster *c)
{
    struct buf out = { 0 };
    for (const char *p = c->zk; p; p = strchr(p, ',') ? strchr(p, ',') + 1 : NULL) {
        int n = (int)strcspn(p, ",");
        buf_addf(&out, "%s%.*s", out.len ? "," : "", n, p);
        if (!memchr(p, ':', (size_t)n)) buf_addf(&out, ":%d", c->zk_port);
    }
    const char *text = arena_str(&client.arena, str_c(buf_cstr(&out))).p;
    buf_release(&out);
    return text;
}

bool cluster_has_address(const struct cluster *c)
{
    return c->scheduler_uri || (c->zk && c->scheduler_zk_path);
}

const char *cluster_url(struct cluster *c, struct buf *why)
{
    if (c->url) return c->url;
    struct buf url = { 0 };
    if (c->zk && c->scheduler_zk_path)
        leader_find(zk_endpoints(c), c->scheduler_zk_path, &url, why);
    else if (c->scheduler_uri)
        buf_adds(&url, c->scheduler_uri);
    while (url.len && url.data[url.len - 1] == '/') url.len--;
    if (url.len) c->url = arena_str(&client.arena, str_c(buf_cstr(&url))).p;
    buf_release(&url);
    return c->url;
}

void cluster_forget_url(struct cluster *c)
{
    c->url = NULL;
}

/* Links are printed and passed to a browser, so they omit the credentials and stay valid. */
static const char *without_credentials(const char *url)
{
    struct buf b = { 0 };
    buf_adds(&b, url);
    mask_url_credentials(&b);
    const char *masked = buf_cstr(&b), *at = strstr(masked, MASKED "@");
    if (at) url = arena_strf(&client.arena, "%.*s%s", (int)(at - masked), masked, at + strlen(MASKED "@")).p;
    buf_release(&b);
    return url;
}

const char *cluster_page(struct cluster *c, const char *role, const char *environment, const char *name)
{
    struct buf why = { 0 };
    if (!c->proxy_url && !cluster_has_address(c)) buf_addf(&why, "clusters.json has no address for %s.", c->name);
    const char *url = c->proxy_url ? c->proxy_url : why.len ? NULL : cluster_url(c, &why);
    if (!url) fail(STATUS_OK, "%s", buf_cstr(&why));
    buf_release(&why);
    if (!url) return NULL;
    const char *const parts[] = { role, environment, name };
    const char *page = arena_strf(&client.arena, "%s/scheduler", without_credentials(url)).p;
    for (unsigned i = 0; i < 3 && parts[i]; i++) page = arena_strf(&client.arena, "%s/%s", page, parts[i]).p;
    return page;
}
