/* Releases of one application on the agents of lib/model.h. The rules are judged from the processes.
 *
 * Every third seed has a roomy cluster with faults: good and broken files, repeated and colliding ones, aborts and
 * reverts, with failovers, crashes of the leader, drains and lost agents.
 *
 *   once       no migration or smoke test of a file runs twice, so no rollback or revert runs one
 *   overlap    two migrations never run at the same time
 *   order      a service starts only after its migration has succeeded, and a smoke test after all services
 *   watch      a batch job starts only when the new versions before it have lasted their watch, and an old web task
 *              stops only when a new one has
 *   prompt     without a disturbance, the smoke test follows the services within one watch
 *   available  the web service, which has surge, always has all its instances, also if its extras crash
 *   migration  a drain stops neither a running migration nor its database
 *   ends       every release ends; a good one that nothing disturbs succeeds, and a broken one never does
 *   together   then all services and the cron job have the last release that has succeeded
 *   data       no rollback undoes the update of the database
 *   queue      a repeated file follows its release, or makes none; a release is replaced only before it has begun
 *   unknown    a release whose migration was lost says so
 *
 * The other seeds have full agents. Their files add, remove, rename and resize jobs, their services exit if they start
 * without the database, and the database rejects the files of a later major version. Users scale, restart and drain.
 *
 *   database   no release, rollback or revert starts a service while the database is down
 *   room       a release or a revert that fits ends as it should; one that does not is replaced by a corrected file
 *   limit      a migration without room ends its release at its time limit
 *   data       after each release, rollback and revert, the database runs
 *   together   and so do the services of the file that should, and no others
 *   versions   `job revert` would not choose the version of a release that has not succeeded
 *   zero       no revert starts a job that was scaled to 0
 *
 * Each seed also plays a part of the table of pairs, whose rules are in lib/pairs.h. An argument selects one test. */
#include "core/jobspec/jobspec.h"
#include "core/base/order.h"
#include "core/record/record.h"
#include "core/status/problems.h"
#include "core/store/job_versions.h"
#include "core/store/task.h"
#include "core/thrift/task_backup.h"
#include "test/sim/lib/pairs.h"
#include "test/sim/lib/scenario.h"
#include "test/sim/lib/seeds.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

enum { SECOND = 1000, MINUTE = 60 * SECOND, AGENTS = 4, CPUS = 4, ROUNDS = 5, MAX_RELEASES = 40, WEB_INSTANCES = 2 };
enum { WATCH_MS = 3 * SECOND, SLACK_MS = 2 * SECOND }; /* of the roomy cluster's services; for ticks and offers */
enum job_number { DB = 1, MIGRATE, WEB, WORKER, NIGHTLY, SMOKE, JOBS };

#define APPLICATION "'application':{'role':'web','environment':'prod','name':'store'}"
#define JOB "'job':{'role':'web','environment':'prod','name':'j%d'}"
#define RULE(r, rule, holds, ...) ((holds) ? (void)0 : seeds_violate((r)->m->why, rule, __VA_ARGS__))

/* A file has the number of the release that it makes. */
struct file {
    int version, db_version; /* of a revert: those of its target */
    int broken_job;          /* 0: none */
    int n_launches[JOBS];
    bool has_migrated, was_lost, is_revert, was_passed;
};

struct totals {
    unsigned ended[API_RELEASE_STATE_REPLACED + 1], reverts, lost, kept;
    unsigned full_reverts, rejected_downgrades, corrections; /* on full agents */
};

struct run {
    struct model *m;
    struct totals *totals;
    struct file files[MAX_RELEASES];
    int newest, judged, current; /* numbers of releases */
    int versions[MODEL_PROCESSES];
    bool is_disturbed;       /* in this round */
    bool has_met_other_work; /* in this round: that, or a drain, a restart or a further file */
    int kept_db;             /* the version that it must keep until the next file; 0: none */
    bool web_crashes;        /* in each new task, as with a wrong secret */
    bool has_lost_web;       /* with its agent, in this round */
};

static int version_of_config(const struct api_task_config *task)
{
    return (int)strtol(strchr(task->executor_config->data.str.p, '@') + 1, NULL, 10);
}

static int version_of(const struct run *r, const struct model_process *p)
{
    return r->versions[p - r->m->processes];
}

/* Version 0 stands for any. */
static int count_serving(const struct run *r, int job, int version)
{
    int n = 0;
    EACH_PRESENT(r->m, p) n += p->job == job && model_serves(p) && (!version || version_of(r, p) == version);
    return n;
}

/* ---------------- the watch ---------------- */

/* Whether a process of this version has served for the watch without a break. */
static bool has_lasted_watch(const struct run *r, int job, int version)
{
    EACH_PROCESS(r->m, p)
    {
        if (p->job != job || version_of(r, p) != version || !p->healthy_ms || p->healthy_ms == NOT_YET) continue;
        if (min_i64(min_i64(p->killed_ms, p->exited_ms), r->m->rig.now_ms) - p->healthy_ms >= WATCH_MS) return true;
    }
    return false;
}

/* When a process of a service last started or exited. */
static int64_t last_change_of_services_ms(const struct run *r)
{
    int64_t last_ms = 0;
    EACH_PROCESS(r->m, p)
    {
        if (p->job != WEB && p->job != WORKER) continue;
        if (p->healthy_ms != NOT_YET) last_ms = max_i64(last_ms, p->healthy_ms);
        if (p->exited_ms != NOT_YET) last_ms = max_i64(last_ms, p->exited_ms);
    }
    return last_ms;
}

static void judge_batch_launch(struct run *r, int job, int version)
{
    if (r->files[version].db_version == version)
        RULE(r, "watch", has_lasted_watch(r, DB, version), "j%d of file %d precedes the database's watch", job,
             version);
    if (job != SMOKE) return;

    RULE(r, "watch", has_lasted_watch(r, WEB, version) && has_lasted_watch(r, WORKER, version),
         "smoke test %d precedes the watch of a service", version);
    int64_t calm_ms = max_i64(last_change_of_services_ms(r), r->m->connect_ms);
    int64_t late_ms = r->m->rig.now_ms - calm_ms - WATCH_MS;
    RULE(r, "prompt", r->has_met_other_work || late_ms <= SLACK_MS, "smoke test %d is %d ms late", version,
         (int)late_ms);
}

