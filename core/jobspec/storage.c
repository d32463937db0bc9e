/* Where the value of a field is stored: at a path in the structs of the IDL, or in the metadata of the task. */
#include "core/jobspec/field.h"
#include "core/thrift/value.h"

#include <assert.h>
#include <math.h>

/* The capacity is implicit: the next power of two. */
void *draft_grow(struct arena *a, void *array, uint32_t count, size_t size)
{
    if (count & (count - 1)) return array;
    return arena_extend(a, array, count * size, (count ? 2 * (size_t)count : 1) * size);
}

static double scale_of(const struct field *f)
{
    return f->scale > 0 ? f->scale : 1;
}

/* ---- paths ---- */

static const struct tfield *idl_field(const struct tdesc *desc, struct str name)
{
    uint32_t hint = 0;
    const struct tfield *field = tdesc_field_by_name(desc, name, &hint);
    assert(field);
    return field;
}

/* Resources are a set of unions, so the last part of the path selects the element. */
static struct slot_ref locate_resource(const struct draft *d, struct str kind, bool create)
{
    assert(d->task);
    struct slot_ref slot = { .field = idl_field(&api_resource_desc, kind) };
    for (uint32_t i = 0; i < d->task->n_resources && !slot.owner; i++)
        if (tfield_is_set(slot.field, &d->task->resources[i])) slot.owner = &d->task->resources[i];
    if (!slot.owner && create) slot.owner = DRAFT_APPEND(d, d->task, resources);
    return slot;
}

static struct slot_ref locate_path(const struct draft *d, struct str path, bool create)
{
    if (strip_prefix(&path, "task.resources.")) return locate_resource(d, path, create);

    const struct {
        const char *prefix;
        const struct tdesc *desc;
        void *value;
    } roots[] = {
        { "job.", &api_job_configuration_desc, d->job },
        { "task.", &api_task_config_desc, d->task },
        { "command.", &api_command_task_desc, d->command },
        { "settings.", &api_job_update_settings_desc, d->settings },
    };
    size_t root = 0;
    while (!strip_prefix(&path, roots[root].prefix)) {
        root++;
        assert(root < sizeof(roots) / sizeof(*roots));
    }

    struct slot_ref slot = { roots[root].value, idl_field(roots[root].desc, str_cut(&path, '.')) };
    while (path.n && slot.owner) {
        const struct tdesc *desc = slot.field->type.st;
        void **child = tfield_at(slot.field, slot.owner);
        if (!*child && create) *child = arena_alloc(d->arena, desc->size);
        slot = (struct slot_ref){ *child, idl_field(desc, str_cut(&path, '.')) };
    }
    return slot;
}

struct slot_ref field_locate(const struct draft *d, const struct field *f, bool create)
{
    assert(f->stored);
    for (struct str alternatives = str_c(f->stored);;) {
        struct str path = str_cut(&alternatives, '|');
        struct slot_ref slot = locate_path(d, path, create && !alternatives.n);
        if (slot.owner || !alternatives.n) return slot;
    }
}

/* ---- metadata ---- */

void draft_add_metadata(struct draft *d, struct str key, struct str value)
{
    *DRAFT_APPEND(d, d->task, metadata) = (struct api_metadata){ key, value };
}

const struct field *field_of_metadata(struct str key)
{
    for (const struct field *f = job_fields; f->name; f++)
        if (f->metadata && !f->of_update && str_eq(key, str_c(f->metadata))) return f;
    return NULL;
}

bool field_decode_metadata(const struct field *f, struct str stored, struct scalar *ret)
{
    if (!stored.p) return false;
    if (f->type->is_numeric) {
        int64_t units;
        if (!text_parse_i64(stored, &units)) return false;
        *ret = (struct scalar){ .number = (double)units / scale_of(f) };
        return ret->number >= f->min && ret->number <= field_max(f);
    }

    struct buf json = { 0 };
    *ret = (struct scalar){ .text = stored };
    f->type->format(f, *ret, &json);
    bool valid = json.len > 0;
    buf_release(&json);
    return valid;
}

/* ---- values ---- */

void field_store(struct draft *d, const struct field *f, struct scalar value)
{
    double units = value.number * scale_of(f);
    if (f->metadata) {
        struct str text = value.text.p ? value.text : arena_strf(d->arena, "%lld", llround(units));
        if (f->of_update)
            *DRAFT_APPEND(d, &d->update, metadata) = (struct api_metadata){ str_c(f->metadata), text };
        else
            draft_add_metadata(d, str_c(f->metadata), text);
        return;
    }

    struct slot_ref slot = field_locate(d, f, true);
    assert(slot.owner);
    const struct ttypedesc *type = &slot.field->type;
    void *at = tfield_at(slot.field, slot.owner);
    if (type->type == TT_STRING) {
        assert(!type->is_long || !((struct long_str *)at)->parts);
        *(struct str *)at = value.text;
        return;
    }

    *tfield_has(slot.field, slot.owner) = true;
    if (type->en)
        tenum_value(type->en, value.text, at);
    else if (type->type == TT_BOOL)
        *(bool *)at = units != 0;
    else if (type->type == TT_DOUBLE)
        *(double *)at = units;
    else
        (void)tvalue_set_integer(type, at, llround(units));
}

bool field_is_set(const struct draft *d, const struct field *f)
{
    if (f->metadata) return task_option(d->task, f->metadata).p != NULL;
    struct slot_ref slot = field_locate(d, f, false);
    return slot.owner && tfield_is_set(slot.field, slot.owner);
}

bool field_load(const struct draft *d, const struct field *f, struct scalar *ret)
{
    if (f->metadata) {
        for (uint32_t i = 0; i < (f->of_update ? d->update.n_metadata : d->task->n_metadata); i++) {
            const struct api_metadata *m = f->of_update ? &d->update.metadata[i] : &d->task->metadata[i];
            if (str_eq(m->key, str_c(f->metadata)) && field_decode_metadata(f, m->value, ret)) return true;
        }
        return false;
    }

    struct slot_ref slot = field_locate(d, f, false);
    if (!slot.owner || !tfield_is_set(slot.field, slot.owner)) return false;
    const struct ttypedesc *type = &slot.field->type;
    const void *at = tfield_at(slot.field, slot.owner);

    *ret = (struct scalar){ 0 };
    if (type->type == TT_STRING)
        ret->text = tvalue_str(type, at, d->arena);
    else if (type->en)
        ret->text = str_c(tenum_name(type->en, *(const int32_t *)at));
    else if (type->type == TT_DOUBLE)
        ret->number = *(const double *)at;
    else
        ret->number = (double)tvalue_integer(type, at);
    ret->number /= scale_of(f);
    return isfinite(ret->number);
}
