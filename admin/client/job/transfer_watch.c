#include "admin/client/job/transfer_watch.h"

#include "admin/client/lib/http.h"
#include "admin/client/lib/output.h"
#include "admin/client/lib/terminal.h"
#include "admin/client/lib/wait.h"
#include "core/platform/backup/transfer/transfer.h"
#include "net/relay_end.h"

#include <signal.h>
#include <unistd.h>

enum { LOOK_MS = 250, QUIET_WAIT_MS = 8000, REQUEST_MS = 40000, BAR_COLUMNS = 30 };

static volatile sig_atomic_t is_interrupted;

static void on_signal(int signo)
{
    is_interrupted = true;
    (void)signal(signo, SIG_DFL);
}

/* ---------------- progress ---------------- */

const char *transfer_bytes_text(int64_t bytes)
{
    if (bytes < 1 << 20) return textf("%.1f KB", (double)bytes / (1 << 10));
    if (bytes < 1 << 30) return textf("%.1f MB", (double)bytes / (1 << 20));
    return textf("%.2f GB", (double)bytes / (1 << 30));
}

static const char *phase_text(const struct api_volume_transfer *t)
{
    enum api_transfer_phase phase = t->phase;
    if (phase == API_TRANSFER_PHASE_STOPPING && t->shared) return "Stopping any tasks that mount it";
    if (phase == API_TRANSFER_PHASE_STOPPING) return "Stopping the instance";
    if (phase == API_TRANSFER_PHASE_COPYING) return "Copying";
    if (phase == API_TRANSFER_PHASE_VERIFYING) return "Verifying";
    return "Preparing";
}

const char *data_name(const struct cluster *c, const struct api_job_key *job, int32_t instance)
{
    if (instance == SHARED_DIRECTORY) return textf("%s (shared)", job_text(c->name, job));
    return textf("%s/%d", job_text(c->name, job), instance);
}

void transfers_select(const struct job_pattern *jobs, struct api_volumes_result *r)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < r->n_transfers; i++)
        if (job_pattern_fits(jobs, r->transfers[i].job)) r->transfers[n++] = r->transfers[i];
    r->n_transfers = n;
}

void transfers_print(const struct cluster *c, const struct api_volumes_result *r)
{
    for (uint32_t i = 0; i < r->n_transfers; i++) {
        const struct api_volume_transfer *t = &r->transfers[i];
        if (transfer_has_ended(t)) continue;
        say("%s: %s by %s. %s, %s so far.", data_name(c, t->job, t->instance),
            t->rehearsal ? "REHEARSAL" : one_line(str_c(tenum_name(&api_transfer_kind_enum, t->kind))),
            one_line(t->user), phase_text(t), transfer_bytes_text(t->bytes));
    }
}

/* Without an expected size it has only the bytes so far. */
static void draw_bar(const struct api_volume_transfer *t, bool is_last)
{
    struct buf line = { 0 };
    terminal_add_control(&line, "\r");
    terminal_add_control(&line, "\033[K");
    if (t->expected_bytes > 0) {
        double part = (double)t->bytes / (double)t->expected_bytes;
        if (part > 1 || (is_last && t->phase != API_TRANSFER_PHASE_FAILED)) part = 1;
        buf_addc(&line, '[');
        for (int i = 0; i < BAR_COLUMNS; i++) buf_addc(&line, i < part * BAR_COLUMNS ? '#' : ' ');
        buf_addf(&line, "] %3.0f%%  ", 100 * part);
    }
    buf_addf(&line, "%s%s", transfer_bytes_text(t->bytes), is_last ? "\n" : "");
    terminal_write_message(&line);
    buf_release(&line);
}

static void show_progress(struct transfer_watch *w, const struct api_volume_transfer *now)
{
    bool wants_bar = now->phase == API_TRANSFER_PHASE_COPYING && now->bytes > 0 && isatty(STDERR_FILENO);
    if (w->has_bar && !wants_bar) draw_bar(now, true);
    if (now->phase != w->transfer.phase && !transfer_has_ended(now)) say("%s.", phase_text(now));
    if (wants_bar) draw_bar(now, false);
    w->has_bar = wants_bar;

    if (now->phase != w->transfer.phase) {
        w->changed_ms = client_now_ms();
        w->has_told_wait = false;
    } else if (now->message.n && !w->has_told_wait && client_now_ms() - w->changed_ms > QUIET_WAIT_MS) {
        say("Waiting: %s.", one_line(now->message));
        w->has_told_wait = true;
    }
}

/* ---------------- asking the leader ---------------- */

