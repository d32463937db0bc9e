/* The kernel's figures of the process's memory, and when the heap is trimmed. */
#include "admin/server/process/memory.h"
#include "core/base/buf.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { MANY = 32 << 20 };

static void what_is_used_is_counted(void **state)
{
    (void)state;
    struct memory before, after;
    assert_true(memory_read(&before));
    assert_true(before.own > 0);
    assert_true(before.own <= before.resident);
    assert_true(before.own <= before.reserved);
    char *bytes = xmalloc(MANY);
    memset(bytes, 1, MANY);
    assert_true(memory_read(&after));
    assert_true(after.own >= before.own + MANY / 2);
    free(bytes);
}

static void trimming_takes_nothing_that_is_used(void **state)
{
    (void)state;
    uv_loop_t loop;
    uv_loop_init(&loop);
    memory_setup();
    char *bytes = xmalloc(MANY);
    memset(bytes, 7, MANY);
    for (int64_t now = 1; now < 5; now++) {
        memory_trim(&loop, now * 1000000);
        memory_trim(&loop, now * 1000000); /* one is running */
        assert_true(uv_loop_alive(&loop));
        uv_run(&loop, UV_RUN_DEFAULT);
    }
    memory_trim(&loop, 4000001); /* too soon */
    assert_false(uv_loop_alive(&loop));
    assert_int_equal(uv_loop_close(&loop), 0);
    for (size_t i = 0; i < MANY; i++) assert_int_equal(bytes[i], 7);
    free(bytes);
}

static void trim_at(uv_loop_t *loop, int64_t now_ms)
{
    memory_trim(loop, now_ms);
    uv_run(loop, UV_RUN_DEFAULT);
}

/* As with stalled connections: the heap is trimmed at its peak, and does not grow afterwards. */
static void what_is_freed_after_a_peak_is_returned_soon(void **state)
{
    (void)state;
    enum { BLOCKS = 1000, BLOCK_BYTES = 2 * MANY / BLOCKS, PEAK_MS = 9000000 };
    uv_loop_t loop;
    uv_loop_init(&loop);
    char *blocks[BLOCKS];
    for (int i = 0; i < BLOCKS; i++) blocks[i] = memset(xmalloc(BLOCK_BYTES), 7, BLOCK_BYTES);
    trim_at(&loop, PEAK_MS);
    struct memory peak, after;
    assert_true(memory_read(&peak));

    /* The last block keeps free() from shortening the heap. */
    for (int i = 0; i < BLOCKS - 1; i++) free(blocks[i]);
    trim_at(&loop, PEAK_MS + 120000);
    assert_true(memory_read(&after));
#ifndef SANITIZED /* sanitizers have allocators of their own */
    assert_true(after.own < peak.own - MANY);
#endif
    free(blocks[BLOCKS - 1]);
    assert_int_equal(uv_loop_close(&loop), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_is_used_is_counted),
        cmocka_unit_test(trimming_takes_nothing_that_is_used),
        cmocka_unit_test(what_is_freed_after_a_peak_is_returned_soon),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
