/* The operations of pairs.def on virtual time, and their judge. */
#include "test/sim/lib/pairs_impl.h"

#include "core/status/problems.h"
#include "core/store/task.h"
#include "core/store/update_status.h"
#include "core/platform/backup/transfer/transfer.h"
#include "test/sim/lib/scenario.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#define EACH_ACTION(p, a) for (struct action * (a) = (p)->actions; (a) < (p)->actions + 2; (a)++)
#define RULE(p, rule, holds, fmt, ...)                                                                                 \
    SHOP_RULE((p)->shop, rule, holds, "PAIR=%s,%s: " fmt, (p)->actions[0].row->name, (p)->actions[1].row->name,        \
              __VA_ARGS__)

static int64_t now_ms(const struct pair *p)
{
    return p->m->rig.now_ms;
}

static enum outcome fail(struct pair *p, struct action *a, struct str why)
{
    a->why = arena_strf(&p->m->arena, "%.*s", STR_ARG(why));
    return FAILED;
}

static enum outcome reject(struct pair *p, struct action *a)
{
    (void)fail(p, a, str_c(rig_answer(&p->m->rig, p->m->rig.reply)));
    return REJECTED;
}

static const struct job *job_of(const struct pair *p, enum shop_job job)
{
    struct api_job_key key = { STR("web"), STR("prod"), arena_strf(&p->m->arena, "j%d", job) };
    return store_job(p->m->rig.mirror, &key);
}

/* Where production's data is. */
static int home_agent(struct pair *p)
{
    return model_volume(p->m, STR("web/prod/j1/0"))->agent;
}

/* ---------------- releases ---------------- */

static enum outcome follow_release(struct pair *p, struct action *a)
{
    const struct api_release *r = shop_release(p->shop, "prod", a->number);
    if (!r) return fail(p, a, STR("the application is gone"));
    if (r->state < API_RELEASE_STATE_SUCCEEDED) return IN_PROGRESS;
    return r->state == API_RELEASE_STATE_SUCCEEDED ? SUCCEEDED : fail(p, a, r->summary);
}

static enum outcome send_file(struct pair *p, struct action *a, bool is_forced)
{
    a->code = p->shop->code;
    a->number = shop_send(p->shop, a->version, p->db_version, is_forced);
    if (!a->number) return reject(p, a);
    p->versions[a->number] = a->version;
    return IN_PROGRESS;
}

static enum outcome release(struct pair *p, struct action *a)
{
    if (a->outcome != NOT_BEGUN) return follow_release(p, a);
    a->version = ++p->n_files;
    a->changes_db = !model_draw(p->m, 0, 3);
    if (a->changes_db) p->db_version = a->version;
    return send_file(p, a, false);
}

/* A pipeline has pushed the tag of the last good file again. */
static enum outcome forced_release(struct pair *p, struct action *a)
{
    if (a->outcome != NOT_BEGUN) return follow_release(p, a);
    a->version = p->n_files;
    while (a->version > 2 && p->shop->broken_job[a->version]) a->version--;
    a->must_fail = p->shop->broken_job[a->version] != 0;
    a->changes_db = p->db_version > 1;
    p->shop->code++;
    return send_file(p, a, true);
}

/* In one run of three, the worker of release 1 no longer starts, because a later migration has dropped its column. */
static enum outcome revert(struct pair *p, struct action *a)
{
    if (a->outcome != NOT_BEGUN) return follow_release(p, a);
    if (a == p->actions && !model_draw(p->m, 0, 2)) p->shop->broken_job[1] = SHOP_WORKER;

    /* Beside a release, the scheduler does not guess what the user wants back. */
    bool is_accepted =
        model_call(p->m, "revertApplication", "{" SHOP_APPLICATION "}") ||
        model_call(p->m, "revertApplication", "{" SHOP_APPLICATION ",'number':%d}", model_draw(p->m, 1, 2));
    if (!is_accepted) return reject(p, a);

