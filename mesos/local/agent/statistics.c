/* The answer to an agent's /monitor/statistics, with one entry for each executor. */
#include "mesos/local/agent/machine_use.h"
#include "mesos/local/agent/run.h"

#include "core/json/write.h"

#include <math.h>

static void add_usage(struct session_process *sum, const struct session_process *p)
{
    sum->user_secs += p->user_secs;
    sum->system_secs += p->system_secs;
    sum->memory_bytes += p->memory_bytes;
}

int run_session(struct run *run, const struct memory_census *census)
{
    for (uint32_t i = 0; i < census->n && run->mark.count && !run->shelter; i++) {
        const struct session_process *p = &census->processes[i];
        if (p->runner_mark == run->mark.first && p->pid != run->pid) run->shelter = p->pid;
    }
    return run->shelter ? run->shelter : run->pid;
}

static bool is_of_run(const struct session_process *p, const struct run *run)
{
    int session = run->shelter ? run->shelter : run->pid;
    return run->pid && !run->meter.memory && (session == p->session || session == p->outer_session);
}

static void add_process(const struct session_process *p, struct runner *runner)
{
    struct run *run = runner_runs(runner);
    while (run && !is_of_run(p, run)) run = run->next;
    if (run) add_usage(&run->used, p);
}

static bool is_listed(const struct run *run)
{
    return run_is_running(run) && run->task;
}

bool run_stands_for_executor(const struct run *run)
{
    if (!is_listed(run)) return false;
    if (!run->member.group) return true;

    const struct run *first = runner_runs(run->r);
    while (first->member.group != run->member.group || !is_listed(first)) first = first->next;
    return first == run;
}

static double executor_resource(const struct run *run, const char *name)
{
    const Mesos__ExecutorInfo *executor = run->info->executor;
    double sum = 0;
    for (size_t i = 0; i < executor->n_resources; i++)
        if (strcmp(executor->resources[i]->name, name) == 0) sum += executor->resources[i]->scalar->value;
    return sum;
}

/* The cgroup of a group holds its executor and all of its tasks, also those that are still starting. */
struct task_limits run_group_limits(const struct run *run)
{
    double cpus = executor_resource(run, "cpus");
    struct task_limits sum = { (uint64_t)executor_resource(run, "mem") << 20, cpus, cpus, 0 };
    bool limits_memory = true, limits_cpus = true;
    for (const struct run *other = runner_runs(run->r); other; other = other->next) {
        if (other->member.group != run->member.group || !other->task) continue;
        sum.memory_bytes += other->limits.memory_bytes;
        sum.cpus += other->limits.cpus;
        sum.requested_cpus += other->limits.requested_cpus;
        limits_memory &= other->limits.memory_bytes > 0;
        limits_cpus &= other->limits.cpus > 0;
    }
    if (!limits_memory) sum.memory_bytes = 0;
    if (!limits_cpus) sum.cpus = 0;
    if (task_group_memory(run->task)) sum.memory_bytes = run->limits.memory_bytes; /* already that of the group */
    return sum;
}

static void write_disk(const struct run_disk *disk, struct buf *out)
{
    if (disk->limit_bytes) {
        json_add_int_field(out, "disk_used_bytes", disk->used_bytes);
        json_add_int_field(out, "disk_limit_bytes", disk->limit_bytes);
    }
    if (disk->volume_limit_bytes)
        json_add_raw_field(out, "disk_statistics", "[{\"persistence\":{},\"used_bytes\":%lld,\"limit_bytes\":%lld}]",
                           (long long)disk->volume_used_bytes, (long long)disk->volume_limit_bytes);
}

static bool shares_executor(const struct run *run, const struct run *other)
{
    return other == run || (run->member.group && other->member.group == run->member.group && is_listed(other));
}

/* The commands of a group that share their memory have one cgroup, which counts once. */
static bool shares_cgroup(const struct run *run, const struct run *other)
{
    return other != run && run->isolation.cgroup && other->isolation.cgroup &&
           strcmp(run->isolation.cgroup, other->isolation.cgroup) == 0;
}

