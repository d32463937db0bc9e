/* Settings from flags and from the files that they name, and the error messages. */
#include "admin/server/config/settings.h"

#include "core/base/err.h"
#include "core/cron/zone.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include <cmocka.h>

struct fixture {
    struct flags flags;
    struct settings settings;
    struct buf err;
    char path[64]; /* of a file that a flag names */
};

static int set_up(void **state)
{
    struct fixture *f = xcalloc(1, sizeof(*f));
    strcpy(f->path, "/tmp/admin_settings.XXXXXX");
    *state = f;
    int fd = mkstemp(f->path);
    return fd < 0 || close(fd) != 0;
}

static void tear_down_settings(struct fixture *f)
{
    settings_release(&f->settings);
    flags_release(&f->flags);
    buf_reset(&f->err);
}

static int tear_down(void **state)
{
    struct fixture *f = *state;
    tear_down_settings(f);
    buf_release(&f->err);
    unlink(f->path);
    free(f);
    return 0;
}

/* Settings of the required flags and one more, which names the file if it ends in =. */
static int read_with(struct fixture *f, const char *flag, const char *file_content)
{
    char word[128];
    (void)snprintf(word, sizeof(word), "%s%s", flag, file_content ? f->path : "");
    const char *argv[] = { "aurora-scheduler", "-cluster_name=c", "-native_log_file_path=l",
                           "-mesos_master_address=h:5050", word };
    if (file_content) {
        FILE *file = fopen(f->path, "w");
        assert_non_null(file);
        (void)fputs(file_content, file);
        (void)fclose(file);
    }
    tear_down_settings(f);
    bool master = strncmp(flag, "-mesos_master_address", 21) == 0;
    if (master) argv[3] = word;
    int rv = flags_parse(&f->flags, master ? 4 : 5, argv, NULL, NULL, &f->err);
    return rv != 0 ? rv : settings_from_flags(&f->settings, &f->flags, &f->err);
}

static void assert_error(struct fixture *f, const char *flag, const char *content, const char *expected)
{
    assert_int_equal(read_with(f, flag, content), ERR_INVALID);
    if (*expected == ':') expected = arena_strf(&f->flags.arena, "%s%s", f->path, expected).p;
    assert_string_equal(buf_cstr(&f->err), expected);
}

static void test_scheduler_settings(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(read_with(f, "-history_prune_threshold=1500us", NULL), 0);
    const struct sched_config *c = &f->settings.sched;
    assert_string_equal(c->cluster_name.p, "c");
    assert_int_equal(c->history_prune_threshold, 2);
    assert_int_equal(c->max_sla_duration_secs, 7200);
    assert_int_equal(c->reconciliation_explicit_batch_size, 1000);
    assert_true(c->allow_mesos);
    assert_false(c->allow_docker);
    assert_true(c->max_schedule_attempts_per_sec == 40);
    assert_int_equal(c->n_tiers, 3);
    assert_string_equal(c->default_tier.p, "preemptible");
}

