/* explain: what a developer reads about a task that does not start. */
#include "core/store/task.h"
#include "test/lib/sched_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { SECOND = 1000, MINUTE = 60 * SECOND };

#define KEY(name) "{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"" name "\"}"
#define RESOURCES(cpus, ram, disk)                                                                                     \
    ",\"resources\":[{\"numCpus\":" #cpus "},{\"ramMb\":" #ram "},{\"diskMb\":" #disk "}]"
#define VALUE(name, value)                                                                                             \
    ",\"constraints\":[{\"name\":\"" name "\",\"constraint\":{\"value\":{\"negated\":false,\"values\":[\"" value       \
    "\"]}}}]"
#define LIMIT(name, n) ",\"constraints\":[{\"name\":\"" name "\",\"constraint\":{\"limit\":{\"limit\":" #n "}}}]"

static const struct api_explain_result *result(struct rig *r, const struct api_response *resp)
{
    if (!resp) resp = rig_finish(r);
    assert_string_equal(rig_answer(r, resp), "OK");
    return resp->result->explain_result;
}

/* The whole answer as text. */
static const char *explain(struct rig *r, const char *args)
{
    static struct buf b;
    buf_reset(&b);
    const struct api_explain_result *x = result(r, rig_call_json(r, "explain", args));
    buf_addf(&b, "%.*s\n%d of %d\n", STR_ARG(x->summary), x->fitting, x->agents);
    for (uint32_t i = 0; i < x->n_obstacles; i++)
        buf_addf(&b, "%d %.*s\n", x->obstacles[i].agents, STR_ARG(x->obstacles[i].reason));
    for (uint32_t i = 0; i < x->n_nearest; i++)
        buf_addf(&b, "%.*s: %.*s\n", STR_ARG(x->nearest[i].host), STR_ARG(x->nearest[i].missing));
    for (uint32_t i = 0; i < x->n_remedies; i++) buf_addf(&b, "- %.*s\n", STR_ARG(x->remedies[i]));
    return buf_cstr(&b);
}

static const char *new_job_args(const char *more)
{
    static char args[1024];
    snprintf(args, sizeof(args),
             "{\"description\":{\"key\":" KEY("new") ",\"instanceCount\":1,\"taskConfig\":{\"job\":" KEY(
                 "new") ",\"executorConfig\":{\"name\":\"shell\",\"data\":\"true\"}%s}}}",
             more);
    return args;
}

static const char *explain_new(struct rig *r, const char *more)
{
    return explain(r, new_job_args(more));
}

static void offer_three(struct rig *r)
{
    rig_offer(r, "a", 2, 1000, 1000, "rack=r1");
    rig_offer(r, "b", 3, 1000, 1000, "rack=r2");
    rig_offer(r, "c", 8, 50, 1000, "rack=r3");
}

/* ---------------- a config that has not been submitted ---------------- */

static void without_agents(void **state)
{
    assert_string_equal(explain_new(*state, RESOURCES(4, 100, 10)),
                        "There are no agents: Mesos offers nothing, and no task runs.\n0 of 0\n");
}

static void resources_are_missing(void **state)
{
    offer_three(*state);
    assert_string_equal(explain_new(*state, RESOURCES(4, 100, 10)),
                        "None of the 3 agents can start the task now: 2 have too little CPU free, 1 has too little RAM "
                        "free.\n"
                        "0 of 3\n"
                        "2 Insufficient: CPU\n"
                        "1 Insufficient: RAM\n"
                        "host-c: RAM: 100 needed, 50 free\n"
                        "host-b: CPU: 4 needed, 3 free\n"
                        "host-a: CPU: 4 needed, 2 free\n"
                        "- Ask for 3 CPUs instead of 4: host-b has that much free.\n"
                        "- Ask for 50 MB of RAM instead of 100: host-c has that much free.\n");
    assert_string_equal(explain_new(*state, RESOURCES(1, 100, 10)), "2 of 3 agents can start the task now.\n"
                                                                    "2 of 3\n"
                                                                    "1 Insufficient: RAM\n"
                                                                    "host-c: RAM: 100 needed, 50 free\n");
}

static void constraints_are_not_met(void **state)
{
    offer_three(*state);
    assert_string_equal(explain_new(*state, RESOURCES(1, 10, 10) VALUE("rack", "r9")),
                        "None of the 3 agents can start the task now: 3 do not meet the constraint 'rack'.\n"
                        "0 of 3\n"
                        "3 Constraint not satisfied: rack\n"
                        "host-a: Constraint not satisfied: rack is r1\n"
                        "host-b: Constraint not satisfied: rack is r2\n"
                        "host-c: Constraint not satisfied: rack is r3\n"
                        "- Change the constraint 'rack' = r9: 3 agents have r1, r2, r3.\n");
    assert_non_null(strstr(explain_new(*state, RESOURCES(1, 10, 10) VALUE("zone", "r9")),
                           "- Change the constraint 'zone' = r9: 3 agents have no such attribute.\n"));

    const struct api_response *resp =
        rig_call_json(*state, "explain", new_job_args(RESOURCES(1, 10, 10) LIMIT("rack", 0)));
    if (!resp) resp = rig_finish(*state);
    assert_string_equal(rig_answer(*state, resp), "OK: Warning: no agent can satisfy constraint \"rack\"");
    const struct api_explain_result *x = resp->result->explain_result;
    assert_int_equal(x->n_remedies, 1);
    assert_true(str_eq(x->remedies[0], str_c("Allow more than 0 tasks of the job per 'rack', or run fewer.")));
}

