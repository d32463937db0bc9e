#include "test/sim/lib/disk.h"

#include "core/base/buf.h"
#include "log/disk/witness.h"
#include "test/sim/lib/isolation.h"
#include "test/sim/lib/thread.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/sendfile.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>
#include <utlist.h>

WRAP(mkdir);
WRAP(open);
WRAP(pwrite);
WRAP(rename);

enum { SECTOR = 512, DESCRIPTORS_MAX = 4096, RECENT_WRITES = 8, BLOCK = 4096, VOLUME_BLOCKS = 1 << 20 };

struct extent {
    off_t at;
    size_t n;
};

struct unsynced_write {
    struct unsynced_write *next;
    uint64_t number;
    bool is_short;
    struct extent extent;
    uint8_t before[]; /* zeros beyond the former end of the file */
};

/* A new directory (from is NULL) or a rename. */
struct unsynced_name {
    struct unsynced_name *next;
    char *from, *to;
    ino_t directory; /* syncing it makes the name durable */
};

struct file {
    struct file *next;
    ino_t inode;
    int fd; /* the model's own, which outlives processes and keeps the inode from being reused */
    struct unsynced_write *unsynced;     /* newest first */
    struct extent synced[RECENT_WRITES]; /* a ring */
    unsigned n_synced;
};

static struct disk {
    struct file *files;
    struct unsynced_name *names; /* newest first */
    uint64_t changes;
    struct {
        int fd;
        off_t at;
        uint8_t bit;
    } flipped;
} disks[NODES];

static struct descriptor {
    struct sim_node *node; /* NULL: not on a simulated disk */
    struct file *file;     /* NULL: a directory */
    ino_t inode;
    bool synchronous;
} descriptors[DESCRIPTORS_MAX];

static struct descriptor *descriptor_of(int fd)
{
    return fd >= 0 && fd < DESCRIPTORS_MAX && descriptors[fd].node ? &descriptors[fd] : NULL;
}

/* ---- faults ---- */

static void risk_crash(struct sim_node *n)
{
    bool early = n->crash_in && --n->crash_in == 0;
    n->c->counts->early_crashes += early;
    if (early || world_chance(&n->c->w, n->c->faults.crash)) node_crash(n);
}

/* The time between a write and its durability. Returns false, with errno, if the device fails. */
static bool wait_for_device(struct sim_node *n)
{
    struct world *w = &n->c->w;
    const struct faults *f = &n->c->faults;
    thread_sleep(world_between(w, 50, world_chance(w, f->stall) ? f->stall_max_us : f->disk_max_us));
    while (n->hung) thread_wait(&n->hung, UINT64_MAX);
    risk_crash(n);

    if (!world_chance(w, f->fail)) return true;
    errno = EIO;
    return false;
}

static void write_exactly(int fd, const void *data, size_t n, off_t at)
{
    ssize_t written = __real_pwrite(fd, data, n, at);
    assert(written == (ssize_t)n);
}

/* Returns whether the write is torn: some of its sectors are lost, but not all. */
static bool undo_sectors(struct world *w, const struct file *f, const struct unsynced_write *u, unsigned per_mille)
{
    size_t undone = 0;
    for (size_t done = 0, n; done < u->extent.n; done += n) {
        off_t at = u->extent.at + (off_t)done;
        n = SECTOR - (size_t)at % SECTOR;
        if (n > u->extent.n - done) n = u->extent.n - done;
        if (!world_chance(w, per_mille)) continue;

        write_exactly(f->fd, u->before + done, n, at);
        undone += n;
    }
    return undone && undone < u->extent.n;
}

static void remove_name(struct unsynced_name **at)
{
    struct unsynced_name *name = *at;
    *at = name->next;
    free(name->from);
    free(name->to);
    free(name);
}

void disk_lose_power(struct sim_node *n)
{
    static const unsigned losses[] = { 0, 100, 500, 1000 };
    struct disk *d = &disks[n->id];
    struct world *w = &n->c->w;

    for (struct file *f = d->files; f; f = f->next) {
        unsigned per_mille = losses[rng_below(&w->rng, 4)];
        while (f->unsynced) {
            struct unsynced_write *u = f->unsynced;
            f->unsynced = u->next;
            n->c->counts->torn_writes += undo_sectors(w, f, u, per_mille);
            free(u);
        }
    }

    for (; d->names && world_chance(w, 700); remove_name(&d->names)) {
        node_trace(n, "sim: %s was not durable", d->names->to);
        if (d->names->from)
            (void)__real_rename(d->names->to, d->names->from);
        else
            remove_tree(d->names->to);
    }
    while (d->names) remove_name(&d->names);
}

