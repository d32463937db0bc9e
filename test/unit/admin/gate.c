/* Who has sent a request, and who may do what, over real connections. */
#include "admin/api/http/gate.h"

#include "admin/api/auth/reads.h"
#include "admin/api/rpc/exchange.h"
#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/logline.h"
#include "core/base/text.h"
#include "test/lib/peer.h"

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

enum { THREADS = 4 }; /* of the pool, libuv's default */
#define INI                                                                                                            \
    "[users]\nroot = secret, admin\nbob = builder, web\n[roles]\nadmin = *\n"                                          \
    "web = thrift.AuroraSchedulerManager:*:www\n"

struct fixture {
    uv_loop_t loop;
    uv_work_t holding[THREADS];
    uv_sem_t released;
    struct flags flags;
    struct stats *stats;
    struct auth *auth;
    struct gate *gate;
    struct http_server *server;
    char path[64];
    struct buf err, served; /* "path:user " of each request */
};

static void write_file(struct fixture *f, const char *ini)
{
    FILE *file = fopen(f->path, "w");
    assert_non_null(file);
    (void)fputs(ini, file);
    (void)fclose(file);
}

static void serve(struct http_request *r, struct str user, void *arg)
{
    struct fixture *f = arg;
    buf_addf(&f->served, "%.*s:%.*s ", STR_ARG(r->path), STR_ARG(user));
    exchange_reply_text(r, 200, "served\n");
}

static void on_request(struct http_request *r, void *arg)
{
    gate_enter(((struct fixture *)arg)->gate, r);
}

static int open_auth(struct fixture *f, const char *mechanism, const char *more)
{
    char path[100];
    (void)snprintf(path, sizeof(path), "-shiro_ini_path=%s", f->path);
    const char *argv[] = { "aurora-scheduler",
                           "-cluster_name=c",
                           "-native_log_file_path=l",
                           "-mesos_master_address=h:5050",
                           mechanism,
                           path,
                           more };
    assert_int_equal(flags_parse(&f->flags, more ? 7 : 6, argv, NULL, NULL, &f->err), 0);
    return auth_new(&f->loop, &f->flags, f->stats, &f->auth, &f->err);
}

static int set_up(void **state)
{
    struct fixture *f = xcalloc(1, sizeof(*f));
    strcpy(f->path, "/tmp/admin_gate.XXXXXX");
    int fd = mkstemp(f->path);
    uv_loop_init(&f->loop);
    assert_int_equal(uv_sem_init(&f->released, 0), 0);
    f->stats = stats_new();
    *state = f;
    return fd < 0 || close(fd) != 0;
}

static void start(struct fixture *f, const char *ini, const char *more)
{
    write_file(f, ini);
    assert_int_equal(open_auth(f, "-http_authentication_mechanism=basic", more), 0);
    f->gate = gate_new(&f->loop, f->auth, serve, f);
    struct http_server_config sc = { .on_request = on_request, .on_abandoned = exchange_abandoned, .arg = f };
    assert_int_equal(http_server_open(&f->loop, &sc, "127.0.0.1", 0, &f->server), 0);
}

static int tear_down(void **state)
{
    struct fixture *f = *state;
    for (int i = 0; i < THREADS; i++) uv_sem_post(&f->released); /* after a failure */
    if (f->server) http_server_close(f->server, NULL, NULL);
    uv_run(&f->loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&f->loop), 0);
    uv_sem_destroy(&f->released);
    gate_free(f->gate);
    auth_free(f->auth);
    flags_release(&f->flags);
    stats_free(f->stats);
    buf_release(&f->err);
    buf_release(&f->served);
    unlink(f->path);
    free(f);
    return 0;
}

/* ---------------- requests ---------------- */

