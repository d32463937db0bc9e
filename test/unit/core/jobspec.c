/* What the fields of a job file mean, and what is reported about them. The cases use ' for ". */
#include "core/jobspec/jobspec.h"
#include "test/lib/random_value.h"

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

#define COUNT(array) (sizeof(array) / sizeof(*(array)))

static struct arena arena;
static struct jobspec_report report;
static struct jobspec spec;

static struct str requote(const char *text)
{
    struct str copy = arena_str(&arena, str_c(text));
    for (char *p = (char *)copy.p; (p = strchr(p, '\''));) *p = '"';
    return copy;
}

static bool read_fields(const char *fields)
{
    report = (struct jobspec_report){ .arena = &arena };
    return jobspec_read_file(requote(arena_strf(&arena, "{'job':'r/e/n','command':'x',\n%s}", fields).p), &spec,
                             &report);
}

/* The job and its update settings as JSON, without the backslashes of nested JSON. */
static const char *meaning(const char *fields)
{
    if (!read_fields(fields)) fail_msg("%s: %s", fields, report.error.text.p);
    struct buf json = { 0 };
    json_write(&json, &api_job_configuration_desc, spec.job, JSON_PLAIN);
    json_write(&json, &api_job_update_settings_desc, spec.settings, JSON_PLAIN);
    char *text = arena_alloc(&arena, json.len + 1), *out = text;
    for (size_t i = 0; i < json.len; i++)
        if (json.data[i] != '\\') *out++ = (char)json.data[i];
    buf_release(&json);
    return text;
}

static void assert_contains(const char *text, const char *part)
{
    if (!text || !strstr(text, requote(part).p)) fail_msg("%s is not in: %s", part, text ? text : "(nothing)");
}

static void test_fields_are_stored_and_exported(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        { "", "[{'numCpus':0.1},{'ramMb':128},{'diskMb':128}]" },
        { "'image':'registry:5000/a'", "'docker':{'name':'registry:5000/a','tag':'latest'}" },
        { "'image':'a/b:1.2'", "'docker':{'name':'a/b','tag':'1.2'}" },
        { "'image':{'appc':'a','id':'b'}", "'appc':{'name':'a','imageId':'b'}" },
        { "'volumes':'/h:c'", "[{'containerPath':'c','hostPath':'/h','mode':'RW'}]" },
        { "'volumes':['/h:c:ro']", "[{'containerPath':'c','hostPath':'/h','mode':'RO'}]" },
        { "'docker':{'image':'a','parameters':'env=A=1'}", "'parameters':[{'name':'env','value':'A=1'}]" },
        { "'fetch':['/a.tar.gz','/b.sh']", "[{'value':'/a.tar.gz','extract':true},{'value':'/b.sh'}]" },
        { "'fetch':'http://h/a.zip?s=/1'", "'extract':true,'outputFile':'a.zip'" },
        { "'fetch':{'url':'/a.zip','extract':false,'cache':true}", "'extract':false,'cache':true" },
        { "'service':false,'retries':2", "'maxTaskFailures':3" },
        { "'cron':'0 * * * *','retries':'unlimited'", "'maxTaskFailures':-1" },
        { "'placement':'spread_racks'", "{'key':'aurora.placement','value':'SPREAD_RACKS'}" },
        { "'prefer':{'not rack':['a',2]}", "{'key':'aurora.prefer.rack','value':'!a,2'}" },
        { "'shutdown_delay':'1h'", "{'key':'aurora.shutdown_delay_ms','value':'3600000'}" },
        { "'max_unavailable':'25%'", "{'key':'aurora.max_unavailable','value':'25%'}" },
        { "'sla':{'percentage':'95%','duration':'1m'}",
          "{'percentageSlaPolicy':{'percentage':95.0,'durationSecs':60}}" },
        { "'sla':{'count':3}", "{'countSlaPolicy':{'count':3,'durationSecs':0}}" },
        { "'sla':{'coordinator':'u'}", "{'coordinatorSlaPolicy':{'coordinatorUrl':'u','statusKey':'drain'}}" },
        { "'partition':{'delay':'2m'}", "'partitionPolicy':{'reschedule':true,'delaySecs':120}" },
        { "'health':{'port':8080,'delay':3}", "'delaySecs':3,'tcp':{'port':'8080'}" },
        { "'health':{'path':'/','scheme':'https'}", "'http':{'port':'http','path':'/','scheme':'https'}" },
        { "'health':{'command':['a b','',1]}", "'arguments':['a b','','1']" },
        { "'health':{'command':'c','unavailable_after':3}", "'unavailableAfter':3" },
        { "'allow':['10.0/8','v1.2.3.4/prod']", "'value':'10.0/8,v1.2.3.4/prod'" },
        { "'ports':'http','routes':'a.org','storage':{'a':'a:ro'}", "'a':'a:ro'" },
        { "'ports':'http','routes':'a.org','storage':{'a':'a'},'update':{'surge':1}", "'a':'a'" },
        { "'ports':'http','routes':'a.org','storage':{'a':'a'},'instances':2", "'a':'a'" },
        { "'update':{'batch':[1,5],'pause_after_batch':true}", "{'groupSizes':[1,5],'autopauseAfterBatch':true}" },
        { "'update':{'batch':2,'pause_after_batch':true}",
          "'batchStrategy':{'groupSize':2,'autopauseAfterBatch':true" },
        { "'update':{'pulse':'1m','sla_aware':true}", "'blockIfNoPulsesAfterMs':60000,'slaAware':true" },
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        assert_contains(meaning(cases[i][0]), cases[i][1]);
        assert_int_equal(report.n_warnings, 0);
        if (jobspec_best_format(spec.job) != JOBSPEC_SHORT) fail_msg("not exported: %s", cases[i][0]);
    }
}

