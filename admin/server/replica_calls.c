#include "admin/server/replica_calls.h"

#include "core/base/err.h"
#include "core/methods.h"
#include "core/thrift/replica_name.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

/* ---- describing the group ---- */

/* The first position that a replica has not learned. Heartbeats tell it more often than reports do. */
static uint64_t latest_known(const struct app *a, const struct attendee *who)
{
    const struct contacts *contacts = &standby_leadership(a->standby)->contacts;
    uint64_t known = who->report.known;
    for (const struct contact *p = contacts->v; p < contacts->v + contacts->n; p++)
        if (p->last.replica == who->report.self.id && p->last.known > known) known = p->last.known;
    return known;
}

/* 0: no scheduler is known to lead. */
static uint64_t leader_id(const struct app *a, const struct roll_call *roll)
{
    const struct leadership *l = standby_leadership(a->standby);
    const struct contact *other = leadership_other_leader(l);
    if (l->has_led) return roll->attendees[0].report.self.id;
    return other ? other->last.replica : 0;
}

static struct api_replica describe_replica(const struct app *a, const struct roll_call *roll, const struct voter *v,
                                           struct arena *arena)
{
    const struct attendee *who = roll_call_find(roll, v->id);
    struct api_replica r = { .id = replica_id_text(v->id, arena),
                             .name = arena_str(arena, str_c(v->name)),
                             .has_state = true,
                             .state = API_REPLICA_STATE_DOWN,
                             .has_voter = true,
                             .voter = membership_counts(roll->membership, v->id),
                             .has_leads = true,
                             .leads = v->id == leader_id(a, roll),
                             .has_features = true,
                             .features = (int32_t)v->features };
    if (!who || !who->present) return r;

    /* The membership learns of a new name or release a moment after the report does. */
    r.name = arena_str(arena, str_c(who->report.self.name));
    r.features = (int32_t)who->report.self.features;
    r.has_quorum_flag = who->report.quorum_flag != 0;
    r.quorum_flag = (int32_t)who->report.quorum_flag;
    if (!who->report.participates || !who->report.holds_log)
        r.state = API_REPLICA_STATE_FETCHING;
    else
        r.state = r.voter ? API_REPLICA_STATE_VOTER : API_REPLICA_STATE_WAITING;

    uint64_t known = latest_known(a, who), newest = known;
    for (const struct attendee *other = roll->attendees; other < roll->attendees + roll->n; other++)
        if (other->present && latest_known(a, other) > newest) newest = latest_known(a, other);
    THRIFT_SET(&r, lag, (int64_t)(newest - known));
    return r;
}

/* The voters, and then the other replicas that are running. */
static struct api_replica_group *describe_group(const struct app *a, struct arena *arena)
{
    struct roll_call roll;
    peers_call_roll(a->peers, &roll);
    const struct membership *m = roll.membership;
    struct api_replica_group *g = ARENA_NEW(arena, struct api_replica_group);
    *g = (struct api_replica_group){ .has_replicas = true,
                                     .replicas = ARENA_ARRAY(arena, struct api_replica, m->n + roll.n),
                                     .log = arena_strf(arena, "%016" PRIx64, m->log),
                                     .has_epoch = true,
                                     .epoch = (int64_t)m->epoch,
                                     .has_places = true,
                                     .places = (int32_t)m->size,
                                     .has_vacancies = true,
                                     .vacancies = m->open ? 0 : (int32_t)(m->size - m->n),
                                     .has_quorum = true,
                                     .quorum = (int32_t)membership_quorum(m),
                                     .has_open = true,
                                     .open = m->open,
                                     .has_older_members = true,
                                     .older_members = (int32_t)roll.older,
                                     .has_features = true,
                                     .features = (int32_t)peers_features(a->peers) };

    /* A voter that has been rolled back does not report, but it is not down: it is one of the older members. */
    for (const struct voter *v = m->voters; v < m->voters + m->n; v++) {
        struct api_replica r = describe_replica(a, &roll, v, arena);
        if (r.state != API_REPLICA_STATE_DOWN || !roll.older) g->replicas[g->n_replicas++] = r;
    }
    for (const struct attendee *who = roll.attendees; who < roll.attendees + roll.n; who++) {
        bool is_leaving = who->report.holds_log && !who->report.participates; /* removed, or about to be rejected */
        if (who->present && !is_leaving && !membership_find(m, who->report.self.id))
            g->replicas[g->n_replicas++] = describe_replica(a, &roll, &who->report.self, arena);
    }
    return g;
}

static void respond_with_group(const struct app *a, struct rpc_call *call)
{
    struct arena arena = { 0 };
    rpc_call_succeed(call, (struct api_result){ .replica_group = describe_group(a, &arena) });
    arena_release(&arena);
}

/* ---- changing it ---- */

struct pending_change {
    const struct app *app;
    struct rpc_call *call;
};

/* An earlier attempt may have made the first step before a failover. */
static bool replacement_has_begun(const struct api_replica_group *g, const struct reconfigure_goal *goal)
{
    /* Either it has vacated the old replica's place, */
    const struct api_replica *old = replica_with_id(g, goal->remove);
    if (!old || !old->voter) return g->vacancies > 0;

    /* or it has made the new one the latest voter of a group of even size. */
    const struct api_replica *added = replica_with_id(g, goal->add);
    if (!added || !added->voter) return false;
    return g->places % 2 == 0 && added - g->replicas == g->places - 1;
}

