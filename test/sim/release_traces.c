/* The order of a release's steps, case by case, and how long a person waits for them.
 *
 * A trace has one line for each new state of a release or of one of its jobs, and for each task that starts or is
 * stopped. "+ site/0 v2" starts instance 0 of version 2, and "- site/0 v1" stops it. An extra has the next free number.
 * A task is ready one second after its launch, and a batch job ends then. With TRACE set, the times are printed too. */
#include "core/jobspec/jobspec.h"
#include "core/store/feature_records.h"
#include "core/store/task.h"
#include "core/thrift/job_key.h"
#include "test/sim/lib/scenario.h"

#include <ctype.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

enum { SECOND = 1000, MINUTE = 60 * SECOND, MAX_RELEASES = 8, MAX_JOBS = 8 };

#define APPLICATION "'application':{'role':'web','environment':'prod','name':'store'}"
#define JOB(name, version, fields) "- {<<: *c, job: web/prod/" name ", command: 'v" #version "'" fields "}\n"
#define BATCH(name, version) JOB(name, version, ", service: false")
#define DATABASE(version) JOB("db", version, ", health: {command: 'true'}, data: {size: 100}")
#define ROUTED ", ports: [http], health: {path: /up}, routes: [shop.example.com]"
#define SITE(version) JOB("site", version, ROUTED)
/* For times. The model has no edge, which would end the default delay early. */
#define BRISK_SITE(version) JOB("site", version, ROUTED ", shutdown_delay: 0s")
#define WORKERS(version, n) JOB("worker", version, ", instances: " #n)
#define CASE(name) static void name(void **state __attribute__((unused)))

static struct model *m;
static struct {
    char why[256];
    struct buf trace;
    int release_states[MAX_RELEASES], job_states[MAX_RELEASES][MAX_JOBS]; /* as last traced, plus one */
    const char *labels[MODEL_PROCESSES];                                  /* "web/0 v2" */
    bool is_batch[MODEL_PROCESSES];
    const char *broken, *busy; /* the start of the labels of the tasks that crash, and that take long to stop */
    int64_t began_ms, last_stop_ms;
} w;

/* ---------------- the world ---------------- */

static void add_line(const char *subject, const char *event)
{
    size_t at = w.trace.len;
    buf_addf(&w.trace, "%s %s\n", subject, event);
    for (; at < w.trace.len; at++) w.trace.data[at] = (uint8_t)tolower(w.trace.data[at]);
    model_trace(m, "== %s %s", subject, event);
}

static const struct api_release *stored_release(int number)
{
    struct str key = arena_strf(&m->arena, "web/prod/store/%d", number);
    const struct api_feature_record *r = store_record(sched_store(m->rig.s), API_RECORD_KIND_RELEASE, key);
    return r ? r->release->info : NULL;
}

static void on_step(void *observer, const struct api_op *ops, uint32_t n)
{
    (void)observer, (void)ops;
    const struct api_release *r;
    for (int number = 1; n && (r = stored_release(number)); number++) {
        assert_true(number < MAX_RELEASES && r->n_jobs <= MAX_JOBS);
        for (uint32_t i = 0; i < r->n_jobs; i++) {
            const struct api_release_job *j = &r->jobs[i];
            if (j->state != API_RELEASE_JOB_STATE_WAITING && w.job_states[number][i] != (int)j->state + 1)
                add_line(arena_textf(&m->arena, "%s:", j->key->name.p),
                         tenum_name(&api_release_job_state_enum, j->state));
            w.job_states[number][i] = (int)j->state + 1;
        }
        if (w.release_states[number] != (int)r->state + 1)
            add_line(arena_textf(&m->arena, "release %d:", number), tenum_name(&api_release_state_enum, r->state));
        w.release_states[number] = (int)r->state + 1;
    }
}

static bool has_label(const struct model_process *p, const char *start)
{
    return start && str_has_prefix(str_c(w.labels[p - m->processes]), start);
}