static void judge_update_kill(struct run *r, const struct model_process *p)
{
    int version = r->newest;
    if (p->job != WEB || r->has_met_other_work || r->files[version].is_revert || version_of(r, p) == version) return;

    /* The drain of an earlier round may still be ending. */
    const struct task *t = store_task(r->m->rig.mirror, p->task_id);
    if (t && (t->is_extra || t->status == API_SCHEDULE_STATUS_DRAINING)) return;
    RULE(r, "watch", has_lasted_watch(r, WEB, version), "%s stops before file %d has lasted its watch", p->name.p,
         version);
}

/* ---------------- the world ---------------- */

static void on_launch(void *observer, struct model_process *p, const struct task *t)
{
    struct run *r = observer;
    int version = r->versions[p - r->m->processes] = version_of_config(t->config->api);
    struct file *f = &r->files[version];
    f->n_launches[p->job]++;
    if (p->job == f->broken_job || (p->job == WEB && r->web_crashes)) p->behavior = FAILS_AT_ONCE;

    if (p->job == DB && r->kept_db) RULE(r, "data", version == r->kept_db, "the database returns to file %d", version);
    if (p->job == MIGRATE || p->job == SMOKE) {
        RULE(r, "once", f->n_launches[p->job] == 1, "j%d of file %d runs again", p->job, version);
        judge_batch_launch(r, p->job, version);
    }
    if (p->job > MIGRATE) RULE(r, "order", f->has_migrated, "j%d of file %d precedes its migration", p->job, version);

    EACH_PRESENT(r->m, other)
    {
        if (other == p || !other->is_alive) continue;
        RULE(r, "overlap", p->job != MIGRATE || other->job != MIGRATE, "migration %d overlaps another", version);
        if (p->job == SMOKE && (other->job == WEB || other->job == WORKER) && model_serves(other))
            RULE(r, "order", version_of(r, other) == version, "smoke test %d precedes j%d", version, other->job);
    }
}

static void on_kill(void *observer, const struct model_process *p, bool is_lost)
{
    (void)is_lost;
    struct run *r = observer;
    judge_update_kill(r, p);

    const struct task *t = store_task(r->m->rig.mirror, p->task_id);
    if (!t || t->status != API_SCHEDULE_STATUS_DRAINING || (p->job != DB && p->job != MIGRATE)) return;

    /* A kill that a crash of the leader has lost is sent later, so the stored time of the stop counts. */
    EACH_PRESENT(r->m, other)
    {
        if (other->job == MIGRATE && model_serves(other) && other->launched_ms < task_last_event_ms(t))
            RULE(r, "migration", false, "a drain stops %s during the migration", p->name.p);
    }
}

static void finish_batch_jobs(struct run *r)
{
    EACH_PRESENT(r->m, p)
    {
        if ((p->job != MIGRATE && p->job != SMOKE) || !model_serves(p) || p->behavior != WORKS) continue;
        if (model_draw(r->m, 0, 15)) continue;
        if (p->job == MIGRATE) r->files[version_of(r, p)].has_migrated = true;
        model_exit(r->m, p, RIG_FINISHED);
    }
}

static void pass(struct run *r, int64_t ms)
{
    struct model *m = r->m;
    for (int64_t end_ms = m->rig.now_ms + ms; m->rig.now_ms < end_ms && !*m->why;) {
        model_run(m, m->tick_ms);
        finish_batch_jobs(r);
        if (!model_draw(m, 0, 150)) model_fail_over(m);
        if (r->current && !r->has_lost_web)
            RULE(r, "available", count_serving(r, WEB, 0) >= WEB_INSTANCES,
                 "only %d instances of the web service serve", count_serving(r, WEB, 0));
    }
}

/* ---------------- the user ---------------- */

static const struct api_release_result *send_text(struct model *m, struct str text, bool prunes, const char *shown)
{
    struct arena *a = &m->arena;
    struct api_release_request request = { .file = text, .has_prune = true, .prune = prunes };
    struct jobspec_report report = { .arena = a };
    const struct jobspec *specs = jobspec_read_release(&request, &report);
    if (!specs) fail_msg("%s", report.error.text.p);

    request.file = (struct str){ 0 };
    THRIFT_SET(&request, jobs, ARENA_ARRAY(a, struct api_deploy_request, request.n_jobs));
    for (uint32_t i = 0; specs && i < request.n_jobs; i++)
        request.jobs[i] = (struct api_deploy_request){ .description = specs[i].job,
                                                       .settings = specs[i].settings,
                                                       .has_metadata = true,
                                                       .metadata = specs[i].update_metadata,
                                                       .n_metadata = specs[i].n_update_metadata };
    if (!model_call_with(m, "startRelease", &(struct api_start_release_args){ &request }, shown))
        fail_msg("%s", rig_answer(&m->rig, m->rig.reply));
    return m->rig.reply->result->release_result;
}

static const struct api_release_result *send_file(struct run *r, const struct file *f)
{
    struct arena *a = &r->m->arena;
    struct str text =
        arena_strf(a,
                   "application: web/prod/store\n"
                   "common: &c {command: '@%d', cpus: 1, ram: 100, disk: 1}\n"
                   "jobs:\n"
                   "- {<<: *c, job: web/prod/j1, command: '@%d', data: {size: 100}, update: {watch: 3s}}\n"
                   "- {<<: *c, job: web/prod/j2, service: false}\n"
                   "- {<<: *c, job: web/prod/j3, instances: 2, update: {watch: 3s, surge: 1}}\n"
                   "- {<<: *c, job: web/prod/j4, instances: 2, update: {watch: 3s}}\n"
                   "- {<<: *c, job: web/prod/j5, cron: '0 0 29 2 *'}\n"
                   "- {<<: *c, job: web/prod/j6, service: false}\n",
                   f->version, f->db_version);
    return send_text(r->m, text, false,
                     arena_strf(a, "file %d, db %d, broken j%d", f->version, f->db_version, f->broken_job).p);
}

static void start_release(struct run *r)
{
    static const int breakable[] = { DB, MIGRATE, WEB, WORKER, SMOKE };
    struct file *f = &r->files[++r->newest];
    f->version = r->newest;
    r->kept_db = 0;
    if (r->current && model_draw(r->m, 0, 1)) f->broken_job = breakable[model_draw(r->m, 0, 4)];
    bool changes_db = !r->current || f->broken_job == DB || !model_draw(r->m, 0, 2);
    f->db_version = changes_db ? f->version : r->files[r->current].db_version;

    RULE(r, "queue", send_file(r, f)->release->number == r->newest, "file %d has another number", f->version);
    if (!model_draw(r->m, 0, 3))
        RULE(r, "queue", send_file(r, f)->release->number == r->newest, "file %d makes two releases", f->version);
}

