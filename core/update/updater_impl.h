/* Inside an updater: updater.c decides which instance has its turn, changing.c carries out what it needs, and
 * progress.c notices and explains when nothing happens. deferral.c and room.c change the order when quota or
 * capacity is short, and broken.c and restore.c when instances are down. */
#ifndef AURORA_CORE_UPDATE_UPDATER_IMPL_H
#define AURORA_CORE_UPDATE_UPDATER_IMPL_H

#include "core/base/buf.h"
#include "core/replace/replace.h"
#include "core/update/instance.h"
#include "core/update/plan.h"
#include "core/update/strategy.h"
#include "core/update/updater.h"

#define SLA_CHECKING API_UPDATE_EVENT_NOTE_SLA_CHECKING
#define SLA_PASSED API_UPDATE_EVENT_NOTE_SLA_PASSED
#define WAS_UNAVAILABLE API_UPDATE_EVENT_NOTE_WAS_UNAVAILABLE

/* The actions of the stored events, by direction. */
struct actions {
    enum api_job_update_action working, done, failed;
};

/* broken.c */
enum instance_turn {
    TURN_USUAL,
    TURN_AHEAD,      /* it has begun before the plan has reached it */
    TURN_GIVEN_BACK, /* and then found no agent, so it waits for the plan after all */
};

/* watch_once.c */
enum watch_stage {
    WATCH_OF_EACH,  /* the update is no part of a release */
    WATCH_OF_FIRST, /* it is, and its next task must last the watch */
    WATCH_IS_OVER,  /* its tasks need only to start well */
};

/* An instance that has stored events. Those that are done stay, because their failures still count. */
struct instance {
    int32_t id;
    uint32_t saved;                              /* actions of the stored events, as bits */
    bool ended, failed;                          /* according to these events */
    bool was_skipped;                            /* it has ended without a task of the new version */
    bool is_rewritten;                           /* in place, so its troubles are not the update's */
    bool recent;                                 /* it has got one of them since the update was last resumed */
    bool checks_sla;                             /* one of them says so */
    int64_t began_ms;                            /* the first of this direction; 0: none */
    bool was_unavailable, met_gate, passed_gate; /* on the way forward, according to the events */
    bool working, is_deferred, is_deferred_addition, is_deferred_for_room;
    bool is_queued;         /* it has been deferred with instance_queue(), and has not acted since */
    bool lacks_room;        /* room_is_missing(), as of the last instance_needs() */
    enum gate_verdict gate; /* what keeps its task from being stopped */
    enum instance_turn turn;
    const struct plan_range *range;
    struct config *target;    /* a reference; NULL: the instance must go */
    struct replacement *wish; /* while it is working or queued; may be NULL */
    int64_t wait_ends_ms;     /* when its deliberate wait ends at the latest, on the monotonic clock; 0: it has none */
    int64_t recovery_ms;      /* the same for its first wait for a recovery */
    struct updater *updater;
    bool changed;
    struct instance *prev, *next;                 /* in updater.changed */
    struct instance *working_prev, *working_next; /* in updater.working or updater.deferred */
    UT_hash_handle hh;                            /* by id */
};

