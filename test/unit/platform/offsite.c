/* Off-site backups on virtual time. The test stands in for one agent, the server and the repository. */
#include "core/platform/backup/offsite/offsite.h"

#include "core/base/limits.h"
#include "core/jobspec/jobspec.h"
#include "core/platform/backup/offsite/retention.h"
#include "core/placement/offers/resources.h"
#include "core/sched/group_support.h"
#include "core/sched/sched_impl.h"
#include "core/status/problems.h"
#include "core/store/feature_records.h"
#include "core/store/volume_records.h"
#include "core/platform/backup/transfer/transfer.h"
#include "test/lib/sched_rig.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define SECOND INT64_C(1000)
#define MINUTE (60 * SECOND)
#define HOUR (60 * MINUTE)
#define DAY (24 * HOUR)
#define MONDAY (20822 * DAY) /* 2027-01-04 */
#define TEXT(...) arena_strf(&w.arena, __VA_ARGS__).p
#define DB "'job':{'role':'role','environment':'prod','name':'db'}"
#define VOLUME "volume/role/prod/db/0"
#define STOPPED "{'while':'stopped'}"
#define RUNNING "{'while':'running'}"
#define DUMPED "{'cron':'0 * * * *','dump':'postgres'}"

enum { MOST = 16, MOST_COPIES = LIMIT_OFFSITE_COPIES + 100 };
enum behavior { WORKS, FAILS, HANGS };

struct process {
    struct str id;          /* unset: the slot is free */
    struct str transfer_id; /* unset: it is an instance */
    struct str volume_id;
    int64_t busy_until_ms;
    int state;
    bool is_reported;
};

static struct world {
    struct rig rig;
    struct arena arena;
    enum offsite_mode mode;
    struct process processes[MOST];
    struct offer_volume disks[MOST];
    uint32_t n_disks;
    int starts; /* of instances */

    struct offsite_work *open[MOST];
    bool is_cancelled[MOST];
    enum behavior behavior[OFFSITE_CANCEL];
    int started[OFFSITE_CANCEL];
    const char *repository;
    uint32_t known_locations;
    struct api_offsite_copy copies[MOST_COPIES]; /* of instance 0, oldest first */
    uint32_t n_copies;
    int64_t bytes;
    struct offsite_rival rival;
    enum transfer_content content;
    const char *lacks; /* what senders omit, or NULL */
    uint32_t n_notes;

    struct backup_terms terms;  /* of the last sender */
    int64_t listing, upload_ms; /* of each shared directory; a listing of 0 is that of an old agent */
    int64_t known_listing;      /* that the last sender of a directory was told */
    int directory_copies;
} w;

#define ATTEMPTS (w.started[OFFSITE_COPY_DATA])

static int64_t wall_ms(void)
{
    return w.rig.now_ms + w.rig.clock_set_ms;
}

/* ---------------- the agent ---------------- */

static struct process *start_process(struct str id)
{
    struct process *p = w.processes;
    while (p->id.p) p++;
    *p = (struct process){ .id = arena_str(&w.arena, id), .state = RIG_RUNNING };
    return p;
}

static void end_process(struct process *p, int state)
{
    p->state = state;
    p->is_reported = false;
}

static void take_launch(const struct effect *e)
{
    for (uint32_t i = 0; i < e->launch.n_tasks; i++, w.starts++) {
        struct process *p = start_process(e->launch.tasks[i].task->id);
        if (e->launch.tasks[i].volume) p->volume_id = w.disks[e->launch.tasks[i].volume->index - MOST].id;
    }

    for (uint32_t i = 0; i < e->launch.n_volume_operations; i++) {
        const struct volume_operation *op = &e->launch.volume_operations[i];
        if (op->creates) {
            struct offer_volume *d = &w.disks[w.n_disks];
            *d = op->volume;
            d->index = MOST + w.n_disks++;
            d->id = arena_str(&w.arena, d->id);
            d->instance = arena_str(&w.arena, d->instance);
            d->is_created = true;
        } else if (op->transfer) {
            struct str id = arena_str(&w.arena, op->transfer->transfer_id);
            struct process *p = start_process(transfer_task_id(id, SIDE_SENDER, &w.arena));
            p->transfer_id = id;
            w.terms = op->transfer->backup;
            w.terms.excluded = arena_str(&w.arena, w.terms.excluded);
            if (op->transfer->directory.p) w.known_listing = w.terms.known_listing;
            if (op->transfer->directory.p) p->busy_until_ms = w.rig.now_ms + w.upload_ms;
        } else if (op->check.script.p) {
            end_process(start_process(op->check.task_id), RIG_FINISHED);
        } else {
            w.disks[op->volume.index - MOST].is_created = false;
        }
    }
}

static void make_offer(void)
{
    struct rig_offer *held = xcalloc(1, sizeof(*held));
    struct offer *o = &held->o;
    *o = (struct offer){ .id = STR("a"), .agent_id = STR("a"), .hostname = STR("a"), .unavailable_from_ms = -1 };
    o->resources = ARENA_ARRAY(&held->arena, struct offer_resource, 3);
    for (enum resource_kind kind = RES_CPUS; kind <= RES_DISK_MB; kind++)
        o->resources[o->n_resources++] = (struct offer_resource){ kind, kind, .amount = 10000 * MILLI };
    o->volumes = ARENA_ARRAY(&held->arena, struct offer_volume, MOST);
    for (uint32_t i = 0; i < w.n_disks; i++) {
        bool is_free = w.disks[i].is_created;
        for (int k = 0; k < MOST; k++) is_free &= !str_eq(w.processes[k].volume_id, w.disks[i].id);
        if (is_free) o->volumes[o->n_volumes++] = w.disks[i];
    }
    HASH_ADD_KEYPTR(hh, w.rig.offers, o->id.p, o->id.n, held);
    rig_step(&w.rig, &(struct sched_event){ .type = EV_OFFERS, .offers = { o, 1 } });
}

static void report_side(struct str id, enum transfer_side side, enum report_kind kind)
{
    struct transfer_report r = {
        .id = id, .side = side, .kind = kind, .bytes = w.rig.now_ms, .is_delivered = kind == REPORT_DONE
    };
    r.content = w.content;
    if (kind == REPORT_DONE && side == SIDE_SENDER && w.lacks) r.text = str_c(TEXT(TRANSFER_LACKS_MARK "%s", w.lacks));
    if (kind == REPORT_DONE && side == SIDE_SENDER && w.listing)
        r.text = arena_strf(&w.arena, TRANSFER_LISTING_MARK "%lld", (long long)w.listing);
    if (kind == REPORT_FAILED) r.text = STR("private.txt is unreadable");
    rig_step(&w.rig, &(struct sched_event){ .type = EV_TRANSFER, .transfer = &r });
}

