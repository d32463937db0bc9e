/* A thread enters its stack through makecontext(). Later switches use _longjmp(), which needs no system call. */
#undef _FORTIFY_SOURCE /* its longjmp rejects jumps to another stack */
#include "test/sim/lib/thread.h"

#include "core/base/alloc.h"

#include <assert.h>
#include <errno.h>
#include <setjmp.h>
#include <stdlib.h>
#include <ucontext.h>
#include <utlist.h>
#include <uv.h>

#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/common_interface_defs.h>
#else
#define __sanitizer_start_switch_fiber(saved, bottom, size) ((void)(saved))
#define __sanitizer_finish_switch_fiber(saved, bottom, size) ((void)(bottom), (void)(size))
#endif

enum { STACK_BYTES = 512 << 10 };

struct thread {
    struct thread *next;
    struct sim_node *node;
    void (*run)(void *arg);
    void *arg, *stack;
    jmp_buf context;
    bool has_context;
    const void *channel;
    uint64_t turn; /* a wakeup that was scheduled for an earlier turn is stale */
};

struct wakeup {
    struct sim_event e;
    struct thread *thread;
    uint64_t turn;
};

/* Killed threads keep their stacks, so that the leak checker still reaches the memory of a killed process. */
static struct thread *running, *living[NODES], *spare, *killed;
static jmp_buf world_context;
static const void *world_stack;
static size_t world_stack_bytes;

struct sim_node *this_node(void)
{
    return running ? running->node : NULL;
}

static void switch_to_world(void)
{
    void *sanitizer = NULL;
    volatile int saved_errno = errno;
    if (!_setjmp(running->context)) {
        __sanitizer_start_switch_fiber(&sanitizer, world_stack, world_stack_bytes);
        _longjmp(world_context, 1);
    }
    __sanitizer_finish_switch_fiber(sanitizer, NULL, NULL);
    errno = saved_errno;
}

/* The outermost function of every stack. A finished thread waits here until thread_start() reuses it. */
static void run_threads(void)
{
    struct thread *t = running;
    __sanitizer_finish_switch_fiber(NULL, &world_stack, &world_stack_bytes);
    t->has_context = true;
    for (;;) {
        t->run(t->arg);
        LL_DELETE(living[t->node->id], t);
        LL_PREPEND(spare, t);
        switch_to_world();
    }
}

static void switch_to_running(void)
{
    static ucontext_t entry;
    void *sanitizer = NULL;
    if (!_setjmp(world_context)) {
        __sanitizer_start_switch_fiber(&sanitizer, running->stack, STACK_BYTES);
        if (running->has_context) _longjmp(running->context, 1);

        getcontext(&entry);
        entry.uc_stack = (stack_t){ .ss_sp = running->stack, .ss_size = STACK_BYTES };
        makecontext(&entry, run_threads, 0);
        setcontext(&entry);
    }
    __sanitizer_finish_switch_fiber(sanitizer, NULL, NULL);
}

static void on_wakeup(struct sim_event *e)
{
    const struct wakeup *wakeup = (struct wakeup *)e;
    struct thread *t = wakeup->thread;
    if (wakeup->turn != t->turn) return;
    if (node_is_paused(t->node)) {
        e->at_us = t->node->resume_us;
        return;
    }

    t->turn++;
    t->channel = NULL;
    running = t;
    switch_to_running();
    running = NULL;
}

static void schedule_wakeup(struct thread *t, uint64_t delay_us)
{
    struct wakeup *wakeup = world_after(&t->node->c->w, delay_us, sizeof(*wakeup), on_wakeup);
    wakeup->thread = t;
    wakeup->turn = t->turn;
}

void thread_start(struct sim_node *n, void (*run)(void *arg), void *arg)
{
    struct thread *t = spare;
    if (t) {
        spare = t->next;
    } else {
        t = xcalloc(1, sizeof(*t));
        t->stack = xmalloc(STACK_BYTES);
    }

    t->node = n;
    t->run = run;
    t->arg = arg;
    LL_PREPEND(living[n->id], t);
    schedule_wakeup(t, 0);
}

