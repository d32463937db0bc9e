/* The statistics of what tasks use and of the quotas, in total and by role. They are always up to date: each step
 * updates those of the roles that it has changed. Only a new leader with many roles takes several steps to register
 * the statistics of all of them. */
#include "core/base/map.h"
#include "core/base/stats.h"
#include "core/quota/quota.h"

#include <utlist.h>

#define CLASS(c) (1u << (c))

/* Aurora's names, and the tasks that count. */
static const struct {
    const char *name;
    unsigned classes;
} metrics[] = {
    { "total_consumed", CLASS(QUOTA_CLASSES) - 1 },
    { "dedicated_consumed", CLASS(QUOTA_PROD_DEDICATED) | CLASS(QUOTA_NON_PROD_DEDICATED) },
    { "quota_consumed", CLASS(QUOTA_PROD_SHARED) },
    { "free_pool_consumed", CLASS(QUOTA_NON_PROD_SHARED) },
    { "allocated_quota", 0 },
};
enum { METRICS = sizeof(metrics) / sizeof(metrics[0]), ALLOCATED = METRICS - 1, RESOURCES = 3 };
enum { REGISTERED_PER_STEP = 16 }; /* roles */
static const char *const resources[RESOURCES] = { "cpu_cores", "ram_mb", "disk_mb" };

struct usage_stat {
    struct usage value;
    struct stat *stat[RESOURCES]; /* NULL until they are registered */
};

struct role_stats {
    struct map_link by_name; /* first member */
    struct usage_stat v[METRICS];
    struct role_stats *next_changed;
    bool changed;
    struct table_link by_stat;      /* by v[0].stat[0], which several roles may have */
    struct role_stats *prev, *next; /* in usage_stats.unregistered */
};

struct usage_stats {
    struct usage_stat total[METRICS];
    struct map roles;
    struct table by_stat;
    struct role_stats *changed, *unregistered;
    struct sched_timer next_step; /* set while roles are unregistered */
};

/* ---------------- names ---------------- */

/* role: NULL for the total. */
static struct str stat_name(struct sched *s, int metric, const struct role_stats *role, int resource)
{
    struct arena *a = &s->step.scratch;
    struct str name;
    if (!role)
        name = arena_strf(a, "resources_%s_%s", metrics[metric].name, resources[resource]);
    else if (metric == ALLOCATED)
        name = arena_strf(a, "quota_per_role_%s_%s", role->by_name.key.p, resources[resource]);
    else
        name = arena_strf(a, "resources_per_role_%s_%s_%s", metrics[metric].name, role->by_name.key.p,
                          resources[resource]);
    for (char *p = (char *)name.p; *p; p++)
        if (*p >= 'A' && *p <= 'Z') *p = (char)(*p - 'A' + 'a');
    return name;
}

static void create_stats(struct sched *s, struct usage_stat v[METRICS], const struct role_stats *role)
{
    for (int m = 0; m < METRICS; m++)
        for (int r = 0; r < RESOURCES; r++) v[m].stat[r] = stats_int(s->stats, stat_name(s, m, role, r).p);
}

static uint32_t hash_of_stats(const struct role_stats *role)
{
    return hash_key(&role->v[0].stat[0], sizeof(struct stat *));
}

/* Roles whose names differ only in case have the same statistics, as in Aurora. */
static struct role_stats *namesake(const struct usage_stats *u, const struct role_stats *role)
{
    for (struct table_link *l = table_first(&u->by_stat, hash_of_stats(role)); l; l = table_next(l)) {
        struct role_stats *r = container_of(l, struct role_stats, by_stat);
        if (r->v[0].stat[0] == role->v[0].stat[0]) return r;
    }
    return NULL;
}

static void remove_stats(struct sched *s, struct role_stats *role)
{
    table_remove(&s->usage_stats->by_stat, &role->by_stat);
    struct role_stats *other = namesake(s->usage_stats, role);
    for (int m = 0; m < METRICS && !other; m++)
        for (int r = 0; r < RESOURCES; r++) stats_remove(s->stats, stat_name(s, m, role, r).p);
    if (other) usage_stats_role_changed(s, other->by_name.key);
}

