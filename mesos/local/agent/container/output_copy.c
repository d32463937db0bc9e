#include "mesos/local/agent/container/output_copy.h"

#include "core/base/endian.h"
#include "core/base/logline.h"

#include <assert.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

enum frame_kind { FRAME_STDOUT = 1, FRAME_STDERR };
enum { FRAME_BYTES = 2 << 20, LINE_PART_BYTES = 16 << 10 };

#define NS_PER_SECOND INT64_C(1000000000)
#define TIME_EXAMPLE "2006-01-02T15:04:05.000000000Z "
/* The two streams share a log, but its times are in order only within each. */
enum { DISORDER_SECONDS = 60 };
/* More than the 32 MB of a log can have. */
enum { TOO_MANY_RECORDS = 1 << 21 };
enum { MAX_WIDENINGS = 12 };

/* Removes the time from the beginning of a message. Returns 0 if it has none. */
static int64_t take_time_ns(struct str *message)
{
    char text[sizeof(TIME_EXAMPLE)] = "";
    struct tm fields = { 0 };
    if (message->n < strlen(TIME_EXAMPLE)) return 0;
    memcpy(text, message->p, strlen(TIME_EXAMPLE));
    const char *fraction = strptime(text, "%Y-%m-%dT%H:%M:%S.", &fields);
    if (!fraction || fields.tm_year > 2200 - 1900) return 0;

    *message = (struct str){ message->p + strlen(TIME_EXAMPLE), message->n - (uint32_t)strlen(TIME_EXAMPLE) };
    return timegm(&fields) * NS_PER_SECOND + strtol(fraction, NULL, 10) % NS_PER_SECOND;
}

/* Each request begins before the position. Past it, times are not compared, since the clock may be set back. */
static bool was_copied(struct output_stream *s, const struct output_position *position, int64_t time_ns)
{
    if (time_ns > position->time_ns || s->n_skipped == position->count) s->is_catching_up = false;
    if (!s->is_catching_up) return false;
    if (time_ns == position->time_ns) s->n_skipped++;
    return true;
}

static int64_t wall_clock_ns(void)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return now.tv_sec * NS_PER_SECOND + now.tv_nsec;
}

static void take_message(struct output_copy *o, int stream, struct str message)
{
    struct output_position *position = &o->positions[stream];
    int64_t time_ns = o->has_log ? take_time_ns(&message) : wall_clock_ns();
    if (o->has_log && was_copied(&o->streams[stream], position, time_ns)) return;

    *position = (struct output_position){ time_ns, time_ns == position->time_ns ? position->count + 1 : 1 };
    buf_add_str(&o->streams[stream].pending, message);

    /* Docker logs a long line in parts, and version 20 omits the line break after the last. */
    bool is_last_part = o->has_log && position->count > 1 && message.n < LINE_PART_BYTES;
    if (is_last_part && (!message.n || message.p[message.n - 1] != '\n')) buf_addc(&o->streams[stream].pending, '\n');
}

/* Takes the complete frames out of the input. False if Docker cannot read on in its log. */
static bool take_frames(struct output_copy *o)
{
    size_t at = 0;
    while (o->input.len - at >= FRAME_HEAD_BYTES) {
        const uint8_t *head = o->input.data + at;
        uint32_t n = get_be32(head + FRAME_LENGTH_AT);
        if ((head[0] != FRAME_STDOUT && head[0] != FRAME_STDERR) || n > FRAME_BYTES) return false;
        if (o->input.len - at - FRAME_HEAD_BYTES < n) break;

        o->has_got_message = true;
        if (o->step != OUTPUT_SEARCHING)
            take_message(o, head[0] - FRAME_STDOUT, (struct str){ (const char *)head + FRAME_HEAD_BYTES, n });
        at += FRAME_HEAD_BYTES + n;
    }
    buf_consume(&o->input, at);
    return true;
}

/* The files stay open, as a process's own would, in case the task renames them. */
static void write_pending(struct output_copy *o)
{
    static const char *const names[OUTPUT_STREAMS] = { "stdout", "stderr" };
    bool has_advanced = false;
    for (int i = 0; i < OUTPUT_STREAMS; i++) {
        struct output_stream *s = &o->streams[i];
        if (s->fd <= 0) s->fd = sandbox_open_output(o->sandbox, names[i]);
        if (s->fd > 0 && s->pending.len) (void)!write(s->fd, s->pending.data, s->pending.len);
        has_advanced |= s->pending.len > 0;
        buf_release(&s->pending);
    }
    if (has_advanced) o->on_advance(o->arg);
}

