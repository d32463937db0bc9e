#include "core/launch/output_times.h"

#include "core/base/alloc.h"
#include "core/base/text.h"
#include "core/launch/sandbox.h"

#include <assert.h>

/* The sums of a whole file of such numbers cannot overflow. */
#define MAX_NUMBER ((int64_t)1 << 48)
/* Merging begins with notes that together span this part of their age, and raises it by a step until the rest fits. */
#define FINEST_SHARE (1.0 / 4096)
#define SHARE_STEP 1.2

enum { THINNED_BYTES = OUTPUT_TIMES_BYTES / 4 * 3 };

struct str output_times_name(struct str sidecar, struct str stream, struct arena *a)
{
    if (!sidecar.n) return arena_strf(a, HIDDEN_FILE_PREFIX "%.*s.times", STR_ARG(stream));
    return arena_strf(a, HIDDEN_FILE_PREFIX "%.*s.%.*s.times", STR_ARG(sidecar), STR_ARG(stream));
}

/* The clock may have been set back between the two. */
static void merge(struct output_note *into, const struct output_note *next)
{
    if (next->first_ms < into->first_ms) into->first_ms = next->first_ms;
    if (next->last_ms > into->last_ms) into->last_ms = next->last_ms;
    into->size = next->size;
    into->lines = next->lines;
}

void output_times_add(struct output_times *times, const struct output_note *note)
{
    if (times->n && times->v[times->n - 1].size == note->size) {
        merge(&times->v[times->n - 1], note);
        return;
    }
    ARRAY_GROW(times->v, times->n + 1, times->cap);
    times->v[times->n++] = *note;
}

/* ---------------- writing ---------------- */

void output_note_write(struct buf *out, const struct output_note *previous, const struct output_note *note)
{
    buf_addf(out, "%lld %lld %lld %lld\n", (long long)(note->first_ms - previous->last_ms),
             (long long)(note->last_ms - note->first_ms), (long long)(note->size - previous->size),
             (long long)(note->size - note->lines));
}

/* Merges the neighbors that together span at most this share of their age. */
static void thin(struct output_times *times, double share, int64_t now_ms)
{
    assert(times->n > 1);
    uint32_t kept = 1;
    for (uint32_t i = 1; i < times->n; i++) {
        struct output_note both = times->v[kept - 1];
        merge(&both, &times->v[i]);

        /* A note from the future counts as new, so a large enough share merges everything. */
        int64_t age_ms = both.last_ms < now_ms ? now_ms - both.last_ms : 1;
        if ((double)(both.last_ms - both.first_ms) <= share * (double)age_ms)
            times->v[kept - 1] = both;
        else
            times->v[kept++] = times->v[i];
    }
    times->n = kept;
}

void output_times_write(struct buf *out, struct output_times *times, int64_t now_ms)
{
    size_t start = out->len;
    double share = FINEST_SHARE;
    for (;;) {
        buf_adds(out, OUTPUT_TIMES_HEADER);
        struct output_note previous = { 0 };
        for (uint32_t i = 0; i < times->n; i++) {
            output_note_write(out, &previous, &times->v[i]);
            previous = times->v[i];
        }
        if (out->len - start <= THINNED_BYTES) return;

        out->len = start;
        for (uint32_t before = times->n; times->n == before;) {
            thin(times, share, now_ms);
            share *= SHARE_STEP;
        }
    }
}

/* ---------------- reading ---------------- */

static bool take_number(struct str *line, int64_t min, int64_t *ret)
{
    return text_parse_i64(str_cut(line, ' '), ret) && *ret >= min && *ret <= MAX_NUMBER;
}

/* Turns *note into the one that follows it. */
static bool parse_note(struct str line, struct output_note *note)
{
    int64_t pause_ms, span_ms, n_new, n_unfinished;
    if (!take_number(&line, -MAX_NUMBER, &pause_ms) || !take_number(&line, 0, &span_ms)) return false;
    if (!take_number(&line, 0, &n_new) || !take_number(&line, 0, &n_unfinished) || line.n) return false;
    if (note->size + n_new - n_unfinished < note->lines) return false;

    note->first_ms = note->last_ms + pause_ms;
    note->last_ms = note->first_ms + span_ms;
    note->size += n_new;
    note->lines = note->size - n_unfinished;
    return true;
}

bool output_times_parse(struct str text, struct output_times *times)
{
    if (text.n > OUTPUT_TIMES_BYTES || !str_has_prefix(text, OUTPUT_TIMES_HEADER)) return false;
    (void)str_cut(&text, '\n');

    /* The agent may be writing the last line. */
    while (text.n && text.p[text.n - 1] != '\n') text.n--;
    for (struct output_note note = { 0 }; text.n && parse_note(str_cut(&text, '\n'), &note);)
        output_times_add(times, &note);
    return true;
}
