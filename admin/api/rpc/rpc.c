#include "admin/api/rpc/rpc.h"

#include "admin/api/rpc/dry_run.h"
#include "admin/api/rpc/job_file.h"
#include "admin/api/rpc/query.h"
#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/json/jsonin.h"
#include "core/placement/assign/policy.h"
#include "core/store/store.h"
#include "core/thrift/field_limits.h"

#include <assert.h>
#include <stdio.h>

/* ---------------- requests ---------------- */

/* The codec for a Content-Type. Returns false if there is none. Aurora also compares parameters: it refuses
 * `application/json; charset=utf-8`, but accepts the same parameter after vnd.apache.thrift.json. */
static bool form_of(struct str content_type, enum rpc_form *ret)
{
    *ret = RPC_TJSON;
    struct str type = str_trim(content_type);
    if (!type.p || type.n == 0) return true;
    bool has_parameter = memchr(type.p, ';', type.n);
    struct str parameter = type;
    type = str_trim(str_cut(&parameter, ';'));
    if (str_eq_nocase(type, STR(TYPE_TBINARY))) {
        *ret = RPC_TBINARY;
        return !has_parameter;
    }
    if (str_eq_nocase(type, STR(TYPE_TJSON)))
        return !has_parameter || str_eq_nocase(str_trim(parameter), STR("charset=utf-8"));
    return !has_parameter && (str_eq_nocase(type, STR(TYPE_JSON)) || str_eq_nocase(type, STR("application/x-thrift")));
}

static const char *type_of(enum rpc_form form)
{
    static const char *const types[] = {
        [RPC_V1] = TYPE_JSON, [RPC_BETA] = TYPE_JSON, [RPC_TJSON] = TYPE_TJSON, [RPC_TBINARY] = TYPE_TBINARY
    };
    return types[form];
}

static void note_rejection(struct rpc_answer *a, struct str message)
{
    (void)snprintf(a->rejection, sizeof(a->rejection), "%.*s", STR_ARG(message));
}

static bool answer_text(struct rpc_answer *a, int status, const char *fmt, struct str what)
{
    a->status = status;
    a->content_type = TYPE_TEXT;
    buf_addf(&a->body, fmt, STR_ARG(what));
    note_rejection(a, str_c(buf_cstr(&a->body)));
    return false;
}

static bool answer_exception(const struct rpc_request *q, const char *message, enum rpc_exception type,
                             struct rpc_answer *a)
{
    a->status = 200;
    a->content_type = type_of(q->form);
    if (q->form == RPC_TBINARY)
        tbinary_exception_write(&a->body, q->name, q->seqid, message, type);
    else
        tjson_exception_write(&a->body, q->name, q->seqid, message, type);
    note_rejection(a, str_c(message));
    return false;
}

static int read_envelope(enum rpc_form form, struct str body, struct tmessage *m, struct arena *a)
{
    if (body.n > LIMIT_REQUEST_ENVELOPE_BYTES) body.n = LIMIT_REQUEST_ENVELOPE_BYTES;
    return form == RPC_TBINARY ? tbinary_message_read(body.p, body.n, m, a) : tjson_message_read(body.p, body.n, m, a);
}

bool rpc_begin_thrift(struct str content_type, struct str accept, struct str body, struct rpc_request *q,
                      struct rpc_answer *a)
{
    q->form = str_eq_nocase(str_trim(accept), STR(TYPE_TBINARY)) ? RPC_TBINARY : RPC_TJSON;
    if (content_type.p && !str_contains(content_type, "/"))
        return answer_text(a, 500, "Could not parse '%.*s'", content_type);
    if (!form_of(content_type, &q->sent_form)) {
        answer_text(a, 415, "Unsupported Content-Type: %.*s", content_type);
        a->content_type = NULL; /* as in Aurora */
        return false;
    }
    struct tmessage m;
    int err = read_envelope(q->sent_form, body, &m, &q->arena);
    /* There is no name or number yet to which a Thrift exception could answer. */
    if (err) return answer_text(a, 500, "The body is not a Thrift message: %.*s", str_c(err_str(err)));
    q->name = m.name;
    q->seqid = m.seqid;
    q->body = body;
    q->args_at = m.body;
    q->method = method_find(m.name);
    if (q->method) return true;
    struct str text = arena_strf(&q->arena, "Invalid method name: '%.*s'", STR_ARG(m.name));
    return answer_exception(q, text.p, RPC_UNKNOWN_METHOD, a);
}

struct api_response rpc_failure(enum api_response_code code, const struct api_server_info *server,
                                struct api_response_detail *detail)
{
    return (struct api_response){ .has_response_code = true,
                                  .response_code = code,
                                  .server_info = (struct api_server_info *)server,
                                  .has_details = true,
                                  .n_details = 1,
                                  .details = detail };
}

