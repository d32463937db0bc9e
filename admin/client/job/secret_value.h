/* Reads the value for `aurora secret set`. It is never an argument, which `ps` and the shell's history would show. */
#ifndef AURORA_ADMIN_CLIENT_JOB_SECRET_VALUE_H
#define AURORA_ADMIN_CLIENT_JOB_SECRET_VALUE_H

#include "admin/client/lib/client.h"

/* The bytes of the file, or of standard input if `path` is NULL or "-". At a terminal it asks for one line, without
 * echo. The scheduler decides what they stand for. */
enum status secret_value_read(const char *path, const char *name, struct str *ret);

#endif
