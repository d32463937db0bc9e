#include "mesos/agent/transfer/files.h"

#include "mesos/agent/transfer/acl.h"
#include "mesos/agent/transfer/hard_links.h"
#include "mesos/agent/transfer/sqlite_copy.h"
#include "mesos/agent/transfer/survey.h"
#include "mesos/agent/transfer/writer.h"

#include "core/base/buf.h"
#include "core/base/logline.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <isa-l/crc64.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

enum { SECTOR_BYTES = 512 };

static uint8_t zeros[1 << 20];

struct packer {
    struct archive *disk;
    struct writer *writer; /* NULL if nothing is written */
    struct buf path;
    struct archive_entry *entry; /* of that path */
    struct surveyed *surveyed;   /* the same path in the survey, or NULL */
    struct survey survey;
    struct hard_links links;
    const struct copy_options *options;
    struct copy_result *result;
};

struct block {
    const void *bytes;
    size_t n;
    la_int64_t offset;
};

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

/* ---------------- parts of an entry ---------------- */

/* Something of another type may have taken its name. */
static bool has_vanished(const struct packer *p, int err)
{
    return p->options->is_live && (err == ENOENT || err == ENOTDIR || err == EISDIR || err == ELOOP);
}

static struct archive *open_disk(void)
{
    struct archive *disk = archive_read_disk_new();
    if (!disk || archive_read_disk_set_symlink_physical(disk) ||
        archive_read_disk_set_behavior(disk, ARCHIVE_READDISK_NO_FFLAGS))
        abort();
    return disk;
}

/* A backup goes on without the present path, of which it has packed nothing. Returns false for any other copy. */
static bool omit_from_backup(struct packer *p, const char *why)
{
    if (!p->options->is_backup || p->path.len == strlen(".")) return false;
    copy_note_omission(p->result, buf_cstr(&p->path), why);

    /* Do not try a file again with those that are new. */
    if (p->surveyed && S_ISREG(p->surveyed->mode)) p->surveyed->is_packed = true;
    return true;
}

/* Returns true if the entry may be left out. */
static bool fail_to_read(struct packer *p)
{
    /* readlink() of what is no longer a link */
    int err = archive_errno(p->disk);
    if (err == EINVAL && archive_entry_filetype(p->entry) == AE_IFLNK) err = ENOENT;

    archive_entry_copy_pathname(p->entry, buf_cstr(&p->path));
    bool is_left_out = (p->path.len > strlen(".") && has_vanished(p, err)) || omit_from_backup(p, strerror(err));
    if (!is_left_out && err == ENAMETOOLONG)
        return copy_fail(p->result, "a path must have less than %d bytes: %s", PATH_MAX,
                         log_value(str_c(buf_cstr(&p->path))).text);
    if (!is_left_out) return entry_fail(p->result, "read", p->entry, p->disk);

    /* Some errors are final for a reader. */
    archive_read_free(p->disk);
    p->disk = open_disk();
    return true;
}

/* The writer must be given the zeros of a hole, which it leaves out. */
static bool write_hole(struct archive *tar, int64_t from, int64_t to)
{
    for (; from < to; from += (int64_t)sizeof(zeros))
        if (archive_write_data(tar, zeros, MIN((size_t)(to - from), sizeof(zeros))) < 0) return false;
    return true;
}

/* The top directory's ACLs travel as attributes, beside its real mode. With an ACL as text, the mode would
 * lack the mask, on which the access of a Docker user depends. */
static bool describe_top(struct archive_entry *e, const char *layout, const char *lacks)
{
    struct stat st;
    int fd = stat(".", &st) == 0 ? open(".", O_RDONLY | O_CLOEXEC) : -1;
    if (fd < 0) return false;
    archive_entry_acl_clear(e);
    archive_entry_set_mode(e, st.st_mode);

    if (layout) archive_entry_xattr_add_entry(e, LAYOUT_ATTRIBUTE, layout, strlen(layout));
    if (*lacks) archive_entry_xattr_add_entry(e, LACKS_ATTRIBUTE, lacks, strlen(lacks));

    struct acl acl;
    acl_read(fd, ACCESS_ACL, &acl);
    if (acl.n) archive_entry_xattr_add_entry(e, ACCESS_ACL, &acl.value, acl_bytes(&acl));
    acl_read(fd, DEFAULT_ACL, &acl);
    if (acl.n) archive_entry_xattr_add_entry(e, DEFAULT_ACL, &acl.value, acl_bytes(&acl));
    close(fd);
    return true;
}

