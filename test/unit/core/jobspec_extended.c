/* The fields that need 0.3: how they are stored, exported and checked. The cases use ' for ". */
#include "core/jobspec/jobspec.h"
#include "core/json/tree.h"
#include "core/launch/placeholders.h"
#include "core/launch/registry.h"
#include "core/launch/task_group.h"

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

#define COUNT(array) (sizeof(array) / sizeof(*(array)))
#define SHA "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
#define RUN "'command':'x',"
#define IMAGE "'image':'a:1',"
#define DOCKER "'docker':{'image':'a'},"

static struct arena arena;
static struct jobspec_report report;
static struct jobspec spec;

static struct str requote(const char *text)
{
    struct str copy = arena_str(&arena, str_c(text));
    for (char *p = (char *)copy.p; (p = strchr(p, '\''));) *p = '"';
    return copy;
}

/* Reads the job and checks it as the scheduler does. */
static bool accepts(const char *fields)
{
    report = (struct jobspec_report){ .arena = &arena };
    if (!jobspec_read_file(requote(arena_strf(&arena, "{'job':'r/e/n',\n%s}", fields).p), &spec, &report)) return false;
    thrift_normalize(&api_job_configuration_desc, spec.job, &arena);
    return jobspec_check_task(spec.job->task_config, &report);
}

static struct api_task_config *task_of(const char *fields)
{
    if (!accepts(fields)) fail_msg("%.200s: %s", fields, report.error.text.p);
    return spec.job->task_config;
}

static void assert_contains(const char *text, const char *part)
{
    if (!text || !strstr(text, requote(part).p)) fail_msg("%s is not in: %s", part, text ? text : "(nothing)");
}

static void assert_rejected(const char *fields, const char *reason)
{
    if (accepts(fields)) fail_msg("accepted: %.200s", fields);
    assert_contains(report.error.text.p, reason);
}

static void test_fields_are_stored_under_the_second_name_and_exported(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        { IMAGE, "{'arguments':[]}" },
        { IMAGE "'args':['-p',80,true]", "{'arguments':['-p','80','true']}" },
        { IMAGE "'entrypoint':'/a','env':{'A':1}", "{'environment':{'A':'1'},'entrypoint':['/a']}" },
        { DOCKER "'env':{'A':'b'}", "{'environment':{'A':'b'}}" },
        { DOCKER "'stop':3", "{'killGraceSecs':3}" },
        { DOCKER "'secrets':{'A':'b'}", "{'arguments':[]}" },
        { DOCKER RUN "'secrets':{'A':'b'}", "x" },
        { DOCKER "'volumes':'/a:/b:ro'", "{'volumes':[{'containerPath':'/b','hostPath':'/a','mode':'RO'}]}" },
        { DOCKER "'ports':{'t':{'host':53,'container':53},'u':{'host':53,'container':53,'protocol':'UDP'}}",
          "{'ports':[{'name':'t','host':53,'container':53},{'name':'u','host':53,'container':53,'protocol':'udp'}]}" },
        { RUN "'ports':{'b':{'host':'8080'},'a':{}}", "{'command':'x','ports':[{'name':'b','host':8080}]}" },
        { RUN "'files':{'d/b':{'text':'','mode':755},'a':{'text':'%job%','template':true}}",
          "{'command':'x','files':[{'path':'a','text':'%job%','isTemplate':true},{'path':'d/"
          "b','text':'','mode':493}]}" },
        { RUN "'limits':{'ram':'1 GB'}", "{'command':'x','limits':{'ramMb':1024}}" },
        { RUN "'fetch':{'url':'/a','sha256':'" SHA "'}",
          "{'command':'x','checksums':[{'url':'/a','sha256':'" SHA "'}]}" },
        { RUN "'sidecars':{'s':{'image':'b','args':'c','secrets':{'A':'b'},'cpus':0.25}}",
          "{'command':'x','sidecars':[{'name':'s','image':'b:latest','arguments':['c'],'secrets':{'A':'b'},'cpus':0.25,"
          "'ramMb':128}]}" },
        { DOCKER "'pull':'always','registry':{'secret':'a'}", "{'pull':'always','registry':{'secret':'a'}}" },
        { "'docker':{'image':'a','owner':'role'}", "{'arguments':[]}" },
        { DOCKER "'stop':3,'pull':'missing'", "{'killGraceSecs':3}" },
        { RUN "'pull':'always','sidecars':{'s':{'image':'b'}}", NULL },
        { DOCKER "'data':{'size':1,'mounts':{'b':'/b','a':'/c'}}", "{'dataMounts':{'a':'/c','b':'/b'}}" },
        { RUN "'ports':'http','sidecars':{'s':{'command':'y','env':{'A':'b'},'health':{'path':'/'}}}", NULL },
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        const struct api_executor_config *executor = task_of(cases[i][0])->executor_config;
        assert_string_equal(executor->name.p, "CommandExecutorV2");
        if (cases[i][1]) assert_string_equal(executor->data.str.p, requote(cases[i][1]).p);
        assert_int_equal(report.n_warnings, 0);
        if (jobspec_best_format(spec.job) != JOBSPEC_SHORT) fail_msg("not exported: %s", cases[i][0]);

        assert_true(jobspec_is_lossless(spec.job, JOBSPEC_LONG));
        struct buf file = { 0 };
        jobspec_write(&file, spec.job, JOBSPEC_LONG);
        assert_null(strstr(buf_cstr(&file), "V2"));
        buf_release(&file);
    }
}

