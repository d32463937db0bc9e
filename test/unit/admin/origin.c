/* Which requests a browser may have sent for a page of another origin. */
#include "admin/api/rpc/origin.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

struct row {
    const char *site, *origin, *host, *allowed;
    bool may_write;
};

static const struct row rows[] = {
    /* curl and the clients of Aurora */
    { NULL, NULL, "scheduler:8081", NULL, true },
    { NULL, NULL, NULL, NULL, true },
    /* pages of our own */
    { "same-origin", "http://localhost:8081", "localhost:8081", NULL, true },
    { NULL, "http://scheduler:8081", "scheduler:8081", NULL, true },
    { NULL, "http://Scheduler:8081", "scheduler:8081", NULL, true },
    { NULL, "http://scheduler", "scheduler:80", NULL, true },
    { NULL, "https://scheduler:443", "scheduler", NULL, true },
    /* a proxy that ends TLS and changes Host */
    { "same-origin", "https://aurora.example", "10.0.0.1:8081", NULL, true },
    /* the user's own doing */
    { "none", NULL, "scheduler:8081", NULL, true },
    /* others */
    { "cross-site", "http://evil.example", "scheduler:8081", NULL, false },
    { "same-site", "http://other.example", "scheduler.example", NULL, false },
    { "cross-site", NULL, "scheduler:8081", NULL, false },
    { "cross-site", "http://scheduler:8081", "scheduler:8081", NULL, false },
    { "", NULL, "scheduler:8081", NULL, false },
    { NULL, "http://evil.example", "scheduler:8081", NULL, false },
    { NULL, "http://evil.example", NULL, NULL, false },
    { NULL, "http://scheduler:8082", "scheduler:8081", NULL, false },
    { NULL, "http://scheduler:8081.evil.example", "scheduler:8081", NULL, false },
    { NULL, "http://scheduler:80", "scheduler:443", NULL, false },
    { NULL, "https://scheduler:80", "scheduler", NULL, false },
    { NULL, "null", "scheduler:8081", NULL, false },
    { NULL, "null", "null", NULL, false },
    { NULL, "", "", NULL, false },
    /* -enable_cors_for */
    { "cross-site", "http://evil.example", "scheduler:8081", "*", true },
    { "cross-site", "http://tools.example", "scheduler:8081", "http://tools.example", true },
    { "cross-site", "http://evil.example", "scheduler:8081", "http://tools.example", false },
    { "cross-site", NULL, "scheduler:8081", "http://tools.example", false },
    { NULL, "http://scheduler:8081", "scheduler:8081", "http://tools.example", true },
};

static void other_origins_may_not_write(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        const struct row *x = &rows[i];
        struct http_header headers[3];
        struct http_request r = { .headers = headers };
        if (x->site) headers[r.n_headers++] = (struct http_header){ STR("sec-fetch-site"), str_c(x->site) };
        if (x->origin) headers[r.n_headers++] = (struct http_header){ STR("Origin"), str_c(x->origin) };
        if (x->host) headers[r.n_headers++] = (struct http_header){ STR("Host"), str_c(x->host) };
        if (origin_may_write(&r, str_c(x->allowed)) != x->may_write) fail_msg("row %zu", i);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(other_origins_may_not_write) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
