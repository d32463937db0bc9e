/* The scalar types of job fields. A number or a boolean may be in quotes, as templates and --bind produce it. */
#include "core/base/quantity.h"
#include "core/jobspec/field.h"
#include "core/thrift/update_watch.h"

#include <ctype.h>
#include <math.h>

/* A size of this many MB (16 TB) without a unit was probably meant in bytes. */
#define IMPLAUSIBLE_MB 16777216

/* The text of a string without surrounding spaces, or any other value as it was written. */
static struct str unquoted(const struct node *n)
{
    return n->kind == NODE_STRING ? str_trim(n->string) : n->source;
}

/* Compares with a lowercase word, ignoring case; '-' and ' ' stand for '_'. */
static bool is_spelling_of(struct str typed, struct str word)
{
    if (typed.n != word.n) return false;
    for (uint32_t i = 0; i < typed.n; i++) {
        int c = typed.p[i] == '-' || typed.p[i] == ' ' ? '_' : tolower((unsigned char)typed.p[i]);
        if (c != word.p[i]) return false;
    }
    return true;
}

/* ---- strings ---- */

struct str read_word(struct draft *d, const struct field *f, const struct node *n)
{
    if (n->kind == NODE_STRING) return n->string;
    if (n->kind == NODE_NUMBER || n->kind == NODE_BOOL) return arena_str(d->arena, n->source);
    report_mismatch(d, f, n, f->type->expected);
    return STR("");
}

static bool parse_string(struct draft *d, const struct field *f, const struct node *n, struct scalar *ret)
{
    (void)d, (void)f;
    ret->text = n->string;
    return n->kind == NODE_STRING;
}

static bool parse_port(struct draft *d, const struct field *f, const struct node *n, struct scalar *ret)
{
    ret->text = read_word(d, f, n);
    return n->kind == NODE_STRING || n->kind == NODE_NUMBER;
}

static bool parse_data(struct draft *d, const struct field *f, const struct node *n, struct scalar *ret)
{
    if (n->kind != NODE_OBJECT) return parse_string(d, f, n, ret);
    ret->text = executor_data_from_json(d->task->executor_config->name, n->source, d->arena);
    return true;
}

static void format_string(const struct field *f, struct scalar value, struct buf *out)
{
    (void)f;
    text_json_string(out, value.text, false);
}

const struct field_type field_type_string = { "a string", .parse = parse_string, .format = format_string };
const struct field_type field_type_port = { "a port name or number", .parse = parse_port, .format = format_string };
const struct field_type field_type_data = { "a string or an object", .parse = parse_data, .format = format_string };

/* ---- choices ---- */

static bool parse_choice(struct draft *d, const struct field *f, const struct node *n, struct scalar *ret)
{
    struct buf offered = { 0 };
    for (struct str rest = str_c(f->choices); rest.n;) {
        struct str stored = str_cut(&rest, ','), name = str_cut(&stored, '=');
        if (is_spelling_of(unquoted(n), name)) ret->text = arena_str(d->arena, stored.n ? stored : name);
        if (offered.len) buf_adds(&offered, rest.n ? ", " : " or ");
        text_json_string(&offered, name, false);
    }

    bool found = ret->text.p || report_mismatch(d, f, n, buf_cstr(&offered));
    buf_release(&offered);
    return found;
}

static void format_choice(const struct field *f, struct scalar value, struct buf *out)
{
    for (struct str rest = str_c(f->choices); rest.n;) {
        struct str stored = str_cut(&rest, ','), name = str_cut(&stored, '=');
        if (str_eq(value.text, stored.n ? stored : name)) text_json_string(out, name, false);
    }
}

const struct field_type field_type_choice = { "one of its choices", .parse = parse_choice, .format = format_choice };

/* ---- booleans and plain numbers ---- */

static bool parse_boolean(struct draft *d, const struct field *f, const struct node *n, struct scalar *ret)
{
    (void)d, (void)f;
    ret->number = is_spelling_of(unquoted(n), STR("true"));
    return ret->number != 0 || is_spelling_of(unquoted(n), STR("false"));
}

static void format_boolean(const struct field *f, struct scalar value, struct buf *out)
{
    (void)f;
    buf_adds(out, value.number != 0 ? "true" : "false");
}

static bool parse_integer(struct draft *d, const struct field *f, const struct node *n, struct scalar *ret)
{
    (void)d, (void)f;
    return text_parse_double(unquoted(n), &ret->number) && ret->number == floor(ret->number);
}