static void run_process(struct process *p)
{
    if (p->transfer_id.p && p->state == RIG_RUNNING) {
        bool is_busy = w.behavior[OFFSITE_COPY_DATA] == HANGS || w.rig.now_ms < p->busy_until_ms;
        enum report_kind kind = is_busy ? REPORT_ALIVE : REPORT_DONE;
        report_side(p->transfer_id, SIDE_SENDER, w.behavior[OFFSITE_COPY_DATA] == FAILS ? REPORT_FAILED : kind);
        report_side(p->transfer_id, SIDE_RECEIVER, kind);
        rig_run(&w.rig, 1);
        if (kind == REPORT_DONE) end_process(p, RIG_FINISHED);
    }
    if (p->is_reported) return;

    struct status_update u = { .task_id = p->id, .agent_id = STR("a"), .state = p->state, .source = SOURCE_EXECUTOR };
    p->is_reported = true;
    if (p->state != RIG_RUNNING) *p = (struct process){ 0 };
    rig_status_of(&w.rig, &u);
    if (w.rig.offers) rig_rescind(&w.rig, "a");
}

/* ---------------- the server ---------------- */

static bool is_exclusive(enum offsite_task task)
{
    return task == OFFSITE_FORGET || task == OFFSITE_PRUNE || task == OFFSITE_REINDEX;
}

static void take_work(const struct offsite_work *work)
{
    int slot = 0;
    for (int i = 0; i < MOST; i++) {
        if (!w.open[i])
            slot = i;
        else if (work->task == OFFSITE_CANCEL)
            w.is_cancelled[i] |= w.open[i]->id == work->id;
        else if (!w.is_cancelled[i])
            assert_false(is_exclusive(work->task) || is_exclusive(w.open[i]->task));
    }
    if (work->task == OFFSITE_CANCEL) return;
    if (work->task == OFFSITE_OPEN) w.known_locations = work->n_names;
    w.open[slot] = offsite_work_copy(work, &w.arena);
    w.is_cancelled[slot] = false;
    w.started[work->task]++;
}

static void take_effects(struct rig *r)
{
    for (uint32_t i = 0; i < r->update.n_effects; i++) {
        const struct effect *e = &r->update.effects[i];
        if (e->type == EFFECT_LAUNCH) take_launch(e);
        if (e->type == EFFECT_OFFSITE) take_work(e->offsite);
        for (int k = 0; e->type == EFFECT_KILL && k < MOST; k++)
            if (str_eq(e->kill.task_id, w.processes[k].id)) end_process(&w.processes[k], RIG_KILLED);
    }
    rig_clear(r);
}

static void add_copy(struct str cluster, struct str series, int64_t time_ms)
{
    static unsigned serial;
    assert_true(w.n_copies < MOST_COPIES);
    w.copies[w.n_copies++] = (struct api_offsite_copy){ .id = arena_strf(&w.arena, "%08x", ++serial),
                                                        .time_ms = time_ms,
                                                        .cluster_id = cluster,
                                                        .series = series,
                                                        .bytes = w.bytes };
}

/* A list also has the copies of other clusters and series. */
static void perform(const struct offsite_work *work, struct offsite_result *result)
{
    if (!work->series.p) result->rival = w.rival;
    if (work->task == OFFSITE_COPY_DATA && str_has_prefix(work->item, "directory/")) {
        if (work->may_be_empty && w.listing == w.known_listing)
            result->copy_id = (struct str){ 0 };
        else
            w.directory_copies++;
    }
    if (!str_eq(work->item, STR(VOLUME))) return;
    if (work->task == OFFSITE_COPY_DATA) {
        add_copy(work->cluster, work->series, wall_ms());
        result->copy_id = w.copies[w.n_copies - 1].id;
        result->is_dump = transfer_find(w.rig.s, work->transfer_id)->dump;
        result->lacks = arena_str(&w.arena, transfer_find(w.rig.s, work->transfer_id)->lacks);
        w.copies[w.n_copies - 1].lacks = result->lacks;
        if (result->lacks.p) w.copies[w.n_copies - 1].note_id = str_c(TEXT("%u", w.n_notes++));
    }
    w.n_notes -= work->n_notes;
    result->bytes = w.bytes;
    result->list.copies = ARENA_ARRAY(&w.arena, struct api_offsite_copy, w.n_copies);
    for (uint32_t i = w.n_copies; i--;) result->list.copies[result->list.n_copies++] = w.copies[i];

    for (uint32_t i = 0, k = w.n_copies; work->task == OFFSITE_FORGET && i < work->n_names; i++) {
        while (!str_eq(w.copies[--k].id, work->names[i])) continue;
        memmove(&w.copies[k], &w.copies[k + 1], (--w.n_copies - k) * sizeof(*w.copies));
    }
}

static void run_work(int slot)
{
    const struct offsite_work *work = w.open[slot];
    const struct api_volume_transfer *t = transfer_find(w.rig.s, work->transfer_id);
    if (t && !transfer_has_ended(t)) {
        report_side(t->id, SIDE_RECEIVER, REPORT_ALIVE);
        return;
    }

    struct offsite_result result = {
        .id = work->id, .repository_id = str_c(w.repository), .location = str_c(w.repository), .copy_id = STR("other")
    };
    if (w.is_cancelled[slot] || (t && t->phase == API_TRANSFER_PHASE_FAILED))
        result.error = STR("");
    else if (w.behavior[work->task] == FAILS)
        result.error = STR("restic: broken");
    else if (w.behavior[work->task] == HANGS)
        return;
    else
        perform(work, &result);
    w.open[slot] = NULL;
    rig_step(&w.rig, &(struct sched_event){ .type = EV_OFFSITE, .offsite = &result });
}

/* ---------------- time and the user ---------------- */

static void pass(int64_t ms)
{
    for (int64_t end_ms = w.rig.now_ms + ms; w.rig.now_ms < end_ms;) {
        rig_run(&w.rig, 2 * SECOND);
        for (int i = 0; i < MOST; i++) {
            if (w.open[i]) run_work(i);
            if (w.processes[i].id.p) run_process(&w.processes[i]);
        }
        if (!w.rig.offers) make_offer();
    }
}

/* Moves the wall clock to shortly before the next such time of day, and lets a backup's time pass. */
static void reach(int64_t time_ms)
{
    w.rig.clock_set_ms += DAY - (wall_ms() + MINUTE - time_ms) % DAY;
    pass(4 * MINUTE);
}

static void nights(int n)
{
    while (n--) reach(3 * HOUR);
}

static void lead(void)
{
    memset((void *)w.open, 0, sizeof(w.open));
    offsite_configure(w.rig.s, w.mode);
    w.rig.after_step = take_effects;
    rig_lead(&w.rig);
}

static void fail_over(void)
{
    rig_fail_over(&w.rig, SECOND);
    lead();
}

#define assert_says(text, part)                                                                                        \
    do {                                                                                                               \
        const char *said = (text);                                                                                     \
        if (!strstr(said, part)) fail_msg("\"%s\" lacks \"%s\"", said, part);                                          \
    } while (0)

static const char *json(const char *text)
{
    char *copy = (char *)TEXT("%s", text);
    for (char *c = copy; (c = strchr(c, '\''));) *c = '"';
    return copy;
}