static void test_defaults_and_order_do_not_change_the_job(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        { RUN "'ports':{'http':{'protocol':'tcp'},'b':null}", RUN "'ports':['b','http']" },
        { RUN "'files':{},'sidecars':{},'limits':{},'args':[]", RUN },
        { RUN "'files':{'a':{'text':'1','template':false},'b':{'text':'2','mode':'0600'}}",
          RUN "'files':{'b':{'mode':600,'text':'2'},'a':{'text':'1'}}" },
        { RUN "'sidecars':{'a':{'command':'1'},'b':{'command':'2'}}",
          RUN "'sidecars':{'b':{'command':'2','cpus':'100m'},'a':{'command':'1'}}" },
    };
    for (size_t i = 0; i < COUNT(cases); i++)
        assert_int_equal(thrift_compare(&api_task_config_desc, task_of(cases[i][0]), task_of(cases[i][1])), 0);

    assert_null(task_of(DOCKER "'ports':'http'")->executor_config);
    assert_false(task_is_extended(task_of(IMAGE RUN "'secrets':{'A':'b'},'volumes':'/a:/b','fetch':'/c'")));
}

static void test_an_instance_has_the_resources_of_all_its_processes(void **state)
{
    (void)state;
    const struct api_task_config *task = task_of(
        RUN "'cpus':0.7,'ram':100,'disk':50,'sidecars':{'a':{'command':'1','cpus':0.2,'ram':8},'b':{'image':'2'}}");
    struct api_resource total = { 0 };
    for (uint32_t i = 0; i < task->n_resources; i++) {
        total.num_cpus += task->resources[i].num_cpus;
        total.ram_mb += task->resources[i].ram_mb;
        total.disk_mb += task->resources[i].disk_mb;
    }
    assert_true(total.num_cpus == 1.01);
    assert_int_equal(total.ram_mb, 100 + 8 + 128 + 32);
    assert_int_equal(total.disk_mb, 51);

    struct api_command_task command;
    assert_true(command_task_read_extended(task, &arena, &command));
    struct group_share own = group_main_share(task, &command), expected = { 700, 100, 50 };
    assert_memory_equal(&own, &expected, sizeof(own));
}

