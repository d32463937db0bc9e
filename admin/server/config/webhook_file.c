#include "admin/server/config/webhook_file.h"

#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/quantity.h"
#include "core/thrift/thrift.h"

#include "api.gen.h"

static int read_headers(struct webhook_settings *s, const struct json_file *f, const struct node *headers)
{
    if (!headers) return 0;
    if (headers->kind != NODE_OBJECT || node_count(headers) > LIMIT_WEBHOOK_HEADERS)
        return json_file_error(f, headers, "\"headers\" must be an object with at most %d fields",
                               LIMIT_WEBHOOK_HEADERS);

    s->headers = ARENA_ARRAY(f->arena, struct http_header, node_count(headers));
    for (const struct node *n = headers->first; n; n = n->next) {
        struct str name = arena_str(f->arena, n->name);
        if (!name.n || strcspn(name.p, "\r\n: ") != name.n)
            return json_file_error(f, n, "a header name must not be empty or contain a space or a colon");
        if (n->kind != NODE_STRING || strcspn(n->string.p, "\r\n") != n->string.n)
            return json_file_error(f, n, "header \"%s\" must be a string of one line", name.p);
        s->headers[s->n_headers++] = (struct http_header){ name, n->string };
    }
    return 0;
}

static int read_statuses(struct webhook_settings *s, const struct json_file *f, const struct node *list)
{
    if (!list || list->kind == NODE_NULL) {
        s->statuses = UINT32_MAX;
        return 0;
    }
    if (list->kind != NODE_ARRAY) return json_file_error(f, list, "\"statuses\" must be an array");

    for (const struct node *n = list->first; n; n = n->next) {
        int32_t status;
        if (str_eq(n->string, STR("*")))
            s->statuses = UINT32_MAX;
        else if (tenum_value(&api_schedule_status_enum, json_file_scalar(n), &status) < 0)
            return json_file_error(f, n, "\"%.*s\" is not a task status, such as FAILED", STR_ARG(n->string));
        else
            s->statuses |= UINT32_C(1) << status;
    }
    return 0;
}

int webhook_file_read(struct webhook_settings *s, struct json_file *f)
{
    *s = (struct webhook_settings){ 0 };
    const struct node *root = json_file_parse(f);
    if (!root || json_file_check_object(f, root, "the webhook", "targetURL, timeoutMsec, headers, statuses"))
        return ERR_INVALID;

    const struct node *url = node_member(root, "targetURL"), *timeout = node_member(root, "timeoutMsec");
    s->url = arena_str(f->arena, str_trim(json_file_scalar(url)));
    if (strncasecmp(s->url.p, "http://", 7) != 0 && strncasecmp(s->url.p, "https://", 8) != 0)
        return json_file_error(f, url ? url : root, "\"targetURL\" must begin with http:// or https://");

    double ms;
    if (!quantity_duration(json_file_scalar(timeout), QUANTITY_MS, QUANTITY_UNIT_OPTIONAL, &ms) || ms < 1 ||
        ms > INT32_MAX)
        return json_file_error(f, timeout ? timeout : root, "\"timeoutMsec\" must be a positive number or a duration");
    s->timeout_ms = (uint64_t)ms;

    int err = read_headers(s, f, node_member(root, "headers"));
    return err ? err : read_statuses(s, f, node_member(root, "statuses"));
}
