/* The body of a notification: JSON with the message in "text", which Slack and Mattermost show, and the facts in
 * further fields. In "text", names and reasons cannot mention anyone, hide the target of a link, or begin a line. */
#ifndef AURORA_ADMIN_API_EVENTS_NOTIFY_MESSAGE_H
#define AURORA_ADMIN_API_EVENTS_NOTIFY_MESSAGE_H

#include "admin/api/events/notify_ledger.h"

struct notify_sender {
    struct str cluster;
    struct str origin; /* of links: "https://host:port" */
};

/* About the entries that are BEGAN or ENDED. There must be one. */
void notify_write_news(const struct notify_sender *from, const struct notify_ledger *l, struct buf *out);
void notify_write_test(const struct notify_sender *from, struct str user, struct buf *out);

#endif
