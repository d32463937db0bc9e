#include "core/store/job_names.h"

#include "core/store/store_impl.h"

#include <assert.h>
#include <utlist.h>

/* A role, an environment or a whole key. It exists as long as a job has it. */
struct job_name {
    struct map_link by_text;
    struct job_name *parent; /* NULL for a role */
    uint32_t n_jobs;         /* at or below it */
    struct job_entry *jobs;  /* of a whole key */
};

static struct job_name *find_name(const struct store *s, struct str folded)
{
    struct map_link *l = map_find(&s->job_names, folded);
    return l ? container_of(l, struct job_name, by_text) : NULL;
}

static struct job_name *count_name(struct store *s, struct str folded, struct job_name *parent)
{
    struct job_name *name = find_name(s, folded);
    if (!name) {
        name = map_add_new(&s->job_names, folded, sizeof(*name));
        name->parent = parent;
    }
    name->n_jobs++;
    return name;
}

void job_name_add(struct store *s, struct job_entry *j)
{
    struct str text = j->pub.text;
    char *folded = xmalloc(text.n + 1);
    for (uint32_t i = 0; i < text.n; i++) folded[i] = name_fold(text.p[i]);

    /* Keys in an old log were not validated, so the parts are taken from the text. */
    struct job_name *name = NULL;
    for (uint32_t i = 0; i <= text.n; i++)
        if (i == text.n || folded[i] == '/') name = count_name(s, (struct str){ folded, i }, name);
    assert(name);
    j->name = name;
    if (str_eq(text, name->by_text.key))
        DL_PREPEND2(name->jobs, j, namesake_prev, namesake_next);
    else
        DL_APPEND2(name->jobs, j, namesake_prev, namesake_next);
    free(folded);
}

void job_name_remove(struct store *s, struct job_entry *j)
{
    DL_DELETE2(j->name->jobs, j, namesake_prev, namesake_next);
    for (struct job_name *name = j->name, *parent; name; name = parent) {
        parent = name->parent;
        if (--name->n_jobs) continue;
        map_delete(&s->job_names, name);
    }
}

bool store_has_name(const struct store *s, struct str folded)
{
    return find_name(s, folded) != NULL;
}

const struct job *store_job_named(const struct store *s, struct str folded)
{
    const struct job_name *name = find_name(s, folded);
    return name && name->jobs ? &name->jobs->pub : NULL;
}

const struct job *store_next_namesake(const struct job *j)
{
    const struct job_entry *next = ((const struct job_entry *)j)->namesake_next;
    return next ? &next->pub : NULL;
}
