/* Which image the tasks of a cluster run, and that none stops before its successor's image is on the agent.
 *
 * An image is a number N with the id "sha256:N" and the digest "sha256:dN". All tags name the same one. */
#include "core/launch/transfer_task.h"
#include "core/record/images.h"
#include "core/sched/sched_impl.h"
#include "core/status/problems.h"
#include "core/tasks/status.h"
#include "test/lib/small_cluster.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { SECOND = 1000, MINUTE = 60 * SECOND, AGENTS = 3, IMAGES = 10, LAUNCHES = 500 };

#define TEXT(...) small_text(m, __VA_ARGS__)
#define KEY(name) "{'role':'role','environment':'prod','name':'" name "'}"
#define EXPECT_IN(text, part) assert_non_null(strstr(text, part))

struct launch {
    const char *task, *name;
    int agent, exact; /* exact: the image that its digest names; 0: it has a tag */
    int image;        /* that it has started */
    bool is_probe, pulls_always, is_over;
    int64_t began_ms;
};

static struct small_cluster *m;
static struct {
    int pushed, crashing, deleted; /* images */
    int64_t pull_ms;
    const char *volumes; /* of each image, as in a status update */
    bool registry_is_down, agents_hide_images;
    bool has[AGENTS][IMAGES];
    struct {
        const char *name;
        int image;
    } tag[AGENTS]; /* the last one that each agent has pulled */
    struct launch launches[LAUNCHES];
    int n_launches, n_late_pulls; /* the latter by the tasks of jobs */
    int fewest_available;
} world;

static void note_launches(struct rig *r)
{
    for (const struct effect *e = r->update.effects; e < r->update.effects + r->update.n_effects; e++)
        for (uint32_t i = 0; e->type == EFFECT_LAUNCH && i < e->launch.n_tasks; i++) {
            const struct launch_task *t = &e->launch.tasks[i];
            const char *digest = t->image.reference.p ? strstr(t->image.reference.p, "@sha256:d") : NULL;
            assert_true(world.n_launches < LAUNCHES);
            world.launches[world.n_launches++] =
                (struct launch){ .task = TEXT("%s", t->task->id.p),
                                 .name = TEXT("%s", image_name(t->task->config->api).p),
                                 .agent = t->task->slave_id.p[1] - '0',
                                 .exact = digest ? digest[strlen("@sha256:d")] - '0' : 0,
                                 .is_probe = str_has_prefix(t->task->id, PROBE_TASK_PREFIX),
                                 .pulls_always = t->pull == PULL_ALWAYS,
                                 .began_ms = r->now_ms };
        }
}

static void report(const struct launch *l, int state, int image, const char *message)
{
    if (world.agents_hide_images) image = 0;
    struct status_update u = { .task_id = str_c(l->task),
                               .agent_id = str_c(TEXT("a%d", l->agent)),
                               .state = state,
                               .source = 2,
                               .reason = -1,
                               .message = str_c(message),
                               .timestamp_ms = -1,
                               .image_volumes = str_c(l->is_probe ? world.volumes : NULL),
                               .knows_digests = image > 0 };
    if (image) (void)snprintf(u.image_id, sizeof(u.image_id), "sha256:%d", image);
    if (image) (void)snprintf(u.image_digest, sizeof(u.image_digest), "sha256:d%d", image);
    rig_status_of(&m->rig, &u);
}

/* Returns whether the launch is over. Only probes are slow, since small_run() would start any other task. */
static bool advance_launch(struct launch *l)
{
    bool has_tag = world.tag[l->agent].name && strcmp(world.tag[l->agent].name, l->name) == 0 && !l->pulls_always;
    int image = has_tag ? world.tag[l->agent].image : world.pushed;
    if (l->exact) image = l->exact;

    if (l->exact ? !world.has[l->agent][image] : !has_tag) {
        if (world.registry_is_down || image == world.deleted) {
            report(l, RIG_FAILED, 0,
                   world.registry_is_down ? "docker pull x: connection refused" : "docker pull x: manifest unknown");
            return true;
        }
        bool has_layers = l->pulls_always && world.has[l->agent][image];
        if (l->is_probe && !has_layers && m->rig.now_ms - l->began_ms < world.pull_ms) return false;
        world.n_late_pulls += !l->is_probe;
        world.has[l->agent][image] = true;
        if (!l->exact) world.tag[l->agent].name = l->name;
        if (!l->exact) world.tag[l->agent].image = image;
    }
    l->image = image;
    report(l, RIG_RUNNING, image, NULL);
    if (l->is_probe || image == world.crashing) report(l, l->is_probe ? RIG_FINISHED : RIG_FAILED, 0, NULL);
    return true;
}

