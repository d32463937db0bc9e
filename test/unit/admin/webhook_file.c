/* The file of -webhook_config. What is done with it: test/e2e/test_webhook.py. */
#include "admin/server/config/webhook_file.h"

#include "core/base/err.h"
#include "core/store/store.h"

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

#define FIRST "{\"targetURL\":\"http://h:1/x\",\"timeoutMsec\":50"

static void accepts(const char *json, uint32_t n_headers, uint32_t statuses)
{
    struct webhook_settings s;
    struct arena a = { 0 };
    struct buf why = { 0 };
    assert_int_equal(webhook_file_read(&s, &(struct json_file){ "hook", str_c(json), &a, &why, NULL }), 0);
    assert_true(str_eq(s.url, STR("http://h:1/x")));
    assert_int_equal(s.timeout_ms, 50);
    assert_int_equal(s.n_headers, n_headers);
    assert_int_equal(s.statuses, statuses);
    arena_release(&a);
    buf_release(&why);
}

static void refuses(const char *json, const char *want)
{
    struct webhook_settings s;
    struct arena a = { 0 };
    struct buf why = { 0 };
    assert_int_equal(webhook_file_read(&s, &(struct json_file){ "hook", str_c(json), &a, &why, NULL }), ERR_INVALID);
    assert_memory_equal(buf_cstr(&why), "hook:1:", 7);
    assert_string_equal(strchr(buf_cstr(&why), ' ') + 1, want);
    arena_release(&a);
    buf_release(&why);
}

static void test_file(void **state)
{
    (void)state;
    accepts(FIRST ",\"headers\":{}}", 0, UINT32_MAX);
    accepts(FIRST ",\"headers\":{\"A\":\"b\"},\"statuses\":[\"LOST\",\"*\"]}", 1, UINT32_MAX);
    accepts(FIRST ",\"headers\":{},\"statuses\":[\"LOST\",\"FAILED\"]}", 0,
            STATUS_BIT(API_SCHEDULE_STATUS_LOST) | STATUS_BIT(API_SCHEDULE_STATUS_FAILED));
    refuses("", "the file is empty");
    accepts(FIRST ", /* no headers */ }", 0, UINT32_MAX);
    refuses(FIRST ",\"headers\":{\"A\":\"b\\nC: d\"}}", "header \"A\" must be a string of one line");
    refuses(FIRST ",\"headers\":{},\"status\":[]}",
            "unknown field \"status\"; the webhook has targetURL, timeoutMsec, headers, statuses");
    refuses(FIRST ",\"headers\":{},\"statuses\":[\"GONE\"]}", "\"GONE\" is not a task status, such as FAILED");
    refuses("{\"targetURL\":\"ftp://h\",\"timeoutMsec\":1,\"headers\":{}}",
            "\"targetURL\" must begin with http:// or https://");
    refuses("{\"targetURL\":\"http://h\",\"timeoutMsec\":0,\"headers\":{}}",
            "\"timeoutMsec\" must be a positive number or a duration");
}

int main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(test_file) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
