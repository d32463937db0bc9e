#include "mesos/agent/transfer/mounts.h"

#include "core/base/logline.h"

#include <dirent.h>
#include <fcntl.h>
#include <unistd.h>

static bool has_entries(void)
{
    DIR *list = opendir(".");
    const struct dirent *entry = NULL;
    while (list && (entry = readdir(list)))
        if (entry->d_name[0] != '.') break;
    bool found = entry != NULL;
    if (list) closedir(list);
    return found;
}

/* The directory that the path shows in this layout; unset: none. */
static struct str source_of_path(const char *layout, struct str path)
{
    for (struct str lines = str_c(layout); lines.n;) {
        struct str line = str_cut(&lines, '\n'), source = str_cut(&line, ' ');
        if (str_eq(line, path)) return source;
    }
    return (struct str){ 0 };
}

/* The loader of a dump has mounted the volume already, so it is too late for the archive's own layout. */
static bool matches_loader(const struct copy_options *o, struct copy_result *r, struct arena *a)
{
    for (struct str lines = str_c(o->layout); lines.n;) {
        struct str path = str_cut(&lines, '\n'), source = str_cut(&path, ' ');
        struct str copied = source_of_path(r->layout, path);
        if (!copied.p || str_eq(copied, source)) continue;

        /* The dump has replaced these files. */
        const char *old = arena_textf(a, ".%.*s", STR_ARG(copied));
        if (cover_includes(o->cover, arena_textf(a, ".%.*s", STR_ARG(source))) && !cover_includes(o->cover, old))
            continue;
        return copy_fail(r,
                         "the copy has the files of %s in the directory %s of its volume. Restore it for a job "
                         "that has no volume yet, and gives that path the same name in \"data.mounts\"",
                         log_value(path).text, log_value(copied).text);
    }
    return true;
}

/* An archive of one volume of Docker has its files where no mount shows them. One that only lacks some directories may
 * be older than their mounts. */
static bool has_directories(const struct copy_options *o, struct copy_result *r, struct arena *a)
{
    struct buf missing = { 0 };
    bool has_some = false;
    for (struct str lines = str_c(o->layout); lines.n;) {
        struct str path = str_cut(&lines, '\n'), source = str_cut(&path, ' ');
        const char *name = arena_str(a, source).p + 1;
        if (!*name || source_of_path(r->layout, path).p || faccessat(AT_FDCWD, name, F_OK, AT_SYMLINK_NOFOLLOW) == 0)
            has_some = true;
        else
            buf_addf(&missing, "%s%s", missing.len ? ", " : "", name);
    }

    bool is_hidden = missing.len && !has_some && has_entries();
    if (is_hidden)
        (void)copy_fail(r,
                        "the job would see none of the files, since the archive has no directory of \"data.mounts\" "
                        "(%s). Put them there, or stop the job and give its earlier file with --job-file",
                        buf_cstr(&missing));
    else if (missing.len)
        (void)snprintf(r->remark, sizeof(r->remark),
                       "the archive lacks these directories of \"data.mounts\", so the job finds them empty: %s",
                       buf_cstr(&missing));
    buf_release(&missing);
    return !is_hidden;
}

bool mounts_show_files(const struct copy_options *o, struct copy_result *r)
{
    /* A move copies the layout too. */
    if (o->verifies) return true;

    struct arena a = { 0 };
    bool ok = o->cover ? matches_loader(o, r, &a) : has_directories(o, r, &a);
    arena_release(&a);
    return ok;
}
