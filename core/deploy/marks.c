/* Gives a deployment its exact image (core/thrift/release_marks.h). Only a release brings one. Any other deployment
 * keeps the job's present image, unless it names another. */
#include "core/deploy/deployment.h"
#include "core/jobspec/jobspec.h"
#include "core/launch/plan.h"
#include "core/record/facts.h"
#include "core/record/images.h"
#include "core/thrift/release_marks.h"

/* Whether the tasks of the present config could go on running with the wanted one, if that had their marks. */
static bool keeps_tasks(const struct api_task_config *present, const struct api_task_config *wanted, struct arena *a)
{
    struct api_task_config marked = *wanted;
    task_set_marks(&marked, task_marks(present), a);
    return jobspec_task_equivalent(present, &marked) || jobspec_changes_in_place(present, &marked);
}

void deployment_mark(struct command *c, struct api_task_config *task, struct change_terms *terms)
{
    const struct api_stored_job_version *kept = store_job_version(c->s->store, task->job, terms->kept_version);
    if (kept) {
        task_set_marks(task, task_marks(kept->job->task_config), c->a);
        return;
    }

    const struct api_task_config *present = job_config(c->s, task->job);
    struct release_marks marks = task_marks(present);
    if (terms->forced_by) marks.forced_by = arena_strf(c->a, "%d", terms->forced_by);

    if (image_is_for_docker(task)) {
        bool has_name = present && str_eq(image_name(present), image_name(task));
        bool has_tasks = has_name && !terms->forced_by && keeps_tasks(present, task, c->a);
        struct api_resolved_image *stored = has_name ? job_image(c->s, task->job, c->a) : NULL;

        /* With `pull: always`, a job has an exact image only from a revert, and until its tasks are replaced. */
        if (!terms->has_image) terms->image = has_tasks || !launch_plan_make(task, c->a)->always_pulls ? stored : NULL;

        /* Release 0.10 stored the image beside the config. No task is restarted only to move it there. */
        struct str id = terms->image ? terms->image->id : (struct str){ 0 };
        if (has_tasks && !marks.image_id.p && id.n && str_eq(id, job_present_image(c->s, task->job, c->a).id)) {
            terms->image = stored;
            id = (struct str){ 0 };
        }
        marks.image_id = id;
        marks.image_digest = id.n ? terms->image->digest : (struct str){ 0 };
    } else {
        marks.image_id = marks.image_digest = (struct str){ 0 };
    }
    task_set_marks(task, marks, c->a);
}
