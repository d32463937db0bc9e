/* /taskfiles/TASK/TOKEN: an archive of a task's files, for the agent's fetcher, until the task runs. The token takes
 * the place of a login. core/tasks/downloads.h has the rule for secrets. */
#include "admin/api/http/endpoints.h"
#include "admin/server/config/secret_files.h"
#include "admin/server/config/settings.h"
#include "core/base/limits.h"
#include "core/base/logline.h"
#include "core/operation/operation.h"
#include "core/tasks/downloads.h"
#include "mesos/task_files.h"

#include <stdlib.h>
#include <utlist.h>

/* A request that waits for the values of its task's secrets. */
struct download {
    struct exchange x; /* first */
    const struct task *task;
    struct download *prev, *next;
};

struct task_downloads {
    struct secret_files secrets;
    struct download *queue; /* the secrets of the first are being read */
    uint32_t n_queued;
};

static void free_download(struct exchange *x)
{
    task_unref(((struct download *)x)->task);
    free(x);
}

static void send_archive(struct download *d, enum task_archive which, struct secret_list secrets, struct str error)
{
    static const struct http_header no_store = { { "Cache-Control", 13 }, { "no-store", 8 } };
    if (!error.p && task_files_write(&d->x.answer.body, d->task, which, secrets))
        error = STR("The files are too large with their placeholders expanded");
    if (error.p) {
        logline(LOG_WARN, "task-files-failed", "task=%.*s why=%s", STR_ARG(d->task->id), log_value(error).text);
        exchange_send_text(&d->x, 500, "The files cannot be made. The scheduler's log has the reason.\n");
        return;
    }

    d->x.answer.status = 200;
    d->x.answer.content_type = "application/x-tar";
    d->x.headers = &no_store;
    d->x.n_headers = 1;
    exchange_send(&d->x);
}

static void read_next_secrets(struct task_downloads *all)
{
    if (!all->queue || all->secrets.busy) return;
    const struct launch_plan *plan = config_plan(all->queue->task->config);
    const struct api_job_key *job = plan->task->job;
    struct secret_read request = { .role = job->role, .environment = job->environment, .secrets = plan->secrets };
    secret_files_read(&all->secrets, &request);
}

static void on_secrets(const struct secret_read *result, void *arg)
{
    struct task_downloads *all = arg;
    struct download *d = all->queue;
    DL_DELETE(all->queue, d);
    all->n_queued--;

    /* A secret may have changed since the task was placed. */
    struct arena a = { 0 };
    struct str error = result->error;
    if (!error.p) error = launch_secrets_problem(config_plan(d->task->config), result->secrets, &a);
    send_archive(d, ARCHIVE_OF_SECRETS, result->secrets, error);
    arena_release(&a);
    read_next_secrets(all);
}

static struct task_downloads *downloads_of(const struct page *p)
{
    struct site *s = p->site;
    if (!s->task_downloads) {
        struct task_downloads *all = s->task_downloads = xcalloc(1, sizeof(*all));
        all->secrets = (struct secret_files){ .loop = s->c.loop,
                                              .directory = flag_text(s->c.flags, FLAG_secrets_dir),
                                              .keys = &p->view->settings->secret_keys,
                                              .sched = p->view->sched,
                                              .on_read = on_secrets,
                                              .arg = all };
    }
    return s->task_downloads;
}

static void refuse(struct page *p, int status, const char *text)
{
    p->content_type = TYPE_TEXT;
    page_refuse(p, status, text);
}

void page_taskfiles(struct page *p)
{
    const struct store *store = sched_store(p->view->sched);
    struct task_downloads *all = downloads_of(p);
    struct str token = p->rest, id = str_cut(&token, '/');
    const struct task *t = store_task(store, id);
    if (!t) t = operations_fetching_task(p->view->sched, id);
    enum task_archive which;
    if (!t || !task_files_of_token(store_files_key(store), t, token, &which)) {
        refuse(p, 404, "Not Found\n");
        return;
    }

    /* Any request uses up the URL of the secrets, since logs may have it from now on. */
    bool must_wait = which == ARCHIVE_OF_SECRETS;
    if (!status_in(t->status, TASKS_FETCHING) || (must_wait && !download_of_secrets_take(p->view->sched, id))) {
        refuse(p, 410, "The task has already fetched its files, or another leader has launched it.\n");
        return;
    }
    if (must_wait && all->n_queued >= LIMIT_TASK_DOWNLOADS) {
        refuse(p, 503, "Too many tasks wait for their secrets.\n");
        return;
    }

    struct download *d = xcalloc(1, sizeof(*d));
    d->x.free = free_download;
    d->task = task_ref(t);
    exchange_begin(&d->x, p->request, p->site->c.loop);
    p->taken = true;
    if (must_wait) {
        DL_APPEND(all->queue, d);
        all->n_queued++;
        read_next_secrets(all);
    } else {
        send_archive(d, which, (struct secret_list){ 0 }, (struct str){ 0 });
    }
}
