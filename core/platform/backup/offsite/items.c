/* The records of the repository and of items, and the policy of each item. */
#include "core/platform/backup/offsite/offsite_impl.h"

#include "core/base/order.h"
#include "core/cron/cron.h"
#include "core/record/record.h"
#include "core/store/volume_records.h"
#include "core/volumes/directories.h"
#include "core/volumes/restore.h"

#include <stdio.h>

/* For a directory without a schedule of its own. It also follows the backups of its environment: follower.c. */
#define DIRECTORY_CRON "30 3 * * *"
#define STATE_CRON "0 * * * *"

/* The copy of replaced data waits this long, for the instance to start. */
#define START_MS (MINUTE_MS / 3)

enum { DIRECTORY_LIMIT_SECS = 12 * 3600 };

enum offsite_mode offsite_mode(const struct sched *s)
{
    /* A rehearsal of a restore only reads the repository: its copies would be mistaken for those of the original
     * cluster. */
    if (s->offsite->mode == OFFSITE_ON && restore_is_rehearsal(s->store)) return OFFSITE_READ_ONLY;
    return s->offsite->mode;
}

/* ---------------- records ---------------- */

static void save_if_changed(struct sched *s, struct api_feature_record r)
{
    THRIFT_SET(&r, kind, API_RECORD_KIND_OFFSITE);
    thrift_normalize(&api_feature_record_desc, &r, &s->step.scratch);
    const struct api_feature_record *old = store_record(s->store, r.kind, r.key);
    if (!old || thrift_compare(&api_feature_record_desc, old, &r) != 0) step_save_record(&s->step, &r);
}

struct api_stored_repository *offsite_repository(struct sched *s)
{
    const struct api_feature_record *r = store_record(s->store, API_RECORD_KIND_OFFSITE, REPOSITORY_KEY);
    if (!r || !r->repository) return ARENA_NEW(&s->step.scratch, struct api_stored_repository);
    return thrift_clone(&api_stored_repository_desc, r->repository, &s->step.scratch);
}

void offsite_save_repository(struct sched *s, struct api_stored_repository *repository)
{
    save_if_changed(s, (struct api_feature_record){ .key = REPOSITORY_KEY, .repository = repository });
}

void offsite_save_item(struct sched *s, struct item *it)
{
    THRIFT_SET(it->api, pending, it->stored.has_request || it->stored.is_running);
    save_if_changed(s, (struct api_feature_record){ .key = it->key, .offsite_item = &it->stored });
}

struct str offsite_key(const struct api_job_key *job, int32_t instance, struct arena *a)
{
    if (!job) return STATE_KEY;

    /* Build the key on the stack, because a list of volumes needs thousands of keys in one step. */
    char text[3 * LIMIT_IDENTIFIER_BYTES + 32];
    if (instance == SHARED_DIRECTORY)
        (void)snprintf(text, sizeof(text), "directory/%.*s/%.*s/%.*s", STR_ARG(job->role), STR_ARG(job->environment),
                       STR_ARG(job->name));
    else
        (void)snprintf(text, sizeof(text), "volume/%s/%d", job_key_text(job, a).p, instance);
    return arena_str(a, str_c(text));
}

struct api_offsite_item offsite_blank_item(const struct api_job_key *job, int32_t instance, struct arena *a)
{
    struct api_offsite_item api = { .has_kind = true, .has_scheduled = true, .has_pending = true };
    if (job) api.job = thrift_clone(&api_job_key_desc, job, a);
    if (job && instance != SHARED_DIRECTORY) {
        api.kind = API_OFFSITE_KIND_VOLUME;
        THRIFT_SET(&api, instance, instance);
        return api;
    }
    api.kind = job ? API_OFFSITE_KIND_DIRECTORY : API_OFFSITE_KIND_STATE;
    api.scheduled = true;
    return api;
}

struct newest_copy offsite_newest_copy(const struct item *it)
{
    const struct api_stored_offsite_item *r = &it->stored;
    if (r->incomplete_copy_id.p) return (struct newest_copy){ r->incomplete_copy_id, r->incomplete_series };
    return (struct newest_copy){ it->api->copy_id, r->series };
}

/* ---------------- circumstances ---------------- */

