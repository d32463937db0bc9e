/* Whether a user may do something, and what a user who may not is told. */
#include "admin/api/auth/auth_impl.h"

#include "core/thrift/job_key.h"
#include "core/tokens/token_text.h"
#include "core/tokens/tokens.h"
#include "core/thrift/task_backup.h"
#include "core/platform/backup/transfer/transfer.h"

#include <assert.h>

#define ALL_JOBS ((struct api_job_key){ 0 })
#define NO_TOKEN_FROM_TOKEN                                                                                            \
    "A token cannot create tokens, since they would outlast it. Log in with a password, as on the server itself."

enum { GRANTS_SHOWN = 4 }; /* proxies limit the size of a header */

/* ---------------- denials ---------------- */

void denial_attach(struct denial *d, struct http_request *r)
{
    if (r && d->advice.len) http_add_header(r, DENIAL_HEADER, str_c(buf_cstr(&d->advice)));
}

void denial_release(struct denial *d)
{
    buf_release(&d->message);
    buf_release(&d->advice);
}

static enum auth_verdict need_login(const struct auth *a, struct denial *why)
{
    buf_addf(&why->message, "Authentication required: send a %s.",
             a->kerberos ? "Kerberos ticket" : "user name and password");
    return AUTH_LOGIN;
}

static void advise_grant(const struct api_token *t, const struct permission *wanted, struct buf *out)
{
    struct arena scratch = { 0 };
    struct api_grant needed = grant_needed(wanted, &scratch);
    buf_addf(out, "The token %s lacks the grant ", t->name.p);
    grants_write(out, &needed, 1);
    arena_release(&scratch);

    buf_adds(out, t->n_grants ? ". It has " : ". It has none");
    grants_write(out, t->grants, t->n_grants < GRANTS_SHOWN ? t->n_grants : GRANTS_SHOWN);
    buf_adds(out, t->n_grants > GRANTS_SHOWN ? " and more." : ".");
}

static void advise_permission(struct str user, const struct permission *wanted, struct buf *out)
{
    buf_addf(out, "The user %.*s lacks the permission ", STR_ARG(user));
    permission_write(out, wanted);
    buf_addc(out, '.');
}

/* For a denial whose message the caller has written. */
static enum auth_verdict deny(struct auth *a, struct denial *why)
{
    assert(why->message.len);
    stat_add(a->failures, 1);
    return AUTH_DENIED;
}

/* Keeps the message and the advice that the caller has written. */
static enum auth_verdict deny_permission(struct auth *a, const struct subject *who, struct permission wanted,
                                         struct denial *why)
{
    if (who->token) {
        if (!why->advice.len) advise_grant(who->token, &wanted, &why->advice);
    } else if (why->message.len) {
        /* Aurora's messages do not show the permission as shiro.ini has it. */
        advise_permission(who->name, &wanted, &why->advice);
    }

    /* Aurora has no tokens, so their denials need not use its words. */
    if (!why->message.len && who->token) buf_add(&why->message, why->advice.data, why->advice.len);
    if (!why->message.len) {
        buf_addf(&why->message, "Subject %.*s lacks permission ", STR_ARG(who->name));
        permission_write(&why->message, &wanted);
    }
    return deny(a, why);
}

static enum auth_verdict require(struct auth *a, struct str user, struct permission wanted, struct denial *why)
{
    if (!auth_is_on(a)) return AUTH_ALLOWED;
    if (!user.p) return need_login(a, why);
    struct subject who = auth_subject(a, user);
    return subject_has(&who, wanted) ? AUTH_ALLOWED : deny_permission(a, &who, wanted, why);
}

/* ---------------- pages and files ---------------- */

enum auth_verdict auth_page(struct auth *a, struct str user, const char *name, struct denial *why)
{
    return require(a, user, permission_for("http", name, ALL_JOBS), why);
}

enum auth_verdict auth_exec(struct auth *a, struct str user, const struct api_job_key *job, struct denial *why)
{
    return require(a, user, permission_for("task", "exec", *job), why);
}

enum auth_verdict auth_read(struct auth *a, struct str user, struct denial *why)
{
    if (!auth_reads_are_private(a)) return AUTH_ALLOWED;
    if (!user.p) return need_login(a, why);
    struct subject who = auth_subject(a, user);
    return subject_reads_cluster(&who) ? AUTH_ALLOWED : auth_read_job(a, user, NULL, why);
}

enum auth_verdict auth_read_job(struct auth *a, struct str user, const struct api_job_key *job, struct denial *why)
{
    if (!auth_reads_are_private(a)) return AUTH_ALLOWED;
    return require(a, user, permission_for(PERMISSION_JOBS, "readJob", job ? *job : ALL_JOBS), why);
}

