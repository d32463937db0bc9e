#include "core/restart/preflight.h"

#include <assert.h>

static void on_secrets(struct sched *s, struct secret_request *r, const struct secret_read *result)
{
    struct restart_preflight *p = container_of(r, struct restart_preflight, request);
    assert(p->verdict == SECRETS_BEING_READ);
    p->verdict = SECRETS_USABLE;
    if (result->error.p) {
        p->verdict = SECRETS_UNUSABLE;
        p->error = arena_str(&p->arena, result->error);
    }
    p->on_verdict(s, p);
}

enum secrets_verdict restart_preflight_ask(struct sched *s, struct restart_preflight *p, const struct config *config)
{
    if (!config_plan(config)->secrets.n) return SECRETS_USABLE;
    if (p->verdict != SECRETS_UNKNOWN && p->config_hash == config->hash) return p->verdict;

    /* The request has a copy, because the last task of the config may be pruned during the read. */
    restart_preflight_reset(s, p);
    p->verdict = SECRETS_BEING_READ;
    p->config_hash = config->hash;
    p->request.task = thrift_clone(&api_task_config_desc, config->api, &p->arena);
    p->request.done = on_secrets;
    secrets_request(s, &p->request);
    return p->verdict;
}

void restart_preflight_reset(struct sched *s, struct restart_preflight *p)
{
    secrets_cancel(s, &p->request);
    arena_release(&p->arena);
    *p = (struct restart_preflight){ .on_verdict = p->on_verdict };
}
