/* The driver with a scripted master on a real socket. */
#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/logline.h"
#include "core/store/intern.h"
#include "core/store/store.h"
#include "mesos/driver_internal.h"
#include "mesos/proto.h"
#include "test/lib/mesos_master.h"
#include "test/lib/mesos_offers.h"
#include "test/lib/peer.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>

#include "mesos/messages.pb-c.h"

static void start(struct test_master *m, const char *id)
{
    struct driver_config c = { .framework = { .id = str_c(id) } };
    test_master_start(m, &c);
}

static int set_up(void **state)
{
    start(*state = xcalloc(1, sizeof(struct test_master)), NULL);
    return 0;
}

static int tear_down(void **state)
{
    test_master_stop(*state);
    free(*state);
    return 0;
}

#define MASTER_TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

static int64_t stat_of(struct test_master *m, const char *name)
{
    return stat_get(stats_int(m->stats, name));
}

/* ---------------- registration ---------------- */

static void test_a_new_framework_registers(void **state)
{
    struct test_master *m = *state;
    test_master_connect(m);
    assert_true(driver_connected(m->driver));
    assert_int_equal(strncmp(m->sender.id, "scheduler-", 10), 0);
    assert_int_equal(strlen(m->sender.id), 10 + 36);
}

static void test_a_stored_id_is_taken_over_once(void **state)
{
    (void)state;
    struct test_master m;
    start(&m, "F-9");
    test_master_detect(&m);
    test_master_expect(&m, "SUBSCRIBE id=F-9 force=1\n");
    test_master_register(&m, "F-9", true);
    test_master_expect(&m, "registered F-9 first=1\n");
    test_master_detect(&m); /* the same master again */
    test_master_expect(&m, "disconnected\nSUBSCRIBE id=F-9 force=0\n");
    test_master_register(&m, "F-9", false);
    test_master_expect(&m, "registered F-9 first=0\n");
    test_master_stop(&m);
}

static void test_a_repeated_takeover_drops_the_offers(void **state)
{
    (void)state;
    struct test_master m;
    start(&m, "F-1");
    test_master_detect(&m);
    test_master_expect(&m, "SUBSCRIBE id=F-1 force=1\n");
    test_master_register(&m, "F-1", true);
    test_master_register(&m, "F-1", true);
    test_master_offer(&m, "O1", "S1");
    test_master_expect(&m, "registered F-1 first=1\noffers O1@S1\n");

    test_master_register(&m, "F-1", true);
    test_master_expect(&m, "disconnected\nSUBSCRIBE id=F-1 force=0\n");
    test_master_register(&m, "F-1", false);
    test_master_offer(&m, "O2", "S1");
    test_master_register(&m, "F-1", true);
    test_master_expect(&m, "registered F-1 first=0\noffers O2@S1\n");
    test_master_expect_nothing(&m);
    test_master_stop(&m);
}

static void test_subscribe_is_repeated_until_answered(void **state)
{
    (void)state;
    struct test_master m;
    struct driver_config c = { .timing = { .registration_backoff = 1 } };
    test_master_start(&m, &c);
    test_master_detect(&m);
    test_master_expect(&m, "SUBSCRIBE id=- force=-\nSUBSCRIBE id=- force=-\nSUBSCRIBE id=- force=-\n");
    assert_true(stat_of(&m, "mesos_scheduler_subscription_attempts") >= 3);
    test_master_stop(&m);
}

static void count_silence(enum log_level level, const char *line, void *arg)
{
    if (level == LOG_WARN && strstr(line, "mesos-silent")) ++*(int *)arg;
}

static void test_silence_is_logged_once(void **state)
{
    (void)state;
    struct test_master m;
    struct driver_config c = { .timing = { .registration_backoff = 1 } };
    int lines = 0;
    logline_set_sink(count_silence, &lines);
    test_master_start(&m, &c);
    test_master_detect(&m);
    test_master_expect(&m, "SUBSCRIBE id=- force=-\nSUBSCRIBE id=- force=-\nSUBSCRIBE id=- force=-\n"
                           "SUBSCRIBE id=- force=-\nSUBSCRIBE id=- force=-\nSUBSCRIBE id=- force=-\n");
    assert_int_equal(lines, 1);
    test_master_stop(&m);
    logline_set_sink(NULL, NULL);
}

static void test_a_second_registered_is_ignored(void **state)
{
    struct test_master *m = *state;
    test_master_connect(m);
    test_master_register(m, "F-1", true);
    test_master_register(m, "F-2", false);
    test_master_expect_nothing(m);
}

