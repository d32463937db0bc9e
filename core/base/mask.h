/* Hides the credentials of URLs. The process log, string metrics and error messages apply it to all their text, so
 * their callers need not know which values may contain a URL. */
#ifndef AURORA_CORE_BASE_MASK_H
#define AURORA_CORE_BASE_MASK_H

#include "core/base/buf.h"

#define MASKED "<masked>"

/* Turns each "scheme://user:password@host" and "scheme://token@host" into "scheme://<masked>@host". */
void mask_url_credentials(struct buf *text);

#endif
