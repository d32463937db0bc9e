/* aurora_admin notify test */
#include "admin/client/lib/output.h"
#include "admin/client/operator/admin.h"
#include "admin/client/verbs.h"

#include <stdio.h>

static enum status send_test(struct cluster *c)
{
    struct api_test_notifications_args args = { 0 };
    struct api_notification_tests tests;
    enum status st = rpc_fetch(c, API_METHOD_TEST_NOTIFICATIONS, &args, &api_notification_tests_desc, &tests);
    if (st) return st;

    uint32_t n_failed = 0;
    if (client.json) print_json(&api_notification_tests_desc, &tests);
    for (uint32_t i = 0; i < tests.n_receivers; i++) {
        const struct api_notification_test *test = &tests.receivers[i];
        n_failed += !test->delivered;
        if (!client.json)
            printf("Receiver %u: %s (%s)\n", i + 1, test->delivered ? "delivered" : "failed", one_line(test->outcome));
        for (uint32_t k = 0; k < test->n_warnings; k++) warn("Receiver %u: %s", i + 1, one_line(test->warnings[k]));
    }
    if (n_failed) return fail(STATUS_FAILED, "%s did not get the message.", plural(n_failed, "receiver"));
    return STATUS_OK;
}

const struct verb notify_test = {
    .name = "test",
    .summary = "Send a test message to each receiver of -notify_config",
    .description = "The leading scheduler sends it, once. Receivers are numbered as in the file. It fails unless all "
                   "of them accept the message.",
    .options = admin_options,
    .run_in = send_test,
};
