/* The image of a job, its resources and lifecycle, and the options of `docker run`. */
#include "admin/client/compose/routes.h"
#include "core/base/quantity.h"
#include "core/base/text.h"
#include "core/launch/docker_parameters.h"
#include "core/launch/stop_signal.h"

#include <math.h>

/* Compose limits nothing by default, and a job must name its resources. */
enum { DEFAULT_RAM_MB = 512, LARGE_RAM_MB = 2048, GUESSED_LIMIT_FACTOR = 8, DEFAULT_STOP_SECS = 10 };
/* Compose reserves nothing, so an application reserves little: what fits a machine there must fit it here. */
#define SMALL_CPUS 0.1
enum { SMALL_RAM_MB = 32, SMALL_DATABASE_RAM_MB = 64, SMALL_LARGE_RAM_MB = 256 };

/* Images that do not start with DEFAULT_RAM_MB. */
static const char large_images[] = "elasticsearch opensearch logstash kibana azure-sql-edge cassandra kafka cp-kafka "
                                   "redpanda keycloak mysql minecraft-server sonarqube gitlab-ce neo4j";

/* Those that need more than SMALL_DATABASE_RAM_MB before they have any client. */
static const struct {
    const char *images;
    int ram_mb;
} idle_databases[] = {
    { "mariadb influxdb couchdb minio rabbitmq", 128 },
    { "mongo mongodb", 256 },
    { "mysql mysql-server percona percona-server clickhouse clickhouse-server neo4j cockroach yugabyte", 512 },
    { "elasticsearch opensearch cassandra azure-sql-edge", 1024 },
};

/* ---------------- values ---------------- */

double duration_of(struct project *p, const struct item *item)
{
    double secs = 0;
    if (!quantity_duration(text_of(p, item), QUANTITY_SECONDS, QUANTITY_UNIT_REQUIRED, &secs))
        project_error(p, item, "\"%s\" must be a duration such as 30s or 1m30s", item->name.p);
    return secs;
}

void job_set_duration(struct item *map, const char *name, double secs)
{
    item_set_text(map, name, strf("%.15gs", ceil(secs * 1000 - 1e-6) / 1000));
}

/* 0 for NULL. */
static double megabytes_of(struct project *p, const struct item *item)
{
    double bytes = 0;
    if (item && !quantity_size(text_of(p, item), QUANTITY_BYTES, QUANTITY_UNIT_OPTIONAL, &bytes))
        project_error(p, item, "\"%s\" must be a size such as 512m", item->name.p);
    return ceil(bytes / QUANTITY_MB);
}

/* 0 for NULL. */
static double cpus_of(struct project *p, const struct item *item)
{
    double cpus = 0;
    if (item && !quantity_cpus(text_of(p, item), &cpus))
        project_error(p, item, "\"%s\" must be a number such as 0.5", item->name.p);
    return cpus;
}

static struct item *set_size(struct item *map, const char *name, double megabytes)
{
    if (fmod(megabytes, 1024) == 0) return item_set_text(map, name, strf("%.0f GB", megabytes / 1024));
    return item_set_text(map, name, strf("%.0f MB", megabytes));
}

/* Compose has two spellings for some settings. */
static struct item *either(struct item *preferred, struct item *other)
{
    return preferred ? preferred : other;
}

/* ---------------- the image ---------------- */

static void translate_image(struct project *p, struct service *s)
{
    struct item *image = item_take(s->from, "image"), *build = item_take(s->from, "build");
    if (!image && !build) project_error(p, s->from, "service \"%s\" must have \"image\" or \"build\"", s->from->name.p);

    /* `docker compose build` gives an image this name. */
    struct str name = strf("%s-%s", p->name.p, s->job_name.p);
    if (image) name = text_of(p, image);
    if (image && (!name.n || strpbrk(name.p, " \t\n")))
        project_error(p, image, "\"image\" must be the name of an image");
    item_set_text(item_field(s->job, STR("docker"), ITEM_MAP), "image", name);

    s->is_built = build != NULL;
    item_skip(build);
    if (build && strchr(name.p, '/'))
        note_add(p, build, "nothing builds %s; if its registry lacks it, build and push it", name.p);
    else if (build)
        note_action(p, build, "build the image %s, push it to a registry, and name it in \"docker\"", name.p);

    struct item *policy = item_take(s->from, "pull_policy");
    if (item_is(policy, "always"))
        item_set_text(s->job, "pull", STR("always"));
    else if (policy && !is_listed(text_of(p, policy), "missing if_not_present build"))
        note_untranslated(p, policy,
                          "pull_policy: an agent pulls an image that it lacks, or always with \"pull: always\"");
}

