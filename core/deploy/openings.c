#include "core/deploy/openings.h"

#include "core/record/record.h"
#include "core/routes/routes.h"
#include "core/thrift/task_allow.h"

static bool is_in_list(struct str pattern, struct str list)
{
    while (list.n)
        if (str_eq(str_cut(&list, ','), pattern)) return true;
    return false;
}

const struct api_route *next_dropped_password(struct route_list *present, struct route_list restored,
                                              struct str environment)
{
    while (present->n) {
        const struct api_route *route = present->v;
        *present = (struct route_list){ present->v + 1, present->n - 1 };
        const struct api_route *same = route_serving(restored, route->host, route->path);

        /* A host that merely goes opens nothing, unless the restored version has an open route in its place. */
        for (uint32_t i = 0; !same && i < restored.n; i++)
            if (!restored.v[i].redirect.p && !route_password_in(&restored.v[i], environment).p) same = &restored.v[i];
        if (route_password_in(route, environment).p && same && !route_password_in(same, environment).p) return route;
    }
    return NULL;
}

static void warn_of_route(struct command *c, const struct api_route *route, const struct api_job_key *key)
{
    command_warn(c, arena_strf(c->a, "the revert drops the password of %s, in job %.*s", route_text(route, c->a),
                               STR_ARG(key->name)));
}

void warn_of_openings(struct command *c, const struct api_task_config *restored)
{
    const struct api_job_key *key = restored->job;
    const struct job *j = store_job(c->s->store, key);
    const struct api_task_config *present = j && j->record ? record_job(c->s, j->record).task_config : NULL;

    struct route_list routes = task_routes(present, c->a), earlier = task_routes(restored, c->a), rest = routes;
    for (const struct api_route *r; (r = next_dropped_password(&rest, earlier, key->environment));)
        warn_of_route(c, r, key);

    /* An open route may also take its requests from a shorter path, a wildcard or another job. */
    for (const struct api_route *r = earlier.v; r < earlier.v + earlier.n; r++) {
        const struct api_route *same = route_find(routes, r->host, r->path);
        if (r->redirect.p || route_password_in(r, key->environment).p) continue;
        if (same && route_password_in(same, key->environment).p) continue;
        if (route_present_password(c->s, r).p) warn_of_route(c, r, key);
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