static const char *call(const char *method, const char *arguments)
{
    return rig_answer(&w.rig, rig_call_json(&w.rig, method, json(arguments)));
}

static const char *deploy_file(const char *file)
{
    struct jobspec spec;
    struct jobspec_report report = { .arena = &w.arena };
    if (!jobspec_read_file(str_c(json(file)), &spec, &report)) return report.error.text.p;
    assert_true(jobspec_is_lossless(spec.job, JOBSPEC_SHORT));

    struct api_deploy_request request = { .description = spec.job, .settings = spec.settings };
    if (!rig_call(&w.rig, "applyJob", &(struct api_apply_job_args){ .request = &request })) rig_finish(&w.rig);
    const char *answer = TEXT("%s", rig_answer(&w.rig, w.rig.reply));
    pass(3 * MINUTE);
    return answer;
}

static const char *deploy(const char *backup, const char *more)
{
    return deploy_file(TEXT("{'job':'role/prod/db','command':'x','data':{'size':10,'backup':%s}%s}", backup, more));
}

static void start_release(const char *file, uint32_t n_jobs)
{
    struct api_release_request request = { .file = str_c(file) };
    struct jobspec *specs = jobspec_read_release(&request, &(struct jobspec_report){ .arena = &w.arena });
    request.file = (struct str){ 0 };
    THRIFT_SET(&request, jobs, ARENA_ARRAY(&w.arena, struct api_deploy_request, n_jobs));
    for (uint32_t i = 0; i < n_jobs; i++) request.jobs[i].description = specs[i].job;
    if (!rig_call(&w.rig, "startRelease", &(struct api_start_release_args){ .request = &request })) rig_finish(&w.rig);
}

static const struct api_volumes_result *volumes(void)
{
    return rig_call_json(&w.rig, "listVolumes", "{}")->result->volumes_result;
}

static const char *problem(enum problem_kind kind)
{
    struct str subject = problem_kinds[kind].subject == SUBJECT_JOB ? STR("role/prod/db") : STR("");
    const struct problem *p = problem_of(w.rig.s, kind, subject);
    return p ? p->reason.p : "";
}

/* Of instance 0, which must have the problem. */
static const char *failure(void)
{
    assert_says(problem(PROBLEM_VOLUME_BACKUP_FAILING), "instance 0 has failed: 'aurora volume list' shows why.");
    return volumes()->offsite->items[1].error.p;
}

static void assert_no_problem(void)
{
    for (enum problem_kind kind = 0; kind < PROBLEM_KINDS; kind++) assert_string_equal(problem(kind), "");
}

/* NULL: none runs. */
static struct process *instance(void)
{
    for (int i = 0; i < MOST; i++)
        if (w.processes[i].volume_id.p) return &w.processes[i];
    return NULL;
}

static int set_up(void **state)
{
    (void)state;
    w = (struct world){ .mode = OFFSITE_ON, .repository = "first", .bytes = 1000 };
    static struct executor_setting executor = { .name = { "CommandExecutor", 15 }, .runs_as_role = true };
    struct sched_config config;
    rig_defaults(&config);
    config.executors = &executor;
    config.n_executors = 1;
    config.mesos_role = STR("aurora");
    config.has_mesos_role = true;
    config.shared_storage = STR("/shared@a");
    rig_init_follower(&w.rig, &config);
    w.rig.compares_seldom = true;
    w.rig.clock_set_ms = MONDAY + 12 * HOUR - w.rig.now_ms;
    lead();
    call("setQuota", "{'ownerRole':'role','quota':{'resources':[{'numCpus':99},{'ramMb':9999},{'diskMb':9999}]}}");
    pass(MINUTE);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    rig_release(&w.rig);
    arena_release(&w.arena);
    return 0;
}

/* ---------------- schedules ---------------- */

static void five_weeks_of_nights(void **state)
{
    (void)state;
    assert_says(deploy(STOPPED, ""), "stops the instance for as long as the upload takes, up to 60 min");
    assert_int_equal(ATTEMPTS, 0);
    nights(36);
    assert_int_equal(ATTEMPTS, 36);
    assert_int_equal(w.starts, 37);
    assert_int_equal(w.n_copies, 9); /* seven days, which are in two weeks, and two more Sundays */
    assert_in_range(w.started[OFFSITE_VERIFY], 2 * 5, 2 * 6);
    assert_no_problem();
}

static void the_state_goes_first_and_hourly(void **state)
{
    (void)state;
    assert_int_equal(w.started[OFFSITE_COPY_STATE], 1);
    assert_int_equal(w.known_locations, 0);
    fail_over();
    pass(2 * HOUR);
    assert_int_equal(w.started[OFFSITE_COPY_STATE], 3);
    assert_int_equal(w.known_locations, 1);
}

static void the_state_follows_each_copy_of_data(void **state)
{
    (void)state;
    deploy(RUNNING, "");
    for (int i = 0; i < 2; i++) {
        assert_says(call("backupVolume", "{" DB ",'instance':0}"), "OK");
        pass(MINUTE);
        const struct api_offsite_item *items = volumes()->offsite->items;
        assert_in_range(items[1].copied_ms, wall_ms() - MINUTE, items[0].copied_ms);
    }
}

static void store_change(struct api_feature_record record)
{
    rig_step(&w.rig, &(struct sched_event){ .type = EV_RECORD, .record = &record });
}

static void expect_state_within_a_minute(void)
{
    int64_t changed_ms = wall_ms();
    pass(MINUTE);
    assert_true(volumes()->offsite->items[0].copied_ms > changed_ms);
}

static void the_state_follows_releases_secrets_and_revocations(void **state)
{
    (void)state;
    struct api_token token = { .name = STR("leaver") };
    struct api_stored_token stored = { .token = &token };
    struct api_feature_record of_token = { .kind = API_RECORD_KIND_TOKEN, .key = token.name, .token = &stored };
    store_change(of_token);
    pass(MINUTE);
    assert_int_equal(w.started[OFFSITE_COPY_STATE], 1);

    /* Neither a new leader nor a long upload holds it up. */
    THRIFT_SET(&token, revoked_ms, wall_ms());
    store_change(of_token);
    fail_over();
    expect_state_within_a_minute();

    deploy(RUNNING, "");
    w.behavior[OFFSITE_COPY_DATA] = HANGS;
    assert_says(call("backupOffsite", "{}"), "OK");
    pass(MINUTE);
    struct api_stored_secret secret = { .role = STR("role"), .name = STR("key"), .environment = STR("prod") };
    store_change((struct api_feature_record){
        .kind = API_RECORD_KIND_ENVIRONMENT_SECRET, .key = STR("role/prod/key"), .environment_secret = &secret });
    expect_state_within_a_minute();
    assert_true(volumes()->offsite->pending);

    start_release("application: role/prod/shop\njobs: [{job: role/prod/a, command: x, data: {size: 1}}]", 1);
    expect_state_within_a_minute();
}

