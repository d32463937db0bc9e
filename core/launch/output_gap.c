#include "core/launch/output_gap.h"

#include <assert.h>

bool output_can_have_gap(struct str path)
{
    struct str name = path;
    while (path.n) name = str_cut(&path, '/');
    return str_eq(name, STR("stdout")) || str_eq(name, STR("stderr"));
}

bool output_needs_mark(struct str data, int64_t from, int64_t to)
{
    if (!data.n || to < OUTPUT_HEAD_BYTES) return false;

    /* It may contain a part of the mark, or end with the line that the mark has cut. */
    if (from < OUTPUT_MARK_END) return true;

    /* After the mark, trimming only turns bytes into zeros. So text costs no second request. */
    return memchr(data.p, 0, data.n) != NULL;
}

bool output_meets_gap(int64_t from, int64_t to, int64_t resume)
{
    return from < to && from < resume && to > OUTPUT_HEAD_BYTES;
}

/* The length up to and including the last newline; 0 if there is none. */
static uint32_t length_of_lines(struct str data)
{
    while (data.n && data.p[data.n - 1] != '\n') data.n--;
    return data.n;
}

struct str output_whole_lines(struct str data)
{
    uint32_t n = length_of_lines(data);
    if (n) data.n = n;
    return data;
}

struct str output_before_gap(struct str data, int64_t offset, int64_t resume)
{
    if (offset >= resume || offset + data.n < OUTPUT_HEAD_BYTES) return data;
    if (offset >= OUTPUT_HEAD_BYTES) return STR("");

    /* The line that the mark has cut counts as gone, unless nothing else would be left of the head. */
    struct str head = { data.p, (uint32_t)(OUTPUT_HEAD_BYTES - offset) };
    if (offset == 0) return output_whole_lines(head);
    return (struct str){ head.p, length_of_lines(head) };
}

void output_add_gap_line(struct buf *out, int64_t n_bytes)
{
    assert(n_bytes > 0);
    buf_addf(out, "\n[aurora: %lld bytes of output were removed here]\n", (long long)n_bytes);
}
