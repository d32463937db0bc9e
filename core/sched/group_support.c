#include "core/sched/group_support.h"

#include "core/sched/command.h"
#include "core/sched/sched_impl.h"

void sched_set_group_features(struct sched *s, unsigned level)
{
    s->group_is_mixed = level < GROUP_FEATURES_PREVIOUS;
    s->group_is_behind = level < GROUP_FEATURES_OWN;
}

bool sched_group_is_mixed(const struct sched *s)
{
    return s->group_is_mixed;
}

bool sched_group_is_behind(const struct sched *s)
{
    return s->group_is_behind;
}

bool command_group_is_current(struct command *c, const char *what)
{
    if (!c->s->group_is_behind) return true;
    return REJECT(c,
                  "%s needs release " OWN_FEATURES_RELEASE " or later on every scheduler; see 'aurora_admin replica "
                  "list'. If the schedulers have just been started, retry in a moment.",
                  what);
}

bool command_group_ok(struct command *c, const char *what)
{
    if (!c->s->group_is_mixed) return true;
    return REJECT(c,
                  "%s needs release " PREVIOUS_RELEASE " or later on every scheduler, and one may run Java "
                  "Aurora; see 'aurora_admin replica list'. If the schedulers have just been started, retry in a "
                  "moment.",
                  what);
}
