#include "admin/api/events/filter.h"

#include "net/url.h"

static const char *const kind_names[EVENT_KINDS] = { "task", "update", "host", "job" };

static bool read_kinds(struct str list, unsigned *ret)
{
    while (list.n) {
        struct str name = str_cut(&list, ',');
        int kind = 0;
        while (kind < EVENT_KINDS && !str_eq(name, str_c(kind_names[kind]))) kind++;
        if (kind == EVENT_KINDS) return false;
        *ret |= 1u << kind;
    }
    return true;
}

static bool read_job(struct event_filter *f, struct str parameter)
{
    struct buf job = { 0 };
    if (query_param(parameter, "job", &job) != 0) return true;
    if (f->n_jobs == LIMIT_EVENT_JOBS) {
        buf_release(&job);
        return false;
    }
    f->jobs[f->n_jobs++] = job;
    return true;
}

const char *event_filter_read(struct str query, struct event_filter *ret)
{
    struct buf kinds = { 0 };
    bool ok = query_param(query, "kind", &kinds) != 0 || read_kinds(buf_view(&kinds), &ret->kinds);
    buf_release(&kinds);
    if (!ok) return "kind must be task, update, host or job";
    (void)query_param(query, "role", &ret->role);
    while (query.n)
        if (!read_job(ret, str_cut(&query, '&'))) return "too many job parameters";
    return NULL;
}

void event_filter_release(struct event_filter *f)
{
    buf_release(&f->role);
    for (uint32_t i = 0; i < f->n_jobs; i++) buf_release(&f->jobs[i]);
    *f = (struct event_filter){ 0 };
}

/* Whether the subject begins with the key. In the id of a task, '-' stands for the '/' of keys, so that this may take
 * the task of another job for one of ours; clients ignore ids that they do not know. */
static bool begins(const struct event *e, const struct buf *key)
{
    if (e->subject.n <= key->len) return false;
    for (size_t i = 0; i < key->len; i++) {
        char c = (char)key->data[i];
        if (e->subject.p[i] != (e->removed && c == '/' ? '-' : c)) return false;
    }
    return e->subject.p[key->len] == (e->removed ? '-' : '/');
}

static bool is_of_job(const struct event *e, const struct buf *job)
{
    return e->removed ? begins(e, job) : str_eq(e->subject, buf_view(job));
}

bool event_filter_matches(const struct event_filter *f, const struct event *e)
{
    if (f->kinds && !(f->kinds & 1u << e->kind)) return false;
    if ((f->role.len || f->n_jobs) && e->kind == EVENT_HOST) return false;
    if (f->role.len && !begins(e, &f->role)) return false;
    for (uint32_t i = 0; i < f->n_jobs; i++)
        if (is_of_job(e, &f->jobs[i])) return true;
    return !f->n_jobs;
}
