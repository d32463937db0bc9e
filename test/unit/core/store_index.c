/* Jobs, roles and updates in the store: after any changes their sums and indexes equal a recomputation from scratch. */
#include "core/base/rng.h"
#include "core/store/image.h"
#include "core/store/store_impl.h"
#include "core/thrift/job_key.h"
#include "test/lib/random_value.h"
#include "test/lib/whole_snapshot.h"
#include "test/lib/each_task.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { TASKS = 120, JOBS = 12, ROLES = 3, UPDATES = 20, INSTANCES = 9 };

/* ---------------- random changes ---------------- */

static struct api_job_key *job_key(struct arena *a, uint32_t job)
{
    struct api_job_key *k = ARENA_NEW(a, struct api_job_key);
    *k = (struct api_job_key){ arena_strf(a, "r%u", job % ROLES), STR("prod"), arena_strf(a, "j%u", job) };
    return k;
}

static struct api_task_config *random_config(struct arena *a, struct rng *g, uint32_t job)
{
    struct api_task_config *c = ARENA_NEW(a, struct api_task_config);
    *c = (struct api_task_config){ .job = job_key(a, job), .has_production = true, .production = rng_below(g, 2) };
    struct api_resource r[] = { { .has_num_cpus = true, .num_cpus = 0.1 * (double)rng_below(g, 30) },
                                { .has_ram_mb = true, .ram_mb = (int64_t)rng_below(g, 2000) },
                                { .has_disk_mb = true, .disk_mb = rng_below(g, 20) ? 7 : INT64_MAX } };
    c->has_resources = true;
    c->n_resources = 3;
    c->resources = ARENA_ARRAY(a, struct api_resource, 3);
    memcpy(c->resources, r, sizeof(r));
    if (rng_below(g, 3)) return c;
    c->has_constraints = true;
    c->n_constraints = 1;
    c->constraints = ARENA_NEW(a, struct api_constraint);
    c->constraints->name = STR("dedicated");
    return c;
}

static void apply(struct store *s, struct api_op op)
{
    assert_int_equal(store_apply(s, &op), 0);
}

static void put_task(struct store *s, struct arena *a, struct rng *g, int64_t now_ms)
{
    static const enum api_schedule_status statuses[] = { API_SCHEDULE_STATUS_PENDING, API_SCHEDULE_STATUS_RUNNING,
                                                         API_SCHEDULE_STATUS_FINISHED, API_SCHEDULE_STATUS_LOST };
    struct api_assigned_task assigned = { .task_id = arena_strf(a, "t%u", (unsigned)rng_below(g, TASKS)),
                                          .task = random_config(a, g, (uint32_t)rng_below(g, JOBS)),
                                          .has_instance_id = true,
                                          .instance_id = (int32_t)rng_below(g, INSTANCES) };
    enum api_schedule_status status = statuses[rng_below(g, 4)];
    struct api_task_event event = { .has_timestamp = true, .timestamp = now_ms, .has_status = true, .status = status };
    struct api_scheduled_task task = { .assigned_task = &assigned, .has_status = true, .status = status };
    task.n_task_events = 1;
    task.task_events = &event;
    struct api_save_tasks save = { .n_tasks = 1, .tasks = &task };
    apply(s, (struct api_op){ .save_tasks = &save });
}

static void remove_task(struct store *s, struct arena *a, struct rng *g)
{
    struct str id = arena_strf(a, "t%u", (unsigned)rng_below(g, TASKS));
    struct api_remove_tasks remove = { .n_task_ids = 1, .task_ids = &id };
    apply(s, (struct api_op){ .remove_tasks = &remove });
}

