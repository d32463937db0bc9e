#include "core/secrets/commands.h"

#include "core/base/limits.h"
#include "core/placement/queue/secrets.h"
#include "core/sched/plan.h"
#include "core/secrets/deleted.h"
#include "core/secrets/users.h"
#include "core/store/feature_records.h"
#include "core/store/secret_records.h"
#include "core/thrift/job_key.h"

#include <assert.h>

/* The message leaves out what it got, which may be a value in the wrong place. */
static bool names_ok(struct command *c, struct str role, struct str environment, struct str name)
{
    if (environment.p && !identifier_valid(environment))
        return REJECT(c, "environment must have 1 to %d letters, digits or '_.-'.", LIMIT_IDENTIFIER_BYTES);
    if (secret_name_valid(role) && secret_name_valid(name)) return true;
    return REJECT(c, "role and name must each have 1 to %d letters, digits or '_.-', and not start with a dot.",
                  LIMIT_IDENTIFIER_BYTES);
}

static const char *secret_text(struct command *c, struct str role, struct str environment, struct str name)
{
    return secret_path(role, environment, name, c->a);
}

static bool keys_ok(struct command *c)
{
    return c->ev->command.secrets ||
           REJECT(c, "Stored secrets are off: the leading scheduler has no -secrets_key_file.");
}

static void record_secret(struct sched *s, struct api_stored_secret secret)
{
    if (secret.environment.p) {
        struct api_feature_record r = { .kind = API_RECORD_KIND_ENVIRONMENT_SECRET,
                                        .key = stored_secret_key(&secret, &s->step.scratch),
                                        .environment_secret = &secret };
        step_save_record(&s->step, &r);
        return;
    }
    struct api_remove_tasks carrier = { .has_task_ids = true, .secret = &secret };
    step_record(&s->step, &(struct api_op){ .remove_tasks = &carrier });
}

void secret_remove(struct sched *s, struct str role, struct str environment, struct str name)
{
    const struct api_stored_secret *old = store_secret(s->store, role, environment, name);
    if (old) deleted_secret_keep(s, old, RESTORED_FIRST);
    record_secret(s, (struct api_stored_secret){ .role = role, .name = name, .environment = environment });
}

/* Stores an encrypted value, with the present time and the command's user. */
static void store_value(struct command *c, struct api_stored_secret secret)
{
    /* Pending tasks recognize a new value by its time, whatever the clock does. */
    const struct api_stored_secret *old = store_secret(c->s->store, secret.role, secret.environment, secret.name);
    THRIFT_SET(&secret, changed_ms, c->s->wall_ms);
    if (old && old->changed_ms >= secret.changed_ms) secret.changed_ms = old->changed_ms + 1;
    secret.user = c->ev->command.user;
    record_secret(c->s, secret);
}

/* Whether the input with this index replaces another value, or one that cannot be read. */
static bool replaces_other_value(const struct command *c, const struct api_stored_secret *old, uint32_t index)
{
    const bool *is_unchanged = c->ev->command.secrets->is_unchanged;
    return old && !(is_unchanged && is_unchanged[index]);
}

/* Keeps the stored value that the input with this index is about to replace. Returns whether there is one. */
static bool keep_replaced(struct command *c, const struct api_stored_secret *old, uint32_t index)
{
    if (!replaces_other_value(c, old, index)) return false;
    deleted_secret_keep(c->s, old, RESTORED_FIRST);
    return true;
}

/* ---------------- what a change does to the users that a search has found ---------------- */

/* "shop/prod/web and 2 other jobs", for a secret that has users. */
static const char *secret_users_text(struct command *c, const struct api_secret_summary *secret)
{
    assert(secret->n_jobs > 0);
    const char *first = job_key_text(&secret->jobs[0], c->a).p;
    if (secret->n_jobs == 1) return first;
    return arena_textf(c->a, "%s and %s%s", first, secret->more_jobs ? "more than " : "",
                       command_count(c, secret->n_jobs - 1, "other job"));
}

