#include "mesos/agent/output/volume_meter.h"

#include "mesos/agent/output/disk_use.h"
#include "mesos/agent/output/paths.h"

#include "core/base/uuid.h"
#include "core/launch/output_status.h"
#include "core/launch/sandbox.h"
#include "core/thrift/task_data.h"

#include <fcntl.h>
#include <sys/param.h>
#include <sys/stat.h>

enum { MIN_PAUSE_MS = 5000, MAX_PAUSE_MS = 5 * 60 * 1000, CORE_PARTS = 100 };

/* With more volumes, the lines about empty directories could push others out of what an agent serves. */
enum { MAX_EMPTY_DIRECTORIES = 64, MAX_UNNAMED_ENTRIES = 256, MAX_VOLUMES_WITH_NAMES = 200 };

/* Whether the list, which it closes, is known to have only directories. It may be NULL. Names that begin with
 * `skipped`, which may be NULL, do not count. */
static bool lacks_files(DIR *list, const char *skipped, int *n_left)
{
    if (!list) return false;
    bool lacks = --*n_left > 0;
    for (const char *name; lacks && (name = path_next_name(list));)
        lacks = (skipped && str_has_prefix(str_c(name), skipped)) ||
                lacks_files(path_list_beneath(dirfd(list), name), NULL, n_left);
    closedir(list);
    return lacks;
}

/* Appends volume_line.empty. */
static void list_empty(const char *volume, struct buf *out)
{
    if (lacks_files(opendir(volume), HIDDEN_DIRECTORY_PREFIX, &(int){ MAX_EMPTY_DIRECTORIES })) {
        buf_adds(out, "/ ");
        return;
    }

    DIR *list = opendir(volume);
    const char *name;
    for (int n = 0; list && n < MAX_EMPTY_DIRECTORIES && (name = path_next_name(list)); n++) {
        if (!data_directory_name_is_valid(str_c(name)) || out->len + strlen(name) + 2 > OUTPUT_EMPTY_BYTES) continue;
        if (lacks_files(path_list_beneath(dirfd(list), name), NULL, &(int){ MAX_EMPTY_DIRECTORIES }))
            buf_addf(out, "/%s ", name);
    }
    if (list) closedir(list);
}

/* The lists of 0.11.0, and files that image_volumes.sh has set aside under NAME.TIME, are at no path of an image. */
static bool is_set_aside(const char *name)
{
    enum { TIME_DIGITS = 19 };
    const char *time = strrchr(name, '.');
    if (strcmp(name, ".image-files") == 0 || strcmp(name, ".partial") == 0) return true;
    return time && strlen(time + 1) == TIME_DIGITS && strspn(time + 1, "0123456789") == TIME_DIGITS;
}

static bool has_own_file(DIR *list)
{
    bool found = false;
    struct stat st;
    for (const char *name; !found && (name = path_next_name(list));)
        found = fstatat(dirfd(list), name, &st, AT_SYMLINK_NOFOLLOW) == 0 && !S_ISDIR(st.st_mode);
    rewinddir(list);
    return found;
}

/* Appends volume_line.unnamed: the outermost directories with files. Closes the list, which may be NULL. */
static void list_unnamed(DIR *list, struct buf *path, struct buf *out, int *n_left)
{
    if (!list) return;
    size_t length = path->len;
    if (length && has_own_file(list)) {
        if (out->len + length < OUTPUT_EMPTY_BYTES) buf_addf(out, "%s,", buf_cstr(path));
        closedir(list);
        return;
    }

    for (const char *name; --*n_left > 0 && (name = path_next_name(list)); path->len = length) {
        if (is_set_aside(name) || strpbrk(name, ",\n")) continue;
        buf_addf(path, "/%s", name);
        list_unnamed(path_list_beneath(dirfd(list), name), path, out, n_left);
    }
    closedir(list);
}

static void list_unnamed_of(const char *volume, struct buf *out)
{
    DIR *top = opendir(volume);
    if (!top) return;
    struct buf path = { 0 };
    list_unnamed(path_list_beneath(dirfd(top), IMAGE_VOLUMES_DIRECTORY), &path, out, &(int){ MAX_UNNAMED_ENTRIES });
    buf_release(&path);
    closedir(top);
}

static bool keeps_image_files(const char *volume)
{
    DIR *top = opendir(volume);
    if (!top) return false;
    DIR *lists = path_list_beneath(dirfd(top), IMAGE_FILES_DIRECTORY);
    closedir(top);
    return lists && !lacks_files(lists, NULL, &(int){ MAX_EMPTY_DIRECTORIES });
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

        struct buf empty = { 0 }, unnamed = { 0 };
        if (found.gl_pathc <= MAX_VOLUMES_WITH_NAMES) {
            list_empty(found.gl_pathv[i], &empty);
            list_unnamed_of(found.gl_pathv[i], &unnamed);
        }
        volume_line_write(&m->next_lines,
                          (struct volume_line){ .id = id,
                                                .used_bytes = disk_use_total(&use),
                                                .empty = str_c(buf_cstr(&empty)),
                                                .unnamed = str_c(buf_cstr(&unnamed)),
                                                .keeps_image_files = keeps_image_files(found.gl_pathv[i]) });
        buf_release(&empty);
        buf_release(&unnamed);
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