static void on_launch(void *observer, struct model_process *p, const struct task *t)
{
    (void)observer;
    const char *version = strchr(t->config->api->executor_config->data.str.p, 'v');
    w.labels[p - m->processes] = arena_textf(&m->arena, "%s %.2s", task_job(t)->name.p, version);
    w.is_batch[p - m->processes] = !t->config->api->is_service;
    p->changes_ms = m->rig.now_ms + SECOND;
    if (has_label(p, w.broken)) p->behavior = FAILS_AT_ONCE;
    if (has_label(p, w.busy)) p->shutdown_ms = 20 * MINUTE;

    /* Leave the attempts of a crash loop out. */
    const struct task *ancestor = t->ancestor_id.p ? store_task(sched_store(m->rig.s), t->ancestor_id) : NULL;
    if (ancestor && ancestor->config == t->config && ancestor->status == API_SCHEDULE_STATUS_FAILED) return;
    add_line("+", arena_textf(&m->arena, "%s/%d %.2s", task_job(t)->name.p, p->instance, version));
}

static void on_kill(void *observer, const struct model_process *p, bool is_lost)
{
    (void)observer, (void)is_lost;
    if (p->killed_ms != NOT_YET) return;
    struct str version = str_c(w.labels[p - m->processes]), name = str_cut(&version, ' ');
    w.last_stop_ms = m->rig.now_ms;
    add_line("-", arena_textf(&m->arena, "%.*s/%d %s", STR_ARG(name), p->instance, version.p));
}

static void pass(int64_t ms)
{
    for (int64_t end_ms = m->rig.now_ms + ms; m->rig.now_ms < end_ms;) {
        model_run(m, m->tick_ms);
        if (*w.why) fail_msg("%s", w.why);
        EACH_PRESENT(m, p)
        {
            if (w.is_batch[p - m->processes] && model_serves(p) && p->behavior == WORKS) model_exit(m, p, RIG_FINISHED);
        }
    }
}

static int set_up(void **state)
{
    (void)state;
    struct sched_config config;
    scenario_config(&config);
    config.has_mesos_role = true;
    config.mesos_role = STR("aurora");

    memset(&w, 0, sizeof(w));
    m = model_new_brisk(1, &config, 4, 4, w.why);
    m->takes_check_requests = true;
    m->hooks = (struct model_hooks){ .step = on_step, .launch = on_launch, .kill = on_kill };
    assert_true(model_call(
        m, "setQuota", "{'ownerRole':'web','quota':{'resources':[{'numCpus':99},{'ramMb':9999},{'diskMb':9999}]}}"));
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    buf_release(&w.trace);
    model_free(m);
    return 0;
}

/* ---------------- the user ---------------- */

static void begin_trace(void)
{
    buf_reset(&w.trace);
    w.began_ms = m->rig.now_ms;
}

static void send_file(const char *jobs, struct api_release_request request)
{
    struct arena *a = &m->arena;
    request.file = arena_strf(a, "application: web/prod/store\ncommon: &c {cpus: 1, ram: 9, disk: 1}\njobs:\n%s", jobs);
    struct jobspec_report report = { .arena = a };
    const struct jobspec *specs = jobspec_read_release(&request, &report);
    if (!specs) fail_msg("%s", report.error.text.p);

    request.file = (struct str){ 0 };
    THRIFT_SET(&request, jobs, ARENA_ARRAY(a, struct api_deploy_request, request.n_jobs));
    for (uint32_t i = 0; specs && i < request.n_jobs; i++)
        request.jobs[i] = (struct api_deploy_request){ .description = specs[i].job,
                                                       .settings = specs[i].settings,
                                                       .has_metadata = true,
                                                       .metadata = specs[i].update_metadata,
                                                       .n_metadata = specs[i].n_update_metadata };
    if (!model_call_with(m, "startRelease", &(struct api_start_release_args){ &request }, jobs))
        fail_msg("%s", rig_answer(&m->rig, m->rig.reply));
}

static void start(const char *jobs)
{
    begin_trace();
    send_file(jobs, (struct api_release_request){ 0 });
}

/* Returns the seconds from the beginning of the trace to the end of the newest release. */
static int finish(void)
{
    int newest = 1;
    while (stored_release(newest + 1)) newest++;
    while (stored_release(newest)->state < API_RELEASE_STATE_SUCCEEDED) {
        if (m->rig.now_ms - w.began_ms > 15 * MINUTE) fail_msg("the release has not ended:\n%s", buf_cstr(&w.trace));
        pass(m->tick_ms);
    }
    return (int)((m->rig.now_ms - w.began_ms) / SECOND);
}

