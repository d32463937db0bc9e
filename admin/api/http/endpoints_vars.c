/* The pages that show the metrics registry: /vars, /vars.json, /metrics and /graphdata. */
#include "admin/api/http/batch_page.h"

#include "admin/server/process/metrics.h"
#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/json/write.h"

#include <errno.h>
#include <stdlib.h>

/* ---------------- lists of all metrics ---------------- */

struct list_page {
    struct batch_page page; /* first */
    struct stats_cursor cursor;
    enum stats_format format;
    struct buf text;
    struct metrics_writer *prometheus; /* takes the place of `format` and `text` for /metrics */
    const struct buf *pieces;          /* the complete body */
    size_t n_pieces;
    size_t piece, offset; /* of the next byte to send */
};

static void free_list(struct exchange *x)
{
    struct list_page *l = (struct list_page *)x;
    stats_cursor_release(&l->cursor);
    buf_release(&l->text);
    metrics_writer_free(l->prometheus);
    free(l);
}

static int produce_list(struct exchange *x, bool restart, struct buf *out, size_t until)
{
    struct list_page *l = (struct list_page *)x;
    if (restart) l->piece = l->offset = 0;
    for (; l->piece < l->n_pieces; l->piece++, l->offset = 0) {
        const struct buf *piece = &l->pieces[l->piece];
        size_t left = piece->len - l->offset, wanted = until > out->len ? until - out->len : 0;
        size_t n = left < wanted ? left : wanted;
        if (n) buf_add(out, piece->data + l->offset, n);
        l->offset += n;
        if (n < left) return 1;
    }
    return 0;
}

static enum batch_result copy_list(struct batch_page *p)
{
    struct list_page *l = (struct list_page *)p;
    if (!l->text.cap) buf_reserve(&l->text, p->bytes); /* growing would copy it many times */
    bool more = stats_write(p->site->c.stats, l->format, &l->cursor, &l->text);
    if (l->text.len > p->bytes) p->bytes = l->text.len;
    if (more) return BATCH_MORE;

    if (l->text.len <= LIMIT_INLINE_RESPONSE_BYTES) {
        p->x.answer.body = l->text;
        l->text = (struct buf){ 0 };
        return BATCH_RESPOND;
    }
    l->pieces = &l->text;
    l->n_pieces = 1;
    return BATCH_STREAM;
}

static enum batch_result copy_prometheus(struct batch_page *p)
{
    struct list_page *l = (struct list_page *)p;
    if (!l->prometheus) l->prometheus = metrics_writer_new(flag_int(p->site->c.flags, FLAG_metrics_max_job_series));
    bool more = metrics_write(l->prometheus, p->site->c.stats, &l->cursor);
    l->pieces = metrics_pieces(l->prometheus, &l->n_pieces);

    size_t bytes = 0;
    for (size_t i = 0; i < l->n_pieces; i++) bytes += l->pieces[i].len;
    if (bytes > p->bytes) p->bytes = bytes;
    if (more) return BATCH_MORE;
    if (bytes > LIMIT_INLINE_RESPONSE_BYTES) return BATCH_STREAM;
    (void)produce_list(&p->x, true, &p->x.answer.body, bytes);
    return BATCH_RESPOND;
}

static struct list_page *new_list(enum batch_result (*copy)(struct batch_page *p), size_t bytes)
{
    struct list_page *l = xcalloc(1, sizeof(*l));
    l->page.x.free = free_list;
    l->page.bytes = bytes;
    l->page.copy = copy;
    l->page.produce = produce_list;
    return l;
}

static void serve_list(struct page *p, enum stats_format format)
{
    struct list_page *l = new_list(copy_list, stats_text_bytes(p->site->c.stats));
    l->format = format;
    page_from_batches(p, &l->page);
}

void page_vars(struct page *p)
{
    serve_list(p, STATS_VARS);
}

void page_vars_json(struct page *p)
{
    struct buf value = { 0 };
    bool pretty = query_param(p->request->query, "pretty", &value) == 0 &&
                  (value.len == 0 || strcmp(buf_cstr(&value), "true") == 0);
    buf_release(&value);
    serve_list(p, pretty ? STATS_PRETTY_JSON : STATS_JSON);
}

void page_metrics(struct page *p)
{
    size_t bytes = metrics_expected_bytes(p->site->c.stats, flag_int(p->site->c.flags, FLAG_metrics_max_job_series));
    page_from_batches(p, &new_list(copy_prometheus, bytes)->page);
}

/* ---------------- time series ---------------- */

struct graph_page {
    struct batch_page page; /* first */
    struct buf names;       /* the memory of graph.metrics */
    struct stats_graph graph;
    size_t row; /* the next one to send */
};

static void free_graph(struct exchange *x)
{
    struct graph_page *g = (struct graph_page *)x;
    stats_graph_release(&g->graph);
    buf_release(&g->names);
    free(g);
}

/* Returns the status. */
static int write_graph_error(const char *what, struct str which, struct buf *out)
{
    struct buf text = { 0 };
    buf_addf(&text, "%s %.*s", what, STR_ARG(which));
    json_begin_object(out);
    json_add_name(out, STR("error"));
    json_write_string(out, buf_str(&text), JSON_GSON);
    json_end_object(out);
    buf_release(&text);
    return 500; /* as in Aurora */
}

static int reject_metrics(const struct stats_graph *g, int err, struct buf *out)
{
    if (err == ERR_NOT_FOUND) return write_graph_error("Unknown metric", g->unknown, out);
    return write_graph_error("Too many metrics:", g->metrics, out);
}

static enum batch_result copy_graph(struct batch_page *p)
{
    struct graph_page *g = (struct graph_page *)p;
    int more = stats_copy_graph(p->site->c.stats, &g->graph);
    if (more >= 0) return more ? BATCH_MORE : BATCH_STREAM;
    p->x.answer.status = reject_metrics(&g->graph, more, &p->x.answer.body);
    return BATCH_RESPOND;
}

static int produce_graph(struct exchange *x, bool restart, struct buf *out, size_t until)
{
    struct graph_page *g = (struct graph_page *)x;
    if (restart) g->row = 0;
    bool more = true;
    while (more && out->len < until) more = stats_write_graph_row(&g->graph, g->row++, out);
    return more;
}

static bool read_since(struct page *p, int64_t *ret)
{
    struct buf text = { 0 };
    bool ok = true;
    if (query_param(p->request->query, "since", &text) == 0) {
        char *end;
        struct str since = { buf_cstr(&text), (uint32_t)text.len };
        errno = 0;
        *ret = strtoll(since.p, &end, 10);
        ok = !errno && end != since.p && !*end;
        if (!ok) p->status = write_graph_error("Not a time in milliseconds:", since, p->out);
    }
    buf_release(&text);
    return ok;
}

void page_graphdata(struct page *p)
{
    struct graph_page *g = xcalloc(1, sizeof(*g));
    if (query_param(p->request->query, "metrics", &g->names) != 0) {
        serve_list(p, STATS_SERIES_NAMES);
    } else if (read_since(p, &g->graph.since_ms)) {
        g->graph.metrics = buf_str(&g->names);
        int err = stats_begin_graph(p->site->c.stats, &g->graph);
        if (!err) {
            g->page = (struct batch_page){
                .x.free = free_graph, .bytes = g->graph.bytes, .copy = copy_graph, .produce = produce_graph
            };
            page_from_batches(p, &g->page);
            return;
        }
        p->status = reject_metrics(&g->graph, err, p->out);
    }
    free_graph(&g->page.x);
}
