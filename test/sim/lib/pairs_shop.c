#include "test/sim/lib/pairs_shop.h"

#include "core/jobspec/jobspec.h"
#include "core/record/record.h"
#include "core/store/task.h"
#include "core/platform/backup/transfer/transfer.h"
#include "test/sim/lib/scenario.h"

#include <assert.h>
#include <stdlib.h>

enum { SECOND = 1000, MINUTE = 60 * SECOND, CPUS = 8, FREEZE_MS = 5 * SECOND };

/* ---------------- processes ---------------- */

bool shop_works(struct shop *shop, const struct model_process *p)
{
    return p->is_alive && model_serves(p) && shop_process(shop, p)->is_loaded;
}

const struct model_process *shop_working(struct shop *shop, enum shop_job job, bool of_neighbor)
{
    EACH_PRESENT(shop->m, p)
    {
        if (p->job == (int)job && shop_process(shop, p)->is_neighbor == of_neighbor && shop_works(shop, p)) return p;
    }
    return NULL;
}

static struct shop_data *data_of(struct shop *shop, const struct model_reservation *volume)
{
    return &shop->volumes[volume - shop->m->reservations];
}

static void on_launch(void *observer, struct model_process *p, const struct task *t)
{
    struct shop *shop = observer;
    struct model *m = shop->m;
    struct shop_process *own = shop_process(shop, p);
    *own = (struct shop_process){ .is_neighbor = !str_eq(task_job(t)->environment, STR("prod")),
                                  .version = (int)strtol(strchr(t->config->api->executor_config->data.str.p, '@') + 1,
                                                         NULL, 10),
                                  .code = shop->code,
                                  .secret = shop->secret,
                                  .due_ms = m->rig.now_ms + model_draw(m, 2 * SECOND, 12 * SECOND) };

    /* A health check passes only after the load. Without one, the task is RUNNING long before. */
    if (p->has_check) p->changes_ms = own->due_ms;
    if (p->job == SHOP_WORKER) p->shutdown_ms = model_draw(m, 0, 1) ? 200 : model_draw(m, SECOND, 40 * SECOND);
    if (p->job != SHOP_DB || own->is_neighbor) return;
    if (own->version == shop->hanging_db_version) p->changes_ms = own->due_ms = NOT_YET;

    /* A restore that has loaded its dump first starts the database before the model has seen its end. */
    for (const struct model_transfer *x = m->transfers; x < m->transfers + m->n_transfers; x++) {
        bool is_old = x->ended_ms != NOT_YET && x->ended_ms < m->rig.now_ms - m->tick_ms;
        if (x->target != p->volume || x->source || x->is_rehearsal || is_old) continue;
        const struct api_volume_transfer *api = transfer_find(m->rig.s, x->id);
        if (api && api->phase == API_TRANSFER_PHASE_SUCCEEDED) shop->acknowledged = shop->restored;
    }

    SHOP_RULE(shop, "rows", data_of(shop, p->volume)->rows == shop->acknowledged.rows,
              "the database starts with %d of %d rows", (int)data_of(shop, p->volume)->rows,
              (int)shop->acknowledged.rows);
}

static void on_kill(void *observer, const struct model_process *p, bool is_lost)
{
    struct shop *shop = observer;
    (void)is_lost;
    shop->n_neighbor_kills += p->job && shop_process(shop, p)->is_neighbor && p->killed_ms == NOT_YET;
}

static bool dump_is_running(const struct shop *shop)
{
    EACH_PRESENT(shop->m, p)
    {
        if (p->is_alive && p->transfer && p->transfer->is_dump && p->transfer->source) return true;
    }
    return false;
}

static void run_migration(struct shop *shop, struct model_process *p)
{
    struct model *m = shop->m;
    const struct model_process *db = shop_working(shop, SHOP_DB, false);
    if (!db) {
        if (!shop->migration_waits) model_exit(m, p, RIG_FAILED);
        return;
    }

    if (dump_is_running(shop)) {
        if (!shop->frozen_ms) shop->frozen_ms = m->rig.now_ms;
        SHOP_RULE(shop, "waits", m->rig.now_ms - shop->frozen_ms < FREEZE_MS, "all queries wait for a dump");
        return;
    }
    shop->frozen_ms = 0;
    if (m->rig.now_ms < shop_process(shop, p)->due_ms) return;

    shop->acknowledged.migrated_version = shop_process(shop, p)->version;
    shop->acknowledged.migrated_code = shop_process(shop, p)->code;
    *data_of(shop, db->volume) = shop->acknowledged;
    model_exit(m, p, RIG_FINISHED);
}

