#include "admin/api/agents/access_probe.h"

#include "core/base/err.h"
#include "core/base/limits.h"

/* Mesos has one flag for the logins of /flags and /files, and another for those of /api/v1, which also reads. A server
 * with TLS may accept connections without it. */
static const struct {
    const char *target;
    bool has_tls;
} attempts[] = { { "/flags", false }, { "/api/v1", false }, { "/flags", true }, { "/api/v1", true } };
enum { N_ATTEMPTS = sizeof(attempts) / sizeof(*attempts) };

static void on_response(struct http_call *c, int err)
{
    struct access_probe *p = (struct access_probe *)c;
    if (*p->is_closing) return;

    /* Mesos checks the login first, so its 405 for a GET of /api/v1 shows that it needs none. */
    if (err == ERR_TOO_BIG || (!err && c->status != 401 && c->status != 403)) {
        p->done(p, ACCESS_OPEN);
        return;
    }

    /* Only TLS denies access by closing the connection. */
    if (err == ERR_TIMEOUT || (err && !p->tls)) {
        p->done(p, ACCESS_UNKNOWN);
        return;
    }
    p->attempt++;
    access_probe_run(p);
}

void access_probe_run(struct access_probe *p)
{
    if (p->attempt == N_ATTEMPTS || (attempts[p->attempt].has_tls && !p->tls)) {
        p->done(p, ACCESS_CLOSED);
        return;
    }

    p->call = (struct http_call){ .data = p->call.data,
                                  .cb = on_response,
                                  .ip = p->call.ip,
                                  .port = p->call.port,
                                  .tls = attempts[p->attempt].has_tls ? p->tls : NULL,
                                  .method = "GET",
                                  .target = attempts[p->attempt].target,
                                  .timeout_ms = LIMIT_SURVEY_MS,
                                  .max_body_bytes = LIMIT_SURVEY_RESPONSE_BYTES };
    if (http_client_call(p->client, &p->call)) p->done(p, ACCESS_UNKNOWN);
}

const char *access_name(enum access access)
{
    static const char *const names[] = {
        [ACCESS_UNKNOWN] = "unknown", [ACCESS_OPEN] = "open", [ACCESS_CLOSED] = "closed"
    };
    return names[access];
}
