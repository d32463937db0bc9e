#include "admin/server/problem_watch.h"

#include "admin/server/app.h"
#include "admin/server/certificates/route_logins.h"
#include "admin/server/cluster/heartbeats.h"
#include "admin/server/cluster/servers.h"
#include "admin/server/common_settings.h"
#include "admin/server/earlier_framework.h"
#include "admin/server/machine_problems.h"
#include "admin/server/secret_calls.h"
#include "admin/server/standby_problems.h"
#include "core/base/err.h"
#include "core/tasks/brake.h"
#include "core/store/volume_records.h"
#include "core/volumes/restore.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include <unistd.h>

enum {
    LOOK_MS = 1000,
    LOOKS_PER_MEASUREMENT = 5, /* of the disk */
    REGISTRATION_MS = 5000,    /* a new leader may take this long to register */
    FULL_STATE_PERCENT = 80,
    /* A disk is nearly full below both of these. */
    LOW_DISK_PERCENT = 10,
    LOW_DISK_MB = 2048,
};

#define NO_PROBLEM ((struct str){ 0 })

struct problem_watch {
    struct app *app;
    struct buf name; /* HOST:PORT */
    struct standby_problems *standbys;
    struct machine_problems machines;
    struct buf next_routed_job; /* for route_logins_look() */
    unsigned looks;

    /* The file system of the log. Both sizes are 0 while they are unknown. */
    uv_work_t measurement;
    struct statvfs measured;   /* belongs to the pool while is_measuring */
    int measured_marker_error; /* likewise */
    bool is_measuring;
    uint64_t disk_mb, free_mb;
    int marker_error; /* the errno of a look at -data_disk_marker; 0: it exists, or there is no such flag */

    /* common_settings_read_offsite(). The file may change at any time, since each backup reads it again. */
    uint64_t offsite, measured_offsite; /* the latter belongs to the pool while is_measuring */
};

/* ---------------- the cluster ---------------- */

static struct str find_no_master(const struct problem_watch *w, struct arena *a)
{
    const struct app *app = w->app;
    if (driver_connected(app->driver)) return NO_PROBLEM;
    if (app->phase == PHASE_LEADING && (uv_hrtime() - app->elected_ns) / 1000000 < REGISTRATION_MS) return NO_PROBLEM;
    return arena_strf(a, "The leader is not connected to a Mesos master. No task can start or stop, and it is "
                         "unknown which still run.");
}

static struct str find_earlier_framework(const struct problem_watch *w, struct arena *a)
{
    return earlier_framework_problem(w->app->earlier_framework, a);
}

static struct str find_dead_docker(const struct problem_watch *w, struct arena *a)
{
    const char *service = survey_results(w->app->survey)->dead_service;
    if (!service) return NO_PROBLEM;

    /* A containerd that hangs makes Docker hang too. */
    bool is_docker = strcmp(service, "docker") == 0;
    return arena_strf(a,
                      "%s is not responding. No container can start, and health check commands in containers do not "
                      "run. Run 'sudo systemctl restart %s'; 'journalctl -u %s' may say why.",
                      is_docker ? "Docker" : "Docker's containerd", is_docker ? "containerd docker" : "containerd",
                      service);
}

static struct str find_missing_data_disk(const struct problem_watch *w, struct arena *a)
{
    /* A disk that has failed gives EIO. A lack of permission says nothing about the disk. */
    if (w->marker_error != ENOENT && w->marker_error != EIO) return NO_PROBLEM;
    return arena_strf(a,
                      "The data disk is missing: %s %s. Jobs with volumes or shared directories cannot run. Mount the "
                      "disk, and run 'systemctl restart aurora-local'. If it is lost, see docs/recovery.md.",
                      flag_text(w->app->flags, FLAG_data_disk_marker),
                      w->marker_error == EIO ? "cannot be read" : "does not exist");
}

static struct str find_mass_failure(const struct problem_watch *w, struct arena *a)
{
    struct brake_state brake;
    brake_look(w->app->sched, &brake);
    if (!brake.waiting) return NO_PROBLEM;
    return arena_strf(a, "Many tasks failed at the same time, and the circuit breaker holds back %u. See /massfailure.",
                      brake.waiting);
}

static struct str find_awaited_data(const struct problem_watch *w, struct arena *a)
{
    return restore_problem(sched_store(w->app->sched), a);
}

static struct servers servers_of(const struct app *app)
{
    return (struct servers){ census_results(app->census), app->peers, standby_leadership(app->standby),
                             app->settings->hostname };
}

