#include "core/store/intern.h"

#include "core/base/buf.h"
#include "core/base/limits.h"
#include "core/launch/plan.h"
#include "core/store/store_impl.h"
#include "core/thrift/job_options.h"

#include <assert.h>
#include <utlist.h>

static struct interned *find(const struct intern_pool *pool, struct str s, uint32_t hash)
{
    struct table_link *l = table_first(&pool->table, hash);
    for (; l; l = table_next(l)) {
        struct interned *i = container_of(l, struct interned, by_value);
        if (i->n == s.n && memcmp(i->bytes, s.p, s.n) == 0) return i;
    }
    return NULL;
}

struct str intern(struct intern_pool *pool, struct str s)
{
    if (!s.p) return s;
    uint32_t hash = hash_key(s.p, s.n);
    struct interned *i = find(pool, s, hash);
    if (!i) {
        i = xcalloc(1, sizeof(*i) + s.n + 1);
        i->pool = pool;
        i->n = s.n;
        if (s.n) memcpy(i->bytes, s.p, s.n);
        table_add(&pool->table, &i->by_value, hash);
    }
    i->refs++;
    return (struct str){ i->bytes, i->n };
}

struct str intern_again(struct intern_pool *pool, struct str s, struct str known)
{
    if (!s.p || !known.p || !str_eq(s, known)) return intern(pool, s);
    intern_of(known)->refs++;
    return known;
}

struct str intern_find(const struct intern_pool *pool, struct str s)
{
    struct interned *i = s.p ? find(pool, s, hash_key(s.p, s.n)) : NULL;
    return i ? (struct str){ i->bytes, i->n } : (struct str){ 0 };
}

void intern_unref(struct str s)
{
    if (!s.p) return;
    struct interned *i = intern_of(s);
    assert(i->refs > 0);
    if (--i->refs) return;
    assert(i->by_host.n == 0 && i->ended_by_host.n == 0);
    if (i->pool->last_scheduler.p == i->bytes) i->pool->last_scheduler = (struct str){ 0 };
    table_remove(&i->pool->table, &i->by_value);
    if (!i->pool->table.n) table_release(&i->pool->table);
    free(i);
}

void intern_fetch(const struct intern_pool *pool, const struct str *v, uint32_t n)
{
    uint32_t hashes[2 * STORE_FETCHED_AT_ONCE];
    assert(n <= 2 * STORE_FETCHED_AT_ONCE);
    for (uint32_t i = 0; i < n; i++) {
        hashes[i] = hash_key(v[i].p, v[i].n);
        table_fetch_bucket(&pool->table, hashes[i]);
    }
    for (uint32_t i = 0; i < n; i++) {
        const struct table_link *l = table_fetch_entry(&pool->table, hashes[i]);
        if (l) __builtin_prefetch(container_of(l, struct interned, by_value)->bytes);
    }
}

/* ---- configs ---- */

static uint32_t hash_address(const struct api_task_config *api)
{
    return hash_key(&api, sizeof(void *));
}

static struct config_entry *find_by_address(const struct config_pool *pool, const struct api_task_config *api)
{
    if (pool->last_api == api) return config_entry(pool->last);
    struct table_link *l = table_first(&pool->by_api, hash_address(api));
    while (l && container_of(l, struct config_entry, by_api)->pub.api != api) l = table_next(l);
    return l ? container_of(l, struct config_entry, by_api) : NULL;
}

/* It finds only a config that has its storage form. `encoded` gets the encoding, and is empty if there is none. */
static struct config_entry *find_by_value(const struct config_pool *pool, const struct api_task_config *api,
                                          struct buf *encoded)
{
    buf_reset(encoded);
    if (tbinary_write(encoded, &api_task_config_desc, api) != 0) return NULL;
    struct table_link *l = table_first(&pool->by_value, hash_key(encoded->data, encoded->len));
    for (; l; l = table_next(l)) {
        struct config_entry *e = container_of(l, struct config_entry, by_value);
        if (e->pub.n_bytes == encoded->len && thrift_compare(&api_task_config_desc, e->pub.api, api) == 0) return e;
    }
    return NULL;
}

static struct config_entry *entry_new(struct config_pool *pool, struct stored_copy *copy, const struct buf *encoded)
{
    struct config_entry *e = xcalloc(1, sizeof(*e));
    e->pool = pool;
    e->copy = copy;
    e->pub.api = copy->obj;
    e->pub.hash = hash_bytes(encoded->data, encoded->len, 0); /* in revisions, which clients keep across upgrades */
    e->pub.n_bytes = (uint32_t)encoded->len;
    table_add(&pool->by_value, &e->by_value, hash_key(encoded->data, encoded->len));
    table_add(&pool->by_api, &e->by_api, hash_address(e->pub.api));
    return e;
}

static struct config_entry *find_or_add(struct config_pool *pool, const struct api_task_config *api)
{
    struct buf encoded = { 0 };
    struct config_entry *e = find_by_address(pool, api);
    if (!e) e = find_by_value(pool, api, &encoded);

