#include "core/launch/agent_facts.h"

#include "core/base/text.h"
#include "core/json/tree.h"
#include "core/launch/output_status.h"

#include <assert.h>

enum { MAX_VERSION_PART = 999 };

/* Which agents a rule is for. */
enum rule_scope {
    ALL_AGENTS,
    CLUSTERD_AGENTS,
    AGENTS_WITH_LOGINS, /* --authenticate_http_readwrite */
};

static const struct flag_rule {
    enum agent_setting setting;
    enum rule_scope scope;
    const char *flag;   /* NULL: the setting does not follow from the agent's flags */
    const char *any_of; /* the flag's list must have one of these items; NULL: any value */
    const char *fix;
} rules[] = {
    { NEED_MESOS_CONTAINERIZER, ALL_AGENTS, "containerizers", "mesos", "mesos in --containerizers" },
    { NEED_DOCKER_CONTAINERIZER, ALL_AGENTS, "containerizers", "docker", "docker in --containerizers" },
    { NEED_LINUX_LAUNCHER, ALL_AGENTS, "launcher", "linux", "--launcher=linux" },
    { NEED_CPU_ISOLATOR, ALL_AGENTS, "isolation", "cgroups/cpu,cgroups/all,cgroups", "cgroups/cpu in --isolation" },
    { NEED_MEMORY_ISOLATOR, ALL_AGENTS, "isolation", "cgroups/mem,cgroups/all,cgroups", "cgroups/mem in --isolation" },
    { NEED_DISK_ISOLATOR, ALL_AGENTS, "isolation", "disk/du,disk/xfs,posix/disk", "disk/du in --isolation" },
    { NEED_DISK_QUOTA, ALL_AGENTS, "enforce_container_disk_quota", "true", "--enforce_container_disk_quota" },
    { NEED_LINUX_FILESYSTEM, ALL_AGENTS, "isolation", "filesystem/linux", "filesystem/linux in --isolation" },
    { NEED_SECRET_VOLUMES, ALL_AGENTS, "isolation", "volume/secret", "volume/secret in --isolation" },
    { NEED_DOCKER_RUNTIME, ALL_AGENTS, "isolation", "docker/runtime", "docker/runtime in --isolation" },
    { NEED_DOCKER_PROVIDER, ALL_AGENTS, "image_providers", "docker,DOCKER", "docker in --image_providers" },
    { NEED_APPC_PROVIDER, ALL_AGENTS, "image_providers", "appc,APPC", "appc in --image_providers" },
    { NEED_CNI_CONFIG, ALL_AGENTS, "network_cni_config_dir", NULL, "--network_cni_config_dir" },
    { NEED_CNI_PLUGINS, ALL_AGENTS, "network_cni_plugins_dir", NULL, "--network_cni_plugins_dir" },
    { NEED_CNI_CONFIG_FOR_DOCKER, CLUSTERD_AGENTS, "network_cni_config_dir", NULL, "--network_cni_config_dir" },
    { NEED_CNI_PLUGINS_FOR_DOCKER, CLUSTERD_AGENTS, "network_cni_plugins_dir", NULL, "--network_cni_plugins_dir" },
    { NEED_CPU_CONTROLLER, CLUSTERD_AGENTS, "agent_subsystems", "cpu", "cpu in --agent_subsystems" },
    { NEED_MEMORY_CONTROLLER, CLUSTERD_AGENTS, "agent_subsystems", "memory", "memory in --agent_subsystems" },
    { NEED_CONTAINER_EXEC, CLUSTERD_AGENTS, "agent_subsystems", "container_exec",
      "container_exec in --agent_subsystems (only after clusterd 0.9.0, if 'mesos-agent --help' names it)" },
    { NEED_EXECUTOR_LOGINS, AGENTS_WITH_LOGINS, "authenticate_http_executors", "true",
      "--authenticate_http_executors (because of --authenticate_http_readwrite)" },
    { NEED_HTTP_EXECUTOR, ALL_AGENTS, "http_command_executor", "true", "--http_command_executor" },
    { NEED_SWITCH_USER, ALL_AGENTS, "switch_user", "true", "--switch_user" },
    { NEED_RESOLVER, ALL_AGENTS, NULL, NULL, "aurora_dns in --attributes" },
    { NEED_HELPERS, ALL_AGENTS, NULL, NULL, "the --launcher_dir of the unit aurora-mesos-agent" },
    { NEED_OWN_ADDRESS, ALL_AGENTS, NULL, NULL, "an --ip other than the loopback" },
    { NEED_SCHEDULER_ADDRESS, ALL_AGENTS, NULL, NULL,
      "a -hostname or -task_files_url of the scheduler that is not the loopback" },
};
enum { N_RULES = sizeof(rules) / sizeof(*rules) };

/* ---------------- versions ---------------- */

uint32_t mesos_version_parse(struct str text)
{
    struct str rest = str_cut(&text, '-');
    uint32_t version = 0;
    for (int i = 0; i < 3; i++) {
        int64_t part;
        if (!text_parse_i64(str_cut(&rest, '.'), &part) || part < 0 || part > MAX_VERSION_PART) return 0;
        version = version * 1000 + (uint32_t)part;
    }
    return version;
}

void mesos_version_write(struct buf *out, uint32_t version)
{
    buf_addf(out, "%u.%u.%u", version / 1000000, version / 1000 % 1000, version % 1000);
}

/* ---------------- flags ---------------- */

