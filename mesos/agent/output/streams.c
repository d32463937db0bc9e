#include "mesos/agent/output/streams.h"

#include "mesos/agent/output/links.h"
#include "mesos/agent/output/paths.h"

#include "core/base/alloc.h"
#include "core/launch/output_mark.h"
#include "core/launch/output_times.h"
#include "core/launch/sandbox.h"
#include "core/launch/task_members.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

/* What Linux appends to the path of a descriptor whose name has been removed. */
#define DELETED " (deleted)"
/* The id of a nested container ends with a UUID, or is that of a session of `task exec`. */
#define NESTED "containers/@(*-*-*-*-????????????|aurora-exec-*)"

enum {
    MAX_LISTED_NAMES = 4096,                    /* in one search */
    SMALL_STREAM_BYTES = 3 * OUTPUT_HEAD_BYTES, /* trimming would gain next to nothing */
    SEARCHED_BYTES = 4096,                      /* at a time, for a newline */
};

static const char *const stream_names[] = { "stdout", "stderr" };
enum { N_STREAM_NAMES = sizeof(stream_names) / sizeof(*stream_names) };

/* The directories with output, below an executor's sandbox. */
static const char *const places[] = {
    "",                       /* the executor, and a task that is not in a group */
    NESTED,                   /* the tasks of a group, and the sessions of other tasks */
    (NESTED "/" NESTED),      /* sessions and health checks in a group */
    "sandbox/.logs/*/[0-9]*", /* the processes of Thermos */
};

struct search {
    struct streams *streams;
    const struct checkpoint *checkpoint;
    const char *links_dir;
    int sandbox;
    uint32_t listed;
    struct arena arena;
};

/* ---------------- the set ---------------- */

bool streams_have(const struct streams *s, ino_t inode)
{
    for (uint32_t i = 0; i < s->n; i++)
        if (s->v[i].inode == inode) return true;
    return false;
}

const struct stream *streams_of_task(const struct streams *s, const char *task, const char *name)
{
    struct arena a = { 0 };
    struct str wanted = arena_strf(&a, "%s.%s", task, name);
    const struct stream *found = NULL;
    for (uint32_t i = 0; i < s->n; i++)
        if (str_eq(str_c(s->v[i].name), wanted)) found = &s->v[i];
    arena_release(&a);
    return found;
}

/* Takes the descriptor, which may be -1. `name` is that of struct stream. */
static void add_stream(struct streams *s, int fd, const char *name)
{
    if (fd < 0) return;

    struct stat st;
    bool is_new = fstat(fd, &st) == 0 && S_ISREG(st.st_mode) && !streams_have(s, st.st_ino);
    if (!is_new || s->n == MAX_STREAMS || (!name && allocated_bytes(&st) <= SMALL_STREAM_BYTES)) {
        close(fd);
        return;
    }
    s->v[s->n++] = (struct stream){
        .fd = fd, .inode = st.st_ino, .bytes = allocated_bytes(&st), .name = name ? xstrdup(name) : NULL
    };
}

/* Sessions and checks come and go, and a descriptor would keep their deleted files on the disk. */
static void close_unnamed(struct streams *s)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < s->n; i++) {
        if (s->v[i].name)
            s->v[kept++] = s->v[i];
        else
            close(s->v[i].fd);
    }
    s->n = kept;
}

void streams_close(struct streams *s)
{
    for (uint32_t i = 0; i < s->n; i++) {
        close(s->v[i].fd);
        free(s->v[i].name);
        free(s->v[i].path);
        free(s->v[i].times_name);
    }
    s->n = 0;
}

int64_t streams_measure(struct streams *s)
{
    int64_t sum = 0;
    for (uint32_t i = 0; i < s->n; i++) {
        struct stat st;
        if (fstat(s->v[i].fd, &st) == 0) s->v[i].bytes = allocated_bytes(&st);
        sum += s->v[i].bytes;
    }
    return sum;
}

int stream_open(const struct stream *s, int flags)
{
    /* Without O_NONBLOCK, a lease would make this wait. */
    return open(path_of_descriptor(s->fd).text, flags | O_NONBLOCK | O_CLOEXEC);
}

int64_t stream_line_start(int fd, int64_t from, int64_t to)
{
    char bytes[SEARCHED_BYTES];
    while (to > from) {
        int64_t n = MIN(to - from, SEARCHED_BYTES);
        to -= n;
        if (pread(fd, bytes, (size_t)n, to) != n) return -1;

        const char *newline = memrchr(bytes, '\n', (size_t)n);
        if (newline) return to + (newline + 1 - bytes);
    }
    return -1;
}

/* ---------------- files in a sandbox ---------------- */

static bool is_output(int fd, const char *name, struct arena *a)
{
    struct stat st;
    if (fstat(fd, &st) != 0 || !S_ISREG(st.st_mode)) return false;

    /* A secret file in the place of the output must not reach a shipper. */
    if (sandbox_file_is_private(str_c(name), st.st_mode & S_IROTH, st.st_mtime)) return false;

    /* With a second name it may be any file of this file system. */
    if (st.st_nlink != 1) return false;

    /* So may a file whose name in the sandbox was removed before its names were counted. */
    return str_eq(str_c(path_link_name(AT_FDCWD, path_of_descriptor(fd).text, a)), str_c(name));
}

/* `directory` is relative to the sandbox: empty, or with a final slash. Returns -1 if there is no such stream. */
static int open_output(struct search *s, const char *directory, const char *name)
{
    int fd = path_open_beneath(s->sandbox, arena_textf(&s->arena, "%s%s", directory, name), O_PATH);
    if (fd < 0 || is_output(fd, name, &s->arena)) return fd;
    close(fd);
    return -1;
}

