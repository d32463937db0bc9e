#include "admin/server/certificates/lego.h"

#include "admin/server/config/settings.h"
#include "admin/server/process/child.h"
#include "net/url.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { TIME_LIMIT_SECS = 180, OPEN_DIRECTORIES = 8 };

static struct lego_result not_started(const char *what, int error, struct arena *a)
{
    return (struct lego_result){ .outcome = CERTIFICATE_NOT_ASKED,
                                 .error =
                                     arena_strf(a, "The leading scheduler cannot %s: %s.", what, strerror(error)) };
}

/* ---------------- files ---------------- */

/* Creates the directories on its way too. Returns 0 or an errno. */
static int write_file(const char *home, const char *name, struct str text, struct arena *a)
{
    char *path = (char *)arena_textf(a, "%s/%s", home, name);
    for (char *slash = path + strlen(home); (slash = strchr(slash + 1, '/'));) {
        *slash = 0;
        if (mkdir(path, 0700) != 0) return errno;
        *slash = '/';
    }

    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0) return errno;
    int error = write(fd, text.p, text.n) == (ssize_t)text.n ? 0 : ENOSPC;
    close(fd);
    return error;
}

/* lego would make another key if it found none at this path. */
static const char *account_key_name(const struct lego_order *order, struct arena *a)
{
    struct url_server server;
    bool is_url = url_read_server(str_c(order->directory), &server);
    assert(is_url);

    char *authority = (char *)arena_str(a, server.authority).p;
    for (char *colon; (colon = strchr(authority, ':'));) *colon = '_';
    return arena_textf(a, "accounts/%s/%s/keys/%s.key", authority, order->email, order->email);
}

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *place)
{
    (void)st, (void)type, (void)place;
    return remove(path);
}

/* ---------------- the process ---------------- */

/* Returns 0 or an errno. */
static int start_lego(const struct lego_order *order, const char *home, struct child *lego, struct arena *a)
{
    const char *argv[] = { "lego",
                           arena_textf(a, "--server=%s", order->directory),
                           arena_textf(a, "--email=%s", order->email),
                           "--accept-tos",
                           arena_textf(a, "--path=%s", home),
                           arena_textf(a, "--csr=%s/request.pem", home),
                           "--filename=host",
                           "--http",
                           arena_textf(a, "--http.webroot=%s", home),
                           "run",
                           NULL };

    static const char *const none[] = { NULL }, *const inherited[] = { "LEGO_CA_", NULL };
    return child_start(lego, argv, child_environment(none, inherited, a));
}

static struct lego_result await_lego(const char *home, struct child *lego, struct arena *a)
{
    struct buf chain = { 0 };
    bool has_succeeded = child_finish(lego);

    struct lego_result result = { .outcome = CERTIFICATE_REJECTED };
    if (lego->was_stopped)
        result.error = arena_strf(a, "The CA has not completed the order within %d seconds.", TIME_LIMIT_SECS);
    else if (!has_succeeded || settings_read_file(arena_textf(a, "%s/certificates/host.crt", home), &chain, NULL) != 0)
        result = lego_explain(buf_cstr(&lego->messages), a);
    else
        result =
            (struct lego_result){ .outcome = CERTIFICATE_OBTAINED, .chain = arena_str(a, str_c(buf_cstr(&chain))) };

    buf_release(&lego->messages);
    buf_release(&chain);
    return result;
}

static struct lego_result run_in(const struct lego_order *order, const char *home, struct arena *a)
{
    int error = write_file(home, account_key_name(order, a), order->account_key, a);
    if (!error) error = write_file(home, "request.pem", order->request, a);
    if (error) return not_started("write the files for lego", error, a);

    struct child lego = { .is_cancelled = order->is_cancelled, .limit_secs = TIME_LIMIT_SECS };
    error = start_lego(order, home, &lego, a);
    if (error) return not_started("run lego, which must be installed on every scheduler", error, a);
    return await_lego(home, &lego, a);
}

struct lego_result lego_run(const struct lego_order *order, struct arena *a)
{
    /* systemd keeps the unit's runtime directory in memory, and removes it even after a crash. */
    const char *parent = getenv("RUNTIME_DIRECTORY");
    if (!parent || access(parent, W_OK) != 0) parent = getenv("TMPDIR");
    if (!parent || !*parent) parent = "/tmp";

    char *home = (char *)arena_textf(a, "%s/aurora-lego-XXXXXX", parent);
    if (!mkdtemp(home)) return not_started("create a temporary directory", errno, a);
    struct lego_result result = run_in(order, home, a);
    (void)nftw(home, remove_entry, OPEN_DIRECTORIES, FTW_DEPTH | FTW_PHYS);
    return result;
}
