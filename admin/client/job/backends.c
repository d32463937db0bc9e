#include "admin/client/job/backends.h"
#include "core/thrift/reported_lost.h"
#include "net/file_draft.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <unistd.h>

enum { RELOAD_TIMEOUT_MS = 30000, RELOAD_POLL_MS = 5, EXIT_NO_SHELL = 127, MAX_ACL_BYTES = 4096 };
#define ACL_ATTRIBUTE "system.posix_acl_access"

/* The index of the port with this name, or -1. */
static int index_of_port(const struct api_job_endpoint *e, const char *name)
{
    for (uint32_t i = 0; i < e->n_ports; i++)
        if (str_eq(e->ports_keys[i], str_c(name))) return (int)i;
    return -1;
}

/* The index of the port to list, or -1. */
static int choose_port(const struct api_job_endpoint *e, const struct backend_style *style)
{
    if (style->port) return index_of_port(e, style->port);

    /* An update that adds a port does not change the choice. */
    int listed = index_of_port(e, style->listed_port);
    if (listed >= 0) return listed;

    if (e->n_ports == 1) return 0;
    return index_of_port(e, "http");
}

/* Keeps the name of the listed port for as long as an instance has that port. */
static void note_listed_port(const struct api_job_endpoints_result *r, struct backend_style *style)
{
    for (uint32_t i = 0; i < r->n_endpoints; i++)
        if (index_of_port(&r->endpoints[i], style->listed_port) >= 0) return;

    /* During an update, the instances with a single port are the ones that say which port is meant. */
    struct str name = { 0 };
    for (const struct api_job_endpoint *e = r->endpoints; e && e < r->endpoints + r->n_endpoints; e++) {
        int chosen = choose_port(e, style);
        if (chosen >= 0 && (!name.p || e->n_ports == 1)) name = e->ports_keys[chosen];
    }
    if (name.p) (void)snprintf(style->listed_port, sizeof(style->listed_port), "%.*s", STR_ARG(name));
}

/* Agents choose their own names, which must not become directives of the load balancer. */
static bool is_host_name(struct str host)
{
    return str_is_alnum_or(host, ".-_:");
}

struct rendering {
    struct backend_style *style;
    struct buf *out, *problem;
    uint32_t n_usable, n_unresolved;
};

static void render_server(struct rendering *to, const struct api_job_endpoint *e)
{
    struct backend_style *style = to->style;
    int port = choose_port(e, style);
    if (port < 0 && !to->problem->len)
        buf_addf(to->problem, "Instance %d has no port named '%s'; choose one with --port.", e->instance_id,
                 style->port ? style->port : "http");
    if (!is_host_name(e->host) && !to->problem->len)
        buf_addf(to->problem, "The agent of instance %d has an invalid host name.", e->instance_id);
    if (port < 0 || !is_host_name(e->host)) return;

    /* A name that does not resolve stays visible, in a form that the load balancer accepts. */
    bool is_nginx = strcmp(style->format, "nginx") == 0, is_haproxy = strcmp(style->format, "haproxy") == 0;
    struct str host = e->host;
    bool is_usable = !(is_nginx || is_haproxy) || agent_names_resolve(&style->names, &host);
    if (!is_usable && !to->problem->len)
        buf_addf(to->problem, "Instance %d gets no requests: %.*s does not resolve.", e->instance_id, STR_ARG(host));
    to->n_usable += is_usable;
    to->n_unresolved += !is_usable;

    if (is_nginx) buf_adds(to->out, is_usable ? "server " : "# server ");
    if (is_haproxy) buf_addf(to->out, "    server instance%d ", e->instance_id);
    buf_addf(to->out, memchr(host.p, ':', host.n) ? "[%.*s]:%d" : "%.*s:%d", STR_ARG(host), e->ports[port]);
    if (is_haproxy && !is_usable) buf_adds(to->out, " init-addr libc,none");
    buf_adds(to->out, is_nginx ? ";\n" : "\n");
}

enum backends_outcome backends_render(const struct api_job_endpoints_result *r, struct backend_style *style,
                                      struct buf *out, struct buf *problem)
{
    struct rendering to = { .style = style, .out = out, .problem = problem };
    note_listed_port(r, style);
    if (strcmp(style->format, "haproxy") == 0) buf_addf(out, "backend %s\n", style->name);
    for (uint32_t i = 0; i < r->n_endpoints; i++) render_server(&to, &r->endpoints[i]);

    bool keeps_lost = reported_lost_still_serve(r->n_reported_lost, r->n_endpoints);
    for (uint32_t i = 0; keeps_lost && i < r->n_reported_lost; i++) render_server(&to, &r->reported_lost[i]);
    if (to.n_usable) return BACKENDS_OK;

    /* nginx rejects an upstream without servers. */
    if (strcmp(style->format, "nginx") == 0) buf_adds(out, "server 127.0.0.1:1 down;\n");
    if (to.n_unresolved) return style->names.lacks_name_server ? BACKENDS_NO_NAME_SERVER : BACKENDS_OK;
    return problem->len ? BACKENDS_NONE_FITS : BACKENDS_OK;
}

/* Gives the new file the owner, group and access control list of the old one. Only root may change the owner, but a
 * member may keep the group. */
static void copy_access(int fd, const char *path, const struct stat *old)
{
    static bool warned;
    if (fchown(fd, old->st_uid, old->st_gid) != 0) {
        bool has_group = fchown(fd, (uid_t)-1, old->st_gid) == 0;
        if (!warned) warn("Not permitted to keep the %s of %s.", has_group ? "owner" : "owner and group", path);
        warned = true;
    }

    char acl[MAX_ACL_BYTES];
    ssize_t n = getxattr(path, ACL_ATTRIBUTE, acl, sizeof(acl));
    if (n > 0 && fsetxattr(fd, ACL_ATTRIBUTE, acl, (size_t)n, 0) != 0)
        warn("Cannot keep the access control list of %s: %s", path, strerror(errno));
}

enum status backends_write(const char *path, const struct buf *text)
{
    struct stat old;
    bool exists = stat(path, &old) == 0;
    if (exists && !S_ISREG(old.st_mode)) return fail(STATUS_FAILED, "Cannot replace %s: not a regular file", path);

    char *resolved = realpath(path, NULL); /* a symbolic link stays one */
    const char *target = resolved ? resolved : path;
    struct arena a = { 0 };
    struct file_draft draft = file_draft_create((char *)arena_textf(&a, "%s.XXXXXX", target));
    if (!draft.error && exists) copy_access(draft.fd, target, &old);
    file_draft_add(&draft, text->data, text->len);
    if (!draft.error && fchmod(draft.fd, exists ? old.st_mode & 0777 : 0644) != 0) draft.error = errno;
    int err = file_draft_publish(&draft, target, DURABLE_CONTENT);

    arena_release(&a);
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
