/* The fields `env` and `env_file`. The rules for their values are in check_variables.c. */
#include "core/base/env_file.h"
#include "core/base/map.h"
#include "core/jobspec/field.h"
#include "core/launch/placeholders.h"

/* Appends an entry to a map of an IDL struct. */
#define MAP_APPEND(d, owner, map, key, value)                                                                          \
    do {                                                                                                               \
        (owner)->map##_keys = draft_grow((d)->arena, (owner)->map##_keys, (owner)->n_##map, sizeof(struct str));       \
        (owner)->map##_keys[(owner)->n_##map] = (key);                                                                 \
        *DRAFT_APPEND(d, owner, map) = (value);                                                                        \
    } while (0)

/* ---- env ---- */

/* The text of {"template": TEXT}, or unset for any other value. */
static struct str template_of(const struct node *n)
{
    const struct node *text = node_member(n, "template");
    if (!text || text->kind != NODE_STRING || node_count(n) != 1) return (struct str){ 0 };
    return text->string;
}

static void read_variable(struct draft *d, const struct field *f, const struct node *entry)
{
    struct str template = template_of(entry), rest = template;
    if (placeholder_next(&rest, &(struct placeholder){ 0 })) {
        MAP_APPEND(d, d->command, templates, entry->name, template);
        return;
    }

    report_near_placeholders(d->report, "env", template);

    /* Release 0.3.0 reads every object as its JSON text. Without a placeholder, it keeps that meaning. */
    if (template.p)
        report_warning(d->report, entry, "%s in \"env\" has no placeholder and is no template; write a string",
                       report_quote(d->report, entry->name));
    MAP_APPEND(d, d->command, environment, entry->name, read_map_value(d, f, entry));
}

static void read_env(struct draft *d, const struct field *f, const struct node *n)
{
    d->command->has_environment = true;
    for (const struct node *entry = n->first; entry; entry = entry->next)
        if (!entry->is_repeated) read_variable(d, f, entry);
}

static void write_env(const struct draft *d, const struct field *f, struct buf *out)
{
    (void)f;
    const struct api_command_task *c = d->command;
    if (!c->has_environment && !c->n_templates) return;

    buf_addc(out, '{');
    json_add_map_fields(out, c->environment_keys, c->environment, c->n_environment);
    for (uint32_t i = 0; i < c->n_templates; i++) {
        json_add_name(out, c->templates_keys[i]);
        buf_addc(out, '{');
        json_add_string_field(out, "template", c->templates[i]);
        buf_addc(out, '}');
    }
    buf_addc(out, '}');
}

const struct field_type field_type_env = { "an object such as {\"name\": \"value\"}", .is_object = true,
                                           .from_json = read_env, .to_json = write_env };

bool has_env_templates(const struct draft *d, const struct field *f)
{
    (void)f;
    for (uint32_t i = 0; i < d->command->n_sidecars; i++)
        if (d->command->sidecars[i].has_templates) return true;
    return d->command->has_templates;
}

/* ---- env_file ---- */

static void read_path(struct draft *d, const struct node *path, struct api_env_file *to)
{
    const char *name = report_quote(d->report, path->string);
    if (!d->files) {
        report_error(d->report, path,
                     "file %s can be read only by the `aurora` command; put its variables into \"env\"", name);
        return;
    }

    struct str bytes = STR("");
    const char *problem = d->files->load(d->files, path->string, LIMIT_ENV_FILE_BYTES + 1, &bytes);
    if (problem) {
        report_error(d->report, path, "file %s cannot be read: %s", name, problem);
        return;
    }

    struct env_file file = env_file_parse(bytes, NULL, d->arena);
    if (file.problem) report_error(d->report, path, "file %s, line %u: %s", name, file.line, file.problem);
    for (uint32_t i = 0; i < file.n; i++) MAP_APPEND(d, to, values, file.v[i].name, file.v[i].value);
}

static struct api_env_file read_entry(struct draft *d, const struct field *f, const struct node *n)
{
    struct api_env_file file = { 0 };
    const struct node *secret = given_field(n, "secret"), *values = given_field(n, "values");
    if (n->kind == NODE_STRING) {
        read_path(d, n, &file);
    } else if (secret && node_count(n) == 1) {
        file.secret = read_word(d, f, secret);
    } else if (values && values->kind == NODE_OBJECT && node_count(n) == 1) {
        for (const struct node *entry = values->first; entry; entry = entry->next)
            if (!entry->is_repeated) MAP_APPEND(d, &file, values, entry->name, read_map_value(d, f, entry));
    } else {
        report_mismatch(d, f, n, f->type->expected);
    }
    return file;
}

/* False if the set already has the name. */
static bool add_name(struct map *set, struct str name, struct arena *a)
{
    if (map_find(set, name)) return false;
    map_add(set, ARENA_NEW(a, struct map_link), name);
    return true;
}

/* No secret can override the files after the last secret, so their variables join `env`. A job with only such files is
 * then one that every release can run. */
static void move_last_files_to_env(struct draft *d)
{
    struct api_command_task *c = d->command;
    struct secret_list secrets = task_secrets(d->task, d->arena);
    struct map taken = { 0 };
    for (uint32_t i = 0; i < c->n_environment; i++) add_name(&taken, c->environment_keys[i], d->arena);
    for (uint32_t i = 0; i < c->n_templates; i++) add_name(&taken, c->templates_keys[i], d->arena);
    for (uint32_t i = 0; i < secrets.n; i++) add_name(&taken, secrets.v[i].variable, d->arena);

    while (c->n_env_files && !c->env_files[c->n_env_files - 1].secret.p) {
        const struct api_env_file *file = &c->env_files[--c->n_env_files];
        for (uint32_t i = 0; i < file->n_values; i++)
            if (add_name(&taken, file->values_keys[i], d->arena))
                MAP_APPEND(d, c, environment, file->values_keys[i], file->values[i]);
    }
    c->has_env_files = c->n_env_files > 0;
    map_clear(&taken);
}

/* It is read after `env` and `secrets`, which win. */
static void read_env_files(struct draft *d, const struct field *f, const struct node *n)
{
    if (n->kind == NODE_ARRAY && node_count(n) > LIMIT_TASK_ENV_FILES)
        report_error(d->report, n, "field \"env_file\" must have at most %d entries (got %u)", LIMIT_TASK_ENV_FILES,
                     node_count(n));
    for (const struct node *item = first_item(n); item && !d->report->error.text.p; item = next_item(n, item)) {
        struct api_env_file file = read_entry(d, f, item);
        if (file.secret.p || file.n_values) *DRAFT_APPEND(d, d->command, env_files) = file;
    }
    move_last_files_to_env(d);
}

static void write_env_files(const struct draft *d, const struct field *f, struct buf *out)
{
    (void)f;
    buf_addc(out, '[');
    for (uint32_t i = 0; i < d->command->n_env_files; i++) {
        json_add_separator(out);
        json_write(out, &api_env_file_desc, &d->command->env_files[i], JSON_PLAIN);
    }
    buf_addc(out, ']');
}

const struct field_type field_type_env_files = { "a path, {\"secret\": \"name\"}, or a list of them",
                                                 .from_json = read_env_files, .to_json = write_env_files };

bool has_secret_env_files(const struct draft *d, const struct field *f)
{
    (void)f;
    for (uint32_t i = 0; i < d->command->n_sidecars; i++)
        if (d->command->sidecars[i].has_env_files) return true;
    return d->command->has_env_files;
}