/* credentials: "user:password", or another value of Authorization if it contains a blank. */
static void ask(struct peer *p, const char *path, const char *credentials)
{
    struct buf b = { 0 };
    buf_addf(&b, "GET %s HTTP/1.1\r\nHost: x\r\n", path);
    if (credentials) buf_adds(&b, "Authorization: ");
    if (credentials && !strchr(credentials, ' ')) {
        buf_adds(&b, "Basic ");
        text_base64(&b, str_c(credentials), true);
    } else if (credentials) {
        buf_adds(&b, credentials);
    }
    buf_adds(&b, credentials ? "\r\n\r\n" : "\r\n");
    assert_true(peer_send_n(p, b.data, b.len));
    buf_release(&b);
}

static void test_who(void **state)
{
    struct fixture *f = *state;
    start(f, INI, NULL);
    static const char *const rows[][2] = {
        { NULL, "/: " },
        { "root:secret", "/:root " },
        { "bob:builder", "/:bob " },
        { "root:wrong", "" },
        { "root:secre", "" },
        { "root:secrets", "" },
        { "root:", "" },
        { "root", "" },
        { "nobody:secret", "" },
        { ":", "" },
        { "Basic !", "" },
        { "Basic ", "" },
        { "Bearer x", "/: " },
        { "basic cm9vdDpzZWNyZXQ=", "/:root " },
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct peer p = peer_open(&f->loop, http_server_port(f->server));
        bool refused = !*rows[i][1];
        ask(&p, "/", rows[i][0]);
        assert_true(peer_expect(&p, refused ? "HTTP/1.1 401" : "HTTP/1.1 200"));
        assert_int_equal(peer_count(&p, "WWW-Authenticate: BASIC realm=\"Apache Aurora Scheduler\"\r\n"), refused);
        assert_string_equal(buf_cstr(&f->served), rows[i][1]);
        buf_reset(&f->served);
        peer_close(&p);
    }
}

/* ---------------- hashed passwords ---------------- */

static void hold_thread(uv_work_t *w)
{
    uv_sem_wait(&((struct fixture *)w->data)->released);
}

static void hold_pool(struct fixture *f)
{
    for (int i = 0; i < THREADS; i++) {
        f->holding[i].data = f;
        assert_int_equal(uv_queue_work(&f->loop, &f->holding[i], hold_thread, NULL), 0);
    }
}

static void release_pool(struct fixture *f)
{
    for (int i = 0; i < THREADS; i++) uv_sem_post(&f->released);
}

/* Users whose password is their name, hashed once more than the loop does itself. */
static void start_hashed(struct fixture *f)
{
    struct buf ini = { 0 };
    buf_adds(&ini, "[users]\n");
    for (const char *const *user = (const char *const[]){ "ann", "bob", NULL }; *user; user++) {
        buf_addf(&ini, "%s = ", *user);
        matcher_hash(str_c(*user), STR("salt"), LIMIT_INLINE_PASSWORD_ROUNDS + 1, &ini);
        buf_addc(&ini, '\n');
    }
    start(f, buf_cstr(&ini), "-shiro_credentials_matcher=PasswordMatcher");
    buf_release(&ini);
}

/* Requests of a connection keep their order, others are not held up, and a password is hashed once. */
static void test_hashed(void **state)
{
    struct fixture *f = *state;
    start_hashed(f);
    struct peer p = peer_open(&f->loop, http_server_port(f->server));
    struct peer other = peer_open(&f->loop, http_server_port(f->server));
    hold_pool(f);
    ask(&p, "/1", "ann:ann");
    ask(&p, "/2", NULL);
    ask(&p, "/3", "ann:bob");
    ask(&p, "/4", "bob:bob");
    ask(&other, "/5", NULL);
    assert_true(peer_expect(&other, "200"));
    assert_string_equal(buf_cstr(&f->served), "/5: ");
    release_pool(f);
    assert_true(RUN_UNTIL(&f->loop, peer_count(&p, "HTTP/1.1 ") == 4));
    assert_string_equal(buf_cstr(&f->served), "/5: /1:ann /2: /4:bob ");
    hold_pool(f);
    ask(&p, "/6", "ann:ann");
    assert_true(RUN_UNTIL(&f->loop, peer_count(&p, "HTTP/1.1 200") == 4));
    release_pool(f);
    peer_close(&p);
    peer_close(&other);
}

