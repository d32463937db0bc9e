#include "core/thrift/command_task.h"

#include "core/json/jsonin.h"

#include <ctype.h>

/* A shell command can begin with a brace as well: `{ a; b; }`. */
bool command_task_is_json(struct str data)
{
    struct arena a = { 0 };
    struct jsonin in = { .p = (const uint8_t *)data.p, .end = (const uint8_t *)data.p + data.n, .a = &a };
    bool found = false, more = jsonin_accept(&in, '{');
    while (more && !found) {
        struct str name;
        more = !jsonin_borrow_string(&in, &name) && !jsonin_expect(&in, ':');
        found = more && str_eq(name, STR("command"));
        if (!found) more = more && !jsonin_skip(&in) && jsonin_accept(&in, ',');
    }
    arena_release(&a);
    return found;
}

/* ---------------- health checks ---------------- */

static void default_secs(bool *has, double *secs, double value)
{
    if (!*has) *secs = value;
    *has = true;
}

static void fill_in(struct api_health_check *h)
{
    default_secs(&h->has_delay_secs, &h->delay_secs, 1);
    default_secs(&h->has_interval_secs, &h->interval_secs, 5);
    default_secs(&h->has_timeout_secs, &h->timeout_secs, 5);
    default_secs(&h->has_grace_period_secs, &h->grace_period_secs, 15);
    if (!h->has_max_consecutive_failures) h->max_consecutive_failures = 2;
    h->has_max_consecutive_failures = true;
    struct api_http_check *http = h->http;
    if (http && !http->port.p) http->port = STR("health");
    if (http && !http->path.p) http->path = STR("/");
    if (http && !http->scheme.p) http->scheme = STR("http");
    if (h->tcp && !h->tcp->port.p) h->tcp->port = STR("health");
}

/* A day is more than any check needs, and fits into every unit of time. */
static bool secs_ok(double secs)
{
    return secs >= 0 && secs <= 86400;
}

static const char *wrong_in_check(const struct api_health_check *h)
{
    const struct api_http_check *http = h->http;
    if ((h->http != NULL) + (h->tcp != NULL) + (h->command.p != NULL) != 1)
        return "healthCheck: needs one of http, tcp and command";
    if (h->command.p && !str_trim(h->command).n) return "healthCheck.command: empty";
    if (http && !(http->path.n && http->path.p[0] == '/')) return "healthCheck.http.path: must begin with /";
    if (http && !str_eq(http->scheme, STR("http")) && !str_eq(http->scheme, STR("https")))
        return "healthCheck.http.scheme: neither http nor https";
    if (!secs_ok(h->delay_secs)) return "healthCheck.delaySecs: not from 0 to 86400";
    if (!secs_ok(h->interval_secs)) return "healthCheck.intervalSecs: not from 0 to 86400";
    if (!secs_ok(h->timeout_secs) || h->timeout_secs == 0)
        return "healthCheck.timeoutSecs: not above 0 and up to 86400";
    if (!secs_ok(h->grace_period_secs)) return "healthCheck.gracePeriodSecs: not from 0 to 86400";
    if (h->max_consecutive_failures < 0) return "healthCheck.maxConsecutiveFailures: negative";
    return NULL;
}

bool command_task_port(const struct api_health_check *h, struct str *ret_port)
{
    if (h->http) *ret_port = h->http->port;
    if (h->tcp) *ret_port = h->tcp->port;
    return h->http || h->tcp;
}

/* ---------------- the whole ---------------- */

/* A NUL byte or "=" would end up in another variable, or end the value. */
static bool variables_ok(const struct api_command_task *t)
{
    for (uint32_t i = 0; i < t->n_environment; i++) {
        struct str name = t->environment_keys[i], value = t->environment[i];
        if (!name.n || memchr(name.p, '=', name.n) || memchr(name.p, 0, name.n)) return false;
        if (memchr(value.p, 0, value.n)) return false;
    }
    return true;
}

static const char *wrong_in_task(const struct api_command_task *t)
{
    if (!str_trim(t->command).n) return "command: empty";
    if (memchr(t->command.p, 0, t->command.n)) return "command: contains a NUL character";
    if (!variables_ok(t)) return "environment: a name is empty or contains '=', or there is a NUL character";
    if (t->has_kill_grace_secs && !secs_ok(t->kill_grace_secs)) return "killGraceSecs: not from 0 to 86400";
    return t->health_check ? wrong_in_check(t->health_check) : NULL;
}

int command_task_read(struct str data, struct arena *a, struct api_command_task *ret, struct buf *err_text)
{
    *ret = (struct api_command_task){ .command = data };
    if (!command_task_is_json(data)) return 0;
    struct buf text = { 0 };
    *ret = (struct api_command_task){ 0 };
    int err = json_read(data.p, data.n, &api_command_task_desc, ret, a, JSON_STRICT, &text);
    if (!err && ret->health_check) fill_in(ret->health_check);
    const char *wrong = err ? buf_cstr(&text) : wrong_in_task(ret);
    if (wrong && err_text) buf_adds(err_text, *wrong ? wrong : "not valid JSON");
    buf_release(&text);
    return wrong ? ERR_INVALID : 0;
}

bool command_task_has_root_executor(const struct api_task_config *t)
{
    const struct api_container *c = t->container;
    return c && (c->docker || (c->mesos && c->mesos->image));
}

bool task_config_has_port(const struct api_task_config *t, struct str name)
{
    for (uint32_t i = 0; i < t->n_resources; i++)
        if (str_eq(t->resources[i].named_port, name)) return true;
    return false;
}

struct str command_task_port_variable(struct str name, struct arena *a)
{
    struct str variable = arena_strf(a, "PORT_%.*s", STR_ARG(name));
    for (uint32_t i = 0; i < variable.n; i++)
        if (!isalnum((unsigned char)variable.p[i])) ((char *)variable.p)[i] = '_';
    return variable;
}
