/* Which edges there are, and the problems edge_behind, edge_full and edge_missing. Their names are stored, so that a
 * new leader misses them too. The record of the last one stays without its name, and says that the cluster has had an
 * edge. */
#include "core/platform/network/edges/edges_impl.h"

#include "core/platform/network/routes/reach.h"
#include "core/sched/group_support.h"
#include "core/status/problems.h"
#include "core/store/feature_records.h"
#include "core/thrift/job_key.h"
#include "core/tokens/tokens.h"

enum {
    REVIEW_MS = 5 * 1000,
    FORGET_MS = 24 * 3600 * 1000,
    LAST_REQUESTS_MS = 10 * 1000, /* for which an edge goes on serving after it has taken leave */
    ERROR_BYTES = 300,
    EDGES_IN_REASON = 3,
};

struct contact {
    struct map_link by_name; /* first member */
    struct buf error;
    struct buf user; /* the name of its token or user; empty until it has called this leader */
    uint32_t serial;
    int32_t http_port, https_port;
    int32_t full_at;  /* as in its last request */
    int64_t heard_ms; /* on the monotonic clock */
    bool leaves;
};

static struct contact *add_contact(struct sched *s, struct str name, const struct api_edge *edge)
{
    struct contact *e = map_add_new(&s->edges->contacts, name, sizeof(*e));
    e->serial = ++s->edges->last_serial;
    e->http_port = edge->http_port;
    e->https_port = edge->https_port;
    e->heard_ms = s->mono_ms;
    reach_note_edge(s, name, NULL);
    return e;
}

static void free_contact(struct sched *s, struct contact *e)
{
    buf_release(&e->error);
    buf_release(&e->user);
    map_delete(&s->edges->contacts, e);
}

static struct api_edge *edge_of(const struct contact *e, struct arena *a)
{
    struct api_edge *edge = ARENA_NEW(a, struct api_edge);
    edge->name = arena_str(a, e->by_name.key);
    THRIFT_SET(edge, http_port, e->http_port);
    THRIFT_SET(edge, https_port, e->https_port);
    return edge;
}

static void save_record(struct sched *s, struct str key, struct api_edge *edge)
{
    struct api_feature_record record = { .key = key, .edge = edge };
    THRIFT_SET(&record, kind, API_RECORD_KIND_EDGE);

    const struct api_feature_record *stored = store_record(s->store, API_RECORD_KIND_EDGE, key);
    if (!stored || !stored->edge || thrift_compare(&api_edge_desc, stored->edge, edge) != 0)
        step_save_record(&s->step, &record);
}

static void store_edge(struct sched *s, const struct contact *e)
{
    if (sched_group_is_mixed(s)) return;
    const struct api_feature_record *first = store_next_record(s->store, API_RECORD_KIND_EDGE, NULL);
    if (first && (!first->edge || !first->edge->name.n))
        step_remove_record(&s->step, API_RECORD_KIND_EDGE, arena_str(&s->step.scratch, first->key));
    save_record(s, e->by_name.key, edge_of(e, &s->step.scratch));
}

static void forget_edge(struct sched *s, struct contact *e)
{
    bool is_stored = store_record(s->store, API_RECORD_KIND_EDGE, e->by_name.key) != NULL;
    if (is_stored && store_record_count(s->store, API_RECORD_KIND_EDGE) == 1) {
        struct api_edge *nameless = edge_of(e, &s->step.scratch);
        nameless->name = STR("");
        save_record(s, e->by_name.key, nameless);
    } else if (is_stored) {
        step_remove_record(&s->step, API_RECORD_KIND_EDGE, e->by_name.key);
    }
    s->edges->complete_ms = s->mono_ms + LAST_REQUESTS_MS;
    reach_forget_edge(s, e->by_name.key);
    free_contact(s, e);
}

/* ---------------- the problem ---------------- */

/* Unset if the edge keeps up. */
static struct str describe_trouble(const struct sched *s, struct contact *e, struct arena *a)
{
    if (s->mono_ms - e->heard_ms > EDGE_CONTACT_MS)
        return arena_strf(
            a,
            "Edge %s has stopped asking for changes: it is down, cannot reach the scheduler, or its token is rejected.",
            e->by_name.key.p);
    if (e->error.len) return arena_strf(a, "Edge %s cannot apply a change: %s.", e->by_name.key.p, buf_cstr(&e->error));
    return (struct str){ 0 };
}

/* Unset if every edge that is in contact has connections to spare. */
static struct str describe_full_edge(struct sched *s)
{
    for (struct map_link *l = s->edges->contacts.first; l; l = l->next) {
        const struct contact *e = (struct contact *)l;
        if (e->full_at <= 0 || s->mono_ms - e->heard_ms > EDGE_CONTACT_MS) continue;
        return arena_strf(&s->step.scratch,
                          "Edge %s uses nearly all of its %d connections, so new visitors may have to wait. Its access "
                          "log shows who calls. For more connections, give its machine more memory, or add an edge.",
                          e->by_name.key.p, e->full_at);
    }
    return (struct str){ 0 };
}

/* Whether an edge has used the token, and none of the known edges does. */
static bool is_idle_edge_token(const struct sched *s, const struct api_token *t)
{
    if (t->n_grants != 1 || t->grants->kind != API_GRANT_KIND_EDGE || !t->used_ms) return false;
    if (token_state(t, s->wall_ms) != API_TOKEN_STATE_VALID) return false;

    /* An edge that has not called this leader may have any token, and is the problem edge_behind. */
    for (struct map_link *l = s->edges->contacts.first; l; l = l->next) {
        struct buf *user = &((struct contact *)l)->user;
        if (!user->len || str_eq(str_c(buf_cstr(user)), t->name)) return false;
    }
    return true;
}

