#include "mesos/locked_agent.h"

#include "mesos/proto.h"

#include <assert.h>

enum { OWN_WORDS = 6 }; /* besides the variables */

static bool is_locked(const Mesos__Offer *offer)
{
    for (size_t i = 0; i < offer->n_attributes; i++)
        if (strcmp(offer->attributes[i]->name, "aurora_locked") == 0) return true;
    return false;
}

/* The scheduler's own variables mean nothing to an executor, and sessions inherit them from it. */
static bool executor_may_have(const char *name)
{
    return str_has_prefix(str_c(name), "AURORA_") || str_has_prefix(str_c(name), "PORT");
}

static void add_word(Mesos__CommandInfo *m, const char *word)
{
    m->arguments[m->n_arguments++] = (char *)word;
}

const char *locked_agent_adapt(Mesos__TaskInfo *info, const struct launch_plan *plan, const Mesos__Offer *offer,
                               struct arena *a)
{
    /* No other executor gets a job's variables. */
    if (plan->kind != LAUNCH_HOST || !is_locked(offer)) return NULL;

    Mesos__CommandInfo *m = info->command;
    if (!m->shell) return "The job has neither a command nor an image.";
    const char *script = m->value;
    const Mesos__Environment *all = m->environment;
    assert(all != NULL);
    m->shell = false;
    m->value = (char *)"/usr/bin/env";
    m->arguments = ARENA_ARRAY(a, char *, all->n_variables + OWN_WORDS);
    m->n_arguments = 0;
    add_word(m, "env");
    add_word(m, "--");

    /* A new list, because the health check shares the old one. */
    Mesos__Environment *kept = m->environment = proto_new(&mesos__environment__descriptor, a);
    kept->variables = ARENA_ARRAY(a, Mesos__Environment__Variable *, all->n_variables);
    for (size_t i = 0; i < all->n_variables; i++) {
        Mesos__Environment__Variable *v = all->variables[i];
        if (v->secret) return "A locked agent takes no secret on a command line (-allow_secrets_on_command_lines).";
        if (executor_may_have(v->name))
            kept->variables[kept->n_variables++] = v;
        else
            add_word(m, arena_textf(a, "%s=%s", v->name, v->value));
    }
    add_word(m, "/bin/sh");
    add_word(m, "-c");
    add_word(m, script);
    add_word(m, "sh");
    return NULL;
}
