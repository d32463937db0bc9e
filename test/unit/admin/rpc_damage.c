/* Damaged arguments of calls that kill tasks or delete records must not select more than was meant: the whole table of
 * encodings, kinds of damage and methods. Where Thrift's own rules make a damaged set an absent one, Aurora's clients
 * rely on them, and the table says so. */
#include "admin/api/rpc/rpc.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

enum damage {
    NONE,
    ABSENT,
    EMPTY,
    UNKNOWN_MEMBER, /* misspelt, or a field id that does not exist */
    UNKNOWN_TYPE,   /* Thrift: a type that does not exist */
    OTHER_TYPE,     /* a string instead of a set */
    IS_NULL,
    TWICE,
    CUT,
    DAMAGES
};
static const char *const damage_names[] = { "none", "absent", "empty", "unknown field", "unknown type", "other type",
                                            "null", "twice",  "cut" };

/* A method with the set that limits it, in all encodings. */
struct subject {
    const char *method;
    /* Plain JSON: before the member, its name, a good value, after it. */
    const char *json_before, *json_name, *json_value, *json_after;
    /* TJSON: the same with the field's id. */
    const char *tjson_before, *tjson_value, *tjson_after;
    int id;
    char element; /* 's'tring or 'i'nteger */
    bool in_query;
};

#define JSON_KEY "\"job\":{\"role\":\"a\",\"environment\":\"b\",\"name\":\"c\"}"
#define TJSON_KEY(id) "\"" #id "\":{\"rec\":{\"1\":{\"str\":\"a\"},\"2\":{\"str\":\"b\"},\"3\":{\"str\":\"c\"}}}"
#define QUERY(name)                                                                                                    \
    {                                                                                                                  \
        name, "{\"query\":{", "taskIds", "[\"x\"]", "}}", "{\"1\":{\"rec\":{", "[\"str\",1,\"x\"]", "}}}", 4, 's',     \
            true                                                                                                       \
    }

static const struct subject subjects[] = {
    { "killTasks", "{" JSON_KEY, "instances", "[3]", "}", "{" TJSON_KEY(4), "[\"i32\",1,3]", "}", 5, 'i', false },
    { "restartShards", "{" JSON_KEY, "shardIds", "[3]", "}", "{" TJSON_KEY(5), "[\"i32\",1,3]", "}", 3, 'i', false },
    { "restartJob", "{" JSON_KEY, "instances", "[3]", "}", "{" TJSON_KEY(1), "[\"i32\",1,3]", "}", 2, 'i', false },
    QUERY("deleteRecoveryTasks"),
    QUERY("pruneTasks"),
};

/* Whether the call is accepted: by /api/v1, /apibeta, TJSON, TBinary. '-': the encoding has no such damage. */
static const char *const accepted[DAMAGES] = {
    [NONE] = "yyyy",    [ABSENT] = "yyyy", /* the whole job; /api/v1 refuses a query without any criterion */
    [EMPTY] = "nyyy",   [UNKNOWN_MEMBER] = "nnyy", [UNKNOWN_TYPE] = "--nn", [OTHER_TYPE] = "nnnn",
    [IS_NULL] = "nyn-", [TWICE] = "nn--",          [CUT] = "nnnn",
};

static void add_member(struct buf *b, const struct subject *s, enum damage d)
{
    const char *name = d == UNKNOWN_MEMBER ? "instancez" : s->json_name;
    const char *value = d == EMPTY ? "[]" : d == OTHER_TYPE ? "\"x\"" : d == IS_NULL ? "null" : s->json_value;
    if (d == ABSENT) return;
    if (!s->in_query) buf_addc(b, ',');
    buf_addf(b, "\"%s\":%s", name, value);
    if (d == TWICE) buf_addf(b, ",\"%s\":[]", name);
}

static void write_json(struct buf *b, const struct subject *s, enum damage d)
{
    buf_adds(b, s->json_before);
    add_member(b, s, d);
    buf_adds(b, s->json_after);
    if (d == CUT) b->len -= strlen(s->json_after) + 1;
}

static void write_tjson(struct buf *b, const struct subject *s, enum damage d)
{
    const char *type = d == UNKNOWN_TYPE ? "xyz" : d == OTHER_TYPE ? "str" : "set";
    const char *empty = s->element == 'i' ? "[\"i32\",0]" : "[\"str\",0]";
    const char *value = d == EMPTY ? empty : d == OTHER_TYPE ? "\"x\"" : d == IS_NULL ? "null" : s->tjson_value;
    buf_addf(b, "[1,\"%s\",1,1,%s", s->method, s->tjson_before);
    if (d != ABSENT)
        buf_addf(b, "%s\"%d\":{\"%s\":%s}", s->in_query ? "" : ",", d == UNKNOWN_MEMBER ? 99 : s->id, type, value);
    buf_addf(b, "%s]", s->tjson_after);
    if (d == CUT) b->len -= strlen(s->tjson_after) + 3;
}

