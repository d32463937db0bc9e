#include "mesos/local/agent/process/task_limits.h"

#include "mesos/local/agent/process/guard.h"

#include "core/base/limits.h"
#include "core/base/text.h"

#include <assert.h>
#include <math.h>
#include <uv.h>

/* What an agent adds to the limits of a task for its command executor. */
#define EXECUTOR_CPUS 0.1
#define EXECUTOR_RAM_MB 32
/* A larger limit, such as infinity, is none. */
#define UNLIMITED 1e9

static double limit_of(const Mesos__TaskInfo *info, const char *name, double fallback)
{
    for (size_t i = 0; i < info->n_limits; i++)
        if (strcmp(info->limits[i]->key, name) == 0) return info->limits[i]->value->value;
    return fallback;
}

/* When the machine runs out of memory, the kernel adds this to the thousandths of it that a process uses, and kills the
 * one with the highest sum. As on an agent, that is the task that is furthest above its request. */
static int oom_score_adj(double requested_mb, double limit_mb)
{
    if (limit_mb <= requested_mb) return 0;
    double machine_mb = fmax((double)(uv_get_total_memory() >> 20), 1);
    return (int)fmax(1000 - 1000 * requested_mb / machine_mb, 1);
}

struct task_limits task_limits_of(const struct task *t, const Mesos__TaskInfo *info)
{
    bool in_group = task_parent_container_id(t) != NULL;
    int64_t requested_mb = (task_group_memory(t) ? task_group_memory(t) : task_resource(t, "mem")) / 1000;
    double ram_mb = limit_of(info, "mem", (double)requested_mb), cpus = limit_of(info, "cpus", UNLIMITED);
    double executor_cpus = in_group ? 0 : EXECUTOR_CPUS;
    return (struct task_limits){
        .memory_bytes = ram_mb < UNLIMITED ? ((uint64_t)ram_mb + (in_group ? 0 : EXECUTOR_RAM_MB)) << 20 : 0,
        .cpus = cpus < UNLIMITED ? cpus + executor_cpus : 0,
        .requested_cpus = (double)task_resource(t, "cpus") / 1000 + executor_cpus,
        .oom_score_adj = oom_score_adj((double)requested_mb, ram_mb),
    };
}

static void add_json_variable(struct buf *out, struct str name, struct str value)
{
    buf_adds(out, "{\"name\":");
    text_json_string(out, name, false);
    buf_adds(out, ",\"type\":\"VALUE\",\"value\":");
    text_json_string(out, value, false);
    buf_adds(out, "},");
}

/* Writes the argument as far as its size matters. The command's own variables are in it twice. */
bool launch_argument_too_long(const Mesos__CommandInfo *command, char *const *environment)
{
    assert(command->value);
    struct buf argument = { 0 };
    buf_adds(&argument, "--launch_info={\"command\":{\"environment\":{\"variables\":[");
    for (size_t i = 0; command->environment && i < command->environment->n_variables; i++) {
        const Mesos__Environment__Variable *v = command->environment->variables[i];
        add_json_variable(&argument, str_c(v->name), str_c(v->value ? v->value : ""));
        if (v->secret && v->secret->value) /* in base64 */
            buf_addf(&argument, "%*s", (int)((v->secret->value->data.len + 2) / 3 * 4), "");
    }
    buf_adds(&argument, "]},\"shell\":true,\"value\":");
    text_json_string(&argument, str_c(command->value), false);

    buf_adds(&argument, "},\"environment\":{\"variables\":[");
    for (char *const *word = environment; *word; word++) {
        struct str value = str_c(*word), name = str_cut(&value, '=');
        add_json_variable(&argument, name, value.p ? value : STR(""));
    }
    buf_adds(&argument, "]}}");

    bool too_long = argument.len + 1 > LIMIT_LAUNCH_BYTES;
    buf_release(&argument);
    return too_long;
}

uint64_t session_memory_bytes(const struct memory_census *c, int session)
{
    assert(session > 1);
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < c->n; i++) {
        const struct session_process *p = &c->processes[i];
        if (p->session == session || p->outer_session == session) bytes += p->memory_bytes;
    }
    return bytes;
}

void memory_limit_text(uint64_t limit_bytes, uint64_t used_bytes, struct buf *message)
{
    unsigned long long limit_mb = limit_bytes >> 20, used = used_bytes;
    buf_addf(message, "Memory limit exceeded: Requested: %lluMB Maximum Used: %lluMB\n\nMEMORY STATISTICS: \n",
             limit_mb, limit_mb);
    buf_addf(message, "cache 0\nrss %llu\ntotal_cache 0\ntotal_rss %llu\n", used, used);
}
