/* aurora update list and info */
#include "admin/client/lib/output.h"
#include "admin/client/update/updates.h"
#include "admin/client/verbs.h"
#include "core/json/write.h"
#include "core/store/update_status.h"
#include "core/thrift/task_messages.h"

#include <stdio.h>

/* ---- --status ---- */

#define ALL (STATUS_BIT(UPDATE_STATES) - 1)

static const struct status_group {
    const char *name;
    unsigned statuses;
} groups[] = {
    { "active", UPDATES_ACTIVE },
    { "paused", UPDATES_PAUSED },
    { "blocked", UPDATES_AWAITING_PULSE },
    { "inactive", ALL & ~UPDATES_ACTIVE },
    { "succeeded", UPDATE_BIT(ROLLED_FORWARD) },
    { "failed", UPDATE_BIT(ERROR) | UPDATE_BIT(FAILED) | UPDATE_BIT(ROLLED_BACK) },
    { "all", ALL },
    { NULL, 0 },
};
#define CHOICES                                                                                                        \
    "active,paused,blocked,inactive,succeeded,failed,all,ROLLING_FORWARD,ROLLING_BACK,ROLL_FORWARD_PAUSED,"            \
    "ROLL_BACK_PAUSED,ROLLED_FORWARD,ROLLED_BACK,ABORTED,ERROR,FAILED,ROLL_FORWARD_AWAITING_PULSE,"                    \
    "ROLL_BACK_AWAITING_PULSE"

/* Adds to a set of bits. */
static bool parse_status(const char *text, void *to, struct buf *why)
{
    (void)why;
    int32_t value;
    const struct status_group *g = groups;
    while (g->name && strcmp(g->name, text) != 0) g++;
    if (!g->name && tenum_value(&api_job_update_status_enum, str_c(text), &value) < 0) return false;
    *(unsigned *)to |= g->name ? g->statuses : 1u << value;
    return true;
}

/* ---- list ---- */

static struct {
    struct job_pattern pattern;
    unsigned statuses;
    const char *user;
} l;

static const struct option list_options[] = {
    OPTIONAL_ARGUMENT("CLUSTER[/ROLE[/ENV[/NAME]]]", parse_job_pattern, &l.pattern, "the jobs; '*' is a wildcard"),
    { OPTION_VALUE, "status", 0, NULL, CHOICES, parse_status, &l.statuses,
      "only updates in this state, or in one of this group; may be repeated", NULL },
    VALUE("user", 0, "NAME", parse_text, &l.user, "only updates that this user has started"),
    OPTIONS_END,
};

static void add_json(struct buf *out, const struct api_job_update_summary *s)
{
    json_begin_object_element(out);
    buf_adds(out, update_key_fields(l.pattern.cluster, s->key));
    json_add_string_field(out, "user", s->user);
    buf_addf(out, ",\"started\":\"%s\",\"last_modified\":\"%s\",\"status\":\"%s\"}",
             utc_text(s->state->created_timestamp_ms), utc_text(s->state->last_modified_timestamp_ms),
             update_status_text(s->state->status));
}

static const char *ago(int64_t ms)
{
    return textf("%s ago", age_text(ms));
}

static enum status list(struct cluster *c)
{
    struct api_get_job_update_summaries_result all;

    struct api_job_update_query q = { .user = str_c(l.user) };
    struct api_job_key job = { str_c(l.pattern.role), str_c(l.pattern.environment), str_c(l.pattern.name) };
    if (l.pattern.single)
        q.job_key = &job;
    else
        q.role = job_pattern_role(&l.pattern);
    enum status st = update_summaries(c, q, l.statuses, &all);
    if (st) return st;
    struct buf json = { 0 };
    struct table_out t = { 0 };
    buf_addc(&json, '[');
    table_row(&t, "JOB", "UPDATE ID", "STATUS", "STARTED", "CHANGED", "BY", NULL);
    for (uint32_t i = 0; i < all.n_update_summaries; i++) {
        const struct api_job_update_summary *s = &all.update_summaries[i];
        if (!s->key || !s->key->job || !s->state || !job_pattern_fits(&l.pattern, s->key->job)) continue;
        add_json(&json, s);
        table_row(&t, job_text(c->name, s->key->job), s->key->id.p, update_status_text(s->state->status),
                  ago(s->state->created_timestamp_ms), ago(s->state->last_modified_timestamp_ms),
                  s->user.p ? user_text(s->user) : "-", NULL);
    }
    bool any = json.len > 1;
    buf_addc(&json, ']');
    if (client.json)
        print_buf(&json);
    else if (any)
        table_print(&t);
    buf_release(&json);
    return STATUS_OK;
}

