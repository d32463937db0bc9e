#include "mesos/agent/transfer/census.h"

#include "mesos/agent/output/paths.h"

#include "core/launch/dump_script.h"
#include "core/launch/sandbox.h"

#include <assert.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

enum { MOST_KINDS = 256, MOST_DEPTH = 16, MOST_WEIGHT = 3, LARGE_FILE_BYTES = 64 << 10 };
#define DIGITS "0123456789"

/* The entries of one directory that have the same pattern. */
struct kind {
    const char *pattern;
    const char *name; /* of the first */
    unsigned weight;  /* 0: they are directories */
};

struct walk {
    const struct cover *cover;
    const struct copy_options *options;
    struct buf path;    /* of the directory, in the volume */
    struct buf pattern; /* of the directory, below that of the cover: empty, or with a slash at its end */
    unsigned depth;
    struct buf *out;
};

/* ---------------- patterns ---------------- */

/* A star stands for what the shell would misread, or would read by its locale. */
static void add_literal(struct buf *pattern, const char *text, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        unsigned char c = (unsigned char)text[i];
        if (c > ' ' && c <= '~' && !strchr("*?[]\\", c))
            buf_addc(pattern, (char)c);
        else if (!pattern->len || pattern->data[pattern->len - 1] != '*')
            buf_addc(pattern, '*');
    }
}

static void add_numbered(struct buf *pattern, const char *name)
{
    size_t stem = strcspn(name, DIGITS);
    assert(name[stem]);

    /* Letters of a hexadecimal number are a part of it. */
    if (stem && strspn(name, "abcdefABCDEF") == stem)
        buf_addc(pattern, '*');
    else
        add_literal(pattern, name, stem);
    buf_adds(pattern, "[0-9]*");

    const char *extension = strrchr(name + stem, '.');
    if (extension && !strpbrk(extension, DIGITS)) add_literal(pattern, extension, strlen(extension));
}

/* The directories at the top keep their names, such as that of a version. */
static bool is_numbered(const struct walk *w, const char *name, bool is_directory)
{
    return strpbrk(name, DIGITS) && !(is_directory && w->depth == 0);
}

static void add_pattern(const struct walk *w, const char *name, bool is_directory, struct buf *pattern)
{
    if (!is_numbered(w, name, is_directory))
        add_literal(pattern, name, strlen(name));
    else if (is_directory && name[0] != '.')
        buf_adds(pattern, "*[0-9]*");
    else
        add_numbered(pattern, name);
}

/* ---------------- one directory ---------------- */

