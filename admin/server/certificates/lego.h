/* Orders one certificate by running lego in a private temporary directory.
 *
 * lego gets the account's key and a certificate request, and never the certificate's key. Its webroot is not served:
 * edges answer the challenge from the account's thumbprint. A renewal is a new order, so lego needs no old files. */
#ifndef AURORA_ADMIN_SERVER_CERTIFICATES_LEGO_H
#define AURORA_ADMIN_SERVER_CERTIFICATES_LEGO_H

#include "core/platform/network/certificates/certificates.h"

#include <stdatomic.h>

struct lego_order {
    const char *directory, *email;
    struct str account_key, request;
    const atomic_bool *is_cancelled;
};

struct lego_result {
    enum certificate_outcome outcome;
    struct str chain; /* if it is obtained */
    struct str error; /* otherwise, in plain words */
};

/* Blocks for up to three minutes, so it needs a thread of its own. */
struct lego_result lego_run(const struct lego_order *order, struct arena *a);
/* What the output of a failed run means. */
struct lego_result lego_explain(const char *output, struct arena *a);

#endif
