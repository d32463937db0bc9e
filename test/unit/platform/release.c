/* Releases of applications, case by case. test/sim/releases.c mixes them with faults, and has the jobs with data.
 *
 * A file is written as "migrate=2 web=2x3 worker=2!": each job with its version, and perhaps its instances. With "!"
 * its tasks fail, with "~" they fail after ten seconds, and with "?" a batch job never ends. */
#include "core/operation/lock.h"
#include "core/record/record.h"
#include "core/platform/apps/release/release.h"
#include "core/base/limits.h"
#include "core/platform/apps/destruction/destruction.h"
#include "core/sched/group_support.h"
#include "core/status/problems.h"
#include "core/store/feature_records.h"
#include "core/thrift/job_options.h"
#include "test/lib/small_cluster.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

enum { TICK = 500, SECOND = 1000, MINUTE = 60 * SECOND };

#define TEXT(...) small_text(m, __VA_ARGS__)
#define KEY(name) "{'role':'role','environment':'prod','name':'" name "'}"
#define SHOP(n) "migrate=" #n " web=" #n "x2 worker=" #n " nightly=" #n " smoke=" #n
#define RUNNING(n) "nightly=" #n " web=" #n " web=" #n " worker=" #n
#define EXPECT_STATE(n, wanted) assert_int_equal(release(n)->state, API_RELEASE_STATE_##wanted)
#define EXPECT_IN(text, part)                                                                                          \
    do {                                                                                                               \
        const char *whole = (text);                                                                                    \
        if (!whole || !strstr(whole, part)) fail_msg("\"%s\" is not in \"%s\"", part, whole ? whole : "");             \
    } while (0)

static struct small_cluster *m;
static struct {
    const char *application, *task, *port, *settings, *options; /* what the next files have */
    const char *cron;                                           /* the name of their cron job */
    const char *broken; /* a job whose tasks fail, whatever its version; or NULL */
    int watch_ms;
} with;

static struct task_list tasks_in(uint32_t states)
{
    return store_status_tasks(sched_store(m->rig.s), states, &m->texts);
}

static void end_tasks(struct small_cluster *cluster)
{
    struct task_list l = tasks_in(ST(RUNNING));
    for (uint32_t i = 0; i < l.n; i++) {
        const struct task *t = l.v[i];
        char mark = t->config->api->executor_config->data.str.p[0];
        int64_t age_ms = cluster->rig.now_ms - task_last_event_ms(t);
        bool fails =
            mark == '!' || str_eq(task_job(t)->name, str_c(with.broken)) || (mark == '~' && age_ms >= 10 * SECOND);
        if (age_ms < SECOND || mark == '?' || (t->config->api->is_service && !fails)) continue;
        rig_status(&cluster->rig, TEXT("%s", t->id.p), fails ? RIG_FAILED : RIG_FINISHED);
        return;
    }
}

static int set_up(void **state)
{
    (void)state;
    m = small_cluster_new(1, (const int[]){ 40, 40, 0 });
    m->check = end_tasks;
    with.application = "store";
    with.cron = "nightly";
    with.broken = NULL;
    with.watch_ms = 3 * SECOND;
    with.task = with.port = with.options = "";
    with.settings = ",'rollbackOnFailure':true";
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    small_cluster_free(m);
    return 0;
}

static const char *job_json(struct str word)
{
    struct str name = str_cut(&word, '=');
    char *end;
    long version = strtol(word.p, &end, 10), instances = *end == 'x' ? strtol(end + 1, &end, 10) : 1;
    bool is_cron = str_eq(name, str_c(with.cron));
    bool is_service = !is_cron && !str_has_prefix(name, "migrate") && !str_eq(name, STR("smoke"));
    const char *key = TEXT(KEY("%.*s"), STR_ARG(name));
    return TEXT(
        "{'description':{'key':%s,'instanceCount':%ld,%s'taskConfig':{'job':%s,'isService':%s,"
        "'resources':[{'numCpus':1},{'ramMb':1},{'diskMb':1}%s],'executorConfig':{'name':'shell','data':'%c%ld'}"
        "%s}},'settings':{'updateGroupSize':1,'minWaitInInstanceRunningMs':%d%s},'metadata':[%s]}",
        key, instances, is_cron ? "'cronSchedule':'0 0 29 2 *'," : "", key, is_service ? "true" : "false", with.port,
        *end > ' ' ? *end : '+', version, with.task, with.watch_ms, with.settings, with.options);
}

static const char *send_file(const char *method, const char *file, const char *more)
{
    const char *jobs = "";
    for (struct str rest = str_c(file); rest.n;)
        jobs = TEXT("%s%s%s", jobs, *jobs ? "," : "", job_json(str_cut(&rest, ' ')));
    return small_call(m, method,
                      TEXT("{'request':{'application':" KEY("%s") ",'jobs':[%s]%s}}", with.application, jobs, more));
}

static const char *call(const char *method, const char *more)
{
    return small_call(m, method, TEXT("{'application':" KEY("%s") "%s}", with.application, more));
}

static const struct api_release_result *result_of(const char *answer)
{
    if (strncmp(answer, "OK", 2) != 0) fail_msg("%s", answer);
    return m->rig.reply->result->release_result;
}

static const struct api_release_result *start(const char *file)
{
    return result_of(send_file("startRelease", file, ""));
}

static const struct api_release *release(int number)
{
    return result_of(call("getRelease", TEXT(",'number':%d", number)))->release;
}

static const struct api_application *application(void)
{
    assert_string_equal(call("getApplication", ""), "OK");
    return m->rig.reply->result->application;
}

/* Returns the newest release, once it has ended. */
static const struct api_release *finish(void)
{
    for (int ms = 0; release(0)->state < API_RELEASE_STATE_SUCCEEDED; ms += TICK) {
        if (ms > 15 * MINUTE) fail_msg("the release waits: %s", release(0)->waiting_for.p);
        small_run(m, TICK);
    }
    return release(0);
}

static const struct api_release *run(const char *file)
{
    start(file);
    return finish();
}

static const struct api_release *revert(void)
{
    result_of(call("revertApplication", ""));
    return finish();
}

static const struct api_release *revert_to(int number)
{
    result_of(call("revertApplication", TEXT(",'number':%d", number)));
    return finish();
}