static void run_process(struct shop *shop, struct model_process *p)
{
    struct shop_process *own = shop_process(shop, p);
    if (!p->job || !p->is_alive || p->killed_ms != NOT_YET || own->is_loaded) return;
    if (p->job == SHOP_MIGRATE) {
        if (p->state == RIG_RUNNING) run_migration(shop, p);
        return;
    }

    /* Mesos kills a task that has not passed its check within the grace period. */
    if (own->due_ms == NOT_YET && shop->m->rig.now_ms - p->launched_ms > 2 * MINUTE) model_exit(shop->m, p, RIG_FAILED);

    /* A service with a check decides just before it would pass that. */
    if (shop->m->rig.now_ms < own->due_ms) return;
    bool lacks_database = p->job != SHOP_DB && p->job != SHOP_ARCHIVE && !shop_working(shop, SHOP_DB, own->is_neighbor);
    if (lacks_database || (!own->is_neighbor && shop->broken_job[own->version] == p->job))
        model_exit(shop->m, p, RIG_FAILED);
    else if (p->job == SHOP_SMOKE)
        model_exit(shop->m, p, RIG_FINISHED);
    else
        own->is_loaded = true;
}

/* ---------------- copies ---------------- */

/* A move copies the files when it is complete, since nothing writes them meanwhile. */
static void follow_transfers(struct shop *shop)
{
    struct model *m = shop->m;
    for (struct model_transfer *t = m->transfers; t < m->transfers + m->n_transfers; t++) {
        bool has_just_ended = t->ended_ms >= m->rig.now_ms - m->tick_ms && t->ended_ms != NOT_YET;
        if (!t->target || t->is_rehearsal || (t->ended_ms != NOT_YET && !has_just_ended)) continue;
        if (t->is_done[SIDE_RECEIVER] && !t->target->was_used)
            *data_of(shop, t->target) = t->source ? *data_of(shop, t->source) : shop->restored;
        if (t->has_succeeded && !t->source) shop->acknowledged = *data_of(shop, t->target);
    }
}

static void on_offsite(void *observer, const struct offsite_work *work)
{
    struct shop *shop = observer;
    struct shop_restic *free_place = NULL;
    for (struct shop_restic *r = shop->restics; r < shop->restics + SHOP_RESTICS; r++) {
        if (!r->work) free_place = r;
        if (r->work && work->task == OFFSITE_CANCEL) r->is_cancelled |= r->work->id == work->id;
    }
    if (work->task == OFFSITE_CANCEL) return;

    assert(free_place);
    *free_place =
        (struct shop_restic){ .work = offsite_work_copy(work, &shop->m->arena), .dumped = shop->acknowledged };
    if (!work->transfer_id.p) return;

    struct model_transfer *t = model_transfer(shop->m, work->transfer_id);
    t->is_dump |= work->task == OFFSITE_RESTORE;
    if (work->task == OFFSITE_COPY_DATA) t->size_mb = shop->dump_mb;
}

static void run_restic(struct shop *shop, struct shop_restic *r)
{
    struct model *m = shop->m;
    const struct model_transfer *t = r->work->transfer_id.p ? model_transfer(m, r->work->transfer_id) : NULL;
    if (t && t->ended_ms == NOT_YET && !r->is_cancelled) return;

    struct offsite_result result = { .id = r->work->id,
                                     .repository_id = STR("repository"),
                                     .location = STR("location"),
                                     .copy_id = STR("0123abcd"),
                                     .is_dump = t && t->is_dump,
                                     .bytes = 1 };
    if (r->is_cancelled || (t && !t->has_succeeded)) result.error = STR("");
    if (!result.error.p && r->work->task == OFFSITE_COPY_DATA) {
        shop->last_dump = r->dumped;
        shop->n_dumps++;
    }
    r->work = NULL;
    rig_step(&m->rig, &(struct sched_event){ .type = EV_OFFSITE, .offsite = &result });
}

/* No restic outlives its leader. */
static void on_lead(void *observer)
{
    struct shop *shop = observer;
    memset(shop->restics, 0, sizeof(shop->restics));
    offsite_configure(shop->m->rig.s, OFFSITE_ON);
}

