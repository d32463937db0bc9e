#include "admin/client/lib/line_diff.h"

#include "core/base/arena.h"

/* The table of common subsequences takes 2 bytes a cell. Its shorter side has at most 8192 lines, so lengths fit. */
enum { CONTEXT_LINES = 2, MAX_CELLS = 1 << 26 };

struct lines {
    struct str *v; /* each with its newline, if it has one */
    uint32_t n;
};

struct edit {
    char sign; /* ' ', '-' or '+' */
    struct str line;
};

struct script {
    struct edit *v;
    uint32_t n;
};

static struct lines split_lines(struct str text, struct arena *a)
{
    uint32_t most = 1;
    for (uint32_t i = 0; i < text.n; i++) most += text.p[i] == '\n';
    struct lines lines = { ARENA_ARRAY(a, struct str, most), 0 };
    while (text.n) {
        struct str line = str_cut(&text, '\n');
        lines.v[lines.n++] = (struct str){ line.p, (uint32_t)(text.p - line.p) };
    }
    return lines;
}

static void add_edits(struct script *s, char sign, const struct str *lines, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++) s->v[s->n++] = (struct edit){ sign, lines[i] };
}

/* Keeps a longest common subsequence. common[i * width + k] is its length for the lines from i and from k on. */
static void add_shortest_edits(struct script *s, struct lines old, struct lines new, struct arena *a)
{
    size_t width = (size_t) new.n + 1;
    uint32_t i = 0, k = 0;
    if (((size_t)old.n + 1) * width <= MAX_CELLS) {
        uint16_t *common = ARENA_ARRAY(a, uint16_t, (old.n + 1) * width);
        for (size_t x = old.n; x-- > 0;)
            for (size_t y = new.n; y-- > 0;) {
                uint16_t *cell = &common[x * width + y], longer = cell[1] > cell[width] ? cell[1] : cell[width];
                *cell = str_eq(old.v[x], new.v[y]) ? (uint16_t)(cell[width + 1] + 1) : longer;
            }

        while (i < old.n && k < new.n) {
            const uint16_t *cell = &common[i * width + k];
            if (str_eq(old.v[i], new.v[k])) {
                add_edits(s, ' ', &old.v[i++], 1);
                k++;
            } else if (cell[width] >= cell[1]) {
                add_edits(s, '-', &old.v[i++], 1);
            } else {
                add_edits(s, '+', &new.v[k++], 1);
            }
        }
    }
    add_edits(s, '-', old.v + i, old.n - i);
    add_edits(s, '+', new.v + k, new.n - k);
}

static struct script compare_lines(struct lines old, struct lines new, struct arena *a)
{
    uint32_t shorter = old.n < new.n ? old.n : new.n, head = 0, tail = 0;
    while (head < shorter && str_eq(old.v[head], new.v[head])) head++;
    while (head + tail < shorter && str_eq(old.v[old.n - 1 - tail], new.v[new.n - 1 - tail])) tail++;

    struct script s = { ARENA_ARRAY(a, struct edit, old.n + new.n + 1), 0 };
    add_edits(&s, ' ', old.v, head);
    add_shortest_edits(&s, (struct lines){ old.v + head, old.n - head - tail },
                       (struct lines){ new.v + head, new.n - head - tail }, a);
    add_edits(&s, ' ', old.v + old.n - tail, tail);
    return s;
}

static bool is_near_change(const struct script *s, uint32_t at)
{
    for (uint32_t i = at > CONTEXT_LINES ? at - CONTEXT_LINES : 0; i < s->n && i <= at + CONTEXT_LINES; i++)
        if (s->v[i].sign != ' ') return true;
    return false;
}

static bool ends_with_newline(struct str text)
{
    return text.n && text.p[text.n - 1] == '\n';
}

void line_diff(struct buf *out, const char *indent, struct str before, struct str after)
{
    struct arena a = { 0 };
    /* A missing newline at the end is worth showing only if it is the change. */
    if (!ends_with_newline(before) && !ends_with_newline(after) && before.n && after.n) {
        struct buf both = { 0 };
        buf_add_str(&both, before);
        buf_addc(&both, '\n');
        buf_add_str(&both, after);
        buf_addc(&both, '\n');
        struct str copy = buf_take(&both, &a);
        before = (struct str){ copy.p, before.n + 1 };
        after = (struct str){ copy.p + before.n, after.n + 1 };
    }

    struct script s = compare_lines(split_lines(before, &a), split_lines(after, &a), &a);
    bool in_hunk = false;
    for (uint32_t i = 0, number = 1; i < s.n; number += s.v[i++].sign != '-') {
        bool is_shown = is_near_change(&s, i);
        if (is_shown && !in_hunk) buf_addf(out, "%s@@ line %u\n", indent, number);
        in_hunk = is_shown;
        if (!is_shown) continue;

        buf_addf(out, "%s%c ", indent, s.v[i].sign);
        buf_add_str(out, s.v[i].line);
        if (!ends_with_newline(s.v[i].line)) buf_addf(out, "\n%s\\ No newline at the end\n", indent);
    }
    arena_release(&a);
}