enum auth_verdict auth_read_data(struct auth *a, struct str user, const struct api_job_key *job, struct denial *why)
{
    enum auth_verdict verdict = auth_read_job(a, user, job, why);
    if (verdict != AUTH_ALLOWED || !auth_reads_are_private(a)) return verdict;

    struct subject who = auth_subject(a, user);
    if (subject_reads_data(&who, job, a->private_data)) return AUTH_ALLOWED;
    if (!who.token) {
        buf_adds(&why->message,
                 "The task has a volume, a shared directory or secrets, so readJob shows only its stdout "
                 "and stderr (-private_data). Other files need the permission to deploy it, or task:exec");
        return deny(a, why);
    }
    buf_addf(&why->message,
             "The task has a volume, a shared directory or secrets, so --read shows only its stdout and stderr. "
             "For other files, the token %.*s also needs --deploy or --exec",
             STR_ARG(user));
    return deny(a, why);
}

/* ---------------- calls ---------------- */

static bool is_read(const struct method *m)
{
    return strcmp(m->idl->service, "ReadOnlyScheduler") == 0;
}

static bool is_for_jobs(const struct method *m)
{
    return strcmp(m->idl->service, "AuroraSchedulerManager") == 0;
}

static struct permission permission_of_call(const struct method *m, struct api_job_key scope)
{
    /* A secret or an application concerns many jobs, so a permission for some of them is not enough. */
    if (!m->job || m->is_for_application) scope.name = (struct str){ 0 };

    if (is_read(m)) return permission_for(PERMISSION_JOBS, "readJob", scope);
    if (is_for_jobs(m)) return permission_for(PERMISSION_JOBS, m->idl->name, scope);

    /* The third part of this permission is the agent for which the caller speaks. */
    if (method_id(m) == API_METHOD_GET_ADDRESS_STATE)
        return permission_for(PERMISSION_ADMIN, m->idl->name, (struct api_job_key){ .role = scope.role });
    return permission_for(PERMISSION_ADMIN, m->idl->name, ALL_JOBS);
}

static bool may_call(const struct auth *a, const struct subject *who, const struct method *m, struct api_job_key scope)
{
    if (is_read(m) && !a->private_reads) return true;
    if (!who->name.p) return false;
    if (method_id(m) == API_METHOD_GET_LOGIN) return true;
    if (is_read(m) && m->for_all_users) return subject_reads_cluster(who);

    /* A token creates no tokens, which would outlast its own expiry and revocation. */
    if (method_id(m) == API_METHOD_CREATE_TOKEN && who->token) return false;

    /* A user who may set secrets may see their names. */
    const struct method *set_secret = method_by_id(API_METHOD_SET_SECRET);
    if (method_id(m) == API_METHOD_LIST_SECRETS && subject_has(who, permission_of_call(set_secret, scope))) return true;

    return subject_has(who, permission_of_call(m, scope));
}

/* A user who may drain hosts immediately may also do so gradually, as host_drain and the UI do. Naming a coordinator
 * makes the scheduler send requests, and needs the method's own permission. */
static bool is_implied_drain(const struct subject *who, const struct method *m, const void *args)
{
    if (method_id(m) != API_METHOD_SLA_DRAIN_HOSTS || !args) return false;
    const struct api_sla_policy *policy = ((const struct api_sla_drain_hosts_args *)args)->default_sla_policy;
    if (!policy || policy->coordinator_sla_policy) return false;
    return subject_has(who, permission_for(PERMISSION_ADMIN, "drainHosts", ALL_JOBS));
}

/* Whoever has begun a transfer may end it. A backup has no such user, so whoever may request one may end it. */
static bool is_own_abort(const struct auth *a, const struct subject *who, const struct method *m, const void *args)
{
    if (method_id(m) != API_METHOD_ABORT_VOLUME_TRANSFER || !a->tokens.sched) return false;
    const struct api_volume_transfer *t = transfer_to_abort(a->tokens.sched, args);
    if (!t) return false;
    if (t->offsite && t->kind == API_TRANSFER_KIND_EXPORT)
        return subject_has(who, permission_for(PERMISSION_JOBS, "backupVolume", method_scope(m, args)));
    return str_eq(t->user, who->name);
}

static enum auth_verdict deny_call(struct auth *a, const struct subject *who, const struct method *m,
                                   struct api_job_key scope, struct denial *why)
{
    if (method_id(m) == API_METHOD_CREATE_TOKEN && who->token) {
        buf_adds(&why->message, NO_TOKEN_FROM_TOKEN);
        return deny(a, why);
    }

    /* These two messages are Aurora's. */
    struct arena scratch = { 0 };
    if (is_for_jobs(m) && m->job && scope.name.p)
        buf_addf(&why->message, "Subject %.*s is not permitted to JobScopedRpcPermission{rpc=%s, permittedJob=%s}.",
                 STR_ARG(who->name), m->idl->name, job_key_java(&scope, &scratch).p);
    else if (!is_for_jobs(m) && !is_read(m))
        buf_addf(&why->message,
                 "Subject %.*s lacks permission UnscopedRpcPermission{domain=thrift.AuroraAdmin, rpc=%s}",
                 STR_ARG(who->name), m->idl->name);
    arena_release(&scratch);