bool rpc_reject(const struct rpc_request *q, const struct api_server_info *server, struct str message,
                struct rpc_answer *a)
{
    static const struct api_server_info unknown;
    struct api_response_detail detail = { message };
    struct api_response response = rpc_failure(API_RESPONSE_CODE_INVALID_REQUEST, server ? server : &unknown, &detail);
    rpc_write(q, &response, a);
    note_rejection(a, message);
    return false;
}

static bool reject_field(const struct rpc_request *q, const struct api_server_info *server,
                         const struct request_check *check, struct rpc_answer *a)
{
    struct buf text = { 0 };
    buf_addf(&text, "%s: %s", *check->path ? check->path : "request", check->rule);
    rpc_reject(q, server, str_c(buf_cstr(&text)), a);
    buf_release(&text);
    return false;
}

static int decode_thrift(struct rpc_request *q, struct request_check *check)
{
    const struct tdesc *d = q->method->idl->args;
    const char *at = q->body.p + q->args_at;
    size_t n = q->body.n - q->args_at, used = 0;
    q->args = arena_alloc(&q->arena, d->size);
    if (!q->args) return ERR_TOO_BIG;
    if (q->sent_form == RPC_TBINARY) return tbinary_read_request(at, n, d, q->args, &q->arena, &used, check);
    int err = tjson_read_request(at, n, d, q->args, &q->arena, &used, check);
    return err ? err : tjson_message_end(q->body.p, q->body.n, q->args_at + used);
}

static bool read_thrift_args(struct rpc_request *q, const struct api_server_info *server, struct rpc_answer *a)
{
    struct request_check check = { .exact_types = q->method->writes };
    int err = decode_thrift(q, &check);
    if (!err) return true;
    if (*check.rule) return reject_field(q, server, &check, a);
    struct buf text = { 0 };
    buf_addf(&text, "Arguments of %s: %s", q->method->idl->name, err_str(err));
    /* As Aurora: a message that ends too early, and any damage to TJSON, is no message. */
    if (q->sent_form == RPC_TJSON || err == ERR_TRUNCATED)
        answer_text(a, 500, "%.*s", str_c(buf_cstr(&text)));
    else
        answer_exception(q, buf_cstr(&text), RPC_PROTOCOL_ERROR, a);
    buf_release(&text);
    return false;
}

static struct str skip_blanks(struct str s)
{
    while (s.n && *s.p && strchr(" \t\r\n", *s.p)) s.p++, s.n--;
    return s;
}

static bool is_json(enum rpc_form form, struct str s)
{
    struct jsonin in = { .p = (const uint8_t *)s.p, .end = (const uint8_t *)s.p + s.n, .gson = form == RPC_BETA };
    return jsonin_skip(&in) == 0 && jsonin_end(&in) == 0;
}

/* Explains why a body could not be read, in Aurora's words. */
static void explain_json(enum rpc_form form, struct str body, const char *detail, struct buf *out)
{
    const char *what = !is_json(form, body)            ? "Request must be valid JSON"
                       : skip_blanks(body).p[0] != '{' ? "Request data must be a JSON object of method parameters."
                                                       : NULL;
    buf_adds(out, what ? what : "Failed to parse parameter");
    if (*detail && (form == RPC_V1 || !what)) buf_addf(out, ": %s", detail);
}

static bool answer_error(enum rpc_form form, int status, const struct api_server_info *server, struct buf *message,
                         struct rpc_answer *a)
{
    enum api_response_code code = form == RPC_BETA ? API_RESPONSE_CODE_ERROR : API_RESPONSE_CODE_INVALID_REQUEST;
    rpc_write_error(form, status, code, form == RPC_BETA ? NULL : server, buf_str(message), a);
    note_rejection(a, str_c(buf_cstr(message)));
    buf_release(message);
    return false;
}

bool rpc_begin_json(enum rpc_form form, struct str method, struct str body, const struct api_server_info *server,
                    struct rpc_request *q, struct rpc_answer *a)
{
    assert(form == RPC_V1 || form == RPC_BETA);
    q->form = q->sent_form = form;
    q->body = body;
    q->method = method_find(method);
    if (q->method) {
        q->name = str_c(q->method->idl->name);
        return true;
    }
    struct buf text = { 0 };
    buf_addf(&text, "Method %.*s does not exist.", STR_ARG(method));
    return answer_error(form, 404, server, &text, a);
}

