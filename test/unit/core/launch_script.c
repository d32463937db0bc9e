/* The script of a task in a Docker container, where only the first process gets the signal.
 * test/e2e/test_launch_commands.py has all kinds of launch, but no bash. */
#include "core/launch/final_exec.h"
#include "core/launch/script.h"
#include "core/thrift/job_options.h"

#include <fcntl.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/ptrace.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>
#include <cmocka.h>

/* The child says "up": just after fork(), it still has the trap and would lose the signal. */
#define SERVER "sh -c 'trap \"sleep 0.3; echo drained; exit 0\" TERM; (echo up; exec sleep 60) & wait'"
#define AFTER_SIGINT(rest) "sh -c 'trap \"echo got; n=1\" INT; echo up; until [ $n ]; do :; done; " rest "'; :"
#define PARENT "exec sh -c 'echo $PPID'"

struct started {
    pid_t pid;
    int output;
};

static struct started start_in_docker(const char *shell, const char *command, struct api_metadata *options,
                                      uint32_t n_options)
{
    struct arena a = { 0 };
    struct api_task_config task = {
        .metadata = options,
        .n_metadata = n_options,
        .job = &(struct api_job_key){ .role = STR("www") },
        .container = &(struct api_container){ .docker = &(struct api_docker_container){ .image = STR("debian") } },
        .executor_config = &(struct api_executor_config){ COMMAND_EXECUTOR, .data.str = str_c(command) }
    };
    const struct launch_plan *plan = launch_plan_make(&task, &a);
    struct str script =
        script_of_process(plan, &plan->processes[0], &(struct launch_policy){ 0 }, FORM_WHOLE_SCRIPT, &a);

    int ends[2];
    assert_int_equal(pipe(ends), 0);
    pid_t pid = fork();
    assert_true(pid >= 0);
    if (pid == 0) {
        setsid();
        (void)signal(SIGINT, SIG_DFL); /* a shell may have started the test in the background */
        (void)signal(SIGQUIT, SIG_DFL);
        dup2(ends[1], STDOUT_FILENO);
        execl(shell, "sh", "-c", script.p, (char *)NULL);
        _exit(127);
    }
    close(ends[1]);
    arena_release(&a);
    return (struct started){ pid, ends[0] };
}

static void collect_output(struct started first, char output[100])
{
    kill(-first.pid, SIGKILL); /* a container ends with its first process */
    ssize_t n = read(first.output, output, 99);
    output[n > 0 ? n : 0] = 0;
    close(first.output);
}

/* Returns the shell's wait status, and what had been printed when it exited. With `stop`, the shell gets SIGTERM after
 * the first line. */
static int run_in_docker(const char *shell, const char *command, bool stop, char output[100])
{
    struct started first = start_in_docker(shell, command, NULL, 0);
    if (stop) {
        assert_int_equal(read(first.output, output, 3), 3);
        kill(first.pid, SIGTERM);
    }

    int status;
    assert_int_equal(waitpid(first.pid, &status, 0), first.pid);
    collect_output(first, output);
    return status;
}

/* Returns when the command has got its stop signal, which is SIGINT. */
static struct started start_and_stop(const char *shell, const char *command)
{
    struct api_metadata options[] = { { STR(OPTION_PROCESS_GROUP), STR("0") },
                                      { STR(OPTION_STOP_SIGNAL), STR("SIGINT") } };
    struct started first = start_in_docker(shell, command, options, 2);
    char output[4];
    assert_int_equal(read(first.output, output, 3), 3);
    kill(first.pid, SIGTERM);
    assert_int_equal(read(first.output, output, 4), 4);
    assert_memory_equal(output, "got\n", 4);
    return first;
}

/* In a task group, the launcher of Mesos shares the script's process group, and passes the script's signal back. */
static void a_repeated_stop_arrives_once(void **state)
{
    (void)state;
    enum { ROUNDS = 12, PAUSE_US = 100 };
    for (int i = 0; i < ROUNDS; i++) {
        char output[100];
        struct started first = start_and_stop(i % 3 ? "/bin/sh" : "/bin/bash", AFTER_SIGINT("sleep 0.1"));
        while (waitpid(first.pid, NULL, WNOHANG) == 0) {
            kill(first.pid, i % 2 ? SIGINT : SIGTERM);
            usleep(PAUSE_US);
        }
        collect_output(first, output);
        assert_string_equal(output, "");
    }
}

static bool is_leaving_call(pid_t pid)
{
    struct __ptrace_syscall_info call = { 0 };
    assert_true(ptrace(PTRACE_GET_SYSCALL_INFO, pid, sizeof(call), &call) > 0);
    return call.op == PTRACE_SYSCALL_INFO_EXIT;
}

/* Sends SIGINT after each system call, and returns the last wait status. Closes `gate` once the script is traced. */
static int interrupt_each_call(pid_t pid, int gate)
{
    enum { PATIENCE_SECS = 30, CALL_STOP = SIGTRAP | 0x80 };
    assert_int_equal(ptrace(PTRACE_SEIZE, pid, NULL, (long)PTRACE_O_TRACESYSGOOD), 0);
    assert_int_equal(ptrace(PTRACE_INTERRUPT, pid, NULL, NULL), 0);
    close(gate);

    int status = 0;
    time_t deadline = time(NULL) + PATIENCE_SECS;
    while (waitpid(pid, &status, 0) == pid && WIFSTOPPED(status) && time(NULL) < deadline) {
        long pending = WSTOPSIG(status) == SIGTRAP || WSTOPSIG(status) == CALL_STOP ? 0 : WSTOPSIG(status);
        if (WSTOPSIG(status) == CALL_STOP && is_leaving_call(pid)) kill(pid, SIGINT);
        assert_int_equal(ptrace(PTRACE_SYSCALL, pid, NULL, pending), 0);
    }
    return status;
}

