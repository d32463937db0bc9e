#include "admin/server/backup/state_copy.h"

#include "admin/server/backup/backup_file.h"
#include "core/base/err.h"
#include "core/json/write.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

enum { BLOCK_BYTES = 512, CHUNK_BYTES = 32 * 1024 };
/* What the eleven octal digits of a header can say. */
#define MAX_MEMBER_BYTES ((INT64_C(1) << 33) - 1)

/* The flags that name a file with settings or keys. -offsite_file is not among them: the operator keeps that one.
 * A new one also belongs in FILE_FLAGS of admin/setup/cluster/schedulers.py. */
static const enum flag_id file_flags[] = {
    FLAG_secrets_key_file, FLAG_shiro_ini_path,         FLAG_tls_cert,
    FLAG_tls_key,          FLAG_kerberos_server_keytab, FLAG_tier_config,
    FLAG_webhook_config,   FLAG_notify_config,          FLAG_custom_executor_config,
};

/* After the first error, nothing more is written. */
struct writer {
    int fd, err;
    size_t written;
    const atomic_bool *cancel;
    struct buf *err_text;
    struct arena arena;
};

static void fail(struct writer *w, const char *verb, const char *what, int number)
{
    if (w->err) return;
    buf_addf(w->err_text, "cannot %s %s: ", verb, what);
    w->err = backup_fail(number, w->err_text);
}

/* ---------------- tar ---------------- */

static void put(struct writer *w, const void *data, size_t n)
{
    for (size_t at = 0; at < n && !w->err;) {
        if (atomic_load(w->cancel)) {
            buf_adds(w->err_text, "the copy was canceled");
            w->err = ERR_CLOSED;
            return;
        }
        ssize_t done = write(w->fd, (const char *)data + at, n - at);
        if (done >= 0)
            at += (size_t)done;
        else if (errno != EINTR)
            fail(w, "write", "the copy", errno);
    }
    w->written += n;
}

static const char zeros[2 * BLOCK_BYTES];

static void fill_block(struct writer *w)
{
    put(w, zeros, (BLOCK_BYTES - w->written % BLOCK_BYTES) % BLOCK_BYTES);
}

/* GNU tar's format. */
struct header {
    char name[100], mode[8], uid[8], gid[8], size[12], mtime[12], checksum[8], type, link[100], magic[8], unused[247];
};
static_assert(sizeof(struct header) == BLOCK_BYTES, "a header is one block");
enum member_type { MEMBER_FILE = '0', MEMBER_LONG_NAME = 'L' };

static void put_header(struct writer *w, enum member_type type, struct str name, int64_t size)
{
    assert(size <= MAX_MEMBER_BYTES);
    struct header h = { .mode = "600", .uid = "0", .gid = "0", .mtime = "0", .type = (char)type, .magic = "ustar  " };
    memcpy(h.name, name.p, name.n < sizeof(h.name) ? name.n : sizeof(h.name));
    (void)snprintf(h.size, sizeof(h.size), "%011llo", (unsigned long long)(size & MAX_MEMBER_BYTES));

    memset(h.checksum, ' ', sizeof(h.checksum));
    unsigned sum = 0;
    for (size_t i = 0; i < sizeof(h); i++) sum += ((const unsigned char *)&h)[i];
    (void)snprintf(h.checksum, sizeof(h.checksum), "%06o", sum & 0777777);
    put(w, &h, sizeof(h));
}

static void begin_member(struct writer *w, struct str name, int64_t size)
{
    if (name.n >= sizeof((struct header){ 0 }.name)) {
        put_header(w, MEMBER_LONG_NAME, STR("././@LongLink"), name.n + 1);
        put(w, name.p, name.n + 1);
        fill_block(w);
    }
    put_header(w, MEMBER_FILE, name, size);
}

/* ---------------- members ---------------- */

