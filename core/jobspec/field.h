/* The table of job fields (fields.def), and what the files of this directory share. */
#ifndef AURORA_CORE_JOBSPEC_FIELD_H
#define AURORA_CORE_JOBSPEC_FIELD_H

#include "core/base/text.h"
#include "core/jobspec/jobspec.h"
#include "core/json/tree.h"
#include "core/json/write.h"
#include "core/thrift/command_task.h"
#include "core/thrift/task_backup.h"
#include "core/thrift/task_data.h"

/* The executor data of a task that only runs its image's entrypoint. An empty object would be a shell command. */
#define ENTRYPOINT_ONLY_DATA STR("{\"arguments\":[]}")
#define OPTION_PREFIX "aurora."
#define PREFERENCE_PREFIX "aurora.prefer."

/* A job while it is read or written. The paths of field.stored start at the first four members. */
struct draft {
    struct api_job_configuration *job;
    struct api_task_config *task;
    struct api_command_task *command;         /* the decoded data of CommandExecutor */
    struct api_job_update_settings *settings; /* NULL while writing a job without them */
    struct api_job_update_request update;     /* only its metadata is used */
    const struct jobspec_files *files;        /* NULL: "from" is an error */
    struct api_task_config *main_task;        /* only in the draft of a sidecar: that of its job */
    struct str cluster;
    struct arena *arena;
    struct jobspec_report *report;
};

/* The value of a scalar field: `text` if it is set, otherwise `number`. */
struct scalar {
    double number;
    struct str text;
};

struct field;

/* A scalar type has parse() and format(), and the row says where the value is stored. Any other type has from_json()
 * and to_json(), which access the draft themselves. */
struct field_type {
    const char *expected; /* completes "must be ..." */
    const char *unit;     /* of the limits, for messages */
    bool (*parse)(struct draft *d, const struct field *f, const struct node *n, struct scalar *ret);
    /* Appends JSON, or nothing if a job file cannot have this value. */
    void (*format)(const struct field *f, struct scalar value, struct buf *out);
    bool is_numeric;
    bool is_object; /* from_json() gets no other kind of value */

    void (*from_json)(struct draft *d, const struct field *f, const struct node *n);
    /* Appends JSON, or nothing if the file does not need the field. NULL for a field that is never exported. */
    void (*to_json)(const struct draft *d, const struct field *f, struct buf *out);
};

struct field {
    const char *name;
    const struct field_type *type;
    /* A path of IDL names from a member of the draft. Of "a.x|b.x", the first whose parent exists, or else the last. */
    const char *stored;
    const char *metadata; /* instead of .stored: the key in TaskConfig.metadata; no entry is made for .initial */
    double scale;         /* stored units per unit of the type, such as 1000 for milliseconds; 0 means 1 */
    const char *initial;  /* the default, as the JSON that an export would write */
    double min, max;      /* in the unit of the type; a .max of 0 means INT32_MAX */
    const char *choices;  /* "a,b", or "a=STORED_A,b=STORED_B" */
    bool of_update;       /* the key .metadata is in JobUpdateRequest.metadata instead */
    bool required;        /* within its group */
    bool always_written;  /* exported even if it has the default */
    bool in_place;        /* no task can see it, so a change restarts none: jobspec_changes_in_place() */
    bool excludes_java;   /* Java Aurora would ignore its .metadata, and so run the job wrongly */
    void (*finish)(struct draft *d, const struct node *group); /* checks a group after its fields were read */
    /* Replaces .initial in the file of a job with routes. It is stored, and so exported. */
    const char *with_routes;
    /* Whether the job uses this field in a way that calls for COMMAND_EXECUTOR_V2; usually field_is_set. Only the
     * draft's task and command are set. See jobspec_newer_field(). */
    bool (*needs_0_3)(const struct draft *d, const struct field *f);
    /* Instead of needs_0_3, for a field whose default is not stored, and which `executor` always excludes. */
    bool (*needs_0_4)(const struct draft *d, const struct field *f);
    const char *partly;  /* what makes either true, if not every value does; completes "if it has ..." */
    const char *implied; /* for the manual: what applies without the field, if there is no .initial */
};

#define SECTION(title)
#define FIELD(name, type, ...) extern const struct field_type field_type_##type;
#include "core/jobspec/fields.def"
#undef FIELD
#undef SECTION

/* ---- fields.c ---- */