static void run_agents(struct small_cluster *cluster)
{
    for (struct launch *l = world.launches; l < world.launches + world.n_launches; l++)
        if (!l->is_over) l->is_over = advance_launch(l);
    int available = small_available(cluster, "web");
    if (available < world.fewest_available) world.fewest_available = available;
}

static int set_up(void **state)
{
    static struct executor_setting command = { .name = { "CommandExecutor", 15 } };
    (void)state;
    memset(&world, 0, sizeof(world));
    world.pushed = 1;
    m = small_cluster_new(1, (const int[]){ 4, 4, 4, 0 });
    m->rig.config.allow_docker = true;
    m->rig.config.has_mesos_role = true;
    m->rig.config.mesos_role = STR("aurora");
    m->rig.config.executors = &command;
    m->rig.config.n_executors = 1;
    m->rig.after_step = note_launches;
    m->check = run_agents;
    small_fail_over(m);
    small_run(m, MINUTE);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    small_cluster_free(m);
    return 0;
}

/* "nightly" is a cron job. */
static const char *job_json(const char *name, const char *tag, int instances)
{
    const char *key = TEXT(KEY("%s"), name);
    bool is_cron = strcmp(name, "nightly") == 0;
    return TEXT("{'description':{'key':%s,'instanceCount':%d,%s'taskConfig':{'job':%s,'isService':%s,"
                "'resources':[{'numCpus':1},{'ramMb':50},{'diskMb':1}],"
                "'container':{'docker':{'image':'r.example/web:%s'}},"
                "'executorConfig':{'name':'CommandExecutorV2','data':'{}'}}},'settings':{'updateGroupSize':1,"
                "'minWaitInInstanceRunningMs':3000,'rollbackOnFailure':true},"
                "'metadata':[{'key':'aurora.progress_deadline_ms','value':'60000'}]}",
                key, instances, is_cron ? "'cronSchedule':'0 0 29 2 *'," : "", key, is_cron ? "false" : "true", tag);
}

static const char *web(const char *tag, int instances)
{
    return job_json("web", tag, instances);
}

static void call(const char *method, const char *json)
{
    const char *answer = small_call(m, method, json);
    if (strncmp(answer, "OK", 2) != 0) fail_msg("%s: %s", method, answer);
}

static void start_release(const char *tag, int instances, bool is_forced)
{
    call("startRelease", TEXT("{'request':{'application':" KEY("shop") ",'jobs':[%s],'force':%s}}", web(tag, instances),
                              is_forced ? "true" : "false"));
}

static const struct api_release *newest_release(void)
{
    call("getRelease", "{'application':" KEY("shop") "}");
    return m->rig.reply->result->release_result->release;
}

static enum api_release_state await_release(void)
{
    for (int i = 0; i < 200 && newest_release()->state < API_RELEASE_STATE_SUCCEEDED; i++)
        small_run(m, 5 * (int64_t)SECOND);
    return newest_release()->state;
}

static void release(const char *tag, int instances, bool is_forced)
{
    start_release(tag, instances, is_forced);
    assert_int_equal(await_release(), API_RELEASE_STATE_SUCCEEDED);
}

static struct task_list running(void)
{
    return store_status_tasks(sched_store(m->rig.s), ST(RUNNING), &m->texts);
}

