/* The file of -webhook_config, in Aurora's format:
 *
 *   {"targetURL": "http://host:port/path", "timeoutMsec": 500, "headers": {"Producer-Type": "reliable"},
 *    "statuses": ["LOST", "FAILED"]}
 *
 * Without "statuses", or with "*" among them, all changes of tasks are sent. */
#ifndef AURORA_ADMIN_SERVER_CONFIG_WEBHOOK_FILE_H
#define AURORA_ADMIN_SERVER_CONFIG_WEBHOOK_FILE_H

#include "core/json/file.h"
#include "net/http.h"

struct webhook_settings {
    struct str url; /* unset: there is no webhook */
    uint64_t timeout_ms;
    struct http_header *headers;
    uint32_t n_headers;
    uint32_t statuses; /* STATUS_BIT() of those that are sent */
};

/* Strings are in the file's arena. Returns 0 or ERR_INVALID. */
int webhook_file_read(struct webhook_settings *s, struct json_file *f);

#endif
