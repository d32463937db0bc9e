#include "net/channel_impl.h"

#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/logline.h"
#include "net/addr.h"
#include "net/handles.h"

#include <stdlib.h>

/* Of a long write, this much is encrypted per pass of the loop. */
enum { PART_BYTES = 256 << 10 };
/* Answers to the peer's key updates may wait for a slow socket up to this size. */
enum { CONTROL_BYTES = 64 << 10 };
#define HANDSHAKES_NS 5000000

static _Thread_local char plain_buffer[64 << 10];
static _Thread_local struct {
    uint64_t pass, ns;
} spent; /* on handshakes in one pass of the loop, which uv_now() tells from the next */

bool secure_is_shaking(const struct channel *ch)
{
    return ch->secure ? !ch->secure->is_open : ch->is_undecided;
}

bool secure_must_wait(const struct channel *ch)
{
    return secure_is_shaking(ch) && spent.pass == uv_now(ch->tcp.loop) && spent.ns > HANDSHAKES_NS;
}

/* ---- writing ---- */

static size_t not_encrypted(const struct secure *s)
{
    return s->plain[0].len + s->plain[1].len - s->encrypted;
}

static void encrypt_part(struct secure *s)
{
    size_t room = PART_BYTES;
    while (not_encrypted(s) && room) {
        size_t left = s->plain[0].len - s->encrypted, n = left < room ? left : room;
        tls_write(s->session, s->plain[0].data + s->encrypted, n);
        s->encrypted += n;
        room -= n;
        if (n < left) return;
        buf_release(&s->plain[0]);
        s->plain[0] = s->plain[1];
        s->plain[1] = (struct buf){ 0 };
        s->encrypted = 0;
    }
}

static void drop_write(struct secure *s)
{
    buf_release(&s->plain[0]);
    buf_release(&s->plain[1]);
    s->encrypted = 0;
}

/* Sends what is ready, unless the socket is still busy: secure_sent() continues. */
static int send_more(struct secure *s)
{
    struct channel *ch = s->ch;
    if (ch->is_sending) return 0;
    if (s->session->state == TLS_FAILED) drop_write(s);
    if (s->is_open) encrypt_part(s);
    bool more = not_encrypted(s) > 0, ends = s->is_ending && !more;
    if (ends) tls_end(s->session);
    int err = socket_send(ch, &s->session->out, NULL, more);
    buf_release(&s->session->out);
    if (err) drop_write(s);
    if (ends) socket_end(ch);
    s->is_ending = s->is_ending && !ends;
    return err;
}

int secure_write(struct channel *ch, struct buf *a, struct buf *b)
{
    struct secure *s = ch->secure;
    s->plain[0] = *a;
    *a = (struct buf){ 0 };
    if (b) {
        s->plain[1] = *b;
        *b = (struct buf){ 0 };
    }
    int err = s->session->state == TLS_FAILED ? ERR_CLOSED : 0;
    if (!err) err = send_more(s);
    if (err) drop_write(s);
    ch->is_writing = !err && (ch->is_sending || not_encrypted(s));
    return err;
}

void secure_sent(struct channel *ch, int err)
{
    struct secure *s = ch->secure;
    if (!err && s->session->state == TLS_FAILED) err = ERR_CLOSED;
    if (err)
        drop_write(s);
    else
        err = send_more(s);
    if (!ch->is_writing || ch->is_sending) return;
    ch->is_writing = false;
    ch->handlers->on_written(ch, err);
}

size_t secure_waiting(const struct channel *ch)
{
    return ch->secure ? not_encrypted(ch->secure) : 0;
}

void secure_end(struct channel *ch)
{
    ch->secure->is_ending = true;
    (void)send_more(ch->secure);
}

void secure_close(struct channel *ch)
{
    struct secure *s = ch->secure;
    /* A write that is cut off must not look complete. */
    if (!s->is_open || ch->is_sending || not_encrypted(s)) return;
    tls_end(s->session);
    (void)socket_send(ch, &s->session->out, NULL, false);
}

/* ---- the handshake ---- */

void secure_report(const struct channel *ch, enum log_level level, const char *why)
{
    static _Thread_local uint64_t next_ns;
    char text[ADDR_TEXT_MAX];
    uint64_t now = uv_hrtime();
    if (now < next_ns) return;
    next_ns = now + 1000000000;
    logline(level, "tls-refused", "peer=%s reason=%s", addr_text(&ch->peer, text), log_value(str_c(why)).text);
}

/* The peer learns the reason from an alert, which is sent if the socket takes it. */
static void fail(struct secure *s, int err, const char *why)
{
    struct channel *ch = s->ch;
    bool connecting = !s->is_open && !s->accepted;
    ch->error = why;
    s->session->state = TLS_FAILED;
    uv_timer_stop(s->timer);
    (void)send_more(s);
    secure_sent(ch, err);
    if (ch->is_closing) return;
    /* An operator must mend certificates that do not fit. A peer that dies, or a stranger, is no reason to warn. */
    if (!s->is_open && !(err == ERR_UNSUPPORTED && tls_allows_plain(ch->tls)))
        secure_report(ch, connecting && err == ERR_REFUSED ? LOG_WARN : LOG_INFO, why);
    channel_ended(ch, err, connecting ? ch->handlers->on_connected : ch->handlers->on_end);
}

static void deliver(struct secure *s);

static void open_channel(struct secure *s)
{
    s->is_open = true;
    uv_timer_stop(s->timer);
    secure_sent(s->ch, 0);
    if (!s->accepted) s->ch->handlers->on_connected(s->ch, 0);
}

