#include "test/bench/lib/measure.h"

#include "core/base/buf.h"

#include <linux/tcp.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

enum { FDS_MAX = 256 };

static uint64_t clock_ns(clockid_t clock)
{
    struct timespec t;
    clock_gettime(clock, &t);
    return (uint64_t)t.tv_sec * 1000000000u + (uint64_t)t.tv_nsec;
}

uint64_t measure_now_ns(void)
{
    return clock_ns(CLOCK_MONOTONIC);
}

uint64_t measure_cpu_ns(void)
{
    return clock_ns(CLOCK_PROCESS_CPUTIME_ID);
}

uint64_t measure_thread_ns(void)
{
    return clock_ns(CLOCK_THREAD_CPUTIME_ID);
}

uint64_t measure_resident_bytes(void)
{
    unsigned long long size = 0, resident = 0, shared = 0;
    FILE *f = fopen("/proc/self/statm", "re");
    if (f && fscanf(f, "%llu %llu %llu", &size, &resident, &shared) != 3) resident = shared = 0;
    if (f) (void)fclose(f);
    return (resident - shared) * (uint64_t)sysconf(_SC_PAGESIZE);
}

uint64_t measure_tcp_sent(void)
{
    uint64_t sent = 0;
    for (int fd = 0; fd < FDS_MAX; fd++) {
        struct tcp_info info = { 0 };
        socklen_t n = sizeof(info);
        if (!getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &n)) sent += info.tcpi_bytes_sent;
    }
    return sent;
}

void latencies_add(struct latencies *l, uint64_t ns)
{
    if (l->n == l->cap) {
        l->cap = l->cap ? l->cap * 2 : 1024;
        l->ns = xrealloc(l->ns, l->cap * sizeof(*l->ns));
    }
    l->ns[l->n++] = ns;
}

void latencies_reset(struct latencies *l)
{
    l->n = 0;
}

static int by_time(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

double latencies_ms(struct latencies *l, double share)
{
    if (!l->n) return 0;
    qsort(l->ns, l->n, sizeof(*l->ns), by_time);
    size_t i = (size_t)(share * (double)l->n);
    return (double)l->ns[i < l->n ? i : l->n - 1] / 1e6;
}

void turn_begin(struct turn *t)
{
    latencies_reset(&t->latencies);
    t->began_ns = measure_now_ns();
    t->began_cpu_ns = measure_cpu_ns();
}

void turn_end(struct turn *t, unsigned each)
{
    double ns = (double)(measure_now_ns() - t->began_ns), cpu = (double)(measure_cpu_ns() - t->began_cpu_ns);
    size_t n = t->latencies.n * each;
    printf("{\"per_second\": %.1f, \"n\": %zu, \"p50_ms\": %.3f, \"p99_ms\": %.3f, \"max_ms\": %.3f, \"cpu\": %.3f}\n",
           (double)n / (ns / 1e9), n, latencies_ms(&t->latencies, 0.5), latencies_ms(&t->latencies, 0.99),
           latencies_ms(&t->latencies, 1), cpu / ns);
    fflush(stdout);
}

void stopwatch_start(struct stopwatch *w)
{
    w->began_cpu_ns = measure_cpu_ns();
    w->began_ns = measure_now_ns();
}

void stopwatch_stop(struct stopwatch *w, uint64_t operations)
{
    w->ns += measure_now_ns() - w->began_ns;
    w->cpu_ns += measure_cpu_ns() - w->began_cpu_ns;
    w->operations += operations;
}

/* The batches grow, since reading the clocks takes longer than some operations. */
static void repeat_for(struct stopwatch *w, double seconds, void (*operation)(void *arg), void *arg)
{
    while ((double)w->ns < seconds * 1e9) {
        uint64_t batch = w->operations / 8 + 1;
        stopwatch_start(w);
        for (uint64_t i = 0; i < batch; i++) operation(arg);
        stopwatch_stop(w, batch);
    }
}

void stopwatch_repeat(struct stopwatch *w, double seconds, void (*operation)(void *arg), void *arg)
{
    repeat_for(&(struct stopwatch){ 0 }, seconds / 5, operation, arg);
    repeat_for(w, seconds, operation, arg);
}

void stopwatch_print(const struct stopwatch *w)
{
    double n = (double)w->operations;
    printf("{\"per_second\": %.3f, \"per_cpu_second\": %.3f, \"operations\": %.0f}\n", n * 1e9 / (double)w->ns,
           n * 1e9 / (double)w->cpu_ns, n);
}
