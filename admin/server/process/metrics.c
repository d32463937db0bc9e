#include "admin/server/process/metrics.h"

#include "core/base/limits.h"
#include "build_info.h"

#include <assert.h>
#include <stdlib.h>

enum metric_type { COUNTER, GAUGE, SUMMARY, HISTOGRAM, OMITTED };
enum metric_unit { ONE, NANOS, MICROS, MILLIS, MB, PERCENT };
enum { MAX_CAPTURES = 5, UNLISTED = UINT16_MAX };

static const struct metric {
    enum metric_type type;
    enum metric_unit unit;
    const char *pattern, *name, *labels, *help;
} metrics[] = {
#define METRIC(type, unit, pattern, name, labels, help) { type, unit, pattern, name, labels, help },
#include "admin/server/process/metrics.def"
#undef METRIC
};
enum { METRICS = sizeof(metrics) / sizeof(metrics[0]) };

/* The format wants the lines of one name together, so each row of the table has two pieces: a header and its lines. */
enum { PREAMBLE_PIECE, FIRST_ROW_PIECE, UNLISTED_PIECE = FIRST_ROW_PIECE + 2 * METRICS, PIECES };

struct metrics_writer {
    struct buf pieces[PIECES];
    int64_t job_series, max_job_series;
};

static struct buf *header_of(struct metrics_writer *w, const struct metric *m)
{
    return &w->pieces[FIRST_ROW_PIECE + 2 * (m - metrics)];
}

static struct buf *lines_of(struct metrics_writer *w, const struct metric *m)
{
    return header_of(w, m) + 1;
}

/* ---------------- names ---------------- */

/* Whether the name matches. captures: what each * stands for. */
static bool matches(const char *pattern, struct str name, struct str *captures)
{
    while (*pattern && *pattern != '*') {
        if (!name.n || *name.p != *pattern++) return false;
        name = (struct str){ name.p + 1, name.n - 1 };
    }
    if (!*pattern) return name.n == 0;
    for (uint32_t n = 1; n <= name.n; n++) {
        *captures = (struct str){ name.p, n };
        if (matches(pattern + 1, (struct str){ name.p + n, name.n - n }, captures + 1)) return true;
    }
    return false;
}

static bool suits(enum metric_type type, enum stat_form form)
{
    if (form == STAT_TIMER) return type == SUMMARY || type == OMITTED;
    if (form == STAT_HISTOGRAM) return type == HISTOGRAM;
    return type == COUNTER || type == GAUGE || type == OMITTED;
}

/* NULL: the table has no row for it. */
static const struct metric *find_metric(const struct stat_view *v)
{
    struct str captures[MAX_CAPTURES];
    for (uint16_t i = 0; i < METRICS && !*v->tag; i++)
        if (suits(metrics[i].type, v->form) && matches(metrics[i].pattern, v->name, captures)) *v->tag = i + 1;
    if (!*v->tag) *v->tag = UNLISTED;
    return *v->tag == UNLISTED ? NULL : &metrics[*v->tag - 1];
}

/* ---------------- values ---------------- */

static double scaled(enum metric_unit unit, double v)
{
    static const double divisors[] = {
        [ONE] = 1, [NANOS] = 1e9, [MICROS] = 1e6, [MILLIS] = 1e3, [MB] = 1.0 / 1048576, [PERCENT] = 100
    };
    return v / divisors[unit];
}

static void write_value(const struct metric *m, const struct stat_view *v, struct buf *out)
{
    if (v->form == STAT_INT && m->unit == ONE)
        text_i64(out, v->number);
    else
        java_double(out, scaled(m->unit, v->form == STAT_INT ? (double)v->number : v->fraction));
    buf_addc(out, '\n');
}

static void write_escaped(struct str s, struct buf *out)
{
    for (uint32_t i = 0; i < s.n; i++) {
        if (s.p[i] == '\\' || s.p[i] == '"') buf_addc(out, '\\');
        buf_addc(out, s.p[i] == '\n' ? ' ' : s.p[i]);
    }
}

/* Writes {name="value",...}, without the last brace. */
static void write_labels(const char *labels, const struct str *captures, struct buf *out)
{
    char separator = '{';
    for (const char *at = labels; *at; at += *at == ',') {
        size_t n = strcspn(at, "=,");
        buf_addc(out, separator);
        buf_add(out, at, n);
        buf_adds(out, "=\"");
        at += n;
        size_t fixed = strcspn(at, ",");
        if (fixed)
            buf_add(out, at + 1, fixed - 1);
        else
            write_escaped(*captures++, out);
        buf_addc(out, '"');
        at += fixed;
        separator = ',';
    }
}

/* Begins the line of a sample, up to its value. bucket: the upper end of a histogram's bucket, or NULL. */
static void begin_sample(const struct metric *m, const char *suffix, const struct str *captures, const char *bucket,
                         struct buf *out)
{
    buf_adds(out, m->name);
    buf_adds(out, suffix);
    write_labels(m->labels, captures, out);
    if (bucket) buf_addf(out, "%sle=\"%s\"", *m->labels ? "," : "{", bucket);
    buf_adds(out, *m->labels || bucket ? "} " : " ");
}

