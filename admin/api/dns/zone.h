/* What the names below -dns_domain mean. Nothing is cached: each query reads the store.
 *
 *     NAME.ENV.ROLE              the addresses of the agents with available instances
 *     N.NAME.ENV.ROLE            the address of instance N, while it is available
 *     all.NAME.ENV.ROLE          the same two for all instances that are on an agent, healthy or not
 *     N.all.NAME.ENV.ROLE
 *     _PORT._tcp.NAME.ENV.ROLE   an SRV record for each available instance; _udp for a UDP port
 *     ns                         this scheduler, as the target of the domain's NS record
 *
 * With -job_addresses, the resolver of tasks gets no agent's address for a job with ports or `docker`: the first form
 * gives the job's address, and the others those of its instances.
 *
 * The labels of a job are its folded key (core/store/job_names.h). A job that is spelled exactly so owns the name.
 * Otherwise it belongs to the only job with active tasks; if there are several, it has no answer. */
#ifndef AURORA_ADMIN_API_DNS_ZONE_H
#define AURORA_ADMIN_API_DNS_ZONE_H

#include "admin/api/dns/hosts.h"
#include "core/sched/sched.h"

#define ZONE_NAME_SERVER "ns"

enum { ZONE_JOB_LABELS = 3, ZONE_MAX_LABELS = ZONE_JOB_LABELS + 2 };

enum zone_type { ZONE_A = DNS_V4, ZONE_AAAA = DNS_V6, ZONE_SRV, ZONE_OTHER };

struct zone_query {
    struct str labels[ZONE_MAX_LABELS]; /* in lower case, the role first */
    uint32_t n_labels;                  /* 0: the domain itself */
    enum zone_type type;
    uint32_t max_records;   /* 1 to LIMIT_DNS_RECORDS */
    bool wants_job_address; /* its machine can reach the addresses of jobs */
};

struct zone_record {
    const struct host_addresses *host;
    int32_t instance, port; /* for SRV */
};

enum zone_verdict {
    ZONE_FOUND,   /* the name exists, perhaps without records of this type */
    ZONE_NO_NAME, /* nothing exists at or below it */
    ZONE_UNKNOWN, /* neither can be said truthfully */
};

struct zone_answer {
    enum zone_verdict verdict;
    const struct zone_record *records; /* valid until the next query */
    uint32_t n_records;
};

struct dns_zone;

/* All are borrowed. own_host is the name or address of this scheduler. */
struct dns_zone *dns_zone_new(const struct sched *sched, struct dns_hosts *hosts, struct str own_host);
void dns_zone_free(struct dns_zone *z);
/* Examines at most about LIMIT_DNS_TASKS tasks. */
struct zone_answer dns_zone_find(struct dns_zone *z, const struct zone_query *q);

#endif
