#include "mesos/local/machine.h"

#include "core/launch/agent_facts.h"
#include "mesos/agent/output/paths.h"

#include <math.h>
#include <sys/statvfs.h>
#include <uv.h>

/* The reserve is this share of a resource or its minimum, whichever is more, but at most half. */
#define RESERVED_SHARE 0.1
enum { MIN_RESERVED_MEM_MB = 512, MIN_RESERVED_DISK_MB = 4096 };

bool machine_measure(const char *work_dir, struct machine *ret)
{
    struct statvfs fs;
    if (statvfs(work_dir, &fs) != 0) return false;

    uint64_t memory = uv_get_total_memory(), limit = uv_get_constrained_memory();
    if (limit && limit < memory) memory = limit;
    *ret = (struct machine){ .mem_mb = (double)memory / MEGABYTE,
                             .disk_mb = (double)fs.f_blocks * (double)fs.f_frsize / MEGABYTE };
    return true;
}

static double less_reserve(double total, double min_reserve)
{
    return total - fmin(fmax(total * RESERVED_SHARE, min_reserve), total / 2);
}

static void add_unless_given(const char *given, const char *name, double amount, struct buf *out)
{
    for (struct str rest = str_c(given); rest.n;) {
        struct str resource = str_cut(&rest, ';'), name_and_role = str_cut(&resource, ':');
        if (str_eq(str_trim(str_cut(&name_and_role, '(')), str_c(name))) return;
    }
    buf_addf(out, "%s:%.2f;", name, amount);
}

void machine_write_resources(const struct machine *m, uint32_t agents, const char *given, struct buf *out)
{
    double parts = fmax(agents, 1);
    add_unless_given(given, "cpus", UNLIMITED_CPUS, out);
    add_unless_given(given, "mem", floor(less_reserve(m->mem_mb, MIN_RESERVED_MEM_MB) / parts), out);
    add_unless_given(given, "disk", floor(less_reserve(m->disk_mb, MIN_RESERVED_DISK_MB) / parts), out);
    buf_adds(out, given);
}
