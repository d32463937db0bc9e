#include "admin/server/config/settings.h"

#include "admin/server/config/credential_file.h"
#include "admin/server/config/tier_file.h"
#include "admin/server/config/timezone.h"
#include "core/platform/network/addresses/addresses.h"
#include "core/platform/network/addresses/range.h"
#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/logline.h"
#include "core/base/text.h"
#include "core/launch/docker_parameters.h"
#include "core/launch/host_paths.h"
#include "core/launch/shared_storage.h"
#include "core/tasks/launch_notices.h"
#include "net/url.h"
#include "zk/detector.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* The operator's pattern is matched against texts from users, so backtracking is limited. */
#define ENVIRONMENT_MATCH_LIMIT 10000

int settings_read_file(const char *path, struct buf *out, void *arg)
{
    (void)arg;
    FILE *f = fopen(path, "re");
    if (!f) return errno == ENOENT ? ERR_NOT_FOUND : ERR_IO;
    size_t n, total = 0;
    while (total <= LIMIT_CONFIG_FILE_BYTES && (n = fread(buf_reserve(out, 4096), 1, 4096, f)) > 0) {
        buf_commit(out, n);
        total += n;
    }
    int rv = ferror(f) ? ERR_IO : 0;
    (void)fclose(f);
    return total > LIMIT_CONFIG_FILE_BYTES ? ERR_TOO_BIG : rv;
}

/* Reads the file that a flag names into the arena. ret->text is unset if the flag is. */
static int read_flag_file(struct settings *s, const struct flags *f, enum flag_id id, struct json_file *ret,
                          struct buf *err_text)
{
    const char *path = flag_text(f, id);
    *ret = (struct json_file){ .path = path, .arena = &s->arena, .error = err_text };
    if (!path) return 0;
    struct buf b = { 0 };
    int err = settings_read_file(path, &b, NULL);
    if (!err)
        ret->text = arena_str(&s->arena, buf_str(&b));
    else
        buf_addf(err_text, "flag -%s: cannot read %s: %s", flag_name(id), path, err_str(err));
    buf_release(&b);
    return err ? ERR_INVALID : 0;
}

/* ---------------- allowed_job_environments ---------------- */

struct environment_pattern {
    pcre2_code *code;
    pcre2_match_data *data;
    pcre2_match_context *context;
};

static void environment_free(struct environment_pattern *e)
{
    if (!e) return;
    pcre2_match_context_free(e->context);
    pcre2_match_data_free(e->data);
    pcre2_code_free(e->code);
    free(e);
}

static int environment_new(struct str regex, struct environment_pattern **ret, struct buf *err_text)
{
    int code;
    PCRE2_SIZE at;
    struct environment_pattern *e = xcalloc(1, sizeof(*e));
    e->code = pcre2_compile((PCRE2_SPTR)regex.p, regex.n, PCRE2_ANCHORED | PCRE2_ENDANCHORED, &code, &at, NULL);
    if (!e->code) {
        char text[128];
        pcre2_get_error_message(code, (PCRE2_UCHAR *)text, sizeof(text));
        buf_addf(err_text, "flag -allowed_job_environments: %s at character %zu", text, at);
        environment_free(e);
        return ERR_INVALID;
    }
    e->data = pcre2_match_data_create_from_pattern(e->code, NULL);
    e->context = pcre2_match_context_create(NULL);
    if (!e->data || !e->context) abort();
    pcre2_set_match_limit(e->context, ENVIRONMENT_MATCH_LIMIT);
    *ret = e;
    return 0;
}

static bool environment_ok(struct str env, void *arg)
{
    struct environment_pattern *e = arg;
    return pcre2_match(e->code, (PCRE2_SPTR)env.p, env.n, 0, 0, e->data, e->context) >= 0;
}

/* ---------------- all ---------------- */

static void set_names(struct settings *s, const struct flags *f)
{
    char name[256] = "localhost";
    (void)gethostname(name, sizeof(name) - 1);
    const char *given = flag_text(f, FLAG_hostname);
    if (!given) given = flag_text(f, FLAG_ip);
    s->hostname = arena_str(&s->arena, str_c(given ? given : name));
    s->sched.cluster_name = flag_str(f, FLAG_cluster_name);
    s->sched.stats_url_prefix = flag_str(f, FLAG_viz_job_url_prefix);
    s->sched.hostname = arena_str(&s->arena, str_c(name)); /* as in Aurora, not -hostname */
}

