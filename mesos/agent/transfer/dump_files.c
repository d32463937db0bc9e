#include "mesos/agent/transfer/dump_files.h"

#include "mesos/agent/transfer/confine.h"
#include "mesos/agent/transfer/mounts.h"
#include "mesos/agent/transfer/writer.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/evp.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

/* A line has one block of the archive. So a file's lines do not depend on its place, and restic stores them once. */
enum {
    PREFIX_BYTES = sizeof(DUMP_FILES_LINE) - 1,
    ENCODED_BYTES = (TAR_BLOCK_BYTES + 2) / 3 * 4,
    LINE_BYTES = PREFIX_BYTES + ENCODED_BYTES,
};

/* Returns its id, or -1. *ret_fd is our end of the pipe that has the archive. */
static pid_t start_child(const char *volume, const struct copy_options *o, struct copy_result *r, int *ret_fd)
{
    int ends[2], own = o->size_mb ? 1 : 0;
    pid_t pid = pipe2(ends, O_CLOEXEC) == 0 ? fork() : -1;
    if (pid < 0) {
        (void)copy_fail(r, "cannot start a process: %s", strerror(errno));
        return -1;
    }
    if (pid > 0) {
        close(ends[!own]);
        *ret_fd = ends[own];
        return pid;
    }

    struct copy_options options = *o;
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    close(ends[own]);
    if (!confine_to_volume(volume, &options, r)) _exit(1);
    if (!o->size_mb) _exit(!files_pack(ends[!own], &options, r));
    _exit(!(files_unpack(ends[!own], &options, r) && mounts_show_files(&options, r)));
}

static bool end_child(pid_t pid, int fd)
{
    int status = -1;
    close(fd);
    return waitpid(pid, &status, 0) == pid && status == 0;
}

/* ---------------- writing ---------------- */

static void encode_blocks(struct buf *archive, struct buf *lines)
{
    size_t at = 0;
    for (; at + TAR_BLOCK_BYTES <= archive->len; at += TAR_BLOCK_BYTES) {
        uint8_t encoded[ENCODED_BYTES + 1];
        (void)EVP_EncodeBlock(encoded, archive->data + at, TAR_BLOCK_BYTES);
        buf_add(lines, DUMP_FILES_LINE, PREFIX_BYTES);
        buf_add(lines, encoded, ENCODED_BYTES);
    }
    keep_last(archive, archive->len - at);
}

bool dump_files_write(int fd, struct dump_sum *sum, const char *volume, const struct copy_options *o,
                      struct copy_result *r)
{
    int from_child;
    pid_t child = start_child(volume, o, r, &from_child);
    if (child < 0) return false;

    struct buf archive = { 0 }, lines = { 0 };
    bool ok = true;
    while (ok && read_more(from_child, &archive)) {
        encode_blocks(&archive, &lines);
        dump_sum_add(sum, lines.data, lines.len);
        ok = write_all(fd, lines.data, lines.len);
        buf_reset(&lines);
    }
    ok = end_child(child, from_child) && ok && !archive.len;
    buf_release(&archive);
    buf_release(&lines);
    return ok;
}

/* ---------------- reading ---------------- */

/* The tail of the dump is shorter than a line, and so stays in `lines`. */
static bool decode_lines(struct buf *lines, struct buf *archive)
{
    _Static_assert((int)DUMP_LONGEST_TAIL_BYTES < (int)LINE_BYTES, "the tail must not be taken for a line");
    size_t at = 0;
    for (; at + LINE_BYTES <= lines->len; at += LINE_BYTES) {
        uint8_t block[ENCODED_BYTES / 4 * 3];
        if (memcmp(lines->data + at, DUMP_FILES_LINE, PREFIX_BYTES) != 0) return false;
        if (EVP_DecodeBlock(block, lines->data + at + PREFIX_BYTES, ENCODED_BYTES) != (int)sizeof(block)) return false;
        buf_add(archive, block, TAR_BLOCK_BYTES);
    }
    keep_last(lines, lines->len - at);
    return true;
}

bool dump_files_read(int fd, struct buf *pending, struct archive_sum *sum, const char *volume,
                     const struct copy_options *o, struct copy_result *r)
{
    int to_child;
    pid_t child = start_child(volume, o, r, &to_child);
    if (child < 0) return false;

    struct buf archive = { 0 };
    bool ok = true;
    for (bool has_more = true; ok && has_more; buf_reset(&archive)) {
        ok = decode_lines(pending, &archive) || copy_fail(r, "the lines with the dump's files were changed");
        ok = ok && write_all(to_child, archive.data, archive.len);

        size_t known = pending->len;
        has_more = ok && read_more(fd, pending);
        if (has_more) archive_sum_add(sum, pending->data + known, pending->len - known);
    }
    buf_release(&archive);
    return end_child(child, to_child) && ok;
}
