/* The HTTP endpoints of mesos-local: its state and files, and the controls for tests. mesos/local/README.md describes
 * them. */
#ifndef AURORA_MESOS_LOCAL_CONTROL_H
#define AURORA_MESOS_LOCAL_CONTROL_H

#include "net/http.h"

/* Answers a request that is not a libprocess message. arg is the struct wire. */
void control_handle(struct http_request *r, void *arg);
/* The connection of a request has ended before its response. */
void control_abandoned(const struct http_request *r, void *arg);

#endif