static void test_a_framework_id_has_a_limit(void **state)
{
    struct test_master *m = *state;
    test_master_detect(m);
    test_master_expect(m, "SUBSCRIBE id=- force=-\n");
    char id[LIMIT_FRAMEWORK_ID_BYTES + 2] = { 0 }, expected[sizeof(id) + 32];
    memset(id, 'x', LIMIT_FRAMEWORK_ID_BYTES + 1);
    test_master_register(m, id, true);
    test_master_expect_nothing(m);
    id[LIMIT_FRAMEWORK_ID_BYTES] = 0;
    test_master_register(m, id, true);
    snprintf(expected, sizeof(expected), "registered %s first=1\n", id);
    test_master_expect(m, expected);
}

static void test_no_master_and_back(void **state)
{
    struct test_master *m = *state;
    assert_int_equal(driver_set_master(m->driver, "master@nowhere:5050"), ERR_MALFORMED);
    assert_int_equal(driver_set_master(m->driver, "127.0.0.1"), ERR_MALFORMED);
    assert_int_equal(driver_set_master(m->driver, ""), ERR_MALFORMED);
    assert_int_equal(driver_set_master(m->driver, NULL), 0);
    test_master_connect(m);
    assert_int_equal(driver_set_master(m->driver, NULL), 0);
    test_master_expect(m, "disconnected\n");
    assert_false(driver_connected(m->driver));
    char pid[32];
    snprintf(pid, sizeof(pid), "127.0.0.1:%u", m->port); /* without "master@" */
    assert_int_equal(driver_set_master(m->driver, pid), 0);
    test_master_expect(m, "SUBSCRIBE id=F-1 force=0\n");
}

static void test_a_lost_master_is_found_again(void **state)
{
    struct test_master *m = *state;
    test_master_connect(m);
    test_master_kill(m);
    test_master_expect(m, "disconnected\n");
    test_master_restart(m);
    test_master_expect(m, "SUBSCRIBE id=F-1 force=0\n");
    test_master_register(m, "F-1", true);
    test_master_expect(m, "registered F-1 first=1\n");
}

static void test_framework_disconnected_is_no_error(void **state)
{
    struct test_master *m = *state;
    test_master_connect(m);
    test_master_error(m, "Framework disconnected");
    test_master_expect(m, "disconnected\nSUBSCRIBE id=F-1 force=0\n");
    test_master_register(m, "F-1", false);
    test_master_expect(m, "registered F-1 first=0\n");
}

static void test_other_errors_are_fatal(void **state)
{
    struct test_master *m = *state;
    test_master_connect(m);
    test_master_error(m, "Framework failed over");
    test_master_expect(m, "disconnected\nfatal: Framework failed over\nDeactivateFrameworkMessage to=master\n");
    test_master_detect(m); /* this has no effect now */
    assert_false(driver_connected(m->driver));
}

static void test_an_error_while_subscribing_is_fatal(void **state)
{
    (void)state;
    struct test_master m;
    start(&m, "F-1");
    test_master_detect(&m);
    test_master_expect(&m, "SUBSCRIBE id=F-1 force=1\n");
    test_master_error(&m, "Framework failed over");
    test_master_expect(&m, "fatal: Framework failed over\n");
    test_master_stop(&m);
}

static void test_a_removed_framework_is_replaced(void **state)
{
    (void)state;
    struct test_master m;
    start(&m, "F-1");
    test_master_detect(&m);
    test_master_expect(&m, "SUBSCRIBE id=F-1 force=1\n");
    test_master_error(&m, "Framework has been removed");
    test_master_expect(&m, "SUBSCRIBE id=- force=-\n");
    test_master_register(&m, "F-2", true);
    test_master_expect(&m, "registered F-2 first=1\n");
    test_master_stop(&m);
}

static void test_a_master_from_before_calls_is_refused(void **state)
{
    struct test_master *m = *state;
    test_master_detect(m);
    test_master_expect(m, "SUBSCRIBE id=- force=-\n");
    Mesos__Internal__FrameworkRegisteredMessage msg = MESOS__INTERNAL__FRAMEWORK_REGISTERED_MESSAGE__INIT;
    Mesos__FrameworkID id = MESOS__FRAMEWORK_ID__INIT;
    Mesos__MasterInfo info = MESOS__MASTER_INFO__INIT;
    id.value = "F-1";
    info.id = "M";
    msg.framework_id = &id;
    msg.master_info = &info;
    test_master_send(m, "mesos.internal.FrameworkRegisteredMessage", &msg);
    test_master_expect(
        m, "fatal: the master reports no version, so it is older than Mesos 0.23 and does not understand our calls\n");
}