static void flip_bit(const struct disk *d)
{
    uint8_t byte;
    if (pread(d->flipped.fd, &byte, 1, d->flipped.at) != 1) return;
    byte ^= d->flipped.bit;
    write_exactly(d->flipped.fd, &byte, 1, d->flipped.at);
}

bool disk_corrupt(struct sim_node *n)
{
    struct disk *d = &disks[n->id];
    struct rng *rng = &n->c->w.rng;
    struct file *f = d->files; /* newest first */
    while (f && (f->n_synced < 2 || rng_below(rng, 3) == 0)) f = f->next;
    if (!f) return false;

    unsigned older = (f->n_synced < RECENT_WRITES ? f->n_synced : RECENT_WRITES) - 1;
    struct extent newest = f->synced[(f->n_synced - 1) % RECENT_WRITES];
    struct extent hit = f->synced[(f->n_synced - 2 - rng_below(rng, older)) % RECENT_WRITES];

    /* Most of a page is padding. The journal has its data at the start, and LMDB at both ends. */
    size_t offset = rng_below(rng, hit.n > 100 && rng_below(rng, 4) ? 100 : hit.n);
    off_t at = hit.at + (off_t)(rng_below(rng, 4) ? offset : hit.n - 1 - offset);
    if (at >= newest.at && at < newest.at + (off_t)newest.n) return false;

    d->flipped.fd = f->fd;
    d->flipped.at = at;
    d->flipped.bit = (uint8_t)(1U << rng_below(rng, 8));
    flip_bit(d);
    node_trace(n, "sim: bit 0x%x flipped at %lld in a file of %lld bytes", d->flipped.bit, (long long)at,
               (long long)lseek(f->fd, 0, SEEK_END));
    return true;
}

void disk_repair(struct sim_node *n)
{
    node_trace(n, "sim: corruption undone");
    flip_bit(&disks[n->id]);
}

static int remove_entry(const char *path, const struct stat *status, int type, struct FTW *position)
{
    (void)status, (void)type, (void)position;
    return remove(path);
}

void remove_tree(const char *path)
{
    (void)nftw(path, remove_entry, 8, FTW_DEPTH | FTW_PHYS);
}

void disk_erase(struct sim_node *n)
{
    node_trace(n, "sim: disk replaced");
    while (disks[n->id].names) remove_name(&disks[n->id].names);
    remove_tree(n->directory);
}

static const char *const FILES[] = { "data.mdb", "journal", "witness", "membership" };
enum { N_FILES = sizeof(FILES) / sizeof(*FILES) };

static void copy_file(const char *from, const char *to, const char *name)
{
    char path[512];
    snprintf(path, sizeof(path), "%s/%s", from, name);
    int in = __real_open(path, O_RDONLY);
    if (in < 0) return;
    snprintf(path, sizeof(path), "%s/%s", to, name);
    int out = __real_open(path, O_WRONLY | O_CREAT, 0640);
    while (sendfile(out, in, NULL, INT32_MAX) > 0) continue;
    close(in);
    close(out);
}

static void copy_files(const char *from, const char *to)
{
    remove_tree(to);
    if (__real_mkdir(to, 0750) < 0) abort();
    for (size_t i = 0; i < N_FILES; i++) copy_file(from, to, FILES[i]);
}

void disk_copy(const struct sim_node *from, const struct sim_node *to)
{
    copy_files(from->directory, to->directory);
}

bool disk_lose_file(struct sim_node *n)
{
    char path[512];
    const char *name = FILES[rng_below(&n->c->w.rng, N_FILES)];
    bool is_old = n->image.replica && world_chance(&n->c->w, 500);
    if (!witness_read_membership(n->directory)) return false;

    node_trace(n, "sim: %s is %s", name, is_old ? "old" : "missing");
    while (disks[n->id].names) remove_name(&disks[n->id].names);
    snprintf(path, sizeof(path), "%s/%s", n->directory, name);
    (void)unlink(path);
    snprintf(path, sizeof(path), "%s.image", n->directory);
    if (is_old) copy_file(path, n->directory, name);
    return true;
}

