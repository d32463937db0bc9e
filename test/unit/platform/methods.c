/* The table of RPC methods against the IDL, and what it finds in the arguments of calls. */
#include "core/methods.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

static void every_method_has_its_row(void **state)
{
    (void)state;
    assert_int_equal(API_METHODS, 118);
    assert_int_equal(api_n_methods, API_METHODS);
    for (int i = 0; i < API_METHODS; i++) {
        assert_ptr_equal(method_by_id(i)->idl, &api_methods[i]);
        assert_ptr_equal(method_find(str_c(api_methods[i].name)), method_by_id(i));
        assert_int_equal(method_id(method_by_id(i)), i);
        if (method_by_id(i)->removes) assert_true(method_by_id(i)->writes);
        if (strcmp(api_methods[i].service, "ReadOnlyScheduler") == 0) assert_false(method_by_id(i)->writes);
    }
    assert_null(method_find(STR("killtasks")));
    assert_null(method_find(STR("")));
}

static void permissions_follow_the_service(void **state)
{
    (void)state;
    static const struct {
        const char *method, *permission;
    } rows[] = { { "getJobs", "" },
                 { "killTasks", "thrift.AuroraSchedulerManager:killTasks" },
                 { "snapshot", "thrift.AuroraAdmin:snapshot" },
                 { "listBackups", "thrift.AuroraAdmin:listBackups" } };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct buf b = { 0 };
        method_permission(method_find(str_c(rows[i].method)), &b);
        assert_string_equal(buf_cstr(&b), rows[i].permission);
        buf_release(&b);
    }
}

struct subject {
    const char *method, *args;
    const char *role; /* NULL: none */
    bool job, query;
};

static void assert_subject(const struct subject *x)
{
    const struct method *m = method_find(str_c(x->method));
    struct arena a = { 0 };
    void *args = arena_alloc(&a, m->idl->args->size);
    assert_int_equal(json_read(x->args, strlen(x->args), m->idl->args, args, &a, JSON_STRICT, NULL), 0);
    assert_true(str_eq(method_role(m, args), str_c(x->role)));
    assert_int_equal(method_job(m, args) != NULL, x->job);
    assert_int_equal(method_query(m, args) != NULL, x->query);
    arena_release(&a);
}

#define KEY "{\"role\":\"www\",\"environment\":\"prod\",\"name\":\"web\"}"

static void calls_say_what_they_are_about(void **state)
{
    (void)state;
    static const struct subject rows[] = {
        { "killTasks", "{\"job\":" KEY "}", "www", true, false },
        { "killTasks", "{}", NULL, false, false },
        { "createJob", "{\"description\":{\"key\":" KEY "}}", "www", true, false },
        { "createJob", "{\"description\":{}}", NULL, false, false },
        { "createJob", "{}", NULL, false, false },
        { "addInstances", "{\"key\":{\"jobKey\":" KEY "}}", "www", true, false },
        { "startJobUpdate", "{\"request\":{\"taskConfig\":{\"job\":" KEY "}}}", "www", true, false },
        { "pulseJobUpdate", "{\"key\":{\"job\":" KEY "}}", "www", true, false },
        { "setQuota", "{\"ownerRole\":\"www\"}", "www", false, false },
        { "deleteRecoveryTasks", "{\"query\":{}}", NULL, false, true },
        { "deleteRecoveryTasks", "{}", NULL, false, false },
        { "snapshot", "{}", NULL, false, false },
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) assert_subject(&rows[i]);
}

/* A path that leads nowhere ends the process at the first call. */
static void every_path_exists(void **state)
{
    (void)state;
    for (int i = 0; i < API_METHODS; i++) {
        struct arena a = { 0 };
        void *args = arena_alloc(&a, method_by_id(i)->idl->args->size);
        /* Structs on the way must be set, or the rest of the path is not looked at. */
        static const char *const wrappers[] = { "description", "key", "request", "config", "jobUpdateQuery" };
        for (size_t w = 0; w < sizeof(wrappers) / sizeof(wrappers[0]); w++) {
            struct buf json = { 0 };
            buf_addf(&json, "{\"%s\":{%s}}", wrappers[w], w == 2 ? "\"taskConfig\":{}" : "");
            (void)json_read(json.data, json.len, method_by_id(i)->idl->args, args, &a, JSON_PLAIN, NULL);
            buf_release(&json);
        }
        assert_null(method_job(method_by_id(i), args));
        assert_null(method_role(method_by_id(i), args).p);
        /* All of AuroraSchedulerManager's methods are about either a job or a role, which must be permitted. */
        if (strcmp(method_by_id(i)->idl->service, "AuroraSchedulerManager") == 0)
            assert_true(!method_by_id(i)->job != !method_by_id(i)->role);
        arena_release(&a);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_method_has_its_row),
        cmocka_unit_test(permissions_follow_the_service),
        cmocka_unit_test(calls_say_what_they_are_about),
        cmocka_unit_test(every_path_exists),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
