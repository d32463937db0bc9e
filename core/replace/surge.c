#include "core/replace/surge.h"

#include "core/base/buf.h"
#include "core/base/limits.h"
#include "core/base/map.h"
#include "core/replace/replace_impl.h"
#include "core/placement/agents/agent_roster.h"
#include "core/placement/fit/filter.h"
#include "core/placement/fit/holds.h"
#include "core/placement/placement.h"
#include "core/quota/quota.h"
#include "core/record/record.h"
#include "core/sched/group_support.h"
#include "core/store/update_status.h"
#include "core/tasks/availability.h"
#include "core/tasks/health.h"
#include "core/tasks/passed_checks.h"
#include "core/tasks/tasks.h"
#include "core/tasks/update_configs.h"
#include "core/thrift/job_key.h"
#include "core/thrift/job_options.h"
#include "core/thrift/task_data.h"
#include "core/thrift/task_routes.h"

#include <assert.h>

enum {
    REVIEW_MS = 1000,
    STARTUP_MS = 2000,
    PATIENCE_MS = 5 * 60 * 1000,   /* with an instance that has an agent, but does not become available */
    FULL_SIZE_MS = 15 * 60 * 1000, /* for which an update waits for room that it has lost since its plan */
    DOUBT_MS = 2 * 60 * 1000,      /* by which failed requests extend the watch of an extra */
    TAKEOVER_MS = 15 * 1000,       /* after a registration, until drains have asked for their extras again */
};

/* A job that has extras. */
struct surging_job {
    struct map_link by_text; /* first member */
    struct api_job_key *key;
    bool is_inherited; /* from an earlier leader */
    struct sched_timer review;
    struct arena arena;
};

/* ---------------- the option ---------------- */

struct surge_option surge_option(const struct api_task_config *task, const struct api_metadata *metadata, uint32_t n)
{
    struct str given = metadata_value(metadata, n, STR(OPTION_SURGE));
    if (!given.p && task_has_routes(task) && surge_applies(task))
        return (struct surge_option){ .n = 1, .is_default = true };

    int32_t surge = option_positive(given);
    return (struct surge_option){ .n = surge < LIMIT_SURGE ? surge : LIMIT_SURGE };
}

static struct surge_option option_of_job(const struct sched *s, const struct job *j)
{
    const struct api_stored_job_version *v =
        j->record ? store_job_version(s->store, &j->key, j->record->release) : NULL;
    return v ? surge_option(v->job->task_config, v->metadata, v->n_metadata) : (struct surge_option){ 0 };
}

static struct surge_option option_of_update(const struct api_job_update_details *d)
{
    const struct api_instance_task_config *desired = d->update->instructions->desired_state;
    return surge_option(desired ? desired->task : NULL, d->update->summary->metadata, d->update->summary->n_metadata);
}

int32_t surge_of_job(const struct sched *s, const struct job *j)
{
    return option_of_job(s, j).n;
}

int32_t surge_given_to_job(const struct sched *s, const struct job *j)
{
    struct surge_option option = option_of_job(s, j);
    return option.is_default ? 0 : option.n;
}

int32_t surge_of_update(const struct api_job_update_details *d)
{
    return option_of_update(d).n;
}

static bool update_has_default_surge(const struct job *j)
{
    return j->active_update && option_of_update(j->active_update).is_default;
}

bool surge_is_optional(const struct sched *s, const struct replacement_request *w)
{
    const struct job *j = store_job_of(w->task);
    if (party_of(w) == PARTY_UPDATE) return update_has_default_surge(j);

    /* A restart decides by itself when to go on without its extra. */
    return !w->has_own_surge && option_of_job(s, j).is_default;
}

/* Completes "update.surge ...", or returns NULL. */
static const char *find_obstacle(const struct api_task_config *task)
{
    if (!task->is_service) return "applies only to services: a batch or cron job's work would run twice";
    if (task_data_mb(task)) return "cannot be combined with \"data\": an extra instance would start without the data";
    if (task_is_per_agent(task))
        return "cannot be combined with \"instances\": \"per agent\". Use update.batch to limit the instances that are "
               "down";
    return NULL;
}

bool surge_applies(const struct api_task_config *task)
{
    return !find_obstacle(task);
}

