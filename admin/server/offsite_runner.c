#include "admin/server/offsite_runner.h"

#include "admin/server/config/offsite_file.h"
#include "admin/server/offsite/layout.h"
#include "admin/server/offsite/tasks.h"
#include "core/base/err.h"
#include "net/handles.h"

#include <stdlib.h>
#include <utlist.h>

enum runner_state { RUNNER_NEEDS_BACKUP, RUNNER_AWAITS_BACKUP, RUNNER_READY, RUNNER_WORKS, RUNNER_DONE };

struct offsite_runner {
    struct offsite_run run; /* the thread's while it works */
    struct app *app;
    enum runner_state state;
    uv_thread_t thread;
    atomic_bool has_result;
    uv_async_t wake;
    uv_timer_t *tick;
    struct offsite_runner *next;
};

static void fail(struct offsite_runner *r, const char *what, const char *why)
{
    r->run.result.error = arena_strf(&r->run.arena, "the leader cannot %s: %s", what, why);
    r->state = RUNNER_DONE;
}

/* ---------------- the state's backup file ---------------- */

static bool count_jobs(const struct role *role, void *sum)
{
    *(uint32_t *)sum += role->n_in_use > role->n_jobs ? role->n_in_use : role->n_jobs;
    return true;
}

static void on_backup(struct backup_outcome outcome, void *runner)
{
    struct offsite_runner *r = runner;
    r->state = RUNNER_READY;
    if (outcome.err)
        fail(r, "write to -backup_dir", outcome.why ? outcome.why : err_str(outcome.err));
    else
        r->run.backup_name = arena_str(&r->run.arena, str_c(outcome.name)).p;
}

static void request_backup(struct offsite_runner *r)
{
    struct app *a = r->app;
    int err = r->run.is_cancelled ? ERR_CLOSED : backup_now(a->snapshots, BACKUP_OF_SERIES, on_backup, r);
    if (err && err != ERR_BUSY) fail(r, "write to -backup_dir", err_str(err));
    if (err) return;

    uint32_t n_jobs = 0;
    store_each_role(sched_store(a->sched), count_jobs, &n_jobs);
    r->run.state_tags = layout_state_tags(flag_str(a->flags, FLAG_cluster_name), n_jobs, &r->run.arena);
    r->state = RUNNER_AWAITS_BACKUP;
}

/* ---------------- the thread ---------------- */

static void work_in_thread(void *runner)
{
    struct offsite_runner *r = runner;
    offsite_perform(&r->run);
    r->has_result = true;
    (void)uv_async_send(&r->wake);
}

static void start_thread(struct offsite_runner *r)
{
    r->state = RUNNER_WORKS;
    int err = uv_thread_create(&r->thread, work_in_thread, r);
    if (err) fail(r, "start a thread", uv_strerror(err));
}

static void serve_thread(struct offsite_runner *r)
{
    struct app *a = r->app;
    if (r->has_result) {
        (void)uv_thread_join(&r->thread);
        r->state = RUNNER_DONE;
    } else if (r->run.work->transfer_id.p && !r->run.is_cancelled && steps_run(a)) {
        if (!handover_serve(&r->run.handover, a->site, a->sched, uv_now(a->loop))) r->run.is_cancelled = true;
    }
}

/* ---------------- the life of a runner ---------------- */

static void free_runner(uv_handle_t *wake)
{
    struct offsite_runner *r = wake->data;
    handover_release(&r->run.handover);
    arena_release(&r->run.arena);
    free(r);
}

static void advance(struct offsite_runner *r)
{
    struct app *a = r->app;
    if (a->phase == PHASE_STOPPING) r->run.is_cancelled = true;
    if (r->state == RUNNER_NEEDS_BACKUP && (steps_run(a) || r->run.is_cancelled)) request_backup(r);
    if (r->state == RUNNER_READY) start_thread(r);
    if (r->state == RUNNER_WORKS) serve_thread(r);

    /* The result waits while a backup is being restored, since this leader goes on if that fails. */
    if (r->state != RUNNER_DONE || (!steps_run(a) && a->phase != PHASE_STOPPING)) return;

    LL_DELETE(a->offsite_runners, r);
    loop_handle_free(r->tick);
    uv_close((uv_handle_t *)&r->wake, free_runner);
    if (r->run.has_traits) offsite_set_traits(a->sched, r->run.traits);
    if (steps_run(a))
        pipeline_step(a->pipeline, &(struct sched_event){ .type = EV_OFFSITE, .offsite = &r->run.result });
}

static void on_wake(uv_async_t *wake)
{
    advance(wake->data);
}

static void on_tick(uv_timer_t *tick)
{
    advance(tick->data);
}

static void start_runner(struct app *a, const struct offsite_work *work)
{
    struct offsite_runner *r = xcalloc(1, sizeof(*r));
    r->app = a;
    r->state = work->task == OFFSITE_COPY_STATE ? RUNNER_NEEDS_BACKUP : RUNNER_READY;
    r->run.work = offsite_work_copy(work, &r->run.arena);
    r->run.flags = a->flags;
    r->run.lineage = lineage_of(sched_store(a->sched));
    r->run.result.id = work->id;
    r->run.handover = (struct handover){ .transfer_id = r->run.work->transfer_id,
                                         .side = work->task == OFFSITE_COPY_DATA ? SIDE_RECEIVER : SIDE_SENDER,
                                         .is_cancelled = &r->run.is_cancelled,
                                         .wake = &r->wake };
    handover_init(&r->run.handover);

    r->wake.data = r;
    (void)uv_async_init(a->loop, &r->wake, on_wake);
    r->tick = loop_timer_new(a->loop, r);
    uv_timer_start(r->tick, on_tick, 1, SNAPSHOT_RETRY_MS);
    LL_PREPEND(a->offsite_runners, r);
}

void offsite_runner_carry_out(const struct effect *e, void *app)
{
    struct app *a = app;
    if (a->phase == PHASE_STOPPING) return;
    if (e->offsite->task != OFFSITE_CANCEL) {
        start_runner(a, e->offsite);
        return;
    }
    for (struct offsite_runner *r = a->offsite_runners; r; r = r->next)
        if (r->run.work->id == e->offsite->id) r->run.is_cancelled = true;
}

void offsite_runner_wake(void *app)
{
    struct app *a = app;
    for (struct offsite_runner *r = a->offsite_runners; r; r = r->next) (void)uv_async_send(&r->wake);
}

/* ---------------- settings ---------------- */

int offsite_runner_open(struct app *a, struct buf *err_text)
{
    const char *path = flag_text(a->flags, FLAG_offsite_file);
    bool is_read_only = flag_bool(a->flags, FLAG_offsite_read_only);
    if (!path) {
        offsite_configure(a->sched, OFFSITE_OFF);
        offsite_set_traits(a->sched, (struct offsite_traits){ .is_given_up = is_read_only });
        return 0;
    }
    if (!is_read_only && !flag_text(a->flags, FLAG_backup_dir))
        return flags_error(err_text, "flag -offsite_file needs -backup_dir, from which the state is copied");

    struct arena scratch = { 0 };
    struct offsite_file file;
    const char *problem = offsite_file_read(path, &file, &scratch);
    if (problem) buf_addf(err_text, "flag -offsite_file: %s: %s", path, problem);
    arena_release(&scratch);
    if (problem) return ERR_INVALID;

    offsite_configure(a->sched, is_read_only ? OFFSITE_READ_ONLY : OFFSITE_ON);
    offsite_set_traits(a->sched, file.traits);
    return 0;
}
