/* The types and the rules of `stop_signal`, `health.failures` and `health.restart_after`. */
#include "core/jobspec/check.h"
#include "core/launch/stop_signal.h"

/* ---- stop_signal ---- */

static bool parse_signal(struct draft *d, const struct field *f, const struct node *n, struct scalar *ret)
{
    (void)d, (void)f;
    const struct stop_signal *named = n->kind == NODE_STRING ? stop_signal_named(str_trim(n->string)) : NULL;
    if (named) ret->text = str_c(named->name);
    return named != NULL;
}

static void format_signal(const struct field *f, struct scalar value, struct buf *out)
{
    (void)f;
    if (stop_signal_named(value.text)) text_json_string(out, value.text, false);
}

const struct field_type field_type_signal = { "the name of a signal that stops programs, such as \"SIGINT\"",
                                              .parse = parse_signal, .format = format_signal };

bool check_stop_signal(const struct api_task_config *task, const struct api_command_task *command,
                       struct jobspec_report *r)
{
    const struct stop_signal *chosen = stop_signal_of(task);
    if (!chosen) return true;

    const struct api_docker_container *docker = task->container ? task->container->docker : NULL;
    for (uint32_t i = 0; docker && i < docker->n_parameters; i++)
        if (str_eq(docker->parameters[i].name, STR("stop-signal")))
            return report_error(r, NULL, "\"stop_signal\" is also in \"docker.parameters\"; remove it there");

    /* Docker sends any signal, and our script replaces that of Mesos. */
    if (docker || command->command.p || chosen->number == STOP_SIGNAL_TERM) return true;
    return report_error(r, NULL,
                        "\"stop_signal\" with \"image\" requires \"command\", because Mesos sends an entrypoint only "
                        "SIGTERM; write \"command\": \"exec PROGRAM\", or use \"docker\"");
}

/* ---- health.failures ---- */

static void read_failures(struct draft *d, const struct field *f, const struct node *n)
{
    struct field_type number = field_type_integer;
    number.expected = "a whole number or \"unlimited\"";

    struct scalar value = { .number = UNLIMITED_FAILURES };
    bool is_unlimited = n->kind == NODE_STRING && str_eq(str_trim(n->string), STR("unlimited"));
    if (!is_unlimited && !field_parse(d, f, &number, n, &value)) return;
    THRIFT_SET(d->command->health_check, max_consecutive_failures, (int32_t)value.number);

    struct api_task_config *task = d->main_task ? d->main_task : d->task;
    if (is_unlimited && !task_option(task, f->metadata).p)
        *DRAFT_APPEND(d, task, metadata) = (struct api_metadata){ str_c(f->metadata), STR("1") };
}

static void write_failures(const struct draft *d, const struct field *f, struct buf *out)
{
    (void)f;
    const struct api_health_check *check = d->command->health_check;
    if (health_check_only_marks(d->main_task ? d->main_task : d->task, check))
        buf_adds(out, "\"unlimited\"");
    else if (check->has_max_consecutive_failures)
        json_add_number(out, check->max_consecutive_failures);
}

const struct field_type field_type_failures = { .is_numeric = true,
                                                .from_json = read_failures,
                                                .to_json = write_failures };

/* ---- health.restart_after ---- */

bool check_restart_after(const struct api_task_config *task, struct jobspec_report *r)
{
    if (!task_option(task, OPTION_RESTART_AFTER).p) return true;
    if (!task->is_service && task_is_one_off(task))
        return report_error(r, NULL, "fields \"one_off\" and \"health.restart_after\" cannot be combined");

    if (!task_option(task, OPTION_HEALTH_UNLIMITED).p)
        report_warning(r, NULL,
                       "\"health.failures\" may kill all instances before \"health.restart_after\" applies; set it to "
                       "\"unlimited\"");
    return true;
}
