/* The short format beyond its table: rules that involve several fields, and the data of CommandExecutor. */
#include "core/jobspec/field.h"
#include "core/launch/task_group.h"
#include "core/thrift/update_watch.h"

/* ---- groups ---- */

/* Replaces the default of `health.port` if the job has no port of that name. */
static void choose_health_port(struct draft *d, const struct node *group, struct str *port)
{
    if (given_field(group, "port") || task_config_has_port(d->task, *port)) return;

    struct str last = { 0 };
    uint32_t n_ports = 0;
    for (uint32_t i = 0; i < d->task->n_resources; i++) {
        if (!d->task->resources[i].named_port.p) continue;
        last = d->task->resources[i].named_port;
        n_ports++;
    }
    if (n_ports == 1) *port = last;
    if (n_ports > 1) report_warning(d->report, group, "no port is named \"http\", so \"health.port\" must choose one");
}

void finish_health(struct draft *d, const struct node *group)
{
    struct api_health_check *check = d->command->health_check;
    int32_t failures = check->has_max_consecutive_failures ? check->max_consecutive_failures : CHECK_DEFAULT_FAILURES;
    if (check->unavailable_after - 1 > failures)
        report_error(d->report, node_member(group, "unavailable_after"),
                     "field \"health.unavailable_after\" must be at most %d, because that failure kills the task (got "
                     "%d); raise \"health.failures\", or set it to \"unlimited\"",
                     failures + 1, check->unavailable_after);

    if (check_runs_command(check)) {
        if (check->http || given_field(group, "port"))
            report_warning(d->report, group, "\"health\" has a \"command\", so its path, port and scheme are ignored");
        check->http = NULL;
        check->tcp = NULL;
    } else if (check->http && !check->http->path.p) {
        report_error(d->report, group, "field \"health.scheme\" requires \"health.path\"");
    } else if (check->http && check->http->path.p[0] != '/') {
        report_mismatch(d, field_named("health.path"), node_member(group, "path"), "a path that starts with /");
    } else {
        choose_health_port(d, group, check->http ? &check->http->port : &check->tcp->port);
    }
}

/* The defaults of `duration` and `status_key` have created members of the union that the file did not choose. */
void finish_sla(struct draft *d, const struct node *group)
{
    struct api_sla_policy *policy = d->task->sla_policy;
    if (!given_field(group, "count")) policy->count_sla_policy = NULL;
    if (!given_field(group, "coordinator")) policy->coordinator_sla_policy = NULL;

    if (!!policy->percentage_sla_policy + !!policy->count_sla_policy + !!policy->coordinator_sla_policy != 1)
        report_error(d->report, group,
                     "\"sla\" must have exactly one of \"percentage\", \"count\" and \"coordinator\"");
    const struct node *unused = given_field(group, policy->coordinator_sla_policy ? "duration" : "status_key");
    if (unused) report_error(d->report, unused, "field \"sla.%s\" does not apply to this policy", unused->name.p);
}

/* ---- the data of CommandExecutor ----
 *
 * The order and the number format are those of earlier releases, whose schedulers restart a task if a byte differs. */

static void add_optional_number(struct buf *out, const char *name, bool is_set, double value)
{
    if (!is_set) return;
    json_add_name(out, str_c(name));
    buf_addf(out, "%.15g", value);
}

static void add_health_check(struct buf *out, const struct api_health_check *h)
{
    json_begin_object_field(out, "healthCheck");
    add_optional_number(out, "intervalSecs", h->has_interval_secs, h->interval_secs);
    add_optional_number(out, "timeoutSecs", h->has_timeout_secs, h->timeout_secs);
    add_optional_number(out, "gracePeriodSecs", h->has_grace_period_secs, h->grace_period_secs);
    add_optional_number(out, "maxConsecutiveFailures", h->has_max_consecutive_failures, h->max_consecutive_failures);
    add_optional_number(out, "delaySecs", h->has_delay_secs, h->delay_secs);
    add_optional_number(out, "unavailableAfter", h->has_unavailable_after, h->unavailable_after);

    if (h->http) {
        json_add_name(out, STR("http"));
        json_write(out, &api_http_check_desc, h->http, JSON_PLAIN);
    } else if (h->tcp) {
        json_add_name(out, STR("tcp"));
        json_write(out, &api_tcp_check_desc, h->tcp, JSON_PLAIN);
    } else if (h->has_arguments) {
        json_begin_array_field(out, "arguments");
        for (uint32_t i = 0; i < h->n_arguments; i++) json_add_string_element(out, h->arguments[i]);
        json_end_array(out);
    } else {
        json_add_string_field(out, "command", h->command);
    }
    buf_addc(out, '}');
}

/* The fields that 0.2.0 lacks, without the braces around them. */
static struct str encode_newer_fields(const struct api_command_task *c, struct arena *a)
{
    struct api_command_task newer = *c;
    newer.command = (struct str){ 0 };
    newer.has_environment = newer.has_kill_grace_secs = false;
    newer.health_check = NULL;

