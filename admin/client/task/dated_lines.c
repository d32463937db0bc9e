#include "admin/client/task/dated_lines.h"

#include "core/base/alloc.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum {
    SEARCHED_BYTES = 64, /* a time that begins later is a part of the message */
    MAX_TIME_BYTES = 48,
    MAX_HELD_MB = 256,
    US_PER_SECOND = 1000000,
};

struct dated_line {
    int64_t time_us;
    uint32_t offset, length; /* in dated_lines.text */
    bool is_stderr;
};

/* ---- the time of a line ---- */

/* `rest` follows the seconds, and may have a fraction and a zone. */
static int64_t complete_time_us(struct tm *t, const char *rest)
{
    int64_t us = (int64_t)timegm(t) * US_PER_SECOND;
    if (*rest == '.' || *rest == ',') {
        rest++;
        for (int64_t unit = US_PER_SECOND / 10; isdigit((unsigned char)*rest); unit /= 10) us += unit * (*rest++ - '0');
    }

    struct tm zone = { 0 };
    if (strptime(rest, "%z", &zone)) us -= (int64_t)zone.tm_gmtoff * US_PER_SECOND;
    return us;
}

/* Without a zone, it is UTC. */
static bool line_time_us(struct str line, int64_t *ret)
{
    static const char *const formats[] = { "%Y-%m-%dT%T", "%Y-%m-%d %T", "%Y/%m/%d %T",
                                           "%d/%b/%Y:%T", "%d/%b/%Y %T", "%d %b %Y %T" };
    char head[SEARCHED_BYTES + MAX_TIME_BYTES];
    (void)snprintf(head, sizeof(head), "%.*s", STR_ARG(line));

    for (size_t at = 0; at < SEARCHED_BYTES && head[at]; at++) {
        bool begins_number = isdigit((unsigned char)head[at]) && (!at || !isdigit((unsigned char)head[at - 1]));
        for (size_t i = 0; begins_number && i < sizeof(formats) / sizeof(*formats); i++) {
            struct tm t = { 0 };
            const char *rest = strptime(head + at, formats[i], &t);
            int64_t us = rest ? complete_time_us(&t, rest) : 0;

            /* A year of two digits is read as one before 1970. */
            if (us <= 0) continue;
            *ret = us;
            return true;
        }
    }
    return false;
}

/* ---- collecting ---- */

void dated_lines_add(struct dated_lines *d, struct str line, struct str shown, bool is_stderr)
{
    bool had_time = d->last_us != 0;
    (void)line_time_us(line, &d->last_us);
    if (d->last_us && d->last_us < d->since_us) {
        /* What precedes the file's first time is older still. */
        if (!had_time) d->n = d->first;
        return;
    }
    if (d->last_us >= d->until_us) return;

    d->is_full |= d->text.len + shown.n + d->n * sizeof(*d->v) > (size_t)MAX_HELD_MB << 20;
    if (d->is_full) return;
    if (d->last_us > d->latest_us) d->latest_us = d->last_us;
    ARRAY_GROW(d->v, d->n + 1, d->cap);
    d->v[d->n++] = (struct dated_line){ d->latest_us, (uint32_t)d->text.len, shown.n, is_stderr };
    buf_add_str(&d->text, shown);
}

bool dated_lines_end_file(struct dated_lines *d, int64_t begin_us)
{
    uint32_t dated = d->first;
    while (dated < d->n && !d->v[dated].time_us) dated++;

    /* The lines of a file keep their order, whatever the task's clock says. */
    if (dated < d->n && d->v[dated].time_us < begin_us) begin_us = d->v[dated].time_us;
    for (uint32_t i = d->first; i < dated; i++) d->v[i].time_us = begin_us;

    bool is_dated = d->last_us || d->n == d->first;
    d->first = d->n;
    d->last_us = d->latest_us = 0;
    return is_dated;
}

static int compare_lines(const void *a, const void *b)
{
    const struct dated_line *x = a, *y = b;
    if (x->time_us != y->time_us) return x->time_us < y->time_us ? -1 : 1;
    return (x->offset > y->offset) - (x->offset < y->offset);
}

enum status dated_lines_print(struct dated_lines *d)
{
    if (d->n) qsort(d->v, d->n, sizeof(*d->v), compare_lines);
    for (uint32_t i = 0; i < d->n && !d->is_full; i++) {
        const struct dated_line *line = &d->v[i];
        if (line->is_stderr) (void)fflush(stdout); /* both may go to one file */
        (void)fwrite(d->text.data + line->offset, 1, line->length, line->is_stderr ? stderr : stdout);
    }
    free(d->v);
    d->v = NULL;
    buf_release(&d->text);

    if (d->is_full)
        return fail(STATUS_FAILED, "More than %d MB cannot be sorted. Use --tail, or a shorter --since.", MAX_HELD_MB);
    if (fflush(stdout) != 0 || ferror(stdout)) return fail(STATUS_CRASH, "The output cannot be written.");
    return STATUS_OK;
}