static void set_job_rules(struct sched_config *c, const struct flags *f)
{
    uint32_t n;
    const struct str *types = flag_list(f, FLAG_allowed_container_types, &n);
    c->allow_docker = strs_contain(types, n, STR("DOCKER"));
    c->allow_mesos = strs_contain(types, n, STR("MESOS"));
    c->creation_disabled = !flag_bool(f, FLAG_enable_job_creation);
    c->updates_disabled = !flag_bool(f, FLAG_enable_job_updates);
    c->partition_aware = flag_bool(f, FLAG_partition_aware);
    if (flag_text(f, FLAG_dns_port)) c->dns_domain = flag_str(f, FLAG_dns_domain);
    c->has_secrets_dir = flag_str(f, FLAG_secrets_dir).n > 0;
    c->has_mesos_role = flag_str(f, FLAG_mesos_role).n && !str_eq(flag_str(f, FLAG_mesos_role), STR("*"));
    if (c->has_mesos_role) c->mesos_role = flag_str(f, FLAG_mesos_role);
}

static void set_docker_parameters(struct settings *s, const struct flags *f)
{
    uint32_t n;
    const struct str *v = flag_list(f, FLAG_default_docker_parameters, &n);
    struct api_docker_parameter *out = ARENA_ARRAY(&s->arena, struct api_docker_parameter, n);
    for (uint32_t i = 0; i < n; i++) {
        out[i].value = v[i];
        out[i].name = arena_str(&s->arena, str_cut(&out[i].value, '='));
    }
    s->sched.default_docker_parameters = out;
    s->sched.n_default_docker_parameters = n;
}

#define READ_BOOL flag_bool
#define READ_INT flag_int
#define READ_DOUBLE flag_double
#define READ_TEXT flag_str
#define READ_REGEX flag_str
#define READ_TIME flag_ms
#define READ_SECONDS(f, id) (flag_ms(f, id) / 1000)

/* Settings that are taken over from the flag of the same name. */
static void set_same_named(struct sched_config *c, const struct flags *f)
{
#define SETTING(name, kind, def, rule, help) c->name = READ_##kind(f, FLAG_##name);
#include "core/sched/settings.def"
#undef SETTING
}

static void set_offer_order(struct sched_config *c, const struct flags *f)
{
    static const char *const keys[] = { "CPU", "MEMORY", "DISK", "REVOCABLE_CPU" };
    uint32_t n, used = 0;
    const struct str *v = flag_list(f, FLAG_offer_order, &n);
    for (uint32_t i = 0; i < n; i++)
        for (int k = 0; k < OFFER_ORDER_KEYS && used < OFFER_ORDER_KEYS; k++)
            if (str_eq(v[i], str_c(keys[k]))) c->offer_order[used++] = (enum offer_key)k;
    if (!used) return;
    c->n_offer_order = used;
    c->placement_policy = PLACE_PACK;
}

static void set_placement(struct sched_config *c, const struct flags *f)
{
    static const char *const names[] = { "FIRST_FIT", "PACK", "SPREAD_HOSTS", "SPREAD_RACKS" };
    set_offer_order(c, f);
    if (!f->v[FLAG_placement_policy].given) return;
    for (int i = 0; i < 4; i++)
        if (str_eq(flag_str(f, FLAG_placement_policy), str_c(names[i]))) c->placement_policy = (enum placement_policy)i;
}

/* executors_new() names a field of the file, as in "custom_executor_config: [0]: executor: name: missing". Adds its
 * line. */
static int locate_executor_error(const struct json_file *file, const struct node *root)
{
    struct str rest = arena_str(file->arena, str_c(buf_cstr(file->error)));
    if (!str_eq(str_cut(&rest, ':'), STR("custom_executor_config"))) return ERR_INVALID;

    const char *message = str_trim(rest).p;
    while (memchr(rest.p, ':', rest.n)) root = node_at(root, arena_str(file->arena, str_trim(str_cut(&rest, ':'))));
    buf_reset(file->error);
    return json_file_error(file, root, "%s", message);
}

