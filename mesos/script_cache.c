#include "mesos/script_cache.h"

#include "core/base/limits.h"
#include "core/launch/size.h"

/* Configs of similar age, and their sidecars, get different entries. */
enum { SIDECAR_STRIDE = CACHED_SCRIPTS / (LIMIT_TASK_SIDECARS + 1) };

struct str script_cache_get(const struct process *p, struct arena *a)
{
    /* A config that is in no store has no serial. */
    uint64_t serial = p->task->config->serial;
    if (!p->scripts || !serial) return fitting_process_script(p->plan, p->planned, p->policy, a);

    size_t process = (size_t)(p->planned - p->plan->processes);
    struct cached_script *entry = &p->scripts->v[(serial + process * SIDECAR_STRIDE) % CACHED_SCRIPTS];
    if (entry->config_serial == serial && entry->process == process) return entry->text;

    /* An earlier release may have admitted a larger one, which is not worth its memory. */
    struct str text = fitting_process_script(p->plan, p->planned, p->policy, a);
    if (text.n > LIMIT_LAUNCH_BYTES) return text;

    /* The old script goes to the caller's arena, because another task of the same call may use it. */
    arena_join(a, &entry->arena);
    entry->config_serial = serial;
    entry->process = process;
    entry->text = arena_str(&entry->arena, text);
    return text;
}

void script_cache_release(struct script_cache *cache)
{
    for (size_t i = 0; i < CACHED_SCRIPTS; i++) arena_release(&cache->v[i].arena);
    memset(cache, 0, sizeof(*cache));
}
