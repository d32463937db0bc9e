#include "mesos/agent/output/processes.h"

#include "mesos/agent/output/paths.h"

#include "core/launch/shared_storage.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SANDBOX_IN_IMAGE "/mnt/mesos/sandbox"

/* ---------------- mounts ---------------- */

struct mount {
    struct str device, root, target, options, type, source_options;
};

/* The kernel writes a space as \040. */
static struct str unescape(struct str text, struct arena *a)
{
    char *plain = arena_alloc_unset(a, (size_t)text.n + 1);
    uint32_t n = 0;
    for (uint32_t i = 0; i < text.n; i++) {
        bool is_escape = text.p[i] == '\\' && i + 3 < text.n;
        plain[n++] = is_escape ? (char)strtol(arena_str(a, (struct str){ text.p + i + 1, 3 }).p, NULL, 8) : text.p[i];
        if (is_escape) i += 3;
    }
    plain[n] = '\0';
    return (struct str){ plain, n };
}

static struct mount parse_mount(struct str line, struct arena *a)
{
    struct mount m;
    (void)str_cut(&line, ' ');
    (void)str_cut(&line, ' ');
    m.device = arena_str(a, str_cut(&line, ' '));
    m.root = unescape(str_cut(&line, ' '), a);
    m.target = unescape(str_cut(&line, ' '), a);
    m.options = str_cut(&line, ' ');
    while (line.n && !str_eq(str_cut(&line, ' '), STR("-"))) {
    }
    m.type = str_cut(&line, ' ');
    (void)str_cut(&line, ' ');
    m.source_options = str_cut(&line, '\n');
    return m;
}

static FILE *open_of_process(pid_t pid, const char *name)
{
    char path[64];
    (void)snprintf(path, sizeof(path), "/proc/%d/%s", (int)pid, name);
    return fopen(path, "re");
}

static bool is_anonymous_volume(struct str root)
{
    enum { ID_DIGITS = 64 };
    const char *volumes = strstr(root.p, "/volumes/"), *id = volumes ? volumes + strlen("/volumes/") : "";
    return strspn(id, "0123456789abcdef") == ID_DIGITS && strcmp(id + ID_DIGITS, "/_data") == 0;
}

static void add_writable(pid_t pid, const struct mount *m, struct buf *out, struct arena *a)
{
    if (!str_has_prefix(m->options, "rw")) return;
    struct writable w = { .key = arena_textf(a, "%s%s", m->device.p, m->root.p),
                          .path = arena_textf(a, "/proc/%d/root%s", (int)pid, m->target.p) };

    if (fnmatch("*/" STORAGE_ROOT "/*/*/*", m->root.p, 0) == 0) {
        /* A VOLUME within the directory is counted with that. */
        w.kind = WRITABLE_SHARED;
        if (fnmatch("/" STORAGE_ROOT "/*/*/*", strstr(m->root.p, "/" STORAGE_ROOT "/"), FNM_PATHNAME) != 0) return;
    } else if (str_eq(m->target, STR("/")) && str_eq(m->type, STR("overlay"))) {
        struct str upper = { 0 };
        for (struct str rest = m->source_options; rest.n && !str_has_prefix(upper, "upperdir=/");)
            upper = str_cut(&rest, ',');
        if (!str_has_prefix(upper, "upperdir=/")) return;

        (void)str_cut(&upper, '=');
        w.key = w.path = unescape(upper, a).p;
        w.engine_directory = realpath(arena_textf(a, "%s/../..", w.path), arena_alloc_unset(a, PATH_MAX));
    } else if (!is_anonymous_volume(m->root)) {
        return;
    }
    buf_add(out, &w, sizeof(w));
}

void process_list_writable(pid_t pid, struct buf *out, struct arena *a)
{
    FILE *f = open_of_process(pid, "mountinfo");
    if (!f) return;

    char *line = NULL;
    for (size_t size = 0; getline(&line, &size, f) > 0;) {
        struct mount m = parse_mount(str_c(line), a);
        add_writable(pid, &m, out, a);
    }
    free(line);
    (void)fclose(f);
}

