/* POST /advice, with --private: why the tasks of a job would not start here, before the scheduler launches one.
 *
 * The request is a JobConfiguration in Thrift's binary form, and the response has a line of text for each reason. The
 * rules are those that the launch applies (mesos/local/agent); this file only puts a job's fields to them. The
 * query "multiline-secret" says that a process with an image would get a secret variable of several lines. */
#ifndef AURORA_MESOS_LOCAL_ADVICE_H
#define AURORA_MESOS_LOCAL_ADVICE_H

#include "mesos/local/agent/runner.h"
#include "net/http.h"

struct advisor;

/* Both are borrowed until advisor_close(). */
struct advisor *advisor_new(struct runner *runner, const struct master *master);
/* Requests that wait get no response. cb may be called before this returns. */
void advisor_close(struct advisor *a, void (*cb)(void *arg), void *arg);

/* The response may follow later, after a search for the container engine. */
void advisor_serve(struct advisor *a, struct http_request *r);
/* Accepts any request. */
void advisor_abandoned(struct advisor *a, const struct http_request *r);

#endif