/* Such as "wiki.db-wal", which exists only while a program has the other file open. */
static bool is_side_file(int directory, const char *name)
{
    char main_name[NAME_MAX + 1];
    const char *dash = strrchr(name, '-');
    if (!dash || strpbrk(dash, "." DIGITS)) return false;

    struct stat st;
    (void)snprintf(main_name, sizeof(main_name), "%.*s", (int)(dash - name), name);
    return fstatat(directory, main_name, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(st.st_mode);
}

/* Whether the load need not bring this entry back. Another directory of the cover has its own lines. */
static bool is_exempt(struct walk *w, const char *name)
{
    if (str_has_prefix(str_c(name), HIDDEN_FILE_PREFIX)) return true;

    size_t length = w->path.len;
    buf_addf(&w->path, "%s/", name);
    bool is_left_out = copy_leaves_out(w->options, buf_cstr(&w->path));
    for (uint32_t i = 0; i < w->cover->n; i++)
        is_left_out |= str_eq(w->cover->directories[i], str_c(buf_cstr(&w->path)));
    w->path.len = length;
    return is_left_out;
}

/* Returns the number of kinds. */
static size_t find_kinds(struct walk *w, DIR *list, struct kind kinds[MOST_KINDS], struct arena *a)
{
    size_t n = 0;
    struct buf pattern = { 0 };
    for (const char *name; n < MOST_KINDS && (name = path_next_name(list)); buf_reset(&pattern)) {
        struct stat st;
        if (is_exempt(w, name) || fstatat(dirfd(list), name, &st, AT_SYMLINK_NOFOLLOW) != 0) continue;
        bool is_directory = S_ISDIR(st.st_mode);
        if (!is_directory && (!S_ISREG(st.st_mode) || is_side_file(dirfd(list), name))) continue;

        add_pattern(w, name, is_directory, &pattern);
        struct kind *k = kinds;
        while (k < kinds + n && (!k->weight != is_directory || strcmp(k->pattern, buf_cstr(&pattern)) != 0)) k++;
        if (k == kinds + n)
            kinds[n++] = (struct kind){ arena_textf(a, "%s", buf_cstr(&pattern)), arena_textf(a, "%s", name), 0 };
        if (!is_directory) k->weight = st.st_size >= LARGE_FILE_BYTES ? MOST_WEIGHT : MIN(k->weight + 1, MOST_WEIGHT);
    }
    buf_release(&pattern);
    return n;
}

/* `end`: the length that the output may reach. */
static void add_line(struct walk *w, unsigned weight, const char *last, size_t end)
{
    size_t length = w->out->len;
    buf_addf(w->out, "%u %s%s\n", weight, buf_cstr(&w->pattern), last);
    if (w->out->len > end) w->out->len = length;
}

/* Below a numbered directory, a database may name everything anew. So only the depth of one file counts. */
static bool add_any_file(struct walk *w, int parent, const char *name, size_t end)
{
    DIR *list = w->depth < MOST_DEPTH ? path_list_beneath(parent, name) : NULL;
    if (!list) return false;

    bool is_found = false;
    size_t length = w->pattern.len;
    w->depth++;
    for (const char *child; !is_found && (child = path_next_name(list)); w->pattern.len = length) {
        struct stat st;
        if (child[0] == '.' || fstatat(dirfd(list), child, &st, AT_SYMLINK_NOFOLLOW) != 0) continue;
        if (S_ISREG(st.st_mode)) add_line(w, MOST_WEIGHT, "*", end);
        buf_adds(&w->pattern, "*/");
        is_found = S_ISREG(st.st_mode) || (S_ISDIR(st.st_mode) && add_any_file(w, dirfd(list), child, end));
    }
    w->depth--;
    closedir(list);
    return is_found;
}

static void add_directory(struct walk *w, int parent, const char *name, size_t end);

/* The first directory of a numbered kind may be empty, so the others are tried too. */
static void add_numbered_directories(struct walk *w, DIR *list, const struct kind *k, size_t end)
{
    struct buf pattern = { 0 };
    rewinddir(list);
    for (const char *name; (name = path_next_name(list)); buf_reset(&pattern)) {
        add_pattern(w, name, true, &pattern);
        if (strcmp(buf_cstr(&pattern), k->pattern) == 0 && add_any_file(w, dirfd(list), name, end)) break;
    }
    buf_release(&pattern);
}

static void add_subdirectory(struct walk *w, DIR *list, const struct kind *k, size_t end)
{
    size_t path_length = w->path.len, pattern_length = w->pattern.len;
    buf_addf(&w->path, "%s/", k->name);
    buf_addf(&w->pattern, "%s/", k->pattern);
    if (is_numbered(w, k->name, true)) {
        add_numbered_directories(w, list, k, end);
    } else {
        w->depth++;
        add_directory(w, dirfd(list), k->name, end);
        w->depth--;
    }
    w->path.len = path_length;
    w->pattern.len = pattern_length;
}

/* Each of n parts may take an equal share of the room, and leaves to the later ones what it does not need. */
static size_t end_of_share(const struct buf *out, size_t end, size_t n)
{
    assert(out->len <= end && n > 0);
    return out->len + (end - out->len) / n;
}

static void add_directory(struct walk *w, int parent, const char *name, size_t end)
{
    DIR *list = w->depth < MOST_DEPTH ? path_list_beneath(parent, name) : NULL;
    if (!list) return;

    struct arena a = { 0 };
    struct kind *kinds = ARENA_ARRAY(&a, struct kind, MOST_KINDS);
    size_t n = find_kinds(w, list, kinds, &a), n_directories = 0;
    for (size_t i = 0; i < n; i++) n_directories += !kinds[i].weight;

    size_t files_end = end_of_share(w->out, end, n_directories ? 2 : 1);
    for (size_t i = 0; i < n; i++)
        if (kinds[i].weight) add_line(w, kinds[i].weight, kinds[i].pattern, files_end);
    for (size_t i = 0; i < n; i++)
        if (!kinds[i].weight) add_subdirectory(w, list, &kinds[i], end_of_share(w->out, end, n_directories--));

    arena_release(&a);
    closedir(list);
}

void census_take(const struct cover *c, const char *volume, const struct copy_options *o, struct buf *out)
{
    int top = open(volume, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (top < 0) return;

    struct walk w = { .cover = c, .options = o, .out = out };
    size_t end = out->len + DUMP_DIRECTORIES_BYTES;
    for (uint32_t i = 0; i < c->n; i++) {
        /* The check looks only into the job's own mounts. */
        struct str directory = c->directories[i];
        size_t share_end = end_of_share(out, end, c->n - i);
        if (str_has_prefix(directory, "./" HIDDEN_FILE_PREFIX) || out->len + directory.n >= share_end) continue;

        buf_addf(out, "%s\n", directory.p);
        buf_set(&w.path, directory);
        add_directory(&w, top, directory.p, share_end);
    }
    buf_release(&w.path);
    buf_release(&w.pattern);
    close(top);
}
