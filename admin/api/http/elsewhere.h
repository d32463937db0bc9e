/* A web page whose scheduler is gone asks the others who leads, and goes on there. Browsers allow that only if both
 * sides name each other: the page's Content-Security-Policy the schedulers, and their answers the page's origin. */
#ifndef AURORA_ADMIN_API_HTTP_ELSEWHERE_H
#define AURORA_ADMIN_API_HTTP_ELSEWHERE_H

#include "admin/server/cluster/lead.h"
#include "net/http.h"

/* lead may be NULL: there are no others. */

/* Appends " http://host:port" for each of the other schedulers, and " https://host:port" if it has -https_port. */
void elsewhere_write(const struct lead *lead, bool only_https, struct buf *out);
/* The same as a JSON array. Clients send their password to these. */
void elsewhere_write_json(const struct lead *lead, bool only_https, struct buf *out);
/* Names them, and this scheduler's release, in the response if the request is from `aurora`, which goes on there
 * too. */
void elsewhere_tell_client(const struct lead *lead, bool only_https, struct http_request *r);
/* Whether the origin is that of another scheduler, which may be gone. */
bool elsewhere_is(const struct lead *lead, struct str origin);

#endif
