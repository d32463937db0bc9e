/* Files of tasks, and what tasks use, for clients that cannot reach the agents, such as the pages of the web interface.
 * Each request to us becomes requests to the agent: /files/read for pieces of 64 KiB, /files/browse for folders,
 * /monitor/statistics.
 *
 * No byte of the gap in trimmed output (core/launch/output_gap.h) is passed on:
 *
 *     a piece at an offset     ends before the gap, or stands for the rest of it: sandbox_write_gap()
 *     the last piece           begins after the gap, and says how large that is
 *     a download               has a line in place of the gap, or, if the client counts bytes, fails: with 410 at the
 *                              start, and later by closing the connection */
#ifndef AURORA_ADMIN_API_AGENTS_SANDBOX_H
#define AURORA_ADMIN_API_AGENTS_SANDBOX_H

#include "admin/api/agents/agents.h"
#include "admin/api/agents/output_period.h"
#include "admin/api/agents/own_output.h"
#include "admin/api/rpc/exchange.h"

#define SANDBOX_FILE_IS_PRIVATE                                                                                        \
    "The file may contain secrets. Only 'aurora task exec' can read it (permission task:exec)"

/* Zeroed except for the first two fields. It must stay until the loop has ended. */
struct sandbox {
    uv_loop_t *loop;
    struct agents *agents;
    struct reader *readers;
    unsigned n_readers;
};

enum sandbox_want {
    SANDBOX_PIECE,    /* {"offset": 0, "next": 5, "size": 5, "data": "text\n"} */
    SANDBOX_PERIOD,   /* {"pieces": [..], "start": 0, "next": 5, "size": 5}: the output of a period, with its times */
    SANDBOX_LIST,     /* [{"name": "stdout", "folder": false, "size": 5, "at": 1766167200000}] */
    SANDBOX_USAGE,    /* {"at": 1766167200000, "cpuSecs": 93.4, "cpuLimit": 4, "ramMb": 2910, ...} */
    SANDBOX_DOWNLOAD, /* the file from the offset on; with -1, the last LIMIT_SANDBOX_DOWNLOAD_BYTES of it */
    SANDBOX_MACHINE,  /* the response of mesos-local, as it is; the path is the target of the request */
};

struct sandbox_query {
    enum sandbox_want want;
    struct ip client; /* is charged for the request */
    struct str agent_id, host;
    struct str path;       /* on the agent; for SANDBOX_USAGE, the id of the executor */
    struct str other_path; /* read instead if there is no such path; may be unset */
    /* With other_path: the sandbox of a task group's executor, with a slash at the end. A member whose fetch has failed
     * has its files below it, where only the executor's log names them. */
    struct str executor_sandbox;
    int64_t offset;               /* of the piece; -1: the last one, from the start of a line */
    bool own;                     /* omit the records of Mesos from the piece (own_output.h) */
    bool whole_lines;             /* a piece of output that is not the last one ends with a line, if it can */
    bool skips_gaps;              /* a download from an offset need not have every byte */
    bool unless_private;          /* first look at the file's status, and deny access if it may have a secret */
    struct str mounts_in;         /* with unless_private: task_place_open_mounts() */
    uint32_t length;              /* of the piece, at most LIMIT_SANDBOX_PIECE_BYTES; of a period's, PERIOD_MAX_BYTES */
    struct ms_range period, life; /* with SANDBOX_PERIOD: what is wanted, and when the task ran */
    struct str times_path; /* likewise: the notes of the file (core/launch/output_times.h); unset if it has none */
    const char *not_found; /* the error if the agent has no such file; static */
};

/* Answers the request later. The query is copied. */
void sandbox_serve(struct sandbox *s, struct http_request *r, const struct sandbox_query *q);
/* For http_server_config. False: the request is none of ours. */
bool sandbox_abandoned(struct sandbox *s, struct http_request *r);
void sandbox_drained(struct sandbox *s, struct http_request *r);

/* ---- answer.c: what agents say ---- */
/* Reads {"data": .., "offset": ..}. The data are bytes, whatever they mean. False: it is something else. */
bool sandbox_read_piece(struct str json, struct buf *data, int64_t *ret_offset);
/* Writes a piece as an answer to our client. Leaves out a character that is not complete. size: of the file; -1: not
 * known. */
void sandbox_write_piece(struct str data, int64_t offset, int64_t size, struct buf *out);
/* The offset of the first complete line in the last piece. */
int64_t sandbox_tail_start(struct str data, int64_t offset, int64_t kept_from);
/* Like sandbox_write_piece() for the last piece, from that line on. kept_from: the end of the gap; 0: there is none. */
void sandbox_write_tail(struct str data, int64_t offset, int64_t size, int64_t kept_from, struct buf *out);
/* Like those two, without the records of Mesos. */
void sandbox_write_own_piece(struct str data, int64_t offset, int64_t size, struct buf *out);
void sandbox_write_own_tail(struct own_tail *tail, int64_t size, struct buf *out);
/* Appends the data to an array, as one piece for each part of the period. Returns the offset after the last. */
int64_t sandbox_write_parts(const struct output_period *p, struct str data, int64_t offset,
                            const struct sandbox_query *q, struct buf *out);
/* Ends the response that has these pieces. */
void sandbox_end_period(const struct output_period *p, int64_t next, int64_t kept_from, struct buf *out);
/* Writes the piece that stands for a gap. Its data tell the users of clients that know nothing of gaps. */
void sandbox_write_gap(int64_t offset, int64_t resume, int64_t size, struct buf *out);
/* Writes the error of a download that would lack bytes. */
void sandbox_write_gone(int64_t offset, int64_t resume, struct buf *out);
/* Writes what an executor uses, as far as the agent measures it. ERR_NOT_FOUND, ERR_MALFORMED, ... */
int sandbox_write_usage(struct str json, struct str executor, struct buf *out);
struct executor_use {
    struct str executor;
    double at_ms, cpu_secs, ram_mb; /* NAN: the agent does not measure it */
    double peak_ram_mb;             /* since the last sample; likewise */
    const struct usage_search *search;
};
/* Calls fn for each executor. */
int usage_each_executor(struct str json, void (*fn)(const struct executor_use *use, void *arg), void *arg);
/* For fn: the fields of sandbox_write_usage(), each after a comma, or unset. cpuLimit is only an enforced limit. */
struct str executor_use_fields(const struct executor_use *use, struct arena *a);
/* The sizes of the secret files that any user may read. A copy has neither a private mode nor their date, but it has
 * their size, whichever program has made it. */
struct secret_sizes {
    int64_t *v;
    uint32_t n;
};
/* From the list of the sandbox. False: it is something else. */
bool sandbox_read_secret_sizes(struct str json, struct secret_sizes *ret, struct arena *a);
/* Looks for a name in the list of a directory. ERR_REFUSED if sandbox_file_is_private(), or if it may be a copy;
 * ERR_NOT_FOUND; ERR_MALFORMED. */
int sandbox_check_entry(struct str json, struct str name, struct secret_sizes sizes);
/* The id of the container whose fetch has failed, by the log of a task group's executor; unset if there is none. */
struct str sandbox_failed_member(struct str executor_log);
/* Turns the list of a folder into ours. */
bool sandbox_write_list(struct str json, struct buf *out);

#endif
