/* Reads clusters.json: a list of clusters, or an object that has them as fields. */
#ifndef AURORA_ADMIN_CLIENT_LIB_CLUSTERS_FILE_H
#define AURORA_ADMIN_CLIENT_LIB_CLUSTERS_FILE_H

#include "admin/client/lib/clusters.h"
#include "core/json/file.h"

/* The clusters are in the file's arena. Returns 0 or ERR_INVALID. A mistake within one cluster is only a warning, so
 * that the others remain usable. Unknown fields are ignored: sites add their own. */
int clusters_file_read(struct json_file *f, struct clusters *ret);

#endif
