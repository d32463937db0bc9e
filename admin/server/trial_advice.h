/* On a trial, planJob, applyJob and scaleJob also say what mesos-local will refuse at launch. The rules and the facts
 * are that program's (mesos/local/advice.h), so it is asked, and the response waits a few seconds at most. */
#ifndef AURORA_ADMIN_SERVER_TRIAL_ADVICE_H
#define AURORA_ADMIN_SERVER_TRIAL_ADVICE_H

#include "admin/api/rpc/calls.h"

#include <uv.h>

struct app;
struct trial_advice;
struct tls;

/* `tls` is that for Mesos, or NULL. */
struct trial_advice *trial_advice_new(uv_loop_t *loop, struct tls *tls);
/* Sends the responses that wait, so it must precede the end of the HTTP servers. */
void trial_advice_close(struct trial_advice *t);
/* As agents_set_master(). */
void trial_advice_set_master(struct trial_advice *t, const char *pid);

/* As rpc_call_respond(), which follows immediately unless app.trial_advice has something to ask. The arena lives as
 * long as the result. */
void trial_advice_respond(const struct app *app, struct rpc_call *call, const struct rpc_result *result,
                          struct arena *arena);

#endif