bool surge_request_ok(struct command *c, const struct api_task_config *task, const struct api_metadata *metadata,
                      uint32_t n_metadata)
{
    struct str value = metadata_value(metadata, n_metadata, STR(OPTION_SURGE));
    if (!value.p || str_eq(value, STR("0"))) return true;
    if (!option_positive(value) || option_positive(value) > LIMIT_SURGE)
        return REJECT(c, "Metadata " OPTION_SURGE " must be an integer from 0 to %d (got \"%.*s\").", LIMIT_SURGE,
                      STR_ARG(value));

    const char *obstacle = find_obstacle(task);
    if (obstacle) return REJECT(c, "update.surge %s.", obstacle);
    return command_group_ok(c, "Field \"update.surge\"");
}

struct str surge_to_inherit(struct command *c, const struct api_task_config *task)
{
    const struct job *j = store_job(c->s->store, task->job);
    int32_t surge = j && surge_applies(task) ? surge_given_to_job(c->s, j) : 0;
    if (!surge || sched_group_is_mixed(c->s)) return (struct str){ 0 };
    return arena_strf(c->a, "%d", surge);
}

/* Without a health check, even a task that exits at its start is available for a moment. */
int64_t surge_startup_ms(const struct config *config)
{
    return config_has_check(config) ? 0 : STARTUP_MS;
}

struct surge_terms surge_terms_of_job(struct sched *s, const struct task *t)
{
    int32_t most = surge_applies(t->config->api) ? surge_of_job(s, store_job_of(t)) : 0;
    struct surge_terms terms = { .n = most > 0,
                                 .config = t->config,
                                 .watch_ms = most ? surge_startup_ms(t->config) : 0 };
    if (most <= 1) return terms;

    struct task_list l = store_host_current_tasks(s->store, t->slave_host, LIMIT_HOST_VICTIMS, &s->step.scratch);
    s->step.sla_looks += l.n;
    for (uint32_t i = 0; i < l.n && terms.n < most; i++)
        terms.n += l.v[i]->instance_id != t->instance_id && !l.v[i]->is_extra &&
                   !status_in(l.v[i]->status, TASKS_STOPPING) && job_key_eq(task_job(l.v[i]), task_job(t));
    return terms;
}

/* ---------------- what the job has ---------------- */

struct task_list surge_extras(struct sched *s, const struct job *j)
{
    struct task_list l = { ARENA_ARRAY(&s->step.scratch, const struct task *, j->n_extra), 0 };
    for (const struct task *t = NULL; l.n < j->n_extra && (t = store_job_previous(j, t)); s->step.sla_looks++)
        if (t->is_extra) l.v[l.n++] = step_pin(&s->step, t);
    return l;
}

/* How long the task was pending before it got its agent. */
static int64_t time_without_place_ms(const struct task *t)
{
    for (uint32_t i = 1; i < t->n_events; i++)
        if (t->events[i].status == API_SCHEDULE_STATUS_ASSIGNED)
            return t->events[i].timestamp_ms - t->events[i - 1].timestamp_ms;
    return 0;
}

/* A pending instance may start whenever capacity appears, however long that takes. */
bool surge_gave_up_on(struct sched *s, const struct task *t)
{
    if (t->status == API_SCHEDULE_STATUS_THROTTLED) return true;
    if (t->status == API_SCHEDULE_STATUS_PENDING || status_in(t->status, TASKS_STOPPING)) return false;
    return s->wall_ms - sla_outage_began_ms(s, t) - time_without_place_ms(t) > PATIENCE_MS;
}

struct census {
    int32_t down;             /* regular instances that need an extra in their place */
    int32_t covering;         /* extras that have been available for long enough */
    int32_t pending;          /* extras */
    int32_t own;              /* extras that count towards terms.n */
    int32_t handed_over;      /* extras that count towards no limit */
    const struct task *spare; /* an extra that neither does that nor stands in for an instance; NULL: none */
    int32_t highest;          /* number of a regular instance; -1: there is none */
};

/* Whether an unavailable instance needs no extra in its place. */
static bool is_excused(struct sched *s, const struct task *t, const struct surge_terms *terms)
{
    if (terms->is_excused) return terms->is_excused(s, t, terms->arg);
    return surge_gave_up_on(s, t);
}

