#include "mesos/transfer/files.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

/* Disk use is estimated as `du` would find it on a common file system. */
enum { DISK_BLOCK_BYTES = 4096, NAME_BYTES = 32 };

struct unpacker {
    struct archive *tar, *disk;
    const struct copy_options *options;
    struct copy_result *result;
    int64_t used_bytes, n_entries;
    int64_t read_bytes, content_end; /* of the input: so far, and up to its last byte that is not zero */
    int fd;
    mode_t top_mode; /* 0: the archive has none */
    bool is_at_eof;
};

static la_ssize_t read_input(struct archive *tar, void *unpacker, const void **ret)
{
    static uint8_t bytes[256 << 10];
    struct unpacker *u = unpacker;
    (void)tar;
    *ret = bytes;
    ssize_t n = read(u->fd, bytes, sizeof(bytes)), end = n;
    u->is_at_eof = n <= 0;
    while (end > 0 && !bytes[end - 1]) end--;
    if (end > 0) u->content_end = u->read_bytes + end;
    if (n > 0) u->read_bytes += n;
    return n;
}

static bool fail_to_read(struct unpacker *u)
{
    if (!u->n_entries)
        return copy_fail(u->result, "the input is empty, truncated or no tar archive; decompress a compressed one");
    if (u->is_at_eof)
        return copy_fail(u->result, "the archive is truncated after %lld bytes", (long long)u->read_bytes);
    return copy_fail(u->result, "the archive is corrupt near byte %lld", (long long)archive_filter_bytes(u->tar, 0));
}

static bool take_space(struct unpacker *u, int64_t bytes)
{
    u->used_bytes += bytes;
    return u->used_bytes <= u->options->size_mb << 20 ||
           copy_fail(u->result, "the files need more than the volume's %lld MB; raise \"data.size\"",
                     (long long)u->options->size_mb);
}

static bool unpack_content(struct unpacker *u, struct archive_entry *e)
{
    for (int64_t counted = 0;;) {
        const void *bytes;
        size_t n;
        la_int64_t offset;
        int status = archive_read_data_block(u->tar, &bytes, &n, &offset);
        if (status == ARCHIVE_EOF) return true;
        if (status != ARCHIVE_OK || offset < 0 || offset > INT64_MAX / 2) return fail_to_read(u);
        if (!n) continue;

        /* A block is counted once, although several reads may share it. */
        int64_t first = offset / DISK_BLOCK_BYTES, end = howmany(offset + (int64_t)n, DISK_BLOCK_BYTES);
        if (first == counted - 1) first++;
        counted = end;
        if (!take_space(u, (end - first) * DISK_BLOCK_BYTES)) return false;

        if (archive_write_data_block(u->disk, bytes, n, offset) < ARCHIVE_OK)
            return entry_fail(u->result, "write", e, u->disk);
    }
}

static bool unpack_entry(struct unpacker *u, struct archive_entry *e)
{
    if (!archive_entry_pathname(e)) return fail_to_read(u);
    if (entry_is_top(e)) {
        u->top_mode = archive_entry_mode(e);
        return true;
    }
    if (!entry_make_harmless(e, u->result)) return true;
    if (!u->options->keeps_owners && archive_entry_uid(e) != geteuid()) u->result->n_disowned++;

    if (!take_space(u, archive_entry_filetype(e) == AE_IFDIR ? DISK_BLOCK_BYTES : NAME_BYTES)) return false;
    if (archive_write_header(u->disk, e) != ARCHIVE_OK) return entry_fail(u->result, "create", e, u->disk);
    if (archive_entry_size(e) > 0 && !unpack_content(u, e)) return false;
    return archive_write_finish_entry(u->disk) == ARCHIVE_OK || entry_fail(u->result, "write", e, u->disk);
}

static bool unpack_entries(struct unpacker *u)
{
    archive_read_support_format_tar(u->tar);
    if (archive_read_open(u->tar, u, NULL, read_input, NULL) != ARCHIVE_OK) return fail_to_read(u);

    struct archive_entry *e;
    for (int status; (status = archive_read_next_header(u->tar, &e)) != ARCHIVE_EOF;) {
        if (!entry_header_ok(u->tar, status)) return fail_to_read(u);
        u->n_entries++;
        if (!unpack_entry(u, e)) return false;
    }

    /* libarchive accepts an archive that is cut between two entries, and one with zeros in place of a header. */
    if (u->is_at_eof || !u->n_entries) return fail_to_read(u);
    const void *rest;
    while (u->content_end <= archive_filter_bytes(u->tar, 0))
        if (read_input(u->tar, u, &rest) <= 0) return true;
    return fail_to_read(u);
}

static bool finish_volume(struct unpacker *u)
{
    if (archive_write_close(u->disk) != ARCHIVE_OK) return entry_fail(u->result, "write", NULL, u->disk);

    /* The group's bits limit the ACL through which a Docker user writes. A move keeps what the job has set. */
    mode_t mode = (u->top_mode & ALLPERMS) | S_IRWXU;
    if (u->options->for_docker && !u->options->verifies) mode |= S_IRWXG;
    return !u->top_mode || chmod(".", mode) == 0 || copy_fail(u->result, "cannot set a mode: %s", strerror(errno));
}

bool files_unpack(int fd, const struct copy_options *o, struct copy_result *r)
{
    /* syncfs() reports the write errors since its descriptor was opened. */
    int top = open(".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (top < 0) return copy_fail(r, "cannot open the volume: %s", strerror(errno));

    struct unpacker u = { .tar = archive_read_new(), .disk = archive_write_disk_new(), .options = o, .result = r };
    if (!u.tar || !u.disk) abort();
    u.fd = fd;
    int kept = ARCHIVE_EXTRACT_PERM | ARCHIVE_EXTRACT_TIME | ARCHIVE_EXTRACT_ACL | ARCHIVE_EXTRACT_XATTR;
    if (o->keeps_owners) kept |= ARCHIVE_EXTRACT_OWNER;
    archive_write_disk_set_options(u.disk, kept | ARCHIVE_EXTRACT_SECURE_SYMLINKS | ARCHIVE_EXTRACT_SECURE_NODOTDOT |
                                               ARCHIVE_EXTRACT_SECURE_NOABSOLUTEPATHS);

    bool ok = unpack_entries(&u) && finish_volume(&u);
    if (ok && syncfs(top) != 0) ok = copy_fail(r, "cannot write the volume to its disk: %s", strerror(errno));
    archive_read_free(u.tar);
    archive_write_free(u.disk);
    close(top);
    return ok;
}
