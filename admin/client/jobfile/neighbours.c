#include "admin/client/jobfile/neighbours.h"

#include "admin/client/lib/client.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

static const char *read_content(int fd, uint32_t max_bytes, struct str *ret)
{
    struct stat st;
    if (fstat(fd, &st) < 0) return strerror(errno);
    if (S_ISDIR(st.st_mode)) return "it is a directory; list each of its files";
    if (!S_ISREG(st.st_mode)) return "it is not a regular file";

    struct buf content = { 0 };
    ssize_t n = 1;
    while (n > 0 && content.len < max_bytes) {
        size_t room = max_bytes - content.len;
        n = read(fd, buf_reserve(&content, room), room);
        if (n > 0) buf_commit(&content, (size_t)n);
    }
    const char *problem = n < 0 ? strerror(errno) : NULL;
    *ret = buf_take(&content, &client.arena);
    return problem;
}

static const char *read_beside(const struct jobspec_files *files, struct str path, uint32_t max_bytes, struct str *ret)
{
    if (!path.n || strlen(path.p) != path.n) return "it is not a path";
    const char *job_file = files->arg, *slash = strrchr(job_file, '/');
    if (slash && path.p[0] != '/') path = strf("%.*s/%s", (int)(slash - job_file), job_file, path.p);

    /* Without O_NONBLOCK, opening a FIFO would wait for a writer. */
    int fd = open(path.p, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    const char *problem = fd < 0 ? strerror(errno) : read_content(fd, max_bytes, ret);
    if (fd >= 0) close(fd);
    return problem ? textf("%s: %s", path.p, problem) : NULL;
}

struct jobspec_files files_beside(const char *job_file)
{
    return (struct jobspec_files){ .load = read_beside, .arg = job_file };
}
