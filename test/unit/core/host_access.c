/* Which Docker parameters and host paths the two lists admit. */
#include "core/jobs/validate.h"
#include "core/launch/docker_parameters.h"
#include "core/launch/host_paths.h"
#include "core/launch/shared_storage.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

/* The parameters are separated by spaces. */
static void expect_parameters(const char *list, bool are_allowed, struct str parameters)
{
    while (parameters.n) {
        struct str value = str_cut(&parameters, ' '), name = str_cut(&value, '=');
        if (docker_parameter_is_allowed(str_c(list), name, value) != are_allowed)
            fail_msg("%s: %.*s=%.*s", list, STR_ARG(name), STR_ARG(value));
    }
}

static void values_are_checked(void **state)
{
    (void)state;
    expect_parameters("harmless", true,
                      STR("init=true user=www-data user=1:2 shm-size=1.5gb cap-drop=ALL cap-add=cap_chown workdir=/ "
                          "workdir=/app/ tmpfs=/run:size=64m,noexec ulimit=memlock=-1:-1 add-host=db:::1 "
                          "add-host=db=::1 tmpfs=/a:size=50%"));
    expect_parameters("harmless", false,
                      STR("privileged=true env-file=a env=A volume=/:/x harmless=1 =1 init= init=yes user=a\0b "
                          "cap-add=ALL cap-add=CHOWN,MKNOD cap-add=cap_net_raw tmpfs=/a:suid tmpfs=/a:rw,dev "
                          "security-opt=seccomp=unconfined ulimit=rtprio=9 ulimit=core=-1 pids-limit=-1 "
                          "workdir=/proc/self/fd/7 workdir=/a/../proc workdir=a tmpfs=/a:size=%"));
    assert_false(docker_parameter_is_allowed(STR("harmless"), (struct str){ 0 }, (struct str){ 0 }));
}

static void names_and_values_are_listed(void **state)
{
    (void)state;
    const char *list = "cap-add, cap-add=IPC_LOCK,label,ulimit=*,sysctl=a=1";
    expect_parameters(list, true, STR("cap-add=KILL cap-add=IPC_LOCK label=a=b ulimit=nice=1 sysctl=a=1"));
    expect_parameters(list, false, STR("init=true cap-add=SYS_ADMIN label-file=a sysctl=a=2"));
}

static void the_defaults_stay_and_come_once(void **state)
{
    (void)state;
    struct arena arena = { 0 };
    struct api_docker_parameter usual = { STR("log-driver"), STR("none") }, own = { STR("init"), STR("true") };
    struct sched_config config = { .allowed_docker_parameters = STR("init"),
                                   .default_docker_parameters = &usual,
                                   .n_default_docker_parameters = 1 };
    struct validation v = { .config = &config, .arena = &arena };
    struct api_docker_container docker = { .parameters = &own, .n_parameters = 1 };
    for (int submission = 0; submission < 2; submission++) {
        assert_true(admit_docker_parameters(&v, &docker));
        assert_int_equal(docker.n_parameters, 2);
        assert_string_equal(docker.parameters[0].name.p, "log-driver");
    }
    arena_release(&arena);
}

/* "ROLE:PATH:MOUNT_POINT:MODE", for a task without an image. */
static bool may_mount(const char *text)
{
    struct str rest = str_c(text);
    struct api_job_key job = { .role = str_cut(&rest, ':') };
    struct api_volume volume = { .host_path = str_cut(&rest, ':'), .has_mode = true };
    volume.container_path = str_cut(&rest, ':');
    volume.mode = str_eq(rest, STR("ro")) ? API_MODE_RO : API_MODE_RW;
    struct api_mesos_container mesos = { .volumes = &volume, .n_volumes = 1 };
    struct api_task_config task = { .job = &job, .container = &(struct api_container){ .mesos = &mesos } };

    struct arena arena = { 0 };
    struct sched_config config = { .allowed_host_paths = STR("harmless,shop:/media/,*:/certs:ro") };
    bool is_admitted = admit_host_paths(&(struct validation){ .config = &config, .arena = &arena }, &task);
    arena_release(&arena);
    return is_admitted;
}

static void a_path_is_allowed_alone_and_for_its_role(void **state)
{
    (void)state;
    assert_true(may_mount("shop:/media:m:rw"));
    assert_true(may_mount("blog:/certs/:m:ro"));
    assert_true(may_mount("blog:/etc/localtime:m:ro"));

    assert_false(may_mount("blog:/media:m:ro"));
    assert_false(may_mount("blog:/certs:m:rw"));
    assert_false(may_mount("blog:/etc/localtime:m:rw"));
    assert_false(may_mount("harmless::m:rw"));
    assert_false(may_mount("shop:/media2:m:rw"));
    assert_false(may_mount("shop:/media/link:m:rw"));
    assert_false(may_mount("shop:/media/..:m:rw"));
    assert_false(may_mount("shop:/media:/etc:rw"));
    assert_false(may_mount("shop:/media:../m:rw"));
}

static void mistakes_in_the_flags_are_found(void **state)
{
    (void)state;
    assert_null(docker_parameters_flag_problem(STR("harmless, cap-add=IPC_LOCK")));
    assert_non_null(docker_parameters_flag_problem(STR("shm_size")));
    assert_non_null(docker_parameters_flag_problem(STR("--init")));
    assert_non_null(docker_parameters_flag_problem(STR("device=")));
    assert_null(host_paths_flag_problem(STR("harmless,*:/a:ro")));
    assert_non_null(host_paths_flag_problem(STR("/a")));
    assert_non_null(host_paths_flag_problem(STR("shop:/a:readonly")));
    assert_null(storage_site_of(STR("/srv/a@b/storage")).host.p);
    assert_non_null(storage_flag_problem(STR("server:/export")));
    assert_non_null(storage_flag_problem(STR("/a@")));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(values_are_checked),
        cmocka_unit_test(names_and_values_are_listed),
        cmocka_unit_test(the_defaults_stay_and_come_once),
        cmocka_unit_test(a_path_is_allowed_alone_and_for_its_role),
        cmocka_unit_test(mistakes_in_the_flags_are_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
