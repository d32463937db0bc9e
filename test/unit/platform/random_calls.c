/* Calls with random arguments of every method of the IDL, through each codec and sometimes damaged on the way, into a
 * scheduler with jobs, offers and running tasks. After each step the rig checks that the log leads to the same state;
 * every response can be encoded. */
#include "core/base/err.h"
#include "test/lib/random_value.h"
#include "test/lib/sched_rig.h"

#include "api.gen.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { SEEDS = 12, STEPS = 300, JOBS = 5, AGENTS = 5, MAX_INSTANCES = 40, SECOND = 1000, HOUR = 3600 * SECOND };

static struct rng rng;
static uint64_t launched; /* by all seeds together */

static uint32_t below(uint32_t n)
{
    return (uint32_t)rng_below(&rng, n);
}

/* ---------------- arguments ---------------- */

static struct api_job_key *some_key(struct arena *a)
{
    struct api_job_key *k = ARENA_NEW(a, struct api_job_key);
    *k = (struct api_job_key){ STR("role"), STR("prod"), arena_strf(a, "j%u", below(JOBS)) };
    return k;
}

static struct api_resource *some_resources(struct arena *a, uint32_t *ret_n)
{
    struct api_resource *v = ARENA_ARRAY(a, struct api_resource, 4);
    v[0] = (struct api_resource){ .has_num_cpus = true, .num_cpus = 0.1 * (1 + below(9)) };
    v[1] = (struct api_resource){ .has_ram_mb = true, .ram_mb = 1 + below(100) };
    v[2] = (struct api_resource){ .has_disk_mb = true, .disk_mb = 1 + below(100) };
    v[3] = (struct api_resource){ .named_port = STR("http") };
    *ret_n = 3 + below(2);
    return v;
}

static void *valid_job(struct arena *a)
{
    struct api_job_configuration *job = ARENA_NEW(a, struct api_job_configuration);
    struct api_task_config *task = ARENA_NEW(a, struct api_task_config);
    struct api_executor_config *executor = ARENA_NEW(a, struct api_executor_config);
    *executor = (struct api_executor_config){ .name = STR("shell"), .data.str = STR("true") };
    *task = (struct api_task_config){ .job = some_key(a), .executor_config = executor, .has_is_service = true };
    task->is_service = below(2);
    task->has_resources = true;
    task->resources = some_resources(a, &task->n_resources);
    *job = (struct api_job_configuration){ .key = task->job, .task_config = task, .has_instance_count = true };
    job->instance_count = 1 + (int32_t)below(MAX_INSTANCES);
    struct api_create_job_args *args = ARENA_NEW(a, struct api_create_job_args);
    args->description = job;
    return args;
}

static struct api_hosts *some_hosts(struct arena *a)
{
    struct api_hosts *h = ARENA_NEW(a, struct api_hosts);
    *h = (struct api_hosts){ .has_host_names = true, .n_host_names = 2, .host_names = ARENA_ARRAY(a, struct str, 2) };
    for (int i = 0; i < 2; i++) h->host_names[i] = arena_strf(a, "host-a%u", below(AGENTS));
    return h;
}

/* Puts a key that probably exists where the method wants a job, and the same for hosts. */
static void aim(const struct tdesc *d, void *args, struct arena *a)
{
    for (uint32_t i = 0; i < d->n_fields; i++) {
        void **member = (void **)((char *)args + d->fields[i].off);
        if (d->fields[i].type.st == &api_job_key_desc) *member = some_key(a);
        if (d->fields[i].type.st == &api_hosts_desc) *member = some_hosts(a);
    }
}

static void *random_args(const struct tmethod *m, struct arena *a)
{
    void *args;
    if (m->args == &api_create_job_args_desc && below(4)) {
        args = valid_job(a);
        if (below(2)) random_change(&rng, m->args, args, a);
    } else {
        args = random_value(&rng, m->args, a);
        if (below(4)) aim(m->args, args, a);
    }
    return args;
}

/* ---------------- through a codec ---------------- */

enum codec { TBINARY, TJSON, PLAIN_JSON, CODECS };