static void plan_new_value(struct command *c, struct call_plan *plan, const struct secret_search *found)
{
    if (!found->n_secrets || !found->secrets->n_jobs) return;

    plan_add(plan, API_PLAN_STEP_KIND_CHANGE, "It is used by %s.", secret_users_text(c, found->secrets));
    if (found->uses & USE_AS_PASSWORD)
        plan_add(plan, API_PLAN_STEP_KIND_CHANGE, "Routes stop accepting the old passwords within seconds.");
    if (found->uses & USE_AS_CERTIFICATE)
        plan_add(plan, API_PLAN_STEP_KIND_CHANGE, "Routes get the new certificate without a restart.");
    if (found->uses & USE_IN_TASK)
        plan_add(plan, API_PLAN_STEP_KIND_KEEP, "Running tasks keep the old value until they restart.");
}

static void plan_consequence(struct command *c, struct call_plan *plan, struct str text)
{
    command_warn(c, text);
    plan_add(plan, API_PLAN_STEP_KIND_STOP, "Then %s.", text.p);
}

/* What happens to the users is also a warning of the response. */
static void plan_deletion(struct command *c, struct call_plan *plan, const struct secret_search *found)
{
    assert(found->n_secrets == 1);
    const struct api_secret_summary *secret = found->secrets;
    const char *name = secret_path(secret->role, secret->environment, secret->name, c->a);
    plan_add(plan, API_PLAN_STEP_KIND_STOP, "This deletes the secret %s.", name);
    if (!secret->n_jobs) {
        plan_add(plan, API_PLAN_STEP_KIND_KEEP, "No job uses it.");
        return;
    }

    const char *users = secret_users_text(c, secret);
    if (found->uses & USE_IN_TASK) plan_add(plan, API_PLAN_STEP_KIND_KEEP, "Running tasks keep their value.");

    /* The secret of the whole role takes the place of that of an environment. */
    if (secret->environment.p && store_secret(c->s->store, secret->role, (struct str){ 0 }, secret->name)) {
        const char *shared = secret_path(secret->role, (struct str){ 0 }, secret->name, c->a);
        if (found->uses & USE_IN_TASK)
            plan_consequence(c, plan, arena_strf(c->a, "new tasks of %s get the role's secret %s", users, shared));
        if (found->uses & (USE_AS_PASSWORD | USE_AS_CERTIFICATE))
            plan_consequence(c, plan, arena_strf(c->a, "routes of %s use the role's secret %s at once", users, shared));
        return;
    }

    if (found->uses & USE_IN_TASK)
        plan_consequence(
            c, plan,
            arena_strf(c->a, "new tasks of %s stay pending without %s, unless -secrets_dir has it", users, name));
    if (found->uses & USE_AS_PASSWORD)
        plan_consequence(c, plan, arena_strf(c->a, "routes of %s that have it as their password let nobody in", users));
    if (found->uses & USE_AS_CERTIFICATE)
        plan_consequence(c, plan, arena_strf(c->a, "routes of %s lack the secret of their certificate", users));
}

/* ---------------- setSecret ---------------- */

static bool has_room_for(struct command *c, struct str role, uint32_t n_new)
{
    const struct store *store = c->s->store;
    if (store_secrets(store, (struct str){ 0 }).n + n_new > LIMIT_STORED_SECRETS)
        return REJECT(c, "The cluster can have at most %d stored secrets.", LIMIT_STORED_SECRETS);
    if (store_secrets(store, role).n + n_new > LIMIT_ROLE_SECRETS)
        return REJECT(c, "A role can have at most %d stored secrets.", LIMIT_ROLE_SECRETS);
    return true;
}

