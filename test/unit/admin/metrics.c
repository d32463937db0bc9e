/* The statistics as Prometheus reads them. test/e2e/test_metrics.py checks the format with promtool. */
#include "admin/server/process/metrics.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <cmocka.h>

static struct buf text;

static const char *written(struct stats *s, int64_t max_job_series)
{
    buf_release(&text);
    struct metrics_writer *w = metrics_writer_new(max_job_series);
    struct stats_cursor cursor = { 0 };
    while (metrics_write(w, s, &cursor)) continue;
    size_t n;
    const struct buf *pieces = metrics_pieces(w, &n);
    for (size_t i = 0; i < n; i++) buf_add(&text, pieces[i].data, pieces[i].len);
    stats_cursor_release(&cursor);
    metrics_writer_free(w);
    return buf_cstr(&text);
}

#define HAS(want) assert_non_null(strstr(buf_cstr(&text), want))
#define LACKS(want) assert_null(strstr(buf_cstr(&text), want))

static int tear_down(void **state)
{
    (void)state;
    buf_release(&text);
    return 0;
}

static void test_units_and_families(void **state)
{
    (void)state;
    struct stats *s = stats_new();
    stat_set(stats_int(s, "loop_lag_ms"), 1500);
    stat_set(stats_int(s, "system_free_swap_mb"), 2);
    stat_set(stats_int(s, "scheduler_backup_success"), 7);
    stat_set(stats_int(s, "scheduler_backup_failed"), 1);
    stat_timer_add(stats_timer(s, "task_throttle", "ms"), 250);
    stats_tick(s, 1);
    written(s, 0);
    HAS("# TYPE aurora_loop_lag_seconds gauge\naurora_loop_lag_seconds 1.5\n");
    HAS("aurora_machine_free_swap_bytes 2097152.0\n");
    HAS("# HELP aurora_backups_total Backups.\n# TYPE aurora_backups_total counter\n"
        "aurora_backups_total{result=\"success\"} 7\naurora_backups_total{result=\"failure\"} 1\n");
    HAS("# TYPE aurora_task_throttle_seconds summary\n"
        "aurora_task_throttle_seconds_sum 0.25\naurora_task_throttle_seconds_count 1\n");
    LACKS("unlisted");
    stats_free(s);
}

static void test_histograms(void **state)
{
    (void)state;
    struct stats *s = stats_new();
    struct stat_histogram *h = stats_histogram(s, "rpc_getJobs", HISTOGRAM_SHORT);
    assert_ptr_equal(h, stats_histogram(s, "rpc_getJobs", HISTOGRAM_SHORT));
    stat_histogram_add(h, 100000); /* the upper end belongs to the bucket */
    stat_histogram_add(h, 100001);
    stat_histogram_add(h, INT64_C(10000000001));
    written(s, 0);
    HAS("_bucket{method=\"getJobs\",le=\"0.0001\"} 1\n");
    HAS("_bucket{method=\"getJobs\",le=\"0.00025\"} 2\n");
    HAS("_bucket{method=\"getJobs\",le=\"10\"} 2\n");
    HAS("_bucket{method=\"getJobs\",le=\"+Inf\"} 3\n");
    HAS("_sum{method=\"getJobs\"} 10.000200002\n");
    HAS("_count{method=\"getJobs\"} 3\n");
    stats_free(s);
}

static void test_series_of_jobs(void **state)
{
    (void)state;
    struct stats *s = stats_new();
    stat_set(stats_int_untracked(s, "tasks_FAILED_a/b/c_d"), 4);
    stat_set(stats_int_untracked(s, "tasks_FAILED_a/b/e"), 5);
    stat_set(stats_int(s, "quota_per_role_a_b_ram_mb"), 1);
    written(s, 0);
    LACKS("role=");
    HAS("aurora_job_series{shown=\"no\"} 3\n");
    written(s, 2);
    HAS("aurora_role_quota_ram_bytes{role=\"a_b\"} 1048576.0\n");
    HAS("aurora_job_tasks_ended_total{role=\"a\",environment=\"b\",job_name=\"c_d\",status=\"FAILED\"} 4\n");
    LACKS("job_name=\"e\"");
    HAS("aurora_job_series{shown=\"yes\"} 2\naurora_job_series{shown=\"no\"} 1\n");
    written(s, 3);
    HAS("job_name=\"e\"");
    HAS("aurora_job_series{shown=\"no\"} 0\n");
    stats_free(s);
}

static void test_unlisted_and_odd_names(void **state)
{
    (void)state;
    struct stats *s = stats_new();
    stats_int(s, "nobody_knows_it");
    stats_int(s, "tasks_lost_rack_"); /* nothing is left for the label */
    stats_int_untracked(s, "tasks_lost_rack_a\"b\\");
    stats_string(s, "flag_x", STR("y"));
    written(s, 0);
    HAS("# unlisted: nobody_knows_it\n");
    HAS("# unlisted: tasks_lost_rack_\n");
    HAS("aurora_rack_tasks_lost_total{rack=\"a\\\"b\\\\\"} 0\n");
    LACKS("flag_x");
    stats_free(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_units_and_families),
        cmocka_unit_test(test_histograms),
        cmocka_unit_test(test_series_of_jobs),
        cmocka_unit_test(test_unlisted_and_odd_names),
    };
    return cmocka_run_group_tests(tests, NULL, tear_down);
}