static void change_cron_job(struct store *s, struct arena *a, struct rng *g)
{
    uint32_t job = (uint32_t)rng_below(g, JOBS);
    struct api_job_configuration c = { .key = job_key(a, job), .task_config = random_config(a, g, job) };
    c.has_instance_count = true;
    c.instance_count = rng_below(g, 20) ? (int32_t)rng_below(g, 6) : INT32_MAX;
    struct api_save_cron_job save = { .job_config = &c };
    struct api_remove_job remove = { .job_key = c.key };
    apply(s, rng_below(g, 2) ? (struct api_op){ .save_cron_job = &save } : (struct api_op){ .remove_job = &remove });
}

static struct api_job_update_key update_key(struct arena *a, uint32_t i)
{
    return (struct api_job_update_key){ job_key(a, i % JOBS), arena_strf(a, "u%u", i) };
}

static struct api_instance_task_config random_state(struct arena *a, struct rng *g)
{
    struct api_instance_task_config state = { .task = random_config(a, g, 0), .has_instances = true };
    state.n_instances = 1 + (uint32_t)rng_below(g, 3);
    state.instances = ARENA_ARRAY(a, struct api_range, state.n_instances);
    for (uint32_t i = 0; i < state.n_instances; i++) {
        int32_t first = (int32_t)rng_below(g, INSTANCES);
        state.instances[i] = (struct api_range){ .has_first = true, .first = first, .has_last = true };
        state.instances[i].last = first + (int32_t)rng_below(g, 3);
    }
    return state;
}

static void change_update(struct store *s, struct arena *a, struct rng *g, int64_t now_ms)
{
    struct api_job_update_key key = update_key(a, (uint32_t)rng_below(g, UPDATES));
    struct api_instance_task_config desired = random_state(a, g);
    struct api_instance_task_config initial[2] = { random_state(a, g), random_state(a, g) };
    struct api_job_update_settings settings = { 0 };
    struct api_job_update_instructions in = { .settings = &settings, .has_initial_state = true };
    in.n_initial_state = (uint32_t)rng_below(g, 3);
    in.initial_state = initial;
    in.desired_state = in.n_initial_state && rng_below(g, 2) ? NULL : &desired;
    struct api_job_update_summary summary = { .key = &key, .user = rng_below(g, 2) ? STR("me") : STR("you") };
    struct api_job_update update = { &summary, &in };
    struct api_save_job_update save = { .job_update = &update };
    struct api_remove_job_updates remove = { .n_keys = 1, .keys = &key };
    struct api_job_update_event event = { .has_status = true,
                                          .status = (enum api_job_update_status)rng_below(g, UPDATE_STATES),
                                          .has_timestamp_ms = true,
                                          .timestamp_ms = now_ms - (int64_t)rng_below(g, 5) };
    struct api_save_job_update_event add = { .event = &event, .key = &key };
    if (!store_update(s, &key))
        apply(s, (struct api_op){ .save_job_update = &save });
    else if (rng_below(g, 4))
        apply(s, (struct api_op){ .save_job_update_event = &add });
    else
        apply(s, rng_below(g, 2) ? (struct api_op){ .save_job_update = &save }
                                 : (struct api_op){ .remove_job_update = &remove });
}

static void change(struct store *s, struct rng *g, int64_t now_ms)
{
    struct arena a = { 0 };
    switch (rng_below(g, 8)) {
    case 0:
        remove_task(s, &a, g);
        break;
    case 1:
        change_cron_job(s, &a, g);
        break;
    case 2:
        change_update(s, &a, g, now_ms);
        break;
    default:
        put_task(s, &a, g, now_ms);
    }
    arena_release(&a);
}

/* ---------------- recomputation ---------------- */

/* The clock of the test. */
static int64_t present_ms;

struct sums {
    struct job job;
    uint32_t long_running; /* for 300 ms */
    const struct task *latest;
    bool has_instance[INSTANCES];
};

static void add(struct usage *sum, struct usage u)
{
    sum->cpus += u.cpus;
    sum->ram_mb += u.ram_mb;
    sum->disk_mb += u.disk_mb;
}

