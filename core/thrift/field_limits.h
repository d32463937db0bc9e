/* The limits of the strings and lists in a request, from core/thrift/idl/limits.ini. They apply where a request enters,
 * and never to stored values, which an earlier release or Java Aurora may have accepted. */
#ifndef AURORA_CORE_THRIFT_FIELD_LIMITS_H
#define AURORA_CORE_THRIFT_FIELD_LIMITS_H

#include "core/thrift/thrift.h"

struct api_task_config;

/* Why a request is rejected. Zeroed at first. */
struct request_check {
    bool exact_types; /* set by the caller: a known field of another type is an error, where Thrift would skip it */
    /* Set by the caller, or NULL: limits of what a config's metadata means. Writes `rule` if it returns false. */
    bool (*check_metadata)(struct request_check *check, const struct api_task_config *config);
    char path[200]; /* "description.taskConfig.constraints"; empty for the request as a whole */
    char rule[100]; /* "must have at most 100 elements (got 101)"; empty if no rule is broken */
};

/* Returns whether a decoded value is within all limits. */
bool request_check_limits(struct request_check *check, const struct tdesc *d, const void *obj);

/* As tbinary_read() and tjson_read(), but they stop at a list above its limit, before they allocate it. */
int tbinary_read_request(const void *data, size_t n, const struct tdesc *d, void *obj, struct arena *a,
                         size_t *ret_used, struct request_check *check);
int tjson_read_request(const void *data, size_t n, const struct tdesc *d, void *obj, struct arena *a, size_t *ret_used,
                       struct request_check *check);

/* Roughly the encoded size of a value. Counting stops soon after `enough` bytes, which bounds its cost. */
size_t thrift_estimate_size(const struct tdesc *d, const void *obj, size_t enough);

/* ---- for the readers; without a check (NULL) everything passes ---- */
bool request_check_count(struct request_check *check, const struct tfield *f, uint32_t n);
/* Returns ERR_INVALID, or 0 if the field may be skipped. `sent` is a valid enum ttype. */
int request_check_wrong_type(struct request_check *check, const struct tfield *f, unsigned sent);
/* Puts the field, which may be NULL, in front of the path of an error. Returns err. */
int request_check_locate(struct request_check *check, const struct tfield *f, int err);

#endif
