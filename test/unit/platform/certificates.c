/* When certificates are ordered, on virtual time. The test stands in for the server, the CA and an edge. */
#include "core/platform/network/certificates/certificates.h"
#include "core/jobspec/jobspec.h"
#include "core/status/problems.h"
#include "core/store/sealed_records.h"
#include "test/lib/sched_rig.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define MINUTE INT64_C(60000)
#define HOUR (60 * MINUTE)
#define DAY (24 * HOUR)
#define DIRECTORY "https://ca.test/dir"

enum { OPEN_WORK = 16 };

/* The first letter of a host says what the CA does: Bad, Limited, Unreachable, Silent, or else it issues. */
static struct world {
    struct rig rig;
    struct arena arena;
    const char *directory, *key;
    bool has_edge;
    int64_t life_ms;
    struct certificate_work *open[OPEN_WORK];
    uint32_t n_open;
    int started[CERTIFICATE_READ + 1], serial;
} w;

#define ORDERS (w.started[CERTIFICATE_ORDER])

static int64_t wall_ms(void)
{
    return w.rig.now_ms + w.rig.clock_set_ms;
}

static void collect_work(struct rig *r)
{
    for (uint32_t i = 0; i < r->update.n_effects; i++) {
        const struct effect *e = &r->update.effects[i];
        if (e->type != EFFECT_CERTIFICATE) continue;
        assert_true(w.n_open < OPEN_WORK);
        w.open[w.n_open++] = certificate_work_copy(e->certificate, &w.arena);
        w.started[e->certificate->task]++;
    }
}

static void complete(const struct certificate_work *work)
{
    struct api_stored_secret sealed = { .key_id = str_c(w.key), .ciphertext = STR("x") };
    struct certificate_result result = { .work = work,
                                         .error = STR("It has failed."),
                                         .sealed = &sealed,
                                         .fingerprint = arena_strf(&w.arena, "%d", ++w.serial),
                                         .valid_from_ms = wall_ms(),
                                         .valid_until_ms = wall_ms() + w.life_ms };
    if (work->task == CERTIFICATE_NEW_ACCOUNT) result.fingerprint = STR("thumb");
    if (work->task == CERTIFICATE_NEW_CA) result.valid_until_ms += 9999 * DAY;
    if (work->task == CERTIFICATE_READ) result.fingerprint = STR("same");
    if (work->key.p[0] == 'b') result.outcome = CERTIFICATE_REJECTED;
    if (work->key.p[0] == 'u') result.outcome = CERTIFICATE_NOT_ASKED;
    if (work->key.p[0] != 's')
        rig_step(&w.rig, &(struct sched_event){ .type = EV_CERTIFICATE, .certificate = &result });
}

static void pass(int64_t ms)
{
    for (int64_t end_ms = w.rig.now_ms + ms; w.rig.now_ms < end_ms;) {
        if (w.has_edge) rig_call_json(&w.rig, "getEdgeCertificates", "{\"thumbprint\":\"thumb\"}");
        rig_run(&w.rig, 4000);
        while (w.n_open) complete(w.open[--w.n_open]);
        rig_clear(&w.rig);
    }
}

/* Moves only the wall clock, and then allows for a sweep. */
static void skip_ahead(int64_t ms)
{
    w.rig.clock_set_ms += ms - 2 * MINUTE;
    pass(2 * MINUTE);
}

static void configure(void)
{
    struct str key = str_c(w.key);
    certificates_configure(w.rig.s, str_c(w.directory), &key, 1);
    w.rig.after_step = collect_work;
}

static void fail_over(void)
{
    rig_fail_over(&w.rig, 1000);
    configure();
    rig_lead(&w.rig);
    pass(1);
}

static void route(const char *name, const char *routes)
{
    struct str file = arena_strf(
        &w.arena, "{\"job\":\"role/prod/%s\",\"command\":\"x\",\"ports\":[\"http\"],\"routes\":[%s]}", name, routes);
    struct jobspec spec;
    assert_true(jobspec_read_file(file, &spec, &(struct jobspec_report){ .arena = &w.arena }));
    struct api_apply_job_args args = { .request = &(struct api_deploy_request){ .description = spec.job } };
    if (strstr(routes, "secret")) THRIFT_SET(args.request, even_if_blocked, true); /* none is stored */
    if (!rig_call(&w.rig, "applyJob", &args)) rig_finish(&w.rig);
    if (w.rig.reply->response_code != API_RESPONSE_CODE_OK) fail_msg("%s", rig_answer(&w.rig, w.rig.reply));
}

static struct api_certificate_status *status(const char *host)
{
    return certificate_status(w.rig.s, str_c(host), &w.arena);
}

static const char *problem(void)
{
    const struct problem *p = problem_of(w.rig.s, PROBLEM_CERTIFICATE_FAILING, STR("role/prod/web"));
    return p ? p->reason.p : "";
}