static int release(const char *jobs)
{
    start(jobs);
    return finish();
}

static void await_line(const char *line)
{
    while (!strstr(buf_cstr(&w.trace), line)) {
        if (m->rig.now_ms - w.began_ms > 5 * MINUTE) fail_msg("\"%s\" is not in:\n%s", line, buf_cstr(&w.trace));
        pass(m->tick_ms);
    }
}

static void call(const char *method, const char *more)
{
    if (!model_call(m, method, "{" APPLICATION "%s}", more)) fail_msg("%s", rig_answer(&m->rig, m->rig.reply));
}

static int revert(void)
{
    begin_trace();
    call("revertApplication", "");
    return finish();
}

/* `expected` has commas in place of the ends of lines. */
static void expect_trace(const char *expected)
{
    struct buf seen = { 0 };
    for (struct str rest = str_c(buf_cstr(&w.trace)); rest.n;) {
        struct str line = str_cut(&rest, '\n');
        buf_addf(&seen, "%s%.*s", seen.len ? ", " : "", STR_ARG(line));
    }
    const char *text = buf_take(&seen, &m->arena).p;
    if (strcmp(text, expected) != 0) fail_msg("the trace is:\n%s\n", text);
}

/* The seconds from the beginning of the trace to this line. */
static int seconds_until(const char *line)
{
    await_line(line);
    return (int)((m->rig.now_ms - w.began_ms) / SECOND);
}

static struct model_process *process_of(const char *instance)
{
    struct model_process *p = model_process(m, arena_strf(&m->arena, "web/prod/%s", instance));
    assert_non_null(p);
    return p;
}

/* ---------------- good releases ---------------- */

CASE(a_first_release)
{
    release(DATABASE(1) BATCH("migrate", 1) SITE(1) WORKERS(1, 1));
    expect_trace("release 1: deploying, db: in_progress, + db/0 v1, db: done, migrate: in_progress, + migrate/0 v1, "
                 "migrate: done, site: in_progress, + site/0 v1, worker: in_progress, + worker/0 v1, site: done, "
                 "worker: done, release 1: succeeded");
}

CASE(the_next_release)
{
    release(BATCH("migrate", 1) SITE(1) WORKERS(1, 1) BATCH("smoke", 1));
    release(BATCH("migrate", 2) SITE(2) WORKERS(2, 1) BATCH("smoke", 2));
    expect_trace("release 2: deploying, migrate: in_progress, + migrate/0 v2, migrate: done, site: in_progress, "
                 "+ site/1 v2, worker: in_progress, - worker/0 v1, + worker/0 v2, - site/0 v1, + site/0 v2, "
                 "site: done, - site/1 v2, worker: done, smoke: in_progress, + smoke/0 v2, smoke: done, "
                 "release 2: succeeded");
}

CASE(a_worker_before_the_site)
{
    release(WORKERS(1, 1) SITE(1));
    release(WORKERS(2, 1) SITE(2));
    expect_trace("release 2: deploying, worker: in_progress, - worker/0 v1, + worker/0 v2, site: in_progress, "
                 "+ site/1 v2, - site/0 v1, + site/0 v2, site: done, - site/1 v2, worker: done, "
                 "release 2: succeeded");
}

CASE(a_new_database_version)
{
    release(DATABASE(1) SITE(1));
    release(DATABASE(2) SITE(2));
    expect_trace("release 2: deploying, db: in_progress, - db/0 v1, + db/0 v2, site: in_progress, + site/1 v2, "
                 "db: done, - site/0 v1, + site/0 v2, site: done, release 2: succeeded");
}

CASE(a_pruned_job_stops_last)
{
    release(WORKERS(1, 1) SITE(1));
    begin_trace();
    send_file(SITE(2), (struct api_release_request){ .has_prune = true, .prune = true });
    finish();
    expect_trace("release 2: deploying, site: in_progress, + site/1 v2, - site/0 v1, + site/0 v2, site: done, "
                 "worker: in_progress, - worker/0 v1, worker: done, release 2: succeeded");
}

/* ---------------- failures ---------------- */

