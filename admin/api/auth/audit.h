/* Who has changed something, or tried to: a line for each such request in the log and, with -audit_log, in a file.
 *
 *   audit user=bob address=10.1.2.3 method=killTasks job=www/prod/hello outcome=OK
 *
 * The file is written in libuv's pool. Lines that a slow or full disk does not take are kept, up to LIMIT_AUDIT_BYTES,
 * and written with the next ones. Further ones are dropped and counted. */
#ifndef AURORA_ADMIN_API_AUTH_AUDIT_H
#define AURORA_ADMIN_API_AUTH_AUDIT_H

#include "core/base/buf.h"
#include "core/base/stats.h"
#include "net/addr.h"

struct audit;

struct audit_entry {
    struct str user; /* unset: nobody has logged in */
    struct ip client;
    struct str method; /* of the RPC, or a path */
    struct str job;    /* role/environment/name, or unset */
    struct str outcome;
    struct str detail;  /* the text of the answer, or unset */
    struct str target;  /* from audit_target(), or unset */
    struct str command; /* of `task exec`, or unset; the only text that is never cut */
    bool dry_run;       /* the client only asked what would happen */
};

/* path: of the file, created if missing, or NULL. Blocks while it is opened (start-up only). */
int audit_new(uv_loop_t *loop, const char *path, struct stats *stats, struct audit **ret, struct buf *err_text);
/* After the loop has ended. Writes what has not been written, which blocks. NULL is allowed. */
void audit_free(struct audit *a);
/* For a file that has been renamed: the following lines go to a new one of the old name. */
void audit_reopen(struct audit *a);

/* With a = NULL, the line only goes to the log. */
void audit_write(struct audit *a, const struct audit_entry *e);
/* Writes the lines that wait, which blocks: before the process ends at once. */
void audit_flush(struct audit *a);

#endif