static void test_strangers_and_early_messages_are_dropped(void **state)
{
    struct test_master *m = *state;
    test_master_detect(m);
    test_master_expect(m, "SUBSCRIBE id=- force=-\n");
    test_master_offer(m, "O1", "S1"); /* not connected yet */
    test_master_expect_nothing(m);
    struct lp_process *master = m->master;
    m->master = m->session; /* another process at the same address */
    test_master_register(m, "F-1", true);
    test_master_error(m, "go away");
    test_master_expect_nothing(m);
    m->master = master;
    test_master_register(m, "F-1", true);
    test_master_expect(m, "registered F-1 first=1\n");
}

static void test_garbage_is_dropped(void **state)
{
    struct test_master *m = *state;
    test_master_connect(m);
    test_master_send_bytes(m, "mesos.internal.StatusUpdateMessage", "\xff\xff\xff", 3);
    test_master_send_bytes(m, "mesos.internal.StatusUpdateMessage", NULL, 0);
    test_master_send_bytes(m, "mesos.internal.ResourceOffersMessage", NULL, 0); /* empty, but well-formed */
    test_master_expect_nothing(m);
    test_master_send_bytes(m, "mesos.internal.NoSuchMessage", "x", 1);
    assert_true(RUN_UNTIL(&m->loop, stat_of(m, "mesos_scheduler_event_UNKNOWN") == 2));
    assert_int_equal(stat_of(m, "mesos_scheduler_event_UPDATE"), 0);
}

/* ---------------- offers and launches ---------------- */

static void rescind(struct test_master *m, const char *id)
{
    Mesos__Internal__RescindResourceOfferMessage msg = MESOS__INTERNAL__RESCIND_RESOURCE_OFFER_MESSAGE__INIT;
    Mesos__OfferID offer_id = MESOS__OFFER_ID__INIT;
    offer_id.value = (char *)id;
    msg.offer_id = &offer_id;
    test_master_send(m, "mesos.internal.RescindResourceOfferMessage", &msg);
}

static struct api_job_key job = { STR("r"), STR("e"), STR("n") };
static struct api_executor_config executor = { STR("CommandExecutor"), .data.str = STR("true") };
static struct api_task_config task_config = { .job = &job, .executor_config = &executor };
static struct config_entry config = { .pub = { .api = &task_config, .refs = 1 } };
static const struct carve cpu_carve = { .index = 1, .kind = RES_CPUS, .amount = 100 };

static struct task task_named(const char *id)
{
    return (struct task){ .refs = 1, .config = &config.pub, .id = str_c(id), .slave_id = STR("S1") };
}

static void launch(struct test_master *m, const char *offer_id, const struct task *tasks, uint32_t n)
{
    struct launch_task *lt = calloc(n, sizeof(*lt));
    for (uint32_t i = 0; i < n; i++)
        lt[i] = (struct launch_task){
            .task = &tasks[i], .tier = STR("preferred"), .task_resources = &cpu_carve, .n_task_resources = 1
        };
    struct effect e = { .type = EFFECT_LAUNCH };
    e.launch.offer_id = str_c(offer_id);
    e.launch.tasks = lt;
    e.launch.n_tasks = n;
    e.launch.refuse_ms = 5000;
    driver_effect(m->driver, &e);
    free(lt);
}

static void decline(struct test_master *m, const struct str *ids, uint32_t n, int64_t refuse_ms)
{
    struct effect e = { .type = EFFECT_DECLINE };
    e.decline.offer_ids = ids;
    e.decline.n = n;
    e.decline.refuse_ms = refuse_ms;
    driver_effect(m->driver, &e);
}

static void test_offers_are_used_and_declined(void **state)
{
    struct test_master *m = *state;
    test_master_connect(m);
    test_master_offer(m, "O1", "S1");
    test_master_offer(m, "O2", "S2");
    test_master_offer(m, "O3", "S3");
    test_master_expect(m, "offers O1@S1\noffers O2@S2\noffers O3@S3\n");
    struct task tasks[] = { task_named("a"), task_named("b") };
    launch(m, "O1", tasks, 2);
    const struct str ids[] = { STR("O2"), STR("O3") };
    decline(m, ids, 2, 500);
    test_master_expect(m, "ACCEPT O1 tasks=a,b refuse=5\nDECLINE O2,O3 refuse=0.5\n");
    launch(m, "O1", tasks, 1); /* used up */
    test_master_expect(m, "status a TASK_LOST REASON_INVALID_OFFERS ack=0\n");
}