/* Tests and benchmarks of the core run with what a scheduler without flags has. */
static void test_core_defaults(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(read_with(f, "-hostname=h", NULL), 0);
    const struct sched_config *flags = &f->settings.sched;
    struct sched_config core;
    sched_config_defaults(&core);

#define SETTING(name, kind, def, rule, help)                                                                           \
    if (KIND_##kind != KIND_REGEX && KIND_##kind != KIND_TEXT)                                                         \
        assert_memory_equal(&core.name, &flags->name, sizeof(core.name));
#include "core/sched/settings.def"
#undef SETTING
    assert_string_equal(core.allowed_job_environments.p, flags->allowed_job_environments.p);
    assert_string_equal(core.stats_url_prefix.p, flags->stats_url_prefix.p);
    assert_string_equal(core.trusted_images.p, flags->trusted_images.p);
    assert_true(core.allow_docker == flags->allow_docker && core.allow_mesos == flags->allow_mesos);
    assert_true(core.creation_disabled == flags->creation_disabled && core.updates_disabled == flags->updates_disabled);
    assert_int_equal(core.partition_aware, flags->partition_aware);
    assert_int_equal(core.placement_policy, flags->placement_policy);

    static const char *const environments[] = {
        "prod", "devel", "test", "staging", "staging12", "stagingx", "prod1", ""
    };
    for (size_t i = 0; i < sizeof(environments) / sizeof(*environments); i++) {
        struct str name = str_c(environments[i]);
        assert_int_equal(core.environment_ok(name, NULL), flags->environment_ok(name, flags->environment_arg));
    }
}

/* Flags that have a setting of the same name. */
static void test_same_named(void **state)
{
    struct fixture *f = *state;
#define MS(name) "-" #name "=7ms", offsetof(struct sched_config, name)
#define NUMBER(name) "-" #name "=7", offsetof(struct sched_config, name)
    static const struct {
        const char *flag;
        size_t at;
    } rows[] = {
        { MS(first_schedule_delay) },
        { MS(initial_schedule_penalty) },
        { MS(max_schedule_penalty) },
        { NUMBER(max_tasks_per_schedule_attempt) },
        { NUMBER(max_starting_tasks_per_agent) },
        { MS(flapping_task_threshold) },
        { MS(initial_flapping_task_delay) },
        { MS(max_flapping_task_delay) },
        { MS(max_reschedule_task_delay_on_startup) },
        { MS(min_offer_hold_time) },
        { MS(offer_hold_jitter_window) },
        { MS(offer_filter_duration) },
        { MS(revive_interval) },
        { MS(unavailability_threshold) },
        { MS(update_affinity_reservation_hold_time) },
        { MS(offer_reservation_duration) },
        { MS(sla_aware_kill_retry_min_delay) },
        { MS(sla_aware_kill_retry_max_delay) },
        { MS(preemption_delay) },
        { MS(preemption_slot_hold_time) },
        { MS(preemption_slot_search_initial_delay) },
        { MS(preemption_slot_search_interval) },
        { NUMBER(preemption_reservation_max_batch_size) },
        { NUMBER(black_hole_jobs) },
        { NUMBER(black_hole_max_agents) },
        { MS(black_hole_task_age) },
        { MS(black_hole_initial_rest) },
        { MS(black_hole_max_rest) },
        { NUMBER(mass_failure_max_tasks) },
        { NUMBER(mass_failure_max_agents) },
        { NUMBER(mass_failure_tasks_per_min) },
        { MS(transient_task_state_timeout) },
        { MS(initial_task_kill_retry_interval) },
        { MS(reconciliation_initial_delay) },
        { MS(reconciliation_explicit_interval) },
        { MS(reconciliation_implicit_interval) },
        { MS(reconciliation_schedule_spread) },
        { MS(reconciliation_explicit_batch_interval) },
        { NUMBER(reconciliation_explicit_batch_size) },
        { MS(host_maintenance_polling_interval) },
        { MS(history_prune_threshold) },
        { MS(history_min_retention_threshold) },
        { NUMBER(history_max_per_job_threshold) },
        { NUMBER(max_update_instance_failures) },
        { NUMBER(job_update_history_per_job_threshold) },
        { MS(job_update_history_pruning_interval) },
        { MS(job_update_history_pruning_threshold) },
        { MS(cron_start_initial_backoff) },
        { MS(cron_start_max_backoff) },
        { MS(cron_catch_up) },
    };
#undef MS
#undef NUMBER
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        int64_t value;
        assert_int_equal(read_with(f, rows[i].flag, NULL), 0);
        memcpy(&value, (const char *)&f->settings.sched + rows[i].at, sizeof(value));
        if (value != 7) fail_msg("%s", rows[i].flag);
    }
}