void shop_tick(struct shop *shop)
{
    struct model *m = shop->m;
    EACH_PRESENT(m, p) run_process(shop, p);

    const struct model_process *db = shop_working(shop, SHOP_DB, false);
    if (db && !shop->frozen_ms) data_of(shop, db->volume)->rows = ++shop->acknowledged.rows;
    if (!model_alive(m, SHOP_MIGRATE)) shop->frozen_ms = 0;

    model_run(m, m->tick_ms);
    follow_transfers(shop);
    for (struct shop_restic *r = shop->restics; r < shop->restics + SHOP_RESTICS; r++)
        if (r->work) run_restic(shop, r);
}

/* ---------------- files ---------------- */

static int send_text(struct model *m, struct str text, bool is_forced)
{
    struct arena *a = &m->arena;
    struct api_release_request request = { .file = text, .has_force = true, .force = is_forced };
    struct jobspec_report report = { .arena = a };
    const struct jobspec *specs = jobspec_read_release(&request, &report);
    model_require(m, specs, "the file is invalid: %s", specs ? "" : report.error.text.p);
    if (!specs) return 0;

    request.file = (struct str){ 0 };
    THRIFT_SET(&request, jobs, ARENA_ARRAY(a, struct api_deploy_request, request.n_jobs));
    for (uint32_t i = 0; i < request.n_jobs; i++)
        request.jobs[i] = (struct api_deploy_request){ .description = specs[i].job,
                                                       .settings = specs[i].settings,
                                                       .has_metadata = true,
                                                       .metadata = specs[i].update_metadata,
                                                       .n_metadata = specs[i].n_update_metadata };
    if (!model_call_with(m, "startRelease", &(struct api_start_release_args){ &request }, is_forced ? "forced" : ""))
        return 0;
    return m->rig.reply->result->release_result->release->number;
}

#define HEALTH "health: {command: 'true', every: 2s, grace: 2m}"

int shop_send(struct shop *shop, int version, int db_version, bool is_forced)
{
    assert(version < SHOP_VERSIONS);
    struct str text =
        arena_strf(&shop->m->arena,
                   "application: web/prod/store\n"
                   "common: &c {command: '@%d', cpus: 1, ram: 100, disk: 1, where: {rack: r0}}\n"
                   "jobs:\n"
                   "- {<<: *c, job: web/prod/j1, command: '@%d', " HEALTH ", update: {watch: 5s},\n"
                   "   data: {size: 100, backup: {cron: '0 0 29 2 *', dump: postgres, rehearse: true}}}\n"
                   "- {<<: *c, job: web/prod/j2, service: false, time_limit: 10m}\n"
                   "- {<<: *c, job: web/prod/j3, " HEALTH ", update: {watch: 15s, surge: 1, progress_deadline: 10m}}\n"
                   "- {<<: *c, job: web/prod/j4, instances: %d, stop: 60s, update: {watch: 15s%s}}\n"
                   "- {<<: *c, job: web/prod/j5, service: false, time_limit: 10m}\n",
                   version, db_version, SHOP_WORKERS, shop->has_worker_surge ? ", surge: 1" : "");
    return send_text(shop->m, text, is_forced);
}

const struct api_release *shop_release(struct shop *shop, const char *environment, int number)
{
    struct api_job_key key = { STR("web"), str_c(environment), STR("store") };
    struct api_get_release_args args = { .application = &key, .has_number = true, .number = number };
    const struct api_response *r = rig_call(&shop->m->rig, "getRelease", &args);
    return r->response_code == API_RESPONSE_CODE_OK ? r->result->release_result->release : NULL;
}

const struct api_offsite_item *shop_backup(struct shop *shop)
{
    struct api_job_key key = { STR("web"), STR("prod"), STR("j1") };
    const struct api_response *r =
        rig_call(&shop->m->rig, "listVolumes", &(struct api_list_volumes_args){ .job = &key });
    const struct api_offsite_status *status = r->result ? r->result->volumes_result->offsite : NULL;
    return status && status->n_items > 1 ? &status->items[1] : NULL;
}

/* ---------------- opening ---------------- */