/* NULL until a group's executor has linked it. The job can change that link, but only to another of its containers. */
static const char *directory_of_task(struct search *s, const char *task)
{
    if (!s->checkpoint->is_group) return "";

    int tasks = path_open_beneath(s->sandbox, "tasks", O_PATH | O_DIRECTORY);
    if (tasks < 0) return NULL;
    const char *container = path_link_name(tasks, task, &s->arena);
    close(tasks);
    if (!container) return NULL;
    return arena_textf(&s->arena, "containers/%s/", container);
}

static void set_place(struct search *s, struct stream *own, const char *directory, const char *task, const char *name)
{
    struct str sidecar;
    (void)member_id_split(str_c(task), &sidecar);
    own->path = xstrdup(arena_textf(&s->arena, "%s%s", directory, name));
    own->times_name = xstrdup(output_times_name(sidecar, str_c(name), &s->arena).p);
}

static bool find_own(struct search *s, const char *task, const char *name)
{
    const char *link = output_link_path(s->links_dir, s->checkpoint, task, name, &s->arena);
    const char *own_name = arena_textf(&s->arena, "%s.%s", task, name);

    /* A link leads to a file that has passed is_output() before. */
    int fd = link ? open(link, O_PATH | O_NOFOLLOW | O_CLOEXEC) : -1;
    bool needs_link = link && fd < 0;
    add_stream(s->streams, fd, own_name);

    const char *directory = directory_of_task(s, task);
    if (directory && !streams_of_task(s->streams, task, name))
        add_stream(s->streams, open_output(s, directory, name), own_name);

    const struct stream *own = streams_of_task(s->streams, task, name);
    if (!own) return false;
    if (directory && !own->path) set_place(s, &s->streams->v[own - s->streams->v], directory, task, name);

    /* If linking fails, the next search tries again. */
    if (needs_link) (void)output_link_make(link, own->fd);
    return true;
}

/* Adds the streams of each directory below `directory` that matches the pattern. */
static void find_in_place(struct search *s, const char *directory, struct str pattern)
{
    if (!pattern.n) {
        for (int i = 0; i < N_STREAM_NAMES; i++)
            add_stream(s->streams, open_output(s, directory, stream_names[i]), NULL);
        return;
    }

    const char *first = arena_str(&s->arena, str_cut(&pattern, '/')).p;
    if (!strchr(first, '*')) {
        find_in_place(s, arena_textf(&s->arena, "%s%s/", directory, first), pattern);
        return;
    }

    DIR *list = path_list_beneath(s->sandbox, directory);
    if (!list) return;
    for (const char *name = path_next_name(list); name && s->listed < MAX_LISTED_NAMES; name = path_next_name(list)) {
        s->listed++;
        if (fnmatch(first, name, FNM_EXTMATCH) == 0)
            find_in_place(s, arena_textf(&s->arena, "%s%s/", directory, name), pattern);
    }
    closedir(list);
}

bool streams_find(struct streams *s, const struct checkpoint *c, const char *links_dir)
{
    close_unnamed(s);

    /* The directories above the sandbox are the agent's. */
    struct search search = { s, c, links_dir, .sandbox = open(c->sandbox, O_PATH | O_NOFOLLOW | O_CLOEXEC) };
    if (search.sandbox < 0) return false;

    bool has_all = true;
    for (uint32_t task = 0; task < c->n_tasks; task++)
        for (int i = 0; i < N_STREAM_NAMES; i++) has_all &= find_own(&search, c->tasks[task], stream_names[i]);
    for (size_t i = 0; i < sizeof(places) / sizeof(*places); i++) find_in_place(&search, "", str_c(places[i]));

    close(search.sandbox);
    arena_release(&search.arena);
    return has_all;
}

/* ---------------- deleted files ---------------- */

static bool leads_to_deleted_output(const char *descriptor, const char *sandbox)
{
    char path[PATH_MAX];
    ssize_t n = readlink(descriptor, path, sizeof(path) - 1);
    if (n <= 0) return false;

    path[n] = 0;
    if (!str_has_prefix(str_c(path), sandbox)) return false;
    const char *rest = path + strlen(sandbox);
    return fnmatch("/?(" NESTED "/)std@(out|err)" DELETED, rest, FNM_EXTMATCH) == 0;
}

static void add_if_deleted(struct streams *s, const char *descriptor, const char *sandbox)
{
    if (!leads_to_deleted_output(descriptor, sandbox)) return;
    int fd = open(descriptor, O_PATH | O_CLOEXEC);
    if (fd < 0) return;

    /* The process may have replaced its descriptor meanwhile, and the file may have a name elsewhere. */
    struct stat st;
    if (leads_to_deleted_output(path_of_descriptor(fd).text, sandbox) && fstat(fd, &st) == 0 && st.st_nlink == 0)
        add_stream(s, fd, NULL);
    else
        close(fd);
}

void streams_find_deleted(struct streams *s, const struct checkpoint *c)
{
    struct arena a = { 0 };
    glob_t processes = path_glob("/proc", "[0-9]*");
    for (size_t i = 0; i < processes.gl_pathc; i++)
        for (int fd = STDOUT_FILENO; fd <= STDERR_FILENO; fd++)
            add_if_deleted(s, arena_textf(&a, "%s/fd/%d", processes.gl_pathv[i], fd), c->sandbox);
    globfree(&processes);
    arena_release(&a);
}
