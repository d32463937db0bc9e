#include "admin/server/process/logsink.h"

#include "core/base/buf.h"
#include "core/base/limits.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

/* Lines below WARN are written by logsink_flush(), once per pass of the loop, or when this many bytes have gathered. */
enum { GATHER_BYTES = 64 << 10 };

static struct {
    int fd;
    bool journal;
    size_t piece;    /* the most that one write may take */
    struct buf kept; /* whole lines */
    uint64_t dropped;
    time_t second; /* for which `stamp` is valid */
    char stamp[32];
} sink;

static void begin_line(struct buf *b, enum log_level level)
{
    static const char *const names[] = { "DEBUG", "INFO", "WARN", "ERROR" };
    static const int priorities[] = { 7, 6, 4, 3 };
    if (sink.journal) {
        buf_addf(b, "<%d>", priorities[level]);
        return;
    }
    struct timespec ts;
    clock_gettime(CLOCK_REALTIME, &ts);
    if (ts.tv_sec != sink.second) {
        struct tm tm;
        sink.second = ts.tv_sec;
        gmtime_r(&ts.tv_sec, &tm);
        strftime(sink.stamp, sizeof(sink.stamp), "%Y-%m-%dT%H:%M:%S", &tm);
    }
    int ms = (int)(ts.tv_nsec / 1000000);
    const char fraction[] = {
        '.', (char)('0' + ms / 100), (char)('0' + ms / 10 % 10), (char)('0' + ms % 10), 'Z', ' '
    };
    buf_adds(b, sink.stamp);
    buf_add(b, fraction, sizeof(fraction));
    buf_adds(b, names[level]);
    buf_addc(b, ' ');
}

static size_t write_some(const uint8_t *p, size_t n, int wait_ms)
{
    size_t done = 0;
    while (done < n) {
        struct pollfd pfd = { .fd = sink.fd, .events = POLLOUT };
        if (poll(&pfd, 1, wait_ms) <= 0 || !(pfd.revents & POLLOUT)) break;
        ssize_t rv = write(sink.fd, p + done, n - done < sink.piece ? n - done : sink.piece);
        if (rv < 0 && errno == EINTR) continue;
        if (rv <= 0) break;
        done += (size_t)rv;
    }
    return done;
}

static void write_kept(int wait_ms)
{
    buf_consume(&sink.kept, write_some(sink.kept.data, sink.kept.len, wait_ms));
    if (sink.kept.len || !sink.dropped) return;
    begin_line(&sink.kept, LOG_WARN);
    buf_addf(&sink.kept, "log_lines_dropped n=%llu\n", (unsigned long long)sink.dropped);
    sink.dropped = 0;
}

static void on_line(enum log_level level, const char *line, void *arg)
{
    (void)arg;
    if (sink.kept.len + strlen(line) > LIMIT_LOG_BUFFER_BYTES) write_kept(0);
    if (sink.kept.len + strlen(line) > LIMIT_LOG_BUFFER_BYTES) {
        sink.dropped++;
        return;
    }
    begin_line(&sink.kept, level);
    buf_adds(&sink.kept, line);
    buf_addc(&sink.kept, '\n');
    if (level >= LOG_WARN || sink.kept.len >= GATHER_BYTES) write_kept(0);
}

bool logsink_is_journal(int fd, const char *journal_stream)
{
    struct stat st;
    char own[2 * sizeof("18446744073709551615")];
    if (!journal_stream || fstat(fd, &st) != 0) return false;
    (void)snprintf(own, sizeof(own), "%llu:%llu", (unsigned long long)st.st_dev, (unsigned long long)st.st_ino);
    return strcmp(own, journal_stream) == 0;
}

void logsink_open(int fd, bool journal)
{
    /* POLLOUT promises that a pipe has room for PIPE_BUF bytes, so a write of that size does not block. A file has no
     * reader to wait for. */
    struct stat st;
    sink.piece = fstat(fd, &st) == 0 && S_ISREG(st.st_mode) ? GATHER_BYTES : PIPE_BUF;
    sink.fd = fd;
    sink.journal = journal;
    logline_set_sink(on_line, NULL);
}

void logsink_flush(void)
{
    write_kept(0);
}

void logsink_close(void)
{
    logline_set_sink(NULL, NULL);
    write_kept(1000);
    buf_release(&sink.kept);
}