/* The image of each running task: "112". */
static const char *images(void)
{
    const char *text = "";
    struct task_list l = running();
    for (uint32_t i = 0; i < l.n; i++)
        for (const struct launch *launch = world.launches; launch < world.launches + world.n_launches; launch++)
            if (str_eq(l.v[i]->id, str_c(launch->task))) text = TEXT("%s%d", text, launch->image);
    return text;
}

static void crash(void)
{
    rig_status(&m->rig, TEXT("%s", running().v[0]->id.p), RIG_FAILED);
    small_run(m, 10 * (int64_t)MINUTE);
}

static void drain_first_task(void)
{
    small_drain(m, TEXT("'%s'", running().v[0]->slave_host.p), false);
}

static void watch_from_now(void)
{
    world.n_late_pulls = 0;
    world.fewest_available = small_available(m, "web");
}

static bool image_is_reported_gone(void)
{
    return problem_of(m->rig.s, PROBLEM_IMAGE_GONE, STR("role/prod/web")) != NULL;
}

/* ---------------- pulls come first ---------------- */

static void test_a_release_stops_nothing_during_a_pull_of_an_hour(void **state)
{
    (void)state;
    release("1", 1, false);
    watch_from_now();
    world.pushed = 2;
    world.pull_ms = 60 * (int64_t)MINUTE;
    start_release("2", 1, false);
    small_run(m, 59 * (int64_t)MINUTE);
    EXPECT_IN(newest_release()->waiting_for.p, "being pulled");
    assert_int_equal(world.fewest_available, 1);

    assert_int_equal(await_release(), API_RELEASE_STATE_SUCCEEDED);
    assert_string_equal(images(), "2");
    assert_int_equal(world.n_late_pulls, 0);
}

/* The offers of doubted agents have the same rank. */
static void test_a_release_resolves_its_image_on_an_agent_that_is_the_last_choice(void **state)
{
    (void)state;
    call("startMaintenance", "{'hosts':{'hostNames':['host-a0','host-a1','host-a2']}}");
    world.registry_is_down = true;
    start_release("latest", 1, false);
    assert_int_equal(await_release(), API_RELEASE_STATE_FAILED);
    EXPECT_IN(newest_release()->summary.p, "could not be pulled");
    for (int i = 0; i < world.n_launches; i++) assert_true(world.launches[i].is_probe);
}

static void test_a_pull_has_a_time_limit(void **state)
{
    (void)state;
    release("1", 1, false);
    world.pull_ms = INT64_MAX;
    start_release("2", 1, false);
    small_run(m, 121 * (int64_t)MINUTE);
    EXPECT_IN(newest_release()->failure->details.p, "within 120 minutes");
    assert_string_equal(images(), "1");
}

static void test_a_plain_update_pulls_on_each_agent_beyond_its_deadline_and_a_failover(void **state)
{
    (void)state;
    call("applyJob", TEXT("{'request':%s}", web("1", 6)));
    small_run(m, MINUTE);
    watch_from_now();
    world.pushed = 2;
    world.pull_ms = 3 * (int64_t)MINUTE;
    call("applyJob", TEXT("{'request':%s}", web("2", 6)));
    small_run(m, 2 * (int64_t)MINUTE);
    assert_int_equal(world.fewest_available, 6);

    small_fail_over(m);
    small_run(m, 20 * (int64_t)MINUTE);
    assert_string_equal(images(), "222222");
    assert_int_equal(world.n_late_pulls, 0);
}

static void test_a_failed_pull_fails_a_plain_update_and_stops_nothing(void **state)
{
    (void)state;
    call("applyJob", TEXT("{'request':%s}", web("1", 2)));
    small_run(m, MINUTE);
    watch_from_now();
    world.registry_is_down = true;
    call("applyJob", TEXT("{'request':%s}", web("2", 2)));
    small_run(m, 20 * (int64_t)SECOND);

    const struct problem *failure = problem_of(m->rig.s, PROBLEM_UPDATE_FAILED, STR("role/prod/web"));
    assert_non_null(failure);
    EXPECT_IN(failure->reason.p, "connection refused");
    assert_int_equal(world.fewest_available, 2);
}

