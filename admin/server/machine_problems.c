#include "admin/server/machine_problems.h"

#include "core/status/problems.h"

#include <stdlib.h>

enum {
    BATCH = 200,
    FULL_PERCENT = 90,
    RECOVERED_PERCENT = 85, /* lower, because Mesos frees space as the disk gets full */
    NO_SPACE_PERCENT = 99,  /* writes fail, or did a moment ago */
    MISSED_ROUNDS = 2,      /* one may skip an agent when the survey gets a new list */
};

struct troubled_host {
    struct map_link by_name; /* first member */
    uint64_t round;          /* in which it was last examined */
    char name[];
};

static void forget_host(struct machine_problems *m, struct troubled_host *h)
{
    map_remove(&m->hosts, &h->by_name);
    free(h);
}

static void apply_report(struct sched *s, struct str host, const struct output_status *report, int64_t now_ms)
{
    struct arena a = { 0 };
    struct str disk = { 0 }, notice = { 0 };
    int limit = problem_of(s, PROBLEM_AGENT_DISK_NEARLY_FULL, host) ? RECOVERED_PERCENT : FULL_PERCENT;
    if (report->blocks_percent >= limit || report->inodes_percent >= limit)
        disk = arena_strf(&a,
                          "The disk of the agent's work directory has %d%% of its space and %d%% of its inodes in use.",
                          report->blocks_percent, report->inodes_percent);
    if (report->notice.n) notice = report->notice;

    problem_set(s, PROBLEM_AGENT_DISK_NEARLY_FULL, host, now_ms, disk);
    problem_set(s, PROBLEM_AGENT_NOTICE, host, now_ms, notice);
    arena_release(&a);
}

static void examine_agent(struct machine_problems *m, struct sched *s, struct str host,
                          const struct output_status *report, int64_t now_ms)
{
    /* An agent that has registered again keeps its problems until its next report. */
    if (report->state != OUTPUT_UNKNOWN) apply_report(s, host, report, now_ms);
    if (report->blocks_percent >= NO_SPACE_PERCENT || report->inodes_percent >= NO_SPACE_PERCENT)
        m->on_full_disk(host, m->arg);

    struct troubled_host *h = (struct troubled_host *)map_find(&m->hosts, host);
    if (h) forget_host(m, h);
    if (!problem_of(s, PROBLEM_AGENT_DISK_NEARLY_FULL, host) && !problem_of(s, PROBLEM_AGENT_NOTICE, host)) return;

    h = xcalloc(1, sizeof(*h) + host.n + 1);
    h->round = m->round;
    memcpy(h->name, host.p, host.n);
    map_add(&m->hosts, &h->by_name, (struct str){ h->name, host.n });
}

void machine_problems_update(struct machine_problems *m, struct sched *s, const struct survey_results *survey,
                             int64_t now_ms)
{
    if (!survey->list) return;
    for (int i = 0; i < BATCH && m->next_agent < survey->list->n; i++, m->next_agent++) {
        struct str host = survey->list->v[m->next_agent].host;
        if (host.n) examine_agent(m, s, host, &survey->agents[m->next_agent].report, now_ms);
    }
    if (m->next_agent >= survey->list->n) {
        m->next_agent = 0;
        m->round++;
    }

    /* The problems of an agent that the master no longer lists end. */
    for (int i = 0; i < BATCH && m->hosts.first; i++) {
        struct troubled_host *h = (struct troubled_host *)m->hosts.first;
        if (m->round - h->round <= MISSED_ROUNDS) break;
        apply_report(s, h->by_name.key, &(struct output_status){ 0 }, now_ms);
        forget_host(m, h);
    }
}

void machine_problems_release(struct machine_problems *m)
{
    while (m->hosts.first) forget_host(m, (struct troubled_host *)m->hosts.first);
}