/* On a quiet service, the watch may end before update.max_error_rate has enough requests to reject the extra. */
static bool has_passed_watch(struct sched *s, const struct task *extra, const struct surge_terms *terms)
{
    int64_t extension_ms = terms->watch_ms && features_judge_requests(s, extra) == REQUESTS_DOUBTED ? DOUBT_MS : 0;
    if (task_age_ms(s, extra) < terms->watch_ms + extension_ms) return false;
    return !terms->ends_with_check || task_has_lasted(s, extra, terms->watch_ms);
}

/* `w` is the replacement whose task must stop, or NULL. */
static struct census take_census(struct sched *s, const struct job *j, const struct surge_terms *terms,
                                 const struct replacement_request *w)
{
    bool assumes_recovery = w && w->task->unhealthy;
    struct census c = { .highest = -1 };
    int32_t others = 0; /* available extras with another config */
    for (const struct task *t = NULL; (t = store_job_previous(j, t)); s->step.sla_looks++) {
        c.handed_over += task_has_handed_over(t);
        if (task_has_handed_over(t)) continue;
        bool is_available = task_is_available(s, t);
        if (t->is_extra && terms->limit_with_others && t->config != terms->config) {
            others += is_available;
            if (is_available) c.spare = t;
            continue;
        }
        if (t->is_extra) {
            c.own++;
            bool is_reached = !w || w->even_if_blocked || features_reach(s, t).reach != REACH_NONE;
            c.covering += is_available && is_reached && has_passed_watch(s, t, terms);

            /* An extra that waits for the same dependency as the task does is as good as the task. */
            c.covering += assumes_recovery && t->config == w->task->config && budget_expects_recovery(s, w, t);
            c.pending += t->status == API_SCHEDULE_STATUS_PENDING;
            continue;
        }
        if (t->instance_id > c.highest) c.highest = t->instance_id;

        /* As in budget_check(), tasks that may recover do not hold each other back. */
        if (assumes_recovery && budget_expects_recovery(s, w, t)) continue;
        if (!is_available && !task_is_leaving(t) && !is_excused(s, t, terms)) c.down++;
    }

    /* Extras with another config stand in first. Only one that is left over can be spared. */
    if (others <= c.down) c.spare = NULL;
    c.down = others < c.down ? c.down - others : 0;
    return c;
}

static enum gate_verdict judge(const struct census *c, const struct task *t)
{
    /* A pending extra would take the resources that the stopped task frees, which its replacement needs. */
    if (c->pending && !t->is_extra) return GATE_WAITS_FOR_EXTRA;

    if (c->covering > c->down) return GATE_ALLOWS;
    if (!c->covering || c->pending) return GATE_WAITS_FOR_EXTRA;
    return GATE_WAITS_FOR_REPLACEMENT;
}

/* A pending task of a job with extras that cannot start; NULL: none. */
static const struct task *find_blocked(struct sched *s, const struct job *j)
{
    uint32_t unseen = j->n_extra ? j->n_in[API_SCHEDULE_STATUS_PENDING] : 0;
    for (const struct task *t = NULL; unseen && (t = store_job_previous(j, t)); s->step.sla_looks++) {
        unseen -= t->status == API_SCHEDULE_STATUS_PENDING;
        if (gate_task_is_blocked(s, t)) return t;
    }
    return NULL;
}

bool surge_is_blocked(struct sched *s, const struct job *j)
{
    return find_blocked(s, j) != NULL;
}

static bool may_get_room(struct sched *s, const struct task *pending)
{
    struct room_request request = { .config = pending->config, .instance = pending->instance_id };
    struct fit_search search = { 0 };
    struct fit_answer answer;
    bool may = room_preview(s, &request, &search, &answer) > ROOM_MISSING;
    fit_search_release(&search);
    return may;
}

bool surge_is_hopeless(struct sched *s, const struct replacement_request *w)
{
    const struct job *j = store_job_of(w->task);
    const struct task *blocked = find_blocked(s, j);
    if (blocked) return !fit_is_crowded_out(s, blocked) || !may_get_room(s, blocked);

    /* An extra that fails shows that the task's successor would fail too, so the task stays. */
    if (!w->even_if_blocked) return false;

    /* If an extra with another config fails, it is the update that fails. */
    struct task_list extras = surge_extras(s, j);
    for (uint32_t i = 0; i < extras.n; i++) {
        const struct task *t = extras.v[i];
        if (t->config == w->task->config && !task_is_available(s, t) && surge_gave_up_on(s, t)) return true;
    }
    return false;
}

