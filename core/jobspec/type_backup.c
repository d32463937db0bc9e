/* The field `data.backup`. core/platform/backup/offsite checks its schedule. */
#include "core/base/limits.h"
#include "core/jobspec/field.h"
#include "core/launch/sandbox.h"

#include <math.h>

#define NIGHTLY "0 3 * * *"

enum { DUMP_COMMAND_BYTES = 4096 };

static const struct field while_field = { .name = "data.backup.while" };
static const struct field dump_field = { .name = "data.backup.dump" };
static const struct field rehearse_field = { .name = "data.backup.rehearse" };
static const struct field exclude_field = { .name = "data.backup.exclude" };
static const struct field keep_field = { .name = "data.backup.keep", .max = BACKUP_MAX_KEPT };
static const struct field time_limit_field = { .name = "data.backup.time_limit", .min = 1, .max = BACKUP_MAX_SECS };
static const char *const periods[] = { "hours", "days", "weeks", "months", NULL };

static bool command_fits(struct str command)
{
    return command.n <= DUMP_COMMAND_BYTES && !(command.n && memchr(command.p, 0, command.n));
}

static const char *excluded_path_problem(struct str path)
{
    if (str_has_prefix(path, "/")) return "must be relative to the top of what is copied, such as \"cache\"";
    if (path.n > LIMIT_TASK_FILE_PATH_BYTES) return "is too long";
    if (path.n && memchr(path.p, '*', path.n)) return "must name a file or a directory, without a pattern";
    return sandbox_path_problem(path);
}

static bool check_dump(const struct api_task_config *task, const struct api_dump_method *dump, struct jobspec_report *r)
{
    if (!task->is_service)
        return report_error(r, NULL, "field \"data.backup.dump\" requires a service, not a batch or cron job");
    if (task->container && task->container->mesos && task->container->mesos->image)
        return report_error(r, NULL, "field \"data.backup.dump\" cannot be used with \"image\"; use \"docker\"");
    if (!command_fits(dump->save) || !command_fits(dump->load))
        return report_error(r, NULL, "a command of \"data.backup.dump\" must have at most %d bytes, and no NUL",
                            DUMP_COMMAND_BYTES);
    return true;
}

bool check_excluded(const char *field, const struct str *paths, uint32_t n, struct jobspec_report *r)
{
    if (n > BACKUP_MAX_EXCLUDED)
        return report_error(r, NULL, "field \"%s\" must have at most %d paths (got %u)", field, BACKUP_MAX_EXCLUDED, n);

    for (uint32_t i = 0; i < n; i++) {
        const char *problem = excluded_path_problem(paths[i]);
        if (problem)
            return report_error(r, NULL, "a path of \"%s\" %s (got %s)", field, problem, report_quote(r, paths[i]));
    }
    return true;
}

