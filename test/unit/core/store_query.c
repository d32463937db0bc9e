/* Task queries: that they find what a plain scan finds, and what they cost. */
#include "core/base/rng.h"
#include "core/store/image.h"
#include "core/store/store_impl.h"
#include "test/lib/random_value.h"
#include "test/lib/each_task.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static struct str name(struct arena *a, const char *prefix, uint32_t i)
{
    return arena_strf(a, "%s%u", prefix, i);
}

/* Task "t<i>" is instance `instance` of the job r<job % 10>/e<job % 3>/j<job>. */
static void put(struct store *s, uint32_t i, uint32_t job, int32_t instance, uint32_t host,
                enum api_schedule_status status)
{
    struct arena a = { 0 };
    struct api_job_key key = { name(&a, "r", job % 10), name(&a, "e", job % 3), name(&a, "j", job) };
    struct api_task_config config = { .job = &key };
    struct api_assigned_task assigned = { .task_id = name(&a, "t", i), .task = &config, .has_instance_id = true };
    assigned.instance_id = instance;
    if (status != API_SCHEDULE_STATUS_PENDING) assigned.slave_id = assigned.slave_host = name(&a, "h", host);
    struct api_scheduled_task task = { .assigned_task = &assigned, .has_status = true, .status = status };
    struct api_save_tasks save = { .has_tasks = true, .n_tasks = 1, .tasks = &task };
    assert_int_equal(store_apply(s, &(struct api_op){ .save_tasks = &save }), 0);
    arena_release(&a);
}

/* ---------------- against a plain scan ---------------- */

enum { TASKS = 300, JOBS = 40, HOSTS = 30, INSTANCES = 12 };

static const enum api_schedule_status statuses[] = { API_SCHEDULE_STATUS_PENDING, API_SCHEDULE_STATUS_RUNNING,
                                                     API_SCHEDULE_STATUS_FAILED, API_SCHEDULE_STATUS_KILLED };

static bool has_str(struct str x, const struct str *v, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++)
        if (str_eq(x, v[i])) return true;
    return n == 0;
}

static bool has_key(const struct api_job_key *x, const struct api_task_query *q)
{
    for (uint32_t i = 0; i < q->n_job_keys; i++) {
        const struct api_job_key *k = &q->job_keys[i];
        if (str_eq(x->role, k->role) && str_eq(x->environment, k->environment) && str_eq(x->name, k->name)) return true;
    }
    return q->n_job_keys == 0;
}

static bool has_number(int32_t x, const int32_t *v, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++)
        if (v[i] == x) return true;
    return n == 0;
}

static bool expected(const struct task *t, const struct api_task_query *q)
{
    const struct api_job_key *k = t->config->api->job;
    return (!q->role.p || str_eq(q->role, k->role)) && (!q->environment.p || str_eq(q->environment, k->environment)) &&
           (!q->job_name.p || str_eq(q->job_name, k->name)) && has_key(k, q) &&
           has_str(t->id, q->task_ids, q->n_task_ids) && has_str(t->slave_host, q->slave_hosts, q->n_slave_hosts) &&
           has_number(t->instance_id, q->instance_ids, q->n_instance_ids) &&
           has_number((int32_t)t->status, (const int32_t *)q->statuses, q->n_statuses);
}

static struct str *random_names(struct arena *a, struct rng *g, const char *prefix, uint32_t below, uint32_t *ret_n)
{
    *ret_n = rng_below(g, 3) ? 0 : 1 + (uint32_t)rng_below(g, below);
    struct str *v = ARENA_ARRAY(a, struct str, *ret_n);
    for (uint32_t i = 0; i < *ret_n; i++) v[i] = name(a, prefix, (uint32_t)rng_below(g, below + 2));
    return v;
}

static struct api_task_query random_query(struct arena *a, struct rng *g)
{
    struct api_task_query q = { 0 };
    if (rng_below(g, 3) == 0) q.role = name(a, "r", (uint32_t)rng_below(g, 11));
    if (rng_below(g, 3) == 0) q.environment = name(a, "e", (uint32_t)rng_below(g, 3));
    if (rng_below(g, 5) == 0) q.job_name = name(a, "j", (uint32_t)rng_below(g, JOBS));
    q.task_ids = random_names(a, g, "t", TASKS, &q.n_task_ids);
    q.slave_hosts = random_names(a, g, "h", HOSTS, &q.n_slave_hosts);
    q.n_job_keys = rng_below(g, 3) ? 0 : (uint32_t)rng_below(g, JOBS);
    q.job_keys = ARENA_ARRAY(a, struct api_job_key, q.n_job_keys);
    for (uint32_t i = 0; i < q.n_job_keys; i++) {
        uint32_t k = (uint32_t)rng_below(g, JOBS + 3);
        q.job_keys[i] = (struct api_job_key){ name(a, "r", k % 10), name(a, "e", k % 3), name(a, "j", k) };
    }
    q.n_instance_ids = rng_below(g, 3) ? 0 : (uint32_t)rng_below(g, INSTANCES);
    q.instance_ids = ARENA_ARRAY(a, int32_t, q.n_instance_ids);
    for (uint32_t i = 0; i < q.n_instance_ids; i++) q.instance_ids[i] = (int32_t)rng_below(g, INSTANCES);
    q.n_statuses = rng_below(g, 3) ? 0 : (uint32_t)rng_below(g, 4);
    q.statuses = ARENA_ARRAY(a, enum api_schedule_status, q.n_statuses);
    for (uint32_t i = 0; i < q.n_statuses; i++) q.statuses[i] = statuses[rng_below(g, 4)];
    if (rng_below(g, 2)) q.limit = 1;
    thrift_normalize(&api_task_query_desc, &q, a);
    return q;
}

