/* Turns flags into the settings of the modules: reads the files that flags name, compiles patterns, and checks
 * everything before anything is opened. */
#ifndef AURORA_ADMIN_SERVER_CONFIG_SETTINGS_H
#define AURORA_ADMIN_SERVER_CONFIG_SETTINGS_H

#include "admin/server/config/flags.h"
#include "admin/server/config/notify_file.h"
#include "admin/server/config/secret_keys.h"
#include "admin/server/config/webhook_file.h"
#include "mesos/executors.h"

struct environment_pattern;

struct settings {
    struct sched_config sched; /* the caller sets the seed */
    struct executors *executors;
    struct str master_authorization, agent_authorization; /* HTTP header values; unset: none */
    struct str principal, secret;                         /* of framework_authentication_file; unset: none */
    struct str hostname;                                  /* advertised */
    struct webhook_settings webhook;
    struct notify_settings notify;
    struct secret_keys secret_keys;
    struct environment_pattern *environment;
    const struct flags *flags;
    struct arena arena;
};

/* Blocks (start-up only). ERR_INVALID with one line in err_text. f must outlive *s. settings_release() in any case. */
int settings_from_flags(struct settings *s, const struct flags *f, struct buf *err_text);
void settings_release(struct settings *s);
/* Whether -zk_endpoints is given, so that this may be one of several schedulers. */
bool settings_zookeeper(const struct flags *f);

/* Appends a whole file; ERR_NOT_FOUND, ERR_TOO_BIG (LIMIT_CONFIG_FILE_BYTES), ERR_IO. Fits flags_read_file. */
int settings_read_file(const char *path, struct buf *out, void *arg);

#endif
