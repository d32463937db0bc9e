#include "mesos/local/agent/sandbox/files.h"

#include "mesos/local/agent/process/words.h"
#include "mesos/local/agent/sandbox/attachments.h"

#include "core/base/err.h"
#include "core/base/text.h"
#include "core/launch/output_status.h"
#include "mesos/agent/output/paths.h"

#include <dirent.h>
#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static bool inside(const char *work_dir, const char *real)
{
    size_t n = strlen(work_dir);
    return strncmp(real, work_dir, n) == 0 && (real[n] == '/' || real[n] == 0);
}

/* The length of the part of "/frameworks/..." that names the sandbox of an executor, or 0. */
static size_t sandbox_length(const char *path)
{
    int length = 0;
    (void)sscanf(path, "/frameworks/%*[^/]/executors/%*[^/]/runs/%*[^/]%n", &length);
    return (size_t)length;
}

/* A task can replace a directory with a link at any moment, so the check applies to the open file and not to its
 * name. O_PATH has no effect on devices and FIFOs. */
static int open_confined(const char *directory, const char *full)
{
    int handle = open(full, O_PATH | O_CLOEXEC);
    if (handle < 0) return ERR_NOT_FOUND;

    struct descriptor_path self = path_of_descriptor(handle);
    char real[PATH_MAX] = "";
    struct stat st;
    bool allowed = readlink(self.text, real, sizeof(real) - 1) > 0 && inside(directory, real) &&
                   fstat(handle, &st) == 0 && (S_ISREG(st.st_mode) || S_ISDIR(st.st_mode));
    int fd = allowed ? open(self.text, O_RDONLY | O_NONBLOCK | O_CLOEXEC) : -1;
    close(handle);
    return !allowed ? ERR_REFUSED : fd < 0 ? ERR_NOT_FOUND : fd;
}

int files_open_below(const char *directory, const char *path)
{
    return open_confined(directory, path_format("%s/%s", directory, path).text);
}

/* As on an agent, a path must not leave the sandbox in which it begins, or the attached directory that it names. */
static int open_in_sandbox(const char *work_dir, const char *sandbox, const char *path)
{
    char *real = realpath(sandbox, NULL);
    int fd = ERR_NOT_FOUND;
    if (real && inside(work_dir, real)) {
        char *attached = attachment_find(real, &path);
        const char *directory = attached ? attached : real;
        fd = files_open_below(directory, path);
        free(attached);
    }
    free(real);
    return fd;
}

static int open_path(const char *work_dir, const char *path)
{
    struct buf text = { 0 };
    if (path[0] != '/') buf_addf(&text, "%s/", work_dir);
    buf_adds(&text, path);

    const char *full = buf_cstr(&text), *rest = inside(work_dir, full) ? full + strlen(work_dir) : "";
    int agent_length = 0;
    (void)sscanf(rest, "/slaves/%*[^/]%n", &agent_length);
    size_t length = agent_length ? sandbox_length(rest + agent_length) : 0;
    rest += (size_t)agent_length + length;

    char *directory = length ? xstrndup(full, (size_t)(rest - full)) : realpath(work_dir, NULL);
    int fd = !directory ? ERR_NOT_FOUND
             : length   ? open_in_sandbox(work_dir, directory, rest)
                        : open_confined(directory, full);
    free(directory);
    buf_release(&text);
    return fd;
}

/* Appends the text as a pattern of glob(3) that matches only the text itself. */
static void add_literal(struct buf *out, const char *text)
{
    for (; *text; text++) {
        if (strchr("*?[]\\", *text)) buf_addc(out, '\\');
        buf_addc(out, *text);
    }
}

/* Opens the last path that matches, with `rest` appended, and frees the pattern. */
static int open_match(const char *work_dir, struct buf *pattern, const char *rest)
{
    glob_t found = { 0 };
    struct buf path = { 0 };
    if (glob(buf_cstr(pattern), 0, NULL, &found) == 0 && found.gl_pathc > 0)
        buf_addf(&path, "%s%s", found.gl_pathv[found.gl_pathc - 1], rest);
    int fd = path.len ? open_path(work_dir, buf_cstr(&path)) : ERR_NOT_FOUND;
    globfree(&found);
    buf_release(&path);
    buf_release(pattern);
    return fd;
}