static void write_buckets(const struct metric *m, const struct stat_view *v, const struct str *captures,
                          struct buf *out)
{
    struct buf end = { 0 };
    int64_t n = 0;
    for (int i = 0; i <= HISTOGRAM_BOUNDS; i++) {
        buf_reset(&end);
        if (i < HISTOGRAM_BOUNDS)
            buf_addf(&end, "%g", (double)v->bounds[i] / 1e9);
        else
            buf_adds(&end, "+Inf");
        n += v->counts[i];
        begin_sample(m, "_bucket", captures, buf_cstr(&end), out);
        buf_addf(out, "%lld\n", (long long)n);
    }
    buf_release(&end);
}

static void write_distribution(const struct metric *m, const struct stat_view *v, const struct str *captures,
                               struct buf *out)
{
    if (m->type == HISTOGRAM) write_buckets(m, v, captures, out);
    begin_sample(m, "_sum", captures, NULL, out);
    java_double(out, scaled(m->unit, (double)v->total));
    buf_addc(out, '\n');
    begin_sample(m, "_count", captures, NULL, out);
    buf_addf(out, "%lld\n", (long long)v->events);
}

static bool is_hidden(struct metrics_writer *w, const struct metric *m)
{
    return strncmp(m->labels, "role", 4) == 0 && w->job_series++ >= w->max_job_series;
}

/* See stats_each(). */
static void write_stat(const struct stat_view *v, void *arg)
{
    struct metrics_writer *w = arg;
    struct str captures[MAX_CAPTURES];
    if (v->form == STAT_TEXT) return;
    const struct metric *m = find_metric(v);
    if (!m) buf_addf(&w->pieces[UNLISTED_PIECE], "# unlisted: %.*s\n", STR_ARG(v->name));
    if (!m || m->type == OMITTED || is_hidden(w, m)) return;
    bool ok = matches(m->pattern, v->name, captures);
    assert(ok);
    struct buf *out = lines_of(w, m);
    if (v->form == STAT_TIMER || v->form == STAT_HISTOGRAM) {
        write_distribution(m, v, captures, out);
    } else {
        begin_sample(m, "", captures, NULL, out);
        write_value(m, v, out);
    }
}

/* ---------------- output ---------------- */

static void write_header(const char *name, const char *type, const char *help, struct buf *out)
{
    buf_addf(out, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, type);
}

static void write_row_headers(struct metrics_writer *w)
{
    static const char *const types[] = { "counter", "gauge", "summary", "histogram" };
    const struct metric *first = NULL; /* of the present name */
    bool begun = false;
    for (int i = 0; i < METRICS; i++) {
        const struct metric *m = &metrics[i];
        if (!first || strcmp(first->name, m->name) != 0) {
            first = m;
            begun = false;
        }
        if (begun || !lines_of(w, m)->len) continue;
        write_header(m->name, types[m->type], first->help, header_of(w, m));
        begun = true;
    }
}

bool metrics_write(struct metrics_writer *w, struct stats *s, struct stats_cursor *c)
{
    if (stats_each(s, c, write_stat, w)) return true;

    struct buf *out = &w->pieces[PREAMBLE_PIECE];
    write_header("aurora_build_info", "gauge", "Version of this program.", out);
    buf_addf(out, "aurora_build_info{version=\"%s\",revision=\"%s\"} 1\n", BUILD_VERSION, BUILD_REVISION);
    write_header("aurora_job_series", "gauge", "Series of single jobs and roles; see -metrics_max_job_series.", out);
    int64_t shown = w->job_series < w->max_job_series ? w->job_series : w->max_job_series;
    buf_addf(out, "aurora_job_series{shown=\"yes\"} %lld\n", (long long)shown);
    buf_addf(out, "aurora_job_series{shown=\"no\"} %lld\n", (long long)(w->job_series - shown));
    write_row_headers(w);
    return false;
}

const struct buf *metrics_pieces(const struct metrics_writer *w, size_t *ret_n)
{
    *ret_n = PIECES;
    return w->pieces;
}

static int64_t limit_job_series(int64_t wanted)
{
    return wanted < LIMIT_METRICS_JOB_SERIES ? wanted : LIMIT_METRICS_JOB_SERIES;
}

size_t metrics_expected_bytes(const struct stats *s, int64_t max_job_series)
{
    /* Labels make the line of a job longer than in /vars, but not twice as long. */
    enum { LABEL_BYTES = 96 };
    size_t vars = stats_text_bytes(s), labels = (size_t)limit_job_series(max_job_series) * LABEL_BYTES;
    return vars + (labels < vars ? labels : vars);
}

struct metrics_writer *metrics_writer_new(int64_t max_job_series)
{
    struct metrics_writer *w = xcalloc(1, sizeof(*w));
    w->max_job_series = limit_job_series(max_job_series);
    return w;
}

void metrics_writer_free(struct metrics_writer *w)
{
    if (!w) return;
    for (int i = 0; i < PIECES; i++) buf_release(&w->pieces[i]);
    free(w);
}