static struct str find_missing_scheduler(const struct problem_watch *w, struct arena *a)
{
    const struct membership *m = log_membership(w->app->log);
    unsigned reachable = leadership_reachable(standby_leadership(w->app->standby), heartbeats_now_ms());
    if (reachable >= m->size) return NO_PROBLEM;

    struct servers servers = servers_of(w->app);
    return arena_strf(a,
                      "Only %u of %u voters can be reached, and a write needs %u. See 'aurora_admin replica list'.%s",
                      reachable, m->size, membership_quorum(m), servers_missing_schedulers(&servers, a).p);
}

static struct str find_missing_zookeeper(const struct problem_watch *w, struct arena *a)
{
    struct servers servers = servers_of(w->app);
    return servers_missing_zookeepers(&servers, a);
}

static struct str find_missing_master(const struct problem_watch *w, struct arena *a)
{
    struct servers servers = servers_of(w->app);
    return servers_missing_masters(&servers, a);
}

static struct str summarize_settings(const struct problem_watch *w, struct arena *a)
{
    return common_settings_summarize(w->app->flags, w->app->settings, w->offsite, a);
}

static struct str find_different_settings(const struct problem_watch *w, struct arena *a)
{
    if (!w->app->peers) return NO_PROBLEM;
    struct str differences = standby_problems_compare(w->standbys, summarize_settings(w, a), a);
    if (!differences.n) return NO_PROBLEM;
    return arena_strf(a,
                      "A failover would change the settings of the leader, %.*s.%s Give all the same, as with the "
                      "options of 'aurora-setup init'.",
                      (int)w->name.len, (const char *)w->name.data, differences.p);
}

static struct str find_failing_backup(const struct problem_watch *w, struct arena *a)
{
    const char *failure = snapshots_backups_health(w->app->snapshots).failure;
    if (!failure) return NO_PROBLEM;
    return arena_strf(a, "The last backup failed: %s. 'aurora_admin scheduler_backup_now' tries again.", failure);
}

static struct str find_overdue_backup(const struct problem_watch *w, struct arena *a)
{
    /* A failure says more. */
    struct backups_health health = snapshots_backups_health(w->app->snapshots);
    if (!health.is_overdue || health.failure) return NO_PROBLEM;
    return arena_strf(a, "No backup has been written to %s in time. Try 'aurora_admin scheduler_backup_now'.",
                      flag_text(w->app->flags, FLAG_backup_dir));
}

static struct str find_corrupt_backup(const struct problem_watch *w, struct arena *a)
{
    const char *name = snapshots_backups_health(w->app->snapshots).corrupt;
    if (!name) return NO_PROBLEM;
    return arena_strf(
        a,
        "%s/%s on the leader is corrupt. Check the disk, delete the file, and run 'aurora_admin scheduler_backup_now'.",
        flag_text(w->app->flags, FLAG_backup_dir), name);
}

static struct str find_failing_snapshot(const struct problem_watch *w, struct arena *a)
{
    int err = snapshots_last_error(w->app->snapshots);
    if (!err) return NO_PROBLEM;
    return arena_strf(a,
                      "The last snapshot failed (%s), so the replicated log keeps growing. 'aurora_admin "
                      "scheduler_snapshot' tries again.",
                      err_str(err));
}

static struct str find_full_log(const struct problem_watch *w, struct arena *a)
{
    uint64_t percent = (uint64_t)store_bytes(sched_store(w->app->sched)) * 100 / LIMIT_STATE_BYTES;
    if (percent >= FULL_STATE_PERCENT)
        return arena_strf(a, "The stored state has %" PRIu64 "%% of its maximum size, at which new jobs are rejected.",
                          percent);

    /* A snapshot is due at a quarter, and needs space itself. */
    struct stream_growth growth = stream_growth(w->app->stream);
    if (!growth.capacity || growth.bytes <= growth.capacity / 2) return NO_PROBLEM;
    return arena_strf(a,
                      "Since its last snapshot, the replicated log has grown by %" PRIu64 " of the %" PRIu64
                      " MB that it can have.",
                      growth.bytes >> 20, growth.capacity >> 20);
}

/* Only the leader sees it, and the problem must keep its id under the next one. */
static struct str find_mesos_certificate(const struct problem_watch *w, struct arena *a)
{
    const struct certificate_status *c = &w->app->certificates.of[CERTIFICATE_PEER];
    if (c->state == CERTIFICATE_FINE) return NO_PROBLEM;
    return arena_strf(a, "%s. %s", c->text, certificate_advice(CERTIFICATE_PEER));
}

