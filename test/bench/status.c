/* Aurora's benchmark StatusUpdate, with its parameters: an operation is 1,000 tasks that start to run, with a log in
 * which each write takes DELAY ms. The updates pass through the scheduler's own queue and pipeline, as many in a pass
 * of the loop as one read of a socket brings. An operation ends when the last update is acknowledged to Mesos.
 *
 * Usage: bench_status DELAY. Prints one JSON object. */
#include "admin/server/pipeline.h"
#include "admin/server/statuses.h"
#include "core/base/buf.h"
#include "core/store/store.h"
#include "test/bench/lib/jmh.h"
#include "test/bench/lib/measure.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include <uv.h>

enum { TASKS = 1000, PER_READ = 200, SECONDS = 2, MAX_OPERATIONS = 100 };
enum { TASK_RUNNING = 1, SOURCE_EXECUTOR = 2 }; /* numbers of Mesos */

struct bench {
    struct direct d;
    const struct api_scheduled_task *next; /* to get its update */
    uint32_t received, acknowledged;

    uv_loop_t loop;
    uv_idle_t socket;
    struct statuses statuses;
    struct pipeline *pipeline;
    struct {
        uv_timer_t write;
        uint64_t delay_ms, appended, writing, durable; /* groups */
        uint64_t written_ns;                           /* when the write in progress ends */
    } log;
};

/* ---- the log ---- */

static void on_written(uv_timer_t *t);

/* A write takes all groups that wait for it. */
static void write_log(struct bench *b)
{
    if (b->log.writing > b->log.durable || b->log.appended == b->log.durable) return;
    b->log.writing = b->log.appended;
    b->log.written_ns = measure_now_ns() + b->log.delay_ms * 1000000;
    uv_update_time(&b->loop);
    uv_timer_start(&b->log.write, on_written, b->log.delay_ms, 0);
}

static void on_written(uv_timer_t *t)
{
    struct bench *b = t->data;
    uint64_t now = measure_now_ns();
    if (now < b->log.written_ns) usleep((b->log.written_ns - now) / 1000); /* the loop counts whole milliseconds */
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
        const struct api_assigned_task *t = b->next++->assigned_task;
        struct status_update u = { .task_id = t->task_id,
                                   .agent_id = t->slave_id,
                                   .state = TASK_RUNNING,
                                   .source = SOURCE_EXECUTOR,
                                   .reason = -1,
                                   .message = STR("message"),
                                   .has_uuid = true,
                                   .timestamp_ms = 1000 };
        statuses_add(&b->statuses, &(struct sched_event){ .type = EV_STATUS, .status = { &u, 1 } });
    }
    b->received += PER_READ;
    step_statuses(b);
    write_log(b);
    if (b->received == TASKS) uv_idle_stop(h);
}

static void operation(struct bench *b, struct stopwatch *w)
{
    b->received = b->acknowledged = 0;
    stopwatch_start(w);
    uv_idle_start(&b->socket, on_socket);
    uv_run(&b->loop, UV_RUN_DEFAULT);
    stopwatch_stop(w, 1);
    uint32_t running = store_status_count(sched_store(b->d.s), API_SCHEDULE_STATUS_RUNNING);
    jmh_require(b->acknowledged == TASKS && running == w->operations * TASKS, "all tasks run and are acknowledged");
}

static void begin(struct bench *b, struct arena *a)
{
    struct sched_config c;
    jmh_settings(&c);
    direct_new(&b->d, &c);
    b->next = jmh_store_tasks(&b->d, a,
                              &(struct jmh_tasks){ .config = jmh_config(a, &(struct jmh_job){ 0 }),
                                                   .status = API_SCHEDULE_STATUS_STARTING,
                                                   .n = MAX_OPERATIONS * TASKS,
                                                   .has_hosts = true });
    direct_lead(&b->d);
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
    struct arena a = { 0 };
    struct stopwatch w = { 0 };
    if (argc != 2) return 2;
    b.log.delay_ms = strtoull(argv[1], NULL, 10);
    begin(&b, &a);
    while (w.ns < (uint64_t)SECONDS * 1000000000 && w.operations < MAX_OPERATIONS) operation(&b, &w);
    stopwatch_print(&w);
    pipeline_free(b.pipeline);
    direct_end(&b.d);
    arena_release(&a);
    return 0;
}
