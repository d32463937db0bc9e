#include "admin/server/trial_advice.h"

#include "admin/server/config/settings.h"
#include "admin/server/job_warnings.h"
#include "core/launch/variables.h"
#include "net/http_client.h"

#include <assert.h>
#include <stdlib.h>

#define TRIAL_IP "127.0.0.1"

enum { MAX_QUESTIONS = 16, TIMEOUT_MS = 10000, ANSWER_BYTES = 65536 };

struct trial_advice {
    struct http_client *client;
    struct tls *tls;
    uint16_t port; /* of the master; 0: it is not that of a trial */
    uint32_t n_questions;
};

struct question {
    struct http_call http;
    struct trial_advice *advice;
    struct buf body;
    struct rpc_call *call;
    struct rpc_result result;
    struct arena *arena;
};

struct trial_advice *trial_advice_new(uv_loop_t *loop, struct tls *tls)
{
    struct trial_advice *t = xcalloc(1, sizeof(*t));
    t->tls = tls;
    t->client = http_client_new(loop);
    return t;
}

void trial_advice_close(struct trial_advice *t)
{
    t->port = 0;
    http_client_close(t->client, NULL, NULL);
    assert(t->n_questions == 0);
    free(t);
}

/* A trial's master has TLS on the loopback. Another such master says that it has no advice, and is not asked again. */
void trial_advice_set_master(struct trial_advice *t, const char *pid)
{
    const char *address = pid ? strstr(pid, TRIAL_IP ":") : NULL;
    t->port = 0;
    if (t->tls && address) t->port = (uint16_t)strtoul(address + strlen(TRIAL_IP ":"), NULL, 10);
}

static void finish(struct question *q)
{
    q->advice->n_questions--;
    rpc_call_respond(q->call, &q->result);
    buf_release(&q->body);
    free(q);
}

static void on_answer(struct http_call *http, int err)
{
    struct question *q = http->data;
    if (!err && http->status == 404) q->advice->port = 0;
    if (!err && http->status == 200)
        q->result.response = job_warnings_append(q->result.response, http->ret_body, q->arena);
    finish(q);
}

/* A secret that is not stored, or cannot be decrypted, is empty. */
static struct secret_list stored_values(const struct app *app, const struct api_job_key *job, struct secret_list named,
                                        struct arena *a)
{
    struct secret_list values = secret_list_copy(named, a);
    for (struct secret *s = values.v; s < values.v + values.n; s++) {
        const struct api_stored_secret *stored = store_job_secret(sched_store(app->sched), job, s->name);
        if (!stored || secret_decrypt(&app->settings->secret_keys, stored, &s->value, a)) s->value = STR("");
    }
    return values;
}

/* Whether a stored secret gives a process with an image a variable of several lines. */
static bool has_multiline_secret(const struct app *app, const struct api_job_configuration *job, struct arena *a)
{
    /* With `docker`, the scheduler itself rejects such a value. */
    const struct launch_plan *plan = launch_plan_make(job->task_config, a);
    if (plan->in_docker || !plan->secrets.n) return false;

    struct secret_list secrets = stored_values(app, job->key, plan->secrets, a);
    variables_merge_files(plan, &secrets, a);
    for (const struct launch_process *p = plan->processes; p < plan->processes + plan->n_processes; p++) {
        if (!p->has_image) continue;
        struct placeholder_values values = { .job = job->key, .command = &p->command, .secrets = secrets };
        struct variable_list variables = variables_secret(p, &values, a);
        for (uint32_t i = 0; i < variables.n; i++) {
            struct str value = variables.v[i].value;
            if (value.n && (memchr(value.p, '\n', value.n) || memchr(value.p, '\r', value.n))) return true;
        }
    }
    return false;
}

/* mesos-local gets no value, only the fact that its rule needs. */
static const char *target_of(const struct app *app, const struct api_job_configuration *job)
{
    struct arena scratch = { 0 };
    bool is_multiline = job->key && has_multiline_secret(app, job, &scratch);
    arena_release(&scratch);
    return is_multiline ? "/advice?multiline-secret" : "/advice";
}

/* The job as scaleJob leaves it. NULL for another call, and for a single instance. */
static const struct api_job_configuration *scaled_job(const struct app *app, const struct rpc_request *q,
                                                      struct arena *a)
{
    if (q->method->idl != &api_methods[API_METHOD_SCALE_JOB]) return NULL;
    const struct api_scale_job_args *args = q->args;
    if (!args->job || args->instances < 2) return NULL;

    const struct job *j = store_job(sched_store(app->sched), args->job);
    const struct task *latest = j ? store_job_previous(j, NULL) : NULL;
    if (!latest) return NULL;

    struct api_job_configuration *job = ARENA_NEW(a, struct api_job_configuration);
    job->key = args->job;
    job->task_config = thrift_clone(&api_task_config_desc, latest->config->api, a);
    THRIFT_SET(job, instance_count, args->instances);
    return job;
}

/* NULL if there is nothing to ask about. */
static const struct api_job_configuration *job_to_review(const struct app *app, const struct rpc_request *q,
                                                         struct arena *a)
{
    const struct api_job_configuration *sent = job_warnings_job(q);
    if (sent) return sent;
    return scaled_job(app, q, a);
}

void trial_advice_respond(const struct app *app, struct rpc_call *call, const struct rpc_result *result,
                          struct arena *arena)
{
    struct trial_advice *t = app->trial_advice;
    const struct api_job_configuration *job = NULL;
    bool can_ask = t && t->port && t->n_questions < MAX_QUESTIONS;
    if (can_ask && result->response->response_code == API_RESPONSE_CODE_OK)
        job = job_to_review(app, rpc_call_request(call), arena);
    if (!job) {
        rpc_call_respond(call, result);
        return;
    }

    struct question *q = xmalloc(sizeof(*q));
    *q = (struct question){ .advice = t, .call = call, .result = *result, .arena = arena };
    t->n_questions++;
    int err = tbinary_write(&q->body, &api_job_configuration_desc, job);
    q->http = (struct http_call){ .data = q,
                                  .cb = on_answer,
                                  .ip = TRIAL_IP,
                                  .port = t->port,
                                  .tls = t->tls,
                                  .method = "POST",
                                  .target = target_of(app, job),
                                  .body = { (const char *)q->body.data, (uint32_t)q->body.len },
                                  .timeout_ms = TIMEOUT_MS,
                                  .max_body_bytes = ANSWER_BYTES };
    if (err || http_client_call(t->client, &q->http)) finish(q);
}
