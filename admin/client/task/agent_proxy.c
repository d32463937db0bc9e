#include "admin/client/task/agent_proxy.h"

#include "admin/client/lib/diagnosis.h"
#include "admin/client/lib/outputs.h"
#include "admin/client/lib/wait.h"
#include "core/base/text.h"
#include "core/json/tree.h"
#include "core/json/write.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    STATUS_NOT_FOUND = 127,
    HTTP_METHOD_NOT_ALLOWED = 405,
    HTTP_GONE = 410,
    DOWNLOAD_ATTEMPTS = 5,
    DOWNLOAD_RETRY_MS = 1000
};

enum status proxy_check_release(struct cluster *c)
{
    struct rpc_page page;
    enum status st = rpc_get_page(c, "/api/v1/exec/input", &client.arena, &page);
    if (st || page.status == HTTP_METHOD_NOT_ALLOWED) return st;
    return fail(STATUS_UNKNOWN, RPC_UNKNOWN_CALL, c->url);
}

bool task_has_sandbox(const struct api_scheduled_task *t)
{
    return t->assigned_task->slave_host.n && t->status != API_SCHEDULE_STATUS_ASSIGNED;
}

enum status fail_without_tasks(struct cluster *c, const struct job_key *key)
{
    const struct api_job_status_result *s = diagnosis_fetch(c, &(struct job_key){ .job = key->job }, &client.arena);
    const char *job = job_text(c->name, &key->job);
    if (s && s->cron_schedule.p && !s->n_runs)
        return fail(STATUS_PARAMETER, "%s has not run yet. 'aurora cron start' runs it now.", job);
    if (s && !key->has_instances)
        return fail(STATUS_PARAMETER, "%s exists, but the scheduler keeps none of its tasks.", job);
    return fail(STATUS_PARAMETER, "%s was not found, or has no such instance.", key->text);
}

enum status proxy_choose_task(struct cluster *c, const struct job_key *key, enum task_choice choice,
                              struct str *ret_task_id)
{
    struct tasks tasks;
    if (key->n_instances > 1) return fail(STATUS_PARAMETER, "Name one instance (got %u).", key->n_instances);
    enum status st = proxy_check_release(c);
    if (!st) st = tasks_of_job(c, key, false, false, &client.arena, &tasks);
    if (st) return st;
    if (!tasks.n) return fail_without_tasks(c, key);

    for (uint32_t i = 0; i < tasks.n; i++) {
        const struct api_scheduled_task *t = &tasks.v[i];
        bool is_newest = i == 0 || t[-1].assigned_task->instance_id != t->assigned_task->instance_id;
        if (!task_has_sandbox(t)) continue;
        if (choice == TASK_RUNNING && !status_is_active(t->status)) continue;
        if (choice == TASK_PREVIOUS && is_newest) continue;
        if (choice == TASK_LATEST && !is_newest)
            warn("instance %d has no sandbox now; using its last run", t->assigned_task->instance_id);
        *ret_task_id = t->assigned_task->task_id;
        return STATUS_OK;
    }
    if (choice == TASK_PREVIOUS) return fail(STATUS_FAILED, "%s has no previous run.", key->text);
    return fail(STATUS_FAILED, "Instance %d of %s is not running: it is %s.", tasks.v->assigned_task->instance_id,
                key->text, tenum_name(&api_schedule_status_enum, (int32_t)tasks.v->status));
}

enum status proxy_fail(long http_status, struct str body, const char *cause)
{
    if (!http_status) return fail(STATUS_NETWORK, "%s", cause);
    enum status st = http_status == 401 || http_status == 403 ? STATUS_AUTH : STATUS_FAILED;
    if (st == STATUS_AUTH && *cause) return fail(st, "%s", cause);
    struct str error = member_string(node_read(body, &client.arena), "error");
    if (error.n) return fail(st, "%.*s.", STR_ARG(error));
    return fail(st, "The scheduler responded with HTTP status %ld.%s", http_status,
                http_status == 401 ? " Check its credentials in ~/.aurora/passwords or ~/.netrc." : "");
}

struct transfer {
    struct download *d;
    enum status stopped; /* why the client has ended it */
};

static bool on_piece(struct str piece, void *transfer)
{
    struct transfer *t = transfer;
    struct download *d = t->d;
    if (d->on_data ? !d->on_data(piece, d->arg) : !proxy_print_output(false, piece)) t->stopped = STATUS_CRASH;
    d->offset += piece.n;
    return !t->stopped;
}

/* Returns whether the response reports a gap. */
static bool read_gap(struct http_exchange *x, struct arena *a, struct download_gap *ret)
{
    if (x->status != HTTP_GONE) return false;
    const struct node *error = node_read(str_c(buf_cstr(&x->answer)), a);
    const struct node *removed = node_member(error, "removed"), *next = node_member(error, "next");
    if (!removed || !next) return false;
    *ret = (struct download_gap){ .bytes = (int64_t)removed->number, .end = (int64_t)next->number };
    return true;
}

