#include "core/tasks/launch_notices.h"

struct launch_policy launch_policy_of(const struct sched_config *c)
{
    return (struct launch_policy){ .allow_root = c->allow_root_jobs,
                                   .trust_archives = c->trust_fetched_archives,
                                   .denies_docker_config = !c->allow_fetched_docker_config,
                                   .trusted_images = c->trusted_images };
}

const char *config_launch_problem(const struct sched *s, const struct config *c, struct arena *a)
{
    struct launch_policy policy = launch_policy_of(&s->config);
    return launch_problem(config_plan(c), &policy, a);
}
