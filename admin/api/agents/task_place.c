#include "admin/api/agents/task_place.h"

#include "admin/api/agents/exec.h"
#include "core/store/store.h"
#include "core/launch/script.h"
#include "core/launch/sandbox.h"
#include "core/launch/task_members.h"
#include "core/thrift/task_data.h"

static const struct executor *find_executor(const struct task *t, const struct executors *executors)
{
    const struct api_executor_config *c = t->config->api->executor_config;
    return c ? executors_find(executors, c->name) : NULL;
}

struct str task_executor_id(const struct task *t, const struct executors *executors, struct arena *a)
{
    const struct executor *x = find_executor(t, executors);
    return arena_strf(a, "%s%.*s", x && x->task_prefix.p ? x->task_prefix.p : "", STR_ARG(t->id));
}

static const char *no_such_sidecar(const struct launch_plan *plan, struct arena *a)
{
    if (!launch_has_sidecars(plan)) return "The task has no sidecars";
    struct str names = plan->processes[1].sidecar;
    for (uint32_t i = 2; i < plan->n_processes; i++)
        names = arena_strf(a, "%.*s, %.*s", STR_ARG(names), STR_ARG(plan->processes[i].sidecar));
    return arena_textf(a, "There is no such sidecar. The task has: %.*s", STR_ARG(names));
}

const char *task_place_find(const struct task *t, struct str sidecar, const struct executors *executors,
                            struct arena *a, struct task_place *ret)
{
    const struct launch_plan *plan = config_plan(t->config);
    const struct launch_process *process = launch_process_named(plan, sidecar);
    if (!process) return no_such_sidecar(plan, a);

    *ret = (struct task_place){ .plan = plan,
                                .process = process,
                                .executor = find_executor(t, executors),
                                .executor_id = task_executor_id(t, executors, a),
                                .mesos_task_id = member_task_id(t->id, process->sidecar, a) };
    return NULL;
}

/* ---- files ---- */

struct str task_place_executor_sandbox(const struct task_place *p, struct str framework_id, struct arena *a)
{
    return arena_strf(a, "/frameworks/%.*s/executors/%.*s/runs/latest/", STR_ARG(framework_id),
                      STR_ARG(p->executor_id));
}

static struct str task_place_sandbox(const struct task_place *p, struct str framework_id, struct arena *a)
{
    struct str run = task_place_executor_sandbox(p, framework_id, a);
    if (p->plan->kind != LAUNCH_GROUP) return run;
    return arena_strf(a, "%stasks/%.*s/", run.p, STR_ARG(p->mesos_task_id));
}

bool sandbox_name_is_internal(struct str name)
{
    return str_has_prefix(name, HIDDEN_FILE_PREFIX) || str_has_prefix(name, EXEC_CONTAINER_PREFIX);
}

/* The next name in a path, without empty ones and ".". It is empty at the end. */
static struct str next_name(struct str *path)
{
    while (path->n) {
        struct str name = str_cut(path, '/');
        if (name.n && !str_eq(name, STR("."))) return name;
    }
    return STR("");
}

struct str task_place_file(const struct task_place *p, struct str framework_id, struct str path, struct arena *a)
{
    struct str rest = path, first = next_name(&rest);
    bool is_data = p->plan->has_data && !p->process->sidecar.p && str_eq(first, STR(DATA_DIRECTORY));
    bool is_shared = launch_has_sidecars(p->plan) && str_eq(first, STR(GROUP_DIRECTORY));

    /* A member of a group has these as mounts or links, through which the agent serves nothing. It attaches a volume
     * to the member only if the executor has the type DEFAULT (mesos/group.c). */
    bool is_attached = is_data && p->executor && p->executor->policy.as_executor_user;
    if (p->plan->kind == LAUNCH_GROUP && (is_data || is_shared) && !is_attached)
        return arena_strf(a, "%s%.*s", task_place_executor_sandbox(p, framework_id, a).p, STR_ARG(path));
    return arena_strf(a, "%s%.*s", task_place_sandbox(p, framework_id, a).p, STR_ARG(path));
}

static bool is_same_path(struct str a, struct str b)
{
    for (;;) {
        struct str name = next_name(&a);
        if (!str_eq(name, next_name(&b))) return false;
        if (!name.n) return true;
    }
}

bool task_place_hides(const struct task_place *p, struct str path)
{
    for (uint32_t i = 0; !p->process->sidecar.p && i < p->plan->n_files; i++)
        if (p->plan->files[i].is_secret && is_same_path(p->plan->files[i].file->path, path)) return true;
    while (path.n)
        if (sandbox_name_is_internal(str_cut(&path, '/'))) return true;
    return false;
}

struct str task_place_open_mounts(const struct task_place *p, struct str framework_id, struct arena *a)
{
    for (uint32_t i = 0; p->plan->user == USER_OF_IMAGE && i < p->plan->n_files; i++)
        if (p->plan->files[i].is_secret && p->plan->files[i].file->mount.p)
            return task_place_sandbox(p, framework_id, a);
    return (struct str){ 0 };
}

/* ---- commands ---- */

struct str task_place_script(const struct task_place *p, const struct str *words, uint32_t n_words,
                             struct str terminal_type, struct arena *a)
{
    struct str script = script_of_session(p->plan, p->process, words, n_words, terminal_type, a);
    if (!p->executor || !str_eq(p->executor->name, STR(EXECUTOR_THERMOS))) return script;

    /* Thermos changes the root directory of each process by itself, so its container is not in the image. */
    if (p->plan->has_image && !p->plan->in_docker) return (struct str){ 0 };
    return arena_strf(a, "cd \"$MESOS_SANDBOX/sandbox\" || exit; %s", script.p);
}

struct str task_place_user(const struct task_place *p, struct str executor_user)
{
    if (p->plan->user == USER_OF_IMAGE) return (struct str){ 0 };
    if (p->executor && p->executor->policy.as_executor_user) return executor_user;
    return p->plan->task->job->role;
}
