#include "admin/client/update/updates.h"

#include <time.h>

#include "admin/client/lib/output.h"
#include "core/store/update_status.h"

bool update_is_active(enum api_job_update_status s)
{
    return update_in(s, UPDATES_ACTIVE);
}

enum status update_summaries(struct cluster *c, struct api_job_update_query q, uint32_t states,
                             struct api_get_job_update_summaries_result *ret)
{
    enum api_job_update_status statuses[UPDATE_STATES];
    if (states) THRIFT_SET(&q, update_statuses, statuses);
    for (enum api_job_update_status s = 0; s < UPDATE_STATES; s++)
        if (update_in(s, states)) statuses[q.n_update_statuses++] = s;

    struct api_get_job_update_summaries_args args = { &q };
    struct api_response *r;
    enum status st = rpc_ask(c, API_METHOD_GET_JOB_UPDATE_SUMMARIES, &args, RPC_REPEAT, &client.arena, &r);
    const struct api_get_job_update_summaries_result *all = st ? NULL : r->result->get_job_update_summaries_result;
    *ret = all ? *all : (struct api_get_job_update_summaries_result){ 0 };
    return st;
}

enum status update_find_active(struct cluster *c, const struct api_job_key *job, struct api_job_update_key **ret)
{
    struct api_job_key key = *job;
    struct api_get_job_update_summaries_result all;
    enum status st = update_summaries(c, (struct api_job_update_query){ .job_key = &key }, UPDATES_ACTIVE, &all);
    *ret = all.n_update_summaries ? all.update_summaries[0].key : NULL;
    return st;
}

enum status update_details(struct cluster *c, struct api_job_update_key *key, struct arena *a,
                           const struct api_job_update_details **ret)
{
    struct api_job_update_query q = { .key = key };
    struct api_get_job_update_details_args args = { .query = &q };
    struct api_response *r;
    enum status st = rpc_ask(c, API_METHOD_GET_JOB_UPDATE_DETAILS, &args, RPC_REPEAT, a, &r);
    if (st) return st;
    const struct api_get_job_update_details_result *all = r->result->get_job_update_details_result;
    *ret = all && all->n_details_list ? all->details_list : NULL;
    if (*ret && (!(*ret)->update || !(*ret)->update->summary || !(*ret)->update->summary->state)) *ret = NULL;
    return STATUS_OK;
}

const char *update_status_text(enum api_job_update_status s)
{
    return enum_text(&api_job_update_status_enum, s);
}

const char *utc_text(int64_t ms)
{
    time_t t = (time_t)(ms / 1000);
    struct tm tm;
    char text[32];
    gmtime_r(&t, &tm);
    strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%S", &tm);
    return arena_str(&client.arena, str_c(text)).p;
}

void add_ranges(struct buf *out, const struct api_range *v, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++) buf_addf(out, "%s%d-%d", out->len ? "," : "", v[i].first, v[i].last);
}

struct job_key ranges_read(struct buf *text)
{
    struct job_key k = { 0 };
    struct buf why = { 0 };
    if (text->len) parse_instance_list(buf_cstr(text), &k, &why);
    buf_release(&why);
    buf_release(text);
    return k;
}

const char *update_key_fields(const char *cluster, const struct api_job_update_key *key)
{
    return textf("\"job\":\"%s\",\"id\":\"%.*s\"", job_text(cluster, key->job), STR_ARG(key->id));
}