CASE(a_migration_fails)
{
    release(BATCH("migrate", 1) SITE(1));
    w.broken = "migrate v2";
    release(BATCH("migrate", 2) SITE(2));
    expect_trace("release 2: deploying, migrate: in_progress, + migrate/0 v2, migrate: failed, release 2: failed");
}

CASE(an_extra_crashes)
{
    release(SITE(1) BATCH("cleanup", 1));
    w.broken = "site v2";
    release(SITE(2) BATCH("cleanup", 2));
    expect_trace("release 2: deploying, site: in_progress, + site/1 v2, site: rolled_back, release 2: failed");
}

CASE(a_smoke_test_fails)
{
    release(DATABASE(1) SITE(1) BATCH("smoke", 1));
    w.broken = "smoke v2";
    release(DATABASE(2) SITE(2) WORKERS(2, 1) BATCH("smoke", 2));
    expect_trace("release 2: deploying, db: in_progress, - db/0 v1, + db/0 v2, site: in_progress, + site/1 v2, "
                 "db: done, worker: in_progress, + worker/0 v2, - site/0 v1, + site/0 v2, site: done, - site/1 v2, "
                 "worker: done, smoke: in_progress, + smoke/0 v2, db: kept, smoke: failed, release 2: rolling_back, "
                 "site: rolling_back, + site/1 v1, - site/0 v2, + site/0 v1, site: rolled_back, "
                 "worker: rolling_back, - worker/0 v2, worker: rolled_back, - site/1 v1, release 2: failed");
}

CASE(a_first_release_fails)
{
    w.broken = "worker v1";
    release(SITE(1) WORKERS(1, 1));
    expect_trace("release 1: deploying, site: in_progress, + site/0 v1, worker: in_progress, + worker/0 v1, "
                 "site: rolling_back, release 1: rolling_back, worker: rolling_back, worker: rolled_back, "
                 "- site/0 v1, site: rolled_back, release 1: failed");
}

CASE(an_abort)
{
    release(SITE(1) WORKERS(1, 1));
    start(SITE(2) WORKERS(2, 1));
    await_line("site: done");
    await_line("+ worker/0 v2");
    pass(2 * SECOND);
    begin_trace();
    call("abortRelease", "");
    finish();
    expect_trace("release 2: rolling_back, worker: rolling_back, - worker/0 v2, site: rolling_back, + worker/0 v1, "
                 "worker: rolled_back, - site/1 v2, + site/1 v1, - site/0 v2, + site/0 v1, site: rolled_back, "
                 "- site/1 v1, release 2: aborted");
}

CASE(the_update_of_a_broken_service_fails)
{
    release(WORKERS(1, 1) SITE(1) BATCH("cleanup", 1));
    w.broken = "worker";
    model_exit(m, model_process(m, STR("web/prod/worker/0")), RIG_FAILED);
    pass(10 * SECOND);
    release(WORKERS(2, 1) SITE(2) BATCH("cleanup", 2));
    expect_trace("release 2: deploying, worker: in_progress, + worker/0 v2, worker: kept, site: in_progress, "
                 "+ worker/0 v1, + site/1 v2, - site/0 v1, + site/0 v2, site: done, release 2: failed");
}

/* ---------------- reverts ---------------- */

CASE(a_revert)
{
    release(DATABASE(1) BATCH("migrate", 1) SITE(1));
    release(DATABASE(2) BATCH("migrate", 2) SITE(2) WORKERS(2, 1));
    revert();
    expect_trace("release 3: deploying, db: in_progress, - db/0 v2, + db/0 v1, site: in_progress, + site/1 v1, "
                 "db: done, - site/0 v2, + site/0 v1, site: done, worker: in_progress, - worker/0 v2, worker: done, "
                 "- site/1 v1, release 3: succeeded");
}

CASE(a_revert_ends_a_release)
{
    release(SITE(1));
    start(SITE(2));
    await_line("+ site/1 v2");
    pass(2 * SECOND);
    begin_trace();
    call("revertApplication", ",'number':1");
    finish();
    expect_trace("site: kept, release 2: aborted, release 3: deploying, site: done, release 3: succeeded");
}

