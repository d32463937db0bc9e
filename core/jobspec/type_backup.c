/* The field `data.backup`. core/offsite checks its schedule. */
#include "core/jobspec/field.h"

#include <math.h>

#define NIGHTLY "0 3 * * *"

static const struct field while_field = { .name = "data.backup.while" };
static const struct field keep_field = { .name = "data.backup.keep", .max = BACKUP_MAX_KEPT };
static const struct field time_limit_field = { .name = "data.backup.time_limit", .min = 1, .max = BACKUP_MAX_SECS };
static const char *const periods[] = { "hours", "days", "weeks", "months", NULL };

bool check_backup(const struct api_task_config *task, struct jobspec_report *r)
{
    if (!task_option(task, OPTION_DATA_BACKUP).p) return true;
    const struct api_backup_policy *p = task_backup_policy(task, r->arena);
    if (!p || (p->mode != API_BACKUP_MODE_IDLE && !p->cron.p))
        return report_error(r, NULL, "metadata \"" OPTION_DATA_BACKUP "\" must be a valid BackupPolicy as JSON");
    if (!task_data_mb(task)) return report_error(r, NULL, "field \"data.backup\" requires \"data.size\"");

    if (task->is_service && p->mode == API_BACKUP_MODE_IDLE)
        return report_error(r, NULL,
                            "field \"data.backup.while\" is required for a service: \"stopped\" stops each instance "
                            "during its copy, and \"running\" copies files while they change");
    if (!task->is_service && p->mode == API_BACKUP_MODE_STOPPED)
        return report_error(r, NULL,
                            "field \"data.backup.while\" cannot be \"stopped\" in a batch or cron job; without it, the "
                            "copy waits for the end of a run");
    return true;
}

/* ---- reading ---- */

static void read_mode(struct draft *d, const struct node *n, struct api_backup_policy *p)
{
    if (str_eq(n->string, STR("stopped")))
        p->mode = API_BACKUP_MODE_STOPPED;
    else if (str_eq(n->string, STR("running")))
        p->mode = API_BACKUP_MODE_RUNNING;
    else
        report_mismatch(d, &while_field, n, "\"stopped\" or \"running\"");
}

static void read_keep(struct draft *d, const struct node *n, struct api_backup_policy *p)
{
    if (n->kind == NODE_OBJECT) report_unknown_fields(d, &keep_field, n, periods);

    int32_t *counts[] = { &p->keep_hours, &p->keep_days, &p->keep_weeks, &p->keep_months }, kept = 0;
    for (size_t i = 0; i < sizeof(counts) / sizeof(*counts); i++) {
        struct scalar count = { 0 };
        const struct node *given = given_field(n, periods[i]);
        if (given && !field_parse(d, &keep_field, &field_type_integer, given, &count)) return;
        *counts[i] = (int32_t)count.number;
        kept += *counts[i];
    }
    if (!kept) report_mismatch(d, &keep_field, n, "an object that keeps a copy, such as {\"days\": 7}");
}

static void read_details(struct draft *d, const struct field *f, const struct node *object, struct api_backup_policy *p)
{
    static const char *const known[] = { "cron", "while", "keep", "time_limit", NULL };
    report_unknown_fields(d, f, object, known);

    const struct node *mode = given_field(object, "while"), *cron = given_field(object, "cron");
    if (mode) read_mode(d, mode, p);
    if (cron)
        p->cron = read_word(d, f, cron);
    else if (mode)
        p->cron = STR(NIGHTLY);

    struct scalar secs;
    const struct node *keep = given_field(object, "keep"), *limit = given_field(object, "time_limit");
    if (keep) read_keep(d, keep, p);
    if (limit && field_parse(d, &time_limit_field, &field_type_duration, limit, &secs))
        p->time_limit_secs = (int32_t)ceil(secs.number);
}

static void read_backup(struct draft *d, const struct field *f, const struct node *n)
{
    struct api_backup_policy p = backup_policy_defaults();
    struct scalar is_on = { .number = 1 };
    if (n->kind == NODE_OBJECT)
        read_details(d, f, n, &p);
    else if (!field_type_boolean.parse(d, f, n, &is_on))
        report_mismatch(d, f, n, f->type->expected);
    if (is_on.number == 0 || d->report->error.text.p) return;

    struct buf json = { 0 };
    json_write(&json, &api_backup_policy_desc, &p, JSON_PLAIN);
    draft_add_metadata(d, STR(OPTION_DATA_BACKUP), move_to_arena(&json, d->arena));
}

/* ---- writing ---- */

static void write_policy(const struct api_backup_policy *p, struct buf *out)
{
    struct api_backup_policy usual = backup_policy_defaults();
    bool names_keep =
        p->keep_hours || p->keep_days != usual.keep_days || p->keep_weeks != usual.keep_weeks || p->keep_months;
    bool names_limit = p->time_limit_secs != usual.time_limit_secs;
    if (!p->cron.p && !names_keep && !names_limit) {
        buf_adds(out, "true");
        return;
    }

    json_begin_object(out);
    if (p->cron.p) json_add_string_field(out, "cron", p->cron);
    if (p->mode == API_BACKUP_MODE_STOPPED) json_add_string_field(out, "while", STR("stopped"));
    if (p->mode == API_BACKUP_MODE_RUNNING) json_add_string_field(out, "while", STR("running"));
    if (names_keep) {
        const int32_t counts[] = { p->keep_hours, p->keep_days, p->keep_weeks, p->keep_months };
        json_begin_object_field(out, "keep");
        for (size_t i = 0; i < sizeof(counts) / sizeof(*counts); i++)
            if (counts[i]) json_add_int_field(out, periods[i], counts[i]);
        json_end_object(out);
    }
    if (names_limit) {
        json_add_name(out, STR("time_limit"));
        field_type_duration.format(&time_limit_field, (struct scalar){ .number = p->time_limit_secs }, out);
    }
    json_end_object(out);
}

static void format_backup(const struct field *f, struct scalar value, struct buf *out)
{
    (void)f;
    struct arena a = { 0 };
    const struct api_backup_policy *p = backup_policy_decode(value.text, &a);
    if (p) write_policy(p, out);
    arena_release(&a);
}

const struct field_type field_type_backup = { "true, or an object such as {\"while\": \"stopped\"}",
                                              .format = format_backup, .from_json = read_backup };
