/* Finds out who sent a request before it is served. A password that is expensive to compare is hashed in the pool, one
 * at a time, so that wrong ones hold up neither the loop nor the work of others. Requests of one connection leave the
 * gate in the order in which they came. */
#ifndef AURORA_ADMIN_API_HTTP_GATE_H
#define AURORA_ADMIN_API_HTTP_GATE_H

#include "admin/api/auth/auth.h"
#include "net/http.h"

struct gate;

/* serve(r, user, arg) gets each request that is let in, at once or later. user is unset if nobody has logged in. */
struct gate *gate_new(uv_loop_t *loop, struct auth *auth,
                      void (*serve)(struct http_request *r, struct str user, void *arg), void *arg);
/* After the loop has ended. NULL is allowed. */
void gate_free(struct gate *g);

/* Serves the request or refuses it: 401 for wrong credentials, 429 and 503 if too many wait. While it waits,
 * on_abandoned must go to exchange_abandoned(). */
void gate_enter(struct gate *g, struct http_request *r);
/* 401 with a text, and with the header that makes browsers ask for a password. */
void gate_ask_login(struct gate *g, struct http_request *r, const char *text);

#endif