static void test_a_task_that_cannot_be_built_is_lost(void **state)
{
    struct test_master *m = *state;
    test_master_connect(m);
    test_master_offer(m, "O1", "S1");
    test_master_expect(m, "offers O1@S1\n");
    struct api_executor_config unknown = { STR("unknown"), .data.str = STR("") };
    struct api_task_config odd = { .job = &job, .executor_config = &unknown };
    static struct config_entry odd_config; /* keeps the memory of its plan */
    odd_config.pub = (struct config){ .api = &odd, .refs = 1 };
    struct task tasks[] = { task_named("a"), task_named("odd") };
    tasks[1].config = &odd_config.pub;
    launch(m, "O1", tasks, 2);
    test_master_expect(m, "status odd TASK_LOST REASON_INVALID_OFFERS ack=0\nACCEPT O1 tasks=a refuse=5\n");
    test_master_offer(m, "O2", "S1");
    test_master_expect(m, "offers O2@S1\n");
    launch(m, "O2", &tasks[1], 1); /* the task cannot be built, so the offer is declined */
    test_master_expect(m, "status odd TASK_LOST REASON_INVALID_OFFERS ack=0\nACCEPT O2 tasks= refuse=5\n");
    assert_int_equal(stat_get(stats_int(m->stats, "assigner_launch_failures")), 2);
}

/* protobuf-c reads a field number 0 that is encoded in two bytes. It packs it in one byte, which it then does not
 * read. */
static void test_an_offer_that_cannot_be_read_again(void **state)
{
    struct test_master *m = *state;
    test_master_connect(m);
    struct buf offer = { 0 }, body = { 0 };
    proto_pack(test_plain_offer("O1", "S1", &m->arena), &offer);
    buf_add(&offer, "\x80\x00\x00", 3);
    buf_addc(&body, '\x0a');
    buf_addc(&body, (char)(offer.len % 128 | 128));
    buf_addc(&body, (char)(offer.len / 128));
    buf_add(&body, offer.data, offer.len);
    test_master_send_bytes(m, "mesos.internal.ResourceOffersMessage", body.data, body.len);
    test_master_expect(m, "offers O1@S1\n");
    struct task t = task_named("a");
    launch(m, "O1", &t, 1);
    test_master_expect(m, "status a TASK_LOST REASON_INVALID_OFFERS ack=0\nACCEPT O1 tasks= refuse=5\n");
    buf_release(&offer);
    buf_release(&body);
}

static void test_rescinded_offers_are_gone(void **state)
{
    struct test_master *m = *state;
    test_master_connect(m);
    test_master_offer(m, "O1", "S1");
    rescind(m, "O1");
    test_master_expect(m, "offers O1@S1\nrescind O1\n");
    struct task t = task_named("a");
    launch(m, "O1", &t, 1);
    test_master_expect(m, "status a TASK_LOST REASON_INVALID_OFFERS ack=0\n");
    rescind(m, "O2"); /* overtakes its offer */
    test_master_expect(m, "rescind O2\n");
    test_master_offer(m, "O2", "S1");
    test_master_expect_nothing(m);
}

static void test_inverse_offers_are_accepted(void **state)
{
    struct test_master *m = *state;
    test_master_connect(m);
    Mesos__OfferID ids[] = { MESOS__OFFER_ID__INIT, MESOS__OFFER_ID__INIT };
    ids[0].value = "I1";
    ids[1].value = "I2";
    Mesos__FrameworkID framework = MESOS__FRAMEWORK_ID__INIT;
    framework.value = "F";
    Mesos__TimeInfo start = MESOS__TIME_INFO__INIT;
    start.nanoseconds = 1500000000123456789;
    Mesos__Unavailability unavailability = MESOS__UNAVAILABILITY__INIT;
    unavailability.start = &start;
    Mesos__Address address = MESOS__ADDRESS__INIT;
    address.hostname = "node1";
    Mesos__URL url = MESOS__URL__INIT;
    url.scheme = "http";
    url.address = &address;
    Mesos__InverseOffer offers[] = { MESOS__INVERSE_OFFER__INIT, MESOS__INVERSE_OFFER__INIT };
    Mesos__InverseOffer *v[] = { &offers[0], &offers[1] };
    for (int i = 0; i < 2; i++) {
        offers[i].id = &ids[i];
        offers[i].framework_id = &framework;
        offers[i].unavailability = &unavailability;
    }
    offers[0].url = &url;
    Mesos__Internal__InverseOffersMessage msg = MESOS__INTERNAL__INVERSE_OFFERS_MESSAGE__INIT;
    msg.n_inverse_offers = 2;
    msg.inverse_offers = v;
    test_master_send(m, "mesos.internal.InverseOffersMessage", &msg);
    test_master_expect(m, "unavailable node1 from=1500000000123\nunavailable ? from=1500000000123\n"
                          "ACCEPT_INVERSE I1,I2\n");
}

