#include "core/launch/placeholders.h"

#include "core/thrift/command_task.h"
#include "core/thrift/job_key.h"

#include <ctype.h>

/* `word` is the text between two percent signs. */
static bool recognize(struct str word, struct placeholder *ret)
{
    static const char *const keywords[] = {
        [PLACEHOLDER_HOST] = "host", [PLACEHOLDER_INSTANCE] = "instance",   [PLACEHOLDER_JOB] = "job",
        [PLACEHOLDER_PORT] = "port", [PLACEHOLDER_HOST_PORT] = "host_port", [PLACEHOLDER_SECRET] = "secret",
    };
    struct str name = word, keyword = str_cut(&name, ':');
    for (enum placeholder_kind kind = PLACEHOLDER_HOST; kind <= PLACEHOLDER_SECRET; kind++) {
        if (!str_eq(keyword, str_c(keywords[kind]))) continue;
        *ret = (struct placeholder){ kind, name, { word.p - 1, word.n + 2 } };
        if (kind < PLACEHOLDER_PORT) return keyword.n == word.n;

        /* Prose such as "100%port: 80, or 5%" is no placeholder. */
        for (uint32_t i = 0; i < name.n; i++)
            if (isspace((unsigned char)name.p[i])) return false;
        return name.n > 0;
    }
    return false;
}

bool placeholder_next(struct str *rest, struct placeholder *ret)
{
    if (!rest->n) return false;
    const char *end = rest->p + rest->n;
    for (const char *open = memchr(rest->p, '%', rest->n), *close; open; open = close) {
        close = memchr(open + 1, '%', (size_t)(end - open - 1));
        if (close && recognize((struct str){ open + 1, (uint32_t)(close - open - 1) }, ret)) {
            *rest = (struct str){ close + 1, (uint32_t)(end - close - 1) };
            return true;
        }
    }
    return false;
}

bool placeholders_name_secret(struct str text)
{
    for (struct placeholder p; placeholder_next(&text, &p);)
        if (p.kind == PLACEHOLDER_SECRET) return true;
    return false;
}

static struct str value_of(const struct placeholder *p, const struct placeholder_values *values, struct arena *a)
{
    if (p->kind == PLACEHOLDER_HOST) return values->host;
    if (p->kind == PLACEHOLDER_INSTANCE) return arena_strf(a, "%d", values->instance);
    if (p->kind == PLACEHOLDER_JOB) return job_key_text(values->job, a);
    if (p->kind == PLACEHOLDER_SECRET) {
        const struct secret *secret = secret_list_find(values->secrets, p->name);
        return secret ? secret->value : p->whole;
    }

    for (uint32_t i = 0; i < values->n_ports; i++) {
        if (!str_eq(values->ports[i].name, p->name)) continue;
        int32_t port = values->ports[i].host_port;
        if (p->kind == PLACEHOLDER_PORT) port = command_task_listen_port(values->command, p->name, port);
        return arena_strf(a, "%d", port);
    }
    return p->whole;
}

struct str placeholders_expand(struct str text, const struct placeholder_values *values, struct arena *a)
{
    struct buf out = { 0 };
    struct placeholder p;
    for (const char *done = text.p; placeholder_next(&text, &p); done = text.p) {
        buf_add(&out, done, (size_t)(p.whole.p - done));
        buf_add_str(&out, value_of(&p, values, a));
    }
    buf_add_str(&out, text);

    return buf_take(&out, a);
}
