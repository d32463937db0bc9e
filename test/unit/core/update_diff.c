/* What an update has to change, against a table and against a definition that looks at each id. */
#include "core/base/rng.h"
#include "core/update/diff.h"
#include "test/lib/work.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static const struct api_task_config apis[] = { { .tier = { "a", 1 } }, { .tier = { "b", 1 } }, { .tier = { "c", 1 } } };
static struct config configs[] = { { .api = &apis[0] }, { .api = &apis[1] }, { .api = &apis[2] } };

/* "0a 1b 7a": the present instances with their configs. */
static struct task_list tasks(const char *text, struct arena *a)
{
    struct task_list l = { ARENA_ARRAY(a, const struct task *, 100), 0 };
    while (*text) {
        char *end;
        struct task *t = ARENA_NEW(a, struct task);
        t->instance_id = (int32_t)strtol(text, &end, 10);
        t->config = &configs[*end - 'a'];
        l.v[l.n++] = t;
        text = end + 1 + (end[1] == ' ');
    }
    return l;
}

/* "0-3 5-5" */
static struct ranges ranges(const char *text, struct arena *a)
{
    struct ranges r = { 0 };
    while (*text) {
        char *end;
        int32_t first = (int32_t)strtol(text, &end, 10), last = (int32_t)strtol(end + 1, &end, 10);
        ranges_add(&r, first, last, a);
        text = end + (*end == ' ');
    }
    return r;
}

static void put_ranges(struct buf *b, char kind, const struct ranges *r)
{
    for (uint32_t i = 0; i < r->n; i++) {
        buf_addf(b, "%s%c%d", b->len ? " " : "", kind, r->v[i].first);
        if (r->v[i].last != r->v[i].first) buf_addf(b, "-%d", r->v[i].last);
    }
}

static void put_tasks(struct buf *b, char kind, struct task_list l)
{
    for (uint32_t i = 0; i < l.n; i++) buf_addf(b, "%s%c%d", b->len ? " " : "", kind, l.v[i]->instance_id);
}

/* + added, ~ changed, - removed, = unchanged, > gets the config, ? out of reach */
static void put_diff(struct buf *b, const struct diff *d)
{
    put_ranges(b, '+', &d->added);
    put_tasks(b, '~', d->changed);
    put_tasks(b, '-', d->removed);
    put_tasks(b, '=', d->unchanged);
    put_ranges(b, '>', &d->replacements);
    put_ranges(b, '?', &d->out_of_reach);
}

static const struct {
    const char *present;
    char config;
    int32_t count;
    const char *scope, *diff;
} table[] = {
    { "", 'a', 0, "", "" },
    { "", 'a', 3, "", "+0-2 >0-2" },
    { "0a 1a 2a", 'a', 3, "", "=0 =1 =2" },
    { "0a 1a 2a", 'a', 1, "", "-1 -2 =0" },
    { "0a 1a", 'b', 3, "", "+2 ~0 ~1 >0-2" },
    { "0a 2a 5b", 'a', 5, "", "+1 +3-4 -5 =0 =2 >1 >3-4" },
    { "0a 1b 2a", 'b', 3, "", "~0 ~2 =1 >0 >2" },
    { "0a 1a", 'a', 0, "", "-0 -1" },
    /* Only some. */
    { "0a 1a", 'b', 3, "1-1", "~1 =0 >1" },
    { "0a 1a", 'b', 3, "2-2", "+2 =0 =1 >2" },
    { "0a 1a 2a", 'a', 1, "2-2", "-2 =0 =1" },
    { "", 'a', 2, "1-4", "+1 >1 ?2-4" },
    { "0a 3a", 'a', 2, "0-5", "+1 -3 =0 >1 ?2 ?4-5" },
    { "0a", 'b', 1, "-7--6 0-0", "~0 >0 ?-7--6" },
    { "0a", 'a', 1, "2147483647-2147483647", "=0 ?2147483647" },
    { "", 'a', 2147483647, "5-5 9-2147483647", "+5 +9-2147483646 >5 >9-2147483646 ?2147483647" },
};

static void the_table(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(table) / sizeof(table[0]); i++) {
        struct arena a = { 0 };
        struct buf b = { 0 };
        struct ranges scope = ranges(table[i].scope, &a);
        struct diff_request r = { .present = tasks(table[i].present, &a),
                                  .config = &configs[table[i].config - 'a'],
                                  .count = table[i].count,
                                  .scope = scope.v,
                                  .n_scope = scope.n };
        struct diff d;
        diff_compute(&r, &a, &d);
        put_diff(&b, &d);
        assert_string_equal(buf_cstr(&b), table[i].diff);
        buf_release(&b);
        arena_release(&a);
    }
}

