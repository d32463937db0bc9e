/* What is known about a Mesos agent or master: its version, and which of the settings that jobs need it lacks.
 *
 * Flags can hold credentials, so facts contain no text. A flag is reduced to bits as soon as it is read. */
#ifndef AURORA_CORE_LAUNCH_AGENT_FACTS_H
#define AURORA_CORE_LAUNCH_AGENT_FACTS_H

#include "core/base/buf.h"

/* What the agent of one server offers: more than any tasks can use up, because `cpus` is only a weight there. The web
 * interface has the same number in lib/agents.ts. */
enum { UNLIMITED_CPUS = 1000000 };

/* agent_facts.c has the flag of each. */
enum agent_setting {
    NEED_MESOS_CONTAINERIZER = 1 << 0,
    NEED_DOCKER_CONTAINERIZER = 1 << 1,
    NEED_LINUX_LAUNCHER = 1 << 2,
    NEED_CPU_ISOLATOR = 1 << 3,
    NEED_MEMORY_ISOLATOR = 1 << 4,
    NEED_DISK_ISOLATOR = 1 << 5,
    NEED_DISK_QUOTA = 1 << 6,
    NEED_LINUX_FILESYSTEM = 1 << 7,
    NEED_SECRET_VOLUMES = 1 << 8,
    NEED_DOCKER_RUNTIME = 1 << 9,
    NEED_DOCKER_PROVIDER = 1 << 10,
    NEED_APPC_PROVIDER = 1 << 11,
    NEED_CNI_CONFIG = 1 << 12,
    NEED_CNI_PLUGINS = 1 << 13,
    NEED_CNI_CONFIG_FOR_DOCKER = 1 << 14,
    NEED_CNI_PLUGINS_FOR_DOCKER = 1 << 15,
    NEED_CPU_CONTROLLER = 1 << 16,
    NEED_MEMORY_CONTROLLER = 1 << 17,
    NEED_CONTAINER_EXEC = 1 << 18,
    NEED_EXECUTOR_LOGINS = 1 << 19,
    NEED_HTTP_EXECUTOR = 1 << 20,
    NEED_SWITCH_USER = 1 << 21,
    NEED_RESOLVER = 1 << 22,
    NEED_OWN_ADDRESS = 1 << 23,       /* not the loopback */
    NEED_SCHEDULER_ADDRESS = 1 << 24, /* the URLs of files do not name the loopback of another machine */
    NEED_HELPERS = 1 << 25,           /* mesos/agent/scripts/helpers.sh */
};

#define NEED_CONTROLLERS (NEED_CPU_CONTROLLER | NEED_MEMORY_CONTROLLER)

#define MESOS_VERSION(major, minor) ((major)*1000000u + (minor)*1000u)

enum mesos_program {
    PROGRAM_APACHE,
    PROGRAM_CLUSTERD, /* the fork, which calls itself 1.11.0 */
    PROGRAM_LOCAL,    /* mesos-local, which has no flags */
};

struct agent_facts {
    uint32_t version; /* MESOS_VERSION() plus the patch level; 0: unknown */
    uint32_t lacks;   /* enum agent_setting */
    enum mesos_program program;
    /* A bit for each feature whose local_limit does not apply. 0 unless this is mesos-local --server. */
    uint32_t server_features;
    bool has_flags;      /* they have been read */
    bool has_cgroups_v2; /* and uses them; only looked for if agent_facts_depend_on_cgroups() */
    bool serves_report;  /* core/launch/output_status.h */
    bool has_early_exec; /* clusterd up to 0.9.0: sessions need no flag, and Docker tasks have none */
};

/* "1.11.0" or "1.9.1-rc2". Returns 0 for anything else. */
uint32_t mesos_version_parse(struct str text);
void mesos_version_write(struct buf *out, uint32_t version);

/* Reads an agent's response to GET /flags. Returns false, and changes nothing, if it is something else. */
bool agent_facts_read_flags(struct agent_facts *facts, struct str response);
/* No flag tells which cgroups an agent uses. If that matters, this is true after its flags have been read... */
bool agent_facts_depend_on_cgroups(const struct agent_facts *facts);
/* ...and the names of its libprocess actors, the response to GET /__processes__, tell. */
void agent_facts_read_processes(struct agent_facts *facts, struct str response);
/* clusterd has needed container_exec since after 0.9.0, which does not start with it. Both have the same version and
 * flags. If that matters, this is true after the flags have been read... */
bool agent_facts_depend_on_sessions(const struct agent_facts *facts);
/* ...and the way in which POST /api/v1 rejects this session tells. Its container does not exist, so nothing starts. */
#define AGENT_FACTS_SESSION                                                                                            \
    "{\"type\":\"LAUNCH_NESTED_CONTAINER_SESSION\",\"launch_nested_container_session\":"                               \
    "{\"container_id\":{\"value\":\"aurora-check\",\"parent\":{\"value\":\"aurora-check\"}}}}"
void agent_facts_read_session(struct agent_facts *facts, int status, struct str response);
/* The settings that the agent lacks and would need for some feature. */
uint32_t agent_facts_lacking(const struct agent_facts *facts);

/* Appends how to provide the settings, as a list: "filesystem/linux in --isolation, --launcher=linux". */
void agent_settings_write(struct buf *out, uint32_t settings);

/* ---- masters ---- */

/* How the scheduler registers. */
struct framework_facts {
    struct str role; /* unset: none */
    bool is_root;    /* -executor_user */
    bool has_login;  /* -framework_authentication_file */
};

/* Why a master with this response to GET /flags rejects the scheduler, and how to fix that. NULL: no flag explains
 * it. */
const char *master_flags_problem(struct str response, const struct framework_facts *framework);

#endif
