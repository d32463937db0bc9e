#include "admin/api/rpc/body_stream.h"

#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/logline.h"

#include <isa-l/igzip_lib.h>
#include <stdlib.h>

enum {
    YOUNG_PARTS = 4,
    GZIP_STEP_BYTES = 32 << 10,
};

struct gzip_state {
    struct isal_zstream z;
    uint8_t tables[ISAL_DEF_LVL1_SMALL];
};

enum stream_state { STREAM_QUEUED, STREAM_IN_POOL, STREAM_PAUSED };

struct body_stream {
    struct turn turn; /* first */
    struct body_streams *streams;
    struct exchange *x;
    struct body_source source;
    enum stream_state state;
    uv_timer_t deadline;
    bool is_expired;
    bool is_measuring; /* this pass only adds up `length` */
    bool has_head;     /* status and headers are sent */
    size_t length;
    uint32_t n_parts; /* of this pass */
    int result;       /* of the last produce() */
    struct buf part;
    struct gzip_state *gzip; /* NULL before the first part */
};

size_t body_stream_bytes(void)
{
    return 2 * (size_t)LIMIT_RESPONSE_PART_BYTES + sizeof(struct gzip_state);
}

/* ---------------- in the pool ---------------- */

static void compress_part(struct body_stream *s)
{
    if (!s->gzip) {
        s->gzip = xcalloc(1, sizeof(*s->gzip));
        isal_deflate_init(&s->gzip->z);
        s->gzip->z.level = 1;
        s->gzip->z.level_buf = s->gzip->tables;
        s->gzip->z.level_buf_size = sizeof(s->gzip->tables);
        s->gzip->z.gzip_flag = IGZIP_GZIP;
    }

    struct isal_zstream *z = &s->gzip->z;
    z->end_of_stream = !s->result;

    struct buf out = { 0 };
    z->next_in = s->part.data;
    z->avail_in = (uint32_t)s->part.len;
    do {
        z->next_out = buf_reserve(&out, GZIP_STEP_BYTES);
        z->avail_out = GZIP_STEP_BYTES;
        if (isal_deflate(z) != COMP_OK) abort();
        buf_commit(&out, GZIP_STEP_BYTES - z->avail_out);
    } while (z->avail_in || (z->end_of_stream && z->internal_state.state != ZSTATE_END));
    buf_release(&s->part);
    s->part = out;
}

static void produce_part(struct exchange *x)
{
    struct body_stream *s = x->stream;
    s->result = s->source.produce(x, !s->n_parts, &s->part, LIMIT_RESPONSE_PART_BYTES);
    if (!s->result && !s->n_parts && s->part.len < GZIP_MIN_BYTES) x->compressed = false;
    if (s->result >= 0 && x->compressed) compress_part(s);
}

/* ---------------- ending ---------------- */

static struct turns *queue_of(const struct body_stream *s)
{
    return &s->streams->waiting[s->n_parts >= YOUNG_PARTS];
}

static void free_stream(uv_handle_t *deadline)
{
    free(deadline->data);
}

/* Frees the stream and its exchange. If no head has been sent, x->answer is the response. */
static void close_stream(struct body_stream *s)
{
    struct exchange *x = s->x;
    turns_remove(queue_of(s), &s->turn);
    free(s->gzip);
    buf_release(&s->part);
    uv_close((uv_handle_t *)&s->deadline, free_stream);

    x->stream = NULL;
    if (s->has_head) x->request = NULL;
    exchange_send(x);
}

static void fail_stream(struct body_stream *s, int err)
{
    struct exchange *x = s->x;
    logline(LOG_WARN, "response-failed", "path=%s reason=\"%s\"", log_value(x->request->path).text, err_str(err));
    if (s->has_head) {
        http_stream_abort(x->request);
    } else {
        x->compressed = false;
        x->answer = (struct rpc_answer){ .status = 500, .content_type = TYPE_TEXT };
        buf_addf(&x->answer.body, "The response cannot be written: %s\n", err_str(err));
    }
    close_stream(s);
}

