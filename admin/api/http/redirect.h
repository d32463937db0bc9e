/* Sends clients elsewhere: from a standby to the leader, and with -require_https from HTTP to HTTPS. */
#ifndef AURORA_ADMIN_API_HTTP_REDIRECT_H
#define AURORA_ADMIN_API_HTTP_REDIRECT_H

#include "admin/server/cluster/lead.h"
#include "net/http.h"

/* Whether the client uses HTTPS, with this scheduler or with a proxy that sets X-Forwarded-Proto. */
bool redirect_needs_https(const struct http_request *r);
/* True: the request is answered, by sending the client to the leader (307) or with a page that there is none (503). */
bool redirect_request(const struct lead *lead, uv_loop_t *loop, struct http_request *r, bool require_https);

/* Whether the request has crossed the network unencrypted. */
bool redirect_is_exposed(const struct http_request *r);
/* Responds to such a request with its HTTPS URL in Location: 307, or 403 if it has a login or a body. */
void redirect_to_https(struct http_request *r, const char *host, unsigned https_port);

#endif
