#include "mesos/local/agent/group.h"

#include "mesos/local/agent/container/container_options.h"
#include "mesos/agent/output/paths.h"

#include <assert.h>
#include <stdlib.h>
#include <utlist.h>

#define HOLDER_EXITED "The container that holds the task's network has exited"

struct group {
    struct group **list;
    struct engine *engine;
    char *id;
    struct sandbox sandbox;
    struct group_member *members;
    struct group_member *leaving; /* the last member, which waits for the removal of the holder */

    bool has_network, holds_processes, network_ready;
    struct words published; /* options of the holder */
    struct container *holder;
    struct group *prev, *next;
};

static void group_free(struct group *g)
{
    assert(!g->members);
    assert(!g->holder);
    words_release(&g->published);
    sandbox_release(&g->sandbox);
    free(g->id);
    free(g);
}

static struct group *group_new(struct group **list, const struct group_config *config)
{
    struct group *g = xcalloc(1, sizeof(*g));
    g->list = list;
    g->engine = config->engine;
    g->id = xstrdup(config->id);
    g->sandbox.path = xstrdup(config->sandbox);
    g->holds_processes = config->holds_processes;
    g->has_network = config->network != NULL;
    for (size_t i = 0; config->network && i < config->network->n_port_mappings; i++) {
        const Mesos__NetworkInfo__PortMapping *p = config->network->port_mappings[i];
        options_publish(&g->published, config->address, config->public_ports, p->host_port, p->container_port,
                        p->protocol);
    }
    DL_APPEND(*list, g);
    return g;
}

void group_join(struct group **list, const struct group_config *config, struct group_member *m)
{
    struct group *g = *list;
    while (g && strcmp(g->id, config->id) != 0) g = g->next;
    m->group = g ? g : group_new(list, config);
    DL_APPEND(m->group->members, m);
}

bool group_is_first(const struct group_member *m)
{
    return !m->group || m->group->members == m;
}

bool group_has_network(const struct group *g)
{
    return g && g->has_network;
}

const struct container *group_holder(const struct group *g)
{
    return g && g->network_ready ? g->holder : NULL;
}

const struct container *group_network(const struct group *g)
{
    return group_has_network(g) ? group_holder(g) : NULL;
}

static bool describe_holder(const cJSON *image, struct container_request *out, struct buf *err_text, void *arg)
{
    const struct group *g = arg;
    (void)image;
    (void)err_text;
    options_host_files(&out->options, false);
    words_add_list(&out->options, (const char *const *)g->published.v, g->published.n);
    /* As in a CNI network, only root can bind a port below 1024. */
    WORDS_ADD(&out->options, "--hostname", g->id, "--sysctl=net.ipv4.ip_unprivileged_port_start=1024", "--cap-drop=ALL",
              "--entrypoint=/usr/bin/env");
    if (g->holds_processes) WORDS_ADD(&out->arguments, "--ignore-signal=CHLD"); /* the kernel then reaps orphans */
    WORDS_ADD(&out->arguments, "/bin/sleep", "infinity");
    if (!g->has_network) {
        WORDS_ADD(&out->options, "--network=none");
        return true;
    }

    /* The members' containers share its resolver. */
    out->network = CONTAINER_ON_BRIDGE;
    names_add_to_container(g->members->names, out);
    return true;
}

/* A member may leave during its call, and the last one frees the group if it has no holder. */
static void tell_members(struct group *g, const char *failure, bool has_engine_failed)
{
    struct group_member *m, *next;
    DL_FOREACH_SAFE(g->members, m, next)
    {
        if (m->wants_network) m->on_network(failure, has_engine_failed, m->arg);
    }
}

static void on_holder_running(void *arg)
{
    struct group *g = arg;
    g->network_ready = container_pid(g->holder) != 0;
    if (g->network_ready) tell_members(g, NULL, false);
}

/* Podman removes a container only after those that use its network, so the holder stays until the members have left. */
static void on_holder_exit(void *arg)
{
    struct group *g = arg;
    g->network_ready = false;
    tell_members(g, HOLDER_EXITED, false);
}

static void on_holder_end(const struct container_end *end, void *arg)
{
    struct group *g = arg;
    struct group_member *leaving = g->leaving;
    g->holder = NULL;
    g->network_ready = false;
    if (!leaving) {
        tell_members(g, end->failure ? end->failure : HOLDER_EXITED, end->has_engine_failed);
        return;
    }
    group_free(g);
    leaving->on_left(leaving->arg);
}

static struct container_config holder_config(struct group *g)
{
    return (struct container_config){ .engine = g->engine,
                                      .image = ENGINE_EMPTY_IMAGE,
                                      .sandbox = &g->sandbox,
                                      .describe = describe_holder,
                                      .on_running = on_holder_running,
                                      .on_exit = on_holder_exit,
                                      .on_end = on_holder_end,
                                      .arg = g };
}

bool group_await_network(struct group_member *m)
{
    struct group *g = m->group;
    m->wants_network = true;
    if (g->holder) return g->network_ready;

    struct path id = path_format("%s-network", g->id);
    struct container_config config = holder_config(g);
    config.id = id.text;
    g->holder = container_start(&config);
    return false;
}

void group_adopt_holder(struct group_member *m, const char *name)
{
    struct group *g = m->group;
    m->wants_network = true;
    struct container_config config = holder_config(g);
    if (!g->holder) g->holder = container_adopt(&config, name, &(struct container_progress){ .has_run = true });
}

bool group_leave(struct group_member *m)
{
    struct group *g = m->group;
    if (!g) return true;
    DL_DELETE(g->members, m);
    m->group = NULL;
    if (g->members) return true;

    DL_DELETE(*g->list, g);
    if (!g->holder) {
        group_free(g);
        return true;
    }
    g->leaving = m;
    container_kill(g->holder);
    return false;
}
