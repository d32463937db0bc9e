#include "net/file_draft.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

struct file_draft file_draft_create(char *pattern)
{
    int fd = mkostemp(pattern, O_CLOEXEC);
    return (struct file_draft){ .path = pattern, .fd = fd, .error = fd < 0 ? errno : 0 };
}

struct file_draft file_draft_open(const char *path, int flags, mode_t mode)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC | flags, mode);
    return (struct file_draft){ .path = path, .fd = fd, .error = fd < 0 ? errno : 0 };
}

void file_draft_add(struct file_draft *d, const void *data, size_t n)
{
    for (size_t done = 0; !d->error && done < n;) {
        ssize_t written = write(d->fd, (const char *)data + done, n - done);
        if (written >= 0)
            done += (size_t)written;
        else if (errno != EINTR)
            d->error = errno;
    }
}

void file_draft_discard(struct file_draft *d)
{
    if (d->fd < 0) return;
    (void)close(d->fd);
    (void)unlink(d->path);
    d->fd = -1;
}

static int open_directory_of(const char *path)
{
    char copy[PATH_MAX];
    (void)snprintf(copy, sizeof(copy), "%s", path); /* it fits, because the file could be created */
    return open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

/* Closes first, because a network file system may report a failed write only then. */
static int close_and_rename(struct file_draft *d, const char *path)
{
    int error = 0;
    if (close(d->fd) != 0 || rename(d->path, path) != 0) error = errno;
    if (error) (void)unlink(d->path);
    d->fd = -1;
    return error;
}

static int rename_durably(struct file_draft *d, const char *path, bool is_lenient)
{
    /* A drop box cannot be read. Sync its whole file system instead, through the file. */
    int fd = open_directory_of(d->path);
    bool is_drop_box = fd < 0 && is_lenient;
    if (is_drop_box) fd = fcntl(d->fd, F_DUPFD_CLOEXEC, 0);
    if (fd < 0) return errno;

    int error = close_and_rename(d, path);
    if (!error && (is_drop_box ? syncfs(fd) : fsync(fd)) != 0 && !(is_lenient && errno == EINVAL)) error = errno;
    (void)close(fd);
    return error;
}

int file_draft_publish(struct file_draft *d, const char *path, enum durability durability)
{
    if (!d->error && durability != DURABLE_NOTHING && fsync(d->fd) != 0) d->error = errno;

    if (!d->error && (durability == DURABLE_NOTHING || durability == DURABLE_CONTENT))
        d->error = close_and_rename(d, path);
    else if (!d->error)
        d->error = rename_durably(d, path, durability == DURABLE_NAME_IF_POSSIBLE);

    file_draft_discard(d);
    return d->error;
}