static void a_repeated_stop_never_hangs_the_script(void **state)
{
    (void)state;
    const char *shells[] = { "/bin/sh", "/bin/bash" };
    for (size_t i = 0; i < 2; i++) {
        /* The command ends at the end of its input. */
        int gate[2];
        assert_int_equal(pipe2(gate, O_CLOEXEC), 0);
        dup2(gate[0], STDIN_FILENO);
        close(gate[0]);

        char output[100];
        struct started first = start_and_stop(shells[i], AFTER_SIGINT("read _"));
        int status = interrupt_each_call(first.pid, gate[1]);
        collect_output(first, output);
        assert_false(WIFSTOPPED(status));
        assert_string_equal(output, "");
    }
}

static void the_signal_is_forwarded(void **state)
{
    (void)state;
    const char *commands[] = { SERVER,
                               "cd / && " SERVER "; sleep 60",
                               "true | " SERVER,
                               "exec 2>&1; " SERVER,
                               "echo bundle exec rails >/dev/null; " SERVER,
                               "cd /; exec " SERVER,
                               "exec " SERVER " | (trap '' TERM; cat)",
                               "true | exec " SERVER,
                               "exec " SERVER " & wait",
                               "if false; then exec true; fi; " SERVER "; sleep 60",
                               "bash -c 'set -m; \"$0\" \"$@\" & wait' " SERVER,
                               "(cd /; exec " SERVER "); sleep 60",
                               "cat >/dev/null <<E\nexec it\nE\n" SERVER "; sleep 60",
                               ": <<A <<- 'B' && true\nA\nexec it\n\tB\n" SERVER "; sleep 60",
                               "# then; exec it\n" SERVER "; sleep 60",
                               ": \"; exec x\" \\; exec y; " SERVER "; sleep 60" };
    char output[100];
    for (size_t i = 0; i < 2 * sizeof(commands) / sizeof(*commands); i++) {
        run_in_docker(i % 2 ? "/bin/sh" : "/bin/bash", commands[i / 2], true, output);
        assert_string_equal(output, "drained\n");
    }
}

static void the_exit_status_is_kept(void **state)
{
    (void)state;
    char output[100];
    int status = run_in_docker("/bin/sh", "echo \"it's\"; exit 7 # comment", false, output);
    assert_true(WIFEXITED(status));
    assert_int_equal(WEXITSTATUS(status), 7);
    assert_string_equal(output, "it's\n");
}

static void a_final_exec_is_the_first_process(void **state)
{
    (void)state;
    const struct {
        const char *command;
        bool is_first;
    } cases[] = { { PARENT, true },
                  { "\n " PARENT " 2>&1", true },
                  { "exec sh -c 'cd / && exec sh -c \"echo \\$PPID\"' || true", true },
                  { PARENT " | cat", false },
                  { PARENT " & wait", false },
                  { "exec 2>&1; " PARENT, true },
                  { "cd / && \\\n A='b c' " PARENT " || die", true },
                  { "# it's next\n" PARENT " # done\n", true },
                  { ": $(echo ';') \"it's\" '\\' \\'\n\n{ " PARENT "; }", true },
                  { "true | true; true & " PARENT, true },
                  { ": <<-\"E\"; true\nit's (\n\tE\n" PARENT, true },
                  { ": $((1 << 2)) >&-\n" PARENT, true },
                  { "if true; then " PARENT "; else echo no >&2; exit 1; fi", true },
                  { "while :; do true && " PARENT "; sleep 1; done", true },
                  { "case a in a | b) " PARENT ";; *) exit 1;; esac", true },
                  { "main() { " PARENT "; }; main \"$@\"", true },
                  { "{ " PARENT "; } | cat", false },
                  { "(" PARENT ")", false },
                  { "true |\n" PARENT, false },
                  { "echo $PPID; exec >&2 2>/dev/null", false },
                  { "echo $PPID; exec sleep 0", false } };
    char output[100];
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        run_in_docker("/bin/sh", cases[i].command, false, output);
        assert_int_equal(strtol(output, NULL, 10) == getpid(), cases[i].is_first);
    }
}

/* The text has no terminator, so that a sanitizer sees a read beyond it. */
static void no_short_text_is_taken_for_an_exec(void **state)
{
    (void)state;
    static const char alphabet[] = "a2 \n\\'\"()<>&|#=-";
    enum { LENGTH = 4 };
    for (uint32_t code = 0; code < 1U << (4 * LENGTH); code++) {
        char text[LENGTH];
        for (int i = 0; i < LENGTH; i++) text[i] = alphabet[(code >> (4 * i)) & 15];
        assert_int_equal(command_ending_of((struct str){ text, LENGTH }).exec, FINAL_EXEC_NONE);
    }
}

static void interrupts_are_not_ignored(void **state)
{
    (void)state;
    char output[100];
    const char *shells[] = { "/bin/sh", "/bin/bash" };
    for (size_t i = 0; i < 2; i++) {
        run_in_docker(shells[i], "trap 'echo got' INT QUIT; kill -INT $$; kill -QUIT $$; echo on", false, output);
        assert_string_equal(output, "got\ngot\non\n");
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_signal_is_forwarded),
        cmocka_unit_test(the_exit_status_is_kept),
        cmocka_unit_test(a_final_exec_is_the_first_process),
        cmocka_unit_test(no_short_text_is_taken_for_an_exec),
        cmocka_unit_test(interrupts_are_not_ignored),
        cmocka_unit_test(a_repeated_stop_arrives_once),
        cmocka_unit_test(a_repeated_stop_never_hangs_the_script),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
