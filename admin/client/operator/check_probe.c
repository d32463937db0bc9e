/* aurora_admin check --probe: the job that tries each feature, the choice of agents, and the results. */
#include "admin/client/operator/check.h"

#include "admin/client/lib/output.h"
#include "admin/client/operator/probe_run.h"
#include "core/json/write.h"

#include <unistd.h>

enum {
    DEFAULT_AGENTS = 3,
    MAX_AGENTS = 20,
    TIME_LIMIT_MARGIN_SECS = 60, /* the job's own limit is for a client whose machine has gone */
};

enum probe_input { NEEDS_NOTHING, NEEDS_IMAGE, NEEDS_SECRET };

#define SLEEP "\"command\":\"exec sleep 86400\""
#define HEALTH "\"health\":{\"command\":\"true\",\"delay\":0,\"every\":1,\"timeout\":30,\"failures\":5}"
#define SIDECAR(command) "\"sidecars\":{\"helper\":{\"command\":\"" command "\",\"cpus\":0.05,\"ram\":64}}"

/* A feature without a row is a policy of the agent, which its flags decide. The first row is the first feature. */
static const struct probe_job {
    const char *feature;
    const char *fields; /* of its job file */
    enum probe_goal goal;
    enum probe_input input;
    const char *rest; /* follows the input, as a JSON string */
} probe_jobs[] = {
    { "tasks", "\"command\":\"true\"", .goal = GOAL_FINISHED },
    { "files", "\"command\":\"test -s probe\",\"files\":{\"probe\":{\"text\":\"x\"}}", .goal = GOAL_FINISHED },
    /* With a newer field, the value is not in the process list. */
    { "secrets", "\"command\":\"test ${PROBE+set}\"," SIDECAR("exec sleep 86400") ",\"secrets\":{\"PROBE\":",
      GOAL_FINISHED, NEEDS_SECRET, "}" },
    { "health", SLEEP "," HEALTH, .goal = GOAL_RUNNING },
    { "sidecars", "\"command\":\"until test -e shared/x; do sleep 1; done\"," SIDECAR(": >shared/x; exec sleep 86400"),
      .goal = GOAL_FINISHED },
    { "group_checks", SLEEP "," HEALTH "," SIDECAR("exec sleep 86400"), .goal = GOAL_RUNNING },
    /* It needs more memory than the request and the executor's share together. */
    { "limits", "\"command\":\"dd if=/dev/zero of=/dev/null bs=128M count=1\",\"limits\":{\"cpus\":1,\"ram\":256}",
      .goal = GOAL_FINISHED },
    { "data", "\"command\":\"echo x >data/probe\",\"data\":{\"size\":16}", .goal = GOAL_FINISHED },
    { "volumes", "\"command\":\"test -d host/bin\",\"volumes\":[\"/usr:host:ro\"]", .goal = GOAL_FINISHED },
    /* The executor of a group must reach its agent from the task's network. */
    { "mapped_ports", "\"command\":\"true\",\"ports\":{\"http\":{\"container\":8080}}," SIDECAR("exec sleep 86400"),
      .goal = GOAL_FINISHED },
    { "image", "\"command\":\"true\",\"image\":", GOAL_FINISHED, NEEDS_IMAGE, "" },
    { "docker", "\"command\":\"true\",\"docker\":{\"image\":", GOAL_FINISHED, NEEDS_IMAGE, "}" },
    { "exec", SLEEP, .goal = GOAL_EXEC },
};
enum { N_PROBE_JOBS = sizeof(probe_jobs) / sizeof(*probe_jobs) };

/* What a probe is for. */
struct target {
    struct check_agent *agent;
    uint32_t feature;
};

struct probing {
    struct check *check;
    const struct probe_options *options;
    const char *prefix; /* of the jobs' names */
    struct check_agent *agents[MAX_AGENTS];
    uint32_t n_agents;
    struct probe *probes;
    struct target *targets; /* one for each probe */
    uint32_t n_probes;
};

/* ---- the choice of agents ---- */

