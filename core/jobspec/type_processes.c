/* Field types for what runs besides a shell command: `args`, `entrypoint`, `health.command` and `sidecars`. */
#include "core/jobspec/field.h"
#include "core/launch/task_secrets.h"
#include "core/thrift/value.h"

/* ---- args and entrypoint ---- */

/* An empty list leaves the image's default, as it does in Docker. */
static void read_arguments(struct draft *d, const struct field *f, const struct node *n)
{
    struct str *words = ARENA_ARRAY(d->arena, struct str, node_count(n) + 1);
    uint32_t count = 0;
    for (const struct node *item = first_item(n); item; item = next_item(n, item))
        words[count++] = read_word(d, f, item);
    if (n->kind == NODE_STRING && strchr(n->string.p, ' '))
        report_warning(d->report, n, "field \"%s\" is read as one argument; write a list: [\"--port\", \"80\"]",
                       f->name);
    if (!count) return;

    struct slot_ref slot = field_locate(d, f, true);
    tfield_set_container(slot.field, slot.owner, count, NULL, words);
}

static void write_arguments(const struct draft *d, const struct field *f, struct buf *out)
{
    struct slot_ref slot = field_locate(d, f, false);
    const struct str *words = *tfield_array(slot.field, slot.owner);
    buf_addc(out, '[');
    for (uint32_t i = 0; i < *tfield_count(slot.field, slot.owner); i++) json_add_string_element(out, words[i]);
    buf_addc(out, ']');
}

const struct field_type field_type_arguments = { "a list of strings", .from_json = read_arguments,
                                                 .to_json = write_arguments };

/* ---- health.command ---- */

static const struct field check_arguments = { .name = "health.command",
                                              .type = &field_type_check_command,
                                              .stored = "command.healthCheck.arguments" };

static void read_check_command(struct draft *d, const struct field *f, const struct node *n)
{
    if (n->kind == NODE_STRING)
        field_store(d, f, (struct scalar){ .text = n->string });
    else if (n->kind == NODE_ARRAY && n->first)
        read_arguments(d, &check_arguments, n);
    else
        report_mismatch(d, f, n, f->type->expected);
}

static void write_check_command(const struct draft *d, const struct field *f, struct buf *out)
{
    struct scalar value;
    if (field_load(d, f, &value))
        field_type_string.format(f, value, out);
    else
        write_arguments(d, &check_arguments, out);
}

const struct field_type field_type_check_command = { "a string, or a list with a program and its arguments",
                                                     .from_json = read_check_command, .to_json = write_check_command };

/* ---- sidecars ----
 *
 * A sidecar is read and written as a small job of its own, so its fields have the types and defaults of the table. */

static const char *const sidecar_fields[] = { "command",  "image", "entrypoint", "args",   "env", "secrets",
                                              "env_file", "cpus",  "ram",        "health", NULL };

static struct draft process_draft(const struct draft *job)
{
    return (struct draft){ .task = ARENA_NEW(job->arena, struct api_task_config),
                           .command = ARENA_NEW(job->arena, struct api_command_task),
                           .files = job->files,
                           .main_task = job->task,
                           .arena = job->arena,
                           .report = job->report };
}

/* Validation checks the names, so that invalid ones get the same message as those of the main process. */
static void take_secrets(const struct draft *process, struct api_sidecar *to)
{
    const struct api_task_config *task = process->task;
    to->has_secrets = task->n_metadata > 0;
    to->secrets_keys = ARENA_ARRAY(process->arena, struct str, task->n_metadata);
    to->secrets = ARENA_ARRAY(process->arena, struct str, task->n_metadata);
    for (uint32_t i = 0; i < task->n_metadata; i++) {
        struct str variable = task->metadata[i].key;
        to->secrets_keys[to->n_secrets] = strip_prefix(&variable, SECRET_OPTION_PREFIX) ? variable : STR("");
        to->secrets[to->n_secrets++] = task->metadata[i].value;
    }
}