/* Turns the names in the request into ids. */
static int read_goal(const struct api_replica_group *g, const struct rpc_request *q, struct reconfigure_goal *ret,
                     struct buf *why)
{
    const struct api_add_replica_args *add = q->args;
    const struct api_remove_replica_args *remove = q->args;
    const struct api_replace_replica_args *replace = q->args;
    enum api_method method = method_id(q->method);
    *ret = (struct reconfigure_goal){ 0 };
    if (method == API_METHOD_ADD_REPLICA)
        return replica_resolve(g, add->replica, REPLICA_KIND_NEWCOMER, &ret->add, why);
    if (method == API_METHOD_REMOVE_REPLICA && str_eq(remove->replica, STR(REPLICA_NAME_VACANT))) {
        ret->drops_vacancies = true;
        return 0;
    }
    if (method == API_METHOD_REMOVE_REPLICA)
        return replica_resolve(g, remove->replica, REPLICA_KIND_VOTER, &ret->remove, why);

    assert(method == API_METHOD_REPLACE_REPLICA);
    int err = replica_resolve(g, replace->old_replica, REPLICA_KIND_VOTER, &ret->remove, why);
    if (!err) err = replica_resolve(g, replace->new_replica, REPLICA_KIND_NEWCOMER, &ret->add, why);
    if (err) return err;
    if (ret->add == ret->remove) {
        buf_addf(why, "the old and the new replica must differ (both are %016" PRIx32 ")", ret->add);
        return ERR_INVALID;
    }

    ret->begun = replacement_has_begun(g, ret);
    return 0;
}

/* Judges the first step toward the goal, as the leader would now. */
static void respond_to_dry_run(const struct app *a, struct rpc_call *call, const struct reconfigure_goal *goal)
{
    struct roll_call roll;
    struct membership next;
    struct buf why = { 0 };
    peers_call_roll(a->peers, &roll);
    enum reconfigure_verdict verdict = reconfigure_toward(&roll, goal, &next, &why);
    if (verdict == RECONFIGURE_REJECTED)
        rpc_call_refuse(call, API_RESPONSE_CODE_INVALID_REQUEST, buf_cstr(&why));
    else if (verdict == RECONFIGURE_WAITS)
        rpc_call_refuse(call, API_RESPONSE_CODE_ERROR_TRANSIENT, buf_cstr(&why));
    else
        rpc_call_refuse(call, API_RESPONSE_CODE_OK, "Dry run: nothing has been done.");
    buf_release(&why);
}

static void on_change_ended(int err, const char *why, void *arg)
{
    struct pending_change *change = arg;
    if (!err)
        respond_with_group(change->app, change->call);
    else if (err == ERR_INVALID)
        rpc_call_refuse(change->call, API_RESPONSE_CODE_INVALID_REQUEST, why);
    else
        rpc_call_refuse(change->call, API_RESPONSE_CODE_ERROR_TRANSIENT, why);
    free(change);
}

static void begin_change(struct app *a, struct rpc_call *call, struct reconfigure_goal goal)
{
    struct pending_change *change = xcalloc(1, sizeof(*change));
    *change = (struct pending_change){ a, call };
    int err = standby_change_replicas(a->standby, goal, on_change_ended, change);
    if (err)
        on_change_ended(err, err == ERR_BUSY ? "Another change of the replicas is in progress" : "Storage is not READY",
                        change);
}

static void serve_change(struct app *a, struct rpc_call *call)
{
    struct arena arena = { 0 };
    struct buf why = { 0 };
    struct reconfigure_goal goal;
    if (read_goal(describe_group(a, &arena), rpc_call_request(call), &goal, &why) != 0)
        rpc_call_refuse(call, API_RESPONSE_CODE_INVALID_REQUEST, buf_cstr(&why));
    else if (rpc_call_options(call)->dry_run)
        respond_to_dry_run(a, call, &goal);
    else
        begin_change(a, call, goal);
    buf_release(&why);
    arena_release(&arena);
}

/* ---- calls ---- */

bool replica_calls_serves(const struct method *m)
{
    enum api_method id = method_id(m);
    return id == API_METHOD_LIST_REPLICAS || id == API_METHOD_ADD_REPLICA || id == API_METHOD_REMOVE_REPLICA ||
           id == API_METHOD_REPLACE_REPLICA;
}

void replica_calls_run(struct app *a, struct rpc_call *call)
{
    const struct method *m = rpc_call_request(call)->method;
    const char *why = "Storage is not READY";
    assert(replica_calls_serves(m));

    /* A leader without its lease may have been replaced, and would name itself as the leader. */
    bool running = a->standby && a->phase != PHASE_STOPPING;
    if (running && !a->peers)
        rpc_call_refuse(call, API_RESPONSE_CODE_INVALID_REQUEST,
                        "This scheduler has no group of replicas: that needs -zk_endpoints and "
                        "-native_log_zk_group_path (docs/log.md).");
    else if (!running || !(m->writes ? steps_accept(a, true, &why) : standby_may_release(a->standby)))
        rpc_call_refuse(call, API_RESPONSE_CODE_ERROR_TRANSIENT, why);
    else if (m->writes)
        serve_change(a, call);
    else
        respond_with_group(a, call);
}
