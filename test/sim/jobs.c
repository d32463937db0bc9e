/* A user does whatever users do, in random order, to a service, a batch job and a cron job: run, promote, abort, roll
 * back, revert, scale, stop, start, kill, forget and drain. In between, processes crash, history is pruned, and leaders
 * fail over. After each action the cluster settles, and must then agree with the model of lib/wishes.h:
 *
 *   response  a request is accepted if, and only if, the model says so
 *   runs      the processes on the agents (lib/model.h) are those that the user has asked for
 *   pace      a deploy has no more instances down than the batch size of its release
 *   state     getJobStatus and getClusterStatus report the predicted state
 *   outcome   each run has the predicted outcome, however much is pruned
 *   history   deploys are releases, and nothing else is
 *   code      states and outcomes have the predicted reason codes
 *
 * The scheduler is used through its JSON interface only, so this file also builds against earlier releases. RULE=name
 * checks only that rule, and ends a run quietly when another one is violated. With TRACE=1 the calls are printed. */
#include "core/json/tree.h"
#include "test/sim/lib/model.h"
#include "test/sim/lib/seeds.h"
#include "test/sim/lib/wishes.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { SECOND = 1000, TICK_MS = 200, SETTLE_MS = 180 * SECOND, ACTIONS = 40, AGENTS = 3 };
/* Longer than it takes to recover from one crash, and than any penalty for flapping. */
enum { CALM_MS = 6 * SECOND };
enum kind { SERVICE, BATCH, CRON, JOBS };

struct run {
    struct model *m;
    struct arena responses; /* of the present action */
    struct wished_service service;
    struct wished_runs batch, cron;
    struct wish_file last_file; /* to be tried again; version 0: there is none */
    int n_versions;
    int draining;     /* an agent; -1: none */
    bool prunes;      /* terminal tasks and updates are removed within seconds */
    bool may_crash;   /* a process, before the present action has settled */
    bool is_pace_own; /* nothing but the present action stops instances */
    int batch_size;   /* of the present deploy */
    int was_on[WISH_INSTANCES], launches_before;
    bool is_over;
    char *why;
};

#define TEXT(r, ...) (arena_strf(&(r)->responses, __VA_ARGS__).p)

static int draw(struct run *r, int low, int high)
{
    return model_draw(r->m, low, high);
}

static void __attribute__((format(printf, 4, 5)))
require(struct run *r, bool holds, const char *rule, const char *fmt, ...)
{
    const char *only = getenv("RULE");
    if (holds || r->is_over) return;
    bool is_checked = !only || strcmp(only, rule) == 0;
    r->is_over = is_checked || strcmp(rule, "response") == 0 || strcmp(rule, "runs") == 0;
    if (!is_checked) return;

    va_list ap;
    va_start(ap, fmt);
    int n = snprintf(r->why, 256, "%s: ", rule);
    (void)vsnprintf(r->why + n, 256 - (size_t)n, fmt, ap);
    va_end(ap);
}

/* ---------------- requests ---------------- */

static const char *key_of(struct run *r, enum kind job)
{
    return TEXT(r, "{'role':'web','environment':'prod','name':'j%d'}", job);
}

/* `more` are further arguments, with a comma before them. */
static bool call(struct run *r, const char *method, enum kind job, const char *more)
{
    return method_find(str_c(method)) && model_call(r->m, method, "{'job':%s%s}", key_of(r, job), more);
}

static void expect_response(struct run *r, bool is_accepted, bool must_be_accepted, const char *what)
{
    require(r, is_accepted == must_be_accepted, "response", "%s is %s: %s", what, is_accepted ? "accepted" : "rejected",
            rig_answer(&r->m->rig, r->m->rig.reply));
}

/* The result of the last call; NULL if it has none. */
static const struct node *last_result(struct run *r)
{
    struct buf json = { 0 };
    assert_int_equal(json_write(&json, &api_response_desc, r->m->rig.reply, JSON_PLAIN), 0);
    const char *at = NULL, *error = NULL;
    const struct node *root = node_parse(arena_str(&r->responses, str_c(buf_cstr(&json))), &r->responses, &at, &error);
    buf_release(&json);
    const struct node *result = node_member(root, "result");
    return result ? result->first : NULL;
}