CASE(a_database_does_not_start_with_its_earlier_version)
{
    release(DATABASE(1) SITE(1));
    release(DATABASE(2) SITE(2));
    w.broken = "db v1";
    revert();
    expect_trace("release 3: deploying, - site/1 v2, db: in_progress, - db/0 v2, + db/0 v1, db: rolling_back, "
                 "+ db/0 v2, db: failed, site: in_progress, + site/1 v1, - site/0 v2, + site/0 v1, site: done, "
                 "- site/1 v1, release 3: failed");
}

CASE(a_revert_does_not_guess_after_a_release_that_changed_nothing)
{
    struct api_release_request forced = { .has_force = true, .force = true };
    release(SITE(1));
    release(SITE(2));
    send_file(SITE(2), forced);
    finish();
    assert_false(model_call(m, "revertApplication", "{" APPLICATION "}"));
    assert_non_null(strstr(rig_answer(&m->rig, m->rig.reply), "has the configs and the images of the one before it"));
}

CASE(a_revert_waits_for_no_job_that_it_has_not_changed)
{
#define PATIENT_DATABASE JOB("db", 1, ", health: {command: 'true', failures: unlimited}, data: {size: 100}")
    release(PATIENT_DATABASE BRISK_SITE(1));
    release(PATIENT_DATABASE BRISK_SITE(2));
    model_fail_checks(m, process_of("db/0"), 10 * MINUTE);
    pass(MINUTE);
    begin_trace();
    call("revertApplication", "");
    assert_in_range(seconds_until("- site/0 v2"), 1, 5);
}

static bool lacks_secret(void *observer, struct str name)
{
    (void)observer, (void)name;
    return true;
}

CASE(a_revert_that_cannot_begin_ends_no_release)
{
    release(JOB("site", 1, ROUTED ", secrets: {KEY: key}"));
    start(SITE(2));
    await_line("+ site/1 v2");
    m->hooks.lacks_secret = lacks_secret;
    begin_trace();
    call("revertApplication", ",'number':1");
    await_line("release 2: succeeded");
    expect_trace("release 3: queued, release 3: failed, - site/0 v1, + site/0 v2, site: done, release 2: succeeded");
}

CASE(visitors_do_not_wait_for_the_watch_of_a_database_that_goes_back)
{
#define UNCHECKED_DATABASE(version) JOB("db", version, ", data: {size: 100}")
    release(UNCHECKED_DATABASE(1) BRISK_SITE(1));
    release(UNCHECKED_DATABASE(2) BRISK_SITE(2));
    begin_trace();
    call("revertApplication", "");
    assert_in_range(seconds_until("- site/0 v2"), 6, 12);
    assert_in_range(finish(), 45, 60);
}

/* ---------------- who goes first ---------------- */

CASE(a_fix_passes_a_rollback_that_awaits_a_busy_worker)
{
#define SLOW_WORKER(version) JOB("worker", version, ", stop: 30m")
    w.busy = "worker v1";
    release(BRISK_SITE(1) SLOW_WORKER(1));
    start(BRISK_SITE(2) SLOW_WORKER(2));
    await_line("site: done");
    call("abortRelease", "");
    await_line("site: rolled_back");
    start(BRISK_SITE(3) SLOW_WORKER(3));
    assert_in_range(seconds_until("site: done"), 10, 20);
    expect_trace("release 3: queued, worker: rolled_back, release 2: aborted, site: in_progress, "
                 "release 3: deploying, + site/1 v3, - site/0 v1, + site/0 v3, site: done, - site/1 v3");
}

CASE(one_crash_before_a_release_does_not_cancel_its_rollback)
{
    release(BRISK_SITE(1) BATCH("smoke", 1));
    model_exit(m, process_of("site/0"), RIG_FAILED);
    pass(10 * SECOND);
    assert_true(model_serves(process_of("site/0")));
    w.broken = "smoke v2";
    release(BRISK_SITE(2) BATCH("smoke", 2));
    await_line("site: rolled_back");
    assert_true(has_label(process_of("site/0"), "site v1"));
}

CASE(a_crash_late_in_the_watch_rolls_the_next_service_back_too)
{
    release(WORKERS(1, 1) BRISK_SITE(1));
    start(WORKERS(2, 1) BRISK_SITE(2));
    await_line("site: done");
    pass(40 * SECOND - (m->rig.now_ms - w.began_ms));
    begin_trace();
    model_exit(m, process_of("worker/0"), RIG_FAILED);
    finish();
    expect_trace("worker: rolling_back, release 2: rolling_back, site: rolling_back, + worker/0 v1, + site/1 v1, "
                 "- site/0 v2, + site/0 v1, site: rolled_back, - site/1 v1, worker: rolled_back, release 2: failed");
}

