#include "core/deploy/openings.h"

#include "core/record/record.h"
#include "core/thrift/task_allow.h"
#include "core/thrift/task_routes.h"

static bool is_in_list(struct str pattern, struct str list)
{
    while (list.n)
        if (str_eq(str_cut(&list, ','), pattern)) return true;
    return false;
}

void warn_of_openings(struct command *c, const struct api_task_config *restored)
{
    const struct api_job_key *key = restored->job;
    const struct job *j = store_job(c->s->store, key);
    const struct api_task_config *present = j && j->record ? record_job(c->s, j->record).task_config : NULL;
    if (!present) return;

    struct route_list routes = task_routes(present, c->a), earlier = task_routes(restored, c->a);
    for (const struct api_route *route = routes.v; route < routes.v + routes.n; route++) {
        const struct api_route *same = route_find(earlier, route->host, route->path);
        if (!route_password_in(route, key->environment).p || (same && route_password_in(same, key->environment).p))
            continue;
        command_warn(c, arena_strf(c->a, "the revert drops the password of %s, in job %.*s", route_text(route, c->a),
                                   STR_ARG(key->name)));
    }

    struct str list = task_option(restored, OPTION_ALLOW);
    if (!allow_list_is_valid(list)) return;
    while (list.n) {
        struct str pattern = str_cut(&list, ',');
        if (is_in_list(pattern, task_option(present, OPTION_ALLOW))) continue;
        command_warn(c, arena_strf(c->a, "the revert restores \"allow: %.*s\", in job %.*s", STR_ARG(pattern),
                                   STR_ARG(key->name)));
    }
}
