#include "admin/client/lib/clusters.h"

#include "admin/client/lib/clusters_file.h"
#include "admin/client/lib/input_file.h"
#include "admin/client/lib/leader.h"
#include "admin/client/lib/logins.h"
#include "admin/client/lib/passwords.h"
#include "core/base/mask.h"
#include "core/base/str.h"
#include "core/json/tree.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#define DEFAULT_URL "http://127.0.0.1:8081"
#define BUNDLE_CA_FILE "/etc/aurora-bundles/ca.pem"
#define SETUP_PROGRAM "/usr/sbin/aurora-setup"

static struct clusters clusters; /* all */

/* ---- reading clusters.json ---- */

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
    clusters.v = client_grow(clusters.v, clusters.n, sizeof(struct cluster *));
    c = ARENA_NEW(&client.arena, struct cluster);
    c->name = arena_str(&client.arena, str_c(name)).p;
    clusters.v[clusters.n++] = c;
    return c;
}

static void print_warning(const char *message)
{
    warn("%s", message);
}

static enum status load_file(const char *path)
{
    if (access(path, R_OK) != 0) {
        if (access(path, F_OK) == 0) warn("%s is ignored: it is not readable", path);
        return STATUS_OK;
    }

    struct buf error = { 0 };
    struct json_file file = { .path = path, .arena = &client.arena, .error = &error, .warn = print_warning };
    struct clusters found = { 0 };
    enum status st = input_file_read(path, &file.text);
    if (!st && clusters_file_read(&file, &found) != 0) st = fail(STATUS_CRASH, "%s", buf_cstr(&error));
    for (uint32_t i = 0; i < found.n; i++) *cluster_named(found.v[i]->name) = *found.v[i];
    buf_release(&error);
    return st;
}

static void choose_token(struct cluster *c)
{
    c->token = logins_variable() ? logins_variable() : logins_find(c);
}

enum status clusters_load(void)
{
    const char *root = getenv("AURORA_CONFIG_ROOT"), *home = getenv("HOME"), *url = getenv("AURORA_URL");
    enum status st = load_file(textf("%s/clusters.json", root ? root : "/etc/aurora"));
    if (!st && home) st = load_file(textf("%s/.aurora/clusters.json", home));
    if (!st) st = logins_load();
    if (!st) st = passwords_load();
    if (!clusters.n && !url) url = logins_default_url();
    if (!clusters.n || url) {
        struct cluster *c = cluster_named(DEFAULT_CLUSTER);
        *c = (struct cluster){ .name = c->name, .scheduler_uri = url ? url : DEFAULT_URL };

        /* This machine's scheduler may redirect to its leader's HTTPS. Its CA says nothing about other clusters. */
        if (!url && access(BUNDLE_CA_FILE, R_OK) == 0) c->bundle_ca_file = BUNDLE_CA_FILE;
        c->awaits_setup = !url && access(SETUP_PROGRAM, F_OK) == 0 && access(BUNDLE_CA_FILE, F_OK) && errno == ENOENT;
    }
    for (uint32_t i = 0; i < clusters.n; i++) choose_token(clusters.v[i]);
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
    for (uint32_t i = 0; i < clusters.n; i++) names = textf("%s%s%s", names, i ? ", " : "", clusters.v[i]->name);
    return names;
}

bool cluster_has_default(void)
{
    return lookup(DEFAULT_CLUSTER) != NULL;
}

static struct {
    const char *name, *why;
} mistaken;

void cluster_explain_unknown(const char *name, const char *why)
{
    mistaken.name = name;
    mistaken.why = why;
}

enum status cluster_find(const char *name, struct cluster **ret)
{
    struct cluster *c = lookup(name);
    if (!c && strstr(name, "://")) {
        c = cluster_named(name);
        c->scheduler_uri = c->name;
        choose_token(c);
    }
    if (c) {
        *ret = c;
        return STATUS_OK;
    }
    if (mistaken.name && strcmp(name, mistaken.name) == 0) return fail(STATUS_CONFIG, "%s", mistaken.why);
    return fail(STATUS_CONFIG, "Unknown cluster: %s. clusters.json has %s.", name, cluster_names());
}

enum status clusters_find(const char *name, struct clusters *ret)
{
    *ret = clusters;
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
        const char *colon = memrchr(p, ':', (size_t)n), *bracket = memrchr(p, ']', (size_t)n);
        /* An IPv6 address has colons of its own, so a port can follow it only after a bracket. */
        bool has_port = colon && (bracket ? colon > bracket : colon == strchr(p, ':'));
        buf_addf(&out, "%s%.*s", out.len ? "," : "", n, p);
        if (!has_port) buf_addf(&out, ":%d", c->zk_port);
    }
    return buf_take(&out, &client.arena).p;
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
        leader_find(zk_endpoints(c), c->scheduler_zk_path, c->ca_file, &url, why);
    else if (c->scheduler_uri)
        buf_adds(&url, c->stand_in ? c->stand_in : c->scheduler_uri);
    while (url.len && url.data[url.len - 1] == '/') url.len--;
    if (url.len) c->url = buf_take(&url, &client.arena).p;
    buf_release(&url);
    return c->url;
}

const char *cluster_scheme_of_others(const struct cluster *c, const struct node *others)
{
    /* A password that was meant for HTTPS must not go out in the clear. */
    if (!others || str_has_prefix(str_c(c->url), "https:")) return "https:";

    /* With -require_https, none is listed with HTTP. */
    for (const struct node *n = others->first; n; n = n->next)
        if (n->kind == NODE_STRING && str_has_prefix(n->string, "http:")) return "http:";
    return "https:";
}

/* Links are printed and passed to a browser, so they omit the credentials and stay valid. */
static const char *without_credentials(const char *url)
{
    struct buf b = { 0 };
    buf_adds(&b, url);
    mask_url_credentials(&b);
    const char *masked = buf_cstr(&b), *at = strstr(masked, MASKED "@");
    if (at) url = textf("%.*s%s", (int)(at - masked), masked, at + strlen(MASKED "@"));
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
    const char *page = textf("%s/scheduler", without_credentials(url));
    for (unsigned i = 0; i < 3 && parts[i]; i++) page = textf("%s/%s", page, parts[i]);
    return page;
}