    const struct api_release *r = p->m->rig.reply->result->release_result->release;
    a->number = r->number;
    a->version = p->versions[r->number] = p->versions[r->reverts_to];
    a->must_fail = p->shop->broken_job[a->version] != 0;
    a->changes_db = p->db_version > 1;
    return IN_PROGRESS;
}

static enum outcome rollback(struct pair *p, struct action *a)
{
    static const enum shop_job breakable[] = { SHOP_WEB, SHOP_WORKER, SHOP_SMOKE };
    if (a->outcome != NOT_BEGUN) return follow_release(p, a);
    a->version = ++p->n_files;
    a->must_fail = true;
    a->changes_db = p->db_version > 1;
    p->shop->broken_job[a->version] = breakable[model_draw(p->m, 0, 2)];
    return send_file(p, a, false);
}

/* ---------------- work on the data ---------------- */

static enum outcome dump(struct pair *p, struct action *a)
{
    if (a->outcome == NOT_BEGUN) {
        a->n_dumps = p->shop->n_dumps;
        return model_call(p->m, "backupVolume", "{" SHOP_JOB ",'instance':0}", SHOP_DB) ? IN_PROGRESS : reject(p, a);
    }

    const struct api_offsite_item *item = shop_backup(p->shop);
    if (!item) return fail(p, a, STR("the volume is gone"));
    if (item->pending) return IN_PROGRESS;
    return item->error.p ? fail(p, a, item->error) : SUCCEEDED;
}

static enum outcome begin_transfer(struct pair *p, struct action *a, bool is_accepted)
{
    if (!is_accepted) return reject(p, a);
    a->id = arena_str(&p->m->arena, p->m->rig.reply->result->volumes_result->transfers->id);
    (void)model_transfer(p->m, a->id);
    return IN_PROGRESS;
}

static enum outcome follow_transfer(struct pair *p, struct action *a)
{
    const struct model_transfer *t = model_transfer(p->m, a->id);
    if (t->ended_ms == NOT_YET) return IN_PROGRESS;
    return t->has_succeeded ? SUCCEEDED : fail(p, a, transfer_find(p->m->rig.s, a->id)->message);
}

static enum outcome restore(struct pair *p, struct action *a)
{
    if (a->outcome != NOT_BEGUN) return follow_transfer(p, a);
    bool is_accepted =
        model_call(p->m, "restoreVolume", "{" SHOP_JOB ",'instance':0,'copyId':'0123abcd','stop':true}", SHOP_DB);
    if (is_accepted) p->shop->restored = p->shop->last_dump;
    return begin_transfer(p, a, is_accepted);
}

static enum outcome rehearsal(struct pair *p, struct action *a)
{
    if (a->outcome != NOT_BEGUN) return follow_transfer(p, a);
    return begin_transfer(
        p, a,
        model_call(p->m, "restoreVolume", "{" SHOP_JOB ",'instance':0,'copyId':'0123abcd','rehearse':true}", SHOP_DB));
}

static enum outcome move(struct pair *p, struct action *a)
{
    if (a->outcome != NOT_BEGUN) return follow_transfer(p, a);
    a->agent = home_agent(p);

    /* The rack of a job that is gone is known only to the user. */
    struct str to =
        job_of(p, SHOP_DB) ? STR("") : arena_strf(&p->m->arena, ",'host':'host%d'", (a->agent + 2) % SHOP_AGENTS);
    return begin_transfer(p, a, model_call(p->m, "moveVolume", "{" SHOP_JOB ",'instance':0%s}", SHOP_DB, to.p));
}

/* The operator drains the database's host, works on it for 20 seconds, and puts it back into service. */
static enum outcome drain(struct pair *p, struct action *a)
{
    struct scenario x = { .m = p->m, .why = p->m->why };
    if (a->outcome == NOT_BEGUN) {
        a->agent = home_agent(p);
        scenario_drain(&x, a->agent, 3600);
        return IN_PROGRESS;
    }

