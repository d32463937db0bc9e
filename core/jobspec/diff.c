/* Compares two jobs field by field. It compares their job files, so that it cannot miss what an export contains. */
#include "core/base/map.h"
#include "core/jobspec/field.h"

/* A value with a longer path is shown whole, which keeps the size of the result linear. */
enum { MAX_PATH_BYTES = 128 };

struct row {
    struct map_link by_path; /* first member */
    struct api_field_diff shown;
};

struct differ {
    struct map rows;
    struct arena *result, scratch;
    bool is_after; /* which side is being added */
};

static void add_value(struct differ *d, struct str path, const struct node *n)
{
    struct row *row = (struct row *)map_find(&d->rows, path);
    if (!row) {
        row = ARENA_NEW(&d->scratch, struct row);
        row->shown.field = arena_str(d->result, path);
        map_add(&d->rows, &row->by_path, row->shown.field);
    }

    struct buf text = { 0 };
    if (n->kind == NODE_STRING)
        buf_add_str(&text, n->string);
    else
        json_layout(&text, n->source, LAYOUT_PYTHON, 0);
    *(d->is_after ? &row->shown.after : &row->shown.before) = buf_take(&text, d->result);
}

/* Objects and lists of objects are split into their fields. Resources are a set, so their positions mean nothing. */
static void add_tree(struct differ *d, struct str path, const struct node *n)
{
    bool has_fields = n->first && (n->kind == NODE_OBJECT || n->first->kind == NODE_OBJECT);
    if (!has_fields || path.n > MAX_PATH_BYTES || str_eq(path, STR("taskConfig.resources"))) {
        add_value(d, path, n);
        return;
    }

    uint32_t index = 0;
    for (const struct node *child = n->first; child; child = child->next) {
        if (n->kind == NODE_ARRAY)
            add_tree(d, arena_strf(&d->scratch, "%s[%u]", path.p, index++), child);
        else
            add_tree(d, arena_strf(&d->scratch, "%s%s%s", path.p, path.n ? "." : "", child->name.p), child);
    }
}

size_t jobspec_diff_budget(const struct api_task_config *task)
{
    return task_is_extended(task) ? LIMIT_JOB_DIFF_FILES_BYTES : LIMIT_JOB_COMPARED_BYTES;
}

struct api_job_diff jobspec_diff(const struct api_job_configuration *before, const struct api_job_configuration *after,
                                 struct arena *a)
{
    struct arena scratch = { 0 };
    struct api_job_diff diff = jobspec_diff_with(before, after, jobspec_short_tree(after, &scratch), a);
    arena_release(&scratch);
    return diff;
}

struct api_job_diff jobspec_diff_with(const struct api_job_configuration *before,
                                      const struct api_job_configuration *after, const struct node *short_after,
                                      struct arena *a)
{
    struct differ d = { .result = a, .is_after = true };
    const struct node *new_file = short_after;
    const struct node *old_file = before && new_file ? jobspec_short_tree(before, &d.scratch) : NULL;

    /* Both jobs get the long format if one needs it. */
    if (!new_file || (before && !old_file)) {
        new_file = jobspec_tree(after, JOBSPEC_LONG, &d.scratch);
        old_file = before ? jobspec_tree(before, JOBSPEC_LONG, &d.scratch) : NULL;
    }

    if (new_file) add_tree(&d, STR(""), new_file);
    d.is_after = false;
    if (old_file) add_tree(&d, STR(""), old_file);

    struct api_job_diff diff = { .has_instances = true, .has_fields = true };
    diff.fields = ARENA_ARRAY(a, struct api_field_diff, map_count(&d.rows));
    while (d.rows.first) {
        diff.fields[diff.n_fields++] = ((struct row *)d.rows.first)->shown;
        map_remove(&d.rows, d.rows.first);
    }
    arena_release(&d.scratch);
    return diff;
}