    /* Either it is new, or it lacks its storage form. */
    if (!e) {
        struct stored_copy *copy = stored_copy_new(pool, &api_task_config_desc, api, (struct str){ 0 });
        assert(copy);
        e = find_by_value(pool, copy->obj, &encoded);
        if (!e && encoded.len)
            e = entry_new(pool, copy, &encoded);
        else
            stored_copy_free(copy);
    }
    buf_release(&encoded);
    return e;
}

static void free_if_unwanted(struct config_entry *e)
{
    if (e->pub.refs || e->n_keepers) return;
    struct config_pool *pool = e->pool;
    table_remove(&pool->by_value, &e->by_value);
    table_remove(&pool->by_api, &e->by_api);
    if (!pool->by_value.n) {
        table_release(&pool->by_value);
        table_release(&pool->by_api);
    }
    stored_copy_free(e->copy);
    free(e);
}

struct config_entry *config_keep(struct config_pool *pool, const struct api_task_config *api)
{
    struct config_entry *e = find_or_add(pool, api);
    if (e) e->n_keepers++;
    return e;
}

void config_drop(struct config_entry *e)
{
    assert(e->n_keepers > 0);
    e->n_keepers--;
    free_if_unwanted(e);
}

/* ---- plans ---- */

/* A plan is larger than its config, and most configs are those of ended tasks. Sanitizers must see a late use. */
#ifdef SANITIZED
enum { IDLE_PLAN_BYTES = 0 };
#else
enum { IDLE_PLAN_BYTES = 256 << 10 };
#endif

static bool plan_is_idle(const struct config_entry *e)
{
    return e->plan && e->pub.refs == e->n_ended;
}

static void list_plan_if_idle(struct config_entry *e)
{
    if (!plan_is_idle(e) || e->prev) return;
    DL_APPEND(e->pool->idle_plans, e);
    e->pool->idle_plan_bytes += e->plan_arena.used;
}

static void unlist_plan(struct config_entry *e)
{
    if (!e->prev) return;
    DL_DELETE(e->pool->idle_plans, e);
    e->prev = NULL;
    e->pool->idle_plan_bytes -= e->plan_arena.used;
}

static void free_plan(struct config_entry *e)
{
    arena_release(&e->plan_arena);
    e->plan = NULL;
}

const struct launch_plan *config_plan(const struct config *c)
{
    struct config_entry *e = config_entry(c);
    if (e->plan) return e->plan;
    e->plan = launch_plan_make(c->api, &e->plan_arena);
    list_plan_if_idle(e);
    return e->plan;
}

void store_free_idle_plans(struct store *s)
{
    for (int i = 0; i < LIMIT_RELEASED_VERSIONS && s->configs.idle_plan_bytes > IDLE_PLAN_BYTES; i++) {
        struct config_entry *e = s->configs.idle_plans;
        unlist_plan(e);
        if (plan_is_idle(e)) free_plan(e);
    }
}

size_t config_launch_bytes(const struct config *c)
{
    const struct launch_plan *plan = config_plan(c);
    size_t file_bytes = 0;
    for (uint32_t i = 0; i < plan->n_files; i++) file_bytes += plan->files[i].file->text.n;
    return file_bytes < c->n_bytes ? c->n_bytes - file_bytes : 0;
}

/* ---- references ---- */

static void begin_use(struct config_entry *e)
{
    const struct api_task_config *api = e->pub.api;
    e->pub.serial = ++e->pool->n_created;
    e->pub.quota_class = config_quota_class(api);
    e->pub.is_per_agent = task_is_per_agent(api);
    e->pub.usage = config_usage(api);
    e->pub.ports = config_ports_decode(api, &e->arena);
    fixed_ports_count(&e->pool->fixed_ports, &e->pub, 1);
    e->pool->bytes += e->pub.n_bytes;
}

static void end_use(struct config_entry *e)
{
    if (e->pool->last == &e->pub) e->pool->last_api = NULL;
    e->pool->bytes -= e->pub.n_bytes;
    fixed_ports_count(&e->pool->fixed_ports, &e->pub, -1);
    arena_release(&e->arena);
    e->pub.ports = NULL;
    unlist_plan(e);
    free_plan(e);
}

struct config *config_intern(struct config_pool *pool, const struct api_task_config *api)
{
    struct config_entry *e = find_or_add(pool, api);
    if (!e) return NULL;
    if (!e->pub.refs++) begin_use(e);
    pool->last_api = api;
    return pool->last = &e->pub;
}

struct config *config_ref(struct config *c)
{
    assert(c->refs > 0);
    c->refs++;
    return c;
}

void config_unref(struct config *c)
{
    if (!c) return;
    assert(c->refs > 0);
    c->refs--;
    list_plan_if_idle(config_entry(c));
    if (c->refs) return;
    end_use(config_entry(c));
    free_if_unwanted(config_entry(c));
}

void config_pool_end(struct config_pool *pool)
{
    if (pool->last_api && pool->last_api != pool->last->api) pool->last_api = NULL;
}
