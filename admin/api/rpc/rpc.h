/* The encodings of the RPC: from bytes to a method with its arguments, and from a Response to bytes.
 *
 *   POST /api/v1/<method>    plain JSON: {"argument": ...}; refuses unknown members and says where they are,
 *                            except in the methods that our machines call (method.is_for_machines)
 *   GET /api/v1/<method>     the same for methods that only read: admin/api/rpc/query.h
 *   POST /apibeta/<method>   plain JSON as Aurora has it: unknown members are ignored, Gson's form of the answer
 *   POST /api                Thrift messages: TJSON, or TBinary by Content-Type and Accept
 *
 * The methods are those of core/methods.h. */
#ifndef AURORA_ADMIN_API_RPC_RPC_H
#define AURORA_ADMIN_API_RPC_RPC_H

#include "core/base/limits.h"
#include "core/methods.h"
#include "core/thrift/encoder.h"

enum rpc_form { RPC_V1, RPC_BETA, RPC_TJSON, RPC_TBINARY };

#define TYPE_TEXT "text/plain;charset=UTF-8"
#define TYPE_HTML "text/html;charset=UTF-8"
#define TYPE_BYTES "application/octet-stream"
#define TYPE_JSON "application/json"
#define TYPE_TJSON "application/vnd.apache.thrift.json"
#define TYPE_TBINARY "application/vnd.apache.thrift.binary"

/* A request for a known method. Zero-initialised is empty and valid. */
struct rpc_request {
    enum rpc_form form;      /* of the answer */
    enum rpc_form sent_form; /* of the request: a Thrift client may choose another one for the answer */
    const struct method *method;
    struct str name;      /* of the method, as it was sent */
    int32_t seqid;        /* Thrift forms */
    struct str body;      /* the caller's; read by rpc_read_args() and not used after it */
    size_t args_at;       /* where the arguments begin in it */
    void *args;           /* of type method->idl->args */
    struct str *warnings; /* about a job file in the arguments */
    uint32_t n_warnings;
    struct arena arena; /* owns all but the body */
};

/* The HTTP response. */
struct rpc_answer {
    int status;
    const char *content_type;
    struct buf body;
    char rejection[LIMIT_LOG_VALUE_BYTES + 2]; /* the start of the message of a rejected request, for the audit log */
};

/* Thrift errors inside the protocol. */
enum rpc_exception { RPC_UNKNOWN_METHOD = 1, RPC_INTERNAL_ERROR = 6, RPC_PROTOCOL_ERROR = 7 };

/* Finds out which method is called. False: *a is the whole answer. q: zeroed; rpc_request_release() is due in either
 * case. */
bool rpc_begin_thrift(struct str content_type, struct str accept, struct str body, struct rpc_request *q,
                      struct rpc_answer *a);
/* form is RPC_V1 or RPC_BETA; `server` is put into error answers. */
bool rpc_begin_json(enum rpc_form form, struct str method, struct str body, const struct api_server_info *server,
                    struct rpc_request *q, struct rpc_answer *a);
/* For RPC_V1. With has_args, as in a GET, the query string has the arguments. Otherwise it may only have options: a
 * misspelt dryRun must not be ignored. Returns as rpc_begin_json(). */
bool rpc_use_query(struct rpc_request *q, bool has_args, struct str query, const struct api_server_info *server,
                   struct rpc_answer *a);
/* Decodes the arguments. False: *a is the whole answer. Uses only what it is given, so it may run on another thread.
 *
 * In calls that kill tasks or delete records (method.removes) nothing is skipped that may have been meant to limit
 * them: plain JSON refuses unknown members there, and /api/v1 also null, empty arrays and a query that selects
 * everything. No call that writes skips a known field of the wrong type.
 *
 * Arguments above a limit (core/thrift/field_limits.h) get INVALID_REQUEST in every encoding. */
bool rpc_read_args(struct rpc_request *q, const struct api_server_info *server, struct rpc_answer *a);
void rpc_request_release(struct rpc_request *q);

/* The answer to q. The status is 200, except in RPC_V1, where it follows from the response code. Uses only what it is
 * given, so it may run on another thread. */
void rpc_write(const struct rpc_request *q, const struct api_response *response, struct rpc_answer *a);
/* The same in parts: first the status and the type, then the body as body_source.produce() describes it. The caller
 * sets e->lazy. */
void rpc_write_head(const struct rpc_request *q, const struct api_response *response, struct rpc_answer *a);
int rpc_write_part(const struct rpc_request *q, const struct api_response *response, struct tencoder *e, bool restart,
                   struct buf *out, size_t until);
/* A response without a result. It points to its arguments; `server` may be NULL. */
struct api_response rpc_failure(enum api_response_code code, const struct api_server_info *server,
                                struct api_response_detail *detail);
/* Makes *a an INVALID_REQUEST in the encoding of q. Returns false. */
bool rpc_reject(const struct rpc_request *q, const struct api_server_info *server, struct str message,
                struct rpc_answer *a);
/* A JSON answer (RPC_V1, RPC_BETA) that is an error with one message. */
void rpc_write_error(enum rpc_form form, int status, enum api_response_code code, const struct api_server_info *server,
                     struct str message, struct rpc_answer *a);

#endif