/* ---------------- times ---------------- */

CASE(a_site_with_a_check_is_watched_once_for_10_seconds)
{
    assert_in_range(release(BATCH("migrate", 1) BRISK_SITE(1)), 12, 15);
    start(BATCH("migrate", 2) BRISK_SITE(2));
    assert_in_range(seconds_until("- site/0 v1"), 12, 15);
    assert_in_range(finish(), 13, 18);
}

CASE(a_worker_without_a_check_is_watched_for_45_seconds)
{
    release(BATCH("migrate", 1) BRISK_SITE(1) WORKERS(1, 1));
    assert_in_range(release(BATCH("migrate", 2) BRISK_SITE(2) WORKERS(2, 1)), 57, 62);
}

CASE(a_watch_of_0_ends_with_the_first_pass)
{
#define UNWATCHED(version)                                                                                             \
    BATCH("migrate", version)                                                                                          \
    JOB("site", version, ROUTED ", shutdown_delay: 0s, update: {watch: 0s}")                                           \
    JOB("worker", version, ", update: {watch: 0s}")
    release(UNWATCHED(1));
    assert_in_range(release(UNWATCHED(2)), 3, 10);
}

CASE(a_migration_alone_waits_for_one_check_of_the_site)
{
    release(BATCH("migrate", 1) BRISK_SITE(1));
    assert_in_range(release(BATCH("migrate", 2) BRISK_SITE(1)), 1, 3);
}

CASE(silence_counts_only_after_the_interval_and_the_timeout)
{
#define SLOW_SITE JOB("site", 1, ", ports: [http], health: {path: /up, every: 20s, timeout: 15s}")
    m->takes_check_requests = false;
    release(BATCH("migrate", 1) SLOW_SITE);
    assert_in_range(release(BATCH("migrate", 2) SLOW_SITE), 36, 38);
}

CASE(on_the_way_back_one_watch_follows_the_last_task)
{
    release(WORKERS(1, 4));
    release(WORKERS(2, 4));
    begin_trace();
    call("revertApplication", "");
    int last_stop = seconds_until("- worker/3 v2");
    assert_in_range(last_stop, 15, 22);
    assert_in_range(finish() - last_stop, 45, 48);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(int argc, char **argv)
{
    model_trace_scheduler();
    const struct CMUnitTest tests[] = {
        TEST(a_first_release),
        TEST(the_next_release),
        TEST(a_worker_before_the_site),
        TEST(a_new_database_version),
        TEST(a_pruned_job_stops_last),
        TEST(a_migration_fails),
        TEST(an_extra_crashes),
        TEST(a_smoke_test_fails),
        TEST(a_first_release_fails),
        TEST(an_abort),
        TEST(the_update_of_a_broken_service_fails),
        TEST(a_revert),
        TEST(a_revert_ends_a_release),
        TEST(a_database_does_not_start_with_its_earlier_version),
        TEST(a_revert_does_not_guess_after_a_release_that_changed_nothing),
        TEST(a_revert_waits_for_no_job_that_it_has_not_changed),
        TEST(a_revert_that_cannot_begin_ends_no_release),
        TEST(visitors_do_not_wait_for_the_watch_of_a_database_that_goes_back),
        TEST(a_fix_passes_a_rollback_that_awaits_a_busy_worker),
        TEST(one_crash_before_a_release_does_not_cancel_its_rollback),
        TEST(a_crash_late_in_the_watch_rolls_the_next_service_back_too),
        TEST(a_site_with_a_check_is_watched_once_for_10_seconds),
        TEST(a_worker_without_a_check_is_watched_for_45_seconds),
        TEST(a_watch_of_0_ends_with_the_first_pass),
        TEST(a_migration_alone_waits_for_one_check_of_the_site),
        TEST(silence_counts_only_after_the_interval_and_the_timeout),
        TEST(on_the_way_back_one_watch_follows_the_last_task),
    };
    if (argc > 1) cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
