/* One call of getJobUsageHistory, from its arguments to its response. The functions are called in this order. */
#ifndef AURORA_ADMIN_SERVER_USAGE_REPORT_H
#define AURORA_ADMIN_SERVER_USAGE_REPORT_H

#include "admin/api/rpc/calls.h"
#include "core/usage/rows.h"

#include <stdatomic.h>

/* The series that tells when a scheduler has led for only a part of an interval. In the place of requests, its row has
 * a bit for each ten seconds that were counted. Terms do not overlap, so the sum of two rows has the bits of both. */
#define USAGE_OF_TERMS "terms"
enum {
    USAGE_PART_MS = 10000,
    USAGE_PARTS = USAGE_INTERVAL_MS / USAGE_PART_MS,
    USAGE_ALL_PARTS = (1 << USAGE_PARTS) - 1
};

/* The bits of those parts of the interval that overlap a time. */
uint32_t usage_parts(int64_t interval, int64_t from_ms, int64_t until_ms);

struct usage_report {
    struct rpc_call *call;
    struct arena arena;
    struct str prefix;  /* of the keys of the jobs that it sums up; unset: none */
    struct str key;     /* of the series whose rows it lists; unset: none */
    int64_t first, end; /* intervals */
    int64_t step;       /* in intervals */
    int64_t present;    /* the interval that is not in the files yet */
    uint32_t missed;    /* its parts in which this term has not counted */
    struct wanted_series *series;
    uint32_t n_series, cap_series;
    struct api_job_usage_history_result result;
    struct usage_report *next;
};

/* NULL: the call is invalid, and has been rejected. */
struct usage_report *report_new(struct rpc_call *call, int64_t now_ms);
/* Offers it a series, with its row of the present interval, which may be NULL. */
void report_offer(struct usage_report *r, struct str key, const struct usage_row *present);
/* In the thread pool. It fills in `result`, except for advice. */
void report_read(struct usage_report *r, const char *directory, const atomic_bool *is_stopping);
/* Frees the report once the response has left. */
void report_respond(struct usage_report *r);
void report_free(void *report);

#endif