static void test_what_cannot_work_is_rejected(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        { RUN "'ports':{'http':80}", "write {'http': {'container': 80}} to map" },
        { RUN "'ports':{'http':'80'}", "or {'http': {'host': 80}} to fix" },
        { RUN "'ports':{'http':{'host':0}}", "field 'ports.http.host' must be at least 1 (got 0)" },
        { RUN "'ports':{'http':{'container':65536}}", "must be at most 65535" },
        { RUN "'ports':{'http':{'static':1}}", "unknown field 'static' in 'ports.http'; did you mean 'host'?" },
        { RUN "'ports':{'a':{'protocol':'udp,tcp'}}", "give two names the same 'host' port" },
        { RUN "'ports':{'a':{'protocol':'sctp'}}", "must be 'tcp' or 'udp'" },
        { RUN "'ports':{'a':{'host':9000},'b':{'host':9000}}", "'a' and 'b' have the same host port 9000" },
        { RUN "'ports':{'a':{'container':9000},'b':{}}", "'b' requires 'container'" },
        { RUN "'ports':{'http':{'protocol':'udp'}},'health':{}", "cannot check the UDP port" },
        { "'docker':{'image':'a','parameters':'net=host'},'ports':{'a':{'container':1}}",
          "remove the parameter 'net'" },
        { RUN IMAGE "'args':'a'", "'args' cannot be combined with 'command'" },
        { "'args':'a'", "field 'command' is required" },
        { IMAGE "'entrypoint':''", "must start with a program" },
        { IMAGE "'args':'%port:web%'", "'%port:web%' names a port that is not in 'ports'" },
        { IMAGE "'args':'%secret:db%'", "would show in the process list" },
        { IMAGE "'args':'\\u0000'", "NUL" },
        { "'executor':{'name':'e'},'ports':{'a':{'host':1}}", "field 'ports' requires 'command' or an image" },
        { "'executor':{'name':'e'},'files':{'a':{'text':''}}", "field 'files' requires 'command' or an image" },
        { RUN "'files':{'a':'b'}", "field 'files.a' must be either {'from'" },
        { RUN "'files':{'a':{'text':'','from':'b'}}", "must be either" },
        { RUN "'files':{'a':{'from':'/etc/passwd'}}", "can be read only by the `aurora` command" },
        { RUN "'files':{'/a':{'text':''}}", "must be relative to the sandbox" },
        { RUN "'files':{'a/../../b':{'text':''}}", "must not contain '..'" },
        { RUN "'files':{'./stdout':{'text':''}}", "must not contain" },
        { RUN "'files':{'a/':{'text':''}}", "must end with the name of a file" },
        { RUN "'files':{'':{'text':''}}", "must end with the name of a file" },
        { RUN "'files':{'a\\u0000b':{'text':''}}", "printable ASCII" },
        { RUN "'files':{'stderr/a':{'text':''}}", "collides with the output" },
        { RUN "'files':{'.aurora-env':{'text':''}}", "collides with the scheduler" },
        { RUN "'files':{'a':{'text':''},'a-':{'text':''},'a/b':{'text':''}}", "'a/b' collides with 'a'" },
        { RUN "'files':{'a.sh':{'text':''}},'fetch':'http://h/a.sh'", "collides with a file of 'fetch'" },
        { RUN "'files':{'shared/a':{'text':''}},'sidecars':{'s':{'command':'y'}}", "that sidecars share" },
        { RUN "'files':{'a':{'text':'','mode':'4755'}}", "three octal digits" },
        { RUN "'files':{'a':{'text':'','mode':493}}", "three octal digits" },
        { RUN "'files':{'a':{'text':'','mode':'200'}}", "from 400 to 777" },
        { RUN "'files':{'a':{'text':'','mount':'/a'}}", "requires 'image' or 'docker'" },
        { IMAGE "'files':{'a':{'text':'','mount':'etc/a'}}", "must be an absolute path" },
        { DOCKER "'files':{'a':{'text':'','mount':'/a:rw'}}", "must not contain" },
        { IMAGE "'files':{'a':{'text':'','mount':'/a'},'b':{'text':'','mount':'/a'}}", "that of another file" },
        { DOCKER "'data':{'size':1,'mount':'/d'},'files':{'a':{'text':'','mount':'/d/e/a'}}", "outside 'data.mount'" },
        { IMAGE "'data':{'size':1,'mount':'/d/e'},'files':{'a':{'text':'','mount':'/d'}}", "outside 'data.mount'" },
        { RUN "'files':{'a':{'text':'%host_port:a%','template':true}}", "names a port that is not" },
        { RUN "'files':{'a':{'text':'%secret:../a%','template':true}}", "the name in %secret:NAME%" },
        { DOCKER "'sidecars':{'s':{'command':'y'}}", "cannot contain Docker containers; use 'image'" },
        { RUN "'sidecars':{'s':{}}", "field 'sidecars.s' must be an object with 'command' or 'image'" },
        { RUN "'sidecars':{'a.b':{'command':'y'}}", "a name must have" },
        { RUN "'sidecars':{'s':{'command':'y','ports':[]}}", "unknown field 'ports' in 'sidecars.s'" },
        { RUN "'sidecars':{'s':{'command':'y','ram':0}}", "sidecar 's': 'cpus' must be" },
        { RUN "'sidecars':{'s':{'command':'y','health':{}}}", "sidecar 's': health: the task has no port 'http'" },
        { RUN "'sidecars':{'s':{'command':'y','secrets':{'A':'../b'}}}", "sidecar 's': secrets: 'A' must be" },
        { IMAGE "'cpus':0", "must be greater than 0" },
        { IMAGE "'limits':{'ram':127}", "limits.ram must be at least 'ram' (got 127 MB, and a request of 128 MB)" },
        { RUN "'limits':{'cpus':0.05}", "limits.cpus must be at least" },
        { RUN "'fetch':{'url':'/a','sha256':'abc'}", "64 hexadecimal digits" },
        { IMAGE "'fetch':{'url':'/a','sha256':'" SHA "'}", "'sha256' requires 'command'" },
        { DOCKER "'volumes':'named:/a'", "both paths must be absolute" },
        { DOCKER "'pull':'never'", "'missing', 'always', 'release' or 'once'" },
        { RUN "'pull':'always'", "'pull' requires 'docker' or 'image'" },
        { DOCKER "'pull':'always','executor':{'name':'e'}", "without 'executor'" },
        { IMAGE "'registry':{'secret':'a'}", "'registry' requires 'docker'" },
        { DOCKER "'registry':{'secret':'a'},'files':{'.docker/a':{'text':''}}", "collides with the login" },
        { "'docker':{'image':'a','owner':'executor_user'},'fetch':'/a'", "must be 'role' with 'fetch'" },
        { "'docker':{'image':'a','owner':'role'},'executor':{'name':'e'}", "without 'executor'" },
        { DOCKER "'registry':{}", "'registry.secret' is required" },
        { DOCKER "'registry':{'secret':'../a'}", "must be the name of a secret" },
        { DOCKER "'registry':{'secret':'a'},'executor':{'name':'e'}", "without 'executor'" },
        { DOCKER "'data':{'size':1,'mounts':['/a']}", "must be an object such as" },
        { DOCKER "'data':{'size':1,'mounts':{'a':'/a'}},'executor':{'name':'e'}", "without 'executor'" },
        { RUN "'data':{'size':1,'mounts':{'a':'/a'}}", "'data.mounts' requires 'docker' or 'image'" },
        { DOCKER "'data':{'size':1,'mount':'/b','mounts':{'a':'/a'}}", "cannot be combined" },
        { DOCKER "'data':{'size':1,'mounts':{'..':'/a'}}", "a name must have" },
        { DOCKER "'data':{'size':1,'mounts':{'a/b':'/a'}}", "a name must have" },
        { DOCKER "'data':{'size':1,'mounts':{'a':'/proc/a'}}", "the path of 'a' must be outside /proc" },
        { DOCKER "'data':{'size':1,'mounts':{'a':'/a','b':'/a/b'}}", "the paths of 'a' and 'b' overlap" },
        { DOCKER "'data':{'size':1,'mounts':{'a':'/a'}},'files':{'f':{'text':'','mount':'/a/f'}}",
          "outside 'data.mounts'" },
    };
    for (size_t i = 0; i < COUNT(cases); i++) assert_rejected(cases[i][0], cases[i][1]);
    assert_true(accepts(DOCKER "'data':{'size':1,'mount':'/d'},'files':{'a':{'text':'','mount':'/d.conf'}}"));
}