static int encode(enum codec c, const struct tdesc *d, const void *obj, struct buf *out)
{
    if (c == TBINARY) return tbinary_write(out, d, obj);
    return c == TJSON ? tjson_write(out, d, obj) : json_write(out, d, obj, below(2) ? JSON_GSON : JSON_PLAIN);
}

static int decode(enum codec c, const void *data, size_t n, const struct tdesc *d, void *obj, struct arena *a)
{
    size_t used;
    if (c == TBINARY) return tbinary_read(data, n, d, obj, a, &used);
    if (c == TJSON) return tjson_read(data, n, d, obj, a, &used);
    return json_read(data, n, d, obj, a, below(2) ? JSON_STRICT : JSON_PLAIN, NULL);
}

/* What a receiver gets of args, sometimes after damage; NULL if it is refused. */
static void *transmitted(const struct tdesc *d, const void *args, struct arena *a)
{
    enum codec c = (enum codec)below(CODECS);
    struct buf b = { 0 };
    assert_int_equal(encode(c, d, args, &b), 0);
    bool damaged = below(5) == 0;
    for (uint32_t i = damaged ? 1 + below(3) : 0; i; i--) b.data[below((uint32_t)b.len)] = (uint8_t)rng_next(&rng);
    uint8_t *exact = malloc(b.len); /* so that the sanitizer sees a read past the end */
    memcpy(exact, b.data, b.len);
    void *obj = arena_alloc(a, d->size);
    int err = decode(c, exact, b.len, d, obj, a);
    assert_true(damaged || err == 0);
    free(exact);
    buf_release(&b);
    return err ? NULL : obj;
}

static void check_response(const struct api_response *response)
{
    for (int c = 0; c < CODECS; c++) {
        struct buf b = { 0 };
        assert_int_equal(encode((enum codec)c, &api_response_desc, response, &b), 0);
        buf_release(&b);
    }
}

/* ---------------- events ---------------- */

static void random_call(struct rig *r)
{
    struct arena a = { 0 };
    const struct tmethod *m = &api_methods[below(api_n_methods)];
    for (uint32_t i = 0; below(3) == 0 && i < api_n_methods; i++)
        if (api_methods[i].args == &api_create_job_args_desc) m = &api_methods[i];
    void *args = transmitted(m->args, random_args(m, &a), &a);
    const struct api_response *response = args ? rig_call(r, m->name, args) : NULL;
    if (args && !response) response = rig_finish(r);
    assert_true(!args || response);
    if (response) check_response(response);
    arena_release(&a);
}

static void random_event(struct rig *r)
{
    char name[16];
    uint32_t dice = below(100);
    if (dice < 45) {
        random_call(r);
    } else if (dice < 60) {
        snprintf(name, sizeof(name), "a%u", below(AGENTS));
        rig_offer(r, name, (int)below(6), (int)below(700), (int)below(400), below(2) ? "rack=r" : NULL);
    } else if (dice < 85) {
        snprintf(name, sizeof(name), "t%u", below(HASH_COUNT(r->names) + 1)); /* or an unknown one */
        rig_status(r, name, (int)below(14));
    } else {
        rig_run(r, below(8) ? below(10 * SECOND) : below(HOUR));
    }
}

static void run_seed(uint64_t seed)
{
    print_message("SEED=%llu build/asan/test/platform_random_calls\n", (unsigned long long)seed);
    rng.state = seed;
    struct sched_config c;
    rig_defaults(&c);
    c.seed = seed;
    c.max_tasks_per_job = MAX_INSTANCES;
    c.sla_aware_kill_non_prod = below(2);
    c.min_required_instances_for_sla_check = 2;
    c.allow_docker = c.allow_gpu_resource = c.allow_container_volumes = c.enable_mesos_fetcher = below(2);
    struct rig r;
    rig_init(&r, &c);
    for (int i = 0; i < STEPS; i++) random_event(&r);
    launched += r.launched;
    rig_release(&r);
}

static void random_calls(void **state)
{
    (void)state;
    const char *one = getenv("SEED");
    if (one) {
        run_seed(strtoull(one, NULL, 10));
        return;
    }
    for (uint64_t seed = 1; seed <= SEEDS; seed++) run_seed(seed);
    assert_true(launched > SEEDS);
}

int main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(random_calls) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