static bool may_get_value(struct command *c, struct str role, struct str environment, struct str name)
{
    struct api_stored_secret secret = { .role = role, .name = name, .environment = environment };
    if (store_kept_value_count(c->s->store, stored_secret_key(&secret, c->a)) < LIMIT_KEPT_VALUES) return true;
    return REJECT(c,
                  "The secret %s has %d earlier values, which is the limit. Each is kept for 30 days. Wait for the "
                  "oldest to expire, or use another name.",
                  secret_text(c, role, environment, name), LIMIT_KEPT_VALUES);
}

/* Any new value can become a kept one, since a deletion is always possible. */
static bool role_may_get_values(struct command *c, struct str role)
{
    static const char wait[] = "which is the limit. Each is kept for 30 days. Wait for the oldest to expire.";
    if (store_kept_value_count(c->s->store, role) >= LIMIT_ROLE_KEPT_VALUES)
        return REJECT(c, "The role %s has %d earlier values of secrets, %s", role.p, LIMIT_ROLE_KEPT_VALUES, wait);
    if (store_record_count(c->s->store, API_RECORD_KIND_DELETED_SECRET) >= LIMIT_CLUSTER_KEPT_VALUES)
        return REJECT(c, "The cluster has %d earlier values of secrets, %s", LIMIT_CLUSTER_KEPT_VALUES, wait);
    return true;
}

static bool environment_ok(struct command *c, struct str environment)
{
    const struct sched_config *config = &c->s->config;
    if (!config->environment_ok(environment, config->environment_arg))
        return REJECT(c, "No job can have the environment %s: it must match %.*s", environment.p,
                      STR_ARG(config->allowed_job_environments));
    return true;
}

static void warn_of_hiding_environments(struct command *c, struct str role, struct str name)
{
    enum { MOST_NAMED = 10 };
    struct stored_secrets all = store_secrets(c->s->store, role);
    struct buf list = { 0 };
    struct str first = { 0 };
    uint32_t n = 0;
    for (uint32_t i = 0; i < all.n; i++) {
        if (!all.v[i]->environment.p || !str_eq(all.v[i]->name, name) || ++n > MOST_NAMED) continue;
        if (!first.p) first = all.v[i]->environment;
        buf_addf(&list, "%s%.*s", list.len ? ", " : "", STR_ARG(all.v[i]->environment));
    }

    if (n > MOST_NAMED) buf_addf(&list, " and %u more", n - MOST_NAMED);
    if (n)
        WARN(c,
             "jobs in %s will not get this value: the secret of their environment hides it. "
             "Change that one with 'aurora secret set %s/%.*s/%s'",
             buf_cstr(&list), role.p, STR_ARG(first), name.p);
    buf_release(&list);
}

static void respond_with_comparison(struct command *c, const struct api_stored_secret *old)
{
    struct api_secrets_result *r = ARENA_NEW(c->a, struct api_secrets_result);
    r->has_secrets = true;
    THRIFT_SET(r, replaces_other_value, replaces_other_value(c, old, 0));
    command_result(c)->secrets_result = r;
}

/* A change that first looks for the users of its secret. */
struct change {
    struct secret_search search; /* first member */
    struct call_plan plan;
    bool is_forced;
};

static void finish_preview(struct command *c, struct batched_read *read)
{
    struct change *x = (struct change *)read;
    plan_new_value(c, &x->plan, &x->search);
    (void)plan_settle(c, &x->plan);
}

static struct call_plan plan_setting(struct command *c, const struct api_stored_secret *old, const char *name,
                                     struct arena *a)
{
    struct call_plan plan = plan_begin(c, a);
    if (old)
        plan_add(&plan, API_PLAN_STEP_KIND_STOP, "This replaces the present value of %s.", name);
    else
        plan_add(&plan, API_PLAN_STEP_KIND_START, "This creates the secret %s.", name);
    return plan;
}

static void preview_setting(struct command *c, const struct api_stored_secret *old, const char *name)
{
    static const struct batched_read_kind kind = { secret_search_continue, finish_preview };
    struct change *x = xcalloc(1, sizeof(*x));
    x->plan = plan_setting(c, old, name, &x->search.read.arena);
    secret_search_init(&x->search, c->s->store, (struct stored_secrets){ &old, old != NULL });
    batched_read_start(c, &x->search.read, &kind);
}

