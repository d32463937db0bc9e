/* Percent-encoding, query strings and logins. */
#ifndef AURORA_NET_URL_H
#define AURORA_NET_URL_H

#include "core/base/arena.h"
#include "core/base/buf.h"

/* The value of a hexadecimal digit in either case, or -1. */
int hex_digit(char c);
/* Appends the percent-decoded text to out. plus: '+' stands for a blank, as in query strings. ERR_MALFORMED for an
 * invalid escape, and nothing is appended. */
int url_decode(struct str in, struct buf *out, bool plus);
/* Appends the text as the value of a query parameter. Slashes stay as they are. */
void url_encode(struct str in, struct buf *out);
/* Appends the decoded value of the first query parameter with that name to out. ERR_NOT_FOUND, ERR_MALFORMED. */
int query_param(struct str query, const char *name, struct buf *out);
/* That value in the arena; unset after an error. */
struct str query_value(struct str query, const char *name, struct arena *a);

/* The value of an Authorization header for HTTP Basic, in the arena. */
struct str basic_authorization(struct str user, struct str password, struct arena *a);

/* The strings point into the URL. */
struct url_server {
    bool is_https;
    struct str login;     /* "user:password", still encoded; unset: none */
    struct str authority; /* as in the Host header */
    struct str host;      /* without brackets */
    uint16_t port;
    const char *rest; /* path, query and fragment */
};
/* Returns whether it is an http:// or https:// URL with a host and a valid port. `url` is unset or ends with a NUL. */
bool url_read_server(struct str url, struct url_server *ret);

#endif
