/* SIGHUP: reads files again that may change while the scheduler runs. If one cannot be read or has an error, its old
 * content stays in force. */
#include "admin/server/app.h"

#include "admin/server/certificate_watch.h"
#include "admin/server/certificates/issuer.h"
#include "admin/server/config/tier_file.h"
#include "admin/server/secret_calls.h"
#include "core/base/err.h"
#include "core/base/logline.h"
#include "net/tls.h"

#include <assert.h>
#include <stdlib.h>

/* Strings of the old content stay in the settings' memory, since parts of the scheduler may still refer to them. */

static int take_tiers(struct app *a, struct json_file *file)
{
    struct sched_config new = a->settings->sched;
    int err = tier_file_read(&new, file);
    if (err) return err;
    a->settings->sched = new;
    sched_set_tiers(a->sched, &new);
    if (steps_run(a)) pipeline_step(a->pipeline, &(struct sched_event){ .type = EV_TIERS });
    return 0;
}

static int take_webhook(struct app *a, struct json_file *file)
{
    struct webhook_settings new;
    int err = webhook_file_read(&new, file);
    if (!err) a->settings->webhook = new;
    return err;
}

static int take_notify(struct app *a, struct json_file *file)
{
    struct notify_settings new;
    int err = notify_file_read(&new, file);
    if (err) return err;
    notifier_configure(a->notifier, &new);
    a->settings->notify = new;
    return 0;
}

static int take_secret_keys(struct app *a, struct json_file *file)
{
    int err = secret_keys_read(&a->settings->secret_keys, file->path, file->text, file->error);
    if (err) return err;
    secret_calls_report_keys(a);
    issuer_keys_changed(a->issuer);
    return 0;
}

static const struct reloadable {
    enum flag_id flag; /* names the file */
    /* Runs on the loop. Strings that are kept must be in the arena, which lives as long as the settings if all is well.
     * On an error nothing has changed, and file->error has one line. */
    int (*take)(struct app *a, struct json_file *file);
} reloadables[] = {
    { FLAG_tier_config, take_tiers },
    { FLAG_webhook_config, take_webhook },
    { FLAG_notify_config, take_notify },
    { FLAG_secrets_key_file, take_secret_keys },
};

#define RELOADABLES (sizeof(reloadables) / sizeof(*reloadables))

struct reading {
    uv_work_t req;
    struct app *app;
    struct {
        const char *path; /* NULL: the flag is not used */
        struct buf content;
        int err;
    } files[RELOADABLES];
    struct certificate {
        struct tls *tls; /* NULL: not used */
        struct buf error;
    } certificates[3];
};

static void read_in_pool(uv_work_t *req)
{
    struct reading *r = req->data;
    for (size_t i = 0; i < RELOADABLES; i++)
        if (r->files[i].path) r->files[i].err = settings_read_file(r->files[i].path, &r->files[i].content, NULL);
    for (int i = 0; i < 3; i++)
        if (r->certificates[i].tls) (void)tls_load(r->certificates[i].tls, &r->certificates[i].error);
}

/* why: empty if all is well. */
static void report(const char *path, struct buf *why)
{
    if (why->len)
        logline(LOG_ERROR, "reload-failed", "file=%s reason=%s", log_value(str_c(path)).text,
                log_value(str_c(buf_cstr(why))).text);
    else
        logline(LOG_INFO, "reloaded", "file=%s", log_value(str_c(path)).text);
}

static void take(struct app *a, const struct reloadable *what, const char *path, struct buf *content, int err)
{
    struct buf why = { 0 };
    struct arena arena = { 0 };
    struct json_file file = { path, { buf_cstr(content), (uint32_t)content->len }, &arena, &why, NULL };
    if (err)
        buf_addf(&why, "cannot read it: %s", err_str(err));
    else
        err = what->take(a, &file);
    report(path, &why);
    if (!err) arena_join(&a->settings->arena, &arena);
    arena_release(&arena);
    buf_release(&why);
}

static void take_certificate(struct certificate *c)
{
    if (!c->tls) return;
    tls_renew(c->tls);
    if (tls_cert_file(c->tls)) report(tls_cert_file(c->tls), &c->error);
    buf_release(&c->error);
}

static void on_read(uv_work_t *req, int status)
{
    struct reading *r = req->data;
    struct app *a = r->app;
    assert(status == 0);
    for (size_t i = 0; i < RELOADABLES; i++) {
        if (r->files[i].path && a->phase != PHASE_STOPPING)
            take(a, &reloadables[i], r->files[i].path, &r->files[i].content, r->files[i].err);
        buf_release(&r->files[i].content);
    }
    for (int i = 0; i < 3; i++) take_certificate(&r->certificates[i]);
    if (a->phase != PHASE_STOPPING) certificate_watch_refresh(a->certificate_watch);
    free(r);
    a->reloading = false;
    if (a->reload_again && a->phase != PHASE_STOPPING) reload_files(a);
}

void reload_files(struct app *a)
{
    a->reload_again = a->reloading;
    if (a->reloading) return;
    a->reloading = true;
    if (a->auth) auth_reload(a->auth);
    struct reading *r = xcalloc(1, sizeof(*r));
    r->req.data = r;
    r->app = a;
    for (size_t i = 0; i < RELOADABLES; i++) r->files[i].path = flag_text(a->flags, reloadables[i].flag);
    r->certificates[0].tls = a->tls;
    r->certificates[1].tls = a->mesos_tls;
    r->certificates[2].tls = a->trusted;
    int rv = uv_queue_work(a->loop, &r->req, read_in_pool, on_read);
    assert(rv == 0);
}
