/* The scripts of the processes that were launched last. All tasks of a config have the same ones, and building one
 * scans its command and variables. */
#ifndef AURORA_MESOS_SCRIPT_CACHE_H
#define AURORA_MESOS_SCRIPT_CACHE_H

#include "mesos/process.h"

enum { CACHED_SCRIPTS = 256 };

/* A zeroed one is empty. It serves the configs of one store, under one policy. */
struct script_cache {
    struct cached_script {
        uint64_t config_serial;
        size_t process; /* index in the plan */
        struct str text;
        struct arena arena;
    } v[CACHED_SCRIPTS];
};

/* fitting_process_script(), through p->scripts if that is set. The result is valid until `a` is released. Only one
 * such arena may be in use at a time. */
struct str script_cache_get(const struct process *p, struct arena *a);
void script_cache_release(struct script_cache *cache);

#endif