static void test_likely_mistakes_get_one_warning(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        { "'docker':{'image':'a','parameters':'publish=$PORT_http:80'}", "reaches Docker as it is" },
        { IMAGE "'ports':'http','args':['$PORT_http']", "write %port:NAME%" },
        { IMAGE "'env':{'A':'%host%'}", "placeholders are not expanded in 'A'" },
        { "'ports':'http','command':'x %port:http% %port:http%'", "in a shell command; write $PORT_http" },
        { "'ports':'http','command':'x %host_port:http%'", "use it in a template file" },
        { RUN "'ports':'http','health':{'command':'x %port:http%'}", "health.command: '%port:http%' is not" },
        { RUN "'ports':'http','sidecars':{'s':{'command':'x %port:http%'}}", "sidecar 's': command: '%port:http%'" },
        { IMAGE "'args':['echo','hello']", "'echo' does not replace the image" },
        { IMAGE "'args':['/usr/bin/x']", "use 'entrypoint'" },
        { RUN "'env':{'a.b':'1'}", "'a.b' is dropped by most shells" },
        { RUN "'secrets':{'IFS':'x'}", "'IFS' is overwritten" },
        { RUN "'sidecars':{'s':{'command':'y','env':{'aurora_user':'1'}}}", "sidecar 's': the variable 'aurora_user'" },
        { IMAGE "'args':'--port 80'", "is read as one argument" },
        { IMAGE "'ports':{'http':{'container':80}}", "cannot listen on port 80" },
        { RUN "'files':{'a':{'text':'%host% %host%'}}", "only with 'template': true" },
        { RUN "'env':{'A':{'template':'a:%secrets:db%@%host%'}}", "did you mean %secret:db%?" },
        { RUN "'files':{'a':{'text':'5% %Secret: db%','template':true}}", "did you mean %secret:db%?" },
        { RUN "'files':{'a':{'text':'%secret:db','template':true}}", "did you mean %secret:db%?" },
        { RUN "'sidecars':{'s':{'command':'y','env':{'A':{'template':'%job% %secret.db%'}}}}", "%secret:NAME%?" },
        { IMAGE "'args':['-p','%prot:http%']", "did you mean %port:http%?" },
        { IMAGE "'args':['-p','%hostport:http%']", "did you mean %host_port:http%?" },
        { IMAGE "'entrypoint':['a','%instance_id%']", "did you mean %instance%?" },
        { RUN "'links':{'a':'http://%hostname%/'}", "did you mean %host%?" },
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        task_of(cases[i][0]);
        assert_int_equal(report.n_warnings, 1);
        assert_contains(report.warnings[0].text.p, cases[i][1]);
    }
    task_of(IMAGE "'args':['-a','%H:%M%%','a%20host%20b','%post% %hot%','%h %p:%s%','%job%host%','1%port: 80, or 5%']");
    assert_int_equal(report.n_warnings, 0);
    task_of("'ports':'http','command':'date +%H%M %host% %port:other%'");
    assert_int_equal(report.n_warnings, 0);
    task_of(IMAGE "'args':['server','/data'],'env':{'a.b':'1'},'files':{'c/d':{'text':''}},'volumes':['c:/c','/a:/a']");
    assert_int_equal(report.n_warnings, 0);
    assert_false(accepts(RUN "'ports':{'http':8080}") || report.n_warnings);
}

