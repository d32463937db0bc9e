/* Keeps app.certificates current. */
#ifndef AURORA_ADMIN_SERVER_CERTIFICATE_WATCH_H
#define AURORA_ADMIN_SERVER_CERTIFICATE_WATCH_H

struct app;

/* Call it when the ports are open, after a reload, and regularly. */
void certificate_watch_update(struct app *a);

#endif