static bool is_drained(const struct node *overview, const struct check_agent *agent)
{
    for (const struct node *n = member_first(overview, "agents"); n; n = n->next)
        if (strcmp(member_string(n, "host").p, agent->host) == 0)
            return str_has_prefix(member_string(n, "mode"), "DRAIN");
    return false;
}

/* NULL if a probe can be sent there. */
static const char *why_unfit(const struct probing *p, const struct node *overview, const struct check_agent *agent)
{
    if (!agent->is_active) return "the agent is not connected";
    if (agent->cells[0].state == CELL_MISSING) return "the agent can run no task";
    if (agent->is_dedicated) return "the agent is dedicated";
    if (is_drained(overview, agent)) return "the agent is drained";
    for (uint32_t i = 0; i < p->n_agents; i++)
        if (strcmp(p->agents[i]->selector, agent->selector) == 0) return "another agent has the same host name";
    return NULL;
}

static bool is_like_a_chosen_one(const struct probing *p, const struct check_agent *agent)
{
    for (uint32_t i = 0; i < p->n_agents; i++)
        if (p->agents[i]->cells == agent->cells) return true;
    return false;
}

/* Agents with different flags come first. */
static void choose_agents(struct probing *p)
{
    struct check *c = p->check;
    struct rpc_page overview;
    (void)rpc_get_page(c->cluster, "/api/v1/cluster", &client.arena, &overview);
    uint32_t most = p->options->has_chosen_hosts ? MAX_AGENTS : DEFAULT_AGENTS;
    bool *is_decided = ARENA_ARRAY(&client.arena, bool, c->n_agents);

    for (int round = 0; round < 2; round++) {
        for (uint32_t i = 0; i < c->n_agents && p->n_agents < most; i++) {
            struct check_agent *agent = &c->agents[i];
            if (is_decided[i] || (round == 0 && is_like_a_chosen_one(p, agent))) continue;
            is_decided[i] = true;

            const char *why = why_unfit(p, overview.root, agent);
            if (why)
                check_add_finding(c, LEVEL_NOTE, agent->host, "Not probed: %s.", why);
            else
                p->agents[p->n_agents++] = agent;
        }
    }

    for (uint32_t i = 0; i < c->n_agents; i++)
        if (!is_decided[i])
            check_add_finding(c, LEVEL_NOTE, c->agents[i].host, "Not probed: choose up to %d agents with --hosts.",
                              MAX_AGENTS);
}

/* ---- the jobs ---- */

static const char *input_of(const struct probe_options *options, const struct probe_job *job)
{
    return job->input == NEEDS_IMAGE ? options->image : options->secret;
}

static struct str write_job_file(const struct probing *p, const struct probe_job *job, const struct api_job_key *key,
                                 const struct check_agent *agent)
{
    struct buf out = { 0 };
    json_begin_object(&out);
    json_add_string_field(&out, "job", strf("%s/%s/%s", key->role.p, key->environment.p, key->name.p));
    json_add_bool_field(&out, "service", false);
    json_add_bool_field(&out, "one_off", true);
    json_add_raw_field(&out, "cpus", "0.05");
    json_add_int_field(&out, "ram", 64);
    json_add_int_field(&out, "disk", 32);
    json_add_int_field(&out, "stop", 1);
    json_add_int_field(&out, "time_limit", (int64_t)p->check->timeout_ms / 1000 + TIME_LIMIT_MARGIN_SECS);
    json_begin_object_field(&out, "where");
    json_add_string_field(&out, "host", str_c(agent->selector));
    json_end_object(&out);

    json_add_separator(&out);
    buf_adds(&out, job->fields);
    if (job->input != NEEDS_NOTHING) {
        json_write_string(&out, str_c(input_of(p->options, job)), JSON_PLAIN);
        buf_adds(&out, job->rest);
    }
    json_end_object(&out);

    return buf_take(&out, &client.arena);
}