static void add_u32(struct buf *b, uint32_t v)
{
    for (int shift = 24; shift >= 0; shift -= 8) buf_addc(b, (char)(v >> shift));
}

static void add_text(struct buf *b, const char *text)
{
    add_u32(b, (uint32_t)strlen(text));
    buf_adds(b, text);
}

static void add_field(struct buf *b, int type, int id)
{
    buf_addc(b, (char)type);
    buf_addc(b, 0);
    buf_addc(b, (char)id);
}

static void add_set(struct buf *b, const struct subject *s, enum damage d)
{
    add_field(b, d == UNKNOWN_TYPE ? 99 : d == OTHER_TYPE ? TT_STRING : TT_SET, d == UNKNOWN_MEMBER ? 99 : s->id);
    if (d == OTHER_TYPE) {
        add_text(b, "x");
        return;
    }
    buf_addc(b, s->element == 'i' ? TT_I32 : TT_STRING);
    add_u32(b, d != EMPTY);
    if (d == EMPTY) return;
    if (s->element == 'i')
        add_u32(b, 3);
    else
        add_text(b, "x");
}

static void write_tbinary(struct buf *b, const struct subject *s, enum damage d)
{
    add_u32(b, 0x80010001);
    add_text(b, s->method);
    add_u32(b, 1);
    add_field(b, TT_STRUCT, s->in_query ? 1 : s->tjson_before[2] - '0');
    for (int i = 1; i <= 3 && !s->in_query; i++) {
        add_field(b, TT_STRING, i);
        add_text(b, "a");
    }
    if (!s->in_query) buf_addc(b, 0);
    if (d != ABSENT) add_set(b, s, d);
    buf_addc(b, 0);
    if (s->in_query) buf_addc(b, 0);
    if (d == CUT) b->len -= 3;
}

static bool is_accepted(enum rpc_form form, const struct subject *s, enum damage d)
{
    struct buf body = { 0 };
    struct rpc_request q = { 0 };
    struct rpc_answer a = { 0 };
    (form == RPC_TJSON ? write_tjson : form == RPC_TBINARY ? write_tbinary : write_json)(&body, s, d);
    struct str text = { buf_cstr(&body), (uint32_t)body.len };
    const char *type = form == RPC_TBINARY ? TYPE_TBINARY : TYPE_TJSON;
    bool ok = form >= RPC_TJSON ? rpc_begin_thrift(str_c(type), str_c(type), text, &q, &a)
                                : rpc_begin_json(form, str_c(s->method), text, NULL, &q, &a);
    assert_true(ok);
    ok = rpc_read_args(&q, NULL, &a);
    assert_int_equal(ok, a.body.len == 0);
    rpc_request_release(&q);
    buf_release(&a.body);
    buf_release(&body);
    return ok;
}

static void damaged_arguments_select_no_more(void **state)
{
    (void)state;
    unsigned wrong = 0;
    for (size_t i = 0; i < sizeof(subjects) / sizeof(subjects[0]); i++) {
        const struct subject *s = &subjects[i];
        assert_true(method_find(str_c(s->method))->removes);
        for (int d = 0; d < DAMAGES; d++) {
            for (int form = RPC_V1; form <= RPC_TBINARY; form++) {
                bool expected = accepted[d][form] == 'y' && !(d == ABSENT && form == RPC_V1 && s->in_query);
                if (accepted[d][form] == '-' || is_accepted((enum rpc_form)form, s, (enum damage)d) == expected)
                    continue;
                print_error("%s, form %d, %s: expected %s\n", s->method, form, damage_names[d],
                            expected ? "accepted" : "refused");
                wrong++;
            }
        }
    }
    assert_int_equal(wrong, 0);
}

/* Each criterion of a query is one, but a page is none, nor is a blank role, which the store passes over. */
static void queries_need_a_criterion(void **state)
{
    (void)state;
    static const struct {
        const char *query;
        bool ok;
    } rows[] = { { "\"role\":\"www\"", true },
                 { "\"environment\":\"prod\"", true },
                 { "\"jobName\":\"web\"", true },
                 { "\"taskIds\":[\"x\"]", true },
                 { "\"statuses\":[\"LOST\"]", true },
                 { "\"instanceIds\":[0]", true },
                 { "\"slaveHosts\":[\"h\"]", true },
                 { "\"jobKeys\":[{\"role\":\"a\"}]", true },
                 { "\"role\":\" \"", false },
                 { "\"limit\":1", false },
                 { "\"offset\":1", false } };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct buf before = { 0 };
        buf_addf(&before, "{\"query\":{%s", rows[i].query);
        struct subject s = {
            .method = "pruneTasks", .json_before = buf_cstr(&before), .json_after = "}}", .in_query = true
        };
        assert_int_equal(is_accepted(RPC_V1, &s, ABSENT), rows[i].ok);
        assert_true(is_accepted(RPC_BETA, &s, ABSENT));
        buf_release(&before);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(damaged_arguments_select_no_more),
        cmocka_unit_test(queries_need_a_criterion),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
