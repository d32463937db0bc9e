#include "mesos/agent/output/volume_meter.h"

#include "mesos/agent/output/disk_use.h"
#include "mesos/agent/output/paths.h"

#include "core/base/uuid.h"
#include "core/launch/output_status.h"
#include "core/launch/task_secrets.h"
#include "core/thrift/task_data.h"

#include <sys/param.h>

enum { MIN_PAUSE_MS = 5000, MAX_PAUSE_MS = 5 * 60 * 1000, CORE_PARTS = 100 };

/* With more volumes, the lines about empty directories could push others out of what an agent serves. */
enum { MAX_EMPTY_DIRECTORIES = 64, MAX_VOLUMES_WITH_NAMES = 200 };

/* Whether the list, which it closes, is known to have only directories. It may be NULL. `skipped` does not count. */
static bool lacks_files(DIR *list, const char *skipped, int *n_left)
{
    if (!list) return false;
    bool lacks = --*n_left > 0;
    for (const char *name; lacks && (name = path_next_name(list));)
        lacks = strcmp(name, skipped) == 0 || lacks_files(path_list_beneath(dirfd(list), name), "", n_left);
    closedir(list);
    return lacks;
}

/* Appends volume_line.empty. */
static void list_empty(const char *volume, struct buf *out)
{
    if (lacks_files(opendir(volume), IMAGE_VOLUMES_DIRECTORY, &(int){ MAX_EMPTY_DIRECTORIES })) {
        buf_adds(out, "/ ");
        return;
    }

    DIR *list = opendir(volume);
    const char *name;
    for (int n = 0; list && n < MAX_EMPTY_DIRECTORIES && (name = path_next_name(list)); n++) {
        if (!secret_name_valid(str_c(name)) || out->len + strlen(name) + 2 > OUTPUT_EMPTY_BYTES) continue;
        if (lacks_files(path_list_beneath(dirfd(list), name), "", &(int){ MAX_EMPTY_DIRECTORIES }))
            buf_addf(out, "/%s ", name);
    }
    if (list) closedir(list);
}

static bool keeps_image_files(const char *volume)
{
    DIR *top = opendir(volume);
    if (!top) return false;
    DIR *lists = path_list_beneath(dirfd(top), IMAGE_FILES_DIRECTORY);
    closedir(top);
    return lists && !lacks_files(lists, "", &(int){ MAX_EMPTY_DIRECTORIES });
}

static void measure_volumes(void *meter)
{
    struct volume_meter *m = meter;
    glob_t found = path_glob_volumes(m->work_dir, "*");
    buf_reset(&m->next_lines);
    for (size_t i = 0, n = 0; i < found.gl_pathc && n < OUTPUT_MAX_VOLUMES; i++) {
        /* The ids of Aurora's volumes are UUIDs. */
        struct str id = str_c(strrchr(found.gl_pathv[i], '/') + 1);
        if (id.n != UUID_SIZE - 1 || strspn(id.p, "0123456789abcdef-") != id.n) continue;

        struct disk_use use = disk_use_measure(found.gl_pathv[i], NULL, &(struct streams){ 0 });
        if (use.is_partial) continue;

        struct buf empty = { 0 };
        if (found.gl_pathc <= MAX_VOLUMES_WITH_NAMES) list_empty(found.gl_pathv[i], &empty);
        volume_line_write(&m->next_lines, (struct volume_line){ id, disk_use_total(&use), str_c(buf_cstr(&empty)),
                                                                keeps_image_files(found.gl_pathv[i]) });
        buf_release(&empty);
        n++;
    }
    globfree(&found);
}

bool volume_meter_tick(struct volume_meter *m, int64_t now_ms)
{
    if (!m->chore.is_running && now_ms >= m->due_ms) chore_start(&m->chore, measure_volumes, m);
    if (!chore_collect(&m->chore)) return false;

    struct buf old = m->lines;
    m->lines = m->next_lines;
    m->next_lines = old;
    m->due_ms = now_ms + MIN(MIN_PAUSE_MS + chore_pause_ms(&m->chore, CORE_PARTS), MAX_PAUSE_MS);
    return true;
}
