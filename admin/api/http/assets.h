/* The files of the web interface (admin/ui). They are compiled into the program: admin/api/http/assets.py turns the
 * bundle into the table below. */
#ifndef AURORA_ADMIN_API_HTTP_ASSETS_H
#define AURORA_ADMIN_API_HTTP_ASSETS_H

#include "net/http.h"

struct asset {
    const char *name; /* without a folder; all except index.html contain a hash of their content */
    const char *type;
    const char *etag; /* with its quotes */
    const char *gzip; /* the content, compressed */
    uint32_t gzip_bytes, bytes;
};
/* Sorted by name. Empty if the program was built without admin/ui. */
extern const struct asset assets[];
extern const uint32_t n_assets;

/* Answers a GET or HEAD with the file of that name. False: there is none, and the request is not answered. Scripts of a
 * page may read from this scheduler, and from the origins in `others`, each after a blank. */
bool assets_respond(struct http_request *r, struct str name, const char *others);

#endif
