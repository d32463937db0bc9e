#include "mesos/agent/output/disk_use.h"

#include "mesos/agent/output/paths.h"

#include "core/base/logline.h"
#include "core/base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

enum {
    MAX_DEPTH = 64, /* each level holds a descriptor */
    MIN_NAMED_BYTES = 100 * 1024,
};

/* Which directory is being listed. It decides whether the entries are named to the user. */
enum level {
    LEVEL_SANDBOX,    /* the executor's, or a nested one */
    LEVEL_CONTAINERS, /* has nested sandboxes */
    LEVEL_IMAGE,      /* the root of a container */
    LEVEL_DEEPER,
};

struct walk {
    const struct streams *output;
    struct disk_use use;
    int depth;
};

static void rank(struct disk_use *use, enum level level, const char *name, bool is_directory, int64_t bytes)
{
    if (bytes < MIN_NAMED_BYTES) return;

    struct disk_user user = { .bytes = bytes };
    struct str shown = utf8_cut(str_c(name), DISK_USE_NAME_BYTES - sizeof("//"));
    (void)snprintf(user.name, sizeof(user.name), "%s%.*s%s", level == LEVEL_IMAGE ? "/" : "", STR_ARG(shown),
                   is_directory ? "/" : "");
    for (int i = 0; i < DISK_USE_LARGEST; i++) {
        if (user.bytes <= use->largest[i].bytes) continue;
        struct disk_user displaced = use->largest[i];
        use->largest[i] = user;
        user = displaced;
    }
}

static enum level level_below(enum level level, const char *name)
{
    if (level == LEVEL_CONTAINERS) return LEVEL_SANDBOX;
    if (level == LEVEL_SANDBOX && strcmp(name, "containers") == 0) return LEVEL_CONTAINERS;
    return LEVEL_DEEPER;
}

static void count_file(struct walk *w, const struct stat *st)
{
    if (streams_have(w->output, st->st_ino)) {
        w->use.output_bytes += allocated_bytes(st);
        return;
    }

    /* A file counts once. Giving each of its names a part needs no table of inodes. */
    int64_t bytes = st->st_nlink ? allocated_bytes(st) / (int64_t)st->st_nlink : 0;
    w->use.file_bytes += bytes;
    if (st->st_ctime >= w->use.recent_since) w->use.recent_bytes += bytes;
}

/* Closes the list, which is NULL after an error in errno. */
static void count_directory(struct walk *w, DIR *list, enum level level)
{
    if (!list) {
        w->use.is_partial |= errno == EACCES || errno == ENOSYS || errno == EMFILE;
        return;
    }

    w->depth++;
    for (const char *name = path_next_name(list); name; name = path_next_name(list)) {
        struct stat st;
        if (fstatat(dirfd(list), name, &st, AT_SYMLINK_NOFOLLOW) != 0) continue;

        int64_t before = w->use.file_bytes;
        enum level below = LEVEL_DEEPER;
        if (S_ISDIR(st.st_mode)) {
            below = level_below(level, name);
            w->use.file_bytes += allocated_bytes(&st);
            if (w->depth < MAX_DEPTH) count_directory(w, path_list_beneath(dirfd(list), name), below);
        } else {
            count_file(w, &st);
        }
        if (level != LEVEL_DEEPER && below == LEVEL_DEEPER)
            rank(&w->use, level, name, S_ISDIR(st.st_mode), w->use.file_bytes - before);
    }
    w->depth--;
    closedir(list);
}

void disk_use_add_layer(struct disk_use *use, const char *directory)
{
    static const struct streams none;
    struct walk w = { .output = &none, .use = *use };
    count_directory(&w, opendir(directory), LEVEL_IMAGE);
    *use = w.use;
}

struct disk_use disk_use_measure(const char *sandbox, const char *layer, const struct streams *output)
{
    struct walk w = { .output = output };
    count_directory(&w, opendir(sandbox), LEVEL_SANDBOX);
    if (!layer) return w.use;

    glob_t roots = path_glob(layer, "*/upperdir");
    for (size_t i = 0; i < roots.gl_pathc; i++) disk_use_add_layer(&w.use, roots.gl_pathv[i]);
    globfree(&roots);
    return w.use;
}

static double in_mb(int64_t bytes)
{
    return (double)bytes / (double)MEGABYTE;
}

void disk_use_write(struct buf *out, const struct disk_use *use)
{
    buf_addf(out, "output %.1f MB, files %.1f MB", in_mb(use->output_bytes), in_mb(use->file_bytes));
    if (!use->largest[0].bytes) return;

    const char *separator = " (";
    for (const struct disk_user *u = use->largest; u < use->largest + DISK_USE_LARGEST && u->bytes; u++) {
        buf_addf(out, "%s%s %.1f MB", separator, log_value(str_c(u->name)).text, in_mb(u->bytes));
        separator = ", ";
    }
    buf_addc(out, ')');
}