static int set_executors(struct settings *s, const struct flags *f, struct buf *err_text)
{
    struct executors_config c = {
        .thermos_executor_path = flag_str(f, FLAG_thermos_executor_path),
        .thermos_executor_flags = flag_str(f, FLAG_thermos_executor_flags),
        .thermos_executor_resources = flag_str(f, FLAG_thermos_executor_resources),
        .thermos_home_in_sandbox = flag_bool(f, FLAG_thermos_home_in_sandbox),
        .policy = launch_policy_of(&s->sched),
        .commands_as_executor_user = str_eq(flag_str(f, FLAG_command_user), STR("EXECUTOR_USER")),
        .thermos_cpus = (milli)(flag_double(f, FLAG_thermos_executor_cpu) * 1000 + 0.5),
        .thermos_ram_mb = flag_bytes(f, FLAG_thermos_executor_ram) / (1 << 20) * 1000,
        .global_container_mounts = flag_str(f, FLAG_global_container_mounts),
    };
    if (c.commands_as_executor_user && !c.policy.allow_root && str_eq(flag_str(f, FLAG_executor_user), STR("root")))
        return flags_error(err_text,
                           "flag -command_user: EXECUTOR_USER would run every command as root; set -allow_root_jobs "
                           "or another -executor_user");
    struct json_file custom;
    if (read_flag_file(s, f, FLAG_custom_executor_config, &custom, err_text) != 0) return ERR_INVALID;
    const struct node *root = custom.path ? json_file_parse(&custom) : NULL;
    if (custom.path && !root) return ERR_INVALID;
    c.custom_executor_config = custom.text;
    if (executors_new(&c, &s->executors, err_text) != 0)
        return root ? locate_executor_error(&custom, root) : ERR_INVALID;
    s->sched.executors = executors_settings(s->executors, &s->sched.n_executors);
    return 0;
}

static int set_environments(struct settings *s, const struct flags *f, struct buf *err_text)
{
    struct str regex = flag_str(f, FLAG_allowed_job_environments);
    if (environment_new(regex, &s->environment, err_text) != 0) return ERR_INVALID;
    s->sched.environment_ok = environment_ok;
    s->sched.environment_arg = s->environment;
    return 0;
}

static void set_cron_zone(struct settings *s, const struct flags *f)
{
    struct str name = flag_str(f, FLAG_cron_timezone);
    struct zone *zone = ARENA_NEW(&s->arena, struct zone);
    s->sched.zone_database = timezone_database();
    if (timezone_read(name, zone, &s->arena) == 0) {
        s->sched.cron_zone = zone;
        return;
    }
    s->sched.unknown_cron_zone = name;
    logline(LOG_WARN, "time-zone-unknown", "flag=cron_timezone value=%s used=GMT", log_value(name).text);
}

static int check_master(const struct flags *f, struct buf *err_text)
{
    struct str address = flag_str(f, FLAG_mesos_master_address);
    const char *colon = memrchr(address.p, ':', address.n);
    struct zk_url url;
    int64_t port;
    if (strncmp(address.p, "zk://", 5) == 0) {
        if (zk_url_parse(address.p, &url) == 0) return 0;
        return flags_error(err_text,
                           "flag -mesos_master_address: not of the form zk://[user:password@]host:port,.../path");
    }
    bool has_port = colon && colon != address.p && text_parse_i64(str_trim(str_c(colon + 1)), &port);
    if (has_port && port > 0 && port <= 65535) return 0;
    return flags_error(err_text, "flag -mesos_master_address: '%s' is not host:port", address.p);
}

/* A path in ZooKeeper, but not the root. */
static int check_zk_path(const struct flags *f, enum flag_id id, struct buf *err_text)
{
    const char *path = flag_text(f, id);
    if (!path || (path[0] == '/' && path[1] && path[strlen(path) - 1] != '/' && !strstr(path, "//"))) return 0;
    return flags_error(err_text, "flag -%s: '%s' is not of the form /name/name", flag_name(id), path);
}

static bool is_credential(const char *text)
{
    const char *colon = strchr(text, ':');
    return colon && colon != text && colon[1] && !strchr(colon + 1, ':');
}

/* The reader refuses larger pieces of an entry; with much smaller ones the frames would take more than the content. */
static int check_log_entry_size(const struct flags *f, struct buf *err_text)
{
    int64_t bytes = flag_bytes(f, FLAG_dlog_max_entry_size);
    if (bytes >= LIMIT_LOG_RECORD_LEAST_BYTES && bytes <= LIMIT_LOG_RECORD_BYTES) return 0;
    return flags_error(err_text, "flag -%s: must be from %uBYTES to %uMB", flag_name(FLAG_dlog_max_entry_size),
                       LIMIT_LOG_RECORD_LEAST_BYTES, LIMIT_LOG_RECORD_BYTES >> 20);
}