/* ---------------- against the definition ---------------- */

enum { IDS = 12 };

/* Each id by itself; the parts that are ranges keep no order among each other. */
static bool has(const struct ranges *r, int32_t id)
{
    for (uint32_t i = 0; i < r->n; i++)
        if (r->v[i].first <= id && id <= r->v[i].last) return true;
    return false;
}

static bool lists(struct task_list l, int32_t id)
{
    for (uint32_t i = 0; i < l.n; i++)
        if (l.v[i]->instance_id == id) return true;
    return false;
}

static void random_requests(void **state)
{
    (void)state;
    struct rng g = { 7 };
    for (int round = 0; round < 20000; round++) {
        struct arena a = { 0 };
        const struct config *present[IDS] = { 0 };
        struct task_list l = { ARENA_ARRAY(&a, const struct task *, IDS), 0 };
        struct ranges scope = { 0 };
        for (int32_t id = 0; id < IDS; id++) {
            if (rng_below(&g, 3) == 0) ranges_add(&scope, id, id, &a);
            if (rng_below(&g, 2)) continue;
            struct task *t = ARENA_NEW(&a, struct task);
            t->instance_id = id;
            present[id] = t->config = &configs[rng_below(&g, 2)];
            l.v[l.n++] = t;
        }
        if (rng_below(&g, 3) == 0) scope.n = 0;
        struct diff_request r = { l, &configs[0], (int32_t)rng_below(&g, IDS + 1), NULL, scope.v, scope.n, NULL, 0 };
        struct diff d;
        diff_compute(&r, &a, &d);
        for (int32_t id = 0; id < IDS; id++) {
            bool in = !scope.n || has(&scope, id), wanted = id < r.count;
            bool changed = in && wanted && present[id] && present[id] != r.config;
            assert_int_equal(has(&d.added, id), in && wanted && !present[id]);
            assert_int_equal(lists(d.changed, id), changed);
            assert_int_equal(lists(d.removed, id), in && !wanted && present[id]);
            assert_int_equal(lists(d.unchanged, id), present[id] && !changed && !lists(d.removed, id));
            assert_int_equal(has(&d.replacements, id), changed || has(&d.added, id));
            assert_int_equal(has(&d.out_of_reach, id), scope.n && in && !wanted && !present[id]);
        }
        arena_release(&a);
    }
}

/* ---------------- groups ---------------- */

static void tasks_are_grouped_by_config(void **state)
{
    (void)state;
    struct arena a = { 0 };
    for (uint32_t i = 0; i < 3; i++) configs[i].n_bytes = 1u << i;
    struct config_groups g = config_groups(tasks("0b 1a 2b 3b 3b 5a", &a), &a);
    assert_int_equal(g.n, 2);
    assert_int_equal(g.config_bytes, 3);
    assert_int_equal(g.first[0]->instance_id, 0);
    assert_int_equal(g.first[1]->instance_id, 1);
    assert_int_equal(g.v[0].n_instances, 2); /* 0, 2-3 */
    assert_int_equal(g.v[0].instances[1].first, 2);
    assert_int_equal(g.v[0].instances[1].last, 3);
    assert_int_equal(g.v[1].n_instances, 2); /* 1, 5 */
    arena_release(&a);
}

/* Each instance has its own config: the work must not grow with the square of their number. */
static void the_work_is_linear(void **state)
{
    (void)state;
    enum { N = 100000 };
    struct arena a = { 0 };
    struct config *c = ARENA_ARRAY(&a, struct config, N);
    struct task *t = ARENA_ARRAY(&a, struct task, N);
    struct task_list l = { ARENA_ARRAY(&a, const struct task *, N), N };
    for (int32_t i = 0; i < N; i++) {
        t[i].instance_id = 2 * i;
        c[i].api = &apis[1];
        t[i].config = &c[i];
        l.v[i] = &t[i];
    }
    uint64_t before = work_done();
    struct diff d;
    diff_compute(&(struct diff_request){ .present = l, .config = &configs[0], .count = 2 * N }, &a, &d);
    struct config_groups g = config_groups(d.changed, &a);
    assert_true(work_done() - before < 200 * (uint64_t)N);
    assert_int_equal(g.n, N);
    assert_int_equal(ranges_count(&d.replacements), 2 * N);
    arena_release(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_table),
        cmocka_unit_test(random_requests),
        cmocka_unit_test(tasks_are_grouped_by_config),
        cmocka_unit_test(the_work_is_linear),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
