#include "test/sim/lib/system.h"

#include "test/sim/lib/thread.h"

#include <sys/random.h>
#include <sys/time.h>
#include <unistd.h>
#include <uv.h>

uint64_t clock_monotonic_us(const struct sim_node *n)
{
    return n->mono_us + (n->c->w.now_us - n->since_us) * n->rate / 1000;
}

uint64_t clock_world_us(const struct sim_node *n, uint64_t mono_us)
{
    if (mono_us <= n->mono_us) return n->since_us;
    return n->since_us + ((mono_us - n->mono_us) * 1000 + n->rate - 1) / n->rate;
}

void clock_set_rate(struct sim_node *n, uint64_t rate)
{
    node_trace(n, "sim: clock rate %.3f", (double)rate / 1000);
    n->mono_us = clock_monotonic_us(n);
    n->since_us = n->c->w.now_us;
    n->rate = rate;
    threads_wake(n, n);
}

/* Events of the world belong to no machine, and read a clock that stands still. */
static uint64_t read_clock_us(clockid_t clock)
{
    const struct sim_node *n = this_node();
    if (!n) return 0;
    if (clock == CLOCK_REALTIME) return (uint64_t)(EPOCH_MS + n->wall_ahead_ms) * 1000 + n->c->w.now_us;
    return clock_monotonic_us(n);
}

WRAP(clock_gettime);
int __wrap_clock_gettime(clockid_t clock, struct timespec *ret)
{
    uint64_t us = read_clock_us(clock);
    *ret = (struct timespec){ (time_t)(us / SECOND_US), (long)(us % SECOND_US * 1000) };
    return 0;
}

WRAP(gettimeofday);
int __wrap_gettimeofday(struct timeval *ret, void *zone)
{
    (void)zone;
    uint64_t us = read_clock_us(CLOCK_REALTIME);
    *ret = (struct timeval){ (time_t)(us / SECOND_US), (long)(us % SECOND_US) };
    return 0;
}

WRAP(time);
time_t __wrap_time(time_t *ret)
{
    time_t now = (time_t)(read_clock_us(CLOCK_REALTIME) / SECOND_US);
    if (ret) *ret = now;
    return now;
}

int uv_gettimeofday(uv_timeval64_t *ret)
{
    uint64_t us = read_clock_us(CLOCK_REALTIME);
    *ret = (uv_timeval64_t){ (int64_t)(us / SECOND_US), (int32_t)(us % SECOND_US) };
    return 0;
}

uint64_t uv_hrtime(void)
{
    return read_clock_us(CLOCK_MONOTONIC) * 1000;
}

WRAP(getrandom);
ssize_t __wrap_getrandom(void *out, size_t n, unsigned flags)
{
    (void)flags;
    for (size_t i = 0; i < n; i++) ((uint8_t *)out)[i] = (uint8_t)rng_next(&this_node()->c->w.rng);
    return (ssize_t)n;
}

int uv_random(uv_loop_t *loop, uv_random_t *request, void *out, size_t n, unsigned flags, uv_random_cb cb)
{
    if (loop || request || cb) return UV_ENOSYS;
    return __wrap_getrandom(out, n, flags) < 0 ? UV_EIO : 0;
}

WRAP(_exit);
void __wrap__exit(int status)
{
    if (this_node()) node_exit(this_node());
    __real__exit(status);
}