    enum api_maintenance_mode mode = scenario_mode(&x, a->agent);
    arena_release(&x.texts);
    if (mode == API_MAINTENANCE_MODE_NONE) return fail(p, a, STR("the other operator has ended the maintenance"));
    if (mode == API_MAINTENANCE_MODE_DRAINED && !a->until_ms) {
        RULE(p, "success", !model_used_cpus(p->m, a->agent), "a%d is DRAINED, and has processes", a->agent);
        a->until_ms = now_ms(p) + 20 * SECOND;
    }

    /* A database that was down does not start on a draining host, and the site's extra needs it. A problem says so. */
    bool is_hopeless =
        !a->until_ms && now_ms(p) - a->began_ms > 5 * MINUTE && problems_count(p->m->rig.s, PROBLEM_JOB_PENDING);
    if (!is_hopeless && (!a->until_ms || now_ms(p) < a->until_ms)) return IN_PROGRESS;

    scenario_activate(&x, a->agent);
    return is_hopeless ? fail(p, a, STR("the operator has given up")) : SUCCEEDED;
}

static enum outcome restart_job(struct pair *p, struct action *a, enum shop_job job)
{
    if (a->outcome == NOT_BEGUN) {
        if (!model_call(p->m, "restartJob", "{" SHOP_JOB "}", job)) return reject(p, a);
        a->id = arena_str(&p->m->arena, p->m->rig.reply->result->job_restart->id);
        return IN_PROGRESS;
    }

    const struct job *j = job_of(p, job);
    for (uint32_t i = 0; j && j->record && i < j->record->n_restarts; i++) {
        const struct api_job_restart *r = &j->record->restarts[i];
        if (!str_eq(r->id, a->id)) continue;
        if (r->state == API_RESTART_STATE_RUNNING) return IN_PROGRESS;
        return r->state == API_RESTART_STATE_COMPLETED ? SUCCEEDED
                                                       : fail(p, a, r->cause.p ? r->cause : r->last_failure);
    }
    return fail(p, a, STR("the job is gone"));
}

static enum outcome restart(struct pair *p, struct action *a)
{
    return restart_job(p, a, SHOP_DB);
}

/* ---------------- the others ---------------- */

static enum outcome scaling(struct pair *p, struct action *a)
{
    if (a->outcome == NOT_BEGUN) {
        if (!model_call(p->m, "scaleJob", "{" SHOP_JOB ",'instances':%d}", SHOP_WORKER, SHOP_WORKERS + 1))
            return reject(p, a);
        const struct api_result *result = p->m->rig.reply->result;
        if (!result) return SUCCEEDED;
        a->id = arena_str(&p->m->arena, result->apply_job_result->update->id);
    }

    const struct job *j = job_of(p, SHOP_WORKER);
    const struct api_job_update_details *d =
        j ? store_update(p->m->rig.mirror, &(struct api_job_update_key){ (struct api_job_key *)&j->key, a->id }) : NULL;
    if (!d) return fail(p, a, STR("the job is gone"));
    enum api_job_update_status status = d->update->summary->state->status;
    if (update_in(status, UPDATES_ACTIVE)) return IN_PROGRESS;
    return status == API_JOB_UPDATE_STATUS_ROLLED_FORWARD ? SUCCEEDED : fail(p, a, STR("its update has failed"));
}

static enum outcome changed_secret(struct pair *p, struct action *a)
{
    if (a->outcome == NOT_BEGUN) a->code = ++p->shop->secret;
    return restart_job(p, a, SHOP_WORKER);
}

static enum outcome destruction(struct pair *p, struct action *a)
{
    if (a->outcome == NOT_BEGUN)
        return model_call(p->m, "destroyApplication", "{" SHOP_APPLICATION "}") ? IN_PROGRESS : reject(p, a);
    return shop_release(p->shop, "prod", 2) ? IN_PROGRESS : SUCCEEDED;
}

