#include "admin/server/backup/backup_file.h"

#include "admin/server/backup/compression.h"
#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/order.h"
#include "log/entry/backup.h"
#include "net/file_draft.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* Written at once. */
#define WRITE_BYTES (1u << 20)

int backup_fail(int number, struct buf *err_text)
{
    char text[128];
    buf_adds(err_text, strerror_r(number, text, sizeof(text)));
    return number == ENOSPC || number == EDQUOT ? ERR_NOSPACE : number == ENOENT ? ERR_NOT_FOUND : ERR_IO;
}

/* ---------------- the folder ---------------- */

static int make_folders(const char *dir)
{
    char path[PATH_MAX];
    if (!*dir) return ENOENT;
    if (snprintf(path, sizeof(path), "%s", dir) >= (int)sizeof(path)) return ENAMETOOLONG;
    for (char *p = path + 1; *p; p++) {
        if (*p != '/') continue;

        /* Only slashes follow, so this is not a parent. */
        if (!p[strspn(p, "/")]) break;

        *p = 0;
        if (mkdir(path, 0755) != 0 && errno != EEXIST) return errno;
        *p = '/';
    }

    /* A backup has the key with which tasks fetch their secrets. A directory that exists keeps its mode. */
    return mkdir(path, 0750) != 0 && errno != EEXIST ? errno : 0;
}

int backup_folder_open(const char *dir, struct buf *err_text)
{
    int number = make_folders(dir);
    int folder = number ? -1 : open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (folder < 0) return backup_fail(number ? number : errno, err_text), ERR_IO;
    number = faccessat(folder, ".", R_OK | W_OK | X_OK, AT_EACCESS) == 0 ? 0 : errno;
    (void)close(folder);
    if (number) backup_fail(number, err_text);
    return number ? ERR_IO : 0;
}

bool backup_name_valid(struct str name)
{
    if (name.n == 0 || name.n > NAME_MAX) return false;
    if (str_eq(name, STR(".")) || str_eq(name, STR(".."))) return false;
    return !memchr(name.p, '/', name.n) && !memchr(name.p, 0, name.n);
}

/* ---------------- writing ---------------- */

struct out {
    struct file_draft draft;
    char temp[PATH_MAX], path[PATH_MAX]; /* the draft points to `temp` */
    struct buf bytes;
    const atomic_bool *cancel;
};

static int flush(struct out *o)
{
    file_draft_add(&o->draft, o->bytes.data, o->bytes.len);
    buf_reset(&o->bytes);
    return o->draft.error ? ERR_IO : 0;
}

static int put(const void *data, size_t n, void *arg)
{
    struct out *o = arg;
    if (atomic_load(o->cancel)) return ERR_CLOSED;
    buf_add(&o->bytes, data, n);
    return o->bytes.len < WRITE_BYTES ? 0 : flush(o);
}

/* The file will get its name from publish(). */
static int open_draft(struct out *o, const char *dir, const char *name, struct buf *err_text)
{
    if (snprintf(o->temp, sizeof(o->temp), "%s/" BACKUP_TEMP_PREFIX "%s", dir, name) >= (int)sizeof(o->temp))
        return backup_fail(ENAMETOOLONG, err_text);
    (void)snprintf(o->path, sizeof(o->path), "%s/%s", dir, name);

    o->draft = file_draft_open(o->temp, O_TRUNC | O_NOFOLLOW, 0644);
    if (!o->draft.error) return 0;
    (void)unlink(o->temp); /* it may be a link, which would also stop the next attempt */
    return backup_fail(o->draft.error, err_text);
}

/* `err` is the result of filling the draft. */
static int publish(struct out *o, int err, struct buf *err_text)
{
    if (!err) err = flush(o);
    buf_release(&o->bytes);

    /* The backup was cancelled, or cannot be encoded. */
    if (err && !o->draft.error) {
        file_draft_discard(&o->draft);
        buf_adds(err_text, err_str(err));
        return err;
    }

    int number = file_draft_publish(&o->draft, o->path, DURABLE_NAME);
    return number ? backup_fail(number, err_text) : 0;
}

int backup_write(const char *dir, const char *name, const struct image *image, int64_t rank, const atomic_bool *cancel,
                 struct buf *err_text)
{
    struct out o = { .cancel = cancel };
    int err = open_draft(&o, dir, name, err_text);
    return err ? err : publish(&o, backup_encode(image, rank, put, &o), err_text);
}

int backup_write_compressed(const char *dir, const char *name, const atomic_bool *cancel, struct buf *err_text)
{
    struct arena a = { 0 };
    struct out o = { .cancel = cancel };
    struct backup_source in = { .fd = open(arena_textf(&a, "%s/%s", dir, name), O_RDONLY | O_CLOEXEC) };
    int err = in.fd < 0 ? backup_fail(errno, err_text) : 0;
    if (!err) err = open_draft(&o, dir, arena_textf(&a, "%s" COMPRESSED_SUFFIX, name), err_text);
    if (!err) err = publish(&o, backup_compress(&in, put, &o), err_text);
    if (in.fd >= 0) (void)close(in.fd);
    backup_source_release(&in);
    arena_release(&a);
    return err;
}

