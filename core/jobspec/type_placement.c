/* The field types of `where` and `prefer`. */
#include "core/jobspec/field.h"

/* Aurora's files pack lists, negations and limits into one string. Here they would be compared literally. */
static void warn_about_aurora_syntax(struct draft *d, const struct node *at, struct str value)
{
    const char *instead = NULL;
    if (strchr(value.p, ',')) instead = "for several values, write a list";
    if (value.p[0] == '!') instead = "to exclude a value, write \"not NAME\": \"value\"";
    if (strncmp(value.p, "limit:", 6) == 0) instead = "for a limit, write \"per NAME\": 1";
    if (instead)
        report_warning(d->report, at, "%s in \"where\" is compared literally; %s", report_quote(d->report, value),
                       instead);
}

static bool looks_like_misspelt_operator(struct str attribute)
{
    return strchr(attribute.p, ' ') || attribute.p[0] == '!' || strip_prefix(&attribute, "per_") ||
           strip_prefix(&attribute, "per-") || strip_prefix(&attribute, "not_") || strip_prefix(&attribute, "not-");
}

/* "per host": 2, "not zone": ["x"] or "rack": "a" */
static void read_constraint(struct draft *d, const struct field *f, const struct node *entry)
{
    struct api_constraint *c = DRAFT_APPEND(d, d->task, constraints);
    c->constraint = ARENA_NEW(d->arena, struct api_task_constraint);
    c->name = entry->name;
    bool is_limit = strip_prefix(&c->name, "per "), negated = !is_limit && strip_prefix(&c->name, "not ");
    if (looks_like_misspelt_operator(c->name))
        report_warning(d->report, entry, "%s is read as an attribute name; the forms are \"per NAME\" and \"not NAME\"",
                       report_quote(d->report, c->name));

    if (is_limit) {
        struct field limit = { .name = "where.per NAME" };
        struct scalar most;
        if (!field_parse(d, &limit, &field_type_integer, entry, &most)) return;
        c->constraint->limit = ARENA_NEW(d->arena, struct api_limit_constraint);
        *c->constraint->limit = (struct api_limit_constraint){ true, (int32_t)most.number };
        return;
    }

    struct api_value_constraint *wanted = c->constraint->value = ARENA_NEW(d->arena, struct api_value_constraint);
    wanted->has_negated = wanted->has_values = true;
    wanted->negated = negated;
    for (const struct node *item = first_item(entry); item; item = next_item(entry, item)) {
        struct str value = read_word(d, f, item);
        warn_about_aurora_syntax(d, item, value);
        *DRAFT_APPEND(d, wanted, values) = value;
    }
}

static void read_constraints(struct draft *d, const struct field *f, const struct node *n)
{
    for (const struct node *entry = n->first; entry; entry = entry->next) read_constraint(d, f, entry);
}

static void write_values(const struct draft *d, struct str attribute, const struct api_value_constraint *wanted,
                         struct buf *out)
{
    json_add_name(out, arena_strf(d->arena, "%s%.*s", wanted->negated ? "not " : "", STR_ARG(attribute)));
    if (wanted->n_values != 1) buf_addc(out, '[');
    for (uint32_t i = 0; i < wanted->n_values; i++) json_add_string_element(out, wanted->values[i]);
    if (wanted->n_values != 1) buf_addc(out, ']');
}

static void write_constraints(const struct draft *d, const struct field *f, struct buf *out)
{
    (void)f;
    buf_addc(out, '{');
    for (uint32_t i = 0; i < d->task->n_constraints; i++) {
        const struct api_constraint *c = &d->task->constraints[i];
        if (c->constraint && c->constraint->value) write_values(d, c->name, c->constraint->value, out);
        if (c->constraint && c->constraint->limit) {
            json_add_name(out, arena_strf(d->arena, "per %.*s", STR_ARG(c->name)));
            text_i64(out, c->constraint->limit->limit);
        }
    }
    buf_addc(out, '}');
}

const struct field_type field_type_constraints = { "an object such as {\"rack\": [\"a\", \"b\"], \"per host\": 1}",
                                                   .is_object = true, .from_json = read_constraints,
                                                   .to_json = write_constraints };

/* ---- preferences: the metadata entry aurora.prefer.ATTRIBUTE is "a,b" or "!a,b" ---- */

static void read_preferences(struct draft *d, const struct field *f, const struct node *n)
{
    for (const struct node *entry = n->first; entry; entry = entry->next) {
        struct str attribute = entry->name;
        struct buf stored = { 0 };
        if (strip_prefix(&attribute, "not ")) buf_addc(&stored, '!');
        if (!attribute.n || strchr(attribute.p, ' '))
            report_error(d->report, entry, "a name in \"prefer\" must be \"ATTRIBUTE\" or \"not ATTRIBUTE\" (got %s)",
                         report_quote(d->report, entry->name));
        if (!first_item(entry)) report_mismatch(d, f, entry, f->type->expected);

        for (const struct node *item = first_item(entry); item; item = next_item(entry, item)) {
            struct str value = read_word(d, f, item);
            if (!value.n || value.p[0] == '!' || strchr(value.p, ',')) report_mismatch(d, f, item, f->type->expected);
            if (item != first_item(entry)) buf_addc(&stored, ',');
            buf_add_str(&stored, value);
        }
        draft_add_metadata(d, arena_strf(d->arena, PREFERENCE_PREFIX "%.*s", STR_ARG(attribute)),
                           buf_take(&stored, d->arena));
    }
}

bool metadata_is_preference(const struct api_metadata *m)
{
    struct str attribute = m->key;
    return strip_prefix(&attribute, PREFERENCE_PREFIX) && m->value.n && !str_eq(m->value, STR("!"));
}

static void write_preferences(const struct draft *d, const struct field *f, struct buf *out)
{
    (void)f;
    buf_addc(out, '{');
    for (uint32_t i = 0; i < d->task->n_metadata; i++) {
        struct api_metadata m = d->task->metadata[i];
        if (!metadata_is_preference(&m)) continue;

        struct api_value_constraint wanted = { .negated = strip_prefix(&m.value, "!") };
        while (m.value.n) *DRAFT_APPEND(d, &wanted, values) = str_cut(&m.value, ',');
        strip_prefix(&m.key, PREFERENCE_PREFIX);
        write_values(d, m.key, &wanted, out);
    }
    buf_addc(out, '}');
}

const struct field_type field_type_preferences = {
    "an object such as {\"disk\": [\"ssd\", \"nvme\"], \"not rack\": \"a\"}",
    .is_object = true,
    .from_json = read_preferences,
    .to_json = write_preferences,
};