static void test_ordinary_spellings_mean_the_same(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        { "'ram':'512M','disk':'1.5g'", "'ram':512,'disk':1536" },
        { "'ram':'512MiB','disk':'1Gi'", "'ram':512,'disk':1024" },
        { "'cpus':'500m','instances':' 3'", "'cpus':0.5,'instances':3" },
        { "'stop':'1m30s','update':{'watch':'30secs'}", "'stop':90,'update':{'watch':30}" },
        { "'service':'False','placement':'Spread-Hosts'", "'service':false,'placement':'spread_hosts'" },
        { "'ports':'http', // one\r\n", "'ports':['http']" },
        { "'ports':null,'shutdown_delay':0,'$schema':'s.json'", "" },
    };
    for (size_t i = 0; i < COUNT(cases); i++) assert_string_equal(meaning(cases[i][0]), meaning(cases[i][1]));
}

static void test_errors_name_line_field_rule_and_value(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        { "'memory':1", "line 2, column 10: unknown field 'memory'; did you mean 'ram'?" },
        { "'health':{'pth':'/'}", "unknown field 'pth' in 'health'; did you mean 'path'?" },
        { "'user':'postgres'", "unknown field 'user'; a command runs as the job" },
        { "'healthcheck':{}", "write 'health', with" },
        { "'depends_on':['db']", "are deployed in their order" },
        { "'sidecars':{'s':{'command':['a','b']}}", "use 'args' or 'entrypoint'" },
        { "'description':'a clock'", "unknown field 'description'" },
        { "'\\u001b[2J':1", "unknown field '\\u001b[2J'" },
        { "'instances':2,'instances':5", "column 27: field 'instances' is repeated with a different value" },
        { "'env':{'data':1,'data':2}", "field 'data' is repeated with a different value" },
        { "'instances':1.5", "field 'instances' must be a whole number (got 1.5)" },
        { "'instances':2147483648", "must be at most 2147483647 (got 2147483648)" },
        { "'ram':-1", "field 'ram' must be at least 0 MB (got -1)" },
        { "'shutdown_delay':'1h1s'", "must be at most 3600 seconds (got '1h1s')" },
        { "'update':{'watch':'30d'}", "field 'update.watch' must be at most 2147483 seconds" },
        { "'cpus':'0,5'", "field 'cpus' must be a number of CPUs" },
        { "'ports':[{'http':80}]", "field 'ports' must be a list of names" },
        { "'health':'/'", "field 'health' must be an object such as {'path': ...} (got '/')" },
        { "'health':{'command':[]}", "field 'health.command' must be a string, or a list with a program" },
        { "'health':{'command':[['a']]}", "field 'health.command' must be" },
        { "'health':{'command':['a'],'headers':{'a':'b'},'path':'/'}", "excludes 'health.command'" },
        { "'health':{'headers':{'a':[1]},'path':'/'}", "must be an object such as" },
        { "'health':{'unavailable_after':0}", "field 'health.unavailable_after' must be at least 1" },
        { "'health':{'unavailable_after':4}", "field 'health.unavailable_after' must be at most 3" },
        { "'health':{'unavailable_after':2,'failures':0}", "field 'health.unavailable_after' must be at most 1" },
        { "'ports':'http','routes':{'host':'a.org','password':null}", "field 'routes.password' has no value" },
        { "'allow':['a/b','10.0.0.0/8']", "field 'allow' takes environments as ROLE/ENVIRONMENT, not a network" },
        { "'allow':'192.168.1.*/*'", "not a network" },
        { "'allow':'10.1.2.3'", "not a network" },
        { "'allow':'fd00::/8'", "not a network" },
        { "'overlap':'run'", "must be 'kill' or 'skip' (got 'run')" },
        { "'volumes':'/data:ro'", "field 'volumes' must be" },
        { "'volumes':'/a:b:r'", "the mode of a volume must be 'rw' or 'ro' (got 'r')" },
        { "'where':{'rack':null}", "field 'where' must be" },
        { "'prefer':{'rack':'a,b'}", "field 'prefer' must be" },
        { "'sla':{'count':1,'percentage':1}", "exactly one of" },
        { "'docker':{}", "field 'docker.image' is required" },
        { "'docker':{'image':'a'},'image':'b'", "fields 'docker' and 'image' cannot be combined" },
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        if (read_fields(cases[i][0])) fail_msg("accepted: %s", cases[i][0]);
        assert_contains(report.error.text.p, cases[i][1]);
    }
}

