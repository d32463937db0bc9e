/* Reads the secrets of a task: from -secrets_dir, in libuv's pool, or else from the store. See docs/secrets.md. */
#ifndef AURORA_ADMIN_SERVER_SECRET_FILES_H
#define AURORA_ADMIN_SERVER_SECRET_FILES_H

#include "admin/server/config/secret_keys.h"
#include "core/sched/sched.h"

#include <uv.h>

/* Must stay valid until the loop has ended. */
struct secret_files {
    uv_loop_t *loop;
    const char *directory; /* NULL: the flag is not set */
    const struct secret_keys *keys;
    const struct sched *sched;
    void (*on_read)(const struct secret_read *result, void *arg);
    void *arg;

    /* The read in flight */
    bool busy;
    uv_work_t work;
    struct secret_read read;
    struct stored_value *stored; /* for each of its secrets */
    bool has_keys;
    struct arena arena;
};

/* Copies the request and calls on_read() later. While an earlier read hangs, it drops the request, which times out. */
void secret_files_read(struct secret_files *f, const struct secret_read *request);

/* The value that the content of a file stands for, with the rules that also apply to a value that is set. `content` is
 * followed by a NUL. Returns NULL, or the end of a sentence about the secret. */
const char *secret_value_of(struct str content, struct str *ret, struct arena *a);

#endif
