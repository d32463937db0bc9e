/* A call acts only on the job for which its caller was authorized. */
#include "core/methods.h"
#include "core/platform/backup/offsite/offsite.h"
#include "test/lib/sched_rig.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define KEY(role, env, name) "{\"role\":\"" role "\",\"environment\":\"" env "\",\"name\":\"" name "\"}"
#define MINE KEY("role", "prod", "job")

static const char *job_json(const char *task_key, bool is_cron, struct arena *a)
{
    static const char task[] = "\"resources\":[{\"numCpus\":1},{\"ramMb\":1},{\"diskMb\":1}],"
                               "\"executorConfig\":{\"name\":\"AuroraExecutor\",\"data\":\"{}\"}";
    struct str json = arena_strf(a, "{\"key\":" MINE ",\"instanceCount\":1,%s\"taskConfig\":{\"job\":%s,%s}}",
                                 is_cron ? "\"cronSchedule\":\"* * * * *\"," : "", task_key, task);
    return json.p;
}

/* The methods are taken from the IDL, so a new one is covered too. */
static void every_method_rejects_tasks_of_another_job(void **state)
{
    static const char *const others[] = { KEY("billing", "prod", "job"), KEY("role", "test", "job"),
                                          KEY("role", "prod", "Job") };
    struct rig *r = *state;
    struct arena a = { 0 };
    int methods = 0;
    rig_fail_over(r, 0);
    offsite_configure(r->s, OFFSITE_READ_ONLY);
    rig_lead(r);
    for (const struct method *m = method_next(NULL); m; m = method_next(m)) {
        const struct tdesc *args = m->idl->args;
        for (unsigned f = 0; f < args->n_fields; f++) {
            if (args->fields[f].type.st != &api_job_configuration_desc) continue;
            methods++;
            for (int i = 0; i < 3; i++) {
                const char *job = job_json(others[i], strstr(m->idl->name, "Cron") != NULL, &a);
                const char *more = method_id(m) == API_METHOD_IMPORT_VOLUME ? ",\"job\":" MINE : "";
                if (method_id(m) == API_METHOD_RESTORE_VOLUME) more = ",\"copyId\":\"01234567\",\"job\":" MINE;
                const char *json = arena_strf(&a, "{\"%s\":%s%s}", args->fields[f].name, job, more).p;
                const char *response = rig_answer(r, rig_call_json(r, m->idl->name, json));
                if (!strstr(response, "taskConfig.job must equal")) fail_msg("%s: %s", m->idl->name, response);
                assert_int_equal(r->update.n_ops, 0);
            }
        }
    }
    assert_true(methods >= 5);

    const char *json = arena_strf(&a, "{\"description\":%s,\"job\":%s}", job_json(MINE, false, &a), others[0]).p;
    assert_int_equal(rig_call_json(r, "explain", json)->response_code, API_RESPONSE_CODE_INVALID_REQUEST);
    arena_release(&a);
}

static void a_stored_template_starts_no_tasks_of_another_job(void **state)
{
    struct rig *r = *state;
    struct arena a = { 0 };
    struct buf error = { 0 };
    struct api_op op = { 0 };
    const char *job = job_json(KEY("billing", "prod", "job"), true, &a);
    struct str json = arena_strf(&a, "{\"saveCronJob\":{\"jobConfig\":%s}}", job);
    assert_int_equal(json_read(json.p, json.n, &api_op_desc, &op, &a, JSON_STRICT, &error), 0);
    rig_fail_over(r, 0);
    rig_replay(r, &op);
    rig_lead(r);

    const struct api_response *response = rig_call_json(r, "startCronJob", "{\"job\":" MINE "}");
    assert_int_equal(response->response_code, API_RESPONSE_CODE_INVALID_REQUEST);
    rig_run(r, 60000);
    assert_int_equal(stat_get(stats_int(r->stats, "cron_job_launch_failures")), 1);
    assert_string_equal(rig_tasks(r), "");
    buf_release(&error);
    arena_release(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(every_method_rejects_tasks_of_another_job),
        RIG_TEST(a_stored_template_starts_no_tasks_of_another_job),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
