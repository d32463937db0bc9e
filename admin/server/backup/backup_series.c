#include "admin/server/backup/backup_series.h"

#include "admin/server/backup/compression.h"
#include "core/base/err.h"
#include "core/base/limits.h"
#include "log/entry/backup.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

/* It sorts first, since older clients take the last name of all for the newest backup. */
#define COPY_PREFIX "before-restore-"
#define MINUTE_MS 60000
/* An unfinished file that has not changed for this long has no writer any more. */
#define STALE_SECS 3600

struct member {
    char name[BACKUP_NAME_BYTES];
    struct backup_head head; /* zeroed if the file does not begin as a backup, which makes it the oldest */
    int64_t modified_ms, bytes;
    bool is_compressed;
};

struct series {
    DIR *dir;
    struct member *v; /* newest first */
    uint32_t n, cap;
};

/* ---------------- members ---------------- */

/* Whether the file has the name of a backup with this prefix, compressed or not. */
static bool is_named(const char *file, const char *prefix)
{
    char pattern[128], name[BACKUP_NAME_BYTES];
    (void)snprintf(pattern, sizeof(pattern), "%s" BACKUP_TIME_PATTERN, prefix);
    (void)snprintf(name, sizeof(name), "%.*s", STR_ARG(backup_name_of_file(str_c(file))));
    return fnmatch(pattern, name, 0) == 0;
}