static void test_a_drain_waits_for_the_registry_and_moves_the_released_image(void **state)
{
    (void)state;
    release("latest", 1, false);
    const char *host = TEXT("%s", running().v[0]->slave_host.p);
    memset(world.has, 0, sizeof(world.has));
    watch_from_now();
    world.pushed = 2;
    world.registry_is_down = true;
    small_run(m, 10 * (int64_t)MINUTE);
    drain_first_task();
    small_run(m, 10 * (int64_t)MINUTE);
    assert_int_equal(world.fewest_available, 1);
    EXPECT_IN(problem_of(m->rig.s, PROBLEM_SUCCESSOR_BLOCKED, STR("role/prod/web"))->reason.p, "connection refused");

    world.registry_is_down = false;
    small_run(m, 2 * (int64_t)MINUTE);
    assert_string_not_equal(running().v[0]->slave_host.p, host);
    assert_string_equal(images(), "1");
    assert_int_equal(world.n_late_pulls, 0);
}

static void test_a_drain_still_spreads_the_job(void **state)
{
    (void)state;
    small_drain(m, "'host-a2'", false);
    release("1", 2, false);
    small_activate(m, "'host-a2'");
    small_run(m, 10 * (int64_t)MINUTE);
    assert_string_equal(small_spread(m, "web"), "1 1 0");

    watch_from_now();
    world.pull_ms = MINUTE;
    small_drain(m, "'host-a0'", false);
    small_run(m, 5 * (int64_t)MINUTE);
    assert_string_equal(small_spread(m, "web"), "0 1 1");
    assert_int_equal(world.n_late_pulls, 0);
}

static void test_a_task_that_pulls_is_not_given_up(void **state)
{
    (void)state;
    call("applyJob", TEXT("{'request':%s}", web("1", 1)));
    rig_run(&m->rig, 20 * (int64_t)MINUTE);
    assert_int_equal(store_status_tasks(sched_store(m->rig.s), ST(ASSIGNED), &m->texts).n, 1);
    assert_int_equal(world.n_launches, 1);

    call("getJobStatus", "{'job':" KEY("web") "}");
    EXPECT_IN(m->rig.reply->result->job_status_result->summary.p, "pulling its image");
}

/* ---------------- one image for each version ---------------- */

static void test_a_failed_release_never_goes_live(void **state)
{
    (void)state;
    release("latest", 3, false);
    world.pushed = world.crashing = 2;
    start_release("latest", 3, true);
    assert_int_equal(await_release(), API_RELEASE_STATE_FAILED);
    assert_int_equal(newest_release()->jobs[0].state, API_RELEASE_JOB_STATE_ROLLED_BACK);
    assert_string_equal(images(), "111");

    world.crashing = 0;
    small_fail_over(m);
    small_run(m, MINUTE);
    crash();
    call("scaleJob", "{'job':" KEY("web") ",'instances':5}");
    small_run(m, MINUTE);
    assert_string_equal(images(), "11111");

    /* Not even in place of an image that is gone. */
    memset(world.has, 0, sizeof(world.has));
    world.deleted = 1;
    crash();
    assert_string_equal(images(), "1111");
}

/* The cron job and the idle service get the new image before the last job fails. */
static void test_a_rollback_takes_the_image_from_jobs_without_tasks(void **state)
{
    (void)state;
    const char *file =
        TEXT("{'request':{'application':" KEY("shop") ",'keepInstances':true,'force':true,'jobs':[%s,%s,%s]}}",
             job_json("nightly", "latest", 1), job_json("idle", "latest", 1), web("latest", 1));
    call("startRelease", file);
    assert_int_equal(await_release(), API_RELEASE_STATE_SUCCEEDED);
    call("scaleJob", "{'job':" KEY("idle") ",'instances':0}");
    small_run(m, MINUTE);

    world.pushed = world.crashing = 2;
    call("startRelease", file);
    assert_int_equal(await_release(), API_RELEASE_STATE_FAILED);

    world.crashing = 0;
    call("scaleJob", "{'job':" KEY("idle") ",'instances':1}");
    call("startCronJob", "{'job':" KEY("nightly") "}");
    small_run(m, MINUTE);
    assert_string_equal(images(), "111");
}

