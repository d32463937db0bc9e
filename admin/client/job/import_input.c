#include "admin/client/job/import_input.h"

#include "core/launch/dump_script.h"

#include <assert.h>
#include <errno.h>
#include <poll.h>
#include <sys/param.h>
#include <unistd.h>

enum { GZIP_MAGIC_BYTES = 2, GZIP_WINDOW = MAX_WBITS + 16 };

/* The first row that fits applies. */
static const struct foreign_format text_formats[] = {
    { "-- PostgreSQL database cluster dump", DIALECT_POSTGRES, DUMP_FOREIGN_SQL,
      "-- PostgreSQL database cluster dump complete" },
    { "-- PostgreSQL database dump", DIALECT_POSTGRES, DUMP_FOREIGN_SQL, "-- PostgreSQL database dump complete" },
    { "-- MySQL dump ", DIALECT_MYSQL, DUMP_FOREIGN_SQL, "-- Dump completed" },
    { "-- MariaDB dump ", DIALECT_MYSQL, DUMP_FOREIGN_SQL, "-- Dump completed" },
    /* mysqldump --skip-comments, and phpMyAdmin. */
    { "SET @OLD_COLLATION_CONNECTION=", DIALECT_MYSQL, DUMP_FOREIGN_SQL,
      "SET COLLATION_CONNECTION=@OLD_COLLATION_CONNECTION" },
    { "", DIALECT_ANY, DUMP_FOREIGN_SQL, NULL },
};

/* pg_dump -Fc and -Ft. pg_restore notices if one is cut off. */
static const struct foreign_format archive_format = { "PGDMP", DIALECT_POSTGRES, DUMP_FOREIGN_ARCHIVE, NULL };

static ssize_t reject(struct import_input *in, const char *problem)
{
    in->problem = problem;
    errno = EIO;
    return -1;
}

/* ---------------- gzip ---------------- */

/* Appends to the unread raw input. */
static ssize_t read_raw(struct import_input *in)
{
    z_stream *z = &in->gzip;
    if (!z->avail_in) z->next_in = in->raw;
    uint8_t *end = in->raw + (z->next_in - in->raw) + z->avail_in;
    ssize_t n = read(in->fd, end, (size_t)(in->raw + sizeof(in->raw) - end));
    if (n > 0) z->avail_in += (uInt)n;
    return n;
}

static ssize_t read_inflated(struct import_input *in, uint8_t *bytes, size_t n)
{
    z_stream *z = &in->gzip;
    z->next_out = bytes;
    z->avail_out = (uInt)n;
    while (z->avail_out == n) {
        ssize_t got = z->avail_in ? 1 : read_raw(in);
        if (got < 0) return -1;
        if (got == 0 && !in->is_within_member) return 0;

        /* Without further input, zlib may still have output. */
        int result = inflate(z, Z_NO_FLUSH);
        if (result == Z_BUF_ERROR) return reject(in, "its gzip data is truncated");
        if (result != Z_OK && result != Z_STREAM_END) return reject(in, "its gzip data is damaged");

        /* A file may have several members. */
        in->is_within_member = result == Z_OK;
        if (result == Z_STREAM_END) (void)inflateReset(z);
    }
    return (ssize_t)(n - z->avail_out);
}

static ssize_t read_content(struct import_input *in, uint8_t *bytes, size_t n)
{
    z_stream *z = &in->gzip;
    if (in->is_gzip) return read_inflated(in, bytes, n);
    if (!z->avail_in) return read(in->fd, bytes, n);

    n = MIN(n, z->avail_in);
    memcpy(bytes, z->next_in, n);
    z->next_in += n;
    z->avail_in -= (uInt)n;
    return (ssize_t)n;
}

/* ---------------- the first bytes ---------------- */

/* After a failed read: waits for input if that can help. */
static bool may_retry(const struct import_input *in)
{
    if (errno == EAGAIN) return poll(&(struct pollfd){ .fd = in->fd, .events = POLLIN }, 1, -1) >= 0;
    return errno == EINTR;
}

static bool detect_gzip(struct import_input *in)
{
    for (ssize_t n = 1; n && in->gzip.avail_in < GZIP_MAGIC_BYTES;) {
        n = read_raw(in);
        if (n < 0 && !may_retry(in)) return false;
    }
    if (in->gzip.avail_in < GZIP_MAGIC_BYTES || memcmp(in->raw, "\x1f\x8b", GZIP_MAGIC_BYTES) != 0) return true;

    in->is_gzip = inflateInit2(&in->gzip, GZIP_WINDOW) == Z_OK;
    errno = ENOMEM;
    return in->is_gzip;
}