static void test_offers_end_with_the_connection(void **state)
{
    struct test_master *m = *state;
    test_master_connect(m);
    test_master_offer(m, "O1", "S1");
    test_master_expect(m, "offers O1@S1\n");
    struct buf b = { 0 };
    size_t n;
    const void *offer = driver_offer(m->driver, STR("O1"), &n);
    assert_non_null(offer);
    driver_write_offer(offer, n, &b);
    assert_non_null(strstr(buf_cstr(&b), "\"agent_id\":{\"value\":\"S1\"}"));
    buf_release(&b);
    test_master_detect(m);
    test_master_expect(m, "disconnected\nSUBSCRIBE id=F-1 force=0\n");
    assert_null(driver_offer(m->driver, STR("O1"), &n));
    test_master_register(m, "F-1", false);
    test_master_expect(m, "registered F-1 first=0\n");
    struct task t = task_named("a");
    launch(m, "O1", &t, 1);
    test_master_expect(m, "status a TASK_LOST REASON_INVALID_OFFERS ack=0\n");
}

static void test_launches_while_disconnected(void **state)
{
    struct test_master *m = *state;
    struct task tasks[] = { task_named("a"), task_named("b") };
    launch(m, "O1", tasks, 2);
    assert_int_equal(m->trace.len, 0); /* later, not inside the call */
    test_master_expect(m, "status a TASK_LOST REASON_MASTER_DISCONNECTED ack=0\n"
                          "status b TASK_LOST REASON_MASTER_DISCONNECTED ack=0\n");
    test_master_stop(m);
    struct driver_config c = { .framework = { .partition_aware = true } };
    test_master_start(m, &c);
    launch(m, "O1", tasks, 1);
    test_master_expect(m, "status a TASK_DROPPED REASON_MASTER_DISCONNECTED ack=0\n");
    launch(m, "O1", tasks, 1); /* the driver is closed before it reports the loss; nothing may leak */
}

static void count_updates(struct test_master *m, const struct sched_event *ev)
{
    *(uint32_t *)m->arg += ev->status.n;
}

static void test_local_losses_are_bounded(void **state)
{
    struct test_master *m = *state;
    uint32_t seen = 0;
    m->on_event = count_updates;
    m->arg = &seen;
    struct task *tasks = calloc(LIMIT_DRIVER_LOCAL_UPDATES + 1, sizeof(*tasks));
    for (int i = 0; i <= LIMIT_DRIVER_LOCAL_UPDATES; i++) tasks[i] = task_named("t");
    launch(m, "O1", tasks, LIMIT_DRIVER_LOCAL_UPDATES + 1);
    assert_true(RUN_UNTIL(&m->loop, seen > 0));
    assert_int_equal(seen, LIMIT_DRIVER_LOCAL_UPDATES);
    launch(m, "O1", tasks, LIMIT_DRIVER_LOCAL_UPDATES);
    assert_true(RUN_UNTIL(&m->loop, seen > LIMIT_DRIVER_LOCAL_UPDATES));
    assert_int_equal(seen, 2 * LIMIT_DRIVER_LOCAL_UPDATES);
    free(tasks);
}

static void count_offers(struct test_master *m, const struct sched_event *ev)
{
    assert_true(ev->offers.n <= 200); /* each pass of the loop handles some of them */
    *(uint32_t *)m->arg += ev->offers.n;
}

static bool ends_with(const struct buf *b, const char *text)
{
    size_t n = strlen(text);
    return b->len >= n && memcmp(b->data + b->len - n, text, n) == 0;
}

