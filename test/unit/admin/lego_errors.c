/* What lego's last words mean for the message. */
#include "admin/server/certificates/lego.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void expect_rejection(int status, const char *type, const char *detail, const char *words)
{
    struct arena a = { 0 };
    struct str output = arena_strf(&a,
                                   "2027/01/08 10:00:00 Could not obtain certificates:\n\tacme: error: %d :: POST :: "
                                   "https://ca.test/new-order :: urn:ietf:params:acme:error:%s :: %s\n",
                                   status, type, detail);
    struct lego_result result = lego_explain(output.p, &a);
    assert_int_equal(result.outcome, CERTIFICATE_REJECTED);
    assert_true(str_has_prefix(result.error, words));
    arena_release(&a);
}

static void the_words_of_a_ca_change_only_the_message(void **state)
{
    (void)state;
    expect_rejection(429, "rateLimited", "too many certificates", "The CA's rate limit");
    expect_rejection(503, "rateLimited", "Service busy; retry later.", "The CA is busy.");
    expect_rejection(403, "unauthorized", "the site says acme: error: 429 ", "The CA has reached another server");

    struct arena a = { 0 };
    assert_int_equal(lego_explain("Could not create client: get directory", &a).outcome, CERTIFICATE_REJECTED);
    arena_release(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(the_words_of_a_ca_change_only_the_message) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
