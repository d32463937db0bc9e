#include "mesos/agent/output/file_system.h"

#include "mesos/agent/output/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/statfs.h>
#include <sys/xattr.h>
#include <unistd.h>

/* ---------------- XFS ---------------- */

static bool set_extent_hint(const char *directory, uint32_t bytes)
{
    int fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return errno == ENOENT || errno == ENOTDIR;

    /* The operator's own hint stays. */
    struct fsxattr attributes = { 0 };
    bool ok = ioctl(fd, FS_IOC_FSGETXATTR, &attributes) == 0;
    if (ok && !(attributes.fsx_xflags & FS_XFLAG_EXTSZINHERIT)) {
        attributes.fsx_xflags |= FS_XFLAG_EXTSZINHERIT;
        attributes.fsx_extsize = bytes;
        ok = ioctl(fd, FS_IOC_FSSETXATTR, &attributes) == 0;
    }
    close(fd);
    return ok;
}

/* XFS reserves about as many blocks beyond the end of a growing file as it has. They count as `disk`, and freeing them
 * would race with the writer. A file with an extent size hint gets no reserve, and inherits the hint from its
 * directory. The hint is one block, so that small files take no more. Volumes get none: it would fragment databases. */
static bool prevent_reserves(const char *work_dir, uint32_t block_bytes)
{
    /* Create the first level, so that the agent's first task is in time too. */
    struct arena a = { 0 };
    struct stat st;
    const char *first = arena_textf(&a, "%s/slaves", work_dir);
    if (stat(work_dir, &st) == 0 && mkdir(first, 0755) == 0) (void)!lchown(first, st.st_uid, st.st_gid);
    arena_release(&a);

    static const char *const levels[] = { "slaves", "slaves/*", "slaves/*/frameworks", "slaves/*/frameworks/*",
                                          "slaves/*/frameworks/*/executors" };
    bool ok = true;
    for (size_t level = 0; level < sizeof(levels) / sizeof(*levels); level++) {
        glob_t found = path_glob(work_dir, levels[level]);
        for (size_t i = 0; i < found.gl_pathc; i++) ok &= set_extent_hint(found.gl_pathv[i], block_bytes);
        globfree(&found);
    }
    return ok;
}

/* ---------------- btrfs ---------------- */

bool file_system_relocate(int fd, int64_t from, int64_t to)
{
    struct statfs fs;
    if (fstatfs(fd, &fs) != 0 || (uint32_t)fs.f_type != BTRFS_SUPER_MAGIC) return false;

    /* Mark the pages as changed. Unlike a store, this raises no signal if the file has shrunk. */
    from -= from % sysconf(_SC_PAGESIZE);
    size_t n = (size_t)(to - from);
    void *pages = mmap(NULL, n, PROT_READ | PROT_WRITE, MAP_SHARED, fd, from);
    if (pages == MAP_FAILED) return false;
    (void)madvise(pages, n, MADV_RANDOM);
    (void)madvise(pages, n, MADV_POPULATE_WRITE);
    (void)munmap(pages, n);
    (void)sync_file_range(fd, from, to - from, SYNC_FILE_RANGE_WRITE);
    return true;
}

/* ---------------- any ---------------- */

/* Only an agent that has had a volume is asked. */
static bool volumes_lack(const char *work_dir, const char *attribute)
{
    /* The second place is that of mesos-local. */
    static const char *const places[] = { "volumes/roles/*", "volumes/[0-9]*/roles/*" };
    bool lacks = false;
    for (size_t place = 0; place < sizeof(places) / sizeof(*places); place++) {
        glob_t found = path_glob(work_dir, places[place]);
        for (size_t i = 0; i < found.gl_pathc; i++)
            lacks |= getxattr(found.gl_pathv[i], attribute, NULL, 0) < 0 && errno == ENOTSUP;
        globfree(&found);
    }
    return lacks;
}

const char *file_system_prepare(const char *work_dir)
{
    struct statfs fs;
    if (statfs(work_dir, &fs) != 0) return NULL;

    if (fs.f_type == XFS_SUPER_MAGIC && !prevent_reserves(work_dir, (uint32_t)fs.f_bsize))
        return "aurora-output cannot set an extent size hint in the work directory, so on XFS a task can be killed "
               "for its output. It must run as root.";

    /* With a length of 0, this only asks whether the kernel knows the advice. */
    if ((uint32_t)fs.f_type == BTRFS_SUPER_MAGIC && madvise(NULL, 0, MADV_POPULATE_WRITE) != 0)
        return "On btrfs, trimming old output frees space only with Linux 5.14 or later.";

    if (volumes_lack(work_dir, "system.posix_acl_access"))
        return "The file system of the volumes has no ACLs, so a move or an import drops them.";
    if (volumes_lack(work_dir, "user.probe"))
        return "The file system of the volumes has no extended attributes, so a move or an import drops them.";
    return NULL;
}