/* ---------------- resources ---------------- */

static double small_reservation_mb(const struct service *s)
{
    /* With a script, the image of a database usually runs its client, such as for backups. */
    const struct item *entrypoint = item_find(s->from, STR("entrypoint"));
    struct str program = str_trim(command_line(entrypoint ? entrypoint : item_find(s->from, STR("command"))));
    bool runs_script = is_listed(path_last_name(next_word(&program, " \n")), "sh bash");

    for (size_t i = 0; i < sizeof(idle_databases) / sizeof(*idle_databases) && !runs_script; i++)
        if (service_has_image(s, idle_databases[i].images)) return idle_databases[i].ram_mb;
    if (service_has_image(s, large_images)) return SMALL_LARGE_RAM_MB;
    return service_is_database(s) ? SMALL_DATABASE_RAM_MB : SMALL_RAM_MB;
}

static void translate_resources(struct project *p, struct service *s, const struct item *deploy)
{
    struct item *resources = expect(p, item_take(deploy, "resources"), ITEM_MAP);
    struct item *limits = expect(p, item_take(resources, "limits"), ITEM_MAP);
    struct item *reserved = expect(p, item_take(resources, "reservations"), ITEM_MAP);

    double most_cpus = cpus_of(p, either(item_take(limits, "cpus"), item_take(s->from, "cpus")));
    double cpus = cpus_of(p, item_take(reserved, "cpus"));
    if (cpus == 0) cpus = SMALL_CPUS;
    if (most_cpus > 0) cpus = fmin(cpus, most_cpus);
    item_set_number(s->job, "cpus", cpus);
    if (most_cpus >= cpus) item_set_number(item_field(s->job, STR("limits"), ITEM_MAP), "cpus", most_cpus);

    /* A task that exceeds `ram` is killed, unless it has a higher limit. */
    double most_ram = megabytes_of(p, either(item_take(limits, "memory"), item_take(s->from, "mem_limit")));
    double ram = megabytes_of(p, either(item_take(reserved, "memory"), item_take(s->from, "mem_reservation")));
    bool is_guess = most_ram == 0;
    if (is_guess) most_ram = fmax(ram, service_has_image(s, large_images) ? LARGE_RAM_MB : DEFAULT_RAM_MB);
    if (ram == 0) ram = small_reservation_mb(s);
    if (ram > most_ram) ram = most_ram;
    if (is_guess) most_ram *= GUESSED_LIMIT_FACTOR;

    struct item *limit = set_size(s->job, "ram", ram);
    if (most_ram > ram) limit = set_size(item_field(s->job, STR("limits"), ITEM_MAP), "ram", most_ram);
    if (is_guess) limit->comment = "a guess; a task that needs more is killed";
}

static void translate_instances(struct project *p, struct service *s, const struct item *deploy)
{
    struct item *mode = item_take(deploy, "mode");
    struct item *replicas = either(item_take(deploy, "replicas"), item_take(s->from, "scale"));
    s->starts_first = item_is(item_take(item_take(deploy, "update_config"), "order"), "start-first");
    int64_t count = 1;
    if (replicas && (!text_parse_i64(text_of(p, replicas), &count) || count < 0 || count > INT32_MAX))
        project_error(p, replicas, "\"%s\" must be a whole number from 0", replicas->name.p);

    if (item_is(mode, "global"))
        item_set_text(s->job, "instances", STR("per agent"));
    else if (count > 1)
        item_set_number(s->job, "instances", (double)count);
    else if (count == 0)
        note_untranslated(p, replicas, "%s: a job starts with one instance; remove the job, or use `aurora job stop`",
                          replicas->name.p);

    if (item_is(mode, "replicated-job"))
        s->is_batch = true;
    else if (mode && !is_listed(text_of(p, mode), "global replicated"))
        note_untranslated(p, mode, "deploy.mode: a batch job has \"service: false\", and a number of \"instances\"");
}

