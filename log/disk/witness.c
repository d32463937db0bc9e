#include "log/disk/witness.h"

#include "log/disk/storage_internal.h"

#include <assert.h>
#include <fcntl.h>
#include <libdeflate.h>
#include <stdio.h>
#include <unistd.h>

struct witness {
    struct journal_tail tail;
    uint64_t crc;
};
static_assert(sizeof(struct witness) == 24, "a disk format without holes");

/* Follows struct witness. */
struct membership_witness {
    uint64_t sequence, crc;
};

static uint32_t tail_crc(struct journal_tail tail)
{
    return libdeflate_crc32(0, &tail, sizeof(tail));
}

struct journal_tail witness_read(const struct storage *s)
{
    char name[PATH_BYTES + 32];
    struct witness w;
    int fd = open(storage_file(s, "witness", name), O_RDONLY | O_CLOEXEC);
    bool valid = fd >= 0 && pread(fd, &w, sizeof(w), 0) == sizeof(w) && w.crc == tail_crc(w.tail);
    if (fd >= 0) close(fd);
    return valid ? w.tail : (struct journal_tail){ 0 };
}

void witness_create(struct storage *s)
{
    char name[PATH_BYTES + 32];
    (void)unlink(storage_file(s, "witness", name)); /* a tool that ran as root may own it */
    s->witness = open(name, O_WRONLY | O_CREAT | O_CLOEXEC, MODE_FILE);
    (void)storage_sync_directory(s->path);
}

static bool write_tail(const struct storage *s, struct journal_tail tail)
{
    struct witness w = { tail, tail_crc(tail) };
    return s->witness >= 0 && pwrite(s->witness, &w, sizeof(w), 0) == sizeof(w);
}

/* A sync per record would double the cost of a commit. One per generation is enough to notice the loss of a whole
 * generation after a power loss; the kernel keeps the rest when only the process dies. */
void witness_update(const struct storage *s)
{
    struct journal_tail last = journal_last(s->journal);
    if (write_tail(s, last) && !last.previous_chain) (void)fdatasync(s->witness);
}

void witness_clear(const struct storage *s)
{
    (void)write_tail(s, (struct journal_tail){ 0 });
}

void witness_remove(const struct storage *s)
{
    char name[PATH_BYTES + 32];
    if (unlink(storage_file(s, "witness", name)) == 0) (void)storage_sync_directory(s->path);
}

uint64_t witness_read_membership(const char *directory)
{
    char name[PATH_BYTES + 32];
    struct membership_witness w;
    (void)snprintf(name, sizeof(name), "%s/witness", directory);
    int fd = open(name, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return 0;

    bool complete = pread(fd, &w, sizeof(w), sizeof(struct witness)) == sizeof(w);
    close(fd);
    if (!complete || w.crc != libdeflate_crc32(0, &w.sequence, sizeof(w.sequence))) return 0;
    return w.sequence;
}

void witness_update_membership(const struct storage *s, uint64_t sequence)
{
    struct membership_witness w = { sequence, libdeflate_crc32(0, &sequence, sizeof(sequence)) };
    if (s->witness < 0) return;
    if (pwrite(s->witness, &w, sizeof(w), sizeof(struct witness)) == sizeof(w)) (void)fdatasync(s->witness);
}
