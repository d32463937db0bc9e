/* The store by itself: the counterparts of Aurora's UpdateStoreBenchmarks and SnapshotBenchmarks, the memory that tasks
 * take, and the SLA statistics. The last two are measured in CPU time of this thread.
 *
 * Usage: bench_store BENCHMARK SIZE | bench_store memory TASKS | bench_store sla. Prints one JSON object. */
#include "core/base/limits.h"
#include "core/sla/metrics.h"
#include "core/store/image.h"
#include "log/entry/decode.h"
#include "log/entry/snapshot.h"
#include "test/bench/lib/jmh.h"
#include "test/bench/lib/measure.h"

#include <assert.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>

enum { STORED = 100000, JOB = 10000 };

/* ---------------- tasks ---------------- */

static struct api_task_config *config_of(struct arena *a, const char *job)
{
    struct api_task_config *c = ARENA_NEW(a, struct api_task_config);
    struct api_job_key *key = ARENA_NEW(a, struct api_job_key);
    struct api_resource *r = ARENA_ARRAY(a, struct api_resource, 3);
    *key = (struct api_job_key){ STR("jmh"), STR("dev"), arena_str(a, str_c(job)) };
    r[0] = (struct api_resource){ .has_num_cpus = true, .num_cpus = 6 };
    r[1] = (struct api_resource){ .has_ram_mb = true, .ram_mb = 8192 };
    r[2] = (struct api_resource){ .has_disk_mb = true, .disk_mb = 131072 };
    *c = (struct api_task_config){ .job = key, .has_resources = true, .n_resources = 3, .resources = r };
    return c;
}

static const enum api_schedule_status life[] = { API_SCHEDULE_STATUS_PENDING, API_SCHEDULE_STATUS_ASSIGNED,
                                                 API_SCHEDULE_STATUS_STARTING, API_SCHEDULE_STATUS_RUNNING };

/* A task with `events` states behind it; from the second on it has an agent. */
static struct api_scheduled_task task_of(struct arena *a, struct api_task_config *c, unsigned i, uint32_t events)
{
    struct api_assigned_task *t = ARENA_NEW(a, struct api_assigned_task);
    struct api_task_event *e = ARENA_ARRAY(a, struct api_task_event, events);
    unsigned long long random = i * 0x9e3779b97f4a7c15u;
    t->task = c;
    t->instance_id = (int32_t)i;
    t->task_id = arena_strf(a, "jmh-dev-%.*s-%u-%08llx-%04llx-4%03llx-a%03llx-%012llx", STR_ARG(c->job->name), i,
                            random >> 32, random >> 16 & 0xffff, random >> 4 & 0xfff, random & 0xfff, random >> 16);
    if (events > 1) {
        t->slave_id = arena_strf(a, "2b8a1c8e-52cf-4f0d-9f1b-1c6b0a3b9f10-S%u", i % 10000);
        t->slave_host = arena_strf(a, "host-%05u.example.com", i % 10000);
    }
    for (uint32_t k = 0; k < events; k++)
        e[k] = (struct api_task_event){ .has_timestamp = true,
                                        .timestamp = 1606000000000 + k * 1000 + i,
                                        .has_status = true,
                                        .status = life[k],
                                        .scheduler = STR("aurora-1.example.com") };
    return (struct api_scheduled_task){ .assigned_task = t,
                                        .has_status = true,
                                        .status = life[events - 1],
                                        .has_task_events = true,
                                        .n_task_events = events,
                                        .task_events = e };
}

static struct api_save_tasks *tasks_of(struct arena *a, const char *job, uint32_t n, uint32_t events)
{
    struct api_save_tasks *save = ARENA_NEW(a, struct api_save_tasks);
    struct api_task_config *c = config_of(a, job);
    *save = (struct api_save_tasks){ .has_tasks = true,
                                     .n_tasks = n,
                                     .tasks = ARENA_ARRAY(a, struct api_scheduled_task, n) };
    for (uint32_t i = 0; i < n; i++) save->tasks[i] = task_of(a, c, i, events);
    return save;
}

static void apply(struct store *s, const struct api_op *op)
{
    int err = store_apply(s, op);
    assert(!err);
    (void)err;
}