/* One message with the offers O0, O1, ... */
static void send_offers(struct test_master *m, size_t n)
{
    struct arena a = { 0 };
    Mesos__Internal__ResourceOffersMessage msg = MESOS__INTERNAL__RESOURCE_OFFERS_MESSAGE__INIT;
    msg.n_offers = n;
    msg.offers = calloc(n, sizeof(Mesos__Offer *));
    for (size_t i = 0; i < n; i++) {
        msg.offers[i] = proto_new(&mesos__offer__descriptor, &a);
        msg.offers[i]->id = proto_new(&mesos__offer_id__descriptor, &a);
        msg.offers[i]->id->value = proto_str(arena_strf(&a, "O%zu", i), &a);
        msg.offers[i]->framework_id = proto_new(&mesos__framework_id__descriptor, &a);
        msg.offers[i]->framework_id->value = "F-1";
        msg.offers[i]->slave_id = proto_new(&mesos__slave_id__descriptor, &a);
        msg.offers[i]->slave_id->value = "S";
        msg.offers[i]->hostname = "h";
    }
    test_master_send(m, "mesos.internal.ResourceOffersMessage", &msg);
    free(msg.offers);
    arena_release(&a);
}

static void test_offers_beyond_the_limit_are_declined(void **state)
{
    struct test_master *m = *state;
    test_master_connect(m);
    uint32_t seen = 0;
    m->on_event = count_offers;
    m->arg = &seen;
    send_offers(m, LIMIT_DRIVER_OFFERS + 1);
    assert_true(RUN_UNTIL(&m->loop, ends_with(&m->trace, "DECLINE O200000 refuse=5\n")));
    assert_int_equal(seen, LIMIT_DRIVER_OFFERS);
    buf_reset(&m->trace);
    m->on_event = NULL;
    static const struct str one = STR("O5");
    decline(m, &one, 1, 0);
    test_master_expect(m, "DECLINE O5 refuse=0\n");
    test_master_offer(m, "P1", "S");
    test_master_expect(m, "offers P1@S\n");
    test_master_offer(m, "P2", "S");
    test_master_expect(m, "DECLINE P2 refuse=5\n");
}

/* Those that have not been decoded yet are forgotten, too. */
static void test_many_offers_end_with_the_connection(void **state)
{
    struct test_master *m = *state;
    test_master_connect(m);
    uint32_t seen = 0;
    m->on_event = count_offers;
    m->arg = &seen;
    send_offers(m, 5000);
    assert_true(RUN_UNTIL(&m->loop, seen > 0));
    uint32_t before = seen;
    assert_true(before < 5000);
    test_master_detect(m);
    assert_true(RUN_UNTIL(&m->loop, ends_with(&m->trace, "SUBSCRIBE id=F-1 force=0\n")));
    assert_int_equal(seen, before);
}

/* ---------------- status updates, kills, reconciliation ---------------- */

struct update_spec {
    const char *framework, *pid, *agent;
    const void *uuid;
    size_t n_uuid;
};

static void send_update(struct test_master *m, const struct update_spec *s)
{
    Mesos__Internal__StatusUpdateMessage msg = MESOS__INTERNAL__STATUS_UPDATE_MESSAGE__INIT;
    Mesos__Internal__StatusUpdate u = MESOS__INTERNAL__STATUS_UPDATE__INIT;
    Mesos__TaskStatus st = MESOS__TASK_STATUS__INIT;
    Mesos__FrameworkID framework = MESOS__FRAMEWORK_ID__INIT;
    Mesos__TaskID task = MESOS__TASK_ID__INIT;
    Mesos__SlaveID agent = MESOS__SLAVE_ID__INIT;
    framework.value = (char *)s->framework;
    task.value = "a";
    agent.value = (char *)s->agent;
    st.task_id = &task;
    st.state = MESOS__TASK_STATE__TASK_RUNNING;
    st.slave_id = s->agent ? &agent : NULL;
    u.framework_id = &framework;
    u.status = &st;
    u.has_uuid = s->uuid != NULL;
    u.uuid = (ProtobufCBinaryData){ s->n_uuid, (uint8_t *)s->uuid };
    /* The uuid in the status does not count. */
    st.has_uuid = true;
    st.uuid = (ProtobufCBinaryData){ 16, (uint8_t *)"0123456789abcdef" };
    msg.update = &u;
    msg.pid = (char *)s->pid;
    test_master_send(m, "mesos.internal.StatusUpdateMessage", &msg);
}