/* ---------------- an SQLite database ---------------- */

enum packing { PACKED_WHOLE, PACKED_TORN, PACKING_FAILED };

/* Packs the entry with the bytes of another file, or with none if fd is -1. Zeros replace what cannot be read. */
static enum packing pack_content_of(struct packer *p, struct archive_entry *e, int fd)
{
    static uint8_t piece[64 << 10];
    off_t size = fd < 0 ? 0 : lseek(fd, 0, SEEK_END), at = 0;
    archive_entry_sparse_clear(e);
    archive_entry_set_size(e, MAX(size, 0));
    struct archive *tar = writer_for(p->writer, e);
    bool ok = entry_header_ok(tar, archive_write_header(tar, e));
    if (p->surveyed) p->surveyed->is_packed = true;

    while (ok && at < size) {
        ssize_t n = pread(fd, piece, MIN(sizeof(piece), (size_t)(size - at)), at);
        if (n <= 0) break;
        ok = archive_write_data(tar, piece, (size_t)n) >= 0;
        at += n;
    }
    if (ok && archive_write_finish_entry(tar) == ARCHIVE_OK) return at == size ? PACKED_WHOLE : PACKED_TORN;
    (void)entry_fail(p->result, "pack", e, tar);
    return PACKING_FAILED;
}

/* Packs the journal or the log of the entry's database, if it has one. */
static enum packing pack_side_file(struct packer *p, struct archive_entry *e, const char *suffix, int fd)
{
    if (fd < 0) return PACKED_WHOLE;
    struct archive_entry *side = archive_entry_clone(e);
    if (!side) abort();

    struct buf name = { 0 };
    buf_addf(&name, "%s%s", buf_cstr(&p->path), suffix);
    archive_entry_copy_pathname(side, buf_cstr(&name));
    enum packing packing = pack_content_of(p, side, fd);
    buf_release(&name);
    archive_entry_free(side);
    return packing;
}

/* Packs the database's own files, and closes them. */
static enum packing pack_reading(struct packer *p, struct archive_entry *e, const struct sqlite_reading *reading)
{
    enum packing packing = pack_content_of(p, e, reading->files.database);
    if (packing == PACKED_WHOLE) packing = pack_side_file(p, e, "-journal", reading->files.journal);
    if (packing == PACKED_WHOLE) packing = pack_side_file(p, e, "-wal", reading->files.log);
    if (!sqlite_end_reading(reading) && packing == PACKED_WHOLE) return PACKED_TORN;
    return packing;
}

/* Returns true if the database may be left out. */
static bool fail_to_copy_database(struct packer *p, const char *why)
{
    const char *path = buf_cstr(&p->path);
    if (faccessat(AT_FDCWD, path, F_OK, AT_SYMLINK_NOFOLLOW) != 0 && has_vanished(p, errno)) return true;
    return omit_from_backup(p, why) ||
           copy_fail(p->result, "cannot copy the SQLite database %s: %s", log_value(str_c(path)).text, why);
}

/* `why` explains a torn entry. */
static bool finish_database(struct packer *p, struct archive_entry *e, enum packing packing, const char *why)
{
    if (packing == PACKED_WHOLE) hard_links_add(&p->links, e);
    if (packing != PACKED_TORN) return packing == PACKED_WHOLE;

    /* An archive cannot take an entry back, but a later one replaces it. SQLite ignores the side files of an empty
     * database. */
    return pack_content_of(p, e, -1) != PACKING_FAILED && fail_to_copy_database(p, why);
}

/* The database's own bytes count only if they do not change while they are read. */
static bool pack_database_without_room(struct packer *p, struct archive_entry *e)
{
    struct sqlite_reading reading;
    const char *error = sqlite_begin_reading(buf_cstr(&p->path), &reading);
    if (error) return fail_to_copy_database(p, error);
    return finish_database(p, e, pack_reading(p, e, &reading),
                           "it is being written, and " DUMP_NO_SPACE " for a second copy");
}

