/* The data model and its encodings. The files in core/thrift/idl declare every structure that clients send and
 * that the log stores. core/thrift/idl/gen.py turns each one into a C struct and a descriptor, and the functions below
 * work on any struct through its descriptor, so that no structure needs a codec of its own.
 *
 * For `struct TaskConfig` of the IDL, build/gen/api.gen.h declares `struct api_task_config` and `api_task_config_desc`.
 * Names are in snake_case. A field x has these members, by its type in the IDL:
 *
 *   string, binary                struct str x;                               unset if x.p == NULL
 *   string annotated as `long`    struct long_str x;                          unset if x.str.p == NULL
 *   bool, integers, double, enum  bool has_x; T x;                            unset if !has_x; x is then 0
 *   struct, union                 struct api_foo *x;                          unset if NULL
 *   list, set                     bool has_x; uint32_t n_x; T *x;             unset if !has_x
 *   map                           bool has_x; uint32_t n_x; K *x_keys; V *x;  unset if !has_x
 *
 * The arrays of lists, sets and maps contain the structs themselves, not pointers. A union is a struct in which exactly
 * one member is set. In a zeroed struct nothing is set.
 *
 * Enums look like `enum api_schedule_status { API_SCHEDULE_STATUS_PENDING, ... }`. The arguments of a service method
 * are a struct as well: `struct api_create_job_args`. The table api_methods[] lists all methods. */
#ifndef AURORA_CORE_THRIFT_THRIFT_H
#define AURORA_CORE_THRIFT_THRIFT_H

#include "core/base/arena.h"
#include "core/base/buf.h"
#include "core/base/long_str.h"

enum ttype { /* the numbers of the binary protocol */
             TT_STOP = 0,
             TT_BOOL = 2,
             TT_I8 = 3,
             TT_DOUBLE = 4,
             TT_I16 = 6,
             TT_I32 = 8,
             TT_I64 = 10,
             TT_STRING = 11,
             TT_STRUCT = 12,
             TT_MAP = 13,
             TT_SET = 14,
             TT_LIST = 15,
};

struct tdesc;

struct tenum {
    const char *name;         /* "ScheduleStatus" */
    const char *const *names; /* parallel to values */
    const int32_t *values;
    uint32_t n;
};

/* The type of a field, of an element, or of a map's key or value. */
struct ttypedesc {
    enum ttype type;
    bool is_binary;               /* TT_STRING of IDL type `binary` */
    bool is_long;                 /* TT_STRING in a struct long_str */
    const struct tdesc *st;       /* TT_STRUCT */
    const struct tenum *en;       /* TT_I32 that is an enum */
    const struct ttypedesc *elem; /* TT_LIST, TT_SET: element; TT_MAP: value */
    const struct ttypedesc *key;  /* TT_MAP */
};

struct tfield {
    const char *name; /* in the IDL and in plain JSON */
    const char *doc;  /* the IDL's comment or "" */
    uint16_t name_len;
    int16_t id;
    bool optional; /* declared `optional` */
    struct ttypedesc type;
    uint16_t off;     /* of the value (or pointer) */
    uint16_t has_off; /* of has_x, where the kind has one */
    uint16_t n_off;   /* of n_x */
    uint16_t keys_off;
    uint32_t max_bytes, max_elements; /* in a request: core/thrift/field_limits.h */
    /* Sets the field of obj to the default that the IDL declares; returns false if the arena is full. NULL if the IDL
     * declares none. */
    bool (*set_default)(void *obj, struct arena *a);
};

struct tdesc {
    const char *name; /* IDL name */
    const char *doc;  /* the IDL's comment or "" */
    bool is_union;
    uint32_t size; /* sizeof(the) C struct */
    uint16_t n_fields;
    const struct tfield *fields;                  /* ascending by id */
    uint32_t max_total_bytes, max_total_elements; /* in a request, with all that it contains; 0: no limit of its own */
};

