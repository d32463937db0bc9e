#include "admin/api/agents/check_report.h"

#include "core/base/alloc.h"
#include "core/json/write.h"
#include "core/launch/agent_features.h"

#include <stdlib.h>

static const char *const program_names[] = {
    [PROGRAM_APACHE] = "mesos", [PROGRAM_CLUSTERD] = "clusterd", [PROGRAM_LOCAL] = "mesos-local"
};

static const char *const agent_problems[] = {
    [SURVEY_PENDING] = "has not been asked yet",
    [SURVEY_READ] = NULL,
    [SURVEY_INACTIVE] = "is not connected to the master",
    [SURVEY_UNREACHABLE] = "does not respond to the scheduler, which also reads the output of tasks there; check the "
                           "agent's --ip, firewalls, and that both use TLS or neither",
    [SURVEY_DENIED] = "denies the scheduler its flags; check -mesos_agent_http_authentication_file, and view_flags in "
                      "the agent's --acls",
    [SURVEY_MALFORMED] = "does not respond to /flags as an agent does",
};

static const char *const master_problems[] = {
    [SURVEY_PENDING] = "It has not been asked yet.",
    [SURVEY_READ] = NULL,
    [SURVEY_INACTIVE] = NULL,
    [SURVEY_UNREACHABLE] = "It does not respond; check -mesos_master_address, and that both use TLS or neither.",
    [SURVEY_DENIED] = "It denies access to its flags; check -mesos_master_http_authentication_file and its --acls.",
    [SURVEY_MALFORMED] = "It does not respond to /flags as a master does.",
};

static void add_optional(struct buf *out, const char *name, const char *text)
{
    if (text) json_add_string_field(out, name, str_c(text));
}

static void add_version(struct buf *out, uint32_t version)
{
    if (!version) return;
    json_add_name(out, STR("version"));
    buf_addc(out, '"');
    mesos_version_write(out, version);
    buf_addc(out, '"');
}

static void write_master(struct buf *out, const struct survey_results *r)
{
    const char *problem = r->master_problem;
    if (!problem) problem = master_problems[r->master.outcome];
    if (!problem && r->list_is_stale) problem = "It does not list its agents; see the scheduler's log.";

    json_begin_object_field(out, "master");
    json_add_string_field(out, "address", str_c(r->master_address));
    add_version(out, r->master.facts.version);
    add_optional(out, "problem", problem);
    add_optional(out, "access", access_name(r->master.access));
    json_add_name(out, STR("listsAgents"));
    buf_adds(out, r->list && !r->list_is_stale ? "true}" : "false}");
}

static void write_features(struct buf *out)
{
    json_begin_array_field(out, "features");
    for (enum agent_feature_id id = 0; id < N_CHECKED_FEATURES; id++) {
        json_begin_object_element(out);
        add_optional(out, "name", agent_features[id].name);
        add_optional(out, "what", agent_features[id].what);
        buf_addc(out, '}');
    }
    buf_addc(out, ']');
}

/* Returns the name of the state, and appends its reason. */
static const char *judge_feature(enum agent_feature_id id, const struct surveyed *agent, uint32_t master_version,
                                 uint32_t disabled, struct buf *reason)
{
    const struct agent_facts *facts = &agent->facts;
    if (disabled & feature_bit(id)) {
        buf_adds(reason, agent_features[id].enabled_by);
        return "off";
    }

    struct feature_gap gap = feature_gap(id, id == FEATURE_DOCKER, facts, master_version);
    if (gap_can_be_fixed(gap)) {
        feature_gap_write(reason, id, gap);
        return "missing";
    }
    if (gap.limit) {
        buf_adds(reason, gap.limit);
        return "limited";
    }

    /* Flags that were read earlier say nothing about an agent that no longer responds. */
    if (agent->outcome != SURVEY_READ) return "unknown";

    /* Except for Docker, no feature works on an agent that starts no task. */
    if (id != FEATURE_DOCKER && gap_can_be_fixed(feature_gap(FEATURE_TASKS, false, facts, master_version)))
        return "unknown";

    /* A real agent does not start without its containerizers. mesos-local looks for an engine only when it
     * needs one. */
    if (facts->program == PROGRAM_LOCAL &&
        (id == FEATURE_DOCKER || id == FEATURE_IMAGE || id == FEATURE_MAPPED_PORTS)) {
        buf_adds(reason, "mesos-local needs Docker or Podman for it; --probe with --image tries that");
        return "unknown";
    }
    return "ok";
}