/* The archive gets a consistent copy in place of the database's own bytes. */
static bool pack_database(struct packer *p, struct archive_entry *e)
{
    int copy = -1;
    const char *error = sqlite_copy(buf_cstr(&p->path), &copy);
    if (error == SQLITE_NO_ROOM) return pack_database_without_room(p, e);
    if (error) return fail_to_copy_database(p, error);

    enum packing packing = pack_content_of(p, e, copy);
    close(copy);
    return finish_database(p, e, packing, "its second copy cannot be read");
}

/* ---------------- any entry ---------------- */

static bool pack_entry(struct packer *p, struct archive_entry *e)
{
    struct copy_result *r = p->result;
    bool may_change = p->options->is_live && p->writer && archive_entry_filetype(e) == AE_IFREG;
    if (may_change && sqlite_is_side_file(buf_cstr(&p->path))) return true;
    if (!entry_make_harmless(e, r)) return true;
    archive_entry_unset_atime(e);
    archive_entry_unset_ctime(e);
    archive_entry_unset_birthtime(e);

    /* Both sides of a move must compute the same files_sum, which leaves out the top directory. */
    if (entry_is_top(e) && !describe_top(e, p->options->layout, r->lacks)) return entry_fail_errno(r, "read", e);
    if (!entry_is_top(e) && p->options->verifies) r->files_sum += sum_of_header(e);
    if (!hard_links_resolve(&p->links, e)) return entry_fail_errno(r, "find the other names of", e);

    /* The first read opens the file, and so comes before anything refers to it. */
    struct block b = { 0 };
    int status = ARCHIVE_EOF;
    if (!archive_entry_hardlink(e)) {
        if (archive_entry_filetype(e) == AE_IFREG) status = archive_read_data_block(p->disk, &b.bytes, &b.n, &b.offset);
        if (status < ARCHIVE_OK) return fail_to_read(p);
        if (may_change && status == ARCHIVE_OK && !b.offset && sqlite_has_header(b.bytes, b.n))
            return pack_database(p, e);
        hard_links_add(&p->links, e);
    }

    struct archive *tar = p->writer ? writer_for(p->writer, e) : NULL;
    if (tar && !entry_header_ok(tar, archive_write_header(tar, e))) return entry_fail(r, "pack", e, tar);
    if (p->surveyed) p->surveyed->is_packed = true;

    int64_t written = 0;
    for (; status == ARCHIVE_OK; status = archive_read_data_block(p->disk, &b.bytes, &b.n, &b.offset)) {
        if (p->options->verifies) r->files_sum += sum_of_block(b);
        if (tar && (!write_hole(tar, written, b.offset) || archive_write_data(tar, b.bytes, b.n) < 0))
            return entry_fail(r, "pack", e, tar);
        written = b.offset + (int64_t)b.n;
    }
    if (status != ARCHIVE_EOF) return entry_fail(r, "read", e, p->disk);
    return !tar || archive_write_finish_entry(tar) == ARCHIVE_OK || entry_fail(r, "pack", e, tar);
}

/* ---------------- the tree ---------------- */

static bool pack_path(struct packer *p, struct surveyed *surveyed);

static bool fail_to_list(struct packer *p)
{
    const char *why = strerror(errno);
    p->surveyed = NULL;
    return has_vanished(p, errno) || omit_from_backup(p, why) ||
           copy_fail(p->result, "cannot list %s: %s", log_value(str_c(buf_cstr(&p->path))).text, why);
}

static bool pack_unless_packed(struct packer *p)
{
    struct surveyed *surveyed = survey_find(&p->survey, buf_cstr(&p->path));
    if (surveyed && surveyed->is_packed) return true;

    /* A file that was missing at its turn has left nothing in the archive, so anything may take its name. */
    if (surveyed && S_ISREG(surveyed->mode)) return pack_path(p, NULL);
    return pack_path(p, surveyed);
}

/* libarchive's own walk returns through "..", and so loses its way if a task renames a directory. PATH_MAX bounds the
 * recursion. */
static bool pack_directory(struct packer *p)
{
    DIR *directory = opendir(buf_cstr(&p->path));
    if (!directory) return fail_to_list(p);

    bool ok = true;
    for (size_t length = p->path.len; ok; p->path.len = length) {
        errno = 0;
        const struct dirent *child = readdir(directory);
        if (!child) {
            ok = !errno || fail_to_list(p);
            break;
        }
        if (strcmp(child->d_name, ".") == 0 || strcmp(child->d_name, "..") == 0) continue;
        buf_addf(&p->path, "/%s", child->d_name);
        ok = pack_unless_packed(p);
    }
    closedir(directory);
    return ok;
}

