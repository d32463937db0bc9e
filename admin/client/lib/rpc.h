/* Calls to the scheduler of a cluster. They block, and repeat what may be repeated: a call that changes nothing, and
 * one that did not reach a scheduler, every 5 seconds for 10 minutes.
 *
 *     struct api_task_query q = { .role = STR("www") };
 *     struct api_get_tasks_status_args args = { &q };
 *     struct api_response *r;
 *     enum status st = rpc_ask(cluster, API_METHOD_GET_TASKS_STATUS, &args, RPC_REPEAT, &arena, &r);
 *     if (st) return st;
 *     ... r->result->schedule_status_result->tasks ...
 *
 * They use Thrift's JSON encoding on /api, which Java schedulers understand as well. */
#ifndef AURORA_ADMIN_CLIENT_LIB_RPC_H
#define AURORA_ADMIN_CLIENT_LIB_RPC_H

#include "admin/client/lib/clusters.h"
#include "admin/client/lib/http.h"
#include "core/thrift/thrift.h"

#include "api.gen.h"

/* RPC_ONCE: for a call that must not happen twice. If its fate is unknown, the result is STATUS_NETWORK.
 * RPC_IF_KNOWN: as RPC_REPEAT, but Java Aurora, if it lacks the method, counts as responding OK, without a result. */
enum rpc_repeat { RPC_ONCE, RPC_REPEAT, RPC_IF_KNOWN };

/* The message for a scheduler that lacks a method or a route. It takes the scheduler's URL. */
#define RPC_UNKNOWN_CALL "%s cannot execute this call. Is it Java Aurora?"

/* args is the struct of the method's arguments. Returns STATUS_OK if there is an answer, also
 * one that refuses. The answer lives in the arena. Its `result` is never NULL, but may be empty. */
enum status rpc_call(struct cluster *c, enum api_method method, const void *args, enum rpc_repeat repeat,
                     struct arena *a, struct api_response **ret);
/* STATUS_OK if the answer is OK or a WARNING. Otherwise prints its messages and returns STATUS_REFUSED. */
enum status rpc_check(const struct api_response *r);
/* Both. */
enum status rpc_ask(struct cluster *c, enum api_method method, const void *args, enum rpc_repeat repeat,
                    struct arena *a, struct api_response **ret);

/* rpc_call() for what a subcommand can do without. After an error or a rejection, the result is empty. */
struct api_result rpc_peek(struct cluster *c, enum api_method method, const void *args, enum rpc_repeat repeat,
                           struct arena *a);
/* rpc_ask() for a caller that needs nothing of the answer. */
enum status rpc_do(struct cluster *c, enum api_method method, const void *args, enum rpc_repeat repeat);

/* Copies the result of this type to *ret. Fails with STATUS_UNKNOWN if the answer has none. */
enum status rpc_result(const struct api_response *r, const struct tdesc *type, void *ret);

/* The message and the status for a response that lacks its result. */
enum status fail_without_result(void);
/* The message and the status after ten minutes of retries. */
enum status fail_for_silence(const struct cluster *c);

/* rpc_ask() with RPC_REPEAT and client.arena, and then rpc_result(). */
enum status rpc_fetch(struct cluster *c, enum api_method method, const void *args, const struct tdesc *type, void *ret);
/* The same for a method that rejects a request only if its subject does not exist, which gives STATUS_PARAMETER. */
enum status rpc_fetch_existing(struct cluster *c, enum api_method method, const void *args, const struct tdesc *type,
                               void *ret);
/* As rpc_ask() with RPC_ONCE, but on /api/v1, where some of Aurora's methods report more. A scheduler without that
 * route is called on /api. The answer lives in client.arena. */
enum status rpc_ask_v1(struct cluster *c, enum api_method method, const void *args, struct api_response **ret);
/* Asks whether the scheduler would accept this call, for --dry-run. Nothing changes. If it would not, prints the reason
 * and returns STATUS_REFUSED. A Java scheduler cannot say, which counts as a yes. */
enum status rpc_try(struct cluster *c, enum api_method method, const void *args);
/* The same with the response, which lives in client.arena and still has its warnings. Java Aurora's is empty. */
enum status rpc_dry_run(struct cluster *c, enum api_method method, const void *args, struct api_response **ret);
/* Prints the warnings of such a response, and removes them from it. */
void rpc_print_warnings(struct api_response *r);
/* The scheduler will reject later calls of the method unless their plan has this digest. */
void rpc_bind_to_plan(enum api_method method, struct str consent);
/* Prints the warnings that the call would get, and returns its plan or NULL. It is no error if the scheduler would
 * reject the call or does not know it. */
const struct api_plan *rpc_preview(struct cluster *c, enum api_method method, const void *args);
/* Waits until the scheduler answers, for 10 minutes at most. For verbs whose first call must not be repeated. */
enum status rpc_wait_ready(struct cluster *c);
/* The warnings of later answers are not printed, because the caller has said the same or they do not apply. */
void rpc_skip_warnings(void);
/* The same for those that begin with this instance (ROLE/ENV/NAME/N), or end a sentence with it. */
void rpc_skip_warnings_about(const char *instance);
/* The same for those that contain the phrase. */
void rpc_skip_warnings_with(const char *phrase);
/* The next warnings are printed again, after the subject unless that is NULL. */
void rpc_resume_warnings(const char *subject);
/* Warnings are collected from the first call on, and printed by the second. */
void rpc_hold_warnings(void);
void rpc_print_held_warnings(void);
/* All messages of an answer, separated by "\n". */
struct str rpc_messages(const struct api_response *r, struct arena *a);

/* Prints them on standard error, if there are any. */
void rpc_say_messages(const struct api_response *r);

/* A call on /api/v1, for http_run(). `query` follows the path. */
struct http_exchange rpc_v1_request(struct cluster *c, enum api_method method, const char *query, const void *args,
                                    struct arena *a);

/* GET of another address of the scheduler, such as "/api/v1/output?task=..". Repeated like other calls. An HTTP status
 * such as 404 is no error here. The body is in the arena. */
struct rpc_page {
    long status;
    struct str body;
    const struct node *root; /* NULL unless the body is JSON */
};
enum status rpc_get_page(struct cluster *c, const char *path, struct arena *a, struct rpc_page *ret);
/* The same for an endless answer: fn gets each piece, and ends the transfer by returning false. STATUS_NETWORK, without
 * a message, if there is no connection or it breaks; STATUS_FAILED if the scheduler has no such page. */
enum status rpc_stream(struct cluster *c, const char *path, bool (*fn)(struct str piece, void *arg), void *arg);

#endif