/* An update whose plan has promised the full size waits for lost room to return. In the end it must complete. */
static bool update_keeps_size(const struct sched *s, const struct job *j)
{
    const struct api_job_update_details *d = j->active_update;
    if (!d || !j->record || !j->record->update_keeps_size || update_turned_back(d)) return false;
    return update_idle_ms(s, d) < FULL_SIZE_MS;
}

bool surge_would_give_way(struct sched *s, const struct replacement_request *w)
{
    enum { TASK_AND_EXTRA = 2 };
    const struct job *j = store_job_of(w->task);
    if (!j->n_extra || (!w->has_own_surge && !surge_may_never_end(w->successor))) return false;
    if (party_of(w) == PARTY_UPDATE && update_has_default_surge(j)) return true;
    if (party_of(w) == PARTY_UPDATE && update_keeps_size(s, j)) return false;
    return job_has_available(s, j, TASK_AND_EXTRA + 1, -1);
}

/* ---------------- starting extras ---------------- */

static int64_t highest_in(const struct api_instance_task_config *state, int64_t highest)
{
    for (uint32_t i = 0; state && i < state->n_instances; i++)
        if (state->instances[i].last > highest) highest = state->instances[i].last;
    return highest;
}

/* Above every number that an active update may give to a regular instance, in either direction. */
static int64_t first_extra_number(const struct job *j, int64_t highest)
{
    const struct api_job_update_instructions *in = j->active_update ? j->active_update->update->instructions : NULL;
    for (uint32_t i = 0; in && i < in->n_initial_state; i++) highest = highest_in(&in->initial_state[i], highest);
    return 1 + (in ? highest_in(in->desired_state, highest) : highest);
}

static bool has_available_instance_of(struct sched *s, const struct job *j, const struct config *config)
{
    for (const struct task *t = NULL; (t = store_job_previous(j, t)); s->step.sla_looks++)
        if (!t->is_extra && t->config == config && task_is_available(s, t)) return true;
    return false;
}

/* An update that has failed may leave extras that never become available, in the places that a drain needs. One that
 * only lacks room stays if an instance serves with its config, or two such instances would remove each other's. */
static void remove_broken(struct sched *s, const struct job *j, const struct config *wanted)
{
    struct task_list extras = surge_extras(s, j);
    for (uint32_t i = 0; i < extras.n; i++) {
        const struct task *t = extras.v[i];
        if (t->config == wanted) continue;
        bool is_stranded = gate_task_is_blocked(s, t) && !has_available_instance_of(s, j, t->config);
        if (is_stranded || t->status == API_SCHEDULE_STATUS_THROTTLED) surge_remove(s, t);
    }
}

/* How many more extras the terms want and allow. */
static int32_t count_missing(const struct job *j, const struct census *c, const struct surge_terms *terms)
{
    int32_t limit = terms->limit_with_others ? terms->limit_with_others : terms->n;
    int32_t wanted = terms->n - c->own, allowed = limit - ((int32_t)j->n_extra - c->handed_over);
    return wanted < allowed ? wanted : allowed;
}

int32_t surge_free_number(const struct job *j)
{
    int64_t id = first_extra_number(j, store_job_last_instance(j));
    return id <= INT32_MAX ? (int32_t)id : -1;
}

static void start_extras(struct sched *s, const struct job *j, struct config *config, int32_t n, int32_t highest)
{
    for (int64_t id = first_extra_number(j, highest); n && id <= INT32_MAX && !step_full(&s->step); id++) {
        if (store_job_instance(j, (int32_t)id)) continue;
        task_insert_extra(s, config, (int32_t)id);
        n--;
    }
}