struct session_process run_executor_use(const struct run *run)
{
    struct session_process used = { 0 };
    for (const struct run *other = run; other; other = other->next)
        if (shares_executor(run, other) && !shares_cgroup(run, other)) add_usage(&used, &other->used);
    return used;
}

bool run_take_recent_use(struct run *run, struct recent_use *ret)
{
    uint64_t now_ms = run->exited_ms ? run->exited_ms : uv_now(run->config->loop);
    bool has_peak = true;
    *ret = (struct recent_use){ .secs = fdim((double)now_ms, (double)run->told.cpu_at_ms) / 1000 };
    for (struct run *other = runner_runs(run->r); other; other = other->next) {
        if (!shares_executor(run, other)) continue;
        struct meter *m = &other->meter;
        double cpu_secs = m->last.user_secs + m->last.system_secs;
        has_peak &= m->high_fd != 0;
        if (!shares_cgroup(run, other)) {
            ret->peak_mb += (double)m->peak_bytes / (1 << 20);
            ret->cpu_secs += cpu_secs - other->told.cpu_secs;
        }
        m->peak_bytes = m->last.needed_bytes;
        other->told.cpu_secs = cpu_secs;
        other->told.cpu_at_ms = now_ms;
    }
    return has_peak;
}

static void write_executor(struct run *run, double now_secs, bool for_history, struct buf *out)
{
    struct session_process used = run_executor_use(run);
    struct task_limits limits = run->sandbox.parent ? run_group_limits(run) : run->limits;

    json_begin_object_element(out);
    json_add_string_field(out, "framework_id", str_c(task_framework_id(run->task)));
    json_add_string_field(out, "executor_id", str_c(task_executor_id(run->task)));

    json_begin_object_field(out, "statistics");
    json_add_raw_field(out, "timestamp", "%.3f", now_secs);
    json_add_raw_field(out, "cpus_user_time_secs", "%.2f", used.user_secs);
    json_add_raw_field(out, "cpus_system_time_secs", "%.2f", used.system_secs);
    json_add_raw_field(out, "cpus_soft_limit", "%g", limits.requested_cpus);
    json_add_int_field(out, "mem_rss_bytes", (int64_t)used.memory_bytes);
    struct recent_use recent;
    if (for_history && run_take_recent_use(run, &recent))
        json_add_int_field(out, "mem_recent_peak_bytes", (int64_t)(recent.peak_mb * (1 << 20)));
    if (limits.memory_bytes) json_add_int_field(out, "mem_limit_bytes", (int64_t)limits.memory_bytes);
    if (limits.cpus > 0 && (run->container || run->isolation.cgroup))
        json_add_raw_field(out, "cpus_limit", "%g", limits.cpus);
    write_disk(&run->disk, out);
    json_end_objects(out, 2);
}

bool runner_needs_census(struct runner *r)
{
    const struct run *run = runner_runs(r);
    while (run && (run->meter.memory || run->state == RUN_ENDED)) run = run->next;
    return run != NULL;
}

void runner_count_use(struct runner *r, const struct memory_census *census)
{
    for (struct run *run = runner_runs(r); run; run = run->next) {
        const struct meter_reading *last = &run->meter.last;
        if (!run->exited_ms) meter_read(&run->meter);
        run->used = (struct session_process){ .user_secs = last->user_secs,
                                              .system_secs = last->system_secs,
                                              .memory_bytes = last->needed_bytes };
        if (run->pid) (void)run_session(run, census);
    }
    for (uint32_t i = 0; i < census->n; i++) add_process(&census->processes[i], r);
}

void runner_write_statistics(struct runner *r, const struct memory_census *census, double now_secs, bool for_history,
                             struct buf *out)
{
    runner_count_use(r, census);
    buf_addc(out, '[');
    if (for_history && runner_config(r)->is_server) machine_write_as_executor(now_secs, out);
    for (struct run *run = runner_runs(r); run; run = run->next)
        if (run_stands_for_executor(run)) write_executor(run, now_secs, for_history, out);
    buf_adds(out, "]\n");
}