enum status proxy_download(struct download *d)
{
    enum status st = STATUS_OK;
    int failures = 0;
    d->gap = (struct download_gap){ 0 };
    for (struct wait w = { .pause_ms = DOWNLOAD_RETRY_MS }; wait_round(&w);) {
        struct arena a = { 0 };
        struct transfer t = { .d = d };
        const char *path = output_path("download", d->task_id, d->sidecar, "file", d->file, &a);
        if (d->skips_gaps) path = arena_textf(&a, "%s&skip=1", path);
        int64_t from = d->offset;
        struct http_exchange x = { .cluster = d->cluster,
                                   .path = arena_textf(&a, "%s&offset=%lld", path, (long long)from),
                                   .on_piece = on_piece,
                                   .only_success = true,
                                   .arg = &t };
        http_run(&x);

        bool is_transient = !x.status || x.status == 429 || x.status == 503;
        failures = d->offset > from ? 0 : failures + 1;
        bool knows_offset = !d->skips_gaps || d->offset == from;
        if (is_transient) d->cluster->url = NULL;
        if (t.stopped)
            st = t.stopped;
        else if (read_gap(&x, &a, &d->gap))
            st = STATUS_FAILED;
        else if (x.status != 200 && (!is_transient || !knows_offset || failures == DOWNLOAD_ATTEMPTS))
            st = d->quiet ? STATUS_FAILED : proxy_fail(x.status, str_c(buf_cstr(&x.answer)), buf_cstr(&x.error));
        http_release(&x);
        arena_release(&a);
        if (st || x.status == 200) break;
    }
    return st;
}

enum status proxy_check_words(const struct verb *v, const struct texts *words)
{
    for (uint32_t i = 0; i < words->n; i++) {
        const uint8_t *p = (const uint8_t *)words->v[i];
        for (size_t left = strlen(words->v[i]), n = 0; left; p += n, left -= n) {
            n = utf8_length(p, left);
            if (!n) return usage_error(v, "word %u of the command is not UTF-8", i + 1);
        }
    }
    return STATUS_OK;
}

void proxy_hint_at_shell(enum status status, const struct texts *words)
{
    if ((int)status == STATUS_NOT_FOUND && words->n == 1 && strpbrk(words->v[0], " ;|$"))
        say("No shell interprets the command. To use one, write sh -c before it.");
}

void proxy_catch_signal(int number, void (*handler)(int))
{
    if (signal(number, handler) == SIG_IGN) (void)signal(number, SIG_IGN);
}

static struct {
    pid_t pid;
    int socket;
    const char *interrupted;
} keeper = { .socket = -1 };

void keeper_await(void)
{
    if (keeper.socket < 0) return;
    close(keeper.socket);
    keeper.socket = -1;
    waitpid(keeper.pid, NULL, 0);
}

/* A second signal ends only the wait. */
static void on_signal(int number)
{
    sigset_t none;
    (void)signal(number, SIG_DFL);
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    (void)!write(STDERR_FILENO, keeper.interrupted, strlen(keeper.interrupted));
    keeper_await();
    _exit(STATUS_SIGNAL_BASE + number);
}

pid_t keeper_fork(const char *interrupted, int *ret_socket)
{
    keeper.interrupted = interrupted;
    proxy_catch_signal(SIGINT, on_signal);
    proxy_catch_signal(SIGTERM, on_signal);

    int ends[2];
    (void)fflush(stdout);
    keeper.pid = socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0 ? fork() : -1;
    if (keeper.pid < 0) {
        say("Cannot start a process: %s", strerror(errno));
        return -1;
    }
    close(ends[keeper.pid > 0]);
    *ret_socket = keeper.socket = ends[keeper.pid == 0];
    if (keeper.pid > 0) return keeper.pid;

    setsid();
    static const int signals[] = { SIGINT, SIGTERM, SIGHUP, SIGPIPE };
    for (size_t i = 0; i < sizeof(signals) / sizeof(*signals); i++) (void)signal(signals[i], SIG_IGN);
    http_forget_connections();
    return 0;
}

bool proxy_print_output(bool is_stderr, struct str data)
{
    FILE *to = is_stderr && !client.json ? stderr : stdout;
    struct buf line = { 0 };
    if (client.json) {
        json_begin_object(&line);
        json_add_base64_field(&line, is_stderr ? "stderr" : "stdout", data);
        json_end_object(&line);
        buf_addc(&line, '\n');
        data = buf_str(&line);
    }
    bool ok = fwrite(data.p, 1, data.n, to) == data.n && fflush(to) == 0;
    if (!ok)
        fail(STATUS_CRASH, "The output cannot be written. %s. Free some space or write it elsewhere, and try again.",
             strerror(errno));
    buf_release(&line);
    return ok;
}
