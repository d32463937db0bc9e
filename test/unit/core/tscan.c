/* The end of TBinary messages that arrive in pieces. */
#include "core/thrift/tscan.h"
#include "api.gen.h"
#include "test/lib/random_value.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <cmocka.h>

enum { RUNS = 3000 };

/* Feeds pieces of random sizes. Returns where the message ends, or 0 if it does not. */
static size_t end_of(const struct buf *b, struct rng *r)
{
    struct tscan s;
    size_t at = 0, used = 0;
    tscan_begin(&s);
    while (at < b->len) {
        size_t n = 1 + rng_below(r, 20);
        if (n > b->len - at) n = b->len - at;
        enum tscan_result rv = tscan_feed(&s, b->data + at, n, &used);
        if (rv == TSCAN_BAD) return 0;
        at += used;
        if (rv == TSCAN_DONE) return at;
        assert_int_equal(used, n);
    }
    return 0;
}

static void add_call(struct buf *b, bool strict, const struct tmethod *m, const void *args)
{
    static const char name[] = "\0\0\0\4name", number[] = "\0\0\0\1";
    if (strict) buf_add(b, "\x80\1\0\1", 4);
    buf_add(b, name, 8);
    if (!strict) buf_addc(b, 1);
    buf_add(b, number, 4);
    assert_int_equal(tbinary_write(b, m->args, args), 0);
}

static void ends_of_random_calls(void **state)
{
    (void)state;
    struct rng r = { random_seed("build/asan/test/core_tscan") };
    for (int i = 0; i < RUNS; i++) {
        struct arena a = { 0 };
        struct buf b = { 0 };
        const struct tmethod *m = &api_methods[i % API_METHODS];
        add_call(&b, i & 1, m, random_value(&r, m->args, &a));
        size_t n = b.len;
        buf_adds(&b, "\x80\1\0\1 the next message");
        assert_int_equal(end_of(&b, &r), n);
        b.len = n - 1;
        assert_int_equal(end_of(&b, &r), 0);
        buf_release(&b);
        arena_release(&a);
    }
}

#define CALL "\x80\1\0\1\0\0\0\1x\0\0\0\1"

static enum tscan_result feed(const char *bytes, size_t n)
{
    struct tscan s;
    size_t used;
    tscan_begin(&s);
    return tscan_feed(&s, bytes, n, &used);
}
#define FEED(lit) feed(lit, sizeof(lit) - 1)

static void containers(void **state)
{
    (void)state;
    assert_int_equal(FEED(CALL "\x0d\0\1\0\0\0\0\0\0\0"), TSCAN_DONE);                           /* an empty map */
    assert_int_equal(FEED(CALL "\x0d\0\1\x08\x0b\0\0\0\1\0\0\0\7\0\0\0\1y\0"), TSCAN_DONE);      /* 7: "y" */
    assert_int_equal(FEED(CALL "\x0d\0\1\x0b\x08\0\0\0\1\0\0\0\1y\0\0\0\7\0"), TSCAN_DONE);      /* "y": 7 */
    assert_int_equal(FEED(CALL "\x0d\0\1\x02\x06\0\0\0\2\1\0\7\0\0\7\0"), TSCAN_DONE);           /* true: 7, false: 7 */
    assert_int_equal(FEED(CALL "\x0f\0\1\x0f\0\0\0\2\x03\0\0\0\1\7\x0b\0\0\0\0\0"), TSCAN_DONE); /* [[7], []] */
    assert_int_equal(FEED(CALL "\x0f\0\1\x08\x7f\xff\xff\xff"), TSCAN_MORE);
}

static void what_no_message_has(void **state)
{
    (void)state;
    assert_int_equal(FEED("\x80\1\0\1\x80\0\0\0"), TSCAN_BAD);          /* length of the name */
    assert_int_equal(FEED(CALL "\x01"), TSCAN_BAD);                     /* type of a field */
    assert_int_equal(FEED(CALL "\x0b\0\1\xff\xff\xff\xff"), TSCAN_BAD); /* length of a string */
    assert_int_equal(FEED(CALL "\x0f\0\1\x08\x80\0\0\0"), TSCAN_BAD);   /* size of a list */
    assert_int_equal(FEED(CALL "\x0f\0\1\x01\0\0\0\1"), TSCAN_BAD);     /* type of an element */
}

static void depth_has_a_limit(void **state)
{
    (void)state;
    struct buf b = { 0 };
    buf_add(&b, CALL, sizeof(CALL) - 1);
    for (int i = 1; i < LIMIT_CODEC_DEPTH; i++) buf_add(&b, "\x0c\0\1", 3);
    assert_int_equal(feed((const char *)b.data, b.len), TSCAN_MORE);
    buf_add(&b, "\x0c\0\1", 3);
    assert_int_equal(feed((const char *)b.data, b.len), TSCAN_BAD);
    buf_release(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ends_of_random_calls),
        cmocka_unit_test(containers),
        cmocka_unit_test(what_no_message_has),
        cmocka_unit_test(depth_has_a_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
