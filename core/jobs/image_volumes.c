#include "core/jobs/image_volumes.h"

#include "core/base/limits.h"
#include "core/launch/docker_parameters.h"
#include "core/launch/sandbox.h"
#include "core/launch/task_secrets.h"
#include "core/record/facts.h"
#include "core/record/images.h"
#include "core/replace/pulls.h"
#include "core/sched/parked_calls.h"
#include "core/thrift/job_key.h"
#include "core/volumes/layout.h"
#include "core/volumes/volume_use.h"

enum { MOST_PATHS_SHOWN = 16 };

/* ---------------- what a config names ---------------- */

/* A mount of the host, or a tmpfs, takes the place of a VOLUME only at exactly its path. */
static bool has_other_mount_at(const struct launch_plan *plan, struct str path)
{
    struct launch_volumes of_host = launch_volumes(plan);
    for (uint32_t i = 0; i < of_host.n; i++)
        if (str_eq(of_host.v[i].container_path, path)) return true;

    const struct api_docker_container *docker = plan->in_docker ? plan->task->container->docker : NULL;
    for (uint32_t i = 0; docker && i < docker->n_parameters; i++)
        if (str_eq(docker_parameter_target(docker->parameters[i].name, docker->parameters[i].value), path)) return true;
    return false;
}

static bool names_path(const struct launch_plan *plan, struct str path)
{
    return plan_mount_over(plan, path).p || plan_scratch_over(plan, path).p || has_other_mount_at(plan, path);
}

static bool names_less(const struct launch_plan *plan, const struct launch_plan *last, struct arena *a)
{
    struct layout mounts = layout_of_plan(last, a);
    for (uint32_t i = 0; i < mounts.n; i++)
        if (str_has_prefix(mounts.paths[i], "/") && !names_path(plan, mounts.paths[i])) return true;
    for (uint32_t i = 0; i < last->n_scratch; i++)
        if (!names_path(plan, last->scratch[i])) return true;
    return false;
}

/* The job's last config if that has `data`, or else NULL. */
static const struct launch_plan *last_plan(struct sched *s, const struct api_task_config *task)
{
    const struct api_task_config *last = volumes_last_config(s->store, task->job);
    if (!last) last = job_config(s, task->job); /* its tasks have been pruned */
    return task_data_mb(last) ? launch_plan_make(last, &s->step.scratch) : NULL;
}

static bool keeps_image(struct sched *s, const struct api_task_config *task, const struct launch_plan *last,
                        enum image_change change)
{
    struct arena *a = &s->step.scratch;
    return last && change == IMAGE_BY_NAME && str_eq(image_of_process(task, 0, a), image_of_process(last->task, 0, a));
}

bool image_volumes_need_check(struct sched *s, const struct api_task_config *task, enum image_change change)
{
    if (!task_data_mb(task) || !image_name(task).p) return false;

    struct arena *a = &s->step.scratch;
    const struct launch_plan *last = last_plan(s, task);
    return !keeps_image(s, task, last, change) || names_less(launch_plan_make(task, a), last, a);
}

/* ---------------- the refusal ---------------- */

struct unnamed {
    struct str paths[MOST_PATHS_SHOWN];
    uint32_t n;
};

static void add_unnamed(struct unnamed *u, const struct launch_plan *plan, struct str path)
{
    /* An image may have a path that no file could name. */
    if (docker_mount_problem(path) || names_path(plan, path) || u->n == MOST_PATHS_SHOWN) return;

    for (uint32_t i = 0; i < u->n; i++)
        if (path_lies_within(path, u->paths[i])) return;
    u->paths[u->n++] = path;
}

/* The next image may lack a VOLUME in which the job has files, and still use that path. */
static void add_paths_with_files(struct sched *s, struct unnamed *u, const struct launch_plan *plan,
                                 const struct launch_plan *last)
{
    for (const struct api_persistent_volume *v = store_first_job_volume(s->store, plan->task->job); v;
         v = store_next_volume(s->store, VOLUMES_OF_JOB, v)) {
        if (store_instance_volume(s->store, v->job, v->instance) != v) continue;
        for (struct str rest = volume_unnamed_paths(s, v); rest.n;) {
            struct str path = str_cut(&rest, ',');
            if (!last || !names_path(last, path)) add_unnamed(u, plan, path);
        }
    }
}

static void add_mount_entry(struct buf *out, struct str name, struct str path)
{
    buf_addf(out, "%s%.*s: %.*s", out->len ? ", " : "", STR_ARG(name), STR_ARG(path));
}