struct scan {
    const struct api_task_query *q;
    struct task_list found;
    uint32_t n;
};

/* In a query for a page the order is that of the store, too. */
static bool compare(const struct task *t, void *arg)
{
    struct scan *scan = arg;
    if (!expected(t, scan->q)) return true;
    bool listed = false;
    for (uint32_t i = 0; i < scan->found.n && !listed; i++)
        listed = scan->found.v[i] == t && (!scan->q->limit || i == scan->n);
    assert_true(listed);
    scan->n++;
    return true;
}

static void finds_what_a_scan_finds(void **state)
{
    (void)state;
    struct rng g = { random_seed("build/asan/test/core_store_query") };
    struct store *s = store_new();
    for (int round = 0; round < 3000; round++) {
        uint32_t id = (uint32_t)rng_below(&g, TASKS);
        put(s, id, id % JOBS, (int32_t)rng_below(&g, INSTANCES), (uint32_t)rng_below(&g, HOSTS),
            statuses[rng_below(&g, 4)]);
        struct arena a = { 0 };
        struct api_task_query q = random_query(&a, &g);
        struct scan scan = { .q = &q, .found = store_query(s, &q, &a) };
        store_each_task(s, compare, &scan);
        assert_int_equal(scan.n, scan.found.n);

        struct image *image = image_open(s, IMAGE_TASKS);
        q.limit = 1; /* an image always has the order of a page */
        scan = (struct scan){ .q = &q, .found = image_query(image, &q, store_query_bound(s, &q), &a) };
        store_each_task(s, compare, &scan);
        assert_int_equal(scan.n, scan.found.n);
        image_unref(image);
        arena_release(&a);
    }
    store_free(s);
}

/* ---------------- costs ---------------- */

enum { MANY = 10000 };

/* One job, host and instance number per task. */
static struct store *many_tasks(void)
{
    struct store *s = store_new();
    for (uint32_t i = 0; i < MANY; i++) put(s, i, i, (int32_t)i, i, API_SCHEDULE_STATUS_RUNNING);
    return s;
}

/* All that exist, so that no criterion excludes a task. */
static struct api_task_query query_of_everything(struct arena *a)
{
    struct api_task_query q = { .n_task_ids = MANY, .n_job_keys = MANY, .n_slave_hosts = MANY, .n_instance_ids = MANY };
    q.task_ids = ARENA_ARRAY(a, struct str, MANY);
    q.job_keys = ARENA_ARRAY(a, struct api_job_key, MANY);
    q.slave_hosts = ARENA_ARRAY(a, struct str, MANY);
    q.instance_ids = ARENA_ARRAY(a, int32_t, MANY);
    for (uint32_t i = 0; i < MANY; i++) {
        q.task_ids[i] = name(a, "t", i);
        q.job_keys[i] = (struct api_job_key){ name(a, "r", i % 10), name(a, "e", i % 3), name(a, "j", i) };
        q.slave_hosts[i] = name(a, "h", i);
        q.instance_ids[i] = (int32_t)i;
    }
    thrift_normalize(&api_task_query_desc, &q, a);
    return q;
}

static void many_elements_cost_once_each(void **state)
{
    (void)state;
    struct store *s = many_tasks();
    struct arena a = { 0 };
    struct api_task_query all = query_of_everything(&a);
    for (uint32_t used = 0; used < 16; used++) {
        struct api_task_query q = all;
        if (!(used & 1)) q.n_task_ids = 0;
        if (!(used & 2)) q.n_job_keys = 0;
        if (!(used & 4)) q.n_slave_hosts = 0;
        if (!(used & 8)) q.n_instance_ids = 0;
        uint64_t cost = 0;
        assert_int_equal(store_query_counted(s, &q, &a, &cost).n, MANY);
        assert_true(cost <= 2 * (q.n_task_ids + q.n_job_keys + q.n_slave_hosts + TASK_STATES + MANY));
    }
    arena_release(&a);
    store_free(s);
}

/* Whichever criterion is the narrow one, the others add no tasks to look at. */
static void the_narrowest_criterion_is_the_index(void **state)
{
    (void)state;
    struct store *s = many_tasks();
    put(s, 7, 7, 7, 7, API_SCHEDULE_STATUS_PENDING);
    struct arena a = { 0 };
    enum api_schedule_status pending = API_SCHEDULE_STATUS_PENDING;
    struct str host = STR("h9");
    struct api_job_key key = { STR("r9"), STR("e0"), STR("j9") };
    const struct api_task_query narrow[] = {
        { .role = STR("r7"), .n_statuses = 1, .statuses = &pending },
        { .role = STR("r9"), .n_slave_hosts = 1, .slave_hosts = &host },
        { .role = STR("r9"), .n_job_keys = 1, .job_keys = &key },
        { .role = STR("r9"), .environment = STR("e0"), .job_name = STR("j9") },
    };
    for (size_t i = 0; i < sizeof(narrow) / sizeof(*narrow); i++) {
        uint64_t cost = 0;
        assert_int_equal(store_query_counted(s, &narrow[i], &a, &cost).n, 1);
        assert_true(cost < 50);
    }
    arena_release(&a);
    store_free(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(finds_what_a_scan_finds),
        cmocka_unit_test(many_elements_cost_once_each),
        cmocka_unit_test(the_narrowest_criterion_is_the_index),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
