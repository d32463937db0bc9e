/* How often update.max_error_rate misjudges a release, on simulated traffic. The seeds are fixed. */
#include "core/base/rng.h"
#include "core/platform/network/traffic/evidence.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { RELEASES = 1000, NEVER = 1000 * 1000, HISTORY_REQUESTS = 200 };

/* The instances are replaced one after the other, and each is watched for so many reports of so many requests. */
struct scenario {
    int instances, reports, requests;
    bool has_extra;
    int old_percent, new_percent; /* of failed requests */
    int trouble_percent;          /* what both versions fail from a random report on */
};

static struct rng rng;

static struct tally draw_requests(int n, int percent)
{
    struct tally t = { n, 0 };
    while (n--) t.errors += (int)rng_below(&rng, 100) < percent;
    return t;
}

static int larger(int a, int b)
{
    return a > b ? a : b;
}

static bool is_rolled_back(struct scenario c)
{
    struct evidence e = { .limit = 0.05, .old_last = draw_requests(HISTORY_REQUESTS, c.old_percent) };
    int periods = c.instances + c.has_extra, age = 0;
    int onset = c.trouble_percent ? (int)rng_below(&rng, (uint64_t)periods * (uint64_t)c.reports) : NEVER;

    for (int n_new = 1; n_new <= periods; n_new++) {
        for (int report = 0; report < c.reports; report++, age++) {
            int trouble = age >= onset ? c.trouble_percent : 0, to_new = 0;
            for (int i = 0; i < c.requests; i++) to_new += (int)rng_below(&rng, (uint64_t)periods) < n_new;

            struct versions v = { draw_requests(to_new, larger(c.new_percent, trouble)),
                                  draw_requests(c.requests - to_new, larger(c.old_percent, trouble)) };
            if (n_new < periods)
                evidence_add_side_by_side(&e, v);
            else
                evidence_add_alone(&e, v.new_tasks);
            if (evidence_judge(&e, &v) == REQUESTS_REJECTED) return true;
        }
        evidence_end_period(&e);
    }
    return false;
}

static void expect_percent_rolled_back(struct scenario c, double low, double high)
{
    int n = 0;
    for (int i = 0; i < RELEASES; i++) n += is_rolled_back(c);
    double percent = 100.0 * n / RELEASES;
    print_message("%d instances%s, %d requests a report, old %d%%, new %d%%, trouble %d%%: %.1f%% rolled back\n",
                  c.instances, c.has_extra ? " and an extra" : "", c.requests, c.old_percent, c.new_percent,
                  c.trouble_percent, percent);
    if (percent < low || percent > high) fail_msg("that is not from %g%% to %g%%", low, high);
}

static void under_1_percent_of_good_releases_are_rolled_back(void **state)
{
    (void)state;
    static const struct scenario cases[] = {
        { 1, 30, 2, true, 0, 0, 0 },    { 1, 30, 2, true, 3, 3, 0 },     { 1, 30, 10, true, 5, 5, 0 },
        { 1, 30, 10, true, 10, 10, 0 }, { 1, 30, 2, true, 50, 50, 0 },   { 4, 30, 10, true, 10, 10, 0 },
        { 1, 30, 10, false, 3, 3, 0 },  { 1, 30, 10, false, 10, 10, 0 }, { 1, 30, 10, true, 0, 2, 0 },
        { 1, 30, 4, true, 0, 0, 100 },  { 1, 30, 10, true, 1, 1, 30 },   { 4, 30, 10, true, 1, 1, 100 },
        { 4, 30, 10, false, 0, 0, 30 },
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) expect_percent_rolled_back(cases[i], 0, 0.9);
}

/* In each case the new version gets about 200 requests. */
static void over_95_percent_of_those_that_fail_a_fifth_are(void **state)
{
    (void)state;
    static const struct scenario cases[] = {
        { 1, 33, 4, true, 0, 20, 0 },  { 1, 33, 4, true, 2, 20, 0 }, { 1, 50, 4, false, 0, 20, 0 },
        { 1, 50, 4, false, 2, 20, 0 }, { 3, 20, 4, true, 0, 20, 0 }, { 3, 20, 4, true, 2, 20, 0 },
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) expect_percent_rolled_back(cases[i], 95.1, 100);
}

static int seed(void **state)
{
    (void)state;
    rng = (struct rng){ 1 };
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(under_1_percent_of_good_releases_are_rolled_back, seed),
        cmocka_unit_test_setup(over_95_percent_of_those_that_fail_a_fifth_are, seed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
