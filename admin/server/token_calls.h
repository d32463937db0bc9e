/* The part of the calls about logins and tokens that needs the users. The core does the rest (core/tokens). */
#ifndef AURORA_ADMIN_SERVER_TOKEN_CALLS_H
#define AURORA_ADMIN_SERVER_TOKEN_CALLS_H

#include "admin/server/app.h"

/* Responds to getLogin, and rejects a createToken that is invalid. False: the call goes on. */
bool token_calls_respond(const struct app *a, struct rpc_call *call);
/* Adds the warnings about a new or a revoked token to its command. Other commands stay as they are. */
void token_calls_prepare(const struct app *a, struct sched_event *ev, struct arena *scratch);

#endif
