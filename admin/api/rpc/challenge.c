#include "admin/api/rpc/challenge.h"

/* With Kerberos only the browser can log in, and it needs the challenge for that. */
static bool takes_passwords(const struct auth *a)
{
    return !str_eq(auth_challenge(a), STR("Negotiate"));
}

struct http_header challenge_header(const struct auth *a, const struct http_request *r)
{
    struct http_header header = { STR("WWW-Authenticate"), auth_challenge(a) };
    if (r && takes_passwords(a) && str_eq(http_request_header(r, "Aurora-Login"), STR("form")))
        header.value = STR("Bearer realm=\"Apache Aurora Scheduler\"");
    return header;
}

bool challenge_can_be_form(const struct auth *a, const struct http_request *r)
{
    /* Require several signs: PowerShell has the user agent of a browser, and Java asks for HTML. Browsers send
     * Sec-Fetch-Mode only over TLS, and some send Upgrade-Insecure-Requests only without it. */
    return takes_passwords(a) && str_has_prefix(http_request_header(r, "User-Agent"), "Mozilla/") &&
           str_has_prefix(http_request_header(r, "Accept"), "text/html") &&
           (http_request_header(r, "Upgrade-Insecure-Requests").p || http_request_header(r, "Sec-Fetch-Mode").p);
}