static bool is_later(const struct task *t, const struct task *than)
{
    if (!than) return true;
    bool ended = status_in(t->status, TASKS_TERMINAL), other = status_in(than->status, TASKS_TERMINAL);
    return ended != other ? other : task_last_event_ms(t) > task_last_event_ms(than);
}

static bool add_task(const struct task *t, void *arg)
{
    struct sums *all = arg, *sum = &all[strtoul(task_job(t)->name.p + 1, NULL, 10)];
    sum->job.n_tasks++;
    sum->job.n_in[t->status]++;
    sum->long_running += t->status == API_SCHEDULE_STATUS_RUNNING && task_last_event_ms(t) < present_ms - 300;
    if (is_later(t, sum->latest)) sum->latest = t;
    if (status_in(t->status, TASKS_TERMINAL))
        sum->job.n_terminal++;
    else
        add(&sum->job.used[config_quota_class(t->config->api)], config_usage(t->config->api));
    sum->has_instance[t->instance_id] |= !status_in(t->status, TASKS_TERMINAL);
    return true;
}

static int64_t instances_usage(int64_t one, int32_t instances, int64_t used)
{
    double all = (double)one * instances, most = 1e12;
    int64_t bounded = (int64_t)(all < most ? all : most);
    return bounded > used ? bounded : used;
}

static bool has_instance(const struct api_instance_task_config *state, int32_t instance)
{
    bool has = false;
    for (uint32_t i = 0; state && i < state->n_instances; i++)
        has |= instance >= state->instances[i].first && instance <= state->instances[i].last;
    return has;
}

static void add_state(struct usage *sum, const struct api_instance_task_config *state, enum quota_class class)
{
    if (!state || config_quota_class(state->task) != class) return;
    struct usage one = config_usage(state->task);
    int32_t n = 0;
    for (uint32_t i = 0; i < state->n_instances; i++) n += state->instances[i].last - state->instances[i].first + 1;
    add(sum, (struct usage){ instances_usage(one.cpus, n, 0), instances_usage(one.ram_mb, n, 0),
                             instances_usage(one.disk_mb, n, 0) });
}