static bool read_head(struct import_input *in, struct buf *head)
{
    for (ssize_t n = 1; n && head->len < INPUT_HEAD_BYTES;) {
        size_t wanted = INPUT_HEAD_BYTES - head->len;
        n = read_content(in, buf_reserve(head, wanted), wanted);
        if (n < 0 && !may_retry(in)) return false;
        if (n > 0) buf_commit(head, (size_t)n);
    }
    return true;
}

static bool has_at(const struct buf *head, size_t offset, const char *text)
{
    return head->len >= offset + strlen(text) && memcmp(head->data + offset, text, strlen(text)) == 0;
}

static bool is_text(const struct buf *head)
{
    for (size_t i = 0; i < head->len; i++)
        if (head->data[i] < '\t' || (head->data[i] > '\r' && head->data[i] < ' ')) return false;
    return head->len > 0;
}

/* NULL if it is no foreign dump. */
static const struct foreign_format *recognize(struct buf *head)
{
    enum { FIRST_FILE_AT = 512 }; /* in a tar archive */
    if (has_at(head, 0, archive_format.sign)) return &archive_format;
    if (has_at(head, 0, "toc.dat") && has_at(head, FIRST_FILE_AT, archive_format.sign)) return &archive_format;
    if (!is_text(head) || dump_begins(head->data, head->len) || dump_is_converted(head->data, head->len)) return NULL;

    const struct foreign_format *format = text_formats;
    while (!str_contains(buf_str(head), format->sign)) format++;
    return format;
}

/* Takes note of bytes of a foreign dump. */
static void follow(struct import_input *in, const uint8_t *bytes, size_t n)
{
    dump_sum_add(&in->sum, bytes, n);
    size_t kept = MIN(n, INPUT_END_BYTES);
    buf_add(&in->last, bytes + n - kept, kept);
    if (in->last.len > INPUT_END_BYTES) buf_consume(&in->last, in->last.len - INPUT_END_BYTES);
}

bool import_input_open(struct import_input *in, int fd)
{
    *in = (struct import_input){ .fd = fd };
    if (!detect_gzip(in) || !read_head(in, &in->pending)) return false;
    in->foreign = recognize(&in->pending);
    if (!in->foreign) return true;

    /* A terminal has changed every line break, also those in the rows. */
    if (in->foreign->end && str_contains(buf_str(&in->pending), "--\r\n")) {
        in->problem = "the dump has CRLF line endings; make it without a terminal, as with 'docker compose exec -T'";
        return false;
    }

    struct buf head = in->pending;
    in->pending = (struct buf){ 0 };
    buf_addf(&in->pending, DUMP_HEAD "%s", in->foreign->first_line);
    buf_add(&in->pending, head.data, head.len);
    buf_release(&head);
    follow(in, in->pending.data, in->pending.len);
    return true;
}

/* ---------------- the rest ---------------- */

static ssize_t take_pending(struct import_input *in, uint8_t *bytes, size_t n)
{
    n = MIN(n, in->pending.len);
    memcpy(bytes, in->pending.data, n);
    buf_consume(&in->pending, n);
    return (ssize_t)n;
}

ssize_t import_input_read(void *input, void *bytes, size_t n)
{
    struct import_input *in = input;
    assert(n > 0);
    if (in->pending.len) return take_pending(in, bytes, n);
    if (in->has_ended) return 0;

    ssize_t got = read_content(in, bytes, n);
    if (!in->foreign || got < 0) return got;
    if (got > 0) {
        follow(in, bytes, (size_t)got);
        return got;
    }

    /* Only a whole dump gets the frame's tail, without which nothing is loaded. */
    if (in->foreign->end && !str_contains(buf_str(&in->last), in->foreign->end))
        return reject(in, "the dump is truncated, or was appended to: its last lines do not say that it is complete");
    char tail[DUMP_TAIL_BYTES + 1];
    dump_sum_make_tail(&in->sum, tail);
    buf_adds(&in->pending, tail);
    in->has_ended = true;
    return take_pending(in, bytes, n);
}

void import_input_release(struct import_input *in)
{
    if (in->is_gzip) (void)inflateEnd(&in->gzip);
    buf_release(&in->pending);
    buf_release(&in->last);
}