static void await_release(struct shop *shop, const char *environment, int number)
{
    const struct api_release *r = NULL;
    for (int i = 0; i < 300 && !*shop->m->why && (!r || r->state < API_RELEASE_STATE_SUCCEEDED); i++) {
        for (int tick = 0; tick < 8; tick++) shop_tick(shop);
        r = shop_release(shop, environment, number);
    }
    SHOP_RULE(shop, "waits", r && r->state == API_RELEASE_STATE_SUCCEEDED, "alone: %s",
              r ? r->summary.p : "no release");
}

void shop_add_archive(struct shop *shop)
{
    (void)send_text(shop->m,
                    STR("application: web/prod/archive\n"
                        "jobs:\n"
                        "- {job: web/prod/j6, command: '@1', cpus: 1, ram: 100, disk: 1, where: {rack: r1}, " HEALTH
                        ",\n"
                        "   data: {size: 5000}, update: {watch: 1s}}\n"),
                    false);
    for (int i = 0; i < 30 * SECOND / shop->m->tick_ms; i++) shop_tick(shop);
    SHOP_RULE(shop, "waits", shop_working(shop, SHOP_ARCHIVE, false), "alone, the archive has not started");
}

void shop_begin_long_dump(struct shop *shop)
{
    struct model *m = shop->m;
    (void)model_call(m, "backupVolume", "{" SHOP_JOB ",'instance':0}", SHOP_DB);
    for (int i = 0; i < 2 * MINUTE / m->tick_ms && !dump_is_running(shop); i++) shop_tick(shop);
    SHOP_RULE(shop, "ends", dump_is_running(shop), "%s", "the dump has not begun");
}

void shop_run_batch(struct shop *shop, enum shop_job job)
{
    struct model *m = shop->m;
    struct api_job_key key = { STR("web"), STR("prod"), arena_strf(&m->arena, "j%d", job) };
    struct api_job_configuration description = record_job(m->rig.s, record_load(m->rig.s, &key, &m->arena));
    struct api_deploy_request request = { .description =
                                              thrift_clone(&api_job_configuration_desc, &description, &m->arena) };
    bool is_accepted = model_call_with(m, "applyJob", &(struct api_apply_job_args){ .request = &request }, key.name.p);
    SHOP_RULE(shop, "waits", is_accepted, "a batch job is rejected: %s", rig_answer(&shop->m->rig, shop->m->rig.reply));
}

struct shop *shop_open(uint64_t seed, char why[256])
{
    struct sched_config config;
    scenario_config(&config);
    config.has_mesos_role = true;
    config.mesos_role = STR("aurora");

    struct shop *shop = xcalloc(1, sizeof(*shop));
    struct model *m = shop->m = model_new_brisk(seed, &config, SHOP_AGENTS, CPUS, why);
    shop->has_worker_surge = seed % 2;
    m->tick_ms = 250;
    m->rig.compares_seldom = true;
    m->max_kill_ms = 3 * SECOND;
    m->observer = shop;
    m->hooks = (struct model_hooks){ .launch = on_launch, .kill = on_kill, .lead = on_lead, .offsite = on_offsite };
    model_fail_over(m);
    (void)model_call(m, "setQuota",
                     "{'ownerRole':'web','quota':{'resources':[{'numCpus':99},{'ramMb':9999},{'diskMb':9999}]}}");

    (void)send_text(m,
                    STR("application: web/staging/store\n"
                        "common: &c {command: '@1', cpus: 1, ram: 100, disk: 1, where: {rack: r1}, " HEALTH "}\n"
                        "jobs:\n"
                        "- {<<: *c, job: web/staging/j1, data: {size: 100}, update: {watch: 1s}}\n"
                        "- {<<: *c, job: web/staging/j3, update: {watch: 1s}}\n"),
                    false);
    await_release(shop, "prod", shop_send(shop, 1, 1, false));
    await_release(shop, "staging", 1);

    shop->dump_mb = 10;
    (void)model_call(m, "backupVolume", "{" SHOP_JOB ",'instance':0}", SHOP_DB);
    for (int i = 0; i < 400 && !shop->n_dumps && !*why; i++) shop_tick(shop);
    SHOP_RULE(shop, "ends", shop->n_dumps, "alone, the dump has not ended");
    shop->dump_mb = 500;

    await_release(shop, "prod", shop_send(shop, 2, 1, false));
    return shop;
}

void shop_close(struct shop *shop)
{
    model_free(shop->m);
    free(shop);
}
