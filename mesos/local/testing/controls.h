/* The endpoints below /control/, with which tests inject faults. A trial and a server turn them off. */
#ifndef AURORA_MESOS_LOCAL_CONTROLS_H
#define AURORA_MESOS_LOCAL_CONTROLS_H

#include "mesos/local/endpoints.h"

extern const struct endpoint controls[];

/* Returns whether a test has set the response to this request, which is then in `out`. */
bool controls_add_given_response(struct control *c);

#endif
