/* aurora run */
#include "admin/client/lib/diagnosis.h"
#include "admin/client/lib/output.h"
#include "admin/client/lib/outputs.h"
#include "admin/client/lib/terminal.h"
#include "admin/client/lib/timeout.h"
#include "admin/client/lib/wait.h"
#include "admin/client/task/agent_proxy.h"
#include "admin/client/task/one_off_job.h"
#include "admin/client/verbs.h"
#include "core/thrift/task_messages.h"

#include <math.h>
#include <signal.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <unistd.h>

enum { POLL_MS = 250, QUIET_WAIT_MS = 3000, MAX_TIMEOUT_SECS = 2000000, LAST_CALL_SECS = 10 };

/* After a round with this much output, the next one follows sooner, to stay ahead of trimming. */
enum { BUSY_BYTES = 64 << 10, BUSY_POLL_MS = 20 };

#define LIKE_HINT "For the environment of a job, use 'aurora run ROLE/ENV --like KEY COMMAND'."

static struct one_off o;

/* The job gets a random name, so that any number can run. */
static bool parse_environment(const char *text, void *to, struct buf *why)
{
    bool ok = parse_job_key(textf("%s/run-%.12s", text, client_random_id().p), to, why);
    buf_reset(why);
    if (!ok) buf_addf(why, "'%s' is not a role and an environment, such as www-data/prod. " LIKE_HINT, text);

    /* A job key without its cluster has the form of CLUSTER/ROLE/ENV. */
    const struct job_key *key = to;
    if (ok && !cluster_exists(key->cluster)) {
        struct str mistake =
            strf("'%s' is not [CLUSTER/]ROLE/ENV: there is no cluster %s. " LIKE_HINT, text, key->cluster);
        cluster_explain_unknown(key->cluster, mistake.p);
    }
    return ok;
}

static bool parse_assignment(const char *text, void *to, struct buf *why)
{
    if (*text != '=' && strchr(text, '=')) return parse_texts(text, to, why);
    return buf_fail(why, "'%s' must have a name, '=' and a value", text);
}

static bool parse_timeout(const char *text, void *to, struct buf *why)
{
    double seconds;
    if (!timeout_read(text, 0, MAX_TIMEOUT_SECS, "of at most 23 days", &seconds, why)) return false;
    *(int64_t *)to = (int64_t)ceil(seconds);
    return true;
}

static const struct option options[] = {
    ARGUMENT("[CLUSTER/]ROLE/ENV", parse_environment, &o.key, "where the temporary job is created"),
    COMMAND_WORDS("COMMAND", &o.command, "a program and its arguments, which no shell interprets"),
    VALUE("like", 0, "KEY", parse_job_key, &o.like,
          "take the image, variables, secrets, files, volumes, storage, resources and constraints of this job of the "
          "role"),
    VALUE("image", 0, "IMAGE", parse_text, &o.image, "run it in this image"),
    VALUE("env", 'e', "NAME=VALUE", parse_assignment, &o.variables, "set a variable; may be repeated"),
    VALUE("secret", 0, "NAME=SECRET", parse_assignment, &o.secrets, "set a variable to a secret; may be repeated"),
    VALUE("cpus", 0, "N", parse_text, &o.cpus, "CPUs (default: 0.1)"),
    VALUE("ram", 0, "SIZE", parse_text, &o.ram, "memory (default: 128MB)"),
    VALUE("disk", 0, "SIZE", parse_text, &o.disk, "disk space, which includes the output (default: 128MB)"),
    VALUE("gpus", 0, "N", parse_text, &o.gpus, "GPUs (default: 0)"),
    VALUE("timeout", 0, "TIME", parse_timeout, &o.timeout_secs,
          "after this time, pending or running, kill it and exit with status 9"),
    FLAG("keep", 0, &o.keep, "keep the ended job, for 'aurora task logs' and 'aurora task download'"),
    OPTIONS_END,
};

/* Reads nothing, since the input may be the rest of a script. Returns whether it has warned. */
static bool warn_of_input(void)
{
    int bytes = 0;
    if (isatty(STDIN_FILENO) || ioctl(STDIN_FILENO, FIONREAD, &bytes) != 0 || !bytes) return false;
    warn("standard input is not passed to the command. 'aurora task exec' passes it on; </dev/null avoids this "
         "warning.");
    return true;
}

/* ---- output ---- */

/* The task whose output is being read. stdout is copied byte for byte. Mesos writes its own log to stderr, so that is
 * read as text. */
static struct {
    struct download out;
    struct output err;
    bool has_started;
} attempt;

/* Trimming has overtaken the copy of stdout, in any attempt. */
static bool has_lost_output;

