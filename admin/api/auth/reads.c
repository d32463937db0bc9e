#include "admin/api/auth/reads.h"

#include "admin/api/auth/auth_impl.h"
#include "core/thrift/value.h"

#include <stdlib.h>

struct read_filter {
    struct subject who;
    struct arena arena; /* of its token */
    bool private_data;
};

bool reads_allow_revision(const struct auth *a, struct str user, const struct method *m, const void *args)
{
    if (!auth_reads_are_private(a)) return true;
    struct api_job_key space;
    const struct api_job_key *job = method_subject(m, args, &space);
    struct subject who = auth_subject(a, user);
    return !job || subject_reads_job(&who, job);
}

struct read_filter *read_filter_new(const struct auth *a, struct str user, const struct method *m)
{
    if (!auth_reads_are_private(a)) return NULL;
    struct subject who = auth_subject(a, user);
    bool names_files = method_id(m) == API_METHOD_LIST_VOLUMES;
    if (!names_files && subject_reads_job(&who, NULL)) return NULL;
    if (method_id(m) == API_METHOD_POPULATE_JOB_CONFIG) return NULL; /* it returns what the caller sent */

    struct read_filter *f = xcalloc(1, sizeof(*f));
    f->who = (struct subject){ .accounts = accounts_hold(who.accounts), .name = user };
    f->private_data = a->private_data;
    if (who.token) f->who.token = thrift_clone(&api_token_desc, who.token, &f->arena);
    return f;
}

void read_filter_free(struct read_filter *f)
{
    if (!f) return;
    accounts_free(f->who.accounts);
    arena_release(&f->arena);
    free(f);
}

static void *shallow_copy(const void *from, size_t bytes, struct arena *a)
{
    return memcpy(arena_alloc(a, bytes), from, bytes);
}

static const struct api_task_config *without_private_data(const struct api_task_config *config, struct arena *a)
{
    struct api_task_config *c = shallow_copy(config, sizeof(*c), a);
    c->n_mesos_fetcher_uris = 0;
    if (c->executor_config) {
        c->executor_config = shallow_copy(c->executor_config, sizeof(*c->executor_config), a);
        c->executor_config->data = (struct long_str){ 0 };
    }
    if (c->container && c->container->docker) {
        c->container = shallow_copy(c->container, sizeof(*c->container), a);
        c->container->docker = shallow_copy(c->container->docker, sizeof(*c->container->docker), a);
        c->container->docker->n_parameters = 0;
    }
    return c;
}

/* Errors and warnings of copies name files. `job` is NULL for the scheduler's state. */
static bool sees_file_names(const struct read_filter *f, const struct api_job_key *job, bool is_directory)
{
    if (!job) return subject_reads_job(&f->who, NULL);
    struct api_job_key scope = *job;
    if (is_directory) scope.name = (struct str){ 0 };
    return subject_reads_data(&f->who, &scope, f->private_data) ||
           subject_has(&f->who, permission_for(PERMISSION_JOBS, "exportVolume", scope));
}

static void hide_details(struct str *text)
{
    if (text->p) *text = STR("the details need the permission to read the data");
}

static const void *filter_transfer(const struct read_filter *f, const struct api_volume_transfer *t, struct arena *a)
{
    bool is_backup = t->offsite && t->kind == API_TRANSFER_KIND_EXPORT;
    if ((!is_backup && str_eq(t->user, f->who.name)) || sees_file_names(f, t->job, t->shared)) return t;
    struct api_volume_transfer *copy = shallow_copy(t, sizeof(*t), a);
    if (t->phase == API_TRANSFER_PHASE_FAILED) hide_details(&copy->message);
    hide_details(&copy->warning);
    hide_details(&copy->lacks);
    return copy;
}

static const void *filter_backup(const struct read_filter *f, const struct api_offsite_item *item, struct arena *a)
{
    if (!item->error.p && !item->warning.p && !item->verify_error.p && !item->load_error.p && !item->load_skipped.p)
        return item;
    if (sees_file_names(f, item->job, item->kind == API_OFFSITE_KIND_DIRECTORY)) return item;
    struct api_offsite_item *copy = shallow_copy(item, sizeof(*item), a);
    hide_details(&copy->error);
    hide_details(&copy->warning);
    hide_details(&copy->verify_error);
    hide_details(&copy->load_error);
    hide_details(&copy->load_skipped);
    return copy;
}

static const void *filter_array(const struct read_filter *f, const struct tdesc *d, const char *array, size_t n,
                                struct arena *a)
{
    char *copy = NULL;
    for (size_t i = 0; i < n; i++) {
        const void *element = array + i * d->size, *visible = read_filter_apply(f, d, element, a);
        if (visible == element) continue;
        if (!copy) copy = shallow_copy(array, n * d->size, a);
        memcpy(copy + i * d->size, visible, d->size);
    }
    return copy ? copy : array;
}

/* Responses point into the store, so the path to each hidden value is copied. */
const void *read_filter_apply(const struct read_filter *f, const struct tdesc *d, const void *obj, struct arena *a)
{
    if (!f) return obj;
    if (d == &api_volume_transfer_desc) return filter_transfer(f, obj, a);
    if (d == &api_offsite_item_desc) return filter_backup(f, obj, a);
    if (d == &api_task_config_desc) {
        const struct api_task_config *config = obj;
        return subject_reads_job(&f->who, config->job) ? config : without_private_data(config, a);
    }

    void *copy = NULL;
    for (const struct tfield *field = d->fields; field < d->fields + d->n_fields; field++) {
        const struct ttypedesc *element = field->type.elem;
        const struct tdesc *inner = element ? element->st : field->type.st;
        if (!inner || !tfield_is_set(field, obj)) continue;

        const void *value = *tfield_array(field, obj);
        const void *visible = element ? filter_array(f, inner, value, *tfield_count(field, obj), a)
                                      : read_filter_apply(f, inner, value, a);
        if (visible == value) continue;
        if (!copy) copy = shallow_copy(obj, d->size, a);
        *(const void **)tfield_at(field, copy) = visible;
    }
    return copy ? copy : obj;
}
