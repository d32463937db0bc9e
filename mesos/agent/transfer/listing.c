#include "mesos/agent/transfer/listing.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <isa-l/crc64.h>
#include <limits.h>
#include <string.h>
#include <unistd.h>

/* The longest tick of a file system's clock, with and without fractions of a second. */
enum { FINE_TICK_MS = 20, COARSE_TICK_MS = 2000 };

struct lister {
    const struct copy_options *options;
    struct buf path;
    uint64_t sum; /* of the entries' hashes, so their order does not matter */
    bool has_fine_times;
};

/* NFS would answer from its cache, which may lack another machine's writes for a minute. */
static bool examine(int directory, const char *name, struct statx *ret)
{
    return statx(directory, name, AT_SYMLINK_NOFOLLOW | AT_STATX_FORCE_SYNC, STATX_BASIC_STATS, ret) == 0;
}

static void add_entry(struct lister *l, const struct statx *st)
{
    int64_t facts[] = { (int64_t)st->stx_ino,  (int64_t)st->stx_size, st->stx_mode,
                        st->stx_uid,           st->stx_gid,           st->stx_mtime.tv_sec,
                        st->stx_mtime.tv_nsec, st->stx_ctime.tv_sec,  st->stx_ctime.tv_nsec };
    uint64_t of_facts = crc64_ecma_refl(0, (const uint8_t *)facts, sizeof(facts));
    l->sum += crc64_ecma_refl(of_facts, l->path.data, l->path.len);
    if (st->stx_ctime.tv_nsec) l->has_fine_times = true;
}

/* PATH_MAX bounds the recursion. */
static bool add_directory(struct lister *l, int parent, const char *name)
{
    int fd = l->path.len < PATH_MAX ? openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC) : -1;
    DIR *directory = fd < 0 ? NULL : fdopendir(fd);
    if (!directory) {
        if (fd >= 0) close(fd);
        return false;
    }

    bool ok = true;
    for (size_t length = l->path.len; ok; l->path.len = length) {
        errno = 0;
        const struct dirent *child = readdir(directory);
        if (!child) {
            ok = errno == 0;
            break;
        }
        if (strcmp(child->d_name, ".") == 0 || strcmp(child->d_name, "..") == 0) continue;
        buf_addc(&l->path, '/');
        buf_adds(&l->path, child->d_name);
        if (copy_leaves_out(l->options, buf_cstr(&l->path))) continue;

        struct statx st;
        ok = examine(fd, child->d_name, &st);
        if (ok) add_entry(l, &st);
        if (ok && S_ISDIR(st.stx_mode)) ok = add_directory(l, fd, child->d_name);
    }
    closedir(directory);
    return ok;
}

struct listing listing_take(const struct copy_options *o)
{
    struct statx top;
    if (!examine(AT_FDCWD, ".", &top)) return (struct listing){ 0 };

    /* Leave out the times of the top directory. On NFS, the temporary copy of an SQLite database changes them. */
    struct lister l = { .options = o, .has_fine_times = top.stx_ctime.tv_nsec != 0 };
    buf_adds(&l.path, ".");
    add_entry(&l,
              &(struct statx){
                  .stx_ino = top.stx_ino, .stx_mode = top.stx_mode, .stx_uid = top.stx_uid, .stx_gid = top.stx_gid });

    bool is_whole = add_directory(&l, AT_FDCWD, ".");
    buf_release(&l.path);
    return (struct listing){ .digest = is_whole ? (int64_t)(l.sum & INT64_MAX) : 0,
                             .has_fine_times = l.has_fine_times };
}

int64_t listing_settle(struct listing l)
{
    if (!l.digest) return 0;

    /* A write within the same tick as the last one would leave the times as they are. */
    usleep((l.has_fine_times ? FINE_TICK_MS : COARSE_TICK_MS) * 1000);

    /* So would a write through mmap() to a page that is still dirty. */
    int top = open(".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool is_clean = top >= 0 && syncfs(top) == 0;
    if (top >= 0) close(top);
    return is_clean ? l.digest : 0;
}