void disk_take_image(const struct sim_node *n)
{
    char image[300];
    snprintf(image, sizeof(image), "%s.image", n->directory);
    copy_files(n->directory, image);
}

void disk_restore_image(struct sim_node *n)
{
    char image[300];
    snprintf(image, sizeof(image), "%s.image", n->directory);
    node_trace(n, "sim: disk restored from an image");
    while (disks[n->id].names) remove_name(&disks[n->id].names);
    copy_files(image, n->directory);
}

uint64_t disk_changes(const struct sim_node *n)
{
    return disks[n->id].changes;
}

/* ---- descriptors ---- */

static struct file *track_file(struct disk *d, const char *path, ino_t inode)
{
    struct file *f;
    LL_SEARCH_SCALAR(d->files, f, inode, inode);
    if (f) return f;

    f = xcalloc(1, sizeof(*f));
    f->inode = inode;
    f->fd = __real_open(path, O_RDWR);
    assert(f->fd >= 0);
    LL_PREPEND(d->files, f);

    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now); /* the node's: the log takes its age from a file */
    futimens(f->fd, (struct timespec[]){ now, now });
    return f;
}

int __wrap_open(const char *path, int flags, ...)
{
    va_list ap;
    va_start(ap, flags);
    int mode = flags & O_CREAT ? va_arg(ap, int) : 0;
    va_end(ap);

    struct sim_node *n = this_node();
    struct stat status;
    int fd = __real_open(path, flags & ~O_SYNC, mode);
    if (fd < 0 || !n || strstr(path, isolation_directory()) != path || fstat(fd, &status) < 0) return fd;

    assert(fd < DESCRIPTORS_MAX);
    descriptors[fd] = (struct descriptor){ .node = n, .inode = status.st_ino, .synchronous = flags & O_DSYNC };
    if (S_ISREG(status.st_mode)) descriptors[fd].file = track_file(&disks[n->id], path, status.st_ino);
    return fd;
}

/* What a fortified open() calls if its flags are not constant. */
int __wrap___open_2(const char *path, int flags);
int __wrap___open_2(const char *path, int flags)
{
    return __wrap_open(path, flags, 0);
}

void disk_forget_descriptor(int fd)
{
    if (descriptor_of(fd)) descriptors[fd].node = NULL;
}

void disk_close_all(struct sim_node *n)
{
    for (int fd = 0; fd < DESCRIPTORS_MAX; fd++)
        if (descriptors[fd].node == n) close(fd);
}

/* ---- writes and syncs ---- */

/* A synced write also settles the older content of its bytes. */
static void settle_overlap(struct unsynced_write *older, const struct file *f, struct extent synced)
{
    off_t from = older->extent.at > synced.at ? older->extent.at : synced.at;
    off_t to = older->extent.at + (off_t)older->extent.n;
    if (to > synced.at + (off_t)synced.n) to = synced.at + (off_t)synced.n;
    if (from < to && pread(f->fd, older->before + (from - older->extent.at), (size_t)(to - from), from) < 0) abort();
}

/* Makes the writes with numbers in [first, last] durable, the oldest first. */
static void settle_writes(struct file *f, struct unsynced_write **at, uint64_t first, uint64_t last)
{
    struct unsynced_write *u = *at;
    if (!u || u->number < first) return;
    settle_writes(f, &u->next, first, last);
    if (u->number > last) return;

    for (struct unsynced_write *older = u->next; older; older = older->next) settle_overlap(older, f, u->extent);
    f->synced[f->n_synced++ % RECENT_WRITES] = u->extent;
    if (u->is_short) f->n_synced = 0; /* it may be part of the newest record, so it protects no earlier write */
    *at = u->next;
    free(u);
}

