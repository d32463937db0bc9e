/* The address that a request comes from. Behind a proxy of -trusted_proxies it is the one that the proxy names in the
 * header X-Forwarded-For. Anybody else could write anything there, so the header is then ignored. */
#ifndef AURORA_ADMIN_API_AUTH_PROXIES_H
#define AURORA_ADMIN_API_AUTH_PROXIES_H

#include "net/addr.h"
#include "net/http.h"

/* Addresses that begin with the same bits. */
struct network {
    struct ip prefix;
    unsigned bits;
};

struct proxies {
    struct network *networks;
    uint32_t n;
};

/* Parses addresses and networks, such as 10.0.0.0/8. ERR_INVALID: *bad is the one that is neither. */
int proxies_init(struct proxies *p, const struct str *texts, uint32_t n, struct str *bad);
void proxies_release(struct proxies *p);
bool proxies_trust(const struct proxies *p, struct ip ip);
struct ip proxies_client(const struct proxies *p, const struct http_request *r);

#endif
