/* The details of a config's ports, decoded once when the config is interned. */
#ifndef AURORA_CORE_STORE_CONFIG_PORTS_H
#define AURORA_CORE_STORE_CONFIG_PORTS_H

#include "core/store/store.h"
#include "core/thrift/command_task.h"

struct fixed_port {
    uint32_t number;
    struct str label; /* "port 8080" */
};

struct config_ports {
    struct api_command_task command; /* has only the ports */
    struct fixed_port *fixed;        /* ascending; a number that serves TCP and UDP is there once */
    uint32_t n_fixed;
};

static inline uint32_t config_fixed_ports(const struct config *c)
{
    return c->ports ? c->ports->n_fixed : 0;
}
/* The position of the number in c->ports->fixed, or -1. */
int32_t config_fixed_port_index(const struct config *c, int32_t number);
/* NULL for a port without details. */
const struct api_port_details *config_port_details(const struct config *c, struct str name);

/* Whether any config in the store fixes a host port, or this one. That includes the configs of pending, throttled and
 * terminal tasks, and of updates in progress. */
bool store_has_fixed_ports(const struct store *s);
bool store_port_is_fixed(const struct store *s, uint32_t number);

/* ---- for intern.c ---- */

struct fixed_port_counts {
    uint32_t *by_number; /* configs; NULL while `total` is 0 */
    uint64_t total;
};
/* NULL unless the task has details. */
const struct config_ports *config_ports_decode(const struct api_task_config *task, struct arena *a);
/* Counts the fixed ports of a new config, or of one that is freed (sign -1). */
void fixed_ports_count(struct fixed_port_counts *counts, const struct config *c, int sign);

/* `ports` may be NULL. */
static inline bool config_ports_fix(const struct config_ports *ports, int32_t number)
{
    for (uint32_t i = 0; ports && i < ports->n_fixed; i++)
        if (ports->fixed[i].number == (uint32_t)number) return true;
    return false;
}

#endif
