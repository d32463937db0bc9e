/* Aurora's benchmark StatusUpdate, with its parameters: an operation is 1,000 tasks that start to run, with a log in
 * which each write takes DELAY ms. The updates pass through the scheduler's own queue and pipeline, as many in a pass
 * of the loop as one read of a socket brings. An operation ends when the last update is acknowledged to Mesos.
 *
 * Usage: bench_status DELAY. Prints one JSON object. */
#include "admin/server/pipeline.h"
#include "admin/server/statuses.h"
#include "core/base/buf.h"
#include "core/store/store.h"
#include "test/bench/lib/direct.h"
#include "test/bench/lib/measure.h"

#include <stdio.h>
#include <stdlib.h>
#include <uv.h>

enum { TASKS = 1000, JOB_TASKS = 200, PER_READ = 200, SECONDS = 2 };
enum { TASK_STARTING = 0, TASK_RUNNING = 1 }; /* numbers of mesos.TaskState */

struct bench {
    struct direct d;
    struct arena names; /* of the tasks that the operation is about */
    struct status_update updates[TASKS];
    uint32_t launched, received, acknowledged;
    unsigned operations;

    uv_loop_t loop;
    uv_idle_t socket;
    struct statuses statuses;
    struct pipeline *pipeline;
    struct {
        uv_timer_t write;
        uint64_t delay_ms, appended, writing, durable; /* groups */
    } log;
};

/* ---- the log ---- */

static void on_written(uv_timer_t *t);

/* A write takes all groups that wait for it. */
static void write_log(struct bench *b)
{
    if (b->log.writing > b->log.durable || b->log.appended == b->log.durable) return;
    b->log.writing = b->log.appended;
    uv_update_time(&b->loop);
    uv_timer_start(&b->log.write, on_written, b->log.delay_ms, 0);
}

static void on_written(uv_timer_t *t)
{
    struct bench *b = t->data;
    b->log.durable = b->log.writing;
    pipeline_durable(b->pipeline, b->log.durable);
    while (pipeline_releasable(b->pipeline)) pipeline_durable(b->pipeline, b->log.durable);
    write_log(b);
}

static uint64_t append(const struct api_op *ops, uint32_t n, void *arg)
{
    struct bench *b = arg;
    (void)ops;
    return b->log.appended += n > 0;
}

static uint64_t durable(void *arg)
{
    return ((struct bench *)arg)->log.durable;
}

/* ---- the scheduler ---- */

static void stamp(struct sched_event *ev, void *arg)
{
    ev->mono_ms = ev->wall_ms = ((struct bench *)arg)->d.now_ms;
}

static void on_acknowledge(const struct effect *e, void *arg)
{
    (void)e;
    ((struct bench *)arg)->acknowledged++;
}

static void ignore(const struct effect *e, void *arg)
{
    (void)e, (void)arg;
}

static void stepped(void *arg)
{
    (void)arg;
}

static void note_launch(struct direct *d, const struct effect *e)
{
    struct bench *b = (struct bench *)d;
    if (e->type != EFFECT_LAUNCH) return;
    for (uint32_t i = 0; i < e->launch.n_tasks; i++) {
        const struct task *t = e->launch.tasks[i].task;
        b->updates[b->launched++] = (struct status_update){ .task_id = arena_str(&b->names, t->id),
                                                            .agent_id = arena_str(&b->names, t->slave_id),
                                                            .state = TASK_STARTING,
                                                            .source = -1,
                                                            .reason = -1,
                                                            .has_uuid = true,
                                                            .timestamp_ms = -1 };
    }
}

/* What is not measured: 1,000 more tasks that are STARTING. */
static void launch_tasks(struct bench *b)
{
    char name[32];
    arena_release(&b->names);
    b->launched = 0;
    for (int i = 0; i < TASKS; i++) {
        (void)snprintf(name, sizeof(name), "agent-%u-%d", b->operations, i);
        direct_offer(&b->d,
                     &(struct direct_agent){
                         .id = name, .host = name, .rack = "rack", .cpus = 8000, .ram_mb = 16384, .disk_mb = 262144 });
    }
    for (int i = 0; i < TASKS / JOB_TASKS; i++) {
        (void)snprintf(name, sizeof(name), "job-%u-%d", b->operations, i);
        direct_create(
            &b->d,
            &(struct direct_job){
                .role = "jmh", .name = name, .instances = JOB_TASKS, .cpus = 6, .ram_mb = 8192, .disk_mb = 131072 });
    }
    while (b->launched < TASKS) direct_next_timer(&b->d);
    for (uint32_t i = 0; i < TASKS; i += LIMIT_STATUS_BATCH)
        direct_step(&b->d,
                    &(struct sched_event){ .type = EV_STATUS, .status = { b->updates + i, LIMIT_STATUS_BATCH } });
}

/* ---- an operation ---- */

static void step_statuses(struct bench *b)
{
    while (statuses_waiting(&b->statuses)) {
        struct sched_event ev = statuses_event(&b->statuses);
        uint32_t n = ev.status.n;
        pipeline_step(b->pipeline, &ev);
        statuses_remove(&b->statuses, n - ev.status.n);
    }
}

/* One read of the socket. */
static void on_socket(uv_idle_t *h)
{
    struct bench *b = h->data;
    for (int i = 0; i < PER_READ; i++) {
        struct status_update *u = &b->updates[b->received++];
        u->state = TASK_RUNNING;
        u->uuid[0]++;
        statuses_add(&b->statuses, &(struct sched_event){ .type = EV_STATUS, .status = { u, 1 } });
    }
    step_statuses(b);
    write_log(b);
    if (b->received == TASKS) uv_idle_stop(h);
}

static uint64_t operation(struct bench *b)
{
    launch_tasks(b);
    b->received = b->acknowledged = 0;
    uint64_t began = measure_now_ns();
    uv_idle_start(&b->socket, on_socket);
    uv_run(&b->loop, UV_RUN_DEFAULT);
    if (b->acknowledged != TASKS) {
        fprintf(stderr, "%u of %d updates are acknowledged\n", b->acknowledged, TASKS);
        exit(1);
    }
    b->operations++;
    return measure_now_ns() - began;
}

static void begin(struct bench *b)
{
    struct sched_config c;
    direct_config(&c);
    direct_begin(&b->d, &c);
    b->d.on_effect = note_launch;
    uv_loop_init(&b->loop);
    uv_idle_init(&b->loop, &b->socket);
    uv_timer_init(&b->loop, &b->log.write);
    b->socket.data = b->log.write.data = b;
    statuses_init(&b->statuses, LIMIT_STATUS_BATCH);
    struct pipeline_config pc = { .sched = b->d.s,
                                  .stats = b->d.stats,
                                  .stamp = stamp,
                                  .append = append,
                                  .durable = durable,
                                  .stepped = stepped,
                                  .arg = b };
    for (int i = 0; i < EFFECT_TYPES; i++) pc.carry_out[i] = i == EFFECT_ACK ? on_acknowledge : ignore;
    b->pipeline = pipeline_new(&pc);
}

int main(int argc, char **argv)
{
    static struct bench b;
    uint64_t took = 0;
    if (argc != 2) return 2;
    b.log.delay_ms = strtoull(argv[1], NULL, 10);
    begin(&b);
    while (took < (uint64_t)SECONDS * 1000000000) took += operation(&b);
    printf("{\"per_second\": %.1f, \"operations\": %u}\n", b.operations / ((double)took / 1e9), b.operations);
    pipeline_free(b.pipeline);
    direct_end(&b.d);
    return 0;
}