/* Names every flag that a quorum above 1 needs, and that is missing. */
static int check_group(const struct flags *f, struct buf *err_text)
{
    const char *missing[3];
    size_t n = 0;
    if (!settings_zookeeper(f)) missing[n++] = "-zk_endpoints";
    if (!flag_text(f, FLAG_native_log_zk_group_path)) missing[n++] = "-native_log_zk_group_path";
    if (!flag_text(f, FLAG_serverset_path)) missing[n++] = "-serverset_path";
    if (!n) return 0;

    buf_adds(err_text, "flag -native_log_quorum_size: more than 1 needs ");
    for (size_t i = 0; i < n; i++) buf_addf(err_text, "%s%s", i ? ", " : "", missing[i]);
    return ERR_INVALID;
}

/* Flags that several schedulers need together. */
static int check_zookeeper(const struct flags *f, struct buf *err_text)
{
    bool used = settings_zookeeper(f), several = flag_int(f, FLAG_native_log_quorum_size) > 1;
    const char *credential = flag_text(f, FLAG_zk_digest_credentials), *chroot = flag_text(f, FLAG_zk_chroot_path);
    if (check_zk_path(f, FLAG_serverset_path, err_text) != 0 ||
        check_zk_path(f, FLAG_native_log_zk_group_path, err_text) != 0)
        return ERR_INVALID;
    if (chroot && *chroot && strcmp(chroot, "/") != 0 && check_zk_path(f, FLAG_zk_chroot_path, err_text) != 0)
        return ERR_INVALID;
    if (several && check_group(f, err_text) != 0) return ERR_INVALID;
    if (used && !flag_text(f, FLAG_serverset_path))
        return flags_error(err_text, "flag -zk_endpoints needs -serverset_path");
    if (used && strchr(flag_text(f, FLAG_zk_endpoints), '*'))
        return flags_error(err_text, "flag -zk_endpoints: each port must be a number");
    if (credential && !is_credential(credential))
        return flags_error(err_text, "flag -zk_digest_credentials is not of the form user:password");
    return 0;
}

static int check_tls(const struct flags *f, struct buf *err_text)
{
    if (flag_bool(f, FLAG_require_https) && !flag_text(f, FLAG_https_port))
        return flags_error(err_text, "flag -require_https needs -https_port");

    bool complete = flag_text(f, FLAG_tls_cert) && flag_text(f, FLAG_tls_key);
    if (!flag_text(f, FLAG_https_port) || complete) return 0;
    return flags_error(err_text, "flag -https_port needs -tls_cert and -tls_key");
}

/* The pages work only at the root of a host, and a login in the URL would be sent to every receiver. */
static int check_web_url(const struct flags *f, struct buf *err_text)
{
    const char *text = flag_text(f, FLAG_web_url);
    if (!text) return 0;

    struct url_server url;
    bool is_url = !strpbrk(text, " \t\r\n") && url_read_server(str_c(text), &url);
    if (is_url && !url.login.p && (!*url.rest || strcmp(url.rest, "/") == 0)) return 0;
    return flags_error(err_text, "flag -web_url must be http[s]://HOST[:PORT], without a path or a login");
}

static int check_files_url(const struct flags *f, struct buf *err_text)
{
    const char *url = flag_text(f, FLAG_task_files_url);
    if (!url || strncmp(url, "http://", 7) == 0 || strncmp(url, "https://", 8) == 0) return 0;
    return flags_error(err_text, "flag -task_files_url must start with http:// or https:// (got %s)", url);
}

static int read_http_login(struct settings *s, const struct flags *f, enum flag_id id, struct str *ret,
                           struct buf *err_text)
{
    struct json_file file;
    int err = read_flag_file(s, f, id, &file, err_text);
    if (err || !file.path) return err;

    struct settings login = { 0 };
    err = credential_file_read(&login, file.path, file.text, err_text);
    if (!err) *ret = basic_authorization(login.principal, login.secret, &s->arena);
    arena_release(&login.arena);
    return err;
}