bool check_backup(const struct api_task_config *task, struct jobspec_report *r)
{
    if (!task_option(task, OPTION_DATA_BACKUP).p) return true;
    const struct api_backup_policy *p = task_backup_policy(task, r->arena);
    if (!p || (p->mode != API_BACKUP_MODE_IDLE && !p->cron.p))
        return report_error(r, NULL, "metadata \"" OPTION_DATA_BACKUP "\" must be a valid BackupPolicy as JSON");
    if (!task_data_mb(task)) return report_error(r, NULL, "field \"data.backup\" requires \"data.size\"");
    if (!check_excluded("data.backup.exclude", p->exclude, p->n_exclude, r)) return false;
    if (p->dump) return check_dump(task, p->dump, r);

    if (task->is_service && p->mode == API_BACKUP_MODE_IDLE)
        return report_error(r, NULL,
                            "field \"data.backup.while\" is required for a service: \"stopped\" stops each instance "
                            "during its copy, and \"running\" copies files while they change. For a database, set "
                            "\"data.backup.dump\" instead");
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

static struct api_dump_method *read_dump(struct draft *d, const struct node *n)
{
    static const char *const known[] = { "save", "load", NULL };
    if (n->kind == NODE_OBJECT) report_unknown_fields(d, &dump_field, n, known);

    struct api_dump_method *dump = ARENA_NEW(d->arena, struct api_dump_method);
    const struct node *save = given_field(n, "save"), *load = given_field(n, "load");
    if (str_eq(n->string, STR("postgres"))) {
        THRIFT_SET(dump, kind, API_DUMP_KIND_POSTGRES);
    } else if (str_eq(n->string, STR("mysql"))) {
        THRIFT_SET(dump, kind, API_DUMP_KIND_MYSQL);
    } else if (save && load && str_trim(save->string).n && str_trim(load->string).n) {
        THRIFT_SET(dump, kind, API_DUMP_KIND_COMMANDS);
        dump->save = save->string;
        dump->load = load->string;
    } else {
        report_mismatch(
            d, &dump_field, n,
            "\"postgres\", \"mysql\" (also for MariaDB), or an object with the commands \"save\" and \"load\"");
    }
    return dump;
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
    static const char *const known[] = { "cron", "while", "dump", "keep", "time_limit", "rehearse", "exclude", NULL };
    report_unknown_fields(d, f, object, known);

    const struct node *mode = given_field(object, "while"), *cron = given_field(object, "cron");
    const struct node *dump = given_field(object, "dump");
    if (mode && dump) report_mismatch(d, &while_field, mode, "left out, because \"dump\" takes its place");
    if (mode) read_mode(d, mode, p);
    if (dump) p->dump = read_dump(d, dump);
    if (cron)
        p->cron = read_word(d, f, cron);
    else if (mode || dump)
        p->cron = STR(NIGHTLY);

    struct scalar secs, is_on;
    const struct node *rehearse = given_field(object, "rehearse");
    if (rehearse && !dump) report_mismatch(d, &rehearse_field, rehearse, "left out without \"dump\"");
    if (rehearse && field_parse(d, &rehearse_field, &field_type_boolean, rehearse, &is_on))
        THRIFT_SET(p, rehearse, is_on.number != 0);

    const struct node *keep = given_field(object, "keep"), *limit = given_field(object, "time_limit");
    if (keep) read_keep(d, keep, p);
    p->n_exclude = read_paths(d, &exclude_field, given_field(object, "exclude"), &p->exclude);
    p->has_exclude = p->n_exclude > 0;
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
    draft_add_metadata(d, STR(OPTION_DATA_BACKUP), buf_take(&json, d->arena));
}

/* ---- writing ---- */

static void write_dump(const struct api_dump_method *dump, struct buf *out)
{
    if (dump->kind == API_DUMP_KIND_POSTGRES) json_add_string_field(out, "dump", STR("postgres"));
    if (dump->kind == API_DUMP_KIND_MYSQL) json_add_string_field(out, "dump", STR("mysql"));
    if (dump->kind != API_DUMP_KIND_COMMANDS) return;

    json_begin_object_field(out, "dump");
    json_add_string_field(out, "save", dump->save);
    json_add_string_field(out, "load", dump->load);
    json_end_object(out);
}

static void write_policy(const struct api_backup_policy *p, struct buf *out)
{
    struct api_backup_policy usual = backup_policy_defaults();
    bool names_keep =
        p->keep_hours || p->keep_days != usual.keep_days || p->keep_weeks != usual.keep_weeks || p->keep_months;
    bool names_limit = p->time_limit_secs != usual.time_limit_secs;
    if (!p->cron.p && !names_keep && !names_limit && !p->n_exclude) {
        buf_adds(out, "true");
        return;
    }

    json_begin_object(out);
    if (p->cron.p) json_add_string_field(out, "cron", p->cron);
    if (p->mode == API_BACKUP_MODE_STOPPED) json_add_string_field(out, "while", STR("stopped"));
    if (p->mode == API_BACKUP_MODE_RUNNING) json_add_string_field(out, "while", STR("running"));
    if (p->dump) write_dump(p->dump, out);
    if (p->has_rehearse) json_add_bool_field(out, "rehearse", p->rehearse);
    if (names_keep) {
        const int32_t counts[] = { p->keep_hours, p->keep_days, p->keep_weeks, p->keep_months };
        json_begin_object_field(out, "keep");
        for (size_t i = 0; i < sizeof(counts) / sizeof(*counts); i++)
            if (counts[i]) json_add_int_field(out, periods[i], counts[i]);
        json_end_object(out);
    }
    if (p->n_exclude) json_add_paths_field(out, "exclude", p->exclude, p->n_exclude);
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
