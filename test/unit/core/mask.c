/* Credentials in URLs are hidden, and all other text is kept. */
#include "core/base/mask.h"
#include "core/base/logline.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void only_credentials_change(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        { "zk://u:p@a:1,b:2/mesos", "zk://<masked>@a:1,b:2/mesos" },
        { "zk://u:p@ss@a:1/m", "zk://<masked>@a:1/m" },
        { "zk://u:two words@a:1/m", "zk://<masked>@a:1/m" },
        { "http://u:1a/b+c=@h/", "http://<masked>@h/" },
        { "https://token@h/a@b,ftp://u:p@[::1]:2", "https://<masked>@h/a@b,ftp://<masked>@[::1]:2" },
        { "url=http://h:80 pid=master@h:1" },
        { "zk://a:1,b:2/m master@h:1" },
        { "http://[fe80::a]:2/a@b" },
        { "@ ://" },
        { "" },
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct buf b = { 0 };
        buf_adds(&b, cases[i][0]);
        mask_url_credentials(&b);
        assert_string_equal(buf_cstr(&b), cases[i][1] ? cases[i][1] : cases[i][0]);
        buf_release(&b);
    }
}

static void a_token_longer_than_a_log_value_is_masked(void **state)
{
    (void)state;
    struct buf b = { 0 };
    buf_addf(&b, "https://%0*d@h/", LIMIT_LOG_VALUE_BYTES + 1, 7);
    struct log_value value = log_value(str_c(buf_cstr(&b)));
    assert_string_equal(value.text, "https://<masked>@h/");
    buf_release(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_credentials_change),
        cmocka_unit_test(a_token_longer_than_a_log_value_is_masked),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
