/* The expiry of the certificates that this scheduler depends on. Each use has a metric, and a warning in the process
 * log once a day from 30 days before. A certificate expires with the first of its issuers. */
#ifndef AURORA_ADMIN_SERVER_PROCESS_CERTIFICATES_H
#define AURORA_ADMIN_SERVER_PROCESS_CERTIFICATES_H

#include "core/base/stats.h"
#include "net/tls_validity.h"

enum certificate_use {
    CERTIFICATE_HTTPS,      /* -tls_cert */
    CERTIFICATE_LIBPROCESS, /* LIBPROCESS_SSL_CERT_FILE */
    CERTIFICATE_TASK_FILES, /* of the server behind -task_files_url */
    CERTIFICATE_PEER,       /* the first to expire of those that the leading master and the agents present */
    CERTIFICATE_USES
};

enum certificate_state {
    CERTIFICATE_FINE, /* or there is none */
    CERTIFICATE_EXPIRING,
    CERTIFICATE_EXPIRED,
    CERTIFICATE_NOT_YET_VALID,
};

enum { CERTIFICATE_TEXT_BYTES = 512 };

/* Zeroed at first. */
struct certificate_status {
    enum certificate_state state;
    struct tls_validity validity;
    /* A sentence without its period: "The certificate /etc/a.pem (-tls_cert) expires on 2030-01-31 12:00 UTC". */
    char text[CERTIFICATE_TEXT_BYTES];
    int64_t warned_ms; /* private */
};

struct certificates {
    struct stats *stats;
    struct certificate_status of[CERTIFICATE_USES];
};

/* What an operator does about it, as a whole sentence. */
const char *certificate_advice(enum certificate_use use);
/* Call it regularly. `source` is the certificate's file, or the address of its server. */
void certificates_update(struct certificates *all, enum certificate_use use, const char *source,
                         const struct tls_validity *validity, int64_t now_ms);

#endif
