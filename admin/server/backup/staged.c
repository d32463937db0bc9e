#include "admin/server/backup/staged.h"

#include "admin/server/backup/backup_series.h"
#include "admin/server/backup/compression.h"
#include "admin/server/backup/inventory.h"
#include "admin/server/backup/relocation.h"
#include "core/base/err.h"
#include "core/platform/apps/destruction/destruction.h"
#include "core/platform/apps/release/release.h"

#include <assert.h>
#include <unistd.h>

struct query {
    struct staged *g;
    const char *dir;
    const void *args;
    struct api_response *r;
    struct answer_tasks *tasks;
    struct arena *a;
    bool is_invalid; /* an argument is the cause of the error */
};

void response_fail(struct api_response *r, struct arena *a, enum api_response_code code, const char *text)
{
    r->response_code = code;
    r->n_details = 1;
    r->details = ARENA_NEW(a, struct api_response_detail);
    r->details->message = arena_str(a, str_c(text));
}

static void fail(struct query *q, const char *before, struct str what, const char *behind, const char *why)
{
    struct buf b = { 0 };
    buf_addf(&b, "%s%.*s%s%s", before, STR_ARG(what), behind, why);
    response_fail(q->r, q->a, API_RESPONSE_CODE_ERROR, buf_cstr(&b));
    buf_release(&b);
}

static void fail_missing(struct query *q, struct str path)
{
    q->is_invalid = true;
    fail(q, "Backup ", path, " does not exist.", "");
}

/* ERROR with an empty message: what Aurora answers when an argument makes it throw a NullPointerException. */
static void fail_blank(struct query *q)
{
    response_fail(q->r, q->a, API_RESPONSE_CODE_ERROR, NULL);
}

static bool has_folder(struct query *q)
{
    if (q->dir) return true;
    response_fail(q->r, q->a, API_RESPONSE_CODE_ERROR, "Flag -backup_dir is not set.");
    return false;
}

static bool is_loaded(struct query *q)
{
    if (q->g->store) return true;
    response_fail(q->r, q->a, API_RESPONSE_CODE_ERROR, "No backup loaded.");
    return false;
}

static struct api_result *result(struct query *q)
{
    return q->r->result = ARENA_NEW(q->a, struct api_result);
}

/* ---------------- the methods ---------------- */

static void list_backups(struct query *q)
{
    struct buf why = { 0 };
    struct api_list_backups_result *l = ARENA_NEW(q->a, struct api_list_backups_result);
    if (!has_folder(q)) return;
    l->has_backups = true;
    if (backup_list(q->dir, &l->backups, &l->n_backups, q->a, &why) == 0)
        result(q)->list_backups_result = l;
    else
        fail(q, "Failed to list ", str_c(q->dir), ": ", buf_cstr(&why));
    buf_release(&why);
}

static void download(struct query *q)
{
    const struct api_download_backup_args *args = q->args;
    if (!has_folder(q)) return;
    if (args->offset < 0) {
        q->is_invalid = true;
        fail(q, "offset must not be negative (got ", arena_strf(q->a, "%lld", (long long)args->offset), ")", "");
        return;
    }

    struct buf why = { 0 };
    struct api_backup_part *part = ARENA_NEW(q->a, struct api_backup_part);
    if (backup_series_read_newest(q->dir, args->offset, part, q->a, &why) == 0)
        result(q)->backup_part = part;
    else
        fail(q, "Failed to read the newest backup in ", str_c(q->dir), ": ", buf_cstr(&why));
    buf_release(&why);
}

static void load(struct query *q, struct str path)
{
    struct buf why = { 0 };
    struct backup_head head;
    int err = backup_read(path.p, &q->g->store, &head, &why);
    if (!err) {
        q->g->timestamp_ms = head.timestamp_ms;
        releases_interrupt(q->g->store);
        destructions_cancel(q->g->store);
    }
    if (err == ERR_NOT_FOUND)
        fail_missing(q, path);
    else if (err)
        fail(q, err == ERR_IO ? "Failed to read backup " : "Failed to decode backup ", path, ": ", buf_cstr(&why));
    buf_release(&why);
}

static void stage(struct query *q)
{
    const struct api_stage_recovery_args *args = q->args;
    if (!args->backup_id.p) {
        fail_blank(q);
        return;
    }
    if (!has_folder(q)) return;
    if (!backup_name_valid(args->backup_id)) {
        q->is_invalid = true;
        fail(q, "'", args->backup_id, "' is not the name of a backup.", "");
        return;
    }
    struct str path = arena_strf(q->a, "%s/%.*s", q->dir, STR_ARG(args->backup_id));
    struct str compressed = arena_strf(q->a, "%s" COMPRESSED_SUFFIX, path.p);
    if (access(path.p, F_OK) != 0 && access(compressed.p, F_OK) == 0) path = compressed;
    if (access(path.p, F_OK) != 0)
        fail_missing(q, path);
    else if (q->g->store)
        response_fail(q->r, q->a, API_RESPONSE_CODE_ERROR, "Another backup is already loaded.");
    else
        load(q, path);
}

