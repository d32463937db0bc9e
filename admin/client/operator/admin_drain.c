/* aurora_admin host_drain */
#include "admin/client/lib/browser.h"
#include "admin/client/lib/consent.h"
#include "admin/client/operator/maintenance.h"
#include "admin/client/lib/output.h"
#include "admin/client/lib/timeout.h"
#include "admin/client/lib/wait.h"
#include "admin/client/verbs.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define LOOK_MS 5000
/* For the next task to leave: the scheduler waits up to 5 minutes for a replacement, and as long for a kill. */
#define PATIENCE_MS (10 * 60 * 1000)
/* Smaller jobs do not count in the check of SLAs. */
#define MIN_INSTANCES 20

static struct {
    const char *script, *reason, *unsafe_file;
    struct sla sla;
    bool one_group;
} o = { .sla = { 95, 30 * 60 } };
static double percentage;
static int64_t seconds = -1;

static const struct option options[] = {
    GROUP(admin_options),
    GROUP(host_option_table),
    VALUE("post_drain_script", 0, "PROGRAM", parse_text, &o.script, "run this script after each host is drained"),
    VALUE("grouping", 0, "by_host,none", parse_grouping, &o.one_group,
          "by_host: one host at a time (default); none: all hosts concurrently"),
    VALUE("override_percentage", 0, "N", parse_percentage, &percentage,
          "percentage of each job's instances that must be up without the host (default: 95)"),
    VALUE("override_duration", 0, "TIME", parse_duration, &seconds,
          "uptime that an instance needs to count as up (default: 30m)"),
    VALUE("override_reason", 0, "TEXT", parse_text, &o.reason, "the reason for overriding the SLA limits"),
    VALUE("unsafe_hosts_file", 0, "FILE", parse_text, &o.unsafe_file,
          "write the hosts that were not drained to this file"),
    GROUP(blocked_options),
    GROUP(timeout_options),
    OPTIONS_END,
};

/* Hosts that were not drained. */
static struct hosts left;
static uint32_t n_drained;

static struct sla sla_of(const char *job)
{
    (void)job;
    return o.sla;
}

static enum status check_options(void)
{
    int given = (percentage > 0) + (seconds >= 0) + (o.reason != NULL);
    if (given && given < 3) return fail(STATUS_CRASH, "The three --override_* options must be used together.");
    if (given) o.sla = (struct sla){ percentage, seconds };
    if (!o.script) return STATUS_OK;
    char *path = realpath(o.script, NULL);
    if (!path) return fail(STATUS_CRASH, "%s: %s", o.script, strerror(errno));
    o.script = arena_str(&client.arena, str_c(path)).p;
    free(path);
    return STATUS_OK;
}

/* Whether production jobs keep their SLAs without these hosts. */
static enum status check_sla(struct cluster *c, const struct hosts *group, bool *ret_safe)
{
    struct sla_effects effects;
    enum status st = sla_probe(c, group, MIN_INSTANCES, true, sla_of, &effects);
    *ret_safe = true;
    for (uint32_t i = 0; !st && i < effects.n; i++) *ret_safe = *ret_safe && effects.v[i].safe;
    if (!st && !*ret_safe && !client.json) sla_print(&effects, true);
    return st;
}

static bool is_drained(const struct host_statuses *l, struct str host)
{
    const struct api_host_status *s = maintenance_of(l, host);
    return s && s->mode == API_MAINTENANCE_MODE_DRAINED;
}

/* Drains the hosts, and waits for as long as tasks keep leaving them. */
static enum status drain(struct cluster *c, struct hosts *group, struct host_statuses *ret)
{
    for (uint32_t i = 0; i < group->n; i++) say("Moving tasks away from %.*s", STR_ARG(group->v[i]));
    client.even_if_blocked = true; /* as in Aurora */
    maintenance_warn_pinned(c, group);
    enum status st = maintenance_sla_drain(c, group, o.sla, DRAIN_TIMEOUT_SECS, ret);