    /* A deployment begins with a plan, so name the grant that allows both. */
    struct permission wanted = permission_of_call(m, scope);
    bool is_plan = method_id(m) == API_METHOD_PLAN_JOB || method_id(m) == API_METHOD_PLAN_RELEASE;
    if (who->token && is_plan) {
        struct permission deploying = wanted;
        deploying.parts[PART_ACTION] = STR("applyJob");
        advise_grant(who->token, &deploying, &why->advice);
    }
    return deny_permission(a, who, wanted, why);
}

/* A user can give a token only what the user has. admin/server/token_calls.c rejects invalid grants. */
static enum auth_verdict check_grant(struct auth *a, const struct subject *who, const struct api_grant *g,
                                     struct denial *why)
{
    if (grant_problem(g)) return AUTH_ALLOWED;

    struct arena scratch = { 0 };
    struct permissions needed = grant_permissions(g, &scratch);
    uint32_t i = 0;
    while (i < needed.n && subject_has(who, needed.v[i])) i++;
    if (i < needed.n) {
        buf_addf(&why->message, "The user %.*s cannot grant ", STR_ARG(who->name));
        grants_write(&why->message, g, 1);
        buf_adds(&why->message, " without having the permission ");
        permission_write(&why->message, &needed.v[i]);
    }
    arena_release(&scratch);
    return i < needed.n ? deny(a, why) : AUTH_ALLOWED;
}

/* A restore from another job or directory reveals its data, as an export would. */
static enum auth_verdict check_source(struct auth *a, const struct subject *who,
                                      const struct api_restore_volume_args *restore, struct denial *why)
{
    if (!job_key_valid(restore->source) || job_key_eq(restore->source, restore->job)) return AUTH_ALLOWED;

    const struct method *m = method_by_id(API_METHOD_EXPORT_VOLUME);
    struct api_export_volume_args args = { .job = restore->source };
    THRIFT_SET(&args, shared, restore->shared);
    struct api_job_key scope = method_scope(m, &args);
    return may_call(a, who, m, scope) ? AUTH_ALLOWED : deny_call(a, who, m, scope, why);
}

/* Deleting an application's data needs the permissions to delete any data of its environment. */
static enum auth_verdict check_data(struct auth *a, struct str user, const struct api_destroy_application_args *args,
                                    struct denial *why)
{
    if (!args->with_data) return AUTH_ALLOWED;

    struct api_job_key scope = { .role = args->application->role, .environment = args->application->environment };
    enum auth_verdict verdict = require(a, user, permission_for(PERMISSION_JOBS, "deleteVolume", scope), why);
    if (verdict != AUTH_ALLOWED) return verdict;
    return require(a, user, permission_for(PERMISSION_JOBS, "deleteSecret", scope), why);
}

/* A copy gives the values to the jobs of another environment, so it needs its permission for the source too. */
static enum auth_verdict check_copy(struct auth *a, struct str user, const struct api_copy_secrets_args *args,
                                    struct denial *why)
{
    struct api_job_key source = { .role = args->role, .environment = args->source };
    return require(a, user, permission_for(PERMISSION_JOBS, "copySecrets", source), why);
}

/* A restore runs and deploys a description that has data.backup.dump. */
static enum auth_verdict check_restore(struct auth *a, const struct subject *who,
                                       const struct api_restore_volume_args *restore, struct denial *why)
{
    struct arena scratch = { 0 };
    bool deploys = restore->description && task_dump_method(restore->description->task_config, &scratch);
    arena_release(&scratch);

    const struct method *m = method_by_id(API_METHOD_APPLY_JOB);
    if (deploys && !may_call(a, who, m, *restore->job)) return deny_call(a, who, m, *restore->job, why);
    return check_source(a, who, restore, why);
}

/* Unset if the request names none. */
static struct str calling_agent(const struct api_get_address_state_args *args)
{
    if (!args->request || !args->request->machine) return (struct str){ 0 };
    return args->request->machine->name;
}

enum auth_verdict auth_call(struct auth *a, struct str user, const struct method *m, const void *args,
                            struct denial *why)
{
    if (!auth_is_on(a) || (is_read(m) && !a->private_reads)) return AUTH_ALLOWED;
    if (!user.p) return need_login(a, why);
    if (is_for_jobs(m) && !m->role && !job_key_valid(method_job(m, args))) {
        stat_add(a->bad_requests, 1);
        buf_adds(&why->message, "Missing or invalid job key from request.");
        return AUTH_NO_JOB;
    }

