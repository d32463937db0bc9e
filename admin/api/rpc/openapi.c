#include "admin/api/rpc/openapi.h"

#include "admin/api/rpc/query.h"
#include "core/base/text.h"
#include "core/methods.h"
#include "build_info.h"

#include <assert.h>

/* The structs that are referred to and must be described. */
struct refs {
    const struct tdesc *v[256];
    uint32_t n;
};

static void refer(const struct tdesc *d, struct refs *refs)
{
    for (uint32_t i = 0; i < refs->n; i++)
        if (refs->v[i] == d) return;
    assert(refs->n < sizeof(refs->v) / sizeof(refs->v[0]));
    refs->v[refs->n++] = d;
}

static void write_text(const char *name, const char *text, struct buf *out)
{
    buf_addf(out, "\"%s\":", name);
    text_json_string(out, str_c(text), false);
}

/* ---------------- types ---------------- */

static void write_enum(const struct tenum *e, struct buf *out)
{
    buf_adds(out, "\"type\":\"string\",\"enum\":");
    for (uint32_t i = 0; i < e->n; i++) buf_addf(out, "%c\"%s\"", i ? ',' : '[', e->names[i]);
    buf_addc(out, ']');
}

/* Types that are neither structs nor containers. */
static void write_plain_type(const struct ttypedesc *t, struct buf *out)
{
    static const char *const types[] = {
        [TT_BOOL] = "\"type\":\"boolean\"",
        [TT_I8] = "\"type\":\"integer\",\"format\":\"int32\"",
        [TT_I16] = "\"type\":\"integer\",\"format\":\"int32\"",
        [TT_I32] = "\"type\":\"integer\",\"format\":\"int32\"",
        [TT_I64] = "\"type\":\"integer\",\"format\":\"int64\"",
        [TT_DOUBLE] = "\"type\":\"number\",\"format\":\"double\"",
        [TT_STRING] = "\"type\":\"string\"",
    };
    if (t->en)
        write_enum(t->en, out);
    else
        buf_adds(out, types[t->type]);
    if (t->is_binary) buf_adds(out, ",\"format\":\"byte\"");
}

/* The members of a schema object, without its braces. */
static void write_type(const struct ttypedesc *t, struct refs *refs, struct buf *out)
{
    switch (t->type) {
    case TT_STRUCT:
        refer(t->st, refs);
        buf_addf(out, "\"$ref\":\"#/components/schemas/%s\"", t->st->name);
        break;
    case TT_LIST:
    case TT_SET:
        buf_addf(out, "\"type\":\"array\",%s\"items\":{", t->type == TT_SET ? "\"uniqueItems\":true," : "");
        write_type(t->elem, refs, out);
        buf_addc(out, '}');
        break;
    case TT_MAP:
        buf_adds(out, "\"type\":\"object\",\"additionalProperties\":{");
        write_type(t->elem, refs, out);
        buf_addc(out, '}');
        break;
    default:
        write_plain_type(t, out);
    }
}

static void write_struct(const struct tdesc *d, struct refs *refs, struct buf *out)
{
    buf_adds(out, "{\"type\":\"object\",");
    /* Generators name a class after the title, and have a class Response of their own. */
    if (d == &api_response_desc) buf_adds(out, "\"title\":\"SchedulerResponse\",");
    if (d->is_union) buf_adds(out, "\"minProperties\":1,\"maxProperties\":1,");
    if (*d->doc) {
        write_text("description", d->doc, out);
        buf_addc(out, ',');
    }
    buf_adds(out, "\"properties\":{");
    for (uint16_t i = 0; i < d->n_fields; i++) {
        const struct tfield *f = &d->fields[i];
        buf_addf(out, "%s\"%s\":{", i ? "," : "", f->name);
        if (*f->doc && f->type.type != TT_STRUCT) { /* beside a reference nothing else counts */
            write_text("description", f->doc, out);
            buf_addc(out, ',');
        }
        write_type(&f->type, refs, out);
        buf_addc(out, '}');
    }
    buf_adds(out, "}}");
}