/* With 0, the scheduler chooses the release. */
static void revert(struct run *r, int number)
{
    if (!model_call(r->m, "revertApplication", "{" APPLICATION ",'number':%d}", number)) return;
    const struct api_release *made = r->m->rig.reply->result->release_result->release;
    if (made->number <= r->newest) return;

    const struct file *target = &r->files[made->reverts_to];
    r->kept_db = 0;
    r->files[++r->newest] =
        (struct file){ .version = target->version, .db_version = target->db_version, .is_revert = true };
    r->totals->reverts++;
}

static void lose_migration(struct run *r)
{
    for (int i = 0; i < 60 && !count_serving(r, MIGRATE, 0); i++) pass(r, r->m->tick_ms);
    const struct model_process *migration = model_process(r->m, STR("web/prod/j2/0"));
    if (!migration || !model_serves(migration)) return;

    int agent = migration->agent;
    EACH_PRESENT(r->m, p) r->has_lost_web |= p->job == WEB && p->agent == agent;
    r->files[version_of(r, migration)].was_lost = true;
    r->totals->lost++;
    model_lose_agent(r->m, agent);
    pass(r, SECOND);
    model_return_agent(r->m, agent, false);
}

static void drain(struct run *r)
{
    struct scenario x = { .m = r->m, .why = r->m->why };
    int agent = model_draw(r->m, 0, AGENTS - 1);
    scenario_drain(&x, agent, 3600);
    pass(r, 10 * SECOND);
    scenario_activate(&x, agent);
    arena_release(&x.texts);
}

/* The rule `available` judges the outcome. */
static void replace_web_in_vain(struct run *r)
{
    r->web_crashes = r->has_met_other_work = true;
    if (model_draw(r->m, 0, 1))
        drain(r);
    else if (model_call(r->m, "restartJob", "{" JOB "}", WEB))
        pass(r, 15 * SECOND);
    assert_true(model_call(r->m, "abortJobRestart", "{" JOB "}", WEB));
    r->web_crashes = false;
    pass(r, 15 * SECOND);
}

static void disturb(struct run *r)
{
    int choice = model_draw(r->m, 0, 5);
    if (choice) pass(r, model_draw(r->m, 0, 30 * SECOND));
    r->is_disturbed |= choice < 3;
    r->has_met_other_work = true;
    if (choice == 0)
        lose_migration(r);
    else if (choice == 1)
        (void)model_call(r->m, "abortRelease", "{" APPLICATION "}");
    else if (choice == 2)
        revert(r, r->current);
    else if (choice == 3)
        drain(r);
    else
        start_release(r);
}

/* ---------------- the judge ---------------- */

static const struct api_release *await_release(struct run *r, int number)
{
    for (int waited_ms = 0;; waited_ms += 2 * SECOND) {
        assert_true(model_call(r->m, "getRelease", "{" APPLICATION ",'number':%d}", number));
        const struct api_release *info = r->m->rig.reply->result->release_result->release;
        RULE(r, "ends", waited_ms < 30 * MINUTE, "release %d still waits: %s", number, info->waiting_for.p);
        if (info->state >= API_RELEASE_STATE_SUCCEEDED || *r->m->why) return info;
        pass(r, 2 * SECOND);
    }
}

static void judge_release(struct run *r, int number)
{
    const struct api_release *info = await_release(r, number);
    const struct file *f = &r->files[number];
    const char *summary = info->summary.p;
    model_trace(r->m, "%s", summary);
    r->totals->ended[info->state]++;
    RULE(r, "ends", !f->is_revert || info->state != API_RELEASE_STATE_ABORTED || number < r->newest, "%s", summary);
    if (info->state == API_RELEASE_STATE_SUCCEEDED) {
        RULE(r, "ends", !f->broken_job && !f->was_lost, "%s", summary);
        r->current = number;
    }

    /* A revert that a later release has passed is what that one would roll back to. */
    if (f->is_revert && info->failure && info->failure->is_deployed) {
        r->current = number;
        r->files[number].was_passed = true;
    }
    if (info->state == API_RELEASE_STATE_REPLACED) RULE(r, "queue", !f->n_launches[MIGRATE], "%s", summary);
    if (info->state != API_RELEASE_STATE_FAILED) return;

    RULE(r, "ends", !f->is_revert && (f->broken_job || r->is_disturbed), "%s", summary);
    if (f->was_lost) RULE(r, "unknown", strstr(summary, "outcome is unknown"), "%s", summary);
    if (number < r->newest) return;

    RULE(r, "ends", problems_count(r->m->rig.s, PROBLEM_RELEASE_FAILED) == 1, "no problem: %s", summary);
    if (f->db_version != f->version || !f->n_launches[MIGRATE]) return;
    RULE(r, "data", strstr(summary, "j1 stays on this release"), "%s", summary);
    pass(r, 20 * SECOND);
    EACH_PRESENT(r->m, p)
    RULE(r, "data", p->job != DB || version_of(r, p) == number, "the database has left release %d", number);
    r->totals->kept++;
    r->kept_db = number;
}

static bool is_updating(const struct run *r, struct str name)
{
    const struct job *j = store_job(r->m->rig.mirror, &(struct api_job_key){ STR("web"), STR("prod"), name });
    return j && j->active_update;
}

static void judge_jobs(struct run *r)
{
    /* A way back that an aborted release has passed goes on by itself. */
    for (int i = 0; i < 60 && (is_updating(r, STR("j3")) || is_updating(r, STR("j4"))); i++) pass(r, SECOND);

    const struct file *f = &r->files[r->current];
    EACH_PRESENT(r->m, p)
    {
        if (p->job != DB && model_serves(p))
            RULE(r, "together", version_of(r, p) == f->version, "%s has file %d, not %d", p->name.p, version_of(r, p),
                 f->version);
    }
    struct api_job_key key = { STR("web"), STR("prod"), STR("j5") };
    const struct api_job_configuration *cron = store_cron_job(r->m->rig.mirror, &key);
    RULE(r, "together", cron && version_of_config(cron->task_config) == f->version, "the cron job has another file");

    /* Instances that were lost or drained return. */
    for (int i = 0; count_serving(r, WEB, f->version) != WEB_INSTANCES || count_serving(r, WORKER, f->version) != 2 ||
                    !count_serving(r, DB, 0);
         i++) {
        RULE(r, "together", i < 600, "instances of file %d are missing", f->version);
        if (*r->m->why) return;
        pass(r, SECOND);
    }
    if (count_serving(r, DB, f->db_version) && !f->was_passed && !*r->m->why)
        RULE(r, "queue", send_file(r, f)->origin == API_RELEASE_ORIGIN_UNCHANGED, "file %d is a change", f->version);
}

