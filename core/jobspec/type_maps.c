/* Field types whose names the user chooses: links, data.mounts and metadata. */
#include "core/jobspec/field.h"
#include "core/thrift/value.h"

#define EXPECTED_MAP "an object such as {\"name\": \"value\"}"

/* A variable may be meant to hold JSON, so any value is accepted as its text. */
struct str read_map_value(struct draft *d, const struct field *f, const struct node *n)
{
    if (n->kind == NODE_STRING) return n->string;
    if (n->kind != NODE_NUMBER && n->kind != NODE_BOOL)
        report_warning(d->report, n, "%s in \"%s\" is not a string, and is read as %s",
                       report_quote(d->report, n->name), f->name, report_quote(d->report, n->source));
    return arena_str(d->arena, n->source);
}

static void read_map(struct draft *d, const struct field *f, const struct node *n)
{
    struct str *keys = ARENA_ARRAY(d->arena, struct str, node_count(n));
    struct str *values = ARENA_ARRAY(d->arena, struct str, node_count(n));
    uint32_t count = 0;
    for (const struct node *entry = n->first; entry; entry = entry->next) {
        if (entry->is_repeated) continue;
        keys[count] = entry->name;
        values[count++] = read_map_value(d, f, entry);
    }

    struct slot_ref slot = field_locate(d, f, true);
    tfield_set_container(slot.field, slot.owner, count, keys, values);
}

void json_add_map_fields(struct buf *out, const struct str *keys, const struct str *values, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++) {
        json_add_name(out, keys[i]);
        text_json_string(out, values[i], false);
    }
}

void write_map(const struct draft *d, const struct field *f, struct buf *out)
{
    struct slot_ref slot = field_locate(d, f, false);
    if (!slot.owner || !tfield_is_set(slot.field, slot.owner)) return;

    const struct str *keys = *tfield_keys(slot.field, slot.owner), *values = *tfield_array(slot.field, slot.owner);
    buf_addc(out, '{');
    json_add_map_fields(out, keys, values, *tfield_count(slot.field, slot.owner));
    buf_addc(out, '}');
}

const struct field_type field_type_map = { EXPECTED_MAP, .is_object = true, .from_json = read_map,
                                           .to_json = write_map };

void read_sorted_entries(struct draft *d, const struct field *f, const struct node *n, entry_reader *read_entry)
{
    struct str *names = ARENA_ARRAY(d->arena, struct str, node_count(n));
    struct str *values = ARENA_ARRAY(d->arena, struct str, node_count(n));
    uint32_t count = 0;
    for (const struct node **entry = entries_by_name(d, n); *entry; entry++) {
        names[count] = (*entry)->name;
        values[count++] = read_entry(d, f, *entry);
    }
    if (!count) return;

    struct slot_ref slot = field_locate(d, f, true);
    tfield_set_container(slot.field, slot.owner, count, names, values);
}

void read_sorted_map(struct draft *d, const struct field *f, const struct node *n)
{
    read_sorted_entries(d, f, n, read_word);
}

/* ---- data.mounts ---- */

const struct field_type field_type_mounts = { "an object such as {\"uploads\": \"/srv/uploads\"}", .is_object = true,
                                              .from_json = read_sorted_map, .to_json = write_map };

/* ---- metadata ---- */

static void read_metadata(struct draft *d, const struct field *f, const struct node *n)
{
    d->task->has_metadata = true;
    for (const struct node *entry = n->first; entry; entry = entry->next)
        draft_add_metadata(d, entry->name, read_map_value(d, f, entry));
}

bool metadata_is_part_of_field(const struct api_metadata *m)
{
    return metadata_is_preference(m) || metadata_is_secret(m) || metadata_is_per_agent(m) ||
           metadata_is_route_detail(m) || metadata_is_directory_policy(m) || metadata_is_pull(m);
}

/* Leaves out the entries that other fields write. */
static void write_metadata(const struct draft *d, const struct field *f, struct buf *out)
{
    (void)f;
    buf_addc(out, '{');
    for (uint32_t i = 0; i < d->task->n_metadata; i++) {
        const struct api_metadata *m = &d->task->metadata[i];
        const struct field *option = field_of_metadata(m->key);
        struct scalar unused;
        if (metadata_is_part_of_field(m) || (option && field_decode_metadata(option, m->value, &unused))) continue;
        json_add_name(out, m->key);
        text_json_string(out, m->value, false);
    }
    buf_addc(out, '}');
}

const struct field_type field_type_metadata = { EXPECTED_MAP, .is_object = true, .from_json = read_metadata,
                                                .to_json = write_metadata };