/* ---------------- methods ---------------- */

/* Whether a query parameter can say it in a simple way. */
static bool is_simple(const struct ttypedesc *t)
{
    if (t->type == TT_LIST || t->type == TT_SET) return t->elem->type != TT_LIST && is_simple(t->elem);
    return t->type == TT_STRUCT ? t->st == &api_job_key_desc : t->type != TT_MAP;
}

static void write_parameter_type(const struct ttypedesc *t, struct buf *out)
{
    bool is_list = t->type == TT_LIST || t->type == TT_SET;
    const struct ttypedesc *one = is_list ? t->elem : t;
    if (is_list) buf_adds(out, "\"type\":\"array\",\"items\":{");
    if (one->type == TT_STRUCT)
        buf_adds(out, "\"type\":\"string\",\"pattern\":\"^[^/]+/[^/]+/[^/]+$\"");
    else
        write_plain_type(one, out);
    if (is_list) buf_addc(out, '}');
}

#define STALE                                                                                                          \
    "{\"name\":\"stale\",\"in\":\"query\",\"description\":\"Accept a possibly stale response from a standby\","        \
    "\"schema\":{\"type\":\"boolean\"}}"

static void write_parameters(const struct method *m, struct buf *out)
{
    const struct tdesc *d = query_subject(m->idl->args);
    char separator = '[';
    if (method_may_be_stale(m)) {
        buf_adds(out, "[" STALE);
        separator = ',';
    }
    for (uint16_t i = 0; i < d->n_fields; i++) {
        const struct tfield *f = &d->fields[i];
        if (!is_simple(&f->type)) continue;
        buf_addf(out, "%c{\"name\":\"%s\",\"in\":\"query\",", separator, f->name);
        write_text("description", f->doc, out);
        buf_adds(out, ",\"schema\":{");
        write_parameter_type(&f->type, out);
        buf_adds(out, "}}");
        separator = ',';
    }
    buf_adds(out, separator == '[' ? "[]" : "]");
}

enum { AS_RESPONSE = 1, AS_TEXT = 2 };

#define HEADER(name, text, type)                                                                                       \
    ",\"headers\":{\"" name "\":{\"description\":\"" text "\",\"schema\":{\"type\":\"" type "\"}}}"

/* Every status that a call can get. The HTTP server rejects some requests before it knows their path, in plain text. */
static const struct {
    const char *status, *description;
    unsigned bodies;
    const char *headers;
} call_responses[] = {
    { "200", "OK or WARNING", AS_RESPONSE, "" },
    { "307", "This scheduler is a standby: repeat the request at the leader", 0,
      HEADER("Location", "The same request at the leader", "string") },
    { "400", "INVALID_REQUEST: the request cannot be read, or the scheduler rejects it", AS_RESPONSE | AS_TEXT, "" },
    { "401", "AUTH_FAILED: the credentials are missing or wrong", AS_RESPONSE,
      HEADER("WWW-Authenticate", "The mechanism", "string") },
    { "403", "AUTH_FAILED: the user, the origin or the host name is not allowed", AS_RESPONSE, "" },
    { "404", "INVALID_REQUEST: the leader is an older release without this method", AS_RESPONSE, "" },
    { "408", "The request was not complete in time", AS_TEXT, "" },
    { "409", "JOB_UPDATING_ERROR: the job is being updated, or has another revision", AS_RESPONSE, "" },
    { "413", "The body is too large", AS_TEXT, "" },
    { "414", "The URL is too long", AS_TEXT, "" },
    { "429", "This client has too many connections, requests or logins in progress", AS_TEXT, "" },
    { "431", "The headers are too large", AS_TEXT, "" },
    { "500", "ERROR", AS_RESPONSE, "" },
    { "503", "ERROR_TRANSIENT: there is no leader, or it is busy; retry later", AS_RESPONSE | AS_TEXT,
      HEADER("Retry-After", "Seconds", "integer") },
};
enum { CALL_RESPONSES = sizeof(call_responses) / sizeof(*call_responses) };

