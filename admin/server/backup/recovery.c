#include "admin/server/backup/recovery.h"

#include "admin/server/backup/backup_secrets.h"
#include "admin/server/backup/backup_tokens.h"
#include "admin/server/backup/staged.h"
#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/logline.h"
#include "core/sched/group_support.h"
#include "core/volumes/restore.h"

#include <assert.h>
#include <stdlib.h>
#include <utlist.h>

enum kind { KIND_STAGED, KIND_SNAPSHOT, KIND_BACKUP, KIND_COMMIT };

struct turn {
    struct turn *prev, *next;
    enum kind kind;
    struct rpc_call *call;
    struct api_response *response; /* in arena */
    struct answer_tasks tasks;     /* of the response, in the staged store */
    bool has_begun_copy;           /* commitRecovery: of the state that it replaces */
    bool has_generation;           /* commitRecovery: the log has begun a new one */
    struct arena arena;
};

/* The first turn of the queue is in progress, the others wait. */
struct recovery {
    struct recovery_config c;
    struct staged staged; /* used by the pool while the first turn is of KIND_STAGED, by the loop otherwise */
    struct turn *head;
    uint32_t n;
    struct image *image; /* of the staged store, to be restored */
    enum { RECOVERY_SERVING, RECOVERY_RESTORING, RECOVERY_STOPPED } state;
    uv_timer_t retry;
    uv_work_t work;
};

static enum kind kind_of(const struct method *m)
{
    switch (method_id(m)) {
    case API_METHOD_SNAPSHOT:
        return KIND_SNAPSHOT;
    case API_METHOD_PERFORM_BACKUP:
        return KIND_BACKUP;
    case API_METHOD_COMMIT_RECOVERY:
        return KIND_COMMIT;
    default:
        return KIND_STAGED;
    }
}

bool recovery_serves(const struct method *m)
{
    return kind_of(m) != KIND_STAGED || staged_serves(m);
}

struct recovery *recovery_new(const struct recovery_config *c)
{
    struct recovery *r = xcalloc(1, sizeof(*r));
    r->c = *c;
    r->work.data = r;
    uv_timer_init(c->loop, &r->retry);
    r->retry.data = r;
    return r;
}

bool recovery_is_restoring(const struct recovery *r)
{
    return r->state == RECOVERY_RESTORING;
}

bool recovery_bars_changes(const struct recovery *r)
{
    return r->head && r->head->has_begun_copy;
}

void recovery_stop(struct recovery *r)
{
    r->state = RECOVERY_STOPPED;
    uv_close((uv_handle_t *)&r->retry, NULL);
}

/* ---------------- answers ---------------- */

static void begin(struct recovery *r);

static void turn_free(void *turn)
{
    struct turn *t = turn;
    arena_release(&t->arena);
    free(t);
}

static struct turn *take_first(struct recovery *r)
{
    struct turn *t = r->head;
    DL_DELETE(r->head, t);
    r->n--;
    return t;
}

/* The response to the first turn no longer needs the staged store, so the next turn may change it. */
static void done(void *recovery)
{
    struct recovery *r = recovery;
    image_unref(r->image);
    r->image = NULL;
    turn_free(take_first(r));
    begin(r);
}

static void answer(struct recovery *r)
{
    rpc_call_respond(r->head->call, &(struct rpc_result){ r->head->response, r->head->tasks, done, r });
}

/* Does nothing for an unset text. */
static void add_note(struct turn *t, struct str text)
{
    if (!text.p) return;
    struct api_response *r = t->response;
    struct api_response_detail *more = ARENA_ARRAY(&t->arena, struct api_response_detail, r->n_details + 1);
    if (r->n_details) memcpy(more, r->details, r->n_details * sizeof(*more));
    more[r->n_details++].message = text;
    r->details = more;
}

static void answer_failure(struct recovery *r, enum api_response_code code, const char *why)
{
    r->head->response->result = NULL;
    response_fail(r->head->response, &r->head->arena, code, why);
    answer(r);
}

