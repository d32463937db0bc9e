#include "admin/server/notifications.h"

#include "core/status/problems.h"

static bool leads(void *app)
{
    return steps_run(app) && steps_may_release(app);
}

static bool can_run_tasks(void *app)
{
    const struct app *a = app;

    /* A new leader must first have had the time to miss its agents. */
    if (!problems_are_complete(a->sched, PROBLEM_NO_USABLE_AGENT, (int64_t)uv_now(a->loop))) return false;
    if (problems_count(a->sched, PROBLEM_NO_USABLE_AGENT) || problems_count(a->sched, PROBLEM_DATA_DISK_MISSING))
        return false;
    if (problems_count(a->sched, PROBLEM_DOCKER_DOWN)) return false;

    /* A master that hangs keeps its connection, but does not respond to the survey. */
    return driver_connected(a->driver) && survey_results(a->survey)->master.outcome != SURVEY_UNREACHABLE;
}

static void store(struct api_notified_problems *notified, void *app)
{
    struct app *a = app;
    pipeline_step(a->pipeline, &(struct sched_event){ .type = EV_NOTIFIED, .notified = notified });
}

static void write_web_origin(const struct app *a, struct buf *out)
{
    struct str given = flag_str(a->flags, FLAG_web_url);
    if (!given.n) {
        ports_write_origin(a, out);
        return;
    }
    if (given.p[given.n - 1] == '/') given.n--;
    buf_add_str(out, given);
}

void notifications_open(struct app *a)
{
    if (!flag_text(a->flags, FLAG_notify_config)) return;

    struct buf origin = { 0 };
    write_web_origin(a, &origin);
    struct notifier_config c = { .loop = a->loop,
                                 .stats = a->stats,
                                 .sched = a->sched,
                                 .sched_config = &a->settings->sched,
                                 .tls = a->trusted,
                                 .sender = { .cluster = a->settings->sched.cluster_name,
                                             .origin = arena_str(&a->settings->arena, str_c(buf_cstr(&origin))) },
                                 .leads = leads,
                                 .can_run_tasks = can_run_tasks,
                                 .store = store,
                                 .now_ms = app_now_ms,
                                 .arg = a };
    a->notifier = notifier_new(&c);
    notifier_configure(a->notifier, &a->settings->notify);
    buf_release(&origin);
}

static void on_tested(struct api_notification_tests *results, void *call)
{
    if (results)
        rpc_call_succeed(call, (struct api_result){ .notification_tests = results });
    else
        rpc_call_refuse(call, API_RESPONSE_CODE_ERROR_TRANSIENT, "The scheduler is shutting down");
}

void notifications_test(struct app *a, struct rpc_call *call)
{
    const char *why;
    if (!steps_accept(a, false, &why))
        rpc_call_refuse(call, API_RESPONSE_CODE_ERROR_TRANSIENT, why);
    else if (!a->notifier || !notifier_receivers(a->notifier))
        rpc_call_refuse(call, API_RESPONSE_CODE_INVALID_REQUEST,
                        "The leading scheduler has no receiver: that needs -notify_config (docs/monitoring.md).");
    else if (rpc_call_options(call)->dry_run)
        rpc_call_refuse(call, API_RESPONSE_CODE_OK, "Dry run: nothing has been done.");
    else if (notifier_test(a->notifier, rpc_call_user(call), on_tested, call) != 0)
        rpc_call_refuse(call, API_RESPONSE_CODE_ERROR_TRANSIENT, "Another test message is being sent");
}
