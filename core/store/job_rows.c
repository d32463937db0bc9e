/* The rows of jobs and roles. A job changes with each of its tasks, so its row is brought up to date only when an image
 * needs it, or when too many are outdated. */
#include "core/store/image.h"
#include "core/store/store_impl.h"

static void fill_job_row(struct job_row *row, const struct job_entry *j)
{
    const struct api_job_update_details *update = j->pub.active_update;
    row->job = j->pub;
    row->job.active_update = NULL;
    row->latest = store_job_latest_task(&j->pub);
    row->has_update = update != NULL;
}

static void refresh_role_row(struct store *s, const struct role_entry *r)
{
    ((struct role_row *)rows_edit(&s->role_rows, r->row))->role = r->pub;
}

void job_rows_refresh(struct store *s)
{
    while (s->n_outdated_jobs) {
        struct job_entry *j = s->outdated_jobs[--s->n_outdated_jobs];
        j->is_outdated = false;
        fill_job_row(rows_edit(&s->job_rows, j->row), j);
        refresh_role_row(s, j->role);
    }
}

/* Counts the job according to what is stored of it. */
static void count_job(struct store *s, struct job_entry *j, bool exists)
{
    s->job_counts.idle -= j->is_idle;
    j->role->pub.n_in_use -= j->pub.is_in_use;
    j->pub.is_in_use = j->pub.n_tasks || j->pub.cron || j->updates;
    j->is_idle = exists && !j->pub.is_in_use && !job_is_stopped(&j->pub);
    s->job_counts.idle += j->is_idle;
    j->role->pub.n_in_use += j->pub.is_in_use;
}

void job_row_outdate(struct store *s, struct job_entry *j)
{
    count_job(s, j, true);
    if (j->is_outdated) return;
    if (s->n_outdated_jobs == OUTDATED_JOBS) job_rows_refresh(s);
    j->is_outdated = true;
    s->outdated_jobs[s->n_outdated_jobs++] = j;
}

void job_row_remove(struct store *s, struct job_entry *j)
{
    for (uint32_t i = 0; j->is_outdated && i < s->n_outdated_jobs; i++)
        if (s->outdated_jobs[i] == j) s->outdated_jobs[i] = s->outdated_jobs[--s->n_outdated_jobs];
    count_job(s, j, false);
    refresh_role_row(s, j->role);
    rows_remove(&s->job_rows, j->row);
}

void store_note_next_run(struct store *s, const struct job *job, int64_t next_ms)
{
    struct job_entry *j = (struct job_entry *)job;
    j->pub.next_run_ms = next_ms;
    job_row_outdate(s, j);
}

struct job_rows job_rows_of_job(const struct store *s, const struct api_job_key *key, struct arena *a)
{
    const struct job_entry *j = store_job_entry(s, key);
    struct job_row *row = ARENA_NEW(a, struct job_row);
    if (j) fill_job_row(row, j);
    return (struct job_rows){ .n = j != NULL, .copies = row };
}

struct job_row *store_copy_job_rows(const struct store *s, struct str role, uint32_t max, uint32_t *ret_n,
                                    struct arena *a)
{
    const struct role_entry *r = store_role_entry(s, role);
    *ret_n = r ? r->n_entries : 0;
    if (*ret_n > max) return NULL;
    struct job_row *v = ARENA_ARRAY(a, struct job_row, *ret_n), *next = v;
    for (const struct job_entry *j = r ? r->head : NULL; j; j = j->next) fill_job_row(next++, j);
    return v;
}
