#include "admin/client/job/volume_target.h"

#include "admin/client/job/outcome.h"
#include "admin/client/lib/output.h"
#include "admin/client/lib/wait.h"

#include <stdio.h>

enum { POLL_MS = 250, RESTART_MS = 2 * 60 * 1000 };

enum status target_find(const struct verb *v, struct transfer_watch *w)
{
    if (w->is_shared && w->key->has_instances) return usage_error(v, "a shared directory has no instances");
    if (!w->is_shared && w->key->n_instances != 1) return usage_error(v, "name one instance, as in %s/0", w->key->text);
    return cluster_find(w->key->cluster, &w->cluster);
}

const char *target_name(const struct transfer_watch *w)
{
    if (w->is_shared) return textf("the shared directory %s", w->key->text);
    if (!w->key->has_instances) return w->key->text;
    return textf("%s/%d", w->key->text, w->key->instances[0]);
}

enum status target_confirm(const struct verb *v, const struct transfer_watch *w, bool yes, const char *action)
{
    if (yes) return STATUS_OK;
    if (!user_can_be_asked()) return usage_error(v, "without a terminal, give --yes");
    if (user_agrees(textf("%s %s?", action, target_name(w)))) return STATUS_OK;
    return fail(STATUS_FAILED, "Nothing was changed.");
}

bool target_runs_again(const struct transfer_watch *w)
{
    if (!w->transfer.has_stopped || w->is_shared) return true;
    for (struct wait wait = { .pause_ms = POLL_MS, .limit_ms = RESTART_MS }; wait_round(&wait);) {
        struct tasks active = { 0 };
        if (tasks_of_job(w->cluster, w->key, true, false, &client.arena, &active)) return false;
        if (!active.n || active.v[0].status == API_SCHEDULE_STATUS_RUNNING) return true;
        if (active.v[0].status == API_SCHEDULE_STATUS_THROTTLED) return false;
    }
    return false;
}

static enum status print_directory_switch(const struct transfer_watch *w)
{
    const struct api_volume_transfer *t = &w->transfer;
    if (client.json)
        print_json(&api_volume_transfer_desc, t);
    else
        printf("Replaced the files of %s.\n", target_name(w));
    (void)fflush(stdout);
    if (t->source_id.p)
        say("Its earlier files stay as a spare, until 'aurora volume delete --shared --id %s %s'.",
            one_line(t->source_id), w->key->text);
    if (t->has_stopped) say("The tasks that mount it are starting again.");
    return STATUS_OK;
}

enum status target_await_switch(struct transfer_watch *w)
{
    const struct api_volume_transfer *t = &w->transfer;
    enum status st = transfer_watch_end(w);
    if (t->phase == API_TRANSFER_PHASE_FAILED && t->kind == API_TRANSFER_KIND_MOVE && w->has_target)
        say("What was copied stays on %s, until 'aurora volume delete --id %s %s'.", one_line(t->target_host),
            one_line(t->target_id), w->key->text);
    if (st) return st;
    if (w->is_shared) return print_directory_switch(w);

    if (client.json)
        print_json(&api_volume_transfer_desc, t);
    else
        printf("%s now has the volume %s on %s.\n", target_name(w), one_line(t->target_id), one_line(t->target_host));
    (void)fflush(stdout);
    if (t->source_id.p)
        say("The source stays as a spare, until 'aurora volume delete --id %s %s'.", one_line(t->source_id),
            w->key->text);
    else
        say("Any earlier volume stays as a spare, until 'aurora volume delete --id'.");

    if (target_runs_again(w)) return STATUS_OK;
    return fail(STATUS_TIMEOUT, "The instance is not running yet. See 'aurora job status'; 'aurora volume use' returns "
                                "to the earlier volume.");
}

enum status target_await_service(const struct transfer_watch *w)
{
    /* Data may arrive before its job, or while that is stopped. Nothing has been started then. */
    struct tasks active = { 0 };
    enum status st = tasks_of_job(w->cluster, w->key, true, false, &client.arena, &active);
    if (st || !active.n) return st;

    struct str why;
    st = outcome_await(w->cluster, &w->key->job, &why);
    if (st || !why.p) return st;
    return fail(STATUS_FAILED,
                "The data is loaded, but the job does not work with it. %s 'aurora volume use' returns to "
                "the earlier volume.",
                one_line(why));
}
