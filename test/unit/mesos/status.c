/* Status updates as the core sees them, with every number that a master or an agent may send. */
#include "mesos/image_labels.h"
#include "mesos/proto.h"
#include "mesos/status_convert.h"

#include <float.h>
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>

static uint8_t uuid[17] = "0123456789abcdef";

struct fixture {
    Mesos__FrameworkID framework;
    Mesos__TaskID task;
    Mesos__SlaveID agent;
    Mesos__TaskStatus status;
    Mesos__Internal__StatusUpdate update;
    Mesos__Internal__StatusUpdateMessage message;
};

static int set_up(void **state)
{
    struct fixture *f = *state = calloc(1, sizeof(*f));
    mesos__framework_id__init(&f->framework);
    mesos__task_id__init(&f->task);
    mesos__slave_id__init(&f->agent);
    mesos__task_status__init(&f->status);
    mesos__internal__status_update__init(&f->update);
    mesos__internal__status_update_message__init(&f->message);
    f->framework.value = "F";
    f->task.value = "t";
    f->agent.value = "S1";
    f->status.task_id = &f->task;
    f->status.slave_id = &f->agent;
    f->status.has_timestamp = true;
    f->update.framework_id = &f->framework;
    f->update.status = &f->status;
    f->update.has_uuid = true;
    f->update.uuid = (ProtobufCBinaryData){ 16, uuid };
    f->message.update = &f->update;
    f->message.pid = "slave(1)@10.0.0.1:5051";
    return 0;
}

static int tear_down(void **state)
{
    free(*state);
    return 0;
}

static void test_timestamps(void **state)
{
    struct fixture *f = *state;
    static const struct {
        double seconds;
        int64_t ms;
    } all[] = { { 0, 0 },
                { -0.0, 0 },
                { 1500000000.1234, 1500000000123 },
                { 0.0004, 0 },
                { -0.001, -1 },
                { -DBL_MAX, -1 },
                { 999999999999, 999999999999000 },
                { 1e12, -1 },
                { DBL_MAX, -1 },
                { INFINITY, -1 },
                { -INFINITY, -1 },
                { NAN, -1 } };
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
        struct status_update u;
        f->status.timestamp = all[i].seconds;
        status_convert(&f->message, &u, NULL);
        assert_int_equal(u.timestamp_ms, all[i].ms);
    }
}

static void test_unknown_enum_values(void **state)
{
    struct fixture *f = *state;
    static const int all[] = { -1, 1000, INT32_MAX, INT32_MIN };
    for (size_t i = 0; i < 4; i++) {
        struct status_update u;
        f->status.state = (Mesos__TaskState)all[i];
        f->status.has_source = f->status.has_reason = true;
        f->status.source = (Mesos__TaskStatus__Source)all[i];
        f->status.reason = (Mesos__TaskStatus__Reason)all[i];
        status_convert(&f->message, &u, NULL);
        assert_int_equal(u.state, all[i]);
        assert_int_equal(u.source, all[i]);
        assert_null(u.reason_name.p);
        assert_true(u.has_uuid); /* it must be acknowledged in any case */
    }
}

static void test_who_wants_an_acknowledgement(void **state)
{
    struct fixture *f = *state;
    struct status_update u;
    status_convert(&f->message, &u, NULL);
    assert_true(u.has_uuid);
    assert_memory_equal(u.uuid, uuid, 16);
    for (size_t n = 0; n <= 17; n++) {
        f->update.uuid.len = n;
        status_convert(&f->message, &u, NULL);
        assert_int_equal(u.has_uuid, n == 16);
    }
    f->update.uuid.len = 16;
    f->message.pid = "@0.0.0.0:0"; /* an update that the master makes itself */
    status_convert(&f->message, &u, NULL);
    assert_false(u.has_uuid);
}

#define HASH(digit) "sha256:" digit "123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

static void test_the_digest_is_that_of_the_launched_name(void **state)
{
    struct fixture *f = *state;
    static const struct {
        const char *name, *digests, *wanted;
    } all[] = {
        { "r.example:5000/shop:1", "r.example:5000/other@" HASH("a") " r.example:5000/shop@" HASH("b"), HASH("b") },
        { "r.example:5000/shop", " r.example:5000/shop@" HASH("a") " ", HASH("a") },
        { "docker.io/library/nginx:1", "nginx@" HASH("a"), HASH("a") },
        { "nginx:1@" HASH("a"), "docker.io/library/nginx@" HASH("a"), HASH("a") },
        { "r.example/nginx", "nginx@" HASH("a"), "" },
        { "nginx", "nginx@sha256:abc nginx@ @ nginx", "" },
        { "nginx", "", "" },
    };
    for (size_t i = 0; i < sizeof(all) / sizeof(*all); i++) {
        char text[1024];
        int n = snprintf(text, sizeof(text),
                         "[{\"Image\":\"%s\",\"Config\":{\"Image\":\"%s\",\"Labels\":{\"" LABEL_DIGESTS "\":\"%s\"}}}]",
                         HASH("0"), all[i].name, all[i].digests);
        f->status.has_data = true;
        f->status.data = (ProtobufCBinaryData){ (size_t)n, (uint8_t *)text };

        struct status_update u;
        status_convert(&f->message, &u, NULL);
        assert_string_equal(u.image_id, HASH("0"));
        assert_string_equal(u.image_digest, all[i].wanted);
        assert_true(u.knows_digests);
    }
}

int main(void)
{
#define T(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        T(test_timestamps),
        T(test_the_digest_is_that_of_the_launched_name),
        T(test_unknown_enum_values),
        T(test_who_wants_an_acknowledgement),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
