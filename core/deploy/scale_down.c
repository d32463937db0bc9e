#include "core/deploy/scale_down.h"

#include "core/tasks/availability.h"
#include "core/thrift/job_key.h"

#include <assert.h>

bool scale_keeps_available(struct command *c, struct task_list present, int32_t count)
{
    assert(count >= 0);
    uint32_t first = 0;
    while (first < present.n && !task_is_available(c->s, present.v[first])) first++;
    if (!count || first == present.n || first < (uint32_t)count) return true;

    const struct task *lowest = present.v[0];
    return REJECT(c,
                  "Job %s would have no available instance with instances=%d: scaling keeps the lowest numbers, "
                  "and instance %d %s. Repair it first, or keep at least %u instances.",
                  job_key_text(task_job(lowest), c->a).p, count, lowest->instance_id,
                  task_why_unavailable(c->s, lowest), first + 1);
}