/* ---------------- processes ---------------- */

/* The id of the container in the path of a sandbox, or NULL. */
static const char *container_in(const char *sandbox, struct arena *a)
{
    const char *executors = strstr(sandbox, "/executors/"), *runs = executors ? strstr(executors, "/runs/") : NULL;
    if (!runs) return NULL;
    struct str rest = str_c(runs + strlen("/runs/"));
    return arena_str(a, str_cut(&rest, '/')).p;
}

static const char *find_mounted_sandbox(pid_t pid, struct arena *a)
{
    FILE *f = open_of_process(pid, "mountinfo");
    if (!f) return NULL;

    const char *container = NULL;
    char *line = NULL;
    for (size_t size = 0; !container && getline(&line, &size, f) > 0;)
        if (strstr(line, " " SANDBOX_IN_IMAGE " ")) container = container_in(parse_mount(str_c(line), a).root.p, a);
    free(line);
    (void)fclose(f);
    return container;
}

static const char *find_named_sandbox(pid_t pid, struct arena *a)
{
    FILE *f = open_of_process(pid, "environ");
    if (!f) return NULL;

    const char *container = NULL;
    char *variable = NULL;
    for (size_t size = 0; !container && getdelim(&variable, &size, '\0', f) > 0;)
        if (str_has_prefix(str_c(variable), "MESOS_SANDBOX=")) container = container_in(variable, a);
    free(variable);
    (void)fclose(f);
    return container;
}

/* The number after "NAME:" in a file of the process; 0: unknown. */
static int64_t read_field(pid_t pid, const char *file, const char *name)
{
    FILE *f = open_of_process(pid, file);
    if (!f) return 0;

    int64_t value = 0;
    for (char line[256]; !value && fgets(line, sizeof(line), f);)
        if (str_has_prefix(str_c(line), name)) value = strtoll(line + strlen(name), NULL, 10);
    (void)fclose(f);
    return value;
}

static bool has_own_mounts(pid_t pid, struct arena *a)
{
    const char *ours = path_link_name(AT_FDCWD, "/proc/self/ns/mnt", a);
    const char *theirs = path_link_name(AT_FDCWD, arena_textf(a, "/proc/%d/ns/mnt", (int)pid), a);
    return ours && theirs && strcmp(ours, theirs) != 0;
}

static int by_pid(const void *left, const void *right)
{
    const struct task_process *a = left, *b = right;
    return (a->pid > b->pid) - (a->pid < b->pid);
}

static void pass_on_to_children(struct task_processes all)
{
    for (bool has_changed = true; has_changed;) {
        has_changed = false;
        for (struct task_process *p = all.v; p < all.v + all.n; p++) {
            if (p->container) continue;
            const struct task_process *parent =
                bsearch(&(struct task_process){ .pid = p->parent }, all.v, all.n, sizeof(*all.v), by_pid);
            if (parent) p->container = parent->container;
            has_changed |= p->container != NULL;
        }
    }
}

struct task_processes task_processes_list(struct arena *a)
{
    glob_t found = path_glob("/proc", "[0-9]*");
    struct task_processes all = { ARENA_ARRAY(a, struct task_process, found.gl_pathc + 1), found.gl_pathc };
    for (size_t i = 0; i < all.n; i++) {
        struct task_process *p = &all.v[i];
        p->pid = (pid_t)strtol(found.gl_pathv[i] + strlen("/proc/"), NULL, 10);
        p->parent = (pid_t)read_field(p->pid, "status", "PPid:");
        if (has_own_mounts(p->pid, a)) p->container = find_mounted_sandbox(p->pid, a);
        p->is_in_image = p->container != NULL;
        if (!p->container) p->container = find_named_sandbox(p->pid, a);
    }
    globfree(&found);

    qsort(all.v, all.n, sizeof(*all.v), by_pid);
    pass_on_to_children(all);
    for (struct task_process *p = all.v; p < all.v + all.n; p++)
        if (p->container) p->written_bytes = read_field(p->pid, "io", "write_bytes:");
    return all;
}