static const struct probe_job *find_job(const char *feature)
{
    for (const struct probe_job *job = probe_jobs; job < probe_jobs + N_PROBE_JOBS; job++)
        if (strcmp(job->feature, feature) == 0) return job;
    return NULL;
}

/* An agent that can run no task gets only the first probe. */
static void add_probes(struct probing *p, struct check_agent *agent)
{
    struct check *c = p->check;
    struct check_cell *own = ARENA_ARRAY(&client.arena, struct check_cell, c->n_features);
    memcpy(own, agent->cells, c->n_features * sizeof(*own));
    agent->cells = own;

    const struct probe *first = NULL;
    for (uint32_t i = 0; i < c->n_features; i++) {
        const struct probe_job *job = find_job(c->features[i]);
        if (!job || (own[i].state != CELL_OK && own[i].state != CELL_UNKNOWN)) continue;
        if (job->input != NEEDS_NOTHING && !input_of(p->options, job)) {
            check_note(c, "%s: not probed without %s.", job->feature,
                       job->input == NEEDS_IMAGE ? "--image" : "--secret");
            continue;
        }

        struct probe *probe = &p->probes[p->n_probes];
        probe->job = (struct api_job_key){ .role = str_c(p->options->role),
                                           .environment = str_c(p->options->environment),
                                           .name = strf("%s-%u", p->prefix, p->n_probes) };
        probe->file = write_job_file(p, job, &probe->job, agent);
        probe->goal = job->goal;
        probe->after = first;
        if (!first) first = probe;
        p->targets[p->n_probes++] = (struct target){ agent, i };
    }
}

/* ---- the results ---- */

static void take_result(struct check *c, const struct probe *probe, struct target target)
{
    struct check_cell *cell = &target.agent->cells[target.feature];
    const char *message = arena_str(&client.arena, str_c(probe->message)).p;
    if (probe->state == PROBE_PASSED) *cell = (struct check_cell){ CELL_PASSED, "" };
    if (probe->state == PROBE_FAILED) *cell = (struct check_cell){ CELL_FAILED, message };
    if (probe->state == PROBE_SKIPPED) *cell = (struct check_cell){ CELL_UNKNOWN, "" };
    if (probe->state == PROBE_NOT_RUN)
        check_add_finding(c, LEVEL_WARNING, target.agent->host, "%s: not probed, because %s",
                          c->features[target.feature], message);
    if (probe->state == PROBE_SKIPPED && probe[-1].state != PROBE_SKIPPED)
        check_add_finding(c, LEVEL_NOTE, target.agent->host, "The other features were not probed: no task has run.");
}

void check_probe(struct check *c, const struct probe_options *options)
{
    /* A random name, so that any number of checks can run. */
    struct probing p = { c, options, .prefix = textf("check-%.8s", client_random_id().p) };

    choose_agents(&p);
    if (!p.n_agents) {
        check_warning(c, "No agent can be probed.");
        return;
    }

    p.probes = probes_new(p.n_agents * c->n_features);
    p.targets = ARENA_ARRAY(&client.arena, struct target, (size_t)p.n_agents * c->n_features);
    for (uint32_t i = 0; i < p.n_agents; i++) add_probes(&p, p.agents[i]);

    const char *jobs = textf("%s/%s/%s-*", options->role, options->environment, p.prefix);
    if (isatty(STDERR_FILENO)) say("Probing %s with the jobs %s.", plural(p.n_agents, "agent"), jobs);
    enum probes_end end = probes_run(c->cluster, p.probes, p.n_probes, c->timeout_ms);
    for (uint32_t i = 0; i < p.n_probes; i++) take_result(c, &p.probes[i], p.targets[i]);

    if (end == PROBES_BROKEN)
        check_unknown(c, "The probes (%s) did not complete: the scheduler denied a call, or stopped responding.", jobs);
    if (end == PROBES_NOT_REMOVED)
        check_warning(c,
                      "The jobs %s or their volumes are not removed yet. If they remain, use 'aurora job killall', "
                      "'aurora volume delete' and 'aurora job forget'.",
                      jobs);
}
