#include "admin/client/task/one_off_job.h"

#include "admin/client/jobfile/changes.h"
#include "admin/client/lib/diagnosis.h"
#include "admin/client/lib/timeout.h"
#include "admin/client/lib/wait.h"
#include "admin/client/task/agent_proxy.h"
#include "core/base/text.h"
#include "core/json/tree.h"
#include "core/json/write.h"
#include "core/launch/script.h"
#include "core/thrift/job_key.h"

#include <errno.h>
#include <unistd.h>

/* The client enforces --timeout. The job's own limit is for a client whose machine has gone. */
enum { TIME_LIMIT_MARGIN_SECS = 10, POLL_MS = 200 };

/* ---- the job file ---- */

static void copy_field(struct buf *out, const struct node *like, const char *name)
{
    const struct node *n = node_member(like, name);
    if (n) json_add_raw_field(out, name, "%.*s", STR_ARG(n->source));
}

/* The fields of the table that --like does not copy as they are. */
#define OF_THE_COMMAND "command args entrypoint process_group docker.init sidecars executor "
#define OF_THE_JOB "instances data routes tier priority "
#define ADAPTED                                                                                                        \
    "image docker docker.image docker.parameters docker.owner registry pull env secrets cpus ram disk gpus limits "    \
    "ports"

/* Copies every other field that says what runs, with what and where, so a new one needs no line here. `prefix` is ""
 * for the job itself, and "docker." for that group. */
static void copy_table_fields(struct buf *out, const struct node *like, const char *prefix)
{
#define SECTION(title) { .section = (title) },
#define FIELD(name, ...) { .field = (name) },
    static const struct row {
        const char *section, *field;
    } rows[] = {
#include "core/jobspec/fields.def"
    };
#undef FIELD
#undef SECTION

    bool is_copied = false;
    for (const struct row *row = rows; row < rows + sizeof(rows) / sizeof(*rows); row++) {
        if (row->section) is_copied = strstr("What runs, Resources, Placement", row->section) != NULL;
        if (!row->field || !is_copied || !str_has_prefix(str_c(row->field), prefix)) continue;
        if (!is_listed(str_c(row->field), OF_THE_COMMAND OF_THE_JOB ADAPTED))
            copy_field(out, like, row->field + strlen(prefix));
    }
}

static void add_setting(struct buf *out, const struct node *like, const char *name, const char *option)
{
    double number;
    if (!option)
        copy_field(out, like, name);
    else if (strcmp(name, "image") != 0 && text_parse_double(str_c(option), &number))
        json_add_raw_field(out, name, "%s", option);
    else
        json_add_string_field(out, name, str_c(option));
}

/* Whether one of the assignments from `first` on sets this name. */
static bool is_assigned(const struct texts *assignments, uint32_t first, struct str name)
{
    for (uint32_t i = first; i < assignments->n; i++) {
        struct str rest = str_c(assignments->v[i]);
        if (str_eq(str_cut(&rest, '='), name)) return true;
    }
    return false;
}

/* `env` or `secrets`. An option replaces a variable of either kind in the other job. */
static void add_variables(struct buf *out, const struct one_off *job, const struct node *like, const char *name,
                          const struct texts *assignments)
{
    struct buf entries = { 0 };
    for (const struct node *n = member_first(like, name); n; n = n->next) {
        if (is_assigned(&job->variables, 0, n->name) || is_assigned(&job->secrets, 0, n->name)) continue;
        json_add_name(&entries, n->name);
        buf_add_str(&entries, n->source);
    }
    for (uint32_t i = 0; i < assignments->n; i++) {
        struct str value = str_c(assignments->v[i]), variable = str_cut(&value, '=');
        if (is_assigned(assignments, i + 1, variable)) continue;
        json_add_name(&entries, variable);
        text_json_string(&entries, value, false);
    }
    if (entries.len) json_add_raw_field(out, name, "{%s}", buf_cstr(&entries));
    buf_release(&entries);
}