/* `start`, then n times the item with its number between `before` and `after`, then `end`. */
struct repeated {
    const char *start, *before, *after, *end;
    unsigned limit;
};

static const char *repeat(const struct repeated *r, unsigned n)
{
    struct buf text = { 0 };
    buf_adds(&text, r->start);
    for (unsigned i = 0; i < n; i++) {
        buf_adds(&text, r->before);
        if (r->after) buf_addf(&text, "%u%s", i, r->after);
    }
    buf_adds(&text, r->end);
    const char *copy = arena_str(&arena, str_c(buf_cstr(&text))).p;
    buf_release(&text);
    return copy;
}

static void test_each_limit_and_one_past_it(void **state)
{
    (void)state;
    static const struct repeated cases[] = {
        { RUN "'files':{", "'f", "':{'text':''},", "}", LIMIT_TASK_FILES },
        { RUN "'files':{'a':{'text':'x'},'b':{'text':'", "x", NULL, "'}}", LIMIT_TASK_FILE_BYTES - 1 },
        { RUN "'files':{'", "x", NULL, "':{'text':''}}", LIMIT_TASK_FILE_PATH_BYTES },
        { RUN "'files':{'a':{'template':true,'text':'", "%host%", NULL, "'}}", LIMIT_TASK_PLACEHOLDERS },
        { RUN "'files':{'a':{'template':true,'text':'", "%secret:a%", NULL, "'}}", LIMIT_TASK_SECRETS },
        { RUN "'secrets':{'A':'a'},'sidecars':{'s':{'command':'y','secrets':{'B':'b'}}},'files':{'a':{'template':true,"
              "'text':'",
          "%secret:s", "%", "'}}", LIMIT_TASK_SECRETS - 2 },
        { RUN "'sidecars':{", "'s", "':{'command':'y'},", "}", LIMIT_TASK_SIDECARS },
        { DOCKER "'data':{'size':1,'mounts':{'", "x", NULL, "':'/a'}}", LIMIT_DATA_MOUNT_NAME_BYTES },
        { RUN "'ports':{", "'p", "':{'protocol':'udp'},", "}", LIMIT_TASK_PORT_DETAILS },
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        task_of(repeat(&cases[i], cases[i].limit));
        assert_rejected(repeat(&cases[i], cases[i].limit + 1), "at most");
    }
}

