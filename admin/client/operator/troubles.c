#include "admin/client/operator/troubles.h"

#include "admin/client/job/backup_ages.h"
#include "admin/client/job/release.h"
#include "admin/client/lib/diagnosis.h"
#include "admin/client/lib/output.h"
#include "core/base/map.h"
#include "core/thrift/job_key.h"

#include <stdio.h>

enum { MAX_FAILED_RELEASES = 3 };

struct report {
    struct cluster *cluster;
    const struct api_cluster_status_result *status;
    struct failed_release {
        const struct api_problem *problem;
        const struct api_application *application;
    } failed[MAX_FAILED_RELEASES];
    uint32_t n_failed;
};

static const char *subject_text(const struct report *o, const struct api_problem *p)
{
    if (p->job) return job_text(o->cluster->name, p->job);
    if (p->host.p) return one_line(p->host);
    if (p->scheduler.p) return one_line(p->scheduler);
    return "cluster";
}

/* Every user may read a problem, so it has no output. Those who may read the application get that here. */
static void fetch_failed_releases(struct report *o)
{
    for (uint32_t i = 0, n = 0; i < o->status->n_problems && n < MAX_FAILED_RELEASES; i++) {
        const struct api_problem *p = &o->status->problems[i];
        if (!str_eq(p->kind, STR("release_failed"))) continue;
        n++;

        struct api_get_application_args args = { .application = p->job };
        struct api_result found = diagnosis_try(o->cluster, API_METHOD_GET_APPLICATION, &args, &client.arena);
        if (found.application) o->failed[o->n_failed++] = (struct failed_release){ p, found.application };
    }
}

static void print_failed_releases(const struct report *o)
{
    for (const struct failed_release *f = o->failed; f < o->failed + o->n_failed; f++) {
        struct str heading = strf("\nFrom the failed release of %s:\n", subject_text(o, f->problem));
        release_print_last_failure(o->cluster, f->application, heading.p);
    }
}

static void print_end_of_failed_runs(const struct report *o)
{
    for (uint32_t i = 0; i < o->status->n_attention; i++) {
        if (o->status->attention[i].reason_code != API_JOB_REASON_RUN_FAILED) continue;
        printf("\nA failed run is listed until a later one succeeds, or until 'aurora job forget'.\n");
        return;
    }
}

/* A job, a machine or the cluster, with all that is wrong with it. */
struct subject {
    struct map_link link;
    struct buf lines;
};

static void add_trouble(struct map *subjects, const char *name, const char *label, struct str reason)
{
    struct map_link *link = map_find(subjects, str_c(name));
    if (!link) {
        link = &ARENA_NEW(&client.arena, struct subject)->link;
        map_add(subjects, link, str_c(name));
    }
    diagnosis_add_line(&container_of(link, struct subject, link)->lines, "  ", strf("%s: %s", label, one_line(reason)));
}

/* Whether the problem is the update at which a listed release has failed. */
static bool repeats_failed_release(const struct report *o, const struct api_problem *p)
{
    if (!p->job || !str_eq(p->kind, STR("update_failed"))) return false;
    for (const struct failed_release *f = o->failed; f < o->failed + o->n_failed; f++) {
        const struct api_release *r = release_last_failed(f->application);
        if (!r || !r->failure->job || !job_key_eq(r->failure->job, p->job)) continue;
        if (p->since_ms >= r->created_ms && p->since_ms <= f->problem->since_ms) return true;
    }
    return false;
}

/* The subject with the most urgent problem comes first. */
static void gather_troubles(const struct report *o, struct map *subjects)
{
    const struct api_cluster_status_result *s = o->status;
    for (uint32_t i = 0; i < s->n_problems; i++) {
        const struct api_problem *p = &s->problems[i];
        if (repeats_failed_release(o, p)) continue;
        struct str label = strf("%s, %s", one_line(p->kind), age_text(p->since_ms));
        add_trouble(subjects, subject_text(o, p), label.p, p->reason);
    }

    /* A job's state is shown only if it has no problem: after a single crash, or while a canary awaits its
     * promotion. */
    for (uint32_t i = 0; i < s->n_attention; i++) {
        const struct api_job_attention *a = &s->attention[i];
        const char *job = job_text(o->cluster->name, a->job);
        if (!map_find(subjects, str_c(job)))
            add_trouble(subjects, job, enum_words(&api_job_state_enum, a->state), a->reason);
    }

    for (uint32_t i = 0; i < s->n_notices; i++) {
        const struct api_cluster_notice *n = &s->notices[i];
        add_trouble(subjects, n->job ? job_text(o->cluster->name, n->job) : "cluster", "notice", n->message);
    }
}

static void print_list(const struct report *o)
{
    struct map subjects = { 0 };
    gather_troubles(o, &subjects);
    if (!subjects.first) {
        printf("\nNo problems.\n");
        return;
    }

    printf("\nProblems:\n");
    while (subjects.first) {
        struct subject *s = container_of(subjects.first, struct subject, link);
        struct buf name = { 0 };
        add_coloured(&name, BOLD, s->link.key.p);
        print_buf(&name);
        print_buf(&s->lines);
        map_remove(&subjects, &s->link);
    }
    if (o->status->omitted_problems || o->status->omitted) printf("The leader has more than it lists.\n");
    print_failed_releases(o);
    print_end_of_failed_runs(o);
    if (o->status->n_attention) printf("\n'aurora job status KEY' shows the cause and what to do.\n");
}

/* This is no problem, since some data needs no backup. A user who may not list all volumes is told nothing. */
static void print_data_without_backup(struct cluster *c)
{
    const struct api_volumes_result *all =
        rpc_peek(c, API_METHOD_LIST_VOLUMES, &(struct api_list_volumes_args){ 0 }, RPC_ONCE, &client.arena)
            .volumes_result;
    const char *sentence = all ? backup_lacking_in_production(c, all) : NULL;
    if (sentence) printf("\n%s\n", sentence);
}

void troubles_print(struct cluster *c, const struct api_cluster_status_result *status)
{
    struct report report = { .cluster = c, .status = status };
    fetch_failed_releases(&report);
    print_list(&report);
    print_data_without_backup(c);
}
