#include "core/thrift/command_task.h"

#include "core/base/limits.h"
#include "core/base/logline.h"
#include "core/json/jsonin.h"
#include "core/thrift/value.h"

#include <ctype.h>

static bool is_field(struct str name)
{
    uint32_t hint = 0;
    return tdesc_field_by_name(&api_command_task_desc, name, &hint) != NULL;
}

/* A shell command can begin with a brace as well: `{ a; b; }`. */
bool command_task_is_json(struct str data)
{
    struct arena a = { 0 };
    struct jsonin in = { .p = (const uint8_t *)data.p, .end = (const uint8_t *)data.p + data.n, .a = &a };
    bool found = false, more = jsonin_accept(&in, '{');
    while (more && !found) {
        struct str name;
        more = !jsonin_borrow_string(&in, &name) && !jsonin_expect(&in, ':');
        found = more && is_field(name);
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
    if (!h->has_max_consecutive_failures) h->max_consecutive_failures = CHECK_DEFAULT_FAILURES;
    h->has_max_consecutive_failures = true;
    struct api_http_check *http = h->http;
    if (http && !http->port.p) http->port = STR("health");
    if (http && !http->path.p) http->path = STR("/");
    if (http && !http->scheme.p) http->scheme = STR("http");
    if (h->tcp && !h->tcp->port.p) h->tcp->port = STR("health");
}

/* A day is more than any check needs, and fits into every unit of time. */
static const char *wrong_secs(const char *field, double secs, bool allow_zero, struct arena *a)
{
    if ((allow_zero ? secs >= 0 : secs > 0) && secs <= 86400) return NULL;
    const char *least = allow_zero ? "at least 0" : "greater than 0";
    return arena_textf(a, "%s must be %s and at most 86400 (got %g)", field, least, secs);
}

static bool is_header_value(struct str value)
{
    for (uint32_t i = 0; i < value.n; i++)
        if (iscntrl((unsigned char)value.p[i])) return false;
    return str_trim(value).n > 0;
}

static bool check_has_headers(const struct api_health_check *check)
{
    return check->http && check->http->has_headers;
}

bool command_task_has_check(const struct api_command_task *command, bool (*test)(const struct api_health_check *))
{
    for (uint32_t i = 0; i < command->n_sidecars; i++)
        if (command->sidecars[i].health_check && test(command->sidecars[i].health_check)) return true;
    return command->health_check && test(command->health_check);
}

bool command_task_has_check_headers(const struct api_command_task *command)
{
    return command_task_has_check(command, check_has_headers);
}

int http_check_find_header(const struct api_http_check *http, struct str name)
{
    for (uint32_t i = 0; i < http->n_headers; i++)
        if (str_eq_nocase(http->headers_keys[i], name)) return (int)i;
    return -1;
}

const char *http_check_headers_problem(const struct api_http_check *http, struct arena *a)
{
    uint32_t bytes = 0;
    for (uint32_t i = 0; i < http->n_headers; i++) bytes += http->headers_keys[i].n + http->headers[i].n;
    if (http->n_headers > LIMIT_CHECK_HEADERS || bytes > LIMIT_CHECK_HEADER_BYTES)
        return arena_textf(a, "must have at most %d headers and %d bytes (got %u and %u)", LIMIT_CHECK_HEADERS,
                           LIMIT_CHECK_HEADER_BYTES, http->n_headers, bytes);

    for (uint32_t i = 0; i < http->n_headers; i++) {
        struct str name = http->headers_keys[i];
        if (!str_is_alnum_or(name, "-_"))
            return arena_textf(a, "must have names of letters, digits, - and _ (got %s)", log_value(name).text);
        if (http_check_find_header(http, name) != (int)i)
            return arena_textf(a, "must have %.*s only once", STR_ARG(name));
        if (str_eq_nocase(name, STR("Content-Length")) || str_eq_nocase(name, STR("Transfer-Encoding")))
            return arena_textf(a, "must not have %.*s, because a check has no body", STR_ARG(name));
        if (!is_header_value(http->headers[i]))
            return arena_textf(a, "must have a value for %.*s, without control characters", STR_ARG(name));
    }
    return NULL;
}

static const char *wrong_in_check(const struct api_health_check *h, struct arena *a)
{
    const struct api_http_check *http = h->http;
    if ((h->http != NULL) + (h->tcp != NULL) + check_runs_command(h) != 1)
        return "healthCheck must have exactly one of http, tcp and command";
    if (h->has_arguments && h->command.p) return "healthCheck must not have both command and arguments";
    if (h->has_arguments && !(h->n_arguments && str_trim(h->arguments[0]).n))
        return "healthCheck.arguments must start with a program";
    if (h->command.p && !str_trim(h->command).n) return "healthCheck.command must not be empty";
    if (http && !(http->path.n && http->path.p[0] == '/')) return "healthCheck.http.path must begin with /";
    if (http && !str_eq(http->scheme, STR("http")) && !str_eq(http->scheme, STR("https")))
        return "healthCheck.http.scheme must be http or https";
    if (http && strstr(http->path.p, CHECK_HEADERS_MARK))
        return "healthCheck.http.path must not contain " CHECK_HEADERS_MARK;
    const char *rule = http ? http_check_headers_problem(http, a) : NULL;
    if (rule) return arena_textf(a, "healthCheck.http.headers %s", rule);

    const char *wrong = wrong_secs("healthCheck.delaySecs", h->delay_secs, true, a);
    if (!wrong) wrong = wrong_secs("healthCheck.intervalSecs", h->interval_secs, true, a);
    if (!wrong) wrong = wrong_secs("healthCheck.timeoutSecs", h->timeout_secs, false, a);
    if (!wrong) wrong = wrong_secs("healthCheck.gracePeriodSecs", h->grace_period_secs, true, a);
    int failures = h->max_consecutive_failures;
    if (!wrong && failures < 0)
        wrong = arena_textf(a, "healthCheck.maxConsecutiveFailures must not be negative (got %d)", failures);
    if (!wrong && h->has_unavailable_after && (h->unavailable_after < 1 || h->unavailable_after - 1 > failures))
        wrong = arena_textf(a, "healthCheck.unavailableAfter must be from 1 to maxConsecutiveFailures + 1 (got %d)",
                            h->unavailable_after);
    return wrong;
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

struct api_command_task command_task_of_sidecar(const struct api_sidecar *s)
{
    return (struct api_command_task){ .command = s->command,
                                      .has_environment = s->has_environment,
                                      .n_environment = s->n_environment,
                                      .environment_keys = s->environment_keys,
                                      .environment = s->environment,
                                      .has_templates = s->has_templates,
                                      .n_templates = s->n_templates,
                                      .templates_keys = s->templates_keys,
                                      .templates = s->templates,
                                      .has_env_files = s->has_env_files,
                                      .n_env_files = s->n_env_files,
                                      .env_files = s->env_files,
                                      .has_arguments = s->has_arguments,
                                      .n_arguments = s->n_arguments,
                                      .arguments = s->arguments,
                                      .has_entrypoint = s->has_entrypoint,
                                      .n_entrypoint = s->n_entrypoint,
                                      .entrypoint = s->entrypoint,
                                      .health_check = s->health_check };
}

static const char *wrong_in_task(const struct api_command_task *t, struct arena *a)
{
    if (t->command.p && !str_trim(t->command).n) return "command must not be empty";
    if (t->command.p && memchr(t->command.p, 0, t->command.n)) return "command must not contain a NUL character";
    if (!variables_ok(t))
        return "environment names must not be empty or contain '=', and no variable may contain a NUL";
    const char *wrong = t->has_kill_grace_secs ? wrong_secs("killGraceSecs", t->kill_grace_secs, true, a) : NULL;
    if (!wrong && t->health_check) wrong = wrong_in_check(t->health_check, a);
    for (uint32_t i = 0; !wrong && i < t->n_sidecars; i++) {
        const struct api_sidecar *s = &t->sidecars[i];
        struct api_command_task process = command_task_of_sidecar(s);
        wrong = wrong_in_task(&process, a);
        if (wrong) wrong = arena_textf(a, "sidecars[%u]: %s", i, wrong);
    }
    return wrong;
}

int command_task_read(struct str data, struct arena *a, struct api_command_task *ret, struct buf *err_text)
{
    *ret = (struct api_command_task){ .command = data };
    if (!command_task_is_json(data)) return 0;
    struct buf text = { 0 };
    *ret = (struct api_command_task){ 0 };
    int err = json_read(data.p, data.n, &api_command_task_desc, ret, a, JSON_STRICT, &text);
    if (!err && ret->health_check) fill_in(ret->health_check);
    for (uint32_t i = 0; !err && i < ret->n_sidecars; i++)
        if (ret->sidecars[i].health_check) fill_in(ret->sidecars[i].health_check);
    const char *wrong = err ? buf_cstr(&text) : wrong_in_task(ret, a);
    if (wrong && err_text) buf_adds(err_text, *wrong ? wrong : "not valid JSON");
    buf_release(&text);
    return wrong ? ERR_INVALID : 0;
}

bool command_task_read_extended(const struct api_task_config *t, struct arena *a, struct api_command_task *ret)
{
    bool ok = task_is_extended(t) && command_task_read(executor_data(t->executor_config, a), a, ret, NULL) == 0;
    if (!ok) *ret = (struct api_command_task){ 0 };
    return ok;
}

const struct api_port_details *command_task_port_details(const struct api_command_task *c, struct str name)
{
    for (uint32_t i = 0; i < c->n_ports; i++)
        if (str_eq(c->ports[i].name, name)) return &c->ports[i];
    return NULL;
}

bool command_task_maps_ports(const struct api_command_task *c)
{
    for (uint32_t i = 0; i < c->n_ports; i++)
        if (c->ports[i].has_container) return true;
    return false;
}

int32_t command_task_listen_port(const struct api_command_task *c, struct str name, int32_t host_port)
{
    const struct api_port_details *details = command_task_port_details(c, name);
    return details && details->has_container ? details->container : host_port;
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

void task_set_executor(struct api_task_config *task, struct str name, struct long_str data, struct arena *a)
{
    task->executor_config = ARENA_NEW(a, struct api_executor_config);
    *task->executor_config = (struct api_executor_config){ name, data };
}
