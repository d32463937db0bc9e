#include "admin/server/cluster/standby.h"

#include "admin/server/cluster/binding.h"
#include "admin/server/cluster/group_status.h"
#include "admin/server/cluster/heartbeats.h"
#include "admin/server/config/settings.h"
#include "core/base/err.h"
#include "core/base/logline.h"

#include <stdlib.h>
#include <string.h>

enum { PING_INTERVAL_MS = 1000 };

struct standby {
    struct standby_config c;
    struct leadership leadership;
    struct leadership_facts facts; /* keeps those that callbacks report */
    struct heartbeats heartbeats;
    struct buf service;
    bool started, stopped;
    bool admitted; /* the quorum size has been safe once */
    struct lead *lead;
    struct peers *peers;
    struct replica_changes changes;
    struct binding *binding;
    uv_timer_t timer;     /* the next step */
    struct buf waits_for; /* the reason that was logged last */
    uint64_t next_ping_ms;
    void (*close_cb)(void *arg);
    void *close_arg;
};

static void end(struct standby *s, int exit_status, const char *why)
{
    if (s->stopped) return;
    standby_stop(s);
    s->c.on_over(exit_status, why, s->c.arg);
}

/* ---- the way to leadership ---- */

/* False: the process ends, or the reason to wait has been logged. */
static bool quorum_is_safe(struct standby *s)
{
    struct buf why = { 0 };
    enum quorum_verdict verdict = s->peers ? peers_judge(s->peers, &why) : QUORUM_SAFE;
    if (verdict == QUORUM_SAFE && s->binding) verdict = binding_judge(s->binding, s->facts.elected, &why);
    if (verdict == QUORUM_REFUSED)
        end(s, 1, buf_cstr(&why));
    else if (why.len && strcmp(buf_cstr(&why), buf_cstr(&s->waits_for)) != 0)
        logline(LOG_WARN, "quorum-waits", "reason=\"%s\"", buf_cstr(&why));
    buf_release(&s->waits_for);
    s->waits_for = why;
    return verdict == QUORUM_SAFE;
}

static void read_facts(struct standby *s)
{
    struct leadership_facts *f = &s->facts;
    heartbeats_update_members(&s->heartbeats);
    if (s->lead) lead_read_facts(s->lead, f);
    f->votes = !s->peers || peers_votes(s->peers);
    f->replica = log_quorum_record(s->c.log)->replica;
    f->quorum = log_quorum_record(s->c.log)->size;
    f->epoch = log_membership(s->c.log)->epoch;
    f->known = log_known(s->c.log, log_begin(s->c.log));
    f->applied = stream_applied(s->c.stream);
    f->promised = log_promised(s->c.log);
    f->ballot = f->replayed ? stream_ballot(s->c.stream) : 0;
    f->bid = log_ballot(s->c.log);

    /* The size is judged before the first candidacy, and again before taking over. */
    bool due = s->leadership.state <= LEADERSHIP_CANDIDATE && (!s->admitted || f->elected);
    f->quorum_safe = !due || quorum_is_safe(s);
    if (f->quorum_safe && !s->admitted && s->leadership.fast)
        logline(LOG_INFO, "candidate-waits",
                "reason=\"a scheduler is a candidate only while its replica votes and reaches a quorum\"");
    s->admitted |= f->quorum_safe;
}

/* Does the work of the state that has just been entered. */
static void enter_state(struct standby *s)
{
    switch (s->leadership.state) {
    case LEADERSHIP_FOLLOWING:
    case LEADERSHIP_CANDIDATE:
        break;
    case LEADERSHIP_FENCING:
        s->c.on_elected(s->c.arg);
        stream_start(s->c.stream);
        break;
    case LEADERSHIP_RECORDING:
        s->facts.recorded = !s->peers;
        if (s->peers) peers_lead(s->peers); /* nothing may be acknowledged before the group knows who has everything */
        break;
    case LEADERSHIP_LEADING:
        s->c.on_leading(s->c.arg);
        break;
    case LEADERSHIP_ACTIVE:
        s->c.on_active(s->c.arg);
        break;
    case LEADERSHIP_STOPPED:
        end(s, s->leadership.out.exit_status, s->leadership.out.why);
        break;
    }
}

/* Tells the log what only heartbeats show. */
static void inform_log(struct standby *s)
{
    const struct leadership *l = &s->leadership;
    const struct contact *leader = leadership_other_leader(l);
    if (leader && leader->last.ballot) log_hear_writer(s->c.log, leader->last.known);
    if (l->fast && leadership_may_act(l, l->now_ms)) log_extend_write(s->c.log);
    if (l->out.raise_above) stream_raise_ballot(s->c.stream, l->out.raise_above);
    stream_set_cut_off(s->c.stream, !leadership_in_contact(l, l->now_ms));
}

