/* getJobUpdateSummaries, getJobUpdateDetails. */
#include "core/base/limits.h"
#include "core/thrift/job_key.h"
#include "core/update/engine.h"
#include "core/update/update.h"

/* NULL after an answer with the reason. */
static struct api_job_update_query *accept(struct command *c, const struct api_job_update_query *sent)
{
    struct api_job_update_query *q = command_normal(c, &api_job_update_query_desc, sent);
    if (!q)
        command_fail_blank(c);
    else if (command_ready(c) && (q->offset >= 0 || command_fail(c, API_RESPONSE_CODE_ERROR, "%d", q->offset)))
        return q;
    return NULL;
}

/* ---------------- showing ---------------- */

static bool is_large(struct update_list l)
{
    size_t bytes = 0;
    for (uint32_t i = 0; i < l.n && bytes <= LIMIT_COPIED_UPDATE_BYTES; i++) bytes += store_update_bytes(l.v[i]);
    return bytes > LIMIT_COPIED_UPDATE_BYTES;
}

/* The updates as they are now, for as long as the answer lives. Copying many of them would take too long, so an image
 * keeps them. */
static struct api_job_update_details *keep(struct command *c, struct update_list l)
{
    struct api_job_update_details *v = ARENA_ARRAY(c->a, struct api_job_update_details, l.n);
    bool large = is_large(l);
    if (large) step_pin_all(&c->s->step);
    for (uint32_t i = 0; i < l.n; i++)
        v[i] = large ? *l.v[i]
                     : *(struct api_job_update_details *)thrift_clone(&api_job_update_details_desc, l.v[i], c->a);
    return v;
}

static struct api_job_update_details *keep_with_waits(struct command *c, struct update_list l)
{
    struct api_job_update_details *v = keep(c, l);
    for (uint32_t i = 0; i < l.n; i++) v[i].waiting_for = update_waiting_for(c->s, l.v[i], c->a);
    return v;
}

void cmd_get_job_update_summaries(struct command *c)
{
    const struct api_get_job_update_summaries_args *args = c->args;
    const struct api_job_update_query *q = accept(c, args->job_update_query);
    if (!q) return;
    struct update_list l = store_updates(c->s->store, q, &c->s->step.scratch);
    const struct api_job_update_details *v = keep(c, l);
    struct api_get_job_update_summaries_result *r = ARENA_NEW(c->a, struct api_get_job_update_summaries_result);
    r->has_update_summaries = true;
    r->n_update_summaries = l.n;
    r->update_summaries = ARENA_ARRAY(c->a, struct api_job_update_summary, l.n);
    for (uint32_t i = 0; i < l.n; i++) r->update_summaries[i] = *v[i].update->summary;
    command_result(c)->get_job_update_summaries_result = r;
    command_workload(c, "scheduler_thrift_workload", l.n);
}

static void details_by_query(struct command *c, const struct api_job_update_query *sent)
{
    const struct api_job_update_query *q = accept(c, sent);
    if (!q) return;
    struct update_list l = store_updates(c->s->store, q, &c->s->step.scratch);
    struct api_get_job_update_details_result *r = ARENA_NEW(c->a, struct api_get_job_update_details_result);
    r->has_details_list = true;
    r->n_details_list = l.n;
    r->details_list = keep_with_waits(c, l);
    command_result(c)->get_job_update_details_result = r;
    command_workload(c, "scheduler_thrift_workload", l.n);
}

/* The way of older clients. */
static void details_by_key(struct command *c, const struct api_job_update_key *key)
{
    if (!command_ready(c)) return;
    const struct api_job_update_details *d = store_update(c->s->store, key);
    if (!d) {
        struct str job = job_key_java(key->job, c->a);
        command_fail(c, API_RESPONSE_CODE_INVALID_REQUEST, "Invalid update: IJobUpdateKey{job=%.*s, id=%s}",
                     STR_ARG(job), key->id.p ? key->id.p : "null");
        return;
    }
    struct api_get_job_update_details_result *r = ARENA_NEW(c->a, struct api_get_job_update_details_result);
    r->details = keep_with_waits(c, (struct update_list){ &d, 1 });
    command_result(c)->get_job_update_details_result = r;
    command_note(c, "The key argument is deprecated, use the query argument instead");
}

void cmd_get_job_update_details(struct command *c)
{
    const struct api_get_job_update_details_args *args = c->args;
    if (args->query)
        details_by_query(c, args->query);
    else if (args->key)
        details_by_key(c, args->key);
    else
        command_fail(c, API_RESPONSE_CODE_ERROR, "Either key or query must be set.");
}