static void put_content(struct writer *w, int fd, const char *path, int64_t left)
{
    char chunk[CHUNK_BYTES];
    while (left && !w->err) {
        ssize_t n = read(fd, chunk, sizeof(chunk));
        if (n > left) n = left; /* the file has grown */
        if (n <= 0) {
            fail(w, "read", path, n ? errno : ENODATA);
            return;
        }
        put(w, chunk, (size_t)n);
        left -= n;
    }
    fill_block(w);
}

static void add_file(struct writer *w, struct str name, const char *path)
{
    struct stat st;
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0 || fstat(fd, &st) != 0) {
        fail(w, "read", path, errno);
    } else if (!S_ISREG(st.st_mode)) {
        fail(w, "read", path, S_ISDIR(st.st_mode) ? EISDIR : EINVAL);
    } else if (st.st_size > MAX_MEMBER_BYTES) {
        fail(w, "read", path, EFBIG);
    } else {
        begin_member(w, name, st.st_size);
        put_content(w, fd, path, st.st_size);
    }
    if (fd >= 0) close(fd);
}

/* Follows links, as a launch does. What the scheduler may not read, such as lost+found, is no secret of a job. */
static void add_secrets(struct writer *w, struct str name, const char *path, int levels)
{
    DIR *dir = opendir(path);
    if (!dir) {
        fail(w, "list", path, errno);
        return;
    }
    for (const struct dirent *e; !w->err && (e = readdir(dir));) {
        if (strcmp(e->d_name, ".") == 0 || strcmp(e->d_name, "..") == 0) continue;
        struct str member = arena_strf(&w->arena, "%s/%s", name.p, e->d_name);
        const char *file = arena_textf(&w->arena, "%s/%s", path, e->d_name);
        struct stat st;
        if (stat(file, &st) != 0 || access(file, R_OK) != 0) continue;
        if (S_ISREG(st.st_mode)) add_file(w, member, file);
        if (S_ISDIR(st.st_mode) && levels > 1) add_secrets(w, member, file, levels - 1);
    }
    closedir(dir);
}

static void add_flags(struct writer *w, const struct flags *flags)
{
    struct buf json = { 0 };
    json_begin_object(&json);
    for (enum flag_id id = 0; id < FLAG_COUNT; id++)
        if (flags->v[id].given) json_add_string_field(&json, flag_name(id), flag_shown(flags, id));
    json_end_object(&json);

    begin_member(w, STR("flags.json"), (int64_t)json.len);
    put(w, json.data, json.len);
    fill_block(w);
    buf_release(&json);
}

int state_copy_write(const struct flags *flags, const char *backup_name, int fd, const atomic_bool *cancel,
                     struct buf *err_text)
{
    struct writer w = { .fd = fd, .cancel = cancel, .err_text = err_text };
    add_flags(&w, flags);
    for (size_t i = 0; i < sizeof(file_flags) / sizeof(*file_flags); i++) {
        struct str path = flag_str(flags, file_flags[i]);
        if (file_flags[i] == FLAG_shiro_ini_path && str_has_prefix(path, "file:")) (void)str_cut(&path, ':');
        if (path.n) add_file(&w, arena_strf(&w.arena, "flags/%s", flag_name(file_flags[i])), path.p);
    }
    struct str secrets = flag_str(flags, FLAG_secrets_dir);
    if (secrets.n) add_secrets(&w, STR("flags/secrets_dir"), secrets.p, 2);

    uint32_t n;
    const struct str *included = flag_list(flags, FLAG_offsite_include, &n);
    for (uint32_t i = 0; i < n; i++) {
        const char *path = arena_str(&w.arena, included[i]).p;
        add_file(&w, arena_strf(&w.arena, "files/%s", path + strspn(path, "/")), path);
    }

    add_file(&w, STR("backup"), arena_textf(&w.arena, "%s/%s", flag_text(flags, FLAG_backup_dir), backup_name));
    put(&w, zeros, sizeof(zeros));
    arena_release(&w.arena);
    return w.err;
}