static void play_round(struct run *r)
{
    /* A crash of the leader may lose the launch of a migration, whose outcome is then unknown. */
    r->m->crash_percent = r->current && !model_draw(r->m, 0, 4) ? 10 : 0;
    r->is_disturbed = r->has_met_other_work = r->m->crash_percent > 0;
    r->has_lost_web = false;
    int before = r->newest;
    if (r->current > 1 && !model_draw(r->m, 0, 4)) revert(r, 0);
    if (r->newest == before) start_release(r);

    for (int n = r->current ? model_draw(r->m, 0, 3) : 0; n > 0 && !*r->m->why; n--) disturb(r);
    while (r->judged < r->newest && !*r->m->why) judge_release(r, ++r->judged);
    r->m->crash_percent = 0;
    if (!*r->m->why) judge_jobs(r);
    if (!*r->m->why && !model_draw(r->m, 0, 9)) replace_web_in_vain(r);
}

static struct model *new_world(uint64_t seed, int agents, int cpus, char why[256])
{
    struct sched_config config;
    scenario_config(&config);
    config.has_mesos_role = true;
    config.mesos_role = STR("aurora");

    struct model *m = model_new_brisk(seed, &config, agents, cpus, why);
    m->tick_ms = 250;
    m->rig.compares_seldom = true;
    m->max_kill_ms = 3000;
    m->takes_check_requests = seed % 2;
    assert_true(model_call(
        m, "setQuota", "{'ownerRole':'web','quota':{'resources':[{'numCpus':99},{'ramMb':9999},{'diskMb':9999}]}}"));
    return m;
}

static void run_roomy_seed(uint64_t seed, char why[256], struct totals *totals)
{
    struct run *r = xcalloc(1, sizeof(*r));
    r->totals = totals;
    r->m = new_world(seed, AGENTS, CPUS, why);
    r->m->hooks.launch = on_launch;
    r->m->hooks.kill = on_kill;
    r->m->observer = r;
    for (int i = 0; i < ROUNDS && !*why; i++) play_round(r);
    model_free(r->m);
    free(r);
}

/* ---------------- full agents: the world ---------------- */

enum { ALL_CPUS = 8, RENAMED = NIGHTLY, TEAM_ROUNDS = 7, PATIENCE_MS = 150 * SECOND };

struct shape {
    int version, cpus, instances; /* without instances, the job is absent */
};

/* The jobs of a file, or those that run. */
struct layout {
    struct shape jobs[JOBS];
    int broken_job; /* 0: none */
    int format;     /* in which its database writes */
    bool has_succeeded;
};

struct team {
    struct model *m;
    struct totals *totals;
    struct layout files[MAX_RELEASES]; /* by the number of the release; a revert has a copy of its target's */
    int newest;
    struct shape launched[MODEL_PROCESSES];
    int format;         /* of the files in the volume */
    bool is_zero[JOBS]; /* a user has scaled it to 0, and no file has been sent since */
    bool has_scaled;    /* a worker, in any round */
    bool is_disturbed;  /* in this round, a user has stopped instances or left some pending */
    bool may_lack_db;   /* in this round, a user has interrupted work on the database */
};

static bool is_batch(int job)
{
    return job == MIGRATE || job == SMOKE;
}

static int cpus_of(struct shape job)
{
    return job.cpus * job.instances;
}

static int cpus_of_services(const struct layout *f)
{
    int sum = 0;
    for (int job = DB; job < JOBS; job++) sum += is_batch(job) ? 0 : cpus_of(f->jobs[job]);
    return sum;
}

/* A job whose processes differ has the version -1, and the size of the largest. */
static struct layout observe(const struct team *t)
{
    struct layout seen = { 0 };
    EACH_PRESENT(t->m, p)
    {
        if (!model_serves(p)) continue;
        struct shape *job = &seen.jobs[p->job], own = t->launched[p - t->m->processes];
        job->version = job->instances++ && job->version != own.version ? -1 : own.version;
        if (own.cpus > job->cpus) job->cpus = own.cpus;
    }
    return seen;
}

static void on_team_launch(void *observer, struct model_process *p, const struct task *task)
{
    struct team *t = observer;
    int version = version_of_config(task->config->api);
    const struct layout *f = &t->files[version];
    t->launched[p - t->m->processes] = (struct shape){ version, p->cpus, 1 };
    RULE(t, "zero", !t->is_zero[p->job], "j%d starts, although it was scaled to 0", p->job);
    if (p->job == f->broken_job || (p->job == DB && f->format < t->format)) {
        t->totals->rejected_downgrades += p->job != f->broken_job;
        p->behavior = FAILS_AT_ONCE;
    } else if (p->job == DB) {
        /* It converts the files first, and takes a while to start. */
        t->format = f->format;
        p->changes_ms += model_draw(t->m, SECOND, 6 * SECOND);
    } else if (!observe(t).jobs[DB].instances) {
        RULE(t, "database", t->is_disturbed || t->may_lack_db, "j%d of file %d starts without the database", p->job,
             version);
        p->behavior = FAILS_AT_ONCE;
    }
}

static void team_pass(struct team *t, int64_t ms)
{
    struct model *m = t->m;
    for (int64_t end_ms = m->rig.now_ms + ms; m->rig.now_ms < end_ms && !*m->why;) {
        model_run(m, m->tick_ms);
        EACH_PRESENT(m, p)
        {
            if (is_batch(p->job) && model_serves(p) && p->behavior == WORKS && !model_draw(m, 0, 7))
                model_exit(m, p, RIG_FINISHED);
        }
        if (!model_draw(m, 0, 300)) model_fail_over(m);
    }
}

/* ---------------- full agents: the users ---------------- */

/* On several agents all tasks have one CPU, so that the sum alone decides what fits. */
static struct shape draw_shape(struct team *t, int version, int most_instances)
{
    if (t->m->n_agents > 1) return (struct shape){ version, 1, model_draw(t->m, 1, most_instances > 1 ? 5 : 1) };
    return (struct shape){ version, model_draw(t->m, 1, 3), model_draw(t->m, 1, most_instances) };
}

