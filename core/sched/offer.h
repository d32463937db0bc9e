/* A Mesos offer as the core sees it: plain values, no protobuf. mesos/ keeps the original message until the offer is
 * used, declined, rescinded or lost. */
#ifndef AURORA_CORE_SCHED_OFFER_H
#define AURORA_CORE_SCHED_OFFER_H

#include "core/base/str.h"

enum resource_kind { RES_CPUS, RES_RAM_MB, RES_DISK_MB, RES_PORTS, RES_GPUS, RES_KINDS };

/* Scalars in thousandths, so that 1.5 cpus are 1500: Mesos compares with three decimals, too. */
typedef int64_t milli;

struct port_range {
    uint32_t begin, end; /* both included */
};

/* One entry of Offer.resources. `index` is its position there, since entries of other kinds are left out. */
struct offer_resource {
    enum resource_kind kind;
    uint32_t index;
    bool revocable;
    bool reserved; /* has a role other than "*" */
    milli amount;  /* of ports: 1000 times their number */
    struct port_range *ranges;
    uint32_t n_ranges;
};

/* An entry of Offer.resources that is reserved for a persistent volume of an instance. No other task gets any of it. */
struct offer_volume {
    uint32_t index;
    milli size;
    struct str id;
    struct str instance; /* role/environment/name/number */
    struct str cluster;
    bool is_created; /* false: it is only reserved */
    bool is_copy;    /* an import or a move has created it */
};

struct offer_attribute {
    struct str name;
    struct str value; /* a scalar is printed as Java does; ranges and sets are left out */
};

struct offer {
    struct str id;
    struct str agent_id;
    struct str hostname;
    struct offer_resource *resources;
    uint32_t n_resources;
    struct offer_volume *volumes;
    uint32_t n_volumes;
    struct offer_attribute *attributes;
    uint32_t n_attributes;
    int64_t unavailable_from_ms; /* announced maintenance; -1: none */
};

/* What Mesos asks back: the machine will be unavailable. */
struct inverse_offer {
    struct str hostname; /* unset: unknown */
    int64_t unavailable_from_ms;
};

#endif