    /* An older leader would take an object without any field that it knows for a shell command. */
    if ((c->has_storage || c->has_docker_init) && !c->command.p) newer.has_arguments = true;

    struct buf out = { 0 };
    json_write(&out, &api_command_task_desc, &newer, JSON_PLAIN);
    struct str object = buf_take(&out, a);
    return (struct str){ object.p + 1, object.n - 2 };
}

static struct str encode_command(const struct draft *d)
{
    const struct api_command_task *c = d->command;
    struct str newer = encode_newer_fields(c, d->arena);
    if (!c->has_environment && !c->health_check && !c->has_kill_grace_secs && !newer.n)
        return c->command.p ? c->command : ENTRYPOINT_ONLY_DATA;

    struct buf out = { 0 };
    buf_addc(&out, '{');
    if (c->command.p) json_add_string_field(&out, "command", c->command);
    if (c->has_environment) {
        json_begin_object_field(&out, "environment");
        json_add_map_fields(&out, c->environment_keys, c->environment, c->n_environment);
        buf_addc(&out, '}');
    }
    if (c->health_check) add_health_check(&out, c->health_check);
    add_optional_number(&out, "killGraceSecs", c->has_kill_grace_secs, c->kill_grace_secs);
    if (newer.n) json_add_separator(&out);
    buf_add_str(&out, newer);
    buf_addc(&out, '}');
    return buf_take(&out, d->arena);
}

/* ---- the job ---- */

static void check_combinations(struct draft *d, const struct node *object)
{
    static const char *const exclusive[][2] = {
        { "executor", "command" }, { "executor", "process_group" }, { "executor", "stop_signal" }, { "docker", "image" }
    };
    for (size_t i = 0; i < sizeof(exclusive) / sizeof(*exclusive); i++) {
        const struct node *first = given_field(object, exclusive[i][0]), *second = given_field(object, exclusive[i][1]);
        if (first && second)
            report_error(d->report, second, "fields \"%s\" and \"%s\" cannot be combined", first->name.p,
                         second->name.p);
    }

    const struct node *command = given_field(object, "command");
    if (command && (!str_trim(command->string).n || strlen(command->string.p) != command->string.n))
        report_mismatch(d, field_named("command"), command, "a shell command");
    bool has_executor = given_field(object, "executor");
    if (!command && !has_executor && !given_field(object, "docker") && !given_field(object, "image"))
        report_error(d->report, object, "field \"command\" is required");
    if (!has_executor) return;

    if (d->command->has_docker_init)
        report_error(d->report, given_field(object, "docker"),
                     "fields \"executor\" and \"docker.init\" cannot be combined");
    if (d->command->n_data_mounts)
        report_error(d->report, given_field(object, "data"),
                     "field \"data.mounts\" requires \"command\" or an image, without \"executor\"");
    for (const struct field *f = job_fields; f->name; f++) {
        struct str path = str_c(f->stored);
        const struct node *n = strip_prefix(&path, "command.") ? given_field(object, f->name) : NULL;
        if (n && (!f->needs_0_3 || f->needs_0_3(d, f)))
            report_error(d->report, n, "field \"%s\" requires \"command\" or an image, without \"executor\"%s", f->name,
                         f->partly && f->needs_0_3 ? arena_textf(d->arena, ", if it has %s", f->partly) : "");
    }
}

/* With `routes`, an update would start an extra instance unasked, on files that the program may expect to have alone.
 * A job with several instances shares its files anyway. */
static void avoid_second_writer(struct draft *d, const struct node *object)
{
    if (!task_has_routes(d->task) || task_data_mb(d->task) || task_is_per_agent(d->task)) return;
    if (d->job->instance_count != 1 || given_field(given_field(object, "update"), "surge")) return;

    for (uint32_t i = 0; i < d->command->n_storage; i++) {
        const char *mode = strrchr(d->command->storage[i].p, ':');
        if (mode && strcmp(mode, ":ro") == 0) continue;
        *DRAFT_APPEND(d, &d->update, metadata) = (struct api_metadata){ STR(OPTION_SURGE), STR("0") };
        return;
    }
}

/* A check tells when a task is ready, so the watch need not cover its start. An error rate needs time for requests. */
static void choose_watch(struct draft *d, const struct node *object)
{
    int32_t *ms = &d->settings->min_wait_in_instance_running_ms;
    struct str rate = metadata_value(d->update.metadata, d->update.n_metadata, STR(OPTION_MAX_ERROR_RATE));
    bool is_stated = given_field(given_field(object, "update"), "watch");
    if (!is_stated && d->task->is_service && d->command->health_check && !rate.p) *ms = CHECKED_WATCH_MS;

    if (is_stated == watch_is_stated(d->settings, NULL, 0)) return;
    *DRAFT_APPEND(d, &d->update, metadata) =
        (struct api_metadata){ STR(OPTION_WATCH), is_stated ? STR(WATCH_STATED) : STR(WATCH_DEFAULT) };
}