static void write_responses(const struct method *m, struct buf *out)
{
    buf_adds(out, "\"responses\":");
    for (size_t i = 0; i < CALL_RESPONSES; i++) {
        const char *status = call_responses[i].status;
        if (!m->writes && strcmp(status, "409") == 0) continue;
        buf_addf(out, "%c\"%s\":{\"$ref\":\"#/components/responses/%s\"}", i ? ',' : '{', status, status);
    }
    buf_addc(out, '}');
}

static void begin_operation(const struct method *m, const char *verb, const char *suffix, struct buf *out)
{
    buf_addf(out, "\"%s\":{\"operationId\":\"%s%s\",\"tags\":[\"%s\"],", verb, m->idl->name, suffix, m->idl->service);
    write_text("description", m->idl->doc, out);
    buf_addc(out, ',');
}

/* What every call that changes something may have. */
static const char options[] =
    "\"parameters\":[{\"name\":\"dryRun\",\"in\":\"query\",\"description\":\"Check everything, change nothing\","
    "\"schema\":{\"type\":\"boolean\"}},{\"name\":\"revision\",\"in\":\"query\",\"description\":\"The revision that "
    "the job must still "
    "have\",\"schema\":{\"type\":\"string\"}},{\"name\":\"consent\",\"in\":\"query\",\"description\":\"The digest that "
    "the call's plan must still "
    "have\",\"schema\":{\"type\":\"string\"}},{\"name\":\"Idempotency-Key\",\"in\":\"header\",\"description\":"
    "\"A retry with the same key returns the first response\",\"schema\":{\"type\":\"string\",\"maxLength\":255}}],";

static void write_method(const struct method *m, struct refs *refs, struct buf *out)
{
    buf_addf(out, "\"/api/v1/%s\":{", m->idl->name);
    begin_operation(m, "post", "", out);
    if (m->writes) buf_adds(out, options);
    if (method_may_be_stale(m)) buf_adds(out, "\"parameters\":[" STALE "],");
    buf_adds(out, "\"requestBody\":{\"content\":{\"application/json\":{\"schema\":");
    write_struct(m->idl->args, refs, out);
    buf_adds(out, "}}},");
    write_responses(m, out);
    buf_addc(out, '}');
    if (!m->writes) {
        buf_addc(out, ',');
        begin_operation(m, "get", "WithQuery", out);
        buf_adds(out, "\"parameters\":");
        write_parameters(m, out);
        buf_addc(out, ',');
        write_responses(m, out);
        buf_addc(out, '}');
    }
    buf_addc(out, '}');
}

/* ---------------- pages ---------------- */

#define RESPONSE_CONTENT "\"application/json\":{\"schema\":{\"$ref\":\"#/components/schemas/Response\"}}"
#define TEXT_CONTENT "\"text/plain\":{\"schema\":{\"type\":\"string\"}}"

/* Errors of pages have several types. Text comes first, since generated clients read the first type only. */
#define PAGE_ERROR                                                                                                     \
    "\"pageError\":{\"description\":\"The reason\",\"content\":{" TEXT_CONTENT                                         \
    ",\"text/html\":{\"schema\":{\"type\":\"string\"}},\"application/json\":{\"schema\":{\"type\":\"object\"}}}}"

/* `json_schema` has the members of the schema if the type is JSON. */
static void write_content(const char *type, const char *json_schema, struct buf *out)
{
    const char *schema = "\"type\":\"string\"";
    if (strcmp(type, "application/json") == 0) schema = json_schema;
    if (strcmp(type, "application/octet-stream") == 0) schema = "\"type\":\"string\",\"format\":\"binary\"";

    /* Generators know no lines of JSON. With the second type they return them as text. */
    buf_addf(out, "\"content\":{\"%s\":{\"schema\":{%s}}%s}", type, schema,
             strcmp(type, "application/x-ndjson") == 0 ? "," TEXT_CONTENT : "");
}

