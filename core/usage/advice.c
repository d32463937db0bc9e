#include "core/usage/advice.h"

#include "core/launch/task_group.h"
#include "core/sched/sched_impl.h"

#include <math.h>

#define DAY_MS ((int64_t)USAGE_INTERVALS_PER_DAY * USAGE_INTERVAL_MS)
#define HEADROOM 1.5
#define NEARLY_FULL 0.9
#define NEARLY_ALWAYS 0.95
enum { WEEK_DAYS = 7, ROUND_MB = 32, COMMAND_EXECUTOR_MB = 32 };

void memory_history_add(struct memory_history *h, int64_t start_ms, const struct usage_row *row)
{
    int64_t day = start_ms / DAY_MS;
    struct memory_day *d = &h->days[day % (USAGE_DAYS + 1)];
    if (d->day != day) *d = (struct memory_day){ .day = day };

    d->n_rows++;
    d->peak_mb = fmax(d->peak_mb, row->peak_ram_mb);
    d->is_sampled |= row->is_sampled;
    if (row->has_ram && (!d->first_sample_ms || start_ms < d->first_sample_ms)) d->first_sample_ms = start_ms;
    if (!row->memory_kills) return;
    if (start_ms > d->last_kill_ms) d->last_kill_ms = start_ms;
    if (row->has_hit_limit && row->ram_limit_mb > d->killed_at_mb) d->killed_at_mb = row->ram_limit_mb;
}

struct findings {
    double peak_mb;
    int64_t killed_at_mb;
    bool has_quiet_week; /* it was measured for a week, and not killed in the last one */
    bool is_sampled;     /* some peak of that week is not a true one */
};

static struct findings examine(const struct memory_history *h, int64_t now_ms)
{
    struct findings f = { 0 };
    int64_t today = now_ms / DAY_MS, week_ago_ms = now_ms - WEEK_DAYS * DAY_MS;
    int measured_days = 0;
    bool is_week_old = false, has_recent_kill = false;
    for (const struct memory_day *d = h->days; d <= h->days + USAGE_DAYS; d++) {
        if (d->day < today - USAGE_DAYS || d->day > today) continue;
        f.peak_mb = fmax(f.peak_mb, d->peak_mb);
        if (d->killed_at_mb > f.killed_at_mb) f.killed_at_mb = d->killed_at_mb;
        measured_days += d->first_sample_ms != 0;
        is_week_old |= d->first_sample_ms && d->first_sample_ms <= week_ago_ms;
        f.is_sampled |= d->is_sampled && d->day >= today - WEEK_DAYS;
        has_recent_kill |= d->last_kill_ms + USAGE_INTERVAL_MS > week_ago_ms;
    }
    f.has_quiet_week = is_week_old && measured_days >= WEEK_DAYS && !has_recent_kill;
    return f;
}

static bool knows_whole_week(const struct memory_history *cluster, int64_t now_ms)
{
    int64_t today = now_ms / DAY_MS, first_day = today - WEEK_DAYS + 1, n_rows = 0;
    for (const struct memory_day *d = cluster->days; d <= cluster->days + USAGE_DAYS; d++)
        if (d->day >= first_day && d->day <= today) n_rows += d->n_rows;
    return (double)(n_rows * USAGE_INTERVAL_MS) >= NEARLY_ALWAYS * (double)(now_ms - first_day * DAY_MS);
}

static bool has_ram_limit(const struct launch_plan *plan)
{
    const struct api_command_task *command = launch_command(plan);
    return command->limits && command->limits->has_ram_mb;
}

int64_t instance_limit_mb(const struct launch_plan *plan)
{
    int64_t request_mb = config_usage(plan->task).ram_mb;
    if (!has_ram_limit(plan)) return request_mb;

    /* `limits` are those of the main process. */
    const struct api_command_task *command = launch_command(plan);
    return request_mb - group_main_share(plan->task, command).ram_mb + command->limits->ram_mb;
}

