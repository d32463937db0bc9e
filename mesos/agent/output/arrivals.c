#include "mesos/agent/output/arrivals.h"

#include "mesos/agent/output/paths.h"

#include "core/base/alloc.h"
#include "core/base/hash.h"
#include "core/launch/output_mark.h"
#include "core/launch/output_times.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <time.h>
#include <unistd.h>

enum {
    SAMPLE_BYTES = 256,
    CLOCK_TICK_MS = 10,           /* the time of a file lags by up to this much */
    LONGEST_LINE_BYTES = 1 << 20, /* a longer one is dated in parts */
};

/* The notes of one stream. */
struct ledger {
    struct stream stream; /* borrowed */
    int fd;               /* of the file of notes; -1: there is none */
    int64_t file_bytes;
    bool is_new; /* it may have the notes of an earlier aurora-output */
    bool has_changed;
    struct stat noted;       /* the stream's status at the last note */
    int64_t quiet_ms;        /* when it was last seen with that status; 0: never */
    struct output_note last; /* zero if the file has none */
    uint64_t sample;         /* sample_of() at last.size */
};

static int64_t to_ms(struct timespec t)
{
    return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

int64_t wall_clock_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return to_ms(now);
}

static bool is_same_time(struct timespec a, struct timespec b)
{
    return a.tv_sec == b.tv_sec && a.tv_nsec == b.tv_nsec;
}

/* ---------------- the file of notes ---------------- */

static void close_file(struct ledger *l)
{
    if (l->fd >= 0) close(l->fd);
    l->fd = -1;
}

static void read_notes(int fd, struct output_times *ret)
{
    char *text = xmalloc(OUTPUT_TIMES_BYTES);
    ssize_t n = pread(fd, text, OUTPUT_TIMES_BYTES, 0);
    if (n > 0) (void)output_times_parse((struct str){ text, (uint32_t)n }, ret);
    free(text);
}

/* With a second name, it may be any file of this file system. */
static void read_earlier_notes(const struct ledger *l, int sandbox, struct output_times *ret)
{
    struct stream file = { .fd = path_open_beneath(sandbox, l->stream.times_name, O_PATH) };
    if (file.fd < 0) return;

    struct stat st;
    bool is_plain = fstat(file.fd, &st) == 0 && S_ISREG(st.st_mode) && st.st_nlink == 1;
    int fd = is_plain ? stream_open(&file, O_RDONLY) : -1;
    close(file.fd);
    if (fd < 0) return;
    read_notes(fd, ret);
    close(fd);
}