/* Without the parameters that a second container cannot share with the first, or that replace the command. */
static void copy_docker(struct buf *out, const struct node *docker, struct str resolved_image, bool is_owned_by_role)
{
    const struct node *image = node_member(docker, "image");
    if (!image) return;
    struct buf kept = { 0 };
    for (const struct node *n = member_first(docker, "parameters"); n; n = n->next) {
        struct str rest = n->string, name = str_cut(&rest, '=');
        if (is_listed(name, "publish name entrypoint")) continue;
        json_add_separator(&kept);
        buf_add_str(&kept, n->source);
    }
    json_begin_object_field(out, "docker");
    json_add_string_field(out, "image", resolved_image.n ? resolved_image : image->string);
    copy_table_fields(out, docker, "docker.");
    if (kept.len) json_add_raw_field(out, "parameters", "[%s]", buf_cstr(&kept));
    if (is_owned_by_role) json_add_string_field(out, "owner", STR("role"));
    json_end_object(out);
    buf_release(&kept);
}

static bool has_templates(const struct node *like)
{
    for (const struct node *n = member_first(like, "env"); n; n = n->next)
        if (n->kind == NODE_OBJECT) return true;
    return node_member(like, "files") != NULL;
}

/* Templates may refer to the ports. Fixed numbers would collide with the other job's. */
static void copy_port_names(struct buf *out, const struct node *ports)
{
    if (!ports || !ports->first) return;
    json_begin_array_field(out, "ports");
    for (const struct node *n = ports->first; n; n = n->next)
        json_add_string_element(out, ports->kind == NODE_OBJECT ? n->name : n->string);
    json_end_array(out);
}

static enum status read_like(struct cluster *c, const struct one_off *job, const struct node **ret,
                             bool *ret_owned_by_role)
{
    if (strcmp(job->like.cluster, job->key.cluster) != 0 || !str_eq(job->like.job.role, job->key.job.role))
        return fail(STATUS_PARAMETER, "--like must name a job of %s/%s, because secrets belong to a role (got %s).",
                    job->key.cluster, job->key.job.role.p, job->like.text);
    struct api_job_configuration *description;
    rpc_skip_warnings(); /* they are about applying an exported file */
    enum status st = job_description(c, &job->like, &description);
    rpc_resume_warnings(NULL);
    if (st) return st;

    /* The export omits an owner that the job only keeps, and a new job would get another. */
    const struct launch_plan *plan = launch_plan_make(description->task_config, &client.arena);
    *ret_owned_by_role = plan->kind == LAUNCH_DOCKER && plan->owner == OWNER_ROLE;

    struct buf text = { 0 };
    jobspec_write(&text, description, JOBSPEC_SHORT);
    *ret = node_read(json_strip_comments(str_c(buf_cstr(&text)), &client.arena), &client.arena);
    buf_release(&text);
    if (*ret && !node_member(*ret, "executor")) return STATUS_OK;
    return fail(STATUS_PARAMETER, "--like cannot take the environment of %s, which its own executor sets.",
                job->like.text);
}

/* Every word is in quotes. Two more quotes keep "{{" from looking like an unbound name of a job file. */
static void write_command(const struct texts *words, struct buf *out)
{
    struct buf quoted = { 0 };
    for (uint32_t i = 0; i < words->n; i++) add_shell_word(&quoted, " ", str_c(words->v[i]));
    buf_adds(out, "exec");
    for (const char *p = buf_cstr(&quoted); *p; p++) {
        buf_addc(out, *p);
        if (p[0] == '{' && p[1] == '{') buf_adds(out, "''");
    }
    buf_release(&quoted);
}

enum status one_off_write_file(struct cluster *c, const struct one_off *job, struct str *ret)
{
    const struct node *like = NULL;
    bool is_owned_by_role = false;
    enum status st = job->like.cluster ? read_like(c, job, &like, &is_owned_by_role) : STATUS_OK;
    if (st) return st;

    if (node_member(like, "data"))
        warn("the command does not get the volume of %s. To read or replace its files, use 'aurora volume export' and "
             "'aurora volume import'. docs/client.md shows how to run a command on it.",
             job->like.text);
    if (node_member(like, "storage") && !str_eq(job->like.job.environment, job->key.job.environment))
        warn("the command gets the shared directories of its own environment, %.*s, and not those of %s.",
             STR_ARG(job->key.job.environment), job->like.text);

