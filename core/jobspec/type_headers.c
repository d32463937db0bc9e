/* The field `health.headers`. */
#include "core/jobspec/field.h"

bool has_check_headers(const struct draft *d, const struct field *f)
{
    (void)f;
    return command_task_has_check_headers(d->command);
}

static void read_headers(struct draft *d, const struct field *f, const struct node *n)
{
    const struct api_health_check *check = d->command->health_check;
    if (!check->http || !check->http->path.p || check_runs_command(check)) {
        report_error(d->report, n,
                     "field \"health.headers\" requires \"health.path\", and excludes \"health.command\"");
        return;
    }

    read_sorted_map(d, f, n);
    const char *rule = http_check_headers_problem(check->http, d->arena);
    if (rule) report_error(d->report, n, "field \"health.headers\" %s", rule);
}

const struct field_type field_type_headers = { "an object such as {\"Host\": \"shop.example.com\"}", .is_object = true,
                                               .from_json = read_headers, .to_json = write_map };