static void examine_volume(struct sched *s, struct item *it)
{
    struct arena *a = &s->step.scratch;
    const struct api_persistent_volume *v = store_instance_volume(s->store, it->api->job, it->instance);
    if (v && v->state != API_VOLUME_STATE_CREATING && !v->lost) it->series = arena_str(a, v->id);
    it->is_lost = v && v->lost;

    const struct api_task_config *task = transfer_next_config(s, it->api->job, it->instance);
    const struct api_backup_policy *policy = task_backup_policy(task, a);
    it->is_in_use = task != NULL;

    /* Record when backups begin or end. Only a copy from after their end confirms that. */
    if (it->api->scheduled != (policy != NULL)) THRIFT_SET(&it->stored, scheduled_since_ms, s->wall_ms);
    it->api->scheduled = policy != NULL;
    bool is_declined = policy && policy->has_rehearse && !policy->rehearse;
    it->api->rehearsed = it->api->has_rehearsed = policy && !is_declined && transfer_can_load_beside(task, a);

    /* Only a rehearsal would end such a problem. */
    if (!it->api->rehearsed) it->api->load_error = it->api->load_skipped = (struct str){ 0 };

    /* Record since when a load has been owed, also for a job that cannot be rehearsed until its file allows that. */
    bool owes_load = policy && policy->dump && !is_declined && it->api->dump;
    if (!owes_load) it->stored.dumped_since_ms = 0;
    if (owes_load && !it->stored.dumped_since_ms) THRIFT_SET(&it->stored, dumped_since_ms, s->wall_ms);
    if (!policy) return;

    it->policy = *policy;
    if (!policy->cron.p) it->runs = record_load(s, it->api->job, a);
    struct str run_cron = it->runs ? record_job(s, it->runs).cron_schedule : (struct str){ 0 };
    it->has_run_schedule = run_cron.n && schedule_parse(run_cron, &it->schedule) == 0;

    /* If this leader lacks the job's time zone, keep the default zone: a copy at another hour is better than none. */
    struct api_job_configuration job = job_of_tasks(task, 1);
    const struct zone *zone = cron_zone_of(s, &job);
    if (zone) it->zone = zone;
}

/* The series of the state is named after the framework id. A restore onto new machines changes that id, so its copies
 * never replace those of a cluster that still runs. */
static struct str series_of_cluster(struct sched *s)
{
    struct str id = sched_framework_id(s);
    return identifier_valid(id) ? arena_str(&s->step.scratch, id) : STR("unregistered");
}

/* A directory has no id, so its series lasts for as long as its item remembers it. The item forgets it when the files
 * are deleted, lost or replaced, and the next copy begins another. */
static struct str series_of_directory(struct sched *s, const struct item *it)
{
    struct str cluster = series_of_cluster(s);
    struct str series = offsite_newest_copy(it).series;
    if (series.p && str_has_prefix(series, cluster.p)) return series;
    return arena_strf(&s->step.scratch, "%s.%lld", cluster.p, (long long)s->wall_ms);
}

static void examine_directory(struct sched *s, struct item *it)
{
    const struct api_shared_directory *d = directory_find(s->store, it->api->job);
    if (d && directory_has_files(d)) it->series = series_of_directory(s, it);
    it->is_lost = d && d->lost;
    it->policy.cron = STR(DIRECTORY_CRON);
    it->policy.mode = API_BACKUP_MODE_RUNNING;
    it->policy.time_limit_secs = DIRECTORY_LIMIT_SECS;
    if (d) offsite_read_directory_policy(s, d, it);
}

static void examine_state(struct sched *s, struct item *it)
{
    it->series = series_of_cluster(s);
    it->policy.cron = STR(STATE_CRON);
    it->policy.keep_hours = 24;
}

static int64_t next_time_of(const struct schedule *schedule, const struct zone *zone, int64_t after_ms)
{
    int64_t ms = schedule_next(schedule, zone, after_ms);
    return ms < 0 ? NEVER : ms;
}

int64_t offsite_next_time(const struct item *it, int64_t after_ms)
{
    if ((!it->policy.cron.p && !it->has_run_schedule) || after_ms == NEVER) return NEVER;
    if (!it->n_own_schedules) return next_time_of(&it->schedule, it->zone, after_ms);

    int64_t first_ms = NEVER;
    for (const struct zoned_schedule *own = it->own_schedules; own < it->own_schedules + it->n_own_schedules; own++)
        first_ms = min_i64(first_ms, next_time_of(&own->schedule, own->zone, after_ms));
    return first_ms;
}

/* ---------------- bringing a record up to date ---------------- */

/* Starts a changed schedule at the present time, so that a deployment does not stop an instance for a scheduled time in
 * the past. */
static void follow_schedule(const struct sched *s, struct item *it)
{
    struct str cron = it->runs ? STR("") : it->policy.cron;
    if (str_eq(cron, it->stored.cron)) return;
    it->stored.cron = cron;
    THRIFT_SET(&it->stored, scheduled_since_ms, s->wall_ms);
    THRIFT_SET(&it->stored, served_ms, it->runs ? 0 : s->wall_ms);
    if (it->stored.extra_due_ms) it->stored.extra_due_ms = s->wall_ms + START_MS;
}

/* Resets stored times that lie in the future. They come from a wrong clock, and would suspend both the backups and the
 * problem that reports them as overdue. */
static void clamp_times(const struct sched *s, struct item *it)
{
    struct api_stored_offsite_item *r = &it->stored;
    int64_t *times[] = { &r->scheduled_since_ms, &r->served_ms,       &r->requested_ms,    &r->failed_ms,
                         &r->verify_attempt_ms,  &r->uncopied_run_ms, &it->api->copied_ms, &r->replaced_ms,
                         &r->extra_due_ms,       &r->dumped_since_ms, &it->api->loaded_ms, &r->rows_copied_ms };
    for (size_t i = 0; i < sizeof(times) / sizeof(*times); i++)
        if (*times[i] < 0 || *times[i] > s->wall_ms + HOUR_MS) *times[i] = s->wall_ms;
}