static const struct node *status_of(struct run *r, enum kind job)
{
    return call(r, "getJobStatus", job, "") ? last_result(r) : NULL;
}

static const char *text_in(const struct node *object, const char *name)
{
    const struct node *field = node_member(object, name);
    return field && field->string.p ? field->string.p : "";
}

static bool apply(struct run *r, enum kind job, struct wish_file f, const char *more)
{
    const char *task = TEXT(r,
                            "{'job':%s,'isService':%s,'priority':%d,'maxTaskFailures':1,'resources':[{'numCpus':1},"
                            "{'ramMb':1},{'diskMb':1}],'executorConfig':{'name':'shell','data':'%s'}}",
                            key_of(r, job), job == SERVICE ? "true" : "false", f.version,
                            version_is_broken(f.version) ? "false" : "true");
    return model_call(r->m, "applyJob",
                      "{'request':{'description':{'key':%s,'instanceCount':%d,'taskConfig':%s%s},'metadata':[%s],"
                      "'settings':{'updateGroupSize':%d,'minWaitInInstanceRunningMs':1000,'rollbackOnFailure':%s}}}",
                      key_of(r, job), f.size, task, more, f.has_canary ? "{'key':'aurora.canary','value':'1'}" : "",
                      f.batch, f.rolls_back ? "true" : "false");
}

static bool steer(struct run *r, const char *method)
{
    return model_call(r->m, method, "{'key':{'job':%s,'id':'%s'}}", key_of(r, SERVICE),
                      text_in(status_of(r, SERVICE), "updateId"));
}

/* ---------------- the agents ---------------- */

/* The instance's latest process, of those that were launched before the one with the index `end`; NULL: none. */
static struct model_process *process_before(struct run *r, enum kind job, int instance, int end)
{
    for (int i = end - 1; i >= 0; i--)
        if (r->m->processes[i].job == (int)job && r->m->processes[i].instance == instance) return &r->m->processes[i];
    return NULL;
}

static struct model_process *process_of(struct run *r, enum kind job, int instance)
{
    return process_before(r, job, instance, r->m->n_processes);
}

static bool serves(const struct model_process *p)
{
    return p && model_serves(p);
}

static bool has_crashed(const struct model_process *p)
{
    return p && p->exited_ms != NOT_YET && p->killed_ms == NOT_YET;
}

/* The version that an instance of the service runs, or keeps trying to; 0: none. -1: it is starting or stopping. */
static int version_on(struct run *r, int instance)
{
    const struct model_process *p = process_of(r, SERVICE, instance);
    if (p && p->behavior == FAILS_AT_ONCE && p->killed_ms == NOT_YET)
        return r->m->rig.now_ms - p->launched_ms < CALM_MS ? p->priority : 0;
    if (!p || p->exited_ms != NOT_YET) return 0;
    return serves(p) ? p->priority : -1;
}

/* What differs from the model, or NULL. */
static const char *find_difference(struct run *r)
{
    for (int i = 0; i < WISH_INSTANCES; i++) {
        if (version_on(r, i) != r->service.on[i])
            return TEXT(r, "instance %d has version %d, not %d", i, version_on(r, i), r->service.on[i]);
        for (enum kind job = BATCH; job < JOBS; job++) {
            const struct model_process *p = process_of(r, job, i);
            bool is_wanted = (job == BATCH ? r->batch.active : r->cron.active) >> i & 1;
            if (is_wanted ? !serves(p) : p && p->exited_ms == NOT_YET)
                return TEXT(r, "instance %d of j%d is %s", i, job, is_wanted ? "missing" : "running");
        }
    }
    return r->draining >= 0 && model_used_cpus(r->m, r->draining) ? "the drain does not complete" : NULL;
}

static void check_pace(struct run *r)
{
    int down = 0;
    for (int i = 0; i < WISH_INSTANCES; i++)
        down +=
            r->was_on[i] && !version_is_broken(r->was_on[i]) && r->service.on[i] && !serves(process_of(r, SERVICE, i));
    require(r, !r->is_pace_own || down <= r->batch_size, "pace", "%d instances are down, with a batch size of %d", down,
            r->batch_size);
}

/* ---------------- faults ---------------- */

