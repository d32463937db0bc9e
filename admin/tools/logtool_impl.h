/* Shared by the files of the log tool (admin/tools/logtool.h). */
#ifndef AURORA_ADMIN_TOOLS_LOGTOOL_IMPL_H
#define AURORA_ADMIN_TOOLS_LOGTOOL_IMPL_H

#include "admin/tools/logtool.h"
#include "log/entry/entry.h"
#include "log/paxos/replica.h"
#include "log/disk/membership_file.h"

struct logtool {
    FILE *out, *err;
    /* The command line. */
    const char *path, *backup;
    uint64_t from, to;
    unsigned quorum; /* 0: not given */
    bool thrift_json, help;
    /* The folder, once it is open for reading. */
    struct storage *storage;
    bool has_metadata;
    struct storage_metadata metadata;
    struct membership membership; /* of the file; log 0: there is none */
    enum membership_fit membership_fit;
    int membership_err;
    struct replica replica; /* as it will be after a start; damaged records count as not learned */
    uint64_t n_records, n_damaged;
    struct buf line; /* for logtool_print() */
    enum logtool_status status;
};

/* Prints t->line, a complete object, with a line feed, and empties it. */
void logtool_print(struct logtool *t);
/* Prints an error message. */
void logtool_complain(struct logtool *t, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* Opens t->path for reading and takes its metadata. The codes of storage_open_read_only(). */
int logtool_open(struct logtool *t, struct buf *why);
/* Why the file membership of the open directory is unusable, or NULL. */
const char *logtool_membership_problem(const struct logtool *t);
/* Reads all records once, for t->replica and the counts. Calls fn, which may be NULL, for each, as storage_scan() does.
 * ERR_IO. */
int logtool_survey(struct logtool *t, void (*fn)(uint64_t position, const struct action *a, void *arg), void *arg);
/* `"status":"VOTING",...`: metadata and range, without braces. */
void logtool_add_metadata(struct logtool *t);

enum logtool_status logtool_verify(struct logtool *t);
/* As logtool_verify(). If all is well and every position is learned, *ret_state gets the replayed state, to be
 * freed. */
enum logtool_status logtool_verify_state(struct logtool *t, struct store **ret_state);
enum logtool_status logtool_verify_backup(struct logtool *t);
enum logtool_status logtool_compact(struct logtool *t);
/* `initialize`, and with t->backup `import`. */
enum logtool_status logtool_make(struct logtool *t);

/* ---- records as JSON ---- */

/* Position, promises, type and size of a record as members, without braces. */
void logtool_add_action(struct buf *out, const struct action *a);
/* The fields of a membership, without braces. */
void logtool_add_membership(struct buf *out, const struct membership *m);
/* The content of an append as an object. r has read the records before it. */
void logtool_add_content(struct buf *out, struct entry_reader *r, const struct action *a);

#endif
