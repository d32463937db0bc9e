/* aurora_admin secret reencrypt */
#include "admin/client/lib/output.h"
#include "admin/client/operator/admin.h"
#include "admin/client/verbs.h"

static enum status reencrypt(struct cluster *c)
{
    struct api_reencrypt_secrets_args args = { 0 };
    struct api_reencrypt_secrets_result total = { 0 };
    do {
        int32_t earlier = total.reencrypted;
        enum status st = rpc_fetch(c, API_METHOD_REENCRYPT_SECRETS, &args, &api_reencrypt_secrets_result_desc, &total);
        if (st) return st;
        total.reencrypted += earlier;
    } while (total.remaining > 0);

    output_result(&api_reencrypt_secrets_result_desc, &total, "Encrypted %s with the key %s.",
                  plural((uint64_t)total.reencrypted, "secret"), one_line(total.key_id));

    if (total.unreadable)
        return fail(STATUS_FAILED, "The leading scheduler cannot decrypt %s. See 'aurora secret list'.",
                    plural((uint64_t)total.unreadable, "secret"));
    return STATUS_OK;
}

const struct verb secret_reencrypt = {
    .name = "reencrypt",
    .summary = "Encrypt all stored secrets with the first key of -secrets_key_file",
    .description = "Every scheduler must have that key first. Afterwards only earlier backups need the other keys. It "
                   "fails if a secret cannot be decrypted, and leaves that one as it is.",
    .options = admin_options,
    .run_in = reencrypt,
};