void cmd_set_secret(struct command *c)
{
    const struct api_set_secret_args *args = c->args;
    const struct secret_input *in = c->ev->command.secrets;
    if (!names_ok(c, args->role, args->environment, args->name) || !command_ready(c) || !keys_ok(c)) return;
    if (args->environment.p && !environment_ok(c, args->environment)) return;
    if (in->problem) {
        REJECT(c, "The value %s.", in->problem);
        return;
    }

    assert(in->n_encrypted == 1);
    const struct api_stored_secret *old = store_secret(c->s->store, args->role, args->environment, args->name);
    if (!old && !has_room_for(c, args->role, 1)) return;
    bool is_new_value = !old || replaces_other_value(c, old, 0);
    if (is_new_value && !may_get_value(c, args->role, args->environment, args->name)) return;
    if (is_new_value && !role_may_get_values(c, args->role)) return;
    if (!long_command_fits(c, in->encrypted->ciphertext.n)) return;
    const char *text = secret_text(c, args->role, args->environment, args->name);
    if (!args->environment.p) warn_of_hiding_environments(c, args->role, args->name);
    if (c->is_dry) respond_with_comparison(c, old);
    if (command_is_dry(c, "%s the secret %s.", old ? "replace" : "create", text)) {
        preview_setting(c, old, text);
        return;
    }

    /* The users of the secret add no step that a consent covers, so the call does not look for them. */
    struct call_plan plan = plan_setting(c, old, text, c->a);
    if (!plan_settle(c, &plan)) return;

    if (keep_replaced(c, old, 0))
        command_note(
            c,
            arena_textf(c->a, "Replaced another value. 'aurora secret restore %s' brings it back for 30 days.", text));
    store_value(c, (struct api_stored_secret){ .role = args->role,
                                               .name = args->name,
                                               .environment = args->environment,
                                               .key_id = in->encrypted->key_id,
                                               .ciphertext = in->encrypted->ciphertext });
    if (!args->environment.p) secrets_warn_of_file(c, args->role, args->name);
}

/* ---------------- listSecrets ---------------- */

struct listing {
    struct secret_search search; /* first member */
    struct str role, environment;
};

static void finish_listing(struct command *c, struct batched_read *read)
{
    const struct listing *l = (struct listing *)read;
    const struct secret_search *x = (struct secret_search *)read;
    struct api_secrets_result *r = ARENA_NEW(c->a, struct api_secrets_result);
    THRIFT_SET(r, secrets, x->secrets);
    r->n_secrets = x->n_secrets;
    if (x->n_keys) r->key_id = x->key_ids[0];
    deleted_secrets_list(c->s, l->role, l->environment, r, c->a);
    command_result(c)->secrets_result = r;
}

static struct stored_secrets of_environment(struct stored_secrets all, struct str environment, struct arena *a)
{
    const struct api_stored_secret **v = arena_alloc(a, all.n * sizeof(void *));
    uint32_t n = 0;
    for (uint32_t i = 0; i < all.n; i++)
        if (str_eq(all.v[i]->environment, environment)) v[n++] = all.v[i];
    return (struct stored_secrets){ v, n };
}

void cmd_list_secrets(struct command *c)
{
    static const struct batched_read_kind kind = { secret_search_continue, finish_listing };
    const struct api_list_secrets_args *args = c->args;
    const struct secret_input *in = c->ev->command.secrets;
    if (!command_ready(c)) return;

    struct stored_secrets wanted = store_secrets(c->s->store, args->role);
    if (args->environment.p) wanted = of_environment(wanted, args->environment, &c->s->step.scratch);
    struct listing *l = xcalloc(1, sizeof(*l));
    struct secret_search *x = &l->search;
    secret_search_init(x, c->s->store, wanted);
    l->role = arena_str(&x->read.arena, args->role);
    l->environment = arena_str(&x->read.arena, args->environment);
    for (; in && x->n_keys < in->n_keys; x->n_keys++)
        x->key_ids[x->n_keys] = arena_str(&x->read.arena, in->key_ids[x->n_keys]);
    batched_read_start(c, &x->read, &kind);
}