static int64_t max(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

struct of_update {
    const struct job *job;
    const struct api_job_update_instructions *in;
    enum quota_class class;
    struct usage replaced;
};

static bool add_replaced(const struct task *t, void *arg)
{
    struct of_update *u = arg;
    if (!job_key_eq(task_job(t), &u->job->key) || status_in(t->status, TASKS_TERMINAL)) return true;
    if (config_quota_class(t->config->api) != u->class) return true;
    bool replaced = has_instance(u->in->desired_state, t->instance_id);
    for (uint32_t i = 0; i < u->in->n_initial_state; i++)
        replaced |= has_instance(&u->in->initial_state[i], t->instance_id);
    if (replaced) add(&u->replaced, config_usage(t->config->api));
    return true;
}

static void add_update_to_role(struct store *s, struct usage *sum, const struct job *j,
                               const struct api_job_update_instructions *in, enum quota_class class)
{
    struct of_update u = { .job = j, .in = in, .class = class };
    struct usage before = { 0 }, after = { 0 };
    store_each_task(s, add_replaced, &u);
    for (uint32_t i = 0; i < in->n_initial_state; i++) add_state(&before, &in->initial_state[i], class);
    add_state(&after, in->desired_state, class);
    after = (struct usage){ max(after.cpus, u.replaced.cpus), max(after.ram_mb, u.replaced.ram_mb),
                            max(after.disk_mb, u.replaced.disk_mb) };
    if (j->cron) u.replaced = (struct usage){ 0 };
    add(sum, (struct usage){ max(before.cpus, after.cpus) - u.replaced.cpus,
                             max(before.ram_mb, after.ram_mb) - u.replaced.ram_mb,
                             max(before.disk_mb, after.disk_mb) - u.replaced.disk_mb });
}

/* The role's usage must be the same whether an update is active or about to be. */
static void check_usage_with(struct store *s, const struct job *j)
{
    const struct role *r = store_role(s, j->key.role);
    for (int c = 0; c < QUOTA_CLASSES; c++) {
        struct usage with = store_usage_with(s, j->active_update->update, (enum quota_class)c);
        assert_memory_equal(&with, &r->used[c], sizeof(with));
    }
}

static void add_job_to_role(struct store *s, struct role *r, const struct job *j)
{
    for (int c = 0; c < QUOTA_CLASSES && j->active_update; c++)
        add_update_to_role(s, &r->used[c], j, j->active_update->update->instructions, (enum quota_class)c);
    if (j->active_update) check_usage_with(s, j);
    r->n_jobs += j->n_tasks > 0;
    r->n_tasks += j->n_tasks;
    r->n_cron_jobs += j->cron != NULL;
    for (int c = 0; c < QUOTA_CLASSES; c++) add(&r->active[c], j->used[c]);
    for (int c = 0; c < QUOTA_CLASSES; c++)
        if (!j->cron || c != (int)config_quota_class(j->cron->task_config)) add(&r->used[c], j->used[c]);
    if (!j->cron) return;
    enum quota_class class = config_quota_class(j->cron->task_config);
    struct usage one = config_usage(j->cron->task_config), used = j->used[class];
    int32_t n = j->cron->instance_count;
    add(&r->used[class],
        (struct usage){ instances_usage(one.cpus, n, used.cpus), instances_usage(one.ram_mb, n, used.ram_mb),
                        instances_usage(one.disk_mb, n, used.disk_mb) });
}

static bool is_active(const struct api_job_update_details *d)
{
    static const char active[UPDATE_STATES] = { 1, 1, 1, 1, 0, 0, 0, 0, 0, 1, 1 };
    return d->n_update_events && active[d->update->summary->state->status];
}

static void check_updates(struct store *s, struct arena *a, uint32_t job, const struct job *j)
{
    bool any_active = false;
    uint32_t n = 0;
    for (uint32_t i = job; i < UPDATES; i += JOBS) {
        struct api_job_update_key key = update_key(a, i);
        const struct api_job_update_details *d = store_update(s, &key);
        if (!d) continue;
        n++;
        any_active |= is_active(d);
    }
    struct update_list l = store_updates(s, &(struct api_job_update_query){ .job_key = job_key(a, job) }, a);
    assert_int_equal(l.n, n);
    assert_int_equal(j && j->active_update, any_active);
    if (any_active) assert_true(is_active(j->active_update));
}

static void check_instances(const struct job *j, const bool *has)
{
    int32_t last = -1;
    for (int32_t i = 0; i < INSTANCES; i++) {
        const struct task *t = store_job_instance(j, i);
        assert_int_equal(t != NULL, has[i]);
        if (!t) continue;
        assert_int_equal(t->instance_id, i);
        assert_true(job_key_eq(task_job(t), &j->key) && !status_in(t->status, TASKS_TERMINAL));
        last = i;
    }
    if (last >= 0) assert_int_equal(store_job_last_instance(j), last);
}

static void check(struct store *s)
{
    struct arena a = { 0 };
    struct sums *all = ARENA_ARRAY(&a, struct sums, JOBS);
    struct role roles[ROLES] = { 0 };
    store_each_task(s, add_task, all);
    for (uint32_t i = 0; i < JOBS; i++) {
        struct api_job_key *key = job_key(&a, i);
        const struct job *j = store_job(s, key);
        check_updates(s, &a, i, j);
        if (!j) {
            assert_int_equal(all[i].job.n_tasks, 0);
            assert_null(store_cron_job(s, key));
            continue;
        }
        assert_int_equal(j->n_tasks, all[i].job.n_tasks);
        assert_int_equal(j->n_terminal, all[i].job.n_terminal);
        assert_memory_equal(j->n_in, all[i].job.n_in, sizeof(j->n_in));
        assert_memory_equal(j->used, all[i].job.used, sizeof(j->used));
        assert_ptr_equal(store_job_latest_task(j), all[i].latest);
        uint32_t long_running = j->n_in[API_SCHEDULE_STATUS_RUNNING];
        const struct task *t = NULL;
        while ((t = store_job_previous(j, t)) && task_last_event_ms(t) >= present_ms - 300)
            long_running -= t->status == API_SCHEDULE_STATUS_RUNNING;
        assert_int_equal(long_running, all[i].long_running);
        check_instances(j, all[i].has_instance);
        add_job_to_role(s, &roles[i % ROLES], j);
    }
    for (uint32_t i = 0; i < ROLES; i++) {
        const struct role *r = store_role(s, arena_strf(&a, "r%u", i));
        assert_int_equal(r ? r->n_jobs : 0, roles[i].n_jobs);
        assert_int_equal(r ? r->n_tasks : 0, roles[i].n_tasks);
        assert_int_equal(r ? r->n_cron_jobs : 0, roles[i].n_cron_jobs);
        if (r) assert_memory_equal(r->used, roles[i].used, sizeof(r->used));
        if (r) assert_memory_equal(r->active, roles[i].active, sizeof(r->active));
    }
    arena_release(&a);
}

/* A store that has read a snapshot of s. */
static struct store *copy_of(struct store *s)
{
    struct arena a = { 0 };
    struct image *image = image_take(s, 1);
    struct api_snapshot snap = image->rest;
    snap.n_tasks = image->n;
    snap.tasks = ARENA_ARRAY(&a, struct api_scheduled_task, snap.n_tasks);
    for (uint32_t i = 0; i < snap.n_tasks; i++) task_to_api(image->tasks[i], &snap.tasks[i], &a);
    struct store *copy = store_new();
    assert_int_equal(whole_snapshot_apply(copy, &snap), 0);
    image_unref(image);
    arena_release(&a);
    return copy;
}

static void sums_equal_a_recomputation(void **state)
{
    (void)state;
    struct rng g = { random_seed("build/asan/test/core_store_index") };
    struct store *s = store_new();
    for (int64_t step = 1; step <= 6000; step++) {
        present_ms = 10 * step;
        change(s, &g, present_ms);
        if (step % 10 == 0) check(s);
        if (step % 500) continue;
        struct store *copy = copy_of(s);
        check(copy);
        assert_true(store_hash(copy) == store_hash(s));
        store_free(s);
        s = copy;
    }
    store_reset(s); /* asserts that no job and no role is left */
    store_free(s);
}

/* ---------------- queries for updates ---------------- */

static uint32_t found(struct store *s, struct api_job_update_query q, struct arena *a)
{
    struct update_list l = store_updates(s, &q, a);
    int64_t last = INT64_MAX;
    for (uint32_t i = 0; i < l.n; i++) {
        const struct api_job_update_state *st = l.v[i]->update->summary->state;
        int64_t ms = st ? st->last_modified_timestamp_ms : 0;
        assert_true(ms <= last);
        last = ms;
    }
    return l.n;
}

/* Pages of all updates fit together, whatever the order in which they were modified. */
static void updates_come_in_pages(void **state)
{
    (void)state;
    enum { N = 1000, PAGE = 7 };
    struct store *s = store_new();
    struct arena a = { 0 };
    struct rng g = { 3 };
    struct api_job_key job = *job_key(&a, 1);
    struct api_range range = { true, 0, true, 0 };
    struct api_task_config config = { .job = &job };
    struct api_instance_task_config desired = { &config, true, 1, &range };
    struct api_job_update_settings settings = { 0 };
    struct api_job_update_instructions in = { .desired_state = &desired, .settings = &settings };
    for (uint32_t i = 0; i < N; i++) {
        struct api_job_update_key key = { &job, arena_strf(&a, "u%u", i) };
        struct api_job_update_summary summary = { .key = &key };
        struct api_job_update update = { &summary, &in };
        struct api_save_job_update save = { .job_update = &update };
        struct api_job_update_event e = { .has_status = true,
                                          .status = API_JOB_UPDATE_STATUS_ABORTED,
                                          .has_timestamp_ms = true,
                                          .timestamp_ms = (int64_t)rng_below(&g, N) };
        struct api_save_job_update_event add = { .event = &e, .key = &key };
        apply(s, (struct api_op){ .save_job_update = &save });
        apply(s, (struct api_op){ .save_job_update_event = &add });
    }
    struct api_job_update_query q = { .limit = PAGE };
    struct update_list all = store_updates(s, &(struct api_job_update_query){ 0 }, &a);
    assert_int_equal(all.n, N);
    for (; q.offset < N; q.offset += PAGE) {
        struct update_list l = store_updates(s, &q, &a);
        assert_int_equal(l.n, q.offset + PAGE <= N ? PAGE : N - q.offset);
        for (uint32_t i = 0; i < l.n; i++) assert_ptr_equal(l.v[i], all.v[(uint32_t)q.offset + i]);
    }
    struct image *image = image_open(s, IMAGE_UPDATES);
    struct api_job_update_query same[] = { { .limit = 0 },
                                           { .offset = 990, .limit = 20 },
                                           { .role = job.role, .limit = 500 } };
    for (size_t k = 0; k < sizeof(same) / sizeof(*same); k++) {
        struct update_list live = store_updates(s, &same[k], &a), shown = image_updates(image, &same[k], &a);
        assert_int_equal(shown.n, live.n);
        for (uint32_t i = 0; i < live.n; i++) assert_ptr_equal(shown.v[i]->update, live.v[i]->update);
    }
    image_unref(image);
    assert_int_equal(found(s, (struct api_job_update_query){ 0 }, &a), N); /* in order */
    assert_int_equal(store_updates(s, &q, &a).n, 0);
    store_free(s);
    arena_release(&a);
}

static void updates_are_found_by_every_criterion(void **state)
{
    (void)state;
    struct rng g = { 1 };
    struct store *s = store_new();
    struct arena a = { 0 };
    for (int64_t step = 1; step < 3000; step++) {
        change_update(s, &a, &g, step);
        if (step % 100) continue;
        uint32_t n = 0, by_user = 0, by_role = 0, by_status = 0, of_one = 0, without_events = 0;
        for (uint32_t i = 0; i < UPDATES; i++) {
            struct api_job_update_key key = update_key(&a, i);
            of_one += found(s, (struct api_job_update_query){ .key = &key }, &a);
            const struct api_job_update_details *d = store_update(s, &key);
            n += d != NULL;
            without_events += d && !d->n_update_events;
        }
        for (uint32_t i = 0; i < ROLES; i++)
            by_role += found(s, (struct api_job_update_query){ .role = arena_strf(&a, "r%u", i) }, &a);
        for (int i = 0; i < UPDATE_STATES; i++) {
            enum api_job_update_status status = (enum api_job_update_status)i;
            by_status +=
                found(s, (struct api_job_update_query){ .n_update_statuses = 1, .update_statuses = &status }, &a);
        }
        by_user += found(s, (struct api_job_update_query){ .user = STR("me") }, &a);
        by_user += found(s, (struct api_job_update_query){ .user = STR("you") }, &a);
        assert_int_equal(found(s, (struct api_job_update_query){ 0 }, &a), n);
        assert_int_equal(of_one, n);
        assert_int_equal(by_role, n);
        assert_int_equal(by_user, n);
        assert_int_equal(by_status + without_events, n);
    }
    arena_release(&a);
    store_free(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(sums_equal_a_recomputation),
        cmocka_unit_test(updates_are_found_by_every_criterion),
        cmocka_unit_test(updates_come_in_pages),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