static void test_client_goes_while_it_waits(void **state)
{
    struct fixture *f = *state;
    start_hashed(f);
    struct peer p = peer_open(&f->loop, http_server_port(f->server));
    struct peer other = peer_open(&f->loop, http_server_port(f->server));
    hold_pool(f);
    ask(&p, "/1", "ann:ann");
    ask(&p, "/2", "ann:ann");
    ask(&other, "/3", "ann:ann");
    ask(&other, "/4", NULL);
    for (int i = 0; i < 10; i++) uv_run(&f->loop, UV_RUN_NOWAIT);
    peer_reset(&p);
    for (int i = 0; i < 10; i++) uv_run(&f->loop, UV_RUN_NOWAIT);
    release_pool(f);
    assert_true(RUN_UNTIL(&f->loop, peer_count(&other, "HTTP/1.1 200") == 2));
    assert_string_equal(buf_cstr(&f->served), "/3:ann /4: ");
    peer_close(&other);
}

static void test_too_many_wait(void **state)
{
    struct fixture *f = *state;
    start_hashed(f);
    struct peer p[LIMIT_CLIENT_LOGINS_WAITING + 1];
    hold_pool(f);
    for (int i = 0; i <= LIMIT_CLIENT_LOGINS_WAITING; i++) {
        p[i] = peer_open(&f->loop, http_server_port(f->server));
        ask(&p[i], "/", "ann:wrong");
        if (i < LIMIT_CLIENT_LOGINS_WAITING) /* one after the other */
            for (int k = 0; k < 5; k++) uv_run(&f->loop, UV_RUN_NOWAIT);
    }
    assert_true(peer_expect(&p[LIMIT_CLIENT_LOGINS_WAITING], "HTTP/1.1 429"));
    release_pool(f);
    for (int i = 0; i < LIMIT_CLIENT_LOGINS_WAITING; i++) assert_true(peer_expect(&p[i], "HTTP/1.1 401"));
    for (int i = 0; i <= LIMIT_CLIENT_LOGINS_WAITING; i++) peer_close(&p[i]);
}

/* ---------------- reading the file again ---------------- */

static void keep_line(enum log_level level, const char *line, void *arg)
{
    (void)level;
    buf_addf(arg, "%s\n", line);
}

static void reload(struct fixture *f, const char *ini, const char *said)
{
    struct buf lines = { 0 };
    write_file(f, ini);
    logline_set_sink(keep_line, &lines);
    auth_reload(f->auth);
    auth_reload(f->auth); /* while the first one is in progress */
    assert_true(RUN_UNTIL(&f->loop, strstr(buf_cstr(&lines), said)));
    uv_run(&f->loop, UV_RUN_NOWAIT);
    logline_set_sink(NULL, NULL);
    buf_release(&lines);
}

static enum auth_verdict may_snapshot(struct fixture *f, const char *user)
{
    struct denial why = { 0 };
    enum auth_verdict v = auth_call(f->auth, str_c(user), method_by_id(API_METHOD_SNAPSHOT), NULL, &why);
    denial_release(&why);
    return v;
}

static void test_reload(void **state)
{
    struct fixture *f = *state;
    start(f, INI, NULL);
    assert_int_equal(may_snapshot(f, "root"), AUTH_ALLOWED);
    reload(f, "[users]\nroot", "users-kept reason=");
    assert_int_equal(may_snapshot(f, "root"), AUTH_ALLOWED);
    reload(f, "[users]\nann = x, r\n[roles]\nr = *\n", "users-read");
    assert_int_equal(may_snapshot(f, "root"), AUTH_DENIED);
    assert_int_equal(may_snapshot(f, "ann"), AUTH_ALLOWED);
}

