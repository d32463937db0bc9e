/* The users and roles of a shiro.ini, in the form that Aurora documents:
 *
 *   [users]                               [roles]
 *   sally = apple, admin                  admin = *
 *   becky = letmein, webapp               webapp = thrift.AuroraSchedulerManager:*:webapp
 *
 * A value that contains a comma is put in double quotes; "" inside of them is one quote. Lines that begin with # or ;
 * are comments, and a comment may follow a role, a permission or a section. A line that ends with a backslash continues
 * in the next one. Other sections must be empty. */
#ifndef AURORA_ADMIN_API_AUTH_ACCOUNTS_H
#define AURORA_ADMIN_API_AUTH_ACCOUNTS_H

#include "admin/api/auth/matcher.h"

struct accounts;

/* Reads the text of a file. `passwords` is how they will be compared; NULL: they will not be used. ERR_INVALID with
 * "LINE: cause" in err_text. */
int accounts_read(struct str ini, const struct matcher *passwords, struct accounts **ret, struct buf *err_text);
/* Adds a reference, which accounts_free() drops. Both run on the loop; any thread may read in between. */
struct accounts *accounts_hold(struct accounts *a);
void accounts_free(struct accounts *a);
/* Lines of the form "LINE: cause". */
struct str accounts_warnings(const struct accounts *a);
uint32_t accounts_count(const struct accounts *a);

/* What the file says about the user's password. Unset: there is no such user. */
struct str accounts_password(const struct accounts *a, struct str user);
/* The password of some user, for a comparison that takes as long as a real one. Unset: there are no users. */
struct str accounts_decoy(const struct accounts *a);
/* Whether a role of the user has the permission, which is given by its parts (admin/api/auth/permission.h). */
bool accounts_allow(const struct accounts *a, struct str user, const struct str *wanted, uint32_t n);

#endif