static void a_copy_follows_each_successful_run(void **state)
{
    (void)state;
    assert_string_equal(deploy("true", ",'cron':'0 3 * * *'"), "OK");
    const int ends[] = { RIG_FINISHED, RIG_FAILED, RIG_FINISHED }, copies[] = { 1, 1, 2 };
    for (int i = 0; i < 3; i++) {
        nights(1);
        end_process(instance(), ends[i]);
        pass(2 * MINUTE);
        assert_int_equal(w.n_copies, copies[i]);
    }
    assert_no_problem();
}

static void a_request_does_not_copy_what_a_failed_run_has_left(void **state)
{
    (void)state;
    deploy("true", ",'cron':'0 3 * * *'");
    nights(1);
    assert_says(call("backupOffsite", "{}"), "OK");
    pass(MINUTE);
    end_process(instance(), RIG_FAILED);
    pass(2 * MINUTE);
    assert_int_equal(w.n_copies, 0);
    assert_says(failure(), "last run did not succeed");
    assert_false(volumes()->offsite->pending);

    assert_says(call("backupVolume", "{" DB ",'instance':0,'live':true}"), "OK");
    pass(2 * MINUTE);
    assert_int_equal(w.n_copies, 1);
}

static void a_request_during_a_backup_of_the_state_awaits_the_data(void **state)
{
    (void)state;
    deploy(RUNNING, "");
    w.behavior[OFFSITE_OPEN] = w.behavior[OFFSITE_COPY_DATA] = HANGS;
    w.rig.clock_set_ms += HOUR;
    pass(70 * SECOND);
    assert_says(call("backupOffsite", "{}"), "OK");
    pass(10 * SECOND);
    w.behavior[OFFSITE_OPEN] = WORKS;
    pass(MINUTE);
    assert_true(volumes()->offsite->pending);

    w.behavior[OFFSITE_COPY_DATA] = WORKS;
    pass(MINUTE);
    assert_true(w.n_copies == 1 && !volumes()->offsite->pending);
}

static void a_failed_restore_has_the_copy_verified(void **state)
{
    (void)state;
    deploy(RUNNING, "");
    nights(1);
    assert_no_problem();
    w.behavior[OFFSITE_VERIFY] = FAILS;
    assert_says(call("restoreVolume", TEXT("{" DB ",'instance':0,'stop':true,'copyId':'%s'}", w.copies[0].id.p)), "OK");
    assert_says(call("abortVolumeTransfer", "{" DB ",'instance':0}"), "OK");
    pass(2 * MINUTE);
    assert_says(problem(PROBLEM_VOLUME_BACKUP_FAILING), "cannot be read back");
}

static void a_stop_waits_for_an_update_but_not_until_noon(void **state)
{
    (void)state;
    deploy(STOPPED, "");
    deploy(STOPPED, ",'cpus':2,'update':{'watch':'20m'}");
    nights(1);
    assert_int_equal(ATTEMPTS, 0);
    pass(20 * MINUTE);
    assert_int_equal(ATTEMPTS, 1);

    w.rig.clock_set_ms += DAY + 9 * HOUR;
    pass(10 * MINUTE);
    assert_int_equal(ATTEMPTS, 1);
    assert_says(failure(), "could not begin within 4 hours");
}

static void a_drained_agent_is_left_alone(void **state)
{
    (void)state;
    deploy(RUNNING, ",'instances':3");
    assert_says(call("drainHosts", "{'hosts':{'hostNames':['a']}}"), "OK");
    nights(1);
    assert_int_equal(ATTEMPTS, 0);

    int states = w.started[OFFSITE_COPY_STATE];
    call("endMaintenance", "{'hosts':{'hostNames':['a']}}");
    pass(5 * MINUTE);
    assert_int_equal(ATTEMPTS, 3);
    assert_int_equal(w.started[OFFSITE_COPY_STATE], states + 1);
}

static void a_stop_waits_for_a_migration(void **state)
{
    (void)state;
    const char *file = "application: role/prod/shop\njobs:\n"
                       "- {job: role/prod/db, command: x, data: {size: 10, backup: {while: stopped}}}\n"
                       "- {job: role/prod/migrate, command: x, service: false, data: {size: 10}}";
    start_release(file, 2);
    pass(3 * MINUTE);
    nights(1);
    assert_true(w.starts == 2 && ATTEMPTS == 0);

    end_process(&w.processes[1], RIG_FINISHED);
    pass(3 * MINUTE);
    assert_int_equal(w.n_copies, 1);
}

static void a_clock_that_was_ahead_suspends_nothing(void **state)
{
    (void)state;
    deploy(RUNNING, "");
    w.rig.clock_set_ms += 999 * DAY;
    pass(5 * MINUTE);
    w.rig.clock_set_ms -= 999 * DAY;
    pass(5 * MINUTE);
    nights(2);
    assert_int_equal(ATTEMPTS, 3);
}

static void everything_on_request_across_a_failover(void **state)
{
    (void)state;
    deploy(STOPPED, ",'instances':2");
    assert_string_equal(call("backupOffsite", "{}"), "OK");
    fail_over();
    for (int i = 0; i < 300 && volumes()->offsite->pending; i++) pass(1);

    const struct api_offsite_status *all = volumes()->offsite;
    assert_false(all->pending);
    assert_int_equal(all->n_items, 3);
    for (int i = 1; i < 3; i++) assert_in_range(all->items[i].copied_ms, MONDAY, all->items[0].copied_ms);
    assert_int_equal(w.started[OFFSITE_COPY_STATE], 2);
}

/* ---------------- failures ---------------- */

static void a_broken_repository_stops_no_instance(void **state)
{
    (void)state;
    deploy(STOPPED, "");
    w.behavior[OFFSITE_OPEN] = FAILS;
    nights(1);
    assert_says(failure(), "restic: broken");
    assert_says(problem(PROBLEM_OFFSITE_FAILING), "the scheduler's state");
    assert_string_equal(problem(PROBLEM_VOLUME_BACKUP_OVERDUE), "");

    w.behavior[OFFSITE_OPEN] = HANGS;
    nights(1);
    pass(HOUR);
    assert_says(failure(), "time limit of 120 seconds");
    assert_says(problem(PROBLEM_VOLUME_BACKUP_OVERDUE), "no off-site copy");
    assert_says(problem(PROBLEM_OFFSITE_OVERDUE), "40 h old");
    assert_int_equal(w.starts, 1);

    w.behavior[OFFSITE_OPEN] = WORKS;
    pass(40 * MINUTE);
    assert_int_equal(w.n_copies, 1);
    assert_no_problem();
}

static void interrupt_a_stop(bool by_failover, const char *reason)
{
    deploy("{'while':'stopped','time_limit':'20m'}", "");
    w.behavior[OFFSITE_COPY_DATA] = HANGS;
    nights(1);
    pass(15 * MINUTE);
    assert_null(instance());
    assert_no_problem();

    if (by_failover) fail_over();
    pass(4 * MINUTE);
    assert_non_null(instance());
    assert_says(failure(), reason);
    w.behavior[OFFSITE_COPY_DATA] = WORKS;
    pass(HOUR);
    assert_int_equal(ATTEMPTS, 1);

    nights(1);
    assert_int_equal(w.n_copies, 1);
    assert_no_problem();
}

