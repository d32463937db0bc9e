#include "core/platform/network/traffic/evidence.h"

#include <assert.h>
#include <math.h>

enum { ENOUGH_REQUESTS = 20, ENOUGH_ERRORS = 5, DOUBTFUL_ERRORS = 2 };

/* The new rate must exceed the old one by this factor. */
#define CLEAR_FACTOR 1.25

/* The scores that a difference needs, in standard deviations. The first is high because each report is another chance
 * of a false alarm. test/unit/platform/error_evidence.c measures how often they misjudge. */
#define ABOVE_OLD_SCORE 3.6
#define ABOVE_LIMIT_SCORE 1.8
#define ONSET_SCORE 2.65

static struct tally sum_of(struct tally a, struct tally b)
{
    tally_add(&a, b);
    return a;
}

/* ---------------- scores ---------------- */

/* The likelihood-ratio statistic G against a true rate. Unlike the standard error, it also holds for few errors. */
static double deviance(struct tally t, double rate)
{
    double errors = (double)t.errors, successes = (double)(t.requests - t.errors), g = 0;
    if (t.errors > 0) g += errors * log(tally_rate(t) / rate);
    if (t.errors < t.requests) g += successes * log((1 - tally_rate(t)) / (1 - rate));
    return g > 0 ? 2 * g : 0;
}

/* By how many standard deviations the rate of `a` is above that of `b`; negative if it is below. */
static double score_above(struct tally a, struct tally b)
{
    double rate = tally_rate(sum_of(a, b));
    double score = sqrt(deviance(a, rate) + deviance(b, rate));
    return tally_rate(a) > tally_rate(b) ? score : -score;
}

static bool exceeds_limit(const struct evidence *e, struct tally t, double score)
{
    if (tally_rate(t) <= e->limit) return false;
    return e->limit <= 0 || sqrt(deviance(t, e->limit)) > score;
}

/* How much a period can tell: the standard deviation of the new version's errors, if both are equally good. */
static double weight_of(struct versions v)
{
    struct tally all = sum_of(v.new_tasks, v.old_tasks);
    if (!all.requests) return 0;
    double share = (double)v.new_tasks.requests / (double)all.requests;
    return sqrt((double)all.errors * (1 - tally_rate(all)) * share * (1 - share));
}

/* ---------------- verdicts ---------------- */

/* Whether the new rate is too high, although that may be chance. */
static bool is_suspect(const struct evidence *e, struct versions v)
{
    double rate = tally_rate(v.new_tasks);
    return rate > e->limit && rate > CLEAR_FACTOR * tally_rate(v.old_tasks);
}

static enum request_verdict verdict_on(const struct evidence *e, struct versions v, bool is_clearly_worse)
{
    if (!is_suspect(e, v) || v.new_tasks.errors < DOUBTFUL_ERRORS) return REQUESTS_ACCEPTED;
    if (v.new_tasks.requests < ENOUGH_REQUESTS) return REQUESTS_DOUBTED;
    if (v.new_tasks.errors < ENOUGH_ERRORS || !is_clearly_worse) return REQUESTS_ACCEPTED;
    return exceeds_limit(e, v.new_tasks, ABOVE_LIMIT_SCORE) ? REQUESTS_REJECTED : REQUESTS_ACCEPTED;
}

static struct versions open_periods(const struct evidence *e)
{
    return (struct versions){ sum_of(e->earlier.new_tasks, e->period.new_tasks),
                              sum_of(e->earlier.old_tasks, e->period.old_tasks) };
}

/* Scores each period by itself (Stouffer's method). In a plain sum, an outage would count against the version that had
 * more instances at its time. */
static enum request_verdict judge_side_by_side(const struct evidence *e, struct versions *ret_basis)
{
    double weight = weight_of(e->period);
    double scores = e->scores + weight * score_above(e->period.new_tasks, e->period.old_tasks);
    double weights = e->weights + weight * weight;
    *ret_basis = open_periods(e);
    return verdict_on(e, *ret_basis, scores > ABOVE_OLD_SCORE * sqrt(weights));
}

/* The larger sample of the old version, unless the other one shows an outage, which then excuses the new version. */
static struct tally old_baseline(const struct evidence *e)
{
    struct tally larger = e->old_last, smaller = e->old_beside_new;
    if (larger.requests < smaller.requests) larger = e->old_beside_new, smaller = e->old_last;
    return score_above(smaller, larger) > ONSET_SCORE ? smaller : larger;
}

static enum request_verdict judge_alone(const struct evidence *e, struct versions *ret_basis)
{
    struct versions v = *ret_basis = (struct versions){ e->bad_run, old_baseline(e) };

    /* Blame an outage if the errors began after the version had served well. A bad one fails from its start. */
    if (score_above(e->bad_run, e->good_run) > ONSET_SCORE) return REQUESTS_ACCEPTED;

    /* After a failover, the figures of the old version may be missing. */
    if (e->misses_history && v.old_tasks.requests < ENOUGH_REQUESTS) return verdict_on(e, v, false);

    /* An old version without errors is taken to be within the limit, however few requests it has had. */
    bool is_clearly_worse = score_above(v.new_tasks, v.old_tasks) > ABOVE_OLD_SCORE;
    if (!v.old_tasks.errors && exceeds_limit(e, v.new_tasks, ABOVE_OLD_SCORE)) is_clearly_worse = true;
    return verdict_on(e, v, is_clearly_worse);
}

enum request_verdict evidence_judge(const struct evidence *e, struct versions *ret_basis)
{
    enum request_verdict verdict = judge_side_by_side(e, ret_basis);
    if (verdict == REQUESTS_REJECTED || !e->is_alone) return verdict;
    return judge_alone(e, ret_basis);
}

/* ---------------- counting ---------------- */

static void extend_run(struct evidence *e, struct tally report)
{
    assert(report.errors >= 0 && report.errors <= report.requests);
    tally_add(&e->bad_run, report);
    if (tally_rate(e->bad_run) > e->limit) return;
    tally_add(&e->good_run, e->bad_run);
    e->bad_run = (struct tally){ 0 };
}

void evidence_add_side_by_side(struct evidence *e, struct versions report)
{
    e->is_alone = false;
    tally_add(&e->period.new_tasks, report.new_tasks);
    tally_add(&e->period.old_tasks, report.old_tasks);
    if (open_periods(e).new_tasks.requests) tally_add(&e->old_beside_new, report.old_tasks);
    extend_run(e, report.new_tasks);
}

void evidence_add_alone(struct evidence *e, struct tally report)
{
    e->is_alone = true;
    extend_run(e, report);
}

void evidence_end_period(struct evidence *e)
{
    struct versions open = open_periods(e);
    double weight = weight_of(e->period);
    e->scores += weight * score_above(e->period.new_tasks, e->period.old_tasks);
    e->weights += weight * weight;
    e->earlier = open;
    e->period = (struct versions){ 0 };

    /* Begin again once the new version has shown itself good enough, so that those successes hide no later errors. */
    bool is_undecided = open.new_tasks.requests < ENOUGH_REQUESTS || is_suspect(e, open);
    if (open.new_tasks.requests && is_undecided) return;
    e->earlier = (struct versions){ 0 };
    e->scores = e->weights = 0;
}
