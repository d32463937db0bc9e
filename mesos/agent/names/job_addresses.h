/* The file `names` of aurora-addresses. It exists while the machine leads the addresses of jobs to their instances:
 *
 *     198.19.0.0                          the first address of the range
 *     198.19.3.4 db.prod.shop.aurora      a line for each job */
#ifndef AURORA_MESOS_AGENT_NAMES_JOB_ADDRESSES_H
#define AURORA_MESOS_AGENT_NAMES_JOB_ADDRESSES_H

#include "core/base/arena.h"
#include "core/base/map.h"
#include "mesos/agent/names/dns_message.h"

#include <sys/stat.h>

struct job_name {
    struct map_link by_name; /* first member; in lower case */
    struct in_addr address;
};

/* Where a port of a job leads. A range on the loopback has no rules, so its file has a line for each of these:
 *
 *     127.78.3.4 tcp 5432 127.0.0.2 31007 */
struct job_forward {
    struct in_addr address;
    uint16_t port;
    bool is_udp;
    struct sockaddr_in target;
    struct job_forward *next;
};

/* The caller sets `path`, and zeroes the rest. */
struct job_addresses {
    const char *path; /* borrowed; NULL: there is no file */
    uint32_t base;    /* of the range, in the byte order of the host; 0: the machine has no addresses of jobs */
    struct map names;
    struct job_forward *forwards;
    struct arena arena;
    struct stat read_at;
};

static inline bool job_addresses_are_relayed(const struct job_addresses *all)
{
    return all->base >> 24 == IN_LOOPBACKNET;
}

/* Reads the file if it has changed. Lines that are malformed are skipped. */
void job_addresses_refresh(struct job_addresses *all);
void job_addresses_release(struct job_addresses *all);

/* Appends a response to the query. False: it does not ask for a job's address. */
bool job_addresses_write(const struct job_addresses *all, struct str query, struct buf *out);
/* The address at which containers reach this one. Only those of mesos-local's agents, 127.0.0.1 to 127.0.0.15, differ:
 * the machine leads the first addresses of the range to the ports of tasks there. */
struct in_addr job_addresses_for_containers(const struct job_addresses *all, struct in_addr address);
/* Where containers of one server find their resolver. The base must be set. */
struct in_addr job_addresses_resolver(const struct job_addresses *all);

#endif
