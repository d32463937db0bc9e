/* An unused --bind is allowed, and so is an unbound {{name}}. If the two nearly match, one of them is a typo. */
#include "admin/client/jobfile/jobfile_impl.h"
#include "admin/client/lib/typos.h"

#include <ctype.h>

/* Commands and files contain Go's templates: {{.Name}}, {{$x}}, {{json .}}, {{end}}. */
static bool is_foreign(struct str name)
{
    if (is_listed(name, "end else break continue")) return true;

    if (!name.n || name.p[0] == '.' || name.p[0] == '-') return true;
    for (uint32_t i = 0; i < name.n; i++)
        if (!isalnum((unsigned char)name.p[i]) && !strchr("_-.", name.p[i])) return true;
    return false;
}

static void check_text(struct source *s, const struct node *n, struct str text, const struct texts *unused)
{
    for (struct str whole; jobspec_next_unbound(&text, &whole);) {
        struct str name = str_trim((struct str){ whole.p + 2, whole.n - 4 });
        if (is_foreign(name)) continue;
        for (uint32_t i = 0; i < unused->n; i++)
            if (names_are_near(name, str_c(unused->v[i])))
                source_error(s, n->source.p, "%.*s is not bound, and --bind %s is not used. Spell both the same way.",
                             STR_ARG(whole), unused->v[i]);
    }
}

void reject_mistyped_binds(struct source *s, const struct node *job, const struct texts *unused)
{
    if (!unused->n) return;
    for (const struct node *n = job; n && !s->status; n = node_walk(job, n)) {
        check_text(s, n, n->name, unused);
        check_text(s, n, n->string, unused);
    }
}