static bool pack_path(struct packer *p, struct surveyed *surveyed)
{
    /* The top directory has the checksum. */
    if (p->path.len > strlen(".") && copy_leaves_out(p->options, buf_cstr(&p->path))) return true;

    struct archive_entry *e = archive_entry_clear(p->entry);
    int status = archive_read_disk_open(p->disk, buf_cstr(&p->path));
    if (status == ARCHIVE_OK) status = archive_read_next_header2(p->disk, e);

    /* Leave out what has changed its type since the survey. An archive with both "a/b" and a file "a" is unusable. */
    if (status == ARCHIVE_OK && surveyed && archive_entry_filetype(e) != (surveyed->mode & S_IFMT)) {
        archive_read_close(p->disk);
        return true;
    }

    p->surveyed = surveyed;
    bool descends = status == ARCHIVE_OK && archive_entry_filetype(e) == AE_IFDIR && !entry_is_top(e);
    bool ok = status == ARCHIVE_OK ? pack_entry(p, e) : fail_to_read(p);
    archive_read_close(p->disk);
    return ok && (!descends || pack_directory(p));
}

/* ---------------- the parts of an archive ---------------- */

static void go_to(struct packer *p, const char *path)
{
    buf_set(&p->path, str_c(path));
}

static bool pack_files_by_age(struct packer *p)
{
    /* A move keeps the order of the tree. */
    if (p->options->verifies) return true;

    for (size_t i = 0; i < p->survey.n; i++) {
        struct surveyed *file = &p->survey.entries[i];
        if (!S_ISREG(file->mode)) continue;
        go_to(p, survey_path(&p->survey, file));
        if (!pack_path(p, file)) return false;
    }
    return true;
}

/* Packs directories, links, and files that are new or renamed. Directories must follow the sorted files, because GNU
 * tar sets a directory's time and mode as soon as the archive leaves it. */
static bool pack_rest(struct packer *p)
{
    survey_sort_by_path(&p->survey);
    go_to(p, ".");
    return pack_directory(p);
}

/* The archive may have files of a directory that a task has removed since. Without its own entry, an import would give
 * that directory to root. */
static bool pack_vanished_directories(struct packer *p)
{
    for (size_t i = 0; i < p->survey.n; i++) {
        struct surveyed *directory = &p->survey.entries[i];
        if (!S_ISDIR(directory->mode) || directory->is_packed) continue;

        struct archive_entry *e = archive_entry_clear(p->entry);
        archive_entry_copy_pathname(e, survey_path(&p->survey, directory));
        archive_entry_set_mode(e, directory->mode);
        archive_entry_set_uid(e, directory->uid);
        archive_entry_set_gid(e, directory->gid);
        archive_entry_set_mtime(e, (time_t)(directory->modified_ns / 1000000000), 0);
        p->surveyed = directory;
        if (!pack_entry(p, e)) return false;
    }
    return true;
}

bool files_pack(int fd, const struct copy_options *o, struct copy_result *r)
{
    struct packer p = { .disk = open_disk(),
                        .writer = fd < 0 ? NULL : writer_new(fd),
                        .entry = archive_entry_new(),
                        .links.scratch_fd = o->scratch_fd,
                        .options = o,
                        .result = r };
    if (!p.entry) abort();
    if (p.writer) {
        survey_take(&p.survey, o);
        if (!o->cover) r->expected_bytes = p.survey.archive_bytes;
    }

    /* The top directory comes last, because its header takes the checksum. */
    bool ok = pack_files_by_age(&p) && pack_rest(&p) && pack_vanished_directories(&p) && pack_path(&p, NULL);
    if (ok && p.writer && !writer_finish(p.writer)) ok = entry_fail_errno(r, "pack", NULL);

    buf_release(&p.path);
    archive_entry_free(p.entry);
    hard_links_release(&p.links);
    survey_release(&p.survey);
    writer_free(p.writer);
    archive_read_free(p.disk);
    return ok;
}