struct tmethod {
    const char *name;    /* "createJob" */
    const char *service; /* "ReadOnlyScheduler", "AuroraSchedulerManager", "AuroraAdmin" */
    const char *doc;     /* the IDL's comment or "" */
    const struct tdesc *args;
};

/* ---- operations on values ---- */

/* Sets a field that has a presence flag. */
#define THRIFT_SET(obj, field, value) ((obj)->has_##field = true, (obj)->field = (value))

/* Brings obj, in place, to the form in which Aurora stores and compares values:
 *   - defaults of the IDL are filled in
 *   - unset numbers and booleans become 0 and false, unset lists, sets and maps become empty, even if they are optional
 *   - sets and maps are sorted and have no duplicates
 * Unset enums, strings, structs and unions stay unset. After this, two values are equal if and only if tbinary_write()
 * writes the same bytes for both. The arena must not have a limit unless obj comes from a reader, which has filled in
 * the defaults already. */
void thrift_normalize(const struct tdesc *d, void *obj, struct arena *a);

/* Sorts the sets and maps of obj, at every depth, and removes their duplicates. This is the expensive part of
 * thrift_normalize(). Where a value may be large, call it on another thread first. */
void thrift_sort(const struct tdesc *d, void *obj);

/* A total order over values, field by field in ascending id. Returns 0 if they are equal. The order of elements counts
 * in sets and maps too: if it may differ, normalize both values first. */
int thrift_compare(const struct tdesc *d, const void *x, const void *y);

/* A deep copy in the arena, which must not have a limit. */
void *thrift_clone(const struct tdesc *d, const void *obj, struct arena *a);

/* The parts that a copy shares with others: inner structs of one type, and long strings. Each function returns the part
 * to use instead of its argument. If it is NULL, the copy points to the original. A long_str is cut into parts. */
struct tsharing {
    const struct tdesc *shared;
    uint32_t text_bytes; /* at least */
    const void *(*share_struct)(struct tsharing *s, const void *obj);
    struct str (*share_text)(struct tsharing *s, struct str text);
};
void *thrift_clone_sharing(const struct tdesc *d, const void *obj, struct arena *a, struct tsharing *s);
/* thrift_normalize() that does not touch the inner structs of one type. */
void thrift_normalize_except(const struct tdesc *d, void *obj, struct arena *a, const struct tdesc *shared);

/* The value as in Aurora's messages: JobKey(role:www, environment:prod, name:web). */
struct str thrift_describe(const struct tdesc *d, const void *obj, struct arena *a);

/* ---- Thrift's encodings: TBinary and TJSON ----
 *
 * Writers append the fields that are set to `out`. They return ERR_INVALID for a union without exactly one member, and
 * ERR_TOO_BIG for a value that exceeds a limit of the readers. `out` is unchanged if they fail.
 *
 * Readers fill *obj, which the caller has zeroed, and take all memory from the arena. Like Thrift's own readers, they
 * skip unknown fields and fields whose type is not the declared one, so a union may end up without a member. Absent
 * fields get the defaults of the IDL. The number of bytes read goes to *ret_used; if that is NULL, bytes after the
 * struct are an error. Readers return ERR_MALFORMED, ERR_TRUNCATED, ERR_TOO_BIG or ERR_TOO_DEEP. */
int tbinary_write(struct buf *out, const struct tdesc *d, const void *obj);
int tbinary_read(const void *data, size_t n, const struct tdesc *d, void *obj, struct arena *a, size_t *ret_used);
/* The number of bytes that tbinary_write() would write; 0 if it would fail. */
size_t tbinary_size(const struct tdesc *d, const void *obj);
/* The size of the value of any type (enum ttype) at the beginning of the input. Fails as the readers do. */
int tbinary_skip(const void *data, size_t n, unsigned type, size_t *ret_used);
int tjson_write(struct buf *out, const struct tdesc *d, const void *obj);
int tjson_read(const void *data, size_t n, const struct tdesc *d, void *obj, struct arena *a, size_t *ret_used);

/* ---- RPC messages ---- */
enum tmessage_type { TMSG_CALL = 1, TMSG_REPLY = 2, TMSG_EXCEPTION = 3, TMSG_ONEWAY = 4 };

