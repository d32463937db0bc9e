/* aurora events */
#include "core/json/tree.h"
#include "admin/client/lib/event_stream.h"
#include "admin/client/lib/output.h"
#include "admin/client/lib/tasks.h"
#include "admin/client/lib/wait.h"
#include "admin/client/verbs.h"
#include "net/url.h"

#include <stdio.h>

#define KINDS "task,update,host,job"
#define AGAIN_MS 1000
#define PATIENCE_MS (10 * 60 * 1000)

static struct {
    struct job_pattern pattern;
    const char *kinds;
    int recent;
} o;

static bool parse_kinds(const char *text, void *to, struct buf *why)
{
    for (const char *p = text; p; p = strchr(p, ',') ? strchr(p, ',') + 1 : NULL) {
        struct str s = { p, (uint32_t)strcspn(p, ",") };
        if (is_listed(s, KINDS)) continue;
        return buf_fail(why, "unknown kind '%.*s': choose from " KINDS, STR_ARG(s));
    }
    return parse_text(text, to, why);
}

static const struct option options[] = {
    OPTIONAL_ARGUMENT("CLUSTER[/ROLE[/ENV[/NAME]]]", parse_job_pattern, &o.pattern, "the jobs; '*' is a wildcard"),
    VALUE("kind", 'k', KINDS, parse_kinds, &o.kinds, "only events of these kinds"),
    VALUE("recent", 'n', "N", parse_int, &o.recent, "begin with the newest N events, at most 1000"),
    OPTIONS_END,
};

/* ---- one event ---- */

static struct str text_of(const struct node *e, const char *name)
{
    const struct node *n = node_member(e, name);
    return !n ? (struct str){ 0 } : n->kind == NODE_STRING ? n->string : n->source;
}

/* The scheduler filters by role, and by job if there is only one. */
static bool is_wanted(const struct node *e)
{
    struct api_job_key job = { text_of(e, "role"), text_of(e, "environment"), text_of(e, "name") };
    return !job.role.p || !job.environment.p || !job.name.p || job_pattern_fits(&o.pattern, &job);
}

static void print_event(struct str kind, const struct node *e)
{
    struct str role = text_of(e, "role"), host = text_of(e, "host"), instance = text_of(e, "instance"),
               status = text_of(e, "status"), message = text_of(e, "message"), update = text_of(e, "updateId");
    int32_t state = -1;
    struct buf out = { 0 }, subject = { 0 };
    if (!status.p) status = text_of(e, "action");
    if (!status.p) status = text_of(e, "trust");
    if (!status.p) status = text_of(e, "mode");
    if (!status.p) status = text_of(e, "state");
    if (!message.p) message = text_of(e, "reason");
    if (role.p)
        buf_addf(&subject, "%.*s/%.*s/%.*s", STR_ARG(role), STR_ARG(text_of(e, "environment")),
                 STR_ARG(text_of(e, "name")));
    else
        buf_add_str(&subject, host);
    if (instance.p) buf_addf(&subject, "/%.*s", STR_ARG(instance));
    buf_adds(&out, time_text((int64_t)member_number(e, "at")));
    buf_addf(&out, "  %-6.*s  %-36s  ", STR_ARG(kind), buf_cstr(&subject));
    tenum_value(&api_schedule_status_enum, status, &state);
    add_coloured(&out, str_eq(kind, STR("task")) ? status_colour(state) : PLAIN, status.p ? status.p : "-");
    if (role.p && host.n) buf_addf(&out, " on %.*s", STR_ARG(host));
    if (update.n) buf_addf(&out, " in update %.*s", STR_ARG(update));
    if (message.n) buf_addf(&out, ": %.*s", STR_ARG(message));
    struct buf line = { 0 };
    add_one_line(&line, buf_str(&out));
    print_buf(&line);
    buf_release(&out);
    buf_release(&subject);
}

static void on_event(struct str kind, struct str data, void *arg)
{
    (void)arg;
    struct arena a = { 0 };
    const struct node *e = node_read(data, &a);
    if (str_eq(kind, STR("reset"))) warn("some events were missed");

    /* The other kinds are hello, leader and ping. In JSON, the object also gets its kind. */
    bool is_shown = is_listed(kind, KINDS) && e && is_wanted(e);
    if (is_shown && client.json)
        printf("{\"kind\":\"%.*s\",%.*s\n", STR_ARG(kind), (int)data.n - 1, data.p + 1);
    else if (is_shown && !node_member(e, "removed")) /* that an old task is forgotten interests nobody */
        print_event(kind, e);
    arena_release(&a);
}

/* ---- the stream of server-sent events ---- */

struct stream {
    struct event_stream events;
    struct wait wait;
    bool said_lost;
};

static bool on_piece(struct str piece, void *arg)
{
    struct stream *s = arg;
    wait_progress(&s->wait);
    s->said_lost = false;
    event_stream_feed(&s->events, piece);
    return fflush(stdout) == 0;
}

static void add_param(struct buf *out, const char *name, const char *value)
{
    buf_addf(out, "%c%s=", strchr(buf_cstr(out), '?') ? '&' : '?', name);
    url_encode(str_c(value), out);
}

/* After a break the stream continues where it was. */
static const char *path_for(const struct stream *s)
{
    struct buf out = { 0 };
    const struct job_pattern *p = &o.pattern;
    buf_adds(&out, "/api/v1/events");
    if (o.kinds) add_param(&out, "kind", o.kinds);
    if (p->single)
        add_param(&out, "job", textf("%s/%s/%s", p->role, p->environment, p->name));
    else if (!strpbrk(p->role, "*?["))
        add_param(&out, "role", p->role);
    if (*s->events.last_id)
        add_param(&out, "lastEventId", s->events.last_id);
    else if (o.recent > 0)
        add_param(&out, "recent", textf("%d", o.recent));
    return buf_take(&out, &client.arena).p;
}

static enum status run(struct cluster *c)
{
    struct stream s = { .events.on_event = on_event, .wait = { .pause_ms = AGAIN_MS, .limit_ms = PATIENCE_MS } };
    enum status st = STATUS_OK;
    while (wait_round(&s.wait)) {
        st = rpc_stream(c, path_for(&s), on_piece, &s);
        if (st && st != STATUS_NETWORK) break;
        if (!s.said_lost) warn("Cannot connect to the scheduler of %s. Retrying for 10 minutes.", c->name);
        s.said_lost = true;
        st = STATUS_OK;
        buf_reset(&s.events.text);
    }
    buf_release(&s.events.text);
    return st ? st : fail_for_silence(c);
}

const struct verb events = {
    .name = "events",
    .summary = "Stream the events of tasks, jobs, updates and hosts",
    .description = "Prints events until it is interrupted. With --json, each line is an object.",
    .options = options,
    .run_in = run,
};