/* A password that was changed while its old form was being compared does not let anybody in. */
static void test_reload_during_a_login(void **state)
{
    struct fixture *f = *state;
    start_hashed(f);
    struct login l = { 0 };
    assert_false(login_begin(f->auth, STR("Basic YW5uOmFubg=="), &l)); /* ann:ann */
    login_work(&l);
    assert_true(l.matches);
    struct buf ini = { 0 };
    buf_adds(&ini, "[users]\nann = ");
    matcher_hash(STR("other"), STR("salt"), 1, &ini);
    reload(f, buf_cstr(&ini), "users-read");
    login_end(f->auth, &l);
    assert_true(l.wrong);
    assert_null(l.user.p);
    login_release(&l);
    buf_release(&ini);
}

/* ---------------- who may do what ---------------- */

/* Each method of the RPC: whoever reads need not log in; all others need a login and a permission. */
static void test_every_method(void **state)
{
    struct fixture *f = *state;
    start(f, INI, NULL);
    for (int i = 0; i < API_METHODS; i++) {
        const struct method *m = method_by_id(i);
        struct arena arena = { 0 };
        struct denial why = { 0 };
        void *args = arena_alloc(&arena, m->idl->args->size);
        bool reads = strcmp(m->idl->service, "ReadOnlyScheduler") == 0;
        bool by_role = i == API_METHOD_SET_SECRET || i == API_METHOD_DELETE_SECRET || i == API_METHOD_COPY_SECRETS ||
                       i == API_METHOD_RESTORE_SECRET;
        bool by_job = strcmp(m->idl->service, "AuroraSchedulerManager") == 0 && !by_role;
        assert_true(reads || by_job || by_role || strcmp(m->idl->service, "AuroraAdmin") == 0);
        assert_int_equal(auth_call(NULL, (struct str){ 0 }, m, args, &why), AUTH_ALLOWED);
        assert_int_equal(auth_call(f->auth, (struct str){ 0 }, m, args, &why), reads ? AUTH_ALLOWED : AUTH_LOGIN);
        enum auth_verdict denied = reads ? AUTH_ALLOWED : by_job ? AUTH_NO_JOB : AUTH_DENIED;
        assert_int_equal(auth_call(f->auth, STR("bob"), m, args, &why), denied);
        assert_int_equal(auth_call(f->auth, STR("root"), m, args, &why), by_job ? AUTH_NO_JOB : AUTH_ALLOWED);
        denial_release(&why);
        arena_release(&arena);
    }
}

static void test_gradual_drain(void **state)
{
    struct fixture *f = *state;
    start(f, "[users]\nann = a, oncall\nbob = b\n[roles]\noncall = thrift.AuroraAdmin:drainHosts\n", NULL);
    const struct method *m = method_by_id(API_METHOD_SLA_DRAIN_HOSTS);
    struct api_sla_policy policy = { .count_sla_policy = &(struct api_count_sla_policy){ 0 } };
    struct api_sla_drain_hosts_args args = { .default_sla_policy = &policy };
    struct denial why = { 0 };
    assert_int_equal(auth_call(f->auth, STR("ann"), m, &args, &why), AUTH_ALLOWED);
    assert_int_equal(auth_call(f->auth, STR("bob"), m, &args, &why), AUTH_DENIED);
    policy = (struct api_sla_policy){ .coordinator_sla_policy =
                                          &(struct api_coordinator_sla_policy){ .coordinator_url = STR("http://c") } };
    assert_int_equal(auth_call(f->auth, STR("ann"), m, &args, &why), AUTH_DENIED);
    denial_release(&why);
}

