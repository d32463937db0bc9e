/* `log verify-backup`: reads a backup as a restore does, and prints what it holds. */
#include "admin/server/backup/backup_file.h"
#include "admin/server/backup/backup_secrets.h"
#include "admin/server/backup/inventory.h"
#include "admin/server/backup/relocation.h"
#include "admin/tools/logtool_impl.h"
#include "core/base/err.h"
#include "core/json/write.h"
#include "core/store/task_status.h"
#include "core/volumes/restore.h"

#include <time.h>

static void add_time(struct buf *out, int64_t timestamp_ms)
{
    time_t secs = timestamp_ms / 1000;
    struct tm tm;
    char text[40];
    if (gmtime_r(&secs, &tm) && strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%SZ", &tm))
        json_add_string_field(out, "time", str_c(text));
}

static void add_contents(struct buf *out, const struct store *state)
{
    struct image *image = image_take(state, 0);
    uint32_t active = 0;
    for (uint32_t i = 0; i < image->n; i++) active += status_in(image->tasks[i]->status, TASKS_ACTIVE);
    if (store_framework_id(state).p) json_add_string_field(out, "framework_id", store_framework_id(state));
    json_add_int_field(out, "tasks", image->n);
    json_add_int_field(out, "active_tasks", active);
    inventory_add_counts(image, out);
    image_unref(image);

    struct str keys[LIMIT_SECRET_KEYS];
    uint32_t n_keys = backup_secrets_keys(state, keys);
    json_begin_array_field(out, "keys");
    for (uint32_t i = 0; i < n_keys; i++) json_add_string_element(out, keys[i]);
    json_end_array(out);
}

/* What a restore onto new machines would wait for. It changes the state. */
static void add_data(struct buf *out, struct store *state)
{
    struct arena a = { 0 };
    uint32_t n;
    relocation_await_data(state);
    const struct str *names = restore_awaited(state, UINT32_MAX, &n, &a);
    json_begin_array_field(out, "data");
    for (uint32_t i = 0; i < n; i++) json_add_string_element(out, names[i]);
    json_end_array(out);
    arena_release(&a);
}

enum logtool_status logtool_verify_backup(struct logtool *t)
{
    struct buf why = { 0 };
    struct store *state = NULL;
    struct backup_head head;
    int err = backup_read(t->backup, &state, &head, &why);
    if (err) logtool_complain(t, "backup %s: %s", t->backup, buf_cstr(&why));
    buf_release(&why);
    if (err == ERR_NOT_FOUND || err == ERR_IO) return LOGTOOL_FAILED;
    if (err) return LOGTOOL_DAMAGED;

    if (!head.is_sealed) logtool_complain(t, "backup %s has no checksum, so only its structure was checked", t->backup);
    json_begin_object(&t->line);
    json_add_string_field(&t->line, "checksum", str_c(head.is_sealed ? "correct" : "none"));
    add_time(&t->line, head.timestamp_ms);
    add_contents(&t->line, state);
    add_data(&t->line, state);
    json_end_object(&t->line);
    logtool_print(t);
    store_free(state);
    return t->status;
}
