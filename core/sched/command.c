#include "core/sched/command.h"

#include "core/base/buf.h"
#include "core/base/limits.h"
#include "core/jobspec/jobspec.h"
#include "core/sched/group_support.h"
#include "core/sched/parked_calls.h"
#include "core/sched/repeat.h"
#include "core/thrift/job_key.h"
#include "core/base/stats.h"

#include <assert.h>

/* ---------------- answers ---------------- */

static void add_detail(struct command *c, struct str text)
{
    struct api_response *r = c->response;
    r->details = ARENA_EXTEND(c->a, r->details, r->n_details, 1);
    r->details[r->n_details++].message = text;
}

/* Warnings are dropped: clients and the audit log take the first message as the reason. */
static void set_error(struct command *c, enum api_response_code code)
{
    if (c->response->response_code == API_RESPONSE_CODE_OK) c->response->n_details = 0;
    c->response->response_code = code;
}

bool command_fail(struct command *c, enum api_response_code code, const char *fmt, ...)
{
    struct buf b = { 0 };
    va_list ap;
    va_start(ap, fmt);
    buf_vaddf(&b, fmt, ap);
    va_end(ap);
    set_error(c, code);
    add_detail(c, buf_take(&b, c->a));
    return false;
}

enum api_response_code command_argument_error(const struct command *c)
{
    return c->explains_arguments ? API_RESPONSE_CODE_INVALID_REQUEST : API_RESPONSE_CODE_ERROR;
}

bool command_fail_argument(struct command *c, const char *why, struct str in_aurora)
{
    set_error(c, command_argument_error(c));
    add_detail(c, c->explains_arguments ? str_c(why) : in_aurora);
    return false;
}

bool command_fail_blank(struct command *c)
{
    return command_fail_argument(c, "An argument is missing.", (struct str){ 0 });
}

bool command_is_dry(struct command *c, const char *would, ...)
{
    if (!c->is_dry) return false;
    struct buf b = { 0 };
    va_list ap;
    va_start(ap, would);
    buf_adds(&b, "Dry run: this would ");
    buf_vaddf(&b, would, ap);
    va_end(ap);
    add_detail(c, buf_take(&b, c->a));
    return true;
}

const char *command_count(struct command *c, uint32_t n, const char *noun)
{
    return arena_textf(c->a, "%u %s%s", n, noun, n == 1 ? "" : "s");
}

void command_note(struct command *c, const char *text)
{
    add_detail(c, arena_str(c->a, str_c(text)));
}

void command_warn(struct command *c, struct str text)
{
    struct str warning = arena_strf(c->a, JOBSPEC_WARNING "%.*s", STR_ARG(text));
    for (uint32_t i = 0; i < c->response->n_details; i++)
        if (str_eq(c->response->details[i].message, warning)) return;
    add_detail(c, warning);
}

bool command_ready(struct command *c)
{
    return c->s->leading || c->response->lag ||
           command_fail(c, API_RESPONSE_CODE_ERROR_TRANSIENT, "Storage is not READY");
}

bool command_key_ok(struct command *c, const struct api_job_key *key)
{
    if (job_key_valid(key)) return true;
    struct str text = key ? job_key_text(key, c->a) : (struct str){ 0 };
    struct str why =
        text.p
            ? arena_strf(
                  c->a,
                  "job key: role, environment and name must each have 1 to %d letters, digits or '_.-' (got \"%.*s\")",
                  LIMIT_IDENTIFIER_BYTES, STR_ARG(text))
            : STR("job key: role, environment or name is missing");
    return command_fail_argument(c, why.p, (struct str){ 0 });
}

bool command_not_blank(struct command *c, struct str arg)
{
    return str_trim(arg).n || command_fail(c, command_argument_error(c), "Argument cannot be blank");
}

void *command_normal(struct command *c, const struct tdesc *d, const void *obj)
{
    if (!obj) return NULL;
    void *copy = thrift_clone(d, obj, c->a);
    thrift_normalize(d, copy, c->a);
    return copy;
}

void command_workload(struct command *c, const char *prefix, int64_t n)
{
    stat_add(stats_intf(c->s->stats, "%s_%s", prefix, c->name), n);
}

struct api_result *command_result(struct command *c)
{
    return c->response->result = ARENA_NEW(c->a, struct api_result);
}

struct task_list command_page(struct task_list l, const struct api_task_query *q)
{
    uint32_t skip = q->offset > 0 ? (uint32_t)q->offset : 0;
    if (skip > l.n) skip = l.n;
    l.v += skip;
    l.n -= skip;
    if (q->limit > 0 && (uint32_t)q->limit < l.n) l.n = (uint32_t)q->limit;
    return l;
}

static struct api_response *response_new(struct sched *s, struct arena *a)
{
    struct api_response *r = ARENA_NEW(a, struct api_response);
    *r = (struct api_response){ .has_response_code = true, .response_code = API_RESPONSE_CODE_OK, .has_details = true };
    r->server_info = ARENA_NEW(a, struct api_server_info);
    r->server_info->cluster_name = arena_str(a, s->config.cluster_name);
    r->server_info->stats_url_prefix = arena_str(a, s->config.stats_url_prefix);
    return r;
}

