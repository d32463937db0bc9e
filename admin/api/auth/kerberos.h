/* Kerberos for HTTP: the header "Authorization: Negotiate" brings a ticket for the service, as SPNEGO has it (RFC
 * 4559). One token must be enough, and the client gets none back, as in Aurora. */
#ifndef AURORA_ADMIN_API_AUTH_KERBEROS_H
#define AURORA_ADMIN_API_AUTH_KERBEROS_H

#include "core/base/buf.h"
#include "core/base/str.h"

#include <stdbool.h>

struct kerberos;

/* principal is that of the service, such as HTTP/aurora.example.com@EXAMPLE.COM, and the keytab has its key. Blocks
 * (start-up only). With trace, the library says on standard error what it does. ERR_INVALID: err_text has one line. */
int kerberos_new(const char *keytab, const char *principal, bool trace, struct kerberos **ret, struct buf *err_text);
/* NULL is allowed. */
void kerberos_free(struct kerberos *k);

/* Checks a token and appends its user to ret_user: the principal, without the realm if that is the service's own. Reads
 * the keytab again, so it blocks; may run on any thread. ERR_REFUSED with one line in err_text. */
int kerberos_accept(const struct kerberos *k, struct str token, struct buf *ret_user, struct buf *err_text);

#endif
