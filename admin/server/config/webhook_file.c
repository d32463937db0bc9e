#include "admin/server/config/webhook_file.h"

#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/thrift/thrift.h"

#include "api.gen.h"

#include <cjson/cJSON.h>

static int fail(struct buf *err_text, const char *what, const char *which)
{
    buf_addf(err_text, "flag -webhook_config: %s%s", what, which);
    return ERR_INVALID;
}

static int read_headers(struct webhook_settings *s, const cJSON *json, struct arena *a, struct buf *err_text)
{
    const cJSON *header;
    if (!cJSON_IsObject(json)) return fail(err_text, "\"headers\" must be an object", "");
    if (cJSON_GetArraySize(json) > LIMIT_WEBHOOK_HEADERS) return fail(err_text, "too many headers", "");
    s->headers = ARENA_ARRAY(a, struct http_header, (size_t)cJSON_GetArraySize(json));
    cJSON_ArrayForEach(header, json)
    {
        if (!cJSON_IsString(header) || strpbrk(header->valuestring, "\r\n") || strpbrk(header->string, "\r\n: "))
            return fail(err_text, "not a header: ", header->string);
        s->headers[s->n_headers++] =
            (struct http_header){ arena_str(a, str_c(header->string)), arena_str(a, str_c(header->valuestring)) };
    }
    return 0;
}

static int read_statuses(struct webhook_settings *s, const cJSON *json, struct buf *err_text)
{
    const struct tenum *e = &api_schedule_status_enum;
    const cJSON *status;
    if (!json || cJSON_IsNull(json)) {
        s->statuses = UINT32_MAX;
        return 0;
    }
    if (!cJSON_IsArray(json)) return fail(err_text, "\"statuses\" must be an array", "");
    cJSON_ArrayForEach(status, json)
    {
        const char *name = cJSON_IsString(status) ? status->valuestring : "?";
        uint32_t i = 0;
        while (i < e->n && strcmp(e->names[i], name) != 0) i++;
        if (strcmp(name, "*") == 0)
            s->statuses = UINT32_MAX;
        else if (i == e->n)
            return fail(err_text, "there is no status ", name);
        else
            s->statuses |= UINT32_C(1) << e->values[i];
    }
    return 0;
}

static int read_members(struct webhook_settings *s, const cJSON *root, struct arena *a, struct buf *err_text)
{
    static const char *const known[] = { "headers", "targetURL", "timeoutMsec", "statuses" };
    const cJSON *url = cJSON_GetObjectItemCaseSensitive(root, "targetURL");
    const cJSON *timeout = cJSON_GetObjectItemCaseSensitive(root, "timeoutMsec"), *member;
    cJSON_ArrayForEach(member, root)
    {
        size_t i = 0;
        while (i < 4 && strcmp(known[i], member->string) != 0) i++;
        if (i == 4) return fail(err_text, "unknown member ", member->string);
    }
    if (!cJSON_IsString(url) ||
        (strncasecmp(url->valuestring, "http://", 7) != 0 && strncasecmp(url->valuestring, "https://", 8) != 0))
        return fail(err_text, "\"targetURL\" must begin with http:// or https://", "");
    if (!cJSON_IsNumber(timeout) || timeout->valuedouble < 1 || timeout->valuedouble > INT32_MAX)
        return fail(err_text, "\"timeoutMsec\" must be a positive number", "");
    s->url = arena_str(a, str_c(url->valuestring));
    s->timeout_ms = (uint64_t)timeout->valuedouble;
    int err = read_headers(s, cJSON_GetObjectItemCaseSensitive(root, "headers"), a, err_text);
    return err ? err : read_statuses(s, cJSON_GetObjectItemCaseSensitive(root, "statuses"), err_text);
}

int webhook_file_read(struct webhook_settings *s, struct str json, struct arena *a, struct buf *err_text)
{
    *s = (struct webhook_settings){ 0 };
    cJSON *root = cJSON_ParseWithLength(json.p, json.n);
    int err = cJSON_IsObject(root) ? read_members(s, root, a, err_text) : fail(err_text, "not a JSON object", "");
    cJSON_Delete(root);
    return err;
}