/* ---------------- this scheduler ---------------- */

static struct str find_unreadable_secrets(const struct problem_watch *w, struct arena *a)
{
    int64_t n = secret_calls_count_unreadable(w->app);
    if (!n) return NO_PROBLEM;
    return arena_strf(a,
                      "Its -secrets_key_file lacks the key for %" PRId64 " of the stored secrets. While it leads, no "
                      "task that uses them can start.",
                      n);
}

/* `states` has a bit for each enum certificate_state. */
static struct str describe_certificates(const struct problem_watch *w, unsigned states, struct arena *a)
{
    struct str text = NO_PROBLEM;
    for (enum certificate_use use = 0; use < CERTIFICATE_USES; use++) {
        const struct certificate_status *c = &w->app->certificates.of[use];
        if (use != CERTIFICATE_PEER && (states & 1U << c->state))
            text = str_trim(arena_strf(a, "%.*s %s. %s", STR_ARG(text), c->text, certificate_advice(use)));
    }
    return text;
}

static struct str find_expired_certificates(const struct problem_watch *w, struct arena *a)
{
    return describe_certificates(w, 1U << CERTIFICATE_EXPIRED | 1U << CERTIFICATE_NOT_YET_VALID, a);
}

static struct str find_expiring_certificates(const struct problem_watch *w, struct arena *a)
{
    return describe_certificates(w, 1U << CERTIFICATE_EXPIRING, a);
}

static struct str find_unfinished_rotation(const struct problem_watch *w, struct arena *a)
{
    if (!flag_text(w->app->flags, FLAG_rotating_passwords_file)) return NO_PROBLEM;
    return arena_strf(a, "A rotation of the credentials has not ended, so the old ones are still accepted. If it was "
                         "interrupted, run 'sudo aurora-setup rotate-credentials' again on the same server.");
}

static const char *log_directory(const struct problem_watch *w)
{
    return flag_text(w->app->flags, FLAG_native_log_file_path);
}

static struct str find_full_disk(const struct problem_watch *w, struct arena *a)
{
    if (w->free_mb >= LOW_DISK_MB || w->free_mb * 100 >= w->disk_mb * LOW_DISK_PERCENT) return NO_PROBLEM;
    return arena_strf(a, "The disk of its replicated log (%s) has %" PRIu64 " of %" PRIu64 " MB free.",
                      log_directory(w), w->free_mb, w->disk_mb);
}

static void measure_in_pool(uv_work_t *work)
{
    struct problem_watch *w = work->data;
    if (statvfs(log_directory(w), &w->measured) != 0) w->measured.f_blocks = 0;

    const char *marker = flag_text(w->app->flags, FLAG_data_disk_marker);
    w->measured_marker_error = marker && *marker && access(marker, F_OK) != 0 ? errno : 0;
    if (settings_zookeeper(w->app->flags)) w->measured_offsite = common_settings_read_offsite(w->app->flags);
}

static void on_disk_measured(uv_work_t *work, int status)
{
    struct problem_watch *w = work->data;
    if (status == 0 && w->measured.f_blocks) {
        w->disk_mb = (uint64_t)w->measured.f_blocks * w->measured.f_frsize >> 20;
        w->free_mb = (uint64_t)w->measured.f_bavail * w->measured.f_frsize >> 20;
    }
    w->marker_error = w->measured_marker_error;
    w->offsite = w->measured_offsite;
    w->is_measuring = false;
}

static void measure_disk(struct problem_watch *w)
{
    if (w->is_measuring) return;
    w->measurement.data = w;
    w->is_measuring = uv_queue_work(w->app->loop, &w->measurement, measure_in_pool, on_disk_measured) == 0;
}

/* ---------------- all kinds ---------------- */