enum gate_verdict surge_ask(struct sched *s, const struct replacement_request *w, const struct surge_terms *terms)
{
    const struct task *t = w->task;
    assert(terms->n > 0 && terms->n <= LIMIT_SURGE);
    assert(surge_applies(terms->config->api));
    const struct job *j = store_job(s->store, task_job(t));
    if (!j->active_update && !t->is_extra) remove_broken(s, j, terms->config);
    struct census c = take_census(s, j, terms, w);
    enum gate_verdict verdict = judge(&c, t);
    if (t->is_extra) return verdict == GATE_ALLOWS || !c.down ? GATE_ALLOWS : GATE_WAITS_FOR_REPLACEMENT;
    if (verdict == GATE_ALLOWS || c.own >= terms->n) return verdict;

    /* An instance whose replacement is pending gets the next free resources. */
    if (c.covering && j->n_in[API_SCHEDULE_STATUS_PENDING]) return verdict;

    int32_t missing = count_missing(j, &c, terms);
    if (missing > 0 && quota_has_room(s, terms->config, missing)) {
        start_extras(s, j, terms->config, missing, c.highest);
        return GATE_WAITS_FOR_EXTRA;
    }

    /* An extra of another version has the place or the quota. */
    if (c.spare) {
        surge_remove(s, c.spare);
        return verdict;
    }

    /* The quota is not the cause while the job has all its extras, or has some that are on their way. */
    if (missing <= 0 || ((int32_t)j->n_extra > c.handed_over && !c.covering)) return verdict;
    return GATE_WAITS_FOR_SURGE_QUOTA;
}

/* ---------------- removing extras ---------------- */

static struct surging_job *find(const struct sched *s, const struct job *j)
{
    return (struct surging_job *)map_find(&s->gate->surging, j->text);
}

void surge_remove(struct sched *s, const struct task *extra)
{
    assert(extra->is_extra);

    /* A task that has handed its instance over (core/update/handover.c) keeps the time that its update gives it. */
    if (extra->status == API_SCHEDULE_STATUS_KILLING && !replacement_config(s, extra)) return;

    step_pin(&s->step, extra);
    task_change(s, extra->id,
                &(struct task_order){ .to = API_SCHEDULE_STATUS_KILLING,
                                      .only_from = -1,
                                      .message = STR("The extra instance is no longer needed."),
                                      .cause = "surge" });
}

/* `w` may be NULL. */
static bool drain_wants_extras(const struct sched *s, const struct surging_job *w)
{
    if (!w) return false;
    const struct gated_job *g = gated_job_find(s, w->by_text.key);
    if (g && g->n_wanting_extras) return true;

    /* A new leader cannot know which drain the extras were for, so it gives all drains time to ask again. */
    if (!w->is_inherited || !store_table_size(s->store, STORE_MAINTENANCE)) return false;
    return s->mono_ms - sched_connected_since(s) < TAKEOVER_MS;
}

/* Whether the extra serves, or will again when its dependency is back. One that an update has brought may be broken. */
static bool can_stand_in(const struct sched *s, const struct task *extra)
{
    if (task_is_available(s, extra)) return true;
    if (store_job_of(extra)->active_update) return false;
    return task_may_recover(s, extra) || task_awaits_readiness(s, extra);
}

/* Whether only one task serves, and a regular instance keeps trying to start. That instance may need a database which
 * is down, and the site must not go down with it. */
static bool needs_last_stand_in(struct sched *s, const struct job *j)
{
    if (job_has_available(s, j, 2, -1)) return false;
    for (const struct task *t = NULL; (t = store_job_previous(j, t)); s->step.sla_looks++)
        if (!t->is_extra && !task_is_leaving(t)) return true;
    return false;
}

/* One extra stays for each regular instance that is on its way back. Those that are available come first. */
static void remove_surplus(struct sched *s, const struct job *j)
{
    if (job_present(j) && !gate_knows_what_runs(s, j)) return;
    int32_t needed = take_census(s, j, &(struct surge_terms){ 0 }, NULL).down;
    struct task_list extras = surge_extras(s, j);
    for (uint32_t i = 0; i < extras.n && !step_full(&s->step); i++) {
        const struct task *t = extras.v[i];
        if (task_is_available(s, t) && needed-- <= 0 && !needs_last_stand_in(s, j)) surge_remove(s, t);
    }

    extras = surge_extras(s, j);
    for (uint32_t i = 0; i < extras.n && !step_full(&s->step); i++) {
        const struct task *t = extras.v[i];
        if (!task_is_available(s, t) && (!can_stand_in(s, t) || needed-- <= 0)) surge_remove(s, t);
    }
}

