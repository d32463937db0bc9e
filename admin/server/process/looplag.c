#include "admin/server/process/looplag.h"

#include <assert.h>
#include <time.h>

#define INTERVAL_MS 100
#define NS_PER_MS 1000000u
#define NS_PER_US 1000u

uint64_t thread_cpu_ns(void)
{
    struct timespec t = { 0 };
    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return (uint64_t)t.tv_sec * 1000000000u + (uint64_t)t.tv_nsec;
}

static void note(uint64_t value, uint64_t *worst, uint64_t *worst_ever)
{
    if (value > *worst) *worst = value;
    if (value > *worst_ever) *worst_ever = value;
}

static void on_timer(uv_timer_t *t)
{
    struct looplag *l = t->data;
    uint64_t now = uv_hrtime();
    note(now > l->due ? now - l->due : 0, &l->late, &l->late_max);
    l->due = now + INTERVAL_MS * (uint64_t)NS_PER_MS;
    uv_timer_start(t, on_timer, INTERVAL_MS, 0);
}

/* Runs once per pass, right before the loop waits. libuv calls the callbacks of I/O in its waiting phase, so the work
 * of a pass is its whole time less the time that libuv was idle. */
static void on_prepare(uv_prepare_t *p)
{
    struct looplag *l = p->data;
    uint64_t now = uv_hrtime();
    uint64_t idle = uv_metrics_idle_time(p->loop), cpu = thread_cpu_ns();
    uint64_t pass = now - l->pass_began;
    uint64_t waited = idle - l->idle_before;
    uint64_t busy = pass > waited ? pass - waited : 0;
    note(busy, &l->busy, &l->busy_max);
    note(cpu - l->cpu_before, &l->cpu, &l->cpu_max);
    stat_add(l->busy_total_stat, (int64_t)busy);
    stat_histogram_add(l->passes, (int64_t)busy);
    l->pass_began = now;
    l->idle_before = idle;
    l->cpu_before = cpu;
}

void looplag_start(struct looplag *l, uv_loop_t *loop, struct stats *stats)
{
    *l = (struct looplag){ 0 };
    int rv = uv_loop_configure(loop, UV_METRICS_IDLE_TIME);
    assert(rv == 0);
    l->late_stat = stats_int(stats, "loop_lag_ms");
    l->late_max_stat = stats_int(stats, "loop_lag_ms_max");
    l->busy_stat = stats_int(stats, "loop_busy_ms");
    l->busy_max_stat = stats_int(stats, "loop_busy_ms_max");
    l->busy_total_stat = stats_int(stats, "loop_busy_nanos_total");
    l->cpu_stat = stats_int(stats, "loop_cpu_micros");
    l->cpu_max_stat = stats_int(stats, "loop_cpu_micros_max");
    l->passes = stats_histogram(stats, "loop_pass", HISTOGRAM_SHORT);
    uv_prepare_init(loop, &l->prepare);
    uv_timer_init(loop, &l->timer);
    l->prepare.data = l->timer.data = l;
    l->pass_began = uv_hrtime();
    l->cpu_before = thread_cpu_ns();
    l->due = l->pass_began + INTERVAL_MS * (uint64_t)NS_PER_MS;
    uv_prepare_start(&l->prepare, on_prepare);
    uv_timer_start(&l->timer, on_timer, INTERVAL_MS, 0);
}

void looplag_tick(struct looplag *l)
{
    stat_set(l->late_stat, (int64_t)(l->late / NS_PER_MS));
    stat_set(l->late_max_stat, (int64_t)(l->late_max / NS_PER_MS));
    stat_set(l->busy_stat, (int64_t)(l->busy / NS_PER_MS));
    stat_set(l->busy_max_stat, (int64_t)(l->busy_max / NS_PER_MS));
    stat_set(l->cpu_stat, (int64_t)(l->cpu / NS_PER_US));
    stat_set(l->cpu_max_stat, (int64_t)(l->cpu_max / NS_PER_US));
    l->late = l->busy = l->cpu = 0;
}

void looplag_stop(struct looplag *l)
{
    if (!l->prepare.loop || uv_is_closing((uv_handle_t *)&l->prepare)) return;
    uv_close((uv_handle_t *)&l->prepare, NULL);
    uv_close((uv_handle_t *)&l->timer, NULL);
}
