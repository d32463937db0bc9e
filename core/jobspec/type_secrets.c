/* The field `secrets`, and the rules for secrets in a task of any origin. */
#include "core/jobspec/field.h"
#include "core/launch/task_secrets.h"

static void read_secrets(struct draft *d, const struct field *f, const struct node *n)
{
    for (const struct node *entry = n->first; entry; entry = entry->next)
        draft_add_metadata(d, arena_strf(d->arena, SECRET_OPTION_PREFIX "%.*s", STR_ARG(entry->name)),
                           read_word(d, f, entry));
}

static void write_secrets(const struct draft *d, const struct field *f, struct buf *out)
{
    (void)f;
    struct secret_list secrets = task_secrets(d->task, d->arena);
    buf_addc(out, '{');
    for (uint32_t i = 0; i < secrets.n; i++) {
        json_add_name(out, secrets.v[i].variable);
        text_json_string(out, secrets.v[i].name, false);
    }
    buf_addc(out, '}');
}

const struct field_type field_type_secrets = { "an object such as {\"DB_PASSWORD\": \"db\"}", .is_object = true,
                                               .from_json = read_secrets, .to_json = write_secrets };

bool metadata_is_secret(const struct api_metadata *m)
{
    return secret_from_metadata(m, &(struct secret){ 0 });
}

/* No message repeats the name of an invalid secret: the user may have written the value there. */
bool report_invalid_secret(struct jobspec_report *r, const char *where, struct str variable)
{
    return report_error(r, NULL,
                        "%ssecrets: %s must be a shell variable, and the name of its secret must consist of letters, "
                        "digits and \"_-.\" and not start with a dot",
                        where, report_quote(r, variable));
}

bool check_secrets(const struct api_task_config *task, struct jobspec_report *r)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < task->n_metadata; i++) {
        const struct api_metadata *m = &task->metadata[i];
        struct str variable = m->key;
        if (!strip_prefix(&variable, SECRET_OPTION_PREFIX)) continue;
        if (!metadata_is_secret(m)) return report_invalid_secret(r, "", variable);
        if (i && str_eq(m->key, m[-1].key))
            return report_error(r, NULL, "secrets: %s must name one secret", report_quote(r, variable));
        count++;
    }

    if (count > LIMIT_TASK_SECRETS)
        return report_error(r, NULL, "secrets must have at most %d entries (got %u)", LIMIT_TASK_SECRETS, count);
    if (count && !executor_runs_command(task->executor_config))
        return report_error(r, NULL, "secrets require \"command\"; other executors do not receive them");
    return true;
}
