/* The field `storage`. An entry is a path, or an object with `mount` and `backup`. check_storage.c has its rules. */
#include "core/jobspec/field.h"
#include "core/thrift/value.h"

static void read_policy(struct draft *d, struct str name, const struct node *n)
{
    static const char *const known[] = { "cron", "exclude", NULL };
    const struct field f = { .name = entry_field_name(d, n) };
    if (n->kind != NODE_OBJECT) {
        (void)report_mismatch(d, &f, n, "an object such as {\"cron\": \"0 3 * * *\"}");
        return;
    }
    report_unknown_fields(d, &f, n, known);

    struct api_directory_policy p = { 0 };
    const struct node *cron = given_field(n, "cron");
    const struct field exclude_field = { .name = arena_textf(d->arena, "%s.exclude", f.name) };
    if (cron) p.cron = read_word(d, &f, cron);
    p.n_exclude = read_paths(d, &exclude_field, given_field(n, "exclude"), &p.exclude);
    p.has_exclude = p.n_exclude > 0;
    if (!p.cron.p && !p.has_exclude) return;

    struct buf json = { 0 };
    json_write(&json, &api_directory_policy_desc, &p, JSON_PLAIN);
    draft_add_metadata(d, arena_strf(d->arena, OPTION_DIRECTORY_BACKUP "%.*s", STR_ARG(name)),
                       buf_take(&json, d->arena));
}

/* Returns the entry's path. */
static struct str read_entry(struct draft *d, const struct field *storage, const struct node *entry)
{
    if (entry->kind != NODE_OBJECT) return read_word(d, storage, entry);

    static const char *const known[] = { "mount", "backup", NULL };
    const struct field f = { .name = entry_field_name(d, entry) };
    report_unknown_fields(d, &f, entry, known);

    const struct node *mount = given_field(entry, "mount"), *backup = given_field(entry, "backup");
    if (backup) read_policy(d, entry->name, backup);
    if (mount) return read_word(d, &f, mount);
    (void)report_error(d->report, entry, "field \"%s.mount\" is required", f.name);
    return STR("");
}

static void read_storage(struct draft *d, const struct field *f, const struct node *n)
{
    read_sorted_entries(d, f, n, read_entry);
}

static void write_storage(const struct draft *d, const struct field *f, struct buf *out)
{
    (void)f;
    const struct api_command_task *c = d->command;
    if (!c || !c->has_storage) return;

    json_begin_object(out);
    for (uint32_t i = 0; i < c->n_storage; i++) {
        const struct api_directory_policy *p = task_directory_policy(d->task, c->storage_keys[i], d->arena);
        if (!p) {
            json_add_map_fields(out, &c->storage_keys[i], &c->storage[i], 1);
            continue;
        }

        json_add_name(out, c->storage_keys[i]);
        json_begin_object(out);
        json_add_string_field(out, "mount", c->storage[i]);
        json_begin_object_field(out, "backup");
        if (p->cron.p) json_add_string_field(out, "cron", p->cron);
        if (p->n_exclude) json_add_paths_field(out, "exclude", p->exclude, p->n_exclude);
        json_end_object(out);
        json_end_object(out);
    }
    json_end_object(out);
}

const struct field_type field_type_storage = { "an object such as {\"uploads\": \"/srv/uploads\"}", .is_object = true,
                                               .from_json = read_storage, .to_json = write_storage };