static void the_time_limit_ends_the_stop(void **state)
{
    (void)state;
    interrupt_a_stop(false, "time limit of 1200 seconds");
}

static void a_failover_ends_the_stop(void **state)
{
    (void)state;
    interrupt_a_stop(true, "another one has taken over");
}

static void a_live_copy_is_retried_and_names_no_file_in_public(void **state)
{
    (void)state;
    deploy(RUNNING, "");
    w.behavior[OFFSITE_COPY_DATA] = FAILS;
    nights(1);
    pass(40 * MINUTE);
    assert_int_equal(ATTEMPTS, 6);
    assert_says(failure(), "private.txt");
    assert_int_equal(w.starts, 1);
}

static void toggle_loss(struct sched *s, struct sched_timer *timer)
{
    (void)timer;
    struct api_persistent_volume *v =
        thrift_clone(&api_persistent_volume_desc, store_volume(s->store, w.disks[0].id), &w.arena);
    THRIFT_SET(v, lost, !v->lost);
    step_record(&s->step,
                &(struct api_op){ .remove_tasks = &(struct api_remove_tasks){ .has_task_ids = true, .volume = v } });
}

static void restored_data_still_has_its_copy(void **state)
{
    (void)state;
    struct sched_timer timer = { 0 };
    deploy(STOPPED, "");
    nights(1);
    int64_t copied_ms = volumes()->offsite->items[1].copied_ms;
    assert_true(copied_ms > 0);

    sched_timer_set(w.rig.s, &timer, TIMER_NEEDS_NOTHING, 0, toggle_loss);
    pass(MINUTE);
    nights(3);
    sched_timer_set(w.rig.s, &timer, TIMER_NEEDS_NOTHING, 0, toggle_loss);
    pass(5 * MINUTE);
    assert_int_equal(volumes()->offsite->items[1].copied_ms, copied_ms);

    /* The nights without the data cause no stop and no problem. */
    assert_int_equal(w.starts, 2);
    assert_string_equal(problem(PROBLEM_VOLUME_BACKUP_FAILING), "");
    assert_string_equal(problem(PROBLEM_VOLUME_BACKUP_OVERDUE), "");
    nights(1);
    assert_int_equal(w.n_copies, 2);
    assert_true(volumes()->offsite->items[1].verified_ms > copied_ms + DAY);
}

static void copies_in_another_repository_do_not_count(void **state)
{
    (void)state;
    deploy(RUNNING, "");
    nights(3);
    w.repository = "second";
    reach(9 * HOUR);
    assert_false(volumes()->offsite->items[1].has_copied_ms);
    assert_says(problem(PROBLEM_VOLUME_BACKUP_OVERDUE), "no off-site copy");
}

static void without_the_flag_or_read_only(void **state)
{
    (void)state;
    w.mode = OFFSITE_OFF;
    fail_over();
    assert_says(deploy(STOPPED, ""), "no -offsite_file");
    nights(3);
    assert_says(problem(PROBLEM_VOLUME_BACKUP_OVERDUE), "no -offsite_file");

    w.mode = OFFSITE_READ_ONLY;
    fail_over();
    nights(3);
    assert_says(call("backupVolume", "{" DB "}"), "only reads");
    assert_int_equal(w.started[OFFSITE_OPEN] + w.started[OFFSITE_PRUNE], 1);
    assert_no_problem();
}

/* ---------------- silent ends ---------------- */

static void a_removed_repository_is_a_problem_until_it_is_confirmed(void **state)
{
    (void)state;
    w.mode = OFFSITE_OFF;
    fail_over();
    pass(MINUTE);
    assert_says(problem(PROBLEM_OFFSITE_ENDED), "-offsite_read_only");
    offsite_set_traits(w.rig.s, (struct offsite_traits){ .is_given_up = true });
    pass(2 * MINUTE);
    assert_no_problem();
}

static void a_replaced_server_is_a_problem_while_it_copies(void **state)
{
    (void)state;
    w.rival.copied_ms = wall_ms();
    reach(13 * HOUR);
    assert_says(problem(PROBLEM_OFFSITE_RIVAL), "its jobs run twice");
    fail_over();
    pass(MINUTE);
    assert_says(problem(PROBLEM_OFFSITE_RIVAL), "its jobs run twice");
    reach(15 * HOUR);
    assert_no_problem();
}

static void a_newer_generation_is_a_problem_while_it_has_copies(void **state)
{
    (void)state;
    offsite_set_traits(w.rig.s, (struct offsite_traits){ .is_append_only = true });
    w.rival = (struct offsite_rival){ .copied_ms = wall_ms(), .generation = 12, .is_newer = true };
    nights(3);
    assert_says(problem(PROBLEM_OFFSITE_RIVAL), "generation=12");
    w.rival = (struct offsite_rival){ 0 };
    reach(4 * HOUR);
    assert_no_problem();
}

static void a_doubtful_password_is_a_problem_and_still_used(void **state)
{
    (void)state;
    offsite_set_traits(w.rig.s, (struct offsite_traits){ .has_doubtful_password = true });
    deploy(RUNNING, "");
    nights(1);
    assert_int_equal(w.n_copies, 1);
    assert_says(problem(PROBLEM_OFFSITE_PASSWORD), "key passwd");
    offsite_set_traits(w.rig.s, (struct offsite_traits){ 0 });
    pass(2 * MINUTE);
    assert_no_problem();
}

static void ended_backups_are_a_problem_until_a_last_copy(void **state)
{
    (void)state;
    deploy("false", "");
    call("backupVolume", "{" DB ",'instance':0,'live':true}");
    nights(1);
    assert_no_problem();

    deploy(RUNNING, "");
    nights(1);
    deploy("false", "");
    fail_over();
    nights(2);
    assert_says(problem(PROBLEM_VOLUME_BACKUP_ENDED), "'aurora volume backup role/prod/db/0'");
    deploy(RUNNING, "");
    assert_no_problem();

    deploy("false", "");
    assert_says(problem(PROBLEM_VOLUME_BACKUP_ENDED), "have ended");
    call("backupVolume", "{" DB ",'instance':0,'live':true}");
    nights(2);
    assert_no_problem();
}

static void ended_copies_after_runs_are_a_problem(void **state)
{
    (void)state;
    deploy("true", ",'cron':'0 3 * * *'");
    nights(1);
    end_process(instance(), RIG_FINISHED);
    pass(2 * MINUTE);
    deploy("false", ",'cron':'0 3 * * *'");
    assert_says(problem(PROBLEM_VOLUME_BACKUP_ENDED), "have ended");
}

