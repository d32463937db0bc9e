#include "mesos/agent/output/paths.h"

#include "core/base/buf.h"

#include "scripts.gen.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/openat2.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <unistd.h>

struct path path_format(const char *format, ...)
{
    struct path path;
    va_list ap;
    va_start(ap, format);
    if (vsnprintf(path.text, sizeof(path.text), format, ap) >= PATH_MAX) path.text[0] = 0;
    va_end(ap);
    return path;
}

int path_open_beneath(int directory, const char *path, int flags)
{
    struct open_how how = { .flags = (unsigned)flags | O_CLOEXEC,
                            .resolve = RESOLVE_BENEATH | RESOLVE_NO_SYMLINKS | RESOLVE_NO_XDEV };
    return (int)syscall(SYS_openat2, directory, path, &how, sizeof(how));
}

DIR *path_list_beneath(int directory, const char *path)
{
    int fd = path_open_beneath(directory, path, O_RDONLY | O_DIRECTORY);
    if (fd < 0) return NULL;

    DIR *list = fdopendir(fd);
    if (!list) close(fd);
    return list;
}

const char *path_next_name(DIR *list)
{
    for (const struct dirent *entry = readdir(list); entry; entry = readdir(list))
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0) return entry->d_name;
    return NULL;
}

const char *path_link_name(int directory, const char *path, struct arena *a)
{
    char target[PATH_MAX];
    ssize_t n = readlinkat(directory, path, target, sizeof(target) - 1);
    if (n <= 0) return NULL;

    target[n] = 0;
    return arena_str(a, str_c(basename(target))).p;
}

glob_t path_glob(const char *directory, const char *pattern)
{
    struct buf whole = { 0 };
    for (const char *c = directory; *c; c++) {
        if (strchr("*?[\\", *c)) buf_addc(&whole, '\\');
        buf_addc(&whole, *c);
    }
    buf_addf(&whole, "/%s", pattern);

    glob_t found = { 0 };
    (void)glob(buf_cstr(&whole), 0, NULL, &found);
    buf_release(&whole);
    return found;
}

static int by_path(const void *a, const void *b)
{
    return strcoll(*(const char *const *)a, *(const char *const *)b);
}

char **path_glob_find(const glob_t *paths, const char *path)
{
    if (!paths->gl_pathc) return NULL;
    return bsearch(&path, paths->gl_pathv, paths->gl_pathc, sizeof(path), by_path);
}

bool path_make_parents(const char *path)
{
    assert(path[0] == '/');
    char *copy = xstrdup(path);
    bool ok = true;
    for (char *slash = strchr(copy + 1, '/'); slash && ok; slash = strchr(slash + 1, '/')) {
        *slash = 0;
        ok = mkdir(copy, 0755) == 0 || errno == EEXIST;
        *slash = '/';
    }
    free(copy);
    return ok;
}

bool path_make_directory(const char *path)
{
    return path_make_parents(path) && (mkdir(path, 0755) == 0 || errno == EEXIST);
}

struct descriptor_path path_of_descriptor(int fd)
{
    struct descriptor_path path;
    (void)snprintf(path.text, sizeof(path.text), "/proc/self/fd/%d", fd);
    return path;
}

glob_t path_glob_volumes(const char *work_dir, const char *id_pattern)
{
    struct arena a = { 0 };
    glob_t found = path_glob(work_dir, arena_textf(&a, "volumes/roles/*/%s", id_pattern));
    if (!found.gl_pathc) {
        /* mesos-local has a directory for each of its agents. */
        globfree(&found);
        found = path_glob(work_dir, arena_textf(&a, "volumes/[0-9]*/roles/*/%s", id_pattern));
    }
    arena_release(&a);
    return found;
}

struct disk_space disk_space_of(const char *path)
{
    struct statvfs fs;
    if (statvfs(path, &fs) != 0) return (struct disk_space){ 0 };

    /* mesos/agent/scripts/guarded_pull.sh defines the reserve. */
    uint64_t size = fs.f_blocks * fs.f_frsize;
    return (struct disk_space){ .free_bytes = (int64_t)(fs.f_bavail * fs.f_frsize),
                                .reserve_bytes = (int64_t)DISK_RESERVE(size) };
}
