/* The first name of each file that has several.
 *
 * libarchive's resolver keeps over 2 KB for each. This hash table keeps its records in a scratch file, and so needs
 * about 10 MB for any number. If that file cannot be written, as on a full disk, the records stay in memory. */
#ifndef AURORA_MESOS_AGENT_TRANSFER_HARD_LINKS_H
#define AURORA_MESOS_AGENT_TRANSFER_HARD_LINKS_H

#include "core/base/buf.h"

#include <archive_entry.h>

/* An empty table is zeroed, except for its descriptor. */
struct hard_links {
    int scratch_fd;   /* or -1; not owned */
    int64_t *buckets; /* where the newest record of each ends; 0: it has none */
    int64_t stored;   /* bytes of records in the file */
    struct buf newer; /* the records after those */
    bool is_disk_full;
};

/* If the entry's file has been added, turns the entry into a link to that name. False after an error in errno. */
bool hard_links_resolve(struct hard_links *h, struct archive_entry *e);
/* Does nothing for a file with one name. */
void hard_links_add(struct hard_links *h, struct archive_entry *e);
void hard_links_release(struct hard_links *h);

#endif