void thread_sleep(uint64_t us)
{
    schedule_wakeup(running, us);
    switch_to_world();
}

void thread_wait(const void *channel, uint64_t until_us)
{
    uint64_t now_us = running->node->c->w.now_us;
    running->channel = channel;
    if (until_us != UINT64_MAX) schedule_wakeup(running, until_us > now_us ? until_us - now_us : 0);
    switch_to_world();
}

void threads_wake(struct sim_node *n, const void *channel)
{
    for (struct thread *t = living[n->id]; t; t = t->next) {
        if (t->channel != channel) continue;
        t->channel = NULL;
        schedule_wakeup(t, 0);
    }
}

void threads_kill(struct sim_node *n)
{
    for (struct thread *t = living[n->id]; t; t = t->next) t->turn++;
    LL_CONCAT(killed, living[n->id]);
    living[n->id] = NULL;
    if (this_node() == n) switch_to_world();
}

/* ---- POSIX and libuv ---- */

/* What a pthread_t points to. One of the two functions is set. */
struct joinable {
    void *(*posix)(void *arg);
    uv_thread_cb libuv;
    void *arg, *result;
    bool finished;
};

static void run_joinable(void *arg)
{
    struct joinable *j = arg;
    struct sim_node *n = this_node();

    /* The log starts a POSIX thread to empty half of its journal. A crash before that ends leaves both halves in
     * use. */
    if (j->posix && n->c->faults.crash_early) {
        node_risk_early_crash(n);
        thread_sleep(world_between(&n->c->w, 1, SECOND_US));
    }

    if (j->posix)
        j->result = j->posix(j->arg);
    else
        j->libuv(j->arg);
    j->finished = true;
    threads_wake(n, j);
}

static pthread_t start_joinable(struct joinable job)
{
    struct joinable *j = xmalloc(sizeof(*j));
    *j = job;
    thread_start(this_node(), run_joinable, j);
    return (pthread_t)j;
}

WRAP(pthread_create);
int __wrap_pthread_create(pthread_t *thread, const pthread_attr_t *attributes, void *(*run)(void *), void *arg)
{
    (void)attributes;
    *thread = start_joinable((struct joinable){ .posix = run, .arg = arg });
    return 0;
}

WRAP(pthread_join);
int __wrap_pthread_join(pthread_t thread, void **result)
{
    struct joinable *j = (struct joinable *)thread;
    while (!j->finished) thread_wait(j, UINT64_MAX);
    if (result) *result = j->result;
    free(j);
    return 0;
}

/* The first byte of a mutex, which its initialization clears, says whether it is locked. */
WRAP(pthread_mutex_lock);
int __wrap_pthread_mutex_lock(pthread_mutex_t *mutex)
{
    char *locked = (char *)mutex;
    while (*locked) thread_wait(mutex, UINT64_MAX);
    *locked = 1;
    return 0;
}

WRAP(pthread_mutex_unlock);
int __wrap_pthread_mutex_unlock(pthread_mutex_t *mutex)
{
    *(char *)mutex = 0;
    threads_wake(this_node(), mutex);
    return 0;
}

int uv_thread_create(uv_thread_t *thread, uv_thread_cb run, void *arg)
{
    *thread = start_joinable((struct joinable){ .libuv = run, .arg = arg });
    return 0;
}

int uv_thread_join(uv_thread_t *thread)
{
    return __wrap_pthread_join(*thread, NULL);
}

void uv_mutex_lock(uv_mutex_t *mutex)
{
    __wrap_pthread_mutex_lock(mutex);
}

void uv_mutex_unlock(uv_mutex_t *mutex)
{
    __wrap_pthread_mutex_unlock(mutex);
}

void uv_cond_wait(uv_cond_t *condition, uv_mutex_t *mutex)
{
    uv_mutex_unlock(mutex);
    thread_wait(condition, UINT64_MAX);
    uv_mutex_lock(mutex);
}

void uv_cond_signal(uv_cond_t *condition)
{
    threads_wake(this_node(), condition);
}