/* ---------------- the lifecycle ---------------- */

struct item *restart_policy(const struct service *s)
{
    struct item *restart = item_take(s->from, "restart");
    const struct item *policy = item_take(item_find(s->from, STR("deploy")), "restart_policy");
    const struct item *condition = item_find(policy, STR("condition"));
    if (!condition || !is_listed(condition->text, "none no on-failure any always unless-stopped")) return restart;
    return item_take(policy, "condition");
}

void check_single_run(struct project *p, struct service *s)
{
    const struct item *restart = restart_policy(s);
    if (s->is_batch || (!item_is(restart, "no") && !item_is(restart, "none"))) return;

    /* Servers have `restart: "no"` too, and `job run` would wait for ever for the end of one. */
    if (item_is(item_find(s->job, STR("instances")), "per agent")) return;
    if (item_first(item_find(s->job, STR("health"))) || service_listens(p, s)) return;

    s->is_batch = true;
    note_add(p, restart,
             "the job runs once, and `job run` waits for its end; if it has none, remove \"service: false\"");
}

/* In a file that restarts other services, one without `restart`, port or check may be meant to run once. */
static bool may_run_once(const struct project *p, const struct service *s)
{
    if (item_first(item_find(s->job, STR("health"))) || service_listens(p, s)) return false;
    for (const struct service *other = p->services; other; other = other->next)
        if (item_find(other->from, STR("restart")) || restart_policy(other)) return true;
    return false;
}

void translate_lifecycle(struct project *p, struct service *s)
{
    struct item *grace = item_take(s->from, "stop_grace_period"), *restart = restart_policy(s);
    job_set_duration(s->job, "stop", grace ? duration_of(p, grace) : DEFAULT_STOP_SECS);

    struct str rest = restart ? text_of(p, restart) : STR("always"), policy = str_cut(&rest, ':');

    /* A release runs each of its steps at most once, so a batch job gets no retries. */
    if (s->is_batch) {
        item_set_boolean(s->job, "service", false);
        return;
    }

    bool is_doubtful = !is_listed(policy, "always unless-stopped any") || (!restart && may_run_once(p, s));
    if (is_doubtful && !service_listens(p, s))
        note_add(p, restart ? restart : s->from,
                 "the job is restarted whenever it exits; if it should run once, add \"service: false\"");
}

static void translate_labels(struct project *p, struct service *s)
{
    struct item *labels = item_take(s->from, "labels");
    item_skip(labels);
    EACH_ITEM (label, labels) {
        /* Routes replace the labels of proxies, which may have hashes of passwords. */
        if (is_routing_label(label)) continue;

        struct str value = label->kind == ITEM_NULL ? STR("") : text_of(p, label);
        item_set_text(item_field(s->job, STR("metadata"), ITEM_MAP), label->name.p, value);
    }
}

/* ---------------- options of `docker run` ---------------- */

void job_add_parameter(struct project *p, struct service *s, const struct item *at, const char *name, struct str value)
{
    struct item *parameters = item_field(item_field(s->job, STR("docker"), ITEM_MAP), STR("parameters"), ITEM_LIST);
    if (!docker_parameter_is_harmless(str_c(name), value))
        note_action(p, at,
                    "by default, a server refuses a job with this \"%s\"; remove it from \"docker.parameters\", or "
                    "add it to the scheduler's -allowed_docker_parameters",
                    name);
    item_add_element(parameters, ITEM_TEXT, strf("%s=%.*s", name, STR_ARG(value)));
}

enum parameter_form {
    FORM_SWITCH,
    FORM_WORDS, /* one value or a list */
    FORM_PAIRS, /* NAME=value, as a list or a map */
    FORM_HOSTS, /* the same, which Docker takes as NAME:value */
};