/* ---------------- copySecrets ---------------- */

static bool copy_ok(struct command *c, const struct api_copy_secrets_args *args)
{
    if (!secret_name_valid(args->role) || !identifier_valid(args->source) || !identifier_valid(args->environment))
        return REJECT(c, "The role and both environments must each have 1 to %d letters, digits or '_.-'.",
                      LIMIT_IDENTIFIER_BYTES);
    if (str_eq(args->source, args->environment))
        return REJECT(c, "The two environments must differ (got %s twice).", args->source.p);
    if (!command_ready(c) || !keys_ok(c) || !environment_ok(c, args->environment)) return false;

    /* Wait for a destruction, which may delete the secrets that the copy would keep. */
    if (!features_accept_environment(c, args->role, args->environment)) return false;

    struct stored_secrets all = of_environment(store_secrets(c->s->store, args->role), args->source, c->a);
    if (!all.n)
        return REJECT(c, "No secret of %s is set for the environment %s. Those of the whole role need no copy.",
                      args->role.p, args->source.p);
    if (c->ev->command.secrets->n_unreadable)
        return REJECT(c, "The leading scheduler cannot decrypt all secrets of %s. See 'aurora secret list'.",
                      args->source.p);

    /* Check the limits for all batches, so that a copy does not end halfway. */
    uint32_t n_new = 0;
    size_t bytes = 0;
    for (uint32_t i = 0; i < all.n; i++) {
        bool is_new = !store_secret(c->s->store, args->role, args->environment, all.v[i]->name);
        if ((is_new || args->replace) && !may_get_value(c, args->role, args->environment, all.v[i]->name)) return false;
        n_new += is_new;
        bytes += all.v[i]->ciphertext.n;
    }
    /* The kept values grow with each batch, so only the first one asks. */
    if (!args->after.p && !role_may_get_values(c, args->role)) return false;
    return has_room_for(c, args->role, n_new) && long_command_fits(c, bytes);
}

void cmd_copy_secrets(struct command *c)
{
    const struct api_copy_secrets_args *args = c->args;
    const struct secret_input *in = c->ev->command.secrets;
    if (!copy_ok(c, args)) return;
    if (command_is_dry(c, "copy the secrets of %s to %s.", args->source.p, args->environment.p)) return;

    struct api_copy_secrets_result *r = ARENA_NEW(c->a, struct api_copy_secrets_result);
    THRIFT_SET(r, copied, ARENA_ARRAY(c->a, struct str, in->n_encrypted));
    THRIFT_SET(r, kept, ARENA_ARRAY(c->a, struct str, in->n_encrypted));
    for (uint32_t i = 0; i < in->n_encrypted; i++) {
        struct str name = arena_str(c->a, in->encrypted[i].name);
        if (in->n_remaining) r->resume_after = name;

        /* Keep an existing value by default: a database may have been created with it. */
        const struct api_stored_secret *old = store_secret(c->s->store, args->role, args->environment, name);
        if (old && !args->replace) {
            r->kept[r->n_kept++] = name;
            continue;
        }
        (void)keep_replaced(c, old, i);
        store_value(c, in->encrypted[i]);
        r->copied[r->n_copied++] = name;
    }
    command_result(c)->copy_secrets_result = r;
}

/* ---------------- deleteSecret ---------------- */

