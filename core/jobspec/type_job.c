/* Field types for the identity, the lifecycle and the updates of a job. */
#include "core/base/limits.h"
#include "core/jobspec/field.h"
#include "core/thrift/job_key.h"

static void read_ignored(struct draft *d, const struct field *f, const struct node *n)
{
    struct scalar unused;
    field_parse(d, f, &field_type_string, n, &unused);
}

const struct field_type field_type_ignored = { .from_json = read_ignored };

/* ---- job, owner ---- */

static void read_key(struct draft *d, const struct field *f, const struct node *n)
{
    struct str rest = str_trim(read_word(d, f, n));
    uint32_t slashes = 0;
    for (uint32_t i = 0; i < rest.n; i++) slashes += rest.p[i] == '/';
    if (slashes == 3) d->cluster = arena_str(d->arena, str_cut(&rest, '/'));

    struct api_job_key key = job_key_split(rest);
    d->job->key = thrift_clone(&api_job_key_desc, &key, d->arena);
    if (!job_key_valid(&key) || (slashes == 3 && !d->cluster.n)) report_mismatch(d, f, n, f->type->expected);
}

static void write_key(const struct draft *d, const struct field *f, struct buf *out)
{
    (void)f;
    struct str text = job_key_text(d->job->key, d->arena);
    if (text.p) text_json_string(out, text, false);
}

_Static_assert(LIMIT_IDENTIFIER_BYTES == 255, "the next line names the limit");
const struct field_type field_type_key = { "\"role/environment/name\", each 1 to 255 letters, digits, '_', '-' and '.'",
                                           .from_json = read_key, .to_json = write_key };

static void read_owner(struct draft *d, const struct field *f, const struct node *n)
{
    d->job->owner = d->task->owner = ARENA_NEW(d->arena, struct api_identity);
    d->job->owner->user = read_word(d, f, n);
}

static void write_owner(const struct draft *d, const struct field *f, struct buf *out)
{
    (void)f;
    const struct api_identity *owner = d->task->owner;
    if (owner && owner->user.p && !(d->job->key && str_eq(owner->user, d->job->key->role)))
        text_json_string(out, owner->user, false);
}

const struct field_type field_type_owner = { "a string", .from_json = read_owner, .to_json = write_owner };

/* ---- service, retries: their defaults depend on other fields, and short_format_read() sets them ---- */

static void read_service(struct draft *d, const struct field *f, const struct node *n)
{
    struct scalar value;
    d->task->has_is_service = field_parse(d, f, &field_type_boolean, n, &value);
    d->task->is_service = value.number != 0;
}

static void write_service(const struct draft *d, const struct field *f, struct buf *out)
{
    (void)f;
    bool by_default = !d->job->cron_schedule.p;
    if (d->task->is_service != by_default) buf_adds(out, d->task->is_service ? "true" : "false");
}

const struct field_type field_type_service = { .from_json = read_service, .to_json = write_service };

/* maxTaskFailures counts the first attempt too. */
static void read_retries(struct draft *d, const struct field *f, const struct node *n)
{
    struct scalar value;
    d->task->has_max_task_failures = true;
    if (str_eq(n->string, STR("unlimited")))
        d->task->max_task_failures = -1;
    else if (field_parse(d, f, &field_type_integer, n, &value))
        d->task->max_task_failures = (int32_t)value.number + 1;
}

static void write_retries(const struct draft *d, const struct field *f, struct buf *out)
{
    (void)f;
    int32_t failures = d->task->max_task_failures;
    if (failures == (d->task->is_service ? -1 : 1)) return;
    if (failures == -1) buf_adds(out, "\"unlimited\"");
    if (failures > 0) text_i64(out, failures - 1);
}

const struct field_type field_type_retries = { .from_json = read_retries, .to_json = write_retries };

/* ---- the strategy of an update: the scheduler derives it from updateGroupSize unless one of these sets it ---- */

static void read_batch(struct draft *d, const struct field *f, const struct node *n)
{
    struct api_variable_batch_job_update_strategy *batches = arena_alloc(d->arena, sizeof(*batches));
    for (const struct node *item = first_item(n); item; item = next_item(n, item)) {
        struct scalar size;
        if (!field_parse(d, f, &field_type_integer, item, &size)) return;
        *DRAFT_APPEND(d, batches, group_sizes) = (int32_t)size.number;
    }
    if (!batches->n_group_sizes) {
        report_mismatch(d, f, n, "a number, or a list of at least one number");
        return;
    }

    THRIFT_SET(d->settings, update_group_size, batches->group_sizes[0]);
    if (n->kind != NODE_ARRAY) return;
    d->settings->update_strategy = ARENA_NEW(d->arena, struct api_job_update_strategy);
    d->settings->update_strategy->var_batch_strategy = batches;
}

static void read_pause(struct draft *d, const struct field *f, const struct node *n)
{
    struct scalar pause;
    if (!field_parse(d, f, &field_type_boolean, n, &pause) || pause.number == 0) return;

    struct api_job_update_strategy *strategy = d->settings->update_strategy;
    if (strategy) {
        THRIFT_SET(strategy->var_batch_strategy, autopause_after_batch, true);
        return;
    }

    struct api_batch_job_update_strategy *batch = arena_alloc(d->arena, sizeof(*batch));
    batch->has_group_size = batch->has_autopause_after_batch = batch->autopause_after_batch = true;
    batch->group_size = d->settings->update_group_size;
    d->settings->update_strategy = ARENA_NEW(d->arena, struct api_job_update_strategy);
    d->settings->update_strategy->batch_strategy = batch;
}

static void write_batch(const struct draft *d, const struct field *f, struct buf *out)
{
    (void)f;
    if (!d->settings) return;
    const struct api_job_update_strategy *strategy = d->settings->update_strategy;
    if (strategy && strategy->var_batch_strategy) {
        buf_addc(out, '[');
        for (uint32_t i = 0; i < strategy->var_batch_strategy->n_group_sizes; i++)
            buf_addf(out, "%s%d", i ? "," : "", strategy->var_batch_strategy->group_sizes[i]);
        buf_addc(out, ']');
        return;
    }

    int32_t size = d->settings->update_group_size;
    if (strategy && strategy->queue_strategy) size = strategy->queue_strategy->group_size;
    if (strategy && strategy->batch_strategy) size = strategy->batch_strategy->group_size;
    if (size > 1) text_i64(out, size);
}

/* `strategy` may be NULL. */
static bool pauses_after_batch(const struct api_job_update_strategy *strategy)
{
    if (!strategy) return false;
    if (strategy->batch_strategy && strategy->batch_strategy->autopause_after_batch) return true;
    return strategy->var_batch_strategy && strategy->var_batch_strategy->autopause_after_batch;
}

static void write_pause(const struct draft *d, const struct field *f, struct buf *out)
{
    (void)f;
    if (d->settings && pauses_after_batch(d->settings->update_strategy)) buf_adds(out, "true");
}

const struct field_type field_type_batch = { .from_json = read_batch, .to_json = write_batch };
const struct field_type field_type_pause = { .from_json = read_pause, .to_json = write_pause };