static enum outcome failover(struct pair *p, struct action *a)
{
    if (a->outcome == NOT_BEGUN) model_fail_over_slowly(p->m, model_draw(p->m, 0, 5 * SECOND));
    return p->m->is_connected ? SUCCEEDED : IN_PROGRESS;
}

/* It is the database's agent in one run of two. */
static enum outcome agent_loss(struct pair *p, struct action *a)
{
    if (a->outcome != NOT_BEGUN) return p->m->agents[a->agent].is_down ? IN_PROGRESS : SUCCEEDED;
    a->agent = model_draw(p->m, 0, 1) ? home_agent(p) : 2 * model_draw(p->m, 0, SHOP_AGENTS / 2 - 1);
    if (!p->m->agents[a->agent].is_down) model_lose_agent(p->m, a->agent);
    p->m->agents[a->agent].back_ms = now_ms(p) + model_draw(p->m, 10 * SECOND, 200 * SECOND);
    return IN_PROGRESS;
}

static const struct operation_row table[] = {
#define OPERATION(name, seconds, effects) { #name, name, seconds, effects },
#include "test/sim/lib/pairs.def"
};
enum { ROWS = sizeof(table) / sizeof(*table) };

/* ---------------- the judge, while time passes ---------------- */

static struct action *other_than(struct pair *p, const struct action *a)
{
    return &p->actions[a == p->actions];
}

/* Whether an action with one of these effects is in progress, or has ended so recently that its instances may still be
 * starting. */
static bool is_excused(struct pair *p, unsigned effects)
{
    EACH_ACTION(p, a)
    {
        bool is_recent = a->outcome == IN_PROGRESS || (a->ended_ms && now_ms(p) - a->ended_ms < RETURN_MS);
        if (is_recent && (a->row->effects | (a->changes_db ? STOPS_DB : 0)) & effects) return true;
        if (a->row->advance == destruction && a->outcome == SUCCEEDED) return true;
    }
    return false;
}

static bool says(const struct action *a, const char *text)
{
    return a->why.p && strstr(a->why.p, text);
}

static bool is(const struct action *a, operation_fn *operation)
{
    return a->row->advance == operation;
}

/* Whether the manual names a reason for which the other action makes this one fail. */
static bool may_fail(struct pair *p, const struct action *a)
{
    const struct action *other = other_than(p, a);
    unsigned own = a->row->effects, others = other->row->effects | (other->changes_db ? STOPS_DB : 0);
    if (a->must_fail) return true;
    if (other->outcome == NOT_BEGUN || other->outcome == REJECTED) return false;
    if (others & STOPS_ALL) return true;

    /* A revert or a restore ends any other kind of work. */
    bool is_ended = says(a, "has ended it") || says(a, "for a revert or a restore");
    if (is_ended) return (is(other, revert) || is(other, restore)) && !is(a, revert) && !is(a, restore);

    /* A revert overtakes a release. A queued release replaces another, and passes the watch of a revert. */
    bool is_passed = is(a, revert) && says(a, "has begun before its watch had ended");
    if (own & DEPLOYS) return is(other, revert) || (others & DEPLOYS && (says(a, "replaced") || is_passed));

    /* A restart ends when an update of its job begins. Workers do not start while the database is down. */
    if (is(a, scaling)) return is(other, revert) || others & STOPS_DB;
    if (is(a, changed_secret)) return others & (DEPLOYS | STOPS_DB) || is(other, scaling);
    if (is(a, restart)) return others & STOPS_DB && !is(other, restart);

    if (is(a, rehearsal) && says(a, "given way")) return true;
    if (is(a, drain)) return is(other, drain) || (others & STOPS_DB && other < a);
    return others & ENDS_COPY || (is(a, dump) && other->changes_db);
}