static void read_sidecar(struct draft *d, const struct node *entry)
{
    struct field f = { .name = entry_field_name(d, entry) };
    if (entry->kind == NODE_OBJECT) report_unknown_fields(d, &f, entry, sidecar_fields);
    const struct node *image = given_field(entry, "image");
    if (!image && !given_field(entry, "command"))
        report_mismatch(d, &f, entry, "an object with \"command\" or \"image\"");
    if (image && image->kind != NODE_STRING)
        report_mismatch(d, &(struct field){ .name = entry_field_name(d, image) }, image, "a Docker image");
    const struct node *restart_after = given_field(given_field(entry, "health"), "restart_after");
    if (restart_after)
        report_error(d->report, restart_after,
                     "field \"restart_after\" applies to the whole instance; move it to the job's \"health\"");

    struct draft process = process_draft(d);
    for (const char *const *name = sidecar_fields; *name && !d->report->error.text.p; name++)
        field_read(&process, field_named(*name), given_field(entry, *name));
    if (d->report->error.text.p) return;

    const struct api_command_task *c = process.command;
    struct api_sidecar *s = DRAFT_APPEND(d, d->command, sidecars);
    *s = (struct api_sidecar){ .name = entry->name,
                               .command = c->command,
                               .has_arguments = c->has_arguments,
                               .n_arguments = c->n_arguments,
                               .arguments = c->arguments,
                               .has_entrypoint = c->has_entrypoint,
                               .n_entrypoint = c->n_entrypoint,
                               .entrypoint = c->entrypoint,
                               .has_environment = c->has_environment,
                               .n_environment = c->n_environment,
                               .environment_keys = c->environment_keys,
                               .environment = c->environment,
                               .has_templates = c->has_templates,
                               .n_templates = c->n_templates,
                               .templates_keys = c->templates_keys,
                               .templates = c->templates,
                               .has_env_files = c->has_env_files,
                               .n_env_files = c->n_env_files,
                               .env_files = c->env_files,
                               .health_check = c->health_check };
    take_secrets(&process, s);
    for (uint32_t i = 0; i < process.task->n_resources; i++) {
        const struct api_resource *r = &process.task->resources[i];
        if (r->has_num_cpus) THRIFT_SET(s, cpus, r->num_cpus);
        if (r->has_ram_mb) THRIFT_SET(s, ram_mb, r->ram_mb);
    }
    if (image) {
        const struct api_docker_image *named = process.task->container->mesos->image->docker;
        s->image = arena_strf(d->arena, "%s:%s", named->name.p, named->tag.p);
    }
}

static void read_sidecars(struct draft *d, const struct field *f, const struct node *n)
{
    (void)f;
    if (node_count(n) > LIMIT_TASK_SIDECARS)
        report_error(d->report, n, "field \"sidecars\" must have at most %d entries (got %u)", LIMIT_TASK_SIDECARS,
                     node_count(n));
    for (const struct node **entry = entries_by_name(d, n); *entry && !d->report->error.text.p; entry++)
        read_sidecar(d, *entry);
}

static void write_sidecar(const struct draft *d, const struct api_sidecar *s, struct buf *out)
{
    struct draft process = process_draft(d);
    *process.command = command_task_of_sidecar(s);
    field_store(&process, field_named("cpus"), (struct scalar){ .number = s->cpus });
    *DRAFT_APPEND(&process, process.task, resources) = (struct api_resource){ .has_ram_mb = true, .ram_mb = s->ram_mb };
    for (uint32_t i = 0; i < s->n_secrets; i++)
        draft_add_metadata(&process, arena_strf(d->arena, SECRET_OPTION_PREFIX "%.*s", STR_ARG(s->secrets_keys[i])),
                           s->secrets[i]);

    buf_addc(out, '{');
    if (s->image.p) json_add_string_field(out, "image", s->image);
    for (const char *const *name = sidecar_fields; *name; name++) field_write(&process, field_named(*name), *name, out);
    buf_addc(out, '}');
}

static void write_sidecars(const struct draft *d, const struct field *f, struct buf *out)
{
    (void)f;
    if (!d->command->n_sidecars) return;
    buf_addc(out, '{');
    for (uint32_t i = 0; i < d->command->n_sidecars; i++) {
        json_add_name(out, d->command->sidecars[i].name);
        write_sidecar(d, &d->command->sidecars[i], out);
    }
    buf_addc(out, '}');
}

const struct field_type field_type_sidecars = { "an object such as {\"shipper\": {\"command\": \"...\"}}",
                                                .is_object = true, .from_json = read_sidecars,
                                                .to_json = write_sidecars };