struct tmessage {
    struct str name;
    int32_t type;
    int32_t seqid;
    size_t body; /* offset of the arguments or the result in the input */
};

/* Read a message up to its struct, which starts at ret->body. TBinary messages may have the strict form or the old one.
 * After the struct of a TJSON message, the caller checks the closing bracket with tjson_message_end(). */
int tbinary_message_read(const void *data, size_t n, struct tmessage *ret, struct arena *a);
int tjson_message_read(const void *data, size_t n, struct tmessage *ret, struct arena *a);
/* Returns 0 if the closing bracket follows at offset `at`. What comes after it does not matter, as in libthrift. */
int tjson_message_end(const void *data, size_t n, size_t at);
/* Write a whole REPLY message with `result` as its field 0, the value that the method returned. */
int tbinary_reply_write(struct buf *out, struct str name, int32_t seqid, const struct tdesc *result_desc,
                        const void *result);
int tjson_reply_write(struct buf *out, struct str name, int32_t seqid, const struct tdesc *result_desc,
                      const void *result);
/* Write an EXCEPTION message with a TApplicationException {1: message, 2: type}. */
void tbinary_exception_write(struct buf *out, struct str name, int32_t seqid, const char *message, int type);
void tjson_exception_write(struct buf *out, struct str name, int32_t seqid, const char *message, int type);

/* ---- plain JSON: /api/v1 and /apibeta ----
 *
 * Structs and unions are objects with the names of the IDL, maps are objects, sets and lists are arrays, binary fields
 * are base64. An enum is the name of its value, or the number if the value has no name. A double that is not finite is
 * written as null. Readers treat null as unset and accept 5.0 as an integer. */
enum json_flags {
    JSON_PLAIN = 0,
    /* Write as Gson does for Aurora: `< > & = '` as \u003c, unset numbers and booleans as 0 and false. Read as
     * leniently as Gson: comments, strings in single quotes, and numbers where the IDL has strings. */
    JSON_GSON = 1,
    /* Read strictly: unknown members, unknown names of enums and repeated members are errors, so that no typo goes
     * unnoticed. Without this flag, unknown members are skipped, a field with an unknown name stays unset, and the last
     * of several members wins. */
    JSON_STRICT = 2,
    /* Read null and empty containers as errors. For calls in which an absent filter means "all": only a sender that
     * leaves the member out gets that. */
    JSON_EXPLICIT = 4,
    /* Write as Thrift's TSimpleJSONProtocol does: enums as numbers, booleans as 1 and 0. */
    JSON_SIMPLE = 8,
    /* Write a union as /structdump does, {"key":"RAM_MB","value":128}, or as /state, with "setField" instead of "key".
     */
    JSON_UNION_KEY = 16,
    JSON_UNION_SET_FIELD = 32,
    /* Read a list, set or map with more than tfield.max_elements as ERR_TOO_BIG. */
    JSON_REQUEST = 64,
    /* Read a number or a boolean also from a string, as templates produce it. */
    JSON_QUOTED = 128,
    /* Read a JobKey also from a string, "role/environment/name". */
    JSON_SHORT_KEYS = 256,
};
int json_write(struct buf *out, const struct tdesc *d, const void *obj, int flags);
/* Fails as the other readers do, and with ERR_INVALID for JSON that does not fit the type. On failure err_text, an
 * empty buffer or NULL, gets a message that names the place: `description.taskConfig.priority: not an integer`. */
int json_read(const void *data, size_t n, const struct tdesc *d, void *obj, struct arena *a, int flags,
              struct buf *err_text);
/* Writes s as a JSON string with quotes. Invalid UTF-8 becomes U+FFFD. */
void json_write_string(struct buf *out, struct str s, int flags);

/* The name of a value, or NULL if it has none. */
const char *tenum_name(const struct tenum *e, int32_t value);
/* Returns ERR_NOT_FOUND for an unknown name. */
int tenum_value(const struct tenum *e, struct str name, int32_t *ret_value);

#endif
