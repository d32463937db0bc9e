/* A full disk earns a job no penalty for flapping. */
#include "core/sched/sched_impl.h"
#include "core/tasks/flapping.h"
#include "test/lib/small_cluster.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { SECOND = 1000, MINUTE = 60 * SECOND };

static struct small_cluster *m;

static int set_up(void **state)
{
    (void)state;
    m = small_cluster_new(1, (const int[]){ 4, 0 });
    small_deploy(m, (struct small_job){ .name = "web", .instances = 1, .cpus = 1 });
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    small_cluster_free(m);
    return 0;
}

static const struct task *web(void)
{
    struct api_job_key key = { STR("role"), STR("prod"), STR("web") };
    return store_job_instance(store_job(m->rig.s->store, &key), 0);
}

static void report_full_disk(struct small_cluster *cluster)
{
    rig_step(&cluster->rig, &(struct sched_event){ .type = EV_FULL_DISK, .full_disk = STR("host-a0") });
}

static void report_another_disk(struct small_cluster *cluster)
{
    rig_step(&cluster->rig, &(struct sched_event){ .type = EV_FULL_DISK, .full_disk = STR("elsewhere") });
}

static void fail_launch(struct small_cluster *cluster)
{
    if (web()->status != API_SCHEDULE_STATUS_ASSIGNED) return;
    rig_status_of(&cluster->rig, &(struct status_update){ .task_id = str_c(small_text(m, "%s", web()->id.p)),
                                                          .state = RIG_FAILED,
                                                          .source = SOURCE_SLAVE,
                                                          .reason_name = STR("REASON_CONTAINER_LAUNCH_FAILED"),
                                                          .message = STR("mkdir /x: no space left on device") });
}

/* Lets the service crash once, and returns the wait of its next task. */
static int64_t wait_after_crash(void)
{
    rig_status(&m->rig, small_text(m, "%s", web()->id.p), RIG_FAILED);
    return web()->status == API_SCHEDULE_STATUS_THROTTLED ? throttle_ms(m->rig.s, web()) : 0;
}

static void expect_quick_return(void)
{
    /* The launches go on, but not in a tight loop. */
    uint64_t launched = m->rig.launched;
    small_run(m, 10 * MINUTE);
    assert_in_range(m->rig.launched - launched, 50, 120);

    m->check = NULL;
    m->crashing_agent = -1;
    small_run(m, 10 * SECOND);
    assert_int_equal(small_available(m, "web"), 1);

    /* A new leader does not count those failures either. */
    small_fail_over(m);
    small_run(m, 2 * MINUTE);
    assert_int_equal(wait_after_crash(), 0);
    small_run(m, 10 * SECOND);
    assert_true(wait_after_crash() >= m->rig.config.initial_flapping_task_delay);
}

static void a_service_that_crashes_on_a_full_disk_returns_soon(void **state)
{
    (void)state;
    m->crashing_agent = 0;
    m->check = report_full_disk;
    expect_quick_return();
}

static void so_does_one_whose_launches_lack_space(void **state)
{
    (void)state;
    m->check = fail_launch;
    (void)wait_after_crash();
    expect_quick_return();
}

static void an_old_report_or_that_of_another_host_excuses_nothing(void **state)
{
    (void)state;
    report_full_disk(m);
    m->crashing_agent = 0;
    m->check = report_another_disk;
    small_run(m, 2 * MINUTE);
    uint64_t launched = m->rig.launched;
    small_run(m, 10 * MINUTE);
    assert_in_range(m->rig.launched - launched, 1, 10);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_service_that_crashes_on_a_full_disk_returns_soon),
        TEST(so_does_one_whose_launches_lack_space),
        TEST(an_old_report_or_that_of_another_host_excuses_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
