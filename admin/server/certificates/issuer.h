/* Carries out EFFECT_CERTIFICATE (core/platform/network/certificates/README.md) off the loop, and encrypts the
 * results. */
#ifndef AURORA_ADMIN_SERVER_CERTIFICATES_ISSUER_H
#define AURORA_ADMIN_SERVER_CERTIFICATES_ISSUER_H

#include "admin/server/config/flags.h"
#include "admin/server/config/secret_keys.h"
#include "core/platform/network/certificates/certificates.h"

#include <uv.h>

struct issuer;

/* All is borrowed. */
struct issuer_config {
    uv_loop_t *loop;
    const struct flags *flags;
    const struct secret_keys *keys;
    struct sched *sched;
    int64_t (*now_ms)(void *arg);
    /* Called once for each issuer_start(), in a later iteration of the loop. */
    void (*on_result)(const struct certificate_result *result, void *arg);
    void *arg;
};

/* Turns the core's feature on. ERR_INVALID, with one line in err_text, if a flag is wrong. */
int issuer_new(const struct issuer_config *c, struct issuer **ret, struct buf *err_text);
/* Ends running orders. The loop ends once they have been cleaned up. This and the next function accept NULL. */
void issuer_stop(struct issuer *i);
/* After the loop has ended. */
void issuer_free(struct issuer *i);

void issuer_keys_changed(struct issuer *i);
void issuer_start(struct issuer *i, const struct certificate_work *work);
/* The chain and key of a record; unset if they cannot be decrypted. */
struct str issuer_unseal(const struct issuer *i, const struct api_feature_record *r, struct arena *a);

#endif