static void test_what_may_be_meant_is_kept_with_a_warning(void **state)
{
    (void)state;
    static const char *const cases[][3] = {
        { "'env':{'F':'{{.State}}'}", "'F':'{{.State}}'", "line 2, column 12: '{{.State}}' is not bound" },
        { "'env':{'C':[1]}", "'C':'[1]'", "is not a string" },
        { "'where':{'rack':'a,b'}", "['a,b']", "write a list" },
        { "'where':{'rack':'!a'}", "['!a']", "not NAME" },
        { "'where':{'host':'limit:1'}", "['limit:1']", "per NAME" },
        { "'where':{'per_host':1}", "'per_host'", "per NAME" },
        { "'where':{'not a':'1','not a':'2'}", "['2']", "both values are kept" },
        { "'ports':[8080]", "'namedPort':'8080'", "chooses the port number" },
        { "'ports':['127.0.0.1:8080:80/tcp']", "'namedPort':'127", "{'host': 8080, 'container': 80}" },
        { "'image':'a','volumes':['pg:/data']", "'hostPath':'pg'", "'data' is a volume that the scheduler creates" },
        { "'ports':'a,b'", "'namedPort':'a,b'", "write a list" },
        { "'ram':0.5", "'ramMb':1}", "is read as 1 MB" },
        { "'health':{'command':'c','path':'/'}", "'command':'c'", "are ignored" },
        { "'retries':1", "'isService':true", "no effect on a service" },
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        assert_contains(meaning(cases[i][0]), cases[i][1]);
        assert_contains(report.warnings[0].text.p, cases[i][2]);
    }
}

static void test_a_lone_writer_of_storage_gets_no_extra_instance(void **state)
{
    (void)state;
    (void)meaning("'ports':'http','routes':'a.org','storage':{'a':'a'}");
    assert_int_equal(spec.n_update_metadata, 1);
    assert_string_equal(spec.update_metadata[0].key.p, "aurora.surge");
    assert_string_equal(spec.update_metadata[0].value.p, "0");

    (void)meaning("'ports':'http','routes':'a.org','storage':{'a':'a:ro'}");
    assert_int_equal(spec.n_update_metadata, 0);
}

static bool same_data(const char *left, const char *right)
{
    struct api_executor_config x = { STR("e"), .data.str = requote(left) },
                               y = { STR("e"), .data.str = requote(right) };
    return jobspec_task_equivalent(&(struct api_task_config){ .executor_config = &x },
                                   &(struct api_task_config){ .executor_config = &y });
}

static void test_executor_data_is_compared_as_json(void **state)
{
    (void)state;
    assert_true(same_data("{'a':[{'b':1.0,'c':'é'}],'d':null}", "{'d': null, 'a': [{'c': '\\u00e9', 'b': 1}]}"));
    assert_false(same_data("{'a':[1,2]}", "{'a':[2,1]}"));
    assert_false(same_data("{'a':1}", "{'b':1}"));
    assert_false(same_data("{'a':1}", "{'a':true}"));
    assert_false(same_data("{'a':9007199254740992}", "{'a':9007199254740993}"));
    assert_false(same_data("{'a':1,'a':2}", "{'a':2,'a':1}"));
    assert_false(same_data("echo  a", "echo a"));
}

/* Any value of the IDL, valid or not, since stored jobs always load. The comparison is exact. */
static void test_any_stored_job_survives_an_export(void **state)
{
    (void)state;
    struct rng rng = { random_seed("core_jobspec") };
    for (int round = 0; round < 2000; round++) {
        assert_true(read_fields("'image':'a','volumes':'/a:b','fetch':'/a.zip','where':{'a':1},'sla':{'count':1}"));
        struct api_job_configuration *job = spec.job;
        if (round % 4)
            random_change(&rng, &api_task_config_desc, job->task_config, &arena);
        else
            job->task_config = random_value(&rng, &api_task_config_desc, &arena);
        jobspec_set_key(job, &(struct api_job_key){ STR("r"), STR("e"), STR("n") }, &arena);
        job->task_config->production = false;
        thrift_normalize(&api_job_configuration_desc, job, &arena);

        struct buf file = { 0 };
        jobspec_write(&file, job, jobspec_best_format(job));
        if (!jobspec_read_file(str_c(buf_cstr(&file)), &spec, &report)) fail_msg("%s", report.error.text.p);
        thrift_normalize(&api_job_configuration_desc, spec.job, &arena);
        if (thrift_compare(&api_job_configuration_desc, job, spec.job) != 0) fail_msg("changed: %s", buf_cstr(&file));
        buf_release(&file);
        arena_release(&arena);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_fields_are_stored_and_exported),
        cmocka_unit_test(test_ordinary_spellings_mean_the_same),
        cmocka_unit_test(test_a_lone_writer_of_storage_gets_no_extra_instance),
        cmocka_unit_test(test_errors_name_line_field_rule_and_value),
        cmocka_unit_test(test_what_may_be_meant_is_kept_with_a_warning),
        cmocka_unit_test(test_executor_data_is_compared_as_json),
        cmocka_unit_test(test_any_stored_job_survives_an_export),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