static int read_notify_config(struct settings *s, const struct flags *f, struct buf *err_text)
{
    const char *path = flag_text(f, FLAG_notify_config);
    if (!path) return 0;

    /* The error about a missing file would show the URL. */
    if (strstr(path, "://"))
        return flags_error(err_text, "flag -notify_config must name a file, which contains {\"url\": \"...\"}");

    struct json_file file;
    int err = read_flag_file(s, f, FLAG_notify_config, &file, err_text);
    return err ? err : notify_file_read(&s->notify, &file);
}

bool settings_zookeeper(const struct flags *f)
{
    const char *endpoints = flag_text(f, FLAG_zk_endpoints);
    return endpoints && *endpoints;
}

static int check_host_access(const struct sched_config *c, struct buf *err_text)
{
    const struct {
        const char *name;
        struct str value;
        const char *(*problem_of)(struct str value);
    } flags[] = {
        { "allowed_docker_parameters", c->allowed_docker_parameters, docker_parameters_flag_problem },
        { "allowed_host_ports", c->allowed_host_ports, host_ports_flag_problem },
        { "allowed_host_paths", c->allowed_host_paths, host_paths_flag_problem },
        { "job_addresses", c->job_addresses, range_flag_problem },
        { "shared_storage", c->shared_storage, storage_flag_problem },
    };
    for (size_t i = 0; i < sizeof(flags) / sizeof(*flags); i++) {
        const char *problem = flags[i].problem_of(flags[i].value);
        if (!problem) continue;
        return flags_error(err_text, "-%s %s (got \"%.*s\")", flags[i].name, problem, STR_ARG(flags[i].value));
    }

    if (c->closed_environments && !range_covers_instances(range_of(c->job_addresses)))
        return flags_error(err_text,
                           "-closed_environments needs -job_addresses of /24 or larger, and not on the loopback. The "
                           "trial cannot close its environments");
    return 0;
}

int settings_from_flags(struct settings *s, const struct flags *f, struct buf *err_text)
{
    s->flags = f;
    sched_config_defaults(&s->sched);
    set_names(s, f);
    set_job_rules(&s->sched, f);
    set_docker_parameters(s, f);
    set_same_named(&s->sched, f);
    set_placement(&s->sched, f);
    set_cron_zone(s, f);
    struct json_file tiers, credential, webhook, keys;
    if (check_master(f, err_text) != 0) return ERR_INVALID;
    if (check_zookeeper(f, err_text) != 0) return ERR_INVALID;
    if (check_log_entry_size(f, err_text) != 0) return ERR_INVALID;
    if (check_tls(f, err_text) != 0 || check_files_url(f, err_text) != 0) return ERR_INVALID;
    if (check_host_access(&s->sched, err_text) != 0) return ERR_INVALID;
    if (set_environments(s, f, err_text) != 0) return ERR_INVALID;
    if (set_executors(s, f, err_text) != 0) return ERR_INVALID;
    if (read_flag_file(s, f, FLAG_tier_config, &tiers, err_text) != 0) return ERR_INVALID;
    if (tiers.path && tier_file_read(&s->sched, &tiers) != 0) return ERR_INVALID;
    if (read_flag_file(s, f, FLAG_framework_authentication_file, &credential, err_text) != 0) return ERR_INVALID;
    if (credential.path && credential_file_read(s, credential.path, credential.text, err_text) != 0) return ERR_INVALID;
    if (read_http_login(s, f, FLAG_mesos_master_http_authentication_file, &s->master_authorization, err_text) != 0 ||
        read_http_login(s, f, FLAG_mesos_agent_http_authentication_file, &s->agent_authorization, err_text) != 0)
        return ERR_INVALID;
    if (read_flag_file(s, f, FLAG_webhook_config, &webhook, err_text) != 0) return ERR_INVALID;
    if (webhook.path && webhook_file_read(&s->webhook, &webhook) != 0) return ERR_INVALID;
    if (check_web_url(f, err_text) != 0 || read_notify_config(s, f, err_text) != 0) return ERR_INVALID;
    if (read_flag_file(s, f, FLAG_secrets_key_file, &keys, err_text) != 0) return ERR_INVALID;
    if (keys.path && secret_keys_read(&s->secret_keys, keys.path, keys.text, err_text) != 0) return ERR_INVALID;
    return 0;
}

void settings_release(struct settings *s)
{
    environment_free(s->environment);
    if (s->executors) executors_free(s->executors);
    arena_release(&s->arena);
    memset(s, 0, sizeof(*s));
}
