#include "admin/server/process/memory.h"

#include "admin/server/process/looplag.h"

#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

/* Buffers of log entries and answers have some hundred kilobytes. On the heap, unlike in new mappings, they find pages
 * that are already there. */
#define MMAP_FROM_BYTES (8 << 20)
#define KEPT_AT_END_BYTES (32 << 20)
/* Each heap keeps that much, and malloc_trim() shortens only the first. Without a limit every thread of the pool would
 * get its own. These suffice for the loop, the log and four busy threads. */
#define HEAPS 6
/* Trim again if the heap has grown by a quarter since the last time, and by at least this much. */
#define GROWN_BYTES ((int64_t)8 << 20)
/* Nothing shows that memory has been freed, so also trim as often as that is cheap: for this part of the time. */
#define TRIM_PARTS 5000
#define SHORTEST_PAUSE_MS 10000
#define LONGEST_PAUSE_MS 600000

/* Static, since a process has one heap. */
static struct {
    int64_t own, at_ms; /* memory after the last trim, and its time */
    int64_t cpu_us;     /* that it took */
    bool running;
    uv_work_t work;
} trim;

void memory_setup(void)
{
    (void)mallopt(M_MMAP_THRESHOLD, MMAP_FROM_BYTES);
    (void)mallopt(M_TRIM_THRESHOLD, KEPT_AT_END_BYTES);
    if (!getenv("MALLOC_ARENA_MAX")) (void)mallopt(M_ARENA_MAX, HEAPS);
}

bool memory_read(struct memory *ret)
{
    long long size, resident, shared, text, library, data;
    FILE *f = fopen("/proc/self/statm", "re");
    if (!f) return false;
    int n = fscanf(f, "%lld %lld %lld %lld %lld %lld", &size, &resident, &shared, &text, &library, &data);
    (void)fclose(f);
    if (n != 6) return false;
    int64_t page = sysconf(_SC_PAGESIZE);
    *ret = (struct memory){ .resident = resident * page, .own = (resident - shared) * page, .reserved = data * page };
    return true;
}

static void trim_in_pool(uv_work_t *w)
{
    (void)w;
    uint64_t before_ns = thread_cpu_ns();
    (void)malloc_trim(0);
    trim.cpu_us = (int64_t)((thread_cpu_ns() - before_ns) / 1000);
}

static void after_trim(uv_work_t *w, int status)
{
    struct memory m;
    (void)w;
    (void)status;
    if (memory_read(&m)) trim.own = m.own;
    trim.running = false;
}

void memory_trim(uv_loop_t *loop, int64_t now_ms)
{
    struct memory m;
    if (trim.running || !memory_read(&m)) return;
    bool grown = m.own > trim.own + trim.own / 4 && m.own > trim.own + GROWN_BYTES;
    int64_t pause_ms = MIN(SHORTEST_PAUSE_MS + trim.cpu_us * TRIM_PARTS / 1000, LONGEST_PAUSE_MS);
    if (!grown && now_ms - trim.at_ms < pause_ms) return;
    trim.at_ms = now_ms;
    trim.running = uv_queue_work(loop, &trim.work, trim_in_pool, after_trim) == 0;
}