static int compare_texts(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* The active tasks and the schedule, in the notation of a file. */
static const char *running(void)
{
    struct task_list l = tasks_in(TASKS_ACTIVE);
    const char **words = ARENA_ARRAY(&m->texts, const char *, l.n + 1), *text = "";
    for (uint32_t i = 0; i < l.n; i++)
        words[i] = TEXT("%s=%s", task_job(l.v[i])->name.p, l.v[i]->config->api->executor_config->data.str.p + 1);

    struct api_job_key key = { STR("role"), STR("prod"), STR("nightly") };
    const struct api_job_configuration *cron = store_cron_job(sched_store(m->rig.s), &key);
    if (cron) words[l.n++] = TEXT("nightly=%s", cron->task_config->executor_config->data.str.p + 1);
    qsort(words, l.n, sizeof(*words), compare_texts);
    for (uint32_t i = 0; i < l.n; i++) text = TEXT("%s%s%s", text, i ? " " : "", words[i]);
    return text;
}

static void run_until(const char *task)
{
    for (int ms = 0; !strstr(running(), task); ms += TICK) {
        assert_true(ms < 5 * MINUTE);
        small_run(m, TICK);
    }
}

static const struct job *job_named(const char *name)
{
    return store_job(sched_store(m->rig.s), &(struct api_job_key){ STR("role"), STR("prod"), str_c(name) });
}

static const char *problem(void)
{
    const struct problem *p = problem_of(m->rig.s, PROBLEM_RELEASE_FAILED, STR("role/prod/store"));
    return p ? p->reason.p : NULL;
}

static void deploy_alone(const char *job)
{
    assert_string_equal(small_call(m, "applyJob", TEXT("{'request':%s}", job_json(str_c(job)))), "OK");
}

#define CASE(name) static void name(void **state __attribute__((unused)))

/* ---------------- good releases ---------------- */

CASE(jobs_are_deployed_in_order_and_only_for_a_change)
{
    run(SHOP(1));
    const struct api_release *r = run(SHOP(2));
    const struct api_release_job *migrate = r->jobs, *web = r->jobs + 1, *worker = r->jobs + 2, *smoke = r->jobs + 4;
    assert_in_range(web->started_ms - migrate->finished_ms, 0, 5);

    /* Without a health check, each of the two instances gets the whole watch. */
    assert_true(web->finished_ms >= web->started_ms + 2 * 3 * SECOND);
    assert_in_range(worker->started_ms - web->finished_ms, 0, 5);
    for (const struct api_release_job *j = r->jobs; j < smoke; j++) assert_true(j->finished_ms <= smoke->started_ms);
    assert_int_equal(r->jobs[1].version, 2);
    assert_string_equal(running(), RUNNING(2));

    assert_int_equal(start(SHOP(2))->origin, API_RELEASE_ORIGIN_UNCHANGED);
    small_run(m, 10 * SECOND);
    assert_int_equal(job_named("migrate")->n_tasks, 2);
    assert_string_equal(application()->summary.p, "Release 2 is running.");

    r = run("migrate=3 web=2x2 worker=2 nightly=2 smoke=2");
    assert_int_equal(r->jobs[1].action, API_RELEASE_ACTION_NONE);
    r = result_of(call("getRelease", ",'withChanges':true"))->release;
    assert_int_equal(r->jobs[0].n_changes, 1);
    assert_int_equal(r->jobs[1].n_changes, 0);
}

CASE(the_whole_file_is_checked_first)
{
    const char *rejection = TEXT("%s", send_file("planRelease", "migrate=1 web=1x0 worker=1x99999", ""));
    EXPECT_IN(rejection, "role/prod/web: ");
    EXPECT_IN(rejection, "role/prod/worker: ");
    assert_string_equal(send_file("startRelease", "migrate=1 web=1x0 worker=1x99999", ""), rejection);
    EXPECT_IN(send_file("startRelease", "web=1 web=2", ""), "twice");

    with.task = ",'maxTaskFailures':3";
    EXPECT_IN(send_file("startRelease", "migrate=1 web=1", ""), "at most once");
    result_of(send_file("planRelease", "web=1 smoke=1", ""));

    /* Each job fits the quota alone, and a batch job frees its share. */
    with.task = ",'tier':'preferred'";
    small_call(m, "setQuota", "{'ownerRole':'role','quota':{'resources':[{'numCpus':3},{'ramMb':99},{'diskMb':99}]}}");
    EXPECT_IN(send_file("startRelease", "web=1x2 worker=1x2", ""), "role/prod/worker: ");
    result_of(send_file("planRelease", "migrate=1x2 web=1x2", ""));

    sched_set_group_features(m->rig.s, GROUP_FEATURES_NONE);
    EXPECT_IN(send_file("startRelease", "web=1", ""), "may run Java Aurora");
    EXPECT_IN(call("getApplication", ""), "does not exist");
    assert_string_equal(running(), "");
}

CASE(the_plan_names_the_missing_secret_of_a_route)
{
    with.port = ",{'namedPort':'http'}";
    with.task = ",'metadata':[{'key':'aurora.routes','value':'[{\\'host\\':\\'a.test\\',\\'path\\':\\'/\\',"
                "\\'port\\':\\'http\\',\\'certificate\\':\\'NONE\\',\\'passwordSecret\\':\\'site\\'}]'}]";
    result_of(send_file("planRelease", "web=1", ""));
    const struct api_plan *plan = m->rig.reply->plan;
    assert_int_equal(plan->n_steps, 2);
    assert_int_equal(plan->steps[1].kind, API_PLAN_STEP_KIND_WAIT);
    EXPECT_IN(plan->steps[1].text.p, "needs the secret site; run 'aurora secret set role/prod/site'");
    EXPECT_IN(run("web=1")->failure->reason.p, "needs the secret site");
}

CASE(pruning_is_planned_comes_last_and_can_be_reverted)
{
    run("web=1 worker=1 nightly=1");
    EXPECT_IN(send_file("startRelease", "web=1", ""), "role/prod/worker is not in the file");
    const struct api_release *plan = result_of(send_file("planRelease", "web=1", ",'prune':true"))->release;
    assert_int_equal(plan->n_jobs, 3);
    assert_int_equal(plan->jobs[1].action, API_RELEASE_ACTION_STOP);

    send_file("startRelease", "web=2!", ",'prune':true");
    finish();
    assert_int_equal(job_named("worker")->n_terminal, 0);
    send_file("startRelease", "web=3 added=3", ",'prune':true");
    finish();
    assert_string_equal(running(), "added=3 web=3");
    revert();
    assert_string_equal(running(), "nightly=1 web=1 worker=1");
}

CASE(only_a_job_of_another_application_needs_adopt)
{
    deploy_alone("web=1");
    run("web=1 worker=1");
    run("web=2 worker=2");
    with.application = "store2";
    EXPECT_IN(send_file("startRelease", "worker=3", ""), "--adopt");
    send_file("startRelease", "worker=3", ",'adopt':true,'prune':true");
    finish();

    with.application = "store";
    EXPECT_IN(revert()->summary.p, "another application has adopted it");
    assert_string_equal(running(), "web=1 worker=3");

    small_call_on(m, "stopJob", "web");
    small_run(m, 5 * SECOND);
    assert_string_equal(small_call_on(m, "forgetJob", "web"), "OK");
    EXPECT_IN(call("getApplication", ""), "does not exist");
    assert_int_equal(store_record_count(sched_store(m->rig.s), API_RECORD_KIND_RELEASE_REQUEST), 1);
}

CASE(canaries_hold_the_release_for_as_long_as_it_takes)
{
    run("web=1x2 worker=1");
    with.options = "{'key':'aurora.canary','value':'1'}";
    start("web=2x2 worker=2");
    small_run(m, 20 * SECOND);
    rig_fail_over(&m->rig, (int64_t)365 * 24 * 60 * MINUTE);
    rig_lead(&m->rig);
    small_run(m, 20 * SECOND);
    assert_non_null(release(2)->awaits_promotion);
    assert_string_equal(running(), "web=1 web=2 worker=1");

    small_call(m, "promoteJobUpdate",
               TEXT("{'key':{'job':" KEY("web") ",'id':'%s'}}", release(2)->jobs[0].update_id.p));
    finish();
    assert_string_equal(running(), "web=2 web=2 worker=2");
}

CASE(a_migration_waits_for_its_drained_database)
{
    with.task = ",'constraints':[{'name':'host','constraint':{'value':{'values':['host-a1']}}}]";
    run("db=1");
    small_drain(m, "'host-a1'", true);
    small_run(m, 10 * SECOND);
    start("db=1 migrate=2");
    small_run(m, MINUTE);
    EXPECT_IN(release(2)->waiting_for.p, "db: It is not available yet.");
    assert_null(job_named("migrate"));
    small_activate(m, "'host-a1'");
    assert_int_equal(finish()->state, API_RELEASE_STATE_SUCCEEDED);
}

CASE(a_full_cluster_is_released_and_rolled_back)
{
    run("other=1x77 web=1x2 worker=1");
    run("other=1x77 web=2x2 worker=2!");
    EXPECT_IN(running(), "web=1 web=1 worker=1");
    run("other=1x77 web=3x2 worker=3");
    start("migrate=4 web=4x2");
    small_run(m, MINUTE);
    EXPECT_IN(release(4)->waiting_for.p, "migrate: 0 of 1");
    call("revertApplication", ",'number':1");
    finish();
    EXPECT_IN(running(), "web=1 web=1 worker=1");
    assert_null(strstr(running(), "migrate"));
}

CASE(each_task_is_traced_to_its_release)
{
    run("web=1 worker=1");
    run("web=2 worker=2!");
    run("web=3 worker=3");
    revert();
    small_call_on(m, "getTaskReleases", "web");
    const struct api_task_releases_result *r = m->rig.reply->result->task_releases_result;
    const int32_t newest_first[] = { 4, 3, 1, 2, 1 };
    assert_int_equal(r->n_releases, 5);
    assert_memory_equal(r->releases, newest_first, sizeof(newest_first));
}

/* ---------------- failures ---------------- */

CASE(any_failure_rolls_all_jobs_back)
{
    run(SHOP(1));
    EXPECT_IN(run("migrate=2! web=2x2")->summary.p, "failed at job migrate");
    assert_int_equal(job_named("web")->n_terminal, 0);

    assert_non_null(run("migrate=3 web=3x3 added=3 worker=3! nightly=3 smoke=3")->failure->task_exit);
    EXPECT_IN(problem(),
              "failed at job worker. Its update has failed. Latest failure: instance 0 exited. The task failed. "
              "Rolled back: web, added, worker.");
    assert_string_equal(running(), RUNNING(1));

    run("migrate=4 web=4 worker=4 nightly=4 smoke=4!");
    assert_string_equal(running(), RUNNING(1));
    assert_int_equal(job_named("migrate")->n_tasks, 4);
    assert_int_equal(job_named("smoke")->n_tasks, 2);

    small_fail_over(m);
    small_run(m, 10 * SECOND);
    EXPECT_IN(problem(), "Release 4");
    assert_int_equal(application()->jobs[1].release, 1);
    assert_int_equal(start(SHOP(1))->origin, API_RELEASE_ORIGIN_UNCHANGED);
    assert_null(problem());
}

CASE(a_service_that_fails_after_its_update_fails_the_release)
{
    run("web=1 worker=1x3");
    EXPECT_IN(run("web=2~ worker=2x3")->summary.p, "at job web. It does not work. Instance 0 keeps crashing.");
    assert_string_equal(running(), "web=1 worker=1 worker=1 worker=1");
}

CASE(a_failed_first_release_leaves_nothing_and_blocks_nothing)
{
    run("web=1 nightly=1 worker=1!");
    assert_string_equal(running(), "");
    EXPECT_IN(call("revertApplication", ""), "no earlier release");
    run(SHOP(2));
    assert_string_equal(running(), RUNNING(2));
    assert_null(problem());
}

CASE(the_deadline_and_the_rollback_setting_of_a_job_apply)
{
    run("web=1 worker=1");
    with.options = "{'key':'" OPTION_PROGRESS_DEADLINE "','value':'10000'}";
    EXPECT_IN(run("web=2 large=2x80")->summary.p, "no progress within its deadline");
    assert_string_equal(running(), "web=1 worker=1");

    with.settings = "";
    EXPECT_IN(run("web=3 worker=3!")->summary.p, "update.rollback is false");
    assert_string_equal(running(), "web=1 worker=3");
    small_run(m, MINUTE);
    EXPECT_IN(send_file("planRelease", "web=1 worker=3!", ""), "worker is failing");
    revert_to(1);
    assert_string_equal(running(), "web=1 worker=1");
}

CASE(a_lost_migration_is_not_repeated_nor_followed)
{
    run(SHOP(1));
    start("migrate=2? web=2x2");
    start(SHOP(3));
    small_run(m, 10 * SECOND);
    rig_status(&m->rig, TEXT("%s", store_job_instance(job_named("migrate"), 0)->id.p), RIG_LOST);
    finish();
    EXPECT_IN(release(2)->summary.p, "the outcome is unknown");
    EXPECT_STATE(3, FAILED);
    assert_int_equal(job_named("migrate")->n_tasks, 2);

    run(SHOP(3));
    assert_string_equal(running(), RUNNING(3));
}

CASE(a_killed_migration_is_no_success)
{
    start("migrate=1? web=1");
    small_run(m, 10 * SECOND);
    small_call_on(m, "killTasks", "migrate");
    rig_status(&m->rig, TEXT("%s", store_job_instance(job_named("migrate"), 0)->id.p), RIG_FINISHED);
    EXPECT_IN(finish()->summary.p, "stopped before it had completed");
    assert_null(job_named("web"));
}

CASE(a_deployment_of_another_command_stays)
{
    run("web=1 api=1 worker=1");
    start("web=2 api=2 worker=2");
    run_until("api=2");
    deploy_alone("web=7");
    deploy_alone("worker=7");
    EXPECT_IN(finish()->summary.p, "Job web stays as it is");
    assert_string_equal(running(), "api=1 web=7 worker=7");
    EXPECT_IN(application()->jobs[0].note.p, "changed outside a release");
}

/* ---------------- several commands ---------------- */

CASE(only_the_newest_release_waits)
{
    start(SHOP(1));
    start(SHOP(2));
    small_run(m, 2 * SECOND);
    start(SHOP(3));
    assert_int_equal(result_of(send_file("startRelease", SHOP(3), ",'message':'again'"))->release->number, 3);
    EXPECT_STATE(2, REPLACED);
    EXPECT_IN(release(3)->waiting_for.p, "Release 1");
    finish();
    EXPECT_STATE(1, SUCCEEDED);
    assert_int_equal(job_named("migrate")->n_tasks, 2);

    /* The file of the present release is a change while another one is under way. */
    start(SHOP(4));
    assert_int_equal(run(SHOP(3))->number, 5);
    assert_string_equal(running(), RUNNING(3));
}

CASE(the_file_of_the_last_pipeline_runs_in_the_end)
{
    start(SHOP(1));
    assert_int_equal(start(SHOP(1))->release->number, 1);
    start(SHOP(2));
    assert_int_equal(run(SHOP(1))->number, 3);
    EXPECT_STATE(2, REPLACED);
    assert_string_equal(running(), RUNNING(1));
}

CASE(a_revert_never_guesses_its_target_and_cannot_be_aborted)
{
    run("migrate=1 web=1");
    run("migrate=2 web=2");
    start("migrate=3? web=3");
    run_until("migrate=3");
    EXPECT_IN(call("revertApplication", ""), "because a release is in progress. Run 'aurora app revert --to NUMBER "
                                             "role/prod/store' with one of: 2 (the present one), 1.");
    assert_string_equal(running(), "migrate=3 web=2");

    call("abortRelease", "");
    finish();
    EXPECT_IN(call("revertApplication", ""), "the newest release has not succeeded");

    result_of(call("revertApplication", ",'number':1"));
    EXPECT_IN(call("abortRelease", ""), "Release 4 is a revert, which cannot be aborted.");
    finish();
    EXPECT_IN(call("revertApplication", ""), "the newest release is a revert");
    assert_string_equal(running(), "web=1");
}

CASE(an_abort_rolls_back_and_is_no_problem)
{
    run(SHOP(1));
    start(SHOP(2));
    start(SHOP(3));
    run_until("worker=2");
    call("abortRelease", "");
    small_run(m, MINUTE);
    EXPECT_STATE(2, ABORTED);
    EXPECT_STATE(3, ABORTED);
    assert_string_equal(running(), RUNNING(1));
    assert_null(problem());
    EXPECT_IN(call("abortRelease", ""), "nothing to abort");
}

CASE(a_migration_waits_for_one_that_is_being_stopped)
{
    run("web=1");
    const char *const methods[] = { "abortRelease", "revertApplication" };
    for (int i = 0; i < 2; i++) {
        start("migrate=2? web=1");
        small_run(m, 10 * SECOND);
        call(methods[i], i ? ",'number':1" : "");
        start(TEXT("migrate-new=%d web=1", i));
        rig_run(&m->rig, 20 * SECOND); /* the agents are silent */
        assert_string_equal(running(), "migrate=2 web=1");
        assert_int_equal(finish()->state, API_RELEASE_STATE_SUCCEEDED);
    }
}

CASE(a_revert_is_concurrent_and_its_repetition_follows_it)
{
    run(SHOP(1));
    run(SHOP(2));
    const struct api_release *r = run(SHOP(3));
    int64_t slowest_ms = r->jobs[1].finished_ms - r->jobs[1].started_ms;
    call("revertApplication", "");
    r = revert_to(2);
    assert_int_equal(r->number, 4);
    print_message("the revert: %d ms; its slowest service alone: %d ms\n", (int)(r->finished_ms - r->created_ms),
                  (int)slowest_ms);
    assert_in_range(r->finished_ms - r->created_ms, 1, slowest_ms + TICK);
    assert_string_equal(running(), RUNNING(2));
    assert_int_equal(start(SHOP(2))->origin, API_RELEASE_ORIGIN_UNCHANGED);

    revert_to(1);
    assert_string_equal(running(), RUNNING(1));
    call("revertApplication", ",'number':3");
    finish();
    assert_string_equal(running(), RUNNING(3));
    assert_int_equal(job_named("migrate")->n_tasks, 3);
}

CASE(a_revert_goes_ahead_of_other_releases)
{
    run(SHOP(1));
    start("migrate=2 web=2x2 worker=2x3");
    start(SHOP(3));
    run_until("worker=2");
    assert_int_equal(revert_to(1)->reverts_to, 1);
    EXPECT_STATE(2, ABORTED);
    EXPECT_STATE(3, REPLACED);
    assert_string_equal(running(), RUNNING(1));
    EXPECT_IN(call("revertApplication", ",'number':2"), "has not succeeded");
}

CASE(a_scaling_outlasts_a_revert_and_keep_instances)
{
    run("web=1 worker=1");
    run("web=2x2 worker=2");
    small_call(m, "scaleJob", "{'job':" KEY("worker") ",'instances':2}");
    revert();
    assert_string_equal(running(), "web=1 worker=1 worker=1");
    send_file("startRelease", "web=4x3 worker=4", ",'keepInstances':true");
    finish();
    assert_string_equal(running(), "web=4 worker=4 worker=4");
}

/* ---------------- the way back ---------------- */

static void scale(const char *job, int instances)
{
    assert_string_equal(small_call(m, "scaleJob", TEXT("{'job':" KEY("%s") ",'instances':%d}", job, instances)), "OK");
    small_run(m, 10 * SECOND);
}

static int count_running(const char *job)
{
    return job_named(job) ? (int)job_named(job)->n_in[API_SCHEDULE_STATUS_RUNNING] : 0;
}

static void crash(const char *name)
{
    const struct task *t = store_job_instance(job_named(name), 0);
    rig_status(&m->rig, TEXT("%s", t->id.p), RIG_FAILED);
}

CASE(a_revert_judges_an_unchanged_service_by_what_it_does_meanwhile)
{
    run("db=1 web=1");
    run("db=1 web=2");
    for (int i = 0; i < 2; i++) {
        small_run(m, 10 * MINUTE);
        crash("db");
    }
    small_run(m, 2 * MINUTE);
    assert_int_equal(revert()->state, API_RELEASE_STATE_SUCCEEDED);

    result_of(call("revertApplication", ",'number':2"));
    small_run(m, 2 * SECOND);
    with.broken = "db";
    EXPECT_IN(finish()->summary.p, "at job db. It does not work. Instance 0 keeps crashing.");
}

/* ---------------- the verdict ---------------- */

CASE(a_revert_watches_the_earlier_version_for_its_whole_watch)
{
    with.watch_ms = 20 * SECOND;
    run("web=1");
    run("web=2");
    result_of(call("revertApplication", ""));
    run_until("web=1");
    small_run(m, 12 * SECOND);
    with.broken = "web";
    assert_int_equal(finish()->state, API_RELEASE_STATE_FAILED);
}

CASE(a_service_that_fails_is_rolled_back_at_once_and_spares_a_running_batch_job)
{
    run("web=1 smoke=1");
    start("web=2~ smoke=2?");
    EXPECT_IN(finish()->summary.p, "keeps crashing. The task failed. Job smoke was left running. Rolled back: web.");
    assert_string_equal(running(), "smoke=2 web=1");
}

CASE(a_service_that_was_down_is_neither_rolled_back_nor_a_reason_for_that)
{
    run("web=1 worker=1");
    with.broken = "web";
    small_run(m, MINUTE);
    start("web=2 worker=2!");
    with.broken = NULL;
    EXPECT_IN(finish()->summary.p, "Job web stays on this release, because it was down before.");
    assert_string_equal(running(), "web=2 worker=1");

    with.broken = "worker";
    small_run(m, MINUTE);
    EXPECT_IN(run("web=3 worker=3")->summary.p, "at job worker. It was down before the release, and still is.");
    EXPECT_IN(running(), "web=3");
}

CASE(an_abort_has_failed_if_a_service_does_not_work_afterwards)
{
    run("web=1 smoke=1");
    start("web=1 smoke=2?");
    run_until("smoke=2");
    with.broken = "web";
    call("abortRelease", "");
    assert_int_equal(finish()->jobs[0].state, API_RELEASE_JOB_STATE_FAILED);
    EXPECT_IN(problem(), "Job web does not work.");
}

/* ---------------- services that a release does not change ---------------- */

CASE(a_release_that_breaks_an_unchanged_service_is_rolled_back)
{
    run("migrate=1 web=1 api=1");
    start("migrate=2 web=2 api=1");
    run_until("web=2");
    with.broken = "api";
    EXPECT_IN(finish()->summary.p, "at job api. It does not work. Instance 0 keeps crashing. The task failed. Job api "
                                   "does not work. Rolled back: web.");

    /* The migration is the only change, and its effect takes a moment. */
    with.broken = NULL;
    small_run(m, 10 * MINUTE);
    start("migrate=3 web=1 api=1");
    while (!release(3)->jobs[0].finished_ms) small_run(m, TICK);
    small_run(m, 2 * SECOND);
    with.broken = "api";
    assert_int_equal(finish()->state, API_RELEASE_STATE_FAILED);
}

CASE(a_migration_that_breaks_a_service_before_it_fails_the_release)
{
    run("web=1 migrate=1");
    start("web=2 migrate=2");
    while (!release(2)->jobs[1].finished_ms) small_run(m, TICK);
    small_run(m, 2 * SECOND);
    assert_int_equal(release(2)->state, API_RELEASE_STATE_DEPLOYING);
    with.broken = "web";
    assert_int_equal(finish()->state, API_RELEASE_STATE_FAILED);
}

CASE(no_revert_returns_to_a_release_that_a_failed_revert_has_left)
{
    run("web=1 api=1");
    run("web=2 api=1");
    with.broken = "api";
    small_run(m, MINUTE);
    assert_int_equal(revert()->state, API_RELEASE_STATE_FAILED);
    with.broken = NULL;
    small_run(m, 10 * MINUTE);

    assert_int_equal(run("web=4 api=1")->replaces, 3);
    assert_int_equal(revert()->reverts_to, 3);
    assert_string_equal(running(), "api=1 web=1");
}

CASE(a_revert_beside_a_service_that_is_down_stops_what_the_bad_release_has_added)
{
    run("web=1 api=1");
    run("web=2 api=1 purger=2");
    with.broken = "api";
    small_run(m, MINUTE);
    assert_int_equal(revert()->state, API_RELEASE_STATE_FAILED);
    assert_int_equal(application()->release, 3);
    assert_string_equal(running(), "api=1 web=1");
}

CASE(an_added_service_stops_even_if_one_after_it_cannot_go_back)
{
    run("site=1");
    with.port = ",{'namedPort':'main'}";
    with.settings = ",'rollbackOnFailure':false";
    EXPECT_IN(run("cache=2 site=2! later=2")->summary.p, "site stays as it is");
    assert_null(strstr(running(), "cache"));
    revert_to(1);
    assert_string_equal(running(), "site=1");
}

CASE(a_service_that_fails_while_a_later_one_is_checked_fails_the_release)
{
    run("web=1 api=1 smoke=1");
    start("web=2 api=1 smoke=2");
    while (!release(2)->jobs[2].finished_ms) small_run(m, TICK);
    crash("api");
    small_run(m, 12 * SECOND);
    EXPECT_IN(release(2)->waiting_for.p, "api: ");
    with.broken = "web";
    EXPECT_IN(finish()->summary.p, "at job web. It does not work. Instance 0 keeps crashing.");
}

CASE(a_service_that_needs_a_pruned_job_fails_the_release)
{
    run("cache=1 web=1");
    send_file("startRelease", "web=2", ",'prune':true");
    while (!release(2)->jobs[1].finished_ms) small_run(m, TICK);
    with.broken = "web";
    while (release(2)->state == API_RELEASE_STATE_DEPLOYING) small_run(m, TICK);
    with.broken = NULL;
    assert_int_equal(finish()->state, API_RELEASE_STATE_FAILED);
    assert_string_equal(running(), "cache=1 web=1");
}

CASE(every_revert_keeps_the_size_that_a_user_has_chosen)
{
    for (int version = 1; version <= 3; version++) run(TEXT("web=%d smoke=1", version));
    scale("web", 3);
    run("web=4x3 smoke=1!");
    result_of(call("revertApplication", ",'number':3"));
    finish();
    for (int version = 2; version >= 1; version--) {
        assert_int_equal(count_running("web"), 3);
        revert_to(version);
    }
    assert_string_equal(running(), "web=1 web=1 web=1");
}

CASE(a_chosen_size_stays_chosen_when_the_file_takes_it_over)
{
    run("web=1x2");
    scale("web", 4);
    run("web=2x4");
    revert();
    assert_string_equal(running(), "web=1 web=1 web=1 web=1");
}

CASE(a_size_that_is_chosen_after_a_bad_one_outlasts_the_revert)
{
    run("web=1x4");
    run("web=2");
    scale("web", 2);
    revert();
    assert_string_equal(running(), "web=1 web=1");
}

CASE(a_service_that_was_down_before_fails_a_release_and_blocks_no_fix)
{
    run("web=1 api=1 old=1");
    with.broken = "api";
    for (int version = 2; version <= 4; version++) {
        /* The release may find the service between two crashes. */
        small_run(m, MINUTE);
        while (version == 3 && !job_named("api")->n_in[API_SCHEDULE_STATUS_RUNNING]) small_run(m, TICK);
        send_file("startRelease", TEXT("web=%d api=1", version), ",'prune':true");
        small_run(m, SECOND);
        small_fail_over(m);

        const struct api_release *r = finish();
        assert_int_equal(r->state, API_RELEASE_STATE_FAILED);
        assert_true(r->finished_ms - r->created_ms < 30 * SECOND);
        EXPECT_IN(problem(), "at job api. It was down before the release, and still is.");
        assert_string_equal(running(), TEXT("api=1 web=%d", version));
    }
    assert_int_equal(application()->release, 4);

    revert_to(3);
    assert_string_equal(running(), "api=1 web=3");

    /* The service does not sit out its penalty when a release has cured it. */
    while (!job_named("api")->n_in[API_SCHEDULE_STATUS_THROTTLED]) small_run(m, TICK);
    with.broken = NULL;
    assert_int_equal(run("web=5 api=1")->state, API_RELEASE_STATE_SUCCEEDED);
    assert_null(problem());
}

CASE(an_unchanged_file_names_each_service_that_is_down)
{
    run("web=1 api=1");
    with.broken = "api";
    small_run(m, MINUTE);
    while (!job_named("api")->n_in[API_SCHEDULE_STATUS_RUNNING]) small_run(m, TICK);
    assert_int_equal(start("web=1 api=1")->n_down_jobs, 1);
}

CASE(the_first_line_of_a_failure_has_its_cause)
{
    start("migrate=1? web=1");
    run_until("migrate=1");
    small_run(m, 2 * SECOND);
    rig_status_of(&m->rig, &(struct status_update){ .task_id = store_job_instance(job_named("migrate"), 0)->id,
                                                    .state = RIG_FAILED,
                                                    .message = STR("Memory limit exceeded"),
                                                    .reason = -1,
                                                    .timestamp_ms = -1 });
    finish();
    EXPECT_IN(problem(), "failed at job migrate. It ran out of memory");
}

CASE(a_job_that_will_stop_gives_its_room_early_and_only_if_that_helps)
{
    run("other=1x76 web=1x3");
    run("other=1x76 web=2 worker=2x2 smoke=2!");
    assert_int_equal(count_running("web"), 3);
    assert_int_equal(count_running("worker"), 0);

    send_file("startRelease", "other=1x76 renamed=3x4", ",'prune':true");
    assert_int_equal(finish()->state, API_RELEASE_STATE_SUCCEEDED);
    assert_int_equal(revert()->state, API_RELEASE_STATE_SUCCEEDED);
    assert_int_equal(count_running("web"), 3);

    with.task = ",'constraints':[{'name':'host','constraint':{'value':{'values':['nowhere']}}}]";
    send_file("startRelease", "renamed=4", ",'prune':true");
    small_run(m, MINUTE);
    assert_int_equal(count_running("web"), 3);
}

CASE(the_way_back_gets_the_quota_of_the_jobs_that_it_stops)
{
    with.task = ",'tier':'preferred'";
    small_call(m, "setQuota", "{'ownerRole':'role','quota':{'resources':[{'numCpus':3},{'ramMb':99},{'diskMb':99}]}}");
    run("web=1x3");
    run("web=2 worker=2x2");
    assert_int_equal(revert()->state, API_RELEASE_STATE_SUCCEEDED);
    EXPECT_IN(run("web=3 worker=3 smoke=3!")->summary.p, "Rolled back: web, worker.");
    assert_string_equal(running(), "web=1 web=1 web=1");
}

CASE(no_command_chooses_a_version_of_a_failed_release)
{
    run("web=1");
    run("web=2");
    run("web=3 added=3 smoke=3!");
    small_fail_over(m);
    EXPECT_IN(small_call_on(m, "startJob", "added"), "no good version");
    EXPECT_IN(small_call_on(m, "startJob", "smoke"), "a release that has failed");
    small_call_on(m, "revertJob", "web");
    small_run(m, MINUTE);
    assert_string_equal(running(), "web=1");
}

CASE(a_job_at_zero_stays_there_and_follows_the_releases)
{
    run("web=1 worker=1x2");
    scale("worker", 0);
    send_file("startRelease", "web=2 worker=2x2", ",'keepInstances':true");
    finish();
    assert_int_equal(result_of(send_file("startRelease", "web=2 worker=2x2", ",'keepInstances':true"))->origin,
                     API_RELEASE_ORIGIN_UNCHANGED);
    send_file("startRelease", "web=3 worker=3x2 smoke=3!", ",'keepInstances':true");
    finish();
    small_fail_over(m);
    assert_string_equal(running(), "web=2");
    EXPECT_IN(application()->jobs[1].note.p, "scaled to 0");
    scale("worker", 1);
    assert_string_equal(running(), "web=2 worker=2");

    scale("worker", 0);
    run("web=4 worker=4 smoke=4!");
    revert_to(1);
    assert_string_equal(running(), "web=1");
    scale("worker", 1);
    assert_string_equal(running(), "web=1 worker=1");
}

CASE(a_revert_starts_what_ran_beside_its_target)
{
    run("web=1 worker=1 nightly=1");
    run("web=2 jobs=2");
    send_file("startRelease", "web=2 jobs=2", ",'prune':true");
    finish();
    revert();
    assert_string_equal(running(), "jobs=2 nightly=1 web=2 worker=1");
    revert_to(1);
    assert_string_equal(running(), "nightly=1 web=1 worker=1");
}

CASE(a_rollback_tells_of_a_cron_run_that_continues)
{
    run("nightly=1");
    start("nightly=2? smoke=2?");
    run_until("smoke=2");
    small_call_on(m, "startCronJob", "nightly");
    small_run(m, 5 * SECOND);
    assert_null(application()->jobs[0].note.p);
    call("abortRelease", "");
    EXPECT_IN(finish()->summary.p, "a run that began before continues");
    EXPECT_IN(application()->jobs[0].note.p, "A run of another version");
}

CASE(a_service_becomes_a_cron_job_and_returns)
{
    run("web=1 report=1");
    with.cron = "report";
    run("web=2 report=2 smoke=2!");
    assert_string_equal(running(), "report=1 web=1");
    run("web=3 report=3");
    assert_string_equal(running(), "web=3");
    assert_non_null(job_named("report")->cron);
    assert_int_equal(revert()->state, API_RELEASE_STATE_SUCCEEDED);
    assert_string_equal(running(), "report=1 web=1");
}

/* ---------------- waiting ---------------- */

CASE(a_migration_without_room_ends_at_its_time_limit)
{
    run("web=1x80");
    with.task = ",'metadata':[{'key':'" OPTION_TIME_LIMIT "','value':'30000'}]";
    const struct api_release *r = run("migrate=2");
    EXPECT_IN(r->summary.p,
              "deadline. It lacks room, quota or a secret. Job migrate was stopped before it had started.");
    assert_in_range(r->finished_ms - r->created_ms, 30 * SECOND, 35 * SECOND);
}

CASE(a_release_that_only_waits_blocks_neither_a_backup_nor_a_corrected_file)
{
    struct api_job_key web = { STR("role"), STR("prod"), STR("web") };
    struct lock_claim dump = { .rank = LOCK_PLANNED, .scope = LOCK_DUMP, .key = &web };
    run("web=1 other=1x79");
    start("web=2 migrate=2 other=1x79");
    assert_non_null(lock_forecast(m->rig.s, dump).p);
    small_run(m, MINUTE);
    assert_null(lock_forecast(m->rig.s, dump).p);
    assert_int_equal(run("other=1x78 migrate=3 web=3")->state, API_RELEASE_STATE_SUCCEEDED);
    assert_int_equal(release(2)->replaced_by, 3);
    assert_null(problem());
}

CASE(a_release_fails_after_ten_minutes_without_room)
{
    run("web=1x80");
    const struct api_release *r = run("web=1x80 added=2");
    EXPECT_IN(r->summary.p, "at job added. It has made no progress within its deadline. It lacks room");
    assert_in_range(r->finished_ms - r->created_ms, 10 * MINUTE, 11 * MINUTE);
}

CASE(a_wait_of_15_minutes_is_a_problem_that_names_its_remedy)
{
    start("migrate=1?");
    small_run(m, 14 * MINUTE);
    assert_int_equal(problems_count(m->rig.s, PROBLEM_LOCK_WAIT), 0);
    small_run(m, 2 * MINUTE);
    EXPECT_IN(problem_of(m->rig.s, PROBLEM_LOCK_WAIT, STR("role/prod/store"))->reason.p,
              "release 1 of role/prod/store ('aurora app abort role/prod/store' ends it) has been waiting. migrate: ");
    call("abortRelease", "");
    finish();
    assert_int_equal(problems_count(m->rig.s, PROBLEM_LOCK_WAIT), 0);
}

CASE(canaries_that_wait_for_a_person_hold_up_no_later_release)
{
    run("web=1x2");
    with.options = "{'key':'aurora.canary','value':'1'}";
    start("web=2x2");
    small_run(m, MINUTE);
    with.options = "";
    assert_int_equal(run("web=3x2")->state, API_RELEASE_STATE_SUCCEEDED);
    assert_int_equal(release(2)->replaced_by, 3);
}

CASE(a_restart_and_a_release_of_one_application_wait_in_order)
{
    run("migrate=1 web=1x2");
    start("migrate=2 web=2x2");
    run_until("migrate=2");
    EXPECT_IN(small_call_on(m, "restartJob", "web"), "the restart waits for the end of release 2");
    assert_int_equal(finish()->state, API_RELEASE_STATE_SUCCEEDED);
    assert_non_null(restart_running(job_named("web")));

    start("migrate=3 web=3x2");
    small_run(m, SECOND);
    EXPECT_IN(release(3)->waiting_for.p, "the restart of role/prod/web");
    assert_int_equal(finish()->state, API_RELEASE_STATE_SUCCEEDED);
    assert_int_equal(job_named("web")->record->restarts[0].state, API_RESTART_STATE_COMPLETED);
    assert_int_equal(job_named("web")->n_terminal, 6);

    start("migrate=3 web=4x2");
    for (int i = 0; i < 60 && !job_named("web")->active_update; i++) small_run(m, SECOND);
    assert_non_null(job_named("web")->active_update);
    EXPECT_IN(small_call_on(m, "restartJob", "web"), "the restart waits for the end of release 4");
    assert_int_equal(finish()->state, API_RELEASE_STATE_SUCCEEDED);
    small_run(m, 3 * MINUTE);
    assert_int_equal(job_named("web")->record->restarts[0].state, API_RESTART_STATE_COMPLETED);
    assert_int_equal(job_named("web")->n_terminal, 10);
}

CASE(a_drain_waits_for_a_migration_and_says_so)
{
    start("migrate=1?");
    small_run(m, 10 * SECOND);
    small_call(m, "getPinnedInstances", "{'hosts':['host-a0','host-a1']}");
    EXPECT_IN(m->rig.reply->result->pinned_instances_result->notes[0].p, "The drain waits for its end");
    small_drain(m, "'host-a0','host-a1'", false);
    small_fail_over(m);
    small_run(m, MINUTE);
    assert_int_equal(count_running("migrate"), 1);
    rig_status(&m->rig, TEXT("%s", store_job_instance(job_named("migrate"), 0)->id.p), RIG_FINISHED);
    assert_int_equal(finish()->state, API_RELEASE_STATE_SUCCEEDED);
}

CASE(preemption_waits_ten_minutes_for_a_migration)
{
    small_call(m, "setQuota",
               "{'ownerRole':'role','quota':{'resources':[{'numCpus':99},{'ramMb':9999},{'diskMb':9999}]}}");
    start("migrate=1?");
    small_run(m, 10 * SECOND);
    with.task = ",'tier':'preferred'";
    deploy_alone("urgent=1x80");
    small_run(m, 9 * MINUTE);
    assert_int_equal(count_running("migrate"), 1);
    small_run(m, 4 * MINUTE);
    assert_int_equal(count_running("urgent"), 80);
}

/* ---------------- what users are told ---------------- */

CASE(force_runs_the_batch_jobs_and_restarts_the_services)
{
    run(SHOP(1));
    EXPECT_IN(send_file("startRelease", SHOP(1), ",'force':true"), "restarts these unchanged services: web, worker.");
    small_run(m, 5 * SECOND);
    small_fail_over(m);
    assert_int_equal(finish()->state, API_RELEASE_STATE_SUCCEEDED);
    assert_int_equal(job_named("migrate")->n_tasks, 2);
    assert_int_equal(job_named("web")->n_terminal, 2);
    assert_string_equal(running(), RUNNING(1));
    assert_int_equal(start(SHOP(1))->origin, API_RELEASE_ORIGIN_UNCHANGED);
}

CASE(a_forced_release_follows_one_that_has_begun_only_as_a_repeated_call)
{
    run(SHOP(1));
    result_of(send_file("startRelease", SHOP(1), ",'force':true,'callId':'one'"));
    small_run(m, 2 * SECOND);
    assert_int_equal(result_of(send_file("startRelease", SHOP(1), ",'force':true,'callId':'one'"))->release->number, 2);
    assert_int_equal(result_of(send_file("startRelease", SHOP(1), ",'force':true,'callId':'two'"))->release->number, 3);
    assert_int_equal(finish()->state, API_RELEASE_STATE_SUCCEEDED);
    assert_int_equal(job_named("migrate")->n_tasks, 3);
}

CASE(a_forced_release_is_an_update_and_has_its_canaries)
{
    with.options = "{'key':'aurora.canary','value':'1'}";
    run("web=1x2");
    result_of(send_file("startRelease", "web=1x2", ",'force':true"));
    small_run(m, MINUTE);
    assert_non_null(release(2)->awaits_promotion);
    assert_int_equal(job_named("web")->n_terminal, 1);
}

static struct str kept_text(void)
{
    const struct api_release_result *r = result_of(call("getRelease", ",'withFile':true"));
    EXPECT_IN(r->exported_file.p, "\"application\": \"role/prod/");
    return r->file_text;
}

CASE(a_release_keeps_the_text_of_its_file)
{
    result_of(send_file("startRelease", "web=1", ",'fileText':'one'"));
    assert_int_equal(start("web=1")->origin, API_RELEASE_ORIGIN_UNDER_WAY);
    finish();
    run("web=2");
    assert_null(kept_text().p);

    small_fail_over(m);
    revert();
    assert_string_equal(kept_text().p, "one");

    for (int excess = 0; excess <= 1; excess++) {
        const char *text = TEXT(",'force':true,'fileText':'%*s'", (int)LIMIT_RELEASE_TEXT_BYTES + excess, "");
        result_of(send_file("startRelease", "web=1", text));
        assert_int_equal(finish()->state, API_RELEASE_STATE_SUCCEEDED);
        assert_int_equal(kept_text().n, excess ? 0 : LIMIT_RELEASE_TEXT_BYTES);
    }
}

CASE(an_unchanged_file_reports_a_service_that_has_just_crashed)
{
    run("worker=1");
    small_run(m, MINUTE);
    assert_int_equal(start("worker=1")->n_down_jobs, 0);

    rig_status(&m->rig, TEXT("%s", tasks_in(ST(RUNNING)).v[0]->id.p), RIG_FAILED);
    const char *answer = send_file("startRelease", "worker=1", "");
    assert_int_equal(result_of(answer)->n_down_jobs, 1);
    EXPECT_IN(answer, "role/prod/worker is failing");
}

CASE(a_failed_release_is_one_problem)
{
    run("web=1 worker=1");
    run("web=2 worker=2!");
    small_run(m, MINUTE);
    assert_non_null(problem());
    assert_int_equal(problems_count(m->rig.s, PROBLEM_UPDATE_FAILED), 0);
}

/* ---------------- leaders and limits ---------------- */

CASE(a_restored_release_does_not_continue)
{
    run("web=1 migrate=1 worker=1");
    start("web=2 migrate=2 worker=2");
    start("web=3 migrate=3 worker=3");
    run_until("web=2");
    struct store *backup = rig_copy_store(sched_store(m->rig.s));
    releases_interrupt(backup);
    rig_fail_over_to(&m->rig, backup, SECOND);
    store_free(backup);
    rig_lead(&m->rig);
    small_run(m, MINUTE);

    EXPECT_IN(problem(), "restored from a backup");
    EXPECT_STATE(3, ABORTED);
    assert_int_equal(job_named("migrate")->n_tasks, 1);
    EXPECT_IN(application()->jobs[0].note.p, "stayed on release 2");
    revert_to(1);
    assert_string_equal(running(), "web=1 worker=1");
}

CASE(failures_do_not_displace_the_good_releases)
{
    run("web=1");
    run("web=2");
    for (int i = 0; i < LIMIT_RELEASES + 2; i++) run(TEXT("web=%d smoke=1!", 3 + i));
    assert_string_equal(running(), "web=2");
    assert_int_equal(application()->n_releases, LIMIT_RELEASES);
    assert_int_equal(store_record_count(sched_store(m->rig.s), API_RECORD_KIND_RELEASE_REQUEST), LIMIT_RELEASES);
    revert_to(1);
    assert_string_equal(running(), "web=1");
}

CASE(a_large_job_is_created_across_a_failover)
{
    start("web=1x300");
    while (release(1)->jobs->state == API_RELEASE_JOB_STATE_WAITING) rig_go_on(&m->rig);
    assert_null(job_named("web"));
    m->rig.to_confirm = false; /* the large transaction is lost */
    m->rig.n_prepared = 0;
    small_fail_over(m);
    rig_run(&m->rig, SECOND);
    assert_int_equal(job_named("web")->n_tasks, 300);
    call("abortRelease", "");
    rig_run(&m->rig, SECOND);
    EXPECT_STATE(1, ABORTED);
    assert_string_equal(running(), "");
}

/* The rig limits the work of each step. One that stores the request may look at all of it. */
CASE(the_largest_release_takes_short_steps)
{
    m->rig.config_bytes = LIMIT_RELEASE_BYTES / 2;
    const char *file = "web=1";
    for (int i = 1; i < LIMIT_RELEASE_JOBS; i++) file = TEXT("%s job%d=1", file, i);
    EXPECT_IN(send_file("startRelease", TEXT("%s more=1", file), ""), "64");
    assert_int_equal(run(file)->state, API_RELEASE_STATE_SUCCEEDED);
    for (int i = 0; i < LIMIT_RELEASES; i++) start(TEXT("web=%d%s", 2 + i, file + strlen("web=1")));
    assert_int_equal(revert_to(1)->state, API_RELEASE_STATE_SUCCEEDED);
    assert_int_equal(application()->n_jobs, LIMIT_RELEASE_JOBS);

    assert_string_equal(call("destroyApplication", ",'withData':true"), "OK");
    small_run(m, MINUTE);
    EXPECT_IN(call("getApplication", ""), "does not exist");
}

CASE(applications_and_active_releases_are_limited)
{
    for (int i = 0; i < LIMIT_APPLICATIONS + 1; i++) {
        with.application = TEXT("app%d", i);
        start("web=1");
        call("abortRelease", "");
        rig_run(&m->rig, 1);
    }
    small_call(m, "listApplications", "{}");
    assert_int_equal(m->rig.reply->result->applications_result->n_applications, LIMIT_APPLICATIONS);

    for (int i = 0; i <= LIMIT_ACTIVE_RELEASES; i++) {
        with.application = TEXT("app%d", i + 1);
        EXPECT_IN(send_file("startRelease", TEXT("web%d=1", i), ""), i < LIMIT_ACTIVE_RELEASES ? "OK" : "the limit");
    }
    rig_run(&m->rig, SECOND);
    small_fail_over(m);
    rig_run(&m->rig, SECOND);
    assert_int_equal(tasks_in(TASKS_ACTIVE).n, LIMIT_ACTIVE_RELEASES);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

/* ---------------- destructions ---------------- */

static void expect_nothing_left(void)
{
    const struct store *store = sched_store(m->rig.s);
    assert_null(store_next_job(store, NULL));
    assert_null(problem());
    for (int kind = API_RECORD_KIND_APPLICATION; kind <= API_RECORD_KIND_APPLICATION_MEMBER; kind++)
        assert_int_equal(store_record_count(store, kind), 0);
}

CASE(a_destruction_leaves_nothing_at_any_moment_of_a_release_and_across_a_failover)
{
    for (int ticks = 0; ticks < 24; ticks++) {
        assert_int_equal(run(SHOP(1))->number, 1);
        run("migrate=2! web=1x2");
        start("migrate=3 web=3x2 worker=3!");
        start(SHOP(4));
        small_run(m, (int64_t)ticks * 2 * TICK);
        assert_string_equal(call("destroyApplication", ",'withData':true"), "OK");
        small_run(m, (int64_t)(ticks % 5) * TICK);
        if (ticks % 2) small_fail_over(m);
        small_run(m, MINUTE);
        expect_nothing_left();
    }
}

CASE(an_application_that_never_ran_is_destroyed)
{
    start("web=1");
    assert_string_equal(call("destroyApplication", ""), "OK");
    small_run(m, MINUTE);
    expect_nothing_left();

    start("web=1x300");
    small_run(m, MINUTE);
    assert_string_equal(call("destroyApplication", ""), "OK");
    small_run(m, MINUTE);
    expect_nothing_left();
    EXPECT_IN(call("destroyApplication", ""), "does not exist");
}

CASE(nothing_is_deployed_during_a_destruction)
{
    run("web=1");
    run("web=2");
    deploy_alone("other=1");
    sched_set_group_features(m->rig.s, GROUP_FEATURES_NONE);
    EXPECT_IN(call("destroyApplication", ""), "may run Java Aurora");
    sched_set_group_features(m->rig.s, GROUP_FEATURES_OWN);

    for (int i = 0; i < 2; i++) assert_string_equal(call("destroyApplication", ""), "OK");
    assert_true(application()->destroying);
    EXPECT_IN(call("destroyApplication", ",'withData':true"), "without its data");
    EXPECT_IN(send_file("startRelease", "web=3", ""), "being destroyed");
    EXPECT_IN(call("revertApplication", ""), "being destroyed");
    EXPECT_IN(small_call(m, "applyJob", TEXT("{'request':%s}", job_json(STR("web=3")))), "being destroyed");
    with.application = "thief";
    EXPECT_IN(send_file("startRelease", "web=3", ",'adopt':true"), "being destroyed");
    small_run(m, MINUTE);
    assert_string_equal(running(), "other=1");
}

CASE(a_restored_or_old_destruction_does_not_continue)
{
    for (int is_old = 0; is_old < 2; is_old++) {
        run("web=1");
        assert_string_equal(call("destroyApplication", ",'withData':true"), "OK");
        struct store *backup = rig_copy_store(sched_store(m->rig.s));
        if (!is_old) destructions_cancel(backup);
        rig_fail_over_to(&m->rig, backup, is_old ? 61 * MINUTE : SECOND);
        store_free(backup);
        rig_lead(&m->rig);
        small_run(m, MINUTE);
        assert_false(application()->destroying);
        assert_non_null(job_named("web"));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(jobs_are_deployed_in_order_and_only_for_a_change),
        TEST(the_whole_file_is_checked_first),
        TEST(the_plan_names_the_missing_secret_of_a_route),
        TEST(pruning_is_planned_comes_last_and_can_be_reverted),
        TEST(only_a_job_of_another_application_needs_adopt),
        TEST(canaries_hold_the_release_for_as_long_as_it_takes),
        TEST(a_migration_waits_for_its_drained_database),
        TEST(a_full_cluster_is_released_and_rolled_back),
        TEST(each_task_is_traced_to_its_release),
        TEST(any_failure_rolls_all_jobs_back),
        TEST(a_revert_watches_the_earlier_version_for_its_whole_watch),
        TEST(a_service_that_fails_is_rolled_back_at_once_and_spares_a_running_batch_job),
        TEST(a_service_that_was_down_is_neither_rolled_back_nor_a_reason_for_that),
        TEST(an_abort_has_failed_if_a_service_does_not_work_afterwards),
        TEST(a_service_that_fails_after_its_update_fails_the_release),
        TEST(a_failed_first_release_leaves_nothing_and_blocks_nothing),
        TEST(the_deadline_and_the_rollback_setting_of_a_job_apply),
        TEST(a_lost_migration_is_not_repeated_nor_followed),
        TEST(a_killed_migration_is_no_success),
        TEST(a_deployment_of_another_command_stays),
        TEST(only_the_newest_release_waits),
        TEST(the_file_of_the_last_pipeline_runs_in_the_end),
        TEST(a_revert_never_guesses_its_target_and_cannot_be_aborted),
        TEST(a_release_that_breaks_an_unchanged_service_is_rolled_back),
        TEST(a_migration_that_breaks_a_service_before_it_fails_the_release),
        TEST(no_revert_returns_to_a_release_that_a_failed_revert_has_left),
        TEST(a_revert_beside_a_service_that_is_down_stops_what_the_bad_release_has_added),
        TEST(an_added_service_stops_even_if_one_after_it_cannot_go_back),
        TEST(a_service_that_fails_while_a_later_one_is_checked_fails_the_release),
        TEST(a_service_that_needs_a_pruned_job_fails_the_release),
        TEST(every_revert_keeps_the_size_that_a_user_has_chosen),
        TEST(a_chosen_size_stays_chosen_when_the_file_takes_it_over),
        TEST(a_size_that_is_chosen_after_a_bad_one_outlasts_the_revert),
        TEST(a_service_that_was_down_before_fails_a_release_and_blocks_no_fix),
        TEST(an_unchanged_file_names_each_service_that_is_down),
        TEST(a_release_fails_after_ten_minutes_without_room),
        TEST(a_wait_of_15_minutes_is_a_problem_that_names_its_remedy),
        TEST(canaries_that_wait_for_a_person_hold_up_no_later_release),
        TEST(the_first_line_of_a_failure_has_its_cause),
        TEST(an_abort_rolls_back_and_is_no_problem),
        TEST(a_migration_waits_for_one_that_is_being_stopped),
        TEST(a_revert_is_concurrent_and_its_repetition_follows_it),
        TEST(a_revert_goes_ahead_of_other_releases),
        TEST(a_scaling_outlasts_a_revert_and_keep_instances),
        TEST(a_revert_judges_an_unchanged_service_by_what_it_does_meanwhile),
        TEST(a_job_that_will_stop_gives_its_room_early_and_only_if_that_helps),
        TEST(the_way_back_gets_the_quota_of_the_jobs_that_it_stops),
        TEST(no_command_chooses_a_version_of_a_failed_release),
        TEST(a_job_at_zero_stays_there_and_follows_the_releases),
        TEST(a_revert_starts_what_ran_beside_its_target),
        TEST(a_rollback_tells_of_a_cron_run_that_continues),
        TEST(a_service_becomes_a_cron_job_and_returns),
        TEST(a_migration_without_room_ends_at_its_time_limit),
        TEST(a_release_that_only_waits_blocks_neither_a_backup_nor_a_corrected_file),
        TEST(a_restart_and_a_release_of_one_application_wait_in_order),
        TEST(a_drain_waits_for_a_migration_and_says_so),
        TEST(preemption_waits_ten_minutes_for_a_migration),
        TEST(force_runs_the_batch_jobs_and_restarts_the_services),
        TEST(a_forced_release_is_an_update_and_has_its_canaries),
        TEST(a_forced_release_follows_one_that_has_begun_only_as_a_repeated_call),
        TEST(a_release_keeps_the_text_of_its_file),
        TEST(an_unchanged_file_reports_a_service_that_has_just_crashed),
        TEST(a_failed_release_is_one_problem),
        TEST(a_restored_release_does_not_continue),
        TEST(failures_do_not_displace_the_good_releases),
        TEST(a_large_job_is_created_across_a_failover),
        TEST(the_largest_release_takes_short_steps),
        TEST(applications_and_active_releases_are_limited),
        TEST(a_destruction_leaves_nothing_at_any_moment_of_a_release_and_across_a_failover),
        TEST(an_application_that_never_ran_is_destroyed),
        TEST(nothing_is_deployed_during_a_destruction),
        TEST(a_restored_or_old_destruction_does_not_continue),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
