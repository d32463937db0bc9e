/* Finds out whether an agent or a master responds to a client that has neither a login nor a certificate. */
#ifndef AURORA_ADMIN_API_AGENTS_ACCESS_PROBE_H
#define AURORA_ADMIN_API_AGENTS_ACCESS_PROBE_H

#include "net/http_client.h"

enum access { ACCESS_UNKNOWN, ACCESS_OPEN, ACCESS_CLOSED };

struct access_probe {
    struct http_call call; /* first; the caller sets ip, port and data */
    struct http_client *client;
    struct tls *tls;        /* without a certificate; NULL if Mesos has no TLS */
    const bool *is_closing; /* once true, it neither sends a request nor calls done() */
    void (*done)(struct access_probe *p, enum access access);
    unsigned attempt; /* starts at 0 */
};

/* For a server that has just responded to the scheduler. done() may be called before this returns. */
void access_probe_run(struct access_probe *p);
/* As in the check's report. */
const char *access_name(enum access access);

#endif