static void on_peer_name(uv_getnameinfo_t *lookup, int status, const char *name, const char *service)
{
    (void)service;
    struct secure *s = lookup->data; /* NULL: the channel has been freed */
    bool is_waiting = s && !s->ch->is_closing && !s->ch->has_ended;
    bool matches = is_waiting && tls_accepts_name(s->ch->tls, s->session, status ? NULL : name);
    free(lookup);
    if (s) s->lookup = NULL;
    if (!is_waiting) return;

    if (!matches) {
        fail(s, ERR_REFUSED, status ? "reverse DNS lookup failed" : "hostname or IP address mismatch");
        return;
    }
    open_channel(s);
    if (s->ch->is_closing) return;
    socket_read(s->ch);
    deliver(s);
}

/* Only peers with a valid certificate get this far. The handshake's timeout includes the lookup. */
static void look_up_peer_name(struct secure *s)
{
    struct channel *ch = s->ch;
    s->lookup = xcalloc(1, sizeof(*s->lookup));
    s->lookup->data = s;
    socket_read(ch);
    int err = uv_getnameinfo(ch->tcp.loop, s->lookup, on_peer_name, (const struct sockaddr *)&ch->peer, 0);
    if (err) on_peer_name(s->lookup, err, NULL, NULL);
}

static void shake(struct secure *s)
{
    struct channel *ch = s->ch;
    uint64_t now = uv_now(ch->tcp.loop), begin = uv_hrtime();
    tls_shake(s->session);
    if (spent.pass != now) spent.ns = 0;
    spent.pass = now;
    spent.ns += uv_hrtime() - begin;
    if (s->session->state == TLS_FAILED) {
        fail(s, ERR_REFUSED, s->session->error);
        return;
    }
    bool is_over = s->session->state != TLS_SHAKING;
    if (is_over && !tls_needs_name(ch->tls, s->session, &ch->peer)) {
        open_channel(s);
        return;
    }
    secure_sent(ch, 0);
    if (is_over) look_up_peer_name(s);
}

static void on_timeout(uv_timer_t *t)
{
    fail(t->data, ERR_TIMEOUT, "ETIMEDOUT");
}

void secure_start(struct channel *ch, bool accepted)
{
    struct secure *s = xcalloc(1, sizeof(*s));
    ch->secure = s;
    ch->is_encrypted = true;
    s->ch = ch;
    s->accepted = accepted;
    s->session = accepted ? tls_accept(ch->tls) : tls_connect(ch->tls, &ch->peer, ch->host);
    s->timer = loop_timer_new(ch->tcp.loop, s);
    uv_timer_start(s->timer, on_timeout, LIMIT_TLS_HANDSHAKE_MS, 0);
    if (accepted) return;
    shake(s);
    socket_read(ch);
}

/* ---- reading ---- */

/* Passes on what was received, as far as the caller reads. */
static void deliver(struct secure *s)
{
    struct channel *ch = s->ch;
    size_t n = 1;
    while (n && ch->is_reading && !ch->is_closing) {
        n = tls_read(s->session, plain_buffer, sizeof(plain_buffer));
        if (n) ch->handlers->on_read(ch, plain_buffer, n);
    }
    if (ch->is_closing) return;
    secure_sent(ch, 0); /* an answer to a key update */
    if (!ch->is_reading) return;
    if (s->session->state == TLS_FAILED)
        fail(s, ERR_IO, s->session->error);
    else if (s->session->out.len > CONTROL_BYTES)
        fail(s, ERR_IO, "too many key updates");
    else if (s->session->state == TLS_ENDED)
        channel_ended(ch, 0, ch->handlers->on_end);
}

/* Who connects knows by the first byte whether the server understands: a handshake (22) or an alert (21). */
static bool is_tls(struct secure *s, char first)
{
    bool ok = s->accepted || s->heard || first == 22 || first == 21;
    s->heard = true;
    return ok;
}

void secure_receive(struct channel *ch, const char *data, size_t n)
{
    struct secure *s = ch->secure;
    if (!is_tls(s, *data)) {
        fail(s, ERR_UNSUPPORTED, "the peer does not speak TLS");
        return;
    }
    tls_receive(s->session, data, n);
    if (!s->is_open) shake(s);
    if (ch->is_closing || !s->is_open) return;
    socket_read(ch);
    deliver(s);
}

static void on_wake(uv_timer_t *t)
{
    deliver(t->data);
}

void secure_wake(struct channel *ch)
{
    struct secure *s = ch->secure;
    if (s->is_open && (s->session->in.len || s->session->state != TLS_OPEN)) uv_timer_start(s->timer, on_wake, 0, 0);
}

/* Without the peer's goodbye, an attacker may have cut off the end. A server can ignore that, since requests carry
 * their length. libprocess without TLS just closes the connection. */
void secure_lost(struct channel *ch, int err)
{
    struct secure *s = ch->secure;
    if (!s->is_open) {
        fail(s, s->heard ? ERR_CLOSED : ERR_UNSUPPORTED, err ? ch->error : "closed in the handshake");
        return;
    }
    if (!err && !s->accepted) {
        err = ERR_CLOSED;
        ch->error = "closed";
    }
    channel_ended(ch, err, ch->handlers->on_end);
}

/* ---- the end ---- */

void secure_free(struct channel *ch)
{
    uv_getnameinfo_t *lookup = ch->secure->lookup;
    if (lookup) {
        lookup->data = NULL;
        (void)uv_cancel((uv_req_t *)lookup);
    }
    loop_handle_free(ch->secure->timer);
    drop_write(ch->secure);
    tls_session_free(ch->secure->session);
    free(ch->secure);
    ch->handlers->on_closed(ch);
}