static void test_which_updates_want_an_acknowledgement(void **state)
{
    struct test_master *m = *state;
    test_master_connect(m);
    static const char uuid[] = "0123456789abcdef", agent_pid[] = "slave(1)@127.0.0.1:5051";
    const struct {
        struct update_spec spec;
        const char *want;
    } cases[] = {
        { { "F-1", agent_pid, "S1", uuid, 16 }, "status a TASK_RUNNING - ack=1\n" },
        { { "F-1", "@0.0.0.0:0", "S1", uuid, 16 }, "status a TASK_RUNNING - ack=0\n" },
        { { "F-1", "rubbish", "S1", uuid, 16 }, "status a TASK_RUNNING - ack=0\n" },
        { { "F-1", NULL, "S1", uuid, 16 }, "status a TASK_RUNNING - ack=0\n" },
        { { "F-1", agent_pid, "S1", NULL, 0 }, "status a TASK_RUNNING - ack=0\n" },
        { { "F-1", agent_pid, "S1", uuid, 0 }, "status a TASK_RUNNING - ack=0\n" },
        { { "F-1", agent_pid, "S1", uuid, 15 }, "status a TASK_RUNNING - ack=0\n" },
        { { "F-1", agent_pid, NULL, uuid, 16 }, "status a TASK_RUNNING - ack=0\n" },
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        send_update(m, &cases[i].spec);
        test_master_expect(m, cases[i].want);
    }
    send_update(m, &(struct update_spec){ "F-2", agent_pid, "S1", uuid, 16 }); /* not ours */
    test_master_expect_nothing(m);
}

static void effect_ack(struct test_master *m)
{
    struct effect e = { .type = EFFECT_ACK };
    e.ack.task_id = STR("a");
    e.ack.agent_id = STR("S1");
    driver_effect(m->driver, &e);
}

static void effect_kill(struct test_master *m, struct str agent)
{
    struct effect e = { .type = EFFECT_KILL };
    e.kill.task_id = STR("a");
    e.kill.agent_id = agent;
    driver_effect(m->driver, &e);
}

static void effect_reconcile(struct test_master *m, uint32_t n)
{
    static const struct task_on_agent tasks[] = { { STR("a"), STR("S1") }, { STR("b"), { 0 } } };
    struct effect e = { .type = EFFECT_RECONCILE };
    e.reconcile.tasks = tasks;
    e.reconcile.n = n;
    driver_effect(m->driver, &e);
}

static void all_small_effects(struct test_master *m)
{
    effect_kill(m, STR("S1"));
    effect_kill(m, (struct str){ 0 });
    effect_reconcile(m, 2);
    effect_reconcile(m, 0);
    effect_ack(m);
}

static void test_effects_become_calls(void **state)
{
    struct test_master *m = *state;
    test_master_connect(m);
    all_small_effects(m);
    test_master_expect(m, "KILL a agent=S1\nKILL a agent=-\nRECONCILE a@S1 b@-\nRECONCILE\nACKNOWLEDGE a@S1\n");
}

static void test_a_master_must_answer(void **state)
{
    (void)state;
    struct test_master m;
    struct driver_config c = { .timing = { .answer_timeout = 1 } };
    test_master_start(&m, &c);
    test_master_connect(&m);
    effect_reconcile(&m, 0); /* there is nothing to answer */
    test_master_expect(&m, "RECONCILE\n");
    test_master_expect_nothing(&m);
    effect_reconcile(&m, 1);
    assert_true(RUN_UNTIL(&m.loop, strstr(buf_cstr(&m.trace), "SUBSCRIBE id=F-1 force=0\n") != NULL));
    test_master_stop(&m);
}

/* An offer shows as well as an answer that the master knows us. */
static void test_any_message_is_an_answer(void **state)
{
    struct test_master *m = *state;
    test_master_connect(m);
    effect_reconcile(m, 1);
    test_master_expect(m, "RECONCILE a@S1\n");
    assert_true(uv_is_active((uv_handle_t *)&m->driver->timer));
    test_master_offer(m, "O1", "S1");
    test_master_expect(m, "offers O1@S1\n");
    assert_false(uv_is_active((uv_handle_t *)&m->driver->timer));
}

static void test_nothing_is_sent_while_disconnected(void **state)
{
    struct test_master *m = *state;
    all_small_effects(m);
    static const struct str id = STR("O1");
    decline(m, &id, 1, 0);
    test_master_detect(m);
    all_small_effects(m);
    test_master_expect(m, "SUBSCRIBE id=- force=-\n");
    test_master_expect_nothing(m);
    assert_int_equal(stat_of(m, "scheduler_driver_kill_failures"), 4);
}

