#include "mesos/agent/transfer/parent.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/xattr.h>
#include <unistd.h>

static int open_name(int directory, struct str name, int flags)
{
    char text[NAME_MAX + 1] = ".";
    errno = EINVAL;
    if (name.n > NAME_MAX || str_eq(name, STR(".."))) return -1;
    if (name.n) memcpy(text, name.p, name.n);
    return openat(directory, text, flags | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
}

/* Name by name: path_open_beneath() would need Linux 5.6, and a path within PATH_MAX. */
static int open_below(int directory, struct str path, int flags)
{
    int fd = directory;
    do {
        struct str name = str_cut(&path, '/');
        int next = open_name(fd, name, path.n ? O_PATH | O_DIRECTORY : flags);
        if (fd != directory) close(fd);
        fd = next;
    } while (fd >= 0 && path.n);
    return fd;
}

/* With its final slash; empty for a name without one. */
static struct str directory_of(const char *entry)
{
    struct str path = str_c(entry);
    while (path.n && path.p[path.n - 1] == '/') path.n--;
    while (path.n && path.p[path.n - 1] != '/') path.n--;
    return path;
}

static bool is_read_only(const struct parent *p)
{
    return (p->saved.st_mode & S_IRWXU) != S_IRWXU;
}

bool parent_enter(struct parent *p, const char *entry)
{
    struct str path = directory_of(entry);
    if (p->is_open && str_eq(path, str_c(buf_cstr(&p->path)))) return true;
    if (!parent_leave(p)) return false;

    /* libarchive creates a missing directory, and rejects a forbidden path. */
    p->fd = open_below(AT_FDCWD, path, O_RDONLY | O_DIRECTORY);
    if (p->fd < 0) return true;
    if (fstat(p->fd, &p->saved) != 0) {
        close(p->fd);
        return false;
    }

    p->is_open = true;
    buf_set(&p->path, path);
    acl_read(p->fd, DEFAULT_ACL, &p->default_acl);
    if (p->default_acl.n && fremovexattr(p->fd, DEFAULT_ACL) != 0) return false;
    return !is_read_only(p) || fchmod(p->fd, p->saved.st_mode | S_IRWXU) == 0;
}

bool parent_leave(struct parent *p)
{
    if (!p->is_open) return true;

    struct timespec times[] = { { .tv_nsec = UTIME_OMIT }, p->saved.st_mtim };
    bool ok = acl_write(p->fd, DEFAULT_ACL, &p->default_acl) && futimens(p->fd, times) == 0;
    if (ok && is_read_only(p)) ok = fchmod(p->fd, p->saved.st_mode) == 0;
    close(p->fd);
    p->is_open = false;
    return ok;
}

int parent_open_entry(const struct parent *p, const char *entry, int flags)
{
    if (!p->is_open) return open_below(AT_FDCWD, str_c(entry), flags);
    return open_below(p->fd, str_c(entry + p->path.len), flags);
}
