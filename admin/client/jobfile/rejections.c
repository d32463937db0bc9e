/* Points out values that are well-formed, but that a scheduler rejects whatever its flags are. */
#include "admin/client/jobfile/jobfile.h"
#include "core/base/text.h"
#include "core/cron/schedule.h"
#include "core/thrift/command_task.h"

/* `paths` lists the value's place in the short, the long and Aurora's format. Evaluated jobs have no lines. */
static void warn_at(const char *file, const struct job *job, const char *paths, const char *problem)
{
    struct buf place = { 0 };
    buf_adds(&place, file);
    if (job->node) {
        const struct node *description = node_member(job->node, "description");
        const struct node *root = description && description->kind == NODE_OBJECT ? description : job->node, *at = root;
        for (struct str rest = str_c(paths); rest.n && at == root;) at = node_at(root, str_cut(&rest, ' '));
        struct text_location where = json_text_locate(&job->file_text, &(struct text_cursor){ 0 }, at->source.p);
        buf_addf(&place, ":%u:%u", where.line, where.column);
    }
    warn("%s: the scheduler will reject this job: %s", buf_cstr(&place), problem);
    buf_release(&place);
}

static void check_resources(const char *file, const struct job *job)
{
    const struct api_task_config *task = job->description->task_config;
    for (uint32_t i = 0; i < task->n_resources; i++) {
        const struct api_resource *r = &task->resources[i];
        const char *name = NULL;
        if (r->has_num_cpus && !(r->num_cpus > 0)) name = "cpus";
        if (r->has_ram_mb && r->ram_mb < 1) name = "ram";
        if (r->has_disk_mb && r->disk_mb < 1) name = "disk";
        if (!name) continue;

        struct str paths = strf("%s taskConfig.resources[%u] task.resources.%s", name, i, name);
        const char *least = r->has_num_cpus ? "greater than 0" : "at least 1 MB";
        warn_at(file, job, paths.p, textf("\"%s\" must be %s", name, least));
    }
}

static void check_command(const char *file, const struct job *job)
{
    const struct api_task_config *task = job->description->task_config;
    if (!executor_runs_command(task->executor_config)) return;

    struct api_command_task command = { 0 };
    struct buf why = { 0 };
    struct str port;
    int64_t number;
    if (command_task_read(executor_data(task->executor_config, &client.arena), &client.arena, &command, &why) == 0 &&
        command.health_check && command_task_port(command.health_check, &port) && !text_parse_i64(port, &number) &&
        !task_config_has_port(task, port))
        buf_addf(&why, "the health check uses the port \"%.*s\", which the job does not have", STR_ARG(port));
    if (why.len) warn_at(file, job, "health.port taskConfig.executorConfig.data.healthCheck", buf_cstr(&why));
    buf_release(&why);
}

static void check_newer_fields(const char *file, const struct job *job)
{
    if (!task_is_extended(job->description->task_config) || !job->description->key) return;
    struct api_task_config *task = thrift_clone(&api_task_config_desc, job->description->task_config, &client.arena);
    struct jobspec_report report = { .arena = &client.arena };
    thrift_normalize(&api_task_config_desc, task, &client.arena);
    if (!jobspec_check_task(task, &report)) warn_at(file, job, "", report.error.text.p);
}

static void check_schedule(const char *file, const struct job *job)
{
    struct str schedule = job->description->cron_schedule;
    if (!schedule.p) return;
    const char *problem = schedule_problem(schedule);
    if (!problem && job->description->task_config->is_service) problem = "A service cannot have a schedule.";
    if (!problem) return;
    warn_at(file, job, "cron cronSchedule cron_schedule",
            textf("cron schedule \"%.*s\": %s", STR_ARG(schedule), problem));
}

void jobfile_warn_of_rejections(const char *file, const struct job *job)
{
    check_resources(file, job);
    check_command(file, job);
    check_newer_fields(file, job);
    check_schedule(file, job);
}