/* One crash must not decide an update, nor continue a series of crashes. */
static void crash_one(struct run *r)
{
    int instance = draw(r, 0, WISH_INSTANCES - 1);
    struct model_process *p = process_of(r, SERVICE, instance);
    if (!p) return;
    int index = (int)(p - r->m->processes);
    if (!serves(p) || p->behavior == FAILS_AT_ONCE || index >= r->launches_before ||
        has_crashed(process_before(r, SERVICE, instance, index)))
        return;
    if (r->service.n_releases && p->priority == r->service.releases[r->service.n_releases - 1].file.version &&
        *text_in(status_of(r, SERVICE), "updateId"))
        return;
    r->may_crash = r->is_pace_own = false;
    model_exit_now(r->m, p, RIG_FAILED);
}

static void drain_one(struct run *r)
{
    if (r->draining >= 0) model_call(r->m, "endMaintenance", "{'hosts':{'hostNames':['host%d']}}", r->draining);
    r->draining = draw(r, 0, AGENTS - 1);
    r->is_pace_own = false;
    model_call(r->m, "slaDrainHosts",
               "{'hosts':{'hostNames':['host%d']},'timeoutSecs':8,"
               "'defaultSlaPolicy':{'countSlaPolicy':{'count':1,'durationSecs':0}}}",
               r->draining);
}

static void tick_with_faults(struct run *r)
{
    int dice = draw(r, 0, 99);
    if (dice < 2)
        model_fail_over(r->m);
    else if (dice < 6 && r->may_crash)
        crash_one(r);
    else if (dice == 6 && r->may_crash && !draw(r, 0, 3))
        drain_one(r);
    model_run(r->m, TICK_MS);
    check_pace(r);
}

/* ---------------- what the scheduler reports ---------------- */

static bool needs_attention(struct run *r, enum kind job)
{
    assert_true(model_call(r->m, "getClusterStatus", "{}"));
    const struct node *list = node_member(last_result(r), "attention");
    for (const struct node *entry = list ? list->first : NULL; entry; entry = entry->next)
        if (strcmp(text_in(node_member(entry, "job"), "name"), TEXT(r, "j%d", job)) == 0) return true;
    return false;
}

/* `codes` are the reason codes that may go with the state. */
static void expect_state(struct run *r, enum kind job, const struct node *status, const char *state, const char *codes)
{
    const char *shown = text_in(status, "state"), *code = text_in(status, "reasonCode");
    require(r, strcmp(shown, state) == 0, "state", "j%d is %s (%s), not %s", job, shown, text_in(status, "summary"),
            state);
    require(r, *code && strstr(codes, code), "code", "j%d has the reason \"%s\", not %s", job, code, codes);
    bool is_in_trouble = strncmp(state, "FAIL", 4) == 0 || strcmp(state, "WAITING") == 0;
    require(r, needs_attention(r, job) == is_in_trouble, "state", "j%d is %s, but %s attention", job, state,
            is_in_trouble ? "needs no" : "needs");
}

/* Returns the status, or NULL if the job is unknown, which only one that has ended may become by itself. */
static const struct node *known_status(struct run *r, enum kind job, enum wish_life life)
{
    const struct node *status = status_of(r, job);
    require(r, life == LIFE_ENDED || !status == (life == LIFE_UNKNOWN), "state", "j%d is %s", job,
            status ? "known" : "forgotten");
    return status;
}

static void check_service(struct run *r)
{
    struct wished_service *w = &r->service;
    const struct node *status = known_status(r, SERVICE, w->life);
    if (!status) {
        *w = (struct wished_service){ 0 };
        return;
    }

    if (w->life != LIFE_RUNNING)
        expect_state(r, SERVICE, status, "STOPPED", w->life == LIFE_STOPPED ? "STOPPED" : "ENDED");
    else if (wished_is_broken(w))
        expect_state(r, SERVICE, status, "FAILING", "THROTTLED CRASH_LOOP CRASHED");
    else if (w->awaits_promotion)
        expect_state(r, SERVICE, status, "WAITING", "AWAITING_PROMOTION");
    else
        expect_state(r, SERVICE, status, "RUNNING", "AVAILABLE");

    r->m->rig.config_bytes = (size_t)w->n_releases * WORK_PER_VERSION / 2;
    const struct node *history = call(r, "getJobHistory", SERVICE, "") ? last_result(r) : NULL;
    r->m->rig.config_bytes = 0;
    int n = (int)node_count(node_member(history, "versions"));
    require(r, n == w->n_releases, "history", "the service has %d versions after %d deploys", n, w->n_releases);
}

