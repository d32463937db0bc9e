/* aurora update wait, and --wait of other verbs */
#include "admin/client/update/updates.h"

#include "admin/client/lib/diagnosis.h"
#include "admin/client/lib/output.h"
#include "admin/client/lib/terminal.h"
#include "admin/client/lib/timeout.h"
#include "admin/client/lib/wait.h"
#include "admin/client/verbs.h"
#include "core/base/alloc.h"

#include <stdio.h>
#include <stdlib.h>

#define LOOK_MS 2000
#define MAX_BAR 30
#define MAX_LINE 256

/* ---- how far it is ---- */

struct change {
    int32_t instance;
    uint32_t index; /* in the history */
    enum api_job_update_action action;
};

static int by_instance(const void *a, const void *b)
{
    const struct change *x = a, *y = b;
    if (x->instance != y->instance) return x->instance < y->instance ? -1 : 1;
    return (x->index > y->index) - (x->index < y->index);
}

static void count(struct update_progress *p, enum api_job_update_action last)
{
    p->done +=
        last == (p->backwards ? API_JOB_UPDATE_ACTION_INSTANCE_ROLLED_BACK : API_JOB_UPDATE_ACTION_INSTANCE_UPDATED);
    p->failed += last == (p->backwards ? API_JOB_UPDATE_ACTION_INSTANCE_ROLLBACK_FAILED
                                       : API_JOB_UPDATE_ACTION_INSTANCE_UPDATE_FAILED);
}

/* Instances that the update adds, replaces or removes. */
static uint32_t count_planned(const struct api_job_update_instructions *i)
{
    struct buf text = { 0 };
    for (uint32_t k = 0; k < i->n_initial_state; k++)
        add_ranges(&text, i->initial_state[k].instances, i->initial_state[k].n_instances);
    if (i->desired_state) add_ranges(&text, i->desired_state->instances, i->desired_state->n_instances);
    struct job_key all = ranges_read(&text);
    return all.n_instances;
}

struct update_progress update_progress_of(const struct api_job_update_details *d)
{
    enum api_job_update_status s = d->update->summary->state->status;
    struct update_progress p = { .backwards = s == API_JOB_UPDATE_STATUS_ROLLING_BACK ||
                                              s == API_JOB_UPDATE_STATUS_ROLLED_BACK ||
                                              s == API_JOB_UPDATE_STATUS_ROLL_BACK_PAUSED ||
                                              s == API_JOB_UPDATE_STATUS_ROLL_BACK_AWAITING_PULSE };
    uint32_t n = d->n_instance_events, touched = 0;
    struct change *v = xcalloc(n + 1, sizeof(*v));
    for (uint32_t i = 0; i < n; i++)
        v[i] = (struct change){ d->instance_events[i].instance_id, i, d->instance_events[i].action };
    qsort(v, n, sizeof(*v), by_instance);
    for (uint32_t i = 0; i < n; i++) {
        if (i + 1 < n && v[i + 1].instance == v[i].instance) continue;
        count(&p, v[i].action);
        touched++;
    }
    free(v);
    p.total = p.backwards || !d->update->instructions ? touched : count_planned(d->update->instructions);
    if (p.total < touched) p.total = touched;
    return p;
}

/* ---- showing it ---- */

static const char *describe(const struct update_progress *p)
{
    return textf("%u of %s %s, %u failed, %u remaining", p->done, plural(p->total, "instance"),
                 p->backwards ? "rolled back" : "done", p->failed, p->total - p->done - p->failed);
}

/* "[#####    ] 5 of 9 done, 0 failed, ROLLING_FORWARD". The line must not wrap, or it could not be written anew. */
static void draw_bar(const struct update_progress *p, enum api_job_update_status s)
{
    struct buf out = { 0 };
    char text[MAX_LINE], bar[MAX_BAR + 1] = "";
    int length = snprintf(text, sizeof(text), "%u of %u %s, %u failed, %s", p->done, p->total,
                          p->backwards ? "rolled back" : "done", p->failed, update_status_text(s));
    int room = (int)output_width() - length - (int)strlen("[] ") - 1;
    unsigned width = room > MAX_BAR ? MAX_BAR : room > 0 ? (unsigned)room : 0;
    uint32_t total = p->total ? p->total : 1;
    unsigned done = p->done * width / total, failed = (p->failed * width + total - 1) / total;
    terminal_add_control(&out, "\r\033[K[");
    memset(bar, '#', done);
    add_coloured(&out, GREEN, bar);
    memset(bar, 'x', failed);
    bar[failed] = 0;
    add_coloured(&out, RED, bar);
    buf_addf(&out, "%*s] %s", (int)(width - done - failed), "", text);
    fwrite(out.data, 1, out.len, stdout);
    fflush(stdout);
    buf_release(&out);
}

