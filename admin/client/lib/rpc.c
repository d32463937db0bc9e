#include "admin/client/lib/rpc.h"

#include "admin/client/lib/http.h"
#include "admin/client/lib/options.h"
#include "admin/client/lib/timeout.h"
#include "admin/client/lib/wait.h"
#include "core/jobspec/jobspec.h"
#include "core/base/err.h"
#include "core/json/tree.h"
#include "core/thrift/value.h"

#include <stddef.h>

#define FIRST_AGAIN_MS 250
#define AGAIN_MS 5000
#define PATIENCE_MS (10 * 60 * 1000)

/* The result of any method: field 0 is the Response. */
struct call_result {
    struct api_response *success;
};
static const struct tfield call_result_fields[] = {
    { .name = "success",
      .doc = "",
      .name_len = 7,
      .id = 0,
      .type = { .type = TT_STRUCT, .st = &api_response_desc },
      .off = offsetof(struct call_result, success) },
};
static const struct tdesc call_result_desc = {
    .name = "Result",
    .doc = "",
    .size = sizeof(struct call_result),
    .n_fields = 1,
    .fields = call_result_fields,
};

/* What one attempt has led to. */
enum outcome { ANSWERED, NOT_READY, AWAY, FORBIDDEN, NO_SUCH_METHOD, NONSENSE };

static int read_answer(struct str body, struct arena *a, struct api_response **ret)
{
    struct tmessage m;
    struct call_result result = { 0 };
    size_t used;
    int err = tjson_message_read(body.p, body.n, &m, a);
    if (!err && m.type != TMSG_REPLY) err = ERR_UNSUPPORTED;
    if (!err) err = tjson_read(body.p + m.body, body.n - m.body, &call_result_desc, &result, a, &used);
    if (!err && !result.success) err = ERR_MALFORMED;
    if (!err) *ret = result.success;
    return err;
}

/* The plain words for a denial replace Aurora's text. In any other response they become the last message. */
static void add_explanation(struct http_exchange *x, struct api_response *r, struct arena *a)
{
    if (!x->is_explained) return;
    if (r->response_code == API_RESPONSE_CODE_AUTH_FAILED) r->n_details = 0;
    struct api_response_detail *more = ARENA_ARRAY(a, struct api_response_detail, r->n_details + 1);
    if (r->n_details) memcpy(more, r->details, r->n_details * sizeof(*more));
    more[r->n_details++].message = arena_str(a, str_c(buf_cstr(&x->error)));
    r->details = more;
}

static enum outcome outcome_of_response(struct http_exchange *x, struct api_response *r, struct arena *a)
{
    add_explanation(x, r, a);
    if (r->response_code != API_RESPONSE_CODE_ERROR_TRANSIENT) return ANSWERED;
    buf_add_str(&x->error, rpc_messages(r, a));
    return NOT_READY;
}

static enum outcome outcome_of(struct http_exchange *x, struct arena *a, struct api_response **ret)
{
    if (!x->cluster->url || x->missed_leader) return NOT_READY; /* nothing was sent */
    if (!x->status) return x->is_untrusted ? FORBIDDEN : AWAY;
    if (x->is_explained && x->status == 503) return NOT_READY; /* it could not check the token */
    if (x->is_explained && x->status != 200) return FORBIDDEN;
    if (x->status == 401 && x->cluster->token) {
        buf_addf(&x->error,
                 "%s did not take the token: HTTP status 401. Java Aurora has no tokens, and a proxy must pass the "
                 "header Authorization on.",
                 x->cluster->url);
        return FORBIDDEN;
    }
    if (x->status == 401 || x->status == 403) {
        buf_addf(&x->error,
                 "%s denied access: HTTP status %ld. Check its credentials in ~/.aurora/passwords or ~/.netrc. For a "
                 "token, use 'aurora "
                 "login' or AURORA_TOKEN.",
                 x->cluster->url, x->status);
        return FORBIDDEN;
    }
    if (x->status != 200) {
        buf_addf(&x->error, "%s responded with HTTP status %ld", x->cluster->url, x->status);
        return AWAY;
    }
    struct str body = buf_str(&x->answer);
    int err = read_answer(body, a, ret);
    if (err == ERR_UNSUPPORTED) {
        buf_addf(&x->error, RPC_UNKNOWN_CALL, x->cluster->url);
        return NO_SUCH_METHOD;
    }
    if (err) {
        buf_addf(&x->error, "%s did not return a scheduler response: %s", x->cluster->url, err_str(err));
        return NONSENSE;
    }
    return outcome_of_response(x, *ret, a);
}