ssize_t __wrap_pwrite(int fd, const void *data, size_t n, off_t at)
{
    const struct descriptor *d = descriptor_of(fd);
    if (!d || !n) return __real_pwrite(fd, data, n, at);
    struct cluster *c = d->node->c;

    size_t wanted = n;
    risk_crash(d->node);
    if (d->node->full || world_chance(&c->w, c->faults.fail)) {
        errno = d->node->full ? ENOSPC : EIO;
        n = rng_below(&c->w.rng, n) / SECTOR * SECTOR; /* a short write */
        if (!n || rng_below(&c->w.rng, 2)) return -1;
    }

    uint64_t number = ++disks[d->node->id].changes;
    struct unsynced_write *u = xcalloc(1, sizeof(*u) + n);
    *u = (struct unsynced_write){ .number = number, .is_short = n < wanted, .extent = { at, n } };
    if (pread(d->file->fd, u->before, n, at) < 0) abort();
    LL_PREPEND(d->file->unsynced, u);
    write_exactly(fd, data, n, at);

    if (d->synchronous) {
        if (!wait_for_device(d->node)) return -1;
        settle_writes(d->file, &d->file->unsynced, number, number);
    }
    return (ssize_t)n;
}

WRAP(write);
ssize_t __wrap_write(int fd, const void *data, size_t n)
{
    if (!descriptor_of(fd)) return __real_write(fd, data, n);
    ssize_t written = __wrap_pwrite(fd, data, n, lseek(fd, 0, SEEK_CUR));
    if (written > 0) lseek(fd, written, SEEK_CUR);
    return written;
}

WRAP(writev);
ssize_t __wrap_writev(int fd, const struct iovec *parts, int n)
{
    struct buf all = { 0 };
    for (int i = 0; i < n; i++) buf_add(&all, parts[i].iov_base, parts[i].iov_len);
    ssize_t written = __wrap_write(fd, all.data, all.len);
    buf_release(&all);
    return written;
}

WRAP(fsync);
int __wrap_fsync(int fd)
{
    const struct descriptor *d = descriptor_of(fd);
    if (!d) return __real_fsync(fd);
    struct disk *disk = &disks[d->node->id];
    uint64_t last = disk->changes;
    if (!wait_for_device(d->node)) return -1;

    if (d->file) settle_writes(d->file, &d->file->unsynced, 0, last);
    for (struct unsynced_name **at = &disk->names; *at;) {
        if ((*at)->directory == d->inode)
            remove_name(at);
        else
            at = &(*at)->next;
    }
    return 0;
}

WRAP(fdatasync);
int __wrap_fdatasync(int fd)
{
    return __wrap_fsync(fd);
}

/* ---- names and space ---- */

static void track_name(const char *from, const char *to)
{
    struct stat parent;
    char *path = xstrdup(to);
    if (stat(dirname(path), &parent) < 0) abort();
    free(path);

    struct unsynced_name *name = xmalloc(sizeof(*name));
    *name =
        (struct unsynced_name){ .from = from ? xstrdup(from) : NULL, .to = xstrdup(to), .directory = parent.st_ino };
    LL_PREPEND(disks[this_node()->id].names, name);
}

int __wrap_mkdir(const char *path, mode_t mode)
{
    if (__real_mkdir(path, mode) < 0) return -1;
    track_name(NULL, path);
    return 0;
}

/* A rename that replaces a file is durable immediately, since the model could not bring that file back. */
int __wrap_rename(const char *from, const char *to)
{
    risk_crash(this_node());
    bool replaces = access(to, F_OK) == 0;
    if (__real_rename(from, to) < 0) return -1;

    disks[this_node()->id].changes++;
    if (!replaces) track_name(from, to);
    return 0;
}

WRAP(statvfs);
int __wrap_statvfs(const char *path, struct statvfs *ret)
{
    (void)path;
    *ret = (struct statvfs){ .f_bsize = BLOCK, .f_frsize = BLOCK, .f_blocks = VOLUME_BLOCKS };
    ret->f_bfree = ret->f_bavail = this_node()->full ? 0 : VOLUME_BLOCKS / 2;
    return 0;
}

/* Reserved space would take real memory. */
WRAP(fallocate);
int __wrap_fallocate(int fd, int mode, off_t at, off_t n)
{
    (void)fd, (void)mode, (void)at, (void)n;
    errno = EOPNOTSUPP;
    return -1;
}
