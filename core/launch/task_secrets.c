#include "core/launch/task_secrets.h"

#include "core/base/limits.h"
#include "core/thrift/job_key.h"

#include <ctype.h>

bool variable_name_valid(struct str name)
{
    return str_is_alnum_or(name, "_") && !isdigit((unsigned char)name.p[0]);
}

bool secret_name_valid(struct str name)
{
    return identifier_valid(name) && name.p[0] != '.';
}

const char *secret_path(struct str role, struct str environment, struct str name, struct arena *a)
{
    if (!environment.p) return arena_textf(a, "%.*s/%.*s", STR_ARG(role), STR_ARG(name));
    return arena_textf(a, "%.*s/%.*s/%.*s", STR_ARG(role), STR_ARG(environment), STR_ARG(name));
}

const char *secret_path_in_job(const struct api_job_key *job, const struct secret *secret, struct arena *a)
{
    return secret_path(job->role, secret->is_of_environment ? job->environment : (struct str){ 0 }, secret->name, a);
}

bool secret_from_metadata(const struct api_metadata *m, struct secret *ret)
{
    struct str prefix = STR(SECRET_OPTION_PREFIX);
    if (m->key.n <= prefix.n || memcmp(m->key.p, prefix.p, prefix.n) != 0) return false;
    *ret = (struct secret){ .variable = { m->key.p + prefix.n, m->key.n - prefix.n }, .name = m->value };
    return ret->variable.n <= LIMIT_IDENTIFIER_BYTES && variable_name_valid(ret->variable) &&
           secret_name_valid(ret->name);
}

struct secret_list task_secrets(const struct api_task_config *task, struct arena *a)
{
    struct secret found[LIMIT_TASK_SECRETS];
    uint32_t n = 0;
    for (uint32_t i = 0; i < task->n_metadata && n < LIMIT_TASK_SECRETS; i++)
        if (secret_from_metadata(&task->metadata[i], &found[n])) n++;
    return secret_list_copy((struct secret_list){ .v = found, .n = n }, a);
}

const struct secret *secret_list_find(struct secret_list list, struct str name)
{
    for (uint32_t i = 0; i < list.n; i++)
        if (str_eq(list.v[i].name, name)) return &list.v[i];
    return NULL;
}

static struct secret_list copy_entries(struct secret_list from, struct arena *a)
{
    struct secret_list copy = { .v = from.n ? ARENA_ARRAY(a, struct secret, from.n) : NULL, .n = from.n };
    for (uint32_t i = 0; i < from.n; i++)
        copy.v[i] = (struct secret){ arena_str(a, from.v[i].variable), arena_str(a, from.v[i].name),
                                     arena_str(a, from.v[i].value), from.v[i].is_of_environment };
    return copy;
}

struct secret_list secret_list_copy(struct secret_list from, struct arena *a)
{
    struct secret_list copy = copy_entries(from, a);
    for (const struct merged_files *m = from.merged; m; m = m->next) {
        struct merged_files *own = ARENA_NEW(a, struct merged_files);
        *own = (struct merged_files){ arena_str(a, m->sidecar), copy_entries(m->variables, a), arena_str(a, m->problem),
                                      copy.merged };
        copy.merged = own;
    }
    return copy;
}