/* The services of a file leave at most one CPU free. */
static struct layout draw_file(struct team *t, int version)
{
    struct model *m = t->m;
    struct layout f;
    struct shape db = observe(t).jobs[DB];
    bool changes_db = !db.instances || !model_draw(m, 0, 1);
    do {
        f = (struct layout){ .format = t->format };
        f.jobs[DB] = changes_db ? draw_shape(t, version, 1) : db;
        f.jobs[WEB] = draw_shape(t, version, 2);
        if (model_draw(m, 0, 3)) f.jobs[model_draw(m, 0, 1) ? WORKER : RENAMED] = draw_shape(t, version, 2);
        if (!model_draw(m, 0, 5)) f.jobs[WORKER] = draw_shape(t, version, 2);
    } while (cpus_of_services(&f) < ALL_CPUS - 1 || cpus_of_services(&f) > ALL_CPUS);

    if (changes_db && !model_draw(m, 0, 1)) f.format++;
    if (!model_draw(m, 0, 2)) f.jobs[MIGRATE] = (struct shape){ version, 1, 1 };
    if (cpus_of_services(&f) < ALL_CPUS) f.jobs[SMOKE] = (struct shape){ version, 1, 1 };

    int job = version > 1 && !model_draw(m, 0, 2) ? model_draw(m, DB, SMOKE + 2) : 0;
    if (job > SMOKE) job = SMOKE;
    if (f.jobs[job].version == version) f.broken_job = job;
    return f;
}

static void send_layout(struct team *t, const struct layout *f)
{
    struct arena *a = &t->m->arena;
    struct str text = STR("application: web/prod/store\njobs:\n"), shown = arena_strf(a, "broken j%d", f->broken_job);
    for (int job = DB; job < JOBS; job++) {
        struct shape own = f->jobs[job];
        t->is_zero[job] = false;
        if (!own.instances) continue;
        text =
            arena_strf(a, "%s- {job: web/prod/j%d, command: '@%d', cpus: %d, ram: 100, disk: 1, instances: %d, %s%s}\n",
                       text.p, job, own.version, own.cpus, own.instances, job == DB ? "data: {size: 100}, " : "",
                       is_batch(job) ? "service: false, time_limit: 60s" : "update: {watch: 8s}");
        shown = arena_strf(a, "%s, j%d=%d %dx%d", shown.p, job, own.version, own.instances, own.cpus);
    }
    t->files[++t->newest] = *f;
    assert_int_equal(send_text(t->m, text, true, arena_strf(a, "%s, format %d", shown.p, f->format).p)->release->number,
                     t->newest);
}

/* Returns whether a revert is under way. Where the scheduler does not guess, the user names the present release. */
static bool team_reverts(struct team *t)
{
    assert_true(model_call(t->m, "getApplication", "{" APPLICATION "}"));
    const struct api_application *app = t->m->rig.reply->result->application;
    int number = app->reverts_to ? 0 : app->release;
    if (!model_call(t->m, "revertApplication", "{" APPLICATION ",'number':%d}", number)) return false;
    const struct api_release *made = t->m->rig.reply->result->release_result->release;
    if (made->number > t->newest) t->files[++t->newest] = t->files[made->reverts_to];
    t->totals->full_reverts++;
    return true;
}

static void scale_worker(struct team *t)
{
    struct layout now = observe(t);
    int job = now.jobs[WORKER].instances ? WORKER : RENAMED;
    if (!now.jobs[job].instances) return;

    int most = now.jobs[job].instances + (ALL_CPUS - cpus_of_services(&now)) / now.jobs[job].cpus;
    int n = model_draw(t->m, 0, 1) ? 0 : model_draw(t->m, 1, most);
    if (model_call(t->m, "scaleJob", "{" JOB ",'instances':%d}", job, n)) t->is_zero[job] = n == 0;
    t->has_scaled = true;
    team_pass(t, 10 * SECOND);
}

static void restart_or_drain(struct team *t)
{
    if (model_draw(t->m, 0, 1)) {
        (void)model_call(t->m, "restartJob", "{" JOB "}", model_draw(t->m, 0, 1) ? DB : WEB);
        return;
    }

    struct scenario x = { .m = t->m, .why = t->m->why };
    int agent = model_draw(t->m, 0, t->m->n_agents - 1);
    scenario_drain(&x, agent, 3600);
    team_pass(t, 10 * SECOND);
    scenario_activate(&x, agent);
    arena_release(&x.texts);
}

/* ---------------- full agents: the judge ---------------- */

/* The first job of the file that finds no room in its turn, even without the jobs that the file drops; 0: none. */
static int find_job_without_room(const struct layout *before, const struct layout *f)
{
    int used = 0;
    for (int job = DB; job < JOBS; job++) used += f->jobs[job].instances ? cpus_of(before->jobs[job]) : 0;
    for (int job = DB; job < JOBS; job++) {
        if (!f->jobs[job].instances) continue;
        int next = used + cpus_of(f->jobs[job]) - cpus_of(before->jobs[job]);
        if (next > ALL_CPUS) return job;
        if (!is_batch(job)) used = next;
    }
    return 0;
}

/* Whether the target fits, even if the database stays as it is and the sizes that users have chosen are kept. */
static bool revert_fits(const struct layout *before, struct layout target, bool was_scaled)
{
    if (before->jobs[DB].cpus > target.jobs[DB].cpus) target.jobs[DB] = before->jobs[DB];
    for (int job = WEB; job < JOBS; job++)
        if (was_scaled && job != WEB && target.jobs[job].instances &&
            before->jobs[job].instances > target.jobs[job].instances)
            target.jobs[job].instances = before->jobs[job].instances;
    return cpus_of_services(&target) <= ALL_CPUS;
}

/* The newest release, once it has ended or has been waiting for long. */
static const struct api_release *await_newest(struct team *t)
{
    for (;; team_pass(t, 2 * SECOND)) {
        assert_true(model_call(t->m, "getRelease", "{" APPLICATION "}"));
        const struct api_release *info = t->m->rig.reply->result->release_result->release;
        int64_t now_ms = t->m->rig.now_ms;
        bool is_stuck = now_ms - t->m->changed_ms > PATIENCE_MS && now_ms - info->created_ms > PATIENCE_MS;
        if (info->state >= API_RELEASE_STATE_SUCCEEDED || is_stuck || now_ms - info->created_ms > 10 * MINUTE ||
            *t->m->why) {
            model_trace(t->m, "%s %s", info->summary.p, info->waiting_for.p ? info->waiting_for.p : "");
            return thrift_clone(&api_release_desc, info, &t->m->arena);
        }
    }
}