static void advance(struct pair *p, struct action *a)
{
    if (a->outcome == NOT_BEGUN) a->began_ms = now_ms(p);
    a->outcome = a->row->advance(p, a);
    if (a->outcome == IN_PROGRESS) return;

    a->ended_ms = now_ms(p);
    model_trace(p->m, "== %s has %s. %s", a->row->name, a->outcome == SUCCEEDED ? "succeeded" : "not succeeded",
                a->why.p ? a->why.p : "");
    if (a->outcome == FAILED) RULE(p, "waits", may_fail(p, a), "%s has failed: %s", a->row->name, a->why.p);
    if (a->outcome == REJECTED) RULE(p, "waits", a != p->actions, "%s is rejected: %s", a->row->name, a->why.p);
    if (a->outcome == SUCCEEDED) RULE(p, "success", !a->must_fail, "%s has succeeded with a broken job", a->row->name);
}

static void tick(struct pair *p)
{
    shop_tick(p->shop);
    EACH_ACTION(p, a)
    {
        if (a->outcome == IN_PROGRESS && now_ms(p) % SECOND < p->m->tick_ms) advance(p, a);
    }

    bool has_database = shop_working(p->shop, SHOP_DB, false), has_web = shop_working(p->shop, SHOP_WEB, false);
    RULE(p, "waits", has_database || is_excused(p, STOPS_DB), "%s", "queries fail");
    RULE(p, "waits", has_web || is_excused(p, STOPS_ALL), "%s", "requests fail");
    RULE(p, "rows", shop_working(p->shop, SHOP_WEB, true), "%s", "the neighbor's site is down");
}

static void pass(struct pair *p, int64_t ms)
{
    for (int64_t end_ms = now_ms(p) + ms; now_ms(p) < end_ms && !*p->m->why;) tick(p);
}

/* The neighbor restarts its own database meanwhile, and must not have to wait. */
static void restart_neighbor(struct pair *p)
{
    (void)model_call(p->m, "restartJob", "{'job':{'role':'web','environment':'staging','name':'j1'}}");
    pass(p, 20 * SECOND);
    RULE(p, "rows", p->shop->n_neighbor_kills == 1, "%d of the neighbor's tasks were stopped",
         p->shop->n_neighbor_kills);
}

static bool any_problem(const struct pair *p)
{
    for (enum problem_kind kind = 0; kind < PROBLEM_KINDS; kind++)
        if (kind != PROBLEM_RELEASE_FAILED && kind != PROBLEM_EDGE_MISSING && problems_count(p->m->rig.s, kind))
            return true;
    return false;
}

/* Returns whether both actions have ended. */
static bool await_both(struct pair *p)
{
    EACH_ACTION(p, a)
    {
        while (a->outcome == IN_PROGRESS && now_ms(p) - a->began_ms < PATIENCE_MS && !*p->m->why) tick(p);
        if (a->outcome != IN_PROGRESS) continue;

        /* Nothing in this world stays broken, so even a wait that is reported is too long. */
        RULE(p, "ends", false, "%s has not ended, and %s problem is reported", a->row->name,
             any_problem(p) ? "a" : "no");
        return false;
    }
    return !*p->m->why;
}

/* ---------------- the judge, a minute later ---------------- */

/* The release that has had the last word; NULL: there is none. */
static const struct action *last_release(struct pair *p)
{
    const struct action *last = NULL;
    EACH_ACTION(p, a)
    {
        if (a->row->effects & DEPLOYS && a->outcome != REJECTED && (!last || a->number > last->number)) last = a;
    }
    return last;
}

/* Returns how many instances of the service work. Each must have the version, and at least this code. */
static int count_instances(struct pair *p, enum shop_job job, int version, int code)
{
    int n = 0;
    EACH_PRESENT(p->m, process)
    {
        const struct shop_process *own = shop_process(p->shop, process);
        if (process->job != (int)job || own->is_neighbor || !shop_works(p->shop, process)) continue;
        RULE(p, "success", own->version == version && own->code >= code, "%s has version %d and code %d, not %d and %d",
             process->name.p, own->version, own->code, version, code);
        n++;
    }
    return n;
}

