/* aurora_admin secret reencrypt */
#include "admin/client/lib/output.h"
#include "admin/client/operator/admin.h"
#include "admin/client/verbs.h"

#include <stdio.h>

static enum status reencrypt(void)
{
    struct api_reencrypt_secrets_args args = { 0 };
    struct api_reencrypt_secrets_result total = { 0 };
    do {
        struct api_response *r;
        enum status st = admin_ask(API_METHOD_REENCRYPT_SECRETS, &args, RPC_REPEAT, &r);
        if (st) return st;
        if (!r->result->reencrypt_secrets_result)
            return fail(STATUS_UNKNOWN, "The scheduler's response has no result.");

        int32_t earlier = total.reencrypted;
        total = *r->result->reencrypt_secrets_result;
        total.reencrypted += earlier;
    } while (total.remaining > 0);

    if (client.json)
        print_json(&api_reencrypt_secrets_result_desc, &total);
    else
        printf("Encrypted %s with the key %s.\n", plural((uint64_t)total.reencrypted, "secret"),
               one_line(total.key_id));

    if (total.unreadable)
        return fail(STATUS_FAILED, "The leading scheduler cannot decrypt %s. See 'aurora secret list'.",
                    plural((uint64_t)total.unreadable, "secret"));
    return STATUS_OK;
}

static const struct option options[] = {
    GROUP(admin_options),
    OPTIONS_END,
};

const struct verb secret_reencrypt = {
    .name = "reencrypt",
    .summary = "Encrypt all stored secrets with the first key of -secrets_key_file",
    .description = "Every scheduler must have that key first. Afterwards only earlier backups need the other keys. It "
                   "fails if a secret cannot be decrypted, and leaves that one as it is.",
    .options = options,
    .run = reencrypt,
};