static const char *renew(const char *name, const char *host)
{
    struct api_renew_certificate_args args = { .job = &(struct api_job_key){ STR("role"), STR("prod"), str_c(name) },
                                               .host = str_c(host) };
    return rig_answer(&w.rig, rig_call(&w.rig, "renewCertificate", &args));
}

static int set_up(void **state)
{
    (void)state;
    w = (struct world){ .directory = DIRECTORY, .key = "key", .has_edge = true, .life_ms = 90 * DAY };

    static struct executor_setting executor = { .name = STR("CommandExecutor"), .runs_as_role = true };
    struct sched_config config;
    rig_defaults(&config);
    config.executors = &executor;
    config.n_executors = 1;
    rig_init(&w.rig, &config);
    configure();
    pass(1);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    rig_release(&w.rig);
    arena_release(&w.arena);
    return 0;
}

static void a_year_has_a_renewal_every_60_days(void **state)
{
    (void)state;
    route("web", "\"good.test\"");
    pass(MINUTE);
    for (int orders = 1; orders <= 6; orders++) {
        fail_over();
        skip_ahead(60 * DAY - HOUR);
        assert_int_equal(ORDERS, orders);
        skip_ahead(2 * HOUR);
        assert_int_equal(ORDERS, orders + 1);
        assert_string_equal(problem(), "");
    }
    assert_int_equal(w.started[CERTIFICATE_NEW_ACCOUNT], 1);
}

static void failovers_and_new_routes_do_not_shorten_the_backoff(void **state)
{
    (void)state;
    for (int i = 0; i < 20; i++) {
        route("web", "\"bad.test\",\"silent.test\"");
        pass(2 * MINUTE);
        assert_string_equal(problem(), "bad.test: It has failed.");
        route("web", "{\"host\":\"none.test\",\"certificate\":\"none\"}");
        pass(MINUTE);
        assert_string_equal(problem(), "");
        fail_over();
    }
    assert_int_equal(ORDERS, 2 * 4);
}

static void pauses_follow_the_cause(void **state)
{
    (void)state;
    route("web", "\"unreachable.test\",\"bad.test\"");
    pass(MINUTE);
    for (int i = 0; i < 10; i++) skip_ahead(DAY);
    assert_in_range(status("unreachable.test")->next_order_ms - wall_ms(), 0, MINUTE);
    assert_in_range(status("bad.test")->next_order_ms - wall_ms(), 7 * HOUR, 8 * HOUR);

    /* The clock was a year ahead. */
    skip_ahead(-365 * DAY);
    assert_in_range(status("bad.test")->next_order_ms - wall_ms(), 7 * HOUR, 8 * HOUR);
}

static void a_certificate_that_is_born_old_backs_off_too(void **state)
{
    (void)state;
    w.life_ms = -DAY;
    route("web", "\"good.test\"");
    pass(20 * MINUTE);
    assert_int_equal(ORDERS, 3);
    assert_string_equal(problem(), "good.test: Its certificate has expired.");
}

static void arrive(void)
{
    rig_call_json(&w.rig, "getEdgeCertificates", "{\"arrived\":[\"bad.test\",\"good.test\",\"x\"]}");
    pass(MINUTE / 6);
}

static void a_probe_brings_one_order_an_hour_forward(void **state)
{
    (void)state;
    route("web", "\"bad.test\",\"good.test\"");
    pass(2 * MINUTE);
    for (int i = 0; i < 10; i++) skip_ahead(DAY);
    const struct api_edge_certificates *all =
        rig_call_json(&w.rig, "getEdgeCertificates", "{}")->result->edge_certificates;
    for (uint32_t i = 0; i < all->n_certificates; i++)
        assert_int_equal(all->certificates[i].needs_probe, all->certificates[i].host.p[0] != 'g');

    int before = ORDERS;
    arrive();
    assert_int_equal(ORDERS, before + 1);
    assert_in_range(status("bad.test")->next_order_ms - wall_ms(), 7 * HOUR, 8 * HOUR);

    /* Records that flap cost no more, even across a failover. */
    fail_over();
    for (int i = 0; i < 20; i++) arrive();
    assert_int_equal(ORDERS, before + 1);
    skip_ahead(HOUR);
    assert_int_equal(ORDERS, before + 2);
}

static void a_certificate_from_the_future_is_replaced(void **state)
{
    (void)state;
    route("web", "\"good.test\"");
    pass(MINUTE);
    skip_ahead(365 * DAY);
    skip_ahead(-365 * DAY);
    assert_int_equal(ORDERS, 3);
    assert_in_range(status("good.test")->expires_ms - wall_ms(), 89 * DAY, 90 * DAY);
    assert_string_equal(problem(), "");
}

static void retries_leave_room_for_a_new_host(void **state)
{
    (void)state;
    route("web", "\"s1.test\",\"s2.test\",\"s3.test\",\"s4.test\"");
    pass(MINUTE);
    fail_over();
    pass(MINUTE);
    route("new", "\"good.test\"");
    pass(MINUTE / 6);
    assert_true(status("good.test")->has_expires_ms);
}