static void check_outcomes(struct run *r, enum kind job, const struct wished_runs *w, const struct node *status)
{
    static const char *const shown[][2] = { [OUTCOME_SUCCEEDED] = { "SUCCEEDED", "RUN_SUCCEEDED" },
                                            [OUTCOME_KILLED] = { "STOPPED", "RUN_KILLED" },
                                            [OUTCOME_REPLACED] = { "STOPPED", "RUN_REPLACED" },
                                            [OUTCOME_FAILED] = { "FAILED", "RUN_FAILED" },
                                            [OUTCOME_SKIPPED] = { "STOPPED", "RUN_SKIPPED" } };
    const struct node *runs = node_member(status, "runs"), *run = runs ? runs->first : NULL;
    for (int i = 0; run && i < w->n_runs; i++, run = run->next) {
        const char *state = w->runs[i].is_open ? "RUNNING" : shown[w->runs[i].outcome][0];
        const char *code = w->runs[i].is_open ? "RUN_IN_PROGRESS" : shown[w->runs[i].outcome][1];
        require(r, strcmp(text_in(run, "state"), state) == 0, "outcome", "run %d of j%d is %s, not %s", i, job,
                text_in(run, "state"), state);
        require(r, strcmp(text_in(run, "reasonCode"), code) == 0, "code", "run %d of j%d has the reason \"%s\", not %s",
                i, job, text_in(run, "reasonCode"), code);
    }
    require(r, (int)node_count(runs) == w->n_runs, "outcome", "j%d has %u runs, not %d", job, node_count(runs),
            w->n_runs);
}

static void check_runs(struct run *r, enum kind job, struct wished_runs *w)
{
    /* The outcome of a batch job is kept for as long as that of an update. */
    bool may_expire = r->prunes && job == BATCH && w->life == LIFE_RUNNING && !w->active;
    const struct node *status = known_status(r, job, may_expire ? LIFE_ENDED : w->life);
    if (!status) {
        *w = (struct wished_runs){ .is_cron = w->is_cron };
        return;
    }
    check_outcomes(r, job, w, status);

    const struct wish_run *last = wished_last_run(w);
    if (wished_is_overdue(w))
        expect_state(r, job, status, "FAILING", "RUN_OVERDUE");
    else if (w->active && w->life == LIFE_RUNNING && w->runs[0].outcome == OUTCOME_FAILED)
        expect_state(r, job, status, "FAILING", "CRASHED");
    else if (w->active)
        expect_state(r, job, status, "RUNNING", "RUN_IN_PROGRESS");
    else if (w->life != LIFE_RUNNING)
        expect_state(r, job, status, "STOPPED", w->life == LIFE_STOPPED ? "STOPPED" : "ENDED RUN_KILLED");
    else if (!last ||
             (w->is_cron && last->outcome == OUTCOME_KILLED && strcmp(text_in(status, "state"), "STOPPED") != 0))
        expect_state(r, job, status, "SCHEDULED", "SCHEDULED"); /* also when it has been started since that run */
    else if (last->outcome == OUTCOME_KILLED)
        expect_state(r, job, status, "STOPPED", "RUN_KILLED");
    else if (last->outcome == OUTCOME_FAILED)
        expect_state(r, job, status, "FAILED", "RUN_FAILED");
    else
        expect_state(r, job, status, "SUCCEEDED", "RUN_SUCCEEDED");
}

/* ---------------- settling ---------------- */

static bool update_is_rolling(struct run *r)
{
    const struct node *status = status_of(r, SERVICE), *waits = node_member(status, "awaitsPromotion");
    return *text_in(status, "updateId") && !(waits && waits->number);
}