static void a_shrunk_copy_is_a_problem_until_it_grows_or_is_confirmed(void **state)
{
    (void)state;
    deploy(RUNNING, "");
    for (w.bytes = 100 << 20; w.bytes > 30 << 20; w.bytes -= 20 << 20) nights(1);
    assert_no_problem();

    const char *large = w.copies[w.n_copies - 1].id.p;
    w.bytes = 3 << 20;
    nights(1);
    fail_over();
    call("backupOffsite", "{}");
    nights(3);
    assert_says(problem(PROBLEM_VOLUME_BACKUP_SHRUNK),
                TEXT("40 MB to 3 MB. If data is lost, restore the copy %s", large));
    w.bytes = 30 << 20;
    nights(1);
    assert_no_problem();

    w.bytes = 0;
    nights(1);
    assert_says(problem(PROBLEM_VOLUME_BACKUP_SHRUNK), "30 MB to 0 MB");
    assert_says(call("backupVolume", "{" DB ",'instance':0}"), "this confirms");
    nights(2);
    assert_no_problem();
}

static void the_old_copies_of_a_stopped_cron_job_are_a_problem(void **state)
{
    (void)state;
    deploy("true", ",'cron':'0 3 * * *'");
    nights(1);
    end_process(instance(), RIG_FINISHED);
    pass(2 * MINUTE);
    call("stopJob", "{" DB "}");
    nights(1);
    assert_no_problem();
    nights(2);
    assert_says(problem(PROBLEM_VOLUME_BACKUP_OVERDUE), "h old");
}

/* ---------------- retention ---------------- */

static void uploads_before_a_time_limit_are_kept_for_two_weeks(void **state)
{
    (void)state;
    deploy("{'while':'stopped','time_limit':'1m'}", "");
    w.behavior[OFFSITE_COPY_DATA] = HANGS;
    nights(10);
    assert_int_equal(w.started[OFFSITE_REINDEX], 10);
    assert_int_equal(w.started[OFFSITE_PRUNE], 0);
    nights(8);
    assert_true(w.started[OFFSITE_PRUNE] > 0);
}

static void nothing_is_removed_from_an_append_only_repository(void **state)
{
    (void)state;
    offsite_set_traits(w.rig.s, (struct offsite_traits){ .is_append_only = true });
    w.behavior[OFFSITE_FORGET] = w.behavior[OFFSITE_PRUNE] = FAILS;
    deploy("{'while':'running','keep':{'days':1}}", "");
    nights(4);
    assert_int_equal(w.n_copies, 4);
    assert_int_equal(w.started[OFFSITE_FORGET] + w.started[OFFSITE_PRUNE], 0);
    assert_no_problem();
}

static void nothing_goes_without_a_readable_success(void **state)
{
    (void)state;
    deploy(RUNNING, "");
    nights(5);
    deploy("{'while':'running','keep':{'days':1}}", "");
    assert_int_equal(w.starts, 1);
    w.behavior[OFFSITE_COPY_DATA] = w.behavior[OFFSITE_VERIFY] = FAILS;
    nights(10);
    assert_int_equal(w.n_copies, 5);

    w.behavior[OFFSITE_COPY_DATA] = WORKS;
    nights(2);
    assert_true(w.n_copies >= 7);
    assert_says(problem(PROBLEM_VOLUME_BACKUP_FAILING), "cannot be read back");
    w.behavior[OFFSITE_VERIFY] = WORKS;
    nights(1);
    assert_int_equal(w.n_copies, 1);
}

static void an_empty_instance_or_cluster_pushes_nothing_out(void **state)
{
    (void)state;
    const char *policy = "{'while':'running','keep':{'days':2}}";
    deploy(policy, "");
    add_copy(STR("another cluster"), w.disks[0].id, MONDAY);
    nights(4);
    assert_int_equal(w.n_copies, 1 + 2);

    call("stopJob", "{" DB "}");
    pass(MINUTE);
    assert_says(call("deleteVolume", TEXT("{" DB ",'volumeId':'%s'}", w.disks[0].id.p)), "OK");
    nights(1);
    assert_null(store_record(sched_store(w.rig.s), API_RECORD_KIND_OFFSITE, STR(VOLUME)));
    deploy(policy, "");
    nights(4);
    assert_int_equal(w.n_copies, 1 + 2 + 2);

    /* The same volume loses its files. */
    w.bytes = 10;
    nights(4);
    assert_int_equal(w.n_copies, 1 + 2 + 1 + 2);
    assert_int_equal(w.copies[3].bytes, 1000);
}

static uint32_t n_whole_copies(void)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < w.n_copies; i++) n += !w.copies[i].lacks.p;
    return n;
}

static void an_incomplete_copy_fails_and_replaces_no_whole_one(void **state)
{
    (void)state;
    deploy("{'while':'running','keep':{'days':2}}", "");
    nights(3);
    struct str whole = w.copies[1].id;

    w.lacks = "./History (database is locked)";
    nights(1);
    pass(2 * HOUR);
    assert_int_equal(ATTEMPTS, 3 + 4);
    assert_says(failure(), TEXT("the copy %s has all files but ./History", w.copies[w.n_copies - 1].id.p));
    assert_string_equal(volumes()->offsite->items[1].copy_id.p, whole.p);

    nights(5);
    assert_int_equal(ATTEMPTS, 3 + 4 + 5);
    assert_int_equal(n_whole_copies(), 2);
    assert_int_equal(w.n_copies, 2 + 2);
    assert_int_equal(w.n_notes, 2);

    w.lacks = NULL;
    nights(2);
    assert_true(w.n_copies == 2 && n_whole_copies() == 2 && w.n_notes == 0);
    assert_no_problem();
}

static void incomplete_copies_are_removed_without_a_whole_one(void **state)
{
    (void)state;
    deploy("{'while':'running','keep':{'days':2}}", "");
    w.lacks = "./History (database is locked)";
    nights(8);
    assert_int_equal(w.n_copies, 2);
    assert_says(problem(PROBLEM_VOLUME_BACKUP_OVERDUE), "There is no off-site copy");
}

static void shorter_retention_gets_a_warning(void **state)
{
    (void)state;
    deploy("{'while':'running','keep':{'days':3}}", "");
    assert_null(strstr(deploy("{'while':'running','keep':{'days':3,'months':6}}", ""), "data.backup.keep"));
    assert_says(deploy("{'while':'running','keep':{'days':9}}", ""), "may delete older off-site copies");
}

static void a_cleanup_that_keeps_failing_is_a_problem(void **state)
{
    (void)state;
    deploy("{'while':'running','keep':{'days':1}}", "");
    w.behavior[OFFSITE_FORGET] = FAILS;
    nights(2);
    assert_no_problem();
    pass(3 * HOUR);
    assert_says(problem(PROBLEM_OFFSITE_CLEANUP_FAILING), "broken");
    w.behavior[OFFSITE_FORGET] = WORKS;
    pass(HOUR);
    assert_no_problem();
}