/* The values of `pull` that concern only releases are an option, which no task sees. */
static void store_pull(struct draft *d)
{
    if (!metadata_is_pull(&(struct api_metadata){ STR(OPTION_PULL), d->command->pull })) return;
    draft_add_metadata(d, STR(OPTION_PULL), d->command->pull);
    d->command->pull = (struct str){ 0 };
}

static bool has_backup_field(const struct api_task_config *task)
{
    for (uint32_t i = 0; i < task->n_metadata; i++)
        if (metadata_is_directory_policy(&task->metadata[i])) return true;
    return task_option(task, OPTION_DATA_BACKUP).p != NULL;
}

static void complete_lifecycle(struct draft *d, const struct node *object)
{
    struct api_task_config *task = d->task;
    bool is_cron = d->job->cron_schedule.p != NULL;
    if (!task->has_is_service) task->is_service = !is_cron;
    if (!task->has_max_task_failures) task->max_task_failures = task->is_service ? -1 : 1;
    task->has_is_service = task->has_max_task_failures = true;
    if (task->is_service && task->max_task_failures != -1)
        report_warning(d->report, node_member(object, "retries"),
                       "field \"retries\" has no effect on a service, which is always restarted");

    bool is_one_off = task_is_one_off(task);
    if (is_one_off && task->is_service)
        report_warning(d->report, node_member(object, "one_off"), "field \"one_off\" has no effect on a service");
    else if (is_one_off && (task->max_task_failures > 1 || task->max_task_failures == -1))
        report_warning(d->report, node_member(object, "retries"), "field \"retries\" has no effect with \"one_off\"");
    if (task->is_service && task_option(task, OPTION_TIME_LIMIT).p)
        report_warning(d->report, node_member(object, "time_limit"), "field \"time_limit\" has no effect on a service");
    if (task->max_task_failures != -1 && task->max_task_failures < 2 && task_option(task, OPTION_RETRY_DELAY).p)
        report_warning(d->report, node_member(object, "retry_delay"),
                       "field \"retry_delay\" has no effect without \"retries\"");
    else if (task->is_service && task_option(task, OPTION_RETRY_DELAY).p)
        report_warning(d->report, node_member(object, "retry_delay"),
                       "field \"retry_delay\" has no effect on a service");
    if (!is_cron && task_option(task, OPTION_TIME_ZONE).p && !has_backup_field(task))
        report_warning(d->report, node_member(object, "time_zone"),
                       "field \"time_zone\" has no effect without \"cron\"");
    if (!is_cron && d->job->has_cron_collision_policy) {
        report_warning(d->report, node_member(object, "overlap"), "field \"overlap\" has no effect without \"cron\"");
        d->job->cron_collision_policy = API_CRON_COLLISION_POLICY_KILL_EXISTING;
    }
    d->job->has_cron_collision_policy = is_cron;
}

void short_format_read(struct draft *d, const struct node *object)
{
    d->task = d->job->task_config = ARENA_NEW(d->arena, struct api_task_config);
    d->task->has_constraints = true;
    d->command = ARENA_NEW(d->arena, struct api_command_task);
    fields_read(d, NULL, object);
    check_combinations(d, object);
    if (d->report->error.text.p) return;

    complete_lifecycle(d, object);
    avoid_second_writer(d, object);
    choose_watch(d, object);
    store_pull(d);
    if (d->task->executor_config) return;

    /* An image of the Docker containerizer needs no executor by itself, and earlier releases store it without one. */
    struct str data = encode_command(d);
    if (d->command->command.p || !given_field(object, "docker") || !str_eq(data, ENTRYPOINT_ONLY_DATA))
        task_set_executor(d->task, COMMAND_EXECUTOR, long_str(data), d->arena);
    jobspec_name_executor(d->task, d->arena);
    group_add_overhead(d->task, d->command, 1, d->arena);
}

void short_format_write(struct buf *out, const struct api_job_configuration *job, struct arena *a)
{
    struct api_job_configuration shown = *job;
    struct api_task_config task = *job->task_config;
    shown.has_cron_collision_policy = job->cron_schedule.p != NULL;
    task.has_task_links = task.n_task_links > 0;
    jobspec_omit_chosen_owner(&task, a);

    /* Not command_task_read(), which would add the defaults of a health check. */
    struct api_command_task command = { 0 };
    if (executor_runs_command(task.executor_config)) {
        struct str data = executor_data(task.executor_config, a);
        if (!command_task_is_json(data) || json_read(data.p, data.n, &api_command_task_desc, &command, a, 0, NULL))
            command = (struct api_command_task){ .command = data };
        group_add_overhead(&task, &command, -1, a);
        task.executor_config = NULL;
    }

    for (uint32_t i = 0; i < task.n_metadata && !command.pull.p; i++)
        if (metadata_is_pull(&task.metadata[i])) command.pull = task.metadata[i].value;

    fields_write(&(struct draft){ .job = &shown, .task = &task, .command = &command, .arena = a }, NULL, out);
}