static void print_stderr(const struct output *file, struct str line, void *unused)
{
    (void)file, (void)unused;
    struct buf text = { 0 };
    buf_add_str(&text, line);
    buf_addc(&text, '\n');
    proxy_print_output(true, buf_str(&text));
    buf_release(&text);
}

static enum status copy_stdout(void)
{
    /* A file or a pipe gets nothing after a gap, since a program would take it for what follows directly. */
    if (has_lost_output && !isatty(STDOUT_FILENO)) return STATUS_OK;

    struct download *d = &attempt.out;
    enum status st = proxy_download(d);
    while (d->gap.bytes) {
        /* The command is not killed for this: it may be a migration that only talks much. */
        has_lost_output = true;
        if (isatty(STDOUT_FILENO)) (void)proxy_print_output(false, STR("\n"));
        warn("stdout: %lld bytes of output were removed before they were read. For every byte, run the command with a "
             "--disk that is twice as large as its output.",
             (long long)d->gap.bytes);
        if (!isatty(STDOUT_FILENO)) return STATUS_OK;

        if (d->offset < d->gap.end) d->offset = d->gap.end;
        st = proxy_download(d);
    }
    return st;
}

static enum status copy_stderr(void)
{
    enum status st = STATUS_OK;
    for (bool more = true; more && !st;) {
        st = output_read(&attempt.err, print_stderr, NULL, &more);
        struct arena a = { 0 };
        const char *removed = output_take_removed(&attempt.err, &a);
        if (removed) warn("stderr: %s. A larger --disk keeps more.", removed);
        arena_release(&a);
    }
    return st;
}

/* Until the task has terminated, an error only delays the output. */
static enum status copy_output(bool is_last)
{
    if (!attempt.out.task_id.p) return STATUS_OK;
    attempt.out.quiet = !is_last;
    enum status st = copy_stdout();
    if (st == STATUS_FAILED && !is_last) return STATUS_OK;
    if (!st) st = copy_stderr();
    if (is_last) output_end(&attempt.err, print_stderr, NULL);
    return st || !is_last || !attempt.err.error ? st : fail(STATUS_FAILED, "stderr: %s.", attempt.err.error);
}

/* A task has a successor if Mesos rejected its launch, or if a user restarted it. */
static void follow_task(struct cluster *c, const struct api_scheduled_task *t)
{
    if (!task_has_sandbox(t) || str_eq(t->assigned_task->task_id, attempt.out.task_id)) return;
    if (attempt.has_started) {
        (void)copy_output(true);
        warn("the command was restarted, and runs again on %s", one_line(t->assigned_task->slave_host));
    }
    attempt.has_started = false;
    struct str id = arena_str(&client.arena, t->assigned_task->task_id);
    attempt.out = (struct download){ .cluster = c, .task_id = id, .file = "stdout" };
    attempt.err = (struct output){ .cluster = c, .task_id = id, .file = "stderr", .name = "" };
}

/* ---- the result ---- */

/* Mesos reports a signal only in its message, by its description. 0: there is none. */
static int signal_in(struct str message)
{
    static const char phrase[] = "terminated with signal ";
    const char *found = message.p ? strstr(message.p, phrase) : NULL;
    for (int number = 1; found && number < SIGRTMIN; number++)
        if (strcmp(found + strlen(phrase), strsignal(number)) == 0) return number;
    return 0;
}

static bool has_been(const struct api_scheduled_task *t, enum api_schedule_status status)
{
    for (uint32_t i = 0; i < t->n_task_events; i++)
        if (t->task_events[i].status == status) return true;
    return false;
}

/* What the cluster did to the task. NULL: nothing. */
static const char *interruption_of(const struct api_scheduled_task *t, const struct api_task_exit *e)
{
    const char *host = one_line(t->assigned_task->slave_host);
    if (has_been(t, API_SCHEDULE_STATUS_DRAINING)) return textf("Agent %s was drained.", host);
    if (has_been(t, API_SCHEDULE_STATUS_PREEMPTING)) return "The task was preempted.";
    if (e->status != API_SCHEDULE_STATUS_LOST || str_has_prefix(e->message, MESSAGE_OWN_FAILURE)) return NULL;
    return textf("The task was lost on %s (%s).", host, one_line(e->message));
}

/* A task that never started has no output to miss, but Mesos may have written the cause to it. `t` may be NULL. */
static enum status report_result(const struct api_scheduled_task *t, const struct api_task_exit *e)
{
    if (!e) return fail(STATUS_FAILED, "%s was killed or removed.", o.key.text);
    int signal = signal_in(e->message);
    bool has_exited =
        e->status != API_SCHEDULE_STATUS_KILLED && (e->has_exit_status || e->status == API_SCHEDULE_STATUS_FINISHED);
    enum status copied = copy_output(has_exited || signal);
    if (copied) say("With --keep, the output stays on the agent, for 'aurora task download'.");
    if (!copied && has_lost_output) copied = STATUS_FAILED;

