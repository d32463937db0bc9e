/* The guesses of final_exec.c and shell_place.c. They are frozen: a row may be added here, but none may change. */
#include "core/launch/shell_place.h"

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

static void expect(const char *command, enum shell_place place, bool warns)
{
    struct api_task_config task = { .container = &(struct api_container){
                                        .docker = &(struct api_docker_container){ .image = STR("a") } } };
    struct shell_choice got = shell_choose_place(&task, &(struct api_command_task){ .command = str_c(command) });
    if (got.place != place || (got.doubts_init || got.doubts_group) != warns)
        fail_msg("%s: place %d, doubts %d and %d", command, got.place, got.doubts_init, got.doubts_group);
}

static void a_shell_that_may_remain_gets_the_init(void **state)
{
    (void)state;
    expect("if a; then server; rm b; else exec server; fi", SHELL_LEADS_GROUP, true);
    expect("if a\nthen\nexec b\nelif c\nthen\nserver | tee\nelse\nexec d\nfi\n", SHELL_LEADS_GROUP, true);
    expect("if a; then server; if b; then echo; fi; else exec c; fi", SHELL_LEADS_GROUP, true);
    expect("if a; then if b; then server; else exec c; fi; else exec d; fi", SHELL_LEADS_GROUP, true);
    expect("case $a in b) server; echo;; c | d) exec e;; esac", SHELL_LEADS_GROUP, true);
    expect("case $a in\nb)\nserver\n;;\n*)\nexec c\n;;\nesac", SHELL_LEADS_GROUP, true);
    expect("if a; then server; exit $?; fi; exec b", SHELL_LEADS_GROUP, true);
    expect("[ -z $a ] && server || exec b", SHELL_LEADS_GROUP, true);
    expect("main() { if a; then server; else exec b; fi; }; main", SHELL_LEADS_GROUP, true);
    expect("if a; then exec b; else server; fi", SHELL_LEADS_GROUP, false);
}

static void a_shell_that_always_execs_is_process_1(void **state)
{
    (void)state;
    expect("a; if b; then c; exec d; elif e; then exec f; else g; exec h; fi", SHELL_IS_PROCESS_1, false);
    expect("if a; then b; else c; fi; exec init", SHELL_IS_PROCESS_1, false);
    expect("if a; then b; if c; then exec d; else exec e; fi; else exec f; fi", SHELL_IS_PROCESS_1, false);
    expect("if ! a; then cat log; exit 1; else exec init; fi", SHELL_IS_PROCESS_1, false);
    expect("if a; then echo done; exit 0; fi; exec init", SHELL_IS_PROCESS_1, false);
    expect("if a; then b || exit; fi; exec init", SHELL_IS_PROCESS_1, false);
    expect("case $a in b | c) exec d;; e) f; exit 2;; *) exec g;; esac", SHELL_IS_PROCESS_1, false);
    expect("grep -q a b || exec init", SHELL_IS_PROCESS_1, false);
    expect("exec sh -c 'setsid helper 2>&1 & exec init'", SHELL_IS_PROCESS_1, false);
    expect("exec init --no-setsid a", SHELL_IS_PROCESS_1, false);
    expect("exec setsid -w a", SHELL_IS_PROCESS_1, false);
}

static void a_program_that_starts_a_group_gets_none(void **state)
{
    (void)state;
    expect("echo $$ >pid; exec nice /usr/bin/setsid -- a 2>&1", SHELL_IN_OUR_GROUP, false);
    expect("if a; then exec setsid b; fi; c", SHELL_IN_OUR_GROUP, false);
    expect("cd a && setsid b", SHELL_IN_OUR_GROUP, false);
    expect("exec sh -c 'exec setsid a'", SHELL_IN_OUR_GROUP, false);
    expect("exec python3 -c 'import os; os.setsid()'", SHELL_IN_OUR_GROUP, false);

    expect("setsid a & b; kill -TERM -$$", SHELL_LEADS_GROUP, false);
    expect("setsid a; b", SHELL_LEADS_GROUP, true);
    expect("trap 'kill -- -$$' EXIT; setsid a", SHELL_LEADS_GROUP, true);
}

static void job_control_is_seen(void **state)
{
    (void)state;
    assert_true(shell_uses_job_control(STR("set -m")));
    assert_true(shell_uses_job_control(STR("set -e; bash -c 'set -umx; a & wait'")));
    assert_true(shell_uses_job_control(STR("a\nset -o monitor\nb")));

    assert_false(shell_uses_job_control(STR("set -")));
    assert_false(shell_uses_job_control(STR("set -e; make; set +m; set -- m")));
    assert_false(shell_uses_job_control(STR("reset -m; a --set -m")));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_shell_that_may_remain_gets_the_init),
        cmocka_unit_test(a_shell_that_always_execs_is_process_1),
        cmocka_unit_test(a_program_that_starts_a_group_gets_none),
        cmocka_unit_test(job_control_is_seen),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
