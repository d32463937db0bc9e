#include "mesos/agent/transfer/files.h"

#include "mesos/agent/output/paths.h"
#include "mesos/agent/transfer/parent.h"
#include "mesos/agent/transfer/program.h"
#include "net/archive_sum.h"

#include "core/base/text.h"
#include "core/launch/dump_script.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

/* Disk use is estimated as `du` would find it on a common file system. */
enum { DISK_BLOCK_BYTES = 4096, NAME_BYTES = 32 };
/* From this size on, XFS reserves blocks beyond the end of a growing file. */
enum { LARGE_FILE_BYTES = 64 << 10 };
/* The free space is checked each time that so much has been written. */
enum { DISK_LOOK_BYTES = 256 << 10 };

struct unpacker {
    struct archive *tar, *disk;
    const struct copy_options *options;
    struct copy_result *result;
    int64_t copy_bytes; /* 0: unknown */
    int64_t used_bytes, n_entries;
    int64_t read_bytes, content_end; /* of the input: so far, and up to its last byte that is not zero */
    struct archive_sum sum;
    struct parent parent;
    struct archive_entry *top; /* NULL: the archive has none */
    int fd;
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
    if (n <= 0) return n;

    u->read_bytes += n;
    archive_sum_add(&u->sum, bytes, (size_t)n);
    return n;
}

static bool fail_to_read(struct unpacker *u)
{
    if (u->sum.is_converted) return copy_fail(u->result, "%s", archive_verdict_problem(ARCHIVE_SUM_CONVERTED));
    if (!u->n_entries) return copy_fail(u->result, "%s", archive_verdict_problem(ARCHIVE_SUM_NOT_TAR));
    if (u->is_at_eof)
        return copy_fail(u->result, "the archive is truncated after %lld bytes", (long long)u->read_bytes);
    return copy_fail(u->result, "the archive is corrupt near byte %lld", (long long)archive_filter_bytes(u->tar, 0));
}

bool disk_has_room(const char *path, int64_t bytes)
{
    struct disk_space space = disk_space_of(path);
    return !space.reserve_bytes || space.free_bytes - bytes >= space.reserve_bytes;
}

