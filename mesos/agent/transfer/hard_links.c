#include "mesos/agent/transfer/hard_links.h"

#include "core/base/alloc.h"
#include "core/base/hash.h"

#include <assert.h>
#include <errno.h>
#include <unistd.h>

enum { BUCKETS = 1 << 20, FLUSH_BYTES = 1 << 20 };

/* The time and the size are part of it, because during a live export a new file can get the inode of a deleted one. */
struct identity {
    int64_t device, inode, size, mtime_secs, mtime_nanos;
};

/* It follows its name. */
struct record {
    struct identity file;
    int64_t name_bytes;
    int64_t older; /* where the next record of the bucket ends, or 0 */
};

static bool has_other_names(struct archive_entry *e)
{
    return archive_entry_nlink(e) > 1 && archive_entry_filetype(e) != AE_IFDIR;
}

static struct identity identity_of(struct archive_entry *e)
{
    return (struct identity){ (int64_t)archive_entry_dev(e), archive_entry_ino64(e), archive_entry_size(e),
                              archive_entry_mtime(e), archive_entry_mtime_nsec(e) };
}

static int64_t *bucket_of(struct hard_links *h, const struct identity *file)
{
    if (!h->buckets) h->buckets = xcalloc(BUCKETS, sizeof(*h->buckets));
    return &h->buckets[hash_word(hash_word(0, (uint64_t)file->device), (uint64_t)file->inode) % BUCKETS];
}

/* Reads the n bytes that end at this offset. */
static bool read_before(const struct hard_links *h, int64_t end, void *ret, size_t n)
{
    int64_t start = end - (int64_t)n;
    if (start >= h->stored) {
        memcpy(ret, h->newer.data + (start - h->stored), n);
        return true;
    }

    assert(end <= h->stored);
    errno = EIO; /* for a short read */
    return pread(h->scratch_fd, ret, n, start) == (ssize_t)n;
}

bool hard_links_resolve(struct hard_links *h, struct archive_entry *e)
{
    if (!has_other_names(e)) return true;

    struct identity file = identity_of(e);
    struct record record;
    for (int64_t end = *bucket_of(h, &file); end; end = record.older) {
        if (!read_before(h, end, &record, sizeof(record))) return false;
        if (memcmp(&record.file, &file, sizeof(file)) != 0) continue;

        char *name = xcalloc(1, (size_t)record.name_bytes + 1);
        bool ok = read_before(h, end - (int64_t)sizeof(record), name, (size_t)record.name_bytes);
        archive_entry_copy_hardlink(e, name);
        archive_entry_unset_size(e);
        free(name);
        return ok;
    }
    return true;
}

void hard_links_add(struct hard_links *h, struct archive_entry *e)
{
    if (!has_other_names(e)) return;

    const char *name = archive_entry_pathname(e);
    struct record record = { .file = identity_of(e), .name_bytes = (int64_t)strlen(name) };
    int64_t *bucket = bucket_of(h, &record.file);
    record.older = *bucket;
    buf_adds(&h->newer, name);
    buf_add(&h->newer, &record, sizeof(record));
    *bucket = h->stored + (int64_t)h->newer.len;
    if (h->newer.len < FLUSH_BYTES || h->is_disk_full) return;

    h->is_disk_full = pwrite(h->scratch_fd, h->newer.data, h->newer.len, h->stored) != (ssize_t)h->newer.len;
    if (h->is_disk_full) return;
    h->stored += (int64_t)h->newer.len;
    buf_reset(&h->newer);
}

void hard_links_release(struct hard_links *h)
{
    free(h->buckets);
    buf_release(&h->newer);
}
