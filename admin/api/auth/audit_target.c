#include "admin/api/auth/audit_target.h"

#include "core/base/limits.h"
#include "core/base/text.h"
#include "core/thrift/job_key.h"
#include "core/thrift/value.h"
#include "core/tokens/token_text.h"
#include "net/url.h"

enum { LIST_BYTES = LIMIT_AUDIT_BYTES / 16, VALUE_BYTES = 1024 };

/* The name in the audit line for a field of the IDL, or NULL. */
static const char *audit_key(const struct tfield *f)
{
    static const char *const keys[][2] = {
        { "hostNames", "hosts" },
        { "slaveHosts", "hosts" },
        { "ownerRole", "role" },
        { "role", "role" },
        { "environment", "environment" },
        { "jobName", "name" },
        { "jobKeys", "jobs" },
        { "taskId", "task" },
        { "taskIds", "tasks" },
        { "instances", "instances" },
        { "shardIds", "instances" },
        { "instanceIds", "instances" },
        { "status", "status" },
        { "statuses", "statuses" },
        { "backupId", "backup" },
        { "volumeId", "volume" },
        { "shared", "shared" },
        { "withData", "with_data" },
        { "source", "source" },
        { "instance", "instances" },
        { "host", "hosts" },
        { "name", "secret" },
        { "tokenName", "token" },
        { "grants", "grants" },
        { "replica", "replica" },
        { "oldReplica", "old_replica" },
        { "newReplica", "new_replica" },
        { "id", "update" },
    };
    if (f->type.type == TT_I32 && (strcmp(f->name, "instances") == 0 || strcmp(f->name, "count") == 0)) return "count";
    for (size_t i = 0; i < sizeof(keys) / sizeof(*keys); i++)
        if (strcmp(f->name, keys[i][0]) == 0) return keys[i][1];
    return NULL;
}

static struct str grant_text(const struct api_grant *g, struct arena *a)
{
    const char *kind = tenum_name(&api_grant_kind_enum, (int32_t)g->kind);
    return arena_strf(a, "%s%s%.*s", kind ? kind : "", g->value.p ? ":" : "", STR_ARG(g->value));
}

static struct str value_text(const struct ttypedesc *t, const void *value, struct arena *a)
{
    if (t->type == TT_STRING) return token_value_hide(*(const struct str *)value);
    if (t->st == &api_grant_desc) return grant_text(value, a);
    if (t->st == &api_job_key_desc) return job_key_text(value, a);
    if (t->type == TT_BOOL) return str_c(*(const bool *)value ? "true" : "false");
    if (t->type != TT_I32) return STR("");

    int32_t number = *(const int32_t *)value;
    const char *name = t->en ? tenum_name(t->en, number) : NULL;
    return name ? str_c(name) : arena_strf(a, "%d", number);
}

static void add_targets(struct buf *out, const struct tdesc *d, const void *obj, size_t list_bytes, struct arena *a)
{
    for (const struct tfield *f = d->fields; f < d->fields + d->n_fields; f++) {
        if (!tfield_is_set(f, obj)) continue;
        const struct tdesc *inner = f->type.st;
        if (inner == &api_hosts_desc || inner == &api_task_query_desc || inner == &api_job_update_key_desc)
            add_targets(out, inner, tfield_value(f, obj), list_bytes, a);

        const char *key = audit_key(f);
        uint32_t n = f->type.elem ? *tfield_count(f, obj) : 1, i = 0;
        if (!key || !n) continue;

        const struct ttypedesc *type = f->type.elem ? f->type.elem : &f->type;
        const char *values = f->type.elem ? *tfield_array(f, obj) : tfield_value(f, obj);
        buf_addf(out, " %s", key);
        for (size_t end = out->len + list_bytes; i < n && out->len < end; i++) {
            buf_addc(out, i ? ',' : '=');
            url_encode(utf8_cut(value_text(type, values + i * ttype_size(type), a), VALUE_BYTES), out);
        }
        if (i < n) buf_addf(out, " %s_omitted=%u", key, n - i);
    }
}

struct str audit_target(const struct tdesc *d, const void *args, bool succeeded, struct arena *a)
{
    struct buf text = { 0 };
    add_targets(&text, d, args, succeeded ? LIST_BYTES : LIMIT_LOG_VALUE_BYTES, a);
    return buf_take(&text, a);
}