/* ---------------- job updates ---------------- */

static void put_update(struct store *s, const struct api_job_update_details *d)
{
    struct api_job_update_key *key = d->update->summary->key;
    apply(s, &(struct api_op){ .save_job_update = &(struct api_save_job_update){ d->update } });
    for (uint32_t i = 0; i < d->n_update_events; i++) {
        struct api_save_job_update_event op = { &d->update_events[i], key };
        apply(s, &(struct api_op){ .save_job_update_event = &op });
    }
    for (uint32_t i = 0; i < d->n_instance_events; i++) {
        struct api_save_job_instance_update_event op = { &d->instance_events[i], key };
        apply(s, &(struct api_op){ .save_job_instance_update_event = &op });
    }
}

struct lookup {
    struct store *store;
    const struct api_job_update_key *key;
};

static void look_up(void *arg)
{
    const struct lookup *l = arg;
    jmh_require(store_update(l->store, l->key) != NULL, "the update is found");
}

static void fetch_update(struct jmh_update shape)
{
    struct arena a = { 0 };
    struct stopwatch w = { 0 };
    const struct api_job_update_details *d = jmh_update(&a, &shape, 0);
    struct lookup l = { store_new(), d->update->summary->key };
    put_update(l.store, d);
    stopwatch_repeat(&w, 1, look_up, &l);
    stopwatch_print(&w);
    store_free(l.store);
    arena_release(&a);
}

/* ---------------- a snapshot, and its way back ---------------- */

static void fill(struct store *s, unsigned tasks)
{
    for (unsigned job = 0; job * JOB < tasks; job++) {
        char name[32];
        struct arena a = { 0 };
        (void)snprintf(name, sizeof(name), "job_%u", job);
        apply(s, &(struct api_op){ .save_tasks =
                                       tasks_of(&a, name, tasks - job * JOB < JOB ? tasks - job * JOB : JOB, 4) });
        arena_release(&a);
    }
}

static void write_snapshot(struct store *s, struct buf *out)
{
    struct image *i = image_take(s, 1);
    struct snapshot_writer *w = snapshot_writer_new();
    int err = snapshot_encode(w, i, NULL);
    if (!err) err = snapshot_finish(w, out);
    assert(!err);
    (void)err;
    snapshot_writer_free(w);
    image_unref(i);
}

static struct store *read_snapshot(const struct buf *b)
{
    struct entry_decoder d;
    struct buf why = { 0 };
    struct store *s = store_new();
    int err = entry_decoder_init(&d, (struct str){ (char *)b->data, (uint32_t)b->len }, &why);
    if (!err) err = entry_decoder_state(&d, s, &why);
    if (err) fprintf(stderr, "%s\n", buf_cstr(&why));
    assert(!err);
    entry_decoder_release(&d);
    return s;
}

/* What log/replay.c does with the entry of a snapshot. Frees the store. */
static void restore(struct store *original)
{
    struct stopwatch w = { 0 };
    struct buf b = { 0 };
    uint64_t hash = store_hash(original);
    write_snapshot(original, &b);
    store_free(original);
    while (w.ns < 1000000000) {
        stopwatch_start(&w);
        struct store *s = read_snapshot(&b);
        stopwatch_stop(&w, 1);
        jmh_require(w.operations > 1 || store_hash(s) == hash, "the state is restored");
        store_free(s);
    }
    stopwatch_print(&w);
    buf_release(&b);
}

static void restore_tasks(unsigned tasks)
{
    struct store *s = store_new();
    fill(s, tasks);
    restore(s);
}

static void restore_updates(unsigned updates)
{
    struct store *s = store_new();
    for (unsigned i = 0; i < updates; i++) {
        struct arena a = { 0 };
        put_update(s, jmh_update(&a, &(struct jmh_update){ .events = 100, .instance_events = 10000 }, i));
        arena_release(&a);
    }
    restore(s);
}

/* ---------------- memory ---------------- */

