/* getClusterStatus. */
#include "core/base/limits.h"
#include "core/maintenance/maintenance.h"
#include "core/placement/placement.h"
#include "core/sched/read.h"
#include "core/status/problems.h"
#include "core/status/status.h"
#include "core/thrift/job_key.h"

struct survey {
    struct batched_read read; /* its cursor is in the offers, and at last in the problems */
    struct attention_search search;
    struct str role; /* unset: all */
    bool is_at_problems;
    struct {
        struct api_problem *v; /* NULL, or LIMIT_PROBLEMS_NAMED places */
        uint32_t n;
    } problems[PROBLEM_KINDS];
    uint32_t n_problems, n_omitted;
};

static struct api_problem describe_problem(const struct problem *p, struct arena *a)
{
    const struct problem_kind_info *kind = &problem_kinds[p->kind];
    struct api_problem out = { .id = arena_str(a, p->id),
                               .kind = str_c(kind->name),
                               .title = str_c(kind->title),
                               .reason = arena_str(a, p->reason),
                               .path = arena_str(a, p->path) };
    THRIFT_SET(&out, level, kind->level);
    THRIFT_SET(&out, since_ms, p->since_ms);

    struct str subject = arena_str(a, p->subject);
    if (kind->subject == SUBJECT_AGENT) out.host = subject;
    if (kind->subject == SUBJECT_SCHEDULER) out.scheduler = subject;
    struct api_job_key job = job_key_split(subject);
    if (kind->subject == SUBJECT_JOB) out.job = thrift_clone(&api_job_key_desc, &job, a);
    return out;
}

static void gather_problem(struct survey *v, const struct problem *p)
{
    struct str job = p->subject;
    if (v->role.p && problem_kinds[p->kind].subject == SUBJECT_JOB && !str_eq(str_cut(&job, '/'), v->role)) return;

    if (v->problems[p->kind].n == LIMIT_PROBLEMS_NAMED) {
        v->n_omitted++;
        return;
    }
    struct arena *a = &v->read.arena;
    if (!v->problems[p->kind].v) v->problems[p->kind].v = ARENA_ARRAY(a, struct api_problem, LIMIT_PROBLEMS_NAMED);
    v->problems[p->kind].v[v->problems[p->kind].n++] = describe_problem(p, a);
    v->n_problems++;
}

static bool survey_next_batch(struct sched *s, struct batched_read *r)
{
    struct survey *v = (struct survey *)r;
    if (!v->is_at_problems) {
        for (int i = 0; r->cursor.at && i < LIMIT_READ_ROWS; i++)
            calendar_note_offer(s, placement_next_offer(&r->cursor));
        if (r->cursor.at || attention_next_batch(&v->search, s)) return true;
        v->is_at_problems = true;
        problems_walk(s, &r->cursor);

        /* This step may have done a whole batch already. */
        if (r->cursor.left > LIMIT_PROBLEMS_NAMED) return true;
    }
    for (int i = 0; r->cursor.at && i < LIMIT_READ_ROWS; i++) gather_problem(v, problems_next(&r->cursor));
    return r->cursor.at != NULL;
}

static void list_problems(const struct survey *v, struct api_cluster_status_result *result, struct arena *a)
{
    THRIFT_SET(result, problems, ARENA_ARRAY(a, struct api_problem, v->n_problems));
    THRIFT_SET(result, omitted_problems, (int32_t)v->n_omitted);
    for (int kind = 0; kind < PROBLEM_KINDS; kind++)
        for (uint32_t i = 0; i < v->problems[kind].n; i++)
            result->problems[result->n_problems++] = v->problems[kind].v[i];
}

static void finish_survey(struct command *c, struct batched_read *r)
{
    struct api_cluster_status_result *result = ((struct survey *)r)->search.result;
    THRIFT_SET(result, connected_to_mesos, c->s->connected);
    THRIFT_SET(result, maintenance, calendar_list(c->s, &result->n_maintenance, c->a));
    notices_describe(c->s, result, c->a);
    list_problems((struct survey *)r, result, c->a);
    command_result(c)->cluster_status_result = result;
}

static const struct batched_read_kind survey_kind = { survey_next_batch, finish_survey };

void cmd_get_cluster_status(struct command *c)
{
    if (!command_ready(c)) return;
    struct survey *v = xcalloc(1, sizeof(*v));
    struct str role = ((const struct api_get_cluster_status_args *)c->args)->role;
    v->read.image = image_open(c->s->store, 0);
    attention_begin(&v->search, v->read.image, role, &v->read.arena);
    v->search.with_notices = true;
    v->role = arena_str(&v->read.arena, role);
    placement_walk_offers(c->s, &v->read.cursor);
    batched_read_start(c, &v->read, &survey_kind);
}