struct updater {
    const struct api_job_update_details *details;
    const struct api_job_update_settings *settings;
    bool forward;
    const struct actions *actions;
    struct active_update *owner;
    struct arena arena;
    struct plan plan;
    struct strategy strategy;
    uint32_t n_events, n_read; /* stored before this updater began, and how many of them it has read */
    int64_t resumed_ms;        /* the time of the last resume; INT64_MIN: the update was never paused */
    int64_t at, group_end;     /* instances that have had their turn, also in the groups up to the present one */
    struct plan_group group;   /* the rest of the present one */
    bool group_began;          /* an instance of this group has been changed */
    bool any_began;            /* an instance has been changed since the last resume */
    int64_t n_working, n_ended, n_failed;
    int64_t n_passed; /* instances that have passed their watch, and not failed since */
    int32_t canaries; /* canary_limit(); 0 in a rollback */
    int32_t last_failed;
    enum gate_cause cause;
    bool even_if_blocked;
    int64_t n_waiting, n_gated;  /* working instances that the gate holds back: all, and for the job's limits */
    int64_t scan_at;             /* position up to which no unavailable instance is waiting for its turn */
    int64_t broken_at;           /* the same for broken_start_next() */
    struct sched_timer deadline; /* for progress */
    int64_t progress_ms;         /* when the last instance was completed, on the monotonic clock */
    int64_t deadline_from_ms;    /* the same, or the end of a later deliberate wait */
    bool deadline_extended, deadline_passed;
    const struct api_instance_task_config *carried; /* carryover_of() */
    int64_t carry_at, n_carried;                    /* position of the search for them; how many are working */
    struct config *version;                         /* the desired one, also in a rollback; a reference, or NULL */
    bool may_launch;                                /* the new version has passed gate_check_launch() */
    struct buf launch_obstacle;                     /* why it has not */
    uint64_t ticket;                                /* of that check */
    struct buf room_obstacle;                       /* a sentence on the instance that was last found to lack room */
    struct {
        bool was_sought, was_found; /* an instance that has the new version without this update's watch */
    } proof;
    struct {
        int64_t at;             /* position in the plan */
        struct config *checked; /* it can change in place; a reference, or NULL */
    } rewrite;
    struct {
        bool applies, has_failed;  /* restore_applies(); it is bound to fail, and the end is put off */
        int64_t failed_ms;         /* since when, on the monotonic clock */
        int64_t at;                /* position of restore_start_next() */
        struct sched_timer rescan; /* until more is known of a task that this search has passed over */
    } restore;
    enum watch_stage watch_stage;
    int32_t watch_ms;      /* for the tasks that start from now on */
    int32_t start_well_ms; /* for which a task must run to have started well; only in a release */
    bool lacks_proof;      /* that is why the update fails */
    int32_t surge;         /* surge_of_update() */
    struct {
        bool were_reviewed;
        bool have_changed; /* since the last review */
        int64_t n_failed;  /* in addition to updater.n_failed */
        int32_t last_failed;
        struct sched_timer retire;
    } extras;
    struct instance *instances, *changed, *working;
    struct instance *deferred; /* waiting for quota, or for room on their agents */
    int64_t n_deferred, n_deferred_additions, n_deferred_for_room, n_deferred_in_queue, n_retried;
    int64_t deferred_slots;  /* left in the batch of deferred instances that is being started */
    bool is_stalled;         /* none of them can begin, and nothing else is in progress */
    struct sched_timer poll; /* for quota, and for secrets before any instance has begun */
    const struct api_instance_task_config *target_of; /* the configuration that was interned last, and its result */
    struct config *target;
};

static inline bool is_carried(const struct updater *u, const struct plan_range *r)
{
    return r->before && r->after && r->before == u->carried;
}

static inline bool updater_has_too_many_failures(const struct updater *u)
{
    return u->n_failed + u->extras.n_failed > u->settings->max_failed_instances;
}

/* Outside a release, the time alone counts, as in Aurora. The verdict at the end asks for the check. */
static inline bool updater_watch_ends_with_check(const struct updater *u)
{
    return u->forward && u->watch_stage == WATCH_OF_FIRST;
}

static inline bool instance_is_addition(const struct instance *i)
{
    return !(i->updater->forward ? i->range->before : i->range->after);
}

/* ---- updater.c ---- */
/* NULL: the updater has not met the instance. */
struct instance *instance_find(const struct updater *u, int32_t id);
struct instance *instance_in_range(struct sched *s, struct updater *u, const struct plan_range *r, int32_t id);
/* The range and the instance at a position of the updater's direction. */
const struct plan_range *updater_range_at(const struct updater *u, int64_t at, int32_t *ret_id);
/* Whether the task is stuck, or in a crash loop. The second may be running at this very moment. */
bool updater_task_is_in_trouble(const struct sched *s, const struct updater *u, const struct task *t);
void begin_instance(struct sched *s, struct instance *i, const struct task *t, enum instance_verdict v);
void instance_stop_working(struct instance *i);
/* The instance is done or has failed; one that is done may fail later. */
void instance_end(struct sched *s, struct instance *i, bool failed);
/* A canary that has passed its watch, but is not available now; NULL: none. */
const struct instance *unavailable_canary(const struct sched *s, const struct updater *u);
/* Whether an instance has been available with the version for a whole watch. A rollback trusts its version. */
bool updater_version_is_proven(struct sched *s, struct updater *u);
/* Whether the next instances are removals, which may not begin yet. */
bool removals_must_wait(const struct updater *u);
/* The updater is woken after this time. */
void updater_poll(struct sched *s, struct updater *u, int64_t ms);
/* The instance must be looked at again. */
void instance_changed(struct sched *s, struct instance *i);
/* Stores an action once for each instance, however often the update is interrupted. */
void instance_event(struct sched *s, struct instance *i, enum api_job_update_action action,
                    enum api_update_event_note note);

/* ---- broken.c ---- */
/* Examines one position of the plan, and begins its instance if that is down. Returns false if the plan may go on. */
bool broken_start_next(struct sched *s, struct updater *u);
/* Frees the place in the batch of such an instance if its new task stays pending. */
void broken_give_way(struct sched *s, struct instance *i);

/* ---- restore.c ---- */
/* Whether it is a rollback or a revert, and does not follow Aurora's rules. */
bool restore_applies(const struct sched *s, const struct updater *u);
/* Examines one position of the plan, and begins its instance if that is down. Returns false if there is none left. */
bool restore_start_next(struct sched *s, struct updater *u);
/* For an updater that fails: whether the updater has yet to deal with instances that are down. */
bool restore_delays_failure(struct sched *s, struct updater *u);
/* Whether the task must keep running meanwhile. */
bool restore_spares(const struct sched *s, const struct updater *u, const struct task *t);