/* The state of the feature is about tasks without Docker. NULL if it also holds for the others. */
static const char *exec_limit(const struct agent_facts *facts, uint32_t master_version, uint32_t disabled)
{
    if (!facts->has_early_exec || facts->has_cgroups_v2) return NULL;
    if (disabled & (feature_bit(FEATURE_EXEC) | feature_bit(FEATURE_DOCKER))) return NULL;
    if (gap_can_be_fixed(feature_gap(FEATURE_DOCKER, true, facts, master_version))) return NULL;
    return "clusterd 0.9.0 runs no commands in tasks with \"docker\"; use 'aurora task ssh --container'";
}

static void begin_group(struct buf *out, const struct surveyed *like, uint32_t master_version, uint32_t disabled)
{
    const struct agent_facts *facts = &like->facts;
    json_begin_object_element(out);
    if (facts->has_flags || facts->program == PROGRAM_LOCAL)
        add_optional(out, "program", program_names[facts->program]);
    add_version(out, facts->version);
    add_optional(out, "problem", agent_problems[like->outcome]);
    add_optional(out, "access", access_name(like->access));
    add_optional(out, "output", output_state_advice(like->report.state));
    add_optional(out, "execLimit", exec_limit(facts, master_version, disabled));
    json_add_bool_field(out, "active", like->outcome != SURVEY_INACTIVE);

    json_begin_object_field(out, "features");
    for (enum agent_feature_id id = 0; id < N_CHECKED_FEATURES; id++) {
        struct buf reason = { 0 };
        json_begin_object_field(out, agent_features[id].name);
        add_optional(out, "state", judge_feature(id, like, master_version, disabled, &reason));
        if (reason.len) add_optional(out, "reason", buf_cstr(&reason));
        buf_addc(out, '}');
        buf_release(&reason);
    }
    buf_addc(out, '}');
    json_begin_array_field(out, "agents");
}

static void write_agent(struct buf *out, const struct agent *a)
{
    json_begin_object_element(out);
    json_add_string_field(out, "id", a->id);
    json_add_string_field(out, "host", a->host.p ? a->host : STR(""));

    /* These two decide how a task can be sent there. */
    for (const struct agent_attribute *t = a->attributes; t; t = t->next) {
        if (str_eq(t->name, STR("host"))) json_add_string_field(out, "hostAttribute", t->value);
        if (str_eq(t->name, STR("dedicated"))) json_add_string_field(out, "dedicated", t->value);
    }
    buf_addc(out, '}');
}

struct row {
    const struct surveyed *result;
    const struct agent *agent;
};

static int compare_results(const struct surveyed *a, const struct surveyed *b)
{
    const uint32_t x[] = { a->outcome,         a->facts.program,        a->facts.version,
                           a->facts.has_flags, a->facts.has_cgroups_v2, agent_facts_lacking(&a->facts),
                           a->access,          a->facts.has_early_exec, a->report.state };
    const uint32_t y[] = { b->outcome,         b->facts.program,        b->facts.version,
                           b->facts.has_flags, b->facts.has_cgroups_v2, agent_facts_lacking(&b->facts),
                           b->access,          b->facts.has_early_exec, b->report.state };
    return memcmp(x, y, sizeof(x));
}

static int by_group_and_host(const void *a, const void *b)
{
    const struct row *x = a, *y = b;
    int order = compare_results(x->result, y->result);
    return order ? order : str_cmp(x->agent->host, y->agent->host);
}

void check_report_write(struct buf *out, const struct survey_results *results, uint32_t disabled)
{
    write_master(out, results);
    write_features(out);

    uint32_t n = results->list ? results->list->n : 0;
    struct row *rows = xcalloc((size_t)n + 1, sizeof(*rows));
    for (uint32_t i = 0; i < n; i++) rows[i] = (struct row){ &results->agents[i], &results->list->v[i] };
    qsort(rows, n, sizeof(*rows), by_group_and_host);

    json_begin_array_field(out, "groups");
    for (uint32_t i = 0; i < n; i++) {
        if (i == 0 || compare_results(rows[i - 1].result, rows[i].result) != 0)
            begin_group(out, rows[i].result, results->master.facts.version, disabled);
        write_agent(out, rows[i].agent);
        if (i + 1 == n || compare_results(rows[i].result, rows[i + 1].result) != 0) buf_adds(out, "]}");
    }
    buf_addc(out, ']');
    free(rows);
}
