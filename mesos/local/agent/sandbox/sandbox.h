/* The folder in which a command runs, with the layout, the owner and the error messages of a Mesos agent. All calls
 * block, which is acceptable for a few local files. */
#ifndef AURORA_MESOS_LOCAL_SANDBOX_H
#define AURORA_MESOS_LOCAL_SANDBOX_H

#include "core/base/rng.h"
#include "mesos/local/master/master.h"

#include <sys/types.h>

struct sandbox {
    char *path;     /* absolute; malloc'ed */
    char *parent;   /* for a task of a group, the sandbox of its executor, which belongs to mesos-local; else NULL */
    char *scratch;  /* the work directory of sandbox_make_in_memory(); else NULL */
    bool is_sealed; /* no other user of the host, not even its owner, can reach it; set it before sandbox_make() */
    bool has_user;  /* otherwise the command runs as the user of mesos-local */
    uid_t uid;
    gid_t gid;
};

/* Creates a folder for a new run of t, and the link `latest` to it. The user owns the folder; NULL means the user of
 * mesos-local. ERR_NOT_FOUND if there is no such user, or ERR_IO, both with a message in err_text. */
int sandbox_make(struct sandbox *s, const char *work_dir, const struct task *t, const char *user, struct rng *rng,
                 struct buf *err_text);
/* The same on a file system in memory, for a task that must run on a full disk. sandbox_release() removes it. */
int sandbox_make_in_memory(struct sandbox *s, const struct task *t, const char *user, struct rng *rng,
                           struct buf *err_text);
/* The path of a directory beside the sandbox that only the user of mesos-local can enter. It is created if it is
 * missing. NULL on failure. The caller frees it. */
char *sandbox_private_directory(const struct sandbox *s);
/* Opens an output file of the command for appending, and creates it if it is missing. Returns -1 on failure. */
int sandbox_open_output(const struct sandbox *s, const char *name);
/* Appends to the command's stderr. */
void sandbox_complain(const struct sandbox *s, const char *format, ...) __attribute__((format(printf, 2, 3)));
void sandbox_release(struct sandbox *s);

#endif