static void test_the_limit_of_mounts(void **state)
{
    (void)state;
    const char *mounts = "";
    for (int i = 0; i < LIMIT_TASK_DATA_MOUNTS; i++) mounts = arena_strf(&arena, "%s'd%d':'/d%d',", mounts, i, i).p;
    task_of(arena_strf(&arena, DOCKER "'data':{'size':1,'mounts':{%s}}", mounts).p);
    assert_rejected(arena_strf(&arena, DOCKER "'data':{'size':1,'mounts':{%s'e':'/e'}}", mounts).p, "at most 16");
}

static void test_the_fields_of_stock_images_exclude_java(void **state)
{
    (void)state;
    assert_contains(jobspec_field_beyond_aurora(task_of(IMAGE "'pull':'always'"), &arena), "'pull'");
    assert_contains(jobspec_field_beyond_aurora(task_of(DOCKER "'registry':{'secret':'a'}"), &arena), "'registry'");
    assert_contains(jobspec_field_beyond_aurora(task_of(DOCKER "'data':{'size':1,'mounts':{'a':'/a'}}"), &arena),
                    "'data.");
    assert_null(jobspec_field_beyond_aurora(task_of("'command':'a','image':'a','pull':'missing'"), &arena));
}

static void test_only_the_logins_of_a_docker_config_are_kept(void **state)
{
    (void)state;
    struct str config = requote("{'credsStore':'x',\n'auths':{'a':{},'b':{'auth':'eA=='}},'proxies':{}}");
    assert_string_equal(registry_logins(config, &arena).p, requote("{'auths':{'a':{},'b':{'auth':'eA=='}}}").p);

    static const char *const useless[] = { "",
                                           "user:password",
                                           "[]",
                                           "{'auths':[]}",
                                           "{'auths':{'a':{'auth':''}}}",
                                           "{'auths':{'a':1}}",
                                           "{'a':{'auth':'eA=='}}" };
    for (size_t i = 0; i < COUNT(useless); i++) assert_null(registry_logins(requote(useless[i]), &arena).p);
}