static void test_zookeeper(void **state)
{
    struct fixture *f = *state;
#define ZK "-zk_endpoints=a:2181,b:2181"
    static const struct {
        const char *words[6];
        const char *text; /* NULL: fine */
    } rows[] = {
        { { ZK, "-serverset_path=/aurora/scheduler" }, NULL },
        { { ZK, "-serverset_path=/a", "-native_log_zk_group_path=/b", "-native_log_quorum_size=2" }, NULL },
        { { ZK, "-serverset_path=/a", "-zk_chroot_path=/c", "-zk_digest_credentials=u:p" }, NULL },
        { { "-serverset_path=/a" }, NULL },
        { { ZK }, "flag -zk_endpoints needs -serverset_path" },
        { { ZK, "-serverset_path=/" }, "flag -serverset_path: '/' is not of the form /name/name" },
        { { ZK, "-serverset_path=a/b" }, "flag -serverset_path: 'a/b' is not of the form /name/name" },
        { { ZK, "-serverset_path=/a//b" }, "flag -serverset_path: '/a//b' is not of the form /name/name" },
        { { ZK, "-serverset_path=/a", "-zk_chroot_path=c" },
          "flag -zk_chroot_path: 'c' is not of the form /name/name" },
        { { "-https_port=8443", "-tls_cert=/a.pem" }, "flag -https_port needs -tls_cert and -tls_key" },
        { { "-native_log_quorum_size=2" },
          "flag -native_log_quorum_size: more than 1 needs -zk_endpoints, -native_log_zk_group_path, -serverset_path" },
        { { ZK, "-serverset_path=/a", "-native_log_quorum_size=2" },
          "flag -native_log_quorum_size: more than 1 needs -native_log_zk_group_path" },
        { { "-zk_endpoints=a:*", "-serverset_path=/a" }, "flag -zk_endpoints: each port must be a number" },
        { { ZK, "-serverset_path=/a", "-zk_digest_credentials=u:p:q" },
          "flag -zk_digest_credentials is not of the form user:password" },
        { { ZK, "-serverset_path=/a", "-zk_digest_credentials=u" },
          "flag -zk_digest_credentials is not of the form user:password" },
    };
#undef ZK
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        const char *argv[10] = { "aurora-scheduler", "-cluster_name=c", "-native_log_file_path=l",
                                 "-mesos_master_address=h:5050" };
        int n = 4;
        for (const char *const *w = rows[i].words; *w; w++) argv[n++] = *w;
        tear_down_settings(f);
        assert_int_equal(flags_parse(&f->flags, n, argv, NULL, NULL, &f->err), 0);
        assert_int_equal(settings_from_flags(&f->settings, &f->flags, &f->err), rows[i].text ? ERR_INVALID : 0);
        assert_string_equal(buf_cstr(&f->err), rows[i].text ? rows[i].text : "");
    }
}

static void test_log_entry_size(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(read_with(f, "-dlog_max_entry_size=64MB", NULL), 0);
    assert_int_equal(read_with(f, "-dlog_max_entry_size=256BYTES", NULL), 0);
    assert_error(f, "-dlog_max_entry_size=67108865BYTES", NULL,
                 "flag -dlog_max_entry_size: must be from 256BYTES to 64MB");
    assert_error(f, "-dlog_max_entry_size=255BYTES", NULL, "flag -dlog_max_entry_size: must be from 256BYTES to 64MB");
}

static void test_environments(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(read_with(f, "-http_port=0", NULL), 0);
    const struct sched_config *c = &f->settings.sched;
    static const struct {
        const char *env;
        bool ok;
    } rows[] = { { "prod", true },   { "devel", true },  { "test", true }, { "staging", true }, { "staging42", true },
                 { "prod1", false }, { "xprod", false }, { "", false },    { "prod\n", false } };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
        assert_int_equal(c->environment_ok(str_c(rows[i].env), c->environment_arg), rows[i].ok);
    assert_int_equal(read_with(f, "-allowed_job_environments=a|bc", NULL), 0);
    assert_true(c->environment_ok(STR("bc"), c->environment_arg));
    assert_false(c->environment_ok(STR("b"), c->environment_arg));
    assert_false(c->environment_ok(STR("ac"), c->environment_arg));
    assert_error(f, "-allowed_job_environments=(", NULL,
                 "flag -allowed_job_environments: missing closing parenthesis at character 1");
    /* Endless backtracking is cut off: the environment does not match. */
    assert_int_equal(read_with(f, "-allowed_job_environments=(a*)*b", NULL), 0);
    char many[200];
    memset(many, 'a', sizeof(many));
    assert_false(c->environment_ok((struct str){ many, sizeof(many) }, c->environment_arg));
}

