/* -reject_unplaceable_jobs */
#include "core/jobspec/jobspec.h"
#include "core/sched/sched_impl.h"
#include "test/lib/small_cluster.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { MINUTE = 60 * 1000 };

static struct small_cluster *m;

/* One agent with 400 MB of memory, 1000 MB of disk, and the ports 31000 to 31099. */
static int set_up(void **state)
{
    (void)state;
    static struct executor_setting command = { .name = { "CommandExecutor", 15 } };
    m = small_cluster_new(1, (const int[]){ 4, 0 });
    m->rig.config.executors = m->rig.s->config.executors = &command;
    m->rig.config.n_executors = m->rig.s->config.n_executors = 1;
    m->rig.config.reject_unplaceable_jobs = m->rig.s->config.reject_unplaceable_jobs = true;
    m->rig.config_bytes = RIG_STEP_WORK;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    small_cluster_free(m);
    return 0;
}

static struct api_job_configuration *job_of(const char *name, const char *fields)
{
    const char *file =
        small_text(m, "job: role/prod/%s\ncommand: run\ncpus: 1\n%s%s%s\n", name,
                   strstr(fields, "ram:") ? "" : "ram: 10\n", strstr(fields, "disk:") ? "" : "disk: 1\n", fields);
    struct jobspec spec;
    struct jobspec_report report = { .arena = &m->texts };
    (void)jobspec_read_file(str_c(file), &spec, &report);
    if (report.error.text.p) fail_msg("%s", report.error.text.p);
    return spec.job;
}

static void expect_call(const char *method, const void *args, const char *words)
{
    const struct api_response *r = rig_call(&m->rig, method, args);
    const char *answer = rig_answer(&m->rig, r ? r : rig_finish(&m->rig));
    if (!strstr(answer, words)) fail_msg("%s: \"%s\" lacks \"%s\"", method, answer, words);
}

static void expect(const char *name, const char *fields, const char *words)
{
    struct api_deploy_request request = { .description = job_of(name, fields) };
    expect_call("applyJob", &(struct api_apply_job_args){ &request }, words);
}

static void a_job_that_can_never_start_is_rejected_with_the_reason(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        { "ports: {http: {host: 80}}", "does not offer the host port 80" },
        { "ram: 401", "needs 401 MB of memory, and the server offers 400 MB" },
        { "disk: 1001", "Insufficient: disk" },
        { "where: {rack: elsewhere}", "rack" },
        { "ports: {sql: {host: 31005}}\ninstances: 2", "Only 1 of the 2 instances" },
    };
    expect("running", "ram: 100", "OK");
    small_run(m, MINUTE);
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        expect("new", cases[i][0], cases[i][1]);
        expect("running", cases[i][0], cases[i][1]);
        expect("cron", small_text(m, "%s\ncron: '0 3 * * *'", cases[i][0]), cases[i][1]);
        expect_call("createJob", &(struct api_create_job_args){ .description = job_of("new", cases[i][0]) },
                    cases[i][1]);
    }
    small_run(m, MINUTE);
    assert_int_equal(m->rig.launched, 1);

    m->rig.s->config.reject_unplaceable_jobs = false;
    expect("new", cases[0][0], "OK");
}

static void a_job_that_only_has_to_wait_is_accepted_at_any_moment(void **state)
{
    (void)state;
    expect("first", "ram: 300\nports: {sql: {host: 31005}}", "OK");
    for (int tick = 0; tick < 60; tick++) {
        if (tick == 20) small_fail_over(m);
        if (tick == 40) assert_string_equal(small_call_on(m, "killTasks", "first"), "OK");
        small_run(m, 500);
        m->rig.options.dry_run = true;
        expect("second", "ram: 400\nports: {sql: {host: 31006}}", "OK");
        m->rig.options.dry_run = false;
    }
}

static void a_fixed_port_belongs_to_its_job_until_that_is_forgotten(void **state)
{
    (void)state;
    const char *port = "ports: {sql: {host: 31005}}", *taken = "the host port 31005 belongs to role/prod/first";
    expect("first", port, "OK");
    small_run(m, MINUTE);
    expect("second", port, taken);

    assert_string_equal(small_call_on(m, "stopJob", "first"), "OK");
    small_run(m, MINUTE);
    small_fail_over(m);
    small_run(m, MINUTE);
    expect("second", port, taken);

    assert_string_equal(small_call_on(m, "forgetJob", "first"), "OK");
    expect("second", port, "OK");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_job_that_can_never_start_is_rejected_with_the_reason, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_job_that_only_has_to_wait_is_accepted_at_any_moment, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_fixed_port_belongs_to_its_job_until_that_is_forgotten, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
