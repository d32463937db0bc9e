#include "mesos/transfer/files.h"

#include <errno.h>
#include <fts.h>
#include <isa-l/crc64.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

enum { SECTOR_BYTES = 512, HEADER_BYTES = 3 * SECTOR_BYTES, BLOCK_BYTES = 64 << 10 };

static uint8_t zeros[1 << 20];

struct packer {
    struct archive *disk, *tar; /* the second is NULL if nothing is written */
    struct archive_entry_linkresolver *links;
    const struct copy_options *options;
    struct copy_result *result;
};

struct block {
    const void *bytes;
    size_t n;
    la_int64_t offset;
};

/* For the progress bar only. */
static int64_t estimate_bytes(void)
{
    int64_t sum = 0;
    FTS *walk = fts_open((char *[]){ ".", NULL }, FTS_PHYSICAL | FTS_XDEV | FTS_NOCHDIR, NULL);
    for (const FTSENT *f; walk && (f = fts_read(walk));) {
        if (f->fts_info != FTS_DP) sum += HEADER_BYTES;
        if (f->fts_info == FTS_F) sum += MIN(f->fts_statp->st_size, f->fts_statp->st_blocks * SECTOR_BYTES);
    }
    if (walk) fts_close(walk);
    return sum;
}

/* ---------------- the checksum ---------------- */

static uint64_t sum_of_text(uint64_t seed, const char *text)
{
    return text ? crc64_ecma_refl(seed, (const uint8_t *)text, strlen(text) + 1) : seed;
}

/* Only whole seconds count, since file systems differ in the rest. */
static uint64_t sum_of_header(struct archive_entry *e)
{
    int64_t facts[] = { archive_entry_mode(e), archive_entry_uid(e), archive_entry_gid(e), archive_entry_mtime(e),
                        archive_entry_filetype(e) == AE_IFREG ? archive_entry_size(e) : 0 };
    uint64_t sum = crc64_ecma_refl(0, (const uint8_t *)facts, sizeof(facts));
    return sum_of_text(sum_of_text(sum, archive_entry_pathname(e)), archive_entry_symlink(e));
}

/* A sector of zeros counts like a hole. */
static uint64_t sum_of_block(struct block b)
{
    uint64_t sum = 0;
    for (size_t at = 0; at < b.n; at += SECTOR_BYTES) {
        const uint8_t *sector = (const uint8_t *)b.bytes + at;
        size_t n = MIN(b.n - at, SECTOR_BYTES);
        if (memcmp(sector, zeros, n) != 0) sum += crc64_ecma_refl((uint64_t)b.offset + at, sector, n);
    }
    return sum;
}

/* ---------------- one entry ---------------- */

static bool has_vanished(const struct packer *p)
{
    return p->options->is_live && (archive_errno(p->disk) == ENOENT || archive_errno(p->disk) == ENOTDIR);
}

/* The writer must be given the zeros of a hole, which it leaves out. */
static bool write_hole(struct archive *tar, int64_t from, int64_t to)
{
    for (; from < to; from += (int64_t)sizeof(zeros))
        if (archive_write_data(tar, zeros, MIN((size_t)(to - from), sizeof(zeros))) < 0) return false;
    return true;
}

static bool pack_entry(struct packer *p, struct archive_entry *e)
{
    struct copy_result *r = p->result;
    if (!entry_make_harmless(e, r)) return true;
    archive_entry_unset_atime(e);
    archive_entry_unset_ctime(e);
    archive_entry_unset_birthtime(e);

    /* The agent sets the owner of the top directory, and the scheduler its ACL. */
    struct stat top;
    if (entry_is_top(e) && stat(".", &top) == 0) {
        archive_entry_acl_clear(e);
        archive_entry_set_mode(e, top.st_mode);
    } else if (p->options->verifies) {
        r->files_sum += sum_of_header(e);
    }

    /* The first read opens the file, and so comes before anything refers to it. */
    struct block b = { 0 };
    int status = ARCHIVE_EOF;
    if (archive_entry_filetype(e) == AE_IFREG) status = archive_read_data_block(p->disk, &b.bytes, &b.n, &b.offset);
    if (status < ARCHIVE_OK) return has_vanished(p) || entry_fail(r, "read", e, p->disk);

    struct archive_entry *deferred = NULL;
    archive_entry_linkify(p->links, &e, &deferred);
    if (p->tar && !entry_header_ok(p->tar, archive_write_header(p->tar, e))) return entry_fail(r, "pack", e, p->tar);
    if (archive_entry_hardlink(e)) return true;

    int64_t written = 0;
    for (; status == ARCHIVE_OK; status = archive_read_data_block(p->disk, &b.bytes, &b.n, &b.offset)) {
        if (p->options->verifies) r->files_sum += sum_of_block(b);
        if (p->tar && (!write_hole(p->tar, written, b.offset) || archive_write_data(p->tar, b.bytes, b.n) < 0))
            return entry_fail(r, "pack", e, p->tar);
        written = b.offset + (int64_t)b.n;
    }
    return status == ARCHIVE_EOF || entry_fail(r, "read", e, p->disk);
}

/* ---------------- the tree ---------------- */

static bool pack_tree(struct packer *p, struct archive_entry *e)
{
    archive_read_disk_set_symlink_physical(p->disk);
    archive_read_disk_set_behavior(p->disk, ARCHIVE_READDISK_NO_TRAVERSE_MOUNTS | ARCHIVE_READDISK_NO_FFLAGS);
    if (archive_read_disk_open(p->disk, ".") != ARCHIVE_OK) return entry_fail(p->result, "read", NULL, p->disk);

    for (;;) {
        int status = archive_read_next_header2(p->disk, archive_entry_clear(e));
        if (status == ARCHIVE_EOF) return true;
        if (status == ARCHIVE_FATAL || (status != ARCHIVE_OK && !has_vanished(p)))
            return entry_fail(p->result, "read", e, p->disk);

        /* A warning may be about an earlier file, and come with a valid entry. */
        if (status == ARCHIVE_FAILED || !archive_entry_filetype(e)) continue;

        archive_read_disk_descend(p->disk);
        if (!pack_entry(p, e)) return false;
    }
}

static struct archive *open_tar(int fd)
{
    struct archive *tar = archive_write_new();
    if (!tar || archive_write_set_format_pax(tar) || archive_write_set_options(tar, "xattrheader=SCHILY") ||
        archive_write_set_bytes_per_block(tar, BLOCK_BYTES) ||
        archive_write_set_bytes_in_last_block(tar, SECTOR_BYTES) || archive_write_open_fd(tar, fd))
        abort();
    return tar;
}

bool files_pack(int fd, const struct copy_options *o, struct copy_result *r)
{
    struct packer p = { archive_read_disk_new(), fd < 0 ? NULL : open_tar(fd), archive_entry_linkresolver_new(), o, r };
    struct archive_entry *e = archive_entry_new();
    if (!p.disk || !p.links || !e) abort();
    archive_entry_linkresolver_set_strategy(p.links, ARCHIVE_FORMAT_TAR_PAX_INTERCHANGE);
    if (p.tar) r->expected_bytes = estimate_bytes();

    /* Only a whole archive gets its end marker. */
    bool ok = pack_tree(&p, e);
    if (p.tar && !ok) archive_write_fail(p.tar);
    if (p.tar && ok && archive_write_close(p.tar) != ARCHIVE_OK) ok = entry_fail(r, "pack", NULL, p.tar);

    archive_entry_free(e);
    archive_entry_linkresolver_free(p.links);
    archive_write_free(p.tar);
    archive_read_free(p.disk);
    return ok;
}