/* Ends with a row without a name. */
extern const struct field job_fields[];
/* Reads the fields of `group`, or with NULL those at the top level. `object` may be NULL. */
void fields_read(struct draft *d, const struct field *group, const struct node *object);
void fields_write(const struct draft *d, const struct field *group, struct buf *out);
/* Reads one field; with NULL for n, its default. */
void field_read(struct draft *d, const struct field *f, const struct node *n);
/* Appends one field to an object, unless the file does not need it. */
void field_write(const struct draft *d, const struct field *f, const char *name, struct buf *out);
/* The entries of an object in the order of their names, without repeated ones, and then NULL. Stored lists have this
 * order, so that the order in a file restarts nothing. */
const struct node **entries_by_name(const struct draft *d, const struct node *object);
/* For qsort() on pointers to nodes. */
int compare_node_names(const void *a, const void *b);
/* For messages about a value below a field whose keys the user chooses: ports.http.host. */
const char *entry_field_name(const struct draft *d, const struct node *n);
const struct field *field_named(const char *name);
/* Parses a value of a scalar type and checks the limits of the field. Reports an error and returns false otherwise. */
bool field_parse(struct draft *d, const struct field *f, const struct field_type *type, const struct node *n,
                 struct scalar *ret);
static inline double field_max(const struct field *f)
{
    return f->max > 0 ? f->max : INT32_MAX;
}

/* ---- storage.c ---- */

/* A field of a struct of the IDL. */
struct slot_ref {
    void *owner; /* NULL if a struct on the path is unset */
    const struct tfield *field;
};
/* Follows f->stored. With `create`, allocates the structs on the path. */
struct slot_ref field_locate(const struct draft *d, const struct field *f, bool create);
void field_store(struct draft *d, const struct field *f, struct scalar value);
/* Returns false if the field is unset. */
bool field_load(const struct draft *d, const struct field *f, struct scalar *ret);
/* Whether the task has the field's .metadata key or its .stored path. */
bool field_is_set(const struct draft *d, const struct field *f);
/* The field that is stored under this key of TaskConfig.metadata, or NULL. */
const struct field *field_of_metadata(struct str key);
/* Returns false if a job file could not have produced this metadata value. */
bool field_decode_metadata(const struct field *f, struct str stored, struct scalar *ret);
void draft_add_metadata(struct draft *d, struct str key, struct str value);