static void judge_release(struct pair *p, const struct action *a)
{
    int n_web = count_instances(p, SHOP_WEB, a->version, a->code),
        n_workers = count_instances(p, SHOP_WORKER, a->version, a->code);
    RULE(p, "success", n_web == 1 && n_workers >= SHOP_WORKERS, "after %s, %d web and %d workers work", a->row->name,
         n_web, n_workers);

    /* Only a restore that was asked for later may take the migration back. */
    const struct action *other = other_than(p, a);
    if (is(a, revert) || (other->row->effects & REWINDS && other > a)) return;
    const struct shop_data *data = &p->shop->acknowledged;
    RULE(p, "success", data->migrated_version == a->version && data->migrated_code >= a->code,
         "after %s, the database has the migration of version %d and code %d", a->row->name, data->migrated_version,
         data->migrated_code);
}

/* A release that says "Rolled back" and nothing else has left the one before it working. */
static void judge_rollback(struct pair *p, const struct action *a)
{
    const struct action *other = other_than(p, a);
    if (other->row->effects & DEPLOYS || is(a, revert) || a->number == 1 || says(a, "has ended it")) return;
    if (!(other->row->effects & STOPS_ALL))
        RULE(p, "waits", !says(a, " Job j3 ") && !says(a, " Job j4 "), "%s", a->why.p);
    if (says(a, " Job j3 ") || says(a, " Job j4 ")) return;

    int n_web = count_instances(p, SHOP_WEB, 2, 0), n_workers = count_instances(p, SHOP_WORKER, 2, 0);
    RULE(p, "success", n_web == 1 && n_workers >= SHOP_WORKERS, "after the rollback, %d web and %d workers work", n_web,
         n_workers);
}

static void judge_success(struct pair *p, const struct action *a)
{
    const struct action *other = other_than(p, a);
    const struct model_process *db = shop_working(p->shop, SHOP_DB, false);
    RULE(p, "success", db, "after %s, the database is down", a->row->name);
    if (!db) return;

    if (is(a, dump)) RULE(p, "success", p->shop->n_dumps > a->n_dumps, "%s", "there is no new dump");
    if (is(a, restart)) RULE(p, "success", db->launched_ms >= a->began_ms, "%s", "the database has not restarted");
    if (is(a, move) && !is(other, move)) RULE(p, "success", db->agent != a->agent, "%s", "the database has not moved");

    int n_workers = 0;
    EACH_PRESENT(p->m, process)
    {
        if (process->job != SHOP_WORKER || !shop_works(p->shop, process)) continue;
        n_workers++;
        if (is(a, changed_secret))
            RULE(p, "success", shop_process(p->shop, process)->secret >= a->code, "%s has the old secret",
                 process->name.p);
    }

    /* A release gives the job the size of its file. */
    if (is(a, scaling) && !(other->row->effects & DEPLOYS))
        RULE(p, "success", n_workers == SHOP_WORKERS + 1, "after the scaling, %d workers work", n_workers);
}

static void judge(struct pair *p)
{
    const struct action *last = last_release(p);
    EACH_ACTION(p, a)
    {
        if (!is(a, destruction) || a->outcome != SUCCEEDED) continue;
        if (last && last->began_ms >= a->ended_ms - SECOND) break;
        EACH_PRESENT(p->m, process)
        {
            bool is_left = process->is_alive && (!process->job || !shop_process(p->shop, process)->is_neighbor);
            RULE(p, "success", !is_left, "%s has outlasted the destruction", process->name.p);
        }
        return;
    }

    if (last && last->outcome == SUCCEEDED) judge_release(p, last);
    if (last && last->outcome == FAILED) judge_rollback(p, last);
    EACH_ACTION(p, a)
    {
        if (a->outcome == SUCCEEDED) judge_success(p, a);
    }
}

