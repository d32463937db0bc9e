/* The current directory as a tar archive, by libarchive. For a process that does nothing else. */
#ifndef AURORA_MESOS_TRANSFER_FILES_H
#define AURORA_MESOS_TRANSFER_FILES_H

#include <archive.h>
#include <archive_entry.h>
#include <stdbool.h>
#include <stdint.h>

struct copy_options {
    int64_t size_mb;   /* of the volume that is filled */
    bool is_live;      /* files may vanish while they are read */
    bool verifies;     /* files_sum is wanted */
    bool for_docker;   /* the volume's group must be able to write it */
    bool keeps_owners; /* the process may give files away */
};

/* In memory that the parent process shares. */
struct copy_result {
    _Atomic int64_t expected_bytes;
    uint64_t files_sum; /* of names, types, owners, modes, times and contents, in any order and with any holes */
    uint64_t n_devices, n_privileged, n_disowned; /* entries that were left out or changed */
    char error[768];                              /* the first one */
};

/* With fd -1, it only computes files_sum. */
bool files_pack(int fd, const struct copy_options *o, struct copy_result *r);
/* Returns when the files are on the disk. */
bool files_unpack(int fd, const struct copy_options *o, struct copy_result *r);

/* ---- entry.c ---- */

/* Removes what could give privileges. Returns false if the whole entry is left out. */
bool entry_make_harmless(struct archive_entry *e, struct copy_result *r);
/* Whether it is the directory of the volume itself. */
bool entry_is_top(struct archive_entry *e);
/* Whether a header was read or written. A name that is not in the locale's encoding keeps its bytes. */
bool entry_header_ok(struct archive *a, int status);
/* Both set r->error and return false. `e` may be NULL. */
bool copy_fail(struct copy_result *r, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
bool entry_fail(struct copy_result *r, const char *action, struct archive_entry *e, struct archive *a);

#endif