/* ---- changing.c ---- */
/* Its present task; NULL: none. */
const struct task *instance_task(const struct sched *s, const struct instance *i);
enum instance_verdict instance_needs(struct sched *s, struct instance *i, const struct task *t);
/* Whether the job has one instance per agent, and this one needs nothing because its agent has left or is being
 * drained. If the agent returns, core/per_agent catches up. */
bool instance_has_no_agent(const struct sched *s, const struct instance *i, const struct task *t);
/* Lets a throttled task start now: the user has asked for another attempt. */
void instance_end_penalty(struct sched *s, const struct instance *i);
/* Its successor waits for room in the queue, while the instance is deferred. */
void instance_queue(struct sched *s, struct instance *i, const struct task *t);
/* Its successor's entry in the queue; NULL: it has none. */
const struct room_wait *instance_room(const struct instance *i);
void instance_withdraw(struct sched *s, struct instance *i);
/* Does what the instance needs. */
void instance_act(struct sched *s, struct instance *i, const struct task *t, enum instance_verdict v);
/* Whether the instance has failed more often than the update allows. t is its present task, or NULL. */
bool instance_has_failed(const struct sched *s, const struct instance *i, const struct task *t);
/* What the update asks of a task with the new version. */
struct watch updater_watch(const struct updater *u, int64_t since_ms);

/* ---- deferral.c ---- */
/* Whether acting on the verdict stays within the quota, and has the room. */
bool deferral_allows(struct sched *s, const struct instance *i, const struct task *t, enum instance_verdict v);
/* Defers the instance, and returns true, if that is not so. */
bool deferral_postpones(struct sched *s, struct instance *i, const struct task *t, enum instance_verdict v);
/* The deferred instance may have its room now, and is the next one to be tried. */
void deferral_wake(struct sched *s, struct instance *i);
/* Tries one deferred instance. UPDATER_WAITS: none can begin now. */
enum updater_progress deferral_resume(struct sched *s, struct updater *u);

/* ---- room.c ---- */
/* Whether the verdict leads to a task without room, and other instances should go first. */
bool room_is_missing(struct sched *s, const struct instance *i, const struct task *t, enum instance_verdict v);
/* Whether the update may go on without such an instance. */
bool room_excuses(struct sched *s, const struct instance *i);
/* Lets the request count on the room of instances that the update removes, if these may go early. */
void room_count_on_surplus(struct sched *s, struct updater *u, struct replacement_request *w);
/* For an updater that would have to wait. Returns whether it has begun a removal out of turn. */
bool room_remove_early(struct sched *s, struct updater *u);

/* ---- extras.c ---- */
struct surge_terms extras_terms(const struct instance *i);
/* Counts the failures of the extras, and removes those that are of no use in this direction. */
void extras_review(struct sched *s, struct updater *u);
/* An extra that is available, but may not have passed its watch; NULL: none. */
const struct task *extras_find_watched(const struct sched *s, const struct updater *u);
/* An extra that a drain or an earlier update has left may have the number of an instance that this update adds. It then
 * becomes that instance. Returns whether one has. */
bool extras_adopt(struct sched *s, const struct instance *i);
/* Whether the task must stay for now, so that an instance that is moving does not lose its stand-in. */
bool extras_delay_stop(struct sched *s, const struct instance *i, const struct task *t);
/* For an update that has nothing else to do. Returns whether it must wait for extras to terminate. */
bool extras_retire(struct sched *s, struct updater *u);

/* ---- watch_once.c ---- */
/* Brings updater.watch_ms up to date. Only `with_extras` does it visit the job's tasks. */
void watch_once_review(struct sched *s, struct updater *u, bool with_extras);

/* ---- progress.c ---- */
/* Starts the progress deadline again, if the update has one. */
void progress_made(struct sched *s, struct updater *u);
/* The instance begins a wait that its job asks for: while t shuts down, or for the SLA policy's duration. */
void progress_await_shutdown(struct sched *s, struct instance *i, const struct task *t);
void progress_await_uptime(struct sched *s, struct instance *i);
/* The same for as long as the lock of the environment keeps it from its stop. */
void progress_await_operation(struct instance *i);
/* Ends the wait as the deadline does: an update fails unless it can go on in another way. */
void progress_give_up(struct sched *s, struct updater *u);
/* The same until t, if it may recover, has done so or has lost its protection. */
void progress_await_recovery(struct sched *s, struct instance *i, const struct task *t);
/* The instance's wait, if it had one, is over. */
void progress_end_wait(struct sched *s, struct instance *i);

static inline const struct job *updater_job(const struct sched *s, const struct updater *u)
{
    return store_job(s->store, u->details->update->summary->key->job);
}

#endif