/* A file with one small instance of each service fits whatever runs. Its database grows in no case. */
static void send_corrected_file(struct team *t)
{
    struct layout f = { .format = t->format };
    f.jobs[DB] = f.jobs[WEB] = (struct shape){ t->newest + 1, 1, 1 };
    t->totals->corrections++;
    t->is_disturbed = true;
    send_layout(t, &f);
    const struct api_release *info = await_newest(t);
    RULE(t, "room", info->state == API_RELEASE_STATE_SUCCEEDED, "the corrected file: %s %s", info->summary.p,
         info->waiting_for.p ? info->waiting_for.p : "");
    t->files[t->newest].has_succeeded = true;
}

/* `wanted` is NULL if the users have left no way to know. With `any_size`, only its versions count. */
static void judge_services(struct team *t, const struct layout *wanted, bool any_size)
{
    const char *rule = NULL;
    int job = 0;
    for (int seconds = 0; seconds < 90 && !*t->m->why; seconds++, team_pass(t, SECOND)) {
        struct layout now = observe(t);
        rule = now.jobs[DB].instances ? NULL : "data";
        for (job = DB; wanted && !rule && ++job < JOBS;) {
            struct shape want = is_batch(job) || t->is_zero[job] ? (struct shape){ 0 } : wanted->jobs[job];

            /* A rollback returns a job to one version, even if it had several before. */
            if (want.version < 0 && now.jobs[job].version > 0) continue;
            if (any_size && t->has_scaled && job != WEB && !now.jobs[job].instances) continue;
            if (now.jobs[job].version != want.version || (!any_size && now.jobs[job].instances != want.instances))
                rule = "together";
        }
        if (!rule) return;
    }
    if (rule) RULE(t, rule, false, "j%d is not as it should be after release %d", job, t->newest);
}

static void judge_history(struct team *t)
{
    struct api_job_key key = { STR("web"), STR("prod"), STR("j3") };
    t->m->rig.config_bytes = (size_t)store_job_versions(t->m->rig.mirror, &key).n * WORK_PER_VERSION / 2;
    bool is_known = model_call(t->m, "getJobHistory", "{" JOB "}", WEB);
    t->m->rig.config_bytes = 0;
    if (!is_known) return;

    const struct api_stored_job_version *v =
        store_job_version(t->m->rig.mirror, &key, t->m->rig.reply->result->job_history_result->previous);
    int version = v ? version_of_config(v->job->task_config) : 0;
    RULE(t, "versions", !v || t->files[version].has_succeeded, "job revert would deploy file %d", version);
}

static void play_team_round(struct team *t)
{
    struct model *m = t->m;
    struct api_job_key web_key = { STR("web"), STR("prod"), STR("j3") };

    /* An instance that a restart of the last round has just stopped still belongs to the site. */
    for (int i = 0; i < 60 && restart_running(store_job(m->rig.mirror, &web_key)) && !observe(t).jobs[WEB].instances;
         i++)
        team_pass(t, SECOND);
    struct layout before = observe(t);
    const struct job *web = store_job(m->rig.mirror, &web_key);
    if (restart_running(web) && before.jobs[WEB].instances) before.jobs[WEB].instances = (int)job_present(web);

    /* A revert ends a restart of the database, and does not wait for the database unless it changes that. */
    struct api_job_key db_key = { STR("web"), STR("prod"), STR("j1") };
    bool is_db_restarting = restart_running(store_job(m->rig.mirror, &db_key));

    t->is_disturbed = false;
    bool is_revert = t->newest > 1 && !model_draw(m, 0, 2) && team_reverts(t);
    t->may_lack_db = is_revert && is_db_restarting;
    if (!is_revert) {
        struct layout f = draw_file(t, t->newest + 1);
        send_layout(t, &f);
    }
    int number = t->newest, without_room = is_revert ? 0 : find_job_without_room(&before, &t->files[number]);
    bool fits = is_revert ? revert_fits(&before, t->files[number], t->has_scaled) : !without_room;

    /* A user loses patience, or has other plans. */
    int choice = number > 1 ? model_draw(m, 0, 9) : 9;
    if (choice < 4) team_pass(t, model_draw(m, 0, 30 * SECOND));
    bool is_interrupted = choice < 3;
    if (choice == 0) {
        /* Watches overlap, so an abort may stop the database while the next service replaces a task. */
        const struct job *db = store_job(m->rig.mirror, &db_key);
        t->may_lack_db |= db && db->active_update;
        (void)model_call(m, "abortRelease", "{" APPLICATION "}");
    }
    if (choice == 1 || choice == 2) (void)team_reverts(t);
    if (choice == 3) restart_or_drain(t);

    const struct api_release *info = await_newest(t);
    if (t->newest > number) {
        assert_true(model_call(m, "getRelease", "{" APPLICATION ",'number':%d}", number));
        if (m->rig.reply->result->release_result->release->state == API_RELEASE_STATE_SUCCEEDED)
            t->files[number].has_succeeded = true;
        fits = cpus_of_services(&t->files[t->newest]) + t->files[number].jobs[DB].cpus <= ALL_CPUS;
        if (!is_revert && info->reverts_to && !t->files[number].has_succeeded && !t->has_scaled)
            fits |= t->files[number].jobs[DB].cpus <= before.jobs[DB].cpus &&
                    revert_fits(&before, t->files[t->newest], t->has_scaled);
    }

    struct layout *f = &t->files[t->newest];
    bool has_succeeded = info->state == API_RELEASE_STATE_SUCCEEDED;
    f->has_succeeded |= has_succeeded;
    if (info->state < API_RELEASE_STATE_SUCCEEDED) {
        /* A rollback lacks room only if a job keeps a larger version: the database, or a service whose rollback has
         * failed because a user had stopped the database. */
        struct layout restored = before;
        restored.jobs[DB] = observe(t).jobs[DB];
        for (uint32_t i = 0; i < info->n_jobs; i++) {
            int job = (int)strtol(info->jobs[i].key->name.p + 1, NULL, 10);

            /* It also restores the instances that were pending. */
            if (job != DB && info->jobs[i].previous_instances > restored.jobs[job].instances)
                restored.jobs[job].instances = info->jobs[i].previous_instances;
            if (t->is_disturbed && info->jobs[i].state == API_RELEASE_JOB_STATE_FAILED)
                restored.jobs[job] = observe(t).jobs[job];
        }
        if (info->state == API_RELEASE_STATE_ROLLING_BACK) fits = cpus_of_services(&restored) <= ALL_CPUS;
        RULE(t, "room", !fits, "%s %s", info->summary.p, info->waiting_for.p);
        RULE(t, "limit", info->reverts_to || info->failure || !is_batch(without_room), "%s %s", info->summary.p,
             info->waiting_for.p);
        if (!*m->why) send_corrected_file(t);
        judge_services(t, &t->files[t->newest], false);
        return;
    }

    bool db_may_fail = info->reverts_to && t->files[f->jobs[DB].version].format < t->format;
    if (fits && !f->broken_job && !db_may_fail && !is_interrupted && !t->is_disturbed)
        RULE(t, "room", has_succeeded, "%s", info->summary.p);

    if (has_succeeded)
        judge_services(t, f, info->reverts_to);
    else if (info->reverts_to || t->is_disturbed)
        judge_services(t, NULL, false);
    else
        judge_services(t, &before, false);
}

