#include "core/thrift/route_login.h"

static bool is_hash(struct str password)
{
    static const char *const schemes[] = { "$apr1$", "$1$", "$2a$",    "$2b$",  "$2x$",   "$2y$",   "$5$",
                                           "$6$",    "$y$", "$argon2", "{SHA}", "{SSHA}", "{PLAIN}" };

    /* A Compose file doubles each dollar sign. */
    if (str_has_prefix(password, "$$")) password = (struct str){ password.p + 1, password.n - 1 };
    for (size_t i = 0; i < sizeof(schemes) / sizeof(*schemes); i++)
        if (str_has_prefix(password, schemes[i])) return true;
    return false;
}

struct route_login route_login_read(struct str line)
{
    line = str_trim(line);
    if (!line.n || line.p[0] == '#') return (struct route_login){ .kind = ROUTE_LOGIN_NONE };

    struct route_login login = { .kind = ROUTE_LOGIN_VALID, .user = str_trim(str_cut(&line, ':')) };
    login.password = str_trim(line);

    /* An empty password is more likely to be an unset variable than a choice. */
    if (!login.user.n || !login.password.n) login.kind = ROUTE_LOGIN_MALFORMED;
    if (is_hash(login.password)) login.kind = ROUTE_LOGIN_HASHED;
    return login;
}
