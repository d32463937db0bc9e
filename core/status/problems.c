#include "core/status/problems.h"

#include "core/base/limits.h"
#include "core/base/logline.h"
#include "core/base/map.h"
#include "core/sched/sched_impl.h"
#include "core/usage/rows.h"

#include <assert.h>
#include <utlist.h>

const struct problem_kind_info problem_kinds[PROBLEM_KINDS] = {
#define PROBLEM(constant, name, subject, level, warm_up_secs, title)                                                   \
    { name, title, SUBJECT_##subject, API_PROBLEM_LEVEL_##level, warm_up_secs },
#include "core/status/problem_kinds.def"
};

struct entry {
    struct map_link by_id; /* first member */
    struct problem problem;
    struct buf id, path, reason;
    bool has_series;
    struct entry *prev, *next; /* in kind_state.without_series */
};

struct kind_state {
    struct stat *count;
    struct entry *without_series; /* those beyond LIMIT_PROBLEMS_NAMED, the oldest first */
};

struct problems {
    struct map entries;
    struct cursor *cursors;
    struct kind_state kinds[PROBLEM_KINDS];
    bool is_examined[SUBJECT_JOB + 1];
};

static struct str write_id(enum problem_kind kind, struct str subject, struct buf *out)
{
    buf_adds(out, problem_kinds[kind].name);
    if (subject.n) buf_addc(out, '/');
    buf_add_str(out, subject);
    return buf_str(out);
}

static struct entry *find_entry(const struct sched *s, enum problem_kind kind, struct str subject)
{
    if (!problems_count(s, kind)) return NULL;
    struct buf id = { 0 };
    struct entry *e = (struct entry *)map_find(&s->problems->entries, write_id(kind, subject, &id));
    buf_release(&id);
    return e;
}

/* ---------------- reading ---------------- */

bool problems_are_complete(const struct sched *s, enum problem_kind kind, int64_t mono_ms)
{
    const struct problem_kind_info *info = &problem_kinds[kind];
    if (!s->connected || !s->problems->is_examined[info->subject]) return false;
    return mono_ms - s->connected_ms >= (int64_t)info->warm_up_secs * 1000;
}

const struct problem *problem_find(const struct sched *s, struct str id)
{
    const struct entry *e = (const struct entry *)map_find(&s->problems->entries, id);
    return e ? &e->problem : NULL;
}

const struct problem *problem_of(const struct sched *s, enum problem_kind kind, struct str subject)
{
    const struct entry *e = find_entry(s, kind, subject);
    return e ? &e->problem : NULL;
}

uint32_t problems_count(const struct sched *s, enum problem_kind kind)
{
    return (uint32_t)stat_get(s->problems->kinds[kind].count);
}

void problems_walk(const struct sched *s, struct cursor *c)
{
    struct problems *all = s->problems;
    cursor_begin(c, &all->cursors, all->entries.first, map_count(&all->entries));
}

const struct problem *problems_next(struct cursor *c)
{
    const struct entry *e = c->at;
    if (!e) return NULL;
    cursor_advance(c, e->by_id.next);
    return &e->problem;
}

/* ---------------- metrics ---------------- */

/* Adds or removes the series that names the job or the host. */
static void set_series(struct sched *s, struct entry *e, bool has_series)
{
    e->has_series = has_series;
    if (!e->problem.subject.n) return;

    struct buf name = { 0 };
    buf_adds(&name, problem_kinds[e->problem.kind].subject == SUBJECT_JOB ? "job_problem_" : "host_problem_");
    for (uint32_t i = 0; i < e->problem.id.n; i++) {
        /* An agent chooses its host name, which must not break a line of /vars. */
        unsigned char c = (unsigned char)e->problem.id.p[i];
        if (c > ' ' && c <= '~' && c != '%')
            buf_addc(&name, (char)c);
        else
            buf_addf(&name, "%%%02X", c);
    }

    if (has_series)
        stat_set(stats_int_untracked(s->stats, buf_cstr(&name)), 1);
    else
        stats_remove(s->stats, buf_cstr(&name));
    buf_release(&name);
}

static void add_to_metrics(struct sched *s, struct entry *e)
{
    struct kind_state *kind = &s->problems->kinds[e->problem.kind];
    stat_add(kind->count, 1);
    if (stat_get(kind->count) <= LIMIT_PROBLEMS_NAMED)
        set_series(s, e, true);
    else
        DL_APPEND(kind->without_series, e);
}

static void remove_from_metrics(struct sched *s, struct entry *e)
{
    struct kind_state *kind = &s->problems->kinds[e->problem.kind];
    stat_add(kind->count, -1);
    if (!e->has_series) {
        DL_DELETE(kind->without_series, e);
        return;
    }
    set_series(s, e, false);

    struct entry *heir = kind->without_series;
    if (!heir) return;
    DL_DELETE(kind->without_series, heir);
    set_series(s, heir, true);
}

/* ---------------- reporting ---------------- */

static struct str write_path(enum problem_kind kind, struct str subject, struct buf *out)
{
    if (kind == PROBLEM_RELEASE_FAILED)
        buf_addf(out, "/applications/%.*s", STR_ARG(subject));
    else if (problem_kinds[kind].subject == SUBJECT_JOB)
        buf_addf(out, "/scheduler/%.*s", STR_ARG(subject));
    else if (problem_kinds[kind].subject == SUBJECT_AGENT || kind == PROBLEM_NO_USABLE_AGENT)
        buf_adds(out, "/scheduler?view=agents");
    else
        buf_adds(out, "/scheduler");
    return buf_str(out);
}

static struct entry *begin_problem(struct sched *s, enum problem_kind kind, struct str subject, int64_t since_ms)
{
    struct entry *e = xcalloc(1, sizeof(*e));
    struct str id = write_id(kind, subject, &e->id);
    e->problem = (struct problem){ .id = id,
                                   .kind = kind,
                                   .subject = { id.p + id.n - subject.n, subject.n },
                                   .since_ms = since_ms,
                                   .path = write_path(kind, subject, &e->path) };
    map_add(&s->problems->entries, &e->by_id, id);
    add_to_metrics(s, e);

    struct str none = { 0 };
    enum problem_subject about = problem_kinds[kind].subject;
    usage_count(s, about == SUBJECT_JOB ? subject : none, about == SUBJECT_AGENT ? subject : none,
                &(struct usage_row){ .has_problem = true, .problem = kind });
    return e;
}

static void free_entry(struct problems *all, struct entry *e)
{
    cursors_skip(all->cursors, e, e->by_id.next);
    buf_release(&e->id);
    buf_release(&e->path);
    buf_release(&e->reason);
    map_delete(&all->entries, e);
}

void problem_end(struct sched *s, enum problem_kind kind, struct str subject)
{
    struct entry *e = find_entry(s, kind, subject);
    if (!e) return;

    logline(LOG_INFO, "problem-ended", "id=%s", log_value(e->problem.id).text);
    remove_from_metrics(s, e);
    free_entry(s->problems, e);
}

void problem_set(struct sched *s, enum problem_kind kind, struct str subject, int64_t since_ms, struct str reason)
{
    assert(problem_kinds[kind].subject != SUBJECT_CLUSTER || !subject.n);
    if (!reason.p) {
        problem_end(s, kind, subject);
        return;
    }

    struct entry *e = find_entry(s, kind, subject);
    if (!e) {
        e = begin_problem(s, kind, subject, since_ms);
        logline(LOG_INFO, "problem-began", "id=%s reason=%s", log_value(e->problem.id).text, log_value(reason).text);
    }
    assert(reason.p != e->problem.reason.p);
    buf_set(&e->reason, utf8_cut(reason, LIMIT_PROBLEM_REASON_BYTES));
    e->problem.reason = buf_str(&e->reason);
}

void problems_note_examined(struct sched *s, enum problem_subject subject)
{
    s->problems->is_examined[subject] = true;
}

/* ---------------- the feature ---------------- */

static void init(struct sched *s)
{
    struct problems *all = s->problems;
    all->is_examined[SUBJECT_CLUSTER] = all->is_examined[SUBJECT_SCHEDULER] = true; /* they need no walk */
    for (int kind = 0; kind < PROBLEM_KINDS; kind++) {
        struct str name = arena_strf(&s->step.scratch, "problems_%s", problem_kinds[kind].name);
        all->kinds[kind].count = stats_int_untracked(s->stats, name.p);
    }
}

static void release(struct sched *s)
{
    struct problems *all = s->problems;
    while (all->entries.first) free_entry(all, (struct entry *)all->entries.first);
}

const struct sched_feature problems_feature = { .state = FEATURE_STATE(problems), .init = init, .release = release };