int files_open(const char *work_dir, const char *path)
{
    /* As with the ready settings of an agent. */
    if (strcmp(path, "/slave/log") == 0) return open_path(work_dir, OUTPUT_STATUS_FILE);
    if (strncmp(path, "/frameworks/", strlen("/frameworks/")) != 0) return open_path(work_dir, path);
    size_t length = sandbox_length(path) ? sandbox_length(path) : strlen(path);
    char *start = xstrndup(path, length);
    struct buf pattern = { 0 };
    add_literal(&pattern, work_dir);
    buf_adds(&pattern, "/slaves/*");
    add_literal(&pattern, start);
    free(start);
    return open_match(work_dir, &pattern, path + length);
}

int files_open_sandbox(const char *work_dir, const char *task_id, const char *file)
{
    struct buf pattern = { 0 };
    if (!*task_id || strchr(task_id, '/')) return ERR_NOT_FOUND;
    add_literal(&pattern, work_dir);
    buf_adds(&pattern, "/slaves/*/frameworks/*/executors/*/runs/latest/tasks/");
    add_literal(&pattern, task_id);
    buf_addc(&pattern, '/');
    int in_group = open_match(work_dir, &pattern, file);
    if (in_group != ERR_NOT_FOUND) return in_group;

    add_literal(&pattern, work_dir);
    buf_adds(&pattern, "/slaves/*/frameworks/*/executors/");
    add_literal(&pattern, task_id);
    buf_adds(&pattern, "/runs/latest/");
    return open_match(work_dir, &pattern, file);
}

int files_read(int fd, uint64_t offset, uint64_t length, struct buf *out, uint64_t *ret_size)
{
    struct stat st;
    int err = 0;
    if (fstat(fd, &st)) err = ERR_IO;
    if (!err && S_ISDIR(st.st_mode)) err = ERR_UNSUPPORTED;
    while (!err && length > 0) {
        size_t want = length < 65536 ? (size_t)length : 65536;
        ssize_t n = pread(fd, buf_reserve(out, want), want, (off_t)offset);
        if (n < 0) err = ERR_IO;
        if (n <= 0) break;
        buf_commit(out, (size_t)n);
        offset += (uint64_t)n;
        length -= (uint64_t)n;
    }
    close(fd);
    if (!err) *ret_size = (uint64_t)st.st_size;
    return err;
}

static int by_name(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static void list_entry(const char *work_dir, int fd, const char *path, const char *name, bool first, struct buf *out)
{
    struct stat st;
    struct buf full = { 0 };
    if (fstatat(fd, name, &st, AT_SYMLINK_NOFOLLOW)) memset(&st, 0, sizeof(st));
    size_t n = strlen(path);
    buf_addf(&full, "%s%s%s", path, n && path[n - 1] == '/' ? "" : "/", name);

    /* A link that can be opened is shown as what it leads to. */
    int target = S_ISLNK(st.st_mode) ? files_open(work_dir, buf_cstr(&full)) : -1;
    if (target >= 0) {
        (void)fstat(target, &st);
        close(target);
    }

    buf_adds(out, first ? "{\"path\":" : ",{\"path\":");
    text_json_string(out, buf_view(&full), false);
    buf_addf(out, ",\"size\":%lld,\"mtime\":%lld,\"mode\":\"%c", (long long)st.st_size, (long long)st.st_mtime,
             S_ISDIR(st.st_mode) ? 'd' : '-');
    for (int i = 0; i < 9; i++) buf_addc(out, st.st_mode & 0400u >> i ? "rwx"[i % 3] : '-');
    buf_adds(out, "\"}");
    buf_release(&full);
}

int files_list(const char *work_dir, int fd, const char *path, struct buf *out)
{
    struct words names = { 0 };
    DIR *d = fdopendir(fd);
    if (!d) {
        close(fd);
        return ERR_UNSUPPORTED;
    }
    for (const char *name; (name = path_next_name(d));) WORDS_ADD(&names, name);
    if (names.n) qsort(names.v, names.n, sizeof(*names.v), by_name);
    buf_addc(out, '[');
    for (size_t i = 0; i < names.n; i++) list_entry(work_dir, dirfd(d), path, names.v[i], i == 0, out);
    buf_addc(out, ']');
    words_release(&names);
    closedir(d);
    return 0;
}
