#include "mesos/transfer/backlog.h"

#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

/* Enough for a million entries with paths of 50 bytes. The task that packs has 256 MB. */
enum { MAX_BYTES = 64 << 20, SHARE_OF_HEAP = 16 };

struct entry {
    uint64_t modified_ns; /* wraps for times outside 1970 to 2554, which still have a stable order */
    uint32_t path;        /* its offset in `paths` */
    enum backlog_kind kind;
};

static struct entry *entries_of(const struct backlog *b)
{
    return (struct entry *)(void *)b->entries.data;
}

static size_t count_of(const struct backlog *b)
{
    return b->entries.len / sizeof(struct entry);
}

static const char *path_of(const struct backlog *b, const struct entry *e)
{
    return (const char *)b->paths.data + e->path;
}

/* A process with a limited heap sorts fewer files, rather than fail. */
static size_t allowed_bytes(void)
{
    struct rlimit heap;
    if (getrlimit(RLIMIT_DATA, &heap) != 0 || heap.rlim_cur / SHARE_OF_HEAP > MAX_BYTES) return MAX_BYTES;
    return heap.rlim_cur / SHARE_OF_HEAP;
}

enum backlog_kind backlog_add(struct backlog *b, const char *path, const struct stat *st)
{
    if (!b->max_bytes) b->max_bytes = allowed_bytes();
    b->is_full = b->entries.len + b->paths.len >= b->max_bytes;
    if (b->is_full) return BACKLOG_ABSENT;

    struct entry e = { .modified_ns = (uint64_t)st->st_mtim.tv_sec * 1000000000 + (uint64_t)st->st_mtim.tv_nsec,
                       .path = (uint32_t)b->paths.len,
                       .kind = BACKLOG_OTHER };
    if (S_ISREG(st->st_mode)) e.kind = BACKLOG_FILE;
    if (S_ISDIR(st->st_mode)) e.kind = BACKLOG_DIRECTORY;
    buf_add(&b->entries, &e, sizeof(e));
    buf_add(&b->paths, path, strlen(path) + 1);
    return e.kind;
}

static int compare_paths(const void *left, const void *right, void *backlog)
{
    return strcmp(path_of(backlog, left), path_of(backlog, right));
}

static int compare_times(const void *left, const void *right, void *backlog)
{
    const struct entry *a = left, *b = right;
    if (a->modified_ns != b->modified_ns) return a->modified_ns < b->modified_ns ? -1 : 1;
    return compare_paths(left, right, backlog);
}

void backlog_sort_by_time(struct backlog *b)
{
    if (count_of(b)) qsort_r(entries_of(b), count_of(b), sizeof(struct entry), compare_times, b);
}

const char *backlog_next_file(const struct backlog *b, size_t *position)
{
    while (*position < count_of(b)) {
        const struct entry *e = &entries_of(b)[(*position)++];
        if (e->kind == BACKLOG_FILE) return path_of(b, e);
    }
    return NULL;
}

void backlog_sort_by_path(struct backlog *b)
{
    if (count_of(b)) qsort_r(entries_of(b), count_of(b), sizeof(struct entry), compare_paths, b);
}

enum backlog_kind backlog_find(const struct backlog *b, const char *path)
{
    for (size_t low = 0, high = count_of(b); low < high;) {
        size_t middle = low + (high - low) / 2;
        int order = strcmp(path, path_of(b, &entries_of(b)[middle]));
        if (order == 0) return entries_of(b)[middle].kind;
        if (order < 0)
            high = middle;
        else
            low = middle + 1;
    }
    return BACKLOG_ABSENT;
}

void backlog_release(struct backlog *b)
{
    buf_release(&b->entries);
    buf_release(&b->paths);
}