static enum outcome outcome_of_v1(struct http_exchange *x, struct arena *a, struct api_response **ret)
{
    /* Java Aurora, or a proxy that forwards only /api. */
    if (x->status == 404 || x->status == 405) return NO_SUCH_METHOD;

    /* Without a response or a login, all routes fail alike. */
    struct api_response *r = ARENA_NEW(a, struct api_response);
    int err = json_read(buf_cstr(&x->answer), x->answer.len, &api_response_desc, r, a, 0, NULL);
    if (err || !r->has_response_code || x->status == 401) return outcome_of(x, a, ret);
    if (x->is_explained && x->status == 503) return NOT_READY;

    *ret = r;
    return outcome_of_response(x, r, a);
}

/* A failover takes a fraction of a second, so the first retries come soon. Each doubles the time since the start. */
static const struct wait retries = {
    .pause_ms = FIRST_AGAIN_MS, .growth_percent = 100, .max_pause_ms = AGAIN_MS, .limit_ms = PATIENCE_MS
};

enum status fail_for_silence(const struct cluster *c)
{
    return fail(STATUS_TIMEOUT, "The scheduler of %s has not responded for 10 minutes.", c->name);
}

static void warn_of_retries(const struct cluster *c, const char *why)
{
    bool times_out_sooner = timeout_left_us() / 1000 < (int64_t)PATIENCE_MS;
    warn("%s. Retrying %s.", why, times_out_sooner ? "until the timeout" : "for 10 minutes");
    if (c->awaits_setup) say("This server has not been set up. If it is new, run 'sudo aurora-setup init'.");
}

/* STATUS_OK: try again. */
static enum status status_of(const struct cluster *c, enum outcome o, enum rpc_repeat repeat, const char *why,
                             bool is_first)
{
    if (o == FORBIDDEN) return fail(http_denial_status(c), "%s", why);
    if (o == NONSENSE || o == NO_SUCH_METHOD) return fail(STATUS_UNKNOWN, "%s", why);
    if (o == AWAY && repeat == RPC_ONCE)
        return fail(STATUS_NETWORK, "%s\nThe command is not retried, because it may have been executed.", why);
    if (is_first)
        warn_of_retries(c, why);
    else
        note("%s", why);
    return STATUS_OK;
}

static bool warnings_shown, holds_warnings;
static struct texts held_warnings, skipped_instances, skipped_phrases;
static const char *warnings_subject;

void rpc_skip_warnings(void)
{
    warnings_shown = true;
}

void rpc_skip_warnings_about(const char *instance)
{
    texts_add(&skipped_instances, instance);
}

void rpc_skip_warnings_with(const char *phrase)
{
    texts_add(&skipped_phrases, phrase);
}

static bool is_skipped(const char *text)
{
    for (uint32_t i = 0; i < skipped_phrases.n; i++)
        if (strstr(text, skipped_phrases.v[i])) return true;

    for (uint32_t i = 0; i < skipped_instances.n; i++) {
        const char *at = strstr(text, skipped_instances.v[i]);
        if (!at) continue;
        char next = at[strlen(skipped_instances.v[i])];
        if (at == text ? next == ' ' : at[-1] == ' ' && next == '.') return true;
    }
    return false;
}

void rpc_resume_warnings(const char *subject)
{
    warnings_subject = subject;
    warnings_shown = false;
}

void rpc_hold_warnings(void)
{
    holds_warnings = true;
}

void rpc_print_held_warnings(void)
{
    for (uint32_t i = 0; i < held_warnings.n; i++) warn("%s", held_warnings.v[i]);
    held_warnings.n = 0;
    holds_warnings = false;
}

static void hold_warning(const char *text)
{
    text = textf("%s%s%s", warnings_subject ? warnings_subject : "", warnings_subject ? ": " : "", text);
    for (uint32_t i = 0; i < held_warnings.n; i++)
        if (strcmp(held_warnings.v[i], text) == 0) return;
    texts_add(&held_warnings, text);
}

/* Prints the warnings of a response and removes them from it. A subcommand may send one job in several calls, so only
 * the first response with warnings is shown. */