static bool parse_percentage(struct draft *d, const struct field *f, const struct node *n, struct scalar *ret)
{
    struct str text = unquoted(n);
    bool has_sign = text.n && text.p[text.n - 1] == '%';
    text.n -= has_sign;
    if (!text_parse_double(str_trim(text), &ret->number)) return false;

    if (!has_sign && ret->number > 0 && ret->number < 1)
        report_warning(d->report, n, "field \"%s\" is read as %g%%, not %g%%", f->name, ret->number, 100 * ret->number);
    return true;
}

static void format_number(const struct field *f, struct scalar value, struct buf *out)
{
    (void)f;
    json_add_number(out, value.number);
}

const struct field_type field_type_boolean = { "true or false", .parse = parse_boolean, .format = format_boolean,
                                               .is_numeric = true };
const struct field_type field_type_integer = { "a whole number", .parse = parse_integer, .format = format_number,
                                               .is_numeric = true };
const struct field_type field_type_percentage = { "a percentage such as 95", .parse = parse_percentage,
                                                  .format = format_number, .is_numeric = true };

/* An export has the percent sign, since a rate is often below 1%, and would cause a warning without it. */
static void format_rate(const struct field *f, struct scalar value, struct buf *out)
{
    (void)f;
    buf_addf(out, "\"%.15g%%\"", value.number);
}

const struct field_type field_type_rate = { "a percentage such as \"5%\"", "%", .parse = parse_percentage,
                                            .format = format_rate, .is_numeric = true };

/* ---- a number of instances, or a percentage of them ---- */

static bool parse_share(struct draft *d, const struct field *f, const struct node *n, struct scalar *ret)
{
    (void)f;
    struct max_unavailable share = max_unavailable_parse(unquoted(n));
    ret->text = arena_strf(d->arena, "%d%s", share.amount, share.is_percentage ? "%" : "");
    return share.amount > 0;
}

static void format_share(const struct field *f, struct scalar value, struct buf *out)
{
    (void)f;
    struct max_unavailable share = max_unavailable_parse(value.text);
    if (share.amount) buf_addf(out, share.is_percentage ? "\"%d%%\"" : "%d", share.amount);
}

const struct field_type field_type_share = { "a positive whole number, or a percentage from \"1%\" to \"100%\"",
                                             .parse = parse_share, .format = format_share };

/* ---- quantities ---- */

static bool parse_cpus(struct draft *d, const struct field *f, const struct node *n, struct scalar *ret)
{
    (void)d, (void)f;
    return text_parse_double(unquoted(n), &ret->number) || quantity_cpus(unquoted(n), &ret->number);
}

static bool parse_size(struct draft *d, const struct field *f, const struct node *n, struct scalar *ret)
{
    if (!text_parse_double(unquoted(n), &ret->number))
        return quantity_size(unquoted(n), QUANTITY_MB, QUANTITY_UNIT_OPTIONAL, &ret->number);

    if (ret->number != floor(ret->number) || ret->number >= IMPLAUSIBLE_MB)
        report_warning(d->report, n, "field \"%s\" has no unit and is read as %.15g MB", f->name, round(ret->number));
    return true;
}

static void format_size(const struct field *f, struct scalar value, struct buf *out)
{
    (void)f;
    bool in_gb = value.number > 0 && fmod(value.number, 1024) == 0;
    buf_addf(out, "\"%.0f %s\"", in_gb ? value.number / 1024 : value.number, in_gb ? "GB" : "MB");
}

static bool parse_duration(struct draft *d, const struct field *f, const struct node *n, struct scalar *ret)
{
    (void)d, (void)f;
    return text_parse_double(unquoted(n), &ret->number) ||
           quantity_duration(unquoted(n), QUANTITY_SECONDS, QUANTITY_UNIT_OPTIONAL, &ret->number);
}

static void format_duration(const struct field *f, struct scalar value, struct buf *out)
{
    (void)f;
    buf_addf(out, "\"%.15gs\"", value.number);
}

const struct field_type field_type_cpus = { "a number of CPUs such as 0.5 or \"500m\"", .parse = parse_cpus,
                                            .format = format_number, .is_numeric = true };
const struct field_type field_type_size = { "a size such as \"512 MB\" or \"4 GB\"", .unit = " MB", .parse = parse_size,
                                            .format = format_size, .is_numeric = true };
#define DURATION                                                                                                       \
    "a duration such as \"45s\" or \"5m\"", .unit = " seconds", .parse = parse_duration, .format = format_duration,    \
                                            .is_numeric = true
const struct field_type field_type_duration = { DURATION };

/* Its default depends on other fields, and a stated watch also applies to a start. */
static void write_watch(const struct draft *d, const struct field *f, struct buf *out)
{
    struct scalar value;
    if (watch_is_stated(d->settings, d->update.metadata, d->update.n_metadata) && field_load(d, f, &value))
        format_duration(f, value, out);
}

const struct field_type field_type_watch = { DURATION, .to_json = write_watch };