const struct verb update_list = {
    .name = "list",
    .summary = "List active and completed updates",
    .options = list_options,
    .run_in = list,
};

/* ---- info ---- */

static struct {
    struct job_key key;
    const char *id;
    bool last;
} o;

static const struct option info_options[] = {
    ARGUMENT("CLUSTER/ROLE/ENV/NAME", parse_job_key, &o.key, "the job"),
    OPTIONAL_ARGUMENT("ID", parse_text, &o.id, "the update id (default: the active update)"),
    FLAG("last", 0, &o.last, "the newest update, also if it has completed"),
    OPTIONS_END,
};

static void add_update_events(struct buf *out, const struct api_job_update_details *d)
{
    buf_adds(out, ",\"update_events\":[");
    for (uint32_t i = 0; i < d->n_update_events; i++) {
        const struct api_job_update_event *e = &d->update_events[i];
        buf_addf(out, "%s{\"status\":\"%s\",\"timestampMs\":%lld", i ? "," : "", update_status_text(e->status),
                 (long long)e->timestamp_ms);
        if (e->message.n) json_add_string_field(out, "message", e->message);
        buf_addc(out, '}');
    }
    buf_addc(out, ']');
}

static void add_instance_events(struct buf *out, const struct api_job_update_details *d)
{
    buf_adds(out, ",\"instance_update_events\":[");
    for (uint32_t i = 0; i < d->n_instance_events; i++) {
        const struct api_job_instance_update_event *e = &d->instance_events[i];
        buf_addf(out, "%s{\"instance\":%d,\"timestamp\":%lld,\"action\":\"%s\"}", i ? "," : "", e->instance_id,
                 (long long)e->timestamp_ms, enum_text(&api_job_update_action_enum, e->action));
    }
    buf_addc(out, ']');
}

/* With the same names and forms of times as Aurora's client. */
static void print_info_json(const struct api_job_update_details *d)
{
    const struct api_job_update_summary *s = d->update->summary;
    struct buf out = { 0 };
    buf_addf(&out, "{\"updateId\":\"%.*s\",\"job\":\"%s\",\"started\":%lld,\"last_modified\":\"%s\",\"status\":\"%s\"",
             STR_ARG(s->key->id), o.key.text, (long long)s->state->created_timestamp_ms,
             utc_text(s->state->last_modified_timestamp_ms), update_status_text(s->state->status));
    if (d->waiting_for.p) json_add_string_field(&out, "waiting_for", d->waiting_for);
    add_update_events(&out, d);
    add_instance_events(&out, d);
    if (s->has_metadata) buf_adds(&out, ",\"metadata\":[");
    for (uint32_t i = 0; i < s->n_metadata; i++) {
        json_begin_object_element(&out);
        json_add_name(&out, s->metadata[i].key);
        json_write_string(&out, s->metadata[i].value, JSON_PLAIN);
        json_end_object(&out);
    }
    buf_adds(&out, s->has_metadata ? "]}" : "}");
    print_buf(&out);
}

/* The stored messages cannot change, and each stands for more than it says. */
static struct str instance_message(const struct api_job_update_details *d, struct str stored)
{
    if (str_eq(stored, STR(MESSAGE_WAS_UNAVAILABLE)))
        return STR("The instance was unavailable before the update, or had recently failed.");

    const struct api_job_update_instructions *how = d->update->instructions;
    if (how && how->settings && how->settings->sla_aware) return stored;
    if (str_eq(stored, STR(MESSAGE_SLA_CHECKING))) return STR("Checking availability before continuing.");
    if (str_eq(stored, STR(MESSAGE_SLA_PASSED))) return STR("Availability check passed, continuing.");
    return stored;
}

