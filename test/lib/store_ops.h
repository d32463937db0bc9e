/* Short ways to change a store in tests. */
#ifndef AURORA_TEST_STORE_OPS_H
#define AURORA_TEST_STORE_OPS_H

#include "core/store/store.h"

static inline struct task_list job_tasks(const struct store *s, struct api_job_key key, struct arena *a)
{
    return store_query(s, &(struct api_task_query){ .has_job_keys = true, .n_job_keys = 1, .job_keys = &key }, a);
}

/* Applies an Op that is given as JSON and returns the result of store_apply(). Fails the test if the JSON is invalid.
 */
int try_json(struct store *s, const char *json);
/* The same, but the op must be valid. */
void apply_json(struct store *s, const char *json);
/* Task "t<id>", instance <id> of the job r/prod/j<job>, on one of five agents. */
void put_task(struct store *s, int id, int job, const char *status);
void remove_task(struct store *s, int id);
/* Host "h<id>". */
void put_host(struct store *s, int id, const char *mode);

#endif
