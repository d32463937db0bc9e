/* Work for requests leaves threads of the pool to the scheduler. */
#include "admin/api/rpc/request_pool.h"

#include "admin/api/rpc/exchange.h"
#include "test/lib/peer.h"

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

enum { REQUESTS = 3 * REQUEST_POOL_ALL_THREADS, OTHER_THREADS = REQUEST_POOL_ALL_THREADS - REQUEST_POOL_THREADS };

static uv_sem_t released;
static _Atomic int n_started;
static int n_done;

static void hold(void)
{
    n_started++;
    uv_sem_wait(&released);
}

static void hold_for_request(struct exchange *x)
{
    (void)x;
    hold();
}

static void hold_for_scheduler(uv_work_t *w)
{
    (void)w;
    hold();
}

static void count_done(struct exchange *x)
{
    (void)x;
    n_done++;
}

static void requests_leave_threads(void **state)
{
    (void)state;
    uv_loop_t loop = { 0 };
    assert_int_equal(uv_loop_init(&loop), 0);
    assert_int_equal(uv_sem_init(&released, 0), 0);

    static struct exchange requests[REQUESTS];
    static uv_work_t own[OTHER_THREADS];
    for (int i = 0; i < REQUESTS; i++) {
        requests[i].loop = &loop;
        exchange_offload(&requests[i], hold_for_request, count_done);
    }
    assert_true(RUN_UNTIL(&loop, n_started >= REQUEST_POOL_THREADS));
    int n_started_requests = n_started;
    for (int i = 0; i < OTHER_THREADS; i++)
        assert_int_equal(uv_queue_work(&loop, &own[i], hold_for_scheduler, NULL), 0);
    bool is_full = RUN_UNTIL(&loop, n_started == REQUEST_POOL_ALL_THREADS);
    unsigned n_in_libuv = loop.active_reqs.count;

    for (int i = 0; i < REQUESTS + OTHER_THREADS; i++) uv_sem_post(&released);
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(n_started_requests, REQUEST_POOL_THREADS);
    assert_true(is_full);
    assert_int_equal(n_in_libuv, REQUEST_POOL_ALL_THREADS);
    assert_int_equal(n_done, REQUESTS);
    assert_null(loop.data);
    assert_int_equal(uv_loop_close(&loop), 0);
    uv_sem_destroy(&released);
}

int main(void)
{
    assert_int_equal(setenv("UV_THREADPOOL_SIZE", "2", 1), 0);
    request_pool_setup();
    const struct CMUnitTest tests[] = { cmocka_unit_test(requests_leave_threads) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
