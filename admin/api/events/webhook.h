/* Posts the changes of tasks to a URL, as Aurora's webhook does. It reads them from the events, at its own speed: a
 * few posts are under way at a time, and each is repeated a few times if the receiver does not answer or has an error.
 * Events that are no longer kept when their turn comes are counted and left out.
 *
 * Only the leader sends. A new leader begins with what happens from then on. */
#ifndef AURORA_ADMIN_API_EVENTS_WEBHOOK_H
#define AURORA_ADMIN_API_EVENTS_WEBHOOK_H

#include "admin/server/config/webhook_file.h"
#include "admin/api/events/events.h"
#include "core/store/store.h"

#include <uv.h>

struct webhook;

struct webhook_config {
    uv_loop_t *loop;
    struct stats *stats;
    struct events *events;
    const struct webhook_settings *settings;
    struct tls *tls;   /* whom to trust for an https:// URL */
    uint64_t retry_ms; /* before the first repetition; each later one waits twice as long. 0: 1 s */
    int64_t (*now_ms)(void *arg);
};

struct webhook *webhook_new(const struct webhook_config *c);
/* This process leads. The store is that of the scheduler. */
void webhook_start(struct webhook *w, const struct store *store);
void webhook_close(struct webhook *w);

#endif
