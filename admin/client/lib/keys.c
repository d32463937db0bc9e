#include "admin/client/lib/keys.h"

#include "admin/client/lib/clusters.h"
#include "core/base/limits.h"
#include "core/base/alloc.h"
#include "core/base/order.h"
#include "core/base/text.h"
#include "core/launch/task_secrets.h"
#include "core/thrift/job_key.h"

#include <assert.h>
#include <fnmatch.h>
#include <stdlib.h>

#define MAX_PARTS 6
/* A range of more instances than any job can have is a mistake. */
#define MAX_INSTANCES 1000000

/* The parts of a key. The first is always the cluster. */
struct parts {
    const char *v[MAX_PARTS];
    unsigned n;
};

static bool is_instance_list(const char *text)
{
    return *text && !text[strspn(text, "0123456789,-")];
}

/* Splits at slashes. A URL is one part, up to the slash after its host. */
static bool split(const char *text, struct parts *p)
{
    const char *host = strstr(text, "://");
    size_t n = host ? (size_t)(host + 3 - text) + strcspn(host + 3, "/") : strcspn(text, "/");
    for (;; n = strcspn(text, "/")) {
        if (p->n == MAX_PARTS) return false;
        p->v[p->n++] = arena_str(&client.arena, (struct str){ text, (uint32_t)n }).p;
        if (!text[n]) return true;
        text += n + 1;
    }
}

static void insert_cluster(struct parts *p)
{
    memmove(p->v + 1, p->v, p->n * sizeof(p->v[0]));
    p->v[0] = DEFAULT_CLUSTER;
    p->n++;
}

/* Whether the first part is the role, as the default cluster is meant. */
static bool lacks_cluster(const struct parts *p)
{
    return cluster_has_default() && p->n < MAX_PARTS && !cluster_exists(p->v[0]);
}

static bool key_from(const struct parts *p, const char *text, struct job_key *k, struct buf *why)
{
    k->cluster = p->v[0];
    k->job = (struct api_job_key){ str_c(p->v[1]), str_c(p->v[2]), str_c(p->v[3]) };
    k->text = job_text(k->cluster, &k->job);
    if (*k->cluster && job_key_valid(&k->job)) return true;
    return buf_fail(why, "'%s' is not a job key: each part must have 1 to %d letters, digits, '_', '-' and '.'", text,
                    LIMIT_IDENTIFIER_BYTES);
}

bool parse_job_key(const char *text, void *to, struct buf *why)
{
    struct parts p = { 0 };
    bool ok = split(text, &p);
    if (ok && p.n == 3 && lacks_cluster(&p)) insert_cluster(&p);
    if (ok && p.n == 4 && lacks_cluster(&p) && is_instance_list(p.v[3]))
        cluster_explain_unknown(p.v[0], textf("'%s' names instances, but this command takes a whole job.", text));
    if (ok && p.n == 4) return key_from(&p, text, to, why);
    return buf_fail(why, "'%s' is not a job key, such as www-data/prod/hello", text);
}

bool parse_instances_key(const char *text, void *to, struct buf *why)
{
    struct parts p = { 0 };
    bool ok = split(text, &p);
    if (ok && lacks_cluster(&p) && (p.n == 3 || (p.n == 4 && is_instance_list(p.v[3])))) insert_cluster(&p);
    if (!ok || p.n < 4 || p.n > 5)
        return buf_fail(why, "'%s' is not a job key with optional instances, such as www-data/prod/hello/0-3,7", text);
    return key_from(&p, text, to, why) && (p.n == 4 || !*p.v[4] || parse_instance_list(p.v[4], to, why));
}

bool is_instances_key(const char *text, struct job_key *ret)
{
    struct buf why = { 0 };
    bool is_key = parse_instances_key(text, ret, &why);
    buf_release(&why);
    return is_key;
}

/* "3" or "3-5", up to the next comma. */
static bool parse_range(struct str s, int64_t *first, int64_t *last)
{
    const char *dash = memchr(s.p, '-', s.n);
    struct str a = { s.p, dash ? (uint32_t)(dash - s.p) : s.n };
    struct str b = dash ? (struct str){ dash + 1, s.n - a.n - 1 } : a;
    return text_parse_i64(str_trim(a), first) && text_parse_i64(str_trim(b), last) && *first >= 0 && *first <= *last &&
           *last <= INT32_MAX;
}

void key_clear_instances(struct job_key *k)
{
    k->has_instances = true;
    k->n_instances = 0;
}

void key_add_instance(struct job_key *k, int32_t id)
{
    if (k->n_instances && k->instances[k->n_instances - 1] == id) return;
    k->instances = client_grow(k->instances, k->n_instances, sizeof(id));
    k->instances[k->n_instances++] = id;
}

