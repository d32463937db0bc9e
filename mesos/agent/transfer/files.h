/* The current directory as a tar archive, by libarchive. For a process that does nothing else. */
#ifndef AURORA_MESOS_AGENT_TRANSFER_FILES_H
#define AURORA_MESOS_AGENT_TRANSFER_FILES_H

#include "mesos/agent/transfer/cover.h"

#include "core/base/buf.h"
#include "core/launch/dump_script.h"
#include "core/launch/transfer_task.h"

#include <archive.h>
#include <archive_entry.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/stat.h>

/* Of the top directory in an archive. No file system has such names. */
#define LAYOUT_ATTRIBUTE "aurora.layout"
#define LACKS_ATTRIBUTE "aurora.lacks"

struct copy_options {
    int64_t size_mb;           /* of the volume that is filled */
    bool is_live;              /* files may vanish while they are read */
    bool is_backup;            /* it saves all that it can, and reports the rest in copy_result.lacks */
    bool verifies;             /* files_sum is wanted */
    bool for_docker;           /* the volume's group must be able to write it */
    bool keeps_owners;         /* the process may give files away */
    const struct stat *owner;  /* gets all files that are unpacked; NULL: they keep their own */
    const char *layout;        /* TRANSFER_LAYOUT, or NULL */
    const char *excluded;      /* TRANSFER_EXCLUDE, or NULL */
    const struct cover *cover; /* what a dump has, and the archive therefore leaves out; may be NULL */

    /* Outside the volume, and so opened before it becomes the root directory. */
    int scratch_fd;       /* a file without a name, or -1 */
    FILE *users, *groups; /* /etc/passwd and /etc/group, or NULL */
};

/* What a copy lacks, or may lack, although it succeeds. */
enum loss {
    LOSS_DEVICE,
    LOSS_SET_ID,
    LOSS_OWNER,
    LOSS_TOP_OWNER,
    LOSS_PRIVILEGED_ATTRIBUTE,
    LOSS_ATTRIBUTE,
    LOSS_ACL,
    LOSS_ACL_ENTRY,
    LOSS_ACL_ID,
    LOSS_HOLES,
    LOSS_ZERO_END,
    N_LOSSES
};

/* In memory that the parent process shares. */
struct copy_result {
    _Atomic int64_t expected_bytes;
    uint64_t files_sum; /* of names, types, owners, modes, times and contents, in any order and with any holes */
    int64_t listing;    /* listing.h; 0: none */
    uint64_t losses[N_LOSSES];
    char first_loss[128]; /* the name of its entry */
    char remark[DUMP_WARNING_BYTES];
    char directories[DUMP_DIRECTORIES_BYTES + 1]; /* see DUMP_DIRECTORIES_MARK */
    char layout[TRANSFER_LAYOUT_BYTES + 1];       /* of the archive that was unpacked */
    char lacks[TRANSFER_LACKS_BYTES + 1];         /* what the archive lacks, and why; empty: it is whole */
    char error[768];                              /* the first one */
};

/* With fd -1, it only computes files_sum. */
bool files_pack(int fd, const struct copy_options *o, struct copy_result *r);
/* Returns when the files are on the disk. */
bool files_unpack(int fd, const struct copy_options *o, struct copy_result *r);
/* Whether so many more bytes leave the disk its reserve, which is for the agent and the other volumes. */
bool disk_has_room(const char *path, int64_t bytes);

/* ---- metadata.c ---- */

/* Sets the attributes, mode and ACLs of an open file, and the time of a directory. */
bool metadata_restore(int fd, struct archive_entry *e, const struct copy_options *o, struct copy_result *r);
/* The same with the owner, for the volume's own directory, which stays writable for its job. */
bool metadata_restore_top(int fd, struct archive_entry *e, const struct copy_options *o, struct copy_result *r);

/* ---- entry.c ---- */

/* Whether a copy leaves out this path, which begins with "./": its dump covers it, or `exclude` names it. */
bool copy_leaves_out(const struct copy_options *o, const char *path);
/* Removes what could give privileges. Returns false if the whole entry is left out. */
bool entry_make_harmless(struct archive_entry *e, struct copy_result *r);
/* Whether it is the directory of the volume itself. */
bool entry_is_top(struct archive_entry *e);
/* Whether a header was read or written. A name that is not in the locale's encoding keeps its bytes. */
bool entry_header_ok(struct archive *a, int status);
/* `e` may be NULL. */
void copy_note(struct copy_result *r, enum loss loss, struct archive_entry *e);
/* Adds a file to r->lacks. */
void copy_note_omission(struct copy_result *r, const char *path, const char *why);
/* Appends the losses, or nothing. */
void copy_write_warning(const struct copy_result *r, struct buf *out);
/* These set r->error and return false. `e` may be NULL. */
bool copy_fail(struct copy_result *r, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
bool entry_fail(struct copy_result *r, const char *action, struct archive_entry *e, struct archive *a);
bool entry_fail_errno(struct copy_result *r, const char *action, struct archive_entry *e);

#endif