/* Returns its descriptor, or -1. It gets the sandbox's owner, so that a task's `chmod -R .` succeeds. */
static int create_file(int sandbox, const char *name, const struct buf *text)
{
    int fd = openat(sandbox, name, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
    if (fd < 0) return -1;

    struct stat owner;
    if (fstat(sandbox, &owner) == 0) (void)!fchown(fd, owner.st_uid, owner.st_gid);
    if (write(fd, text->data, text->len) == (ssize_t)text->len) return fd;
    close(fd);
    return -1;
}

/* A draft is used only if it is needed: the agent may still be listing a new sandbox, where no name should vanish. */
static int put_file(int sandbox, const char *name, const struct buf *text)
{
    int fd = create_file(sandbox, name, text);
    if (fd >= 0 || errno != EEXIST) return fd;

    struct buf draft = { 0 };
    buf_addf(&draft, "%s.new", name);
    (void)unlinkat(sandbox, buf_cstr(&draft), 0);
    fd = create_file(sandbox, buf_cstr(&draft), text);
    if (fd >= 0 && renameat(sandbox, buf_cstr(&draft), sandbox, name) != 0) {
        close(fd);
        fd = -1;
    }
    buf_release(&draft);
    return fd;
}

/* Returns false, and changes nothing, if the file cannot be written. */
static bool replace_notes(struct ledger *l, int sandbox, struct output_times *times)
{
    struct buf text = { 0 };
    output_times_write(&text, times, wall_clock_ms());
    int fd = put_file(sandbox, l->stream.times_name, &text);
    if (fd >= 0) {
        close_file(l);
        l->fd = fd;
        l->file_bytes = (int64_t)text.len;
        l->last = times->n ? times->v[times->n - 1] : (struct output_note){ 0 };
    }
    buf_release(&text);
    return fd >= 0;
}

/* Returns false if the file is full or deleted, or cannot be written. */
static bool append_note(struct ledger *l, const struct output_note *note)
{
    struct stat st;
    if (fstat(l->fd, &st) != 0 || !st.st_nlink) return false;

    struct buf line = { 0 };
    output_note_write(&line, &l->last, note);
    bool fits = l->file_bytes + (int64_t)line.len <= OUTPUT_TIMES_BYTES;
    bool is_written = fits && pwrite(l->fd, line.data, line.len, l->file_bytes) == (ssize_t)line.len;
    if (is_written) {
        l->file_bytes += (int64_t)line.len;
        l->last = *note;
    }
    buf_release(&line);
    return is_written;
}

static bool add_note(struct ledger *l, int sandbox, const struct output_note *note)
{
    if (append_note(l, note)) return true;

    struct output_times times = { 0 };
    read_notes(l->fd, &times);

    /* If the job has changed the file, its notes are dropped, and this one stands for all output. */
    struct output_note whole = *note;
    if (!times.n || times.v[times.n - 1].size != l->last.size) {
        times.n = 0;
        whole.first_ms = 0;
    }
    output_times_add(&times, &whole);
    bool is_written = replace_notes(l, sandbox, &times);
    free(times.v);
    return is_written;
}

/* ---------------- a stream ---------------- */

/* A hash of the last bytes before `size` that trimming never changes. It shows that the stream was emptied and filled
 * again, as by `echo >/dev/stdout`. */
static uint64_t sample_of(int stream, int64_t size)
{
    char bytes[SAMPLE_BYTES] = { 0 };
    int64_t end = MIN(size, OUTPUT_HEAD_BYTES), n = MIN(end, SAMPLE_BYTES);
    if (n) (void)!pread(stream, bytes, (size_t)n, end - n);
    return hash_bytes(bytes, sizeof(bytes), 0);
}

/* The offset after the last complete line. */
static int64_t end_of_lines(const struct ledger *l, int stream, int64_t size)
{
    int64_t floor = MAX(l->last.size, size - LONGEST_LINE_BYTES);
    int64_t start = stream_line_start(stream, floor, size);
    if (start >= 0) return start;
    return size - l->last.lines > LONGEST_LINE_BYTES ? size : l->last.lines;
}

/* Begins a file with the earlier notes that are still true: none, unless aurora-output has just started. */
static bool begin_file(struct ledger *l, int sandbox, int stream, int64_t size)
{
    struct output_times times = { 0 };
    if (l->is_new) read_earlier_notes(l, sandbox, &times);
    if (times.n && times.v[times.n - 1].size > size) times.n = 0;
    if (times.n) l->quiet_ms = times.v[times.n - 1].last_ms - CLOCK_TICK_MS;

    bool is_written = replace_notes(l, sandbox, &times);
    l->is_new &= !is_written;
    l->sample = sample_of(stream, l->last.size);
    free(times.v);
    return is_written;
}

/* After a failure the stream still counts as changed, so the next note covers this change too. */
static void note_stream(struct ledger *l, int sandbox, int stream)
{
    int64_t began_ms = wall_clock_ms();
    struct stat st;
    if (fstat(stream, &st) != 0) return;

    /* The notes of a stream that was emptied are false. */
    if (l->fd >= 0 && (st.st_size < l->last.size || sample_of(stream, l->last.size) != l->sample)) {
        (void)unlinkat(sandbox, l->stream.times_name, 0);
        close_file(l);
    }
    if (l->fd < 0 && !begin_file(l, sandbox, stream, st.st_size)) return;

    /* The time of the file is that of its last write, unless the job has set it. */
    int64_t now_ms = wall_clock_ms();
    struct output_note note = { .first_ms = MIN(l->quiet_ms, now_ms), .size = st.st_size };
    note.last_ms = MIN(to_ms(st.st_mtim) + CLOCK_TICK_MS, now_ms);
    if (note.last_ms < note.first_ms) note.last_ms = now_ms;
    note.lines = end_of_lines(l, stream, st.st_size);

    /* A write that leaves the size and the sample as they were may have replaced the last lines by equal ones. */
    bool is_rewritten = st.st_size && !is_same_time(st.st_mtim, l->noted.st_mtim);
    if ((st.st_size > l->last.size || is_rewritten) && !add_note(l, sandbox, &note)) return;

    l->sample = sample_of(stream, st.st_size);
    l->noted = st;
    l->quiet_ms = began_ms;
}

/* Readers find a stream by its name, so its notes must not outlast that. */
static bool has_its_name(const struct ledger *l, int sandbox)
{
    int fd = path_open_beneath(sandbox, l->stream.path, O_PATH);
    if (fd < 0) return false;

    struct stat st;
    bool is_same = fstat(fd, &st) == 0 && st.st_ino == l->stream.inode;
    close(fd);
    return is_same;
}

static void note_change(struct ledger *l, int sandbox)
{
    if (!has_its_name(l, sandbox)) {
        (void)unlinkat(sandbox, l->stream.times_name, 0);
        close_file(l);
        (void)fstat(l->stream.fd, &l->noted);
        l->quiet_ms = 0;
        return;
    }

    int stream = stream_open(&l->stream, O_RDONLY);
    if (stream < 0) return;
    note_stream(l, sandbox, stream);
    close(stream);
}

/* ---------------- all streams ---------------- */

static bool has_ledger(const struct arrivals *a, ino_t inode)
{
    for (uint32_t i = 0; i < a->n; i++)
        if (a->v[i].stream.inode == inode) return true;
    return false;
}

void arrivals_adopt(struct arrivals *a, const struct streams *s, const char *sandbox)
{
    for (const struct stream *stream = s->v; stream < s->v + s->n; stream++) {
        if (!stream->path || has_ledger(a, stream->inode)) continue;
        if (!a->sandbox) a->sandbox = xstrdup(sandbox);
        ARRAY_GROW(a->v, a->n + 1, a->cap);
        a->v[a->n++] = (struct ledger){ .stream = *stream, .fd = -1, .is_new = true };
    }
}

bool arrivals_look(struct arrivals *a)
{
    int64_t now_ms = wall_clock_ms();
    bool has_changed = false;
    for (struct ledger *l = a->v; l && l < a->v + a->n; l++) {
        struct stat st;
        if (fstat(l->stream.fd, &st) != 0) continue;

        /* Renaming changes this time too. */
        l->has_changed = st.st_size != l->noted.st_size || !is_same_time(st.st_ctim, l->noted.st_ctim);
        if (!l->has_changed && l->fd >= 0) l->quiet_ms = now_ms;
        has_changed |= l->has_changed;
    }
    return has_changed;
}

void arrivals_note(struct arrivals *a)
{
    /* The directories above the sandbox are the agent's. */
    int sandbox = open(a->sandbox, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    if (sandbox < 0) return;

    for (uint32_t i = 0; i < a->n; i++)
        if (a->v[i].has_changed) note_change(&a->v[i], sandbox);
    close(sandbox);
}

void arrivals_release(struct arrivals *a)
{
    for (uint32_t i = 0; i < a->n; i++) close_file(&a->v[i]);
    free(a->v);
    free(a->sandbox);
    *a = (struct arrivals){ 0 };
}