    struct buf out = { 0 }, command = { 0 };
    json_begin_object(&out);
    json_add_string_field(&out, "job", job_key_text(&job->key.job, &client.arena));
    json_add_bool_field(&out, "service", false);
    json_add_bool_field(&out, "one_off", true);
    write_command(&job->command, &command);
    json_add_string_field(&out, "command", str_c(buf_cstr(&command)));
    if (job->timeout_secs) {
        long long secs = (long long)job->timeout_secs + TIME_LIMIT_MARGIN_SECS;
        json_add_string_field(&out, "time_limit", strf("%llds", secs));
    }

    add_setting(&out, like, "image", job->image);
    if (!job->image) {
        /* The tag may name the image of a release that has failed, or was reverted. */
        const struct node *docker = node_member(like, "docker");
        const struct api_job_status_result *status = docker ? diagnosis_fetch(c, &job->like, &client.arena) : NULL;
        struct str resolved_image = status ? status->resolved_image : (struct str){ 0 };
        copy_docker(&out, docker, resolved_image, is_owned_by_role);
        copy_field(&out, like, "registry");

        /* The other job may have it only for its sidecars. */
        if (!resolved_image.n && (docker || node_member(like, "image"))) copy_field(&out, like, "pull");
    }
    add_variables(&out, job, like, "env", &job->variables);
    add_variables(&out, job, like, "secrets", &job->secrets);
    add_setting(&out, like, "cpus", job->cpus);
    add_setting(&out, like, "ram", job->ram);
    add_setting(&out, like, "disk", job->disk);
    if (!job->gpus || strcmp(job->gpus, "0") != 0) add_setting(&out, like, "gpus", job->gpus);
    if (!job->cpus && !job->ram) copy_field(&out, like, "limits");
    copy_table_fields(&out, like, "");
    if (has_templates(like)) copy_port_names(&out, node_member(like, "ports"));
    json_end_object(&out);

    *ret = buf_take(&out, &client.arena);
    buf_release(&command);
    return STATUS_OK;
}

/* ---- the keeper ---- */

static enum status remove_job(struct cluster *c, const struct one_off *job)
{
    struct api_job_key key = job->key.job;
    struct api_response *r;
    enum status st = STATUS_OK;
    for (struct wait w = { .pause_ms = POLL_MS }; !st && wait_round(&w);) {
        struct arena a = { 0 };
        struct tasks active = { 0 };
        st = tasks_of_job(c, &job->key, true, false, &a, &active);
        if (!st && active.n && w.rounds == 1)
            st = rpc_ask(c, API_METHOD_KILL_TASKS, &(struct api_kill_tasks_args){ .job = &key }, RPC_REPEAT, &a, &r);
        arena_release(&a);
        if (!active.n) break;
    }
    if (st || job->keep) return st;

    /* Only a denial is reported: the job may never have been created. */
    st = rpc_call(c, API_METHOD_FORGET_JOB, &(struct api_forget_job_args){ &key }, RPC_REPEAT, &client.arena, &r);
    if (!st && r->response_code == API_RESPONSE_CODE_AUTH_FAILED)
        warn("%s has ended, but stays listed until it expires: you lack the permission forgetJob", job->key.text);
    return st;
}

static _Noreturn void keep_job(struct cluster *c, const struct one_off *job, struct str file, int parent)
{
    timeout_cancel(); /* the removal must outlast it */

    struct api_response *r;
    struct api_deploy_request request = { .file = file };
    uint8_t status = (uint8_t)rpc_ask(c, API_METHOD_APPLY_JOB, &(struct api_apply_job_args){ &request }, RPC_ONCE,
                                      &client.arena, &r);
    (void)!write(parent, &status, 1);
    if (status != STATUS_OK && status != STATUS_NETWORK) _exit(0);

    char nothing;
    while (read(parent, &nothing, 1) < 0 && errno == EINTR) continue;
    if (remove_job(c, job)) warn("%s was not removed. Use 'aurora job killall'.", job->key.text);
    _exit(0);
}

enum status one_off_create(struct cluster *c, const struct one_off *job, struct str file)
{
    int socket;
    pid_t pid = keeper_fork("\nInterrupted. Killing the command.\n", &socket);
    if (pid < 0) return STATUS_CRASH;
    if (pid == 0) keep_job(c, job, file, socket);
    uint8_t status;
    if (read(socket, &status, 1) == 1) return (enum status)status;
    return fail(STATUS_CRASH, "The process that creates %s has exited.", job->key.text);
}
