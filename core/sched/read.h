/* Reads whose cost grows with the state. The handler takes what it will show, and passes a function that builds the
 * response from it to read_complete(). For a small read, that function runs immediately. A large one takes an image of
 * the store, which costs almost nothing; the function then runs in the thread pool, after the step.
 *
 * What only the leader knows, such as offers and the reasons of pending tasks, is in no image. A batched read gathers
 * it over several steps first. */
#ifndef AURORA_CORE_SCHED_READ_H
#define AURORA_CORE_SCHED_READ_H

#include "core/base/cursor.h"
#include "core/sched/long_command.h"
#include "core/store/image.h"

/* An image with this part, for as long as the response lives. Many rows make the read large. The response shows at most
 * `max_shown` of them, and needs `row_bytes` of memory for each. */
const struct image *read_image(struct command *c, enum image_part part, uint32_t max_shown, size_t row_bytes);
/* Makes the read large. Its response needs this much more memory. */
void read_is_large(struct command *c, size_t bytes);
/* `arg` is in c->a. The number that fill() returns is added to the method's workload metric if `is_counted`. */
void read_complete(struct command *c, answer_fill *fill, void *arg, bool is_counted);

/* ---------------- tasks ---------------- */

struct task_search;

/* Finds the tasks through the store's indexes if that takes few looks, and otherwise makes the read large. `q` is in
 * c->a, and need not have storage form. `large_bytes` is the memory that a large response needs beyond the list. */
struct task_search *read_tasks(struct command *c, struct api_task_query *q, size_t large_bytes);
/* The same for the tasks of a job that have one of these statuses. */
struct task_search *read_job_tasks(struct command *c, const struct api_job_key *job, uint32_t statuses,
                                   size_t task_bytes);
/* For fill(): the page that the query selects. */
struct task_list task_search_result(const struct task_search *search, struct arena *a);
void tasks_sort_by_instance(struct task_list l);
/* Searches ascending instance ids. NULL: `id` is not among them. */
const int32_t *instance_ids_find(const int32_t *ids, uint32_t n, int32_t id);

/* ---------------- batched reads ---------------- */

struct batched_read;

struct batched_read_kind {
    /* Gathers about LIMIT_READ_ROWS items. Returns whether more remain. */
    bool (*next_batch)(struct sched *s, struct batched_read *r);
    /* Fills in the response, usually by read_complete(). */
    void (*finish)(struct command *c, struct batched_read *r);
};

/* The first member of the struct of its kind. */
struct batched_read {
    struct long_command command;
    const struct batched_read_kind *kind;
    struct arena arena;   /* lives as long as the response */
    struct cursor cursor; /* for the kind; ended with the read */
    struct image *image;  /* for the kind, until finish() returns; may be NULL */
    struct str revision;  /* of the job at the start, so that it is never newer than the response */
    bool is_rejected;
};

/* Only on the leader. `r` is malloc'ed and zeroed, except for what its kind has set; it is freed after finish(). The
 * first batch runs immediately. Reads that need more proceed one at a time, because their memory is charged to the
 * client only at the end. */
void batched_read_start(struct command *c, struct batched_read *r, const struct batched_read_kind *kind);

#endif
