/* --set-secrets: the only part of an import that calls the scheduler. */
#include "admin/client/compose/project.h"
#include "admin/client/lib/tasks.h"

static bool is_stored(const struct api_secrets_result *stored, struct str name)
{
    for (uint32_t i = 0; i < stored->n_secrets; i++)
        if (str_eq(stored->secrets[i].name, name)) return true;
    return false;
}

/* The bytes that `aurora secret set` would send; unset if the project lacks them. */
static struct str bytes_of(const struct compose_secret *secret)
{
    /* The scheduler removes one line ending. */
    if (secret->value.p) return strf("%s\n", secret->value.p);
    if (!secret->path) return (struct str){ 0 };

    struct str bytes;
    const char *problem = path_read(secret->path, LIMIT_COMPOSE_BYTES, &bytes);
    if (!problem) return bytes;
    warn("The secret %s is not set: %s", secret->name.p, problem);
    return (struct str){ 0 };
}

static struct api_set_secret_args request_for(const struct job_key *owner, const struct compose_secret *secret)
{
    return (struct api_set_secret_args){
        .role = owner->job.role, .name = secret->name, .environment = owner->job.environment, .bytes = bytes_of(secret)
    };
}

/* Marks a stored secret as SECRET_KEPT if it has the project's value. Otherwise appends the command to replace it. */
static enum status compare(const struct project *p, struct cluster *c, const struct job_key *owner,
                           struct compose_secret *secret, struct buf *commands)
{
    /* One that exists outside the project has no value to compare. */
    secret->state = SECRET_KEPT;
    struct api_set_secret_args args = request_for(owner, secret);
    if (!args.bytes.p) return STATUS_OK;

    struct api_response *r;
    enum status st = rpc_dry_run(c, API_METHOD_SET_SECRET, &args, &r);
    if (st) return fail(st, "The secret %s cannot be compared with its stored value.", secret->name.p);

    /* A scheduler that does not say is no evidence that the values are equal. */
    const struct api_secrets_result *result = r->result ? r->result->secrets_result : NULL;
    if (!result || !result->has_replaces_other_value || result->replaces_other_value)
        buf_addf(commands, "\n  %s", secret_command(p, secret).p);
    return STATUS_OK;
}

static enum status compare_stored(struct project *p, struct cluster *c, const struct job_key *owner)
{
    struct api_secrets_result stored;
    struct api_list_secrets_args query = { .role = owner->job.role, .environment = owner->job.environment };
    enum status st = rpc_fetch(c, API_METHOD_LIST_SECRETS, &query, &api_secrets_result_desc, &stored);
    if (st) return st;

    struct buf commands = { 0 };
    for (struct compose_secret *secret = p->secrets; secret && !st; secret = secret->next)
        if (secret->is_used && is_stored(&stored, secret->name)) st = compare(p, c, owner, secret, &commands);
    struct str text = keep_text(&commands);
    if (st || !text.n) return st;

    /* A database may have been created with the stored value, so only the user can choose. */
    return fail(STATUS_FAILED,
                "Some secrets in %s differ from the project's, or cannot be compared, so none was set. To keep the "
                "stored values, leave out --set-secrets. To replace them, run:%s",
                p->bound_key.p, text.p);
}

enum status project_set_secrets(struct project *p)
{
    struct job_key owner;
    struct buf why = { 0 };
    if (!parse_job_key(textf("%s/any", p->bound_key.p), &owner, &why))
        return fail(STATUS_USAGE, "%s", keep_text(&why).p);

    struct cluster *c = NULL;
    enum status st = cluster_find(owner.cluster, &c);
    if (!st) st = compare_stored(p, c, &owner);
    if (st) return st;

    for (struct compose_secret *secret = p->secrets; secret; secret = secret->next) {
        if (!secret->is_used || secret->state == SECRET_KEPT) continue;
        struct api_set_secret_args args = request_for(&owner, secret);
        if (!args.bytes.p) continue;

        st = rpc_do(c, API_METHOD_SET_SECRET, &args, RPC_REPEAT);
        if (st) return fail(st, "The secret %s is not set.", secret->name.p);
        secret->state = SECRET_SET;
    }
    return STATUS_OK;
}