/* Runs with faults until the agents agree with the model, and then without. They must still agree afterwards. */
static void settle(struct run *r)
{
    const char *difference = NULL;
    int64_t end_ms = r->m->rig.now_ms + SETTLE_MS;
    for (int ticks = draw(r, 1, 10); !r->is_over && (ticks > 0 || difference); ticks--) {
        tick_with_faults(r);
        difference = find_difference(r);
        if (!difference && ticks <= 1 && update_is_rolling(r)) difference = "the update does not complete";
        require(r, r->m->rig.now_ms < end_ms, "runs", "%s", difference ? difference : "the cluster is slow");
    }
    if (r->is_over) return;

    model_run(r->m, CALM_MS);
    difference = find_difference(r);
    require(r, !difference, "runs", "after a while, %s", difference ? difference : "");
    check_service(r);
    check_runs(r, BATCH, &r->batch);
    check_runs(r, CRON, &r->cron);
}

/* ---------------- actions on the service ---------------- */

/* Only the agents know how far the update had come. Each instance must have what it had, or what it was to get. */
static void adopt_aborted_update(struct run *r)
{
    struct wished_service *w = &r->service;
    struct wish_file file = w->releases[w->current].file;
    int on[WISH_INSTANCES];
    model_run(r->m, 2 * CALM_MS);
    for (int i = 0; i < WISH_INSTANCES; i++) {
        on[i] = version_on(r, i);
        require(r, on[i] == w->before[i] || on[i] == (i < file.size ? file.version : 0), "runs",
                "after an abort, instance %d has version %d", i, on[i]);
    }
    if (!r->is_over) wish_abort(w, on);
}

/* Lets an accepted deploy go on, or interrupts it. */
static void follow_deploy(struct run *r, bool is_accepted)
{
    struct wished_service *w = &r->service;
    if (r->is_over || !is_accepted || !w->is_updating) return;
    struct wish_file file = w->releases[w->current].file;
    r->batch_size = file.batch;
    for (int i = file.size; i < WISH_INSTANCES && !version_is_broken(file.version); i++)
        r->was_on[i] = 0; /* removals */
    bool is_interrupted = !version_is_broken(file.version) && !draw(r, 0, 4), aborts = draw(r, 0, 1);
    if (is_interrupted) model_run(r->m, draw(r, 0, 3000));

    if (!is_interrupted || !update_is_rolling(r)) {
        wish_roll(w);
        return;
    }
    expect_response(r, steer(r, aborts ? "abortJobUpdate" : "rollbackJobUpdate"), true, "an interruption");
    r->may_crash = false;
    if (aborts)
        adopt_aborted_update(r);
    else
        wish_rollback(w);
}

/* A new version, the last file again, or a version that has been deployed before. The model knows which instance is
 * the first only if the batch size is 1. */
static struct wish_file choose_file(struct run *r)
{
    const struct wished_service *w = &r->service;
    int dice = draw(r, 0, 9);
    if (dice < 4 && r->last_file.version) return r->last_file;

    struct wish_file f = { .size = draw(r, 1, WISH_INSTANCES), .rolls_back = draw(r, 0, 1) };
    f.version = 2 * ++r->n_versions + (dice >= 7);
    f.has_canary = !draw(r, 0, 2);
    int earlier = w->n_releases ? w->releases[draw(r, 0, w->n_releases - 1)].file.version : 0;
    if (dice == 4 && earlier && !version_is_broken(earlier)) {
        f.version = earlier;
        f.has_canary = !wished_is_mixed(w);
    }
    bool is_exact = f.has_canary || (version_is_broken(f.version) && !f.rolls_back);
    f.batch = is_exact ? 1 : draw(r, 1, WISH_INSTANCES);
    return f;
}

static void run_file(struct run *r)
{
    struct wish_file f = choose_file(r);
    bool is_accepted = wish_run(&r->service, f);
    expect_response(r, apply(r, SERVICE, f, ""), is_accepted, "applyJob");
    if (is_accepted) r->last_file = f;
    follow_deploy(r, is_accepted);
}

static void revert(struct run *r)
{
    struct wished_service *w = &r->service;
    int release = w->n_releases && !draw(r, 0, 2) ? draw(r, 0, w->n_releases - 1) : -1;
    if (release >= 0 && version_is_broken(w->releases[release].file.version)) release = -1;
    bool is_accepted = wish_revert(w, release);
    expect_response(r, call(r, "revertJob", SERVICE, release < 0 ? "" : TEXT(r, ",'version':%d", release + 1)),
                    is_accepted, "revertJob");
    follow_deploy(r, is_accepted);
}

