/* The world of pairs.c: the application of the production guide, and a smaller one beside it.
 *
 * Services take time to load, and exit if they then lack the database. A migration waits for a dump, and all queries
 * for the migration. The worker has no health check, and is slow to stop. The shop writes a row in each tick. */
#ifndef AURORA_SIM_PAIRS_SHOP_H
#define AURORA_SIM_PAIRS_SHOP_H

#include "core/platform/backup/offsite/offsite.h"
#include "test/sim/lib/model.h"
#include "test/sim/lib/seeds.h"

#define SHOP_APPLICATION "'application':{'role':'web','environment':'prod','name':'store'}"
#define SHOP_JOB "'job':{'role':'web','environment':'prod','name':'j%d'}"
#define SHOP_RULE(shop, rule, holds, ...) ((holds) ? (void)0 : seeds_violate((shop)->m->why, rule, __VA_ARGS__))

/* The last one is a service with data that is not in the file. */
enum shop_job { SHOP_DB = 1, SHOP_MIGRATE, SHOP_WEB, SHOP_WORKER, SHOP_SMOKE, SHOP_ARCHIVE };
enum { SHOP_AGENTS = 6, SHOP_VERSIONS = 8, SHOP_WORKERS = 2, SHOP_RESTICS = 8 };

/* What the shop knows of a process beyond the model. */
struct shop_process {
    bool is_neighbor, is_loaded;
    int version, code, secret; /* `code` is what its tag named at its start */
    int64_t due_ms;            /* when a service has loaded, or a batch job completes */
};

/* What a volume or a dump contains. */
struct shop_data {
    int64_t rows;
    int migrated_version, migrated_code;
};

struct shop_restic {
    const struct offsite_work *work; /* NULL: the place is free */
    bool is_cancelled;
    struct shop_data dumped;
};

struct shop {
    struct model *m;
    struct shop_process processes[MODEL_PROCESSES];
    struct shop_data volumes[MODEL_RESERVATIONS];
    struct shop_restic restics[SHOP_RESTICS];

    /* Users change these. */
    int code, secret;
    int broken_job[SHOP_VERSIONS]; /* the job that fails in this version; 0: none */
    int dump_mb;
    int hanging_db_version; /* with which the database never gets through its start; 0: none */
    bool migration_waits;   /* for the database, instead of failing without it */
    bool has_worker_surge;

    struct shop_data acknowledged, last_dump, restored; /* the last is what the restore in progress loads */
    int n_dumps;
    int64_t frozen_ms;    /* since when a migration has been waiting for a dump; 0: none is */
    int n_neighbor_kills; /* since the caller has reset it */
};

/* Both environments run, and production has a dump. */
struct shop *shop_open(uint64_t seed, char why[256]);
void shop_close(struct shop *shop);
/* Lets one tick pass. */
void shop_tick(struct shop *shop);

/* Starts SHOP_ARCHIVE, in an application of its own. */
void shop_add_archive(struct shop *shop);
/* Lets batch jobs abort a dump until it no longer gives way, and returns when it runs again. */
void shop_begin_long_dump(struct shop *shop);
/* Runs a batch job of the file outside a release. */
void shop_run_batch(struct shop *shop, enum shop_job job);

/* Sends production's file. Returns the number of its release; 0: it was rejected. */
int shop_send(struct shop *shop, int version, int db_version, bool is_forced);
/* Valid until the next call; NULL: the application is gone. */
const struct api_release *shop_release(struct shop *shop, const char *environment, int number);
/* Production's item, valid until the next call; NULL: there is none. */
const struct api_offsite_item *shop_backup(struct shop *shop);

static inline struct shop_process *shop_process(struct shop *shop, const struct model_process *p)
{
    return &shop->processes[p - shop->m->processes];
}
/* Whether the process of a service has loaded, and has not been told to stop. */
bool shop_works(struct shop *shop, const struct model_process *p);
/* One such process of the job; NULL: none. */
const struct model_process *shop_working(struct shop *shop, enum shop_job job, bool of_neighbor);

#endif
