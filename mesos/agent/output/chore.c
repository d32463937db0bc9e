#include "mesos/agent/output/chore.h"

#include "core/base/arena_thread.h"

#include <assert.h>
#include <time.h>

enum { STACK_BYTES = 512 * 1024 };

static void *run_chore(void *arg)
{
    struct chore *c = arg;
    c->run(c->arg);
    arena_thread_release();

    struct timespec used = { 0 };
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
    c->cpu_us = (int64_t)used.tv_sec * 1000000 + used.tv_nsec / 1000;
    return NULL;
}

void chore_start(struct chore *c, void (*run)(void *arg), void *arg)
{
    assert(!c->is_running);
    c->run = run;
    c->arg = arg;

    pthread_attr_t attributes;
    pthread_attr_init(&attributes);
    pthread_attr_setstacksize(&attributes, STACK_BYTES);
    c->is_running = pthread_create(&c->thread, &attributes, run_chore, c) == 0;
    pthread_attr_destroy(&attributes);
}

bool chore_collect(struct chore *c)
{
    if (!c->is_running || pthread_tryjoin_np(c->thread, NULL) != 0) return false;
    c->is_running = false;
    return true;
}

int64_t chore_pause_ms(const struct chore *c, int64_t parts)
{
    assert(!c->is_running);
    return c->cpu_us * parts / 1000;
}
