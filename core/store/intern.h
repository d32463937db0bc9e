/* Interned values: host names, agent ids and scheduler names, which are few and occur in every task, and task configs,
 * which the instances, versions, updates and releases of a job share. Equal values have equal pointers. Each value is
 * reference-counted and freed with its last reference. Not thread-safe.
 *
 * An interned host name is also the head of the index of the host's tasks. */
#ifndef AURORA_CORE_STORE_INTERN_H
#define AURORA_CORE_STORE_INTERN_H

#include "core/base/hash.h"
#include "core/base/table.h"
#include "core/store/config_ports.h"
#include "core/store/store.h"
#include "core/store/stored_copy.h"

struct slot; /* core/store/store_impl.h */

/* Tasks that share a value, linked through their slots in the order in which they were added. */
struct index_list {
    struct slot *head, *tail;
    uint32_t n;
};

struct interned {
    struct table_link by_value;
    struct intern_pool *pool;
    uint32_t refs;
    uint32_t n;
    struct index_list ended_by_host; /* the tasks with this slaveHost that have ended */
    uint32_t n_current;              /* tasks with this slaveId that have not ended */
    uint32_t n_starting;             /* those of them that are on their way to it */
    struct index_list by_host;       /* the others */
    char bytes[];                    /* NUL-terminated */
};

struct intern_pool {
    struct table table;
    struct str last_scheduler; /* of the task that was stored last; nearly all have the same. Not a reference */
};

/* The interned form of s, with one more reference. The unset str stays unset. */
struct str intern(struct intern_pool *pool, struct str s);
/* The same, faster if it is `known`, which is interned or unset. */
struct str intern_again(struct intern_pool *pool, struct str s, struct str known);
/* The interned form without a new reference; unset if there is none. */
struct str intern_find(const struct intern_pool *pool, struct str s);
/* s must come from intern(), or be unset. */
void intern_unref(struct str s);
/* Has the processor fetch what intern() will read for each of a few strings, which must be set. */
void intern_fetch(const struct intern_pool *pool, const struct str *v, uint32_t n);
static inline struct interned *intern_of(struct str s)
{
    return container_of(s.p, struct interned, bytes);
}

/* ---- configs ---- */

/* The public part (core/store/store.h) comes first. A config is *in use* while it has references. One that only records
 * and updates keep has just its value, and of `pub` only `api`, `hash` and `n_bytes`. */
struct config_entry {
    struct config pub;
    struct table_link by_value; /* by its encoding */
    struct table_link by_api;   /* by the address of pub.api, to find a config that we gave out without encoding it */
    struct config_pool *pool;
    struct stored_copy *copy; /* pub.api */
    uint32_t n_keepers;       /* config_keep() */
    uint32_t n_ended;         /* of the references, those of tasks that have ended */
    struct arena arena;       /* pub.ports */
    struct arena plan_arena;
    const struct launch_plan *plan;   /* NULL before config_plan() */
    struct config_entry *prev, *next; /* in pool->idle_plans; prev is NULL if it is not there */
};

struct config_pool {
    struct table by_value, by_api;
    struct intern_pool texts;        /* of stored copies */
    struct config_entry *idle_plans; /* with a plan that only ended tasks had use for, the oldest first */
    size_t idle_plan_bytes;
    uint64_t n_created;
    size_t bytes; /* of the encodings of those in use */
    struct fixed_port_counts fixed_ports;
    /* The config that was interned last: the tasks of a message often share one, and so do the changes of a step. Its
     * caller's memory is known only during the operation in progress. */
    const struct api_task_config *last_api;
    struct config *last;
};

/* The interned form of api, with one more reference; NULL if api cannot be encoded. api needs no storage form and is
 * copied if it is new. */
struct config *config_intern(struct config_pool *pool, const struct api_task_config *api);
/* The same without putting it into use. It stays until config_drop(). */
struct config_entry *config_keep(struct config_pool *pool, const struct api_task_config *api);
void config_drop(struct config_entry *e);
static inline struct config_entry *config_entry(const struct config *c)
{
    return (struct config_entry *)c;
}
/* Ends the operation in progress: the caller may free the memory of its configs. */
void config_pool_end(struct config_pool *pool);

#endif
