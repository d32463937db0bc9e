/* Reads and writes an object by the table of fields. */
#include "core/jobspec/field.h"
#include "core/thrift/value.h"

#include <assert.h>
#include <stdlib.h>

#define SECTION(title)
#define FIELD(name_, type_, description, ...) { .name = name_, .type = &field_type_##type_, __VA_ARGS__ },
const struct field job_fields[] = {
#include "core/jobspec/fields.def"
    { 0 }
};

const struct field *field_named(const char *name)
{
    const struct field *f = job_fields;
    while (f->name && strcmp(f->name, name) != 0) f++;
    assert(f->name);
    return f;
}

/* In these two, a `group` of NULL is the job itself. */
static const char *name_in_group(const struct field *f, const struct field *group)
{
    return group ? f->name + strlen(group->name) + 1 : f->name;
}

/* The field after `f`, or the first one if `f` is the group; NULL after the last. */
static const struct field *next_in_group(const struct field *f, const struct field *group)
{
    f = f ? f + 1 : job_fields;
    if (!group) {
        while (f->name && strchr(f->name, '.')) f++;
        return f->name ? f : NULL;
    }

    /* The fields of a group follow it in the table. */
    if (!f->name || !strchr(f->name, '.')) return NULL;
    assert(strncmp(f->name, group->name, strlen(group->name)) == 0);
    return f;
}

/* ---- reading ---- */

bool field_parse(struct draft *d, const struct field *f, const struct field_type *type, const struct node *n,
                 struct scalar *ret)
{
    *ret = (struct scalar){ 0 };
    if (!type->parse(d, f, n, ret)) return report_mismatch(d, f, n, type->expected);
    if (!type->is_numeric || (ret->number >= f->min && ret->number <= field_max(f))) return true;

    bool too_small = ret->number < f->min;
    struct str rule = arena_strf(d->arena, "at %s %.15g%s", too_small ? "least" : "most",
                                 too_small ? f->min : field_max(f), type->unit ? type->unit : "");
    return report_mismatch(d, f, n, rule.p);
}

static bool is_default(const struct field *f, struct scalar value)
{
    struct buf json = { 0 };
    f->type->format(f, value, &json);
    bool same = f->initial && strcmp(buf_cstr(&json), f->initial) == 0;
    buf_release(&json);
    return same;
}

void field_read(struct draft *d, const struct field *f, const struct node *n)
{
    bool is_given = n != NULL;
    if (!n && f->with_routes && task_has_routes(d->task)) n = node_read(str_c(f->with_routes), d->arena);
    if (!n && f->initial) n = node_read(str_c(f->initial), d->arena);
    if (!n) return;
    if (f->type->is_object && n->kind != NODE_OBJECT) {
        report_mismatch(d, f, n, f->type->expected);
        return;
    }

    struct scalar value;
    bool stores_default = !f->metadata && !f->needs_0_4; /* it would change every job that an older release stored */
    if (f->type->from_json)
        f->type->from_json(d, f, n);
    else if (field_parse(d, f, f->type, n, &value) && (stores_default || !is_default(f, value)))
        field_store(d, f, value);

    /* Mark a shutdown delay that only equals the default, because the default may end early. */
    if (is_given && f->with_routes && task_has_default_delay(d->task))
        draft_add_metadata(d, STR(OPTION_DELAY_IS_CHOSEN), STR("true"));
}

void fields_read(struct draft *d, const struct field *group, const struct node *object)
{
    const char *known[sizeof(job_fields) / sizeof(*job_fields)] = { 0 }, **next = known;
    for (const struct field *f = group; (f = next_in_group(f, group));) *next++ = name_in_group(f, group);
    if (object) report_unknown_fields(d, group, object, known);

    for (const struct field *f = group; (f = next_in_group(f, group)) && !d->report->error.text.p;) {
        const struct node *n = given_field(object, name_in_group(f, group));
        if (!n && f->required) report_error(d->report, object, "field \"%s\" is required", f->name);
        field_read(d, f, n);
    }
}

int compare_node_names(const void *a, const void *b)
{
    return str_cmp((*(const struct node *const *)a)->name, (*(const struct node *const *)b)->name);
}

const struct node **entries_by_name(const struct draft *d, const struct node *object)
{
    const struct node **entries = ARENA_ARRAY(d->arena, const struct node *, node_count(object) + 1);
    size_t count = 0;
    for (const struct node *n = object->first; n; n = n->next)
        if (!n->is_repeated) entries[count++] = n;
    qsort((void *)entries, count, sizeof(const struct node *), compare_node_names);
    return entries;
}

const char *entry_field_name(const struct draft *d, const struct node *n)
{
    /* The job itself has no name: it is the root, or an element of a list. */
    const char *quoted = report_quote(d->report, n->name);
    struct str name = { quoted + 1, (uint32_t)(strrchr(quoted, '"') - quoted - 1) };
    if (!n->parent || !n->parent->name.p) return arena_str(d->arena, name).p;
    return arena_textf(d->arena, "%s.%.*s", entry_field_name(d, n->parent), STR_ARG(name));
}

/* ---- writing ---- */

void field_write(const struct draft *d, const struct field *f, const char *name, struct buf *out)
{
    /* Leave the default shutdown delay out, because a file that has the field means another thing. */
    if (f->with_routes && task_has_default_delay(d->task)) return;

    struct buf json = { 0 };
    struct scalar value;
    if (f->type->to_json)
        f->type->to_json(d, f, &json);
    else if (f->type->format && field_load(d, f, &value) && (f->always_written || !is_default(f, value)))
        f->type->format(f, value, &json);

    /* Write the usual default if the file would otherwise get that of routes. */
    if (!json.len && f->with_routes && task_has_routes(d->task)) buf_adds(&json, f->initial);

    const char *text = buf_cstr(&json);
    if (json.len && strcmp(text, "[]") != 0 && (strcmp(text, "{}") != 0 || f->stored)) {
        json_add_name(out, str_c(name));
        buf_add(out, text, json.len);
    }
    buf_release(&json);
}

void fields_write(const struct draft *d, const struct field *group, struct buf *out)
{
    buf_addc(out, '{');
    for (const struct field *f = group; (f = next_in_group(f, group));) field_write(d, f, name_in_group(f, group), out);
    buf_addc(out, '}');
}

/* ---- groups ---- */

static void read_group(struct draft *d, const struct field *f, const struct node *n)
{
    assert(f != NULL);
    if (n->kind != NODE_OBJECT) {
        report_mismatch(d, f, n, arena_textf(d->arena, "an object such as {\"%s\": ...}", name_in_group(f + 1, f)));
        return;
    }
    fields_read(d, f, n);
    if (f->finish && !d->report->error.text.p) f->finish(d, n);
}

static void write_group(const struct draft *d, const struct field *f, struct buf *out)
{
    if (f->stored) {
        struct slot_ref slot = field_locate(d, f, false);
        if (!slot.owner || !tfield_is_set(slot.field, slot.owner)) return;
    }
    fields_write(d, f, out);
}

const struct field_type field_type_group = { .from_json = read_group, .to_json = write_group };