/* Returns an array with capacity for one more element. Only for arrays that were built with it from the start. */
void *draft_grow(struct arena *a, void *array, uint32_t count, size_t size);
/* Appends a zeroed element to a list of an IDL struct, and returns its address. */
#define DRAFT_APPEND(d, owner, list)                                                                                   \
    ((owner)->has_##list = true,                                                                                       \
     (owner)->list = draft_grow((d)->arena, (owner)->list, (owner)->n_##list, sizeof(*(owner)->list)),                 \
     &(owner)->list[(owner)->n_##list++])

/* ---- report.c ---- */

/* `at` may be NULL. Only the first error is kept. Always returns false. */
bool report_error(struct jobspec_report *r, const struct node *at, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
void report_warning(struct jobspec_report *r, const struct node *at, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* Reports: field "name" must be `expected` (got the value). Always returns false. */
bool report_mismatch(struct draft *d, const struct field *f, const struct node *n, const char *expected);
/* A user's string for a message: shortened, quoted, with control characters escaped. */
const char *report_quote(struct jobspec_report *r, struct str text);
/* Reports the first field of the object that is not in `known`, a list that ends with NULL, with a suggestion. */
void report_unknown_fields(struct draft *d, const struct field *f, const struct node *object, const char *const *known);
/* The Levenshtein distance, ignoring the case of `typed`, which has at most 32 bytes. */
unsigned edit_distance(struct str typed, const char *known);
/* near_placeholders.c: warns of misspelled ones. `where` starts the messages. */
void report_near_placeholders(struct jobspec_report *r, const char *where, struct str text);

/* ---- helpers of the types ---- */

/* for (item = first_item(n); item; item = next_item(n, item)) visits a list, or one value in place of a list. */
static inline const struct node *first_item(const struct node *n)
{
    return n->kind == NODE_ARRAY ? n->first : n;
}
static inline const struct node *next_item(const struct node *n, const struct node *item)
{
    return n->kind == NODE_ARRAY ? item->next : NULL;
}
/* A field of the object, or NULL if it is absent or null. */
static inline const struct node *given_field(const struct node *object, const char *name)
{
    const struct node *n = node_member(object, name);
    return n && n->kind != NODE_NULL ? n : NULL;
}
/* Removes the prefix and returns true if *text has it and more. */
static inline bool strip_prefix(struct str *text, const char *prefix)
{
    uint32_t n = (uint32_t)strlen(prefix);
    if (text->n <= n || memcmp(text->p, prefix, n) != 0) return false;
    *text = (struct str){ text->p + n, text->n - n };
    return true;
}
/* scalars.c: a string, or a number or boolean as it was written. Anything else is an error, and yields "". */
struct str read_word(struct draft *d, const struct field *f, const struct node *n);
/* type_instances.c: whether the job has one instance per agent, whether `instances` exports this entry, and whether the
 * rest of such a task makes sense. */
bool instances_are_per_agent(const struct draft *d, const struct field *f);
bool metadata_is_per_agent(const struct api_metadata *m);
bool check_per_agent(const struct api_task_config *task, struct jobspec_report *r);
/* type_maps.c: a value of a map as text; the entries of a stored map as fields of a JSON object. */
struct str read_map_value(struct draft *d, const struct field *f, const struct node *n);
void json_add_map_fields(struct buf *out, const struct str *keys, const struct str *values, uint32_t n);
/* Stores an object of strings at f->stored, in the order of their names, unless it is empty; and writes it. */
void read_sorted_map(struct draft *d, const struct field *f, const struct node *n);
typedef struct str entry_reader(struct draft *d, const struct field *f, const struct node *entry);
void read_sorted_entries(struct draft *d, const struct field *f, const struct node *n, entry_reader *read_entry);
void write_map(const struct draft *d, const struct field *f, struct buf *out);
/* Whether a field without .metadata exports this entry. */
bool metadata_is_part_of_field(const struct api_metadata *m);
/* type_paths.c: the paths of a list, which may be NULL, in order and each once. Returns their number. */
uint32_t read_paths(struct draft *d, const struct field *f, const struct node *n, struct str **ret);
void json_add_paths_field(struct buf *out, const char *name, const struct str *paths, uint32_t n);
/* type_headers.c: whether the check of any process has `headers`. */
bool has_check_headers(const struct draft *d, const struct field *f);
/* type_variables.c: values of field.needs_0_4, which also look at the sidecars. */
bool has_env_templates(const struct draft *d, const struct field *f);
bool has_secret_env_files(const struct draft *d, const struct field *f);
/* type_routes.c: for a task of any origin. */
bool check_routes(const struct api_task_config *task, struct jobspec_report *r);
/* type_backup.c: likewise. */
bool check_backup(const struct api_task_config *task, struct jobspec_report *r);
bool check_excluded(const char *field, const struct str *paths, uint32_t n, struct jobspec_report *r);
/* type_placement.c: whether `prefer` exports this entry. */
bool metadata_is_preference(const struct api_metadata *m);
/* type_secrets.c: whether `secrets` exports this entry, and whether a task with sorted metadata may name its
 * secrets. */
bool metadata_is_secret(const struct api_metadata *m);
bool check_secrets(const struct api_task_config *task, struct jobspec_report *r);
bool report_invalid_secret(struct jobspec_report *r, const char *where, struct str variable);

/* executor_name.c: values of field.needs_0_3. Those about checks also look at the sidecars. */
bool has_check_arguments(const struct draft *d, const struct field *f);
bool has_unavailable_after(const struct draft *d, const struct field *f);
bool has_docker_secrets(const struct draft *d, const struct field *f);

/* short_format.c */
void short_format_read(struct draft *d, const struct node *object);
void short_format_write(struct buf *out, const struct api_job_configuration *job, struct arena *a);
void finish_health(struct draft *d, const struct node *group);
void finish_sla(struct draft *d, const struct node *group);

/* long_format.c */
bool is_long_format(const struct node *object);
void long_format_read(struct draft *d, const struct node *object);
void long_format_write(struct buf *out, const struct api_job_configuration *job, struct arena *a);

/* The parsed job file; NULL if it cannot be parsed. */
const struct node *jobspec_tree(const struct api_job_configuration *job, enum jobspec_format format, struct arena *a);
/* The string that an executor receives for data that a file has as an object. */
struct str executor_data_from_json(struct str executor, struct str json, struct arena *a);
/* The data as a tree if it is a JSON object without repeated keys, of at most LIMIT_JOB_COMPARED_BYTES; or NULL. */
const struct node *executor_data_tree(struct str data, struct arena *a);

#endif