/* The object of flags in the response, or NULL. */
static const struct node *parse_flags(struct str response, struct arena *a)
{
    const char *at, *why;
    if (!response.n) return NULL;
    const struct node *flags = node_member(node_parse(arena_str(a, response), a, &at, &why), "flags");
    return flags && flags->kind == NODE_OBJECT ? flags : NULL;
}

/* Mesos reports every value as a string, and omits a flag that has none. */
static struct str flag_value(const struct node *flags, const char *name)
{
    const struct node *n = node_member(flags, name);
    return n && n->kind == NODE_STRING ? n->string : (struct str){ 0 };
}

static bool is_on(const struct node *flags, const char *name)
{
    return str_eq(flag_value(flags, name), STR("true"));
}

static bool breaks_rule(const struct node *flags, enum mesos_program program, const struct flag_rule *rule)
{
    if (!rule->flag) return false;
    if (rule->scope == CLUSTERD_AGENTS && program != PROGRAM_CLUSTERD) return false;
    if (rule->scope == AGENTS_WITH_LOGINS && !is_on(flags, "authenticate_http_readwrite")) return false;

    struct str value = flag_value(flags, rule->flag);
    if (!rule->any_of) return !value.n;
    for (struct str rest = str_c(rule->any_of); rest.n;)
        if (str_list_has(value, ',', str_cut(&rest, ','))) return false;
    return true;
}

/* The last part of the path in a flag. */
static struct str file_name(const struct node *flags, const char *flag)
{
    struct str path = flag_value(flags, flag), name = { 0 };
    while (path.n) name = str_cut(&path, '/');
    return name;
}

bool agent_facts_read_flags(struct agent_facts *facts, struct str response)
{
    struct arena a = { 0 };
    const struct node *flags = parse_flags(response, &a);

    /* Every agent has this flag, and no master. */
    bool is_agent = flag_value(flags, "containerizers").p != NULL;
    if (is_agent) {
        /* Only the fork has this one, with a default. */
        facts->program = flag_value(flags, "cleanup_log_files").p ? PROGRAM_CLUSTERD : PROGRAM_APACHE;
        facts->has_flags = true;
        facts->serves_report = str_eq(file_name(flags, "external_log_file"), STR(OUTPUT_STATUS_FILE));
        if (!str_eq(file_name(flags, "launcher_dir"), STR("helpers"))) facts->lacks |= NEED_HELPERS;
        for (const struct flag_rule *rule = rules; rule < rules + N_RULES; rule++)
            if (breaks_rule(flags, facts->program, rule)) facts->lacks |= rule->setting;
    }
    arena_release(&a);
    return is_agent;
}

bool agent_facts_depend_on_cgroups(const struct agent_facts *facts)
{
    assert(facts->has_flags);

    /* The POSIX launcher uses no cgroups. */
    return facts->program == PROGRAM_CLUSTERD && !(facts->lacks & NEED_LINUX_LAUNCHER);
}

void agent_facts_read_processes(struct agent_facts *facts, struct str response)
{
    const struct str actor = STR("\"cgroups2-isolator(");
    if (!response.n) return;

    const char *end = response.p + response.n;
    for (const char *p = response.p; p && end - p >= actor.n; p = memchr(p + 1, '"', (size_t)(end - p - 1)))
        if (memcmp(p, actor.p, actor.n) == 0) facts->has_cgroups_v2 = true;
}

bool agent_facts_depend_on_sessions(const struct agent_facts *facts)
{
    return facts->lacks & NEED_CONTAINER_EXEC;
}

void agent_facts_read_session(struct agent_facts *facts, int status, struct str response)
{
    /* An agent that needs the subsystem says so before it asks its ACLs or looks for the container. */
    bool is_denied_by_acls = status == 403 && !response.n;
    if (status != 400 && !is_denied_by_acls) return;

    facts->has_early_exec = true;
    facts->lacks &= ~(uint32_t)NEED_CONTAINER_EXEC;
}

uint32_t agent_facts_lacking(const struct agent_facts *facts)
{
    /* On cgroups v1, Mesos finds its controllers without the flag. */
    if (!facts->has_cgroups_v2) return facts->lacks & ~(uint32_t)NEED_CONTROLLERS;
    return facts->lacks;
}

void agent_settings_write(struct buf *out, uint32_t settings)
{
    const char *separator = "";
    for (const struct flag_rule *rule = rules; rule < rules + N_RULES; rule++) {
        if (!(settings & rule->setting)) continue;
        buf_addf(out, "%s%s", separator, rule->fix);
        separator = ", ";
    }
}

/* ---------------- masters ---------------- */

static const char *find_master_problem(const struct node *flags, const struct framework_facts *framework)
{
    if (is_on(flags, "authenticate_frameworks") && !framework->has_login)
        return "It has --authenticate_frameworks, so the scheduler needs -framework_authentication_file and "
               "-framework_announce_principal.";

    if (framework->is_root && str_eq(flag_value(flags, "root_submissions"), STR("false")))
        return "It has --no-root_submissions, so the scheduler needs an -executor_user other than root.";

    /* Without the flag, every role is allowed. */
    struct str roles = flag_value(flags, "roles");
    if (roles.p && framework->role.n && !str_list_has(roles, ',', framework->role))
        return "Its --roles must include the scheduler's -mesos_role.";
    return NULL;
}

const char *master_flags_problem(struct str response, const struct framework_facts *framework)
{
    struct arena a = { 0 };
    const char *problem = find_master_problem(parse_flags(response, &a), framework);
    arena_release(&a);
    return problem;
}