static void on_data(struct http_call *call, struct str part)
{
    struct output_copy *o = call->data;
    if (!part.n) o->on_begin(o->arg);
    o->n_bytes += part.n;
    buf_add_str(&o->input, part);
    bool is_readable = take_frames(o);
    if (!o->input.len) buf_release(&o->input);
    write_pending(o);
    o->has_got_error = !is_readable;
    if (o->has_got_error || (o->step == OUTPUT_SEARCHING && o->has_got_message)) http_client_cancel(call);
}

static void send_request(struct output_copy *o);

static uint32_t next_guess(const struct output_copy *o)
{
    return o->readable + (o->unreadable - o->readable) / 2;
}

/* Takes the result of a request that has met a corrupt record, or was part of the search for one. Docker sometimes
 * omits its error, so only a message shows that a tail is readable. */
static void search_on(struct output_copy *o)
{
    if (o->step == OUTPUT_FROM_START) {
        o->readable = o->n_widenings = 0;
        o->unreadable = TOO_MANY_RECORDS;
    } else if (!o->has_got_message) {
        o->unreadable = next_guess(o);
    } else {
        o->readable = next_guess(o);

        /* The log grows meanwhile, so an upper bound counts only if the last request has shown it. */
        bool may_widen = o->n_widenings < MAX_WIDENINGS && o->unreadable < TOO_MANY_RECORDS;
        if (o->unreadable - o->readable == 1 && may_widen) o->unreadable += 1u << o->n_widenings++;
    }
    o->step = o->unreadable - o->readable > 1 ? OUTPUT_SEARCHING : OUTPUT_FROM_TAIL;
    send_request(o);
}

static void on_call_end(struct http_call *call, int err)
{
    struct output_copy *o = call->data;
    if (!o->is_calling) return; /* output_copy_cancel() */
    if (o->has_log && !o->is_corrupt && (o->has_got_error || (!err && call->status == 500))) {
        logline(LOG_WARN, "container-log-unreadable", "name=%s", o->name);
        o->is_corrupt = true;
    }

    bool is_answered = !err || o->has_got_error || (o->step == OUTPUT_SEARCHING && o->has_got_message);
    if (is_answered && o->is_corrupt && o->step != OUTPUT_FROM_TAIL) {
        search_on(o);
        return;
    }
    o->is_calling = false;
    o->on_end(is_answered || !o->has_log, o->arg);
}

static void send_request(struct output_copy *o)
{
    int64_t since_seconds = 0;
    for (int i = 0; i < OUTPUT_STREAMS; i++) {
        o->streams[i].is_catching_up = true;
        o->streams[i].n_skipped = 0;
        int64_t seconds = o->positions[i].time_ns / NS_PER_SECOND - DISORDER_SECONDS;
        if (seconds > since_seconds) since_seconds = seconds;
    }

    buf_reset(&o->input);
    buf_reset(&o->target);
    buf_addf(&o->target, "/containers/%s/%s?stdout=1&stderr=1", o->name, o->has_log ? "logs" : "attach");
    if (!o->has_log)
        buf_adds(&o->target, "&stream=1");
    else if (o->step == OUTPUT_SEARCHING)
        buf_addf(&o->target, "&tail=%u", next_guess(o));
    else
        buf_addf(&o->target, "&timestamps=1&follow=%d&since=%lld", o->follows, (long long)since_seconds);
    if (o->step == OUTPUT_FROM_TAIL) buf_addf(&o->target, "&tail=%u", o->readable);

    o->call = (struct http_call){ .data = o,
                                  .cb = on_call_end,
                                  .on_data = on_data,
                                  .method = o->has_log ? "GET" : "POST",
                                  .target = buf_cstr(&o->target) };
    o->has_got_message = o->has_got_error = false;
    docker_daemon_call(o->daemon, &o->call);
}

void output_copy_start(struct output_copy *o, bool follows)
{
    assert(!o->is_calling && (follows || o->has_log));
    o->is_calling = true;
    o->follows = follows;
    o->step = OUTPUT_FROM_START;
    send_request(o);
}

void output_copy_cancel(struct output_copy *o)
{
    if (!o->is_calling) return;
    o->is_calling = false;
    http_client_cancel(&o->call);
}

void output_copy_release(struct output_copy *o)
{
    output_copy_cancel(o);
    for (int i = 0; i < OUTPUT_STREAMS; i++)
        if (o->streams[i].fd > 0) close(o->streams[i].fd);
    buf_release(&o->input);
    buf_release(&o->target);
}