static void periods_follow_the_zone(void **state)
{
    (void)state;
    struct zone zone;
    zone_fixed(5 * 3600, &zone, &w.arena);
    for (int hour = 0; hour < 1000; hour++) add_copy(STR(""), STR(""), MONDAY - hour * HOUR);
    struct str ids[1000];
    struct api_backup_policy policy = { .keep_days = 3, .keep_weeks = 3, .keep_months = 3 };
    uint32_t n = retention_select(w.copies, w.n_copies, &policy, &zone, ids);

    const char *kept = "";
    for (uint32_t hour = 19, k = 0; hour < w.n_copies; hour++) {
        if (k < n && str_eq(ids[k], w.copies[hour].id))
            k++;
        else
            kept = TEXT("%s %u", kept, hour);
    }
    /* The oldest recent one, and 23:00 on January 2, December 31 and 27, and November 30. */
    assert_string_equal(kept, " 19 30 78 174 822");
}

/* ---------------- limits and bad input ---------------- */

static void the_longest_list_and_many_items(void **state)
{
    (void)state;
    deploy(RUNNING, "");
    nights(1);
    while (w.n_copies < LIMIT_OFFSITE_COPIES - 1) add_copy(w.copies[0].cluster_id, w.copies[0].series, wall_ms());
    nights(1);
    assert_int_equal(w.n_copies, 2);

    for (int i = 0; i < LIMIT_SHARED_DIRECTORIES; i++) {
        struct api_job_key key = { STR("role"), STR("prod"), str_c(TEXT("d%d", i)) };
        struct api_shared_directory directory = { .key = &key };
        struct api_feature_record r = { .key = str_c(TEXT("role/prod/d%d", i)), .shared_directory = &directory };
        THRIFT_SET(&r, kind, API_RECORD_KIND_SHARED_DIRECTORY);
        rig_step(&w.rig, &(struct sched_event){ .type = EV_RECORD, .record = &r });
    }
    pass(2 * MINUTE);
    assert_int_equal(store_record_count(sched_store(w.rig.s), API_RECORD_KIND_OFFSITE), LIMIT_SHARED_DIRECTORIES + 3);
    assert_int_equal(volumes()->offsite->n_items, LIMIT_SHARED_DIRECTORIES + 2);
}