static void write_page(const struct openapi_page *page, struct buf *out)
{
    buf_addf(out, "\"%s\":{\"%s\":{\"operationId\":\"", page->path, page->verb);
    const char *last = strrchr(page->path, '/') + 1;
    buf_add(out, last, strcspn(last, "."));
    buf_adds(out, "Page\",\"tags\":[\"Pages\"],");
    write_text("description", page->description, out);

    buf_adds(out, ",\"parameters\":[");
    for (struct str rest = str_c(page->parameters); rest.n;) {
        struct str type = str_cut(&rest, ' '), name = str_cut(&type, ':');
        buf_addf(out, "{\"name\":\"%.*s\",\"in\":\"query\",\"schema\":{\"type\":\"%.*s\"}}%s", STR_ARG(name),
                 STR_ARG(type), rest.n ? "," : "");
    }

    buf_adds(out, "],");
    if (page->body_type) {
        buf_adds(out, "\"requestBody\":{");
        write_content(page->body_type, "\"type\":\"object\"", out);
        buf_adds(out, "},");
    }

    buf_adds(out, "\"responses\":{\"200\":{\"description\":\"OK\",");
    write_content(page->media_type, "", out);
    buf_adds(out, "},\"307\":{\"$ref\":\"#/components/responses/307\"},"
                  "\"default\":{\"$ref\":\"#/components/responses/pageError\"}}}}");
}

/* ---------------- the document ---------------- */

static void write_response_list(struct refs *refs, struct buf *out)
{
    static const char *const contents[] = {
        [0] = "",
        [AS_RESPONSE] = ",\"content\":{" RESPONSE_CONTENT "}",
        [AS_TEXT] = ",\"content\":{" TEXT_CONTENT "}",
        [AS_RESPONSE | AS_TEXT] = ",\"content\":{" RESPONSE_CONTENT "," TEXT_CONTENT "}",
    };
    refer(&api_response_desc, refs);
    for (size_t i = 0; i < CALL_RESPONSES; i++)
        buf_addf(out, "\"%s\":{\"description\":\"%s\"%s%s},", call_responses[i].status, call_responses[i].description,
                 call_responses[i].headers, contents[call_responses[i].bodies]);
    buf_adds(out, PAGE_ERROR);
}

/* The empty requirement makes a login optional. Whether one is needed depends on the scheduler's flags. */
static const char security[] = "\"security\":[{},{\"basic\":[]},{\"kerberos\":[]}]";
static const char security_schemes[] = "\"securitySchemes\":{\"basic\":{\"type\":\"http\",\"scheme\":\"basic\"},"
                                       "\"kerberos\":{\"type\":\"http\",\"scheme\":\"negotiate\"}}";

void openapi_write(const struct openapi_page *pages, size_t n_pages, struct buf *out)
{
    struct refs refs = { 0 };
    buf_addf(out, "{\"openapi\":\"3.0.3\",\"info\":{\"title\":\"Aurora scheduler\",\"version\":\"%s\"},%s,\"paths\":{",
             BUILD_VERSION, security);
    for (int i = 0; i < API_METHODS; i++) {
        if (i) buf_addc(out, ',');
        write_method(method_by_id(i), &refs, out);
    }
    for (size_t i = 0; i < n_pages; i++) {
        buf_addc(out, ',');
        write_page(&pages[i], out);
    }

    buf_addf(out, "},\"components\":{%s,\"responses\":{", security_schemes);
    write_response_list(&refs, out);
    buf_adds(out, "},\"schemas\":{");
    for (uint32_t i = 0; i < refs.n; i++) { /* describing one may add others */
        buf_addf(out, "%s\"%s\":", i ? "," : "", refs.v[i]->name);
        write_struct(refs.v[i], &refs, out);
    }
    buf_adds(out, "}}}");
}
