#include "mesos/local/agent/disk/disk_survey.h"

#include "mesos/local/agent/container/container_options.h"
#include "mesos/local/agent/disk/records.h"
#include "mesos/agent/output/disk_use.h"
#include "mesos/agent/output/paths.h"
#include "mesos/agent/output/processes.h"

#include "core/base/logline.h"

#include <stdlib.h>

/* A task may end while it is measured, so this has only copies. */
struct measured {
    const char *job;
    const char *executor;                   /* its records */
    const char *volume;                     /* the directory of its persistent volume, or NULL */
    pid_t containers[CHECKPOINT_MAX_TASKS]; /* their first processes */
    uint32_t n_containers;
    struct disk_use sandbox_use, volume_use;
    struct disk_use whole_use; /* of the sandbox and of what the containers have written into their images */
    struct run_disk disk;
    struct measured *next;
};

struct disk_survey {
    uv_work_t work;
    struct runner *runner;
    const char *work_dir, *links_dir;
    struct measured *executors;
    struct arena arena;
    void (*cb)(const char *notice, void *arg);
    void *arg;
};

/* ---------------- in the pool ---------------- */

static void add_layer(struct disk_use *use, pid_t container)
{
    struct arena a = { 0 };
    struct buf list = { 0 };
    process_list_writable(container, &list, &a);
    const struct writable *all = (const struct writable *)list.data;
    for (size_t i = 0; i < list.len / sizeof(*all); i++)
        if (all[i].kind == WRITABLE_OWN) disk_use_add_layer(use, all[i].path);
    buf_release(&list);
    arena_release(&a);
}

static void measure_executor(const struct disk_survey *s, struct measured *m)
{
    struct checkpoint c;
    struct streams streams = { 0 };
    if (m->volume) m->volume_use = disk_use_measure(m->volume, NULL, &streams);

    enum checkpoint_result result = checkpoint_read(s->work_dir, m->executor, &c);
    if (result == CHECKPOINT_READ) (void)streams_find(&streams, &c, s->links_dir);
    if (result != CHECKPOINT_INCOMPLETE) m->sandbox_use = disk_use_measure(c.sandbox, NULL, &streams);

    m->disk.limit_bytes = c.disk_bytes;
    m->whole_use = m->sandbox_use;
    for (uint32_t i = 0; i < m->n_containers; i++) add_layer(&m->whole_use, m->containers[i]);
    m->disk.used_bytes = disk_use_total(&m->whole_use);
    m->disk.volume_used_bytes = disk_use_total(&m->volume_use);
    streams_close(&streams);
    checkpoint_release(&c);
}

static void measure_all(uv_work_t *work)
{
    const struct disk_survey *s = work->data;
    for (struct measured *m = s->executors; m; m = m->next) measure_executor(s, m);
}

/* ---------------- on the loop ---------------- */

/* If the use exceeds the limit, appends an agent's message and what used it. */
static bool describe_excess(struct buf *out, const char *where, const struct disk_use *use, int64_t limit_bytes)
{
    if (!limit_bytes || disk_use_total(use) <= limit_bytes) return false;

    buf_addf(out, "Disk usage (%lldKB) exceeds quota (%lldMB) in the %s: ", (long long)(disk_use_total(use) / 1024),
             (long long)(limit_bytes / MEGABYTE), where);
    disk_use_write(out, use);
    buf_addc(out, '.');
    return true;
}

static void judge(struct run *run, const char *excess)
{
    /* The Docker containerizer has no isolators. */
    if (task_info_is_docker(run->info) || !run_is_running(run) || run_is_killed(run)) return;

    if (run->config->enforce_disk) {
        run_kill_for_disk(run, excess);
        return;
    }
    if (run->was_warned_of_disk || !group_is_first(&run->member)) return;

    /* The trial shows this line of the log. */
    run->was_warned_of_disk = true;
    logline(LOG_WARN, "disk-exceeded", "job=%s message=%s", log_value(str_c(run->info->name)).text,
            log_value(str_c(excess)).text);
    sandbox_complain(&run->sandbox, "mesos-local: a real agent would kill this task: %s\n", excess);
}

/* A container is not killed for its files, so the operator must hear of the worst one. */
static void describe_worst_container(const struct disk_survey *s, struct buf *out)
{
    const struct measured *worst = NULL;
    int64_t most_bytes = 0;
    for (const struct measured *m = s->executors; m; m = m->next) {
        int64_t excess_bytes = m->disk.used_bytes - m->disk.limit_bytes;
        if (!m->n_containers || !m->disk.limit_bytes || excess_bytes <= most_bytes) continue;
        worst = m;
        most_bytes = excess_bytes;
    }
    if (!worst) return;

    buf_addf(out, "A container of %s exceeds its \"disk\" of %lld MB. Raise that, or restart it. It has ",
             log_value(str_c(worst->job)).text, (long long)(worst->disk.limit_bytes / MEGABYTE));
    disk_use_write(out, &worst->whole_use);
    buf_adds(out, ".\n");
}

static void on_measured(uv_work_t *work, int status)
{
    (void)status;
    struct disk_survey *s = work->data;
    for (const struct measured *m = s->executors; m; m = m->next) {
        struct buf excess = { 0 };
        bool is_over = describe_excess(&excess, "sandbox", &m->sandbox_use, m->disk.limit_bytes) ||
                       describe_excess(&excess, "volume", &m->volume_use, m->disk.volume_limit_bytes);
        for (struct run *run = runner_runs(s->runner); run; run = run->next) {
            if (!run_has_executor(run, m->executor)) continue;
            run->disk = m->disk;
            if (is_over) judge(run, buf_cstr(&excess));
        }
        buf_release(&excess);
    }

    struct buf notice = { 0 };
    describe_worst_container(s, &notice);
    s->cb(buf_cstr(&notice), s->arg);
    buf_release(&notice);
    arena_release(&s->arena);
    free(s);
}

static int64_t volume_limit_bytes(const Mesos__TaskInfo *info)
{
    for (size_t i = 0; i < info->n_resources; i++) {
        const Mesos__Resource *r = info->resources[i];
        if (r->disk && r->disk->persistence) return (int64_t)(r->scalar->value * (double)MEGABYTE);
    }
    return 0;
}

void disk_survey_start(struct runner *r, void (*cb)(const char *notice, void *arg), void *arg)
{
    struct disk_survey *s = xmalloc(sizeof(*s));
    *s = (struct disk_survey){ .work.data = s, .runner = r, .cb = cb, .arg = arg };
    s->work_dir = runner_config(r)->work_dir;
    s->links_dir = records_links_dir(s->work_dir, &s->arena);

    /* The first task of a group stands for its executor, and has the only volume. */
    for (const struct run *run = runner_runs(r); run; run = run->next) {
        if (!run_is_running(run) || !group_is_first(&run->member)) continue;

        struct measured *m = ARENA_NEW(&s->arena, struct measured);
        m->executor = arena_str(&s->arena, str_c(run->records)).p;
        if (run->volumes.n) m->volume = arena_str(&s->arena, str_c(run->volumes.v[1])).p;
        m->disk.volume_limit_bytes = volume_limit_bytes(run->info);
        m->job = arena_str(&s->arena, str_c(run->info->name)).p;
        for (const struct run *member = run; member && m->n_containers < CHECKPOINT_MAX_TASKS; member = member->next)
            if (member->container && member->pid && run_has_executor(member, run->records))
                m->containers[m->n_containers++] = member->pid;
        m->next = s->executors;
        s->executors = m;
    }
    uv_queue_work(runner_config(r)->loop, &s->work, measure_all, on_measured);
}