/* Without heartbeats, only responses show who is reachable. A standby gets them as it catches up, but an idle leader
 * would get none. */
static void ping_peers(struct standby *s)
{
    const struct leadership *l = &s->leadership;
    if (l->fast || !l->has_led || l->now_ms < s->next_ping_ms) return;
    s->next_ping_ms = l->now_ms + PING_INTERVAL_MS;
    log_ping_peers(s->c.log);
}

static void step_soon(void *arg);

static void on_membership_changed(void *arg)
{
    struct standby *s = arg;
    if (s->stopped) return;
    replica_changes_committed(&s->changes);
    step_soon(s);
}

/* Only under the lease: it proves that every earlier leader's lease has ended, whoever granted that. */
static void change_membership(struct standby *s)
{
    struct membership next;
    if (!s->peers || !leadership_may_act(&s->leadership, s->leadership.now_ms)) return;
    if (replica_changes_next(&s->changes, s->leadership.now_ms, &next))
        stream_reconfigure(s->c.stream, &next, on_membership_changed, s);
}

static void run_steps(uv_timer_t *t)
{
    struct standby *s = t->data;
    struct leadership *l = &s->leadership;
    bool was_fast = l->fast;
    for (bool entered = true; entered && !s->stopped;) {
        enum leadership_state before = l->state;
        read_facts(s);
        leadership_step(l, &s->facts, heartbeats_now_ms());
        if (s->lead && l->state != LEADERSHIP_STOPPED) lead_apply(s->lead);
        entered = l->state != before;
        if (entered) enter_state(s);
    }
    if (s->stopped) return;

    if (l->fast != was_fast) logline(LOG_INFO, "fast-failover", "enabled=%s", l->fast ? "true" : "false");
    heartbeats_send(&s->heartbeats);
    ping_peers(s);
    group_status_export(l, s->c.stats);
    inform_log(s);
    if (s->peers) s->c.on_features(peers_features(s->peers), s->c.arg);
    change_membership(s);
    if (l->out.probe_mesos) s->c.probe_mesos(s->c.arg);

    uint64_t deadline = leadership_deadline(l), now = uv_now(s->c.loop);
    if (deadline != UINT64_MAX && !uv_is_active((uv_handle_t *)t))
        uv_timer_start(t, run_steps, deadline > now ? deadline - now : 1, 0);
}

/* Steps run from the timer, so that none runs inside a callback of a part that it acts on. */
static void step_soon(void *arg)
{
    struct standby *s = arg;
    if (s->started && !s->stopped) uv_timer_start(&s->timer, run_steps, 0, 0);
}

void standby_start(struct standby *s)
{
    s->started = true;
    if (s->peers) stream_follow(s->c.stream);
    run_steps(&s->timer);
}

/* ---- facts that are reported ---- */

void standby_replayed(struct standby *s)
{
    s->facts.replayed = true;
    step_soon(s);
}

static void on_recorded(void *arg)
{
    struct standby *s = arg;
    s->facts.recorded = true;
    step_soon(s);
}

void standby_set_registered(struct standby *s, bool registered)
{
    if (registered != s->facts.registered) step_soon(s);
    s->facts.registered = registered;
}

void standby_master_responded(struct standby *s)
{
    s->facts.master_heard_ms = heartbeats_now_ms();
    step_soon(s);
}

static void on_response(const struct upid *from, void *arg)
{
    struct standby *s = arg;
    heartbeats_note_response(&s->heartbeats, from);
}

static void on_failed(const char *why, void *arg)
{
    end(arg, 1, why);
}

/* ---- authority ---- */

bool standby_may_release(const struct standby *s)
{
    return !s->leadership.has_led || leadership_may_act(&s->leadership, heartbeats_now_ms());
}

bool standby_accepts(const struct standby *s)
{
    return leadership_confirmed(&s->leadership, heartbeats_now_ms(), s->leadership.c.write_timeout_ms);
}

int standby_change_replicas(struct standby *s, struct reconfigure_goal goal, replica_command_cb *cb, void *arg)
{
    if (!s->peers) return ERR_UNSUPPORTED;
    if (s->stopped || !s->leadership.has_led) return ERR_CLOSED;
    step_soon(s);
    return replica_changes_command(&s->changes, goal, heartbeats_now_ms(), cb, arg);
}

/* ---- beginning and end ---- */

