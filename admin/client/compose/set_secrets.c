/* --set-secrets: the only part of an import that calls the scheduler. */
#include "admin/client/compose/project.h"
#include "admin/client/lib/output.h"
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
    if (secret->value.p) return arena_strf(&client.arena, "%s\n", secret->value.p);
    if (!secret->path) return (struct str){ 0 };

    struct str bytes;
    const char *problem = path_read(secret->path, LIMIT_COMPOSE_BYTES, &bytes);
    if (!problem) return bytes;
    warn("The secret %s is not set: %s", secret->name.p, problem);
    return (struct str){ 0 };
}

/* The notes of the import concern the file as it is now, but jobs get what is stored. */
static void warn_of_kept_file(const struct project *p, const struct compose_secret *secret)
{
    const char *path = one_line(str_c(secret->path));
    const char *doubt = secret->has_namesake ? ", which may be another service's if you have added or moved one" : "";
    warn("The secret %s now stands for %s, but keeps its stored value%s. If the file has changed, run 'aurora secret "
         "set %s/%s --file %s' before you run the jobs.",
         secret->name.p, path, doubt, p->key.p, secret->name.p, path);
}

enum status project_set_secrets(struct project *p)
{
    const char *key = arena_strf(&client.arena, "%s/any", p->key.p).p;
    struct job_key owner;
    struct buf why = { 0 };
    if (!parse_job_key(key, &owner, &why)) return fail(STATUS_USAGE, "%s", keep_text(&why).p);

    struct str role = owner.job.role;
    struct cluster *c = NULL;
    struct api_response *r;
    struct api_list_secrets_args query = { .role = role, .environment = p->environment };
    enum status st = cluster_find(owner.cluster, &c);
    if (!st) st = rpc_ask(c, API_METHOD_LIST_SECRETS, &query, RPC_REPEAT, &client.arena, &r);
    if (st) return st;
    const struct api_secrets_result *stored = r->result->secrets_result;
    if (!stored) return fail(STATUS_UNKNOWN, "The scheduler's response has no result.");

    for (struct compose_secret *secret = p->secrets; secret; secret = secret->next) {
        if (!secret->is_used) continue;

        /* Keep a stored value: a database has been created with it. */
        if (is_stored(stored, secret->name)) {
            secret->state = SECRET_KEPT;
            if (secret->path) warn_of_kept_file(p, secret);
            continue;
        }

        struct api_set_secret_args args = {
            .role = role, .name = secret->name, .environment = p->environment, .bytes = bytes_of(secret)
        };
        if (!args.bytes.p) continue;
        st = rpc_ask(c, API_METHOD_SET_SECRET, &args, RPC_REPEAT, &client.arena, &r);
        if (st) return fail(st, "The secret %s is not set.", secret->name.p);
        secret->state = SECRET_SET;
    }
    return STATUS_OK;
}
