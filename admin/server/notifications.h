/* Connects the notifier (admin/api/events/notifier.h) to the running scheduler, and serves testNotifications. */
#ifndef AURORA_ADMIN_SERVER_NOTIFICATIONS_H
#define AURORA_ADMIN_SERVER_NOTIFICATIONS_H

#include "admin/server/app.h"

/* Sets a->notifier if there is a -notify_config. The ports must be open. */
void notifications_open(struct app *a);
/* Responds to the call, immediately or later. */
void notifications_test(struct app *a, struct rpc_call *call);

#endif
