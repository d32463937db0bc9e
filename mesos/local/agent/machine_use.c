#include "mesos/local/agent/machine_use.h"

#include "mesos/local/agent/disk/inventory.h"
#include "mesos/local/agent/process/cgroups.h"
#include "mesos/local/agent/run.h"
#include "mesos/agent/output/arrivals.h"
#include "mesos/agent/output/paths.h"

#include "core/json/write.h"

#include <stdlib.h>
#include <sys/statvfs.h>
#include <unistd.h>

enum { DISK_OF_DATA, DISK_OF_IMAGES, DISK_OF_SYSTEM, DISKS };

struct disk {
    const char *path; /* NULL: it is not known, or on the file system of an earlier one */
    dev_t device;
    struct statvfs space;
};

struct machine_use {
    int64_t at_ms;
    double cpu_secs; /* of all CPUs since the boot, without idle time */
    long cpus;
    char meminfo[KERNEL_FILE_BYTES];
    struct disk disks[DISKS];
};

struct machine_use *machine_use_begin(struct runner *r, struct arena *a)
{
    const struct inventory *stored = runner_inventory(r);
    struct machine_use *m = ARENA_NEW(a, struct machine_use);
    m->disks[DISK_OF_DATA].path = arena_str(a, str_c(runner_config(r)->work_dir)).p;
    if (stored) m->disks[DISK_OF_IMAGES].path = arena_str(a, inventory_engine_root(stored)).p;
    m->disks[DISK_OF_SYSTEM].path = "/";
    return m;
}

/* ---------------- in the pool ---------------- */

/* The value of a line such as "MemTotal: 4096 kB"; 0 if there is none. */
static int64_t proc_bytes(const char *text, const char *label)
{
    const char *line = strstr(text, label);
    return line ? strtoll(line + strlen(label), NULL, 10) * 1024 : 0;
}

static double busy_cpu_secs(void)
{
    enum { USER, NICE, SYSTEM, IDLE, IOWAIT, IRQ, SOFTIRQ, COLUMNS };
    char text[KERNEL_FILE_BYTES];
    (void)kernel_file_read("/proc", "stat", text);

    double ticks = 0;
    char *at = text + strcspn(text, " ");
    for (int column = USER; column < COLUMNS; column++) {
        double value = strtod(at, &at);
        if (column != IDLE && column != IOWAIT) ticks += value;
    }
    return ticks / (double)sysconf(_SC_CLK_TCK);
}

void memory_census_apportion(struct memory_census *census)
{
    for (struct session_process *p = census->processes; p < census->processes + census->n; p++) {
        if (!p->memory_bytes) continue;
        char text[KERNEL_FILE_BYTES];
        (void)process_file_read(p->pid, "smaps_rollup", text);
        int64_t bytes = proc_bytes(text, "Pss_Anon:") + proc_bytes(text, "Pss_Shmem:");
        if (bytes) p->memory_bytes = (uint64_t)bytes;
    }
}

static bool is_same_disk(const struct disk *a, const struct disk *b)
{
    if (a->device == b->device) return true;

    /* An overlay or a subvolume of Btrfs has a device number of its own, but the figures of its file system. */
    return a->space.f_blocks == b->space.f_blocks && a->space.f_bfree == b->space.f_bfree;
}

static void measure_disks(struct disk *disks)
{
    for (struct disk *d = disks; d < disks + DISKS; d++) {
        struct stat st;
        if (!d->path || stat(d->path, &st) != 0 || statvfs(d->path, &d->space) != 0) {
            d->path = NULL;
            continue;
        }
        d->device = st.st_dev;
        for (const struct disk *earlier = disks; earlier < d; earlier++)
            if (earlier->path && is_same_disk(earlier, d)) d->path = NULL;
    }
}

