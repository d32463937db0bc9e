/* The logs that have held the group's record since ZooKeeper last lost its data, oldest first (pure).
 *
 * It is the data of the znode <group path>-succession, which is written only while there is a record. An operator who
 * deletes the record leaves that znode; a ZooKeeper that loses its data loses both. */
#ifndef AURORA_LOG_PAXOS_SUCCESSION_H
#define AURORA_LOG_PAXOS_SUCCESSION_H

#include "core/base/buf.h"

enum { SUCCESSION_MAX = 16 };

/* Zero-initialized: ZooKeeper knows nothing. */
struct succession {
    bool had_record; /* also if no log is listed: releases up to 0.5.0 do not enter theirs */
    unsigned n;
    uint64_t logs[SUCCESSION_MAX]; /* distinct identities */
};

/* Makes this log the last one. A full list forgets its first. Returns whether *s has changed. */
bool succession_enter(struct succession *s, uint64_t log);
/* Whether this log has held the record, and another one after it. */
bool succession_has_passed(const struct succession *s, uint64_t log);

/* "logs:", and a space and 16 hexadecimal digits for each. */
void succession_encode(const struct succession *s, struct buf *out);
/* Malformed data says as little as none. */
struct succession succession_decode(struct str data);

#endif