static void test_lost_agents_and_executors(void **state)
{
    struct test_master *m = *state;
    test_master_connect(m);
    Mesos__SlaveID agent = MESOS__SLAVE_ID__INIT;
    Mesos__FrameworkID framework = MESOS__FRAMEWORK_ID__INIT;
    Mesos__ExecutorID executor_id = MESOS__EXECUTOR_ID__INIT;
    agent.value = "S1";
    framework.value = "F-1";
    executor_id.value = "e";
    Mesos__Internal__LostSlaveMessage lost = MESOS__INTERNAL__LOST_SLAVE_MESSAGE__INIT;
    lost.slave_id = &agent;
    test_master_send(m, "mesos.internal.LostSlaveMessage", &lost);
    Mesos__Internal__ExitedExecutorMessage exited = MESOS__INTERNAL__EXITED_EXECUTOR_MESSAGE__INIT;
    exited.slave_id = &agent;
    exited.framework_id = &framework;
    exited.executor_id = &executor_id;
    test_master_send(m, "mesos.internal.ExitedExecutorMessage", &exited);
    exited.status = 9;
    test_master_send(m, "mesos.internal.ExitedExecutorMessage", &exited);
    test_master_expect(m, "lost agent S1\nexited executor e@S1 status=0\nexited executor e@S1 status=9\n");
    assert_int_equal(stat_of(m, "mesos_scheduler_event_FAILURE"), 3);
}

/* ---------------- closing ---------------- */

static void on_closed(void *arg)
{
    *(bool *)arg = true;
}

/* The tasks of the framework go on, and the master waits for the next scheduler. */
static void test_closing_sends_nothing(void **state)
{
    struct test_master *m = *state;
    test_master_connect(m);
    bool closed = false;
    driver_close(m->driver, on_closed, &closed);
    m->driver = NULL;
    assert_true(RUN_UNTIL(&m->loop, closed));
    assert_int_equal(m->trace.len, 0);
}

static void close_inside(struct test_master *m, const struct sched_event *ev)
{
    (void)ev;
    driver_close(m->driver, on_closed, m->arg);
    m->driver = NULL;
}

static void test_closing_inside_a_callback(void **state)
{
    struct test_master *m = *state;
    test_master_connect(m);
    bool closed = false;
    m->on_event = close_inside;
    m->arg = &closed;
    test_master_error(m, "Framework failed over"); /* closed on EV_DISCONNECTED: no on_fatal */
    test_master_expect(m, "disconnected\nDeactivateFrameworkMessage to=master\n");
    assert_true(RUN_UNTIL(&m->loop, closed));
    assert_int_equal(m->trace.len, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        MASTER_TEST(test_a_new_framework_registers),
        cmocka_unit_test(test_a_stored_id_is_taken_over_once),
        cmocka_unit_test(test_a_repeated_takeover_drops_the_offers),
        cmocka_unit_test(test_subscribe_is_repeated_until_answered),
        cmocka_unit_test(test_silence_is_logged_once),
        MASTER_TEST(test_a_second_registered_is_ignored),
        MASTER_TEST(test_a_framework_id_has_a_limit),
        MASTER_TEST(test_no_master_and_back),
        MASTER_TEST(test_a_lost_master_is_found_again),
        MASTER_TEST(test_framework_disconnected_is_no_error),
        MASTER_TEST(test_other_errors_are_fatal),
        cmocka_unit_test(test_an_error_while_subscribing_is_fatal),
        cmocka_unit_test(test_a_removed_framework_is_replaced),
        cmocka_unit_test(test_a_master_must_answer),
        MASTER_TEST(test_any_message_is_an_answer),
        MASTER_TEST(test_a_master_from_before_calls_is_refused),
        MASTER_TEST(test_strangers_and_early_messages_are_dropped),
        MASTER_TEST(test_garbage_is_dropped),
        MASTER_TEST(test_offers_are_used_and_declined),
        MASTER_TEST(test_a_task_that_cannot_be_built_is_lost),
        MASTER_TEST(test_an_offer_that_cannot_be_read_again),
        MASTER_TEST(test_rescinded_offers_are_gone),
        MASTER_TEST(test_inverse_offers_are_accepted),
        MASTER_TEST(test_offers_end_with_the_connection),
        MASTER_TEST(test_launches_while_disconnected),
        MASTER_TEST(test_local_losses_are_bounded),
        MASTER_TEST(test_offers_beyond_the_limit_are_declined),
        MASTER_TEST(test_many_offers_end_with_the_connection),
        MASTER_TEST(test_which_updates_want_an_acknowledgement),
        MASTER_TEST(test_effects_become_calls),
        MASTER_TEST(test_nothing_is_sent_while_disconnected),
        MASTER_TEST(test_lost_agents_and_executors),
        MASTER_TEST(test_closing_sends_nothing),
        MASTER_TEST(test_closing_inside_a_callback),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
