/* The beginning of a URL. */
#ifndef AURORA_CORE_BASE_ORIGIN_H
#define AURORA_CORE_BASE_ORIGIN_H

#include "core/base/buf.h"

/* In responses to our clients: the origins of the other schedulers, separated by spaces. */
#define SCHEDULERS_HEADER "Aurora-Schedulers"
/* In the same responses: the release of this scheduler. */
#define RELEASE_HEADER "Aurora-Release"

/* Appends "scheme://host:port", with brackets around an IPv6 address (RFC 3986, 3.2.2). */
static inline void origin_write(struct buf *out, const char *scheme, const char *host, unsigned port)
{
    bool bare_ipv6 = host[0] != '[' && strchr(host, ':');
    buf_addf(out, bare_ipv6 ? "%s://[%s]:%u" : "%s://%s:%u", scheme, host, port);
}

#endif
