/* Keeps app.certificates current, and tells the core which certificate agents meet when they download the files of
 * tasks.
 *
 * The certificates of other servers are read in rounds of new connections, because an old connection does not show a
 * renewal. Only the leader reads those of the leading master and the agents. */
#ifndef AURORA_ADMIN_SERVER_CERTIFICATE_WATCH_H
#define AURORA_ADMIN_SERVER_CERTIFICATE_WATCH_H

struct app;
struct certificate_watch;

/* Call it when the ports are open. Returns NULL, which the other functions accept, if nothing uses TLS. */
struct certificate_watch *certificate_watch_new(struct app *a);
/* Looks at all certificates again, as after a reload. */
void certificate_watch_refresh(struct certificate_watch *w);
void certificate_watch_close(struct certificate_watch *w);

#endif