bool rpc_use_query(struct rpc_request *q, bool has_args, struct str query, const struct api_server_info *server,
                   struct rpc_answer *a)
{
    static const struct tdesc none = { .name = "" };
    if (!has_args && !query.n) return true;
    struct buf json = { 0 }, why = { 0 };
    int err = query_to_json(has_args ? q->method->idl->args : &none, query, &json, &why);
    if (has_args) q->body = buf_take(&json, &q->arena);
    buf_release(&json);
    if (err) return answer_error(q->form, 400, server, &why, a);
    buf_release(&why);
    return true;
}

static int json_flags(const struct rpc_request *q)
{
    if (q->form == RPC_V1 && q->method->is_for_machines) return JSON_SHORT_KEYS;
    if (q->form == RPC_V1) return JSON_STRICT | JSON_SHORT_KEYS | (q->method->removes ? JSON_EXPLICIT : 0);
    return q->method->removes ? JSON_GSON | JSON_STRICT : JSON_GSON;
}

/* True, with the reason: the call would kill or delete everything because it does not say what. */
static bool selects_nothing(const struct rpc_request *q, struct buf *why)
{
    const struct api_task_query *query = method_query(q->method, q->args);
    if (q->form != RPC_V1 || !q->method->removes || !query || !store_query_is_unlimited(query)) return false;
    buf_adds(why, "query: selects every task; add a filter, such as \"statuses\"");
    return true;
}

static bool read_json_args(struct rpc_request *q, const struct api_server_info *server, struct rpc_answer *a)
{
    const struct tdesc *d = q->method->idl->args;
    struct str body = skip_blanks(q->body).n ? q->body : STR("{}");
    struct buf detail = { 0 }, text = { 0 };
    q->args = arena_alloc(&q->arena, d->size);
    assert(q->args);
    int err = json_read(body.p, body.n, d, q->args, &q->arena, json_flags(q) | JSON_REQUEST, &detail);
    if (err == ERR_TOO_BIG) {
        rpc_reject(q, server, str_c(buf_cstr(&detail)), a);
        buf_release(&detail);
        return false;
    }
    const char *option = !err && q->form == RPC_BETA && q->method->writes ? option_in_body(body) : NULL;
    if (option)
        return rpc_reject(q, server,
                          arena_strf(&q->arena, "An argument is unknown. Did you mean ?%s in the URL?", option), a);
    if (!err && q->form == RPC_V1) rpc_complete_job(method_job_configuration(q->method, q->args));
    if (!err && !selects_nothing(q, &detail)) return true;
    explain_json(q->form, body, detail.len ? buf_cstr(&detail) : err_str(err), &text);
    buf_release(&detail);
    return answer_error(q->form, 400, server, &text, a);
}

/* A few bytes can describe a large value, so the memory for the arguments depends on the size of the body. */
static size_t memory_for_arguments(struct str body)
{
    size_t bytes = ((size_t)body.n + LIMIT_INLINE_DECODE_BYTES) * LIMIT_REQUEST_EXPANSION;
    return bytes < LIMIT_REQUEST_MEMORY ? bytes : LIMIT_REQUEST_MEMORY;
}

static bool check_preferences(struct request_check *check, const struct api_task_config *config)
{
    struct arena scratch = { 0 };
    struct policy policy;
    policy_init(&policy, config, &(struct sched_config){ 0 }, &scratch);
    arena_release(&scratch);
    if (!policy.exceeds_limits) return true;
    if (policy.n_dropped) {
        (void)snprintf(check->rule, sizeof(check->rule), "must have at most %d aurora.prefer entries (got %u)",
                       LIMIT_PREFERENCES, policy.n_preferences + policy.n_dropped);
        return false;
    }
    (void)snprintf(check->rule, sizeof(check->rule),
                   "must have at most %d aurora.prefer entries, with at most %d values in total (got %zu values)",
                   LIMIT_PREFERENCES, LIMIT_PREFERRED_VALUES, policy_count_values(config));
    return false;
}

static bool is_within_limits(const struct rpc_request *q, const struct api_server_info *server, struct rpc_answer *a)
{
    struct request_check check = { .check_metadata = check_preferences };
    return request_check_limits(&check, q->method->idl->args, q->args) || reject_field(q, server, &check, a);
}

