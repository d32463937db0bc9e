/* What images show of jobs, roles, job updates and the records of the small tables: one row for each, in the order in
 * which they were first stored. The rows are in a shared array, so an image need not visit them. A removed row leaves a
 * hole; once half of a table is holes, each addition and removal closes a few of them. */
#ifndef AURORA_CORE_STORE_ROWS_H
#define AURORA_CORE_STORE_ROWS_H

#include "core/base/shared_array.h"
#include "core/store/store.h"

/* The first member of each row. */
struct row {
    uint32_t *position; /* where the store keeps the row's index; NULL: a hole */
};

struct job_row {
    struct row row;
    struct job job;            /* without active_update */
    const struct task *latest; /* store_job_latest_task() */
    bool has_update;           /* an active one */
};

struct role_row {
    struct row row;
    struct role role;
};

struct update_row {
    struct row row;
    struct api_job_update_details details;
    struct str key; /* role/environment/name/id */
    int64_t modified_ms;
    uint64_t change; /* grows with each event of any update */
};

/* A host, quota, cron template, maintenance request, kept response, job version or job record. */
struct record_row {
    struct row row;
    struct str key;
    const void *value;
    int64_t saved_ms; /* of a cron template; 0: unknown */
};

/* A zeroed table is empty. */
struct rows {
    struct shared_array array;
    uint32_t row_bytes;
    uint32_t n; /* holes included */
    uint32_t n_rows;
    /* While holes are being closed: the rows before the gap have been moved together, those after it have not. */
    bool closing;
    uint32_t gap, gap_end;
};

/* Appends a zeroed row. *position is its index for as long as it exists. */
void rows_add(struct rows *r, uint32_t row_bytes, uint32_t *position);
void *rows_edit(struct rows *r, uint32_t position);
void rows_remove(struct rows *r, uint32_t position);
/* The first row at or after *at, which it advances. NULL: there are no more. */
const void *rows_next(const struct rows *r, uint32_t *at);
/* For reading only. */
struct rows rows_copy(const struct rows *r);
void rows_release(struct rows *r);

#endif
