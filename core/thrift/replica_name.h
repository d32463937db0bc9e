/* How operators name a replica of the log: by its id, by the HOST:PORT of its scheduler, or by the host alone. */
#ifndef AURORA_CORE_THRIFT_REPLICA_NAME_H
#define AURORA_CORE_THRIFT_REPLICA_NAME_H

#include "core/base/buf.h"

#include "api.gen.h"

/* In a removal, this name stands for all vacant places. */
#define REPLICA_NAME_VACANT "vacant"

/* A voter that has lost its disk has the same name as its successor, so a name is looked up in one kind first. */
enum replica_kind { REPLICA_KIND_VOTER, REPLICA_KIND_NEWCOMER };

/* Finds the id of the replica. An id stands for itself even if the group has no such replica, so that a removal can be
 * retried. ERR_NOT_FOUND, or ERR_INVALID if the name is ambiguous; `why` then lists the candidates. */
int replica_resolve(const struct api_replica_group *g, struct str name, enum replica_kind preferred, uint32_t *ret_id,
                    struct buf *why);
/* NULL: the group has no replica with this id. */
const struct api_replica *replica_with_id(const struct api_replica_group *g, uint32_t id);
/* An id as operators see it. */
struct str replica_id_text(uint32_t id, struct arena *a);
/* Its name, or its id if it has none. */
struct str replica_label(const struct api_replica *r);

#endif