void rpc_print_warnings(struct api_response *r)
{
    size_t prefix = strlen(JOBSPEC_WARNING);
    uint32_t kept = 0;
    for (uint32_t i = 0; i < r->n_details; i++) {
        const char *text = r->details[i].message.p;
        if (!text || strncmp(text, JOBSPEC_WARNING, prefix) != 0)
            r->details[kept++] = r->details[i];
        else if (!warnings_shown && !is_skipped(text + prefix))
            hold_warning(text + prefix);
    }
    if (!holds_warnings) rpc_print_held_warnings();
    warnings_shown |= kept < r->n_details;
    r->n_details = kept;
}

static struct {
    enum api_method method;
    const char *path; /* NULL: no call is bound to a plan */
} bound;

void rpc_bind_to_plan(enum api_method method, struct str consent)
{
    struct buf path = { 0 };
    buf_adds(&path, "/api?consent=");
    for (uint32_t i = 0; i < consent.n; i++) buf_addf(&path, "%%%02X", (unsigned char)consent.p[i]);
    bound.method = method;
    bound.path = buf_take(&path, &client.arena).p;
    if (!consent.p) bound.path = NULL;
}

/* Sends the request until it has a response. On /api/v1 and with RPC_IF_KNOWN, *ret is NULL if the scheduler lacks the
 * route or the method. */
static enum status send_call(struct http_exchange request, const struct tmethod *m, enum rpc_repeat repeat,
                             struct arena *a, struct api_response **ret)
{
    struct cluster *c = request.cluster;
    if (!cluster_has_address(c))
        return fail(STATUS_UNKNOWN, "clusters.json has neither scheduler_uri nor zk and scheduler_zk_path for %s.",
                    c->name);

    bool is_v1 = str_has_prefix(str_c(request.path), "/api/v1/");
    request.is_once = repeat == RPC_ONCE;
    request.is_retried = repeat != RPC_ONCE;
    request.may_write = strcmp(m->service, "ReadOnlyScheduler") != 0;
    for (struct wait w = retries; wait_round(&w);) {
        struct http_exchange x = request;
        note("%s: %s", c->name, m->name);
        http_run(&x);
        *ret = NULL;
        enum outcome o = is_v1 ? outcome_of_v1(&x, a, ret) : outcome_of(&x, a, ret);
        struct str why = buf_take(&x.error, a);
        http_release(&x);
        if (o == ANSWERED && !(*ret)->result) (*ret)->result = ARENA_NEW(a, struct api_result);
        if (o == ANSWERED || (o == NO_SUCH_METHOD && (is_v1 || repeat == RPC_IF_KNOWN))) return STATUS_OK;

        enum status st = status_of(c, o, repeat, why.p, w.rounds == 1);
        c->url = NULL;
        if (st) return st;
    }
    return fail_for_silence(c);
}

enum status rpc_call(struct cluster *c, enum api_method method, const void *args, enum rpc_repeat repeat,
                     struct arena *a, struct api_response **ret)
{
    static struct api_result nothing;
    static struct api_response no_such_method = { .response_code = API_RESPONSE_CODE_OK, .result = &nothing };
    const struct tmethod *m = &api_methods[method];
    struct buf body = { 0 };
    buf_addf(&body, "[1,\"%s\",%d,0,", m->name, TMSG_CALL);
    if (tjson_write(&body, m->args, args) < 0) return fail(STATUS_PARAMETER, "%s: the request is too large", m->name);
    buf_addc(&body, ']');

    struct http_exchange request = { .cluster = c,
                                     .path = bound.path && bound.method == method ? bound.path : "/api",
                                     .body = buf_str(&body),
                                     .content_type = "application/vnd.apache.thrift.json",
                                     .has_secret = method == API_METHOD_SET_SECRET };
    enum status st = send_call(request, m, repeat, a, ret);
    buf_release(&body);
    if (st) return st;
    if (!*ret) *ret = &no_such_method;
    rpc_print_warnings(*ret);
    return STATUS_OK;
}

