#include "core/thrift/release_marks.h"

#include "core/thrift/job_options.h"

#define MARK_FORCED_BY "aurora.release.forced_by"
#define MARK_IMAGE_DIGEST "aurora.release.image_digest"
#define MARK_IMAGE_ID "aurora.release.image_id"

enum { MARKS = 3 };

struct release_marks task_marks(const struct api_task_config *task)
{
    return (struct release_marks){ .image_id = task_option(task, MARK_IMAGE_ID),
                                   .image_digest = task_option(task, MARK_IMAGE_DIGEST),
                                   .forced_by = task_option(task, MARK_FORCED_BY) };
}

static bool is_mark(struct str key)
{
    return str_eq(key, STR(MARK_FORCED_BY)) || str_eq(key, STR(MARK_IMAGE_DIGEST)) || str_eq(key, STR(MARK_IMAGE_ID));
}

static void insert(struct api_task_config *task, struct str key, struct str value, struct arena *a)
{
    if (!value.n) return;
    struct api_metadata mark = { key, arena_str(a, value) };
    uint32_t at = task->n_metadata++;
    for (; at && thrift_compare(&api_metadata_desc, &task->metadata[at - 1], &mark) > 0; at--)
        task->metadata[at] = task->metadata[at - 1];
    task->metadata[at] = mark;
    task->has_metadata = true;
}

void task_set_marks(struct api_task_config *task, struct release_marks marks, struct arena *a)
{
    const struct api_metadata *old = task->metadata;
    uint32_t n_old = task->n_metadata;
    task->metadata = ARENA_ARRAY(a, struct api_metadata, (size_t)n_old + MARKS);
    task->n_metadata = 0;
    for (uint32_t i = 0; i < n_old; i++)
        if (!is_mark(old[i].key)) task->metadata[task->n_metadata++] = old[i];

    insert(task, STR(MARK_FORCED_BY), marks.forced_by, a);
    insert(task, STR(MARK_IMAGE_DIGEST), marks.image_digest, a);
    insert(task, STR(MARK_IMAGE_ID), marks.image_id, a);
}

struct api_job_configuration job_without_marks(const struct api_job_configuration *job, struct arena *a)
{
    struct api_job_configuration copy = *job;
    struct release_marks marks = task_marks(job->task_config);
    if (!marks.image_id.p && !marks.forced_by.p) return copy;

    copy.task_config = ARENA_COPY(a, job->task_config);
    task_set_marks(copy.task_config, (struct release_marks){ 0 }, a);
    return copy;
}
