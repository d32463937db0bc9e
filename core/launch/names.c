#include "core/launch/names.h"

#include "core/thrift/folded_name.h"

#include <assert.h>

enum { LABEL_BYTES = 63, NAME_BYTES = 253 };

/* ---------------- who configures the resolver ---------------- */

static bool covers_resolver_file(struct str path)
{
    while (path.n > 1 && path.p[path.n - 1] == '/') path.n--;
    return str_eq(path, STR(RESOLVER_FILE)) || str_eq(path, STR("/etc"));
}

static bool mounts_own_resolver_file(const struct launch_plan *plan)
{
    const struct api_command_task *command = launch_command(plan);
    for (uint32_t i = 0; i < command->n_files; i++)
        if (covers_resolver_file(command->files[i].mount)) return true;
    for (uint32_t i = 0; i < command->n_volumes; i++)
        if (covers_resolver_file(command->volumes[i].container_path)) return true;

    const struct api_mesos_container *mesos = plan->task->container ? plan->task->container->mesos : NULL;
    for (uint32_t i = 0; mesos && i < mesos->n_volumes; i++)
        if (covers_resolver_file(mesos->volumes[i].container_path)) return true;
    return false;
}

static bool has_own_resolver_parameter(const struct api_docker_container *docker)
{
    static const char *const names[] = { "dns", "dns-search", "dns-opt", "dns-option", "net", "network" };
    for (uint32_t i = 0; i < docker->n_parameters; i++)
        for (size_t k = 0; k < sizeof(names) / sizeof(*names); k++)
            if (str_eq(docker->parameters[i].name, str_c(names[k]))) return true;
    return false;
}

enum launch_names launch_names_of(const struct launch_plan *plan)
{
    /* Such an executor sets up its tasks itself. */
    if (plan->kind == LAUNCH_EXECUTOR) return NAMES_UNCHANGED;

    /* A job that chooses its resolver or its network keeps what it has chosen. */
    if (mounts_own_resolver_file(plan)) return NAMES_UNCHANGED;
    if (!plan->in_docker) return NAMES_BY_MOUNT;
    if (has_own_resolver_parameter(plan->task->container->docker)) return NAMES_UNCHANGED;
    return NAMES_BY_DOCKER;
}

/* ---------------- spelling ---------------- */

struct str launch_search_domain(const struct api_job_key *key, struct str domain, struct arena *a)
{
    assert(domain.n > 0);
    if (domain.p[domain.n - 1] == '.') domain.n--;
    return arena_strf(a, "%s.%s.%.*s", name_folded(key->environment, a).p, name_folded(key->role, a).p,
                      STR_ARG(domain));
}

struct str launch_dns_name(const struct api_job_key *key, struct str domain, struct arena *a)
{
    return arena_strf(a, "%s.%s", name_folded(key->name, a).p, launch_search_domain(key, domain, a).p);
}

static bool is_label(struct str label, bool is_for_docker)
{
    if (label.n == 0 || label.n > LABEL_BYTES) return false;
    for (uint32_t i = 0; i < label.n; i++) {
        char c = label.p[i];
        if (char_is_alnum_or(c, "")) continue;
        if (c != '-' && c != '_') return false;

        /* Docker insists on the rules for host names. */
        if (is_for_docker && (c == '_' || i == 0 || i == label.n - 1)) return false;
    }
    return true;
}

bool launch_can_search(enum launch_names way, struct str search_domain)
{
    if (search_domain.n == 0 || search_domain.n > NAME_BYTES) return false;
    while (search_domain.n)
        if (!is_label(str_cut(&search_domain, '.'), way == NAMES_BY_DOCKER)) return false;
    return true;
}

struct str launch_valid_dns_name(const struct api_job_key *key, struct str domain, struct arena *a)
{
    if (!domain.n) return (struct str){ 0 };
    struct str name = launch_dns_name(key, domain, a);
    if (!launch_can_search(NAMES_BY_MOUNT, name)) return (struct str){ 0 };
    return name;
}

struct str launch_names_warning(const struct launch_plan *plan, int32_t instances, struct str domain, struct arena *a)
{
    const struct api_job_key *key = plan->task->job;
    const struct {
        const char *what;
        struct str text;
    } parts[] = { { "role", key->role }, { "environment", key->environment }, { "name", key->name } };
    for (size_t i = 0; i < sizeof(parts) / sizeof(*parts); i++)
        if (parts[i].text.n > LABEL_BYTES)
            return arena_strf(a, "the job has no DNS name: its %s must have at most %d characters for that (got %u)",
                              parts[i].what, LABEL_BYTES, parts[i].text.n);

    struct str search = launch_search_domain(key, domain, a);
    struct str longest = arena_strf(a, "%d.all.%s", instances - (instances > 0), launch_dns_name(key, domain, a).p);
    if (longest.n > NAME_BYTES)
        return arena_strf(a, "the DNS name %s will not resolve: it must have at most %d characters (got %u)", longest.p,
                          NAME_BYTES, longest.n);

    if (plan->names == NAMES_BY_DOCKER && !launch_can_search(plan->names, search))
        return arena_strf(a,
                          "the job must call other jobs by their full names, such as NAME.%s: Docker accepts no search "
                          "domain with '_', or with '-' at either end of a part",
                          search.p);
    return (struct str){ 0 };
}
