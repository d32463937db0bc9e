/* The file of -notify_config: one receiver, or a list of them.
 *
 *   {"url": "https://chat.example.com/hooks/abc", "after": "2m", "jobs": ["shop/prod/web"]}
 *
 * The URL is a secret. It may stand in the wrong place, so no error quotes a value. */
#ifndef AURORA_ADMIN_SERVER_CONFIG_NOTIFY_FILE_H
#define AURORA_ADMIN_SERVER_CONFIG_NOTIFY_FILE_H

#include "core/json/file.h"

enum notify_format {
    NOTIFY_JSON, /* the text, and the facts in further fields */
    NOTIFY_SLACK,
    NOTIFY_MATTERMOST,
    NOTIFY_DISCORD,
    NOTIFY_GOOGLE_CHAT,
    NOTIFY_TEAMS,
    NOTIFY_HEARTBEAT, /* no messages, but a GET each minute while the cluster can run tasks */
    NOTIFY_FORMATS
};

struct notify_receiver {
    int32_t id; /* a hash of the URL and the patterns, so it is the same on every scheduler */
    enum notify_format format;
    struct str url;
    int64_t after_ms;
    struct str *jobs; /* patterns for fnmatch(), each with three parts */
    uint32_t n_jobs;  /* 0: all problems, also those of the cluster */
};

struct notify_settings {
    struct notify_receiver *receivers;
    uint32_t n;
};

/* The result is in the file's arena. Returns 0 or ERR_INVALID. */
int notify_file_read(struct notify_settings *s, struct json_file *f);

#endif
