/* A line of the secret that a route's `password` names. */
#ifndef AURORA_CORE_THRIFT_ROUTE_LOGIN_H
#define AURORA_CORE_THRIFT_ROUTE_LOGIN_H

#include "core/base/str.h"

enum route_login_kind {
    ROUTE_LOGIN_NONE, /* an empty line, or a comment */
    ROUTE_LOGIN_VALID,
    ROUTE_LOGIN_HASHED, /* as in a file of htpasswd. Such a hash is often no secret, so it must not admit anyone. */
    ROUTE_LOGIN_MALFORMED,
};

struct route_login {
    enum route_login_kind kind;
    struct str user, password; /* parts of the line, without the white space around them */
};

struct route_login route_login_read(struct str line);

#endif