static void scale(struct run *r)
{
    /* Closing a gap takes an update, which a broken version cannot pass. */
    int size = draw(r, 0, WISH_INSTANCES);
    for (int i = 0; i < wished_size(&r->service); i++)
        if (!r->service.on[i] && wished_is_broken(&r->service)) size = 0;
    r->may_crash = false;
    expect_response(r, call(r, "scaleJob", SERVICE, TEXT(r, ",'instances':%d", size)), wish_scale(&r->service, size),
                    "scaleJob");
}

static void kill_instances(struct run *r)
{
    int instance = wished_size(&r->service) > 1 && draw(r, 0, 2) ? draw(r, 0, WISH_INSTANCES - 1) : -1;
    if (instance >= 0 && !r->service.on[instance]) return;
    expect_response(r, call(r, "killTasks", SERVICE, instance < 0 ? "" : TEXT(r, ",'instances':[%d]", instance)),
                    wish_kill(&r->service, instance), "killTasks");
}

static void decide_on_canary(struct run *r)
{
    static const char *const methods[] = { "promoteJobUpdate", "rollbackJobUpdate", "abortJobUpdate" };
    struct wished_service *w = &r->service;
    int choice = draw(r, 0, 2);
    expect_response(r, steer(r, methods[choice]), true, methods[choice]);
    if (choice == 0) wish_promote(w);
    if (choice == 1) wish_rollback(w);
    if (choice == 2) wish_abort(w, w->on);
    r->batch_size = 1;
    r->may_crash = choice != 1;
}

/* An instance that crashes every 15 seconds is failing in between, too. */
static void crash_repeatedly(struct run *r)
{
    struct wished_service *w = &r->service;
    if (r->prunes || w->is_updating || !w->on[0] || wished_is_broken(w)) return;
    r->may_crash = r->is_pace_own = false;
    struct model_process *p = process_of(r, SERVICE, 0);
    if (has_crashed(process_before(r, SERVICE, 0, (int)(p - r->m->processes)))) return;

    for (int i = 0; i < 3; i++) {
        model_exit_now(r->m, process_of(r, SERVICE, 0), RIG_FAILED);
        if (draw(r, 0, 1)) model_fail_over(r->m);
        model_run(r->m, 15 * SECOND);
    }
    expect_state(r, SERVICE, status_of(r, SERVICE), "FAILING", "CRASH_LOOP");
    model_run(r->m, 20 * SECOND);
}

static void act_on_service(struct run *r)
{
    struct wished_service *w = &r->service;
    int dice = draw(r, 0, 99);
    bool has_room = w->n_releases < WISH_RELEASES - 2;
    if (w->awaits_promotion && dice >= 30) {
        decide_on_canary(r);
        return;
    }
    dice = w->life == LIFE_UNKNOWN && dice < 80 ? 0 : draw(r, 0, 99);
    if (dice < 42) {
        if (has_room) run_file(r);
        return;
    }

    r->last_file.version = 0; /* a retry follows its attempt directly */
    if (dice < 58 && has_room)
        revert(r);
    else if (dice < 72)
        scale(r);
    else if (dice < 78 && method_find(STR("stopJob")))
        expect_response(r, call(r, "stopJob", SERVICE, ""), wish_stop(w), "stopJob");
    else if (dice < 86 && method_find(STR("startJob")))
        expect_response(r, call(r, "startJob", SERVICE, ""), wish_start(w), "startJob");
    else if (dice < 95)
        kill_instances(r);
    else if (dice < 97 && method_find(STR("forgetJob")))
        expect_response(r, call(r, "forgetJob", SERVICE, ""), wish_forget(w), "forgetJob");
    else
        crash_repeatedly(r);
}

/* ---------------- actions on the batch job and the cron job ---------------- */

/* The schedule is never due by itself: the user starts the runs. */
static void deploy_runs(struct run *r, enum kind job, struct wished_runs *w)
{
    w->life = LIFE_RUNNING;
    w->size = draw(r, 1, 3);
    w->replaces = draw(r, 0, 1);
    const char *schedule =
        TEXT(r, ",'cronSchedule':'0 0 1 1 *','cronCollisionPolicy':'%s'", w->replaces ? "KILL_EXISTING" : "CANCEL_NEW");
    struct wish_file f = { .version = 2 * ++r->n_versions, .size = w->size, .batch = 1 };
    expect_response(r, apply(r, job, f, w->is_cron ? schedule : ""), true, "applyJob");
    if (!w->is_cron) wish_trigger(w);
}

