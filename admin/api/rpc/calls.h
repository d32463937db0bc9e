/* RPC calls from their HTTP request to the answer. Each one is decoded, handed to the scheduler or to whatever else
 * serves its method, and answered once, or never if the process ends.
 *
 * One pass of the event loop starts calls for a few milliseconds; further ones wait, and clients take turns. A call
 * that stops something (method.urgent) does not wait for those of others. Large responses are streamed
 * (body_stream.h). A client that does not read them gets no more.
 *
 * Calls of one connection start in the order in which they came. A body above LIMIT_INLINE_DECODE_BYTES is decoded in
 * libuv's pool, so that it does not hold up the loop; later calls of the same connection then wait for it. */
#ifndef AURORA_ADMIN_API_RPC_CALLS_H
#define AURORA_ADMIN_API_RPC_CALLS_H

#include "admin/api/auth/auth.h"
#include "admin/api/rpc/rpc.h"
#include "core/sched/sched.h"
#include "net/http.h"

#include <uv.h>

struct body_streams;
struct calls;
struct rpc_call;

struct calls_config {
    uv_loop_t *loop;
    struct stats *stats;
    struct auth *auth;
    struct api_server_info server; /* of every answer */
    struct str cors_origin;        /* -enable_cors_for: the origin whose pages may use the RPC, or "*"; may be unset */
    /* Carries out a decoded call, which leads to one answer below, at once or later. */
    void (*run)(struct rpc_call *call, void *arg);
    void *arg;
};

struct calls *calls_new(const struct calls_config *c);
/* Forgets the calls whose answer will not come. NULL is allowed. Only after the loop has ended. */
void calls_free(struct calls *s);

/* Starts calls that wait, once per pass of the loop. True: more of them do, so the loop must not wait for events. */
bool calls_continue(struct calls *s);

/* The queue of streamed responses, which pages share. */
struct body_streams *calls_body_streams(struct calls *s);

/* Takes a request to /api (RPC_TJSON), /api/v1/<method> (RPC_V1) or /apibeta/<method> (RPC_BETA). With RPC_V1, GET and
 * HEAD are for methods that only read. user is unset if nobody has logged in. */
void calls_serve(struct calls *s, struct http_request *r, enum rpc_form form, struct str method, struct str user);

/* The headers by which a browser learns who may use the RPC; returns their number. */
#define CORS_HEADERS 3
uint32_t calls_cors_headers(const struct calls *s, struct http_header out[CORS_HEADERS]);

/* False: a page of another origin has sent the request, and -enable_cors_for does not allow it. */
bool calls_may_write(const struct calls *s, const struct http_request *r);
#define ORIGIN_REFUSED "Web pages of other origins may not change anything (flag -enable_cors_for)"

const struct rpc_request *rpc_call_request(const struct rpc_call *call);
/* Where it comes from, as far as proxies are trusted. */
struct ip rpc_call_client(const struct rpc_call *call);
/* What the client asks for beside the arguments: ?dryRun, ?revision=, and the header Idempotency-Key. */
const struct call_options *rpc_call_options(const struct rpc_call *call);
/* Who makes the changes: "UNSECURE", as in Aurora, if nobody has logged in. */
struct str rpc_call_user(const struct rpc_call *call);
/* The same, but unset in that case. */
struct str rpc_call_login(const struct rpc_call *call);
/* ?stale: a scheduler that does not lead shall answer from what it has. Never for methods that need the leader. */
bool rpc_call_accepts_stale(const struct rpc_call *call);
/* The same for a request that is not a call yet; `path` is decoded. */
bool calls_accept_stale(const struct http_request *r, struct str path);
/* A response to fill in, in a: OK, without details. */
struct api_response *rpc_call_response(const struct rpc_call *call, struct arena *a);

/* Charges the client for the memory of a response that exists, but cannot be sent yet. */
void rpc_call_charge(struct rpc_call *call, size_t bytes);

/* ---- answers; each ends the call ---- */
/* Encodes a small response and sends it. */
void rpc_call_answer(struct rpc_call *call, const struct api_response *response);
/* The same for an OK with this result. */
void rpc_call_succeed(struct rpc_call *call, struct api_result result);
/* A response of any size. Nothing in it may change until release(arg) is called, on the loop. */
struct rpc_result {
    const struct api_response *response;
    struct answer_tasks tasks;
    void (*release)(void *arg);
    void *arg;
};
void rpc_call_respond(struct rpc_call *call, const struct rpc_result *result);
/* Answers without a result. With RPC_V1, ERROR_TRANSIENT tells the client when to try again. */
void rpc_call_refuse(struct rpc_call *call, enum api_response_code code, const char *why);

#endif
