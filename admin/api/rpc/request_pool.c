#include "admin/api/rpc/request_pool.h"

#include "core/base/alloc.h"
#include "core/base/text.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <utlist.h>

#define SIZE_VARIABLE "UV_THREADPOOL_SIZE"

_Static_assert((REQUEST_POOL_ALL_THREADS + 1) / 2 + REQUEST_POOL_THREADS < REQUEST_POOL_ALL_THREADS,
               "lookups and requests together must leave a thread");

/* Exists while there is work. */
struct request_pool {
    struct request_work *waiting;
    uint32_t n_running;
};

void request_pool_setup(void)
{
    /* An operator may have chosen a larger pool. */
    const char *chosen = getenv(SIZE_VARIABLE);
    int64_t threads = 0;
    if (chosen && text_parse_i64(str_c(chosen), &threads) && threads >= REQUEST_POOL_ALL_THREADS) return;

    char text[12];
    (void)snprintf(text, sizeof(text), "%d", REQUEST_POOL_ALL_THREADS);
    if (setenv(SIZE_VARIABLE, text, 1) != 0) abort(); /* out of memory */
}

static void run_in_pool(uv_work_t *req)
{
    struct request_work *w = req->data;
    w->run(w);
}

static void after_run(uv_work_t *req, int status);

static void start_waiting_work(uv_loop_t *loop)
{
    struct request_pool *pool = loop->data;
    while (pool->waiting && pool->n_running < REQUEST_POOL_THREADS) {
        struct request_work *w = pool->waiting;
        DL_DELETE(pool->waiting, w);
        pool->n_running++;
        w->req.data = w;
        int rv = uv_queue_work(loop, &w->req, run_in_pool, after_run);
        assert(rv == 0);
    }
}

static void after_run(uv_work_t *req, int status)
{
    (void)status;
    struct request_work *w = req->data;
    uv_loop_t *loop = req->loop;
    struct request_pool *pool = loop->data;
    assert(pool->n_running > 0);

    pool->n_running--;
    start_waiting_work(loop);
    if (!pool->n_running) {
        free(pool);
        loop->data = NULL;
    }
    w->done(w);
}

void request_pool_submit(uv_loop_t *loop, struct request_work *w)
{
    if (!loop->data) loop->data = xcalloc(1, sizeof(struct request_pool));
    struct request_pool *pool = loop->data;
    DL_APPEND(pool->waiting, w);
    start_waiting_work(loop);
}