static void remove_role(struct sched *s, struct role_stats *role)
{
    if (role->v[0].stat[0])
        remove_stats(s, role);
    else
        DL_DELETE(s->usage_stats->unregistered, role);
    map_delete(&s->usage_stats->roles, role);
}

/* ---------------- values ---------------- */

static void set(struct usage_stat *v, struct usage value)
{
    v->value = value;
    if (!v->stat[0]) return;
    stat_set(v->stat[0], value.cpus / 1000);
    stat_set(v->stat[1], value.ram_mb);
    stat_set(v->stat[2], value.disk_mb);
}

static struct usage measure(const struct sched *s, const struct role *role, struct str name, int metric)
{
    struct usage sum = { 0 };
    if (metric == ALLOCATED) return quota_amount(store_quota(s->store, name));
    for (int c = 0; role && c < QUOTA_CLASSES; c++)
        if (metrics[metric].classes & CLASS(c)) usage_add(&sum, role->active[c], 1);
    return sum;
}

static void update(struct sched *s, struct role_stats *r)
{
    struct str name = r->by_name.key;
    const struct role *role = store_role(s->store, name);
    for (int m = 0; m < METRICS; m++) {
        struct usage now = measure(s, role, name, m), total = s->usage_stats->total[m].value;
        usage_add(&total, r->v[m].value, -1);
        usage_add(&total, now, 1);
        set(&s->usage_stats->total[m], total);
        set(&r->v[m], now);
    }
    r->changed = false;
    if (!(role && role->n_in_use) && !store_quota(s->store, name)) remove_role(s, r);
}

void usage_stats_role_changed(struct sched *s, struct str role)
{
    struct usage_stats *u = s->usage_stats;
    if (u->changed && str_eq(u->changed->by_name.key, role)) return;
    struct role_stats *r = (struct role_stats *)map_find(&u->roles, role);
    if (!r) {
        r = map_add_new(&u->roles, role, sizeof(*r));
        DL_APPEND(u->unregistered, r);
    }
    if (r->changed) return;
    r->changed = true;
    r->next_changed = u->changed;
    u->changed = r;
}

/* ---------------- the feature ---------------- */

static void init(struct sched *s)
{
    create_stats(s, s->usage_stats->total, NULL);
}

static void release(struct sched *s)
{
    map_delete_all(&s->usage_stats->roles);
    table_release(&s->usage_stats->by_stat);
}

static bool role_found(const struct role *r, void *arg)
{
    usage_stats_role_changed(arg, r->name);
    return true;
}

static bool quota_found(struct str role, const struct api_resource_aggregate *quota, void *arg)
{
    (void)quota;
    usage_stats_role_changed(arg, role);
    return true;
}

static void on_leading(struct sched *s)
{
    store_each_role(s->store, role_found, s);
    store_each_quota(s->store, quota_found, s);
}

static void on_task_changed(struct sched *s, const struct task_changed *c)
{
    usage_stats_role_changed(s, task_job(c->task)->role);
}

static void on_step_end(struct sched *s)
{
    struct usage_stats *u = s->usage_stats;
    while (u->changed) {
        struct role_stats *r = u->changed;
        u->changed = r->next_changed;
        update(s, r);
    }

    if (sched_timer_is_set(&u->next_step)) return;
    for (int i = 0; i < REGISTERED_PER_STEP && u->unregistered; i++) {
        struct role_stats *r = u->unregistered;
        DL_DELETE(u->unregistered, r);
        create_stats(s, r->v, r);
        table_add(&u->by_stat, &r->by_stat, hash_of_stats(r));
        for (int m = 0; m < METRICS; m++) set(&r->v[m], r->v[m].value);
    }
    if (u->unregistered) sched_timer_set(s, &u->next_step, TIMER_NEEDS_NOTHING, 1, NULL);
}

const struct sched_feature usage_stats_feature = { .state = FEATURE_STATE(usage_stats),
                                                   .init = init,
                                                   .release = release,
                                                   .on_leading = on_leading,
                                                   .on_task_changed = on_task_changed,
                                                   .on_step_end = on_step_end };
