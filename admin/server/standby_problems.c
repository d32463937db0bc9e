#include "admin/server/standby_problems.h"

#include "admin/server/app.h"
#include "admin/server/common_settings.h"

#include <assert.h>
#include <stdlib.h>

#define PROCESS_ID "aurora-problems"
#define MESSAGE "aurora.internal.Problems"
#define SETTINGS "settings"

enum {
    EXPIRY_MS = 60 * 1000, /* long enough for a restart */
    ALL_CLEARS = 5,        /* empty reports after the start, and after the last problem */
    QUIET_PERIOD = 5,      /* after those, one report in this many is sent */
    NAME_BYTES = 300,
    SETTINGS_BYTES = 8192,
};

struct reporter {
    struct buf name; /* empty: the place is free */
    struct buf settings;
    uint64_t heard_ms;
};

struct standby_problems {
    struct app *app;
    struct lp_process *process;
    unsigned all_clears; /* in a row */
    struct reporter reporters[MEMBERS_MAX];
};

/* ---------------- the standby ---------------- */

static void add_string(struct buf *body, struct str text)
{
    buf_add_str(body, text);
    buf_addc(body, '\0');
}

void standby_problems_send(struct standby_problems *p, struct str name, const struct str reasons[PROBLEM_KINDS],
                           struct str settings)
{
    const struct peers *peers = p->app->peers;
    if (!peers || peers_members(peers) < 2) return;

    struct buf body = { 0 };
    add_string(&body, name);
    add_string(&body, STR(SETTINGS));
    add_string(&body, settings);
    for (enum problem_kind kind = 0; kind < PROBLEM_KINDS; kind++) {
        if (!reasons[kind].p) continue;
        add_string(&body, str_c(problem_kinds[kind].name));
        add_string(&body, reasons[kind]);
        p->all_clears = 0;
    }

    /* Any member may be the leader by now. */
    if (p->all_clears <= ALL_CLEARS || p->all_clears % QUIET_PERIOD == 0) {
        for (unsigned i = 0; i + 1 < peers_members(peers); i++) {
            const struct upid *member = peers_member(peers, i);
            (void)lp_send(p->process, &(struct upid){ PROCESS_ID, member->ip, member->port }, MESSAGE, body.data,
                          body.len);
        }
    }
    p->all_clears++;
    buf_release(&body);
}

/* ---------------- the leader ---------------- */

static bool is_member(const struct peers *peers, const struct upid *from)
{
    for (unsigned i = 0; peers && i + 1 < peers_members(peers); i++)
        if (peers_member(peers, i)->ip == from->ip && peers_member(peers, i)->port == from->port) return true;
    return false;
}

/* Takes a free place for a new name. NULL: there is none. */
static struct reporter *reporter_named(struct standby_problems *p, struct str name)
{
    struct reporter *vacant = NULL;
    for (struct reporter *r = p->reporters; r < p->reporters + MEMBERS_MAX; r++) {
        if (!r->name.len)
            vacant = r;
        else if (str_eq(str_c(buf_cstr(&r->name)), name))
            return r;
    }
    if (vacant) buf_add_str(&vacant->name, name);
    return vacant;
}

/* Unset if the report does not have the kind. */
static struct str reported_reason(struct str problems, const char *kind)
{
    while (problems.n) {
        struct str name = str_cut(&problems, '\0');
        struct str reason = str_cut(&problems, '\0');
        if (str_eq(name, str_c(kind))) return reason;
    }
    return (struct str){ 0 };
}

static void apply_report(const struct standby_problems *p, struct reporter *r, struct str problems)
{
    struct str name = str_c(buf_cstr(&r->name));
    for (enum problem_kind kind = 0; kind < PROBLEM_KINDS; kind++)
        if (problem_kinds[kind].subject == SUBJECT_SCHEDULER)
            problem_set(p->app->sched, kind, name, app_now_ms(NULL),
                        reported_reason(problems, problem_kinds[kind].name));

    struct str settings = reported_reason(problems, SETTINGS);
    buf_reset(&r->settings);
    if (settings.n && settings.n <= SETTINGS_BYTES) buf_add_str(&r->settings, settings);

    r->heard_ms = uv_now(p->app->loop);
    if (!problems.n) buf_reset(&r->name);
}

static void on_message(struct lp_process *process, const struct upid *from, struct str type, const void *body, size_t n,
                       void *arg)
{
    struct standby_problems *p = arg;
    (void)process;
    if (!n || !str_eq(type, STR(MESSAGE)) || !steps_run(p->app) || !is_member(p->app->peers, from)) return;

    struct str rest = { body, (uint32_t)n };
    struct str name = str_cut(&rest, '\0');
    if (!name.n || name.n > NAME_BYTES) return;

    struct reporter *r = reporter_named(p, name);
    if (r) apply_report(p, r, rest);
}

struct str standby_problems_compare(struct standby_problems *p, struct str settings, struct arena *a)
{
    struct str text = STR("");
    for (struct reporter *r = p->reporters; r < p->reporters + MEMBERS_MAX; r++) {
        if (!r->settings.len) continue;
        struct str flags = common_settings_compare(settings, str_c(buf_cstr(&r->settings)), a);
        if (flags.n) text = arena_strf(a, "%s %s differs in %s.", text.p, buf_cstr(&r->name), flags.p);
    }
    return text;
}

void standby_problems_expire(struct standby_problems *p)
{
    for (struct reporter *r = p->reporters; r < p->reporters + MEMBERS_MAX; r++)
        if (r->name.len && uv_now(p->app->loop) - r->heard_ms >= EXPIRY_MS) apply_report(p, r, STR(""));
}

struct standby_problems *standby_problems_new(struct app *a)
{
    struct standby_problems *p = xcalloc(1, sizeof(*p));
    p->app = a;
    struct lp_handlers handlers = { .on_message = on_message, .arg = p, .no_answers = true };
    int err = lp_spawn(a->lp, PROCESS_ID, &handlers, &p->process);
    assert(err == 0);
    return p;
}

void standby_problems_free(struct standby_problems *p)
{
    for (struct reporter *r = p->reporters; r < p->reporters + MEMBERS_MAX; r++) {
        buf_release(&r->name);
        buf_release(&r->settings);
    }
    free(p);
}