static void print_memory(const char *name, unsigned tasks, uint64_t before)
{
    uint64_t now = measure_resident_bytes();
    (void)malloc_trim(0);
    printf("\"%s\": {\"bytes_per_task\": %.0f, \"trimmed\": %.0f}, ", name, (double)(now - before) / tasks,
           (double)(measure_resident_bytes() - before) / tasks);
    (void)fflush(stdout);
}

static void print_seconds(const char *name, uint64_t began)
{
    printf("\"%s\": %.2f, ", name, (double)(measure_thread_ns() - began) / 1e9);
    (void)fflush(stdout);
}

static void memory(unsigned tasks)
{
    uint64_t before = measure_resident_bytes(), began = measure_thread_ns();
    struct store *s = store_new();
    struct buf b = { 0 };
    printf("{\"tasks\": %u, ", tasks);
    fill(s, tasks);
    print_seconds("fill_s", began);
    print_memory("filled", tasks, before);
    began = measure_thread_ns();
    write_snapshot(s, &b);
    print_seconds("write_s", began);
    store_free(s);
    (void)malloc_trim(0);
    before = measure_resident_bytes();
    began = measure_thread_ns();
    s = read_snapshot(&b);
    print_seconds("read_s", began);
    print_memory("restored", tasks, before);
    assert(store_task_count(s) == tasks);
    printf("\"snapshot_bytes\": %zu}\n", b.len);
    buf_release(&b);
    store_free(s);
}

/* ---------------- SLA statistics ---------------- */

static void measure_sla(const struct store *s, struct sla_memory *memory, int64_t now_ms, const char *name)
{
    const unsigned all = SLA_JOB_UPTIMES | SLA_PLATFORM_UPTIME | SLA_MEDIANS;
    struct sla_window w = { .from_ms = now_ms - 60000, .to_ms = now_ms, .production = all };
    struct sla_metrics m = { 0 };
    struct image *i = image_take(s, now_ms);
    uint64_t began = measure_thread_ns();
    sla_measure(memory, i, &w, &m);
    printf("\"%s_ms\": %.2f, \"%s_jobs\": %u, ", name, (double)(measure_thread_ns() - began) / 1e6, name,
           memory->n_measured);
    image_unref(i);
    sla_metrics_release(&m);
}

/* 1,000 services of 100 tasks each, first all of them, then after changes of 10. */
static void sla(void)
{
    enum { JOBS = 1000, SIZE = STORED / JOBS };
    const int64_t start_ms = 1700000000000;
    struct store *s = store_new();
    struct sla_memory memory = { 0 };
    printf("{");
    for (int round = 0; round < 2; round++) {
        for (int i = 0; i < (round ? 10 : JOBS); i++) {
            char job[32];
            struct arena a = { 0 };
            (void)snprintf(job, sizeof(job), "service_%d", i);
            struct api_save_tasks *save = tasks_of(&a, job, SIZE, 4);
            save->tasks->assigned_task->task->is_service = save->tasks->assigned_task->task->production = true;
            apply(s, &(struct api_op){ .save_tasks = save });
            arena_release(&a);
        }
        measure_sla(s, &memory, start_ms + round * 60000, round ? "few" : "all");
    }
    printf("\"tasks\": %llu}\n", (unsigned long long)store_task_count(s));
    sla_memory_release(&memory);
    store_free(s);
}

int main(int argc, char **argv)
{
    const char *name = argc > 1 ? argv[1] : "";
    unsigned size = argc == 3 ? (unsigned)atoi(argv[2]) : 0;
    if (!strcmp(name, "sla"))
        sla();
    else if (size && !strcmp(name, "memory"))
        memory(size);
    else if (size && !strcmp(name, "JobDetails"))
        fetch_update((struct jmh_update){ .instance_events = size });
    else if (size && !strcmp(name, "JobInstructions"))
        fetch_update((struct jmh_update){ .overrides = size });
    else if (size && !strcmp(name, "JobUpdateMetadata"))
        fetch_update((struct jmh_update){ .metadata = size });
    else if (size && !strcmp(name, "RestoreSnapshotWithUpdates"))
        restore_updates(size);
    else if (size && !strcmp(name, "RestoreSnapshotWithTasks"))
        restore_tasks(size);
    else
        return 2;
    return 0;
}