    struct subject who = auth_subject(a, user);
    if (is_own_abort(a, &who, m, args)) return AUTH_ALLOWED;

    struct api_job_key scope = method_scope(m, args);
    if (method_id(m) == API_METHOD_GET_ADDRESS_STATE) scope.role = calling_agent(args);
    if (!may_call(a, &who, m, scope) && !is_implied_drain(&who, m, args)) return deny_call(a, &who, m, scope, why);
    if (method_id(m) == API_METHOD_RESTORE_VOLUME) return check_restore(a, &who, args, why);
    if (method_id(m) == API_METHOD_DESTROY_APPLICATION) return check_data(a, user, args, why);
    if (method_id(m) == API_METHOD_COPY_SECRETS) return check_copy(a, user, args, why);
    if (method_id(m) != API_METHOD_CREATE_TOKEN) return AUTH_ALLOWED;

    const struct api_create_token_args *token = args;
    for (uint32_t i = 0; i < token->n_grants; i++)
        if (check_grant(a, &who, &token->grants[i], why) != AUTH_ALLOWED) return AUTH_DENIED;
    return AUTH_ALLOWED;
}

/* The method whose permission counts when a call deploys a job. NULL: it deploys none. */
static const struct method *deploying_method(const struct method *m)
{
    switch (method_id(m)) {
    case API_METHOD_PLAN_JOB:
        return method_by_id(API_METHOD_APPLY_JOB);
    case API_METHOD_PLAN_RELEASE:
        return method_by_id(API_METHOD_START_RELEASE);
    case API_METHOD_APPLY_JOB:
    case API_METHOD_CREATE_JOB:
    case API_METHOD_SCHEDULE_CRON_JOB:
    case API_METHOD_REPLACE_CRON_TEMPLATE:
    case API_METHOD_START_JOB_UPDATE:
    case API_METHOD_REVERT_JOB:
    case API_METHOD_START_RELEASE:
    case API_METHOD_REVERT_APPLICATION:
        return m;
    default:
        return NULL;
    }
}

bool auth_deploys_whole_role(const struct auth *a, struct str user, const struct method *m, const void *args)
{
    const struct method *deploying = deploying_method(m);
    if (!deploying) return false;

    /* Only a plan gets here without a login, and it changes nothing. */
    if (!auth_is_on(a) || !user.p) return true;

    struct subject who = auth_subject(a, user);
    return may_call(a, &who, deploying, (struct api_job_key){ .role = method_role(m, args) });
}

struct api_login *auth_describe(const struct auth *a, struct str user, struct api_job_key scope, struct arena *arena)
{
    struct subject who = auth_subject(a, user);
    struct api_login *l = ARENA_NEW(arena, struct api_login);
    l->user = user;
    if (who.token) l->token = token_describe(who.token, a->tokens.now_ms(a->tokens.arg), arena);
    THRIFT_SET(l, logins_required, a->on);
    THRIFT_SET(l, may_read, !a->private_reads || (user.p && subject_reads_job(&who, &scope)));
    THRIFT_SET(l, may_exec, !a->on || (user.p && subject_has(&who, permission_for("task", "exec", scope))));
    struct api_job_key some_job = { str_c(permission_some), str_c(permission_some), str_c(permission_some) };
    THRIFT_SET(l, may_deploy_some, !a->on || may_call(a, &who, method_by_id(API_METHOD_APPLY_JOB), some_job));
    THRIFT_SET(l, may_set_some_secret, !a->on || may_call(a, &who, method_by_id(API_METHOD_SET_SECRET), some_job));
    struct permission confirming = permission_for("http", "massfailure", ALL_JOBS);
    THRIFT_SET(l, may_confirm_mass_failure, !a->on || (user.p && subject_has(&who, confirming)));
    THRIFT_SET(l, uses_kerberos, a->kerberos != NULL);

    THRIFT_SET(l, methods, ARENA_ARRAY(arena, struct str, API_METHODS));
    for (const struct method *m = method_next(NULL); m; m = method_next(m))
        if (!a->on || may_call(a, &who, m, scope)) l->methods[l->n_methods++] = str_c(m->idl->name);
    return l;
}

struct str auth_explain(const struct auth *a, struct str user, const struct method *m, struct api_job_key scope,
                        struct arena *arena)
{
    struct subject who = auth_subject(a, user);
    if (!a->on || !user.p || may_call(a, &who, m, scope)) return (struct str){ 0 };
    if (method_id(m) == API_METHOD_CREATE_TOKEN && who.token) return STR(NO_TOKEN_FROM_TOKEN);

    struct permission wanted = permission_of_call(m, scope);
    struct buf advice = { 0 };
    if (who.token)
        advise_grant(who.token, &wanted, &advice);
    else
        advise_permission(user, &wanted, &advice);
    return buf_take(&advice, arena);
}
