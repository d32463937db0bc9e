#include "mesos/output/volume_meter.h"

#include "mesos/output/disk_use.h"
#include "mesos/output/paths.h"

#include "core/base/uuid.h"
#include "core/launch/output_status.h"
#include "core/thrift/task_data.h"

#include <sys/param.h>

enum { MIN_PAUSE_MS = 5000, MAX_PAUSE_MS = 5 * 60 * 1000, CORE_PARTS = 100 };

enum { MAX_EMPTY_DIRECTORIES = 64 };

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

        int n_left = MAX_EMPTY_DIRECTORIES;
        bool is_empty = lacks_files(opendir(found.gl_pathv[i]), IMAGE_VOLUMES_DIRECTORY, &n_left);
        volume_line_write(&m->next_lines, (struct volume_line){ id, disk_use_total(&use), is_empty });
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
