#include "admin/client/lib/event_stream.h"

#include <stdio.h>

static void on_block(struct event_stream *s, struct str block)
{
    struct str kind = STR(""), data = STR(""), id = STR("");
    while (block.n) {
        struct str value = str_cut(&block, '\n'), name = str_cut(&value, ':');
        if (str_eq(name, STR("event"))) kind = str_trim(value);
        if (str_eq(name, STR("data"))) data = str_trim(value);
        if (str_eq(name, STR("id"))) id = str_trim(value);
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