/* Instances end at different times, so that pruning can take some and leave others. */
static void end_instances(struct run *r, enum kind job, struct wished_runs *w)
{
    for (int i = 0; i < WISH_INSTANCES; i++) {
        if (!(w->active >> i & 1) || !draw(r, 0, 2)) continue;
        bool fails = !draw(r, 0, 3);
        model_exit_now(r->m, process_of(r, job, i), fails ? RIG_FAILED : RIG_FINISHED);
        wish_end_instance(w, i, fails ? OUTCOME_FAILED : OUTCOME_SUCCEEDED);
    }
}

static void act_on_runs(struct run *r, enum kind job, struct wished_runs *w)
{
    int dice = draw(r, 0, 9);
    bool can_stop = method_find(STR("stopJob")) && w->life == LIFE_RUNNING;
    if (w->active && dice < 5) {
        end_instances(r, job, w);
    } else if (w->active && dice == 5) {
        expect_response(r, call(r, "killTasks", job, ""), true, "killTasks");
        wish_end_run(w, OUTCOME_KILLED);
        if (!w->is_cron) w->life = LIFE_ENDED;
    } else if (can_stop && dice == 6) {
        expect_response(r, call(r, "stopJob", job, ""), true, "stopJob");
        wish_end_run(w, OUTCOME_KILLED);
        w->life = LIFE_STOPPED;
    } else if (w->life == LIFE_STOPPED && dice < 7) {
        expect_response(r, call(r, "startJob", job, ""), true, "startJob");
        w->life = LIFE_RUNNING;
        if (!w->is_cron) wish_trigger(w);
    } else if (w->is_cron && w->life == LIFE_RUNNING && (w->active || dice)) {
        (void)call(r, "startCronJob", job, "");
        bool is_replaced = w->active && w->replaces;
        wish_trigger(w);
        if (is_replaced) model_run(r->m, 2 * SECOND); /* until the old processes are gone */
    } else if (!w->active) {
        deploy_runs(r, job, w);
    }
}

/* ---------------- a run ---------------- */

static void act(struct run *r)
{
    arena_release(&r->responses);
    memcpy(r->was_on, r->service.on, sizeof(r->was_on));
    r->launches_before = r->m->n_processes;
    r->may_crash = r->is_pace_own = true;
    r->batch_size = 0;

    int dice = draw(r, 0, 99);
    if (dice < 58)
        act_on_service(r);
    else if (dice < 75)
        act_on_runs(r, BATCH, &r->batch);
    else if (dice < 95)
        act_on_runs(r, CRON, &r->cron);
    else
        drain_one(r);
    settle(r);
}

static void run_seed(uint64_t seed, char why[256], void *arg)
{
    struct run r = { .cron.is_cron = true, .draining = -1, .prunes = seed % 2, .why = why };
    struct sched_config config;
    rig_defaults(&config);
    config.initial_flapping_task_delay = SECOND;
    config.max_flapping_task_delay = 2 * SECOND;
    config.max_reschedule_task_delay_on_startup = SECOND;
    config.cron_start_initial_backoff = config.cron_start_max_backoff = SECOND;
    config.black_hole_jobs = 0;
    if (r.prunes) {
        config.history_prune_threshold = config.history_min_retention_threshold = 10 * SECOND;
        config.job_update_history_pruning_interval = 5 * SECOND;
        config.job_update_history_pruning_threshold = 20 * SECOND;
    }
    r.m = model_new_brisk(seed, &config, AGENTS, 16, why);
    r.m->max_kill_ms = 1500;

    for (int i = 0; i < ACTIONS && !r.is_over; i++, ++*(unsigned *)arg) act(&r);
    arena_release(&r.responses);
    model_free(r.m);
}

static void jobs_are_what_users_asked_for(void **state)
{
    (void)state;
    unsigned actions = 0;
    uint64_t seeds = seeds_run(run_seed, &actions);
    print_message("%u seeds: %u actions\n", (unsigned)seeds, actions);
}

int main(int argc, char **argv)
{
    (void)argc;
    seeds_init(argv[0]);
    const struct CMUnitTest tests[] = { cmocka_unit_test(jobs_are_what_users_asked_for) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
