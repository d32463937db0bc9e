#include "core/sched/repeat.h"

#include "core/base/hash.h"
#include "core/base/limits.h"
#include "core/sched/long_command.h"

#include <assert.h>

int64_t repeat_hash(const struct method *m, struct str user, const void *args)
{
    struct buf b = { 0 };
    uint64_t hash = hash_bytes(m->idl->name, strlen(m->idl->name), 0);
    if (user.n) hash = hash_bytes(user.p, user.n, hash);
    if (tbinary_write(&b, m->idl->args, args) == 0) hash = hash_bytes(b.data, b.len, hash);
    buf_release(&b);
    return (int64_t)hash;
}

static bool answer_again(struct command *c, const struct api_kept_answer *first)
{
    if (first->request != c->call.hash) return REJECT(c, "The Idempotency-Key belongs to another request.");
    struct api_server_info *server = c->response->server_info;
    struct api_response *r = ARENA_NEW(c->a, struct api_response);
    int err = tbinary_read(first->response.p, first->response.n, &api_response_desc, r, c->a, NULL);
    if (err)
        return command_fail(c, API_RESPONSE_CODE_ERROR, "The stored response for this Idempotency-Key cannot be read.");
    r->server_info = server;
    c->response = r;
    return false;
}

bool repeat_begin(struct command *c)
{
    struct str key = c->ev->command.options.key;
    if (!key.p || !c->method->writes || !c->s->leading || c->ev->command.options.dry_run) return true;
    if (!key.n || key.n > LIMIT_IDENTIFIER_BYTES)
        return REJECT(c, "The Idempotency-Key must have 1 to %d bytes.", LIMIT_IDENTIFIER_BYTES);
    c->call.hash = c->ev->command.options.hash;
    const struct api_kept_answer *first = store_answer(c->s->store, key);
    if (first && first->timestamp_ms >= c->s->wall_ms - STORE_ANSWER_MS) return answer_again(c, first);
    if (long_command_of_call(c->s, key))
        return command_fail(c, API_RESPONSE_CODE_ERROR_TRANSIENT, "The first request with this key is in progress.");
    c->call.key = key;
    return true;
}

static struct str encode(const struct api_response *response, struct arena *a)
{
    struct api_response r = *response;
    struct buf b = { 0 };
    r.server_info = NULL; /* that of the next leader may differ */
    int err = tbinary_write(&b, &api_response_desc, &r);
    if (err || b.len > LIMIT_KEPT_ANSWER_BYTES) {
        buf_reset(&b);
        r.result = NULL;
        err = tbinary_write(&b, &api_response_desc, &r);
    }
    assert(!err);
    return buf_take(&b, a);
}

struct api_op *repeat_op(const struct sched *s, const struct call_id *call, const struct api_response *response,
                         struct arena *a)
{
    struct api_kept_answer *answer = ARENA_NEW(a, struct api_kept_answer);
    *answer = (struct api_kept_answer){ .key = arena_str(a, call->key),
                                        .has_timestamp_ms = true,
                                        .timestamp_ms = s->wall_ms,
                                        .has_request = true,
                                        .request = call->hash,
                                        .response = encode(response, a) };
    struct api_op *op = ARENA_NEW(a, struct api_op);
    op->remove_tasks = ARENA_NEW(a, struct api_remove_tasks);
    *op->remove_tasks = (struct api_remove_tasks){ .has_task_ids = true, .answer = answer };
    return op;
}

void repeat_end(struct command *c)
{
    enum api_response_code code = c->response->response_code;
    if (c->call.key.p && (code == API_RESPONSE_CODE_OK || code == API_RESPONSE_CODE_WARNING))
        step_record(&c->s->step, repeat_op(c->s, &c->call, c->response, &c->s->step.scratch));
}
