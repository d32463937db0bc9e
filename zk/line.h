/* The line of candidates, as read from the names of an election's znodes (pure).
 *
 * A scheduler that sends heartbeats marks its candidate: the UUID in the name has a fixed beginning, followed by the id
 * of the process. One listing thus shows whose each candidate is, and whether all of them send heartbeats. Curator
 * attaches no meaning to the UUIDs of others. */
#ifndef AURORA_ZK_LINE_H
#define AURORA_ZK_LINE_H

#include "core/base/str.h"
#include "core/base/uuid.h"

/* A pin is a znode `pin_<uuid>-<number>`. It sorts after all candidates. */
#define ZK_PIN_PREFIX "pin_"
enum { ZK_LINE_MAX = 64 };

struct zk_line {
    bool listed;  /* in this session */
    bool foreign; /* a candidate is not marked; kept when the session is lost */
    bool pinned, pinned_by_other;
    uint64_t ahead[ZK_LINE_MAX]; /* the processes of the marked candidates before ours */
    unsigned n_ahead;
};

/* A process id, not 0, with which a marked UUID has the version and variant of a random one. */
uint64_t zk_process_id(uint64_t random);
void zk_mark_uuid(char out[UUID_SIZE], uint64_t process);
/* The process of a marked UUID, or of the candidate or pin with this name. 0: it is not marked. */
uint64_t zk_marked_process(const char *name);
/* The part of a name by which Curator orders candidates: what follows the last "lock-", or the whole name. Points into
 * name. */
const char *zk_lock_key(const char *name);
/* Whether `name` is a marked candidate before `own`, which may be NULL. */
bool zk_is_ahead(const char *name, const char *own);
/* candidate, pin: the names of ours, or NULL. */
struct zk_line zk_line_read(const struct str *names, uint32_t n, const char *candidate, const char *pin);

#endif