/* These are each a fit_leaves_fn. */
static bool is_extra(const struct task *t, void *unused)
{
    (void)unused;
    return t->is_extra;
}

static bool is_useless_extra(const struct task *t, void *sched)
{
    return t->is_extra && !can_stand_in(sched, t);
}

bool surge_may_never_end(const struct config *config)
{
    return config_fixed_ports(config) || config_has_limit_constraint(config->api);
}

/* Whether an update has stopped the instance after a plan that did not promise the full size. */
static bool may_count_on_extra(struct sched *s, const struct job *j, const struct task *pending)
{
    const struct hold *h = hold_of(s, &j->key, pending->instance_id);

    /* The promise does not extend to a rollback. */
    if (j->record && j->record->update_keeps_size && !(h && h->needs_removal)) return false;
    return h && h->was_found && h->predecessor && task_killing_update(h->predecessor).p;
}

/* Whether the instance's agent was lost while an update was replacing it. */
static bool has_just_lost_agent(struct sched *s, const struct job *j, const struct task *pending)
{
    const struct hold *h = hold_of(s, &j->key, pending->instance_id);
    if (!h || !h->predecessor || !task_killing_update(h->predecessor).p) return false;
    const struct api_host_attributes *host = hold_agent(s, h).host;
    if (!host || task_age_ms(s, pending) >= PATIENCE_MS) return false;
    return roster_presence(s, host) == AGENT_GONE || hold_host_has_returned(s, h);
}

/* Whether an extra that serves must give up the only place where the pending instance fits. */
static bool must_give_way(struct sched *s, const struct job *j, const struct task *pending)
{
    const struct gated_job *g = gated_job_find(s, j->text);
    const struct replacement *r = replacement_find(g, pending->instance_id, PARTY_UPDATE);

    /* An extra that nobody has asked for never holds an update up. */
    if (r && update_has_default_surge(j)) return true;
    if (!r) r = replacement_find(g, pending->instance_id, PARTY_RESTART);

    /* The last task that serves stays, unless the user has accepted the outage. */
    bool has_consent = r && (r->request.even_if_blocked || r->request.cause == GATE_AURORA_UPDATE);
    if (!has_consent && !job_has_available(s, j, 2, -1)) return false;
    if (!has_consent && update_keeps_size(s, j)) return false;

    /* No plan could foresee the loss of an agent, which may well return. */
    if (!has_consent && has_just_lost_agent(s, j, pending)) return false;

    /* A replacement that has begun is completed, even if its update is over. */
    if (may_count_on_extra(s, j, pending)) return true;

    /* An update or a restart that is waiting for the instance could not complete otherwise. */
    return r || surge_may_never_end(pending->config);
}

static void give_way_to_instance(struct sched *s, const struct job *j)
{
    if (!j->n_in[API_SCHEDULE_STATUS_PENDING]) return;

    for (const struct task *t = NULL; (t = store_job_previous(j, t)); s->step.sla_looks++) {
        if (t->is_extra || !fit_is_crowded_out(s, t)) continue;
        const struct task *extra = hold_make_room(s, t, must_give_way(s, j, t) ? is_extra : is_useless_extra, s);
        if (extra) surge_remove(s, extra);
        if (extra || s->step.sla_looks >= LIMIT_STEP_SLA_LOOKS) return;
    }
}

bool surge_retire(struct sched *s, const struct job *j, const struct config *unawaited)
{
    if (!j->n_extra || drain_wants_extras(s, find(s, j))) return false;
    if (!gate_knows_what_runs(s, j)) return true;
    remove_surplus(s, j);

    struct task_list extras = surge_extras(s, j);
    for (uint32_t i = 0; i < extras.n; i++) {
        const struct task *t = extras.v[i];
        if (t->status == API_SCHEDULE_STATUS_KILLING && !task_has_handed_over(t) && t->config != unawaited) return true;
    }
    return false;
}

static void forget_job(struct sched *s, struct surging_job *w)
{
    sched_timer_cancel(s, &w->review);
    arena_release(&w->arena);
    map_delete(&s->gate->surging, w);
}

