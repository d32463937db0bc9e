/* -offsite_file: variables for restic, with the syntax of core/base/env_file.h. */
#ifndef AURORA_ADMIN_SERVER_CONFIG_OFFSITE_FILE_H
#define AURORA_ADMIN_SERVER_CONFIG_OFFSITE_FILE_H

#include "core/base/env_file.h"
#include "core/platform/backup/offsite/offsite.h"

#define OFFSITE_DOUBTFUL_PASSWORD                                                                                      \
    "a shell may read RESTIC_PASSWORD differently, and no command in it is run; write the password in single quotes"

struct offsite_file {
    struct env_file variables;
    struct str location; /* a digest of RESTIC_REPOSITORY without its login */
    struct str login;    /* that part of it; may be empty */
    struct offsite_traits traits;
};

/* Blocks. Returns NULL, or what is wrong with the file, without any of its values. */
const char *offsite_file_read(const char *path, struct offsite_file *ret, struct arena *a);
/* Unset if the file lacks it. */
struct str offsite_file_value(const struct offsite_file *f, const char *name);
/* The text with stars in place of the file's passwords and keys. */
struct str offsite_file_mask(const struct offsite_file *f, struct str text, struct arena *a);

#endif
