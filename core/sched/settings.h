/* The settings of the core. Most are rows of core/sched/settings.def, which has their meanings and defaults. */
#ifndef AURORA_CORE_SCHED_SETTINGS_H
#define AURORA_CORE_SCHED_SETTINGS_H

#include "core/base/str.h"
#include "core/sched/offer.h"

#include "api.gen.h"

struct zone; /* core/cron/zone.h */
struct zone_database;

/* An executor that tasks may name. The scheduler only needs to know its overhead; mesos/ knows how to start it. */
struct executor_setting {
    struct str name;
    milli cpus, ram_mb, disk_mb; /* overhead per task */
    /* Mesos starts the task's command itself, as the user with the role's name, and carries out its health checks:
     * core/thrift/command_task.h. */
    bool runs_as_role;
};

struct tier_setting {
    struct str name;
    bool preemptible, revocable;
};

/* How the agent of a task is chosen among those that suit; docs/placement.md. */
enum placement_policy { PLACE_FIRST_FIT, PLACE_PACK, PLACE_SPREAD_HOSTS, PLACE_SPREAD_RACKS };
/* PLACE_PACK takes the offer that has least, by the first key that differs. */
enum offer_key { OFFER_BY_CPU, OFFER_BY_MEMORY, OFFER_BY_DISK, OFFER_BY_REVOCABLE_CPU };
enum { OFFER_ORDER_KEYS = 4 };

/* The booleans follow the wider fields, which would otherwise be padded after each. */
#define SETTING_FIELD_BOOL(name, wide, narrow) narrow(bool, name)
#define SETTING_FIELD_INT(name, wide, narrow) wide(int64_t, name)
#define SETTING_FIELD_DOUBLE(name, wide, narrow) wide(double, name)
#define SETTING_FIELD_REGEX(name, wide, narrow) wide(struct str, name)
#define SETTING_FIELD_TEXT SETTING_FIELD_REGEX
#define SETTING_FIELD_TIME SETTING_FIELD_INT
#define SETTING_FIELD_SECONDS SETTING_FIELD_INT
#define SETTING_KEEP(type, name) type name;
#define SETTING_OMIT(type, name)

struct sched_config {
#define SETTING(name, kind, def, rule, help) SETTING_FIELD_##kind(name, SETTING_KEEP, SETTING_OMIT)
#include "core/sched/settings.def"
#undef SETTING
#define SETTING(name, kind, def, rule, help) SETTING_FIELD_##kind(name, SETTING_OMIT, SETTING_KEEP)
#include "core/sched/settings.def"
#undef SETTING

    /* The rest is derived from flags, from the files that they name, and from the process. */
    struct str cluster_name;     /* serverInfo */
    struct str stats_url_prefix; /* serverInfo; "" by default */
    struct str hostname;         /* TaskEvent.scheduler */
    uint64_t seed;               /* for task ids, jitter and ports; must differ in every process */
    struct str new_files_key;    /* random; stored if the log has no key yet: core/tasks/downloads.h */
    bool (*environment_ok)(struct str env, void *arg); /* whether it matches allowed_job_environments */
    void *environment_arg;
    struct executor_setting *executors;
    uint32_t n_executors;
    struct tier_setting *tiers;
    uint32_t n_tiers;
    struct str default_tier;
    bool allow_docker, allow_mesos;
    bool creation_disabled, updates_disabled; /* -enable_job_creation and -enable_job_updates, for applyJob */
    struct api_docker_parameter *default_docker_parameters;
    uint32_t n_default_docker_parameters;
    bool partition_aware;
    bool has_secrets_dir;
    bool has_mesos_role;   /* which persistent volumes need */
    struct str mesos_role; /* its name */
    struct str dns_domain; /* unset without -dns_port */
    enum placement_policy placement_policy;
    enum offer_key offer_order[OFFER_ORDER_KEYS];
    uint32_t n_offer_order;
    const struct zone *cron_zone;              /* of the schedules; NULL: GMT */
    struct str unknown_cron_zone;              /* the name in -cron_timezone, if there is no such zone */
    const struct zone_database *zone_database; /* the zones that jobs may name; NULL: none */
};

/* Sets the defaults of the flags. Strings that the caller sets must stay until sched_free(). */
void sched_config_defaults(struct sched_config *c);
/* NULL: there is no such tier. */
const struct tier_setting *tier_named(const struct sched_config *c, struct str name);

#endif