/* Each returns the reason. Only those about this scheduler work on a standby. */
static struct str (*const finders[PROBLEM_KINDS])(const struct problem_watch *w, struct arena *a) = {
    [PROBLEM_NO_MASTER] = find_no_master,
    [PROBLEM_EARLIER_FRAMEWORK] = find_earlier_framework,
    [PROBLEM_DOCKER_DOWN] = find_dead_docker,
    [PROBLEM_DATA_DISK_MISSING] = find_missing_data_disk,
    [PROBLEM_MASS_FAILURE] = find_mass_failure,
    [PROBLEM_DATA_AWAITED] = find_awaited_data,
    [PROBLEM_SCHEDULER_MISSING] = find_missing_scheduler,
    [PROBLEM_ZOOKEEPER_MISSING] = find_missing_zookeeper,
    [PROBLEM_MASTER_MISSING] = find_missing_master,
    [PROBLEM_SETTINGS_DIFFER] = find_different_settings,
    [PROBLEM_BACKUP_FAILING] = find_failing_backup,
    [PROBLEM_BACKUP_OVERDUE] = find_overdue_backup,
    [PROBLEM_BACKUP_CORRUPT] = find_corrupt_backup,
    [PROBLEM_SNAPSHOT_FAILING] = find_failing_snapshot,
    [PROBLEM_LOG_NEARLY_FULL] = find_full_log,
    [PROBLEM_MESOS_CERTIFICATE] = find_mesos_certificate,
    [PROBLEM_SECRETS_UNREADABLE] = find_unreadable_secrets,
    [PROBLEM_CERTIFICATE_EXPIRED] = find_expired_certificates,
    [PROBLEM_CERTIFICATE_EXPIRING] = find_expiring_certificates,
    [PROBLEM_ROTATION_UNFINISHED] = find_unfinished_rotation,
    [PROBLEM_DISK_NEARLY_FULL] = find_full_disk,
};

void problem_watch_refresh(struct problem_watch *w)
{
    if (!w || !steps_run(w->app)) return;
    struct arena a = { 0 };
    int64_t now_ms = app_now_ms(NULL);
    for (enum problem_kind kind = 0; kind < PROBLEM_KINDS; kind++) {
        if (!finders[kind]) continue;
        const char *subject = problem_kinds[kind].subject == SUBJECT_SCHEDULER ? buf_cstr(&w->name) : "";
        problem_set(w->app->sched, kind, str_c(subject), now_ms, finders[kind](w, &a));
    }
    arena_release(&a);
}

static void tell_leader(struct problem_watch *w)
{
    struct arena a = { 0 };
    struct str reasons[PROBLEM_KINDS] = { 0 };
    for (enum problem_kind kind = 0; kind < PROBLEM_KINDS; kind++)
        if (finders[kind] && problem_kinds[kind].subject == SUBJECT_SCHEDULER) reasons[kind] = finders[kind](w, &a);
    standby_problems_send(w->standbys, str_c(buf_cstr(&w->name)), reasons, summarize_settings(w, &a));
    arena_release(&a);
}

static void on_timer(uv_timer_t *t)
{
    const struct app *app = t->data;
    struct problem_watch *w = app->problem_watch;
    if (++w->looks % LOOKS_PER_MEASUREMENT == 0) measure_disk(w);
    if (app->phase == PHASE_STANDBY) {
        tell_leader(w);
        return;
    }
    standby_problems_expire(w->standbys);
    census_tick(app->census);
    if (steps_run(app) && driver_connected(app->driver))
        earlier_framework_tick(app->earlier_framework, sched_framework_id(app->sched));
    if (store_volume_count(sched_store(app->sched))) survey_watch_volumes(app->survey);
    machine_problems_update(&w->machines, app->sched, survey_results(app->survey), app_now_ms(NULL));
    route_logins_look(app->sched, &app->settings->secret_keys, &w->next_routed_job, app_now_ms(NULL));
    problem_watch_refresh(w);
}

static void report_full_disk(struct str host, void *app)
{
    const struct app *a = app;
    if (a->phase == PHASE_ACTIVE)
        pipeline_step(a->pipeline, &(struct sched_event){ .type = EV_FULL_DISK, .full_disk = host });
}

struct problem_watch *problem_watch_start(struct app *a)
{
    struct problem_watch *w = xcalloc(1, sizeof(*w));
    w->app = a;
    buf_addf(&w->name, "%.*s:%u", STR_ARG(a->settings->hostname), a->http_port);
    w->standbys = standby_problems_new(a);
    w->machines = (struct machine_problems){ .on_full_disk = report_full_disk, .arg = a };
    w->offsite = common_settings_read_offsite(a->flags);
    measure_disk(w);
    app_start_timer(a, TIMER_PROBLEMS, on_timer, LOOK_MS, LOOK_MS);
    return w;
}

void problem_watch_free(struct problem_watch *w)
{
    if (!w) return;
    standby_problems_free(w->standbys);
    machine_problems_release(&w->machines);
    buf_release(&w->next_routed_job);
    buf_release(&w->name);
    free(w);
}
