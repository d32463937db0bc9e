/* aurora-scheduler: reads the command line and runs the loop. Only this file prints to standard output and decides on
 * the exit status. */
#include "admin/api/rpc/request_pool.h"
#include "admin/server/app.h"

#include "admin/server/process/logsink.h"
#include "admin/tools/logtool.h"
#include "admin/tools/passwordtool.h"
#include "admin/server/process/memory.h"
#include "admin/tools/grouptool.h"
#include "admin/tools/recoverytool.h"
#include "admin/tools/restictool.h"
#include "build_info.h"
#include "core/base/logline.h"
#include "core/base/mask.h"

#include <assert.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* The level that -vlog and GLOG_v ask for; the more verbose one wins. */
static enum log_level wanted_level(const struct flags *f)
{
    struct str vlog = flag_str(f, FLAG_vlog);
    const char *glog = getenv("GLOG_v");
    if (glog && atoi(glog) > 0) return LOG_DEBUG;
    if (str_eq(vlog, STR("FINE")) || str_eq(vlog, STR("FINER")) || str_eq(vlog, STR("FINEST"))) return LOG_DEBUG;
    if (str_eq(vlog, STR("WARNING"))) return LOG_WARN;
    return str_eq(vlog, STR("SEVERE")) ? LOG_ERROR : LOG_INFO;
}

static void log_start(const struct flags *f)
{
    struct buf b = { 0 };
    logline(LOG_INFO, "starting", "version=%s revision=%s pid=%d", BUILD_VERSION, BUILD_REVISION, (int)getpid());
    for (int id = 0; id < FLAG_COUNT; id++) {
        const char *warning = flag_warning(f, (enum flag_id)id, &b);
        if (warning) logline(LOG_WARN, "flag", "%s", warning);
        if (f->v[id].given)
            logline(LOG_INFO, "flag", "-%s=%.*s", flag_name((enum flag_id)id),
                    STR_ARG(flag_shown(f, (enum flag_id)id)));
    }
    buf_release(&b);
}

static void complain(struct buf *err_text)
{
    mask_url_credentials(err_text);
    (void)fprintf(stderr, "aurora-scheduler: %s\n", buf_cstr(err_text));
}

/* Prints the addresses, for users and for scripts that let the system choose the ports. */
static void announce(const struct app *a)
{
    printf("aurora-scheduler http=%s libprocess=%s", a->http_address, a->libprocess_address);
    if (a->thrift) printf(" thrift_port=%u", http_server_port(a->thrift));
    if (a->https) printf(" https_port=%u", a->https_port);
    if (a->dns) printf(" dns_port=%u", dns_port_number(a->dns));
    printf("\n");
    (void)fflush(stdout);
    logline(LOG_INFO, "listening", "http=%s libprocess=%s", a->http_address, a->libprocess_address);
}

static int run(const struct flags *f, struct settings *settings, struct buf *err_text)
{
    uv_loop_t loop = { 0 };
    struct app app = { 0 };
    int err = uv_loop_init(&loop);
    assert(!err);
    logline_set_level(wanted_level(f));
    log_start(f);
    err = app_start(&app, &loop, f, settings, err_text);
    if (!err)
        announce(&app);
    else
        app_stop(&app, 1, "startup failed");
    uv_run(&loop, UV_RUN_DEFAULT);
    app_free(&app);
    int closed = uv_loop_close(&loop);
    assert(closed == 0);
    logsink_close();
    if (err) complain(err_text);
    return app.exit_status;
}

static int print_help(void)
{
    struct buf b = { 0 };
    flags_help(&b);
    int err = fwrite(b.data, 1, b.len, stdout) == b.len && fflush(stdout) == 0 ? 0 : 1;
    buf_release(&b);
    return err;
}

static int print_version(void)
{
    return printf("aurora-scheduler %s\n", BUILD_VERSION) < 0 || fflush(stdout) != 0;
}

static bool asks_for_version(int argc, char **argv)
{
    return argc == 2 && (strcmp(argv[1], "--version") == 0 || strcmp(argv[1], "-version") == 0);
}

int main(int argc, char **argv)
{
    struct flags flags = { 0 };
    struct settings settings = { 0 };
    struct buf err = { 0 };
    int status = 1;
    (void)signal(SIGPIPE, SIG_IGN);
    memory_setup();
    request_pool_setup();
    if (asks_for_version(argc, argv)) return print_version();
    if (recoverytool_wants(argc, (const char *const *)argv))
        return recoverytool(argc, (const char *const *)argv, stdout, stderr);
    if (grouptool_wants(argc, (const char *const *)argv))
        return grouptool(argc, (const char *const *)argv, stdout, stderr);
    if (argc > 1 && strcmp(argv[1], "log") == 0)
        return (int)logtool(argc - 2, (const char *const *)argv + 2, stdout, stderr);
    if (argc > 1 && strcmp(argv[1], "restic") == 0) return restictool(argv + 2);
    if (argc == 2 && strcmp(argv[1], "hash-password") == 0) return passwordtool(stdin, stdout, stderr);
    /* Reading the settings can cause warnings. */
    logsink_open(STDERR_FILENO, logsink_is_journal(STDERR_FILENO, getenv("JOURNAL_STREAM")));
    if (flags_parse(&flags, argc, (const char *const *)argv, settings_read_file, NULL, &err) != 0)
        complain(&err);
    else if (flags.help)
        status = print_help();
    else if (settings_from_flags(&settings, &flags, &err) != 0)
        complain(&err);
    else
        status = run(&flags, &settings, &err);
    logsink_close();
    settings_release(&settings);
    flags_release(&flags);
    buf_release(&err);
    return status;
}