static void finish_deletion(struct command *c, struct batched_read *read)
{
    struct change *d = (struct change *)read;
    assert(d->search.n_secrets == 1);
    const struct api_secret_summary *secret = d->search.secrets;
    const char *name = secret_text(c, secret->role, secret->environment, secret->name);

    if (secret->n_jobs && !d->is_forced) {
        REJECT(c, "Secret %s is used by %s. To delete it anyway, use --force.", name, secret_users_text(c, secret));
        return;
    }
    plan_deletion(c, &d->plan, &d->search);
    if (!plan_settle(c, &d->plan)) return;

    if (d->plan.is_shown)
        command_note(c, arena_textf(c->a, "Dry run: this would delete the secret %s.", name));
    else
        secret_remove(c->s, secret->role, secret->environment, secret->name);
}

void cmd_delete_secret(struct command *c)
{
    static const struct batched_read_kind kind = { secret_search_continue, finish_deletion };
    const struct api_delete_secret_args *args = c->args;
    if (!names_ok(c, args->role, args->environment, args->name) || !command_ready(c)) return;
    const struct api_stored_secret *stored = store_secret(c->s->store, args->role, args->environment, args->name);
    if (!stored) {
        REJECT(c, "Secret %s is not stored.", secret_text(c, args->role, args->environment, args->name));
        return;
    }

    struct change *d = xcalloc(1, sizeof(*d));
    d->is_forced = args->force;
    d->plan = plan_begin(c, &d->search.read.arena);
    secret_search_init(&d->search, c->s->store, (struct stored_secrets){ &stored, 1 });
    batched_read_start(c, &d->search.read, &kind);
}

/* ---------------- restoreSecret ---------------- */

void cmd_restore_secret(struct command *c)
{
    const struct api_restore_secret_args *args = c->args;
    if (!names_ok(c, args->role, args->environment, args->name) || !command_ready(c)) return;

    const char *text = secret_text(c, args->role, args->environment, args->name);
    struct api_stored_secret restored = { .role = args->role, .name = args->name, .environment = args->environment };
    const struct api_feature_record *r = deleted_secret_find(c->s, &restored);
    if (!r) {
        REJECT(c, "The secret %s has not been replaced or deleted in the last 30 days. See 'aurora secret list'.",
               text);
        return;
    }
    const struct api_stored_secret *present = store_secret(c->s->store, args->role, args->environment, args->name);
    if ((!present && !has_room_for(c, args->role, 1)) || !long_command_fits(c, r->sealed->ciphertext.n)) return;
    if (command_is_dry(c, "restore the secret %s.", text)) return;

    restored.key_id = arena_str(c->a, r->sealed->key_id);
    restored.ciphertext = arena_str(c->a, r->sealed->ciphertext);
    step_remove_record(&c->s->step, API_RECORD_KIND_DELETED_SECRET, arena_str(c->a, r->key));
    if (present) deleted_secret_keep(c->s, present, RESTORED_LAST);
    store_value(c, restored);
}

/* ---------------- reencryptSecrets ---------------- */

void cmd_reencrypt_secrets(struct command *c)
{
    const struct secret_input *in = c->ev->command.secrets;
    if (!command_ready(c) || !keys_ok(c)) return;
    uint32_t n = in->n_encrypted + in->n_records;
    if (command_is_dry(c, "encrypt %s with the key %s.", command_count(c, n + in->n_remaining, "secret"),
                       in->key_ids[0].p))
        return;

    /* The values stay the same, and so do their times. */
    for (uint32_t i = 0; i < in->n_encrypted; i++) record_secret(c->s, in->encrypted[i]);
    for (uint32_t i = 0; i < in->n_records; i++) step_save_record(&c->s->step, &in->records[i]);

    struct api_reencrypt_secrets_result *r = ARENA_NEW(c->a, struct api_reencrypt_secrets_result);
    THRIFT_SET(r, reencrypted, (int32_t)n);
    THRIFT_SET(r, remaining, (int32_t)in->n_remaining);
    THRIFT_SET(r, unreadable, (int32_t)in->n_unreadable);
    r->key_id = arena_str(c->a, in->key_ids[0]);
    command_result(c)->reencrypt_secrets_result = r;
}