static void test_job_roles(void **state)
{
    struct fixture *f = *state;
    start(f, INI, NULL);
    struct api_job_key key = { .role = STR("www"), .environment = STR("prod"), .name = STR("web") };
    struct api_kill_tasks_args args = { .job = &key };
    const struct method *m = method_by_id(API_METHOD_KILL_TASKS);
    struct denial why = { 0 };
    assert_int_equal(auth_call(f->auth, STR("bob"), m, &args, &why), AUTH_ALLOWED);
    key.role = STR("www2");
    assert_int_equal(auth_call(f->auth, STR("bob"), m, &args, &why), AUTH_DENIED);
    assert_int_equal(auth_call(f->auth, STR("root"), m, &args, &why), AUTH_ALLOWED);
    assert_int_equal(auth_page(f->auth, STR("bob"), "quitquitquit", &why), AUTH_DENIED);
    assert_int_equal(auth_page(f->auth, STR("root"), "quitquitquit", &why), AUTH_ALLOWED);
    assert_int_equal(auth_page(f->auth, (struct str){ 0 }, "quitquitquit", &why), AUTH_LOGIN);
    denial_release(&why);
}

static void test_flags(void **state)
{
    struct fixture *f = *state;
    static const char *const rows[][2] = {
        { "-shiro_realm_modules=INI_AUTHNZ,com.example.Ldap", "flag -shiro_realm_modules: " },
        { "-shiro_after_auth_filter=com.example.Filter", "flag -shiro_after_auth_filter: " },
        { "-shiro_credentials_matcher=com.example.Matcher", "flag -shiro_credentials_matcher: " },
    };
    write_file(f, INI);
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        assert_int_equal(open_auth(f, "-http_authentication_mechanism=BASIC", rows[i][0]), ERR_INVALID);
        assert_non_null(strstr(buf_cstr(&f->err), rows[i][1]));
        buf_reset(&f->err);
        auth_free(f->auth);
        flags_release(&f->flags);
        assert_int_equal(open_auth(f, "-http_authentication_mechanism=NONE", rows[i][0]), 0);
        assert_false(auth_is_on(f->auth));
        auth_free(f->auth);
        flags_release(&f->flags);
    }
    unlink(f->path);
    assert_int_equal(open_auth(f, "-http_authentication_mechanism=BASIC", NULL), ERR_INVALID);
    assert_non_null(strstr(buf_cstr(&f->err), "cannot read "));
}

static void test_names_of_files(void **state)
{
    struct fixture *f = *state;
    start(f, INI, "-private_reads=true");
    struct api_job_key job = { STR("ads"), STR("prod"), STR("db") };
    struct api_volume_transfer backup = { .job = &job, .warning = STR("./a changed"), .lacks = STR("./b is locked") };
    struct arena a = { 0 };

    struct read_filter *owner = read_filter_new(f->auth, STR("root"), method_by_id(API_METHOD_LIST_VOLUMES));
    assert_ptr_equal(read_filter_apply(owner, &api_volume_transfer_desc, &backup, &a), &backup);
    read_filter_free(owner);

    struct read_filter *stranger = read_filter_new(f->auth, STR("bob"), method_by_id(API_METHOD_LIST_VOLUMES));
    const struct api_volume_transfer *shown = read_filter_apply(stranger, &api_volume_transfer_desc, &backup, &a);
    assert_string_equal(shown->warning.p, "the details need the permission to read the data");
    assert_string_equal(shown->lacks.p, shown->warning.p);
    read_filter_free(stranger);
    arena_release(&a);
}

#define GATE_TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        GATE_TEST(test_who),           GATE_TEST(test_hashed),         GATE_TEST(test_client_goes_while_it_waits),
        GATE_TEST(test_too_many_wait), GATE_TEST(test_reload),         GATE_TEST(test_reload_during_a_login),
        GATE_TEST(test_every_method),  GATE_TEST(test_job_roles),      GATE_TEST(test_flags),
        GATE_TEST(test_gradual_drain), GATE_TEST(test_names_of_files),
    };
    return cmocka_run_group_tests_name("admin/api/http: gate", tests, NULL, NULL);
}