static bool take_space(struct unpacker *u, int64_t bytes)
{
    bool must_look = u->used_bytes / DISK_LOOK_BYTES != (u->used_bytes + bytes) / DISK_LOOK_BYTES;
    if (must_look && !disk_has_room(".", bytes)) return copy_fail(u->result, "%s", DUMP_NO_SPACE);

    /* An archive of known size is unpacked whatever the volume's is. Each of its blocks may take one of the disk. */
    u->used_bytes += bytes;
    if (u->used_bytes / (DISK_BLOCK_BYTES / TAR_BLOCK_BYTES) < u->copy_bytes) return true;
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

/* A large file gets its length first. Otherwise the blocks that XFS reserves would count as used, and stay in holes. */
static bool unpack_file(struct unpacker *u, struct archive_entry *e)
{
    int64_t size = archive_entry_size(e), used_before = u->used_bytes;
    if (size < LARGE_FILE_BYTES || archive_entry_hardlink(e)) return unpack_content(u, e);

    int fd = parent_open_entry(&u->parent, archive_entry_pathname(e), O_WRONLY);
    if (fd < 0) return entry_fail_errno(u->result, "write", e);
    bool ok = (ftruncate(fd, size) == 0 || entry_fail_errno(u->result, "write", e)) && unpack_content(u, e);

    struct stat st;
    bool has_holes = size - (u->used_bytes - used_before) >= MEGABYTE;
    if (has_holes && fstat(fd, &st) == 0 && allocated_bytes(&st) >= size) copy_note(u->result, LOSS_HOLES, e);
    close(fd);
    return ok;
}

static bool is_directory(struct archive_entry *e)
{
    return archive_entry_filetype(e) == AE_IFDIR && !archive_entry_hardlink(e);
}

/* libarchive checks the path, and sets the owner. It gets nothing of a directory to keep until the end: parent.h. */
static bool create_entry(struct unpacker *u, struct archive_entry *e, mode_t mode)
{
    int flags =
        ARCHIVE_EXTRACT_SECURE_SYMLINKS | ARCHIVE_EXTRACT_SECURE_NODOTDOT | ARCHIVE_EXTRACT_SECURE_NOABSOLUTEPATHS;
    if (u->options->keeps_owners) flags |= ARCHIVE_EXTRACT_OWNER;
    if (!is_directory(e)) flags |= ARCHIVE_EXTRACT_PERM | ARCHIVE_EXTRACT_TIME;
    archive_write_disk_set_options(u->disk, flags);

    mode_t final_mode = archive_entry_perm(e);
    archive_entry_set_perm(e, mode);
    int status = archive_write_header(u->disk, e);
    archive_entry_set_perm(e, final_mode);
    if (status != ARCHIVE_OK) return entry_fail(u->result, "create", e, u->disk);

    if (archive_entry_size(e) > 0 && !unpack_file(u, e)) return false;
    return archive_write_finish_entry(u->disk) == ARCHIVE_OK || entry_fail(u->result, "write", e, u->disk);
}

/* Whether the entry is opened after its creation, and so gets its mode only then. */
static bool needs_descriptor(struct archive_entry *e)
{
    /* A hard link has the metadata of its file, and a symbolic link can have none. */
    if (archive_entry_hardlink(e) || archive_entry_symlink(e) || archive_entry_filetype(e) == AE_IFLNK) return false;

    if (is_directory(e) || archive_entry_size(e) >= LARGE_FILE_BYTES) return true;
    return archive_entry_xattr_count(e) || archive_entry_acl_types(e);
}

static void read_attributes_of_top(struct archive_entry *top, struct copy_result *r)
{
    const char *name;
    const void *value;
    size_t size;
    archive_entry_xattr_reset(top);
    while (archive_entry_xattr_next(top, &name, &value, &size) == ARCHIVE_OK) {
        if (strcmp(name, LAYOUT_ATTRIBUTE) == 0 && size < sizeof(r->layout))
            (void)snprintf(r->layout, sizeof(r->layout), "%.*s", (int)size, (const char *)value);
        if (strcmp(name, LACKS_ATTRIBUTE) == 0 && size < sizeof(r->lacks) && !memchr(value, '\n', size))
            (void)snprintf(r->lacks, sizeof(r->lacks), "%.*s", (int)size, (const char *)value);
    }
}

static bool unpack_entry(struct unpacker *u, struct archive_entry *e)
{
    struct copy_result *r = u->result;
    const char *name = archive_entry_pathname(e);
    if (!name) return fail_to_read(u);
    if (entry_is_top(e)) read_attributes_of_top(e, r);
    if (cover_includes(u->options->cover, name) || !entry_make_harmless(e, r)) return true;
    if (u->options->owner) {
        archive_entry_set_uid(e, u->options->owner->st_uid);
        archive_entry_set_gid(e, u->options->owner->st_gid);
    }
    if (entry_is_top(e)) {
        archive_entry_free(u->top);
        u->top = archive_entry_clone(e);
        if (!u->top) abort();
        return true;
    }
    if (!u->options->keeps_owners && archive_entry_uid(e) != geteuid()) copy_note(r, LOSS_OWNER, NULL);

    if (!parent_enter(&u->parent, name)) return entry_fail_errno(r, "create", e);
    if (!needs_descriptor(e)) return take_space(u, NAME_BYTES) && create_entry(u, e, archive_entry_perm(e));
    if (!create_entry(u, e, S_IRWXU)) return false;

    int fd = parent_open_entry(&u->parent, name, O_RDONLY);
    if (fd < 0) return entry_fail_errno(r, "open", e);

    /* A directory takes a block on ext4, and none on XFS or btrfs. */
    struct stat st;
    int64_t bytes = NAME_BYTES;
    if (is_directory(e) && fstat(fd, &st) == 0) bytes = MAX(bytes, MIN(allocated_bytes(&st), DISK_BLOCK_BYTES));
    bool ok = take_space(u, bytes) && metadata_restore(fd, e, u->options, r);
    close(fd);
    return ok;
}

/* Whether tar could have written this many blocks after the end marker, to fill its last record. An unusual size of
 * records is believed only if the zeros do not begin within a file. */
static bool is_padding(int64_t blocks, int64_t total_blocks, bool file_ends_in_zeros)
{
    enum { DEFAULT_RECORD = 20, PAX_RECORD = 10, TAPE_RECORD = 126, ROUND_RECORD = 100, MAX_RECORD = 1 << 15 };
    for (int64_t record = blocks + 1; record <= MAX_RECORD; record++) {
        if (total_blocks % record) continue;
        if (powerof2(record) || record == DEFAULT_RECORD || record == PAX_RECORD || record == TAPE_RECORD) return true;
        if (!file_ends_in_zeros && (record < ROUND_RECORD || record % ROUND_RECORD == 0)) return true;
    }
    return false;
}

/* libarchive accepts an archive that is cut between two entries, and one with zeros in place of a header. */
static bool check_end(struct unpacker *u)
{
    if (u->is_at_eof || !u->n_entries) return fail_to_read(u);

    int64_t end = archive_filter_bytes(u->tar, 0);
    const void *rest;
    while (u->content_end <= end && !u->is_at_eof) (void)read_input(u->tar, u, &rest);
    if (u->content_end > end) return fail_to_read(u);

    enum archive_verdict verdict = archive_sum_verdict(&u->sum);
    if (verdict == ARCHIVE_SUM_MATCHES) return true;
    if (u->sum.is_promised || verdict == ARCHIVE_SUM_DIFFERS)
        return copy_fail(u->result, "%s", archive_verdict_problem(verdict));

    /* Without a checksum, only the number of zeros can show that they have replaced the end. */
    int64_t zeros_in_file = end - TAR_END_BYTES - u->sum.content_end;
    if (!is_padding((u->read_bytes - end) / TAR_BLOCK_BYTES, u->read_bytes / TAR_BLOCK_BYTES, zeros_in_file > 0))
        return copy_fail(u->result,
                         "the archive is corrupt: it has only zeros from byte %lld on, more than tar writes. If it is "
                         "whole, pack it again with tar's default size of records",
                         (long long)u->content_end);
    if (zeros_in_file >= DISK_BLOCK_BYTES) copy_note(u->result, LOSS_ZERO_END, NULL);
    return true;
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
    return check_end(u);
}

bool files_unpack(int fd, const struct copy_options *o, struct copy_result *r)
{
    int64_t copy_bytes;
    if (!text_parse_i64(str_c(getenv(TRANSFER_BYTES)), &copy_bytes) || copy_bytes < 0) copy_bytes = 0;
    if (!disk_has_room(".", copy_bytes))
        return copy_fail(r, DUMP_NO_SPACE " for the copy's %lld MB", (long long)(copy_bytes >> 20) + 1);

    /* syncfs() reports the write errors since its descriptor was opened. */
    int top = open(".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (top < 0) return copy_fail(r, "cannot open the volume: %s", strerror(errno));

    struct unpacker u = { .tar = archive_read_new(), .disk = archive_write_disk_new(), .options = o, .result = r };
    if (!u.tar || !u.disk) abort();
    u.fd = fd;
    u.copy_bytes = copy_bytes;

    bool ok = unpack_entries(&u);
    if (!parent_leave(&u.parent)) ok = entry_fail_errno(r, "write", NULL);
    if (ok && archive_write_close(u.disk) != ARCHIVE_OK) ok = entry_fail(r, "write", NULL, u.disk);
    if (ok && u.top) ok = metadata_restore_top(top, u.top, o, r);
    if (ok && syncfs(top) != 0) ok = copy_fail(r, "cannot write the volume to its disk: %s", strerror(errno));
    buf_release(&u.parent.path);
    archive_entry_free(u.top);
    archive_read_free(u.tar);
    archive_write_free(u.disk);
    close(top);
    return ok;
}
