/* A file that changes nothing but `update`. No config has these settings, but drains, restarts and reverts use those of
 * the job's version. */
#include "core/deploy/deployment.h"
#include "core/replace/surge.h"
#include "core/jobspec/jobspec.h"
#include "core/record/record.h"
#include "core/thrift/job_options.h"

/* A file without `update.surge` leaves that alone. */
static void inherit_surge(struct command *c, struct api_stored_job_version *draft)
{
    int32_t surge = surge_given_to_job(c->s, store_job(c->s->store, draft->job->key));
    struct str given = metadata_value(draft->metadata, draft->n_metadata, STR(OPTION_SURGE));
    if (given.p && option_positive(given) != surge)
        WARN(c, "update.surge becomes %d, which restarts no instance", option_positive(given));
    if (given.p || !surge) return;

    draft->metadata = ARENA_EXTEND(c->a, draft->metadata, draft->n_metadata, 1);
    draft->metadata[draft->n_metadata++] = (struct api_metadata){ STR(OPTION_SURGE), arena_strf(c->a, "%d", surge) };
}

/* `v` may be NULL. */
static struct str settings_text(const struct api_stored_job_version *v, struct arena *a)
{
    struct jobspec spec = { 0 };
    if (v)
        spec = (struct jobspec){ .settings = v->settings,
                                 .update_metadata = v->metadata,
                                 .n_update_metadata = v->n_metadata };
    if (!spec.settings) spec.settings = jobspec_default_settings(a);
    return jobspec_update_text(&spec, a);
}

struct api_field_diff update_settings_diff(const struct api_stored_job_version *before,
                                           const struct api_stored_job_version *after, struct arena *a)
{
    struct api_field_diff diff = { .before = settings_text(before, a), .after = settings_text(after, a) };
    if (!str_eq(diff.before, diff.after)) diff.field = STR("update");
    return diff;
}

void update_settings_compare(struct deployment *d, struct command *c)
{
    const struct change_terms *terms = &d->update.terms;
    if (terms->kept_version || !d->job->task_config->is_service || d->job->cron_schedule.p) return;

    /* The instances outside the scope may be of any version. */
    if (d->update.api->settings->n_update_only_these_instances) return;

    struct api_job_configuration job = job_of_tasks(d->update.config->api, d->job->instance_count);
    struct api_stored_job_version *draft = version_draft(c, job, terms);

    /* A job at zero stores the version now, and starts with it when it is scaled up. */
    struct api_job_configuration present = record_job(c->s, record_load(c->s, d->job->key, c->a));
    if (d->stays_at_zero && !version_matches(draft, &present)) {
        d->settings_version = draft;
        d->is_in_place = true;
        return;
    }

    /* A file without any settings, such as an export, leaves them alone. */
    if (!terms->reverts_to && !update_settings_diff(NULL, draft, c->a).field.p) return;
    inherit_surge(c, draft);

    /* A revert drops the settings that wait for a user, which is no change of the present version. */
    int32_t number = record_load(c->s, d->job->key, c->a)->release;
    if (terms->reverts_to && terms->reverts_to == number) return;

    d->new_settings = update_settings_diff(store_job_version(c->s->store, d->job->key, number), draft, c->a);
    if (!d->new_settings.field.p) return;
    d->settings_version = draft;
    d->is_in_place = true;
}