static void bad_input(void **state)
{
    (void)state;
    static const char *const cases[][3] = {
        { "true", "", "is required for a service" },
        { STOPPED, ",'service':false", "cannot be \"stopped\"" },
        { STOPPED, ",'time_zone':'Mars'", "must be a zone" },
        { "[]", "", "must be true, or an object" },
        { "{'while':'paused'}", "", "must be \"stopped\" or \"running\"" },
        { "{'to':'s3:x'}", "", "unknown field" },
        { "{'while':'running','cron':'nightly'}", "", "is invalid" },
        { "{'while':'running','cron':''}", "", "is invalid" },
        { "{'while':'running','cron':'0 0 30 2 *'}", "", "selects no day" },
        { "{'keep':{'days':0}}", "", "keeps a copy" },
        { "{'keep':7}", "", "keeps a copy" },
        { "{'keep':{'days':401}}", "", "at most 400" },
        { "{'time_limit':0}", "", "at least 1" },
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++)
        assert_says(deploy(cases[i][0], cases[i][1]), cases[i][2]);

    assert_says(call("backupVolume", "{" DB "}"), "has no volume");
    assert_string_equal(deploy("false", ""), "OK");
    assert_says(call("backupVolume", "{" DB "}"), "--stop");
    assert_says(call("backupVolume", "{" DB ",'instance':-1}"), "from 0");
    assert_says(call("restoreVolume", "{" DB ",'copyId':'--latest'}"), "copyId must be");
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

/* ---------------- dumps ---------------- */

static void hourly_dumps_stop_nothing(void **state)
{
    (void)state;
    w.bytes = 100 << 20;
    deploy(RUNNING, "");
    nights(1);

    /* Neither the new field nor the smaller copy disturbs anything. */
    w.bytes = 1 << 20;
    deploy(DUMPED, "");
    pass(5 * HOUR);
    assert_int_equal(ATTEMPTS, 6);
    assert_int_equal(w.starts, 1);
    assert_true(volumes()->offsite->items[1].dump);
    assert_no_problem();

    call("stopJob", "{" DB "}");
    pass(HOUR);
    assert_int_equal(ATTEMPTS, 7);
    assert_false(volumes()->offsite->items[1].dump);
}

static void the_files_from_an_older_agent_are_no_dump(void **state)
{
    (void)state;
    deploy(DUMPED, "");
    w.content = CONTENT_FILES;
    pass(HOUR);
    assert_says(failure(), "has sent files instead of a dump");
    assert_int_equal(w.n_copies, 0);
}

static void a_job_with_dumps_runs_without_a_repository(void **state)
{
    (void)state;
    w.mode = OFFSITE_OFF;
    fail_over();
    assert_says(deploy("{'dump':{'save':'a','load':'b'}}", ""), "copies nothing");
    assert_non_null(instance());
}

static void bad_dumps(void **state)
{
    (void)state;
    assert_says(deploy("{'dump':'mariadb'}", ""), "also for MariaDB");
    assert_says(deploy("{'dump':true}", ""), "data.backup.dump");
    assert_says(deploy("{'dump':{'save':'a'}}", ""), "data.backup.dump");
    assert_says(deploy("{'dump':{'save':'a','load':' '}}", ""), "data.backup.dump");
    assert_says(deploy("{'dump':{'save':'a','load':'b','user':'c'}}", ""), "user");
    assert_says(deploy(TEXT("{'dump':{'save':'%04097d','load':'b'}}", 0), ""), "at most 4096 bytes");
    assert_says(deploy("{'dump':'mysql','while':'stopped'}", ""), "takes its place");
    assert_says(deploy(DUMPED, ",'service':false"), "requires a service");
    assert_says(deploy(DUMPED, ",'image':'postgres:17'"), "cannot be used with");
    sched_set_group_features(w.rig.s, GROUP_FEATURES_NONE);
    assert_says(deploy(DUMPED, ""), "may run Java Aurora");
}

/* ---------------- shared directories ---------------- */

#define UPLOADS "'job':{'role':'role','environment':'prod','name':'up'},'shared':true"

static const char *mount_uploads(const char *job, const char *backup)
{
    const char *entry = backup ? TEXT("{'mount':'up','backup':%s}", backup) : "'up'";
    return deploy_file(TEXT("{'job':'role/%s','command':'x','storage':{'up':%s}}", job, entry));
}

/* Lets the next full hour pass, and five minutes more. */
static void next_hour(void)
{
    w.rig.clock_set_ms += HOUR - (wall_ms() + MINUTE) % HOUR;
    pass(6 * MINUTE);
}

static bool is_uploading(void)
{
    for (int i = 0; i < MOST; i++)
        if (w.processes[i].id.p && w.processes[i].busy_until_ms > w.rig.now_ms) return true;
    return false;
}

static void uploads_follow_the_rows_if_they_have_changed(void **state)
{
    (void)state;
    deploy(DUMPED, "");
    assert_string_equal(mount_uploads("prod/web", NULL), "OK");
    mount_uploads("devel/web", NULL);
    assert_says(call("backupVolume", "{" DB ",'instance':0}"), "OK");
    pass(2 * MINUTE);
    assert_int_equal(w.directory_copies, 0);

    const int64_t listings[] = { 7, 7, 8, 8, 0, 0 }, copies[] = { 1, 1, 2, 2, 3, 4 };
    for (int i = 0; i < 6; i++) {
        w.listing = listings[i];
        next_hour();
        assert_int_equal(w.directory_copies, copies[i]);
        const struct api_offsite_item *items = volumes()->offsite->items;
        assert_string_equal(items[2].job->environment.p, "prod");
        assert_true(items[2].copied_ms > items[1].copied_ms);
    }
    assert_no_problem();
}

static void unchanged_uploads_are_copied_only_on_request_or_if_the_copy_is_bad(void **state)
{
    (void)state;
    mount_uploads("prod/web", NULL);
    w.listing = 7;
    for (int i = 0; i < 4; i++) reach(3 * HOUR + 30 * MINUTE);
    assert_int_equal(w.directory_copies, 1);
    assert_no_problem();

    assert_says(call("backupVolume", "{" UPLOADS "}"), "OK");
    pass(2 * MINUTE);
    assert_int_equal(w.directory_copies, 2);

    w.behavior[OFFSITE_VERIFY] = FAILS;
    for (int i = 0; i < 7; i++) reach(3 * HOUR + 30 * MINUTE);
    assert_true(w.directory_copies > 2);
}

static void following_delays_no_backup_and_takes_a_quarter_of_the_time(void **state)
{
    (void)state;
    deploy("{'cron':'*/10 * * * *','dump':'postgres'}", "");
    mount_uploads("prod/web", NULL);
    mount_uploads("devel/web", NULL);
    w.upload_ms = 25 * MINUTE;

    int busy_minutes = 0, dumps = 0;
    while (!is_uploading()) pass(10 * SECOND);
    for (int minute = 0; minute < 200; minute++) {
        busy_minutes += is_uploading();
        int64_t before_ms = volumes()->offsite->items[1].copied_ms;
        pass(MINUTE);
        int64_t copied_ms = volumes()->offsite->items[1].copied_ms;
        dumps += copied_ms != before_ms && copied_ms % (10 * MINUTE) < 30 * SECOND;
        if (minute == 50) fail_over();
    }
    assert_int_equal(dumps, 20);
    assert_in_range(busy_minutes, 48, 52);

    /* Neither another directory nor the same one waits for such a copy. */
    while (!is_uploading()) pass(10 * SECOND);
    w.upload_ms = 0;
    int before = w.directory_copies;
    assert_says(call("backupVolume", "{'job':{'role':'role','environment':'devel','name':'up'},'shared':true}"), "OK");
    pass(MINUTE);
    assert_true(w.directory_copies == before + 1 && is_uploading());
    assert_says(call("backupVolume", "{" UPLOADS "}"), "OK");
    pass(MINUTE);
    assert_true(w.directory_copies == before + 2 && !is_uploading());
    assert_no_problem();
}

static void a_directory_has_the_schedules_and_exclusions_of_its_jobs(void **state)
{
    (void)state;
    deploy("{'cron':'0 * * * *','dump':'postgres','exclude':['tmp','a/b']}", "");
    assert_says(mount_uploads("prod/web", "{'cron':'nightly'}"), "storage.up.backup.cron\" is invalid");
    mount_uploads("prod/web", "{'cron':'20 5 * * *','exclude':'cache'}");
    mount_uploads("prod/worker", "{'cron':'20 7 * * *','exclude':['cache','profile']}");
    next_hour();
    assert_string_equal(w.terms.excluded.p, "a/b\ntmp\n");
    reach(3 * HOUR + 30 * MINUTE);
    assert_int_equal(w.directory_copies, 0);

    reach(5 * HOUR + 20 * MINUTE);
    reach(7 * HOUR + 20 * MINUTE);
    assert_int_equal(w.directory_copies, 2);
    assert_string_equal(w.terms.excluded.p, "cache\nprofile\n");

    call("stopJob", "{'job':{'role':'role','environment':'prod','name':'worker'}}");
    mount_uploads("prod/web", "{'exclude':'cache'}");
    next_hour();
    assert_int_equal(w.directory_copies, 3);
    assert_string_equal(w.terms.excluded.p, "cache\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(five_weeks_of_nights),
        TEST(the_state_goes_first_and_hourly),
        TEST(the_state_follows_each_copy_of_data),
        TEST(the_state_follows_releases_secrets_and_revocations),
        TEST(a_copy_follows_each_successful_run),
        TEST(a_stop_waits_for_an_update_but_not_until_noon),
        TEST(a_request_does_not_copy_what_a_failed_run_has_left),
        TEST(a_request_during_a_backup_of_the_state_awaits_the_data),
        TEST(a_failed_restore_has_the_copy_verified),
        TEST(a_drained_agent_is_left_alone),
        TEST(a_stop_waits_for_a_migration),
        TEST(a_clock_that_was_ahead_suspends_nothing),
        TEST(everything_on_request_across_a_failover),
        TEST(a_broken_repository_stops_no_instance),
        TEST(the_time_limit_ends_the_stop),
        TEST(a_failover_ends_the_stop),
        TEST(a_live_copy_is_retried_and_names_no_file_in_public),
        TEST(restored_data_still_has_its_copy),
        TEST(copies_in_another_repository_do_not_count),
        TEST(without_the_flag_or_read_only),
        TEST(a_removed_repository_is_a_problem_until_it_is_confirmed),
        TEST(a_replaced_server_is_a_problem_while_it_copies),
        TEST(a_newer_generation_is_a_problem_while_it_has_copies),
        TEST(a_doubtful_password_is_a_problem_and_still_used),
        TEST(ended_backups_are_a_problem_until_a_last_copy),
        TEST(ended_copies_after_runs_are_a_problem),
        TEST(the_old_copies_of_a_stopped_cron_job_are_a_problem),
        TEST(a_shrunk_copy_is_a_problem_until_it_grows_or_is_confirmed),
        TEST(uploads_before_a_time_limit_are_kept_for_two_weeks),
        TEST(nothing_is_removed_from_an_append_only_repository),
        TEST(nothing_goes_without_a_readable_success),
        TEST(an_empty_instance_or_cluster_pushes_nothing_out),
        TEST(an_incomplete_copy_fails_and_replaces_no_whole_one),
        TEST(incomplete_copies_are_removed_without_a_whole_one),
        TEST(shorter_retention_gets_a_warning),
        TEST(a_cleanup_that_keeps_failing_is_a_problem),
        TEST(periods_follow_the_zone),
        TEST(the_longest_list_and_many_items),
        TEST(bad_input),
        TEST(hourly_dumps_stop_nothing),
        TEST(the_files_from_an_older_agent_are_no_dump),
        TEST(a_job_with_dumps_runs_without_a_repository),
        TEST(bad_dumps),
        TEST(uploads_follow_the_rows_if_they_have_changed),
        TEST(unchanged_uploads_are_copied_only_on_request_or_if_the_copy_is_bad),
        TEST(following_delays_no_backup_and_takes_a_quarter_of_the_time),
        TEST(a_directory_has_the_schedules_and_exclusions_of_its_jobs),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
