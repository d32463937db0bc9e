/* The table of causes, and which cause yields to which. */
#include "core/replace/replace_impl.h"

#include "core/operation/migrations.h"
#include "core/placement/agents/agent_roster.h"
#include "core/record/record.h"
#include "core/store/update_status.h"
#include "core/tasks/brake.h"
#include "core/tasks/update_configs.h"
#include "core/volumes/copies.h"

#include <assert.h>

/* The names that the rows use, as bits. */
enum {
#define CHECK(name, ...) name = 1 << CHECK_##name,
#define RIVAL(name, ...) name = 1 << RIVAL_##name,
#define CAUSE(...)
#include "core/replace/causes.def"
};

const struct gate_cause_row gate_causes[] = {
#define CHECK(...)
#define RIVAL(...)
#define CAUSE(name, party, to, log_name, noun, checks, rivals, text)                                                   \
    { log_name, noun, PARTY_##party, API_SCHEDULE_STATUS_##to, checks, rivals },
#include "core/replace/causes.def"
};

static const char *const rival_texts[] = {
#define CHECK(...)
#define RIVAL(name, text) text,
#define CAUSE(...)
#include "core/replace/causes.def"
};

static bool update_concerns(const struct api_job_update_details *d, const struct task *t)
{
    /* A pending task that is no part of the update has nothing to lose, and nothing else would replace it. */
    if (!t || t->slave_id.p) return true;
    return update_config_before(d, t->instance_id) || update_config_after(d, t->instance_id);
}

static bool is_on_draining_host(const struct sched *s, const struct task *t)
{
    const struct api_host_attributes *host = t->slave_host.p ? store_host(s->store, t->slave_host) : NULL;
    return host && !host_is_in_service(host);
}

static bool is_stopped_for_transfer(const struct sched *s, const struct task *t)
{
    const struct listed_transfer *transfer = transfer_of_instance(s, task_job(t), t->instance_id);
    return transfer && transfer->blocks_launch;
}

static bool is_being_drained(const struct sched *s, const struct job *j)
{
    const struct gated_job *g = gated_job_find(s, j->text);
    return j->n_in[API_SCHEDULE_STATUS_DRAINING] || (g && g->replacements[PARTY_DRAIN].first);
}

static bool is_at_work(const struct sched *s, enum gate_rival rival, const struct job *j, const struct task *t)
{
    const struct api_job_update_details *d = j->active_update;
    switch (rival) {
    case RIVAL_REPLACING_UPDATE:
        return d && !update_is_in_place(d);
    case RIVAL_ROLLING_UPDATE:
        return d && update_in(d->update->summary->state->status, UPDATES_ROLLING);
    case RIVAL_ANY_UPDATE:
        return d && update_concerns(d, t);
    case RIVAL_ANY_RESTART:
        return restart_running(j) != NULL;
    case RIVAL_OWN_DRAIN:
        return t && is_on_draining_host(s, t);
    case RIVAL_OWN_TRANSFER:
        return t && is_stopped_for_transfer(s, t);
    case RIVAL_ANY_DRAIN:
        return is_being_drained(s, j);
    case RIVAL_MASS_FAILURE:
        return brake_waiting(s) > 0;
    case RIVAL_MIGRATION:
        return t && task_is_migration(s, t);
    case RIVALS:
        break;
    }
    assert(!"no such rival");
    return false;
}

const char *gate_rival(const struct sched *s, enum gate_cause cause, const struct job *j, const struct task *t)
{
    for (enum gate_rival rival = 0; gate_causes[cause].rivals >> rival; rival++)
        if (gate_causes[cause].rivals >> rival & 1 && is_at_work(s, rival, j, t)) return rival_texts[rival];
    return NULL;
}
