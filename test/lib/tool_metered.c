/* The scheduler with a meter, for test/lib/costs.py. It is linked from the same objects as aurora-scheduler, and keeps
 * its readings in the file $METER_FILE, so that reading them costs the scheduler nothing. */
#include "admin/server/process/looplag.h"
#include "test/lib/work.h"

#include <fcntl.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

/* The reader sets them to zero before a measurement. */
static struct readings {
    _Atomic uint64_t work;                     /* of the loop and the pool */
    _Atomic uint64_t worst_work, worst_cpu_ns; /* of one event-loop iteration */
    _Atomic uint64_t cpu_ns;                   /* of the loop */
} * readings;

static uv_prepare_t each_iteration;

/* The Makefile has the linker route these calls through here. */
void start_meter(struct looplag *l, uv_loop_t *loop, struct stats *stats) __asm__("__wrap_looplag_start");
void start_looplag(struct looplag *l, uv_loop_t *loop, struct stats *stats) __asm__("__real_looplag_start");
void stop_meter(struct looplag *l) __asm__("__wrap_looplag_stop");
void stop_looplag(struct looplag *l) __asm__("__real_looplag_stop");
int queue_metered(uv_loop_t *loop, uv_work_t *w, uv_work_cb run, uv_after_work_cb done) __asm__("__wrap_uv_queue_work");
int queue_work(uv_loop_t *loop, uv_work_t *w, uv_work_cb run, uv_after_work_cb done) __asm__("__real_uv_queue_work");

static void record_iteration(uv_prepare_t *handle)
{
    static uint64_t work_before, cpu_before;
    struct timespec now = { 0 };
    (void)handle;
    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
    uint64_t work = work_done() - work_before;
    uint64_t cpu = (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec - cpu_before;
    work_before += work;
    cpu_before += cpu;

    readings->work += work;
    readings->cpu_ns += cpu;
    if (work > readings->worst_work) readings->worst_work = work;
    if (cpu > readings->worst_cpu_ns) readings->worst_cpu_ns = cpu;
}

void start_meter(struct looplag *l, uv_loop_t *loop, struct stats *stats)
{
    const char *path = getenv("METER_FILE");
    int fd = path ? open(path, O_RDWR) : -1;
    if (fd < 0) abort();
    readings = mmap(NULL, sizeof(*readings), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (readings == MAP_FAILED) abort();
    close(fd);

    uv_prepare_init(loop, &each_iteration);
    uv_prepare_start(&each_iteration, record_iteration);
    start_looplag(l, loop, stats);
}

void stop_meter(struct looplag *l)
{
    uv_handle_t *handle = (uv_handle_t *)&each_iteration;
    if (readings && !uv_is_closing(handle)) uv_close(handle, NULL);
    stop_looplag(l);
}

static void run_metered(uv_work_t *w)
{
    uint64_t before = work_done();
    ((uv_work_cb)w->reserved[0])(w);
    readings->work += work_done() - before;
}

int queue_metered(uv_loop_t *loop, uv_work_t *w, uv_work_cb run, uv_after_work_cb done)
{
    w->reserved[0] = (void *)run; /* libuv does not use this field */
    return queue_work(loop, w, readings ? run_metered : run, done);
}
