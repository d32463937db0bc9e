#include "admin/api/auth/audit.h"

#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/logline.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

struct audit {
    uv_loop_t *loop;
    const char *path;
    int fd;
    struct buf waiting; /* whole lines, except that the first may have been written in part */
    uint64_t dropped;   /* lines since the last write that succeeded */
    struct stat *dropped_stat;
    bool reopen;
    bool failed; /* the last write has, and the log says so */

    /* One write at a time. The pool may use these, and `fd`. */
    uv_work_t work;
    bool is_writing;
    bool opens;
    struct buf lines;
    size_t written;
    int error; /* errno */
};

static int open_file(const char *path)
{
    return open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0640);
}

int audit_new(uv_loop_t *loop, const char *path, struct stats *stats, struct audit **ret, struct buf *err_text)
{
    int fd = path ? open_file(path) : -1;
    if (path && fd < 0) {
        buf_addf(err_text, "flag -audit_log: cannot write to %s: %s", path, strerror(errno));
        return ERR_IO;
    }
    struct audit *a = xcalloc(1, sizeof(*a));
    *a = (struct audit){ .loop = loop, .path = path, .fd = fd, .work.data = a };
    a->dropped_stat = stats_int(stats, "audit_lines_dropped");
    *ret = a;
    return 0;
}

/* ---------------- the file ---------------- */

/* Returns errno. *done is what has been written all the same. */
static int write_lines(int fd, const struct buf *lines, size_t *done)
{
    while (*done < lines->len) {
        ssize_t n = write(fd, lines->data + *done, lines->len - *done);
        if (n >= 0)
            *done += (size_t)n;
        else if (errno != EINTR)
            return errno;
    }
    return 0;
}

/* Runs in the pool. If the new file cannot be opened, the old one remains in use. */
static void work(uv_work_t *w)
{
    struct audit *a = w->data;
    int fd = a->opens ? open_file(a->path) : -1;
    int error = a->opens && fd < 0 ? errno : 0;
    if (fd >= 0) {
        (void)close(a->fd);
        a->fd = fd;
    }
    a->error = write_lines(a->fd, &a->lines, &a->written);
    if (!a->error) a->error = error;
}

/* Puts what could not be written in front of what has come meanwhile. */
static void keep_rest(struct audit *a)
{
    buf_consume(&a->lines, a->written);
    buf_add(&a->lines, a->waiting.data, a->waiting.len);
    buf_release(&a->waiting);
    a->waiting = a->lines;
    a->lines = (struct buf){ 0 };
    a->written = 0;
}

static void report(struct audit *a)
{
    if (a->error && !a->failed)
        logline(LOG_ERROR, "audit-failed", "file=%s error=%s", log_value(str_c(a->path)).text,
                log_value(str_c(strerror(a->error))).text);
    a->failed = a->error != 0;
    if (a->failed || !a->dropped) return;
    logline(LOG_ERROR, "audit-lines-dropped", "file=%s n=%llu", log_value(str_c(a->path)).text,
            (unsigned long long)a->dropped);
    a->dropped = 0;
}

static void start_writing(struct audit *a);

static void on_worked(uv_work_t *w, int status)
{
    (void)status;
    struct audit *a = w->data;
    a->is_writing = false;
    keep_rest(a);
    report(a);
    if (a->reopen || (a->waiting.len && !a->error)) start_writing(a);
}

static void start_writing(struct audit *a)
{
    if (a->is_writing || a->fd < 0) return;
    a->is_writing = true;
    a->opens = a->reopen;
    a->reopen = false;
    a->lines = a->waiting;
    a->waiting = (struct buf){ 0 };
    int rv = uv_queue_work(a->loop, &a->work, work, on_worked);
    assert(rv == 0);
}

void audit_reopen(struct audit *a)
{
    a->reopen = a->path != NULL;
    start_writing(a);
}

void audit_flush(struct audit *a)
{
    size_t done = 0;
    if (!a || a->fd < 0) return;
    if (!a->is_writing || uv_cancel((uv_req_t *)&a->work) == 0) keep_rest(a);
    (void)write_lines(a->fd, &a->waiting, &done);
    buf_consume(&a->waiting, done);
}

void audit_free(struct audit *a)
{
    if (!a) return;
    assert(!a->is_writing);
    audit_flush(a);
    if (a->fd >= 0) (void)close(a->fd);
    buf_release(&a->waiting);
    free(a);
}

/* ---------------- lines ---------------- */

static void add_field(struct buf *b, const char *name, struct str value)
{
    if (value.p) buf_addf(b, " %s=%s", name, log_value(value).text);
}

static void describe(const struct audit_entry *e, struct buf *b)
{
    char address[ADDR_TEXT_MAX];
    buf_addf(b, "user=%s address=%s", e->user.p ? log_value(e->user).text : "-", ip_text(e->client, address));
    add_field(b, "method", e->method);
    add_field(b, "job", e->job);
    if (e->dry_run) buf_adds(b, " dry_run=true");
    add_field(b, "outcome", e->outcome);
    add_field(b, "detail", e->detail);
    if (e->target.n) buf_add_str(b, e->target);
    if (!e->command.p) return;
    buf_adds(b, " command=");
    log_add_whole_value(b, e->command);
}

static void add_time(struct buf *b)
{
    struct timespec now;
    struct tm tm;
    char second[32];
    clock_gettime(CLOCK_REALTIME, &now);
    strftime(second, sizeof(second), "%Y-%m-%dT%H:%M:%S", gmtime_r(&now.tv_sec, &tm));
    buf_addf(b, "%s.%03ldZ ", second, now.tv_nsec / 1000000);
}

static void keep(struct audit *a, const struct buf *line)
{
    if (a->waiting.len + a->lines.len + line->len <= LIMIT_AUDIT_BYTES) {
        buf_add(&a->waiting, line->data, line->len);
        start_writing(a);
        return;
    }
    a->dropped++;
    stat_add(a->dropped_stat, 1);
}

void audit_write(struct audit *a, const struct audit_entry *e)
{
    struct buf line = { 0 };
    add_time(&line);
    size_t text = line.len;
    describe(e, &line);
    logline(LOG_INFO, "audit", "%s", buf_cstr(&line) + text);
    buf_addc(&line, '\n');
    if (a && a->fd >= 0) keep(a, &line);
    buf_release(&line);
}