static const struct {
    const char *field, *option;
    enum parameter_form form;
} parameters[] = {
    { "user", "user", FORM_WORDS },
    { "working_dir", "workdir", FORM_WORDS },
    { "hostname", "hostname", FORM_WORDS },
    { "stop_signal", "stop-signal", FORM_WORDS },
    { "read_only", "read-only", FORM_SWITCH },
    { "privileged", "privileged", FORM_SWITCH },
    { "shm_size", "shm-size", FORM_WORDS },
    { "tmpfs", "tmpfs", FORM_WORDS },
    { "cap_add", "cap-add", FORM_WORDS },
    { "cap_drop", "cap-drop", FORM_WORDS },
    { "security_opt", "security-opt", FORM_WORDS },
    { "group_add", "group-add", FORM_WORDS },
    { "devices", "device", FORM_WORDS },
    { "sysctls", "sysctl", FORM_PAIRS },
    { "ulimits", "ulimit", FORM_PAIRS },
    { "extra_hosts", "add-host", FORM_HOSTS },
    { "pids_limit", "pids-limit", FORM_WORDS },
    { "platform", "platform", FORM_WORDS },
    { "runtime", "runtime", FORM_WORDS },
};

/* A limit may be {soft, hard}. */
static struct str pair_value(struct project *p, const struct item *field)
{
    const struct item *soft = item_take(field, "soft"), *hard = item_take(field, "hard");
    if (soft && hard) return strf("%s:%s", text_of(p, soft).p, text_of(p, hard).p);
    return text_of(p, field);
}

static void add_pairs(struct project *p, struct service *s, struct item *pairs, const char *option, char separator)
{
    item_make_map(p, pairs);
    EACH_ITEM (pair, pairs) {
        pair->is_read = true;

        /* In a list of hosts, "name:address" has no equals sign and is complete. */
        struct str value = pair->name;
        if (pair->kind != ITEM_NULL) value = strf("%s%c%s", pair->name.p, separator, pair_value(p, pair).p);
        job_add_parameter(p, s, pair, option, value);
    }
}

static void add_words(struct project *p, struct service *s, const struct item *words, const char *option)
{
    if (words->kind != ITEM_LIST) {
        job_add_parameter(p, s, words, option, text_of(p, words));
        return;
    }
    EACH_ITEM (word, words)
        if (word->kind != ITEM_MAP) job_add_parameter(p, s, word, option, text_of(p, word));
}

static void translate_parameters(struct project *p, struct service *s)
{
    /* RabbitMQ stores its queues under its host name, which Docker would choose anew for each task. */
    if (service_is_rabbitmq(s) && !item_find(s->from, STR("hostname")))
        job_add_parameter(p, s, s->from, "hostname", s->job_name);

    /* The packaged settings reject "platform", and Docker pulls an image that has only this one without it. */
    struct item *platform = item_find(s->from, STR("platform"));
    if (platform && is_listed(platform->text, "linux/amd64 linux/x86_64")) item_skip(platform);

    if (item_is_true(item_take(s->from, "init")))
        item_set_boolean(item_field(s->job, STR("docker"), ITEM_MAP), "init", true);

    /* A number or an unusual signal stays a parameter. */
    const struct item *signal = item_find(s->from, STR("stop_signal"));
    if (signal && stop_signal_named(signal->text))
        item_set_text(s->job, "stop_signal", text_of(p, item_take(s->from, "stop_signal")));

    for (size_t i = 0; i < sizeof(parameters) / sizeof(*parameters); i++) {
        const struct item *found = item_find(s->from, str_c(parameters[i].field));
        if (!found || found->is_read) continue;
        struct item *field = item_take(s->from, parameters[i].field);
        if (!field) continue;

        if (parameters[i].form == FORM_WORDS)
            add_words(p, s, field, parameters[i].option);
        else if (parameters[i].form != FORM_SWITCH)
            add_pairs(p, s, field, parameters[i].option, parameters[i].form == FORM_HOSTS ? ':' : '=');
        else if (item_is_true(field))
            job_add_parameter(p, s, field, parameters[i].option, STR("true"));
    }
}

void translate_settings(struct project *p, struct service *s)
{
    struct item *deploy = expect(p, item_take(s->from, "deploy"), ITEM_MAP);
    translate_image(p, s);
    translate_parameters(p, s);
    translate_resources(p, s, deploy);
    translate_instances(p, s, deploy);
    translate_labels(p, s);
}