static void run_team_seed(uint64_t seed, char why[256], struct totals *totals)
{
    struct team *t = xcalloc(1, sizeof(*t));
    int agents = seed % 4 ? 1 : 2;
    t->totals = totals;
    t->m = new_world(seed, agents, ALL_CPUS / agents, why);
    t->m->hooks.launch = on_team_launch;
    t->m->observer = t;

    for (int i = 0; i < TEAM_ROUNDS && !*why; i++) {
        play_team_round(t);
        if (!*why) judge_history(t);

        /* What a disturbance has begun ends before the next round. */
        if (t->is_disturbed) team_pass(t, MINUTE);
        if (!model_draw(t->m, 0, 4)) scale_worker(t);
    }
    model_free(t->m);
    free(t);
}

/* ---------------- the production guide's application ---------------- */

struct shop {
    struct model *m;
    char why[256];
    int boot_ms; /* of the web service */
    int format;  /* of the database's files: the highest version that has started */
};

static void on_shop_launch(void *observer, struct model_process *p, const struct task *t)
{
    struct shop *shop = observer;
    int version = version_of_config(t->config->api);
    if (p->job == WEB) p->changes_ms = shop->m->rig.now_ms + shop->boot_ms;
    if (p->job == DB && version < shop->format) p->behavior = FAILS_AT_ONCE;
    if (p->job == DB && version > shop->format) shop->format = version;
}

static void open_shop(struct shop *shop, int boot_ms)
{
    *shop = (struct shop){ .boot_ms = boot_ms };
    shop->m = new_world(1, AGENTS, CPUS, shop->why);
    shop->m->hooks.launch = on_shop_launch;
    shop->m->observer = shop;
}

/* `db` has the further fields of the database. */
static void send_shop(struct shop *shop, int version, int db_version, const char *db)
{
    struct str text = arena_strf(&shop->m->arena,
                                 "application: web/prod/store\n"
                                 "common: &c {command: '@%d', cpus: 1, ram: 100, disk: 1}\n"
                                 "jobs:\n"
                                 "- {<<: *c, job: web/prod/j1, command: '@%d', %s}\n"
                                 "- {<<: *c, job: web/prod/j2, service: false, time_limit: 10m}\n"
                                 "- {<<: *c, job: web/prod/j3, ports: [http], routes: [shop.example.com], health: "
                                 "{path: /up, every: 2s, grace: 2m},\n"
                                 "   update: {watch: 30s, max_error_rate: 5%%, progress_deadline: 10m}}\n"
                                 "- {<<: *c, job: web/prod/j4}\n",
                                 version, db_version, db);
    (void)send_text(shop->m, text, false, "the shop");
}

/* Returns the newest release once it has ended. A migration takes five seconds, and the web service must stay up. */
static const struct api_release *finish_shop(struct shop *shop)
{
    struct model *m = shop->m;
    for (int64_t end_ms = m->rig.now_ms + 10 * MINUTE; m->rig.now_ms < end_ms && !*shop->why;) {
        assert_true(model_call(m, "getRelease", "{" APPLICATION "}"));
        const struct api_release *r = m->rig.reply->result->release_result->release;
        if (r->state >= API_RELEASE_STATE_SUCCEEDED) return r;

        int n_web = r->number == 1;
        model_run(m, m->tick_ms);
        EACH_PRESENT(m, p)
        {
            n_web += p->job == WEB && model_serves(p);
            if (p->job == MIGRATE && model_serves(p) && m->rig.now_ms - p->launched_ms >= 5 * SECOND)
                model_exit(m, p, RIG_FINISHED);
        }
        assert_true(n_web > 0);
    }
    fail_msg("the release has not ended. %s", shop->why);
    return NULL;
}

static int64_t time_of_success_ms(struct shop *shop)
{
    const struct api_release *r = finish_shop(shop);
    assert_int_equal(r->state, API_RELEASE_STATE_SUCCEEDED);
    return r->finished_ms - r->created_ms;
}

#define DATA "data: {size: 100}"

/* The web service is watched for 30 s, and then the worker for 45 s. A revert has one watch, of 45 s. Beside those,
 * three migrations take 15 s, the web service starts twice in 32 s, and each of its stops is delayed by 10 s. */
static void a_version_is_watched_once(void **state)
{
    (void)state;
    static const int boots_ms[] = { 2 * SECOND, 10 * SECOND, 20 * SECOND };
    int64_t releases_ms = 0, reverts_ms = 0;
    for (size_t i = 0; i < sizeof(boots_ms) / sizeof(*boots_ms); i++) {
        struct shop shop;
        open_shop(&shop, boots_ms[i]);
        send_shop(&shop, 1, 1, DATA);
        (void)time_of_success_ms(&shop);
        send_shop(&shop, 2, 1, DATA);
        releases_ms += time_of_success_ms(&shop);
        assert_true(model_call(shop.m, "revertApplication", "{" APPLICATION "}"));
        reverts_ms += time_of_success_ms(&shop);
        model_free(shop.m);
    }
    print_message("the releases take %d ms, and the reverts %d ms\n", (int)releases_ms, (int)reverts_ms);
    assert_in_range(releases_ms, 3 * (30 + 45) * SECOND, (3 * (30 + 45) + 15 + 32 + 15) * SECOND);
    assert_in_range(reverts_ms, 3 * 45 * SECOND, (3 * (30 + 10) + 2 * 32 + 15) * SECOND);
}

static const struct api_task_config *database_config(struct shop *shop)
{
    model_run(shop->m, 10 * SECOND);
    const struct model_process *db = model_process(shop->m, STR("web/prod/j1/0"));
    assert_true(db && model_serves(db));
    return store_task(shop->m->rig.mirror, db->task_id)->config->api;
}

