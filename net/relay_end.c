#include "net/relay_end.h"

#include "core/base/alloc.h"
#include "core/base/limits.h"

#include <errno.h>
#include <isa-l/crc64.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/time.h>
#include <unistd.h>

static volatile sig_atomic_t is_request_due;

static void on_alarm(int signo)
{
    (void)signo;
    is_request_due = true;
}

/* A pipe may block for minutes, and the leader would take this side for dead. O_NONBLOCK would affect the other
 * processes that have the descriptor. */
static void interrupt_each_second(bool on)
{
    is_request_due = false;
    (void)sigaction(SIGALRM, &(struct sigaction){ .sa_handler = on_alarm }, NULL);
    (void)setitimer(ITIMER_REAL, &(struct itimerval){ .it_interval.tv_sec = on, .it_value.tv_sec = on }, NULL);
}

static ssize_t read_some(const struct relay_end *e, int fd, uint8_t *bytes, size_t n)
{
    return e->read ? e->read(e->source, bytes, n) : read(fd, bytes, n);
}

/* Reads (POLLIN) or writes (POLLOUT) up to n bytes, for about a second at most. Returns how many. */
static size_t move_bytes(struct relay_end *e, int fd, short direction, uint8_t *bytes, size_t n, bool *ret_eof)
{
    size_t done = 0;
    interrupt_each_second(true);
    while (done < n && !is_request_due && !e->file_errno && !*ret_eof) {
        ssize_t moved =
            direction == POLLIN ? read_some(e, fd, bytes + done, n - done) : write(fd, bytes + done, n - done);
        if (moved > 0)
            done += (size_t)moved;
        else if (moved == 0)
            *ret_eof = true;
        else if (errno == EAGAIN)
            (void)poll(&(struct pollfd){ .fd = fd, .events = direction }, 1, -1);
        else if (errno != EINTR)
            e->file_errno = errno;
    }
    interrupt_each_second(false);
    return done;
}

static long request(struct relay_end *e, const char *action, struct str body)
{
    char parameters[256];
    (void)snprintf(parameters, sizeof(parameters), "&action=%s&offset=%lld&expected=%lld", action, (long long)e->bytes,
                   (long long)e->expected_bytes);
    long status = RELAY_RETRY;
    while (status == RELAY_RETRY) {
        buf_reset(&e->response);
        status = e->post(parameters, body, &e->response, e->arg);
    }
    return status;
}

uint64_t relay_sum(uint64_t sum, const uint8_t *bytes, size_t n)
{
    return crc64_ecma_refl(sum, bytes, n);
}

static void count(struct relay_end *e, const uint8_t *bytes, size_t n)
{
    e->sum = relay_sum(e->sum, bytes, n);
    e->bytes += (int64_t)n;
}

bool relay_ping(struct relay_end *e)
{
    return request(e, "ping", STR("")) == RELAY_OK;
}

bool relay_send(struct relay_end *e, int fd)
{
    uint8_t *piece = xcalloc(1, LIMIT_TRANSFER_PIECE_BYTES);
    bool ok = relay_ping(e);
    for (bool eof = false; ok && !eof;) {
        size_t n = move_bytes(e, fd, POLLIN, piece, LIMIT_TRANSFER_PIECE_BYTES, &eof);
        ok = !e->file_errno && request(e, n ? "put" : "ping", (struct str){ (char *)piece, (uint32_t)n }) == RELAY_OK;
        count(e, piece, n);
    }
    free(piece);
    return ok;
}

static bool write_piece(struct relay_end *e, int fd, const struct buf *piece)
{
    bool is_full = false;
    for (size_t at = 0;;) {
        at += move_bytes(e, fd, POLLOUT, piece->data + at, piece->len - at, &is_full);
        if (at == piece->len) return true;
        if (is_full) e->file_errno = ENOSPC;
        if (e->file_errno || !relay_ping(e)) return false;
    }
}

bool relay_receive(struct relay_end *e, int fd)
{
    struct buf piece = { 0 };
    long status;
    while ((status = request(e, "get", STR(""))) == RELAY_OK) {
        /* A ping needs a buffer for its own response. */
        struct buf written = piece;
        piece = e->response;
        e->response = written;
        count(e, piece.data, piece.len);
        if (!write_piece(e, fd, &piece)) break;
    }
    buf_release(&piece);
    return status == RELAY_EOF;
}

bool relay_finish(struct relay_end *e, uint64_t files_sum, const char *warning)
{
    char action[96];
    (void)snprintf(action, sizeof(action), "done&sum=%lld&files=%lld", (long long)(e->sum & INT64_MAX),
                   (long long)(files_sum & INT64_MAX));
    return request(e, action, str_c(warning)) == RELAY_OK;
}

void relay_fail(struct relay_end *e, const char *why)
{
    (void)request(e, "fail", str_c(why));
}