/* The last part of the path, unless that is taken or no valid name. */
static struct str choose_name(struct str path, struct layout *taken, struct arena *a)
{
    struct str name = path;
    for (struct str rest = path; rest.n;) name = str_cut(&rest, '/');
    if (!secret_name_valid(name) || name.n > LIMIT_DATA_MOUNT_NAME_BYTES / 2) name = STR("files");

    struct str source = arena_strf(a, "/%.*s", STR_ARG(name));
    for (int n = 2; layout_has_source(*taken, source); n++) source = arena_strf(a, "/%.*s-%d", STR_ARG(name), n);
    layout_add(taken, path, source);
    return (struct str){ source.p + 1, source.n - 1 };
}

/* The value of `data.mounts` with the config's mounts and those paths. A path above a mount takes its place. */
static const char *mounts_text(const struct launch_plan *plan, const struct unnamed *u, struct arena *a)
{
    struct layout taken = layout_new((size_t)plan->n_data_mounts + 1 + u->n, a);
    struct buf text = { 0 };
    for (uint32_t i = 0; i < plan->n_data_mounts + (plan->data_mount.p != NULL); i++) {
        struct launch_data_mount m =
            plan->data_mount.p ? (struct launch_data_mount){ .path = plan->data_mount } : plan->data_mounts[i];
        bool is_replaced = false;
        for (uint32_t k = 0; k < u->n; k++) is_replaced |= path_lies_within(m.path, u->paths[k]);
        if (is_replaced) continue;

        if (m.name.p) layout_add(&taken, m.path, arena_strf(a, "/%.*s", STR_ARG(m.name)));
        add_mount_entry(&text, m.name.p ? m.name : choose_name(m.path, &taken, a), m.path);
    }
    for (uint32_t i = 0; i < u->n; i++) add_mount_entry(&text, choose_name(u->paths[i], &taken, a), u->paths[i]);
    return buf_take(&text, a).p;
}

static const char *list_text(const struct str *first, uint32_t n_first, const struct unnamed *u, struct arena *a)
{
    struct buf text = { 0 };
    for (uint32_t i = 0; i < n_first + u->n; i++)
        buf_addf(&text, "%s%.*s", i ? ", " : "", STR_ARG(i < n_first ? first[i] : u->paths[i - n_first]));
    return buf_take(&text, a).p;
}

struct str image_volumes_refusal(struct sched *s, const struct api_task_config *task, enum image_change change,
                                 struct str volumes)
{
    struct arena *a = &s->step.scratch;
    const struct launch_plan *plan = launch_plan_make(task, a), *last = last_plan(s, task);
    bool has_run = keeps_image(s, task, last, change);
    struct unnamed u = { 0 };
    while (volumes.n) {
        struct str path = str_cut(&volumes, '\n');
        if (path.n > 1 && path.p[path.n - 1] == '/') path.n--;
        if (!has_run || names_path(last, path)) add_unnamed(&u, plan, path);
    }
    if (!has_run) add_paths_with_files(s, &u, plan, last);
    if (!u.n) return (struct str){ 0 };

    return arena_strf(
        a,
        "The file does not say what happens to the files in %s, where the job's image has a VOLUME, or "
        "has had one. In \"data\", either write \"mounts: {%s}\"%s: the files are then kept and backed up, "
        "and no later image changes them. Or write \"scratch: [%s]\": each launch then starts with the "
        "image's files there, and loses what the job has written outside its mounts.",
        list_text(NULL, 0, &u, a), mounts_text(plan, &u, a), plan->data_mount.p ? " in place of \"mount\"" : "",
        list_text(plan->scratch, plan->n_scratch, &u, a));
}

/* ---------------- a call ---------------- */

bool image_volumes_admit(struct command *c, const struct api_task_config *task)
{
    /* A plan pulls nothing, a release has its own pulls, and a restore is never refused for a VOLUME. */
    if (c->is_dry || !c->ev || c->is_import) return true;
    if (!image_volumes_need_check(c->s, task, IMAGE_BY_NAME)) return true;
    if (!command_ready(c)) return false;

    struct pull_request request = { .job = task, .name = image_of_process(task, 0, c->a), .since_ms = c->arrived_ms };
    request.mode = launch_plan_make(task, c->a)->always_pulls ? PULL_ALWAYS : PULL_IF_MISSING;
    struct pull_result pulled = pull_ask(c->s, &request);
    const char *job = job_key_text(task->job, c->a).p;
    if (pulled.state == PULL_UNDER_WAY)
        return command_await(c, arena_strf(c->a, "The image of %s is being pulled", job));

    /* If no agent could tell, the job's tasks say why they cannot start, and a VOLUME stays on the volume. */
    struct str refusal = image_volumes_refusal(c->s, task, IMAGE_BY_NAME, pulled.volumes);
    return !refusal.p || REJECT(c, "Job %s: %s", job, refusal.p);
}
