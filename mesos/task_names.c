#include "mesos/task_names.h"

#include "mesos/container.h"

#include "core/launch/names.h"
#include "net/addr.h"

#include <assert.h>

enum { MAX_SERVERS = 3, MAX_SEARCH_DOMAINS = 32 }; /* as in resolv.conf */

struct resolver {
    struct str servers[MAX_SERVERS], search[MAX_SEARCH_DOMAINS];
    uint32_t n_servers, n_search;
};

static struct str attribute(const Mesos__Offer *offer, const char *name)
{
    for (size_t i = 0; i < offer->n_attributes; i++)
        if (offer->attributes[i]->text && strcmp(offer->attributes[i]->name, name) == 0)
            return str_c(offer->attributes[i]->text->value);
    return STR("");
}

static void add_search_domain(struct resolver *r, const struct launch_plan *plan, struct str domain)
{
    if (r->n_search < MAX_SEARCH_DOMAINS && launch_can_search(plan->names, domain)) r->search[r->n_search++] = domain;
}

/* Leaves out what would keep the task from starting. */
static struct resolver resolver_of(const struct launch_plan *plan, const Mesos__Offer *offer, struct str domain,
                                   struct arena *a)
{
    struct resolver r = { 0 };
    for (struct str rest = attribute(offer, ATTRIBUTE_DNS); rest.n && r.n_servers < MAX_SERVERS;) {
        struct str server = str_cut(&rest, ',');
        if (ip_parse(server, &(struct ip){ 0 }) == 0) r.servers[r.n_servers++] = server;
    }
    if (!r.n_servers) return r;

    add_search_domain(&r, plan, launch_search_domain(plan->task->job, domain, a));
    for (struct str rest = attribute(offer, ATTRIBUTE_DNS_SEARCH); rest.n;)
        add_search_domain(&r, plan, str_cut(&rest, ','));
    return r;
}

static void give_to_docker(Mesos__ContainerInfo *docker, const struct resolver *r, struct arena *a)
{
    assert(docker && docker->docker);
    for (uint32_t i = 0; i < r->n_servers; i++) container_add_parameter(docker, STR("dns"), r->servers[i], a);
    for (uint32_t i = 0; i < r->n_search; i++) container_add_parameter(docker, STR("dns-search"), r->search[i], a);
}

static void mount_resolver_file(Mesos__ContainerInfo *m, const struct resolver *r, struct arena *a)
{
    struct buf text = { 0 };
    for (uint32_t i = 0; i < r->n_servers; i++) buf_addf(&text, "nameserver %.*s\n", STR_ARG(r->servers[i]));
    if (r->n_search) {
        buf_adds(&text, "search");
        for (uint32_t i = 0; i < r->n_search; i++) buf_addf(&text, " %.*s", STR_ARG(r->search[i]));
        buf_addc(&text, '\n');
    }
    container_mount_text(m, STR(RESOLVER_FILE), str_c(buf_cstr(&text)), a);
    buf_release(&text);
}

void task_names_add(Mesos__TaskInfo *info, const struct launch_plan *plan, const Mesos__Offer *offer, struct str domain,
                    struct arena *a)
{
    if (!domain.n || plan->names == NAMES_UNCHANGED) return;
    struct resolver r = resolver_of(plan, offer, domain, a);
    if (!r.n_servers) return;

    if (plan->names == NAMES_BY_DOCKER)
        give_to_docker(info->container, &r, a);
    else
        mount_resolver_file(container_of_task(info, a), &r, a);
}