static void test_placeholders_and_other_percent_signs(void **state)
{
    (void)state;
    struct api_command_task command;
    const struct api_task_config *task = task_of(DOCKER "'ports':{'http':{'container':80}}");
    assert_true(command_task_read_extended(task, &arena, &command));
    struct placeholder_port port = { STR("http"), 31000 };
    struct secret secret = { .name = STR("db"), .value = STR("a%host%") };
    struct placeholder_values values = { task->job, &command, 3, STR("h1"), &port, 1, { &secret, 1, NULL } };

    static const char *const cases[][2] = {
        { "%host%:%host_port:http% %port:http% %job%/%instance%", "h1:31000 80 r/e/n/3" },
        { "100% of %host%%host%%", "100% of h1h1%" },
        { "%%instance% %Y-%m %s%d %HOST% %host:a% %port% %port:% %port: 80%",
          "%3 %Y-%m %s%d %HOST% %host:a% %port% %port:% %port: 80%" },
        { "%secret:db%", "a%host%" },
        { "", "" },
    };
    for (size_t i = 0; i < COUNT(cases); i++)
        assert_string_equal(placeholders_expand(str_c(cases[i][0]), &values, &arena).p, cases[i][1]);
}

static void test_the_fields_that_the_previous_release_lacks(void **state)
{
    (void)state;
    static const char *const cases[][3] = {
        { DOCKER "'data':{'size':1,'mount':'/a/b','scratch':['/c/','/a','/c']}", "data.scratch", "['/a','/c']" },
        { RUN "'service':false,'data':{'size':1,'backup':{'exclude':'cache/'}}", "data.backup.exclude", "['cache']" },
        { RUN "'storage':{'a':'a','b':{'mount':'b:ro','backup':{'cron':'@daily','exclude':['y','x']}}}",
          "storage.b.backup", "['x','y']" },
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        assert_string_equal(jobspec_field_beyond_previous(task_of(cases[i][0]), &arena), cases[i][1]);
        assert_int_equal(report.n_warnings, 0);
        assert_int_equal(jobspec_best_format(spec.job), JOBSPEC_SHORT);
        assert_contains(arena_str(&arena, jobspec_short_tree(spec.job, &arena)->source).p, cases[i][2]);
    }

    const struct api_task_config *plain = task_of(RUN "'storage':{'a':'a'}");
    assert_true(jobspec_task_equivalent(plain, task_of(RUN "'storage':{'a':{'mount':'a'}}")));
    assert_true(jobspec_changes_in_place(plain, task_of(RUN "'storage':{'a':{'mount':'a','backup':{'exclude':'x'}}}")));

    assert_rejected(DOCKER "'data':{'size':1,'mount':'/a','scratch':'/a/b'}", "at or below the mount '/a'");
    assert_rejected(DOCKER "'data':{'size':1,'scratch':'/a'},'storage':{'s':'/a:ro'}", "at or below the mount '/a'");
    assert_rejected(DOCKER "'data':{'size':1,'scratch':'a'}", "must be an absolute path");
    assert_rejected(DOCKER "'data':{'size':1,'scratch':'/a,/b'}", "must not contain");
    assert_rejected(RUN "'data':{'size':1,'scratch':'/a'}", "requires 'docker'");
    assert_rejected(RUN "'storage':{'a':{'backup':{}}}", "'storage.a.mount' is required");
    assert_rejected(RUN "'storage':{'a':{'mount':'a','backup':{'exclude':'../b'}}}", "storage.a.backup.exclude");
    assert_rejected(RUN "'service':false,'data':{'size':1,'backup':{'exclude':'*.tmp'}}", "without a pattern");
}

static int release_arena(void **state)
{
    (void)state;
    arena_release(&arena);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_fields_are_stored_under_the_second_name_and_exported),
        cmocka_unit_test(test_defaults_and_order_do_not_change_the_job),
        cmocka_unit_test(test_an_instance_has_the_resources_of_all_its_processes),
        cmocka_unit_test(test_what_cannot_work_is_rejected),
        cmocka_unit_test(test_likely_mistakes_get_one_warning),
        cmocka_unit_test(test_each_limit_and_one_past_it),
        cmocka_unit_test(test_the_limit_of_mounts),
        cmocka_unit_test(test_the_fields_of_stock_images_exclude_java),
        cmocka_unit_test(test_the_fields_that_the_previous_release_lacks),
        cmocka_unit_test(test_only_the_logins_of_a_docker_config_are_kept),
        cmocka_unit_test(test_placeholders_and_other_percent_signs),
    };
    return cmocka_run_group_tests(tests, NULL, release_arena);
}