bool rpc_read_args(struct rpc_request *q, const struct api_server_info *server, struct rpc_answer *a)
{
    struct arena head = q->arena;
    q->arena = (struct arena){ .max_bytes = memory_for_arguments(q->body) };

    bool is_thrift = q->sent_form == RPC_TJSON || q->sent_form == RPC_TBINARY;
    bool ok = is_thrift ? read_thrift_args(q, server, a) : rpc_take_body_as_job_file(q) || read_json_args(q, server, a);

    /* The values of a release multiply the work of reading its file, so they are checked before that too. */
    if (ok && rpc_has_release_file(q)) ok = is_within_limits(q, server, a);
    ok = ok && rpc_parse_job_file(q, server, a) && is_within_limits(q, server, a);
    q->body = (struct str){ 0 };

    if (ok) {
        /* The commands need sorted sets. Large requests are read on another thread, so sort them there. */
        thrift_sort(q->method->idl->args, q->args);
        arena_join(&head, &q->arena);
    } else {
        /* A rejected call may still wait for its turn, and must not hold its arguments meanwhile. */
        arena_release(&q->arena);
        q->args = NULL;
        q->n_warnings = 0;
    }
    q->arena = head;
    return ok;
}

void rpc_request_release(struct rpc_request *q)
{
    arena_release(&q->arena);
    *q = (struct rpc_request){ 0 };
}

/* ---------------- answers ---------------- */

static int write_body(const struct rpc_request *q, const struct api_response *response, struct buf *out)
{
    switch (q->form) {
    case RPC_TBINARY:
        return tbinary_reply_write(out, q->name, q->seqid, &api_response_desc, response);
    case RPC_TJSON:
        return tjson_reply_write(out, q->name, q->seqid, &api_response_desc, response);
    case RPC_BETA:
        return json_write(out, &api_response_desc, response, JSON_GSON);
    default:
        return json_write(out, &api_response_desc, response, JSON_PLAIN);
    }
}

static void write_unwritable(const struct rpc_request *q, const struct api_response *response, int err,
                             struct rpc_answer *a)
{
    struct buf text = { 0 };
    buf_addf(&text, "The response of %s cannot be written: %s", q->method->idl->name, err_str(err));
    buf_reset(&a->body);
    if (q->form == RPC_TBINARY || q->form == RPC_TJSON)
        answer_exception(q, buf_cstr(&text), RPC_INTERNAL_ERROR, a);
    else
        rpc_write_error(q->form, 500, API_RESPONSE_CODE_ERROR, response->server_info, buf_str(&text), a);
    buf_release(&text);
}

static int status_of(enum api_response_code code)
{
    static const int statuses[] = {
        [API_RESPONSE_CODE_INVALID_REQUEST] = 400, [API_RESPONSE_CODE_OK] = 200,
        [API_RESPONSE_CODE_ERROR] = 500,           [API_RESPONSE_CODE_WARNING] = 200,
        [API_RESPONSE_CODE_AUTH_FAILED] = 403,     [API_RESPONSE_CODE_JOB_UPDATING_ERROR] = 409,
        [API_RESPONSE_CODE_ERROR_TRANSIENT] = 503,
    };
    assert((size_t)code < sizeof(statuses) / sizeof(statuses[0]));
    return statuses[code];
}

void rpc_write_head(const struct rpc_request *q, const struct api_response *response, struct rpc_answer *a)
{
    a->status = q->form == RPC_V1 ? status_of(response->response_code) : 200;
    a->content_type = type_of(q->form);
}

int rpc_write_part(const struct rpc_request *q, const struct api_response *response, struct tencoder *e, bool restart,
                   struct buf *out, size_t until)
{
    static const struct tsyntax *const syntaxes[] = {
        [RPC_V1] = &json_syntax, [RPC_BETA] = &json_syntax, [RPC_TJSON] = &tjson_syntax, [RPC_TBINARY] = &tbinary_syntax
    };
    if (restart) {
        e->syntax = syntaxes[q->form];
        e->flags = q->form == RPC_BETA ? JSON_GSON : JSON_PLAIN;
        if (e->syntax->begin_reply) e->syntax->begin_reply(out, q->name, q->seqid);
        tencoder_begin(e, &api_response_desc, response, out);
    }
    int more = tencoder_continue(e, out, until);
    if (!more) buf_add_str(out, e->syntax->reply_end);
    return more;
}

void rpc_write(const struct rpc_request *q, const struct api_response *response, struct rpc_answer *a)
{
    rpc_write_head(q, response, a);
    int rv = write_body(q, response, &a->body);
    if (rv != 0) write_unwritable(q, response, rv, a);
}

void rpc_write_error(enum rpc_form form, int status, enum api_response_code code, const struct api_server_info *server,
                     struct str message, struct rpc_answer *a)
{
    struct api_response_detail detail = { .message = message };
    struct api_response r = rpc_failure(code, server, &detail);
    a->status = status;
    a->content_type = TYPE_JSON;
    int rv = json_write(&a->body, &api_response_desc, &r, form == RPC_BETA ? JSON_GSON : JSON_PLAIN);
    assert(rv == 0);
}
