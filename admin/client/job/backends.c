#include "admin/client/job/backends.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

enum { RELOAD_TIMEOUT_MS = 30000, RELOAD_POLL_MS = 5, EXIT_NO_SHELL = 127 };

/* 0: the instance has no such port. */
static int32_t find_port(const struct api_job_endpoint *e, const char *name)
{
    if (!name && e->n_ports == 1) return e->ports[0];
    for (uint32_t i = 0; i < e->n_ports; i++)
        if (str_eq(e->ports_keys[i], str_c(name ? name : "http"))) return e->ports[i];
    return 0;
}

/* Agents choose their own names, which must not become directives of the load balancer. */
static bool is_host_name(struct str host)
{
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_:";
    for (uint32_t i = 0; i < host.n; i++)
        if (!memchr(allowed, host.p[i], sizeof(allowed) - 1)) return false;
    return host.n > 0;
}

static bool render_server(const struct api_job_endpoint *e, const struct backend_style *style, struct buf *out,
                          struct buf *problem)
{
    int32_t port = find_port(e, style->port);
    if (!port && !problem->len)
        buf_addf(problem, "Instance %d has no port named '%s'; choose one with --port.", e->instance_id,
                 style->port ? style->port : "http");
    if (!is_host_name(e->host) && !problem->len)
        buf_addf(problem, "The agent of instance %d has an invalid host name.", e->instance_id);
    if (!port || !is_host_name(e->host)) return false;

    bool is_nginx = strcmp(style->format, "nginx") == 0, is_ipv6 = memchr(e->host.p, ':', e->host.n) != NULL;
    if (is_nginx) buf_adds(out, "server ");
    if (strcmp(style->format, "haproxy") == 0) buf_addf(out, "    server instance%d ", e->instance_id);
    buf_addf(out, is_ipv6 ? "[%.*s]:%d" : "%.*s:%d", STR_ARG(e->host), port);
    buf_adds(out, is_nginx ? ";\n" : "\n");
    return true;
}

bool backends_render(const struct api_job_endpoints_result *r, const struct backend_style *style, struct buf *out,
                     struct buf *problem)
{
    if (strcmp(style->format, "haproxy") == 0) buf_addf(out, "backend %s\n", style->name);
    uint32_t servers = 0;
    for (uint32_t i = 0; i < r->n_endpoints; i++) servers += render_server(&r->endpoints[i], style, out, problem);

    /* A report that most of a service is gone is more often wrong than right, and the rest could not carry the load. */
    for (uint32_t i = 0; r->n_reported_lost > r->n_endpoints && i < r->n_reported_lost; i++)
        servers += render_server(&r->reported_lost[i], style, out, problem);

    /* nginx rejects an upstream without servers. */
    if (!servers && strcmp(style->format, "nginx") == 0) buf_adds(out, "server 127.0.0.1:1 down;\n");
    return servers || !problem->len;
}

/* Returns 0 or an errno. */
static int write_durably(int fd, const struct buf *text, mode_t mode)
{
    for (size_t done = 0; done < text->len;) {
        ssize_t n = write(fd, text->data + done, text->len - done);
        if (n < 0) return errno;
        done += (size_t)n;
    }
    return fchmod(fd, mode) != 0 || fsync(fd) != 0 ? errno : 0;
}

enum status backends_write(const char *path, const struct buf *text)
{
    struct stat old;
    bool exists = stat(path, &old) == 0;
    if (exists && !S_ISREG(old.st_mode)) return fail(STATUS_FAILED, "Cannot replace %s: not a regular file", path);

    char *resolved = realpath(path, NULL); /* a symbolic link stays one */
    const char *target = resolved ? resolved : path;
    struct buf temporary = { 0 };
    buf_addf(&temporary, "%s.XXXXXX", target);
    (void)buf_cstr(&temporary);

    int fd = mkstemp((char *)temporary.data);
    int err = fd < 0 ? errno : write_durably(fd, text, exists ? old.st_mode & 0777 : 0644);
    if (fd >= 0 && close(fd) != 0 && !err) err = errno;
    if (!err && rename(buf_cstr(&temporary), target) != 0) err = errno;
    if (err && fd >= 0) (void)unlink(buf_cstr(&temporary));

    buf_release(&temporary);
    free(resolved);
    return err ? fail(STATUS_FAILED, "Cannot write %s: %s", path, strerror(err)) : STATUS_OK;
}

enum status backends_reload(const char *command)
{
    pid_t pid = fork();
    if (pid < 0) return fail(STATUS_FAILED, "Cannot run the reload command: %s", strerror(errno));
    if (pid == 0) {
        (void)setpgid(0, 0);
        execl("/bin/sh", "sh", "-c", command, (char *)NULL);
        _exit(EXIT_NO_SHELL);
    }

    int status = 0;
    for (int64_t deadline = client_now_ms() + RELOAD_TIMEOUT_MS; waitpid(pid, &status, WNOHANG) == 0;) {
        if (client_now_ms() >= deadline) {
            (void)kill(-pid, SIGKILL);
            (void)waitpid(pid, &status, 0);
            return fail(STATUS_FAILED, "The reload command was killed after %d s.", RELOAD_TIMEOUT_MS / 1000);
        }
        (void)poll(NULL, 0, RELOAD_POLL_MS);
    }
    if (WIFSIGNALED(status))
        return fail(STATUS_FAILED, "The reload command was killed by signal %d.", WTERMSIG(status));
    if (WEXITSTATUS(status))
        return fail(STATUS_FAILED, "The reload command exited with status %d.", WEXITSTATUS(status));
    return STATUS_OK;
}