void machine_use_measure(struct machine_use *m)
{
    m->at_ms = wall_clock_ms();
    m->cpu_secs = busy_cpu_secs();
    m->cpus = sysconf(_SC_NPROCESSORS_ONLN);
    (void)kernel_file_read("/proc", "meminfo", m->meminfo);
    measure_disks(m->disks);
}

/* ---------------- on the loop ---------------- */

static void add_megabytes(struct buf *out, const char *name, int64_t bytes)
{
    json_add_raw_field(out, name, "%.1f", (double)bytes / (double)MEGABYTE);
}

/* Memory counts as used unless a new process could get it, so the page cache does not. */
static int64_t used_memory_bytes(const char *meminfo)
{
    return proc_bytes(meminfo, "MemTotal:") - proc_bytes(meminfo, "MemAvailable:");
}

void machine_write_as_executor(double now_secs, struct buf *out)
{
    char meminfo[KERNEL_FILE_BYTES];
    (void)kernel_file_read("/proc", "meminfo", meminfo);
    json_begin_object_element(out);
    json_add_string_field(out, "executor_id", STR("(machine)"));
    json_begin_object_field(out, "statistics");
    json_add_raw_field(out, "timestamp", "%.3f", now_secs);
    json_add_raw_field(out, "cpus_user_time_secs", "%.2f", busy_cpu_secs());
    json_add_int_field(out, "cpus_system_time_secs", 0);
    json_add_int_field(out, "mem_rss_bytes", used_memory_bytes(meminfo));
    json_end_objects(out, 2);
}

static void write_memory(const char *meminfo, struct buf *out)
{
    add_megabytes(out, "ramTotalMb", proc_bytes(meminfo, "MemTotal:"));
    add_megabytes(out, "ramMb", used_memory_bytes(meminfo));
    add_megabytes(out, "swapMb", proc_bytes(meminfo, "SwapTotal:") - proc_bytes(meminfo, "SwapFree:"));
}

/* As in df, the blocks that only root may use are neither used nor free. */
static void write_disks(const struct disk *disks, struct buf *out)
{
    json_begin_array_field(out, "disks");
    for (const struct disk *d = disks; d < disks + DISKS; d++) {
        if (!d->path) continue;
        json_begin_object_element(out);
        json_add_string_field(out, "path", str_c(d->path));
        add_megabytes(out, "usedMb", (int64_t)((d->space.f_blocks - d->space.f_bfree) * d->space.f_frsize));
        add_megabytes(out, "freeMb", (int64_t)(d->space.f_bavail * d->space.f_frsize));
        json_end_object(out);
    }
    json_end_array(out);
}

static void write_tasks(struct runner *r, struct buf *out)
{
    json_begin_array_field(out, "tasks");
    for (const struct run *run = runner_runs(r); run; run = run->next) {
        if (!run_stands_for_executor(run)) continue;

        struct session_process used = run_executor_use(run);
        json_begin_object_element(out);
        json_add_string_field(out, "task", str_c(run->info->task_id->value));
        json_add_string_field(out, "name", str_c(run->info->name));
        json_add_raw_field(out, "cpuSecs", "%.2f", used.user_secs + used.system_secs);
        add_megabytes(out, "ramMb", (int64_t)used.memory_bytes);
        add_megabytes(out, "diskMb", run->disk.used_bytes);
        json_end_object(out);
    }
    json_end_array(out);
}

void machine_use_write(const struct machine_use *m, struct runner *r, const struct memory_census *census,
                       bool names_images, struct buf *out)
{
    json_begin_object(out);
    json_add_int_field(out, "at", m->at_ms);
    json_add_int_field(out, "cpuTotal", m->cpus);
    json_add_raw_field(out, "cpuSecs", "%.2f", m->cpu_secs);
    write_memory(m->meminfo, out);
    write_disks(m->disks, out);

    runner_count_use(r, census);
    write_tasks(r, out);

    const struct inventory *stored = runner_inventory(r);
    if (stored) inventory_write(stored, names_images, out);
    json_end_object(out);
}
