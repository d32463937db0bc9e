#include "core/thrift/field_limits.h"

#include "core/base/err.h"
#include "core/thrift/command_task.h"
#include "core/thrift/value.h"

#include <stdio.h>

/* ---------------- errors ---------------- */

static bool is_at_most(struct request_check *check, size_t n, uint32_t limit, const char *unit)
{
    if (n <= limit) return true;
    (void)snprintf(check->rule, sizeof(check->rule), "must have at most %u %s (got %zu)", limit, unit, n);
    return false;
}

bool request_check_count(struct request_check *check, const struct tfield *f, uint32_t n)
{
    return !check || is_at_most(check, n, f->max_elements, "elements");
}

int request_check_wrong_type(struct request_check *check, const struct tfield *f, unsigned sent)
{
    static const char *const names[] = {
        [TT_BOOL] = "bool", [TT_I8] = "i8",   [TT_DOUBLE] = "double", [TT_I16] = "i16",
        [TT_I32] = "i32",   [TT_I64] = "i64", [TT_STRING] = "string", [TT_STRUCT] = "struct",
        [TT_MAP] = "map",   [TT_SET] = "set", [TT_LIST] = "list",
    };
    if (!check || !check->exact_types) return 0;
    (void)snprintf(check->rule, sizeof(check->rule), "must have the type %s (got %s)", names[f->type.type],
                   names[sent]);
    return ERR_INVALID;
}

static void prepend_to_path(struct request_check *check, const char *name)
{
    struct buf path = { 0 };
    buf_addf(&path, "%s%s%s", name, *check->path ? "." : "", check->path);
    (void)snprintf(check->path, sizeof(check->path), "%s", buf_cstr(&path));
    buf_release(&path);
}

int request_check_locate(struct request_check *check, const struct tfield *f, int err)
{
    if (check && f) prepend_to_path(check, f->name);
    return err;
}

/* ---------------- limits of a decoded value ---------------- */

struct totals {
    size_t bytes, elements;
};

static bool check_struct(struct request_check *check, const struct tdesc *d, const void *obj, struct totals *sum);

static const void *element_at(const struct tfield *f, const void *obj, uint32_t i)
{
    return (const char *)*tfield_array(f, obj) + i * ttype_size(f->type.elem);
}

static const struct str *key_at(const struct tfield *f, const void *obj, uint32_t i)
{
    return (const struct str *)*tfield_keys(f, obj) + i;
}

static bool check_value(struct request_check *check, const struct tfield *f, const struct ttypedesc *t,
                        const void *value, struct totals *sum)
{
    if (t->type == TT_STRUCT) return check_struct(check, t->st, value, sum);
    if (t->type != TT_STRING) return true;
    const struct str *string = value;
    sum->bytes += string->n;
    return is_at_most(check, string->n, f->max_bytes, t == &f->type ? "bytes" : "bytes in each string");
}

static bool check_field(struct request_check *check, const struct tfield *f, const void *obj, struct totals *sum)
{
    const struct ttypedesc *t = &f->type;
    if (!ttype_is_container(t->type)) return check_value(check, f, t, tfield_value(f, obj), sum);

    uint32_t n = *tfield_count(f, obj);
    if (!request_check_count(check, f, n)) return false;
    sum->elements += n;
    for (uint32_t i = 0; i < n; i++) {
        if (t->key && !check_value(check, f, t->key, key_at(f, obj, i), sum)) return false;
        if (!check_value(check, f, t->elem, element_at(f, obj, i), sum)) return false;
    }
    return true;
}

/* The data of CommandExecutor may be a struct in JSON, which the scheduler decodes at each launch. Its other errors
 * are left to the validation of the job. */
static bool check_command_task(struct request_check *check, const struct api_executor_config *executor)
{
    if (!executor_data_bytes(executor) || !executor_runs_command(executor)) return true;
    struct arena scratch = { 0 };
    struct api_command_task task;
    (void)command_task_read(executor_data(executor, &scratch), &scratch, &task, NULL);
    bool ok = request_check_limits(check, &api_command_task_desc, &task);
    if (!ok) prepend_to_path(check, "data");
    arena_release(&scratch);
    return ok;
}

static bool check_struct(struct request_check *check, const struct tdesc *d, const void *obj, struct totals *sum)
{
    struct totals own = { 0 };
    for (uint32_t i = 0; i < d->n_fields; i++) {
        const struct tfield *f = &d->fields[i];
        if (!tfield_is_set(f, obj) || check_field(check, f, obj, &own)) continue;
        prepend_to_path(check, f->name);
        return false;
    }
    if (d == &api_executor_config_desc && !check_command_task(check, obj)) return false;
    if (d == &api_task_config_desc && check->check_metadata && !check->check_metadata(check, obj)) {
        prepend_to_path(check, "metadata");
        return false;
    }

    sum->bytes += own.bytes;
    sum->elements += own.elements;
    if (d->max_total_bytes && !is_at_most(check, own.bytes, d->max_total_bytes, "bytes in total")) return false;
    return !d->max_total_elements || is_at_most(check, own.elements, d->max_total_elements, "elements in total");
}

bool request_check_limits(struct request_check *check, const struct tdesc *d, const void *obj)
{
    struct totals sum = { 0 };
    return check_struct(check, d, obj, &sum);
}

/* ---------------- size ---------------- */

/* What a value takes apart from the bytes of strings: its name or tag, digits, punctuation. */
enum { VALUE_OVERHEAD_BYTES = 16 };

static size_t estimate_value(const struct ttypedesc *t, const void *value, size_t enough)
{
    if (t->type == TT_STRUCT) return VALUE_OVERHEAD_BYTES + thrift_estimate_size(t->st, value, enough);
    return VALUE_OVERHEAD_BYTES + (t->type == TT_STRING ? ((const struct str *)value)->n : 0);
}

size_t thrift_estimate_size(const struct tdesc *d, const void *obj, size_t enough)
{
    size_t size = 0;
    for (uint32_t i = 0; i < d->n_fields && size <= enough; i++) {
        const struct tfield *f = &d->fields[i];
        if (!tfield_is_set(f, obj)) continue;
        if (!ttype_is_container(f->type.type)) {
            size += estimate_value(&f->type, tfield_value(f, obj), enough - size);
            continue;
        }
        for (uint32_t k = 0; k < *tfield_count(f, obj) && size <= enough; k++) {
            size += estimate_value(f->type.elem, element_at(f, obj, k), enough - size);
            if (f->type.key) size += key_at(f, obj, k)->n;
        }
    }
    return size;
}
