#include "core/tasks/downloads.h"

#include "core/base/map.h"
#include "core/launch/plan.h"
#include "core/sched/sched_impl.h"

/* A starting task that has not fetched its secrets yet. */
struct open_download {
    struct map_link by_id; /* first */
    char id[];
};

struct downloads {
    struct map open;
};

bool download_of_secrets_is_open(const struct sched *s, struct str task_id)
{
    return map_find(&s->downloads->open, task_id) != NULL;
}

bool download_of_secrets_take(struct sched *s, struct str task_id)
{
    struct map_link *found = map_find(&s->downloads->open, task_id);
    if (!found) return false;
    map_remove(&s->downloads->open, found);
    free(found);
    return true;
}

static void open_download(struct sched *s, struct str task_id)
{
    struct open_download *d = xcalloc(1, sizeof(*d) + task_id.n + 1);
    memcpy(d->id, task_id.p, task_id.n);
    map_add(&s->downloads->open, &d->by_id, (struct str){ d->id, task_id.n });
}

/* Only with the first launch that may need it, and before that launch leaves. */
static void store_key(struct sched *s)
{
    if (store_files_key(s->store).p || !s->config.new_files_key.p || !store_framework_id(s->store).p) return;

    struct api_save_framework_id op = { .id = arena_str(&s->step.scratch, store_framework_id(s->store)),
                                        .files_key = s->config.new_files_key };
    step_record(&s->step, &(struct api_op){ .save_framework_id = &op });
}

static void on_task_changed(struct sched *s, const struct task_changed *c)
{
    const struct task *t = c->task;
    if (!task_is_extended(t->config->api)) return;
    if (c->deleted || !status_in(t->status, TASKS_FETCHING)) {
        (void)download_of_secrets_take(s, t->id);
        return;
    }
    if (t->status != API_SCHEDULE_STATUS_ASSIGNED) return;

    store_key(s);
    bool is_launched_now = c->from == API_SCHEDULE_STATUS_PENDING;
    if (is_launched_now && config_plan(t->config)->has_secret_files) open_download(s, t->id);
}

static void init(struct sched *s)
{
    s->downloads = xcalloc(1, sizeof(*s->downloads));
}

static void release(struct sched *s)
{
    while (s->downloads->open.first) (void)download_of_secrets_take(s, s->downloads->open.first->key);
    free(s->downloads);
}

const struct sched_feature downloads_feature = { .init = init, .release = release, .on_task_changed = on_task_changed };
