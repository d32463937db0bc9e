/* Hands work to the server, enforces its time limit, and passes its result on. */
#include "core/platform/backup/offsite/offsite_impl.h"

#include <assert.h>

struct offsite_work *offsite_work_copy(const struct offsite_work *work, struct arena *a)
{
    struct offsite_work *copy = ARENA_COPY(a, work);
    struct str *texts[] = {
        &copy->item, &copy->job, &copy->cluster, &copy->series, &copy->transfer_id, &copy->copy_id
    };
    for (size_t i = 0; i < sizeof(texts) / sizeof(struct str *); i++) *texts[i] = arena_str(a, *texts[i]);

    copy->names = ARENA_ARRAY(a, struct str, work->n_names);
    for (uint32_t i = 0; i < work->n_names; i++) copy->names[i] = arena_str(a, work->names[i]);
    copy->notes = ARENA_ARRAY(a, struct str, work->n_notes);
    for (uint32_t i = 0; i < work->n_notes; i++) copy->notes[i] = arena_str(a, work->notes[i]);
    return copy;
}

struct offsite_work offsite_work_of_removal(const struct api_offsite_copy *copies, uint32_t n, struct arena *a)
{
    struct offsite_work work = { .task = OFFSITE_FORGET,
                                 .names = ARENA_ARRAY(a, struct str, n),
                                 .notes = ARENA_ARRAY(a, struct str, n) };
    for (uint32_t i = 0; i < n; i++) {
        work.names[work.n_names++] = copies[i].id;
        if (copies[i].note_id.n) work.notes[work.n_notes++] = copies[i].note_id;
    }
    return work;
}

static void add_effect(struct sched *s, const struct offsite_work *work)
{
    struct offsite_work *copy = offsite_work_copy(work, &s->step.update->arena);
    step_effect(&s->step, EFFECT_OFFSITE)->offsite = copy;
}

void lane_cancel(struct sched *s, struct lane *lane, const char *why)
{
    assert(lane->work);
    lane->why_cancelled = arena_str(&lane->arena, str_c(why));
    if (lane->work->transfer_id.p) transfer_abort(s, lane->work->transfer_id, why);
    add_effect(s, &(struct offsite_work){ .id = lane->work->id, .task = OFFSITE_CANCEL });
}

static void on_deadline(struct sched *s, struct sched_timer *t)
{
    struct lane *lane = container_of(t, struct lane, deadline);
    long long secs = lane->limit_ms / 1000;
    lane->has_timed_out = true;
    lane_cancel(s, lane, arena_textf(&s->step.scratch, "it has reached its time limit of %lld seconds", secs));
}

void lane_start(struct sched *s, struct lane *lane, struct offsite_work work, int64_t limit_ms,
                void (*on_result)(struct sched *s, struct lane *lane, const struct offsite_result *result))
{
    work.id = ++s->offsite->last_work_id;
    lane->work = offsite_work_copy(&work, &lane->arena);
    lane->on_result = on_result;
    lane->limit_ms = limit_ms;
    lane->why_cancelled = (struct str){ 0 };
    lane->has_timed_out = lane->has_given_way = false;
    if (limit_ms) sched_timer_set(s, &lane->deadline, TIMER_NEEDS_NOTHING, limit_ms, on_deadline);
    add_effect(s, &work);
}

/* The error of cancelled work: why it was cancelled, followed by restic's message, which may be empty. */
static struct str explain(struct sched *s, const struct lane *lane, struct str error)
{
    struct arena *a = &s->step.scratch;
    const struct api_volume_transfer *t = transfer_find(s, lane->work->transfer_id);
    struct str cause = t && t->phase == API_TRANSFER_PHASE_FAILED ? t->message : lane->why_cancelled;
    if (cause.n && error.n)
        error = arena_strf(a, "%.*s (%.*s)", STR_ARG(cause), STR_ARG(error));
    else if (cause.n)
        error = cause;
    return arena_str(a, utf8_cut(error, LIMIT_OFFSITE_ERROR_BYTES));
}

void lanes_take_result(struct sched *s, const struct offsite_result *result)
{
    struct lane *lane = s->offsite->lanes;
    while (!lane->work || lane->work->id != result->id) {
        lane++;
        assert(lane < s->offsite->lanes + LANES);
    }
    sched_timer_cancel(s, &lane->deadline);

    struct offsite_result explained = *result;
    if (result->error.p) explained.error = explain(s, lane, result->error);
    if (result->error.p && lane->work->transfer_id.p) transfer_abort(s, lane->work->transfer_id, explained.error.p);

    arena_join(&s->step.scratch, &lane->arena);
    lane->on_result(s, lane, &explained);
    if (lane->work->id == result->id) lane->work = NULL;
    offsite_sweep_soon(s);
}
