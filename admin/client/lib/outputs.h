/* What tasks write, as the scheduler passes it on (/api/v1/output, docs/rpc.md). */
#ifndef AURORA_ADMIN_CLIENT_LIB_OUTPUTS_H
#define AURORA_ADMIN_CLIENT_LIB_OUTPUTS_H

#include "admin/client/lib/rpc.h"

/* Asks for the lines of a period, with their times, and in larger responses. */
struct output_range {
    int64_t since_ms, until_ms; /* 0: no bound */
    uint32_t response_bytes;
};

/* A file in the sandbox of a task, read line by line. */
struct output {
    struct cluster *cluster;
    struct str task_id;
    int32_t instance;
    int32_t release;     /* of the application; 0: unknown */
    int64_t started_ms;  /* of the task */
    const char *sidecar; /* NULL: the main process */
    const char *file;    /* "stdout", "sandbox/.logs/hello/0/stderr" */
    const char *name;    /* of its Thermos process, or "" */
    int64_t next;        /* the next byte; -1: nothing was read, begin with the last lines */
    struct buf line;     /* the beginning of one */
    const char *error;   /* why it cannot be read at the moment, or NULL */
    const char *path;    /* of the request; output_read() sets it */
    int64_t removed;     /* bytes that trimming has removed before `next`, and that the user has not been told of */
    int64_t pause_at;    /* the file's size when this pass met its first gap; 0: it has met none */
    bool is_behind;      /* the last pass ended at pause_at, not at the end of the file */
    const struct output_range *period; /* or NULL */
    int64_t at_ms;       /* when the line that is being passed on arrived; if that is not noted, started_ms */
    bool lacks_times;    /* it has had lines without a time */
    bool may_be_outside; /* it has had lines whose time is too vague to tell whether they belong to the period */
    bool is_cut;         /* it began with the last lines, and there are earlier ones */
    bool raw;            /* with the log of the Mesos executor */
    bool optional;       /* of a removed instance or an earlier task: a read error is only a warning */
    bool ending;         /* another task has taken the place of this one */
};

/* Gets a line without its end. */
typedef void (*output_line_cb)(const struct output *o, struct str line, void *arg);

/* Lines that are held back, with their times. A zeroed one is empty. */
struct output_lines {
    struct held_line {
        size_t end; /* in `text` */
        int64_t at_ms;
    } * v;
    uint32_t first, n, cap; /* `first` is for the reader */
    struct buf text;
};
/* An output_line_cb. */
void output_lines_add(const struct output *o, struct str line, void *lines);
struct str output_lines_text(struct output_lines *lines, uint32_t i);
/* Leaves it empty. */
void output_lines_release(struct output_lines *lines);

/* "/api/v1/page?task=..&param=value", in the arena. `sidecar` may be NULL. */
const char *output_path(const char *page, struct str task_id, const char *sidecar, const char *param, const char *value,
                        struct arena *a);
/* The names of the files with the output of a task: "stdout" and "stderr", or those of each Thermos process. Calls fn
 * for each; its strings are valid during the call. `sidecar` may be NULL. */
enum status outputs_find(struct cluster *c, struct str task_id, const char *sidecar,
                         void (*fn)(const char *process, const char *file, void *arg), void *arg);
/* Reads what the file has now. *ret_more: there may be more already. A pass that calls it until there is no more
 * ends even if the task writes faster. */
enum status output_read(struct output *o, output_line_cb fn, void *arg, bool *ret_more);
/* Instead of the first output_read(): passes on only the last lines, however long they are. */
enum status output_read_last(struct output *o, uint32_t n_lines, output_line_cb fn, void *arg);
/* "12 bytes of output were removed", or NULL if there is nothing to tell. Resets o->removed. */
const char *output_take_removed(struct output *o, struct arena *a);
/* Passes on a last line without an end, and frees what the output holds. */
void output_end(struct output *o, output_line_cb fn, void *arg);
/* Appends the last lines of each output file of a task or its sidecar, or a line that says why that fails. If
 * they begin inside a traceback, its head comes first. */
void output_tail(struct cluster *c, struct str task_id, const char *sidecar, unsigned n_lines, struct buf *out);

#endif
