#include "admin/server/cluster/standby.h"

#include "admin/server/cluster/binding.h"
#include "admin/server/config/settings.h"
#include "core/base/logline.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

enum state { FOLLOWING, CANDIDATE, ELECTED, TAKING_OVER, LEADING, STOPPED };

struct standby {
    struct standby_config c;
    enum state state;
    struct lead *lead;
    struct peers *peers;
    struct binding *binding;
    uv_timer_t confirmation; /* ELECTED: how long to wait for a safe quorum size */
    struct buf waits_for;    /* the reason that was logged last */
    unsigned open_parts;
    void (*leave_cb)(void *arg);
    void *leave_arg;
    void (*close_cb)(void *arg);
    void *close_arg;
};

static void end(struct standby *s, int exit_status, const char *why)
{
    if (s->state == STOPPED) return;
    s->state = STOPPED;
    s->c.on_over(exit_status, why, s->c.arg);
}

/* ---- the way to leadership ---- */

/* False: the process ends, or the reason to wait has been logged. */
static bool quorum_is_safe(struct standby *s)
{
    struct buf why = { 0 };
    enum quorum_verdict verdict = s->peers ? peers_judge(s->peers, &why) : QUORUM_SAFE;
    if (verdict == QUORUM_SAFE && s->binding) verdict = binding_judge(s->binding, s->state == ELECTED, &why);
    if (verdict == QUORUM_REFUSED)
        end(s, 1, buf_cstr(&why));
    else if (why.len && strcmp(buf_cstr(&why), buf_cstr(&s->waits_for)) != 0)
        logline(LOG_WARN, "quorum-waits", "reason=\"%s\"", buf_cstr(&why));
    buf_release(&s->waits_for);
    s->waits_for = why;
    return verdict == QUORUM_SAFE;
}

static void on_unconfirmed(uv_timer_t *t)
{
    end(t->data, 1, "elected, but the quorum size has not been confirmed within max_registration_delay");
}

/* Goes on as far as the quorum size allows. */
static void advance(struct standby *s)
{
    if ((s->state != FOLLOWING && s->state != ELECTED) || !quorum_is_safe(s)) return;
    if (s->state == FOLLOWING) {
        s->state = CANDIDATE;
        lead_stand(s->lead);
    } else {
        s->state = TAKING_OVER;
        uv_timer_stop(&s->confirmation);
        stream_start(s->c.stream);
    }
}

static void on_elected(void *arg)
{
    struct standby *s = arg;
    if (s->state == STOPPED) return;
    s->state = ELECTED;
    s->c.on_elected(s->c.arg);
    uint64_t ms = (uint64_t)flag_ms(s->c.flags, FLAG_max_registration_delay);
    uv_timer_start(&s->confirmation, on_unconfirmed, ms, 0);
    advance(s);
}

static void on_recorded(void *arg)
{
    struct standby *s = arg;
    if (s->state != TAKING_OVER) return;
    s->state = LEADING;
    s->c.on_leading(s->c.arg);
}

void standby_replayed(struct standby *s)
{
    if (s->state != TAKING_OVER) return;
    if (s->peers)
        peers_lead(s->peers); /* nothing may be acknowledged before the group knows who has everything */
    else
        on_recorded(s);
}

void standby_start(struct standby *s)
{
    if (!s->lead) {
        on_elected(s);
        return;
    }
    if (s->peers) stream_follow(s->c.stream);
    advance(s);
}

/* ---- beginning and end ---- */

static void on_peers_changed(void *arg)
{
    advance(arg);
}

static void on_peers_failed(const char *why, void *arg)
{
    end(arg, 1, why);
}

static void on_over(int exit_status, const char *why, void *arg)
{
    end(arg, exit_status, why);
}

static int open_lead(struct standby *s, struct buf *err_text)
{
    struct lead_config c = { .loop = s->c.loop,
                             .flags = s->c.flags,
                             .host = s->c.hostname,
                             .port = s->c.http_port,
                             .https_port = s->c.https_port,
                             .stats = s->c.stats,
                             .on_elected = on_elected,
                             .on_over = on_over,
                             .arg = s };
    return lead_new(&c, &s->lead, err_text);
}

static int open_peers(struct standby *s, struct buf *err_text)
{
    struct peers_config c = { .loop = s->c.loop,
                              .lp = s->c.lp,
                              .log = s->c.log,
                              .zk = lead_session(s->lead),
                              .group_path = flag_text(s->c.flags, FLAG_native_log_zk_group_path),
                              .quorum = (unsigned)flag_int(s->c.flags, FLAG_native_log_quorum_size),
                              .stats = s->c.stats,
                              .on_changed = on_peers_changed,
                              .on_recorded = on_recorded,
                              .on_failed = on_peers_failed,
                              .arg = s };
    int err = peers_new(&c, &s->peers);
    if (err) buf_addf(err_text, "flag -native_log_zk_group_path: '%s' can't be used", c.group_path);
    return err;
}

int standby_new(const struct standby_config *c, struct standby **ret, struct buf *err_text)
{
    struct standby *s = *ret = xcalloc(1, sizeof(*s));
    s->c = *c;
    uv_timer_init(c->loop, &s->confirmation);
    s->confirmation.data = s;
    if (!settings_zookeeper(c->flags)) return 0;
    int err = open_lead(s, err_text);
    if (!err && flag_text(c->flags, FLAG_native_log_zk_group_path)) err = open_peers(s, err_text);
    if (err) return err;
    s->binding = binding_new(&(struct binding_config){ .zk = lead_session(s->lead),
                                                       .flags = c->flags,
                                                       .hostname = c->hostname,
                                                       .log = c->log,
                                                       .on_changed = on_peers_changed,
                                                       .arg = s });
    return 0;
}

void standby_stop(struct standby *s)
{
    s->state = STOPPED;
}

static void on_left(void *arg)
{
    struct standby *s = arg;
    s->peers = NULL;
    s->leave_cb(s->leave_arg);
}

void standby_leave(struct standby *s, void (*cb)(void *arg), void *arg)
{
    standby_stop(s);
    binding_free(s->binding);
    s->binding = NULL;
    s->leave_cb = cb;
    s->leave_arg = arg;
    if (s->peers)
        peers_close(s->peers, on_left, s);
    else
        on_left(s);
}

static void on_part_closed(void *arg)
{
    struct standby *s = arg;
    if (--s->open_parts) return;
    void (*cb)(void *arg) = s->close_cb;
    void *cb_arg = s->close_arg;
    buf_release(&s->waits_for);
    free(s);
    cb(cb_arg);
}

static void on_timer_closed(uv_handle_t *h)
{
    on_part_closed(h->data);
}

void standby_close(struct standby *s, void (*cb)(void *arg), void *arg)
{
    assert(!s->peers);
    s->close_cb = cb;
    s->close_arg = arg;
    s->open_parts = 1U + (s->lead != NULL);
    uv_close((uv_handle_t *)&s->confirmation, on_timer_closed);
    if (s->lead) lead_close(s->lead, on_part_closed, s);
}

struct lead *standby_lead(const struct standby *s)
{
    return s->lead;
}

struct peers *standby_peers(const struct standby *s)
{
    return s->peers;
}