static void on_deadline(uv_timer_t *timer)
{
    struct body_stream *s = timer->data;
    s->is_expired = true;
    if (s->state != STREAM_IN_POOL) fail_stream(s, ERR_TIMEOUT);
}

/* ---------------- on the loop ---------------- */

static void on_part(struct exchange *x);

static void start_waiting_streams(struct body_streams *all)
{
    while (all->n_running < LIMIT_ENCODING_CALLS && (all->waiting[0].n || all->waiting[1].n)) {
        all->next_queue = !all->next_queue;
        struct body_stream *s = (struct body_stream *)turns_take(&all->waiting[all->next_queue]);
        if (!s) continue;
        all->n_running++;
        s->state = STREAM_IN_POOL;
        exchange_offload(s->x, produce_part, on_part);
    }
}

static void request_part(struct body_stream *s)
{
    s->state = STREAM_QUEUED;
    turns_add(queue_of(s), &s->turn, s->source.client);
    start_waiting_streams(s->streams);
}

static void measure_part(struct body_stream *s)
{
    s->length += s->part.len;
    buf_release(&s->part);
    if (s->x->request->is_thrift && s->length > INT32_MAX) { /* the length of a frame is an i32 */
        fail_stream(s, ERR_TOO_BIG);
        return;
    }
    if (!s->result) {
        s->is_measuring = false;
        s->n_parts = 0;
    }
    request_part(s);
}

static void send_part(struct body_stream *s)
{
    struct http_request *r = s->x->request;
    if (!s->has_head) exchange_send_head(s->x, s->length);
    s->has_head = true;

    bool wants_more = http_stream_write(r, &s->part);
    if (!s->result || str_eq(r->method, STR("HEAD"))) {
        http_stream_end(r);
        close_stream(s);
    } else if (wants_more) {
        request_part(s);
    }
}

static void on_part(struct exchange *x)
{
    struct body_stream *s = x->stream;
    struct body_streams *all = s->streams;
    all->n_running--;
    s->state = STREAM_PAUSED;
    s->n_parts++;

    /* One huge string makes a part larger than what was charged for it. */
    bool exceeds_charge = x->request && s->part.len > body_stream_bytes() && http_answers_waiting(x->request);
    if (!x->request) {
        close_stream(s);
    } else if (s->result < 0) {
        fail_stream(s, s->result);
    } else if (s->is_expired || exceeds_charge) {
        fail_stream(s, s->is_expired ? ERR_TIMEOUT : ERR_BUSY);
    } else if (!s->result && s->n_parts == 1) {
        x->answer.body = s->part;
        s->part = (struct buf){ 0 };
        close_stream(s);
    } else if (s->is_measuring) {
        measure_part(s);
    } else {
        send_part(s);
    }
    start_waiting_streams(all);
}

void body_stream_wake(struct body_stream *s)
{
    if (s->state == STREAM_IN_POOL) return;
    if (!s->x->request)
        close_stream(s);
    else if (s->state == STREAM_PAUSED)
        request_part(s);
}

void body_stream_send(struct body_streams *streams, struct exchange *x, struct body_source source)
{
    if (!x->request) {
        exchange_send(x);
        return;
    }
    http_charge(x->request, source.held_bytes + body_stream_bytes());

    struct body_stream *s = xcalloc(1, sizeof(*s));
    s->streams = streams;
    s->x = x;
    s->source = source;
    x->stream = s;
    x->compressed = x->accepts_gzip && x->answer.status == 200;

    /* The end of gzip shows that the body is complete, and a second pass may compress it to another length. */
    s->is_measuring = http_needs_length(x->request) && !x->compressed;

    uv_timer_init(x->loop, &s->deadline);
    s->deadline.data = s;
    uv_timer_start(&s->deadline, on_deadline, streams->deadline_ms ? streams->deadline_ms : LIMIT_RESPONSE_MS, 0);
    request_part(s);
}
