/* What jobs, machines and the cluster have used in the present interval of five minutes.
 *
 * Features add what they see happen, and the server adds what agents measure. The server also takes the rows when the
 * interval ends, and keeps them (admin/server/usage/README.md). No decision depends on them. */
#ifndef AURORA_CORE_USAGE_ROWS_H
#define AURORA_CORE_USAGE_ROWS_H

#include "core/base/map.h"
#include "core/sched/sched.h"

enum { USAGE_INTERVAL_MS = 5 * 60 * 1000, USAGE_DAYS = 14, USAGE_INTERVALS_PER_DAY = 24 * 12 };
enum { USAGE_INTERVALS = USAGE_DAYS * USAGE_INTERVALS_PER_DAY };

/* The key of a series of rows: this prefix and ROLE/ENVIRONMENT/NAME, this prefix and a host, or this word. */
#define USAGE_OF_JOB "job/"
#define USAGE_OF_MACHINE "machine/"
#define USAGE_OF_CLUSTER "cluster"

/* CPU time comes in ticks, so a shorter time counts as this one. */
#define USAGE_SHORTEST_SECS 1.0

/* UsageRow in scheduler.thrift explains the figures. In a zeroed row nothing is known. */
struct usage_row {
    double cpu_secs, measured_secs; /* the mean is their quotient */
    double peak_cpus;
    bool has_ram;
    bool is_sampled; /* the true peak may be above peak_ram_mb */
    double ram_mb, peak_ram_mb;
    int64_t ram_limit_mb; /* 0: unknown */
    int64_t instances;
    int64_t requests, errors;
    double response_sum_ms;
    int64_t restarts, memory_kills, releases, dumps;
    bool has_hit_limit; /* one of the kills was not for the memory of the whole machine */
    bool has_problem;
    uint32_t problem; /* enum problem_kind */
};

/* Joins two rows of the same series, whose periods may differ. */
void usage_row_merge(struct usage_row *row, const struct usage_row *more);

struct keyed_row {
    struct map_link by_key; /* first member */
    struct usage_row row;
};

/* A zeroed one is empty. */
struct usage_rows {
    struct map by_key;
    struct arena arena;
};

/* The row of PREFIX and NAME, which is added if it is new. NULL: the table is full. */
struct usage_row *usage_rows_get(struct usage_rows *rows, const char *prefix, struct str name);
void usage_rows_release(struct usage_rows *rows);

/* It counts restarts, and what tasks have used at their end. */
extern const struct sched_feature usage_feature;

struct usage_rows *usage_present(const struct sched *s);
/* Adds counts to the present rows of a job (by its text), a machine and the cluster. The first two may be unset. */
void usage_count(struct sched *s, struct str job, struct str host, const struct usage_row *counts);

#endif