static enum status look(struct transfer_watch *w)
{
    struct arena a = { 0 };
    struct api_response *r;
    struct api_job_key job = w->key->job;
    if (is_interrupted && !w->has_aborted) {
        struct api_abort_volume_transfer_args args = { .job = &job,
                                                       .has_shared = w->is_shared,
                                                       .shared = w->is_shared };
        THRIFT_SET(&args, instance, w->transfer.instance);
        args.rehearsal = args.has_rehearsal = w->is_rehearsal;
        (void)rpc_ask(w->cluster, API_METHOD_ABORT_VOLUME_TRANSFER, &args, RPC_REPEAT, &a, &r);
        w->has_aborted = true;
    }
    struct api_list_volumes_args args = { .job = &job };
    enum status st = rpc_ask(w->cluster, API_METHOD_LIST_VOLUMES, &args, RPC_REPEAT, &a, &r);
    const struct api_volumes_result *all = st ? NULL : r->result->volumes_result;
    struct api_volume_transfer *now = NULL;
    for (uint32_t i = 0; all && i < all->n_transfers; i++)
        if (str_eq(all->transfers[i].id, w->transfer.id)) now = &all->transfers[i];
    if (!now) {
        arena_release(&a);
        if (!all) return st ? st : fail_without_result();
        return fail(STATUS_UNKNOWN, "The scheduler no longer lists the transfer. See 'aurora volume list'.");
    }
    w->has_target = false;
    for (uint32_t i = 0; i < all->n_volumes; i++)
        w->has_target |= str_eq(all->volumes[i].id, now->id) && all->volumes[i].state != API_VOLUME_STATE_DELETING;

    show_progress(w, now);
    arena_release(&w->arena);
    w->arena = a;
    w->transfer = *now;
    w->looked_ms = client_now_ms();
    return STATUS_OK;
}

enum status transfer_watch_begin(struct transfer_watch *w, enum api_method method, const void *args)
{
    struct api_response *r;
    enum status st = rpc_wait_ready(w->cluster);
    if (!st) st = rpc_ask(w->cluster, method, args, RPC_ONCE, &client.arena, &r);
    if (st) return st;
    if (!r->result->volumes_result || !r->result->volumes_result->n_transfers) return fail_without_result();

    w->transfer = r->result->volumes_result->transfers[0];
    w->changed_ms = client_now_ms();
    (void)signal(SIGINT, on_signal);
    (void)signal(SIGTERM, on_signal);
    (void)signal(SIGPIPE, SIG_IGN);
    return STATUS_OK;
}

enum status transfer_watch_end(struct transfer_watch *w)
{
    const struct api_volume_transfer *t = &w->transfer;
    enum status st = STATUS_OK;
    for (struct wait wait = { .pause_ms = LOOK_MS }; !st && !transfer_has_ended(t) && wait_round(&wait);) st = look(w);
    (void)signal(SIGINT, SIG_DFL);
    (void)signal(SIGTERM, SIG_DFL);
    if (st) return st;

    if (t->phase != API_TRANSFER_PHASE_FAILED) {
        if (t->warning.n) warn("%s.", one_line(t->warning));
        return STATUS_OK;
    }

    /* A directory has a target host once its renaming has begun. The warning then says where its files may be. */
    st = is_interrupted ? STATUS_INTERRUPTED : STATUS_FAILED;
    if (t->shared && t->target_host.p)
        return fail(st, "The transfer has failed: %s. However, %s.", one_line(t->message), one_line(t->warning));
    return fail(st, "The transfer has failed: %s. The %s is unchanged.", one_line(t->message),
                t->shared ? "directory" : "instance's data");
}

/* ---------------- the archive ---------------- */

static long post(const char *parameters, struct str body, struct buf *response, void *watch)
{
    struct transfer_watch *w = watch;
    if (transfer_has_ended(&w->transfer)) return RELAY_FAILED;
    if ((is_interrupted || client_now_ms() - w->looked_ms >= LOOK_MS) && look(w) != STATUS_OK) return 0;

    struct buf path = { 0 };
    buf_addf(&path, RELAY_CLIENT_ROUTE "?id=%.*s%s", STR_ARG(w->transfer.id), parameters);
    struct http_exchange x = { .cluster = w->cluster,
                               .path = buf_cstr(&path),
                               .body = body,
                               .content_type = "application/octet-stream",
                               .timeout_ms = REQUEST_MS,
                               .answer = *response };
    http_run(&x);
    *response = x.answer;
    if (!x.status) buf_reset(response);
    buf_add(response, x.error.data, x.error.len);
    buf_release(&x.error);
    buf_release(&path);
    return x.status;
}

/* `problem` is that of the file's content, or NULL. */
static void end_relay(struct relay_end *e, bool is_whole, const char *file_name, const char *problem)
{
    bool ok = is_whole && relay_finish(e, 0, "");

    if (e->file_errno)
        relay_fail(e, textf("%s: %s", file_name, problem ? problem : strerror(e->file_errno)));
    else if (!ok)
        relay_fail(e, textf("a request of the client has failed (%s)", buf_cstr(&e->response)));
    buf_release(&e->response);
}

void transfer_watch_receive(struct transfer_watch *w, int fd, const char *file_name)
{
    struct relay_end e = { .post = post, .arg = w };
    end_relay(&e, relay_receive(&e, fd), file_name, NULL);
}

void transfer_watch_send(struct transfer_watch *w, struct import_input *in, const char *file_name,
                         int64_t expected_bytes)
{
    struct relay_end e = {
        .post = post, .arg = w, .expected_bytes = expected_bytes, .read = import_input_read, .source = in
    };
    bool is_whole = relay_send(&e, in->fd);
    end_relay(&e, is_whole, file_name, in->problem);
}