/* ---------------- snapshots and backups of the present state ---------------- */

/* The other routes respond exactly as Aurora does. */
static bool reports_files(const struct turn *t)
{
    return rpc_call_request(t->call)->form == RPC_V1;
}

static void report_file(struct recovery *r, const char *name)
{
    struct turn *t = r->head;
    if (!reports_files(t)) return;
    struct api_written_backup *file = ARENA_NEW(&t->arena, struct api_written_backup);
    file->backup_id = arena_str(&t->arena, str_c(name));
    file->host = r->c.hostname;
    file->path = arena_strf(&t->arena, "%s/%s", r->c.dir, name);
    t->response->result = ARENA_NEW(&t->arena, struct api_result);
    t->response->result->written_backup = file;
}

static void on_backup(struct backup_outcome outcome, void *arg)
{
    struct recovery *r = arg;
    if (outcome.err == ERR_CLOSED) return;
    struct turn *t = r->head;

    /* Aurora responds with OK even after a failure. */
    if (outcome.err) {
        answer_failure(r, reports_files(t) ? API_RESPONSE_CODE_ERROR : API_RESPONSE_CODE_OK,
                       arena_textf(&t->arena, "No backup was written to %s: %s", r->c.dir, outcome.why));
        return;
    }
    report_file(r, outcome.name);
    add_note(t, backup_secrets_text(sched_store(r->c.sched), &t->arena));
    answer(r);
}

static void on_snapshot(int err, void *arg)
{
    if (err == ERR_CLOSED) return; /* the process ends */
    if (err)
        answer_failure(arg, API_RESPONSE_CODE_ERROR, err_str(err));
    else
        answer(arg);
}

/* ---------------- commitRecovery ---------------- */

static void on_restored(int err, void *arg)
{
    struct recovery *r = arg;
    if (err) return; /* the process ends, and nobody knows whether the backup is in the log */
    answer(r);
    r->c.on_restored(r->c.arg);
}

static void on_retry(uv_timer_t *t)
{
    begin(t->data);
}

static void on_generation(int err, const char *why, void *arg)
{
    struct recovery *r = arg;
    if (r->state == RECOVERY_STOPPED) return;
    if (err) {
        answer_failure(r, API_RESPONSE_CODE_ERROR_TRANSIENT,
                       arena_textf(&r->head->arena, "The backup was not restored: %s", why));
        return;
    }
    r->head->has_generation = true;
    uv_timer_start(&r->retry, on_retry, 0, 0);
}

static void on_copied(struct backup_outcome outcome, void *arg)
{
    struct recovery *r = arg;
    if (outcome.err == ERR_CLOSED || r->state == RECOVERY_STOPPED) return;
    if (outcome.err) {
        struct str why = arena_strf(&r->head->arena,
                                    "The backup was not restored, since the present state could not be saved in %s: %s",
                                    r->c.dir, outcome.why);
        answer_failure(r, API_RESPONSE_CODE_ERROR, why.p);
        return;
    }
    report_file(r, outcome.name);
    uv_timer_start(&r->retry, on_retry, 0, 0);
}

/* Runs again after each step that it has started. */
static int commit(struct recovery *r)
{
    if (!r->head->has_begun_copy) {
        int err = backup_now(r->c.snapshots, BACKUP_BEFORE_RESTORE, on_copied, r);
        r->head->has_begun_copy = !err;
        return err;
    }

    /* This log may have been begun only to take the backup, so the members of an earlier one must stay out. */
    if (!r->head->has_generation && standby_peers(r->c.standby))
        return standby_change_replicas(r->c.standby, (struct reconfigure_goal){ .restores = true }, on_generation, r);

    if (!r->image) {
        backup_tokens_keep_present(r->staged.store, sched_store(r->c.sched));
        r->image = image_open_all(r->staged.store, r->staged.timestamp_ms);
    }
    int err = stream_snapshot_image(r->c.stream, r->image, on_restored, r);
    if (err) return err;
    r->state = RECOVERY_RESTORING;
    snapshots_stop(r->c.snapshots);
    logline(LOG_WARN, "restoring", "tasks=%u timestamp_ms=%lld framework_id=%.*s", image_count(r->image, IMAGE_TASKS),
            (long long)r->staged.timestamp_ms, STR_ARG(store_framework_id(r->staged.store)));
    return 0;
}