/* Plain lines, for logs: one for each change. *last is the text that was printed last. */
static void print_lines(const char **last, const struct update_progress *p, enum api_job_update_status s)
{
    const char *text = textf("Current state %s\n%s", update_status_text(s), describe(p));
    if (*last && strcmp(*last, text) == 0) return;
    size_t first_line = strcspn(text, "\n") + 1;
    bool is_new = !*last || strncmp(*last, text, first_line) != 0;
    if (is_new) fwrite(text, 1, first_line, stdout);
    if (p->total) printf("%s\n", text + first_line);
    fflush(stdout);
    *last = text;
}

/* A bar on a terminal, otherwise a line for each change. *last starts as NULL. */
static void update_show_progress(const char **last, const struct api_job_update_details *d)
{
    struct update_progress p = update_progress_of(d);
    enum api_job_update_status s = d->update->summary->state->status;
    if (client.json) return;
    if (!output_is_terminal()) {
        print_lines(last, &p, s);
        return;
    }
    draw_bar(&p, s);
    if (update_is_active(s))
        diagnosis_note_open_line();
    else
        putchar('\n');
}

/* Why the update did not end as it should: the last message of its history. */
static void print_reason(const struct api_job_update_details *d)
{
    uint32_t i = d->n_update_events;
    while (i && !d->update_events[i - 1].message.n) i--;
    if (i) fail(STATUS_OK, "%s", one_line(d->update_events[i - 1].message));
}

/* ---- waiting ---- */

static enum status status_of_end(enum api_job_update_status s, enum api_job_update_status wanted)
{
    if (s == wanted) return STATUS_OK;
    return s == API_JOB_UPDATE_STATUS_ROLLED_FORWARD || s == API_JOB_UPDATE_STATUS_ROLLED_BACK ? STATUS_FAILED
                                                                                               : STATUS_UNKNOWN;
}

enum status update_wait_for(struct cluster *c, struct api_job_update_key *key, enum api_job_update_status wanted)
{
    const char *last = NULL;
    struct job_key job = { .job = *key->job };
    enum api_job_update_status s = API_JOB_UPDATE_STATUS_ROLLING_FORWARD;
    for (struct wait w = { .pause_ms = LOOK_MS }; update_is_active(s) && wait_round(&w);) {
        struct arena a = { 0 };
        const struct api_job_update_details *d;
        enum status st = update_details(c, key, &a, &d);
        if (!st && !d) st = fail(STATUS_PARAMETER, "Job update not found.");
        if (!st) update_show_progress(&last, d);
        s = st ? API_JOB_UPDATE_STATUS_ERROR : d->update->summary->state->status;
        if (!st && !update_is_active(s) && s != wanted) {
            print_reason(d);
            diagnosis_report_exit(c, diagnosis_update_failure(diagnosis_fetch(c, &job, &a), d));
        }
        arena_release(&a);
        if (st) return st;
        if (update_is_active(s)) diagnosis_report_wait(c, &job, "the update");
    }
    if (client.json) printf("{%s,\"status\":\"%s\"}\n", update_key_fields(c->name, key), update_status_text(s));
    return status_of_end(s, wanted);
}

/* ---- the verb ---- */

static struct {
    struct job_key key;
    const char *id;
} o;

static const struct option options[] = {
    ARGUMENT("CLUSTER/ROLE/ENV/NAME", parse_job_key, &o.key, "the job"),
    OPTIONAL_ARGUMENT("ID", parse_text, &o.id, "the update id (default: the active update)"),
    GROUP(timeout_options),
    OPTIONS_END,
};

static enum status run(struct cluster *c)
{
    struct api_job_update_key *key = &(struct api_job_update_key){ &o.key.job, str_c(o.id) };
    enum status st = o.id ? STATUS_OK : update_find_active(c, &o.key.job, &key);
    if (!st && !key) st = fail(STATUS_PARAMETER, "There is no active update for this job.");
    return st ? st : update_wait_for(c, key, API_JOB_UPDATE_STATUS_ROLLED_FORWARD);
}

const struct verb update_wait = {
    .name = "wait",
    .summary = "Wait until an update completes",
    .description = "The exit status is 0 if the update has succeeded, 4 if it was rolled back, and 20 if it was "
                   "aborted or has failed.",
    .options = options,
    .run_in = run,
};