struct http_exchange rpc_v1_request(struct cluster *c, enum api_method method, const char *query, const void *args,
                                    struct arena *a)
{
    struct buf body = { 0 };
    json_write(&body, api_methods[method].args, args, JSON_PLAIN);
    return (struct http_exchange){ .cluster = c,
                                   .path = arena_textf(a, "/api/v1/%s%s", api_methods[method].name, query),
                                   .body = buf_take(&body, a),
                                   .content_type = "application/json",
                                   .has_secret = method == API_METHOD_SET_SECRET };
}

struct str rpc_messages(const struct api_response *r, struct arena *a)
{
    struct buf text = { 0 };
    for (uint32_t i = 0; i < r->n_details; i++)
        buf_addf(&text, "%s%.*s", i ? "\n" : "", STR_ARG(r->details[i].message));
    return buf_take(&text, a);
}

void rpc_say_messages(const struct api_response *r)
{
    if (r->n_details) say("%s", rpc_messages(r, &client.arena).p);
}

enum status rpc_check(const struct api_response *r)
{
    if (r->response_code == API_RESPONSE_CODE_OK || r->response_code == API_RESPONSE_CODE_WARNING) return STATUS_OK;
    struct str text = rpc_messages(r, &client.arena);
    const char *code = tenum_name(&api_response_code_enum, r->response_code);
    if (r->response_code == API_RESPONSE_CODE_JOB_UPDATING_ERROR)
        return fail(STATUS_REFUSED,
                    "%s\nWait for the update, or end it with 'aurora update promote' (if its canaries are waiting), "
                    "'aurora update rollback' or 'aurora update abort'.",
                    text.n ? text.p : code);
    return fail(STATUS_REFUSED, "%s", text.n ? text.p : code ? code : "The scheduler rejected the request.");
}

enum status rpc_ask(struct cluster *c, enum api_method method, const void *args, enum rpc_repeat repeat,
                    struct arena *a, struct api_response **ret)
{
    enum status st = rpc_call(c, method, args, repeat, a, ret);
    return st ? st : rpc_check(*ret);
}

struct api_result rpc_peek(struct cluster *c, enum api_method method, const void *args, enum rpc_repeat repeat,
                           struct arena *a)
{
    struct api_response *r;
    return rpc_call(c, method, args, repeat, a, &r) ? (struct api_result){ 0 } : *r->result;
}

enum status rpc_do(struct cluster *c, enum api_method method, const void *args, enum rpc_repeat repeat)
{
    struct api_response *r;
    return rpc_ask(c, method, args, repeat, &client.arena, &r);
}

enum status fail_without_result(void)
{
    say("The scheduler's response has no result.");
    return STATUS_UNKNOWN;
}

enum status rpc_result(const struct api_response *r, const struct tdesc *type, void *ret)
{
    for (uint32_t i = 0; r->result && i < api_result_desc.n_fields; i++) {
        const struct tfield *f = &api_result_desc.fields[i];
        if (f->type.st != type || !tfield_is_set(f, r->result)) continue;
        memcpy(ret, tfield_value(f, r->result), type->size);
        return STATUS_OK;
    }
    return fail_without_result();
}

enum status rpc_fetch(struct cluster *c, enum api_method method, const void *args, const struct tdesc *type, void *ret)
{
    struct api_response *r;
    enum status st = rpc_ask(c, method, args, RPC_REPEAT, &client.arena, &r);
    return st ? st : rpc_result(r, type, ret);
}

enum status rpc_fetch_existing(struct cluster *c, enum api_method method, const void *args, const struct tdesc *type,
                               void *ret)
{
    struct api_response *r;
    enum status st = rpc_call(c, method, args, RPC_REPEAT, &client.arena, &r);
    if (st) return st;
    if (rpc_check(r)) return r->response_code == API_RESPONSE_CODE_INVALID_REQUEST ? STATUS_PARAMETER : STATUS_REFUSED;
    return rpc_result(r, type, ret);
}

enum status rpc_ask_v1(struct cluster *c, enum api_method method, const void *args, struct api_response **ret)
{
    struct arena *a = &client.arena;
    enum status st = send_call(rpc_v1_request(c, method, "", args, a), &api_methods[method], RPC_ONCE, a, ret);
    if (st) return st;
    return *ret ? rpc_check(*ret) : rpc_ask(c, method, args, RPC_ONCE, a, ret);
}

enum status rpc_wait_ready(struct cluster *c)
{
    return rpc_do(c, API_METHOD_GET_TIER_CONFIGS, &(struct api_get_tier_configs_args){ 0 }, RPC_REPEAT);
}

