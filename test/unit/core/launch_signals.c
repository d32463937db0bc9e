/* A stop reaches the command of a Docker task, after whichever system call of the script it arrives. */
/* TIER = "full" */
#include "core/launch/script.h"

#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <sys/ptrace.h>
#include <sys/wait.h>
#include <unistd.h>
#include <cmocka.h>

enum {
    BLOCKED_SECS = 3,  /* in one system call, after which the script is taken to wait for its command */
    MIN_CALLS = 100,   /* until then */
    STOPS_PER_CALL = 2 /* at its entry and its exit */
};

static struct str script_in_docker(struct arena *a)
{
    struct api_task_config task = {
        .job = &(struct api_job_key){ .role = STR("www") },
        .container = &(struct api_container){ .docker = &(struct api_docker_container){ .image = STR("debian") } },
        .executor_config =
            &(struct api_executor_config){ COMMAND_EXECUTOR, .data.str = STR("if :; then exec sleep 20; fi") }
    };
    const struct launch_plan *plan = launch_plan_make(&task, a);
    assert_int_not_equal(plan->processes[0].place, SHELL_IS_PROCESS_1);
    return script_of_process(plan, &plan->processes[0], &(struct launch_policy){ 0 }, FORM_WHOLE_SCRIPT, a);
}

static pid_t start_traced(const char *shell, struct str script)
{
    pid_t pid = fork();
    assert_true(pid >= 0);
    if (pid == 0) {
        setsid();
        if (ptrace(PTRACE_TRACEME, 0, NULL, NULL) == 0) execl(shell, "sh", "-c", script.p, (char *)NULL);
        _exit(127);
    }

    int status;
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_true(WIFSTOPPED(status));
    return pid;
}

/* Leaves the process suspended after that many system calls. Returns false if it has blocked in an earlier one. */
static bool advance(pid_t pid, int calls)
{
    long pending = 0;
    for (int stops = 0; stops < STOPS_PER_CALL * calls; stops += !pending) {
        int status;
        assert_int_equal(ptrace(PTRACE_SYSCALL, pid, NULL, pending), 0);
        alarm(BLOCKED_SECS);
        if (waitpid(pid, &status, 0) < 0) return false;
        alarm(0);
        pending = WSTOPSIG(status) == SIGTRAP ? 0 : WSTOPSIG(status);
    }
    return true;
}

static void interrupt_wait(int number)
{
    (void)number;
}

static void no_stop_is_lost(void **state)
{
    const char *shell = *state;
    struct arena a = { 0 };
    struct str script = script_in_docker(&a);
    assert_int_equal(sigaction(SIGALRM, &(struct sigaction){ .sa_handler = interrupt_wait }, NULL), 0);

    int calls = 0, status;
    for (bool is_suspended = true; is_suspended; calls++) {
        pid_t pid = start_traced(shell, script);
        is_suspended = advance(pid, calls);
        kill(pid, SIGTERM);
        if (!is_suspended) assert_int_equal(waitpid(pid, &status, 0), pid);
        assert_int_equal(ptrace(PTRACE_DETACH, pid, NULL, NULL), 0);

        assert_int_equal(waitpid(pid, &status, 0), pid);
        kill(-pid, SIGKILL);
        int number = WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status) - 128;
        if (number != SIGTERM) fail_msg("%s: status %#x for a stop after %d system calls", shell, status, calls);
    }
    assert_true(calls > MIN_CALLS);
    arena_release(&a);
}

int main(void)
{
    static char sh[] = "/bin/sh", bash[] = "/bin/bash";
    const struct CMUnitTest tests[] = { cmocka_unit_test_prestate(no_stop_is_lost, sh),
                                        cmocka_unit_test_prestate(no_stop_is_lost, bash) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