/* ---------------- listing ---------------- */

struct str backup_name_of_file(struct str file)
{
    uint32_t n = strlen(COMPRESSED_SUFFIX);
    bool has_suffix = file.n > n && memcmp(file.p + file.n - n, COMPRESSED_SUFFIX, n) == 0;
    return (struct str){ file.p, has_suffix ? file.n - n : file.n };
}

static int read_names(DIR *d, struct str **ret, uint32_t *ret_n, struct arena *a)
{
    struct str *v = NULL;
    uint32_t n = 0, cap = 0;
    for (struct dirent *e; (e = readdir(d));) {
        if (strcmp(e->d_name, ".") == 0 || strcmp(e->d_name, "..") == 0) continue;
        if (strcmp(e->d_name, LOCKS_CHILDREN_FILE) == 0) continue;
        if (n == LIMIT_BACKUP_NAMES) {
            free(v);
            return ERR_TOO_BIG;
        }
        ARRAY_GROW(v, n + 1, cap);
        v[n++] = arena_str(a, backup_name_of_file(str_c(e->d_name)));
    }
    if (n > 1) qsort(v, n, sizeof(*v), compare_str);
    *ret = ARENA_ARRAY(a, struct str, n);
    *ret_n = 0;
    for (uint32_t i = 0; i < n; i++)
        if (!i || !str_eq(v[i], v[i - 1])) (*ret)[(*ret_n)++] = v[i];
    free(v);
    return 0;
}

int backup_list(const char *dir, struct str **ret, uint32_t *ret_n, struct arena *a, struct buf *err_text)
{
    DIR *d = opendir(dir);
    if (!d) return backup_fail(errno, err_text);
    int err = read_names(d, ret, ret_n, a);
    if (err) buf_addf(err_text, "more than %d files", LIMIT_BACKUP_NAMES);
    (void)closedir(d);
    return err;
}

/* ---------------- reading ---------------- */

static int read_file(int fd, struct store **ret, struct backup_head *ret_head, struct buf *err_text)
{
    struct backup_source in = { .fd = fd };
    struct store *s = store_new();
    int err = backup_decode(backup_source_read, &in, s, ret_head);
    backup_source_release(&in);
    if (!err) {
        *ret = s;
        return 0;
    }
    store_free(s);
    if (in.number)
        (void)backup_fail(in.number, err_text);
    else if (err == ERR_CORRUPT)
        buf_adds(err_text, "its checksum is wrong, so the file is corrupt");
    else
        buf_adds(err_text, err_str(err));
    return err;
}

int backup_read(const char *path, struct store **ret, struct backup_head *ret_head, struct buf *err_text)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK); /* a pipe is not waited for */
    if (fd < 0) return backup_fail(errno, err_text);
    struct stat st;
    int err = fstat(fd, &st) == 0 && S_ISREG(st.st_mode) ? 0 : ERR_IO;
    if (err)
        buf_adds(err_text, "not a file");
    else
        err = read_file(fd, ret, ret_head, err_text);
    (void)close(fd);
    return err;
}

bool backup_is_corrupt(int fd, const atomic_bool *cancel)
{
    /* Drop the cached pages, which would hide the damage. */
    (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);

    struct backup_source in = { .fd = fd };
    struct backup_seal seal = { 0 };
    uint8_t bytes[64 << 10];
    int err = 0;
    for (size_t n = 1; n && !err && !atomic_load(cancel);) {
        err = backup_source_read(bytes, sizeof(bytes), &n, &in);
        if (!err) backup_seal_feed(&seal, bytes, n);
    }
    backup_source_release(&in);

    /* ESTALE: another scheduler has pruned it from a network file system. */
    if (atomic_load(cancel) || in.number == ESTALE) return false;
    if (err) return true;

    /* Aurora and releases before 0.6.0 write no checksum, but their files begin with a time. */
    enum backup_seal_state state = backup_seal_check(&seal);
    if (state == BACKUP_SEAL_ABSENT) return !backup_head_parse(seal.head).timestamp_ms;
    return state == BACKUP_SEAL_BROKEN;
}

int backup_read_head(int fd, struct backup_head *ret)
{
    uint8_t bytes[BACKUP_HEAD_BYTES] = { 0 };
    size_t n;
    struct backup_source in = { .fd = fd };
    int err = backup_source_read(bytes, sizeof(bytes), &n, &in);
    backup_source_release(&in);
    if (err == ERR_IO) return err;
    *ret = backup_head_parse(bytes);
    return 0;
}