static void test_a_revert_of_a_reused_tag_works_on_new_agents(void **state)
{
    (void)state;
    release("latest", 2, false);
    world.pushed = 2;
    release("latest", 2, true);
    assert_string_equal(images(), "22");

    memset(world.has, 0, sizeof(world.has));
    call("revertApplication", "{'application':" KEY("shop") "}");
    assert_int_equal(await_release(), API_RELEASE_STATE_SUCCEEDED);
    assert_string_equal(images(), "11");
    crash();
    assert_string_equal(images(), "11");
}

static void test_only_consent_takes_the_tag_for_an_image_that_is_gone(void **state)
{
    (void)state;
    release("latest", 1, false);
    memset(world.has, 0, sizeof(world.has));
    memset(world.tag, 0, sizeof(world.tag));
    world.pushed = 2;

    world.deleted = 1;
    crash();
    assert_string_equal(images(), "");
    assert_true(image_is_reported_gone());

    const char *job = web("latest", 1);
    call("startRelease",
         TEXT("{'request':{'application':" KEY("shop") ",'jobs':[{'evenIfBlocked':true,%s]}}", job + 1));
    assert_int_equal(await_release(), API_RELEASE_STATE_SUCCEEDED);
    assert_string_equal(images(), "2");
    assert_false(image_is_reported_gone());
}

static void test_a_change_takes_the_tag_for_all_jobs_of_its_name(void **state)
{
    (void)state;
    const char *file = "{'request':{'application':" KEY("shop") ",'jobs':[%s,%s]}}";
    call("startRelease", TEXT(file, web("latest", 1), job_json("worker", "latest", 1)));
    assert_int_equal(await_release(), API_RELEASE_STATE_SUCCEEDED);
    world.pushed = 2;

    /* Neither another command nor an unchanged file looks at the tag. */
    call("applyJob", TEXT("{'request':%s}", web("latest", 2)));
    call("restartJob", "{'job':" KEY("worker") "}");
    small_run(m, MINUTE);
    assert_string_equal(images(), "111");

    call("startRelease", TEXT(file, web("latest", 2), job_json("nightly", "latest", 1)));
    assert_int_equal(await_release(), API_RELEASE_STATE_SUCCEEDED);
    assert_string_equal(images(), "122");
}

/* No agent has a disk for its volume, so it stays pending. */
static const char *database(void)
{
    const char *job = job_json("db", "latest", 1), *at = strstr(job, "'resources'");
    return TEXT("%.*s'metadata':[{'key':'aurora.data.size_mb','value':'9999999'}],%s", (int)(at - job), job, at);
}

static int count_pulls_of_tags(void)
{
    int n = 0;
    for (int i = 0; i < world.n_launches; i++) n += world.launches[i].pulls_always;
    return n;
}

/* Releases a new worker with the image name of `other`, whose image is unknown. */
static void force_release_beside(const char *other)
{
    world.agents_hide_images = true;
    call("applyJob", TEXT("{'request':%s}", other));
    small_run(m, MINUTE);
    call("startRelease", TEXT("{'request':{'application':" KEY("shop") ",'jobs':[%s,%s],'force':true}}",
                              job_json("worker", "latest", 1), other));
    small_run(m, MINUTE);
    assert_int_equal(small_available(m, "worker"), 1);
}

static void test_force_pulls_the_tag_of_an_unknown_image(void **state)
{
    (void)state;
    force_release_beside(web("latest", 1));
    assert_true(count_pulls_of_tags() > 0);
}

static void test_no_other_job_pulls_the_tag_of_a_database(void **state)
{
    (void)state;
    force_release_beside(database());
    assert_int_equal(count_pulls_of_tags(), 0);
}