bool parse_instance_list(const char *text, struct job_key *k, struct buf *why)
{
    int32_t *v = NULL;
    uint32_t n = 0, cap = 0;
    for (const char *p = text; p;) {
        struct str s = { p, (uint32_t)strcspn(p, ",") };
        int64_t first, last;
        if (!parse_range(s, &first, &last) || last - first >= MAX_INSTANCES || n > MAX_INSTANCES) {
            buf_addf(why, "'%s' is not a list of instances, such as 0-3,7", text);
            free(v);
            return false;
        }
        ARRAY_GROW(v, n + (uint32_t)(last - first) + 1, cap);
        while (first <= last) v[n++] = (int32_t)first++;
        p = p[s.n] ? p + s.n + 1 : NULL;
    }
    qsort(v, n, sizeof(*v), compare_i32);
    key_clear_instances(k);
    for (uint32_t i = 0; i < n; i++) key_add_instance(k, v[i]);
    free(v);
    return true;
}

bool parse_job_pattern(const char *text, void *to, struct buf *why)
{
    struct job_pattern *k = to;
    struct parts p = { 0 };
    bool ok = split(text, &p);
    if (ok && p.n < 4 && lacks_cluster(&p)) insert_cluster(&p);
    if (!ok || p.n > 4)
        return buf_fail(
            why, "'%s' is not a job key or pattern, such as devcluster/www-data or 'devcluster/*/prod/web*'", text);
    const char *part[4] = { p.v[0], "*", "*", "*" };
    for (unsigned i = 1; i < p.n; i++)
        if (*p.v[i]) part[i] = p.v[i];
    *k = (struct job_pattern){ part[0], part[1], part[2], part[3], false };
    k->single = p.n == 4 && !strpbrk(part[1], "*?[") && !strpbrk(part[2], "*?[") && !strpbrk(part[3], "*?[");
    return true;
}

bool parse_role_key(const char *text, void *to, struct buf *why)
{
    struct role_key *k = to;
    struct parts p = { 0 };
    bool ok = split(text, &p);
    if (ok && p.n == 1 && lacks_cluster(&p)) insert_cluster(&p);
    if (!ok || p.n != 2 || !*p.v[0] || !*p.v[1])
        return buf_fail(why, "'%s' is not a role, such as devcluster/www-data", text);
    *k = (struct role_key){ p.v[0], p.v[1] };
    return true;
}

/* The message does not quote the text, which may have a value in it, as in www-data/db=VALUE. */
bool parse_secret_path(const char *text, void *to, struct buf *why)
{
    struct parts p = { 0 };
    bool ok = split(text, &p);
    if (ok && (p.n == 2 || p.n == 3) && lacks_cluster(&p)) insert_cluster(&p);
    ok = ok && (p.n == 3 || (p.n == 4 && identifier_valid(str_c(p.v[2]))));
    if (!ok || !secret_name_valid(str_c(p.v[1])) || !secret_name_valid(str_c(p.v[p.n - 1])))
        return buf_fail(why,
                        "a secret is named like www-data/prod/db, or www-data/db for all environments, with letters, "
                        "digits and '_.-', and no leading dot");
    *(struct secret_path *)to = (struct secret_path){
        .cluster = p.v[0], .role = p.v[1], .environment = p.n == 4 ? p.v[2] : NULL, .name = p.v[p.n - 1]
    };
    return true;
}

enum status pattern_complete(const struct verb *v, struct job_pattern *p)
{
    if (p->cluster) return STATUS_OK;
    if (!cluster_has_default()) return usage_error(v, "too few arguments");
    *p = (struct job_pattern){ DEFAULT_CLUSTER, "*", "*", "*", false };
    return STATUS_OK;
}

enum status verb_cluster(const struct verb *v, struct cluster **ret)
{
    const struct option *first = options_argument(v->options, 0);
    assert(first && str_has_prefix(str_c(first->name), "CLUSTER"));
    const char *const *name = first->to;
    enum status st = *name ? STATUS_OK : pattern_complete(v, first->to);
    return st ? st : cluster_find(*name, ret);
}

bool job_pattern_fits(const struct job_pattern *p, const struct api_job_key *job)
{
    return fnmatch(p->role, job->role.p, 0) == 0 && fnmatch(p->environment, job->environment.p, 0) == 0 &&
           fnmatch(p->name, job->name.p, 0) == 0;
}

struct str job_pattern_role(const struct job_pattern *p)
{
    return str_c(strpbrk(p->role, "*?[") ? NULL : p->role);
}

const char *job_text(const char *cluster, const struct api_job_key *job)
{
    return textf("%s/%.*s/%.*s/%.*s", cluster, STR_ARG(job->role), STR_ARG(job->environment), STR_ARG(job->name));
}

const char *job_json(const struct job_key *key)
{
    return textf("{\"job\":\"%s\"}", key->text);
}

const char *instances_text(const int32_t *v, uint32_t n)
{
    struct buf out = { 0 };
    for (uint32_t i = 0, last; i < n; i = last + 1) {
        for (last = i; last + 1 < n && v[last + 1] == v[last] + 1; last++) {
        }
        buf_addf(&out, last > i + 1 ? "%s%d-%d" : "%s%d", i ? ", " : "", v[i], v[last]);
        if (last == i + 1) buf_addf(&out, ", %d", v[last]);
    }
    return buf_take(&out, &client.arena).p;
}
