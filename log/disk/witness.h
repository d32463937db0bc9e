/* The file `witness`, which names the journal's last durable record. The journal alone cannot show that its end is
 * missing: one that was zeroed or replaced looks like one that was never written.
 *
 * The file is written after the journal's sync, so it may be behind the journal but never ahead. A witness that is
 * stale, torn or missing therefore rejects no intact journal, and failures to write it are ignored.
 *
 * A second part names the last write of the file `membership` in the same way. Each process begins a new witness, so
 * that part is absent if an earlier release or an offline command wrote last. */
#ifndef AURORA_LOG_DISK_WITNESS_H
#define AURORA_LOG_DISK_WITNESS_H

#include "log/disk/journal.h"

struct storage;

/* All zero if there is no valid witness. */
struct journal_tail witness_read(const struct storage *s);
/* Starts an empty witness. LMDB must hold all of the journal. */
void witness_create(struct storage *s);
/* Records the append that has just become durable. */
void witness_update(const struct storage *s);
/* LMDB must hold all of the journal. The file stays, so that a copy of the directory over another replaces it too. */
void witness_clear(const struct storage *s);
void witness_remove(const struct storage *s);

/* The sequence number that the file `membership` has reached; 0: unknown. */
uint64_t witness_read_membership(const char *directory);
/* Records the write of that file that has just become durable. */
void witness_update_membership(const struct storage *s, uint64_t sequence);

#endif