static void test_tiers(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(
        read_with(f, "-tier_config=", "{\"default\":\"b\",\"tiers\":{\"a\":{},\"b\":{\"revocable\":true}}}"), 0);
    assert_int_equal(f->settings.sched.n_tiers, 2);
    assert_string_equal(f->settings.sched.tiers[1].name.p, "b");
    assert_true(f->settings.sched.tiers[1].revocable);
    assert_false(f->settings.sched.tiers[1].preemptible);
    assert_error(f, "-tier_config=", "{", ":1:2: unexpected end of file");
    assert_error(f, "-tier_config=", "{\"default\":\"a\",\"tiers\":{}}",
                 ":1:16: \"tiers\" must be an object with at least one tier");
    assert_error(f, "-tier_config=", "{\"default\":\"x\",\"tiers\":{\"a\":{}}}",
                 ":1:2: \"default\" must name one of the tiers");
    assert_error(f, "-tier_config=", "{\"default\":\"a\",\"tiers\":{\"a\":{\"preemptable\":true}}}",
                 ":1:30: unknown field \"preemptable\"; a tier has preemptible, revocable");
    assert_error(f, "-tier_config=", "{\"default\":\"a\",\"tiers\":{\"a\":{\"revocable\":1}}}",
                 ":1:30: \"revocable\" of tier \"a\" must be true or false");
    assert_error(f, "-tier_config=/nowhere/at/all", NULL, "flag -tier_config: cannot read /nowhere/at/all: not found");
}

static void test_credential(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(read_with(f, "-framework_authentication_file=",
                               "# who\naurora_authentication_principal = aurora\r\naurora_authentication_secret:s=e\n"),
                     0);
    assert_string_equal(f->settings.principal.p, "aurora");
    assert_string_equal(f->settings.secret.p, "s=e");
    static const char login[] = "aurora_authentication_principal=a\naurora_authentication_secret=bc\n";
    assert_int_equal(read_with(f, "-mesos_master_http_authentication_file=", login), 0);
    assert_string_equal(f->settings.master_authorization.p, "Basic YTpiYw==");
    assert_null(f->settings.agent_authorization.p);
    assert_int_equal(read_with(f, "-mesos_agent_http_authentication_file=", login), 0);
    assert_string_equal(f->settings.agent_authorization.p, "Basic YTpiYw==");
    assert_null(f->settings.secret.p);
    assert_int_equal(read_with(f, "-framework_authentication_file=",
                               "! a comment \\\naurora_authentication_principal \\\n  j\\u00fc\xfc\n"
                               "aurora_authentication_secret=\\ a\\=\\\\\\t\\\n  b\\ud83d\\ude00\\  \n"),
                     0);
    assert_string_equal(f->settings.principal.p, "j\xc3\xbc\xc3\xbc");
    assert_string_equal(f->settings.secret.p, " a=\\\tb\xf0\x9f\x98\x80 ");
    assert_error(f, "-framework_authentication_file=", "aurora_authentication_principal=aurora\n",
                 ": the file must set aurora_authentication_principal and "
                 "aurora_authentication_secret");
}

