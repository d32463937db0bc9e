/* Placeholders in args, entrypoints and the templates of files and variables, which are expanded for each launch:
 *
 *     %host%  %instance%  %job%  %port:NAME%  %host_port:NAME%  %secret:NAME%
 *
 * Any other text with a percent sign stays as it is. Values are not searched for further placeholders. */
#ifndef AURORA_CORE_LAUNCH_PLACEHOLDERS_H
#define AURORA_CORE_LAUNCH_PLACEHOLDERS_H

#include "core/launch/task_secrets.h"

enum placeholder_kind {
    PLACEHOLDER_HOST,
    PLACEHOLDER_INSTANCE,
    PLACEHOLDER_JOB,       /* role/environment/name */
    PLACEHOLDER_PORT,      /* the port to listen on, like $PORT_name */
    PLACEHOLDER_HOST_PORT, /* the port that clients use; it differs for a mapped port */
    PLACEHOLDER_SECRET,
};

struct placeholder {
    enum placeholder_kind kind;
    struct str name;  /* of the port or the secret */
    struct str whole; /* with both percent signs */
};

/* Finds the first placeholder in *rest, which then holds the text after it. */
bool placeholder_next(struct str *rest, struct placeholder *ret);
bool placeholders_name_secret(struct str text);

struct placeholder_port {
    struct str name;
    int32_t host_port;
};

struct placeholder_values {
    const struct api_job_key *job;
    const struct api_command_task *command; /* for its mapped ports */
    int32_t instance;
    struct str host;
    const struct placeholder_port *ports;
    uint32_t n_ports;
    struct secret_list secrets; /* with values; leave it empty except for secret content */
};

/* A placeholder for a port or a secret that `values` lacks stays as it is. Validation has rejected those. */
struct str placeholders_expand(struct str text, const struct placeholder_values *values, struct arena *a);

#endif
