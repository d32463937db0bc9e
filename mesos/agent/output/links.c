#include "mesos/agent/output/links.h"

#include "mesos/agent/output/paths.h"

#include "core/base/alloc.h"
#include "core/base/uuid.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

enum { JOB_KEY_PARTS = 3, LINK_DIRECTORIES = JOB_KEY_PARTS + 1 };

/* A task's id ends with -INSTANCE-UUID. Empty if this one does not. */
static struct str instance_of(struct str task)
{
    if (task.n <= UUID_SIZE) return STR("");

    uint32_t end = task.n - UUID_SIZE, start = end;
    while (start && isdigit((unsigned char)task.p[start - 1])) start--;
    return (struct str){ task.p + start, end - start };
}

const char *output_link_path(const char *links_dir, const struct checkpoint *c, const char *task, const char *name,
                             struct arena *a)
{
    struct str instance = instance_of(str_c(c->main_task)), rest = c->job;
    if (!links_dir || !instance.n || strchr(task, '/')) return NULL;

    const char *directory = links_dir;
    for (int i = 0; i < JOB_KEY_PARTS; i++) {
        struct str part = str_cut(&rest, '/');
        if (!part.n) return NULL;

        /* ".." would lead elsewhere, and patterns skip the other names with a leading dot. No job key has a "%". */
        directory = arena_textf(a, "%s/%s%.*s", directory, part.p[0] == '.' ? "%" : "", STR_ARG(part));
    }
    return arena_textf(a, "%s/%.*s/%s.%s", directory, STR_ARG(instance), task, name);
}

static bool link_descriptor(const char *path, int fd)
{
    return linkat(AT_FDCWD, path_of_descriptor(fd).text, AT_FDCWD, path, AT_SYMLINK_FOLLOW) == 0;
}

/* The same file, as seen through the mount of a directory. Only root may do this. Returns -1 on failure. */
static int reopen_in_mount_of(int directory, int fd)
{
    /* On another file system, the handle would name another file. */
    struct stat file, there;
    if (fstat(fd, &file) != 0 || fstat(directory, &there) != 0 || file.st_dev != there.st_dev) return -1;

    struct file_handle *handle = xcalloc(1, sizeof(*handle) + MAX_HANDLE_SZ);
    handle->handle_bytes = MAX_HANDLE_SZ;
    int mount_id, same = -1;
    if (name_to_handle_at(fd, "", handle, &mount_id, AT_EMPTY_PATH) == 0)
        same = open_by_handle_at(directory, handle, O_PATH | O_CLOEXEC);
    free(handle);
    return same;
}

bool output_link_make(const char *path, int fd)
{
    if (!path_make_parents(path)) return false;
    if (link_descriptor(path, fd)) return true;
    if (errno != EXDEV) return false;

    /* Linux links only within one mount, and an agent may mount its work directory onto itself. */
    char *parent = xstrndup(path, (size_t)(strrchr(path, '/') - path));
    int directory = open(parent, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    free(parent);
    if (directory < 0) return false;
    int same = reopen_in_mount_of(directory, fd);
    close(directory);
    if (same < 0) return false;

    bool ok = link_descriptor(path, same);
    close(same);
    return ok;
}

void output_link_remove(const char *path)
{
    if (unlink(path) != 0) return;

    char *directory = xstrdup(path);
    for (int i = 0; i < LINK_DIRECTORIES; i++) {
        *strrchr(directory, '/') = 0;
        if (rmdir(directory) != 0) break;
    }
    free(directory);
}