/* Whatever has happened, nothing is left in the way of the next release, and that finds all rows. */
static void release_again(struct pair *p)
{
    struct action next = { .version = ++p->n_files };
    struct model *m = p->m;
    RULE(p, "ends", send_file(p, &next, false) == IN_PROGRESS, "the next release is rejected: %s", next.why.p);
    next.outcome = IN_PROGRESS;
    for (int64_t end_ms = now_ms(p) + PATIENCE_MS; next.outcome == IN_PROGRESS && now_ms(p) < end_ms && !*m->why;) {
        for (int i = 0; i < 8; i++) shop_tick(p->shop);
        next.outcome = follow_release(p, &next);
    }
    RULE(p, "ends", next.outcome == SUCCEEDED, "the next release has not succeeded. %s", next.why.p ? next.why.p : "");
    RULE(p, "rows", p->shop->n_neighbor_kills == 1, "%d of the neighbor's tasks were stopped",
         p->shop->n_neighbor_kills);
}

/* ---------------- a pair ---------------- */

/* Waits for a random time, and in one run of two for the next change of a process, where races are. */
static void await_random_step(struct pair *p)
{
    struct action *first = p->actions;
    int64_t end_ms = now_ms(p) + model_draw(p->m, 0, first->row->seconds * SECOND);
    while (now_ms(p) < end_ms && first->outcome == IN_PROGRESS && !*p->m->why) tick(p);

    int64_t changed_ms = model_draw(p->m, 0, 1) ? p->m->changed_ms : -1;
    while (p->m->changed_ms == changed_ms && first->outcome == IN_PROGRESS && now_ms(p) < end_ms + MINUTE &&
           !*p->m->why)
        tick(p);
}

const struct operation_row *pair_row(const char *name)
{
    unsigned i = 0;
    while (i < ROWS && strcmp(table[i].name, name) != 0) i++;
    assert(i < ROWS);
    return &table[i];
}

struct pair pair_open(uint64_t seed, const struct operation_row *first, const struct operation_row *second,
                      char why[256])
{
    struct pair p = { .shop = shop_open(seed, why),
                      .actions = { { .row = first }, { .row = second } },
                      .n_files = 2,
                      .db_version = 1,
                      .versions = { 0, 1, 2 } };
    p.m = p.shop->m;
    model_trace(p.m, "== %s, and then %s", first->name, second->name);
    return p;
}

static void play(uint64_t seed, unsigned first, unsigned second, char why[256], struct pairs_totals *totals)
{
    struct pair p = pair_open(seed, &table[first], &table[second], why);
    if (!*why) {
        advance(&p, &p.actions[0]);
        await_random_step(&p);
        totals->played++;
        totals->overlapping += p.actions[0].outcome == IN_PROGRESS;
        model_trace(p.m, "== %s begins", table[second].name);
        advance(&p, &p.actions[1]);
        restart_neighbor(&p);
    }

    if (await_both(&p)) {
        pass(&p, MINUTE);
        judge(&p);
        if (!*why) release_again(&p);
    }
    EACH_ACTION(&p, a)
    {
        totals->succeeded += a->outcome == SUCCEEDED;
        totals->failed += a->outcome > SUCCEEDED;
    }
    shop_close(p.shop);
}

unsigned pairs_in_table(void)
{
    return ROWS * ROWS;
}

void pairs_run_seed(uint64_t seed, char why[256], void *totals)
{
    const char *only = getenv("PAIR");
    for (uint64_t n = seed * PAIRS_PER_SEED; n < (seed + 1) * PAIRS_PER_SEED && !*why; n++) {
        unsigned first = n / ROWS % ROWS, second = n % ROWS;
        char name[64];
        (void)snprintf(name, sizeof(name), "%s,%s", table[first].name, table[second].name);
        if (!only || strcmp(only, name) == 0) play(n, first, second, why, totals);
    }
}
