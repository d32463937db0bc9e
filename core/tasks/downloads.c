#include "core/tasks/downloads.h"

#include "core/base/logline.h"
#include "core/base/map.h"
#include "core/launch/plan.h"
#include "core/sched/group_support.h"
#include "core/sched/sched_impl.h"
#include "core/store/task.h"

/* An agent that has failed to reach us. It tries again after this time. */
enum { CUT_OFF_MS = 10 * 60 * 1000 };
struct cut_off_host {
    struct map_link by_name; /* first */
    int64_t until_ms;
};

struct downloads {
    struct map open;    /* by id: the starting tasks that have not fetched their secrets yet */
    struct map cut_off; /* the oldest first */
    char *certificate;  /* its description; NULL: downloads need none */
    int64_t valid_from_ms, valid_until_ms;
};

bool download_of_secrets_is_open(const struct sched *s, struct str task_id)
{
    return map_find(&s->downloads->open, task_id) != NULL;
}

bool download_of_secrets_take(struct sched *s, struct str task_id)
{
    struct map_link *found = map_find(&s->downloads->open, task_id);
    if (!found) return false;
    map_delete(&s->downloads->open, found);
    return true;
}

void download_open(struct sched *s, struct str task_id)
{
    map_add_new(&s->downloads->open, task_id, sizeof(struct map_link));
}

static void forget_hosts(struct downloads *all, int64_t now_ms)
{
    for (struct cut_off_host *h; (h = (struct cut_off_host *)all->cut_off.first) && h->until_ms <= now_ms;) {
        map_delete(&all->cut_off, h);
    }
}

static bool is_cut_off(const struct sched *s, struct str host)
{
    const struct cut_off_host *h = (const struct cut_off_host *)map_find(&s->downloads->cut_off, host);
    return h && h->until_ms > s->mono_ms;
}

bool download_fall_back(struct sched *s, const struct task *t)
{
    if (!s->config.allow_secrets_on_command_lines || !task_downloads_variables(t)) return false;

    /* Our URL is the first, so another one has failed if it was used. */
    if (!download_of_secrets_is_open(s, t->id)) return false;

    forget_hosts(s->downloads, s->mono_ms);
    if (is_cut_off(s, t->slave_host)) return true;

    struct cut_off_host *h = map_add_new(&s->downloads->cut_off, t->slave_host, sizeof(*h));
    h->until_ms = s->mono_ms + CUT_OFF_MS;
    logline(LOG_WARN, "secrets-on-command-lines", "host=%s reason=download-failed", log_value(t->slave_host).text);
    return true;
}

bool download_is_chosen(const struct sched *s, const struct task *t, struct str host)
{
    const struct launch_plan *plan = config_plan(t->config);
    if (!launch_could_show_secrets(plan)) return false;
    if (!s->config.allow_secrets_on_command_lines) return true;

    /* A check that runs as root gets its secrets in no other way. */
    if (plan->check_is_root && s->config.allow_root_jobs) return false;

    /* The URL needs a stored key, which Java Aurora would drop. */
    if (!s->config.new_files_key.p || sched_group_is_mixed(s)) return false;

    if (is_cut_off(s, host)) return false;

    /* An instance must not try one agent after another. */
    const struct task *before = t->ancestor_id.p ? store_task(s->store, t->ancestor_id) : NULL;
    return !(before && task_downloads_variables(before) && is_cut_off(s, before->slave_host));
}

void download_set_certificate(struct sched *s, int64_t from_ms, int64_t until_ms, const char *text)
{
    struct downloads *all = s->downloads;
    free(all->certificate);
    all->certificate = xstrdup(text);
    all->valid_from_ms = from_ms;
    all->valid_until_ms = until_ms;
}

static bool needs_download(const struct sched *s, const struct launch_plan *plan)
{
    if (plan->n_files || plan->has_secret_files) return true;

    /* Where the flag allows it, secret variables have another way: download_fall_back(). */
    return launch_could_show_secrets(plan) && !s->config.allow_secrets_on_command_lines;
}

struct str download_obstacle(const struct sched *s, const struct config *config, int64_t ahead_ms, struct arena *a)
{
    const struct downloads *all = s->downloads;
    bool is_valid = s->wall_ms >= all->valid_from_ms && s->wall_ms + ahead_ms < all->valid_until_ms;
    if (!all->certificate || is_valid || !needs_download(s, config_plan(config))) return (struct str){ 0 };
    return arena_strf(a, "%s, and agents need it to download the job's files and secrets", all->certificate);
}

/* Only with the first launch that may need it, and before that launch leaves. */
void download_store_key(struct sched *s)
{
    if (store_files_key(s->store).p || !s->config.new_files_key.p || !store_framework_id(s->store).p) return;

    struct api_save_framework_id op = { .id = arena_str(&s->step.scratch, store_framework_id(s->store)),
                                        .files_key = s->config.new_files_key };
    step_record(&s->step, &(struct api_op){ .save_framework_id = &op });
}

static void on_task_changed(struct sched *s, const struct task_changed *c)
{
    const struct task *t = c->task;
    if (!task_is_extended(t->config->api) && !task_downloads_variables(t)) return;
    if (c->deleted || !status_in(t->status, TASKS_FETCHING)) {
        (void)download_of_secrets_take(s, t->id);
        return;
    }
    if (t->status != API_SCHEDULE_STATUS_ASSIGNED) return;

    download_store_key(s);
    bool is_launched_now = c->from == API_SCHEDULE_STATUS_PENDING;
    if (is_launched_now && task_downloads_secrets(t)) download_open(s, t->id);
}

static void release(struct sched *s)
{
    map_delete_all(&s->downloads->open);
    map_delete_all(&s->downloads->cut_off);
    free(s->downloads->certificate);
}

const struct sched_feature downloads_feature = {
    .state = FEATURE_STATE(downloads),
    .release = release,
    .on_task_changed = on_task_changed,
};
