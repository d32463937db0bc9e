/* The last conclusive response to each question. Nothing expires. At the limits, negative responses go first, and
 * then those that no client has asked for in the longest time. */
#ifndef AURORA_MESOS_AGENT_NAMES_LAST_ANSWERS_H
#define AURORA_MESOS_AGENT_NAMES_LAST_ANSWERS_H

#include "core/base/map.h"
#include "mesos/agent/names/dns_message.h"

enum { LAST_ANSWERS = 4096, LAST_ANSWERS_BYTES = 16 << 20 };

struct dns_query {
    struct str message;
    enum dns_transport transport;
    bool is_refresh; /* no client has sent it */
};

/* A zeroed one is empty. */
struct last_answers {
    struct map by_question; /* the one that was asked for longest ago first */
    size_t bytes;
};

void last_answers_release(struct last_answers *all);
void last_answers_put(struct last_answers *all, const struct dns_query *query, struct str response, uint64_t now_ms);
/* Appends a response to the query. False: none is known. */
bool last_answers_write(const struct last_answers *all, const struct dns_query *query, struct buf *out);
/* Finds the query whose name has had records and was checked longest ago, at least `age_ms`, and counts it as checked.
 * *ret is valid until the next last_answers_put(). */
bool last_answers_take_oldest(struct last_answers *all, uint64_t now_ms, uint64_t age_ms, struct dns_query *ret);

#endif
