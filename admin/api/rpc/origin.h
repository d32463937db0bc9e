/* Whether a request was sent by a web page of another origin. A browser sends such a request with the user's network
 * access, and a POST of text/plain even without asking first; so any page could kill jobs. Programs that are no
 * browsers send neither Sec-Fetch-Site nor Origin and are trusted. */
#ifndef AURORA_ADMIN_API_RPC_ORIGIN_H
#define AURORA_ADMIN_API_RPC_ORIGIN_H

#include "net/http.h"

/* Whether the request may change anything. `allowed` is what -enable_cors_for says: "*", one origin, or unset. */
bool origin_may_write(const struct http_request *r, struct str allowed);

#endif
