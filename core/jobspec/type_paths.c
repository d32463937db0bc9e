/* Lists of paths: the field `data.scratch`, and `exclude` of a backup. */
#include "core/base/order.h"
#include "core/jobspec/field.h"

#include <stdlib.h>

#define EXPECTED_PATHS "a list of paths"

uint32_t read_paths(struct draft *d, const struct field *f, const struct node *n, struct str **ret)
{
    if (!n) return 0;
    struct str *paths = *ret = ARENA_ARRAY(d->arena, struct str, node_count(n) + 1);
    uint32_t count = 0;
    for (const struct node *item = first_item(n); item; item = next_item(n, item)) {
        if (item->kind != NODE_STRING || !item->string.n) {
            (void)report_mismatch(d, f, item, EXPECTED_PATHS);
            return 0;
        }

        /* A directory is often written with a final slash, also in a Dockerfile. */
        struct str path = item->string;
        if (path.n > 1 && path.p[path.n - 1] == '/') path = arena_str(d->arena, (struct str){ path.p, path.n - 1 });
        if (!strs_contain(paths, count, path)) paths[count++] = path;
    }
    qsort(paths, count, sizeof(*paths), compare_str);
    return count;
}

void json_add_paths_field(struct buf *out, const char *name, const struct str *paths, uint32_t n)
{
    json_begin_array_field(out, name);
    for (uint32_t i = 0; i < n; i++) json_add_string_element(out, paths[i]);
    json_end_array(out);
}

static void read_joined_paths(struct draft *d, const struct field *f, const struct node *n)
{
    struct str *paths = NULL;
    struct buf joined = { 0 };
    for (uint32_t i = 0, count = read_paths(d, f, n, &paths); i < count; i++) {
        if (memchr(paths[i].p, ',', paths[i].n))
            (void)report_error(d->report, n, "a path of \"%s\" must not contain ',' (got %s)", f->name,
                               report_quote(d->report, paths[i]));
        buf_addf(&joined, "%s%.*s", i ? "," : "", STR_ARG(paths[i]));
    }

    struct str stored = buf_take(&joined, d->arena);
    if (stored.n) draft_add_metadata(d, str_c(f->metadata), stored);
}

static void format_joined_paths(const struct field *f, struct scalar value, struct buf *out)
{
    (void)f;
    buf_addc(out, '[');
    while (value.text.n) json_add_string_element(out, str_cut(&value.text, ','));
    json_end_array(out);
}

const struct field_type field_type_paths = { EXPECTED_PATHS, .format = format_joined_paths,
                                             .from_json = read_joined_paths };
