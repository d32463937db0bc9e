/* The field `allow`. */
#include "core/jobspec/field.h"
#include "core/thrift/task_allow.h"

/* An address of IPv4 or IPv6, with or without a prefix. 10.0.0.0/8 would pass for a role and an environment. */
static bool is_network(struct str text)
{
    struct str address = str_cut(&text, '/');
    if (memchr(address.p, ':', address.n)) return strspn(address.p, "0123456789abcdefABCDEF:.") == address.n;

    uint32_t n_dots = 0;
    for (uint32_t i = 0; i < address.n; i++) n_dots += address.p[i] == '.';
    return n_dots == 3 && strspn(address.p, "0123456789.*") == address.n;
}

static void read_allow(struct draft *d, const struct field *f, const struct node *n)
{
    struct buf list = { 0 };
    uint32_t count = 0;
    for (const struct node *item = first_item(n); item; item = next_item(n, item)) {
        if (item->kind == NODE_STRING && is_network(item->string))
            (void)report_error(d->report, item,
                               "field \"allow\" takes environments as ROLE/ENVIRONMENT, not a network (got %s); it "
                               "does not restrict visitors",
                               report_quote(d->report, item->string));
        else if (item->kind != NODE_STRING || !allow_pattern_is_valid(item->string))
            (void)report_mismatch(d, f, item, f->type->expected);
        else if (++count > MAX_ALLOW_PATTERNS)
            (void)report_error(d->report, item, "field \"allow\" has at most %d patterns", MAX_ALLOW_PATTERNS);
        else
            buf_addf(&list, "%s%.*s", list.len ? "," : "", STR_ARG(item->string));
    }

    struct str stored = buf_take(&list, d->arena);
    if (stored.n) draft_add_metadata(d, STR(OPTION_ALLOW), stored);
}

static void format_allow(const struct field *f, struct scalar value, struct buf *out)
{
    (void)f;
    if (!allow_list_is_valid(value.text)) return;
    buf_addc(out, '[');
    while (value.text.n) json_add_string_element(out, str_cut(&value.text, ','));
    json_end_array(out);
}

const struct field_type field_type_allow = { "a list of ROLE/ENVIRONMENT, such as [\"shop/prod\", \"blog/*\"]",
                                             .format = format_allow, .from_json = read_allow };