static bool is_forbidden(const struct http_exchange *x)
{
    return x->is_untrusted || x->status == 401 || x->status == 403;
}

static enum status forbidden(struct http_exchange *x)
{
    if (x->is_untrusted || x->is_explained) return fail(http_denial_status(x->cluster), "%s", buf_cstr(&x->error));
    const struct node *body = node_read(str_c(buf_cstr(&x->answer)), &client.arena);
    const struct node *reason = node_member(body, "error");
    if (reason && reason->kind == NODE_STRING) return fail(STATUS_AUTH, "%.*s", STR_ARG(reason->string));
    return fail(STATUS_AUTH, "%s denied access: HTTP status %ld", x->cluster->url, x->status);
}

enum status rpc_get_page(struct cluster *c, const char *path, struct arena *a, struct rpc_page *ret)
{
    *ret = (struct rpc_page){ .body = STR("") };
    for (struct wait w = retries; wait_round(&w);) {
        struct http_exchange x = { .cluster = c, .path = path, .is_retried = true };
        http_run(&x);
        ret->status = x.status;
        if (x.is_untrusted || (x.status && x.status != 503)) {
            enum status st = is_forbidden(&x) ? forbidden(&x) : STATUS_OK;
            ret->body = buf_take(&x.answer, a);
            ret->root = node_read(ret->body, a);
            http_release(&x);
            return st;
        }
        if (w.rounds == 1) warn_of_retries(c, x.status ? "There is no leading scheduler" : buf_cstr(&x.error));
        c->url = NULL;
        http_release(&x);
    }
    return fail_for_silence(c);
}

static enum status read_verdict(struct http_exchange *x, struct api_response *r)
{
    if (is_forbidden(x)) return forbidden(x);
    int err = json_read(buf_cstr(&x->answer), x->answer.len, &api_response_desc, r, &client.arena, 0, NULL);
    if (!x->status || err) return fail(STATUS_NETWORK, "The scheduler cannot do a dry run at the moment.");
    return rpc_check(r);
}

static enum status read_warnings(struct http_exchange *x, struct api_response *r)
{
    if (!json_read(buf_cstr(&x->answer), x->answer.len, &api_response_desc, r, &client.arena, 0, NULL))
        rpc_print_warnings(r);
    return STATUS_OK;
}

/* Not on /api, where a Java scheduler would ignore ?dryRun and carry the call out. */
static enum status dry_run(struct cluster *c, enum api_method method, const void *args,
                           enum status (*read_response)(struct http_exchange *x, struct api_response *r),
                           struct api_response *ret)
{
    struct rpc_page methods;
    enum status st = rpc_get_page(c, "/api/v1", &client.arena, &methods);
    if (st || methods.status != 200) return st;
    struct http_exchange x = rpc_v1_request(c, method, "?dryRun", args, &client.arena);
    http_run(&x);
    st = read_response(&x, ret);
    http_release(&x);
    return st;
}

enum status rpc_try(struct cluster *c, enum api_method method, const void *args)
{
    return dry_run(c, method, args, read_verdict, &(struct api_response){ 0 });
}

enum status rpc_dry_run(struct cluster *c, enum api_method method, const void *args, struct api_response **ret)
{
    *ret = ARENA_NEW(&client.arena, struct api_response);
    return dry_run(c, method, args, read_verdict, *ret);
}

const struct api_plan *rpc_preview(struct cluster *c, enum api_method method, const void *args)
{
    struct api_response r = { 0 };
    (void)dry_run(c, method, args, read_warnings, &r);
    return r.plan;
}

enum status rpc_stream(struct cluster *c, const char *path, bool (*fn)(struct str piece, void *arg), void *arg)
{
    struct http_exchange x = { .cluster = c, .path = path, .on_piece = fn, .arg = arg };
    http_run(&x);
    enum status st = x.status == 200 ? STATUS_OK : x.status / 100 == 4 ? STATUS_FAILED : STATUS_NETWORK;
    if (is_forbidden(&x)) st = forbidden(&x);
    if (x.error.len) note("%s", buf_cstr(&x.error));
    if (st == STATUS_FAILED) fail(st, "%s%s: HTTP status %ld", c->url, path, x.status);
    if (st == STATUS_NETWORK) c->url = NULL;
    http_release(&x);
    return st;
}
