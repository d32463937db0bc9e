#include "mesos/agent/transfer/cover.h"

#include "mesos/agent/output/paths.h"

#include "core/base/text.h"
#include "core/launch/dump_script.h"
#include "core/thrift/task_data.h"

#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <unistd.h>

enum { MOST_DIRECTORIES = 256 };

struct cover cover_parse(struct str lines, struct arena *a)
{
    struct cover c = { .directories = ARENA_ARRAY(a, struct str, MOST_DIRECTORIES) };
    while (lines.n) {
        struct str line = str_cut(&lines, '\n');
        int64_t secs;
        if (str_eq(line, STR("exact"))) c.is_exact = true;
        if (str_eq(line, STR(DUMP_WANTS_CENSUS))) c.wants_census = true;
        if (text_parse_i64(line, &secs)) c.idle_secs = (time_t)secs;
        if (str_has_prefix(line, "./") && line.p[line.n - 1] == '/' && c.n < MOST_DIRECTORIES)
            c.directories[c.n++] = arena_str(a, line);
    }
    return c;
}

static bool lies_within(const char *path, const char *directory)
{
    size_t n = strlen(directory) - 1;
    return strncmp(path, directory, n) == 0 && (!path[n] || path[n] == '/');
}

bool cover_includes(const struct cover *c, const char *path)
{
    /* The directories of other paths are no part of a mount of the whole volume. */
    bool is_of_other_path =
        lies_within(path, "./" IMAGE_VOLUMES_DIRECTORY "/") || str_has_prefix(str_c(path), "./" HIDDEN_MOUNT_PREFIX);
    for (uint32_t i = 0; c && i < c->n; i++) {
        if (is_of_other_path && str_eq(c->directories[i], STR("./"))) continue;
        if (lies_within(path, c->directories[i].p)) return true;
    }
    return false;
}

/* ---------------- searching the volume ---------------- */

struct search {
    const struct cover *cover;
    enum { INSIDE, OUTSIDE } where;
    time_t after_secs; /* only a file that has changed later counts */
    struct buf path;
};

static bool finds_file(struct search *s, int directory, const char *name);

static bool finds_file_below(struct search *s, int directory, const char *name)
{
    DIR *list = s->path.len < PATH_MAX ? path_list_beneath(directory, name) : NULL;
    if (!list) return s->where == OUTSIDE;

    bool is_found = false;
    size_t length = s->path.len;
    for (const char *child; !is_found && (child = path_next_name(list)); s->path.len = length) {
        buf_addf(&s->path, "/%s", child);
        is_found = finds_file(s, dirfd(list), child);
    }
    closedir(list);
    return is_found;
}

static bool finds_file(struct search *s, int directory, const char *name)
{
    struct stat st;
    if (cover_includes(s->cover, buf_cstr(&s->path)) != (s->where == INSIDE)) return false;
    if (strcmp(name, DUMP_NOTES_FILE) == 0 || fstatat(directory, name, &st, AT_SYMLINK_NOFOLLOW) != 0) return false;
    if (S_ISDIR(st.st_mode)) return finds_file_below(s, directory, name);
    return (S_ISREG(st.st_mode) || S_ISLNK(st.st_mode)) && st.st_ctime > s->after_secs;
}

static bool search_from(struct search s, const char *volume, struct str directory)
{
    int top = open(volume, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (top < 0) return s.where == OUTSIDE;

    buf_add(&s.path, directory.p, directory.n - 1);
    bool is_found = finds_file_below(&s, top, directory.p);
    buf_release(&s.path);
    close(top);
    return is_found;
}

static bool has_file(const char *volume, struct str directory, time_t after_secs)
{
    struct cover only = { .directories = &directory, .n = 1 };
    return search_from((struct search){ .cover = &only, .where = INSIDE, .after_secs = after_secs }, volume, directory);
}

bool cover_omits_files(const struct cover *c, const char *volume)
{
    return search_from((struct search){ .cover = c, .where = OUTSIDE }, volume, STR("./"));
}

/* ---------------- a job's own commands ---------------- */

void cover_narrow_for_backup(struct cover *c, const char *volume)
{
    if (c->is_exact) return;

    /* Many images have a VOLUME that the job never uses. */
    uint32_t n = 0;
    for (uint32_t i = 0; i < c->n; i++) {
        bool is_of_image = lies_within(c->directories[i].p, "./" IMAGE_VOLUMES_DIRECTORY "/");
        if (!is_of_image || has_file(volume, c->directories[i], 0)) c->directories[n++] = c->directories[i];
    }
    c->n = n == 1 ? 1 : 0;
}

void cover_narrow_for_restore(struct cover *c, const char *volume, struct buf *removed)
{
    if (c->is_exact) return;

    uint32_t n = 0;
    for (uint32_t i = 0; i < c->n; i++) {
        if (has_file(volume, c->directories[i], c->idle_secs))
            c->directories[n++] = c->directories[i];
        else
            buf_addf(removed, "%s\n", c->directories[i].p);
    }
    c->n = n;
}
