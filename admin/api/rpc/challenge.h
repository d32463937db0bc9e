/* How a client is asked to log in. A browser responds to the challenge of HTTP Basic with its own password box, so the
 * web interface, which has a form, gets another one. */
#ifndef AURORA_ADMIN_API_RPC_CHALLENGE_H
#define AURORA_ADMIN_API_RPC_CHALLENGE_H

#include "admin/api/auth/auth.h"

/* The header WWW-Authenticate for a response with status 401. r may be NULL. */
struct http_header challenge_header(const struct auth *a, const struct http_request *r);
/* Whether a browser is opening a page, and its user can log in through the form. */
bool challenge_can_be_form(const struct auth *a, const struct http_request *r);

#endif