/* Forgets the newest copy, and all that is known of it. */
static void offsite_forget_copy(struct item *it)
{
    it->api->copy_id = it->api->warning = it->api->verify_error = it->stored.series = (struct str){ 0 };
    it->api->copied_ms = it->api->bytes = it->api->verified_ms = it->stored.verify_attempt_ms = 0;
    it->api->loaded_copy_id = it->api->load_error = it->api->load_skipped = (struct str){ 0 };
    it->api->loaded_ms = it->api->load_duration_ms = it->stored.dumped_since_ms = 0;
    it->api->dump = it->stored.needs_retention = false;
    it->stored.listing = 0;
    it->stored.incomplete_copy_id = it->stored.incomplete_series = (struct str){ 0 };
}

/* Forgets the item's last copy if that was made in another repository than the present one. */
static void follow_repository(const struct sched *s, struct item *it)
{
    const struct api_feature_record *r = store_record(s->store, API_RECORD_KIND_OFFSITE, REPOSITORY_KEY);
    if (!it->api->copy_id.p || (r && r->repository && str_eq(r->repository->id, it->stored.repository_id))) return;

    offsite_forget_copy(it);
    if (it->runs) it->stored.served_ms = 0;
}

struct item offsite_item(struct sched *s, const struct api_job_key *job, int32_t instance)
{
    struct arena *a = &s->step.scratch;
    struct item it = { .key = offsite_key(job, instance, a), .instance = instance, .policy = backup_policy_defaults() };
    it.zone = s->config.cron_zone ? s->config.cron_zone : &zone_gmt;

    const struct api_feature_record *r = store_record(s->store, API_RECORD_KIND_OFFSITE, it.key);
    if (r && r->offsite_item)
        it.stored = *(struct api_stored_offsite_item *)thrift_clone(&api_stored_offsite_item_desc, r->offsite_item, a);

    struct api_offsite_item blank = offsite_blank_item(job, instance, a);
    if (!it.stored.item) it.stored.item = ARENA_COPY(a, &blank);
    it.api = it.stored.item;
    it.api->kind = blank.kind;
    it.api->job = blank.job;

    if (!job)
        examine_state(s, &it);
    else if (instance == SHARED_DIRECTORY)
        examine_directory(s, &it);
    else
        examine_volume(s, &it);

    /* Treat an invalid schedule as none. Only an older leader, which does not validate it, can have stored one. */
    if (it.policy.cron.p && schedule_parse(it.policy.cron, &it.schedule) != 0) {
        it.policy.cron = (struct str){ 0 };
        it.api->scheduled = false;
    }
    follow_schedule(s, &it);
    follow_repository(s, &it);
    clamp_times(s, &it);
    return it;
}

bool offsite_find_item(struct sched *s, struct str key, struct item *ret)
{
    const struct api_feature_record *r = store_record(s->store, API_RECORD_KIND_OFFSITE, key);
    const struct api_offsite_item *api = r && r->offsite_item ? r->offsite_item->item : NULL;
    if (!api || (api->job && !job_key_valid(api->job))) return false;

    *ret = offsite_item(s, api->job, api->kind == API_OFFSITE_KIND_DIRECTORY ? SHARED_DIRECTORY : api->instance);
    return str_eq(ret->key, key);
}

void offsite_note_replacement(struct sched *s, const struct api_volume_transfer *t)
{
    struct item it = offsite_item(s, t->job, t->instance);
    if (!it.series.p || t->started_ms <= it.stored.replaced_ms || t->started_ms <= it.api->copied_ms) return;
    if (t->started_ms > s->wall_ms || (!t->shared && str_eq(it.stored.series, it.series))) return;
    THRIFT_SET(&it.stored, replaced_ms, t->started_ms);

    /* Lost data keeps its copy, from which `aurora-setup restore` has imported it, and is not stopped for another. */
    bool was_lost = it.api->copy_id.p && !it.stored.series.p && !t->offsite;
    if (!was_lost || it.policy.mode != API_BACKUP_MODE_STOPPED)
        THRIFT_SET(&it.stored, extra_due_ms, s->wall_ms + START_MS);

    if (!was_lost) {
        /* The missing copy is not overdue yet, and does not reopen an end of the backups that was confirmed. */
        if (it.api->scheduled) THRIFT_SET(&it.stored, scheduled_since_ms, s->wall_ms);
        if (!it.api->scheduled && it.api->copied_ms >= it.stored.scheduled_since_ms)
            it.stored.repository_id = (struct str){ 0 };
        if (offsite_before_shrinkage(s, &it, &s->step.scratch)) offsite_forget_shrinkage(s, &it);
        offsite_forget_copy(&it);
    }
    offsite_save_item(s, &it);
}
