#include "mesos/output/outside.h"

#include "mesos/output/paths.h"

#include "core/launch/output_status.h"
#include "core/launch/shared_storage.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>

#define SANDBOX "/mnt/mesos/sandbox"

enum { MAX_MOUNTS = 200, MAX_DEPTH = 16, MAX_ENTRIES = 2000, DOCKER_ID_DIGITS = 64 };

struct mount {
    struct str source; /* within its file system */
    struct str target;
};

struct process {
    const char *root;
    struct mount mounts[MAX_MOUNTS];
    uint32_t n_mounts;
    struct str sandbox, volume; /* their sources; unset: it has none */
};

/* ---------------- mounts ---------------- */

/* The kernel writes a space as \040. */
static struct str unescaped(struct str text, struct arena *a)
{
    char *copy = (char *)arena_str(a, text).p, *to = copy;
    for (const char *from = copy; *from; from++) {
        bool is_space = strncmp(from, "\\040", 4) == 0;
        *to++ = is_space ? ' ' : *from;
        if (is_space) from += 3;
    }
    *to = 0;
    return str_c(copy);
}

static void read_mounts(const char *directory, struct process *p, struct arena *a)
{
    FILE *file = fopen(arena_strf(a, "%s/mountinfo", directory).p, "re");
    char *text = NULL;
    for (size_t size = 0; file && p->n_mounts < MAX_MOUNTS && getline(&text, &size, file) > 0;) {
        struct str line = str_c(text);
        for (int field = 0; field < 3; field++) (void)str_cut(&line, ' ');
        struct mount *m = &p->mounts[p->n_mounts++];
        m->source = unescaped(str_cut(&line, ' '), a);
        m->target = unescaped(str_cut(&line, ' '), a);
        if (str_eq(m->target, STR(SANDBOX))) p->sandbox = m->source;
        if (str_eq(m->target, STR(SANDBOX "/data"))) p->volume = m->source;
    }
    free(text);
    if (file) (void)fclose(file);
}

static bool is_anonymous(const struct mount *m)
{
    size_t id_to_end = DOCKER_ID_DIGITS + strlen("/_data");
    if (m->source.n <= id_to_end || fnmatch("*/_data", m->source.p, 0) != 0) return false;
    return strspn(m->source.p + m->source.n - id_to_end, "0123456789abcdef") == DOCKER_ID_DIGITS;
}

static bool is_below(struct str path, struct str directory)
{
    return path.n > directory.n && str_has_prefix(path, directory.p) && path.p[directory.n] == '/';
}

/* Whether the innermost mount above this one is the task's `data` or `storage`. */
static bool hides_kept_files(const struct process *p, const struct mount *anonymous)
{
    const struct mount *above = NULL;
    for (const struct mount *m = p->mounts; m < p->mounts + p->n_mounts; m++)
        if (is_below(anonymous->target, m->target) && (!above || m->target.n > above->target.n)) above = m;
    if (!above) return false;
    if (strstr(above->source.p, "/" STORAGE_ROOT "/")) return true;
    return p->volume.p && (str_eq(above->source, p->volume) || is_below(above->source, p->volume));
}

/* ---------------- files ---------------- */

struct census {
    time_t launched_secs;
    uint32_t n_entries;
    bool has_old_file, has_new_file;
};

/* Closes the list, which may be NULL. */
static void count_files(struct census *c, DIR *list, int depth)
{
    for (const char *name; list && c->n_entries < MAX_ENTRIES && (name = path_next_name(list)); c->n_entries++) {
        struct stat st;
        if (fstatat(dirfd(list), name, &st, AT_SYMLINK_NOFOLLOW) != 0) continue;
        if (S_ISDIR(st.st_mode) && depth < MAX_DEPTH) count_files(c, path_list_beneath(dirfd(list), name), depth + 1);
        if (S_ISREG(st.st_mode) && st.st_mtime >= c->launched_secs) c->has_new_file = true;
        if (S_ISREG(st.st_mode) && st.st_mtime < c->launched_secs) c->has_old_file = true;
    }
    if (list) closedir(list);
}

static struct census take_census(const struct process *p, const char *path, time_t launched_secs, struct arena *a)
{
    struct census c = { .launched_secs = launched_secs };
    count_files(&c, opendir(arena_strf(a, "%s%s", p->root, path).p), 0);
    return c;
}

/* ---------------- tasks ---------------- */

static void examine_task(const struct process *p, const char *record, struct buf *lines, struct arena *a)
{
    struct stat st;
    if (stat(record, &st) != 0) return;
    struct outside_line line = { .task_id = str_c(strrchr(record, '/') + 1) };

    struct census data = take_census(p, SANDBOX "/data", st.st_mtime, a);
    bool is_empty = p->volume.p && !data.has_old_file && !data.has_new_file && data.n_entries < MAX_ENTRIES;
    for (const struct mount *m = p->mounts; m < p->mounts + p->n_mounts; m++) {
        if (!is_anonymous(m)) continue;
        struct census c = take_census(p, m->target.p, st.st_mtime, a);

        /* Docker keeps the times of the files that it copies from the image. A VOLUME with those is meant to hide. */
        bool hides = !c.has_old_file && hides_kept_files(p, m);
        if (!c.has_new_file || (!hides && !is_empty)) continue;
        line.kind = hides ? OUTSIDE_HIDES : OUTSIDE_BESIDE;
        line.path = m->target;
        outside_line_write(lines, line);
        return;
    }
}

/* `seen` has the sandboxes that have been examined. */
static void examine_process(const char *work_dir, const char *directory, struct buf *seen, struct buf *lines)
{
    struct arena a = { 0 };
    struct process *p = ARENA_NEW(&a, struct process);
    struct stat st;
    p->root = arena_strf(&a, "%s/root", directory).p;
    if (lstat(arena_strf(&a, "%s" SANDBOX, p->root).p, &st) == 0) read_mounts(directory, p, &a);

    bool has_anonymous = false;
    for (uint32_t i = 0; i < p->n_mounts; i++) has_anonymous |= is_anonymous(&p->mounts[i]);

    /* The sandbox of a task group's member is nested in that of its executor. */
    const char *run = has_anonymous && p->sandbox.p ? strstr(p->sandbox.p, "/executors/") : NULL;
    const char *nested = run ? strstr(run, "/containers/") : NULL;
    if (nested) run = arena_strf(&a, "%.*s", (int)(nested - run), run).p;

    if (run && !strstr(buf_cstr(seen), p->sandbox.p) && !strpbrk(run, "*?[\\")) {
        buf_add_str(seen, p->sandbox);
        glob_t tasks = path_glob(work_dir, arena_strf(&a, "meta/slaves/*/frameworks/*%s/tasks/*", run).p);
        if (tasks.gl_pathc) examine_task(p, tasks.gl_pathv[0], lines, &a);
        globfree(&tasks);
    }
    arena_release(&a);
}

void outside_find(const char *work_dir, struct buf *lines)
{
    struct buf seen = { 0 };
    glob_t processes = path_glob("/proc", "[0-9]*");
    for (size_t i = 0; i < processes.gl_pathc; i++) examine_process(work_dir, processes.gl_pathv[i], &seen, lines);
    globfree(&processes);
    buf_release(&seen);
}
