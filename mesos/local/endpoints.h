/* The HTTP endpoints of mesos-local: its state, what tasks use, and their files. See mesos/local/README.md. */
#ifndef AURORA_MESOS_LOCAL_ENDPOINTS_H
#define AURORA_MESOS_LOCAL_ENDPOINTS_H

#include "mesos/local/wire.h"
#include "net/http.h"

#include <cjson/cJSON.h>

/* Responds to a request that is not a libprocess message. */
void endpoints_serve(struct http_request *r, struct wire *w);
/* The connection of a request has ended before its response. */
void endpoints_abandoned(const struct http_request *r, struct wire *w);

/* ---------------- for those who add endpoints ---------------- */

/* A request, and its answer in `out`. */
struct control {
    struct memory_census census; /* for /monitor/statistics and /monitor/machine */
    struct machine_use *machine; /* for /monitor/machine */
    struct wire *w;
    struct http_request *r;
    const cJSON *body; /* of a POST; NULL: there is none */
    struct buf out;
    const char *type;
};

struct endpoint {
    const char *method, *path; /* NULL after the last one of a list */
    /* Returns the HTTP status. For 4xx, `out` contains the reason as text. A control may leave it empty, for {}. */
    int (*fn)(struct control *c);
};

/* Sets the reason, and returns the status. */
int endpoint_reject(struct control *c, int status, const char *fmt, ...) __attribute__((format(printf, 3, 4)));

#endif