    if (client.json && has_exited) printf("{\"exit\":%d}\n", e->exit_status);
    const char *interruption = t && e->status != API_SCHEDULE_STATUS_FINISHED ? interruption_of(t, e) : NULL;
    if (interruption)
        return fail(has_exited && e->exit_status ? (enum status)e->exit_status : STATUS_FAILED,
                    "%s The command may have run in part or in full, and is not started again.", interruption);
    if (has_exited && e->exit_status) return (enum status)e->exit_status;
    if (has_exited) return copied ? fail(copied, "The command succeeded, but its output is incomplete.") : STATUS_OK;
    return fail(signal ? (enum status)(STATUS_SIGNAL_BASE + signal) : STATUS_FAILED, "The task is %s: %s",
                tenum_name(&api_schedule_status_enum, (int32_t)e->status), one_line(e->message));
}

/* One round of the wait. */
static enum status poll_job(struct cluster *c, int64_t waited_ms, struct arena *a, bool *ret_done)
{
    struct tasks tasks;
    enum status st = tasks_of_job(c, &o.key, false, false, a, &tasks);
    if (st) return st;
    if (tasks.n) follow_task(c, tasks.v);
    if (tasks.n && has_been(tasks.v, API_SCHEDULE_STATUS_RUNNING)) attempt.has_started = true;

    if (tasks.n && status_is_active(tasks.v->status)) {
        bool is_pending = !tasks.v->assigned_task->slave_host.n;
        if (is_pending && waited_ms > QUIET_WAIT_MS) diagnosis_report_wait(c, &o.key, "the command to start");
        return copy_output(false);
    }

    struct api_response *r;
    st = rpc_call(c, API_METHOD_GET_JOB_STATUS, &(struct api_get_job_status_args){ .job = &o.key.job }, RPC_REPEAT, a,
                  &r);
    if (st) return st;
    const struct api_job_status_result *status = r->result->job_status_result;
    *ret_done = !status || !status->active;
    if (!*ret_done) return STATUS_OK;
    return report_result(tasks.n ? tasks.v : NULL, status && status->n_runs ? status->runs[0].last_exit : NULL);
}

static enum status wait_for_command(struct cluster *c)
{
    for (struct wait w = { .pause_ms = POLL_MS, .ends_at_timeout = true }; wait_round(&w);) {
        struct arena a = { 0 };
        bool done = false;
        int64_t copied = attempt.out.offset;
        enum status st = poll_job(c, wait_elapsed_ms(&w), &a, &done);
        w.pause_ms = attempt.out.offset - copied >= BUSY_BYTES ? BUSY_POLL_MS : POLL_MS;
        arena_release(&a);
        if (st || done) return st;
    }
    return fail(STATUS_TIMEOUT, "Timed out after %lld s. Killing the command.", (long long)o.timeout_secs);
}

static enum status run(void)
{
    struct cluster *c;
    struct str file;
    if (!o.command.n) return usage_error(&one_off_run, "a command is required");
    bool has_warned = warn_of_input();
    timeout_start((double)o.timeout_secs, LAST_CALL_SECS, "The command is killed in the background.");
    enum status st = proxy_check_words(&one_off_run, &o.command);
    if (!st) st = cluster_find(o.key.cluster, &c);
    if (!st) st = rpc_wait_ready(c);
    if (!st) st = proxy_check_release(c);
    if (!st) st = one_off_write_file(c, &o, &file);
    if (st) return st;

    terminal_allow_raw_pipes();
    st = one_off_create(c, &o, file);
    if (!st && o.keep) say("Created %s.", o.key.text);
    if (!st) st = wait_for_command(c);
    if (st != STATUS_TIMEOUT) timeout_cancel(); /* the command's own status stands, however long the removal takes */
    if (!has_warned) (void)warn_of_input();     /* the writer of a pipe may be slow to begin */
    proxy_hint_at_shell(st, &o.command);
    keeper_await();
    return st;
}

const struct verb one_off_run = {
    .name = "run",
    .summary = "Run a command once on the cluster, and show its output",
    .description = "It runs as a temporary batch job, without input, and its exit status is that of this program. "
                   "When this program exits or is killed, the job is killed and forgotten. A command that the "
                   "cluster interrupts fails, and is not started again. Options must precede the command.",
    .options = options,
    .run = run,
};
