#include "core/store/sealed_records.h"

bool sealed_is_transient(const struct api_stored_secret *sealed)
{
    return str_has_prefix(sealed->key_id, TRANSIENT_KEY_PREFIX);
}

const struct api_feature_record *store_next_sealed(const struct store *s, const struct api_feature_record *after)
{
    static const enum api_record_kind kinds[] = { API_RECORD_KIND_DELETED_SECRET, API_RECORD_KIND_CERTIFICATE,
                                                  API_RECORD_KIND_SECRET_CERTIFICATE,
                                                  API_RECORD_KIND_CERTIFICATE_ISSUER };
    for (size_t i = 0; i < sizeof(kinds) / sizeof(*kinds); i++) {
        if (after && after->kind != kinds[i]) continue;
        while ((after = store_next_record(s, kinds[i], after)))
            if (after->sealed && !sealed_is_transient(after->sealed)) return after;
    }
    return NULL;
}