/* Returns a descriptor, or -1 if the file is no member. */
static int open_member(DIR *dir, const char *name, struct member *ret)
{
    if (!is_named(name, BACKUP_PREFIX)) return -1;
    int fd = openat(dirfd(dir), name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    if (fd < 0) return -1;

    struct stat st;
    if (fstat(fd, &st) != 0 || !S_ISREG(st.st_mode) || backup_read_head(fd, &ret->head) != 0) {
        (void)close(fd);
        return -1;
    }
    (void)snprintf(ret->name, sizeof(ret->name), "%.*s", BACKUP_NAME_BYTES - 1, name);
    ret->modified_ms = st.st_mtim.tv_sec * 1000 + st.st_mtim.tv_nsec / 1000000;
    ret->bytes = st.st_size;
    ret->is_compressed = backup_name_of_file(str_c(name)).n < strlen(name);
    return fd;
}

static int compare_names(const struct member *x, const struct member *y)
{
    return str_cmp(backup_name_of_file(str_c(x->name)), backup_name_of_file(str_c(y->name)));
}

/* A compressed copy follows its original. */
static int newest_first(const void *a, const void *b)
{
    const struct member *x = a;
    const struct member *y = b;
    if (x->head.rank > y->head.rank) return -1;
    if (x->head.rank < y->head.rank) return 1;
    int order = compare_names(y, x);
    return order ? order : x->is_compressed - y->is_compressed;
}

/* False: the directory cannot be opened, and errno says why. */
static bool series_open(const char *dir, struct series *s)
{
    *s = (struct series){ .dir = opendir(dir) };
    if (!s->dir) return false;
    for (struct dirent *e; (e = readdir(s->dir));) {
        struct member m;
        int fd = open_member(s->dir, e->d_name, &m);
        if (fd < 0) continue;
        (void)close(fd);
        ARRAY_GROW(s->v, s->n + 1, s->cap);
        s->v[s->n++] = m;
    }
    if (s->n) qsort(s->v, s->n, sizeof(*s->v), newest_first);
    return true;
}

static void series_close(struct series *s)
{
    (void)closedir(s->dir);
    free(s->v);
}

/* ---------------- names ---------------- */

static bool exists(const char *dir, const char *prefix, const char *name)
{
    struct stat st;
    struct buf path = { 0 };
    buf_addf(&path, "%s/%s%s", dir, prefix, name);
    bool found = lstat(buf_cstr(&path), &st) == 0;
    buf_adds(&path, COMPRESSED_SUFFIX);
    found |= lstat(buf_cstr(&path), &st) == 0;
    buf_release(&path);
    return found;
}

/* Finds the first name from this minute on that is free or equal to `replaceable`. */
static void find_name(const char *dir, const char *prefix, int64_t now_ms, const char *replaceable,
                      char name[BACKUP_NAME_BYTES])
{
    for (int64_t ms = now_ms;; ms += MINUTE_MS) {
        time_t secs = ms / 1000;
        struct tm tm;
        char minute[32];
        localtime_r(&secs, &tm);
        size_t n = strftime(minute, sizeof(minute), "%Y-%m-%d-%H-%M", &tm);
        assert(n > 0);
        (void)snprintf(name, BACKUP_NAME_BYTES, "%s%s", prefix, minute);

        /* A former leader that shares the directory may still be writing this one. */
        if (exists(dir, BACKUP_TEMP_PREFIX, name)) continue;
        if (strcmp(name, replaceable) == 0 || !exists(dir, "", name)) return;
    }
}

int backup_series_next(const char *dir, int64_t now_ms, char name[BACKUP_NAME_BYTES], int64_t *ret_rank,
                       struct buf *err_text)
{
    struct series s;
    if (!series_open(dir, &s)) return backup_fail(errno, err_text);
    struct member newest = { 0 };
    if (s.n) newest = s.v[0];
    series_close(&s);

    bool is_same_minute = newest.head.timestamp_ms / MINUTE_MS == now_ms / MINUTE_MS;
    find_name(dir, BACKUP_PREFIX, now_ms, is_same_minute ? newest.name : "", name);
    *ret_rank = MAX(now_ms, newest.head.rank + 1);
    return 0;
}

void backup_series_copy_name(const char *dir, int64_t now_ms, char name[BACKUP_NAME_BYTES])
{
    find_name(dir, COPY_PREFIX, now_ms, "", name);
}

/* ---------------- removing ---------------- */

int backup_series_prune(const char *dir, uint32_t keep, uint32_t *ret_removed, struct buf *err_text)
{
    assert(keep > 0);
    struct series s;
    *ret_removed = 0;
    if (!series_open(dir, &s)) return backup_fail(errno, err_text);

    int err = 0;
    for (uint32_t i = 0, n_newer = 0; i < s.n; i++) {
        const struct member *m = &s.v[i];
        bool has_copy = i + 1 < s.n && m[1].head.rank == m->head.rank && compare_names(m, m + 1) == 0;
        bool stays = has_copy ? n_newer == 0 : n_newer < keep;
        n_newer += !has_copy;
        if (stays) continue;

        if (unlinkat(dirfd(s.dir), m->name, 0) == 0)
            *ret_removed += !has_copy;
        else if (!err)
            err = backup_fail(errno, err_text);
    }
    series_close(&s);
    return err;
}

void backup_series_remove_unfinished(const char *dir)
{
    DIR *d = opendir(dir);
    if (!d) return;
    for (struct dirent *e; (e = readdir(d));) {
        struct stat st;
        bool is_unfinished = is_named(e->d_name, BACKUP_TEMP_PREFIX BACKUP_PREFIX) ||
                             is_named(e->d_name, BACKUP_TEMP_PREFIX COPY_PREFIX);
        if (!is_unfinished || fstatat(dirfd(d), e->d_name, &st, AT_SYMLINK_NOFOLLOW) != 0) continue;
        if (llabs(time(NULL) - st.st_mtime) > STALE_SECS) (void)unlinkat(dirfd(d), e->d_name, 0);
    }
    (void)closedir(d);
}

/* ---------------- reading back ---------------- */

static const char *next_to_scrub(const struct series *s, const struct backup_scrub *last)
{
    assert(s->n > 0);
    for (uint32_t i = 0; i < s->n; i++)
        if (strcmp(s->v[i].name, last->name) == 0) return s->v[last->is_corrupt ? i : (i + 1) % s->n].name;
    return s->v[0].name;
}

void backup_series_scrub(const char *dir, struct backup_scrub *last, const atomic_bool *cancel)
{
    struct series s;
    if (!series_open(dir, &s)) return;
    struct member m;
    int fd = s.n ? open_member(s.dir, next_to_scrub(&s, last), &m) : -1;
    series_close(&s);

    *last = (struct backup_scrub){ 0 };
    if (fd < 0) return;
    memcpy(last->name, m.name, sizeof(m.name));
    last->bytes = m.bytes;
    last->is_corrupt = backup_is_corrupt(fd, cancel);
    (void)close(fd);
}

/* ---------------- the newest ---------------- */

int64_t backup_series_newest_ms(const char *dir, int64_t now_ms)
{
    struct series s;
    if (!series_open(dir, &s)) return 0;

    /* Copying renews a file's date, and the writer's clock may have been ahead. The earlier time delays no backup. */
    int64_t ms = 0;
    if (s.n) ms = MIN(s.v[0].head.timestamp_ms, s.v[0].modified_ms);
    series_close(&s);
    return ms <= now_ms ? ms : 0;
}

int backup_series_read_newest(const char *dir, int64_t offset, struct api_backup_part *ret, struct arena *a,
                              struct buf *err_text)
{
    assert(offset >= 0);
    struct series s;
    if (!series_open(dir, &s)) return backup_fail(errno, err_text);

    /* The file may have been replaced since it was listed, so all facts come from the new descriptor. */
    struct member m;
    uint32_t at = 0;
    while (at < s.n && s.v[at].is_compressed) at++;
    int fd = at < s.n ? open_member(s.dir, s.v[at].name, &m) : -1;
    series_close(&s);
    if (fd < 0) {
        buf_adds(err_text, "there is none yet; aurora_admin scheduler_backup_now writes one");
        return ERR_NOT_FOUND;
    }

    char *data = arena_alloc(a, LIMIT_BACKUP_PART_BYTES + 1);
    ssize_t n = pread(fd, data, LIMIT_BACKUP_PART_BYTES, MIN(offset, m.bytes));
    int number = errno;
    (void)close(fd);
    if (n < 0) return backup_fail(number, err_text);

    *ret = (struct api_backup_part){ .backup_id = arena_str(a, str_c(m.name)), .data = { data, (uint32_t)n } };
    THRIFT_SET(ret, timestamp_ms, m.head.timestamp_ms);
    THRIFT_SET(ret, file_bytes, m.bytes);
    return 0;
}
