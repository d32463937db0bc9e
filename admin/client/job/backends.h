/* The endpoints of a job as the configuration of a load balancer. */
#ifndef AURORA_ADMIN_CLIENT_JOB_BACKENDS_H
#define AURORA_ADMIN_CLIENT_JOB_BACKENDS_H

#include "admin/client/lib/client.h"

#include "api.gen.h"

struct backend_style {
    const char *format; /* "text", "nginx" or "haproxy" */
    const char *name;   /* of the HAProxy backend */
    const char *port;   /* NULL: an instance's only port, or else "http" */
};

/* Appends the whole file. Instances that cannot be listed are left out, and `problem` says why; returns false if that
 * leaves none of them. */
bool backends_render(const struct api_job_endpoints_result *r, const struct backend_style *style, struct buf *out,
                     struct buf *problem);
/* Replaces the file atomically, and keeps its permissions. */
enum status backends_write(const char *path, const struct buf *text);
/* Runs a shell command and waits for it, for a bounded time. */
enum status backends_reload(const char *command);

#endif