static void the_first_order_has_a_head_start(void **state)
{
    (void)state;
    route("web", "\"s1.test\",\"s2.test\",\"s3.test\"");
    pass(MINUTE / 3);
    assert_int_equal(ORDERS, 1);
    pass(MINUTE / 3);
    assert_int_equal(ORDERS, 3);
}

static void nothing_is_ordered_without_an_edge(void **state)
{
    (void)state;
    w.has_edge = false;
    route("web", "\"good.test\"");
    pass(MINUTE);
    assert_int_equal(ORDERS, 0);
    assert_non_null(strstr(problem(), "no aurora-edge"));

    w.has_edge = true;
    pass(MINUTE / 3);
    assert_int_equal(ORDERS, 1);
    assert_string_equal(problem(), "");
}

static void without_a_route_it_stays_until_it_expires(void **state)
{
    (void)state;
    route("web", "\"good.test\"");
    pass(MINUTE);
    route("web", "{\"host\":\"none.test\",\"certificate\":\"none\"}");
    pass(MINUTE);
    skip_ahead(89 * DAY);
    assert_int_equal(store_record_count(w.rig.mirror, API_RECORD_KIND_CERTIFICATE), 1);
    skip_ahead(2 * DAY);
    assert_int_equal(store_record_count(w.rig.mirror, API_RECORD_KIND_CERTIFICATE), 0);
    assert_int_equal(ORDERS, 1);
}

static void a_leader_without_the_flag_keeps_an_ordered_certificate(void **state)
{
    (void)state;
    route("web", "\"good.test\"");
    pass(MINUTE);
    w.directory = NULL;
    fail_over();
    skip_ahead(61 * DAY);
    assert_int_equal(status("good.test")->source, API_CERTIFICATE_SOURCE_ACME);
    assert_non_null(strstr(problem(), "has no -acme_email"));
    skip_ahead(30 * DAY);
    assert_int_equal(status("good.test")->source, API_CERTIFICATE_SOURCE_OWN_CA);
}

static void an_unreadable_ca_is_replaced_only_on_request(void **state)
{
    (void)state;
    w.directory = NULL;
    configure();
    route("web", "\"good.test\",\"other.test\"");
    pass(MINUTE);
    w.key = "another";
    fail_over();
    pass(MINUTE);
    route("new", "\"new.test\"");
    pass(MINUTE);
    assert_int_equal(w.started[CERTIFICATE_NEW_CA], 1);
    assert_null(certificate_to_serve(w.rig.s, STR("other.test")));

    assert_non_null(strstr(renew("new", "good.test"), "does not serve the host"));
    assert_string_equal(renew("web", "good.test"), "OK");
    pass(MINUTE);
    assert_int_equal(w.started[CERTIFICATE_NEW_CA], 2);
    assert_non_null(certificate_to_serve(w.rig.s, STR("other.test")));
}

static void a_secret_warns_before_it_expires_and_goes_with_its_route(void **state)
{
    (void)state;
    route("web", "{\"host\":\"good.test\",\"certificate\":{\"secret\":\"tls\"}}");
    pass(MINUTE);
    skip_ahead(75 * DAY);
    assert_string_equal(problem(), "");
    skip_ahead(2 * DAY);
    assert_non_null(strstr(problem(), "expires within 14 days"));

    route("web", "\"good.test\"");
    pass(MINUTE);
    assert_int_equal(store_record_count(w.rig.mirror, API_RECORD_KIND_SECRET_CERTIFICATE), 0);
}

/* The rig limits the work of each step. */
static void many_hosts_take_short_steps(void **state)
{
    (void)state;
    w.rig.compares_seldom = true;
    w.rig.config_bytes = RIG_STEP_WORK / 2; /* applyJob takes all routes of a job in one step; see routes.c */
    for (int job = 0; job < 6; job++) {
        struct buf hosts = { 0 };
        for (int i = 0; i < 20; i++) buf_addf(&hosts, "%s\"h%d-%d.test\"", i ? "," : "", job, i);
        route(arena_strf(&w.arena, "job%d", job).p, buf_cstr(&hosts));
        buf_release(&hosts);
    }
    w.rig.config_bytes = 0;
    pass(3 * MINUTE);
    assert_int_equal(ORDERS, 120);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_year_has_a_renewal_every_60_days),
        TEST(failovers_and_new_routes_do_not_shorten_the_backoff),
        TEST(pauses_follow_the_cause),
        TEST(a_certificate_that_is_born_old_backs_off_too),
        TEST(a_probe_brings_one_order_an_hour_forward),
        TEST(a_certificate_from_the_future_is_replaced),
        TEST(retries_leave_room_for_a_new_host),
        TEST(the_first_order_has_a_head_start),
        TEST(nothing_is_ordered_without_an_edge),
        TEST(without_a_route_it_stays_until_it_expires),
        TEST(a_leader_without_the_flag_keeps_an_ordered_certificate),
        TEST(an_unreadable_ca_is_replaced_only_on_request),
        TEST(a_secret_warns_before_it_expires_and_goes_with_its_route),
        TEST(many_hosts_take_short_steps),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
