/* The file of -framework_authentication_file, in the format of java.util.Properties. Unlike Java, this reads UTF-8 as
 * such, and drops whitespace at the end of a value unless it is escaped. */
#ifndef AURORA_ADMIN_SERVER_CONFIG_CREDENTIAL_FILE_H
#define AURORA_ADMIN_SERVER_CONFIG_CREDENTIAL_FILE_H

#include "admin/server/config/settings.h"

/* Sets s->principal and s->secret. Returns ERR_INVALID with a message that quotes nothing from the file. */
int credential_file_read(struct settings *s, const char *path, struct str bytes, struct buf *err_text);

#endif