static void test_master_address(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(read_with(f, "-mesos_master_address=master.example.com:5050", NULL), 0);
    assert_int_equal(read_with(f, "-mesos_master_address=zk://u:p@a:2181,b:2181/mesos", NULL), 0);
    assert_error(f, "-mesos_master_address=zk://a:2181/", NULL,
                 "flag -mesos_master_address: not of the form zk://[user:password@]host:port,.../path");
    assert_error(f, "-mesos_master_address=host", NULL, "flag -mesos_master_address: 'host' is not host:port");
    assert_error(f, "-mesos_master_address=host:0", NULL, "flag -mesos_master_address: 'host:0' is not host:port");
    assert_error(f, "-mesos_master_address=host:65536", NULL,
                 "flag -mesos_master_address: 'host:65536' is not host:port");
}

static void test_docker_parameters(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(read_with(f, "-default_docker_parameters=a=b=c,d=", NULL), 0);
    assert_int_equal(f->settings.sched.n_default_docker_parameters, 2);
    assert_string_equal(f->settings.sched.default_docker_parameters[0].name.p, "a");
    assert_string_equal(f->settings.sched.default_docker_parameters[0].value.p, "b=c");
    assert_string_equal(f->settings.sched.default_docker_parameters[1].value.p, "");
}

static void test_cron_timezone(void **state)
{
    struct fixture *f = *state;
    static const struct {
        const char *flag;
        int32_t offset; /* in January 2026 */
        bool known;
    } v[] = {
        { "-cron_timezone=GMT", 0, true },          { "-cron_timezone=Europe/Berlin", 3600, true },
        { "-cron_timezone=PST", -28800, true },     { "-cron_timezone=EST", -18000, true },
        { "-cron_timezone=GMT+3", 10800, true },    { "-cron_timezone=GMT-1130", -41400, true },
        { "-cron_timezone=GMT+330", 12600, true },  { "-cron_timezone=GMT+03:30", 12600, true },
        { "-cron_timezone=GMT+3:30", 12600, true }, { "-cron_timezone=GMT+24", 0, false },
        { "-cron_timezone=GMT+3:5", 0, false },     { "-cron_timezone=GMT+03:60", 0, false },
        { "-cron_timezone=GMT+", 0, false },        { "-cron_timezone=GMT+:30", 0, false },
        { "-cron_timezone=Mars/Base", 0, false },   { "-cron_timezone=../zoneinfo/Europe/Berlin", 0, false },
        { "-cron_timezone=Europe", 0, false },
    };
    for (size_t i = 0; i < sizeof(v) / sizeof(v[0]); i++) {
        assert_int_equal(read_with(f, v[i].flag, NULL), 0);
        const struct zone *z = f->settings.sched.cron_zone;
        if ((z != NULL) != v[i].known) fail_msg("%s", v[i].flag);
        if (z) assert_int_equal(z->periods[zone_find(z, 1768000000)].offset, v[i].offset);
    }
}

static void test_placement_policy(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(read_with(f, "-offer_order=RANDOM", NULL), 0);
    assert_int_equal(f->settings.sched.placement_policy, PLACE_FIRST_FIT);
    assert_int_equal(read_with(f, "-offer_order=disk,RANDOM", NULL), 0);
    assert_int_equal(f->settings.sched.placement_policy, PLACE_PACK);
    assert_int_equal(f->settings.sched.n_offer_order, 1);
    assert_int_equal(f->settings.sched.offer_order[0], OFFER_BY_DISK);
    assert_int_equal(read_with(f, "-placement_policy=pack", NULL), 0);
    assert_int_equal(f->settings.sched.placement_policy, PLACE_PACK);
    assert_int_equal(f->settings.sched.n_offer_order, 3);
    assert_int_equal(read_with(f, "-placement_policy=spread_racks", NULL), 0);
    assert_int_equal(f->settings.sched.placement_policy, PLACE_SPREAD_RACKS);
    assert_int_not_equal(read_with(f, "-placement_policy=best", NULL), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_scheduler_settings, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_core_defaults, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_same_named, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_log_entry_size, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_environments, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_tiers, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_credential, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_master_address, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_zookeeper, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_docker_parameters, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_cron_timezone, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_placement_policy, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
