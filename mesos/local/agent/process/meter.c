#include "mesos/local/agent/process/meter.h"

#include "mesos/local/agent/process/cgroups.h"

#include <assert.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

/* The number in the line "NAME NUMBER"; 0 if there is none. */
static uint64_t field(const char *text, const char *name)
{
    size_t n = strlen(name);
    for (const char *at = text; (at = strstr(at, name)); at += n)
        if ((at == text || at[-1] == '\n') && at[n] == ' ') return strtoull(at + n, NULL, 10);
    return 0;
}

/* ---------------- reading ---------------- */

static void read_cpu(const struct meter *m, struct meter_reading *r)
{
    char text[KERNEL_FILE_BYTES];
    if (!*kernel_file_read(m->cpu, m->is_v1 ? "cpuacct.stat" : "cpu.stat", text)) return;
    double per_second = m->is_v1 ? (double)sysconf(_SC_CLK_TCK) : 1e6;
    r->user_secs = (double)field(text, m->is_v1 ? "user" : "user_usec") / per_second;
    r->system_secs = (double)field(text, m->is_v1 ? "system" : "system_usec") / per_second;
}

static void read_events(const struct meter *m, struct meter_reading *r)
{
    char text[KERNEL_FILE_BYTES];
    if (!*kernel_file_read(m->memory, m->is_v1 ? "memory.oom_control" : "memory.events", text)) return;
    r->kills = field(text, "oom_kill");
    r->limit_hits = field(text, "max");

    /* Cgroups v1 do not tell who has run out, so blame the limit. */
    r->shortages = m->is_v1 ? r->kills : field(text, "oom");
}

static void read_memory(const struct meter *m, struct meter_reading *r)
{
    char text[KERNEL_FILE_BYTES];
    if (!*kernel_file_read(m->memory, "memory.stat", text)) return;
    if (m->is_v1) {
        r->needed_bytes = field(text, "total_rss") + field(text, "total_shmem");
        return;
    }

    /* `file` includes shared memory. `kernel`, which Linux has since 5.18, includes its caches of names. */
    uint64_t shared = field(text, "shmem"), names = field(text, "slab_reclaimable");
    r->cache_bytes = MAX(field(text, "file"), shared) - shared + names;
    r->needed_bytes = field(text, "anon") + shared + field(text, "sock") + MAX(field(text, "kernel"), names) - names;

    /* A huge page has as many pages as one page has entries of a page table. */
    uint64_t page = (uint64_t)sysconf(_SC_PAGESIZE), huge_page = page / sizeof(uint64_t) * page;
    r->faulted_bytes = field(text, "pgfault") * page + field(text, "thp_fault_alloc") * huge_page;
}

uint64_t meter_peak_between(const struct meter_reading *before, const struct meter_reading *now)
{
    /* A mark that stands still may be that of an earlier time. */
    bool has_hit_limit = now->limit_hits > before->limit_hits;
    if (now->high_bytes <= before->high_bytes && !has_hit_limit) return now->needed_bytes;

    /* At the time of the mark, the cache had a size between its two readings. */
    uint64_t most = now->high_bytes - MIN(MIN(before->cache_bytes, now->cache_bytes), now->high_bytes);
    uint64_t least = now->high_bytes - MIN(MAX(before->cache_bytes, now->cache_bytes), now->high_bytes);

    /* At the limit, that may be false: a file can fill the cache and be deleted in between. */
    if (has_hit_limit) least = 0;

    /* Within those bounds, count as much as its processes can have touched. */
    uint64_t touched = before->needed_bytes + (now->faulted_bytes - before->faulted_bytes);
    return MAX(MAX(least, MIN(touched, most)), now->needed_bytes);
}

void meter_read(struct meter *m)
{
    if (!m->memory) return;
    struct meter_reading now = m->last;

    /* The mark comes first, so that a cache that is growing is subtracted whole. Since 6.12, Linux can reset it. */
    char high[32] = "";
    if (m->high_fd && pread(m->high_fd, high, sizeof(high) - 1, 0) > 0) now.high_bytes = strtoull(high, NULL, 10);
    bool is_reset = m->high_fd && pwrite(m->high_fd, "0", 1, 0) > 0;
    read_events(m, &now);
    read_memory(m, &now);
    read_cpu(m, &now);

    uint64_t peak = m->high_fd ? meter_peak_between(&m->last, &now) : now.needed_bytes;
    m->peak_bytes = MAX(m->peak_bytes, peak);
    m->last = now;
    if (is_reset) m->last.high_bytes = 0;
}

void meter_poll(struct meter *m)
{
    assert(m->memory);
    if (!m->high_fd) {
        read_events(m, &m->last);
        return;
    }

    /* A task that has not run has neither grown nor lost a process. */
    struct meter_reading now = m->last;
    read_cpu(m, &now);
    if (now.user_secs > m->last.user_secs || now.system_secs > m->last.system_secs) meter_read(m);
}

/* ---------------- life ---------------- */

void meter_open(struct meter *m, const char *cgroup)
{
    assert(!m->memory);
    int fd = kernel_file_open(cgroup, "memory.peak", O_RDWR);
    if (fd < 0) fd = kernel_file_open(cgroup, "memory.peak", O_RDONLY);
    *m = (struct meter){ .memory = xstrdup(cgroup), .cpu = xstrdup(cgroup), .high_fd = MAX(fd, 0) };
}

/* Each line of `cgroups` is NUMBER:CONTROLLERS:PATH. That of cgroups v2 names no controllers. NULL: no hierarchy has
 * the file. The process may be in a cgroup below that of its container. */
static char *find_directory(struct str cgroups, const char *container_id, const char *file)
{
    while (cgroups.n) {
        struct str path = str_cut(&cgroups, '\n');
        (void)str_cut(&path, ':');
        struct str controllers = str_cut(&path, ':');

        char directory[PATH_MAX], text[KERNEL_FILE_BYTES];
        (void)snprintf(directory, sizeof(directory), CGROUPS_MOUNT "/%.*s%.*s", STR_ARG(controllers), STR_ARG(path));
        char *id = strstr(directory, container_id);
        if (id) id[strcspn(id, "/")] = 0;
        if (id && *kernel_file_read(directory, file, text)) return xstrdup(directory);
    }
    return NULL;
}

void meter_open_container(struct meter *m, pid_t pid, const char *container_id)
{
    assert(!m->memory);
    char text[KERNEL_FILE_BYTES];
    struct str cgroups = str_c(process_file_read(pid, "cgroup", text));

    m->is_v1 = !cgroups_are_v2();
    m->memory = find_directory(cgroups, container_id, "memory.stat");
    m->cpu = find_directory(cgroups, container_id, m->is_v1 ? "cpuacct.stat" : "cpu.stat");
    if (!m->memory || !m->cpu) meter_close(m);
}

void meter_close(struct meter *m)
{
    if (m->high_fd) close(m->high_fd);
    free(m->memory);
    free(m->cpu);
    *m = (struct meter){ 0 };
}