static void print_info(const struct api_job_update_details *d)
{
    const struct api_job_update_summary *s = d->update->summary;
    struct update_progress p = update_progress_of(d);
    bool has_user = s->user.n && !str_eq(s->user, STR(ANONYMOUS_USER));
    printf("%s, update %s\n%s, started %s%s%s, last change %s\n%u of %s %s, %u failed\n", o.key.text, s->key->id.p,
           update_status_text(s->state->status), time_text(s->state->created_timestamp_ms), has_user ? " by " : "",
           has_user ? one_line(s->user) : "", time_text(s->state->last_modified_timestamp_ms), p.done,
           plural(p.total, "instance"), p.backwards ? "rolled back" : "done", p.failed);
    if (d->waiting_for.p) printf("Waiting: %.*s\n", STR_ARG(d->waiting_for));
    struct table_out t = { 0 };
    table_row(&t, "TIME", "INSTANCE", "EVENT", "MESSAGE", NULL);
    for (uint32_t i = 0, k = 0; i < d->n_update_events || k < d->n_instance_events;) {
        const struct api_job_update_event *u = i < d->n_update_events ? &d->update_events[i] : NULL;
        const struct api_job_instance_update_event *e = k < d->n_instance_events ? &d->instance_events[k] : NULL;
        bool take = u && (!e || u->timestamp_ms <= e->timestamp_ms);
        struct str message = take ? u->message : instance_message(d, e->message);
        table_row(&t, time_text(take ? u->timestamp_ms : e->timestamp_ms), take ? "" : textf("%d", e->instance_id),
                  take ? update_status_text(u->status) : enum_text(&api_job_update_action_enum, e->action),
                  message.p ? message.p : "", NULL);
        i += take;
        k += !take;
    }
    table_print(&t);
}

static enum status find_newest(struct cluster *c, struct api_job_update_key **ret)
{
    struct api_get_job_update_summaries_result all;
    const struct api_job_update_summary *newest = NULL;
    enum status st = update_summaries(c, (struct api_job_update_query){ .job_key = &o.key.job }, 0, &all);
    for (uint32_t i = 0; i < all.n_update_summaries; i++) {
        const struct api_job_update_summary *s = &all.update_summaries[i];
        if (s->state && (!newest || s->state->created_timestamp_ms > newest->state->created_timestamp_ms)) newest = s;
    }
    *ret = newest ? newest->key : NULL;
    return st;
}

/* Scripts take the status to mean that no update is active. A person at a terminal gets the last one as well. */
static enum status show_inactive(struct cluster *c)
{
    struct api_job_update_key *key = NULL;
    const struct api_job_update_details *d = NULL;
    if (o.last) return fail(STATUS_PARAMETER, "%s has no update.", o.key.text);
    if (output_is_terminal() && !client.json && !find_newest(c, &key) && key &&
        !update_details(c, key, &client.arena, &d) && d)
        print_info(d);
    return fail(STATUS_PARAMETER, "There is no active update for this job.%s",
                d ? " That was the last one." : " --last shows the newest.");
}

static enum status info(struct cluster *c)
{
    struct api_job_update_key *key = &(struct api_job_update_key){ &o.key.job, str_c(o.id) };
    const struct api_job_update_details *d = NULL;
    enum status st = STATUS_OK;
    if (!o.id) st = o.last ? find_newest(c, &key) : update_find_active(c, &o.key.job, &key);
    if (!st && !key) return show_inactive(c);
    if (!st) st = update_details(c, key, &client.arena, &d);
    if (st) return st;
    if (!d) return fail(STATUS_PARAMETER, "%s has no update %s.", o.key.text, o.id);
    if (client.json)
        print_info_json(d);
    else
        print_info(d);
    return STATUS_OK;
}

const struct verb update_info = {
    .name = "info",
    .summary = "Show the progress of an update, and what it is waiting for",
    .options = info_options,
    .run_in = info,
};
