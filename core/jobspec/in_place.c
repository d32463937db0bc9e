/* Changes that no task can see: the fields with .in_place. */
#include "core/jobspec/field.h"
#include "core/thrift/value.h"

#include <assert.h>

static void unset(struct slot_ref slot)
{
    assert(slot.owner);
    if (slot.field->type.type == TT_STRUCT) {
        *tfield_array(slot.field, slot.owner) = NULL;
    } else if (slot.field->type.type == TT_STRING) {
        *(struct str *)tfield_at(slot.field, slot.owner) = (struct str){ 0 };
    } else {
        assert(slot.field->type.type == TT_MAP);
        tfield_set_container(slot.field, slot.owner, 0, NULL, NULL);
    }
}

/* A shallow copy without these fields. */
static struct api_task_config visible_part(const struct api_task_config *task, struct arena *a)
{
    struct api_task_config copy = *task;
    struct draft d = { .task = &copy, .arena = a };
    for (const struct field *f = job_fields; f->name; f++) {
        if (!f->in_place || !f->stored) continue;
        struct slot_ref slot = field_locate(&d, f, false);
        assert(slot.owner == &copy); /* anything deeper is shared with the stored config */
        unset(slot);
    }

    THRIFT_SET(&copy, metadata, ARENA_ARRAY(a, struct api_metadata, task->n_metadata));
    copy.n_metadata = 0;
    for (uint32_t i = 0; i < task->n_metadata; i++) {
        if (metadata_is_route_detail(&task->metadata[i]) || metadata_is_directory_policy(&task->metadata[i])) continue;
        if (metadata_is_pull(&task->metadata[i])) continue;
        const struct field *f = field_of_metadata(task->metadata[i].key);
        if (!f || !f->in_place) copy.metadata[copy.n_metadata++] = task->metadata[i];
    }
    return copy;
}

bool jobspec_changes_in_place(const struct api_task_config *running, const struct api_task_config *wanted)
{
    /* An executor receives the whole config. */
    if (wanted->executor_config && !executor_runs_command(wanted->executor_config)) return false;

    struct arena a = { 0 };
    struct api_task_config before = visible_part(running, &a), after = visible_part(wanted, &a);
    bool is_same = jobspec_task_equivalent(&before, &after);
    arena_release(&a);
    return is_same;
}
