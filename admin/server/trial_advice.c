#include "admin/server/trial_advice.h"

#include "admin/server/job_warnings.h"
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
    void (*on_closed)(void *arg);
    void *arg;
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
    int err = http_client_new(loop, &t->client);
    assert(!err);
    return t;
}

static void on_client_closed(void *arg)
{
    struct trial_advice *t = arg;
    assert(t->n_questions == 0);
    t->on_closed(t->arg);
    free(t);
}

void trial_advice_close(struct trial_advice *t, void (*cb)(void *arg), void *arg)
{
    t->on_closed = cb;
    t->arg = arg;
    t->port = 0;
    http_client_close(t->client, on_client_closed, t);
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

void trial_advice_respond(struct trial_advice *t, struct rpc_call *call, const struct rpc_result *result,
                          struct arena *arena)
{
    const struct api_job_configuration *job = NULL;
    if (t && t->port && t->n_questions < MAX_QUESTIONS) job = job_warnings_job(rpc_call_request(call));
    if (!job || result->response->response_code != API_RESPONSE_CODE_OK) {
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
                                  .target = "/advice",
                                  .body = { (const char *)q->body.data, (uint32_t)q->body.len },
                                  .timeout_ms = TIMEOUT_MS,
                                  .max_body_bytes = ANSWER_BYTES };
    if (err || http_client_call(t->client, &q->http)) finish(q);
}