/* ---------------- a task that waits ---------------- */

static void the_agents_are_in_use(void **state)
{
    struct rig *r = *state;
    rig_offer(r, "a", 2, 100, 100, NULL);
    rig_create(r, "first", 2, RESOURCES(1, 10, 10));
    rig_run(r, SECOND);
    rig_create(r, "second", 1, RESOURCES(1, 10, 10));
    rig_run(r, SECOND);
    const char *text = explain(r, "{\"job\":" KEY("second") "}");
    assert_non_null(strstr(text, "The only agent cannot start the task now: 1 has no free resources."));
    assert_non_null(strstr(text, "- Wait until tasks terminate. 1 agent is large enough, but in use.\n"));
    assert_non_null(strstr(explain_new(r, RESOURCES(64, 10, 10)),
                           "- Add a larger agent, or ask for less: the task needs 64 CPUs, "
                           "and no eligible agent seems to have more than 2.\n"));
    assert_string_equal(explain(r, "{\"job\":" KEY("first") "}"),
                        "The job has no pending tasks. It has 2 active tasks.\n0 of 0\n");
    char args[256];
    snprintf(args, sizeof(args), "{\"taskId\":\"%s\"}", rig_id(r, "t0").p);
    assert_string_equal(explain(r, args), "The task is not pending, but ASSIGNED on host-a.\n0 of 0\n");
}

static void less_important_tasks_may_go(void **state)
{
    struct rig *r = *state;
    rig_offer(r, "a", 2, 100, 100, NULL);
    rig_offer(r, "b", 1, 100, 100, NULL);
    rig_create(r, "first", 3, RESOURCES(1, 10, 10));
    rig_run(r, SECOND);
    const char *hint =
        "- Wait: after 180 s pending, the task may preempt other tasks. 1 agent has enough preemptible tasks.\n";
    assert_non_null(strstr(explain_new(r, RESOURCES(2, 10, 10) ",\"priority\":1"), hint));
    assert_non_null(strstr(explain_new(r, RESOURCES(2, 10, 10) ",\"tier\":\"preferred\""), hint));
    assert_null(strstr(explain_new(r, RESOURCES(2, 10, 10)), "may preempt"));
    assert_null(strstr(explain_new(r, RESOURCES(3, 10, 10) ",\"priority\":1"), "may preempt"));
}

/* The second failure in a row. */
static void a_flapping_task_waits_for_its_penalty(void **state)
{
    struct rig *r = *state;
    rig_create(r, "j", 1, ",\"isService\":true");
    for (int i = 0; i < 2; i++) {
        rig_offer(r, "a", 2, 1000, 1000, NULL);
        rig_run(r, SECOND);
        rig_status(r, i ? "t1" : "t0", RIG_FAILED);
    }
    assert_non_null(strstr(explain(r, "{\"job\":" KEY("j") "}"), "The task is not pending, but THROTTLED: "));
}

/* ---------------- errors ---------------- */

static void nonsense_is_refused(void **state)
{
    struct rig *r = *state;
    assert_string_equal(rig_answer(r, rig_call_json(r, "explain", "{}")),
                        "INVALID_REQUEST: One of taskId, job and description is required");
    assert_string_equal(rig_answer(r, rig_call_json(r, "explain", "{\"taskId\":\"x\"}")),
                        "INVALID_REQUEST: There is no task with this id");
    assert_true(strncmp(rig_answer(r, rig_call_json(r, "explain", "{\"description\":{\"key\":" KEY("j") "}}")),
                        "INVALID_REQUEST", 15) == 0);
}

/* ---------------- large clusters ---------------- */

/* The rig checks what each step costs. */
static void thousands_of_agents_take_several_steps(void **state)
{
    struct rig *r = *state;
    for (int i = 0; i < 3000; i++) {
        char name[24];
        snprintf(name, sizeof(name), "a%d", i);
        rig_offer(r, name, 1 + i % 3, 1000, 1000, NULL);
    }
    uint64_t steps = r->steps;
    assert_non_null(strstr(explain_new(r, RESOURCES(3, 10, 10)), "1000 of 3000\n2000 Insufficient: CPU\n"));
    assert_true(r->steps - steps >= 6);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(without_agents),
        RIG_TEST(resources_are_missing),
        RIG_TEST(constraints_are_not_met),
        RIG_TEST(the_agents_are_in_use),
        RIG_TEST(less_important_tasks_may_go),
        RIG_TEST(a_flapping_task_waits_for_its_penalty),
        RIG_TEST(nonsense_is_refused),
        RIG_TEST(thousands_of_agents_take_several_steps),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