/* ---------------- the queue ---------------- */

static void in_pool(uv_work_t *w)
{
    struct recovery *r = w->data;
    struct turn *t = r->head;
    const struct rpc_request *q = rpc_call_request(t->call);
    bool is_valid = staged_run(&r->staged, r->c.dir, q->method, q->args, t->response, &t->tasks, &t->arena);
    if (!is_valid && q->form == RPC_V1) t->response->response_code = API_RESPONSE_CODE_INVALID_REQUEST;
}

static enum api_method method_of(const struct turn *t)
{
    return method_id(rpc_call_request(t->call)->method);
}

static void answer_download(struct recovery *r)
{
    /* A cron job would otherwise copy the same old file for months. */
    struct backups_health health = { 0 };
    if (r->state != RECOVERY_STOPPED) health = snapshots_backups_health(r->c.snapshots); /* else they may be freed */
    if (health.failure)
        add_note(r->head,
                 arena_strf(&r->head->arena, "The latest attempt to write a backup failed: %s", health.failure));

    /* The next turn does not wait for this client, which may read slowly. */
    struct turn *t = take_first(r);
    begin(r);
    rpc_call_respond(t->call, &(struct rpc_result){ .response = t->response, .release = turn_free, .arg = t });
}

static void after_pool(uv_work_t *w, int status)
{
    assert(status == 0);
    struct recovery *r = w->data;
    struct turn *t = r->head;
    image_unref(r->staged.present);
    r->staged.present = NULL;
    if (method_of(t) == API_METHOD_DOWNLOAD_BACKUP) {
        answer_download(r);
        return;
    }

    bool has_loaded = method_of(t) == API_METHOD_STAGE_RECOVERY && t->response->response_code == API_RESPONSE_CODE_OK;
    if (has_loaded) {
        add_note(t, backup_secrets_text(r->staged.store, &t->arena));
        add_note(t, backup_tokens_text(r->staged.store, sched_store(r->c.sched), &t->arena));
        add_note(t, backup_secrets_loss_text(r->staged.store, sched_store(r->c.sched), &t->arena));
    }
    answer(r);
}

static void run_staged(struct recovery *r)
{
    if (method_of(r->head) == API_METHOD_COMPARE_RECOVERY || method_of(r->head) == API_METHOD_RELOCATE_RECOVERY)
        r->staged.present = image_open_all(sched_store(r->c.sched), r->c.sched->wall_ms);
    int rv = uv_queue_work(r->c.loop, &r->work, in_pool, after_pool);
    assert(rv == 0);
}

/* A download from a new leader of a group begins with a backup: its predecessor may have served a newer one than this
 * directory has. */
static bool needs_own_backup(const struct recovery *r)
{
    if (method_of(r->head) != API_METHOD_DOWNLOAD_BACKUP || !standby_peers(r->c.standby)) return false;
    if (!snapshots_has_backups(r->c.snapshots)) return false;

    /* After a failure the old file is served, with a warning. */
    struct backups_health health = snapshots_backups_health(r->c.snapshots);
    const char *why;
    return !health.has_written && !health.failure && r->c.accepts(&why, r->c.arg);
}

static void on_own_backup(struct backup_outcome outcome, void *arg)
{
    struct recovery *r = arg;
    if (outcome.err != ERR_CLOSED && r->state != RECOVERY_STOPPED) run_staged(r);
}

