#include "mesos/agent/transfer/survey.h"

#include <fcntl.h>
#include <ftw.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/resource.h>

/* MAX_BYTES suffice for a million entries with paths of 50 bytes. The task that packs has 256 MB. */
enum { MAX_BYTES = 80 << 20, SHARE_OF_HEAP = 16, HEADER_BYTES = 3 * S_BLKSIZE, OPEN_DIRECTORIES = 32 };

/* The survey that is being taken. nftw() passes no argument. */
static struct survey *current;

/* A process with a limited heap sorts fewer files, rather than fail. */
static size_t allowed_bytes(void)
{
    struct rlimit heap;
    if (getrlimit(RLIMIT_DATA, &heap) != 0) return MAX_BYTES;
    return MIN(heap.rlim_cur / SHARE_OF_HEAP, MAX_BYTES);
}

static uint64_t nanoseconds(int64_t secs, int64_t ns)
{
    return (uint64_t)secs * 1000000000 + (uint64_t)ns;
}

/* Returns 0 if the file system does not record it. */
static uint64_t created_ns(const char *path)
{
    struct statx st;
    if (statx(AT_FDCWD, path, AT_SYMLINK_NOFOLLOW, STATX_BTIME, &st) != 0 || !(st.stx_mask & STATX_BTIME)) return 0;
    return nanoseconds(st.stx_btime.tv_sec, st.stx_btime.tv_nsec);
}

static int add_entry(const char *path, const struct stat *st, int type, struct FTW *at)
{
    struct survey *s = current;
    if (at->level > 0 && copy_leaves_out(s->options, path)) return FTW_SKIP_SUBTREE;

    bool is_file = type == FTW_F && S_ISREG(st->st_mode), is_subdirectory = type == FTW_D && at->level > 0;
    s->archive_bytes += HEADER_BYTES;
    if (is_file) s->archive_bytes += MIN(st->st_size, st->st_blocks * S_BLKSIZE);

    if (!is_file && !is_subdirectory) return 0;
    if (s->memory.len + s->paths.len >= s->max_bytes) return 0;

    struct surveyed e = { .modified_ns = nanoseconds(st->st_mtim.tv_sec, st->st_mtim.tv_nsec),
                          .path = (uint32_t)s->paths.len,
                          .uid = st->st_uid,
                          .gid = st->st_gid,
                          .mode = (uint16_t)st->st_mode };

    /* Count the creation too, because many programs give an upload the time of its original. */
    uint64_t birth_ns = created_ns(path);
    e.written_ns = MAX(birth_ns, e.modified_ns);

    buf_add(&s->memory, &e, sizeof(e));
    buf_add(&s->paths, path, strlen(path) + 1);
    return 0;
}

const char *survey_path(const struct survey *s, const struct surveyed *e)
{
    return (const char *)s->paths.data + e->path;
}

static int compare_paths(const void *left, const void *right, void *survey)
{
    return strcmp(survey_path(survey, left), survey_path(survey, right));
}

static int compare_ages(const void *left, const void *right, void *survey)
{
    const struct surveyed *a = left, *b = right;
    if (a->written_ns != b->written_ns) return a->written_ns < b->written_ns ? -1 : 1;

    /* An import creates many files within one tick of the clock. Their modification times keep them in order. */
    if (a->modified_ns != b->modified_ns) return a->modified_ns < b->modified_ns ? -1 : 1;
    return compare_paths(left, right, survey);
}

void survey_take(struct survey *s, const struct copy_options *o)
{
    *s = (struct survey){ .max_bytes = allowed_bytes(), .options = o };
    current = s;
    if (nftw(".", add_entry, OPEN_DIRECTORIES, FTW_PHYS | FTW_ACTIONRETVAL) != 0) s->archive_bytes = 0;
    current = NULL;

    s->entries = (struct surveyed *)s->memory.data;
    s->n = s->memory.len / sizeof(*s->entries);
    if (s->n) qsort_r(s->entries, s->n, sizeof(*s->entries), compare_ages, s);
}

void survey_sort_by_path(struct survey *s)
{
    if (s->n) qsort_r(s->entries, s->n, sizeof(*s->entries), compare_paths, s);
}

struct surveyed *survey_find(const struct survey *s, const char *path)
{
    for (size_t low = 0, high = s->n; low < high;) {
        size_t middle = low + (high - low) / 2;
        int order = strcmp(path, survey_path(s, &s->entries[middle]));
        if (order == 0) return &s->entries[middle];
        if (order < 0)
            high = middle;
        else
            low = middle + 1;
    }
    return NULL;
}

void survey_release(struct survey *s)
{
    buf_release(&s->memory);
    buf_release(&s->paths);
}
