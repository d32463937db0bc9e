#include "admin/server/usage/exchange.h"

#include "admin/server/usage/files.h"
#include "net/handles.h"

#include <assert.h>
#include <endian.h>
#include <stdlib.h>

#define PROCESS_ID "aurora-usage"
#define REQUEST "aurora.internal.usage.FileRequest"
#define RESPONSE "aurora.internal.usage.FileResponse"

enum { PATIENCE_MS = 1000 };

/* A request is only `after`. In a response, the file follows. */
struct heading {
    char after[USAGE_NAME_DIGITS];
    char name[USAGE_NAME_DIGITS]; /* of the next file; equal to `after` if there is none */
    uint64_t replica;             /* big-endian */
};

/* How far the files of a member have been fetched. */
struct source {
    struct upid pid;
    char after[USAGE_NAME_DIGITS];
    bool is_complete;
};

struct usage_exchange {
    const struct peers *peers;
    const struct log *log;
    char *directory;
    struct lp_process *process; /* NULL once it is closed */
    uv_timer_t *timer;

    /* Serving, one request at a time. */
    uv_work_t work;
    bool is_reading;
    struct upid asker;
    struct heading heading;
    struct buf response;

    /* Fetching, one file at a time. */
    struct usage_history *history; /* NULL until this process leads */
    struct source sources[MEMBERS_MAX];
    const struct source *storing; /* whose file the history has; NULL: none */
};

static void free_if_closed(struct usage_exchange *x)
{
    if (x->process || x->is_reading) return;
    free(x->directory);
    free(x);
}

static bool has_same_address(const struct upid *a, const struct upid *b)
{
    return a->ip == b->ip && a->port == b->port;
}

/* ---------------- serving ---------------- */

static void read_in_pool(uv_work_t *work)
{
    struct usage_exchange *x = work->data;
    buf_add(&x->response, &x->heading, sizeof(x->heading));
    if (usage_file_next(x->directory, x->heading.name, &x->response))
        memcpy(x->response.data, &x->heading, sizeof(x->heading));
}

static void on_read(uv_work_t *work, int status)
{
    (void)status;
    struct usage_exchange *x = work->data;
    if (x->process) (void)lp_send(x->process, &x->asker, RESPONSE, x->response.data, x->response.len);
    buf_release(&x->response);
    x->is_reading = false;
    free_if_closed(x);
}

static void serve(struct usage_exchange *x, const struct upid *from, const char after[static USAGE_NAME_DIGITS])
{
    bool is_member = false;
    for (unsigned i = 0; i + 1 < peers_members(x->peers); i++)
        is_member |= has_same_address(peers_member(x->peers, i), from);
    if (!is_member || x->is_reading) return;

    x->asker = *from;
    x->heading.replica = htobe64(log_quorum_record(x->log)->replica);
    memcpy(x->heading.after, after, USAGE_NAME_DIGITS);
    memcpy(x->heading.name, after, USAGE_NAME_DIGITS);
    x->is_reading = true;
    int err = uv_queue_work(x->timer->loop, &x->work, read_in_pool, on_read);
    assert(err == 0);
}

/* ---------------- fetching ---------------- */

static void ask(struct usage_exchange *x, const struct source *s)
{
    if (!s->is_complete) (void)lp_send(x->process, &s->pid, REQUEST, s->after, sizeof(s->after));
}

/* All members are asked, and the first to respond goes on. So one that is down, or has release 0.9, delays no other. */
static void on_timer(uv_timer_t *timer)
{
    struct usage_exchange *x = timer->data;
    for (unsigned i = 0; i + 1 < peers_members(x->peers); i++) {
        const struct upid *member = peers_member(x->peers, i);
        struct source *s = &x->sources[i];
        if (!has_same_address(&s->pid, member))
            *s = (struct source){ .pid = { .id = PROCESS_ID, .ip = member->ip, .port = member->port } };
        if (!x->storing) ask(x, s);
    }
}

static void on_stored(void *exchange)
{
    struct usage_exchange *x = exchange;
    ask(x, x->storing);
    x->storing = NULL;
}

static void take_response(struct usage_exchange *x, struct source *s, const struct heading *h, struct str file)
{
    if (x->storing || memcmp(h->after, s->after, sizeof(s->after)) != 0) return;
    s->is_complete = memcmp(h->name, s->after, sizeof(s->after)) <= 0;
    memcpy(s->after, h->name, sizeof(s->after));
    if (!file.n) return;

    x->storing = s;
    usage_history_mirror(x->history, be64toh(h->replica), file, on_stored, x);
}

static void on_message(struct lp_process *process, const struct upid *from, struct str name, const void *body, size_t n,
                       void *exchange)
{
    (void)process;
    struct usage_exchange *x = exchange;

    /* A leader serves nothing, since its files are not complete. */
    if (!x->history && str_eq(name, STR(REQUEST)) && n == USAGE_NAME_DIGITS) serve(x, from, body);

    struct heading h;
    if (!x->history || !str_eq(name, STR(RESPONSE)) || n < sizeof(h)) return;
    memcpy(&h, body, sizeof(h));
    struct str file = { (const char *)body + sizeof(h), (uint32_t)(n - sizeof(h)) };
    for (unsigned i = 0; i + 1 < peers_members(x->peers); i++)
        if (upid_eq(&x->sources[i].pid, from)) take_response(x, &x->sources[i], &h, file);
}

/* ---------------- life ---------------- */

struct usage_exchange *usage_exchange_new(uv_loop_t *loop, struct libprocess *lp, const struct peers *peers,
                                          const struct log *log, const char *log_directory)
{
    struct usage_exchange *x = xcalloc(1, sizeof(*x));
    *x = (struct usage_exchange){ .peers = peers, .log = log, .directory = usage_directory(log_directory) };
    x->work.data = x;
    x->timer = loop_timer_new(loop, x);
    struct lp_handlers handlers = { .on_message = on_message, .arg = x, .no_answers = true };
    int err = lp_spawn(lp, PROCESS_ID, &handlers, &x->process);
    assert(err == 0);
    return x;
}

void usage_exchange_fetch(struct usage_exchange *x, struct usage_history *history)
{
    if (!x) return;
    x->history = history;
    uv_timer_start(x->timer, on_timer, 0, PATIENCE_MS);
}

void usage_exchange_close(struct usage_exchange *x)
{
    if (!x) return;
    lp_terminate(x->process);
    x->process = NULL;
    loop_handle_free(x->timer);
    free_if_closed(x);
}
