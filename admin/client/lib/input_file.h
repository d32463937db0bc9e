/* The client's small input files: clusters.json, lists of hosts, SLA overrides. */
#ifndef AURORA_ADMIN_CLIENT_LIB_INPUT_FILE_H
#define AURORA_ADMIN_CLIENT_LIB_INPUT_FILE_H

#include "admin/client/lib/client.h"

/* Appends the bytes of the file; for NULL, of standard input. Returns an errno value: EFBIG if it has more than max. */
int input_read_bytes(const char *path, size_t max, struct buf *out);
/* The content, decoded by textfile_decode(), in client.arena. Fails with STATUS_CRASH. */
enum status input_file_read(const char *path, struct str *ret);
/* Removes a line from *rest. Returns it without a # comment and surrounding whitespace, in client.arena. */
struct str input_file_line(struct str *rest);
/* "$HOME/path", in client.arena. NULL: the user has no home directory. */
const char *path_in_home(const char *path);

#endif
