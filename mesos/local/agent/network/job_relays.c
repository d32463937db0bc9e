#include "mesos/local/agent/network/job_relays.h"

#include <stdlib.h>
#include <utlist.h>

/* It lasts as long as its job's address, so that connections outlast changes of the instances. */
struct job_port {
    struct job_relays *all;
    struct in_addr address;
    uint16_t number;
    struct relay *on_host; /* NULL: it is missing */
    struct relay_choice choice;
    uint32_t turn; /* counts its connections */
    struct job_port *prev, *next;
};

struct job_relays {
    struct job_relays_config c;
    struct job_port *ports;
};

static bool is_forward_of(const struct job_forward *f, const struct job_port *port)
{
    return f->address.s_addr == port->address.s_addr && f->port == port->number;
}

/* Connections take turns. All datagrams of a client go to one instance. */
static bool choose_instance(const struct sockaddr_in *client, bool is_udp, struct sockaddr_storage *ret, void *arg)
{
    struct job_port *port = arg;
    const struct job_forward *first = port->all->c.addresses->forwards;
    uint32_t n = 0;
    for (const struct job_forward *f = first; f; f = f->next) n += is_forward_of(f, port) && f->is_udp == is_udp;
    if (!n) return false;

    uint32_t skipped = (is_udp ? ntohs(client->sin_port) : port->turn++) % n;
    for (const struct job_forward *f = first; f; f = f->next)
        if (is_forward_of(f, port) && f->is_udp == is_udp && skipped-- == 0) {
            *ret = (struct sockaddr_storage){ 0 };
            memcpy(ret, &f->target, sizeof(f->target));
            return true;
        }
    return false;
}

static void add_port(struct job_relays *all, const struct job_forward *f)
{
    for (const struct job_port *port = all->ports; port; port = port->next)
        if (is_forward_of(f, port)) return;

    struct job_port *port = xmalloc(sizeof(*port));
    *port =
        (struct job_port){ .all = all, .address = f->address, .number = f->port, .choice = { choose_instance, port } };
    DL_APPEND(all->ports, port);
    bridge_add_job_port(all->c.bridge, port, port->address, port->number, &port->choice);
}

static void remove_port(struct job_relays *all, struct job_port *port)
{
    if (port->on_host) relay_close(port->on_host);
    bridge_remove_ports(all->c.bridge, port);
    DL_DELETE(all->ports, port);
    free(port);
}

static void follow_on_host(struct job_relays *all, struct job_port *port)
{
    bool is_taken = all->c.is_taken_on_host(port->number, all->c.arg);
    if (is_taken && port->on_host) relay_close(port->on_host);
    if (is_taken) port->on_host = NULL;
    if (is_taken || port->on_host) return;

    port->on_host = relay_open(&(struct relay_config){
        .loop = all->c.loop,
        .tcp_fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0),
        .udp_fd = socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0),
        .address = { .sin_family = AF_INET, .sin_port = htons(port->number), .sin_addr = port->address },
        .netmask = { htonl(IN_CLASSA_NET) },
        .choice = &port->choice });
}

static bool has_job(struct in_addr address, const void *addresses)
{
    for (const struct map_link *l = ((const struct job_addresses *)addresses)->names.first; l; l = l->next)
        if (((const struct job_name *)l)->address.s_addr == address.s_addr) return true;
    return false;
}

void job_relays_follow(struct job_relays *all)
{
    const struct job_addresses *addresses = all->c.addresses;
    if (!job_addresses_are_relayed(addresses)) return;
    for (const struct map_link *l = addresses->names.first; l; l = l->next)
        bridge_add_job(all->c.bridge, ((const struct job_name *)l)->address);
    for (const struct job_forward *f = addresses->forwards; f; f = f->next)
        if (has_job(f->address, addresses)) add_port(all, f);

    for (struct job_port *port = all->ports, *next; port; port = next) {
        next = port->next;
        if (has_job(port->address, addresses))
            follow_on_host(all, port);
        else
            remove_port(all, port);
    }
    bridge_keep_jobs(all->c.bridge, has_job, addresses);
}

struct in_addr job_relays_address_on_host(const struct job_relays *all, struct in_addr address)
{
    for (const struct job_forward *f = all->c.addresses->forwards; f; f = f->next) {
        if (f->address.s_addr != address.s_addr || f->port != ntohs(f->target.sin_port)) continue;
        if (all->c.is_taken_on_host(f->port, all->c.arg)) return f->target.sin_addr;
    }
    return address;
}

struct job_relays *job_relays_new(const struct job_relays_config *c)
{
    struct job_relays *all = xcalloc(1, sizeof(*all));
    all->c = *c;
    return all;
}

void job_relays_free(struct job_relays *all)
{
    for (struct job_port *port = all->ports, *next; port; port = next) {
        next = port->next;
        remove_port(all, port);
    }
    free(all);
}
