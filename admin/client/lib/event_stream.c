#include "admin/client/lib/event_stream.h"

#include <stdio.h>

/* The value if the line is this field. */
static bool field(struct str line, const char *name, struct str *ret)
{
    uint32_t n = (uint32_t)strlen(name);
    if (line.n < n + 1 || memcmp(line.p, name, n) != 0 || line.p[n] != ':') return false;
    *ret = str_trim((struct str){ line.p + n + 1, line.n - n - 1 });
    return true;
}

static void on_block(struct event_stream *s, struct str block)
{
    struct str kind = STR(""), data = STR(""), id = STR("");
    for (uint32_t at = 0; at < block.n;) {
        const char *end = memchr(block.p + at, '\n', block.n - at);
        struct str line = { block.p + at, end ? (uint32_t)(end - block.p) - at : block.n - at };
        (void)(field(line, "event", &kind) || field(line, "data", &data) || field(line, "id", &id));
        at += line.n + 1;
    }
    if (id.n && id.n < sizeof(s->last_id)) (void)snprintf(s->last_id, sizeof(s->last_id), "%.*s", STR_ARG(id));
    if (kind.n) s->on_event(kind, data, s->arg);
}

void event_stream_feed(struct event_stream *s, struct str piece)
{
    buf_add_str(&s->text, piece);
    size_t used = 0;
    for (const char *p = buf_cstr(&s->text), *end; (end = strstr(p + used, "\n\n")); used = (size_t)(end - p) + 2)
        on_block(s, (struct str){ p + used, (uint32_t)((size_t)(end - p) - used) });
    buf_consume(&s->text, used);
}