static void test_a_job_with_data_waits_for_the_volumes_of_its_image(void **state)
{
    (void)state;
    world.pull_ms = 30 * SECOND;
    world.volumes = "/srv/db/\n";
    const char *request = TEXT("{'request':%s}", database());
    EXPECT_IN(small_call(m, "applyJob", request), "ERROR_TRANSIENT: The image of role/prod/db is being pulled");
    EXPECT_IN(small_call(m, "applyJob", request), "\"mounts: {db: /srv/db}\"");
    assert_int_equal(world.n_launches, 1);
    assert_int_equal(store_task_count(m->rig.mirror), 0);

    /* A registry that is down refuses nothing. The job's tasks tell of it. */
    world.registry_is_down = true;
    memset(world.tag, 0, sizeof(world.tag));
    small_run(m, SECOND);
    call("applyJob", request);
}

static void test_a_return_to_a_tag_takes_its_newest_image(void **state)
{
    (void)state;
    release("latest", 1, false);
    release("5", 1, false);
    for (int agent = 0; agent < AGENTS; agent++) world.tag[agent].name = world.launches[0].name;
    for (int agent = 0; agent < AGENTS; agent++) world.tag[agent].image = 1;
    world.pushed = 2;
    release("latest", 1, false);
    assert_string_equal(images(), "2");
}

static void test_no_call_sets_the_image(void **state)
{
    (void)state;
    const char *job = web("latest", 1), *at = strstr(job, "'resources'");
    call("applyJob", TEXT("{'request':%.*s'metadata':[{'key':'aurora.release.image_id','value':'sha256:2'},"
                          "{'key':'aurora.release.image_digest','value':'sha256:d2'}],%s}",
                          (int)(at - job), job, at));
    small_run(m, MINUTE);
    assert_string_equal(images(), "1");
}

static void test_an_interrupted_pull_is_no_success(void **state)
{
    (void)state;
    call("applyJob", TEXT("{'request':%s}", web("1", 1)));
    small_run(m, MINUTE);
    watch_from_now();
    world.pull_ms = INT64_MAX;
    call("applyJob", TEXT("{'request':%s}", web("2", 1)));
    for (int i = 0; i < 3; i++) {
        small_run(m, 5 * (int64_t)SECOND);
        struct launch *probe = &world.launches[world.n_launches - 1];
        assert_true(probe->is_probe);
        probe->is_over = true;
        rig_status_of(&m->rig, &(struct status_update){ .task_id = str_c(probe->task),
                                                        .state = RIG_FAILED,
                                                        .source = SOURCE_SLAVE,
                                                        .reason = -1,
                                                        .message = STR("Executor terminated"),
                                                        .timestamp_ms = -1 });
    }
    small_run(m, 20 * (int64_t)SECOND);
    EXPECT_IN(problem_of(m->rig.s, PROBLEM_UPDATE_FAILED, STR("role/prod/web"))->reason.p, "interrupted 3 times");
    assert_int_equal(world.fewest_available, 1);
}

int main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(test_a_release_stops_nothing_during_a_pull_of_an_hour),
        TEST(test_a_release_resolves_its_image_on_an_agent_that_is_the_last_choice),
        TEST(test_a_pull_has_a_time_limit),
        TEST(test_a_plain_update_pulls_on_each_agent_beyond_its_deadline_and_a_failover),
        TEST(test_a_failed_pull_fails_a_plain_update_and_stops_nothing),
        TEST(test_a_drain_waits_for_the_registry_and_moves_the_released_image),
        TEST(test_a_drain_still_spreads_the_job),
        TEST(test_a_task_that_pulls_is_not_given_up),
        TEST(test_an_interrupted_pull_is_no_success),
        TEST(test_a_change_takes_the_tag_for_all_jobs_of_its_name),
        TEST(test_force_pulls_the_tag_of_an_unknown_image),
        TEST(test_no_other_job_pulls_the_tag_of_a_database),
        TEST(test_a_job_with_data_waits_for_the_volumes_of_its_image),
        TEST(test_a_return_to_a_tag_takes_its_newest_image),
        TEST(test_no_call_sets_the_image),
        TEST(test_a_failed_release_never_goes_live),
        TEST(test_a_rollback_takes_the_image_from_jobs_without_tasks),
        TEST(test_a_revert_of_a_reused_tag_works_on_new_agents),
        TEST(test_only_consent_takes_the_tag_for_an_image_that_is_gone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