/* NULL unless the first turn commits a relocated backup, and must not. It is asked again while changes are barred. */
static const char *relocation_obstacle(const struct recovery *r, enum api_response_code *ret_code)
{
    if (r->head->kind != KIND_COMMIT || !r->staged.is_relocated) return NULL;

    /* Java Aurora would start the tasks without their data. A member may only be restarting, so retry. */
    if (sched_group_is_mixed(r->c.sched)) {
        *ret_code = API_RESPONSE_CODE_ERROR_TRANSIENT;
        return "A restore onto new machines waits until all schedulers have reported, and none runs Java Aurora.";
    }
    return restore_obstacle(sched_store(r->c.sched), restore_find(r->staged.store), &r->head->arena).p;
}

/* Why the first turn cannot be done now, or NULL. */
static const char *obstacle(const struct recovery *r, enum api_response_code *ret_code)
{
    *ret_code = API_RESPONSE_CODE_ERROR;
    const char *why = relocation_obstacle(r, ret_code);
    if (why) return why;
    if (r->head->kind == KIND_COMMIT && !r->staged.store) return "No backup loaded.";
    if (r->head->kind == KIND_BACKUP && !snapshots_has_backups(r->c.snapshots)) return "Flag -backup_dir is not set.";
    *ret_code = API_RESPONSE_CODE_ERROR_TRANSIENT;
    return r->c.accepts(&why, r->c.arg) ? NULL : why;
}

static int run_now(struct recovery *r)
{
    if (r->head->kind == KIND_SNAPSHOT) return snapshot_now(r->c.snapshots, on_snapshot, r);
    if (r->head->kind == KIND_BACKUP) return backup_now(r->c.snapshots, BACKUP_OF_SERIES, on_backup, r);
    return commit(r);
}

#define DRY "Dry run: nothing has been done."

static bool is_dry(const struct turn *t)
{
    return rpc_call_request(t->call)->method->writes && rpc_call_options(t->call)->dry_run;
}

static void run_with_storage(struct recovery *r)
{
    enum api_response_code code;
    const char *why = obstacle(r, &code);
    if (why) {
        answer_failure(r, code, why);
        return;
    }
    if (is_dry(r->head)) {
        answer_failure(r, API_RESPONSE_CODE_OK, DRY);
        return;
    }
    int err = run_now(r);
    if (err == ERR_BUSY)
        uv_timer_start(&r->retry, on_retry, SNAPSHOT_RETRY_MS, 0);
    else if (err)
        answer_failure(r, API_RESPONSE_CODE_ERROR, err_str(err));
}

static void begin(struct recovery *r)
{
    if (!r->head || r->state == RECOVERY_STOPPED) return;
    if (needs_own_backup(r) && backup_now(r->c.snapshots, BACKUP_OF_SERIES, on_own_backup, r) == 0) return;

    if (is_dry(r->head) && r->head->kind == KIND_STAGED)
        answer_failure(r, API_RESPONSE_CODE_OK, DRY);
    else if (r->head->kind == KIND_STAGED)
        run_staged(r);
    else
        run_with_storage(r);
}

void recovery_call(struct recovery *r, struct rpc_call *call)
{
    struct turn *t = xcalloc(1, sizeof(*t));
    t->kind = kind_of(rpc_call_request(call)->method);
    t->call = call;
    t->response = rpc_call_response(call, &t->arena);
    if (r->n == LIMIT_RECOVERY_CALLS) {
        response_fail(t->response, &t->arena, API_RESPONSE_CODE_ERROR_TRANSIENT,
                      "Too many calls are waiting for a backup");
        rpc_call_answer(call, t->response);
        turn_free(t);
        return;
    }
    DL_APPEND(r->head, t);
    if (r->n++ == 0) begin(r);
}

void recovery_free(struct recovery *r)
{
    if (!r) return;
    for (struct turn *t = r->head, *next; t; t = next) {
        next = t->next;
        turn_free(t);
    }
    image_unref(r->image);
    staged_release(&r->staged);
    free(r);
}