int64_t executor_share_mb(const struct sched *s, const struct launch_plan *plan)
{
    /* The executor of a group is part of what the job requests. */
    if (plan->kind == LAUNCH_GROUP) return 0;
    if (plan->kind != LAUNCH_EXECUTOR) return COMMAND_EXECUTOR_MB;

    const struct api_executor_config *own = plan->task->executor_config;
    for (uint32_t i = 0; own && i < s->config.n_executors; i++)
        if (str_eq(s->config.executors[i].name, own->name)) return s->config.executors[i].ram_mb / 1000;
    return 0;
}

static int64_t with_headroom(double mb)
{
    return ROUND_MB * (int64_t)fmax(1, ceil(mb * HEADROOM / ROUND_MB));
}

static struct ram_advice advise_more(const struct launch_plan *plan, double needed_mb, const char *why, struct arena *a)
{
    long long mb = with_headroom(needed_mb);
    if (launch_has_sidecars(plan))
        return (struct ram_advice){ mb, arena_strf(a, "raise ram to %lldMB in all, with sidecars (%s)", mb, why) };
    const char *field = has_ram_limit(plan) ? "limits.ram" : "ram";
    return (struct ram_advice){ mb, arena_strf(a, "raise %s to %lldMB (%s)", field, mb, why) };
}

struct ram_advice advise_ram(const struct memory_history *h, const struct memory_history *cluster,
                             const struct launch_plan *plan, int64_t now_ms, struct arena *a)
{
    struct findings f = examine(h, now_ms);
    int64_t limit_mb = instance_limit_mb(plan);

    /* Samples miss a quick rise, so a kill counts as a peak at the limit of that time. */
    double needed_mb = fmax(f.peak_mb, (double)f.killed_at_mb);
    if (f.killed_at_mb && f.killed_at_mb >= limit_mb)
        return advise_more(plan, needed_mb, "killed for memory; it may need more", a);
    if (f.peak_mb > NEARLY_FULL * (double)limit_mb) return advise_more(plan, needed_mb, "peak above 90%", a);

    if (!f.has_quiet_week || !knows_whole_week(cluster, now_ms)) return (struct ram_advice){ 0 };

    /* Samples can miss all of a run's work. */
    if (f.is_sampled && !plan->task->is_service) return (struct ram_advice){ 0 };

    /* A database also needs the page cache, which no figure includes. Of sidecars only the sum is known. */
    if (plan->has_data || launch_has_sidecars(plan)) return (struct ram_advice){ 0 };

    long long mb = with_headroom(needed_mb);
    if (3 * mb > 2 * config_usage(plan->task).ram_mb) return (struct ram_advice){ 0 };
    const char *source = f.is_sampled ? "sampled for " : "";
    return (struct ram_advice){ mb, arena_strf(a, "lower ram to %lldMB (%sa week without a kill)", mb, source) };
}

void warn_below_peak(const struct memory_history *h, const struct launch_plan *present, const struct launch_plan *next,
                     int64_t now_ms, struct buf *lines)
{
    long long peak_mb = llround(examine(h, now_ms).peak_mb);
    long long limit_mb = instance_limit_mb(next), request_mb = config_usage(next->task).ram_mb;
    bool has_new_limit = !present || limit_mb != instance_limit_mb(present);
    bool has_new_request = !present || request_mb != config_usage(present->task).ram_mb;
    bool is_limit_low = has_new_limit && limit_mb < peak_mb;
    if (!is_limit_low && !(has_new_request && request_mb < peak_mb)) return;

    buf_addf(lines, "%s is %lld MB%s, but an instance has used %lld MB in the last %d days. See 'aurora job usage'\n",
             is_limit_low && has_ram_limit(next) ? "limits.ram" : "ram", is_limit_low ? limit_mb : request_mb,
             launch_has_sidecars(next) ? " with sidecars" : "", peak_mb, USAGE_DAYS);
}
