/* What lego's last words mean for the next order. */
#include "admin/server/certificates/lego.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static enum certificate_outcome outcome_of(int status, const char *type, const char *detail)
{
    struct arena a = { 0 };
    struct str output = arena_strf(&a,
                                   "2027/01/08 10:00:00 Could not obtain certificates:\n\tacme: error: %d :: POST :: "
                                   "https://ca.test/new-order :: urn:ietf:params:acme:error:%s :: %s\n",
                                   status, type, detail);
    enum certificate_outcome outcome = lego_explain(output.p, &a).outcome;
    arena_release(&a);
    return outcome;
}

static void only_a_reached_limit_costs_the_long_pause(void **state)
{
    (void)state;
    assert_int_equal(outcome_of(429, "rateLimited", "too many certificates"), CERTIFICATE_RATE_LIMITED);
    assert_int_equal(outcome_of(503, "rateLimited", "Service busy; retry later."), CERTIFICATE_REJECTED);
    assert_int_equal(outcome_of(403, "unauthorized", "the site says acme: error: 429 "), CERTIFICATE_REJECTED);
}

int main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(only_a_reached_limit_costs_the_long_pause) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