/* As of now, so that the client can go on with it. */
static void show_revision(struct command *c)
{
    uint64_t revision = store_job_revision(c->s->store, c->revised);
    c->response->revision = arena_strf(c->a, "%016llx", (unsigned long long)revision);
}

void command_fix_revision(struct command *c)
{
    if (c->revised) show_revision(c);
    c->revised = NULL;
}

void command_answer(struct command *c)
{
    repeat_end(c);
    if (c->revised) show_revision(c);
    struct effect *e = step_effect(&c->s->step, EFFECT_REPLY);
    e->reply.cookie = c->cookie;
    e->reply.response = c->response;
}

void command_resume(struct command *c, struct sched *s, const struct method *method, uint64_t cookie)
{
    struct arena *a = &s->step.update->arena;
    *c = (struct command){ .s = s, .method = method, .cookie = cookie, .a = a, .response = response_new(s, a) };
    c->name = method->idl->name;
}

struct command command_of_feature(struct sched *s, const char *name, struct str user)
{
    struct arena *a = &s->step.update->arena;
    return (struct command){
        .s = s, .name = name, .user = user, .explains_arguments = true, .a = a, .response = response_new(s, a)
    };
}

struct command command_rehearsal(const struct command *c)
{
    struct command dry = *c;
    dry.is_dry = true;
    dry.response = response_new(c->s, c->a);
    return dry;
}

struct str command_author(const struct command *c)
{
    return str_eq(c->user, STR("UNSECURE")) ? (struct str){ 0 } : c->user;
}

/* Whether the job is as the client has seen it. */
static bool revision_ok(struct command *c)
{
    const struct call_options *o = &c->ev->command.options;
    if (!o->revision.p || !c->method->writes || !command_ready(c)) return !o->revision.p || !c->method->writes;
    if (!o->job)
        return REJECT(c, "%s does not accept a revision, because it does not apply to a single job.",
                      c->method->idl->name);
    struct str now = arena_strf(c->a, "%016llx", (unsigned long long)store_job_revision(c->s->store, o->job));
    return str_eq(now, o->revision) ||
           command_fail(c, API_RESPONSE_CODE_JOB_UPDATING_ERROR,
                        "The job has changed: its revision is %.*s. Read it again and retry.", STR_ARG(now));
}

static bool consent_is_expected(struct command *c)
{
    if (!c->ev->command.options.consent.p || c->method->has_plan) return true;
    return REJECT(c, "%s does not accept a consent, because it has no plan.", c->method->idl->name);
}

/* The state may be replaced by a snapshot before the answer is sent. An image keeps what it shows. */
static void show_lag(struct command *c, const struct api_lag *lag)
{
    (void)step_image(&c->s->step, 0);
    c->response->lag = thrift_clone(&api_lag_desc, lag, c->a);
}

static bool method_suits_group(struct command *c)
{
    if (!c->method->excludes_java || !sched_group_is_mixed(c->s)) return true;

    /* Only a leader knows the level of all voters. */
    return command_ready(c) && command_group_ok(c, arena_textf(c->a, "The method %s", c->method->idl->name));
}

static void run_handler(struct command *c)
{
    const struct method *added =
        sched_extension.methods ? &sched_extension.methods[c->method->idl - api_methods] : NULL;
    if (added && added->run)
        added->run(c);
    else
        c->method->run(c);
}

void command_run(struct sched *s, const struct sched_event *ev, int64_t arrived_ms)
{
    struct command c;
    assert(ev->command.method);
    command_resume(&c, s, ev->command.method, ev->command.cookie);
    c.ev = ev;
    c.arrived_ms = arrived_ms;
    c.args = ev->command.args;
    c.user = ev->command.user;
    c.is_dry = ev->command.options.dry_run && c.method->writes;
    c.deploys_whole_role = ev->command.options.deploys_whole_role;
    c.explains_arguments = ev->command.options.explains_arguments;
    if (ev->command.options.wants_revision) c.revised = ev->command.options.job;
    if (ev->command.options.lag) show_lag(&c, ev->command.options.lag);
    uint32_t ops = s->step.update->n_ops;
    if (!repeat_begin(&c) || !revision_ok(&c) || !consent_is_expected(&c) || !method_suits_group(&c)) {
        command_answer(&c);
        return;
    }
    for (uint32_t i = 0; i < ev->command.options.n_warnings; i++) command_warn(&c, ev->command.options.warnings[i]);
    if (c.method->run)
        run_handler(&c);
    else
        command_fail(&c, API_RESPONSE_CODE_ERROR, "%s needs backups, and -backup_dir is not set.", c.method->idl->name);
    if (c.is_dry) {
        assert(s->step.update->n_ops == ops);
        assert(!c.deferred || c.method->checks_in_steps);
    }
    if (c.awaits_agent && parked_calls_add(&c)) return;
    if (!c.deferred) command_answer(&c);
}
