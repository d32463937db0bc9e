/* The image of one job in a release: which it had, which it gets, and to which a rollback returns. */
#include "core/release/release_impl.h"

#include "core/record/images.h"
#include "core/record/record.h"

bool task_always_pulls(struct sched *s, const struct api_task_config *task)
{
    return launch_plan_make(task, &s->step.scratch)->always_pulls;
}

/* NULL without an id. */
static struct api_resolved_image *make_image(struct sched *s, struct str id, struct str digest)
{
    if (!id.n) return NULL;
    return thrift_clone(&api_resolved_image_desc, &(struct api_resolved_image){ .id = id, .digest = digest },
                        &s->step.scratch);
}

struct api_resolved_image image_at_present(struct sched *s, const struct api_job_key *key)
{
    const struct api_resolved_image *image = job_image(s, key, &s->step.scratch);
    if (image && image->id.n) return *image;
    return (struct api_resolved_image){ .id = job_running_image_id(s, key, &s->step.scratch) };
}

void image_note(struct execution *x, struct api_release_job *j, struct api_resolved_image image)
{
    j->image_id = arena_str(&x->op.arena, image.id);
    j->image_digest = arena_str(&x->op.arena, image.digest);
    x->is_changed = true;
}

void image_note_previous(struct sched *s, struct execution *x, struct api_release_job *j)
{
    struct api_resolved_image image = image_at_present(s, j->key);
    j->previous_image_id = arena_str(&x->op.arena, image.id);
    j->previous_image_digest = arena_str(&x->op.arena, image.digest);
}

struct api_resolved_image *image_to_deploy(struct sched *s, const struct execution *x, const struct api_release_job *j,
                                           const struct api_task_config *task)
{
    if (!x->release->reverts_to && task_always_pulls(s, task)) return NULL;
    return make_image(s, j->image_id, j->image_digest);
}

void image_prepare_rollback(struct sched *s, const struct api_release_job *j, const struct api_task_config *task)
{
    const struct api_stored_job_version *previous = store_job_version(s->store, j->key, j->previous_version);
    if (!previous || previous->image || !image_has_changed(j) || job_has_data(s, j->key)) return;
    if (str_eq(image_name(previous->job->task_config), image_name(task)))
        version_set_image(s, previous, make_image(s, j->previous_image_id, j->previous_image_digest));
}

struct api_resolved_image *image_to_restore(struct sched *s, const struct api_release_job *j,
                                            const struct api_stored_job_version *v)
{
    /* A release that leaves the config alone gives its image to the version that it finds. */
    if (v->info->number != j->version || j->version != j->previous_version) return v->image;
    if (task_always_pulls(s, v->job->task_config) && !image_must_return(s, j)) return v->image;
    return make_image(s, j->previous_image_id, j->previous_image_digest);
}

struct ranges image_strays(struct sched *s, const struct api_job_key *key, struct str id)
{
    struct ranges strays = { 0 };
    if (!id.n || !job_is_live(s, key) || store_cron_job(s->store, key)) return strays;

    struct task_list tasks = job_instance_tasks(s, key);
    for (uint32_t i = 0; i < tasks.n; i++) {
        /* A task that has not started counts with the image with which its predecessor has crashed. */
        const struct task *t = tasks.v[i], *started = task_image_id(t).p ? t : store_task(s->store, t->ancestor_id);
        if (t->is_extra || !started || !task_image_id(started).p || str_eq(task_image_id(started), id)) continue;
        ranges_add(&strays, t->instance_id, t->instance_id, &s->step.scratch);
    }
    return strays;
}

bool image_must_return(struct sched *s, const struct api_release_job *j)
{
    return !job_has_data(s, j->key) && image_strays(s, j->key, j->previous_image_id).n;
}

bool image_can_return(struct sched *s, const struct api_release_job *j)
{
    if (!j->previous_image_digest.n && !job_is_on_one_server(s, j->key)) return false;
    return image_must_return(s, j) || (image_has_changed(j) && !job_has_data(s, j->key));
}

void images_record(struct sched *s, struct execution *x)
{
    for (struct api_release_job *j = x->release->jobs; j < x->release->jobs + x->release->n_jobs; j++) {
        if (j->action == API_RELEASE_ACTION_STOP || (store_cron_job(s->store, j->key) && j->image_id.n)) continue;
        struct api_resolved_image image = image_at_present(s, j->key);
        if (image.id.n && (image.digest.n || !str_eq(image.id, j->image_id))) image_note(x, j, image);

        /* A service with data that `force` has not restarted keeps its substitute, which is now the released image. */
        if (image.lost_id.n && request_find(s, x->release->application, x->release->number)->force)
            job_set_image(s, j->key, make_image(s, image.id, image.digest));
    }
}