static void a_revert_leaves_the_database_running_and_backed_up(void **state)
{
    (void)state;
    struct shop shop;
    open_shop(&shop, SECOND);
    struct model *m = shop.m;
    send_shop(&shop, 1, 16, DATA ", update: {rollback: false}");
    (void)time_of_success_ms(&shop);
    send_shop(&shop, 2, 17, "data: {size: 100, backup: {cron: '0 0 29 2 *', while: running}}");
    (void)time_of_success_ms(&shop);

    m->rig.options.dry_run = true;
    assert_true(model_call(m, "revertApplication", "{" APPLICATION "}"));
    assert_int_equal(m->rig.reply->result->release_result->n_data_jobs, 1);
    m->rig.options.dry_run = false;

    assert_true(model_call(m, "revertApplication", "{" APPLICATION "}"));
    assert_non_null(strstr(finish_shop(&shop)->summary.p, "j1 has returned to the version that it had"));
    assert_int_equal(version_of_config(database_config(&shop)), 17);

    int n_processes = m->n_processes;
    assert_true(model_call(m, "revertApplication", "{" APPLICATION ",'number':1,'keepDataJobs':true}"));
    (void)time_of_success_ms(&shop);
    assert_int_equal(m->n_processes, n_processes);

    shop.format = 16; /* a backup was restored */
    assert_true(model_call(m, "revertApplication", "{" APPLICATION ",'number':1}"));
    (void)time_of_success_ms(&shop);
    assert_int_equal(version_of_config(database_config(&shop)), 16);
    assert_non_null(task_backup_policy(database_config(&shop), &m->arena));

    assert_true(model_call(m, "revertJob", "{" JOB ",'version':1}", DB));
    assert_non_null(task_backup_policy(database_config(&shop), &m->arena));
    model_free(m);
}

static void a_move_waits_for_the_migration(void **state)
{
    (void)state;
    struct shop shop;
    open_shop(&shop, SECOND);
    struct model *m = shop.m;
    send_shop(&shop, 1, 1, DATA);
    model_run(m, 50 * SECOND);
    const struct model_process *db = model_process(m, STR("web/prod/j1/0"));
    assert_non_null(model_process(m, STR("web/prod/j2/0")));

    assert_true(model_call(m, "moveVolume", "{" JOB ",'instance':0}", DB));
    assert_non_null(strstr(rig_answer(&m->rig, m->rig.reply), "waits for the end of release 1"));
    (void)model_transfer(m, m->rig.reply->result->volumes_result->transfers->id);
    model_run(m, 2 * MINUTE);
    assert_true(model_serves(db));

    (void)time_of_success_ms(&shop);
    model_run(m, MINUTE);
    assert_int_not_equal(model_process(m, STR("web/prod/j1/0"))->agent, db->agent);
    model_free(m);
}

/* ---------------- the test ---------------- */

static void run_seed(uint64_t seed, char why[256], void *totals)
{
    if (seed % 3 == 0)
        run_roomy_seed(seed, why, totals);
    else
        run_team_seed(seed, why, totals);
}

static void an_application_is_released_as_one(void **state)
{
    (void)state;
    struct totals t = { 0 };
    uint64_t seeds = seeds_run(run_seed, &t);
    print_message("%u seeds: %u succeeded, %u failed, %u aborted, %u replaced; %u reverts, %u lost migrations, %u kept "
                  "databases\n",
                  (unsigned)seeds, t.ended[API_RELEASE_STATE_SUCCEEDED], t.ended[API_RELEASE_STATE_FAILED],
                  t.ended[API_RELEASE_STATE_ABORTED], t.ended[API_RELEASE_STATE_REPLACED], t.reverts, t.lost, t.kept);
    print_message("on full agents: %u reverts, %u starts of a database on newer files, %u corrected files\n",
                  t.full_reverts, t.rejected_downgrades, t.corrections);
    assert_true(seeds < 60 || (t.ended[API_RELEASE_STATE_REPLACED] && t.reverts && t.lost && t.kept));
    assert_true(seeds < 60 || (t.full_reverts && t.rejected_downgrades && t.corrections));

    /* A restart, a drain or a failover meets a release. */
    static const uint64_t once_failed[] = { 920620,   950287,   127000123, 14000063, 14000066, 14000129, 14001684,
                                            15000190, 15001000, 16001183,  16001407, 17000153, 17000755 };
    seeds_run_list(run_seed, &t, once_failed, sizeof(once_failed) / sizeof(*once_failed));

    /* A task crashes beside one that lacks room; a revert ends a release that has started a job of size 0. */
    static const uint64_t on_full_agents[] = { 700130, 700241, 700328 };
    seeds_run_list(run_seed, &t, on_full_agents, sizeof(on_full_agents) / sizeof(*on_full_agents));
}

static void any_two_operations_may_meet(void **state)
{
    (void)state;
    struct pairs_totals t = { 0 };
    uint64_t seeds = seeds_run(pairs_run_seed, &t);
    print_message(
        "%u seeds: %u pairs of a table with %u, %u of them overlapping; %u operations succeeded, and %u did not\n",
        (unsigned)seeds, t.played, pairs_in_table(), t.overlapping, t.succeeded, t.failed);
    assert_true(t.played < pairs_in_table() || (2 * t.overlapping > t.played && t.succeeded > 2 * t.failed));

    /* A scaling begins while a forced release replaces the tasks; a restore begins during a rollback. */
    static const uint64_t once_failed[] = { 127000806, 127001368, 14000018, 18000293 };
    seeds_run_list(pairs_run_seed, &t, once_failed, sizeof(once_failed) / sizeof(*once_failed));
}

static void no_recovery_waits(void **state)
{
    (void)state;
    struct repairs_totals t = { 0 };
    uint64_t seeds = seeds_run(repairs_run_seed, &t);
    print_message("%u seeds: %u incidents, %u of them beside another operation; %u repairs have begun\n",
                  (unsigned)seeds, t.played, t.contested, t.begun);
    assert_true(seeds < 50 || (2 * t.contested > seeds && 2 * t.begun > seeds));

    /* A revert of the database meets a site that is slow to start. */
    static const uint64_t once_failed[] = { 15001733 };
    seeds_run_list(repairs_run_seed, &t, once_failed, sizeof(once_failed) / sizeof(*once_failed));
}

int main(int argc, char **argv)
{
    seeds_init(argv[0]);
    model_trace_scheduler();
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_version_is_watched_once),
        cmocka_unit_test(a_revert_leaves_the_database_running_and_backed_up),
        cmocka_unit_test(a_move_waits_for_the_migration),
        cmocka_unit_test(an_application_is_released_as_one),
        cmocka_unit_test(any_two_operations_may_meet),
        cmocka_unit_test(no_recovery_waits),
    };
    if (getenv("PAIR")) cmocka_set_test_filter("any_two_operations_may_meet");
    if (argc > 1) cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