/* An edge that has stopped or been forgotten is expected back until its token is revoked. Returns whether one is. */
static bool review_tokens(struct sched *s)
{
    struct str names = STR("");
    uint32_t n = 0;
    for (const struct api_stored_token *t = NULL; n < EDGES_IN_REASON && (t = token_next(s->store, t));)
        if (is_idle_edge_token(s, t->token))
            names = arena_strf(&s->step.scratch, "%s%s%s", names.p, n++ ? " or " : "", t->token->name.p);

    if (!n) {
        s->edges->reviews_with_idle_token = 0;
        problem_end(s, PROBLEM_EDGE_MISSING, STR(""));
        return false;
    }
    if (++s->edges->reviews_with_idle_token > EDGE_CONTACT_MS / REVIEW_MS)
        problem_set(s, PROBLEM_EDGE_MISSING, STR(""), s->wall_ms,
                    arena_strf(&s->step.scratch,
                               "No edge runs with the token %s. Start aurora-edge again, or run 'aurora token revoke' "
                               "if it is gone for good.",
                               names.p));
    return true;
}

static void review(struct sched *s, struct sched_timer *t)
{
    struct buf reason = { 0 };
    uint32_t n_behind = 0;
    for (struct map_link *l = s->edges->contacts.first, *next; l; l = next) {
        next = l->next;
        struct contact *e = (struct contact *)l;
        if (e->leaves || s->mono_ms - e->heard_ms > FORGET_MS) {
            forget_edge(s, e);
            continue;
        }
        store_edge(s, e);

        struct str trouble = describe_trouble(s, e, &s->step.scratch);
        if (trouble.p && n_behind++ < EDGES_IN_REASON) buf_addf(&reason, "%s%s", reason.len ? " " : "", trouble.p);
    }
    if (n_behind > EDGES_IN_REASON) buf_addf(&reason, " In all, %u edges are behind.", n_behind);

    problem_set(s, PROBLEM_EDGE_BEHIND, STR(""), s->wall_ms, str_c(n_behind ? buf_cstr(&reason) : NULL));
    buf_release(&reason);
    problem_set(s, PROBLEM_EDGE_FULL, STR(""), s->wall_ms, describe_full_edge(s));
    unreachable_ports_expire(s);
    if (review_tokens(s) || s->edges->contacts.first) sched_timer_set(s, t, TIMER_NEEDS_NOTHING, REVIEW_MS, review);
}

static void review_now(struct sched *s)
{
    sched_timer_set(s, &s->edges->review, TIMER_NEEDS_NOTHING, 0, review);
}

void edges_describe(const struct sched *s, struct api_routes_result *result, struct arena *a)
{
    THRIFT_SET(result, edges, ARENA_ARRAY(a, struct api_edge_status, map_count(&s->edges->contacts)));
    for (struct map_link *l = s->edges->contacts.first; l; l = l->next) {
        struct contact *e = (struct contact *)l;
        result->edges[result->n_edges++] = (struct api_edge_status){ edge_of(e, a), describe_trouble(s, e, a) };
    }
}

/* ---------------- calls ---------------- */

static bool is_valid(const struct api_edge *edge)
{
    if (!edge || !identifier_valid(edge->name)) return false;
    return edge->http_port > 0 && edge->http_port <= UINT16_MAX && edge->https_port > 0 &&
           edge->https_port <= UINT16_MAX;
}

/* It only takes notes, and leaves changes of the store to the review. */
bool edges_note_call(struct command *c, const struct api_edge_request *request)
{
    struct sched *s = c->s;
    if (!request || !is_valid(request->edge))
        return REJECT(c, "request.edge needs a name of letters, digits and \"_-.\", and two ports from 1 to 65535.");

    struct contact *e = (struct contact *)map_find(&s->edges->contacts, request->edge->name);
    if (!e && map_count(&s->edges->contacts) >= LIMIT_EDGES)
        return REJECT(c, "The cluster may have at most %d edges.", LIMIT_EDGES);
    if (!e || request->leaves) review_now(s);
    if (!e) e = add_contact(s, request->edge->name, request->edge);

    e->heard_ms = s->mono_ms;
    e->leaves = request->leaves;
    e->full_at = request->full_at;
    e->http_port = request->edge->http_port;
    e->https_port = request->edge->https_port;
    buf_set(&e->user, c->user);
    feed_keep_report(&e->error, request->error, ERROR_BYTES);
    departures_note_idle(s, e->serial, request);
    unreachable_ports_note(s, request);
    reach_note_edge(s, request->edge->name, request);
    return true;
}

/* ---------------- the feature ---------------- */

static void on_leading(struct sched *s)
{
    for (const struct api_feature_record *r = NULL; (r = store_next_record(s->store, API_RECORD_KIND_EDGE, r));)
        if (is_valid(r->edge) && map_count(&s->edges->contacts) < LIMIT_EDGES) (void)add_contact(s, r->key, r->edge);
    if (s->edges->contacts.first || token_next(s->store, NULL)) review_now(s);
}

static void release(struct sched *s)
{
    while (s->edges->contacts.first) free_contact(s, (struct contact *)s->edges->contacts.first);
    map_delete_all(&s->edges->departures);
    map_delete_all(&s->edges->unreachable);
}

const struct sched_feature edges_feature = {
    .state = FEATURE_STATE(edges),
    .release = release,
    .on_leading = on_leading,
    .on_task_changed = departures_note_change,
    .on_step_end = edges_wake_calls,
};