/* A paused update may stay so for days, and its extras would add to its canaries. */
static bool update_wants_extras(const struct job *j)
{
    const struct api_job_update_details *d = j->active_update;
    return d && surge_of_update(d) && !update_in(d->update->summary->state->status, UPDATES_PAUSED);
}

static bool restart_wants_extras(const struct job *j)
{
    const struct api_job_restart *r = restart_running(j);
    return r && r->uses_surge && (r->n_waiting || r->n_current || r->n_failed);
}

static void on_review(struct sched *s, struct sched_timer *t)
{
    struct surging_job *w = container_of(t, struct surging_job, review);
    const struct job *j = store_job(s->store, w->key);
    if (!j || !j->n_extra) {
        forget_job(s, w);
        return;
    }

    bool is_busy = s->step.sla_looks >= LIMIT_STEP_SLA_LOOKS || s->step.n_changes >= LIMIT_STEP_CHANGED_TASKS;
    sched_timer_set(s, t, TIMER_NEEDS_FRAMEWORK, is_busy ? 1 : REVIEW_MS, on_review);
    if (is_busy) return;

    bool is_wanted = update_wants_extras(j) || restart_wants_extras(j) || drain_wants_extras(s, w);
    give_way_to_instance(s, j);
    if (!is_wanted || !job_present(j)) remove_surplus(s, j);
}

static struct surging_job *watch_job(struct sched *s, const struct job *j)
{
    struct surging_job *w = find(s, j);
    if (w) return w;
    w = map_add_new(&s->gate->surging, j->text, sizeof(*w));
    w->key = thrift_clone(&api_job_key_desc, &j->key, &w->arena);
    sched_timer_set(s, &w->review, TIMER_NEEDS_FRAMEWORK, REVIEW_MS, on_review);
    return w;
}

/* ---------------- words ---------------- */

bool surge_describe(const struct sched *s, const struct job *j, struct buf *out)
{
    const struct task *worst = NULL;
    uint32_t left = j->n_extra;
    for (const struct task *t = NULL; left && (t = store_job_previous(j, t)); left -= t->is_extra)
        if (t->is_extra && !task_is_available(s, t) && (!worst || t->status == API_SCHEDULE_STATUS_PENDING)) worst = t;
    if (!worst) return false;

    buf_addf(out, "%sExtra instance %d ", out->len ? " " : "", worst->instance_id);
    placement_why_unavailable(s, worst, out);
    buf_addc(out, '.');
    return true;
}

/* ---------------- the feature ---------------- */

/* An older leader takes extras for regular instances. A version that the record does not know yet is from such a
 * leader, and if it includes an extra, the job now depends on that. */
static void adopt_extras_in_use(struct sched *s, const struct job *j)
{
    struct job_versions versions = store_job_versions(s->store, &j->key);
    const struct api_stored_job_version *v = versions.n ? versions.v[0] : NULL;
    if (!v || v->info->has_failure) return;
    bool is_on_record = j->record && v->info->number <= j->record->newest_release;
    if (is_on_record) return;

    struct task_list extras = surge_extras(s, j);
    for (uint32_t i = 0; i < extras.n; i++) {
        const struct task *t = extras.v[i];
        if (t->instance_id < v->job->instance_count && t->events[0].timestamp_ms < v->info->timestamp_ms &&
            !task_is_leaving(t))
            task_make_regular(s, t);
    }
}

static bool inherit_job(const struct job *j, void *arg)
{
    if (j->n_extra) adopt_extras_in_use(arg, j);
    if (j->n_extra) watch_job(arg, j)->is_inherited = true;
    return true;
}

static void on_leading(struct sched *s)
{
    store_each_job(s->store, (struct str){ 0 }, inherit_job, s);
}

static void on_task_changed(struct sched *s, const struct task_changed *c)
{
    const struct job *j = c->task->is_extra ? store_job(s->store, task_job(c->task)) : NULL;
    if (j && j->n_extra) (void)watch_job(s, j);
}

static void release(struct sched *s)
{
    while (s->gate->surging.first) forget_job(s, (struct surging_job *)s->gate->surging.first);
}

/* Its state is part of the gate's, which must be released later. */
const struct sched_feature surge_feature = {
    .release = release,
    .on_leading = on_leading,
    .on_task_changed = on_task_changed,
};