/* Returns false if the query was refused. Offset and limit are ignored, as in Aurora. */
static bool find(struct query *q, const struct api_task_query *sent, struct task_list *ret)
{
    if (!sent) {
        fail_blank(q);
        return false;
    }
    if (!is_loaded(q)) return false;
    struct api_task_query *normal = thrift_clone(&api_task_query_desc, sent, q->a);
    thrift_normalize(&api_task_query_desc, normal, q->a);
    *ret = store_query(q->g->store, normal, q->a);
    return true;
}

static void query_tasks(struct query *q)
{
    const struct api_query_recovery_args *args = q->args;
    struct task_list l;
    if (!find(q, args->query, &l)) return;
    struct api_query_recovery_result *found = ARENA_NEW(q->a, struct api_query_recovery_result);
    found->has_tasks = true;
    *q->tasks = (struct answer_tasks){ .v = l.v, .n = l.n, .array = &found->tasks, .count = &found->n_tasks };
    result(q)->query_recovery_result = found;
}

static void compare(struct query *q)
{
    assert(q->g->present);
    if (!is_loaded(q)) return;
    struct image *backup = image_open_all(q->g->store, 0);
    result(q)->recovery_plan = inventory_compare(q->g->present, backup, q->a);
    image_unref(backup);
}

static void delete_tasks(struct query *q)
{
    const struct api_delete_recovery_tasks_args *args = q->args;
    struct task_list l;
    if (!find(q, args->query, &l)) return;
    struct api_remove_tasks remove = { .has_task_ids = true, .n_task_ids = l.n };
    remove.task_ids = ARENA_ARRAY(q->a, struct str, l.n);
    for (uint32_t i = 0; i < l.n; i++) remove.task_ids[i] = arena_str(q->a, l.v[i]->id);
    int err = store_apply(q->g->store, &(struct api_op){ .remove_tasks = &remove });
    assert(err == 0);
}

static bool restore_ok(struct query *q, const struct api_restore *restore)
{
    if (!restore || !restore->copy_id.n || !restore->cluster.n) {
        response_fail(q->r, q->a, API_RESPONSE_CODE_INVALID_REQUEST, "restore needs copyId and cluster.");
        return false;
    }
    for (uint32_t i = 0; i < restore->n_awaited; i++) {
        if (relocation_name_valid(restore->awaited[i])) continue;
        q->is_invalid = true;
        fail(q, "awaited must have ROLE/ENV/JOB/INSTANCE or ROLE/ENV/NAME (got \"", restore->awaited[i], "\")", "");
        return false;
    }
    return true;
}

static void relocate_backup(struct query *q)
{
    const struct api_relocate_recovery_args *args = q->args;
    assert(q->g->present);
    if (!restore_ok(q, args->restore) || !is_loaded(q)) return;
    if (q->g->is_relocated) {
        response_fail(q->r, q->a, API_RESPONSE_CODE_ERROR, "The loaded backup is already relocated.");
        return;
    }
    if (!q->g->present->rest.scheduler_metadata->framework_id.p) {
        response_fail(q->r, q->a, API_RESPONSE_CODE_ERROR_TRANSIENT, "Mesos has not registered the scheduler yet.");
        return;
    }
    relocate(q->g->store, q->g->present, args->restore);
    q->g->is_relocated = true;
}

static void unload(struct query *q)
{
    staged_release(q->g);
}

static void (*const handlers[API_METHODS])(struct query *q) = {
    [API_METHOD_LIST_BACKUPS] = list_backups,  [API_METHOD_STAGE_RECOVERY] = stage,
    [API_METHOD_QUERY_RECOVERY] = query_tasks, [API_METHOD_DELETE_RECOVERY_TASKS] = delete_tasks,
    [API_METHOD_UNLOAD_RECOVERY] = unload,     [API_METHOD_DOWNLOAD_BACKUP] = download,
    [API_METHOD_COMPARE_RECOVERY] = compare,   [API_METHOD_RELOCATE_RECOVERY] = relocate_backup,
};

bool staged_serves(const struct method *m)
{
    return handlers[method_id(m)] != NULL;
}

bool staged_run(struct staged *g, const char *dir, const struct method *m, const void *args, struct api_response *r,
                struct answer_tasks *ret_tasks, struct arena *a)
{
    struct query q = { .g = g, .dir = dir, .args = args, .r = r, .tasks = ret_tasks, .a = a };
    assert(staged_serves(m));
    handlers[method_id(m)](&q);
    return !q.is_invalid;
}

void staged_release(struct staged *g)
{
    store_free(g->store);
    *g = (struct staged){ 0 };
}
