/* Obtains and renews a certificate for each host of a route. See README.md. */
#ifndef AURORA_CORE_PLATFORM_NETWORK_CERTIFICATES_CERTIFICATES_H
#define AURORA_CORE_PLATFORM_NETWORK_CERTIFICATES_CERTIFICATES_H

#include "core/sched/command.h"

extern const struct sched_feature certificates_feature;

enum certificate_task {
    CERTIFICATE_NEW_ACCOUNT,
    CERTIFICATE_NEW_CA,
    CERTIFICATE_ORDER, /* from the ACME server */
    CERTIFICATE_SIGN,  /* with the own CA */
    CERTIFICATE_READ,  /* from a secret */
};

/* EFFECT_CERTIFICATE. Up to LIMIT_CERTIFICATE_ORDERS orders, and one task of each other kind, run at a time. */
struct certificate_work {
    enum certificate_task task;
    struct str key;                         /* of the record: a host, unless it is for a new issuer */
    struct str origin;                      /* of the result; for an order, the ACME directory */
    const struct api_stored_secret *issuer; /* to order or sign */
    const struct api_job_key *job;          /* to read: whose secret, */
    struct str secret;                      /* and which */
    const struct api_stored_secret *served; /* to read: what the host has now; NULL: nothing */
};

struct certificate_work *certificate_work_copy(const struct certificate_work *work, struct arena *a);

enum certificate_outcome {
    CERTIFICATE_OBTAINED,
    CERTIFICATE_NOT_ASKED, /* the failure counts toward no limit of a CA */
    CERTIFICATE_REJECTED,
};

/* EV_CERTIFICATE. One follows each effect. */
struct certificate_result {
    const struct certificate_work *work; /* a copy of the effect's */
    enum certificate_outcome outcome;
    struct str error; /* sentences that all users may read */
    /* If it is obtained: */
    struct api_stored_secret *sealed;
    struct str fingerprint; /* of the chain; for an account, its thumbprint */
    struct str public_pem;  /* of a CA */
    int64_t valid_from_ms, valid_until_ms;
};

/* Turns the feature on, and is called again when the keys change. Without a directory, the own CA signs. The key ids
 * are those that the server can decrypt with. All is copied. */
void certificates_configure(struct sched *s, struct str acme_directory, const struct str *key_ids, uint32_t n_keys);

/* The record with the certificate that edges serve for this host; NULL: there is none that the server can decrypt. */
const struct api_feature_record *certificate_to_serve(const struct sched *s, struct str host);
/* NULL: the host needs no certificate. */
struct api_certificate_status *certificate_status(const struct sched *s, struct str host, struct arena *a);
/* Removes what `auto` has obtained for the host, unless a route needs it. Otherwise that stays until it expires. */
void certificate_remove_if_unused(struct sched *s, struct str host);

void cmd_get_edge_certificates(struct command *c);
void cmd_get_route_ca(struct command *c);
void cmd_renew_certificate(struct command *c);

#endif
