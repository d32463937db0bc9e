/* The three encodings of a membership: as an entry of the log, in a directory, and in a report to a peer. Encoders
 * append to `out`. Decoders return ERR_MALFORMED for anything that is not a valid membership. */
#ifndef AURORA_LOG_MEMBERSHIP_WIRE_H
#define AURORA_LOG_MEMBERSHIP_WIRE_H

#include "core/base/buf.h"
#include "log/paxos/membership.h"

/* Java Aurora and older releases drop messages with an unknown name. */
#define REPORT_MESSAGE "aurora.internal.log.ReplicaReport"

/* A Transaction of Aurora without operations. The membership is in a field that older readers skip. */
void membership_entry_encode(const struct membership *m, struct buf *out);
/* ERR_NOT_FOUND: it is another entry. */
int membership_entry_decode(const void *data, size_t n, struct membership *ret);

void membership_stored_encode(const struct membership *m, struct replica_role role, struct buf *out);
int membership_stored_decode(const void *data, size_t n, struct membership *ret, struct replica_role *ret_role);

/* The log and the epoch in the report's stamp are those of the membership. */
void report_encode(const struct replica_report *r, const struct membership *m, struct buf *out);
int report_decode(const void *data, size_t n, struct replica_report *ret, struct membership *ret_membership);

#endif