    uint32_t remaining = UINT32_MAX;
    for (struct wait w = { .pause_ms = LOOK_MS, .limit_ms = PATIENCE_MS }; !st && wait_round(&w);) {
        if (w.rounds == 1) continue; /* the response to the drain was the first look */
        struct host_statuses earlier = *ret;
        st = maintenance_change(c, API_METHOD_MAINTENANCE_STATUS, group, ret);
        maintenance_say_blocked(ret, &earlier);
        bool done = true;
        for (uint32_t i = 0; i < group->n; i++) done = done && is_drained(ret, group->v[i]);
        if (st || done) break;

        uint32_t before = remaining;
        st = maintenance_count_tasks(c, group, &remaining);
        if (st || !remaining || remaining >= before) continue;
        wait_progress(&w);
        say("Waiting for %s to move", plural(remaining, "task"));
    }
    return st;
}

static enum status drain_group(struct cluster *c, struct hosts *group)
{
    bool safe;
    struct host_statuses statuses = { 0 };
    enum status st = check_sla(c, group, &safe);
    if (!st && safe) st = drain(c, group, &statuses);
    for (uint32_t i = 0; !st && i < group->n; i++) {
        struct str host = group->v[i];
        if (is_drained(&statuses, host)) {
            const char *const argv[] = { o.script, host.p, NULL };
            say("%.*s is drained.", STR_ARG(host));
            n_drained++;
            if (o.script) run_program(argv);
        } else {
            warn("%.*s was not drained: %s.", STR_ARG(host),
                 safe ? "no task has left it for 10 minutes" : "draining would violate the SLA of a job");
            left.v[left.n++] = host;
        }
    }
    return st;
}

static void print_left(void)
{
    struct buf out = { 0 };
    for (uint32_t i = 0; i < left.n; i++) buf_addf(&out, "%.*s\n", STR_ARG(left.v[i]));

    /* Standard output gets the hosts in any case. */
    if (o.unsafe_file && strcmp(o.unsafe_file, "-") == 0) o.unsafe_file = NULL;
    FILE *f = left.n && o.unsafe_file ? fopen(o.unsafe_file, "w") : NULL;
    if (left.n && o.unsafe_file && (!f || fputs(buf_cstr(&out), f) < 0)) warn("%s: %s", o.unsafe_file, strerror(errno));
    if (f) fclose(f);
    if (!client.json) fputs(buf_cstr(&out), stdout);
    if (client.json) printf("{\"notDrained\":[");
    for (uint32_t i = 0; client.json && i < left.n; i++) printf("%s\"%.*s\"", i ? "," : "", STR_ARG(left.v[i]));
    if (client.json) printf("]}\n");
    buf_release(&out);
}

static void say_what_next(void)
{
    if (n_drained) say("After the maintenance, reactivate the hosts with 'aurora_admin host_activate'.");
    if (left.n)
        say("Hosts that were not drained stay in maintenance. 'aurora_admin sla_host_drain' drains them as soon as "
            "SLAs "
            "allow it, 'aurora_admin host_activate' ends their maintenance.");
}

static enum status run(struct cluster *c)
{
    struct hosts hosts;
    struct host_statuses known;
    enum status st = hosts_given(&hosts);
    if (!st) st = check_options();
    if (!st) st = maintenance_change(c, API_METHOD_START_MAINTENANCE, &hosts, &known);
    if (st) return st;
    maintenance_warn_unknown(&hosts, &known);
    uint32_t n = 0;
    for (uint32_t i = 0; i < hosts.n; i++)
        if (maintenance_of(&known, hosts.v[i])) hosts.v[n++] = hosts.v[i];
    hosts.n = n;
    left.v = ARENA_ARRAY(&client.arena, struct str, hosts.n);
    for (uint32_t i = 0, size = o.one_group ? hosts.n : 1; i < hosts.n && !st; i += size) {
        struct hosts group = { hosts.v + i, size };
        st = drain_group(c, &group);
    }
    print_left();
    say_what_next();
    return st;
}

const struct verb admin_host_drain = {
    .name = "host_drain",
    .summary = "Drain hosts for maintenance, and wait until they are empty",
    .description = "A service without an SLA policy moves one instance at a time. Hosts that cannot be drained without "
                   "violating an SLA are skipped and printed; the exit status is still 0. After the maintenance, "
                   "reactivate the hosts with host_activate.",
    .options = options,
    .run_in = run,
};