static void init_leadership(struct standby *s, const struct zk_endpoint *own)
{
    const struct flags *f = s->c.flags;
    zk_service_write(&s->service, own, "http", ZK_OUR_READERS);

    struct leadership_config c = { .process = zk_process_id(s->c.seed),
                                   .quorum = (unsigned)flag_int(f, FLAG_native_log_quorum_size),
                                   .alone = !settings_zookeeper(f),
                                   .service = buf_cstr(&s->service),
                                   .write_timeout_ms = (uint64_t)flag_ms(f, FLAG_native_log_write_timeout),
                                   .session_timeout_ms = (uint64_t)flag_ms(f, FLAG_zk_session_timeout),
                                   .max_registration_ms = (uint64_t)flag_ms(f, FLAG_max_registration_delay),
                                   .max_leading_ms = (uint64_t)flag_ms(f, FLAG_max_leading_duration) };
    c.heartbeats = !c.alone && flag_text(f, FLAG_native_log_zk_group_path) && flag_bool(f, FLAG_fast_failover);
    leadership_init(&s->leadership, &c, heartbeats_now_ms());
}

static int open_lead(struct standby *s, const struct zk_endpoint *own, struct buf *err_text)
{
    struct lead_config c = { .loop = s->c.loop,
                             .flags = s->c.flags,
                             .own = *own,
                             .thrift_port = s->c.thrift_port,
                             .stats = s->c.stats,
                             .leadership = &s->leadership,
                             .on_changed = step_soon,
                             .on_failed = on_failed,
                             .arg = s };
    return lead_new(&c, &s->lead, err_text);
}

static int open_peers(struct standby *s, struct buf *err_text)
{
    struct peers_config c = { .loop = s->c.loop,
                              .lp = s->c.lp,
                              .log = s->c.log,
                              .zk = lead_session(s->lead),
                              .cluster = flag_text(s->c.flags, FLAG_cluster_name),
                              .group_path = flag_text(s->c.flags, FLAG_native_log_zk_group_path),
                              .quorum = (unsigned)flag_int(s->c.flags, FLAG_native_log_quorum_size),
                              .host = s->c.hostname,
                              .port = s->c.http_port,
                              .directory = flag_text(s->c.flags, FLAG_native_log_file_path),
                              .stats = s->c.stats,
                              .on_changed = step_soon,
                              .on_response = on_response,
                              .on_recorded = on_recorded,
                              .on_failed = on_failed,
                              .arg = s };
    int err = peers_new(&c, &s->peers);
    if (err) buf_addf(err_text, "flag -native_log_zk_group_path: '%s' cannot be used", c.group_path);
    if (err) return err;

    s->changes.peers = s->peers;
    s->heartbeats = (struct heartbeats){
        .leadership = &s->leadership, .peers = s->peers, .log = s->c.log, .on_input = step_soon, .arg = s
    };
    return heartbeats_open(&s->heartbeats, s->c.lp);
}

int standby_new(const struct standby_config *c, struct standby **ret, struct buf *err_text)
{
    struct standby *s = *ret = xcalloc(1, sizeof(*s));
    s->c = *c;
    uv_timer_init(c->loop, &s->timer);
    s->timer.data = s;

    struct zk_endpoint own = { .port = c->http_port, .https_port = c->https_port };
    size_t host_bytes = (size_t)snprintf(own.host, sizeof(own.host), "%s", c->hostname);
    init_leadership(s, &own);
    if (!settings_zookeeper(c->flags)) return 0;
    int err = host_bytes < sizeof(own.host) ? open_lead(s, &own, err_text) : ERR_INVALID;
    if (!err && flag_text(c->flags, FLAG_native_log_zk_group_path)) err = open_peers(s, err_text);
    if (err) return err;
    s->binding = binding_new(&(struct binding_config){ .zk = lead_session(s->lead),
                                                       .flags = c->flags,
                                                       .hostname = c->hostname,
                                                       .log = c->log,
                                                       .on_changed = step_soon,
                                                       .arg = s });
    return 0;
}

void standby_stop(struct standby *s)
{
    if (s->stopped) return;
    s->stopped = true;
    uv_timer_stop(&s->timer);
    leadership_stop(&s->leadership, 0, "the process exits");
    heartbeats_send(&s->heartbeats);
    heartbeats_close(&s->heartbeats);
    replica_changes_stop(&s->changes);
}

static void on_left(void *arg)
{
    struct standby *s = arg;
    if (s->lead) lead_close(s->lead);
    s->peers = NULL;
    s->lead = NULL;
    s->close_cb(s->close_arg);
}

void standby_close(struct standby *s, void (*cb)(void *arg), void *arg)
{
    standby_stop(s);
    binding_free(s->binding);
    uv_close((uv_handle_t *)&s->timer, NULL);
    s->close_cb = cb;
    s->close_arg = arg;
    if (s->peers)
        peers_close(s->peers, on_left, s);
    else
        on_left(s);
}

void standby_free(struct standby *s)
{
    buf_release(&s->waits_for);
    buf_release(&s->service);
    free(s);
}

const struct leadership *standby_leadership(const struct standby *s)
{
    return &s->leadership;
}

struct lead *standby_lead(const struct standby *s)
{
    return s->lead;
}

struct peers *standby_peers(const struct standby *s)
{
    return s->peers;
}
