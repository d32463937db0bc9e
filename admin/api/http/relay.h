/* The leader's own side of an off-site transfer. These calls stand for a client's requests, and never wait: after
 * RELAY_RETRY, call again at site_config.on_relay. Not from within a step. */
#ifndef AURORA_ADMIN_API_HTTP_RELAY_H
#define AURORA_ADMIN_API_HTTP_RELAY_H

#include "core/platform/backup/transfer/transfer.h"
#include "net/relay_end.h"

struct site;

/* The transfer must be in progress. `piece` is empty before a get, and after a put that has succeeded. */
enum relay_status relay_get(struct site *s, struct str id, struct buf *piece);
enum relay_status relay_put(struct site *s, struct str id, struct buf *piece);
/* Adds the progress to the report, and steps it. */
void relay_report(struct site *s, struct transfer_report report);

#endif
